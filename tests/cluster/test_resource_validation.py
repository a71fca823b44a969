"""The API server rejects an invalid ``OrderBookGroup`` with a message that explains what is allowed."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio
import yaml
from kubernetes.aio.client import ApiClient, ApiException

from orderbook_operator.api.market_settings import MAX_ASSETS, MAX_PAIRS
from orderbook_operator.api.resource import Condition, MemberStatus, OrderBookGroup, Status
from support.cluster.api import Groups, error_message
from support.cluster.commands import Kubectl
from support.cluster.operator_release import temporary_namespace
from support.operator.refusals import BTC, ETH, EXCHANGE, LEGAL, REPLICAS, Bound, Refusal, bounds, merged, refusals
from support.paths import ROOT

SAMPLES = ROOT / "k8s"


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def shared_namespace(session_api: ApiClient) -> AsyncIterator[str]:
    """Yield one namespace for all tests, because deleting one keeps the cluster busy for seconds."""
    async with temporary_namespace(session_api) as name:
        yield name


@pytest_asyncio.fixture
async def groups(api: ApiClient, shared_namespace: str) -> AsyncIterator[Groups]:
    groups = Groups(api, shared_namespace)
    yield groups
    await groups.delete_all()


@pytest_asyncio.fixture
async def dry_runs(api: ApiClient, definition: None) -> Groups:
    """Return a client for dry runs. They store nothing, so the default namespace is sufficient."""
    return Groups(api, "default")


@pytest.mark.parametrize("refusal", [r for r in refusals() if not r.is_change], ids=lambda refusal: refusal.name)
async def test_an_invalid_spec_is_rejected_on_creation(dry_runs: Groups, refusal: Refusal) -> None:
    with pytest.raises(ApiException) as refused:
        await dry_runs.create("eth", refusal.spec, dry_run=True)
    assert refused.value.status == 422
    assert refusal.says in error_message(refused.value)
    assert "evaluating rule" not in error_message(refused.value), "a CEL rule could not be evaluated"


@pytest.mark.parametrize("refusal", [r for r in refusals() if r.is_change], ids=lambda refusal: refusal.name)
async def test_an_invalid_change_is_rejected(groups: Groups, refusal: Refusal) -> None:
    created = await groups.create("eth", refusal.before)
    if refusal.status is not None:
        await groups.set_status("eth", refusal.status)
    with pytest.raises(ApiException) as refused:
        await groups.change("eth", refusal.change)
    assert refused.value.status == 422
    assert refusal.says in error_message(refused.value)
    assert (await groups.get("eth"))["spec"] == created["spec"]


@pytest.mark.parametrize("bound", tuple(bounds()), ids=lambda bound: bound.name)
async def test_a_value_out_of_bounds_is_rejected_by_name(dry_runs: Groups, bound: Bound) -> None:
    with pytest.raises(ApiException) as refused:
        await dry_runs.create("eth", merged(LEGAL, bound.change), dry_run=True)
    assert refused.value.status in (400, 422)
    assert bound.api_says in error_message(refused.value)


@pytest.mark.parametrize(
    "change",
    [
        {"replicas": 7},
        {"pairs": [ETH, BTC, {**ETH, "base": "SOL"}]},
        {"pairs": [BTC, ETH]},
        {"pairs": [{**ETH, "limits": {"maxQuantity": "no limit", "minPrice": "5", "maxPrice": "5 USDC"}}, BTC]},
        {"storage": {"size": "8Gi"}},
        {"storage": {"size": 4 << 30}},
        {"storage": {"retention": "Delete"}},
        {"raft": {"heartbeat": "20ms", "electionTimeout": "100ms", "snapshotEvery": 10}},
        {"auth": {"mode": "none"}},
        {"tls": {"secret": "mine"}},
        {"networkPolicy": {"clientsFrom": []}},
        {
            "networkPolicy": {
                "metricsFrom": [{"ipBlock": {"cidr": "10.0.0.9/8", "except": ["10.1.0.0/16", "10.128.9.9/9"]}}]
            }
        },
        {"networkPolicy": {"metricsFrom": [{"ipBlock": {"cidr": "2001:db8::/32", "except": ["2001:db8:1::/48"]}}]}},
        {"service": {"type": "NodePort", "nodePort": 31000}, "networkPolicy": {"enabled": False}},
        {"service": {"type": "NodePort", "nodePort": 30443}},
        {"fix": {"keysSecret": "api-keys", "service": {"type": "NodePort"}}},
        {"resources": {"limits": {"memory": "256Mi"}}},
        {"scheduling": {"topologySpreadConstraints": []}},
        {
            "pod": {
                "labels": {"team": "", "example.com/cost-centre": "a_b.c-1"},
                "annotations": {"a": "any words"},
            }
        },
        {"paused": True},
    ],
    ids=str,
)
async def test_a_valid_change_is_accepted(groups: Groups, change: dict[str, Any]) -> None:
    await groups.create("eth", LEGAL)
    changed = await groups.change("eth", change)
    assert (
        OrderBookGroup.from_object(changed, strict=True).spec
        == OrderBookGroup.from_object({**changed, "spec": merged(LEGAL, change)}, strict=True).spec
    )


@pytest.mark.parametrize("part", ["storage", "history"])
async def test_a_size_can_be_reduced_until_a_claim_has_grown(groups: Groups, part: str) -> None:
    await groups.create("eth", merged(EXCHANGE, {part: {"size": "64Gi"}}))
    await groups.change("eth", {part: {"size": "8Gi"}})
    await groups.set_status("eth", {f"{part}Size": "4Gi"})
    await groups.change("eth", {part: {"size": 4 << 30}})
    await groups.set_status("eth", {f"{part}Size": "8Gi"})  # a claim has grown before the operator saw the change
    await groups.change("eth", {"replicas": 5})


@pytest.mark.parametrize("name", ["e" * 41, "1eth", "eth.usdc"])
async def test_a_name_that_is_invalid_for_pods_is_rejected(dry_runs: Groups, name: str) -> None:
    with pytest.raises(ApiException) as refused:
        await dry_runs.create(name, LEGAL, dry_run=True)
    assert "metadata.name must be at most 40 lower-case letters, digits and '-'" in error_message(refused.value)


@pytest.mark.parametrize("name", ["e", "e" * 40, "eth-usdc-2"])
async def test_a_name_that_is_valid_for_pods_is_accepted(dry_runs: Groups, name: str) -> None:
    assert (await dry_runs.create(name, LEGAL, dry_run=True))["metadata"]["name"] == name


@pytest.mark.parametrize("sample", sorted(file.name for file in SAMPLES.glob("orderbook*.yaml")))
async def test_a_sample_is_read_back_as_it_was_written(groups: Groups, sample: str) -> None:
    """The API server and the models have the same defaults, and no field is dropped."""
    raw = yaml.safe_load((SAMPLES / sample).read_text())
    await groups.create(raw["metadata"]["name"], raw["spec"])
    stored = await groups.get(raw["metadata"]["name"])
    read = OrderBookGroup.from_object(stored, strict=True)
    raw["metadata"]["namespace"] = read.namespace
    assert read.spec == OrderBookGroup.from_object(raw, strict=True).spec
    assert read.metadata.generation == 1
    assert read.status == Status()


SOURCE = {"url": "s3://backups/eth", "secret": "object-store", "unverified": True}


async def test_a_promotion_can_be_withdrawn_only_while_all_nodes_refuse_it(groups: Groups) -> None:
    async def withdraw(reason: str) -> None:
        found = {"type": "Promoted", "status": "False", "reason": reason, "lastTransitionTime": "2026-01-01T00:00:00Z"}
        await groups.set_status("eth", {"conditions": [found]})
        await groups.change("eth", {"bootstrap": {"standby": {"promote": False}}})

    own = {"url": "s3://backups/new", "secret": "object-store"}
    await groups.create("eth", {"archive": own, "bootstrap": {"standby": {**SOURCE, "promote": True}}})
    with pytest.raises(ApiException) as refused:
        await withdraw("PromotionIncomplete")
    assert "a promotion cannot be undone" in error_message(refused.value)
    await withdraw("PromotionRefused")


async def test_the_archive_of_a_complete_restore_can_only_be_removed(groups: Groups) -> None:
    await groups.create("eth", {"bootstrap": {"restore": {**SOURCE, "inspect": True}}})
    await groups.change("eth", {"bootstrap": {"restore": {"until": "7"}}})
    await groups.set_status("eth", {"incarnation": "ab" * 16})
    await groups.scale("eth", 5)
    with pytest.raises(ApiException) as refused:
        await groups.change("eth", {"bootstrap": {"restore": {"until": "8"}}})
    assert "the restore is complete" in error_message(refused.value)
    await groups.change("eth", {"bootstrap": None})


async def test_the_rules_for_the_most_assets_and_pairs_stay_within_the_cost_limit(groups: Groups) -> None:
    assets = [{"name": f"ASSET{number}", "decimals": 6, "smallSupply": False} for number in range(MAX_ASSETS)]
    pairs = [{**ETH, "base": f"ASSET{number}", "quote": "USDC"} for number in range(MAX_PAIRS)]
    await groups.create("eth", {"accounts": "spot", "assets": assets, "pairs": pairs})
    assert (await groups.change("eth", {"replicas": 5}))["spec"]["assets"] == assets


async def test_a_group_scales_to_odd_numbers_only(groups: Groups) -> None:
    await groups.create("eth", LEGAL)
    with pytest.raises(ApiException) as refused:
        await groups.scale("eth", 4)
    assert REPLICAS in error_message(refused.value)
    await groups.scale("eth", 5)
    assert (await groups.get("eth"))["spec"]["replicas"] == 5


async def test_a_status_is_stored_completely_and_absent_fields_are_removed(groups: Groups) -> None:
    status = Status(
        observed_generation=1,
        phase="Ready",
        conditions=(
            Condition(
                type="Quorate",
                status="True",
                reason="MajorityUp",
                message="3 of 3 voters are up.",
                last_transition_time="2026-01-01T00:00:00Z",
                observed_generation=1,
            ),
        ),
        leader="eth-0",
        term=4,
        members=tuple(
            MemberStatus(name="eth-0", id=id, role="voter", lag="none", version="0.1.0", zone="a")
            for id in ("9223372036854775807", "18446744073709551615")
        ),
        ready="3/3",
        replicas=3,
        selector="orderbook.dev/group=eth",
        pairs=2,
        storage_size="4Gi",
        history_size="8Gi",
        version=1,
        incarnation="0123456789abcdef" * 2,
        failed_template="f" * 64,
    )
    await groups.create("eth", LEGAL)
    await groups.set_status("eth", status.to_dict())
    stored = await groups.get("eth")
    assert OrderBookGroup.from_object(stored, strict=True).status == status
    assert stored["metadata"]["generation"] == 1
    lost = Status(phase="Unavailable", replicas=3)
    await groups.set_status("eth", lost.to_dict())
    assert OrderBookGroup.from_object(await groups.get("eth"), strict=True).status == lost


def test_kubectl_shows_explains_and_scales(definition: None, kubectl: Kubectl) -> None:
    sample = yaml.safe_load((SAMPLES / "orderbook.yaml").read_text())
    assert "created" in kubectl("apply", "--filename", "-", input=sample)
    quorate = {"type": "Quorate", "status": "True", "reason": "Up", "lastTransitionTime": "2026-01-01T00:00:00Z"}
    status = {"ready": "2/3", "leader": "eth-1", "pairs": 2, "version": 1, "conditions": [quorate]}
    status |= {"phase": "Degraded", "term": 4}
    kubectl("patch", "obg/eth", "--subresource=status", "--type=merge", "--patch", json.dumps({"status": status}))
    header, row = (line.split() for line in kubectl("get", "obg", "--output=wide").splitlines())
    assert header == ["NAME", "READY", "STATUS", "LEADER", "QUORATE", "PAIRS", "VERSION", "TERM", "AGE"]
    assert row[:-1] == ["eth", "2/3", "Degraded", "eth-1", "True", "2", "1", "4"]
    assert kubectl("get", "orderbook", "--output=name").split() == ["orderbookgroup.orderbook.dev/eth"]
    assert REPLICAS in kubectl("scale", "obg/eth", "--replicas=2", fails=True)
    explained = kubectl("explain", "obg.spec.raft.electionTimeout")
    assert "starts an election" in " ".join(explained.split()) and "<string>" in explained
