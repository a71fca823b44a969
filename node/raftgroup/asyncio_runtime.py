"""The real ``Runtime``: the machine's clocks, an asyncio or uvloop event loop, threads and forked children.

An exception that a spawned coroutine or a callback doesn't catch is passed to ``on_failure``; the node then logs it and
ends. Timers have the resolution of the event loop. With uvloop that is one millisecond.
"""

from __future__ import annotations

import asyncio
import ctypes
import gc
import os
import signal
import stat
import time
import traceback
import warnings
from collections.abc import Callable, Coroutine
from contextlib import suppress
from queue import SimpleQueue
from random import Random
from threading import Thread
from typing import Any, NoReturn, TypeVar

from raftgroup.runtime import Timer, Worker

T = TypeVar("T")
OnFailure = Callable[[BaseException], object]
Deliver = Callable[..., None]
_PR_SET_PDEATHSIG = 1
# Looked up here, so that a forked child loads nothing.
_prctl = getattr(ctypes.CDLL(None), "prctl", None) if os.name == "posix" else None
FORKED_NICENESS = 10  # event loops have priority over a child that writes a snapshot


class ForkedJobFailed(RuntimeError):
    """A forked job raised an exception or was killed. The message is the child's traceback or names the signal."""


class AsyncioRuntime:
    """The runtime of one node. Create and use it on the thread of the running event loop."""

    monotonic = staticmethod(time.monotonic)
    give_way = staticmethod(getattr(os, "sched_yield", lambda: None))

    def __init__(self, on_failure: OnFailure) -> None:
        self.random = Random()  # seeded by the operating system
        self._loop = asyncio.get_running_loop()
        self._on_failure = on_failure
        self._tasks: dict[asyncio.Task[Any], None] = {}  # the event loop keeps only weak references

    def wall_ms(self) -> int:
        return time.time_ns() // 1_000_000

    def call_soon(self, callback: Callable[..., object], *args: Any) -> None:
        self._loop.call_soon(self._guarded, callback, args)

    def call_later(self, delay: float, callback: Callable[..., object], *args: Any) -> Timer:
        return self._loop.call_later(delay, self._guarded, callback, args)

    def spawn(self, coroutine: Coroutine[Any, Any, Any], name: str) -> asyncio.Task[Any]:
        task = self._loop.create_task(coroutine, name=name)
        self._tasks[task] = None
        task.add_done_callback(self._ended)
        return task

    def worker(self, name: str) -> Worker:
        return ThreadWorker(name, self._deliver)

    def fork(self, job: Callable[[], None], done: Callable[[BaseException | None], None]) -> None:
        """Run ``job`` in a forked child; see ``Runtime.fork``.

        The child has only this thread, so ``job`` must not take a lock that another thread may hold. In particular it
        must not log. On macOS it must not use a system framework either, such as that for proxies or name resolution.
        The child closes all sockets and runs no exit handlers. On Linux it ends with this process; elsewhere it
        completes its job, and keeps the data directory locked until then.
        """
        reading, writing = os.pipe()
        parent = os.getpid()
        try:
            with warnings.catch_warnings():
                # Python 3.12 and newer warn about locks that other threads hold, see above.
                warnings.simplefilter("ignore", DeprecationWarning)
                child = os.fork()
        except OSError as error:
            os.close(reading)
            os.close(writing)
            self.call_soon(done, error)
            return
        if child == 0:
            _run_in_child(job, writing, parent)
        os.close(writing)
        Thread(target=self._wait_for, args=(child, reading, done), name="fork", daemon=True).start()

    def _wait_for(self, child: int, reading: int, done: Callable[[BaseException | None], None]) -> None:
        with open(reading, "rb") as pipe:
            report = pipe.read()
        code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        error: BaseException | None = None
        if code < 0:
            error = ForkedJobFailed(f"killed by {signal.Signals(-code).name}")
        elif code != 0 or report:
            error = ForkedJobFailed(report.decode(errors="replace") or f"ended with exit code {code}")
        self._deliver(done, error)

    def _deliver(self, callback: Callable[..., object], *args: Any) -> None:
        """Call ``callback`` on the event loop, from another thread. Does nothing if the loop is closed.

        The loop wakes up at once and then waits for the interpreter's lock, so the calling thread should do no further
        work after this call.
        """
        try:
            self._loop.call_soon_threadsafe(self._guarded, callback, args)
        except RuntimeError:
            return

    def _guarded(self, callback: Callable[..., object], args: tuple[Any, ...]) -> None:
        try:
            callback(*args)
        except Exception as error:  # noqa: BLE001 - every error must reach on_failure
            self._on_failure(error)

    def _ended(self, task: asyncio.Task[Any]) -> None:
        del self._tasks[task]
        if not task.cancelled() and (error := task.exception()) is not None:
            self._on_failure(error)


class ThreadWorker:
    """A daemon thread and its queue. An empty job takes about 50 µs from ``submit`` to ``done``."""

    def __init__(self, name: str, deliver: Deliver) -> None:
        self._deliver = deliver
        self._jobs: SimpleQueue[tuple[Callable[[], Any], Callable[[Any, BaseException | None], None]] | None]
        self._jobs = SimpleQueue()
        self._closed = False
        Thread(target=self._run, name=name, daemon=True).start()

    def submit(self, job: Callable[[], T], done: Callable[[T | None, BaseException | None], None]) -> None:
        if self._closed:
            raise RuntimeError("the worker is closed")
        self._jobs.put((job, done))

    def close(self) -> None:
        if not self._closed:
            self._closed = True
            self._jobs.put(None)

    def _run(self) -> None:
        with suppress(AttributeError, OSError):  # Linux with glibc
            if os.sched_getscheduler(0) == os.SCHED_BATCH:
                os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))  # it mostly waits for the disk
        while (entry := self._jobs.get()) is not None:
            job, done = entry
            try:
                result = job()
            except BaseException as error:  # noqa: BLE001 - passed to the job's callback
                self._deliver(done, None, error)
            else:
                self._deliver(done, result, None)
            del entry, job, done  # release the job's memory while the thread waits


def end_with_parent(parent: int, number: signal.Signals) -> None:
    """In a forked child, exit if ``parent`` has ended. On Linux, also get this signal when it ends later."""
    if _prctl is not None:
        _prctl(_PR_SET_PDEATHSIG, number)
    if os.getppid() != parent:
        os._exit(1)


def _run_in_child(job: Callable[[], None], writing: int, parent: int) -> NoReturn:
    code = 1
    try:
        end_with_parent(parent, signal.SIGKILL)
        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # the parent process handles Ctrl-C
        signal.signal(signal.SIGTERM, signal.SIG_DFL)
        gc.disable()  # a collection would write to every page, and so copy it
        os.nice(FORKED_NICENESS)
        _close_sockets()
        job()
        code = 0
    except BaseException:  # noqa: BLE001 - reported to the parent
        with suppress(OSError):
            os.write(writing, traceback.format_exc().encode(errors="replace")[-32_768:])
    finally:
        os._exit(code)


def _close_sockets() -> None:
    """Close inherited sockets, or a connection that the parent closes would stay open until the child ends."""
    for entry in os.listdir("/dev/fd"):
        with suppress(OSError):
            if stat.S_ISSOCK(os.fstat(int(entry)).st_mode):
                os.close(int(entry))
