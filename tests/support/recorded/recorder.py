"""Runs clients against a group and prints their history.

    recorder.py FIRST_ID PAIR...

This file imports nothing from the tests, so that a pod with the group's image can run it with ``python3 -c``. It reads
the nodes, the CA and the token from the same environment variables as ``orderbook``.

All clients trade all pairs at a few prices. Half of them use HTTP with a new connection for each call, so that a
Service spreads the calls over the nodes. The others send batches in sessions. Each client has a separate range of order
ids and changes only its own orders. The clients slow down over time to keep the linearizability search short. Two
consumers read every event. All times come from the monotonic clock of this process.

Each line of standard output is a JSON object with one of these keys:

=========  =============================================================================================================
begin      the pairs, and the initial position of each consumer as (log index, ordinal)
operation  the client, times, request and outcome of one call (see ``Client.emit``)
event      consumer, log index, ordinal and the fields of the event
broken     consumer, and the reason for a gap in its feed
end        the log index of a final strong read, and the final position of each consumer
=========  =============================================================================================================

On SIGTERM, the recorder waits for pending calls and lets the consumers catch up. If that fails, it prints no ``end``.
"""

from __future__ import annotations

import asyncio
import json
import os
import secrets
import signal
import sys
from contextlib import AsyncExitStack
from pathlib import Path
from random import Random
from typing import Any

import aiohttp
from msgspec.structs import astuple

from orderbook.book import to_json
from orderbook.book.messages.codec import pack
from orderbook.client.credentials import ClientCredentials
from orderbook.client.errors import ApiRejected
from orderbook.client.transport.feed import Feed
from orderbook.client.transport.http import HttpConnection
from orderbook.client.transport.order_stream import OrderStream
from orderbook.client.transport.websockets import WebSocketFeedSource
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import FeedBroken, LoggedEvent
from orderbook.protocol.order_frames import BatchAnswer
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.sessions.client import SessionClient
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, Unavailable

CLIENTS = 6
CONSUMERS = 2
IDS = 1_000_000  # order ids per client
PAUSE_SECONDS = 0.1  # initial mean pause between two calls of a client
SLOWDOWN_CALLS = 150  # the mean pause grows by PAUSE_SECONDS over this many calls
PRICES = range(99, 104)
DEPTH = 1000
RECENT_ORDERS = 6  # a client cancels and amends only this many of its latest orders
ATTEMPT_SECONDS = 1.5
CONNECT_SECONDS = 2.0
TIMEOUT_SECONDS = 60.0
SHORT_TIMEOUTS_SECONDS = (0.005, 0.02, 0.1, 0.3)  # every third client uses these to cause unknown outcomes
PATIENT_CALLS = 20  # calls with the normal timeout after an unknown outcome
MAX_UNKNOWN_OUTCOMES = 5  # after this many, a client stops using short timeouts
LAST_SECONDS = 120.0

PLACE, CANCEL, AMEND = 1, 2, 3
SIDES = {1: "bid", 2: "ask"}
GTC, IOC, FOK = 1, 2, 3
TIMES_IN_FORCE = {GTC: "gtc", IOC: "ioc", FOK: "fok"}


class World:
    """The state that all clients and consumers share."""

    def __init__(self, stack: AsyncExitStack) -> None:
        self.runtime = AsyncioRuntime(_exit_on_failure)
        self.addresses = os.environ["ORDERBOOK_NODES"].split(",")
        token_file, ca = os.environ.get("ORDERBOOK_TOKEN_FILE"), os.environ.get("ORDERBOOK_CA")
        self.credentials = ClientCredentials(token_file=Path(token_file) if token_file else None, ca=_path(ca))
        self.ended = asyncio.Event()
        self.operations = 0
        self._stack = stack

    async def http(self, *, one_call: bool = False) -> aiohttp.ClientSession:
        """Open an HTTP session. With ``one_call``, each call uses a new connection."""
        connector = aiohttp.TCPConnector(force_close=one_call)
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_SECONDS)
        return await self._stack.enter_async_context(aiohttp.ClientSession(connector=connector, timeout=timeout))

    def api(
        self,
        http: aiohttp.ClientSession,
        first: int,
        attempt: float = ATTEMPT_SECONDS,
        timeout: float = TIMEOUT_SECONDS,
    ) -> HttpConnection:
        """Create an API client that starts with the address at position ``first``, modulo the number of addresses."""
        addresses = self.addresses_from(first)
        return HttpConnection(self.runtime, http, addresses, self.credentials, attempt_timeout=attempt, timeout=timeout)

    def addresses_from(self, first: int) -> list[str]:
        first %= len(self.addresses)
        return self.addresses[first:] + self.addresses[:first]

    def emit(self, **line: Any) -> None:
        print(json.dumps(line, separators=(",", ":")), flush=True)


def _path(text: str | None) -> Path | None:
    return Path(text) if text else None


def _exit_on_failure(error: BaseException) -> None:
    """Exit after a background task has failed, because the history would be incomplete."""
    print(f"recorder: {error!r}", file=sys.stderr, flush=True)
    os._exit(1)


class Consumer:
    """Prints every event of the feed."""

    def __init__(self, world: World, number: int, http: aiohttp.ClientSession) -> None:
        self.number = number
        self.feed: Feed[LoggedEvent] = Feed(
            world.runtime,
            WebSocketFeedSource(http, world.addresses_from(number), world.credentials),
            FeedKind.EVENTS,
            timeout=LAST_SECONDS,
        )
        self._world = world

    @property
    def place(self) -> tuple[int, int]:
        """The sequence of the next event."""
        assert self.feed.token is not None, "the feed is not subscribed"
        return self.feed.token.next

    async def read(self) -> None:
        while True:
            try:
                async for event in self.feed:
                    self._world.emit(event=[self.number, *event.sequence, event.fields])
            except FeedBroken as gap:
                self._world.emit(broken=[self.number, repr(gap)])
            else:
                return

    async def reached(self, index: int) -> None:
        while self.place <= (index, 0):  # noqa: ASYNC110 - the position has no notification
            await asyncio.sleep(0.02)


class Client:
    """Runs one operation at a time until the recording ends. Subclasses implement ``execute``."""

    def __init__(self, world: World, number: int, first_id: int, pairs: list[str], http: aiohttp.ClientSession) -> None:
        self._world = world
        self._name = f"c{number}"
        self._random = Random(f"{first_id}-{number}")
        self._next_id = first_id + number * IDS
        self._orders: dict[str, list[int]] = {pair: [] for pair in pairs}  # recent ids with known outcomes
        self._http = http
        self._number = number
        self._reading = world.api(http, number + 1)  # reads start at another address than writes, if there is one
        self._given_up = 0 if number % 3 == 0 else MAX_UNKNOWN_OUTCOMES
        self._patient_until = 0
        self._index = 0  # the highest log index seen
        self._done = 0

    async def run(self) -> None:
        while not self._world.ended.is_set():
            pair = self._random.choice(list(self._orders))
            kind = self._random.random()
            if kind < 0.25:
                await self._read(pair, "strong", None)
            elif kind < 0.35:
                await self._read(pair, "weak", self._index)
            else:
                await self._write(pair, self._draw(pair))
            self._done += 1
            pause = PAUSE_SECONDS * (1 + self._done / SLOWDOWN_CALLS)
            try:
                async with asyncio.timeout(2 * pause * self._random.random()):
                    await self._world.ended.wait()
            except TimeoutError:
                continue

    async def execute(self, rows: list[Any], timeout: float) -> tuple[int, list[Any]]:
        """Execute the commands, and return their log index and events.

        Raises Unavailable or OutcomeUnknown after ``timeout`` seconds.
        """
        raise NotImplementedError

    def _draw(self, pair: str) -> list[Any]:
        """Return a list with one random command in positional form."""
        random, orders = self._random, self._orders[pair]
        kind = random.random()
        if orders and kind < 0.2:
            return [(CANCEL, random.choice(orders), random.choice((None, 1)))]
        if orders and kind < 0.35:
            return [(AMEND, random.choice(orders), random.choice(PRICES), random.choice((None, 3, 6)))]
        self._next_id += 1
        self._orders[pair] = [*orders, self._next_id][-RECENT_ORDERS:]
        side, price, quantity = random.choice((1, 2)), random.choice(PRICES), random.randrange(1, 9)
        time_in_force = random.choice((GTC, GTC, GTC, GTC, IOC, FOK))
        post_only = time_in_force == GTC and random.random() < 0.1
        order = (self._next_id, pair, side, price, quantity, self._name, 1, time_in_force, None, post_only, None)
        return [(PLACE, *order)]

    def _timeout(self) -> float:
        """Return the timeout of the next write, in seconds."""
        if self._given_up >= MAX_UNKNOWN_OUTCOMES or self._done < self._patient_until:
            return TIMEOUT_SECONDS
        return self._random.choice(SHORT_TIMEOUTS_SECONDS)

    async def _write(self, pair: str, rows: list[Any]) -> None:
        invoked = self._world.runtime.monotonic()
        index, events = 0, []
        try:
            index, events = await self.execute(rows, self._timeout())
            outcome = "answered"
        except Unavailable:
            outcome = "unavailable"
        except OutcomeUnknown:
            outcome = "outcome_unknown"
            self._given_up += 1
            self._patient_until = self._done + PATIENT_CALLS
            for row in rows:  # never use these ids again, so that the oracle can identify the entry by them
                self._orders[pair] = [id for id in self._orders[pair] if id != row[1]]
        self._index = max(self._index, index)
        self.emit(pair, invoked, outcome, index, rows=rows, events=events)

    async def _read(self, pair: str, consistency: str, min_index: int | None) -> None:
        invoked = self._world.runtime.monotonic()
        try:
            query = {"depth": DEPTH, "consistency": consistency, "min_index": min_index}
            book = await self._reading.call("GET", f"/v1/book/{pair}", query=query)
        except Unavailable:
            return
        self._index = max(self._index, book["index"])
        levels = [book["bids"], book["asks"]]
        self.emit(pair, invoked, "answered", book["index"], consistency=consistency, min_index=min_index, levels=levels)

    def emit(self, pair: str, invoked: float, outcome: str, index: int, **what: Any) -> None:
        """Print an operation.

        ``what`` is ``rows`` and ``events`` for a write, or ``consistency``, ``min_index`` and ``levels`` for a read.
        """
        self._world.operations += 1
        line = {
            "number": self._world.operations,
            "client": self._name,
            "pair": pair,
            "invoked": invoked,
            "returned": self._world.runtime.monotonic(),
            "outcome": outcome,
            "index": index,
        }
        self._world.emit(operation={**line, **what})


class HttpClient(Client):
    """Sends one command per request, with an idempotency key."""

    async def execute(self, rows: list[Any], timeout: float) -> tuple[int, list[Any]]:
        ((kind, id, *fields),), key = rows, secrets.token_hex(16)
        api = self._world.api(self._http, self._number, min(timeout, ATTEMPT_SECONDS), timeout)
        try:
            if kind == PLACE:
                pair, side, price, quantity, trader, _, time_in_force, _, post_only, _ = fields
                order = {"id": id, "pair": pair, "side": SIDES[side], "price": price, "quantity": quantity}
                terms = {"time_in_force": TIMES_IN_FORCE[time_in_force], "post_only": post_only}
                document = await api.call("POST", "/v1/orders", body={**order, **terms, "trader": trader}, key=key)
            elif kind == CANCEL:
                document = await api.call("DELETE", f"/v1/orders/{id}", query={"quantity": fields[0]}, key=key)
            else:
                changes = {"price": fields[0], "quantity": fields[1]}
                body = {name: it for name, it in changes.items() if it is not None}
                document = await api.call("PATCH", f"/v1/orders/{id}", body=body, key=key)
        except ApiRejected as rejection:
            if rejection.code != "rejected":
                raise
            document = rejection.document
        return document["index"], document["events"]


class SessionTrader(Client):
    """Sends batches for one pair in a session, over one connection at a time."""

    def follow(self, stream: OrderStream) -> None:
        self._session = SessionClient(self._world.runtime, stream)
        stream.on_connected = self._session.reconnected

    def _draw(self, pair: str) -> list[Any]:
        rows: list[Any] = []
        for _ in range(self._random.choice((1, 1, 2, 3))):
            rows += super()._draw(pair)
        return rows

    async def execute(self, rows: list[Any], timeout: float) -> tuple[int, list[Any]]:
        answered: asyncio.Future[BatchAnswer] = asyncio.get_running_loop().create_future()

        def done(answer: BatchAnswer | None, error: GroupError | None) -> None:
            if answered.done():
                return  # the caller has timed out
            if answer is not None:
                answered.set_result(answer)
            else:
                answered.set_exception(error or OutcomeUnknown("no answer"))

        self._session.submit(len(rows), pack(rows), done)
        try:
            async with asyncio.timeout(timeout):
                index, first, events = astuple(await answered)
        except TimeoutError:
            raise OutcomeUnknown("timed out") from None
        return index, [to_json(tuple(event or ()), sequence=(index, first + n)) for n, event in enumerate(events)]


async def record(first_id: int, pairs: list[str]) -> None:
    async with AsyncExitStack() as stack:
        world = World(stack)
        for number in (signal.SIGTERM, signal.SIGINT):
            asyncio.get_running_loop().add_signal_handler(number, world.ended.set)
        consumers = [Consumer(world, number, await world.http()) for number in range(CONSUMERS)]
        for consumer in consumers:
            await consumer.feed.when(LAST_SECONDS).subscribed()
        world.emit(begin={"pairs": pairs, "consumers": [consumer.place for consumer in consumers]})
        reading = [asyncio.create_task(consumer.read()) for consumer in consumers]
        clients = [await _client(world, number, first_id, pairs) for number in range(CLIENTS)]
        await asyncio.gather(*(client.run() for client in clients))
        last = world.api(await world.http(one_call=True), 0, timeout=LAST_SECONDS)
        index = (await last.call("GET", f"/v1/book/{pairs[0]}"))["index"]
        async with asyncio.timeout(LAST_SECONDS):
            await asyncio.gather(*(consumer.reached(index) for consumer in consumers))
        for consumer in consumers:
            await consumer.feed.close()
        await asyncio.gather(*reading)
        world.emit(end={"index": index, "consumers": [consumer.place for consumer in consumers]})


async def _client(world: World, number: int, first_id: int, pairs: list[str]) -> Client:
    http = await world.http(one_call=True)
    if number % 2:
        trader = SessionTrader(world, number, first_id, pairs, http)
        trader.follow(OrderStream(world.runtime, await world.http(), world.addresses_from(number), world.credentials))
        return trader
    return HttpClient(world, number, first_id, pairs, http)


if __name__ == "__main__":
    asyncio.run(record(int(sys.argv[1]), sys.argv[2:]))
