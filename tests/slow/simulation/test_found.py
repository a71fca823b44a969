"""Regression tests, each in the smallest world that reproduces its bug."""

import pytest

from raftgroup.groups.lifecycle.lifecycle import Membership
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica.replica import Phase
from raftgroup.groups.replica.snapshots import SnapshotSender
from raftgroup.network.messages import Reason
from raftgroup.network.peers import Peers
from raftgroup.storage import Store
from support.simulation.node import End
from support.simulation.schedule import Fault
from support.simulation.small_worlds import a_follower, small_world, when
from support.simulation.world import World


def record_calls(monkeypatch, owner, method):
    """Return a list that receives the arguments of each call of a method, including ``self``."""
    calls, original = [], getattr(owner, method)

    def recorded(*arguments):
        calls.append(arguments)
        return original(*arguments)

    monkeypatch.setattr(owner, method, recorded)
    return calls


@pytest.mark.parametrize("seed", range(8))
def test_a_member_that_is_slow_to_receive_a_snapshot_catches_up_while_others_are_taken(seed):
    """The leader cut its log after the transferred snapshot too early, so the receiver needed one after another."""
    options = ReplicaOptions(snapshot_entries=10, tail_entries=0, check_every=5)
    slow = small_world(
        seed, [Fault(2.0, "lose_a_disk", "x")], options=options, disk_seconds=(0.001, 0.06), chunk_bytes=400
    )
    assert slow.run().healed_after < 30


@pytest.mark.parametrize("newer", ["due during the transfer", "taken after the transfer"])
def test_one_snapshot_transfer_is_enough_although_the_leader_takes_newer_snapshots(newer, monkeypatch):
    """The leader keeps the snapshot that it sends, and the log after it until the receiver has caught up."""
    world = small_world(0, [], seconds=9.0, options=ReplicaOptions(tail_entries=0), chunk_bytes=400)
    started, finished = (record_calls(monkeypatch, SnapshotSender, method) for method in ("start", "_finish"))

    def take_a_snapshot():
        world.leader().act(lambda replica: replica.snapshots.take())

    def stall_the_receiver():
        a_follower(world).runtime.stalled_until = world.scheduler.now + 2.0

    def delay_the_transfer():
        if newer == "due during the transfer":
            stall_the_receiver()
            schedule = world.leader().replica.snapshots._schedule
            schedule.is_due = lambda index, newest: index > newest and not finished
        else:
            when(world, lambda: a_follower(world).replica.phase is Phase.RESTORING, stall_the_receiver)
            when(world, lambda: finished, take_a_snapshot)

    world.later(3.0, lambda: a_follower(world).end_for(End.KILL, 1.5))
    world.later(4.0, take_a_snapshot)
    world.later(4.5, when, world, lambda: started, delay_the_transfer)
    world.run()
    assert world.leader().replica.snapshots.taken >= 2
    assert len(started) == 1


def test_a_member_that_is_stopped_during_the_bootstrap_closes_its_log_after_the_last_write(monkeypatch):
    """The log was closed while a job wrote the identity of the group to it."""
    world = small_world(0, [], seconds=4.0)
    node, begin = world.nodes["n1"], Membership._begin
    closed = record_calls(monkeypatch, Store, "close")

    async def begin_and_stop(membership, *arguments):
        if membership.identity.name == node.name and not closed:
            node.runtime.stalled_until = world.scheduler.now + 0.5  # only for the job that writes the identity
            node.runtime.call_soon(setattr, node.runtime, "stalled_until", 0.0)
            node.runtime.spawn(node.group.close(), "close")
            world.later(1.0, node.end_for, End.KILL, 0.0)
        await begin(membership, *arguments)

    monkeypatch.setattr(Membership, "_begin", begin_and_stop)
    world.run()
    assert len(closed) == 1


def test_a_member_with_a_disk_from_before_the_bootstrap_is_replaced():
    """Such a disk has a member id but no group. The member rejoined under this id without verifying its empty log."""
    world = small_world(0, [])
    disks, ids = {}, {}

    def restore():
        node = a_follower(world)
        ids[node] = node.member_id
        node.end_for(End.POWER, 0.1)
        node.disk = disks[node]

    world.peers.partition(["n1"], ["n2", "n3"])
    world.later(1.0, lambda: disks.update({node: node.disk.copy() for node in world.nodes.values()}))
    world.later(1.0, world.peers.heal)
    world.later(5.0, restore)
    world.run()
    ((node, old_id),) = ids.items()
    assert node.member_id != old_id


@pytest.mark.parametrize("seed", range(6))
def test_a_consumer_receives_the_survivors_events_in_the_new_incarnation(seed):
    """The survivor continues with its state, so these entries aren't applied again in the new incarnation."""
    options = ReplicaOptions(snapshot_entries=1, tail_entries=100)
    faults = [Fault(4.0, "lose_a_majority", f"{seed}")]
    small_world(seed, faults, options=options, recovers=True, observers=2, ring=100_000).run()


@pytest.mark.parametrize("seed", range(4))
def test_a_version_waits_for_the_outgoing_voters_of_a_joint_configuration(seed):
    """The leader asked only the incoming voters. An outgoing voter could then not apply the entry."""
    world = small_world(seed, [])
    newest = world.nodes["n1"]
    world.later(2.0, newest.upgrade, 0.0)

    def lead() -> None:
        if (leader := world.leader()) is not newest:
            leader.act(lambda replica: replica.node.transfer_leadership(newest.member_id))

    def leave_the_others() -> None:
        world.membership._wanted = [newest.name]
        for node in world.nodes.values():
            node.runtime.stalled_until = world.scheduler.now + (0.0 if node is newest else 2.0)

    world.later(4.0, lead)
    world.later(4.7, world._raise_versions_soon)
    world.later(5.0, leave_the_others)
    assert world.run().counts["versions raised"] == 1


def test_a_leader_on_a_slow_network_does_not_append_faster_than_it_commits():
    """Requests timed out in the log and were repeated. The log grew, and in the end every request timed out."""
    options = ReplicaOptions(proposal_timeout=1.0, max_append_bytes=300, max_inflight_bytes=300)
    world = small_world(0, [], seconds=14.0, clients=6, options=options, observers=0)
    uncommitted = []

    def slow_down():
        for name in world.nodes:
            world.peers.slow(world.leader().name, name, 0.3)

    def measure():
        raft = world.leader().replica.node
        uncommitted.append(raft.last_index - raft.commit)

    world.later(4.0, slow_down)
    for at in range(5, 14):
        world.later(at, measure)
    world.run()
    assert 5 < max(uncommitted) < 30


def test_a_dial_that_ends_during_its_handshake_does_not_block_later_connections(monkeypatch):
    """It stayed registered as the dial in progress, so both peers refused all further ones as duplicates."""
    wait, ended = Peers.wait_for_previous, set()

    async def end_the_first_dial(peers, link):
        await wait(peers, link)
        if link.dialled and (peers, link.name) not in ended:
            ended.add((peers, link.name))
            link.end(Reason.LOST)

    monkeypatch.setattr(Peers, "wait_for_previous", end_the_first_dial)
    small_world(0, [], seconds=4.0, copies=True).run()
    assert len(ended) >= 3


def test_a_node_that_is_stopped_before_it_stores_its_incarnation_reports_no_failure():
    """The job found the log closed, and the node ended with an error."""
    World(75228).run()


def test_clients_whose_timeout_is_shorter_than_a_commit_are_answered_after_the_faults():
    """They repeated their requests every half second, and the repeats kept the slow disk of the only member busy."""
    World(75296).run()


def test_a_slow_disk_with_reduced_limits_catches_up_after_the_faults():
    """With 300 bytes in flight and 0.3 s for a write, the follower fell further behind."""
    World(1_000_000_019).run()
