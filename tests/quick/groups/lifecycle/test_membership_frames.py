"""Which frames reach a replica, and what a member announces. The test plays the peer ``b`` and the replica."""

import asyncio
from unittest.mock import Mock

import pytest

from orderbook.book import OrderBook
from raftgroup.groups.frames import FrameKind, pack_frame, unpack_frame
from raftgroup.groups.identity import first_incarnation
from raftgroup.groups.lifecycle.bootstrap import View, pack_announcement, view_from_wire
from raftgroup.groups.lifecycle.lifecycle import GroupSetup, Membership
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica.log_verification import KnownLog
from raftgroup.groups.replica.replica import Phase
from raftgroup.groups.replica.snapshots import ContradictoryData
from raftgroup.groups.statistics import Statistics
from raftgroup.raft import Configuration, Member, RawNode, encode_configuration
from raftgroup.storage import Disk, Identity
from support.groups.virtual_runtime import ImmediateRuntime
from support.storage import member as storage

A, B, C = Member("a", 1), Member("b", 2), Member("c", 3)
INCARNATION, OTHER = first_incarnation(b"group", (A,)), b"o" * 16


class Scene:
    def __init__(self, directory):
        self.directory = directory
        self.runtime = ImmediateRuntime()
        self.runtime.worker = lambda name: ImmediateRuntime()
        self.channel = Mock(peers=lambda: ["b"])
        self.on_obsolete = Mock()
        self.replica = Mock(leader=0, phase=Phase.MEMBER, statistics=Statistics(0.0))
        self.replica.state.archive.origin = None
        self.replica.state.declaration_hash = 0
        self.replica.known_logs = Mock(of_name=lambda name: (), proof_of_loss=lambda logs: dict(logs).get(1))
        self.replica.known_logs.of.return_value = KnownLog(5, 0, 0)
        self.membership = None

    def create_replica(self, *arguments, **named):
        self.replica.node = next(one for one in (*arguments, *named.values()) if isinstance(one, RawNode))
        return self.replica

    async def enter(self, **options):
        parts = self.runtime, Disk(), self.directory, self.channel, OrderBook(), b"group", "a"
        setup = GroupSetup(*parts, ReplicaOptions(**options), storage.SMALL, Mock())
        self.membership = await Membership.enter(setup, Mock(), self.on_obsolete)

    async def restart(self, voters=(A, B, C), outgoing=(), **options):
        disk = storage.Member(Disk(), identify=False, directory=self.directory)
        disk.store.identify(Identity(*A, INCARNATION, encode_configuration(Configuration(voters, outgoing))))
        disk.close()
        await self.enter(**options)

    def announce(self, **fields):
        self.channel.on_frame("b", pack_announcement(View(B, 3, INCARNATION, (), (B,))._replace(**fields)))

    def announced(self):
        """Return the views that were sent since the last call."""
        views = [view_from_wire(unpack_frame(one.args[1]).view) for one in self.channel.send.mock_calls]
        self.channel.send.reset_mock()
        return views


@pytest.fixture
async def scene(tmp_path, monkeypatch):
    scene = Scene(str(tmp_path))
    monkeypatch.setattr("raftgroup.groups.lifecycle.lifecycle.Replica", scene.create_replica)
    yield scene
    if scene.membership is not None:
        await scene.membership.close()


@pytest.mark.parametrize(
    ("frame", "delivered", "refused"),
    [
        pytest.param(pack_frame(FrameKind.PROPOSE, INCARNATION, 2, 1, []), 1, 0, id="valid"),
        pytest.param(pack_frame(FrameKind.PROPOSE, OTHER, 2, 1, []), 0, 1, id="another incarnation"),
        pytest.param(pack_frame(FrameKind.PROPOSE, INCARNATION, 2, 9, []), 0, 1, id="another id"),
        pytest.param(pack_frame(99, INCARNATION, 2, 1), 0, 0, id="a kind of a newer version"),
        pytest.param(b"\xc1", 0, 1, id="malformed"),
    ],
)
async def test_only_frames_for_this_member_reach_its_replica(scene, frame, delivered, refused):
    await scene.restart()
    scene.channel.on_frame("b", frame)
    assert (scene.replica.on_frame.call_count, scene.membership.frames_refused) == (delivered, refused)
    assert scene.replica.statistics.frames_dropped == (frame == b"\xc1")


async def test_a_member_waits_an_election_timeout_for_the_voters_of_both_halves(scene):
    await scene.restart((A, B), (A, C), tick=0.25, election_ticks=4)
    scene.replica.start.assert_called_once_with(verifying=True)
    scene.announce(known_log=KnownLog(0, 0, 0))
    assert {view.sees for view in scene.announced()} == {()}
    scene.runtime.advance(0.75)
    assert not scene.replica.take_part.called
    scene.runtime.advance(0.25)
    assert scene.replica.take_part.called
    assert [view.sees for view in scene.announced()] == [(A,)]


async def test_a_sole_voter_starts_at_once_but_asks_and_withdraws_if_its_log_is_outdated(scene):
    await scene.restart((A,))
    scene.replica.start.assert_called_once_with(verifying=False)
    assert () in [view.sees for view in scene.announced()]
    scene.announce(known_log=KnownLog(0, 0, 0))
    assert scene.membership.waits_for == ""
    scene.announce(logs_by_id=((1, KnownLog(5, 0, 1)),))
    scene.replica.withdraw.assert_called_once_with(Phase.OUTDATED)
    assert scene.on_obsolete.called


@pytest.mark.parametrize("same", [True, False])
async def test_logs_are_compared_only_within_an_incarnation(scene, same):
    await scene.restart()
    for sees in ((), (B,)):
        scene.announce(incarnation=INCARNATION if same else OTHER, sees=sees, known_log=KnownLog(5, 0, 0))
    assert scene.announced()[-1].known_log == (KnownLog(5, 0, 0) if same else None)
    assert scene.replica.withdraw.called is scene.replica.notify_if_removed.called is same


@pytest.mark.parametrize(
    ("leader", "phase", "count"), [(0, Phase.MEMBER, 2), (2, Phase.OUTDATED, 2), (2, Phase.MEMBER, 0)]
)
async def test_a_member_announces_itself_regularly_if_it_has_no_leader_or_is_outdated(scene, leader, phase, count):
    await scene.restart()
    scene.announced()
    scene.replica.leader, scene.replica.phase = leader, phase
    scene.runtime.advance(4)
    assert len(scene.announced()) == count


async def test_a_node_is_unassigned_only_while_it_is_connected(scene):
    await scene.restart()
    scene.replica.peer_changed.assert_called_once_with("b")
    scene.announce(incarnation=b"")
    assert scene.membership.unassigned_nodes == {"b": B}
    assert scene.replica.wake.called
    scene.channel.on_disconnected("b")
    assert scene.membership.unassigned_nodes == {}
    scene.replica.peer_lost.assert_called_once_with("b")


async def test_only_an_announcement_of_the_configured_incarnation_makes_a_directory_obsolete(scene):
    await scene.restart(incarnation=OTHER)
    scene.runtime.advance(0.25)
    assert [view.sees for view in scene.announced()] == [(), ()]
    scene.announce()
    scene.channel.on_frame("b", pack_frame(FrameKind.LOG_END_WANTED, OTHER, 2, 1))
    assert scene.membership.frames_refused == 2 and not scene.on_obsolete.called
    scene.announce(incarnation=OTHER)
    assert scene.on_obsolete.called


@pytest.mark.parametrize("start", [Scene.enter, Scene.restart])
async def test_a_closed_member_sends_nothing_and_keeps_its_id(scene, start):
    await start(scene)
    scene.announce(known_log=KnownLog(0, 0, 0))
    await scene.membership.close()
    own = scene.announced()[0].member
    scene.announce(sees=())
    scene.runtime.advance(60)
    assert not scene.announced()
    await scene.enter()
    assert scene.announced()[0].member == own


async def test_a_bootstrap_counts_only_connected_nodes_and_needs_no_log_verification(scene):
    await scene.enter(initial_size=2)
    scene.announce(incarnation=b"")
    both = scene.announced()[-1].sees
    scene.channel.on_disconnected("b")
    scene.channel.on_connected("b")
    assert [view.sees for view in scene.announced()] == [both[:1]] * 2
    scene.announce(incarnation=b"", sees=both)
    await asyncio.gather(*scene.runtime.tasks)
    scene.replica.start.assert_called_once_with(verifying=False)


async def test_a_log_with_a_later_term_than_its_hard_state_is_rejected(scene, monkeypatch):
    store = Mock(close=lambda closed: closed())
    identity = Identity(*A, INCARNATION, encode_configuration(Configuration((A,))))
    store.take_recovered.return_value = Mock(
        identity=identity, snapshot=None, hard_state=(1, 0, 0), entries=[(1, 2, 0, b"")]
    )
    monkeypatch.setattr("raftgroup.groups.lifecycle.lifecycle.Store.open", Mock(return_value=store))
    with pytest.raises(ContradictoryData, match="the log has term 2"):
        await scene.enter()


async def test_a_node_with_a_different_decoder_does_not_start(scene, monkeypatch):
    monkeypatch.setattr("raftgroup.groups.lifecycle.lifecycle.check_decoder", Mock(side_effect=RuntimeError("differs")))
    with pytest.raises(RuntimeError, match="differs"):
        await scene.enter()
