"""The tasks that keep the connections of a client open, or finish the requests of cancelled calls."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

from raftgroup.runtime import Runtime, Timer

# An event loop that is shutting down ends within this time, so no task is started that would never finish.
SHUTDOWN_SECONDS = 0.05


class BackgroundTask:
    """Runs ``job`` as a task, and starts it again if the program has cancelled or interrupted it.

    A program that ends often cancels all tasks, as ``asyncio.run`` does after ``sys.exit``. It then still needs its
    connections to cancel its orders. ``on_error`` receives an exception of ``job``, which is not started again.
    """

    def __init__(
        self,
        runtime: Runtime,
        job: Callable[[], Coroutine[Any, Any, None]],
        name: str,
        on_error: Callable[[Exception], None] = lambda _: None,
    ) -> None:
        self._runtime = runtime
        self._job = job
        self._name = name
        self._on_error = on_error
        self._is_stopped = False
        self._restart: Timer | None = None
        self._start()

    def stop(self) -> None:
        self._is_stopped = True
        self._task.cancel()
        if self._restart is not None:
            self._restart.cancel()

    def _start(self) -> None:
        self._task = self._runtime.spawn(self._job(), self._name)
        self._task.add_done_callback(self._on_end)

    def _on_end(self, task: asyncio.Task[None]) -> None:
        error = asyncio.CancelledError() if task.cancelled() else task.exception()
        if isinstance(error, Exception):
            self._on_error(error)
        elif error is not None and not self._is_stopped:
            self._restart = self._runtime.call_later(SHUTDOWN_SECONDS, self._start)
