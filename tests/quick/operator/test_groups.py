"""Tasks that reconcile the groups."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from random import Random
from typing import Any

import pytest
import pytest_asyncio

from orderbook_operator.api.resource import ResourceError
from orderbook_operator.controller import groups as g
from orderbook_operator.controller import schedule
from orderbook_operator.controller.cluster import Unreachable
from orderbook_operator.controller.groups import Groups, log_fields
from orderbook_operator.controller.metrics import Metrics, ReconcileResult
from orderbook_operator.controller.observe import Snapshot
from orderbook_operator.controller.reconcile import Key, Reconciliation
from orderbook_operator.policy.observation import Observation
from support.operator import resources
from support.waiting import until

ETH, BTC = ("trading", "eth"), ("trading", "btc")
SNAPSHOT = Snapshot(Observation(0.0, resources.group(), "image"), {})
CONVERGED = Reconciliation(ReconcileResult.CONVERGED, None, SNAPSHOT)


class FakeReconciler:
    """A reconciler with given results. ``ends`` contains them by group, and the last one is repeated."""

    def __init__(self) -> None:
        self.ends: dict[Key, list[Reconciliation | Exception]] = {}
        self.made: list[tuple[Key, str]] = []
        self.fields: list[dict[str, object]] = []
        self.running = 0
        self.max_running = 0
        self.gate: asyncio.Event | None = None
        self.reported: list[tuple[Key, str]] = []
        self.forgotten: list[Key] = []
        self.expected: list[Key] = []
        self.observed: list[Key] = []

    async def full(self, key: Key) -> Reconciliation:
        return await self._pass(key, "full")

    async def quick(self, key: Key, snapshot: Snapshot) -> Reconciliation:
        assert snapshot is SNAPSHOT
        return await self._pass(key, "quick")

    async def report_invalid(self, key: Key, problem: str) -> None:
        self.reported.append((key, problem))

    def expect(self, key: Key) -> None:
        self.expected.append(key)

    def ended(self, key: Key) -> None:
        self.observed.append(key)

    def forget(self, key: Key, snapshot: Snapshot | None) -> None:
        self.forgotten.append(key)

    def of(self, key: Key) -> list[str]:
        return [kind for made, kind in self.made if made == key]

    async def _pass(self, key: Key, kind: str) -> Reconciliation:
        self.made.append((key, kind))
        self.fields.append(log_fields())
        self.running += 1
        self.max_running = max(self.max_running, self.running)
        try:
            if self.gate is not None:
                await self.gate.wait()
        finally:
            self.running -= 1
        ends = self.ends.get(key, [CONVERGED])
        end = ends.pop(0) if len(ends) > 1 else ends[0]
        if isinstance(end, Exception):
            raise end
        return end


@pytest.fixture
def fake() -> FakeReconciler:
    return FakeReconciler()


@pytest.fixture
def metrics() -> Metrics:
    return Metrics()


@pytest.fixture(autouse=True)
def soon(monkeypatch: pytest.MonkeyPatch) -> None:
    """Shorten the delays, which test_schedule tests."""
    monkeypatch.setattr(schedule, "MIN_DELAY", 0.02)
    monkeypatch.setattr(schedule, "FIRST_DELAY", dict.fromkeys(ReconcileResult, 0.01))
    monkeypatch.setattr(schedule, "MAX_DELAY", dict.fromkeys(ReconcileResult, 0.05))


@pytest_asyncio.fixture
async def groups(fake: FakeReconciler, metrics: Metrics) -> AsyncIterator[Groups]:
    made = Groups(fake, metrics, Random(1), clock=asyncio.get_running_loop().time)
    made.start()
    yield made
    await made.stop()


async def test_a_new_group_is_reconciled_at_once(groups: Groups, fake: FakeReconciler) -> None:
    groups.wake(*ETH)
    await until(lambda: fake.made)
    assert fake.made == [(ETH, "full")]
    assert fake.fields == [{"namespace": "trading", "group": "eth", "reconciliation": 1}]


async def test_simultaneous_events_cause_one_reconciliation(groups: Groups, fake: FakeReconciler) -> None:
    fake.gate = asyncio.Event()
    groups.wake(*ETH)
    await until(lambda: fake.made)
    for _ in range(100):
        groups.wake(*ETH)
    fake.gate.set()
    groups.wake(*BTC)
    await until(lambda: len(fake.of(ETH)) == 2)
    groups.wake(*BTC)
    await until(lambda: len(fake.of(BTC)) == 2)  # by now a third reconciliation would have started
    assert fake.of(ETH) == ["full", "full"]


async def test_a_converged_group_is_checked_with_one_request(
    groups: Groups, fake: FakeReconciler, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(schedule, "CONVERGED_DELAY", 0.03)
    groups.wake(*ETH)
    await until(lambda: len(fake.of(ETH)) >= 3)
    assert fake.of(ETH)[:3] == ["full", "quick", "quick"]
    groups.wake(*ETH)
    before = len(fake.of(ETH))
    await until(lambda: "full" in fake.of(ETH)[before:])


@pytest.mark.parametrize(
    ("error", "result"),
    [
        (Unreachable("get", "no answer"), ReconcileResult.FAILED),
        (ResourceError("spec is missing"), ReconcileResult.FAILED),
        (ZeroDivisionError("a fault of ours"), ReconcileResult.FAILED),
    ],
)
async def test_a_failed_reconciliation_is_counted_and_repeated(
    groups: Groups, fake: FakeReconciler, metrics: Metrics, error: Exception, result: ReconcileResult
) -> None:
    fake.ends[ETH] = [error, error, CONVERGED]
    groups.wake(*ETH)
    groups.wake(*BTC)
    await until(lambda: len(fake.of(ETH)) == 3)
    assert fake.of(ETH) == ["full"] * 3
    assert fake.of(BTC)
    labels = {"result": result.value}
    assert metrics.registry.get_sample_value("orderbook_operator_reconcile_seconds_count", labels) == 2
    assert not groups.failure.done()


async def test_an_invalid_object_is_reported_on_the_group(groups: Groups, fake: FakeReconciler) -> None:
    fake.ends[ETH] = [ResourceError("OrderBookGroup trading/eth: spec is missing"), CONVERGED]
    groups.wake(*ETH)
    await until(lambda: fake.reported)
    assert fake.reported == [(ETH, "OrderBookGroup trading/eth: spec is missing")]


async def test_a_reconciliation_has_a_timeout(
    groups: Groups, fake: FakeReconciler, metrics: Metrics, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(g, "TIMEOUT_SECONDS", 0.02)
    fake.gate = asyncio.Event()
    groups.wake(*ETH)
    await until(lambda: len(fake.made) >= 2)
    fake.gate.set()


async def test_a_group_is_expected_until_its_first_reconciliation_has_ended(
    groups: Groups, fake: FakeReconciler
) -> None:
    fake.gate = asyncio.Event()
    fake.ends[BTC] = [Unreachable("get", "no answer")]
    for key in (ETH, BTC):
        groups.wake(*key)
    assert (fake.expected, fake.observed) == ([ETH, BTC], [])
    fake.gate.set()
    await until(lambda: {ETH, BTC} <= set(fake.observed), "including the one that failed")


async def test_the_task_of_a_deleted_group_ends(groups: Groups, fake: FakeReconciler) -> None:
    fake.ends[ETH] = [Reconciliation(ReconcileResult.GONE)]
    groups.wake(*ETH)
    await until(lambda: fake.forgotten == [ETH])
    await until(lambda: groups.stalled_for() == 0.0)
    fake.ends[ETH] = [CONVERGED]  # a group with the same name is created
    groups.wake(*ETH)
    await until(lambda: len(fake.of(ETH)) == 2)


async def test_a_group_that_is_created_again_during_the_last_reconciliation_is_kept(
    groups: Groups, fake: FakeReconciler
) -> None:
    fake.gate = asyncio.Event()
    fake.ends[ETH] = [Reconciliation(ReconcileResult.GONE), CONVERGED]
    groups.wake(*ETH)
    await until(lambda: fake.made)
    groups.wake(*ETH)
    fake.gate.set()
    await until(lambda: len(fake.of(ETH)) == 2)
    assert not fake.forgotten


async def test_the_number_of_simultaneous_reconciliations_is_limited(groups: Groups, fake: FakeReconciler) -> None:
    fake.gate = asyncio.Event()
    for number in range(40):
        groups.wake(f"desk-{number % 8}", f"group-{number}")
    await until(lambda: fake.running == g.MAX_CONCURRENT)
    fake.gate.set()
    await until(lambda: len({key for key, _ in fake.made}) == 40)
    assert fake.max_running == g.MAX_CONCURRENT


async def test_a_namespace_cannot_use_all_simultaneous_reconciliations(groups: Groups, fake: FakeReconciler) -> None:
    fake.gate = asyncio.Event()
    for number in range(40):
        groups.wake("desk", f"group-{number}")
    groups.wake(*ETH)
    await until(lambda: fake.of(ETH), "the group in another namespace continues")
    assert fake.running == g.MAX_PER_NAMESPACE + 1
    fake.gate.set()


async def test_all_groups_of_a_namespace_are_reconciled_after_missed_events(
    groups: Groups, fake: FakeReconciler
) -> None:
    elsewhere = ("desk", "eth")
    for key in (ETH, BTC, elsewhere):
        groups.wake(*key)
    await until(lambda: len(fake.made) == 3)
    groups.wake_all("trading")
    await until(lambda: len(fake.of(ETH)) == len(fake.of(BTC)) == 2)
    groups.wake_all("")
    await until(lambda: len(fake.of(ETH)) == 3 and len(fake.of(elsewhere)) == 2)


async def test_groups_are_reconciled_only_with_the_lease(fake: FakeReconciler, metrics: Metrics) -> None:
    groups = Groups(fake, metrics, Random(1))
    groups.wake(*ETH)
    groups.wake(*BTC)
    await asyncio.sleep(0)
    assert not fake.made
    groups.start()
    await until(lambda: {key for key, _ in fake.made} == {ETH, BTC})
    await groups.stop()


async def test_a_reconciliation_is_cancelled_when_the_lease_is_lost(fake: FakeReconciler, metrics: Metrics) -> None:
    groups = Groups(fake, metrics, Random(1))
    groups.start()
    fake.gate = asyncio.Event()
    groups.wake(*ETH)
    await until(lambda: fake.running == 1)
    await groups.stop()
    assert fake.running == 0
    labels = {"result": "stopped"}
    assert metrics.registry.get_sample_value("orderbook_operator_reconcile_seconds_count", labels) == 1
    groups.wake(*ETH)
    await asyncio.sleep(0)
    assert len(fake.made) == 1
    fake.gate.set()
    groups.start()  # the lease was acquired again
    await until(lambda: len(fake.of(ETH)) == 2)
    await groups.stop()


async def test_an_internal_error_outside_a_reconciliation_is_a_failure(
    fake: FakeReconciler, metrics: Metrics, monkeypatch: pytest.MonkeyPatch
) -> None:
    groups = Groups(fake, metrics, Random(1))
    groups.start()

    def broken(*_: Any, **__: Any) -> None:
        raise ZeroDivisionError("a fault of ours")

    monkeypatch.setattr(fake, "forget", broken)
    fake.ends[ETH] = [Reconciliation(ReconcileResult.GONE)]
    groups.wake(*ETH)
    await until(groups.failure.done)
    assert isinstance(groups.failure.exception(), ZeroDivisionError)
    await groups.stop()


async def test_the_time_since_the_last_reconciliation_is_zero_without_groups(
    fake: FakeReconciler, metrics: Metrics
) -> None:
    now = [100.0]
    groups = Groups(fake, metrics, Random(1), clock=lambda: now[0])
    assert groups.stalled_for() == 0.0
    groups.start()
    fake.gate = asyncio.Event()
    groups.wake(*ETH)
    await until(lambda: fake.running == 1)
    now[0] = 400.0
    assert groups.stalled_for() == 300.0
    fake.gate.set()
    await until(lambda: groups.stalled_for() == 0.0)
    await groups.stop()
