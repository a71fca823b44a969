"""A member with an outdated disk takes no part, and returns as a new member."""

from __future__ import annotations

import shutil
from types import SimpleNamespace

import pytest

from orderbook.book import Order, OrderCount, PlaceOrder, Side
from raftgroup.groups.administration import status
from raftgroup.groups.member import Consistency, GroupMember
from raftgroup.groups.replica.log_verification import KnownLog, KnownLogs, LogVerification, lacks_entries
from raftgroup.groups.replica.replica import Phase
from raftgroup.raft import Member
from raftgroup.sessions.errors import Unavailable
from support.groups.real_members import SECONDS, RealMembers, until


@pytest.fixture
async def members(tmp_path):
    members = RealMembers(tmp_path)
    yield members
    await members.close()


async def place(group: GroupMember, *ids: int) -> None:
    for id in ids:
        await group.execute(PlaceOrder(Order(id, "ETH/USDC", Side.BID, 100, 10, "alice")), timeout=SECONDS)


async def orders(group: GroupMember) -> int:
    return (await group.query(OrderCount(), Consistency.STRONG, timeout=SECONDS)).value


async def copy_of(members: RealMembers, name: str) -> None:
    """Copy the directory of a stopped member, and start it again."""
    await members.stop(name)
    shutil.copytree(members.root / name, members.root / f"{name}, yesterday")
    await members.open(name)
    await members.online()


def restore(members: RealMembers, name: str) -> None:
    shutil.rmtree(members.root / name)
    shutil.copytree(members.root / f"{name}, yesterday", members.root / name)


@pytest.mark.parametrize(
    ("known", "term", "last_index", "lacks"),
    [
        (KnownLog(0, 0, 0), 1, 0, False),
        (KnownLog(10, 0, 0), 3, 10, False),
        (KnownLog(11, 0, 0), 3, 10, True),
        (KnownLog(0, 10, 3), 3, 10, False),
        (KnownLog(0, 11, 3), 3, 10, True),
        (KnownLog(0, 10, 4), 3, 10, True),  # it acknowledged entries in term 4, but its term is 3
        (KnownLog(0, 0, 4), 3, 10, False),  # it acknowledged nothing to this leader
        (KnownLog(0, 11, 3), 4, 10, False),  # a leader of term 4 may have removed entries
        (KnownLog(11, 11, 3), 4, 10, True),
    ],
)
def test_a_log_that_lacks_acknowledged_entries_is_detected(known, term, last_index, lacks):
    assert lacks_entries(known, term, last_index) is lacks


async def test_a_member_with_an_old_disk_is_replaced(members):
    await members.start("a", "b", "c")
    await members.online()
    name = members.a_follower().identity.name
    await copy_of(members, name)
    await place(members.the_leader(), 1, 2, 3)
    old_id = members.groups[name].identity.member_id
    leader = members.the_leader().replica
    placed_at = leader.state.index
    await until(lambda: leader.known_logs.of(Member(name, old_id)).match >= placed_at, "it has acknowledged the orders")
    await members.stop(name)
    restore(members, name)
    restored = await members.open(name)
    await until(lambda: restored.replica is not None and restored.identity.member_id != old_id, "it is a new member")
    await members.online()
    await members.equal()
    assert (members.root / name / "aside-0001").is_dir(), "nothing is deleted"
    assert await orders(restored) == 3


async def test_without_the_leader_the_group_waits_for_the_member_with_the_missing_orders(members):
    await members.start("a", "b", "c")
    await members.online()
    leader = members.the_leader()
    has_them = leader.identity.name
    restored_name, lags = sorted({"a", "b", "c"} - {has_them})
    await copy_of(members, restored_name)
    await place(leader, 1)
    id = members.groups[restored_name].identity.member_id
    marks = members.groups[lags].replica.state.marks
    placed_at = leader.replica.state.last_change_index  # only a change causes another mark
    await until(lambda: marks.get(id, 0) >= placed_at, "the member that will lag has the other's log position")
    await members.stop(lags)
    await place(leader, *range(2, 12))
    await members.stop(restored_name)
    await members.stop(has_them)
    restore(members, restored_name)
    await members.start(restored_name, lags)
    restored = members.groups[restored_name]
    await until(lambda: restored.replica is not None and restored.replica.phase is Phase.OUTDATED, "it is noticed")
    assert lags in restored.waits_for and "old copy" in restored.waits_for
    assert f"; start {has_them}" in restored.waits_for
    waits = f"waiting for a leader; not reachable: {has_them}"
    await until(lambda: status(members.groups[lags]).waits_for == waits, "the lagging member names the missing one")
    assert all(not group.replica.leader for group in members.groups.values())
    await members.start(has_them)
    await members.online()
    assert await orders(restored) == 11
    assert restored.identity.member_id != id
    await members.equal()


async def test_a_member_with_an_empty_disk_is_replaced(members):
    await members.start("a", "b", "c")
    await members.online()
    await place(members.the_leader(), 1)
    name = members.a_follower().identity.name
    await members.stop(name)
    shutil.rmtree(members.root / name)
    new = await members.open(name)
    await new.when(SECONDS).online()
    await members.equal()


async def test_a_member_that_starts_alone_waits_and_can_be_recovered(members):
    await members.start("a", "b", "c")
    await members.online()
    await place(members.the_leader(), 1)
    placed_at, node = members.the_leader().replica.state.index, members.groups["a"].replica.node
    await until(lambda: node.stable_index >= placed_at, "the order is on the disk of the later survivor")
    for name in ("a", "b", "c"):
        await members.stop(name)
    alone = await members.open("a")
    assert alone.replica is not None and alone.replica.phase is Phase.VERIFYING
    assert alone.waits_for == "waiting for b, c to report how far this member's log reached"
    node = alone.replica.node
    await alone.recover(Member("a", alone.identity.member_id), node.last_term, node.last_index)
    await alone.when(SECONDS).online()
    assert await orders(alone) == 1


def test_a_leader_outside_of_the_known_configuration_can_answer():
    took_part: list[bool] = []
    node = SimpleNamespace(term=3, last_index=9)
    verification = LogVerification(None, node, ["b"], 1.0, lambda: took_part.append(True), lambda: None, lambda: None)  # type: ignore[arg-type]
    assert verification.asks("b") and verification.asks("e")
    verification.answered("e", KnownLog(0, 0, 7))
    assert took_part == [True]
    assert verification.asks("b") and not verification.asks("e")


def test_a_member_proposes_one_mark_at_a_time_and_repeats_one_that_failed():
    submitted = []
    state = SimpleNamespace(index=9, last_change_index=9, marks={})
    logs = KnownLogs(SimpleNamespace(id=1), lambda: state, 1.0, lambda *request: submitted.append(request), {})
    logs.tick(0.0)
    logs.tick(5.0)
    [(_, _, _, done)] = submitted
    done(None, Unavailable("overloaded"))
    logs.tick(6.0)
    assert len(submitted) == 2
