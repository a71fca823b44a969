"""One run of the simulator: machines, clients, networks, faults and checks, all determined by a seed.

Faults are injected for a while. Then they are removed, and the group must become healthy within a time limit: every
client has its answers, and all members have the same state. Finally, the clients' histories are compared with the log.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from random import Random
from typing import Any, NamedTuple

from raftgroup.groups.frames import RaftFrame, SnapshotChunk, unpack_frame
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.state.settings import encode_changes
from raftgroup.raft import RaftRole
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType, Request
from raftgroup.storage import StoreOptions
from support.faults.network import Conditions, FaultyNetwork
from support.simulation.black_box import check_black_box
from support.simulation.bounds import small_bounds, with_small_bounds
from support.simulation.client import Behaviour, Client
from support.simulation.copies import Copies, OutsideGuarantee
from support.simulation.history import check_histories
from support.simulation.invariants import InvariantBroken, Invariants
from support.simulation.machine import ACCOUNTS, BOOK, PLAIN_BOOK, PLAIN_REGISTERS, REGISTERS, Workload
from support.simulation.membership import Membership
from support.simulation.node import Environment, Node
from support.simulation.observer import Consumers
from support.simulation.recovery import Recovery
from support.simulation.runtime import Clock, SimulatedRuntime
from support.simulation.schedule import COPY_SEEDS, KINDS, Fault, draw_schedule
from support.simulation.scheduler import Event, Host, Scheduler
from support.simulation.sockets import SocketNetwork

HEALED_WITHIN = 60.0  # virtual seconds from the last fault until the group must be healthy
POLL_EVERY = 0.25
MAX_STEPS = 3_000_000
SOAK_MS = 1_000


class NotHealed(AssertionError):
    """The group didn't become healthy after the faults were removed."""


class Shape(NamedTuple):
    """The parameters that a seed determines, except for the faults."""

    machines: int
    initial_size: int
    sizes: list[int]
    clients: int
    workload: Workload
    seconds: float
    options: ReplicaOptions
    store_options: StoreOptions
    disk_seconds: tuple[float, float]
    conditions: Conditions
    chunk_bytes: int  # in a snapshot transfer
    observers: int
    ring: int  # log entries that a node retains for observers
    versions: bool  # nodes are upgraded to a newer version of the state machine
    recovers: bool  # a majority may be lost
    tight: bool  # the limits of the product are reduced; see ``bounds``
    copies: bool = False  # a copy of a member may start; members connect through ``sockets``


class Report(NamedTuple):
    """The statistics of a run."""

    seed: int
    digest: str
    virtual_seconds: float
    steps: int
    faults: Counter[str]
    healed_after: float
    counts: Counter[str]
    commands: Counter[str]  # that clients wrote, by kind
    entries: Counter[str]  # of the log, by type
    events: Counter[str]  # of books, by kind and reason


def draw_shape(seed: int) -> Shape:
    random = Random(f"{seed} shape")
    initial_size = random.choice((1, 3, 3, 3, 3, 5))
    spares = random.choice((0, 0, 1, 2)) if initial_size < 5 else random.choice((0, 2))
    machines = initial_size + spares
    options = ReplicaOptions(
        initial_size=initial_size,
        snapshot_entries=random.choice((15, 50, 150, 100_000)),
        tail_entries=random.choice((0, 5, 40)),
        check_every=random.choice((10, 50)),
        apply_slice=random.choice((0.01, -1.0)),
        proposal_timeout=random.choice((1.0, 4.0)),
        max_append_bytes=random.choice((300, 1 << 20)),
        mark_every=Random(f"{seed} marks").choice((0.1, 1.0, 10.0)),
    )
    store_options = StoreOptions(
        segment_bytes=random.choice((4096, 16384, 65536)),
        write_bytes=random.choice((4096, 65536)),
        slice_bytes=4096,
        tail_entries=random.choice((0, 20)),
        tail_bytes=8192,
        watermark_bytes=20_000,
        ballast_snapshot_bytes=20_000,
    )
    bounds = Random(f"{seed} bounds")
    tight = bounds.random() < 0.2
    workload = random.choices((REGISTERS, BOOK, PLAIN_REGISTERS, PLAIN_BOOK), (4, 3, 2, 2))[0]
    shape = Shape(
        machines,
        initial_size,
        [size for size in (1, 3, 5, 7) if size <= machines],
        random.randrange(2, 7),
        workload,
        random.uniform(6, 20),
        with_small_bounds(options, bounds) if tight else options,
        store_options,
        random.choice(((20e-6, 1e-3), (100e-6, 10e-3), (1e-3, 60e-3))),
        Conditions(delay=random.choice(((0.0001, 0.001), (0.001, 0.02), (0.0001, 0.1)))),
        random.choice((700, 4000, ReplicaOptions().snapshot_chunk_bytes)),
        random.choice((0, 0, 1, 2)),
        random.choice((15, 100, 100_000)),
        workload is REGISTERS and random.random() < 0.5,
        initial_size > 1 and random.random() < 0.25,
        tight,
    )
    if workload is BOOK:
        shape = random.choice([shape] * 2 + [shape._replace(workload=ACCOUNTS)] * 2)
    if seed in COPY_SEEDS:
        size = max(initial_size, 3)
        shape = shape._replace(options=shape.options._replace(initial_size=size))
        return shape._replace(machines=size, initial_size=size, sizes=[size], versions=False, copies=True)
    return shape


class World:
    """If ``faults`` or ``shape`` is given, it replaces the one that the seed would draw."""

    def __init__(self, seed: int, faults: Sequence[Fault] | None = None, shape: Shape | None = None) -> None:
        self.seed = seed
        self.shape = shape or draw_shape(seed)
        self.schedule = draw_schedule(seed, self.shape.seconds) if faults is None else list(faults)
        self.random = Random(f"{seed} world")
        self.scheduler = Scheduler()
        self.scheduler.after_event = self._after_event
        self.options = self.shape.options
        self.incarnation = b""
        self.invariants = Invariants(
            self.scheduler.note,
            lambda: self.scheduler.now,
            lambda name: self.nodes[name].version,
            lambda name: self.nodes[name].clock,
        )
        self.happened: Counter[str] = Counter()
        self.clients: list[Client] = []
        self.checked: Counter[str] = Counter()  # statistics of the final checks
        self._processes: list[SimulatedRuntime] = []  # except for those of nodes
        self._problem: BaseException | None = None
        self._healing = False
        self._runtime = self.process("world")
        self.peers = self._network("peers", lambda first, second: True)
        self.peers.spared = _needs_reliable_delivery
        self.client_network = self._network(
            "clients", lambda first, second: (first in self.nodes) != (second in self.nodes)
        )
        names = [f"n{number}" for number in range(1, self.shape.machines + 1)]
        self.sockets = SocketNetwork(Random(f"{seed} sockets"), names) if self.shape.copies else None
        self.copies = Copies(self, self.sockets) if self.sockets is not None else None
        self.nodes = self._machines()
        self.membership = Membership(self, list(self.nodes)[: self.shape.initial_size], self.shape.sizes)
        self.recovery = Recovery(self)
        self.consumers = Consumers(self, self.shape.observers, self.shape.ring)

    def process(self, name: str) -> SimulatedRuntime:
        random = Random(f"{self.seed} process {name}")
        process = SimulatedRuntime(self.scheduler, name, random, self._world_failed, self._world_failed)
        self._processes.append(process)
        return process

    def _network(self, name: str, wanted: Callable[[str, str], bool]) -> FaultyNetwork:
        random = Random(f"{self.seed} network {name}")
        network = FaultyNetwork(self.process(name), random, self.shape.conditions, wanted)
        network.on_arrival = lambda sender, receiver, frame: self.scheduler.mix(frame)
        return network

    def _machines(self) -> dict[str, Node]:
        shape = self.shape
        environment = Environment(
            self.scheduler,
            self.invariants,
            self.peers,
            self.client_network,
            shape.workload,
            shape.options._replace(snapshot_chunk_bytes=shape.chunk_bytes),
            shape.store_options,
            shape.disk_seconds,
            self._unexpected,
            self._refused,
            self.sockets,
        )
        drift = self.random.choice((0.0, 0.01, 0.1))
        slow = self.random.randrange(2 * shape.machines)  # the machine with the slow disk; often none
        nodes = {}
        for number in range(1, shape.machines + 1):
            if number == slow:
                fastest, slowest = shape.disk_seconds
                environment = environment._replace(disk_seconds=(fastest * 10, slowest * 10))
            clock = Clock(1 + self.random.uniform(-drift, drift), int(self.random.gauss(0, 200)))
            node = nodes[f"n{number}"] = Node(f"n{number}", str(self.seed), environment, clock)
            if shape.versions:
                node.version = self.random.choice((1, 2))
                self.later(self.random.random() * shape.seconds * 1.5, self._upgrade, node)
            environment = environment._replace(disk_seconds=shape.disk_seconds)
        return nodes

    def _upgrade(self, node: Node) -> None:
        """Upgrade a node, unless the faults have ended. Some nodes therefore keep the old version."""
        if not self._healing and node.version == 1:
            node.upgrade(self.random.random())

    # --- used by faults -----------------------------------------------------------------------------------------------

    def later(self, seconds: float, call: Callable[..., object], *args: Any) -> Event:
        return self._runtime.call_later(seconds, call, *args)

    def leader(self) -> Node | None:
        """Return the running leader with the highest term."""
        leading = [node for node in self.nodes.values() if node.replica is not None and node.replica.leads]
        return max(leading, key=lambda node: node.replica.node.term if node.replica else 0, default=None)

    # --- the run ------------------------------------------------------------------------------------------------------

    def run(self) -> Report:
        """Run the world. Raises InvariantBroken, NotHealed, or the unexpected error of a process."""
        try:
            with small_bounds() if self.shape.tight else nullcontext():
                return self._run()
        except OutsideGuarantee:
            self.checked["runs outside the guarantee"] += 1
            return self._report(0.0)
        finally:
            for process in [*self._processes, *(node.runtime for node in self.nodes.values())]:
                if process is not None:
                    process.end()

    def _run(self) -> Report:
        shape = self.shape
        for number, node in enumerate(self.nodes.values()):
            if number < shape.initial_size:
                self.later(self.random.random() * 0.5, node.boot)
        for number in range(1, shape.clients + 1):
            self.later(self.random.random() * 3, self._add_client, number)
        for fault in self.schedule:
            self._runtime.call_later(fault.at, self._inject, fault)
        self.later(POLL_EVERY, self._poll)
        self._advance(lambda: self.scheduler.now >= shape.seconds, shape.seconds)
        self._heal()
        healed = self._advance(self._is_healthy, self.scheduler.now + HEALED_WITHIN)
        healed_after = self.scheduler.now - shape.seconds
        if not healed:
            raise NotHealed(f"not healthy {HEALED_WITHIN} s after the last fault: {self._describe()}")
        self._final_requests()
        self._consumers_catch_up()
        check_histories(self)
        if shape.workload.adapter is not None and not self.recovery.at:
            self.checked.update(check_black_box(self.clients, shape.workload.adapter))
        return self._report(healed_after)

    def _advance(self, condition: Callable[[], bool], until: float) -> bool:
        def over() -> bool:
            return self._problem is not None or condition()

        reached = self.scheduler.run_until(over, until=until, max_steps=MAX_STEPS)
        if self._problem is not None:
            raise self._problem
        return reached

    def _add_client(self, number: int) -> None:
        random = Random(f"{self.seed} client {number}")
        trader = self.shape.workload.roles and random.random() < 0.3
        name = f"{'t' if trader else 'c'}{number}"
        runtime = self.process(name)
        searched = self.shape.workload.adapter is not None  # the linearizability search needs few concurrent operations
        behaviour = Behaviour(
            pause=random.choice((0.2, 0.5) if searched else (0.02, 0.05, 0.2)),
            window=random.choice((1, 2) if searched else (1, 4, 16)),
            reads=random.choice((0.0, 0.3, 0.7)),
            session_ms=random.choice((1_500, 5_000, 30_000)),
            leaves=random.choice((0.0, 0.01, 0.05)),
            cancels=0.0 if searched else 0.5,
            request_timeout=random.choice((0.5, 2.0, 6.0)),
            keyed=random.choice((0.0, 0.1, 0.4)),
            plain=random.choice((0.0, 0.1)),
        )
        channel = self.client_network.attach(name, runtime)
        self.clients.append(Client(name, number, runtime, channel, self.shape.workload, random, behaviour))

    def _inject(self, fault: Fault) -> None:
        self.scheduler.note("fault", fault.kind)
        self.happened[fault.kind] += 1
        KINDS[fault.kind](self, Random(fault.seed))

    def _poll(self) -> None:
        """Start the nodes that are due, and check whether the group is healthy."""
        self.later(POLL_EVERY * self.random.uniform(0.1, 1.0), self._poll)
        if not self.incarnation:
            self._note_bootstrap()
        for node in self.nodes.values():
            if node.restart_at is not None and node.restart_at <= self.scheduler.now:
                self._give_incarnation(node)
                node.boot()
        if self.shape.versions:
            self._raise_versions_soon()
        self._healthy = self._healing and self._check_health()

    def _note_bootstrap(self) -> None:
        """After the bootstrap, store the incarnation and schedule the start of the spare machines."""
        for node in self.nodes.values():
            if node.identity is not None and node.identity.incarnation:
                self.incarnation = node.identity.incarnation
        if self.incarnation:
            for spare in list(self.nodes.values())[self.shape.initial_size :]:
                spare.restart_at = self.scheduler.now + self.random.random()

    def _raise_versions_soon(self) -> None:
        """Reduce the time for which all members must support a new version, from an hour to a second."""
        leader = self.leader()
        if leader is not None and leader.replica is not None:
            replica = leader.replica
            if replica.state.settings.version_soak_ms != SOAK_MS:
                body = encode_changes({"version_soak_ms": SOAK_MS})
                leader.act(
                    lambda here: here.submit(
                        "", Role.ADMIN, Request(EntryType.CONFIGURE, body), lambda answer, error: None
                    )
                )

    def _give_incarnation(self, node: Node) -> None:
        """Configure the incarnation, as the operator does. This is optional in a world without spare machines."""
        if self.shape.machines > self.shape.initial_size or self.random.random() < 0.5:
            node.given = self.incarnation

    def _heal(self) -> None:
        self.scheduler.note("world", "healed")
        self._healing = True
        self._healthy, self._index_to_reach = False, 0
        if self.copies is not None:
            self.copies.stop()
        for network in (self.peers, self.client_network):
            network.heal()
        for client in self.clients:
            client.stop()
        for number, node in enumerate(self.nodes.values()):
            node.trap = None
            node.is_busy = False
            # With a few hundred bytes in flight, the slow disk takes fewer entries than an idle group appends.
            if self.shape.tight and node.environment.disk_seconds != self.shape.disk_seconds:
                node.set_disk_speed(self.shape.disk_seconds)
            disk = node.disk
            disk.clear()
            disk.crash_at = disk.fail_at = disk.fail_sync_at = None
            if node.runtime is not None:
                node.runtime.stalled_until = 0.0
                node.runtime.fork_fails = False
                if node.runtime.paused:
                    self.scheduler.resume(node.runtime)
            elif node.restart_at is None and number < self.shape.initial_size and not self.recovery.in_progress:
                node.restart_at = self.scheduler.now

    # --- final checks -------------------------------------------------------------------------------------------------

    def _is_healthy(self) -> bool:
        return self._healthy

    def _check_health(self) -> bool:
        if self.recovery.in_progress or any(client.waits for client in self.clients) or not self.membership.settled:
            return False
        members = self._members()
        if members is None or not all(node.group is not None and node.group.is_online for node in members):
            return False
        if any(node.up and node not in members and not node.waits_to_be_added for node in self.nodes.values()):
            return False
        # Keep-alives and marks go on, so slow members may never be at the same index. Their hashes are compared.
        applied = [node.replica.state.index for node in members if node.replica]
        self._index_to_reach = self._index_to_reach or max(applied)
        return min(applied) >= self._index_to_reach

    def _members(self) -> list[Node] | None:
        """Return the nodes of the active configuration, or None if one of them is missing."""
        leader = self.leader()
        if leader is None or leader.replica is None:
            return None
        configuration = leader.replica.node.configuration
        members = [(self.nodes[member.name], member) for member in (*configuration.voters, *configuration.learners)]
        present = [node for node, member in members if node.replica is not None and node.member_id == member.id]
        return present if len(present) == len(members) else None

    def _final_requests(self) -> None:
        """Check that each client can complete a write and a strong read after the faults."""
        for client in self.clients:
            client.write()
            client.read_until_answered()

        def answered() -> bool:
            return all(client.reads[-1].index >= 0 and not client.waits for client in self.clients)

        if not self._advance(answered, self.scheduler.now + 15):
            raise NotHealed(f"the last requests have no answer: {self._describe()}")
        self._healthy, self._index_to_reach = False, 0
        if not self._advance(self._is_healthy, self.scheduler.now + HEALED_WITHIN):
            raise NotHealed(f"not healthy after the last requests: {self._describe()}")

    def _consumers_catch_up(self) -> None:
        leader = self.leader()
        assert leader is not None and leader.identity is not None
        incarnation = leader.identity.incarnation
        self.consumers.hurry()
        if not self._advance(lambda: self.consumers.caught_up(incarnation), self.scheduler.now + 30):
            tokens = [observer.feed and observer.feed.token for observer in self.consumers.observers]
            raise NotHealed(f"consumers did not catch up: {tokens}; {self._describe()}")
        self.checked["events seen"] += self.consumers.check()

    # --- checks -------------------------------------------------------------------------------------------------------

    def _after_event(self, host: Host) -> None:
        node = self.nodes.get(host.name)
        if node is not None and self._problem is None:
            try:
                node.after_event()
                self.consumers.after_event(node)
                if self.copies is not None:
                    self.copies.after_event()
            except InvariantBroken as problem:
                self._problem = problem
        elif host is self._runtime:  # a fault may have ended any node
            for node in self.nodes.values():
                self.consumers.after_event(node)

    def _unexpected(self, name: str, error: BaseException) -> None:
        if self._problem is None:
            self.scheduler.note(name, f"failed: {error!r}")
            self._problem = error

    def _refused(self, node: Node) -> None:
        self.membership.refused(node)

    def _world_failed(self, error: BaseException) -> None:
        self._unexpected("world", error)

    def _describe(self) -> str:
        words = []
        for node in self.nodes.values():
            replica = node.replica
            if replica is None:
                words.append(f"{node.name} {'up, unassigned' if node.up else 'down'}")
            else:
                raft = replica.node
                place = f"commit {raft.commit} applied {replica.state.index} last {raft.last_index}"
                words.append(f"{node.name} {RaftRole(raft.role).name} term {raft.term} {place} {replica.phase}")
        waiting = [client.name for client in self.clients if client.waits]
        return "; ".join([*words, f"waiting clients: {', '.join(waiting) or 'none'}"])

    def _report(self, healed_after: float) -> Report:
        writes = [write for client in self.clients for write in client.writes]
        counts = Counter(write.status.value for write in writes)
        counts.update(self.checked)
        counts["reads"] = sum(read.index >= 0 for client in self.clients for read in client.reads)
        leader = self.leader()
        counts["versions raised"] = int(leader is not None and _version_in_force(leader) > 1)
        counts["starts"] = sum(node.starts for node in self.nodes.values())
        counts["terms"] = len(self.invariants.leaders)
        counts["entries"] = self.invariants.last_committed
        counts["configurations"] = len(self.invariants.configurations)
        counts["frames"] = self.peers.frames
        return Report(
            self.seed,
            self.scheduler.digest(),
            self.scheduler.now,
            self.scheduler.steps,
            self.happened,
            healed_after,
            counts,
            sum((client.commands for client in self.clients), Counter()),
            self.invariants.entries,
            self.invariants.events,
        )


def _version_in_force(node: Node) -> int:
    return node.replica.state.machine_version if node.replica is not None else 0


def _needs_reliable_delivery(frame: bytes) -> bool:
    """Return whether a frame needs a connection that neither loses, repeats nor reorders frames.

    Raft tolerates these faults. The bootstrap and forwarded proposals don't.
    """
    unpacked = unpack_frame(frame)
    return unpacked is not None and not isinstance(unpacked, RaftFrame | SnapshotChunk)
