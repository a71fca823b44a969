"""The Lease that makes one of several operators the active one.

``valid()`` is never true for two operators at once, if their clocks run at the same speed:

- The holder counts ``hold`` seconds from *before* the request with which it acquired or renewed the lease. ``hold`` is
  shorter than ``duration``.
- Other operators count ``duration`` seconds from *after* they saw the last change, with their own clocks. The times in
  the Lease are only informative.
- Each change names the resourceVersion, so only one of several operators succeeds.
- The holder stops in time even if the API server does not answer.

A request that was sent before the lease ended may still arrive later. The lease does not prevent this; the
preconditions of the actions do.

When the operator is stopped, it releases the lease, so that the next one does not have to wait.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any, Protocol

from orderbook_operator.controller.cluster import LEASE, AlreadyExists, ClusterError, Conflict, Json, Kind

_logger = logging.getLogger("orderbook.operator.lease")


class Leases(Protocol):
    """The methods of ``Cluster`` that the lease uses."""

    async def get(self, kind: Kind, namespace: str, name: str) -> Json | None: ...

    async def create(self, manifest: Any, namespace: str) -> Json: ...

    async def replace(self, manifest: Any, namespace: str) -> Json: ...


@dataclass(frozen=True)
class Timing:
    """Times in seconds, with ``retry`` < ``hold`` < ``duration``. The holder has ``duration - hold`` to finish its
    work."""

    duration: float = 15.0
    hold: float = 10.0
    retry: float = 2.0

    def __post_init__(self) -> None:
        if not 0 < self.retry < self.hold < self.duration:
            raise ValueError(
                f"a lease needs 0 < retry < hold < duration, not {self.retry:g}, {self.hold:g}, {self.duration:g} s"
            )


class Lease:
    """A candidate for the lease. ``holder`` is its unique name."""

    def __init__(
        self,
        leases: Leases,
        namespace: str,
        name: str,
        holder: str,
        timing: Timing | None = None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self.holder = holder
        self.tried_at = clock()  # end of the last attempt
        self._leases = leases
        self._namespace = namespace
        self._name = name
        self._timing = timing or Timing()
        self._clock = clock
        self._held_until = float("-inf")
        self._seen: tuple[str, str] | None = None  # holder and time of its last change
        self._seen_at = 0.0
        self._changed = asyncio.Event()

    def valid(self) -> bool:
        """Return whether this operator may act. Call it before each action."""
        return self._clock() < self._held_until

    async def run(self) -> None:
        """Acquire the lease and renew it until cancelled, then release it."""
        try:
            while True:
                await self._attempt()
                self.tried_at = self._clock()
                self._changed.set()
                await asyncio.sleep(self._timing.retry)
        finally:
            await self._release()

    async def acquired(self) -> None:
        """Wait until the lease is acquired."""
        while not self.valid():
            self._changed.clear()
            await self._changed.wait()

    async def lost(self) -> None:
        """Wait until the lease is lost."""
        while self.valid():
            self._changed.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout(self._held_until - self._clock()):
                    await self._changed.wait()

    async def _attempt(self) -> None:
        begun = self._clock()
        try:
            async with asyncio.timeout(self._timing.retry * 0.9):
                won = await self._take()
        except TimeoutError:
            _logger.warning("no answer from the API server", extra={"fields": {"lease": self._name}})
        except ClusterError as error:
            _logger.warning("cannot acquire the lease: %s", error, extra={"fields": {"lease": self._name}})
        else:
            if won:
                self._held_until = begun + self._timing.hold

    async def _take(self) -> bool:
        """Acquire or renew the lease, if it is held by this operator, free or expired."""
        lease = await self._leases.get(LEASE, self._namespace, self._name)
        try:
            if lease is None:
                await self._leases.create(self._manifest({}, {}), self._namespace)
            elif self._may_take(lease["spec"]):
                await self._leases.replace(self._manifest(lease["metadata"], lease["spec"]), self._namespace)
            else:
                return False
        except (AlreadyExists, Conflict):
            return False  # another operator was faster
        return True

    def _may_take(self, spec: Json) -> bool:
        holder = spec.get("holderIdentity") or ""
        if holder in ("", self.holder):
            return True
        seen = holder, spec.get("renewTime") or ""
        if seen != self._seen:
            self._seen, self._seen_at = seen, self._clock()
        duration = max(self._timing.duration, float(spec.get("leaseDurationSeconds") or 0))
        return self._clock() - self._seen_at > duration

    def _manifest(self, metadata: Json, spec: Json) -> Json:
        now = datetime.now(UTC).isoformat(timespec="microseconds").replace("+00:00", "Z")
        is_ours = spec.get("holderIdentity") == self.holder
        return {
            "apiVersion": LEASE.api_version,
            "kind": LEASE.kind,
            "metadata": {"name": self._name, "namespace": self._namespace, **metadata},
            "spec": {
                "holderIdentity": self.holder,
                "leaseDurationSeconds": max(1, round(self._timing.duration)),
                "acquireTime": spec.get("acquireTime", now) if is_ours else now,
                "renewTime": now,
                "leaseTransitions": int(spec.get("leaseTransitions") or 0) + (0 if is_ours or not spec else 1),
            },
        }

    async def _release(self) -> None:
        """Release the lease. ``valid()`` is already false when the request is sent."""
        held, self._held_until = self.valid(), float("-inf")
        self._changed.set()
        if not held:
            return
        try:
            async with asyncio.timeout(self._timing.retry * 0.9):
                lease = await self._leases.get(LEASE, self._namespace, self._name)
                if lease is None or lease["spec"].get("holderIdentity") != self.holder:
                    return
                lease["spec"] = {**lease["spec"], "holderIdentity": "", "leaseDurationSeconds": 1}
                await self._leases.replace(lease, self._namespace)
        except (TimeoutError, ClusterError) as error:
            _logger.warning("cannot release the lease, it will expire: %s", error or "no answer")
