"""Each option is passed to the component that uses it."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio

from orderbook.book import Order, OrderBook, PlaceOrder, Side
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica.replica import Replica
from raftgroup.roles import Role
from raftgroup.sessions.envelope import (
    EntryType,
    Request,
)
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, Unavailable
from support.groups.real_members import OPTIONS, RealMembers, until

OPTIONS_OF_ONE = OPTIONS._replace(
    election_ticks=7,
    heartbeat_ticks=3,
    max_append_bytes=4_321,
    max_inflight_bytes=54_321,
    commit_hold=0.0,
    mark_every=3600.0,  # no marks after the end of a test
    snapshot_entries=10**9,
    snapshot_bytes=5_000,
    tail_entries=10**9,
    tail_bytes=1_000,
    max_pending_bytes=10 * 1_100,
)


@pytest_asyncio.fixture
async def members(tmp_path: Path) -> AsyncIterator[RealMembers]:
    """A group of one."""
    members = RealMembers(tmp_path, options=OPTIONS_OF_ONE)
    await members.start("a", size=1)
    await members.online()
    yield members
    await members.close()


@pytest.fixture
def replica(members: RealMembers) -> Replica:
    replica = members.groups["a"].replica
    assert replica is not None
    return replica


def order(id: int) -> PlaceOrder:
    return PlaceOrder(Order(id, "ETH/USDC", Side.BID, 100, 1, "alice"))


def submit(replica: Replica, id: int) -> list[GroupError | None]:
    """Submit an order. The list gets the result."""
    ends: list[GroupError | None] = []
    body = OrderBook().encode([order(id)])
    replica.submit(
        "alice", Role.WRITER, Request(EntryType.PLAIN_COMMANDS, body, 1), lambda _applied, error: ends.append(error)
    )
    return ends


async def test_raft_gets_its_options(replica: Replica) -> None:
    config = replica.node._state.config
    names = ("election_ticks", "heartbeat_ticks", "max_append_bytes", "max_inflight_bytes")
    assert [getattr(config, name) for name in names] == [getattr(OPTIONS_OF_ONE, name) for name in names]
    assert not config.hold_commit
    assert ReplicaOptions().commit_hold > 0


async def test_the_size_of_the_log_triggers_snapshots(members: RealMembers, replica: Replica) -> None:
    group = members.groups["a"]
    for id in range(1, 100):
        await group.execute(order(id))
    await until(lambda: replica.node.first_index > 1 and not replica.snapshots._taking, "the log is compacted")
    assert group.storage.snapshot_index > replica.node.first_index
    kept = replica.node._state.log.entries(replica.node.first_index, group.storage.snapshot_index)
    assert 500 < sum(len(entry.payload) for entry in kept) <= 1_000


async def test_the_size_of_pending_requests_is_limited(replica: Replica) -> None:
    ends = [submit(replica, id) for id in range(1, 20)]
    refused = [end for end in ends if end]
    assert 5 < len(refused) < 15
    assert {str(error) for [error] in refused} == {"over_budget"}
    await until(lambda: all(ends), "the others are answered")


async def test_requests_and_reads_without_an_answer_end_at_their_deadline(
    replica: Replica, monkeypatch: pytest.MonkeyPatch
) -> None:
    ends: list[Any] = []
    with monkeypatch.context() as patch:
        patch.setattr(replica._store, "write", lambda *write: None)
        patch.setattr(replica._reads, "_ask", lambda number: None)
        replica.read(ends.append, timeout=0.1)
        assert replica.proposals._timeout == OPTIONS_OF_ONE.proposal_timeout
        patch.setattr(replica.proposals, "_timeout", 0.1)
        request = submit(replica, 1)
        await until(lambda: ends and request, "both have ended")
    assert isinstance(ends[0], Unavailable)
    assert ends[0].reason == "deadline"
    assert isinstance(request[0], OutcomeUnknown)
