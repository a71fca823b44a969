"""Leases, for the queue and the lock.

A lease has a deadline in ``context.elapsed_ms``, so an outage of the whole group doesn't end it. A machine has no
timers. It ends the overdue leases before each command, and a waiting caller sends its command again at the deadline.
"""

import asyncio
import math
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from raftgroup import ApplyContext, Group

MAX_LEASE_SECONDS = 365 * 86_400


@dataclass(frozen=True)
class Busy:
    """Nothing is available at ``now_ms``. The next lease ends at ``until_ms``, if there is one."""

    now_ms: int
    until_ms: int | None


@dataclass(frozen=True)
class AvailableAt:
    """Asks for the ``until_ms`` that a command would get. The answer is 0 if the command would succeed."""

    name: str = ""


def milliseconds(lease: float) -> int:
    """Convert the duration of a lease. Raises ValueError."""
    if not 0 < lease <= MAX_LEASE_SECONDS:
        raise ValueError(f"a lease must be more than 0 and at most {MAX_LEASE_SECONDS} seconds, not {lease!r}")
    return math.ceil(lease * 1000)


def next_number(last: int, context: ApplyContext) -> int:
    """Return the next fencing token or job id. It is greater than ``last``, and at least the time in microseconds.

    A recovery or a restore can lose the latest commands. A plain counter would then assign their numbers again.
    """
    return max(last + 1, context.now_ms * 1000)


async def execute_when_available(
    group: Group[Any, Any], command: Any, query: AvailableAt, timeout: float | None, what: str
) -> tuple[Any, float]:
    """Execute a command until its result is not Busy. Return the result, and the loop's time before the last attempt.

    The timeout never interrupts an attempt, so the caller has no lease after a TimeoutError.
    """
    clock = asyncio.get_running_loop().time
    deadline = math.inf if timeout is None else clock() + timeout
    while True:
        sent_at = clock()
        result = await group.execute(command)
        if not isinstance(result, Busy):
            return result, sent_at
        if clock() >= deadline:
            raise TimeoutError(f"waited {timeout} s for {what}")
        await _wait(group, query, result, deadline - clock())


async def _wait(group: Group[Any, Any], query: AvailableAt, busy: Busy, most_seconds: float) -> None:
    """Wait until the next lease ends, or until something will be available earlier than ``busy`` says."""
    until_ms = math.inf if busy.until_ms is None else busy.until_ms
    seconds = min((until_ms - busy.now_ms) / 1000, most_seconds)
    with suppress(TimeoutError):
        when = group.when(None if seconds == math.inf else seconds)
        await when.query(query, lambda at_ms: at_ms is not None and at_ms < until_ms)
