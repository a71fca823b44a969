"""An asyncio event loop for one process, on the virtual clock.

It supports only tasks, futures and timers. Methods for sockets, threads and signals raise NotImplementedError.
"""

from __future__ import annotations

import asyncio
from asyncio import AbstractEventLoop
from collections.abc import Callable, Coroutine
from contextvars import Context
from typing import Any, Protocol

from support.simulation.scheduler import Event, Host, Scheduler


class Clock(Protocol):
    """A machine's clock, which runs at ``rate`` of true time."""

    rate: float

    def monotonic(self, now: float) -> float: ...


class VirtualLoop(AbstractEventLoop):
    def __init__(
        self, scheduler: Scheduler, host: Host, clock: Clock, unhandled: Callable[[BaseException], object]
    ) -> None:
        self._scheduler = scheduler
        self._host = host
        self._clock = clock
        self._unhandled = unhandled

    def run_event(self, event: Event) -> None:
        """Run an event with this loop as the running loop."""
        outside = asyncio._get_running_loop()
        asyncio._set_running_loop(self)
        try:
            if event.context is not None:
                event.context.run(event.call, *event.args)
            else:
                event.call(*event.args)
        finally:
            asyncio._set_running_loop(outside)

    def time(self) -> float:
        return self._clock.monotonic(self._scheduler.now)

    def call_soon(self, callback: Callable[..., object], *args: Any, context: Context | None = None) -> Event:
        return self.call_later(0.0, callback, *args, context=context)

    def call_at(
        self, when: float, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> Event:
        return self.call_later(when - self.time(), callback, *args, context=context)

    def call_later(
        self, delay: float, callback: Callable[..., object], *args: Any, context: Context | None = None
    ) -> Event:
        event = self._scheduler.at(self._scheduler.now + delay / self._clock.rate, self._host, callback, *args)
        event.context = context
        return event

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self)

    def create_task(
        self, coroutine: Coroutine[Any, Any, Any], *, name: str | None = None, context: Context | None = None
    ) -> asyncio.Task[Any]:
        return asyncio.Task(coroutine, loop=self, name=name, context=context)

    def is_running(self) -> bool:
        return asyncio._get_running_loop() is self

    def is_closed(self) -> bool:
        return not self._host.alive

    def get_debug(self) -> bool:
        return False

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        """Report an exception that was never retrieved from its future, unless the process has ended."""
        error = context.get("exception")
        if self._host.alive and error is not None:
            self._unhandled(error)
