"""Runs a task for each group, which waits until the group is due and reconciles it.

A wake-up carries no information about what has changed. Several wake-ups result in one reconciliation. A failure
is counted, logged and retried after a growing delay, and never ends the task of this group or of another one.

Tasks run only while this operator is active. The set of known groups is always kept up to date, so that the operator
can start at once when it acquires the lease.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from contextvars import ContextVar
from random import Random
from typing import Protocol

from orderbook_operator.api.resource import ResourceError
from orderbook_operator.controller.cluster import ClusterError
from orderbook_operator.controller.metrics import Metrics, ReconcileResult
from orderbook_operator.controller.observe import Snapshot
from orderbook_operator.controller.reconcile import Key, Reconciliation
from orderbook_operator.controller.schedule import Schedule
from orderbook_operator.policy.credentials import UnreadableSecret
from orderbook_operator.policy.from_manifests import InvalidObject

TIMEOUT_SECONDS = 60.0
MAX_CONCURRENT = 8
MAX_PER_NAMESPACE = 4  # unresponsive groups in one namespace must not take all slots

_logger = logging.getLogger("orderbook.operator.groups")
_current: ContextVar[dict[str, object]] = ContextVar("current_reconciliation", default={})  # noqa: B039 - never mutated


def log_fields() -> dict[str, object]:
    """Return the log fields of the current reconciliation: namespace, group and number."""
    return _current.get()


class GroupReconciler(Protocol):
    """The methods of ``reconcile.Reconciler`` that are used here."""

    async def full(self, key: Key) -> Reconciliation: ...

    async def quick(self, key: Key, snapshot: Snapshot) -> Reconciliation: ...

    async def report_invalid(self, key: Key, problem: str) -> None: ...

    def expect(self, key: Key) -> None: ...

    def ended(self, key: Key) -> None: ...

    def forget(self, key: Key, snapshot: Snapshot | None) -> None: ...


class Groups:
    """The groups that the operator knows."""

    def __init__(
        self, reconciler: GroupReconciler, metrics: Metrics, random: Random, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self.ended_at = clock()  # end of the last reconciliation
        self.failure: asyncio.Future[None] = asyncio.get_running_loop().create_future()  # an internal error
        self._reconciler = reconciler
        self._metrics = metrics
        self._random = random
        self._clock = clock
        self._limit = asyncio.Semaphore(MAX_CONCURRENT)
        self._namespace_limits = defaultdict[str, asyncio.Semaphore](lambda: asyncio.Semaphore(MAX_PER_NAMESPACE))
        self._woken: dict[Key, asyncio.Event] = {}
        self._tasks: dict[Key, asyncio.Task[None]] = {}
        self._is_running = False

    def wake(self, namespace: str, name: str) -> None:
        """Reconcile a group soon, because it is new or has changed."""
        key = namespace, name
        self._woken.setdefault(key, asyncio.Event()).set()
        if self._is_running and key not in self._tasks:
            self._begin(key)

    def wake_all(self, namespace: str) -> None:
        """Wake all known groups of a namespace, or with "" all groups, because events may have been missed."""
        for known, name in list(self._woken):
            if namespace in ("", known):
                self.wake(known, name)

    def start(self) -> None:
        """Start a task for each known group."""
        self._is_running = True
        for key, woken in self._woken.items():
            woken.set()
            self._begin(key)

    async def stop(self) -> None:
        """Cancel all tasks, even during a reconciliation."""
        self._is_running = False
        tasks = list(self._tasks.values())
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)
        self._metrics.forget()

    def stalled_for(self) -> float:
        """Return the seconds since the last reconciliation, or 0 without groups."""
        return self._clock() - self.ended_at if self._tasks else 0.0

    def _begin(self, key: Key) -> None:
        if not self._tasks:
            self.ended_at = self._clock()
        self._reconciler.expect(key)
        task = asyncio.create_task(self._run(key), name="/".join(key))
        self._tasks[key] = task
        task.add_done_callback(lambda ended: self._ended(key, ended))

    def _ended(self, key: Key, task: asyncio.Task[None]) -> None:
        del self._tasks[key]
        if not task.cancelled() and (error := task.exception()) is not None and not self.failure.done():
            self.failure.set_exception(error)
        elif self._is_running and key in self._woken:
            self._begin(key)  # woken in the meantime

    async def _run(self, key: Key) -> None:
        """Reconcile a group until its resource is deleted."""
        schedule = Schedule(self._random)
        snapshot: Snapshot | None = None
        number = 0
        while True:
            woken = await self._due(key, schedule)
            number += 1
            _current.set({"namespace": key[0], "group": key[1], "reconciliation": number})
            now = self._clock()
            full = snapshot is None or schedule.needs_full(now, woken=woken)
            async with self._namespace_limits[key[0]], self._limit:
                outcome = await self._reconcile(key, None if full else snapshot)
            self._reconciler.ended(key)
            snapshot = outcome.snapshot or snapshot
            if outcome.result is ReconcileResult.GONE and not self._woken[key].is_set():
                self._reconciler.forget(key, snapshot)
                del self._woken[key]
                return
            schedule.ended(outcome.result, outcome.fingerprint, self._clock(), full=full, seconds=outcome.seconds)

    async def _due(self, key: Key, schedule: Schedule) -> bool:
        """Wait until the group is due. Return whether it was woken."""
        woken = self._woken[key]
        while (left := schedule.due(self._clock(), woken=woken.is_set())) > 0:
            with suppress(TimeoutError):
                async with asyncio.timeout(left):
                    if woken.is_set():
                        await asyncio.sleep(left)
                    else:
                        await woken.wait()
        was_woken = woken.is_set()
        woken.clear()
        return was_woken

    async def _reconcile(self, key: Key, converged: Snapshot | None) -> Reconciliation:
        started = self._clock()
        try:
            async with asyncio.timeout(TIMEOUT_SECONDS):
                outcome = await (
                    self._reconciler.quick(key, converged) if converged is not None else self._reconciler.full(key)
                )
        except asyncio.CancelledError:
            self._metrics.reconciled(key, ReconcileResult.STOPPED, self._clock() - started)
            raise
        except TimeoutError:
            _logger.warning("the reconciliation took longer than %g s", TIMEOUT_SECONDS)
            outcome = Reconciliation(ReconcileResult.FAILED, "TimeoutError")
        except ClusterError as error:
            _logger.warning("the reconciliation failed: %s", error)
            outcome = Reconciliation(ReconcileResult.FAILED, type(error).__name__)
        except (ResourceError, InvalidObject, UnreadableSecret) as error:
            _logger.warning("an object of the group is invalid: %s", error)
            outcome = Reconciliation(ReconcileResult.FAILED, str(error))
            await self._reconciler.report_invalid(key, str(error))
        except Exception as error:  # an internal error must not affect other groups
            _logger.exception("internal error")
            outcome = Reconciliation(ReconcileResult.FAILED, repr(error))
        self.ended_at = self._clock()
        self._metrics.reconciled(key, outcome.result, self.ended_at - started)
        return outcome
