"""Requests to nodes: TLS, tokens, timeouts and formats."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Any

import pytest
import pytest_asyncio

from orderbook.client.errors import ApiRejected
from orderbook_operator.api import names
from orderbook_operator.controller import nodes as n
from orderbook_operator.controller.nodes import (
    NodeAccess,
    NodeAccessCache,
    NodeClients,
    NoNodeAccess,
    NotLeading,
    UnexpectedAnswer,
    open_node_clients,
)
from orderbook_operator.policy.actions import Promote, Recover
from orderbook_operator.policy.observation import LoadedCredentials, Member, ObservedSecret, PairDefinition
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, Unavailable
from support.operator import node_servers, resources
from support.operator.node_servers import CERTIFICATE_DIGEST, TRUST_DIGEST, NodeServer, member, status

PLAIN = NodeAccess("eth", "trading")
OWN = {"tls": {"auto": True, "secret": "mine"}}
DAMAGED = b"-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"


@pytest_asyncio.fixture
async def nodes() -> AsyncIterator[NodeClients]:
    def failed(error: BaseException) -> None:
        raise error

    async with open_node_clients(AsyncioRuntime(failed)) as opened:
        yield opened


@pytest_asyncio.fixture
async def leader() -> AsyncIterator[NodeServer]:
    async with node_servers.running() as node:
        members = [member("eth-0", 7), member("eth-1", 8, "learner", lag=5, caught_up=False)]
        node.documents["/v1/group"] = status(
            "eth-0",
            7,
            role="leader",
            configuration={"index": 12, "committed": True, "joint": False, "members": members},
            unassigned_nodes=[{"name": "eth-1", "id": "8"}, {"name": "eth-2", "id": "9"}],
            transferring_to="eth-1",
        )
        node.documents["/v1/pairs"] = node_servers.market(node_servers.pair(max_value="7"))
        yield node


async def test_the_state_of_each_node_is_read_and_errors_are_reported(nodes: NodeClients, leader: NodeServer) -> None:
    addresses = {"eth-0": leader.address, "eth-1": node_servers.new_address()}
    found, problems = await nodes.observe(PLAIN, addresses)
    assert set(found) == {"eth-0"}
    seen = found["eth-0"]
    assert (seen.pod, seen.member, seen.phase, seen.role) == ("eth-0", Member("eth-0", 7), "member", "leader")
    assert (seen.term, seen.leader, seen.last_term, seen.last_index, seen.commit) == (3, "eth-0", 3, 40, 40)
    assert (seen.credentials, seen.disk) == (LoadedCredentials(CERTIFICATE_DIGEST, TRUST_DIGEST, ""), "ok")
    assert leader.requests == [("GET", "/v1/group", {"consistency": "weak"}, None)]
    assert set(problems) == {"eth-1"}
    assert addresses["eth-1"] in problems["eth-1"]
    leader.documents["/v1/group"]["disk"] = "full"
    assert (await nodes.observe(PLAIN, {"eth-0": leader.address}))[0]["eth-0"].disk == "full"


async def test_a_node_without_an_answer_does_not_affect_others(
    nodes: NodeClients, leader: NodeServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(n, "LOOK_SECONDS", 0.5)
    async with node_servers.running() as silent:
        silent.silent = True
        found, problems = await nodes.observe(PLAIN, {"eth-0": leader.address, "eth-1": silent.address})
    assert set(found) == {"eth-0"}
    assert "no answer within 0.5 s" in problems["eth-1"]


@pytest.mark.parametrize("compresses", [False, True])
async def test_the_size_of_an_answer_is_limited_and_it_is_not_decompressed(
    nodes: NodeClients, leader: NodeServer, compresses: bool
) -> None:
    leader.documents["/v1/group"] = {**status("eth-0", 7), "more": "x" * n.ANSWER_BYTES}
    leader.compresses = compresses
    found, problems = await nodes.observe(PLAIN, {"eth-0": leader.address})
    assert not found
    assert ("not the answer of a node" if compresses else "larger than 1048576 bytes") in problems["eth-0"]


@pytest.mark.parametrize(
    "answer",
    [
        {},
        {"name": "eth-0"},
        *(
            {**status("eth-0", 7), **odd}
            for odd in (
                {"id": "seven"},
                {"id": -7},
                {"name": None},
                {"term": "3"},
                {"last_index": [40]},
                {"role": 1},
                {"online": "yes"},
                {"credentials": "c1"},
                {"credentials": {"certificate": 1}},
            )
        ),
    ],
)
async def test_an_answer_in_an_unknown_format_is_an_error(
    nodes: NodeClients, leader: NodeServer, answer: dict[str, Any]
) -> None:
    leader.documents["/v1/group"] = answer
    found, problems = await nodes.observe(PLAIN, {"eth-0": leader.address})
    assert not found
    assert "unexpected answer of eth-0" in problems["eth-0"]


@pytest.mark.parametrize(
    "odd",
    [
        {"configuration": None},
        {"configuration": {"index": 12, "committed": True, "joint": False, "members": "eth-0"}},
        {"configuration": {"index": 12, "committed": True, "joint": False, "members": [{"name": "eth-0"}]}},
        {"configuration": {"index": "12", "committed": True, "joint": False, "members": []}},
        {"configuration": {"index": 12, "committed": 1, "joint": False, "members": []}},
        {"configuration": {"index": 12, "committed": True, "joint": False, "members": [member("eth-0", 7, "witness")]}},
        {"unassigned_nodes": [["eth-3", 9]]},
        {"incarnation": None},
        {"term": None},
    ],
)
async def test_an_answer_of_the_leader_in_an_unknown_format_is_an_error(
    nodes: NodeClients, leader: NodeServer, odd: dict[str, Any]
) -> None:
    leader.documents["/v1/group"] = {**status("eth-0", 7, role="leader"), **odd}
    with pytest.raises(UnexpectedAnswer, match="unexpected answer of eth-0"):
        await nodes.ask_leader(PLAIN, "eth-0", leader.address)
    leader.documents["/v1/group"] = status("eth-0", 7, role="leader")
    for pairs in ({}, node_servers.market(pairs=[7]), node_servers.market(node_servers.pair(pair=None))):
        leader.documents["/v1/pairs"] = pairs
        with pytest.raises(UnexpectedAnswer):
            await nodes.ask_leader(PLAIN, "eth-0", leader.address)


async def test_a_newer_node_may_report_more_fields_phases_and_reasons(nodes: NodeClients, leader: NodeServer) -> None:
    problem = {"reason": "throttled", "message": "slow down", "retry_ms": 5}
    replay = {"mode": "standby", "url": "s3://old", "index": 0, "time_ms": 0, "archive_index": 0, "promoting": False}
    replay |= {"skipped": [], "refusal": None}
    newer = {"phase": "draining", "disk": "worn", "bootstrap": {**replay, "problem": problem}, "uptime": 7}
    leader.documents["/v1/group"] |= newer
    leader.documents["/v1/pairs"] = node_servers.market(node_servers.pair(auction=True))
    seen = (await nodes.observe(PLAIN, {"eth-0": leader.address}))[0]["eth-0"]
    assert (seen.phase, seen.disk, seen.replay[:2]) == ("draining", "worn", ("s3://old", ("throttled", "slow down")))
    assert len((await nodes.ask_leader(PLAIN, "eth-0", leader.address)).pairs) == 1


async def test_the_group_and_its_pairs_are_read_strongly(nodes: NodeClients, leader: NodeServer) -> None:
    group = await nodes.ask_leader(PLAIN, "eth-0", leader.address)
    assert group.leader == Member("eth-0", 7)
    assert (group.term, group.incarnation, group.configuration_index, group.joint) == (3, "ab" * 16, 12, False)
    assert group.transferee == "eth-1"
    assert not group.settled
    learner = group.members[1]
    assert (learner.member, learner.role, learner.lag, learner.caught_up) == (Member("eth-1", 8), "learner", 5, False)
    limits = tuple(zip(n.LIMITS, (9, 1, 8, 7, *[0] * 7), strict=True))
    assert group.pairs == (PairDefinition("ETH", "USDC", "0.01", "0.001", limits),)
    assert [(path, query) for _, path, query, _ in leader.requests] == [
        ("/v1/group", {"consistency": "strong"}),
        ("/v1/pairs", {"consistency": "strong"}),
    ]


async def test_a_new_member_is_not_an_unassigned_node(nodes: NodeClients, leader: NodeServer) -> None:
    group = await nodes.ask_leader(PLAIN, "eth-0", leader.address)
    assert group.unassigned_nodes == (Member("eth-2", 9),)


async def test_known_pairs_are_not_requested_again(nodes: NodeClients, leader: NodeServer) -> None:
    known = (PairDefinition("ETH", "USDC", "0.01", "0.001"),)
    group = await nodes.ask_leader(PLAIN, "eth-0", leader.address, pairs=known)
    assert group.pairs == known
    assert [path for _, path, _, _ in leader.requests] == ["/v1/group"]


async def test_a_follower_is_not_accepted_as_the_leader(nodes: NodeClients, leader: NodeServer) -> None:
    leader.documents["/v1/group"]["role"] = "follower"
    with pytest.raises(NotLeading):
        await nodes.ask_leader(PLAIN, "eth-0", leader.address)


async def test_changes_are_sent_in_the_format_of_the_api(nodes: NodeClients, leader: NodeServer) -> None:
    at, pair = leader.address, PairDefinition("ETH", "USDC", "0.01", "0.001", (("max_quantity", 5), ("fills_kept", 10)))
    pair = pair._replace(revision=2)
    await nodes.change_members(PLAIN, "eth-0", at, [Member("eth-0", 7)], [Member("eth-1", 8)], 12)
    await nodes.transfer(PLAIN, "eth-0", at, "eth-1")
    await nodes.define_pair(PLAIN, "eth-0", at, pair)
    await nodes.change_pair(PLAIN, "eth-0", at, pair)
    await nodes.recover(PLAIN, "eth-0", at, Recover(Member("eth-0", 7), "ab", 3, 40, force=True))
    await nodes.promote(PLAIN, "eth-0", at, Promote("eth-0", None, "7-00ff", supersede=True))
    asked = [(method, path, body) for method, path, _, body in leader.requests]
    assert asked == [
        (
            "PUT",
            "/v1/members",
            {
                "voters": [{"name": "eth-0", "id": "7"}],
                "learners": [{"name": "eth-1", "id": "8"}],
                "expected_configuration_index": 12,
            },
        ),
        ("POST", "/v1/leadership", {"to": "eth-1"}),
        (
            "POST",
            "/v1/pairs",
            {"pair": "ETH/USDC", "tick": "0.01", "lot": "0.001", "max_quantity": 5, "fills_kept": 10}
            | {"halted": False, "revision": 2},
        ),
        ("PATCH", "/v1/pairs/ETH/USDC", {"max_quantity": 5, "revision": 2}),
        ("POST", "/v1/recovery", {"name": "eth-0", "id": "7", "last_term": 3, "last_index": 40, "force": True}),
        ("POST", "/v1/group/promote", {"token": "7-00ff", "supersede": True}),
    ]


@pytest.mark.parametrize(
    ("code", "error"),
    [(409, ApiRejected), (422, ApiRejected), (503, Unavailable), (421, Unavailable), (504, OutcomeUnknown)],
)
async def test_the_status_of_a_change_determines_the_error(
    nodes: NodeClients, leader: NodeServer, code: int, error: type[GroupError]
) -> None:
    leader.statuses["/v1/members"] = code
    with pytest.raises(error, match="the test says so"):
        await nodes.change_members(PLAIN, "eth-0", leader.address, [], [], 12)


# --- access -----------------------------------------------------------------------------------------------------------


def access(spec: dict[str, Any] | None = None, own: bytes = b"", **secrets: ObservedSecret | None) -> NodeAccess:
    authority, trusted = node_servers.issue()
    stored = {"authority": authority, "trusted": trusted, **secrets}
    return NodeAccessCache().get(resources.group(spec), stored["authority"], stored["trusted"], own, time.time())


async def test_a_node_accepts_the_token_of_the_operator(nodes: NodeClients) -> None:
    authority, trusted = node_servers.issue()
    async with node_servers.running(trusted) as node:
        node.documents["/v1/group"] = status("eth-0", 7)
        way = access(authority=authority, trusted=trusted)
        assert way.host("eth-0") == "eth-0.eth-peers.trading.svc.cluster.local"
        found, problems = await nodes.observe(way, {"eth-0": node.address})
        assert (set(found), problems) == ({"eth-0"}, {})


async def test_the_token_is_not_sent_to_a_node_with_another_certificate(nodes: NodeClients) -> None:
    """It has the certificate of another CA or with another name."""
    authority, trusted = node_servers.issue()
    async with node_servers.running(trusted) as node:
        way = access(authority=authority, trusted=trusted)
        strange = replace(way, trust=node_servers.issue(time.time() + 1)[1].data[names.TRUST].decode())
        others = replace(way, group="btc")
        for wrong in (strange, others):
            found, problems = await nodes.observe(wrong, {"eth-0": node.address})
            assert not found
            assert "certificate" in problems["eth-0"].lower()
        assert not node.requests


async def test_the_certificate_of_the_user_is_compared_directly(nodes: NodeClients) -> None:
    authority, trusted = node_servers.issue()
    own = trusted.data[names.CLIENT_CERTIFICATE]
    async with node_servers.running(trusted) as node:
        node.documents["/v1/group"] = status("eth-0", 7)
        pinned = access(OWN, own, authority=authority, trusted=trusted)
        found, problems = await nodes.observe(replace(pinned, group="btc"), {"eth-0": node.address})
        assert (set(found), problems) == ({"eth-0"}, {})
        other = node_servers.issue(time.time() + 1)[1].data[names.CLIENT_CERTIFICATE]
        found, problems = await nodes.observe(replace(pinned, trust=other.decode()), {"eth-0": node.address})
        assert not found


@pytest.mark.parametrize("spec", [{}, OWN])
async def test_nodes_are_accessible_while_the_certificate_changes(nodes: NodeClients, spec: dict[str, Any]) -> None:
    """Some nodes use the group's certificate, others that of the user."""
    authority, trusted = node_servers.issue()
    user = node_servers.issue(time.time() + 1)[1]
    async with node_servers.running(trusted) as one, node_servers.running(user) as other:
        one.documents["/v1/group"], other.documents["/v1/group"] = status("eth-0", 7), status("eth-1", 8)
        way = access(spec, user.data[names.CLIENT_CERTIFICATE], authority=authority, trusted=trusted)
        found, problems = await nodes.observe(way, {"eth-0": one.address, "eth-1": other.address})
        assert (set(found), problems) == ({"eth-0", "eth-1"}, {})


@pytest.mark.parametrize(
    ("secrets", "problem"),
    [
        ({"authority": None}, "the Secret eth-authority is missing or belongs to another owner"),
        ({"authority": ObservedSecret("u", "1", {})}, "the authority Secret is invalid"),
        ({"trusted": None}, "the Secret eth-credentials contains no valid certificate"),
    ],
)
def test_missing_secrets_are_reported(secrets: dict[str, ObservedSecret | None], problem: str) -> None:
    with pytest.raises(NoNodeAccess, match=problem):
        access(**secrets)


@pytest.mark.parametrize("own", [b"no PEM", b"\xff\x00", DAMAGED])
def test_an_invalid_certificate_of_the_user_is_ignored(own: bytes) -> None:
    authority, trusted = node_servers.issue()
    assert access(OWN, own, authority=authority, trusted=trusted).trust == trusted.data[names.TRUST].decode()
    with pytest.raises(NoNodeAccess, match="no valid certificate"):
        access(OWN, own, trusted=None)


def test_a_secret_of_another_owner_is_not_used() -> None:
    authority, _ = node_servers.issue()
    with pytest.raises(NoNodeAccess, match="belongs to another owner"):
        access(authority=replace(authority, ours=False))


def test_a_group_without_tls_and_tokens_uses_http() -> None:
    way = access({"tls": {"auto": False}, "auth": {"mode": "none"}}, authority=None, trusted=None)
    assert way == PLAIN
    assert way.url("10.0.0.7") == "http://10.0.0.7:8443"
    assert way.url("fd00::7") == "http://[fd00::7]:8443"


def test_tokens_are_cached_until_the_keys_change() -> None:
    authority, trusted = node_servers.issue()
    cache, group, now = NodeAccessCache(), resources.group(), time.time()
    first = cache.get(group, authority, trusted, b"", now).token
    assert cache.get(group, authority, trusted, b"", now + 60).token == first
    assert cache.get(group, authority, trusted, b"", now + 200).token != first
    assert cache.get(group, replace(authority, resource_version="2"), trusted, b"", now + 201).token != first


def test_the_representation_does_not_contain_the_token() -> None:
    assert access().token not in repr(access())
