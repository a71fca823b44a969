"""The books of all pairs, computed from public events, and the streams of trades and of the book.

An update id is a log index. A snapshot from any node therefore continues with the updates of any gateway. An update
lists every level that an event has touched, even if it has its old quantity again, because a client's snapshot can be
from the time in between. That is why this module follows events: the feed of the book leaves such levels out.
"""

from __future__ import annotations

import asyncio
import logging
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import aclosing
from itertools import groupby

from orderbook.addons.binance.streams import Streams
from orderbook.addons.binance.symbols import Symbol, Symbols
from orderbook.addons.binance.venue import Venue
from orderbook.addons.gateway.access import STREAM_OBSERVER, UnsuitableGroup
from orderbook.addons.gateway.market_feed import LISTING_EVENTS, RETRY_SECONDS, MarketFeed, read_books
from orderbook.book import EventKind, Fill, Side
from orderbook.book.messages.levels import level_changes, new_revisions
from orderbook.book.messages.raw_events import position_of
from orderbook.client.backend import Document
from orderbook.client.errors import ApiRejected
from orderbook.protocol.market_data import BookDelta, Depth, FeedBroken, LoggedEvent, ResumeToken, SubscriptionRejected
from raftgroup.lowlevel.client import GroupError

SPEEDS = {"@100ms": 100, "@1000ms": 1000, "": 1000}  # the end of a stream's name: milliseconds between updates
PARTIAL_DEPTHS = (5, 10, 20)
STREAMS = {"trade", "aggTrade", "bookTicker"} | {f"depth{n}{speed}" for n in ("", *PARTIAL_DEPTHS) for speed in SPEEDS}
_FILL = EventKind.FILL  # a lookup in an enum is slow
_FILL_PAIR = position_of(Fill, "pair")
logger = logging.getLogger("orderbook.gateway")


class _Updates:
    """The state of the depth streams of one speed."""

    def __init__(self, index: int) -> None:
        self.period = 0
        self.touched: defaultdict[str, set[tuple[Side, int]]] = defaultdict(set)  # pair: (side, price)
        self.last_ids: defaultdict[str, int] = defaultdict(lambda: index)


class Books:
    """The levels after the entry ``index``. This class has no I/O and no clock."""

    def __init__(self, streams: Streams, depth: Depth, index: int) -> None:
        self.index = index
        self._time_ms = 0  # of the last entry
        self._streams = streams
        self._depth = depth
        self._updates = {speed: _Updates(index) for speed in SPEEDS}

    def best(self, symbol: Symbol) -> tuple[str, str, str, str]:
        """Return price and quantity of the best bid, and of the best ask. An empty side has zeros."""
        bid, ask = self._levels(symbol, [(self._depth.side(symbol.pair, side, 1) or [(0, 0, 0)])[0] for side in Side])
        return (*bid, *ask)

    def _levels(self, symbol: Symbol, levels: Iterable[Sequence[int]]) -> list[tuple[str, str]]:
        """Write levels in their own steps. The symbol can be of a later revision, because the feed lags."""
        return symbol.at(self._depth.revision(symbol.pair)).levels(levels)

    def apply(self, entry: list[LoggedEvent], symbols: Symbols) -> None:
        """Apply all events of an entry, and publish its trades and the new best prices."""
        changes = [change for event in entry for change in level_changes(event.fields)]
        changed = [symbols.by_pair[pair] for pair in {change.pair for change in changes} if pair in symbols.by_pair]
        before = {symbol: self.best(symbol) for symbol in changed if symbol.stream("bookTicker") in self._streams}
        self.index, self._time_ms = entry[0].sequence[0], entry[0].time_ms or 0
        revisions = new_revisions(event.fields for event in entry)
        self._depth.apply(BookDelta((self.index, 0), 0, changes, revisions))
        for pair in revisions.keys() & symbols.by_pair.keys():
            for speed in SPEEDS:  # an update in the new ticks can't remove a level in the old ones
                self._streams.disconnect(symbols.by_pair[pair].stream(f"depth{speed}"), "the symbol was listed again")
        for updates in self._updates.values():
            for change in changes:
                updates.touched[change.pair].add((change.side, change.price))
        fills = [fill for event in entry if event.fields[0] == _FILL and isinstance(fill := event.typed, Fill)]
        for symbol in changed:
            self._publish_trades(symbol, [fill for fill in fills if fill.pair == symbol.pair])
            if symbol in before and (best := self.best(symbol)) != before[symbol]:
                ticker = {"u": self.index, "s": symbol.name, **dict(zip("bBaA", best, strict=True))}
                self._streams.publish(symbol.stream("bookTicker"), ticker)

    def publish_depth(self, symbols: Symbols, now_ms: int) -> None:
        """Publish the depth streams that are due."""
        for speed, updates in self._updates.items():
            if updates.period == now_ms // SPEEDS[speed]:
                continue
            updates.period = now_ms // SPEEDS[speed]
            for symbol in symbols.by_name.values():
                pair = symbol.pair
                if pair in updates.touched:
                    self._publish_update(symbol, speed)
                for count in PARTIAL_DEPTHS:
                    if (name := symbol.stream(f"depth{count}{speed}")) in self._streams:
                        bids, asks = (self._levels(symbol, self._depth.side(pair, side, count)) for side in Side)
                        self._streams.publish(name, {"lastUpdateId": self.index, "bids": bids, "asks": asks})
            updates.touched.clear()

    def _publish_update(self, symbol: Symbol, speed: str) -> None:
        updates, pair = self._updates[speed], symbol.pair
        first, updates.last_ids[pair] = updates.last_ids[pair] + 1, self.index
        if (name := symbol.stream(f"depth{speed}")) in self._streams:
            update: Document = {"e": "depthUpdate", "E": self._time_ms, "s": symbol.name, "U": first, "u": self.index}
            for field, side in (("b", Side.BID), ("a", Side.ASK)):
                prices = sorted((price for at, price in updates.touched[pair] if at == side), reverse=side is Side.BID)
                levels = ((price, self._depth.level(pair, side, price)[0]) for price in prices)
                update[field] = self._levels(symbol, levels)
            self._streams.publish(name, update)

    def _publish_trades(self, symbol: Symbol, fills: list[Fill[int]]) -> None:
        if (name := symbol.stream("trade")) in self._streams:
            for fill in fills:
                self._streams.publish(name, {"e": "trade", "t": fill.trade_id, **_trade(symbol, fill, fill.quantity)})
        if (name := symbol.stream("aggTrade")) in self._streams:
            for run in _aggregates(fills):
                ids = {"a": run[0].trade_id, "f": run[0].trade_id, "l": run[-1].trade_id}
                quantity = sum(fill.quantity for fill in run)
                self._streams.publish(name, {"e": "aggTrade", **ids, **_trade(symbol, run[0], quantity)})


def _aggregates(fills: Iterable[Fill[int]]) -> Iterator[list[Fill[int]]]:
    """Group consecutive fills of one taker at one price, as the history does."""

    def taker_and_price(fill: Fill[int]) -> tuple[int, int]:
        return (fill.bid_order_id if fill.taker_side is Side.BID else fill.ask_order_id), fill.price

    return (list(run) for _, run in groupby(fills, taker_and_price))


def _trade(symbol: Symbol, fill: Fill[int], quantity: int) -> Document:
    symbol = symbol.at(fill.revision)
    return {
        "E": fill.time_ms,
        "s": symbol.name,
        "p": symbol.tick.text(fill.price),
        "q": symbol.lot.text(quantity),
        "T": fill.time_ms,
        "m": fill.taker_side is Side.ASK,
        "M": True,
    }


class Market:
    """Keeps the books and the venue's symbols up to date. ``is_loaded`` is set when both are there."""

    def __init__(self, venue: Venue) -> None:
        self.streams = Streams()
        self._books = Books(self.streams, Depth(), 0)
        self.is_loaded = asyncio.Event()
        self._venue = venue
        self._feed = MarketFeed(venue.runtime)

    @property
    def is_live(self) -> bool:
        """Whether the books follow the group."""
        return self._feed.is_live

    async def live_books(self) -> Books:
        """Return the books as soon as they follow the group. Raises Unavailable after the venue's timeout."""
        await self._feed.until_live(self._venue.timeout)
        return self._books

    async def close_stale_streams(self) -> None:
        """Close the streams during each outage, because a client can't tell it from a quiet market."""
        while True:
            try:
                await self._feed.check(self._venue.client(STREAM_OBSERVER), self._venue.timeout)
            except GroupError as error:
                if self.streams.names():
                    logger.warning("closing the streams of market data: %s", error)
                self._close_streams()
            await asyncio.sleep(RETRY_SECONDS)

    async def run(self) -> None:
        """Follow the group. Raises UnsuitableGroup."""
        while True:
            try:
                await self._venue.load_symbols()  # fails early, while a feed would only keep trying
                await self._follow(await self._load_books())
            except (GroupError, FeedBroken, SubscriptionRejected) as error:
                if isinstance(error, ApiRejected | SubscriptionRejected) and not self.is_loaded.is_set():
                    raise UnsuitableGroup(f"the group rejects the gateway: {error}") from error
                self._venue.recent_orders.clear()
                logger.warning("no market data; retrying: %s", error)
                await asyncio.sleep(RETRY_SECONDS)

    async def _load_books(self) -> ResumeToken:
        depth, token = await read_books(self._venue.client())
        await self._venue.load_symbols()  # a pair may have been defined before the snapshots
        self._books = Books(self.streams, depth, token.next[0] - 1)
        self._close_streams()
        self.is_loaded.set()
        return token

    def _close_streams(self) -> None:
        for name in self.streams.names():
            self.streams.disconnect(name, "market data was interrupted")

    async def _follow(self, start: ResumeToken) -> None:
        async with aclosing(self._feed.entries(self._venue.client(), start)) as entries:
            async for entry in entries:
                if entry:
                    await self._apply(entry)
                elif self.is_live:
                    self._books.publish_depth(self._venue.symbols, self._venue.runtime.wall_ms())

    async def _apply(self, entry: list[LoggedEvent]) -> None:
        if any(_changes_symbols(event, self._venue.symbols) for event in entry):
            await self._venue.load_symbols()
        self._books.apply(entry, self._venue.symbols)


def _changes_symbols(event: LoggedEvent, symbols: Symbols) -> bool:
    if event.fields[0] == _FILL:  # it clears the reference price
        return symbols.has_reference_price(event.fields[_FILL_PAIR])
    return event.fields[0] in LISTING_EVENTS
