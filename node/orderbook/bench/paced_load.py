"""Send orders at a constant rate, whether or not they are answered, and read the log to check the answers."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from time import perf_counter

from orderbook.bench.order_flow import OrderFlow
from orderbook.bench.order_ledger import OrderLedger
from orderbook.book.messages.codec import pack
from orderbook.client.async_client import AsyncClient
from orderbook.client.transport.feed import Feed
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import LoggedEvent
from orderbook.protocol.order_frames import BatchAnswer
from raftgroup.lowlevel.client import GroupError

MAX_UNANSWERED = 200  # batches; sending pauses beyond that
TIMEOUT_SECONDS = 120.0


class PacedTrader:
    """Sends batches. ``on_answer`` receives each answer and the time at which its batch was sent."""

    def __init__(
        self, client: AsyncClient, flow: OrderFlow, batch: int, on_answer: Callable[[BatchAnswer, float], None]
    ) -> None:
        self.commands = 0
        self.errors: list[GroupError] = []
        self._session = client.open_session()
        self._flow = flow
        self._batch = batch
        self._on_answer = on_answer

    async def run(self, interval: float, ended: asyncio.Event) -> None:
        """Send a batch every ``interval`` seconds until ``ended`` is set, and then wait for all answers."""
        due = perf_counter()
        while not ended.is_set():
            if self._session.unanswered < MAX_UNANSWERED:
                self._send()
            due = max(due + interval, perf_counter() - 1.0)
            await asyncio.sleep(max(0.0, due - perf_counter()))
        while self._session.unanswered:  # noqa: ASYNC110 - a session has no event for it
            await asyncio.sleep(0.01)

    def close(self) -> None:
        """End the session in the group."""
        self._session.close()

    def _send(self) -> None:
        sent = perf_counter()
        self.commands += self._batch

        def done(answer: BatchAnswer | None, error: GroupError | None) -> None:
            if answer is None:
                self.errors.extend([error] if error is not None else [])
                return
            self._flow.follow(answer.events)  # none is hidden from an admin
            self._on_answer(answer, sent)

        self._session.submit(self._batch, pack(self._flow.batch(self._batch)), done)


class EventReader:
    """Reads all events of the log into ``ledger``, from any available node."""

    def __init__(self, client: AsyncClient, ledger: OrderLedger) -> None:
        self._ledger = ledger
        self._feed: Feed[LoggedEvent] = client.open_feed(FeedKind.EVENTS, timeout=TIMEOUT_SECONDS)
        self._task = asyncio.create_task(self._read())

    async def ready(self) -> None:
        await self._feed.when(TIMEOUT_SECONDS).subscribed()

    async def reached(self, index: int) -> None:
        """Wait until the ledger contains all events up to ``index``. Raises FeedBroken."""
        while True:
            if self._task.done():
                self._task.result()
            token = self._feed.token
            if token is not None and token.next > (index, 0):
                self._ledger.read_up_to(token.next[0] - 1)
                return
            await asyncio.sleep(0.01)

    async def close(self) -> None:
        self._task.cancel()
        await self._feed.close()

    async def _read(self) -> None:
        async for event in self._feed:
            self._ledger.add_event(event.sequence[0], event.fields)
