"""When a member writes, receives and installs a snapshot, and how much of the log it keeps."""

import asyncio
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock, call

import pytest

from raftgroup.groups.frames import FrameKind
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica.snapshots import Snapshots, meta_of
from raftgroup.raft import InstallSnapshot, RawNode, encode_configuration
from raftgroup.storage import SnapshotInfo, Store
from support.groups.virtual_runtime import ImmediateRuntime
from support.raft.alone import THREE

PEER = 2
SIZE = 10


def info(index):
    return SnapshotInfo(index, 1, encode_configuration(THREE), 0, SIZE)


class Scene:
    """A member that takes a snapshot every 100 entries and keeps the 5 entries before it."""

    def __init__(self):
        self.runtime = ImmediateRuntime()
        self.files = []
        self.peer = SimpleNamespace(id=PEER, recent_active=True, match=0, caught_up=False)
        self.node = Mock(RawNode, id=1, leader=PEER, term=7, vote=3, first_index=1, configuration=THREE)
        self.node.progress.return_value = [self.peer]
        self.node.tail.return_value = 0
        self.node.snapshot_meta = lambda index: meta_of(info(index))
        self.store = Mock(Store, snapshots=lambda: self.files, snapshot_committed=self._committed)
        self.store.receive_snapshot.side_effect = lambda offer, offset, data: offset + len(data)
        options = ReplicaOptions(snapshot_entries=100, tail_entries=5, snapshot_chunk_bytes=4)
        state = Mock(index=0, upgrade_index=0, self_checking=None, machine=object(), snapshot=lambda: [b"state"])
        self.owner = Mock(node=self.node, state=state, options=options)
        self.owner.between_entries = AsyncMock()
        self.send = self.owner.transport.send
        self.snapshots = Snapshots(self.runtime, self.store, self.owner)

    def _committed(self, index):
        self.files.append(info(index))
        return info(index)

    async def settle(self):
        await asyncio.gather(*self.runtime.tasks)

    async def apply(self, index):
        """Return the index up to which the log is removed after applying ``index``, or None."""
        self.store.compact.reset_mock()
        self.owner.state.index = index
        self.snapshots.take_if_due()
        await self.settle()
        return self.store.compact.call_args.args[0] if self.store.compact.called else None

    async def start_transfer(self):
        await self.apply(100)
        self.snapshots.send_to(PEER, 100)

    def offer(self, size=SIZE, sender=PEER):
        self.snapshots.on_chunk(sender, list(info(100)), 0, bytes(size))


@pytest.fixture
def scene():
    return Scene()


@pytest.mark.parametrize(("first", "by_size", "removed"), [(1, 0, 95), (1, 98, 98), (95, 0, 95), (96, 0, None)])
async def test_the_shorter_tail_is_kept(scene, first, by_size, removed):
    scene.node.first_index, scene.node.tail.return_value = first, by_size
    assert await scene.apply(100) == removed
    assert scene.node.compact.mock_calls == ([call(removed, meta_of(info(100)))] if removed else [])


async def test_a_long_log_is_freed_over_several_ticks(scene):
    scene.node.compact.side_effect = lambda index, _: setattr(scene.node, "first_index", index + 1)
    assert await scene.apply(5005) == 5000
    firsts = []
    for _ in range(4):
        firsts.append(scene.node.first_index)
        scene.snapshots.tick()
    assert firsts == [2001, 4001, 5001, 5001]


async def test_a_state_is_written_once(scene):
    scene.owner.state.index = 7
    assert scene.snapshots.take() is scene.snapshots.take()
    await scene.settle()
    assert await scene.snapshots.take() is None
    assert scene.files == [info(7)]


async def test_the_growth_of_the_log_counts_from_the_last_snapshot(scene):
    for index, size in enumerate([(256 << 20) - 1, 1, 1], 1):
        scene.snapshots.log_grew(size)
        await scene.apply(index)
    assert scene.files == [info(2)]


async def test_a_snapshot_transfer_keeps_its_file_and_the_log_after_it(scene):
    await scene.start_transfer()
    scene.store.read_snapshot_file.assert_called_once_with(info(100), 0, 4)
    assert [await scene.apply(200), await scene.apply(300)] == [None, None]
    assert scene.files == [info(100), info(200)]
    scene.snapshots.stop_sending()
    assert await scene.apply(300) == 295


async def test_the_log_is_kept_for_a_receiver_during_two_more_snapshots(scene):
    await scene.start_transfer()
    scene.snapshots.on_progress(PEER, 100, SIZE, None)
    scene.node.report_snapshot.assert_called_once_with(PEER, 100, True)
    assert scene.owner.wake.called
    assert [await scene.apply(index) for index in (200, 300, 400)] == [100, 100, 395]


@pytest.mark.parametrize(
    ("progress", "problem", "removed"),
    [
        ({"match": 100, "caught_up": True}, None, 100),
        ({"match": 101}, None, 100),
        ({"match": 101, "caught_up": True}, None, 195),
        ({"recent_active": False}, None, 195),
        ({}, "no room", 195),
    ],
)
async def test_the_log_is_kept_only_for_a_receiver_that_is_catching_up(scene, progress, problem, removed):
    await scene.start_transfer()
    scene.snapshots.on_progress(PEER, 100, SIZE, problem)
    vars(scene.peer).update(progress)
    assert await scene.apply(200) == removed


@pytest.mark.parametrize(("needed", "sent"), [(100, 100), (101, 150)])
async def test_a_snapshot_is_written_for_a_follower_if_the_newest_is_too_old(scene, needed, sent):
    await scene.apply(100)
    await scene.apply(150)
    scene.snapshots.send_to(PEER, needed)
    await scene.settle()
    scene.snapshots.on_progress(PEER, sent, SIZE, None)
    await scene.apply(200)
    assert [one.args[:3] for one in scene.send.mock_calls] == [(PEER, FrameKind.SNAPSHOT_CHUNK, list(info(sent)))]


async def test_a_former_leader_does_not_send_the_snapshot_that_it_was_writing(scene):
    await scene.apply(50)
    scene.snapshots.send_to(PEER, 50)
    scene.snapshots.stop_sending()
    await scene.settle()
    assert scene.files and not scene.send.called


async def test_a_chunk_is_repeated_after_a_second_for_twenty_seconds(scene):
    await scene.start_transfer()
    for scene.runtime.now, chunks, ended in (
        (1, 1, False),
        (1.1, 2, False),
        (2, 2, False),
        (20, 3, False),
        (20.1, 3, True),
    ):
        scene.snapshots.tick()
        assert (scene.send.call_count, scene.node.report_snapshot.called) == (chunks, ended)


async def test_a_snapshot_reaches_raft_with_its_last_byte(scene):
    assert not scene.snapshots.is_awaited
    scene.offer(SIZE - 1)
    await scene.settle()
    assert scene.snapshots.is_awaited
    assert not scene.store.finish_receive.called and not scene.node.step.called
    scene.offer()
    await scene.settle()
    assert scene.store.finish_receive.called and scene.owner.wake.called
    scene.node.step.assert_called_once_with(PEER, InstallSnapshot(7, meta_of(info(100))))


async def test_a_damaged_snapshot_is_reported_and_not_installed(scene):
    scene.store.finish_receive.side_effect = OSError("damaged")
    scene.offer()
    await scene.settle()
    scene.send.assert_called_once_with(PEER, FrameKind.SNAPSHOT_PROGRESS, 100, SIZE, "damaged")
    assert scene.snapshots.failed == 1 and not scene.node.step.called


async def test_a_snapshot_of_a_former_leader_is_not_installed(scene):
    scene.offer()
    scene.node.leader = 3
    await scene.settle()
    assert not scene.node.step.called


async def test_chunks_are_accepted_from_the_leader_and_one_at_a_time(scene):
    scene.offer(1, sender=3)
    scene.offer(2)
    scene.offer(3)
    await scene.settle()
    scene.send.assert_called_once_with(PEER, FrameKind.SNAPSHOT_PROGRESS, 100, 2, None)


async def test_a_snapshot_of_applied_entries_is_confirmed_without_storing_it(scene):
    scene.owner.state.index = 100
    scene.offer(1)
    await scene.settle()
    scene.send.assert_called_once_with(PEER, FrameKind.SNAPSHOT_PROGRESS, 100, SIZE, None)


@pytest.mark.parametrize("fields", [{"index": "100"}, {"configuration": b"x"}], ids=str)
def test_a_malformed_offer_is_rejected(scene, fields):
    with pytest.raises(ValueError, match="configuration"):
        scene.snapshots.on_chunk(PEER, list(info(100)._replace(**fields)), 0, b"x")


@pytest.mark.parametrize("stopped", [False, True])
async def test_an_installation_keeps_the_vote_and_excludes_other_snapshots_until_it_is_durable(
    scene, monkeypatch, stopped
):
    monkeypatch.setattr("raftgroup.groups.replica.snapshots.restored_state", lambda *_: asyncio.sleep(0, "state"))
    scene.files += [info(20), info(50)]
    scene.snapshots.install(meta_of(info(50)))
    scene.offer()
    assert (await scene.snapshots.take()).reason == "restoring"
    await scene.settle()
    installed, hard_state, durable = scene.store.reset_to_snapshot.call_args.args
    assert (installed, hard_state) == (info(50), (7, 3, 50))
    assert scene.owner.begin_restoring.called and not scene.send.called and not scene.owner.restored.called
    if stopped:
        scene.snapshots.stop()
    durable()
    assert {scene.node.snapshot_persisted.called, scene.owner.restored.called, scene.owner.wake.called} == {not stopped}
    assert (await scene.apply(100) is None) is stopped


@pytest.mark.parametrize("begin", [Scene.offer, lambda scene: scene.snapshots.take()], ids=["receiving", "writing"])
async def test_the_worker_of_a_stopped_member_is_closed_after_its_last_operation(scene, begin):
    await scene.apply(50)
    begin(scene)
    scene.snapshots.stop()
    assert not scene.runtime.closed
    await scene.snapshots.wait_idle()
    assert scene.runtime.closed
    assert not scene.send.called and not scene.store.snapshot_writer.called


async def test_a_stopped_member_ends_its_snapshot_transfers(scene):
    await scene.start_transfer()
    scene.snapshots.stop()
    scene.snapshots.on_progress(PEER, 100, 4, None)
    assert scene.runtime.closed and scene.send.call_count == 1
