"""The kinds of faults, and the schedule that a seed draws from them.

The schedule is drawn before the run, so one fault can be removed without changing the others. Each seed uses only some
of the kinds, because runs with all kinds would be too similar (swarm testing).
"""

from __future__ import annotations

from collections.abc import Callable
from random import Random
from typing import TYPE_CHECKING, NamedTuple

from raftgroup.groups.replica.replica import Replica
from raftgroup.groups.state.settings import encode_changes
from raftgroup.raft import RaftRequestRejected
from raftgroup.roles import Role as PrincipalRole
from raftgroup.sessions.envelope import EntryType, Request
from raftgroup.storage import OBSTACLES
from support.faults.network import Evil
from support.simulation.damage import LOG, SNAPSHOT
from support.simulation.node import End, Node

if TYPE_CHECKING:
    from support.simulation.world import World


class Fault(NamedTuple):
    at: float
    kind: str
    seed: str


COPY_SEEDS = range(209, 1 << 62, 10)  # worlds with a copy of a member; the tests use lower seeds for other worlds


def draw_schedule(seed: int, seconds: float) -> list[Fault]:
    if seed in COPY_SEEDS:
        return _draw_with_copies(seed, seconds)
    random = Random(f"{seed} schedule")
    kinds = [kind for kind in FIRST_KINDS if random.random() < 0.45] or list(FIRST_KINDS)
    weights = [random.uniform(0.2, 1.0) for _ in kinds]
    gap = 0.15 * 12 ** random.random()
    faults: list[Fault] = []
    at = random.expovariate(1 / gap)
    while at < seconds:
        kind = random.choices(kinds, weights)[0]
        faults.append(Fault(at, kind, f"{seed} fault {len(faults)}"))
        at += random.expovariate(1 / gap)
    return faults + _draw_later_kinds(seed, seconds)


def _draw_later_kinds(seed: int, seconds: float) -> list[Fault]:
    """Draw each kind from a separate generator, so that adding a kind doesn't change the other faults of a seed."""
    faults = []
    for kind in LATER_KINDS:
        random = Random(f"{seed} schedule of {kind}")
        if random.random() < 0.3:
            times = [random.uniform(0, seconds) for _ in range(random.randrange(1, 9))]
            faults += [Fault(at, kind, f"{seed} {kind} {number}") for number, at in enumerate(sorted(times))]
    return faults


def _draw_with_copies(seed: int, seconds: float) -> list[Fault]:
    random = Random(f"{seed} schedule with copies")
    kinds = [start_a_copy, interrupt_a_copied_member, *random.sample(MIXED_WITH_COPIES, 3)]
    times = sorted(random.uniform(2, seconds) for _ in range(int(seconds * random.uniform(0.5, 1.5))))
    chosen = [start_a_copy, *random.choices(kinds, k=len(times))]
    return [Fault(at, kind.__name__, f"{seed} {at}") for at, kind in zip([2.0, *times], chosen, strict=True)]


# --- targets ----------------------------------------------------------------------------------------------------------


def some_node(world: World, random: Random) -> Node:
    """Return a random node, with a bias towards the leader."""
    leader = world.leader()
    if leader is not None and random.random() < 0.3:
        return leader
    return random.choice(list(world.nodes.values()))


def a_pair(world: World, random: Random) -> tuple[str, str]:
    first, second = random.sample(list(world.nodes), 2) if len(world.nodes) > 1 else list(world.nodes) * 2
    return first, second


def _for_a_while(random: Random, most: float) -> float:
    return most ** random.random() * 0.3


# --- kinds ------------------------------------------------------------------------------------------------------------


def lose_power(world: World, random: Random) -> None:
    some_node(world, random).end_for(End.POWER, random.random() * 4)


def kill(world: World, random: Random) -> None:
    some_node(world, random).end_for(End.KILL, random.random() * 3)


def stop(world: World, random: Random) -> None:
    """Stop a node gracefully, as SIGTERM does."""
    some_node(world, random).stop(random.random() * 3)


def lose_power_everywhere(world: World, random: Random) -> None:
    for node in world.nodes.values():
        node.end_for(End.POWER, random.random() * 2)


def crash_in_an_operation(world: World, random: Random) -> None:
    disk = some_node(world, random).disk
    disk.crash_at = disk.operations + random.randrange(30)


def fail_a_sync(world: World, random: Random) -> None:
    disk = some_node(world, random).disk
    disk.fail_sync_at = disk.syncs + random.randrange(10)


def fail_an_operation(world: World, random: Random) -> None:
    """Fail a write, a file creation, a rename, an unlink, or the sync of a directory."""
    disk = some_node(world, random).disk
    disk.fail_at = disk.operations + random.randrange(30)


def fill_the_disk(world: World, random: Random) -> None:
    node = some_node(world, random)
    node.disk.obstruct("full", random.randrange(1 << 16))
    world.later(random.uniform(0.5, 5), _clear_the_disk, node)


def _clear_the_disk(node: Node) -> None:
    node.disk.clear()


def refuse_growth(world: World, random: Random) -> None:
    """Make a file system reject growth for a reason other than a full disk."""
    node = some_node(world, random)
    obstacle = random.choice([each for each in OBSTACLES if each != "full"])
    node.disk.obstruct(obstacle, random.randrange(1 << 12), random.randrange(2))
    world.later(random.uniform(1, 15), _clear_the_disk, node)


def stall_the_disk(world: World, random: Random) -> None:
    runtime = some_node(world, random).runtime
    if runtime is not None:
        runtime.stalled_until = world.scheduler.now + _for_a_while(random, 10)


def lose_power_with_a_stalled_disk(world: World, random: Random) -> None:
    """Stall the leader's disk, then cut its power and perhaps that of all other nodes."""
    leader = world.leader()
    if leader is None or leader.runtime is None:
        return
    leader.runtime.stalled_until = world.scheduler.now + 3
    world.later(random.uniform(0.05, 0.5), leader.end_for, End.POWER, random.random())
    if random.random() < 0.5:
        world.later(random.uniform(0.05, 0.5), lose_power_everywhere, world, random)


def lose_power_in_an_election(world: World, random: Random) -> None:
    """Cut the power of members just after they enter a new term, when a vote may not be durable yet."""
    for node in world.nodes.values():
        replica = node.replica
        if replica is not None and random.random() < 0.5:
            node.trap = lambda now, term=replica.node.term: now.node.term != term
    isolate_the_leader(world, random)


def lose_power_at_a_commit(world: World, random: Random) -> None:
    """Cut the power of a member just after its commit index advances."""
    node = some_node(world, random)
    replica = node.replica
    if replica is not None:
        node.trap = lambda now, commit=replica.node.commit: now.node.commit > commit


def pause_the_leader(world: World, random: Random) -> None:
    """Pause the leader until another one may be elected.

    It resumes in the role of leader. In half of the cases, a partition keeps it in that role a little longer.
    """
    leader = world.leader()
    if leader is None or leader.runtime is None or leader.runtime.paused:
        return
    seconds = random.uniform(0.5, 4)
    leader.runtime.paused = True
    world.later(seconds, world.scheduler.resume, leader.runtime)
    if random.random() < 0.5:
        others = [name for name in world.nodes if name != leader.name]
        world.peers.partition([leader.name], others)
        world.later(seconds + random.uniform(0, 1), _end_partition, world, [leader.name], others)


def pause(world: World, random: Random) -> None:
    """Pause a process, as SIGSTOP does."""
    runtime = some_node(world, random).runtime
    if runtime is not None and not runtime.paused:
        runtime.paused = True
        world.later(_for_a_while(random, 20), world.scheduler.resume, runtime)


def suspend_everything(world: World, random: Random) -> None:
    """Pause all nodes, as a snapshot of their common host does. Clients continue."""
    seconds = _for_a_while(random, 20)
    for node in world.nodes.values():
        if node.runtime is not None and not node.runtime.paused:
            node.runtime.paused = True
            world.later(seconds, world.scheduler.resume, node.runtime)


def partition(world: World, random: Random) -> None:
    names = list(world.nodes)
    random.shuffle(names)
    cut = random.randrange(len(names) + 1)
    one_side, other = names[:cut], names[cut:]
    world.peers.partition(one_side, other)
    clients = [client.name for client in world.clients if random.random() < 0.5]
    world.client_network.partition(clients, one_side)
    world.later(random.uniform(0.3, 7), _end_partition, world, one_side + clients, other + one_side)


def _end_partition(world: World, some: list[str], others: list[str]) -> None:
    for network in (world.peers, world.client_network):
        for one in some:
            for other in others:
                if one != other:
                    network.unblock(one, other)
                    network.unblock(other, one)


def isolate_the_leader(world: World, random: Random) -> None:
    leader = world.leader()
    if leader is not None:
        others = [name for name in world.nodes if name != leader.name]
        world.peers.partition([leader.name], others)
        world.later(random.uniform(0.5, 6), _end_partition, world, [leader.name], others)


def block_one_way(world: World, random: Random) -> None:
    sender, receiver = a_pair(world, random)
    world.peers.block(sender, receiver)
    world.later(random.uniform(0.3, 6), world.peers.unblock, sender, receiver)


def cut_a_pair(world: World, random: Random) -> None:
    """Disconnect two nodes from each other only."""
    one, other = a_pair(world, random)
    if one != other:
        world.peers.partition([one], [other])
        world.later(random.uniform(0.3, 6), _end_partition, world, [one], [other])


def break_a_connection(world: World, random: Random) -> None:
    world.peers.break_connection(*a_pair(world, random))
    if world.clients:
        client = random.choice(world.clients).name
        world.client_network.break_connection(client, random.choice(list(world.nodes)))


def slow_one_direction(world: World, random: Random) -> None:
    sender, receiver = a_pair(world, random)
    world.peers.slow(sender, receiver, random.uniform(0.01, 0.5), random.choice((0.0, 2e4, 2e5)))
    world.later(random.uniform(0.5, 6), world.peers.slow, sender, receiver, 0.0)


def disturb_frames(world: World, random: Random) -> None:
    world.peers.evil = Evil(random.random() * 0.3, random.random() * 0.3, random.random() * 0.3)

    def stop() -> None:
        world.peers.evil = None

    world.later(random.uniform(0.5, 6), stop)


def jump_a_clock(world: World, random: Random) -> None:
    distance = int(10 ** random.uniform(1, 6.5))
    some_node(world, random).clock.jump(random.choice((-1, 1)) * distance, world.scheduler.now)


def jump_all_clocks(world: World, random: Random) -> None:
    """Set all clocks ahead by up to three years, then correct them. An administrator may set log time back."""
    distance = int(10 ** random.uniform(2, 11))
    _jump_all(world, distance)
    right_after = random.uniform(0.3, 5)
    world.later(right_after, _jump_all, world, -distance)
    if random.random() < 0.5:
        world.later(right_after + random.uniform(0, 2), set_log_time_back, world)


def _jump_all(world: World, distance: int) -> None:
    for node in world.nodes.values():
        node.clock.jump(distance, world.scheduler.now)


def set_log_time_back(world: World) -> None:
    leader = world.leader()
    if leader is not None:
        leader.act(
            lambda here: here.submit(
                "", PrincipalRole.ADMIN, Request(EntryType.SET_LOG_TIME_BACK), lambda answer, error: None
            )
        )


def change_a_clocks_pace(world: World, random: Random) -> None:
    clock = some_node(world, random).clock
    clock.run_at(random.choice((0.5, 0.9, 0.99, 1.0, 1.01, 1.1, 2.0)), world.scheduler.now)


def transfer(world: World, random: Random) -> None:
    leader = world.leader()
    if leader is None:
        return

    def hand_over(replica: Replica) -> None:
        target = random.choice(replica.node.configuration.voters)
        try:
            replica.node.transfer_leadership(target.id)
        except RaftRequestRejected:
            return

    leader.act(hand_over)


def take_a_snapshot(world: World, random: Random) -> None:
    some_node(world, random).act(lambda replica: replica.snapshots.take())


def change_settings(world: World, random: Random) -> None:
    """Change a bound of the replicated state, but drop no client's result or key."""
    name, values = random.choice(
        (("max_kept_results", (64, 1_024)), ("max_sessions_of_one", (500, 1_000)), ("key_lifetime_ms", (3_600_000,)))
    )
    value = random.choice(values)
    if world.leader() is not None:
        _configure(world, name, value)


def shrink_the_book(world: World, random: Random) -> None:
    """Let the book take only a few orders for a while, unless a model without this limit judges the answers."""
    if world.shape.workload.adapter is not None:
        return
    _configure(world, "max_machine_bytes", random.randrange(1, 5_000))
    world.later(random.uniform(1, 5), _configure, world, "max_machine_bytes", 0)


def _configure(world: World, name: str, value: int) -> None:
    leader = world.leader()
    if leader is None:
        world.later(0.1, _configure, world, name, value)
    else:
        body = encode_changes({name: value})
        leader.act(
            lambda here: here.submit(
                "", PrincipalRole.ADMIN, Request(EntryType.CONFIGURE, body), lambda answer, error: None
            )
        )


def fail_a_fork(world: World, random: Random) -> None:
    runtime = some_node(world, random).runtime
    if runtime is not None:
        runtime.fork_fails = True


def lose_a_disk(world: World, random: Random) -> None:
    world.membership.lose_a_disk(some_node(world, random))


def damage_a_log(world: World, random: Random) -> None:
    world.membership.damage_a_disk(LOG, random)


def damage_a_snapshot(world: World, random: Random) -> None:
    world.membership.damage_a_disk(SNAPSHOT, random)


def upgrade(world: World, random: Random) -> None:
    """Upgrade a node, if the world has two versions."""
    old = [node for node in world.nodes.values() if node.version == 1]
    if world.shape.versions and old:
        random.choice(old).upgrade(random.random() * 2)


def lose_a_majority(world: World, random: Random) -> None:
    """Destroy all members but one and recover the group from it, if the world allows this."""
    if world.shape.recovers and world.scheduler.now > world.shape.seconds / 3:
        world.recovery.lose_all_but_one(random)


def change_members(world: World, random: Random) -> None:
    world.membership.want(random)


def put_an_old_disk_back(world: World, random: Random) -> None:
    """Restore a disk from its copy, or make a copy for a later fault."""
    copied = [node for node in world.nodes.values() if node.copy is not None]
    if copied and random.random() < 0.6:
        world.membership.put_an_old_disk_back(random.choice(copied))
    else:
        some_node(world, random).copy_disk()


def start_a_copy(world: World, random: Random) -> None:
    """Start a copy of a member's disk beside it, in place of an earlier copy. The original may stop at that moment."""
    assert world.copies is not None
    world.copies.stop()
    world.copies.start(some_node(world, random), random)
    if world.copies.original is not None and random.random() < 0.4:
        _interrupt(world, world.copies.original, random)


def interrupt_a_copied_member(world: World, random: Random) -> None:
    """Pause or restart the original or the copy, so that the other process can take over."""
    assert world.copies is not None
    node = random.choice((world.copies.original, world.copies.copy))
    if node is not None:
        _interrupt(world, node, random)


def _interrupt(world: World, node: Node, random: Random) -> None:
    if random.random() < 0.5:
        node.end_for(random.choice(list(End)), random.random() * 3)
    elif node.runtime is not None and not node.runtime.paused:
        node.runtime.paused = True
        world.later(random.uniform(0.3, 3), world.scheduler.resume, node.runtime)


MIXED_WITH_COPIES = (lose_power, kill, stop, lose_power_everywhere, lose_power_in_an_election, pause, transfer)
FIRST_KINDS: dict[str, Callable[[World, Random], None]] = {
    kind.__name__: kind
    for kind in (
        lose_power,
        kill,
        stop,
        lose_power_everywhere,
        crash_in_an_operation,
        fail_a_sync,
        fail_an_operation,
        fill_the_disk,
        stall_the_disk,
        lose_power_with_a_stalled_disk,
        lose_power_in_an_election,
        lose_power_at_a_commit,
        pause,
        pause_the_leader,
        partition,
        isolate_the_leader,
        block_one_way,
        cut_a_pair,
        break_a_connection,
        slow_one_direction,
        disturb_frames,
        jump_a_clock,
        change_a_clocks_pace,
        transfer,
        take_a_snapshot,
        change_settings,
        fail_a_fork,
        lose_a_disk,
        damage_a_log,
        damage_a_snapshot,
        upgrade,
        lose_a_majority,
        change_members,
    )
}
LATER_KINDS: dict[str, Callable[[World, Random], None]] = {
    kind.__name__: kind
    for kind in (put_an_old_disk_back, jump_all_clocks, suspend_everything, refuse_growth, shrink_the_book)
}
KINDS = FIRST_KINDS | LATER_KINDS | {kind.__name__: kind for kind in (start_a_copy, interrupt_a_copied_member)}
