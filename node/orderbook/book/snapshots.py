"""Write and restore snapshots of the book, as msgpack rows in chunks of bounded size.

Chunks, each a msgpack array that starts with a letter::

    ["b", format, arrivals, next id, is halted, max open orders, rate commands, rate window]   first, once
    ["p", row...]   pairs: [name, tick, lot, fills kept, max quantity, min price, max price, is halted, fills, chain]
    ["f", place of the pair, row...]   fills, oldest first: [log index, ordinal, event]
    ["t", row...]   traders: [name, max open orders, rate commands, rate window, window end, window count]
    ["o", row...]   orders: [id, pair, side, price, total, open, trader, session, arrival, expiry, terms],
                    followed by type and time in force if the order is unfinished
    ["c", row...]   mass cancels under way: ["p", pair], ["s", session], ["t", trader, again, id of the next order, last
                    arrival to cancel], each followed by its ["m", pair, last arrival to cancel]; only if there are any
    ["e", orders]   last, once: the number of orders

Orders are sorted by arrival, like all queues, and refer to pairs and traders by position. ``load`` yields after each
chunk. It rejects inconsistent orders, pairs and fills, because they would corrupt the lists and indexes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from heapq import heappush
from typing import Any

import msgpack
from mypy_extensions import i64

from orderbook.book.constants import BID, GTC, GTD, NEVER
from orderbook.book.orders import LiveOrder, Session, Trader
from orderbook.book.pairs import Pair
from orderbook.book.pending_cancels import PendingCancels, TraderCancel
from orderbook.book.state import Book
from orderbook.packing import unpack

FORMAT = 1
_PAIRS_PER_CHUNK = 128
_FILLS_PER_CHUNK = 80
_TRADERS_PER_CHUNK = 160
_ORDERS_PER_CHUNK = 600
_CANCELS_PER_CHUNK = 50


def dump(book: Book) -> Iterator[bytes]:
    """Yield the state in chunks of at most 64 KiB. The book must not change meanwhile."""
    settings = (book.max_open_orders, book.rate_commands, book.rate_window_ms)
    yield _packed("b", [FORMAT, book.arrivals, book.next_id, book.is_halted, *settings])
    pairs = list(book.pairs.values())
    yield from _chunks("p", [], map(_pair_row, pairs), _PAIRS_PER_CHUNK)
    for pair in pairs:
        yield from _chunks("f", [pair.place], pair.fills.oldest_first(), _FILLS_PER_CHUNK)
    traders = list(book.traders.values())
    yield from _chunks("t", [], map(_trader_row, traders), _TRADERS_PER_CHUNK)
    places = {trader.name: place for place, trader in enumerate(traders)}
    orders = book.orders.by_arrival()
    owners = map(places.__getitem__, map(_owner, orders))
    yield from _chunks("o", [], map(_order_row, orders, owners, map(book.is_unfinished, orders)), _ORDERS_PER_CHUNK)
    yield from _chunks("c", [], _cancel_rows(book.pending), _CANCELS_PER_CHUNK)
    yield _packed("e", [len(book.orders)])


def load(book: Book, chunks: Iterable[bytes]) -> Iterator[None]:
    """Fill an empty book. Raises ValueError if the snapshot is incomplete or inconsistent."""
    pairs: list[Pair] = []
    traders: list[Trader] = []
    sessions: dict[int, Session] = {}
    arrival: i64 = 0
    letter = ""
    for chunk in chunks:
        letter, *rows = unpack(chunk, arrays=tuple)
        if letter == "o":
            arrival = load_orders(book, rows, pairs, traders, sessions, arrival)
        elif letter == "t":
            traders += [_load_trader(book, row) for row in rows]
        elif letter == "f":
            pairs[rows[0]].fills.restore(rows[1:])
        elif letter == "p":
            pairs += [_load_pair(book, row) for row in rows]
        elif letter == "c":
            _load_cancels(book, rows)
        elif letter == "b":
            _load_settings(book, rows)
        elif letter != "e" or rows[0] != len(book.orders):
            raise ValueError(f"unexpected chunk {letter!r} with {rows[:1]!r} in the snapshot of the book")
        yield
    if letter != "e":
        raise ValueError("the snapshot of the book is incomplete")
    if arrival > book.arrivals:
        raise _contradiction(f"an order has arrival number {arrival}, of {book.arrivals} that were given")
    for pair in pairs:
        _check_pair(pair)


def _contradiction(what: str) -> ValueError:
    return ValueError(f"the snapshot of the book contradicts itself: {what}")


def load_orders(
    book: Book, rows: list[Any], pairs: list[Pair], traders: list[Trader], sessions: dict[int, Session], last: i64
) -> i64:
    """Add orders that arrived after number ``last``. Returns the arrival number of the newest."""
    for number, pair, side, price, total, open_, trader, session, arrival, expiry, terms, *unfinished in rows:
        order = LiveOrder(pairs[pair].bids if side == BID else pairs[pair].asks, traders[trader])
        order.number = number
        order.price = price
        order.quantity = total
        order.open = open_
        order.arrival = arrival
        order.expiry = NEVER if expiry is None else expiry
        order.time_in_force = GTC if expiry is None else GTD
        order.post_only = terms >= 8
        order.self_trade = terms % 8
        if session:
            if session not in sessions:
                sessions[session] = Session(session)
            order.session = sessions[session]
        if book.orders.get(number) is not None:
            raise _contradiction(f"it contains order {number} twice")
        if order.arrival <= last:
            raise _contradiction(f"order {number} has arrival number {arrival}, but follows number {last}")
        if order.open < 1 or order.open > order.quantity:
            raise _contradiction(f"order {number} has {open_} open of {total}")
        if unfinished:
            order.kind, order.time_in_force = unfinished
            book.link_unfinished(order)
        else:
            book.link(order, order.side.level_at(order.price))
        last = order.arrival
    return last


def _owner(order: LiveOrder) -> str:
    return order.trader.name


def _order_row(order: LiveOrder, trader: int, is_unfinished: bool) -> tuple[Any, ...]:
    side = order.side
    session = 0 if order.session is None else order.session.id
    expiry = None if order.expiry == NEVER else order.expiry
    terms = order.self_trade + (8 if order.post_only else 0)
    where = (order.number, side.pair.place, side.code, order.price, order.quantity, order.open)
    row = (*where, trader, session, order.arrival, expiry, terms)
    return (*row, order.kind, order.time_in_force) if is_unfinished else row


def _load_settings(book: Book, rows: list[Any]) -> None:
    if rows[0] != FORMAT:
        raise ValueError(f"the snapshot of the book has format {rows[0]!r}; this version supports {FORMAT}")
    book.arrivals, book.next_id, book.is_halted = rows[1], rows[2], rows[3]
    book.max_open_orders, book.rate_commands, book.rate_window_ms = rows[4], rows[5], rows[6]


def _pair_row(pair: Pair) -> tuple[Any, ...]:
    limits = (pair.max_quantity, pair.min_price, pair.max_price, pair.is_halted)
    return (pair.name, pair.tick, pair.lot, pair.fills.capacity, *limits, pair.fills.count, pair.fills.chain)


def _load_pair(book: Book, row: Any) -> Pair:
    name, tick, lot, capacity, max_quantity, min_price, max_price, is_halted, count, chain = row
    if name in book.pairs:
        raise _contradiction(f"it contains pair {name} twice")
    pair = Pair(name, len(book.pairs), tick, lot, capacity)
    pair.max_quantity = max_quantity
    pair.min_price = min_price
    pair.max_price = max_price
    pair.is_halted = is_halted
    pair.fills.count = count
    pair.fills.chain = chain
    book.pairs[name] = pair
    return pair


def _cancel_rows(pending: PendingCancels) -> Iterator[tuple[Any, ...]]:
    for pair in pending.pairs:
        yield ("p", pair)
    for session in pending.sessions:
        yield ("s", session)
    for cancel in pending.traders.values():
        yield ("t", cancel.trader, cancel.again, 0 if cancel.next is None else cancel.next.number, cancel.last)
        for pair, through in cancel.through.items():
            yield ("m", pair, through)


def _load_cancels(book: Book, rows: list[Any]) -> None:
    pending = book.pending
    for kind, *fields in rows:
        if kind == "p":
            pending.pairs[fields[0]] = book.pairs[fields[0]]
        elif kind == "s":
            pending.sessions[fields[0]] = True
        elif kind == "t":
            name, again, next_id, last = fields
            following = book.orders.get(next_id) if next_id else None
            if next_id and (following is None or following.trader.name != name):
                raise _contradiction(
                    f"a mass cancel of {name} continues at order {next_id}, which is not one of theirs"
                )
            cancel = TraderCancel(name, following)
            cancel.again = again
            cancel.last = last
            pending.traders[name] = cancel
        elif kind == "m" and pending.traders:
            next(reversed(pending.traders.values())).through[fields[0]] = fields[1]
        else:
            raise ValueError(f"unexpected mass cancel of kind {kind!r} in the snapshot of the book")


def _check_pair(pair: Pair) -> None:
    bid, ask, fills = pair.bids.best, pair.asks.best, pair.fills
    if bid is not None and ask is not None and bid.price >= ask.price:
        raise _contradiction(f"{pair.name} has a bid at {bid.price} and an ask at {ask.price}")
    if len(fills.items) != min(fills.count, fills.capacity):
        raise _contradiction(f"{pair.name} keeps {fills.capacity} of {fills.count} fills, but has {len(fills.items)}")


def _trader_row(trader: Trader) -> tuple[Any, ...]:
    limits = (trader.max_open_orders, trader.rate_commands, trader.rate_window_ms)
    return (trader.name, *limits, trader.window_end, trader.window_count)


def _load_trader(book: Book, row: Any) -> Trader:
    name, max_open_orders, rate_commands, rate_window_ms, window_end, window_count = row
    if name in book.traders:
        raise _contradiction(f"it contains trader {name} twice")
    trader = Trader(name)
    trader.max_open_orders = max_open_orders
    trader.rate_commands = rate_commands
    trader.rate_window_ms = rate_window_ms
    trader.window_end = window_end
    trader.window_count = window_count
    book.touch(trader)
    if trader.window_end:
        heappush(book.windows, (window_end, name))
    return trader


def _chunks(letter: str, front: list[Any], rows: Iterable[Any], limit: int) -> Iterator[bytes]:
    gathered: list[Any] = []
    for row in rows:
        gathered.append(row)
        if len(gathered) == limit:
            yield _packed(letter, front + gathered)
            gathered = []
    if gathered:
        yield _packed(letter, front + gathered)


def _packed(letter: str, rows: list[Any]) -> bytes:
    packed: bytes = msgpack.packb([letter, *rows])
    return packed
