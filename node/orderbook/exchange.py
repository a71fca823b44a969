"""``Exchange``: the matching engine in this process, with the methods of ``Client``. For notebooks and backtests.

The methods are the coroutines of ``client.trading``. Their backend here never waits, so they run without an event loop.

The exception of a signal handler, such as KeyboardInterrupt, must not end a change half way. So signals are held while
a coroutine runs. Long work awaits ``_pause`` wherever the state is consistent, and the handlers run there.
"""

from __future__ import annotations

import logging
import pickle
import weakref
import zlib
from bisect import bisect_left, bisect_right
from collections import defaultdict, deque
from collections.abc import Awaitable, Callable, Coroutine, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from copy import deepcopy
from math import inf
from operator import attrgetter
from sys import intern
from types import coroutine as awaitable
from typing import Any, NamedTuple, TypeVar, get_args

from orderbook.addons.history import records
from orderbook.addons.population.run import PopulationRun
from orderbook.addons.population.traders import Conditions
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
from orderbook.client.arguments import Time, milliseconds, plain_value
from orderbook.client.backend import Consistency, Document, Start
from orderbook.client.blocking import Trading
from orderbook.client.credentials import OPEN_PRINCIPAL
from orderbook.client.errors import ApiRejected
from orderbook.client.pairs import Amount, Listing
from orderbook.client.streams import Items
from orderbook.client.trading import MAX_DEPTH, AsyncTrading
from orderbook.client.transport.batches import BATCH_COMMANDS, results_of
from orderbook.client.transport.http import checked_key
from orderbook.held_signals import HeldSignals
from orderbook.protocol.candles import INTERVALS, series
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import BookSnapshot, EventSequence, LoggedEvent, ResumeToken
from orderbook.protocol.order_frames import BatchAnswer
from orderbook.protocol.payable import transfer_document, withdrawal_document
from raftgroup.roles import Role
from raftgroup.state_machine import ApplyContext, RawEvent

START_MS = 1_735_689_600_000  # 2025-01-01 00:00 UTC
MEMORY_BYTES = 4 << 30  # the limit of the book
MAX_LATENCY = 60  # seconds
_BLOCK_ENTRIES = 256
_NS_PER_MS, _NS_PER_SECOND = 10**6, 10**9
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
    start_ms: the first time of its clock. Only ``sleep``, ``Stream.next`` and the latency advance it.
    latency: the seconds that each of your commands takes to reach the book, up to 60. The market moves on meanwhile.

    The same calls give the same results in every run. It keeps all events in memory, and is not for several threads.
    It can be pickled. An interrupt takes effect between two steps of the simulation, so it leaves the exchange usable.
    """

    def __init__(
        self,
        pairs: str | Iterable[str] = "ETH/USDC",
        *,
        tick: Amount = "0.01",
        lot: Amount = "0.001",
        accounts: bool = False,
        trader: str = "",
        start_ms: Time = START_MS,
        latency: float = 0.0,
    ) -> None:
        first_ms = milliseconds(plain_value(start_ms, "start_ms", *get_args(Time)), "start_ms")
        if not first_ms or not 0 < first_ms <= MAX_EXPIRY:
            raise ValueError(f"start_ms must be from 1 to {MAX_EXPIRY} milliseconds since 1970, not {start_ms!r}")
        self._engine = _Engine(first_ms)
        self._trader: str = plain_value(trader, "trader", str)
        self._latency = _number(latency, "latency", 0, MAX_LATENCY)
        self._connect()
        if accounts:
            self._wait(self._engine.admin.execute(EnableAccounts()))
        for pair in [pairs] if isinstance(pairs, str) else pairs:
            self._wait(self._engine.admin.define_pair(pair, tick, lot))

    def simulate(
        self,
        traders: int = 50,
        *,
        seed: int = 7,
        pairs: Sequence[str] = (),
        rate: float = 5.0,
        volatility: float = 1.0,
        spread: float = 1.0,
    ) -> None:
        """Add the simulated traders of ``orderbook population``: 3 to 1,000 in each of ``pairs``, by default in all.

        They react to your orders. With accounts, they get money.

        rate: how often they decide in each second of the clock, up to 1,000.
        volatility: a factor from 0 to 100 for the random moves of the price.
        spread: a factor from 0.1 to 100 for the distances of their orders from that price.
        """
        size, seed = plain_value(traders, "traders", int), plain_value(seed, "seed", int)
        rate, engine = _number(rate, "rate", 0.001, 1000), self._engine
        conditions = Conditions(_number(volatility, "volatility", 0, 100), _number(spread, "spread", 0.1, 100))

        async def start() -> None:
            run = await PopulationRun.start(engine.admin, engine.admin, pairs, seed, size, logger.warning, conditions)
            engine.simulations.append(_Simulation(run, rate, engine.now_ms))

        self._wait(start())

    def fork(self) -> Exchange:
        """Return an independent copy, with its clock, history and simulated traders. Streams stay with the original."""
        return deepcopy(self)

    def __getstate__(self) -> dict[str, Any]:
        return {name: value for name, value in vars(self).items() if name != "_async"}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        self._connect()

    def _connect(self) -> None:
        backend = _Delayed(self._engine, self._latency) if self._latency else self._engine
        self._async = AsyncTrading(backend, self._trader)

    def _wait(self, coroutine: Coroutine[Any, Any, T]) -> T:
        with closing(coroutine):
            while True:
                with HeldSignals() as signals:
                    try:
                        while coroutine.send(None) is None:
                            if signals.pending:
                                break
                        else:
                            raise RuntimeError("an Exchange can't be used by several threads at a time")
                    except StopIteration as done:
                        return done.value  # type: ignore[no-any-return]


def _number(value: object, name: str, lowest: float, highest: float) -> float:
    number: float = plain_value(value, name, float)
    if not lowest <= number <= highest:
        raise ValueError(f"{name} must be from {lowest:g} to {highest:g}, not {value}")
    return number


@awaitable
def _pause() -> Generator[None, None, None]:
    """Let the handlers of signals run. They may call the exchange, and the caller may end here."""
    yield


class _Delayed:
    """A ``Backend`` in which each command takes ``latency`` seconds to reach the engine."""

    def __init__(self, engine: _Engine, latency: float) -> None:
        self._engine, self._latency = engine, latency

    def submit(self, commands: Sequence[Command], key: str | None) -> Awaitable[list[CommandResult[int]]]:
        for _ in self._engine.sleep(self._latency).__await__():  # no pause, because the caller has the command lock
            pass
        return self._engine.submit(commands, key)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._engine, name)


class _Simulation(NamedTuple):
    run: PopulationRun
    rate: float
    start_ms: int
    steps: int = 0

    @property
    def next_ms(self) -> int:
        return self.start_ms + round(self.steps * 1000 / self.rate)


class _Entry(NamedTuple):
    """Like an entry of the log. Its index is its position from 1."""

    time_ms: int
    events: Sequence[RawEvent]


class _Log:
    """A list of entries. All but the newest ones are compressed in blocks, which copies of the log share."""

    def __init__(self) -> None:
        self._blocks: list[bytes] = []
        self._newest: list[_Entry] = []
        self._opened: tuple[int, list[_Entry]] = (-1, [])  # the block that was read last

    def append(self, entry: _Entry) -> None:
        self._newest.append(entry)
        if len(self._newest) == _BLOCK_ENTRIES:
            self._blocks.append(zlib.compress(pickle.dumps(self._newest), level=1))
            self._opened, self._newest = (len(self._blocks) - 1, self._newest), []

    def __len__(self) -> int:
        return len(self._blocks) * _BLOCK_ENTRIES + len(self._newest)

    def entry(self, index: int) -> records.Entry:
        block, position = divmod(index - 1, _BLOCK_ENTRIES)
        if block not in (len(self._blocks), self._opened[0]):
            self._opened = block, pickle.loads(zlib.decompress(self._blocks[block]))
        time_ms, events = (self._newest if block == len(self._blocks) else self._opened[1])[position]
        return records.Entry(index, time_ms, list(events))


class _Engine:
    """The ``Backend`` of an exchange."""

    def __init__(self, start_ms: int) -> None:
        self.machine = OrderBook()
        self.entries = _Log()
        self.simulations: list[_Simulation] = []
        self.now_ms = self._start_ms = start_ms
        self._fraction_ns = 0  # of the clock, after ``now_ms``
        self._keys: dict[str, tuple[bytes, BatchAnswer]] = {}
        self._history = _History()
        # The client of the simulated traders. With a reference cycle, a dropped exchange would keep its memory.
        self.admin = AsyncTrading(weakref.proxy(self), "")

    def __getstate__(self) -> tuple[list[bytes], dict[str, Any]]:
        names = "entries", "simulations", "now_ms", "_start_ms", "_fraction_ns", "_keys"
        return list(self.machine.snapshot()), {name: getattr(self, name) for name in names}

    def __setstate__(self, state: tuple[list[bytes], dict[str, Any]]) -> None:
        snapshot, attributes = state
        _Engine.__init__(self, attributes["_start_ms"])
        vars(self).update(attributes)
        for _ in self.machine.restore(snapshot):
            pass

    # --- commands and time --------------------------------------------------------------------------------------------

    def submit(self, commands: Sequence[Command], key: str | None) -> Awaitable[list[CommandResult[int]]]:
        if key is not None:
            return _ready(results_of(self._once(commands[0], checked_key(key)), 1))
        batches = [commands[start : start + BATCH_COMMANDS] for start in range(0, len(commands), BATCH_COMMANDS)]
        bodies = [(pack_batch(batch), len(batch)) for batch in batches]
        return _ready([result for body, count in bodies for result in results_of(self._apply(body, count), count)])

    async def settle(self) -> None:
        """No command is ever in flight."""

    async def wait_for_abandoned(self, key: str | None) -> None:
        """No call ends before its commands."""

    def monotonic(self) -> float:
        return self.now_ms / 1000

    async def sleep(self, seconds: float) -> None:
        await self.advance(seconds, lambda: False)

    async def advance(self, seconds: float, is_over: Callable[[], bool]) -> None:
        """Go from one step or deadline to the next, until the time has passed or ``is_over()``."""
        end_ns = self._now_ns + round(seconds * _NS_PER_SECOND) if seconds < inf else inf
        while not is_over():
            due_ms = min((*(each.next_ms for each in self.simulations), *self._deadlines()), default=inf)
            if due_ms == end_ns == inf:
                return
            self.now_ms, self._fraction_ns = divmod(
                int(max(min(due_ms * _NS_PER_MS, end_ns), self._now_ns)), _NS_PER_MS
            )
            if due_ms > self.now_ms:
                return
            self._catch_up()
            for number, simulation in enumerate(self.simulations):
                if simulation.next_ms <= self.now_ms:
                    self.simulations[number] = simulation._replace(steps=simulation.steps + 1)
                    await simulation.run.step(self.admin, self.admin)
            await _pause()

    @property
    def _now_ns(self) -> int:
        return self.now_ms * _NS_PER_MS + self._fraction_ns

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

    async def history(self, table: str, parameters: Mapping[str, Any], limit: int | None) -> Iterable[Document]:
        """Create each document only when it is read, because a day has hundreds of thousands."""
        trader = parameters["trader"] or OPEN_PRINCIPAL if "trader" in parameters else None
        source = self._history.orders_of(trader or "") if table == "orders" else self._history
        while source.index < len(self.entries):
            source.add(self.entries.entry(source.index + 1))
            await _pause()
        start_ms, end_ms = parameters["start_ms"], parameters["end_ms"]
        first_ms, last_ms = start_ms or 0, self.now_ms if end_ms is None else min(end_ms, self.now_ms)
        selected = slice(None) if limit is None else slice(-limit, None) if start_ms is None else slice(limit)
        if table == "candles":
            return self._history.candles(parameters["pair"], parameters["interval"], first_ms, last_ms, selected)
        if table == "transfers":
            transfers = self._history.transfers(parameters["trader"], parameters["reference"], first_ms, last_ms)
            return (transfer.document() for transfer in transfers[selected])
        wanted = parameters["pair"], trader, first_ms, last_ms
        if table == "fills":
            return (trade.document(None) for trade in self._history.trades(*wanted)[selected])
        return (order.document() for order in self._history.orders(*wanted)[selected])

    async def has_all_trades(self, pair: str, trader: str, start_ms: int | None) -> bool:
        return True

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


class _Orders:
    """The past orders of one trader. Those of all simulated traders would need several times the memory of the log."""

    def __init__(self, trader: str) -> None:
        self.index = 0  # of the last entry that was added
        self.by_sequence: dict[EventSequence, records.Order] = {}
        self._trader = trader
        self._by_id: dict[int, records.Order] = {}

    def add(self, entry: records.Entry) -> None:
        if own := {ordinal: event for ordinal, event in enumerate(entry.events) if self._trader in event}:
            changed = records.apply(self._by_id, [records.entry_of(entry.log_index, entry.time_ms, own)])
            self.by_sequence |= {order.sequence: order for order in changed}
        self.index = entry.log_index


class _History:
    """The tables of the history process, in memory. They are brought up to date when they are read."""

    def __init__(self) -> None:
        self.index = 0  # of the last entry that was added
        self._trades: defaultdict[str, list[records.Trade]] = defaultdict(list)  # by pair
        self._steps: dict[tuple[str, int], tuple[str, str]] = {}
        self._orders: dict[str, _Orders] = {}  # by trader
        self._transfers: list[records.Transfer] = []

    def add(self, entry: records.Entry) -> None:
        """Add the trades and transfers of the next entry."""
        for trade in records.trades_of(entry):
            names = {name: intern(getattr(trade, name)) for name in ("pair", "bid_trader", "ask_trader")}
            self._trades[trade.pair].append(trade._replace(**names))  # type: ignore[arg-type]
        self._steps |= {(one.pair, one.revision): (one.tick, one.lot) for one in records.definitions_of([entry])}
        self._transfers += records.transfers_of(entry)
        self.index = entry.log_index

    def orders_of(self, trader: str) -> _Orders:
        return self._orders.setdefault(trader, _Orders(trader))

    def trades(self, pair: str, trader: str | None, first_ms: int, last_ms: int) -> list[records.Trade]:
        trades = self._trades[pair]
        found = trades[bisect_left(trades, first_ms, key=_TIME) : bisect_right(trades, last_ms, key=_TIME)]
        return found if trader is None else [each for each in found if trader in (each.bid_trader, each.ask_trader)]

    def orders(self, pair: str | None, trader: str | None, first_ms: int, last_ms: int) -> list[records.Order]:
        return [
            order
            for order in self.orders_of(trader or "").by_sequence.values()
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

    def candles(self, pair: str, name: str, first_ms: int, last_ms: int, selected: slice) -> Iterable[Document]:
        interval, trades = INTERVALS[name], self._trades[pair]
        first = max(interval.number(trades[0].time_ms), interval.number(first_ms - 1) + 1) if trades else 0
        numbers = range(first, interval.number(last_ms) + 1 if trades else 0)[selected]
        if not numbers:
            return []
        start_ms, end_ms = interval.start(numbers.start), interval.start(numbers.stop) - 1
        parts = ((trade.time_ms, trade.candle(self._steps)) for trade in self.trades(pair, None, start_ms, end_ms))
        before = trades[max(bisect_left(trades, start_ms, key=_TIME) - 1, 0)].candle(self._steps)
        return (
            {"start_ms": interval.start(number), "end_ms": interval.start(number + 1) - 1, **candle.document()}
            for number, candle in series(interval, numbers, parts, before)
        )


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
        for index in range(self._index + 1, len(self._engine.entries) + 1):
            entry = self._engine.entries.entry(index)
            for ordinal, whole in enumerate(entry.events):
                if (raw := whole if self._trader is None else private(whole, self._trader)) is None:
                    continue
                event = typed(raw, (index, ordinal))
                if event.sequence < self._start or (self._pair and getattr(event, "pair", "") not in ("", self._pair)):
                    continue
                if self._kind is FeedKind.EVENTS:
                    self._items.append(LoggedEvent(event.sequence, raw, entry.time_ms))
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
