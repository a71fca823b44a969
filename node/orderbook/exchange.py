"""``Exchange``: the matching engine in this process, with the methods of ``Client``. For notebooks and backtests.

The methods are the coroutines of ``client.trading``. Their backend here never waits, so they run without an event loop.
"""

from __future__ import annotations

import logging
from bisect import bisect_left, bisect_right
from collections import defaultdict, deque
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator, Mapping, Sequence
from copy import copy, deepcopy
from operator import attrgetter
from typing import Any, NamedTuple, TypeVar

from orderbook.addons.history import records
from orderbook.addons.population.run import PopulationRun
from orderbook.book import (
    Assets,
    Command,
    CommandResult,
    EnableAccounts,
    Fill,
    FindOrder,
    FindTransfer,
    Limits,
    OrderBook,
    Pairs,
    TopOfBook,
    Withdrawals,
    typed,
)
from orderbook.book.messages.codec import pack_batch
from orderbook.book.messages.constants import MAX_EXPIRY
from orderbook.book.reads.visibility import private
from orderbook.client.backend import Consistency, Document, Start
from orderbook.client.blocking import Trading
from orderbook.client.credentials import OPEN_PRINCIPAL
from orderbook.client.errors import ApiRejected
from orderbook.client.pairs import Amount, Listing
from orderbook.client.streams import Items
from orderbook.client.trading import MAX_DEPTH, AsyncTrading
from orderbook.client.transport.batches import BATCH_COMMANDS, results_of
from orderbook.client.transport.http import checked_key
from orderbook.protocol.candles import INTERVALS, series
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import BookSnapshot, EventSequence, LoggedEvent, ResumeToken
from orderbook.protocol.order_frames import BatchAnswer
from orderbook.protocol.payable import transfer_document, withdrawal_document
from raftgroup.roles import Role
from raftgroup.state_machine import ApplyContext, RawEvent

START_MS = 1_735_689_600_000  # 2025-01-01 00:00 UTC
MEMORY_BYTES = 4 << 30  # the limit of the book
_INCARNATION = bytes(16)
_TIME = attrgetter("time_ms")

T = TypeVar("T")
logger = logging.getLogger("orderbook.exchange")


class Exchange(Trading):
    """A market in this process. It has the methods of ``Client`` except for those about nodes, and the role admin.

        exchange = Exchange(trader="alice")
        exchange.simulate(seed=7)
        exchange.sleep(60)
        print(exchange.place("buy", "ETH/USDC", "1", "market"))

    pairs: are defined with ``tick`` and ``lot``; ``define_pair`` adds others.
    accounts: keep balances, and reject orders without funds. ``deposit`` provides those, and ``change_pair`` sets fees.
    trader: the default of all methods.
    start_ms: the first time of its clock, in milliseconds since 1970. Only ``sleep`` and ``Stream.next`` advance it.

    The same calls give the same results in every run. It keeps all events in memory, and is not for several threads.
    """

    def __init__(
        self,
        pairs: str | Iterable[str] = "ETH/USDC",
        *,
        tick: Amount = "0.01",
        lot: Amount = "0.001",
        accounts: bool = False,
        trader: str = "",
        start_ms: int = START_MS,
    ) -> None:
        if type(start_ms) is not int or not 0 < start_ms <= MAX_EXPIRY:
            raise ValueError(f"start_ms must be an integer of milliseconds since 1970, not {start_ms!r}")
        self._use(_Engine(start_ms), trader)
        if accounts:
            self.execute(EnableAccounts())
        for pair in [pairs] if isinstance(pairs, str) else pairs:
            self.define_pair(pair, tick, lot)

    def simulate(self, traders: int = 50, *, seed: int = 7, pairs: Sequence[str] = (), rate: float = 5.0) -> None:
        """Add the simulated traders of ``orderbook population``: 3 to 1,000 in each of ``pairs``, by default in all.

        They decide ``rate`` times in each second of the clock, and react to your orders. With accounts, they get money.
        """
        if not 0 < rate <= 1000:
            raise ValueError(f"rate must be above 0 and at most 1000 steps per second, not {rate}")
        run = self._wait(PopulationRun.start(self._async, self._async, pairs, seed, traders, logger.warning))
        self._engine.simulations.append(_Simulation(run, round(1000 / rate), self._engine.now_ms))

    def fork(self) -> Exchange:
        """Return an independent copy, with its clock, history and simulated traders. Streams stay with the original."""
        other = copy(self)
        other._use(self._engine.fork(), self._trader)
        return other

    def _use(self, engine: _Engine, trader: str) -> None:
        self._engine, self._trader = engine, trader
        self._async = AsyncTrading(engine, trader)

    def _wait(self, coroutine: Coroutine[Any, Any, T]) -> T:
        try:
            coroutine.send(None)
        except StopIteration as done:
            return done.value  # type: ignore[no-any-return]
        coroutine.close()
        raise RuntimeError("an Exchange can't be used by several threads at a time")


class _Simulation(NamedTuple):
    run: PopulationRun
    every_ms: int
    next_ms: int


class _Entry(NamedTuple):
    """Like an entry of the log. Its index is its position from 1."""

    time_ms: int
    events: Sequence[RawEvent]


class _Engine:
    """The ``Backend`` of an exchange."""

    def __init__(self, start_ms: int) -> None:
        self.machine = OrderBook()
        self.entries: list[_Entry] = []
        self.simulations: list[_Simulation] = []
        self.now_ms = self._start_ms = start_ms
        self._keys: dict[str, tuple[bytes, BatchAnswer]] = {}
        self._history = _History()
        self._admin = AsyncTrading(self, "")  # of the simulated traders

    def fork(self) -> _Engine:
        other = _Engine(self._start_ms)
        for _ in other.machine.restore(self.machine.snapshot()):
            pass
        other.entries, other._keys, other.now_ms = list(self.entries), dict(self._keys), self.now_ms
        other.simulations = deepcopy(self.simulations)
        return other

    # --- commands and time --------------------------------------------------------------------------------------------

    def submit(self, commands: Sequence[Command], key: str | None) -> Awaitable[list[CommandResult[int]]]:
        if key is not None:
            return _ready(results_of(self._once(commands[0], checked_key(key)), 1))
        batches = [commands[start : start + BATCH_COMMANDS] for start in range(0, len(commands), BATCH_COMMANDS)]
        bodies = [(pack_batch(batch), len(batch)) for batch in batches]
        return _ready([result for body, count in bodies for result in results_of(self._apply(body, count), count)])

    async def settle(self) -> None:
        """No command is ever in flight."""

    async def sleep(self, seconds: float) -> None:
        await self.advance(seconds, lambda: False)

    async def advance(self, seconds: float, is_over: Callable[[], bool]) -> None:
        """Go from one step or deadline to the next, until the time has passed or ``is_over()``."""
        end_ms = self.now_ms + (max(round(seconds * 1000), 1) if seconds else 0)
        while not is_over():
            due = [end_ms + 1, *(each.next_ms for each in self.simulations), *self._deadlines()]
            self.now_ms = min(*due, end_ms)
            if min(due) > end_ms:
                return
            self._catch_up()
            for number, (run, every_ms, next_ms) in enumerate(self.simulations):
                if next_ms <= self.now_ms:
                    self.simulations[number] = _Simulation(run, every_ms, next_ms + every_ms)
                    await run.step(self._admin, self._admin)

    def principal(self) -> str:
        return OPEN_PRINCIPAL

    def version_note(self) -> str:
        return ""

    def time_ms(self) -> int:
        return self.now_ms

    def _once(self, command: Command, key: str) -> BatchAnswer:
        body = pack_batch([command])
        if key not in self._keys:
            self._keys[key] = body, self._apply(body, 1)
        first, answer = self._keys[key]
        if first != body:
            raise ApiRejected(422, {"code": "key_reused", "message": f"the key {key} was used for another command"})
        return answer

    def _apply(self, body: bytes, count: int) -> BatchAnswer:
        events = self.machine.apply(self._context(), body, count)
        self.entries.append(_Entry(self.now_ms, events))
        answer = BatchAnswer(len(self.entries), 0, list(events))
        self._catch_up()
        return answer

    def _catch_up(self) -> None:
        """Do the work that is due, as a leader does with its ticks."""
        while any(deadline <= self.now_ms for deadline in self._deadlines()):
            self.entries.append(_Entry(self.now_ms, self.machine.tick(self._context())))

    def _deadlines(self) -> Iterator[int]:
        if (deadline := self.machine.next_deadline()) is not None:
            yield deadline
        if (timeout := self.machine.next_timeout()) is not None:
            yield self._start_ms + timeout

    def _context(self) -> ApplyContext:
        context = ApplyContext()
        context.index, context.now_ms = len(self.entries) + 1, self.now_ms
        context.elapsed_ms, context.machine_bytes = self.now_ms - self._start_ms, MEMORY_BYTES
        context.principal, context.role, context.machine_version = OPEN_PRINCIPAL, Role.ADMIN, self.machine.version
        return context

    # --- reads --------------------------------------------------------------------------------------------------------

    async def query(self, query: Any, consistency: Consistency) -> tuple[Any, int]:
        is_of_any_trader = isinstance(query, FindOrder) and isinstance(query.id, int)
        if getattr(query, "trader", None) == "" and not is_of_any_trader:
            query = query._replace(trader=OPEN_PRINCIPAL)
        return self.machine.query(query), len(self.entries)

    async def listing(self, consistency: Consistency) -> Listing:
        assets = self.machine.query(Assets())
        decimals = None if assets is None else {asset.asset: asset.decimals for asset in assets}
        return Listing(self.machine.query(Pairs()), decimals, self.machine.query(Limits()).halted)

    async def history(self, table: str, parameters: Mapping[str, Any], limit: int | None) -> list[Document]:
        self._history.follow(self.entries)
        start_ms, end_ms = parameters["start_ms"], parameters["end_ms"]
        first_ms, last_ms = start_ms or 0, self.now_ms if end_ms is None else min(end_ms, self.now_ms)
        selected = slice(None) if limit is None else slice(-limit, None) if start_ms is None else slice(limit)
        if table == "candles":
            return self._history.candles(parameters["pair"], parameters["interval"], first_ms, last_ms, selected)
        if table == "transfers":
            transfers = self._history.transfers(parameters["trader"], parameters["reference"], first_ms, last_ms)
            return [transfer.document() for transfer in transfers[selected]]
        trader = parameters["trader"] or OPEN_PRINCIPAL if "trader" in parameters else None
        wanted = parameters["pair"], trader, first_ms, last_ms
        if table == "fills":
            return [trade.document(None) for trade in self._history.trades(*wanted)[selected]]
        return [order.document() for order in self._history.orders(*wanted)[selected]]

    async def withdrawals(self, trader: str) -> Document:
        rows = [withdrawal_document(each, len(self.entries)) for each in self.machine.query(Withdrawals(trader))]
        return {"incarnation": "", "withdrawals": rows}

    async def transfer(self, reference: str, wait: float) -> Document:
        """Every open request is payable at once, because an exchange has no takeovers."""
        found = self.machine.query(FindTransfer(reference))
        return {"incarnation": "", "transfer": transfer_document(found, len(self.entries))}

    def new_reference(self) -> str:
        return f"entry-{len(self.entries) + 1}"

    async def subscribe(self, kind: FeedKind, pair: str | None, start: Start, trader: str | None = None) -> Items:
        if kind is FeedKind.BOOK:
            return _Books(self, pair or "")
        position = start.next if isinstance(start, ResumeToken) else start or (len(self.entries) + 1, 0)
        return _Events(self, kind, pair, position, trader)


async def _ready(value: T) -> T:
    return value


class _History:
    """The tables of the history process, in memory. They are brought up to date when they are read."""

    def __init__(self) -> None:
        self._index = 0
        self._trades: defaultdict[str, list[records.Trade]] = defaultdict(list)  # by pair
        self._steps: dict[tuple[str, int], tuple[str, str]] = {}
        self._by_id: dict[int, records.Order] = {}
        self._orders: dict[EventSequence, records.Order] = {}
        self._transfers: list[records.Transfer] = []

    def follow(self, entries: list[_Entry]) -> None:
        for index, (time_ms, events) in enumerate(entries[self._index :], self._index + 1):
            entry = records.Entry(index, time_ms, list(events))
            for trade in records.trades_of(entry):
                self._trades[trade.pair].append(trade)
            self._orders |= {order.sequence: order for order in records.apply(self._by_id, [entry])}
            self._steps |= {(one.pair, one.revision): (one.tick, one.lot) for one in records.definitions_of([entry])}
            self._transfers += records.transfers_of(entry)
        self._index = len(entries)

    def trades(self, pair: str, trader: str | None, first_ms: int, last_ms: int) -> list[records.Trade]:
        trades = self._trades[pair]
        found = trades[bisect_left(trades, first_ms, key=_TIME) : bisect_right(trades, last_ms, key=_TIME)]
        return found if trader is None else [each for each in found if trader in (each.bid_trader, each.ask_trader)]

    def orders(self, pair: str | None, trader: str | None, first_ms: int, last_ms: int) -> list[records.Order]:
        return [
            order
            for order in self._orders.values()
            if pair in (None, order.pair) and order.trader == trader and first_ms <= order.time_ms <= last_ms
        ]

    def transfers(
        self, trader: str | None, reference: str | None, first_ms: int, last_ms: int
    ) -> list[records.Transfer]:
        return [
            each
            for each in self._transfers
            if trader in (None, each.trader) and reference in (None, each.reference)
            if first_ms <= each.time_ms <= last_ms
        ]

    def candles(self, pair: str, name: str, first_ms: int, last_ms: int, selected: slice) -> list[Document]:
        interval, trades = INTERVALS[name], self._trades[pair]
        first = max(interval.number(trades[0].time_ms), interval.number(first_ms - 1) + 1) if trades else 0
        numbers = range(first, interval.number(last_ms) + 1 if trades else 0)[selected]
        if not numbers:
            return []
        start_ms, end_ms = interval.start(numbers.start), interval.start(numbers.stop) - 1
        parts = [(trade.time_ms, trade.candle(self._steps)) for trade in self.trades(pair, None, start_ms, end_ms)]
        before = trades[max(bisect_left(trades, start_ms, key=_TIME) - 1, 0)].candle(self._steps)
        return [
            {"start_ms": interval.start(number), "end_ms": interval.start(number + 1) - 1, **candle.document()}
            for number, candle in series(interval, numbers, parts, before)
        ]


class _Feed:
    """The ``Items`` of a stream. A subclass appends to ``_items`` what is new in the engine."""

    def __init__(self, engine: _Engine, start: EventSequence) -> None:
        self._engine = engine
        self._start = start
        self._index = max(start[0] - 1, 0)  # of the last entry that was read
        self._items: deque[Any] = deque()
        self._is_closed = False

    @property
    def buffered(self) -> int:
        if not self._is_closed and self._index < len(self._engine.entries):
            self._read()
            self._index = len(self._engine.entries)
        return len(self._items)

    @property
    def token(self) -> ResumeToken | None:
        position = self._items[0].sequence if self._items else max(self._start, (self._index + 1, 0))
        return ResumeToken(_INCARNATION, position)

    async def __anext__(self) -> Any:
        if not self.buffered:
            raise StopAsyncIteration
        return self._items.popleft()

    async def wait(self, timeout: float) -> None:
        await self._engine.advance(timeout, lambda: self.buffered > 0 or self._is_closed)
        if not self.buffered and not self._is_closed:
            raise TimeoutError(f"waited {timeout} s for an item")

    async def close(self) -> None:
        self._is_closed = True

    def _read(self) -> None:
        raise NotImplementedError


class _Events(_Feed):
    def __init__(
        self, engine: _Engine, kind: FeedKind, pair: str | None, start: EventSequence, trader: str | None
    ) -> None:
        super().__init__(engine, start)
        self._kind, self._pair, self._trader = kind, pair, trader

    def _read(self) -> None:
        for index, (time_ms, events) in enumerate(self._engine.entries[self._index :], self._index + 1):
            for ordinal, whole in enumerate(events):
                if (raw := whole if self._trader is None else private(whole, self._trader)) is None:
                    continue
                event = typed(raw, (index, ordinal))
                if event.sequence < self._start or (self._pair and getattr(event, "pair", "") not in ("", self._pair)):
                    continue
                if self._kind is FeedKind.EVENTS:
                    self._items.append(LoggedEvent(event.sequence, raw, time_ms))
                elif isinstance(event, Fill):
                    self._items.append(event)


class _Books(_Feed):
    def __init__(self, engine: _Engine, pair: str) -> None:
        super().__init__(engine, (0, 0))
        self._pair = pair
        self._last = None

    def _read(self) -> None:
        top = self._engine.machine.query(TopOfBook(self._pair, MAX_DEPTH))
        if top != self._last:
            self._last = top
            self._items.append(BookSnapshot((len(self._engine.entries) + 1, 0), *top))
