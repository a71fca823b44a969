"""Worlds in which FIX clients trade through two gateways. See ``invariants``.

Their seeds are ``FIX_SEEDS``. Beside the faults of the group, gateways die and pause, and connections break. Of four
seeds, one has little memory for mailboxes, one loses the majority, and one has sessions with a daily reset.
"""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

from orderbook.book import OrderBook, OrderCount
from raftgroup.groups.options import ReplicaOptions
from raftgroup.state_machine import ApplyContext, RawEvent
from support.faults.network import Conditions
from support.fix.session_layer import PAIR, Orders
from support.simulation.fix.client import FixClient
from support.simulation.fix.gateway import Gateway
from support.simulation.fix.invariants import FixInvariants
from support.simulation.machine import PLAIN_BOOK, RecordingMachine
from support.simulation.money.world import FAULTS
from support.simulation.schedule import Fault, draw_schedule
from support.simulation.world import HEALED_WITHIN, NotHealed, World, draw_shape

FIX_SEEDS = range(3_000_000_000, 4_000_000_000)
SECONDS = 20.0
SMALL_ROOM = 200_000  # a quarter of it holds about 200 items


class SmallBook(OrderBook):
    """Has little memory for mailboxes, but takes all orders."""

    def fresh(self) -> SmallBook:
        return SmallBook(self.pairs)

    def apply(self, context: ApplyContext, body: bytes, count: int) -> Sequence[RawEvent]:
        events = super().apply(context, body, count)
        self._book.mailboxes.trim(SMALL_ROOM)
        return events


class FixWorld(World):
    """``faults`` replace those of the group that the seed would draw."""

    def __init__(self, seed: int, faults: Sequence[Fault] | None = None) -> None:
        book, recovers = SmallBook if seed % 4 == 0 else OrderBook, seed % 4 == 1
        shape = draw_shape(seed)
        faults = draw_schedule(seed, shape.seconds) if faults is None else faults
        workload = PLAIN_BOOK._replace(
            machine=lambda version: RecordingMachine(book([PAIR]), lambda inner: inner.query(OrderCount())),
            adapter=None,
        )
        options = ReplicaOptions(tick=0.1, election_ticks=6, snapshot_entries=shape.options.snapshot_entries * 4)
        shape = shape._replace(machines=3, initial_size=3, sizes=[3], clients=0, observers=0, seconds=SECONDS)
        shape = shape._replace(workload=workload, options=options, conditions=Conditions(), recovers=recovers)
        shape = shape._replace(versions=False, tight=False, copies=False, disk_seconds=(100e-6, 10e-3))
        super().__init__(seed, [fault for fault in faults if fault.kind in FAULTS], shape)
        random = self._fix_random = Random(f"{seed} fix")
        if recovers:
            self.schedule.append(Fault(random.uniform(8, SECONDS), "lose_a_majority", f"{seed} majority"))
        self.fix_invariants = FixInvariants(self.invariants)
        self.gateways = [Gateway(self, "gateway-a"), Gateway(self, "gateway-b")]
        day_seconds = 12 if seed % 4 == 2 else 0
        self.fix_clients = [
            FixClient(self, Orders("ALICE", "alice"), trades=True),
            FixClient(self, Orders("BOB", "bob"), trades=True, day_seconds=day_seconds),
            FixClient(self, Orders("COPY", "alice"), trades=False, day_seconds=day_seconds),
            FixClient(self, Orders("PRICES", "bob", with_reports=False), trades=False),
        ]
        self.later(3.0, self._disturb)

    @property
    def is_healed(self) -> bool:
        return self._healing

    def count(self, what: str, source: str) -> None:
        self.scheduler.note(source, what)
        self.checked[what] += 1

    def _disturb(self) -> None:
        random = self._fix_random
        if not self._healing:
            self.later(random.random() * 2, self._disturb)
            (fault,) = random.choices(*zip(*GATEWAY_FAULTS.items(), strict=True))
            self.scheduler.note("fault", fault.__name__)
            self.happened[fault.__name__] += 1
            fault(self, random)

    def _final_requests(self) -> None:
        deadline = self.scheduler.now + HEALED_WITHIN
        while True:
            self._advance(lambda: False, self.scheduler.now + 2)
            self.fix_invariants.check_owners()
            reports = self.fix_invariants.reports()
            missing = [self.fix_invariants.missing(client, reports) for client in self.fix_clients]
            missing += [f"{each.mailbox.name} is not logged on" for each in self.fix_clients if not each.is_logged_on]
            if not any(missing) and self.leader() is not None:
                break
            if self.scheduler.now > deadline:
                raise NotHealed("; ".join(filter(None, missing)))
        self.checked["reports"] = len(reports)


def kill_a_gateway(world: FixWorld, random: Random) -> None:
    def restart() -> None:
        world.gateways[number] = Gateway(world, gateway.runtime.name)

    gateway = world.gateways[number := random.randrange(2)]
    if gateway.runtime.alive:
        gateway.end(loses_power=random.random() < 0.3)
        world.later(random.random() * 2, restart)


def pause_a_gateway(world: FixWorld, random: Random) -> None:
    runtime = random.choice(world.gateways).runtime
    if runtime.alive and not runtime.paused:
        runtime.paused = True
        world.later(random.uniform(0.5, 8), lambda: runtime.alive and world.scheduler.resume(runtime))


def lose_answers(world: FixWorld, random: Random) -> None:
    """The nodes still receive the batches of a gateway."""
    gateway, seconds = random.choice(world.gateways).runtime.name, random.random() * 2
    for node in world.nodes:
        world.client_network.block(node, gateway)
        world.later(seconds, world.client_network.unblock, node, gateway)


def disconnect_a_client(world: FixWorld, random: Random) -> None:
    """The gateway may not notice it."""
    client = random.choice(world.fix_clients)
    if client.connection is not None:
        client.connection.to_gateway.is_cut = random.random() < 0.5
        client.disconnect()


GATEWAY_FAULTS = {kill_a_gateway: 1, pause_a_gateway: 1, lose_answers: 2, disconnect_a_client: 4}
