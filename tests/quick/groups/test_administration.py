"""Status, membership changes, leader transfers and snapshots, and how they fail."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import pytest_asyncio

from raftgroup.groups.administration import (
    NotTransferred,
    change_members,
    snapshot,
    status,
    transfer_leadership,
)
from raftgroup.groups.replica.replica import Phase
from raftgroup.raft import RawNode
from raftgroup.raft.types import Member
from raftgroup.sessions.errors import OutcomeUnknown, Unavailable
from support.groups.members import SECONDS, Members
from support.waiting import until


@pytest_asyncio.fixture
async def members(tmp_path: Path) -> AsyncIterator[Members]:
    members = Members(tmp_path)
    await members.begin("a", "b", "c")
    yield members
    await members.close()


def split(members: Members, leader: str) -> tuple[list[Member], list[Member], int]:
    """Return the arguments of a change that makes a follower a learner."""
    demoted = next(name for name in sorted(members.groups) if name != leader)
    seen = status(members.groups[leader])
    everyone = [Member(one.name, one.id) for one in seen.members]
    return (
        [member for member in everyone if member.name != demoted],
        [member for member in everyone if member.name == demoted],
        seen.configuration_index,
    )


async def test_a_membership_change_without_a_quorum_has_an_unknown_outcome(members: Members) -> None:
    leader = members.leader()
    for name in sorted(members.groups):
        if name != leader:
            members.channels[name].cut()
    with pytest.raises(OutcomeUnknown, match="membership change"):
        await change_members(members.groups[leader], *split(members, leader), timeout=0.1)
    seen = status(members.groups[leader])
    assert (seen.configuration_index > 0, seen.configuration_committed) == (True, False)


async def test_a_membership_change_that_another_leader_overwrote_is_unavailable(members: Members) -> None:
    leader = members.leader()
    old, channel = members.groups[leader], members.channels[leader]
    channel.cut()
    change = members.runtime.spawn(
        _unavailable_reason(change_members(old, *split(members, leader), timeout=SECONDS)), "change"
    )
    others = [group for name, group in members.groups.items() if name != leader]
    await until(lambda: any(group.replica.leads for group in others if group.replica), "the others to elect a leader")
    await until(lambda: all(group.is_online for group in others), "their leader to have committed")
    channel.connect()
    assert await change == "superseded"
    assert status(old).configuration_index == 0


async def _unavailable_reason(asked: object) -> str:
    """Return the reason of the Unavailable that is raised."""
    with pytest.raises(Unavailable) as caught:
        await asked  # type: ignore[misc]  # a coroutine of any kind
    return caught.value.reason


async def test_resigning_ends_when_the_member_is_closed(members: Members) -> None:
    leader = members.groups[members.leader()]
    handing_over = asyncio.create_task(leader.resign(SECONDS))
    await asyncio.sleep(0)  # let it start
    await leader.close()
    await asyncio.wait([handing_over], timeout=SECONDS)
    assert handing_over.done() and handing_over.exception() is None


async def test_a_failed_leader_transfer_leaves_the_leader_in_place(members: Members) -> None:
    leader = members.leader()
    heir = next(name for name in sorted(members.groups) if name != leader)
    members.channels[heir].cut()
    with pytest.raises(NotTransferred, match=f"{heir} did not become the leader") as caught:
        await transfer_leadership(members.groups[leader], heir, timeout=SECONDS)
    assert caught.value.leader == leader
    assert status(members.groups[leader]).transferee is None


async def test_a_quarantined_member_rejects_administration(members: Members) -> None:
    group = members.groups[members.leader()]
    assert group.replica is not None
    group.replica.phase = Phase.QUARANTINED
    for asked in (change_members(group, [], [], 0), transfer_leadership(group, "a"), snapshot(group)):
        assert await _unavailable_reason(asked) == "quarantined"
    assert status(group).phase == "quarantined"


async def test_a_slow_snapshot_has_an_unknown_outcome(members: Members, monkeypatch: pytest.MonkeyPatch) -> None:
    group = members.groups["a"]
    monkeypatch.setattr(members.runtime, "fork", lambda _job, _done: None)  # the child never ends
    with pytest.raises(OutcomeUnknown, match="snapshot"):
        await snapshot(group, timeout=0.05)


async def test_a_status_reports_each_value_in_its_field(members: Members) -> None:
    """In an idle group, many values are equal."""
    group = members.groups[members.leader()]
    replica = group.replica
    assert replica is not None
    with pytest.MonkeyPatch.context() as patch:
        of_raft = ("term", "first_index", "last_index", "last_term", "commit", "configuration_index")
        for value, name in enumerate(of_raft, 101):
            patch.setattr(RawNode, name, value)
        patch.setattr(replica.state, "index", 107)
        patch.setattr(replica.state, "now_ms", 108)
        patch.setattr(replica.state, "machine_version", 109)
        seen = status(group)
    assert [getattr(seen, name) for name in (*of_raft, "applied", "log_time_ms", "version")] == list(range(101, 110))
    assert not seen.configuration_committed
