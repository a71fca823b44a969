"""Only one of several operators is active, even if the API server fails.

The tests use HTTP and the real client. ``Watch`` checks both candidates in every turn of the event loop.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

import pytest

from orderbook_operator.controller.cluster import LEASE
from orderbook_operator.controller.lease import Lease, Timing
from support.operator import api_server
from support.operator.api_server import ApiServer, Faults
from support.waiting import until

BRISK = Timing(duration=1.5, hold=0.8, retry=0.1)
PATIENT = Timing(duration=3600.0, hold=0.8, retry=0.1)
PATH = "/apis/coordination.k8s.io/v1/namespaces/operators/leases/orderbook-operator"


def loop_time() -> float:
    return asyncio.get_running_loop().time()


class Candidate:
    def __init__(self, lease: Lease) -> None:
        self.lease = lease
        self.task = asyncio.create_task(lease.run())

    async def die(self) -> None:
        """Stop without releasing the lease."""
        self.lease._held_until, held_until = float("-inf"), self.lease._held_until
        self.task.cancel()
        with suppress(asyncio.CancelledError):
            await self.task
        self.lease._held_until = held_until

    async def leave(self) -> None:
        self.task.cancel()
        with suppress(asyncio.CancelledError):
            await self.task


class Watch:
    """Counts the turns of the event loop in which both are active."""

    def __init__(self, *leases: Lease) -> None:
        self.overlaps = 0
        self.turns = 0
        self._leases = leases
        self._task = asyncio.create_task(self._look())

    async def _look(self) -> None:
        while True:
            self.turns += 1
            self.overlaps += sum(lease.valid() for lease in self._leases) > 1
            await asyncio.sleep(0.001)

    async def end(self) -> None:
        self._task.cancel()
        with suppress(asyncio.CancelledError):
            await self._task
        assert self.turns > 0
        assert self.overlaps == 0


@asynccontextmanager
async def two(timing: Timing) -> AsyncIterator[tuple[ApiServer, Candidate, Candidate]]:
    """Run two candidates. The first one holds the lease."""
    async with (
        api_server.running() as server,
        api_server.client(server, "first") as to_first,
        api_server.client(server, "second") as to_second,
    ):
        first = Candidate(Lease(to_first, "operators", "orderbook-operator", "first", timing, clock=loop_time))
        await first.lease.acquired()
        second = Candidate(Lease(to_second, "operators", "orderbook-operator", "second", timing, clock=loop_time))
        watch = Watch(first.lease, second.lease)
        try:
            yield server, first, second
        finally:
            for faults in server.faults.values():
                faults.stalled.set()
            server.faults.clear()
            await first.leave()
            await second.leave()
            await watch.end()


async def test_a_free_lease_is_acquired_and_renewed() -> None:
    async with two(BRISK) as (server, first, second):
        renewed = server.objects[PATH]["spec"]["renewTime"]
        await until(lambda: server.objects[PATH]["spec"]["renewTime"] != renewed)
        assert first.lease.valid()
        assert not second.lease.valid()
        assert server.objects[PATH]["spec"]["holderIdentity"] == "first"


async def test_a_stopped_operator_releases_the_lease() -> None:
    async with two(PATIENT) as (server, first, second):
        await first.leave()
        assert not first.lease.valid()
        await second.lease.acquired()
        assert server.objects[PATH]["spec"]["leaseTransitions"] == 1


async def test_an_expired_lease_is_acquired() -> None:
    async with two(BRISK) as (server, first, second):
        await first.die()
        await second.lease.acquired()
        assert not first.lease.valid()
        assert server.objects[PATH]["spec"]["holderIdentity"] == "second"


@pytest.mark.parametrize(
    "faults",
    [Faults(is_stalled=True), Faults(refused=500), Faults(refused=429), Faults(refused=403)],
    ids=["stalled", "failing", "throttled", "forbidden"],
)
async def test_an_operator_that_cannot_renew_the_lease_stops_before_it_expires(faults: Faults) -> None:
    faults.stalled = asyncio.Event()
    async with two(BRISK) as (server, first, second):
        server.fail("first", faults)
        await first.lease.lost()
        await second.lease.acquired()
        faults.stalled.set()
        server.faults.clear()
        tried = first.lease.tried_at
        await until(lambda: first.lease.tried_at > tried)
        assert not first.lease.valid()
        assert second.lease.valid()


async def test_a_late_renewal_does_not_change_the_lease_of_another_operator() -> None:
    async with two(BRISK) as (server, first, second):
        late = Faults(is_late=True)
        server.fail("first", late)
        await second.lease.acquired()
        server.faults.clear()
        late.stalled.set()
        tried = first.lease.tried_at
        await until(lambda: first.lease.tried_at > tried)
        assert server.objects[PATH]["spec"]["holderIdentity"] == "second"
        assert not first.lease.valid()


async def test_no_operator_acts_without_the_api_server() -> None:
    async with two(BRISK) as (server, first, second):
        server.fail("", Faults(refused=503))
        await first.lease.lost()
        tried = second.lease.tried_at
        await until(lambda: second.lease.tried_at > tried)
        assert not first.lease.valid()
        assert not second.lease.valid()
        server.faults.clear()
        await until(lambda: first.lease.valid() or second.lease.valid())


async def test_a_wrong_clock_of_the_holder_has_no_effect() -> None:
    """The clock of the holder is a year behind."""
    async with api_server.running() as server, api_server.client(server, "second") as cluster:
        lease = Lease(cluster, "operators", "orderbook-operator", "second", BRISK, clock=loop_time)
        spec = {"holderIdentity": "first", "leaseDurationSeconds": 1, "renewTime": "2001-01-01T00:00:00.000000Z"}
        manifest = {"apiVersion": LEASE.api_version, "kind": LEASE.kind, "spec": spec}
        server.put({**manifest, "metadata": {"name": "orderbook-operator", "namespace": "operators"}}, "leases")
        candidate = Candidate(lease)
        tried = lease.tried_at
        await until(lambda: lease.tried_at > tried)
        assert not lease.valid()  # it has just seen the holder for the first time
        await lease.acquired()
        await candidate.leave()


def test_invalid_times_are_rejected() -> None:
    with pytest.raises(ValueError, match="0 < retry < hold < duration, not 2, 15, 10 s"):
        Timing(duration=10.0, hold=15.0, retry=2.0)
