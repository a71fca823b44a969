"""Shares the readers of the database between clients.

A client has one query running at a time, and then pauses for as long as it took. So one client, such as all users of a
gateway without a key, gets half of one thread. The other threads stay free, and the writer gets the interpreter. If
more clients wait than there are threads, the one that has used the least time is next.
"""

from __future__ import annotations

import asyncio
from functools import partial

from orderbook.addons.history import reader
from orderbook.addons.history.database import READERS, Database
from orderbook.protocol.history_queries import Request
from raftgroup.lowlevel.member import FairQueue, Flow
from raftgroup.runtime import Runtime

_Waiting = tuple[Request, asyncio.Future[reader.Document]]


class QueryScheduler:
    def __init__(self, runtime: Runtime, database: Database) -> None:
        self._runtime = runtime
        self._database = database
        self._queue: FairQueue[_Waiting] = FairQueue()
        self._running: set[asyncio.Task[reader.Document]] = set()

    def answer(self, request: Request) -> asyncio.Future[reader.Document]:
        """Return the future result of ``reader.answer``. Cancelling it removes a query that has not started."""
        future: asyncio.Future[reader.Document] = asyncio.get_running_loop().create_future()
        self._queue.put(request.client, (request, future))
        self._start_next()
        return future

    def _start_next(self) -> None:
        while len(self._running) < READERS and self._queue.has_flow_below(1):
            flow, (request, future) = self._queue.take(ahead=1)
            self._queue.charge(flow, 0.0 if future.done() else flow.cost_estimate)
            if not future.done():
                flow.ahead = 1
                task = asyncio.create_task(self._database.read(reader.answer, request))
                self._running.add(task)
                task.add_done_callback(partial(self._finish, flow, future, self._runtime.monotonic()))

    def _finish(
        self,
        flow: Flow[_Waiting],
        future: asyncio.Future[reader.Document],
        began: float,
        task: asyncio.Task[reader.Document],
    ) -> None:
        self._running.remove(task)
        if task.cancelled():  # the database was closed
            return
        error = task.exception()
        if not future.done():
            if error is None:
                future.set_result(task.result())
            else:
                future.set_exception(error)
        seconds = self._runtime.monotonic() - began
        flow.used += seconds - flow.cost_estimate
        flow.cost_estimate = seconds
        self._runtime.call_later(seconds, partial(self._end_pause, flow))
        self._start_next()

    def _end_pause(self, flow: Flow[_Waiting]) -> None:
        flow.ahead = 0
        self._start_next()
