"""Worlds in which money enters and leaves a venue, while one group after another takes over. See ``invariants``.

Their seeds are ``MONEY_SEEDS``. ``disasters`` follow each other, beside the usual faults of machines and networks. At
the end all faults stop. Then exactly one group must be active and pay out, if necessary after one more restore.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import suppress
from random import Random
from string import ascii_lowercase
from typing import Any
from unittest.mock import patch

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from orderbook.book import Configure, ResumeAfterTakeover, Withdrawals
from raftgroup.archive.catalog import Retention
from raftgroup.archive.objects import LogName, public_key_of
from raftgroup.archive.source import Start
from raftgroup.archive.writer import ArchiveOptions
from raftgroup.groups.options import ReplicaOptions
from raftgroup.sessions.errors import GroupError
from support.faults.bucket import FaultyBucket
from support.simulation.money.disasters import DISASTERS
from support.simulation.money.invariants import QUOTE, TRADERS, MoneyInvariants
from support.simulation.money.sites import USUAL_DELAY, Machine, Site, Source, Storage
from support.simulation.money.users import Bank, Connection, Users
from support.simulation.runtime import SimulatedRuntime
from support.simulation.schedule import KINDS, Fault, draw_schedule
from support.simulation.scheduler import Event, Host, Scheduler
from support.simulation.world import HEALED_WITHIN, MAX_STEPS, NotHealed, Report, draw_shape

MONEY_SEEDS = range(2_000_000_000, 3_000_000_000)
DISASTERS_A_RUN = 3
FAULTS = {
    *("lose_power", "kill", "stop", "lose_power_everywhere", "crash_in_an_operation", "fail_a_sync", "fill_the_disk"),
    *("stall_the_disk", "pause", "pause_the_leader", "suspend_everything", "isolate_the_leader", "block_one_way"),
    *("break_a_connection", "slow_one_direction", "transfer", "take_a_snapshot"),
}


class MoneyWorld:
    """``faults`` replace those of machines and networks that the seed would draw. It also draws from ``disasters``."""

    def __init__(self, seed: int, faults: Sequence[Fault] | None = None, disasters: Sequence[Any] = DISASTERS) -> None:
        self.seed = seed
        self._disasters = disasters
        random = self.random = Random(f"{seed} money")
        shape = draw_shape(seed)
        faults = draw_schedule(seed, shape.seconds) if faults is None else faults
        self.schedule = [fault for fault in faults if fault.kind in FAULTS]
        self.options = ReplicaOptions(
            tick=0.1,
            election_ticks=6,
            snapshot_entries=random.choice((30, 100_000)),
            tail_entries=5,
            proposal_timeout=2.0,
            unarchived_entries=random.choice((20, 1 << 20)),
            unarchived_bytes=1 << 30,
        )
        self.store_options = shape.store_options
        retention = random.choice((Retention(), Retention(snapshots=1)))
        self.archive_options = ArchiveOptions(random.choice((0.5, 2.0)), snapshot_interval=2.0, retention=retention)
        self.store = FaultyBucket()
        self.public_keys: list[str] = []
        self.sites: list[Site] = []
        self.happened: Counter[str] = Counter()
        self.scheduler = Scheduler()
        self.scheduler.after_event = self._after_event
        self._urls: list[str] = []
        self._machines: dict[str, Machine] = {}
        self._incarnations: set[str] = set()
        self._processes: list[SimulatedRuntime] = []
        self._problem: BaseException | None = None
        self._is_healed = False
        self.runtime = self.process("world")
        self.bank = Bank(random)
        self.invariants = MoneyInvariants(self.bank.paid_in, self.bank.paid_out)
        self.users = Users(self, self.bank)

    # --- used by sites, users and disasters ---------------------------------------------------------------------------

    def process(self, name: str) -> SimulatedRuntime:
        def failed(error: BaseException) -> None:
            self.failed(name, error)

        process = SimulatedRuntime(self.scheduler, name, Random(self.random.getrandbits(64)), failed, failed)
        self._processes.append(process)
        return process

    def failed(self, name: str, error: BaseException) -> None:
        self.scheduler.note(name, f"failed: {error!r}")
        self._problem = self._problem or error

    def later(self, seconds: float, call: Callable[..., object], *args: Any) -> Event:
        return self.runtime.call_later(seconds, call, *args)

    async def until(self, condition: Callable[[], object], seconds: float) -> bool:
        deadline = self.scheduler.now + seconds
        while not condition() and self.scheduler.now < deadline:  # noqa: ASYNC110
            await asyncio.sleep(0.05)
        return bool(condition())

    def count(self, what: str, source: str = "world") -> None:
        self.scheduler.note(source, what)
        self.happened[what] += 1

    def new_storage(self, is_trusted: bool = True) -> Storage:
        url = f"memory://{len(self.store.places)}"
        storage = Storage(self.store.at(url).url, Ed25519PrivateKey.from_private_bytes(self.random.randbytes(32)))
        if is_trusted:
            self._urls.append(url)
            self.public_keys.append(public_key_of(storage.key))
        return storage

    def archives(self) -> list[str]:
        """Return the URLs that have entries, in the order in which they were configured."""
        return [url for url in self._urls if any(map(LogName.parse, self.store.at(url).objects))]

    def add_site(self, source: Source | None, size: int = 0) -> Site:
        size = size or self.random.choice((1, 3) if source else (3,))
        site = Site(self, ascii_lowercase[len(self.sites)], size, source)
        self.scheduler.note(site.name, f"is at {site.storage.url}, and starts from {source}")
        self.sites.append(site)
        self._machines |= site.nodes
        return site

    def members(self, incarnation: str = "") -> list[Machine]:
        return [node for node in self._machines.values() if node.incarnation and incarnation in ("", node.incarnation)]

    def request_delay(self) -> float:
        return self.random.random() * (1.0 if not self._is_healed and self.random.random() < 0.01 else 0.005)

    def loses_an_answer(self) -> bool:
        return not self._is_healed and self.random.random() < 0.02

    def disturb_the_store(self, nodes: list[Machine], failures: float, delay: float, seconds: float) -> None:
        for node in nodes if not self._is_healed else ():
            self.scheduler.note(node.name, f"has {failures:.0%} failures and {delay} s to the store, {seconds:.1f} s")
            node.store_failures, node.store_delay = failures, delay
            self.later(seconds, _repair_the_store, node)

    # --- the run ------------------------------------------------------------------------------------------------------

    def run(self) -> Report:
        """Run the world. Raises InvariantBroken, NotHealed, or the unexpected error of a process."""
        story = self.runtime.spawn(self._run(), "run the world")
        self.later(0.0, self._poll)
        try:
            with patch("raftgroup.archive.writer.POLL_SECONDS", 0.15):  # saves a third of the events
                self.scheduler.run_until(lambda: story.done() or bool(self._problem), until=600, max_steps=MAX_STEPS)
            if self._problem is not None:
                raise self._problem
            story.result()
        finally:
            for process in [*self._processes, *(node.runtime for node in self._machines.values())]:
                if process is not None:
                    process.end()
            self.users.close()
        counts = Counter(
            payouts=len(self.bank.paid_out), owners=len(self.invariants.owners), planned=len(self.invariants.planned)
        )
        counts["incarnations"] = len(self._incarnations)
        progress = (self.scheduler.digest(), self.scheduler.now, self.scheduler.steps)
        return Report(self.seed, *progress, self.happened, 0.0, counts, Counter(), Counter(), Counter())

    async def _run(self) -> None:
        first = self.add_site(None)
        await self._require(lambda: self.bank.paid_out, "the first group pays out")
        for fault in self.schedule:
            self.later(fault.at, self._inject, fault)
        self._disturb()
        tasks = []
        for number in range(DISASTERS_A_RUN):
            random = Random(f"{self.seed} disaster {number}")
            disaster, site = random.choice(self._disasters), next((node.site for node in self._active()[::-1]), first)
            self.count(disaster.__name__.replace("_", " "), site.name)
            tasks.append(self.runtime.spawn(disaster(self, random, site), disaster.__name__))
            await asyncio.sleep(random.uniform(1, 7))
        await asyncio.wait(tasks)
        await asyncio.sleep(2)
        self._heal()
        await self._finish()

    def _poll(self) -> None:
        self.later(0.1, self._poll)
        for node in [node for site in self.sites for node in site.nodes.values()]:
            if node.restart_at is not None and node.restart_at <= self.scheduler.now:
                node.boot()
            if node.incarnation and node.incarnation not in self._incarnations:
                self.scheduler.note(node.name, f"has the new incarnation {node.incarnation}")
                self._incarnations.add(node.incarnation)
                node.site.has_started = True
                self.runtime.spawn(self.users.trade_at(node.incarnation), "trade")
        for site in self.sites:
            is_fenced = [node.replica and node.replica.state.archive.is_fenced for node in site.nodes.values()]
            if all(is_fenced) and self.random.random() < 0.1:  # saves time
                site.destroy()

    def _inject(self, fault: Fault) -> None:
        random, sites = Random(fault.seed), [site for site in self.sites if site.nodes]
        if sites and not self._is_healed:
            site = random.choice(sites)
            self.count(fault.kind, site.name)
            KINDS[fault.kind](site, random)

    def _disturb(self) -> None:
        """Crash the wallet, or disturb the way from some machines to the store."""
        random, sites = self.random, [site for site in self.sites if site.nodes]
        if self._is_healed:
            return
        self.later(random.random() * 3, self._disturb)
        if not sites or random.random() < 0.3:
            self.count("the wallet crashes")
            self.users.crash_the_wallet()
        else:
            nodes = [node for node in random.choice(sites[-2:]).nodes.values() if random.random() < 0.7]
            failures, delay = random.choice(((1.0, USUAL_DELAY), (0.15, USUAL_DELAY), (0.0, 0.5), (0.0, 2.0)))
            self.disturb_the_store(nodes, failures, delay, random.uniform(0.5, 4))

    def _after_event(self, host: Host) -> None:
        if (node := self._machines.get(host.name)) is not None and node.group is not None:
            self.invariants.check(node.name, node.group)

    # --- the end ------------------------------------------------------------------------------------------------------

    def _heal(self) -> None:
        self.scheduler.note("world", "healed")
        self._is_healed = True
        self.users.is_trading = False
        for site in self.sites:
            site.peers.heal()
            if not site.has_started:
                site.destroy()
            for node in site.nodes.values():
                _repair_the_store(node)
                node.disk.clear()
                node.disk.crash_at = node.disk.fail_sync_at = None
                if node.runtime is None:
                    node.restart_at = self.scheduler.now
                else:
                    node.runtime.stalled_until = 0.0
                    self.scheduler.resume(node.runtime)

    def _active(self) -> list[Machine]:
        """Return the leaders that are not demoted."""
        return [node for node in self.members() if node.replica.leads and not node.replica.state.archive.demotion]

    async def _finish(self) -> None:
        self.bank.receive(self.runtime.wall_ms(), TRADERS[0], "100", QUOTE)
        deadline, is_restored = self.scheduler.now + HEALED_WITHIN, False
        while not await self._is_reconciled():
            if self.scheduler.now > deadline:
                raise NotHealed(f"no group pays out: {self._describe()}")
            if not is_restored and not await self.until(self._active, 4):
                self.count("a last restore")
                self.add_site(Source(self.archives()[0], Start(None, supersede=True)))
                is_restored = True
        (owner,) = self._active()
        self.invariants.check_reconciled(owner.name, owner.replica.state.machine)

    async def _is_reconciled(self) -> bool:
        """Return whether the only active group pays out a new request, and then leaves nothing to the wallet."""
        await asyncio.sleep(0.5)
        if len(active := self._active()) != 1:
            return False
        (owner,), payouts = active, len(self.bank.paid_out)
        with suppress(GroupError):
            await Connection(owner).execute(Configure(reference_days=1), ResumeAfterTakeover())
            await self.users.staff.finish(Connection(owner))
            self.bank.receive(self.runtime.wall_ms(), TRADERS[0], "1", QUOTE)
            await self.users.withdraw(Connection(owner), TRADERS[0])
        if not await self.until(lambda: len(self.bank.paid_out) > payouts, 3):
            return False
        for _ in range(2):  # the second step has begun after the payout
            self.users.report = None
            if not await self.until(lambda: self.users.report, 3):
                return False
        if self._active() != [owner] or {self.users.report.incarnation, self.invariants.owners[-1]} != {
            owner.incarnation
        }:
            return False
        book = owner.replica.state.machine
        return self.users.resolve_problems(book) and not book.query(Withdrawals())

    async def _require(self, condition: Callable[[], object], what: str) -> None:
        if not await self.until(condition, HEALED_WITHIN):
            raise NotHealed(f"expected that {what}: {self._describe()}")

    def _describe(self) -> str:
        running = [node for node in self._machines.values() if node.group is not None]
        problems = [(node, (node.group.source or node.archiver).problem) for node in running]
        words = [f"{node.name} {node.group.waits_for or node.incarnation}: {problem}" for node, problem in problems]
        return "; ".join([*words, f"the wallet has {self.users.report}"])


def _repair_the_store(node: Machine) -> None:
    node.store_failures, node.store_delay = 0.0, USUAL_DELAY
