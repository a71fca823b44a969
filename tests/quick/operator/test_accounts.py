"""Accounts, assets, fees and limits of the spec, and the warning before newer matching rules."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from orderbook_operator import manifests
from orderbook_operator.api.resource import Status
from orderbook_operator.controller import status
from orderbook_operator.controller.answers import parse_market
from orderbook_operator.policy import pairs
from orderbook_operator.policy.actions import ChangePair, DefineAsset, DefinePair
from orderbook_operator.policy.decision import NOTHING, Plan, Reason
from orderbook_operator.policy.observation import Observation
from support.operator import node_servers, resources
from support.operator.observed_groups import changed, converged, group, no_leader, observation
from support.operator.refusals import ETH, SPOT

WITH_FEES = {**SPOT, "pairs": [{**ETH, "fees": {"taker": "0.2%"}, "limits": {"maxValue": "0.000007 USDC"}}]}


def planned(spec: dict[str, Any], **book: Any) -> Plan:
    return pairs.plan(changed(converged(1), observation(resource=resources.group(spec)), group(**book)))


def test_a_pair_is_defined_only_after_the_accounts_and_its_assets() -> None:
    early = planned(WITH_FEES, pairs=())
    assert not early.actions and [wait.reason for wait in early.waits] == [Reason.ACCOUNTS_DIFFER]
    assert planned(WITH_FEES, pairs=(), decimals={}).actions == (DefineAsset("USDC", 6),)
    [defined] = planned(WITH_FEES, pairs=(), decimals={"USDC": 6}).actions
    assert isinstance(defined, DefinePair) and {("max_value", 7), ("taker_fee", 2000)} <= set(defined.pair.limits)
    assert not planned(WITH_FEES, pairs=(defined.pair,), decimals={"USDC": 6})


def test_a_fee_or_limit_that_the_spec_no_longer_has_is_removed() -> None:
    answer = node_servers.market(node_servers.pair(max_value="7", taker_fee=5), accounts="spot", decimals={"USDC": 6})
    known, decimals = parse_market(answer)
    [change] = planned({**SPOT, "pairs": [ETH]}, pairs=known, decimals=decimals).actions
    assert isinstance(change, ChangePair) and {("max_value", 0), ("taker_fee", 0)} <= set(change.pair.limits)


@pytest.mark.parametrize(("last_price", "sent"), [(0, 5), (9, None)])
def test_the_reference_price_is_left_alone_after_the_first_trade(last_price: int, sent: int | None) -> None:
    known, _ = parse_market(node_servers.market(node_servers.pair(last_price=last_price)))
    [change] = planned({"pairs": [{**ETH, "limits": {"referencePrice": "0.05"}}]}, pairs=known).actions
    assert isinstance(change, ChangePair) and dict(change.pair.limits).get("reference_price") == sent


@pytest.mark.parametrize(
    ("known", "limits", "message"),
    [
        ({"delisted": True}, {}, "ETH/USDC is delisted; remove it from the spec, or set its revision to 1"),
        ({"pair": "ET/HUSDC"}, {}, "ETH/USDC and ET/HUSDC would both be ETHUSDC"),
        ({}, {"maxPrice": "1.005 USDC"}, "ETH/USDC: max_price 1.005 is not a multiple of the tick"),
    ],
)
def test_what_the_book_would_reject_is_reported_and_not_sent(known: Any, limits: Any, message: str) -> None:
    pairs, _ = parse_market(node_servers.market(node_servers.pair(**known)))
    plan = planned({"pairs": [{**ETH, "limits": limits}]}, pairs=pairs)
    assert not plan.actions and [wait.reason for wait in plan.waits] == [Reason.PAIR_REFUSED]
    assert plan.waits[0].message.startswith(message)


def planned_for_revision(revision: int, tick: str = "0.5", /, **known: Any) -> Any:
    pairs, _ = parse_market(node_servers.market(node_servers.pair(**known)))
    wanted = {**ETH, "tickSize": tick, "revision": revision, "limits": {"referencePrice": "5"}}
    return planned({"pairs": [wanted]}, pairs=pairs)


@pytest.mark.parametrize("tick", ["0.01", "0.5"])
def test_a_greater_revision_lists_a_pair_again_after_an_administrator_has_delisted_it(tick: str) -> None:
    waiting = planned_for_revision(3, tick, revision=1)
    assert not waiting.actions and waiting.waits[0].reason is Reason.PAIR_DIFFERS
    assert waiting.waits[0].message == "ETH/USDC has revision 1; halt and delist it, so that it can get 3"
    [defined] = planned_for_revision(3, tick, revision=1, delisted=True, has_traded=True, last_price=9).actions
    assert isinstance(defined, DefinePair) and (defined.pair.tick, defined.pair.revision) == (tick, 3)
    assert dict(defined.pair.limits)["reference_price"] == {"0.01": 500, "0.5": 10}[tick]


@pytest.mark.parametrize("revision", [2, 3])
def test_a_spec_never_undoes_the_delisting_of_its_own_or_a_later_revision(revision: int) -> None:
    plan = planned_for_revision(2, revision=revision, delisted=True)
    assert not plan.actions and f"set its revision to {revision + 1}" in plan.waits[0].message


def test_a_new_group_gets_the_revision_of_the_spec() -> None:
    [defined] = planned({"pairs": [{**ETH, "revision": 2}]}, pairs=()).actions
    assert isinstance(defined, DefinePair) and defined.pair.revision == 2


def test_limits_are_changed_in_the_steps_of_the_revision_that_the_book_has() -> None:
    [change] = planned_for_revision(0, "0.01", revision=2, has_traded=True).actions
    assert isinstance(change, ChangePair) and change.pair.revision == 2
    assert dict(change.pair.limits)["reference_price"] == 500, "this revision has not traded"
    assert not planned_for_revision(0, "0.5", revision=2).actions


def test_a_pair_may_start_halted_and_is_left_alone_after_its_removal_from_the_spec() -> None:
    [defined] = planned({"pairs": [{**ETH, "startHalted": True}]}, pairs=()).actions
    assert isinstance(defined, DefinePair) and defined.pair.halted
    assert not planned({"pairs": []}, pairs=(defined.pair,))


def test_other_decimals_in_the_book_are_reported() -> None:
    [wait] = planned(SPOT, decimals={"USDC": 8}).waits
    assert wait.message == "USDC has 8 decimals, which cannot be changed"


@pytest.mark.parametrize(("spec", "values"), [({}, ["none"]), (SPOT, ["spot"])])
def test_nodes_get_the_kind_of_accounts(spec: dict[str, Any], values: list[str]) -> None:
    [container] = manifests.pod_template(resources.group(spec), "image")["spec"]["containers"]
    assert [one["value"] for one in container["env"] if one["name"] == "ORDERBOOK_ACCOUNTS"] == values


def test_one_warning_lasts_from_the_first_updated_node_until_the_raise() -> None:
    start, last = converged(), Status()

    def step(observed: Observation, *supported: int) -> tuple[str, list[str]]:
        nonlocal last
        answers = {f"eth-{n}": replace(start.nodes[f"eth-{n}"], version_supported=v) for n, v in enumerate(supported)}
        resource = observed.resource.model_copy(update={"status": last})
        report = status.report(replace(observed, nodes=answers, resource=resource), NOTHING)
        last = Status.model_validate(report.status)
        pending = last.condition("VersionRaisePending")
        return pending.status if pending else "", [one.type for one in report.events if "VersionRaise" in one.reason]

    assert step(start, 1, 1, 1) == ("", [])
    assert step(start, 1, 1, 2) == ("True", ["Warning"])
    assert step(start, 1, 1) == step(no_leader(start), 2, 2, 2) == step(start, 2, 2, 2) == ("True", [])
    assert step(group(version=2)(start), 2, 2, 2) == ("False", ["Normal"])
