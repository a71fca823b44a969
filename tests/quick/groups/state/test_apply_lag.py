"""A member is online if it keeps up with the group."""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest

from orderbook.book import Order, PlaceOrder, Side
from raftgroup.groups.administration import NotTransferred, transfer_leadership
from raftgroup.groups.replica.replica import Phase
from raftgroup.groups.state.apply_lag import ApplyLag
from raftgroup.raft import RawNode
from raftgroup.storage.disk import Disk, DiskFile
from raftgroup.storage.filesystem import File
from support.groups import real_members
from support.groups.real_members import RealMembers, until

TICKS = 3


def test_a_new_follower_keeps_up_if_it_has_applied_everything() -> None:
    keeping_up = ApplyLag(TICKS)
    for _ in range(TICKS - 1):
        keeping_up.tick(10, True)
    assert not keeping_up.keeps_up(9, 10)
    assert keeping_up.keeps_up(10, 10)


def test_later_it_keeps_up_if_it_has_applied_what_was_committed_some_ticks_ago() -> None:
    keeping_up = ApplyLag(TICKS)
    for commit in (10, 20, 30):
        keeping_up.tick(commit, True)
    assert keeping_up.keeps_up(10, 40)
    assert not keeping_up.keeps_up(9, 40)
    keeping_up.tick(50, True)
    assert not keeping_up.keeps_up(10, 50)


def test_commits_before_an_interruption_are_discarded() -> None:
    keeping_up = ApplyLag(TICKS)
    for follows in (True, True, False, True, True):
        keeping_up.tick(10, follows)
    assert not keeping_up.keeps_up(10, 4000)


def test_a_member_that_has_caught_up_gets_the_usual_time_for_the_next_commit() -> None:
    keeping_up = ApplyLag(TICKS)
    keeping_up.caught_up(10)
    for _ in range(TICKS):
        assert keeping_up.keeps_up(10, 11)
        keeping_up.tick(11, True)
    assert not keeping_up.keeps_up(10, 11)


async def test_a_new_member_stays_online_between_a_commit_and_its_application(tmp_path: Path) -> None:
    members = RealMembers(tmp_path)
    await members.start("a", size=1)
    await members.online()
    replica = members.groups["a"].replica
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(RawNode, "known_commit", replica.state.index + 1)
        assert replica.is_online
    await members.close()


def order(id: int) -> PlaceOrder:
    return PlaceOrder(Order(id, "ETH/USDC", Side.BID, 100, 1, "alice"))


class SlowFile(DiskFile):
    def write_durable(self, *arguments: Any) -> None:
        time.sleep(0.02)
        super().write_durable(*arguments)


class SlowForOne(Disk):
    """The directory ``c`` is on a slow disk."""

    def open(self, path: str) -> File:
        return self._slow(path, super().open(path))

    def create(self, path: str) -> File:
        return self._slow(path, super().create(path))

    def _slow(self, path: str, file: File) -> File:
        if "/c/" in path:
            file.__class__ = SlowFile
        return file


async def test_a_member_is_online_only_while_every_condition_holds(tmp_path: Path) -> None:
    members = RealMembers(tmp_path)
    await members.start("a", "b", "c")
    await members.online()
    replica = members.a_follower().replica
    assert replica is not None
    await until(lambda: replica.is_online and replica.state.index == replica.node.known_commit, "it has applied all")
    replica._apply_lag.tick(0, follows=False)  # otherwise it is allowed to lag
    conditions: list[tuple[object, str, object, str]] = [
        (replica, "phase", Phase.RESTORING, "restoring"),
        (replica.node._state, "leader", 0, "no_leader"),
        (RawNode, "log_matches_leader", False, "not_online"),
        (replica.snapshots, "_offered", replica.state.index + 1, "not_online"),
        (replica.state, "now_ms", 0, "not_online"),
        (replica.state, "index", replica.state.index - 1, "not_online"),
    ]
    for holder, name, value, reason in conditions:
        replica._caught_up = False
        assert replica.is_online
        assert replica._unavailable_reason() is None
        replica._caught_up = reason == "not_online" and holder is not replica.state
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(holder, name, value)
            assert not replica.is_online, name
            assert replica._unavailable_reason() == reason, name
    await members.close()


async def test_a_member_that_was_online_accepts_requests_while_it_lags(tmp_path: Path) -> None:
    members = RealMembers(tmp_path)
    await members.start("a", size=1)
    await members.online()
    replica = members.groups["a"].replica
    assert replica is not None
    assert replica._unavailable_reason() is None
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(replica.state, "index", replica.state.index - 1)
        assert replica._unavailable_reason() is None
        patch.setattr(replica.leadership, "unavailable_reason", "disk_full")
        assert replica._unavailable_reason() == "disk_full"
    await members.close()


async def test_a_restarted_member_is_online_when_it_has_caught_up(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    members = RealMembers(tmp_path)
    await members.start("a", "b", "c")
    await members.online()
    name = members.a_follower().identity.name
    await members.stop(name)
    leader = members.the_leader()
    monkeypatch.setattr("raftgroup.groups.admission.log_queue.JOINED_BYTES", 0)  # an entry for each order
    monkeypatch.setattr("raftgroup.groups.admission.proposals.JOINED_BYTES", 0)
    await asyncio.gather(*(leader.execute(order(id)) for id in range(1, 1001)))
    committed = leader.replica.state.index  # type: ignore[union-attr]
    again = await members.open(name)
    await again.when(real_members.SECONDS).online()
    assert again.replica is not None and again.replica.state.index >= committed
    await members.close()


async def test_a_member_with_a_slow_disk_is_online_under_load(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("support.groups.members.Disk", SlowForOne)
    members = RealMembers(tmp_path, options=real_members.OPTIONS._replace(snapshot_entries=100_000))
    await members.start("a", "b", "c")
    await members.online()
    while members.the_leader() is members.groups["c"]:
        with suppress(NotTransferred):  # a write took longer than an election timeout
            await transfer_leadership(members.groups["c"], "a")
    leader, ids, ended = members.the_leader(), iter(range(1, 1_000_000)), asyncio.Event()

    async def load() -> None:
        while not ended.is_set():
            await leader.execute(order(next(ids)))

    loads = [asyncio.create_task(load()) for _ in range(5)]
    await members.stop("c")
    slow = await members.open("c")
    looks = [0]  # consecutive checks that found it online

    def stays_online() -> bool:
        looks[0] = looks[0] + 1 if slow.is_online else 0
        return looks[0] > 20

    await until(stays_online, "the member stays online under continuous load")
    assert await slow.execute(order(next(ids)))
    ended.set()
    await asyncio.gather(*loads)
    await members.close()


async def test_a_member_that_finds_many_frames_waiting_leaves_the_event_loop_in_time(tmp_path: Path) -> None:
    members = RealMembers(tmp_path, real_members.OPTIONS._replace(apply_slice=0.0))
    await members.start("a", "b", "c")
    await members.online()
    replica = members.a_follower().replica
    assert replica is not None
    await until(lambda: not replica._turn_scheduled, "no turn is scheduled")
    turns: list[object] = []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(replica, "on_turn", turns.append)
        patch.setattr(RawNode, "has_ready", lambda _node: True)
        for _frame in range(100):
            replica._react()
    assert len(turns) == 1 and replica._turn_scheduled
    await members.close()
