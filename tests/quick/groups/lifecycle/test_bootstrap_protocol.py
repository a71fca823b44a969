"""Empty nodes start exactly one group, despite faults."""

import pytest

from raftgroup.groups.frames import Announce, FrameKind, pack_frame, unpack_frame
from raftgroup.groups.identity import first_incarnation
from raftgroup.groups.lifecycle.bootstrap import BootstrapProtocol, View, pack_announcement
from raftgroup.raft.types import Member
from support.groups.bootstrap_world import GROUP, World
from support.groups.virtual_runtime import VirtualRuntime

A, B, C = Member("a", 11), Member("b", 22), Member("c", 33)
SOME = b"i" * 16


# --- many members -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("size", [1, 2, 3, 5])
def test_connected_members_start_one_group(size):
    world = World(size, seed=1)
    world.settle()
    assert len(world.groups()) == size
    assert len(set(world.groups().values())) == 1
    assert all(process.decisions == 1 for process in world.processes.values())


def walk(size, seed, faults, steps=400):
    """Run with faults, and check that there is at most one group. Then let the world recover."""
    world = World(size, seed)
    for _ in range(steps):
        world.step(faults)
        groups = world.groups()
        assert len(set(groups.values())) <= 1, f"seed {seed}: two groups side by side"
    world.settle()
    return world


@pytest.mark.parametrize("first_seed", range(0, 400, 50))
def test_two_groups_never_start_side_by_side_and_every_member_joins(first_seed):
    began_early = 0
    for seed in range(first_seed, first_seed + 50):
        world = walk(2 + seed % 4, seed, faults=(0.02, 0.06, 0.15)[seed % 3])
        groups = world.groups()
        assert len(set(groups.values())) == 1, seed
        for name, process in world.processes.items():
            assert process.decisions <= 1, seed
            if name not in groups:  # it lost its directory after the group had started
                assert groups and process.bootstrap.waits_for.startswith("waiting to be added to the group"), seed
        began_early += len(groups) < len(world.names)
    assert began_early, "no seed lost a directory after the bootstrap"


# --- one member -------------------------------------------------------------------------------------------------------


class Wire:
    """A channel that stores the frames."""

    def __init__(self, *peers):
        self.connected = list(peers)
        self.sent = []

    def peers(self):
        return tuple(self.connected)

    def send(self, peer, frame, *, now=False):
        self.sent.append((peer, unpack_frame(frame)))
        return True

    def take(self):
        sent, self.sent = self.sent, []
        return sent


class Newcomer:
    def __init__(self, member=C, given=b"", peers=("a", "b")):
        self.runtime = VirtualRuntime()
        self.wire = Wire(*peers)
        self.joined = []
        self.bootstrap = BootstrapProtocol(
            self.runtime, self.wire, GROUP, member, 3, given, 0.25, lambda *group: self.joined.append(group)
        )
        self.bootstrap.start()
        self.wire.take()

    def receive_view(self, view):
        self.bootstrap.on_frame(view.member.name, unpack_frame(pack_announcement(view)))

    def raft_frame(self, incarnation=SOME, receiver=C.id):
        frame = pack_frame(FrameKind.RAFT, incarnation, A.id, receiver, 0, 1, None, [], 0, 0)
        self.bootstrap.on_frame("a", unpack_frame(frame))


BEFORE_THE_LOSS = (A, B, Member("c", 1))


def begun(member, first=BEFORE_THE_LOSS):
    return View(member, 3, SOME, tuple(first), (member,))


def test_a_node_announces_itself_regularly():
    newcomer = Newcomer(peers=())
    newcomer.wire.connected.append("a")
    newcomer.bootstrap.on_connected("a")
    ((peer, frame),) = newcomer.wire.take()
    assert (peer, type(frame), frame.sender) == ("a", Announce, C.id)
    newcomer.runtime.advance(1.0)
    assert [peer for peer, _ in newcomer.wire.take()] == ["a"] * 4


def test_a_changed_view_is_announced_at_once():
    newcomer = Newcomer()
    newcomer.receive_view(View(A, 3, b"", (), (A,)))
    sent = newcomer.wire.take()
    assert [peer for peer, _ in sent] == ["a", "b"]
    assert sent[0][1].view[5] == [["a", 11], ["c", 33]]
    newcomer.receive_view(View(A, 3, b"", (), (A, C)))
    assert newcomer.wire.take() == []
    newcomer.bootstrap.on_disconnected("a")
    assert newcomer.wire.take()[0][1].view[5] == [["c", 33]]


def test_it_reports_what_it_waits_for():
    newcomer = Newcomer()
    newcomer.receive_view(View(A, 3, b"", (), (A,)))
    assert newcomer.bootstrap.waits_for == "waiting for exactly 3 members to start a group; found 2 (a, c)"
    newcomer.receive_view(begun(A))
    assert newcomer.bootstrap.waits_for == f"waiting to be added to the group of incarnation {SOME.hex()}"


def test_no_group_starts_with_nodes_that_have_a_configured_incarnation():
    """Two nodes were added to a group that the third one doesn't know. It must not start another one."""
    late = Newcomer(A, peers=("b", "c"))
    for member, other in ((B, C), (C, B)):
        given = Newcomer(member, given=SOME, peers=("a",))
        given.receive_view(View(A, 3, b"", (), (A, B, C)))
        given.receive_view(View(other, 3, b"", (), ()))
        given.runtime.advance(1.0)
        for _, frame in given.wire.take():
            late.bootstrap.on_frame(member.name, frame)
    assert late.joined == []
    assert late.bootstrap.waits_for == "waiting until b, c find the same members (a, b, c)"


def test_a_starting_member_announces_its_view_so_that_the_others_start_too():
    newcomer = Newcomer()
    everyone = (A, B, C)
    newcomer.receive_view(View(A, 3, b"", (), everyone))
    newcomer.wire.take()
    newcomer.receive_view(View(B, 3, b"", (), everyone))
    assert newcomer.joined == [(first_incarnation(GROUP, everyone), everyone)]
    announced = {peer: frame.view for peer, frame in newcomer.wire.take()}
    assert set(announced) == {"a", "b"}
    assert announced["a"][5] == [list(member) for member in everyone]
    assert announced["a"][3] == b""


def test_a_waiting_node_joins_with_the_first_frame_of_its_group():
    newcomer = Newcomer()
    newcomer.receive_view(begun(A))
    newcomer.raft_frame(incarnation=b"o" * 16)
    newcomer.raft_frame(receiver=77)
    assert newcomer.joined == []
    newcomer.raft_frame()
    newcomer.raft_frame()
    newcomer.receive_view(begun(B, first=(A, B, C)))
    assert newcomer.joined == [(SOME, ())]


def test_frames_of_an_unknown_group_are_ignored():
    newcomer = Newcomer()
    newcomer.raft_frame()
    assert newcomer.joined == []


def test_with_a_configured_incarnation_other_groups_are_ignored():
    newcomer = Newcomer(given=b"o" * 16)
    newcomer.receive_view(begun(A))
    newcomer.raft_frame()
    assert newcomer.joined == []


def test_an_announcement_with_another_name_is_rejected():
    newcomer = Newcomer()
    frame = unpack_frame(pack_announcement(View(B, 3, b"", (), (B,))))
    with pytest.raises(ValueError, match="a announces itself as 'b'"):
        newcomer.bootstrap.on_frame("a", frame)
    assert newcomer.bootstrap.waits_for == "waiting for exactly 3 members to start a group; found 1 (c)"


def test_after_stop_nothing_is_sent_or_decided():
    newcomer = Newcomer()
    newcomer.bootstrap.stop()
    newcomer.receive_view(begun(A, first=(A, B, C)))
    newcomer.runtime.advance(5.0)
    assert newcomer.wire.take() == []
    assert newcomer.joined == []
