"""Members are added, removed, replaced, and recovered."""

import asyncio
import os
import signal
import time

import msgpack
import pytest

from orderbook.book import Fills, Order, OrderBook, OrderCount, Pairs, PlaceOrder, Side
from raftgroup.groups.administration import change_members
from raftgroup.groups.frames import FrameKind
from raftgroup.groups.lifecycle.lifecycle import Membership
from raftgroup.groups.lifecycle.recovery import RecoveryRefused
from raftgroup.groups.local import LocalTransport
from raftgroup.groups.member import Consistency
from raftgroup.groups.replica.replica import Phase
from raftgroup.groups.replica.snapshots import ContradictoryData, restored_state
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.raft import Member, MembershipRejected
from raftgroup.roles import Role
from raftgroup.sessions.envelope import (
    EntryType,
    Request,
)
from raftgroup.sessions.errors import GroupError, NotBootstrapped, OutcomeUnknown, Unavailable
from raftgroup.sessions.state import Result
from raftgroup.storage import Disk
from raftgroup.storage.disk import DiskFile
from support.groups.real_members import SECONDS, RealMembers, until


@pytest.fixture
async def members(tmp_path):
    members = RealMembers(tmp_path)
    yield members
    await members.close()


def order(id: int, side: Side = Side.BID, price: int = 100) -> PlaceOrder:
    return PlaceOrder(Order(id, "ETH/USDC", side, price, 10, "alice"))


def member_of(group) -> Member:
    return Member(group.identity.name, group.identity.member_id)


async def test_the_initial_commands_are_applied_before_anything_is_reported(members, monkeypatch):
    """With a slow disk, a client can ask before the pairs are defined."""
    write = DiskFile.write_durable

    def write_slowly(*arguments) -> None:
        time.sleep(0.05)
        write(*arguments)

    monkeypatch.setattr(DiskFile, "write_durable", write_slowly)
    await members.start("a", "b", "c")
    answers = []

    async def ask(group) -> None:
        await until(lambda: group.replica is not None, "it is a member")
        answers.append(await group.query(Pairs(), Consistency.STRONG, timeout=SECONDS))

    await asyncio.gather(*(ask(group) for group in members.groups.values()))
    assert [[pair.pair for pair in answer.value] for answer in answers] == [["ETH/USDC"]] * 3


async def set_voters(members: RealMembers, *names: str) -> None:
    leader = members.the_leader()
    known = {member.name: member for member in leader.replica.node.configuration.voters}
    await until(
        lambda: all(name in known or name in leader.unassigned_nodes for name in names), "the leader sees them all"
    )
    voters = [known[name] if name in known else leader.unassigned_nodes[name] for name in names]
    added = [voter for voter in voters if voter.name not in known]
    if added:
        expected = leader.replica.node.configuration_index
        await change_members(leader, list(known.values()), added, expected, SECONDS)
        await until(lambda: all(_caught_up(leader, member) for member in added), "the learners have caught up")
    await change_members(leader, voters, [], leader.replica.node.configuration_index, SECONDS)


def _caught_up(leader, member: Member) -> bool:
    return any(peer.id == member.id and peer.caught_up for peer in leader.replica.node.progress())


async def test_three_members_start_a_group(members):
    await members.start("a", "b", "c")
    await members.online()
    assert len({group.identity.incarnation for group in members.groups.values()}) == 1
    for number, group in enumerate(members.groups.values(), 1):
        await group.execute(order(number))
    answer = await members.a_follower().query(OrderCount(), Consistency.STRONG)
    assert answer.value == 3
    await members.equal()


async def test_a_long_principal_is_rejected_at_once(members):
    await members.start("a", size=1)
    await members.online()
    replica = members.groups["a"].replica
    LocalTransport(replica, "\u00e9" * 128)
    with pytest.raises(ValueError, match="at most 256 bytes, not 258"):
        LocalTransport(replica, "\u00e9" * 129)


async def test_an_added_node_is_not_unassigned(members):
    await members.start("a", "b", "c")
    await members.online()
    await members.start("d")
    leader = members.the_leader()
    await until(lambda: "d" in leader.unassigned_nodes, "the leader sees the newcomer")
    await set_voters(members, *members.groups)
    await until(lambda: not leader.unassigned_nodes, "the newcomer is a member")
    assert "d" in [member.name for member in leader.replica.node.configuration.voters]


async def test_a_node_without_enough_others_reports_what_it_waits_for(members):
    await members.start("a", "b")
    await until(lambda: "found 2 (a, b)" in members.groups["a"].waits_for, "they see each other")
    with pytest.raises(NotBootstrapped, match="exactly 3"):
        await members.groups["a"].execute(order(1))


async def test_a_snapshot_with_a_wrong_index_is_not_restored(members, monkeypatch):
    await members.start("a", size=1)
    await members.online()
    group = members.groups["a"]
    write = ReplicatedState.snapshot

    def write_another_index(state):
        state.index += 1  # in the forked child
        return write(state)

    monkeypatch.setattr(ReplicatedState, "snapshot", write_another_index)
    assert await group.replica.snapshots.take() is None
    store, worker = group._membership.store, group._membership._worker
    [info] = store.snapshots()
    with pytest.raises(ContradictoryData, match=f"{info.name} can't be used: .* index {info.index + 1}"):
        await restored_state(worker, store, info, OrderBook())


async def test_a_group_of_one_needs_no_peers(members):
    await members.start("a", size=1)
    await members.online()
    assert (await members.groups["a"].execute(order(1))).order_id == 1


async def test_a_follower_restarts_in_an_idle_group(members):
    """The leader has nothing to append, so the new connection must trigger a message."""
    await members.start("a", "b", "c")
    await members.online()
    await members.equal()
    leader, name = members.the_leader(), members.a_follower().identity.name
    node, term = leader.replica.node, leader.replica.node.term

    def rests() -> bool:
        return not node.holds_commit() and not any(peer.inflight_appends for peer in node.progress())

    await until(rests, "the leader has nothing left to send")
    await members.stop(name)
    again = await members.open(name)
    await until(lambda: again.is_online, "it follows the leader again")
    assert leader.replica.leads
    assert node.term == term


async def test_a_removed_member_can_be_added_again(members):
    await members.start("a", "b", "c")
    await members.online()
    gone = members.a_follower()
    old, name = member_of(gone), gone.identity.name
    stay = [group.identity.name for group in members.groups.values() if group is not gone]
    await set_voters(members, *stay)
    await until(lambda: gone.replica is None and gone.identity.member_id != old.id, "it comes back as a new member")
    assert (members.root / name / "aside-0001").is_dir()
    await members.the_leader().execute_many([order(number) for number in range(1, 500)])
    await set_voters(members, *stay, name)
    await until(lambda: gone.is_online, "the new member is online")
    await gone.execute(order(1000, Side.ASK, 100))
    assert len((await gone.query(Fills())).value) == 1
    await members.equal()


async def test_a_member_that_is_closed_while_it_comes_back_releases_its_directory(members, monkeypatch):
    await members.start("a", size=1)
    await members.online()
    first, enter, entering = members.groups["a"], Membership.enter, asyncio.Event()

    async def enter_and_tell(*arguments):
        entering.set()
        membership = await enter(*arguments)
        entering.clear()
        return membership

    await members.open("b", 1, incarnation=first.identity.incarnation)
    monkeypatch.setattr(Membership, "enter", enter_and_tell)
    removal = asyncio.create_task(set_voters(members, "b"))
    await entering.wait()
    await first.close()
    await until(lambda: not entering.is_set(), "the next membership has begun")
    Disk().lock(str(members.root / "a")).release()
    removal.cancel()


class Held:
    """Holds back the frames of one kind that a member receives."""

    def __init__(self, group, kind: FrameKind) -> None:
        self.frames: list[tuple[str, bytes]] = []
        self._channel = group.setup.channel
        self._on_frame = self._channel.on_frame
        self._kind = kind
        self._channel.on_frame = self._hold

    def _hold(self, peer: str, data: bytes) -> None:
        if msgpack.unpackb(data)[0] == self._kind:
            self.frames.append((peer, data))
        else:
            self._on_frame(peer, data)

    def let_through(self) -> None:
        self._channel.on_frame = self._on_frame
        for frame in self.frames:
            self._on_frame(*frame)


def submit(group, *commands) -> list[tuple[Result | None, GroupError | None]]:
    """Submit a batch to one member without a session. The list gets the result."""
    outcome: list[tuple[Result | None, GroupError | None]] = []
    body = group.machine.encode(commands)
    group.replica.submit(
        "alice", Role.ADMIN, Request(EntryType.PLAIN_COMMANDS, body, len(commands)), lambda *end: outcome.append(end)
    )
    return outcome


async def test_a_member_that_waits_for_a_snapshot_is_not_online(members):
    """The snapshot would replace the request's log entry, so its outcome would be unknown."""
    await members.start("a", "b", "c")
    await members.online()
    name = members.a_follower().identity.name
    await members.stop(name)
    leader = members.the_leader()
    for number in range(1, 500):
        await leader.execute(order(number))
    await until(lambda: leader.replica.node.first_index > 1, "the log is compacted")
    behind = await members.open(name)
    held = Held(behind, FrameKind.SNAPSHOT_CHUNK)
    await until(lambda: behind.replica.leader and held.frames, "the leader sends a snapshot")
    assert not behind.is_online
    ((_, error),) = submit(behind, order(1000))
    assert isinstance(error, Unavailable)
    assert error.reason == "not_online"
    held.let_through()
    await behind.execute(order(1001))
    await behind.when(SECONDS).online()  # it may be applying a later mark
    assert (await leader.query(OrderCount())).value == 500


async def test_a_configured_incarnation_is_never_started_again(members):
    await members.start("a", size=1, incarnation=b"i" * 16)
    await until(lambda: "waiting for a member of incarnation" in members.groups["a"].waits_for, "it waits")
    assert members.groups["a"].replica is None, "one member would be enough to bootstrap a group"


async def test_a_survivor_recovers_the_group(members):
    await members.start("a", "b", "c")
    await members.online()
    await members.the_leader().execute_many([order(number) for number in range(1, 50)])
    await members.equal()
    survivor = members.a_follower()
    name, old_incarnation = survivor.identity.name, survivor.identity.incarnation
    for other in [group for group in members.groups.values() if group is not survivor]:
        await members.stop(other.identity.name)
    await until(lambda: not survivor.replica.leader, "it has no leader any more")
    node = survivor.replica.node
    end, own = (node.last_term, node.last_index), member_of(survivor)
    with pytest.raises(RecoveryRefused, match="but this log ends at"):
        await survivor.recover(own, end[0], end[1] - 1)
    with pytest.raises(RecoveryRefused, match=r"but this member is .*/"):
        await survivor.recover(Member("x", 5), *end)
    applied = []
    survivor.on_applied.append(applied.append)
    same = [asyncio.create_task(survivor.recover(own, *end, "root")) for _ in range(3)]
    await asyncio.sleep(0)
    with pytest.raises(RecoveryRefused, match="another recovery is in progress"):
        await survivor.recover(own, end[0], end[1] + 1)
    async with asyncio.timeout(SECONDS):
        [incarnation] = set(await asyncio.gather(*same))
    await survivor.when(SECONDS).online()
    assert await survivor.recover(own, *end) == incarnation  # a repeated request
    assert survivor.identity.incarnation == incarnation != old_incarnation
    assert survivor.identity.member_id != own.id
    assert [each.proposals[0].principal for each in applied if each.type == EntryType.RECOVERY] == ["root"]
    assert (await survivor.query(OrderCount())).value == 49
    await survivor.execute(order(50))
    await members.stop(name)
    again = await members.open(name)
    await again.when(SECONDS).online()
    assert (await again.query(OrderCount())).value == 50
    assert await again.recover(own, *end) == incarnation  # also after a restart
    with pytest.raises(RecoveryRefused, match=r"but this member is .*/"):
        await again.recover(own, end[0], end[1] + 1)


@pytest.mark.parametrize(
    ("owner", "step", "expected"),
    [("group", "_remember_ancestor", Unavailable), ("store", "change_identity", OutcomeUnknown)],
    ids=["before its identity is written", "while it is written"],
)
async def test_stopping_during_a_recovery_raises_an_error(members, monkeypatch, owner, step, expected):
    await members.start("a", "b", "c")
    await members.online()
    await members.equal()
    survivor = members.a_follower()
    for other in [group for group in members.groups.values() if group is not survivor]:
        await members.stop(other.identity.name)
    await until(lambda: not survivor.replica.leader, "it has no leader any more")
    node, own = survivor.replica.node, member_of(survivor)
    stopping = []
    where = survivor if owner == "group" else survivor._membership.store
    done = getattr(where, step)

    def stopped_meanwhile(*arguments):
        stopping.append(asyncio.ensure_future(members.stop(own.name)))
        return done(*arguments)

    monkeypatch.setattr(where, step, stopped_meanwhile)
    async with asyncio.timeout(SECONDS):
        with pytest.raises(expected):
            await survivor.recover(own, node.last_term, node.last_index)
        await asyncio.gather(*stopping)


async def test_old_members_are_rejected_after_a_recovery(members):
    await members.start("a", "b", "c")
    await members.online()
    survivor = members.a_follower()
    others = [group.identity.name for group in members.groups.values() if group is not survivor]
    for other in others:
        await members.stop(other)
    await until(lambda: not survivor.replica.leader, "it has no leader any more")
    node = survivor.replica.node
    await survivor.recover(member_of(survivor), node.last_term, node.last_index)
    await survivor.when(SECONDS).online()
    await members.start(*others)
    await until(lambda: survivor.frames_refused, "frames of the old incarnation are rejected")
    await survivor.execute(order(1))


async def test_recovery_is_rejected_if_a_reachable_member_has_a_longer_log(members):
    await members.start("a", "b", "c")
    await members.online()
    leader, behind = members.the_leader(), members.a_follower()
    gone = next(group for group in members.groups.values() if group not in (leader, behind))
    node = behind.replica.node
    end, own = (node.last_term, node.last_index), member_of(behind)
    with pytest.raises(RecoveryRefused, match="has a leader"):
        await behind.recover(own, *end)
    await members.stop(gone.identity.name)
    await leader.execute(order(1))
    with pytest.raises(RecoveryRefused):
        await behind.recover(own, *end)


async def test_recovery_is_rejected_if_a_reachable_learner_has_a_longer_log(members):
    await members.start("a", "b", "c")
    await members.online()
    learner, leader, behind = await members.open("d"), members.the_leader(), members.a_follower()
    await until(lambda: "d" in leader.unassigned_nodes, "the leader sees the new node")
    node = leader.replica.node
    await change_members(
        leader, node.configuration.voters, [leader.unassigned_nodes["d"]], node.configuration_index, SECONDS
    )
    await members.equal()
    await members.stop(behind.identity.name)
    await leader.execute(order(1))
    await until(lambda: learner.replica and learner.replica.node.last_index == node.last_index, "the learner has it")
    for voter in [name for name in members.groups if name != "d"]:
        await members.stop(voter)
    behind = await members.open(behind.identity.name)
    await until(lambda: "d" in behind.setup.channel.peers(), "the two are connected")
    node = behind.replica.node
    with pytest.raises(RecoveryRefused, match="the log of d is longer"):
        await behind.recover(member_of(behind), node.last_term, node.last_index)


async def test_a_removed_member_never_starts_another_group(members):
    """With an initial size of 1, the removed member alone would be enough for a bootstrap."""
    await members.start("a", size=1)
    await members.online()
    first = members.groups["a"]
    incarnation = first.identity.incarnation
    await members.open("b", 1, incarnation=incarnation)
    await set_voters(members, "b")
    await until(lambda: first.replica is None, "it comes back as a new member")
    await until(lambda: "waiting to be added" in first.waits_for, "it waits to be added again")
    assert incarnation.hex() in first.waits_for
    await members.stop("a")
    await members.stop("b")
    again = await members.open("a", size=1)
    await until(
        lambda: again.replica is not None or "waiting for a member" in again.waits_for, "the node looks for a group"
    )
    assert again.replica is None
    assert incarnation.hex() in again.waits_for


def _raise() -> None:
    raise OSError("the disk is gone")


@pytest.mark.parametrize("end", [_raise, lambda: os.kill(os.getpid(), signal.SIGKILL)], ids=["failed", "killed"])
async def test_an_unfinished_snapshot_is_removed_at_once(members, end):
    await members.start("a", size=1)
    await members.online()
    member = members.groups["a"]
    state = member.replica.state
    began = asyncio.Event()

    def chunks():
        """Runs in the forked child."""
        yield bytes(4 << 20)
        end()

    def unfinished():
        return list((members.root / "a").glob("*.writing"))

    real_fork = members.runtime.fork

    def fork(job, done):
        def ended(error):
            assert unfinished(), "the child must leave an unfinished file"
            done(error)
            began.set()

        real_fork(job, ended)

    state.snapshot, members.runtime.fork = chunks, fork
    taking = member.replica.snapshots.take()
    await asyncio.wait_for(began.wait(), SECONDS)
    assert await taking is not None
    assert unfinished() == []
    del state.snapshot
    members.runtime.fork = real_fork
    assert await member.replica.snapshots.take() is None


async def test_a_removed_member_waits_for_its_snapshot(members):
    await members.start("a", "b", "c")
    await members.online()
    gone = members.a_follower()
    name, old = gone.identity.name, gone.identity.member_id
    stay = [group.identity.name for group in members.groups.values() if group is not gone]
    forked = []
    real_fork = members.runtime.fork
    members.runtime.fork = lambda job, done: forked.append((job, done))
    gone.replica.snapshots.take()
    await until(lambda: forked, "the child is running")
    members.runtime.fork = real_fork
    await set_voters(members, *stay)
    await until(lambda: gone.replica is None or gone.replica.phase is Phase.STOPPED, "it stops")
    assert not (members.root / name / "aside-0001").exists()
    job, done = forked[0]
    job()
    done(None)
    await until(lambda: gone.replica is None and gone.identity.member_id != old, "it comes back as a new member")
    assert list((members.root / name).glob("*.snapshot")) == []
    assert len(list((members.root / name / "aside-0001").glob("*.snapshot"))) == 1


async def test_a_member_learns_of_its_removal_after_a_restart(members):
    await members.start("a", "b", "c")
    await members.online()
    gone = members.a_follower()
    old, name = member_of(gone), gone.identity.name
    stay = [group.identity.name for group in members.groups.values() if group is not gone]
    await members.stop(name)
    await set_voters(members, *stay)
    back = await members.open(name)
    await until(lambda: back.replica is None and back.identity.member_id != old.id, "it comes back as a new member")
    assert (members.root / name / "aside-0001").is_dir(), "the old data must be kept"


async def test_a_learner_learns_of_its_removal_after_a_restart(members):
    await members.start("a", "b", "c")
    await members.online()
    learner = await members.open("d")
    leader = members.the_leader()
    await until(lambda: "d" in leader.unassigned_nodes, "the leader sees the new one")
    voters = list(leader.replica.node.configuration.voters)
    added = leader.unassigned_nodes["d"]
    await change_members(leader, voters, [added], leader.replica.node.configuration_index, SECONDS)
    await until(lambda: learner.replica is not None, "the learner takes part")
    await members.stop("d")
    await change_members(leader, voters, [], leader.replica.node.configuration_index, SECONDS)
    back = await members.open("d")
    await until(lambda: back.replica is None and back.identity.member_id != added.id, "it comes back as a new member")
    assert (members.root / "d" / "aside-0001").is_dir(), "the old data must be kept"


async def test_the_log_names_the_author_of_a_membership_change_unless_it_is_rejected(members):
    leader, applied = await members.open("a", size=1), []
    await leader.when(SECONDS).online()
    leader.on_applied.append(applied.append)
    await members.open("b")
    await until(lambda: "b" in leader.unassigned_nodes, "the leader sees the new node")
    wanted = [member_of(leader)], [leader.unassigned_nodes["b"]]
    with pytest.raises(MembershipRejected):
        await change_members(leader, *wanted, 99, SECONDS, principal="mallory")
    index = await change_members(leader, *wanted, 0, SECONDS, principal="root")
    await until(lambda: leader.replica.state.index >= index, "the change is applied")
    authors = {each.log_index: each.proposals[0].principal for each in applied if each.type == EntryType.TICK}
    assert authors == {index - 1: "root"}
