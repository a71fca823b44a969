"""Clocks, randomness, tasks, threads and forked processes for the deterministic packages.

raft, storage, groups and streams get these from a ``Runtime`` instead of the standard library; a lint rule enforces it.
They may use asyncio's ``sleep`` and ``timeout``, which follow the clock of the event loop.

``raftgroup.asyncio_runtime`` is the real implementation. The simulator's implementation uses a virtual clock and a
seed, so that the same seed repeats the same run.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from random import Random
from typing import Any, Protocol, TypeVar

T = TypeVar("T")


class Timer(Protocol):
    """A scheduled call. Cancelling it after it ran, or twice, has no effect."""

    def cancel(self) -> None: ...


class Worker(Protocol):
    """A thread for blocking jobs. They run one at a time, in the order of submission."""

    def submit(self, job: Callable[[], T], done: Callable[[T | None, BaseException | None], None]) -> None:
        """Run ``job`` on the thread, then call ``done(result, error)`` on the event loop. One of the two is None."""
        ...

    def close(self) -> None:
        """End the thread after the submitted jobs."""
        ...


class Runtime(Protocol):
    """Clock, timers, randomness and tasks of one node. All callbacks run on its event loop."""

    random: Random

    def monotonic(self) -> float:
        """Return seconds since an arbitrary start. Never decreases."""
        ...

    def wall_ms(self) -> int:
        """Return milliseconds since 1970 by this machine's clock, which can jump."""
        ...

    def give_way(self) -> None:
        """Let other threads and processes use this processor first. Returns at once if there are none."""
        ...

    def call_soon(self, callback: Callable[..., object], *args: Any) -> None:
        """Call ``callback(*args)`` in the next iteration of the loop. An exception that it raises ends the node."""
        ...

    def call_later(self, delay: float, callback: Callable[..., object], *args: Any) -> Timer:
        """Call ``callback(*args)`` once, after ``delay`` seconds. An exception that it raises ends the node."""
        ...

    def spawn(self, coroutine: Coroutine[Any, Any, Any], name: str) -> asyncio.Task[Any]:
        """Run a coroutine as a task. An exception that it doesn't catch ends the node."""
        ...

    def worker(self, name: str) -> Worker:
        """Start a thread for blocking jobs. The simulator uses a queue with virtual durations."""
        ...

    def fork(self, job: Callable[[], None], done: Callable[[BaseException | None], None]) -> None:
        """Run ``job`` on a copy of the present memory, then call ``done(error)`` on the loop.

        The real implementation forks a child process. Changes to memory are lost, changes to files are kept.
        """
        ...


async def run_on(worker: Worker, job: Callable[[], T]) -> T:
    """Run a blocking job on a worker. Return its result or raise its exception."""
    future: asyncio.Future[T] = asyncio.get_running_loop().create_future()

    def done(result: T | None, error: BaseException | None) -> None:
        if future.done():
            return
        if error is not None:
            future.set_exception(error)
        else:
            future.set_result(result)  # type: ignore[arg-type]  # without an error, the result is a T

    worker.submit(job, done)
    return await future


async def run_forked(runtime: Runtime, job: Callable[[], None]) -> None:
    """Run ``job`` on a copy of the present memory, see ``Runtime.fork``. Raise the error if it fails."""
    future: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    def done(error: BaseException | None) -> None:
        if future.done():
            return
        if error is not None:
            future.set_exception(error)
        else:
            future.set_result(None)

    runtime.fork(job, done)
    await future


class Conditions:
    """Lets coroutines wait until a predicate is true. Call ``check`` whenever one may have changed."""

    def __init__(self) -> None:
        self._waiting: list[tuple[Callable[[], bool], asyncio.Future[None]]] = []

    async def until(self, predicate: Callable[[], bool], timeout: float | None, what: str) -> None:
        """Wait until ``predicate()`` is true. Raises TimeoutError, which names ``what``, after ``timeout`` seconds."""
        if predicate():
            return
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        waiter = (predicate, future)
        self._waiting.append(waiter)
        try:
            async with asyncio.timeout(timeout):
                await future
        except TimeoutError:
            raise TimeoutError(f"waited {timeout} s for {what}") from None
        finally:
            if waiter in self._waiting:
                self._waiting.remove(waiter)

    def check(self) -> None:
        if self._waiting:
            still = []
            for predicate, future in self._waiting:
                if future.done():
                    continue
                if predicate():
                    future.set_result(None)
                else:
                    still.append((predicate, future))
            self._waiting = still

    def fail(self, error: Exception) -> None:
        """Raise ``error`` in all waiting coroutines."""
        waiting, self._waiting = self._waiting, []
        for _, future in waiting:
            if not future.done():
                future.set_exception(error)
