"""Replicated locks with leases and fencing tokens."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from typing import Any

from sortedcontainers import SortedList

from raftgroup import ApplyContext, Group, GroupError, Network, OutcomeUnknown, StateMachine, Unavailable
from raftgroup.collections.leases import AvailableAt, Busy, execute_when_available, milliseconds, next_number

RENEWALS_PER_LEASE = 3


@dataclass(frozen=True)
class Lease:
    """The right to use a resource. ``token`` is greater than that of every earlier lease of the same ``Lock``."""

    resource: str
    token: int


class LeaseLost(GroupError):
    """``Lock.hold`` could not renew its lease in time, so another process may have the resource now."""


@dataclass(frozen=True)
class Acquire:
    resource: str
    lease_ms: int


@dataclass(frozen=True)
class Renew:
    resource: str
    token: int
    lease_ms: int  # 0 releases the resource


@dataclass
class Holders:
    last_token: int = 0
    by_resource: dict[str, tuple[int, int]] = field(default_factory=dict)  # (token, deadline)
    deadlines: SortedList[tuple[int, str]] = field(default_factory=SortedList)  # (deadline, resource)


class LockMachine(StateMachine):
    state: Holders

    def __init__(self, name: str) -> None:
        self.signature = f"lock {name}"
        self.state = Holders()

    def apply(self, command: Acquire | Renew, context: ApplyContext) -> Lease | Busy | bool:
        state, resource, now_ms = self.state, command.resource, context.elapsed_ms
        while state.deadlines and state.deadlines[0][0] <= now_ms:
            del state.by_resource[state.deadlines.pop(0)[1]]
        token, deadline_ms = state.by_resource.get(resource, (0, 0))
        if isinstance(command, Acquire):
            if token:
                return Busy(now_ms, deadline_ms)
            state.last_token = next_number(state.last_token, context)
            self._lease(resource, state.last_token, now_ms + command.lease_ms)
            return Lease(resource, state.last_token)
        if not token or token != command.token:
            return False
        state.deadlines.remove((deadline_ms, resource))
        del state.by_resource[resource]
        if command.lease_ms:
            self._lease(resource, token, now_ms + command.lease_ms)
        return True

    def _lease(self, resource: str, token: int, deadline_ms: int) -> None:
        self.state.by_resource[resource] = token, deadline_ms
        self.state.deadlines.add((deadline_ms, resource))

    def query(self, query: AvailableAt) -> int:
        return self.state.by_resource.get(query.name, (0, 0))[1]


class Lock:
    """Gives each named resource to one holder at a time. It is not reentrant, and waiting callers have no order.

    Leases are in seconds. The methods raise the errors of ``Group.execute``.
    """

    group: Group[Any, Any]

    def __init__(self, group: Group[Any, Any]) -> None:
        self.group = group

    @staticmethod
    async def join(network: Network, name: str, *, key: bytes | str, **options: Any) -> "Lock":
        """Join the lock with this name. ``key`` and ``options`` are the arguments of ``Network.join``."""
        return Lock(await network.join(LockMachine(name), key=key, **options))

    async def acquire(self, resource: str, lease: float = 10.0, *, timeout: float | None = None) -> Lease:
        """Wait until a resource is free, and take it for ``lease`` seconds. Raises TimeoutError after ``timeout``."""
        return (await self._acquire(resource, lease, timeout))[0]

    async def _acquire(self, resource: str, lease: float, timeout: float | None) -> tuple[Lease, float]:
        command = Acquire(resource, milliseconds(lease))
        return await execute_when_available(self.group, command, AvailableAt(resource), timeout, repr(resource))

    async def renew(self, held: Lease, lease: float = 10.0) -> bool:
        """Let a lease end ``lease`` seconds from now. Return False if it has ended already."""
        return bool(await self.group.execute(Renew(held.resource, held.token, milliseconds(lease))))

    async def release(self, held: Lease) -> bool:
        """Free the resource. Return False, and change nothing, if the lease has ended already."""
        return bool(await self.group.execute(Renew(held.resource, held.token, 0)))

    @asynccontextmanager
    async def hold(self, resource: str, lease: float = 10.0, *, timeout: float | None = None) -> AsyncIterator[Lease]:
        """Acquire a resource for an ``async with`` block, renew its lease meanwhile, and release it at the end.

        If the lease can't be renewed before it ends, the block is cancelled, and LeaseLost is raised.
        """
        clock = asyncio.get_running_loop().time
        held, sent_at = await self._acquire(resource, lease, timeout)
        lost = f"the lease of {resource!r} was not renewed within {lease} s"
        if clock() > sent_at + lease / 2:  # the answer was slow, for example during an election
            sent_at = clock()
            if not await self.renew(held, lease):
                raise LeaseLost(lost)
        try:
            async with asyncio.timeout_at(sent_at + lease) as validity:
                renewing = asyncio.create_task(self._keep(held, lease, validity))
                try:
                    yield held
                finally:
                    renewing.cancel()
                if clock() >= (validity.when() or 0):  # the block has kept the event loop from running the timer
                    raise LeaseLost(lost)
        except TimeoutError:
            if not validity.expired():
                raise
            cause = renewing.exception() if renewing.done() and not renewing.cancelled() else None
            raise LeaseLost(lost) from cause
        finally:
            if not validity.expired():
                with suppress(Unavailable, OutcomeUnknown):  # the lease will expire
                    await self.group.execute(Renew(resource, held.token, 0), timeout=lease)

    async def _keep(self, held: Lease, lease: float, validity: asyncio.Timeout) -> None:
        """Renew a lease, and postpone ``validity``. It counts from before each request, so it ends before the lease."""
        clock = asyncio.get_running_loop().time
        while True:
            await asyncio.sleep(lease / RENEWALS_PER_LEASE)
            sent_at = clock()
            with suppress(Unavailable, OutcomeUnknown):  # ``validity`` limits the retries
                is_renewed = await self.renew(held, lease)
                if not validity.expired():
                    validity.reschedule(sent_at + lease if is_renewed else clock())
