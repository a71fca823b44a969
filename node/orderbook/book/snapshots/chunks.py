"""Write and restore snapshots of the book, as msgpack rows in chunks of bounded size.

Each chunk is a msgpack array of a letter and rows. Chunks without rows are omitted, except for the first and the last.

===  ================================================================================================================
b    once, without rows: format, arrivals, next id, is halted, max open orders, rate commands, rate window, max
     stops, finished kept, hash of finished orders, has accounts, trade floor, awaits resume, reference days, horizon,
     horizon of the revocations
a    assets: name, decimals, supply
p    pairs: name, tick, lot, fills kept, max quantity, min price, max price, is halted, the centre and the
     exhausted sides of its stops, is delisted, revision, fills, chain, last price, last trade id, controls
f    the index of a pair, and its fills, oldest first: log index, ordinal, event
u    busy pairs, in turn: pair, id of the unfinished order, lowest and highest price that triggered stops
q    the index of a pair, and the fills that triggered its stops: trade id, price
t    traders, by name: name, has account, max open orders, rate commands, rate window, window end, window count,
     max stops, is suspended, is closed, deadline
s    suspensions: trader, reason, whether withdrawals are frozen, since
v    revocations, oldest first: name, first valid time of issue
g    discounts: trader, maker, taker
m    balances: trader, asset, free, held, carry
w    open withdrawals: the fields of a ``Withdrawal``
d    runs of records, see ``references``
o    open orders, see ``order_rows``
k    kept orders, by trader in turn
r    reservations: trader, the halves of the digest, order id, end
c    mass cancels: ["p", pair], ["s", session], ["t", trader, again, id of the next order, last arrival to cancel,
     reason], each followed by its ["m", pair, last arrival to cancel]
x    a mailbox, or a run of its items; see ``mailboxes``
e    once, without rows: the number of open orders
===  ================================================================================================================

Open orders are sorted by arrival, like all queues. Most rows refer to pairs, assets and traders by position. ``load``
yields after each chunk. It rejects inconsistent orders, pairs and fills, because they would corrupt the lists and
indexes.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from heapq import heappush
from typing import Any

import msgpack
from mypy_extensions import i64

from orderbook.book.messages.constants import OK, STATUS_WAITING
from orderbook.book.messages.queries import Suspension
from orderbook.book.rules.accounts import change_balance, need
from orderbook.book.rules.assets import connect_assets
from orderbook.book.rules.finished import keep, kept_orders, reserve
from orderbook.book.snapshots.order_rows import SESSION_AT, from_row, has_partner, to_row
from orderbook.book.state.book import Book
from orderbook.book.state.ledger import Withdrawal
from orderbook.book.state.orders import LiveOrder, TraderState
from orderbook.book.state.pairs import Pair
from orderbook.book.state.pending_cancels import TraderCancel
from raftgroup.packing import unpack

FORMAT = 1
_PAIRS_PER_CHUNK = 128
_FILLS_PER_CHUNK = 80
_TRADERS_PER_CHUNK = 160
_SHORT_ROWS_PER_CHUNK = 600
_ORDERS_PER_CHUNK = 180
_CANCELS_PER_CHUNK = 50
_WITHDRAWALS_PER_CHUNK = 48
_RESTRICTIONS_PER_CHUNK = 32
_RECORDS_PER_RUN = 32
_RUNS_PER_CHUNK = 60


def dump(book: Book) -> Iterator[bytes]:
    """Yield the state in chunks of at most 64 KiB. The book must not change meanwhile."""
    defaults = book.defaults
    settings: list[int] = [defaults.max_open_orders, defaults.rate_commands, defaults.rate_window_ms]
    settings += [defaults.max_stops, book.kept.most_of_one, book.kept.checksum, book.has_accounts]
    settings += [book.trade_floor, book.awaits_resume, book.ledger.reference_days, book.ledger.references.horizon]
    yield _packed("b", [FORMAT, book.arrivals, book.next_id, book.is_halted, *settings, book.revocations.horizon])
    assets = [(asset.name, asset.decimals, asset.supply) for asset in book.ledger.assets.values()]
    yield from _chunks("a", [], assets, _SHORT_ROWS_PER_CHUNK)
    yield from _chunks("p", [], [_pair_row(pair) for pair in book.pairs_by_index], _PAIRS_PER_CHUNK)
    for pair in book.pairs_by_index:
        yield from _chunks("f", [pair.index], pair.fills.oldest_first(), _FILLS_PER_CHUNK)
    yield from _chunks("u", [], [_busy_row(book, pair) for pair in book.busy.values()], _SHORT_ROWS_PER_CHUNK)
    for pair in book.busy.values():
        yield from _chunks("q", [pair.index], pair.stops.fills, _SHORT_ROWS_PER_CHUNK)
    traders = [book.traders[name] for name in sorted(book.traders)]  # a restore then only appends to the directory
    yield from _chunks("t", [], _trader_rows(traders), _TRADERS_PER_CHUNK)
    suspensions = ((name, *suspension) for name, suspension in book.suspensions.by_trader.items())
    yield from _chunks("s", [], suspensions, _RESTRICTIONS_PER_CHUNK)
    yield from _chunks("v", [], book.revocations.by_name.items(), _RESTRICTIONS_PER_CHUNK)
    trader_indexes = {trader.name: index for index, trader in enumerate(traders)}
    yield from _chunks("g", [], _discount_rows(traders), _SHORT_ROWS_PER_CHUNK)
    yield from _chunks("m", [], _balance_rows(traders), _SHORT_ROWS_PER_CHUNK)
    yield from _chunks("w", [], book.ledger.withdrawals.values(), _WITHDRAWALS_PER_CHUNK)
    yield from _chunks("d", [], book.ledger.references.runs(_RECORDS_PER_RUN), _RUNS_PER_CHUNK)
    yield from _chunks("o", [], _order_rows(book.orders.by_arrival(), trader_indexes), _ORDERS_PER_CHUNK)
    kept = [order for trader in book.kept.traders for order in kept_orders(book, trader)]
    yield from _chunks("k", [], _order_rows(kept, trader_indexes), _ORDERS_PER_CHUNK)
    yield from _chunks("r", [], book.reserved.rows(trader_indexes), _SHORT_ROWS_PER_CHUNK)
    yield from _chunks("c", [], _cancel_rows(book), _CANCELS_PER_CHUNK)
    for rows in book.mailboxes.chunks():
        yield _packed("x", rows)
    yield _packed("e", [len(book.orders)])


def load(book: Book, chunks: Iterable[bytes]) -> Iterator[None]:
    """Fill an empty book. Raises ValueError if the snapshot is incomplete or inconsistent."""
    loader = _Loader(book)
    letter = ""
    for chunk in chunks:
        letter, *rows = unpack(chunk, arrays=tuple)
        loader.load(letter, rows)
        yield
    if letter != "e":
        raise ValueError("the snapshot of the book is incomplete")
    if loader.arrival > book.arrivals:
        raise _contradiction(f"an order has arrival number {loader.arrival}, of {book.arrivals} that were given")
    for pair in book.pairs_by_index:
        _check_pair(pair)


def _contradiction(what: str) -> ValueError:
    return ValueError(f"the snapshot of the book contradicts itself: {what}")


class _Loader:
    """Adds chunks to a book, and remembers what later chunks refer to."""

    def __init__(self, book: Book) -> None:
        self.book = book
        self.pairs: list[Pair] = []
        self.traders: list[TraderState] = []
        self.unfinished: set[int | None] = set()  # order ids
        self.arrival: i64 = 0  # of the last open order

    def load(self, letter: str, rows: list[Any]) -> None:
        if letter == "b":
            _load_settings(self.book, *rows)
        elif letter == "f":
            index, *fills = rows
            self.pairs[index].fills.restore(fills)
        elif letter == "q":
            index, *fills = rows
            self.pairs[index].stops.fills.extend(fills)
        elif letter == "c":
            _load_cancels(self.book, rows)
        elif letter == "x":
            self.book.note_mailboxes(self.book.mailboxes.load(rows))
        elif letter in ("o", "k", "r", "t", "s", "v", "g", "m", "w", "d", "p", "u", "a"):
            for row in rows:
                self._load_row(letter, row)
        elif letter != "e" or rows != [len(self.book.orders)]:
            raise ValueError(f"unexpected chunk {letter!r} with {repr(rows)[:40]} in the snapshot of the book")

    def _load_row(self, letter: str, row: Any) -> None:
        book = self.book
        if letter == "o":
            self._load_open_order(row)
        elif letter == "k":
            keep(book, from_row(row, self.pairs, self.traders))
        elif letter == "r":
            trader, high, low, order_id, until = row
            reserve(book, self.traders[trader], (high, low), order_id, until)
        elif letter == "t":
            self.traders.append(_load_trader(book, row))
        elif letter == "s":
            name, reason, freezes, since = row
            book.size += book.suspensions.replace(name, Suspension(reason, freezes, since))
        elif letter == "v":
            name, valid_from = row
            book.revocations.add(name, valid_from)
        elif letter == "g":
            trader, maker, taker = row
            self.traders[trader].maker_discount, self.traders[trader].taker_discount = maker, taker
            book.touch(self.traders[trader])
        elif letter == "m":
            trader, asset, free, held, carry = row
            if not 0 <= asset < len(book.ledger.assets):
                raise _contradiction(f"a balance has asset number {asset}, of {len(book.ledger.assets)}")
            change_balance(book, self.traders[trader], asset, free, held)
            self.traders[trader].set_carry(asset, carry)
        elif letter == "d":
            book.ledger.references.restore(row)
        elif letter == "w":
            book.ledger.open(Withdrawal(*row))
        elif letter == "p":
            self.pairs.append(_load_pair(book, row))
        elif letter == "u":
            index, unfinished, lowest, highest = row
            pair = self.pairs[index]
            book.busy[pair.name] = pair
            self.unfinished.add(unfinished)
            pair.stops.lowest, pair.stops.highest = lowest, highest
        else:
            name, decimals, supply = row
            book.ledger.define(name, decimals).supply = supply

    def _load_open_order(self, row: Any) -> None:
        book = self.book
        order = from_row(row, self.pairs, self.traders)
        order.session = book.session_for(row[SESSION_AT])
        number = order.number
        if book.orders.get(number) is not None:
            raise _contradiction(f"it contains order {number} twice")
        if order.arrival <= self.arrival:
            raise _contradiction(
                f"order {number} has arrival number {order.arrival}, but follows number {self.arrival}"
            )
        if order.open < 1 or order.open > order.quantity:
            raise _contradiction(f"order {number} has {order.open} open of {order.quantity}")
        if order.is_finished() or (order.status == STATUS_WAITING and order.trigger() is None):
            raise _contradiction(f"open order {number} cannot have status {order.status}")
        self.arrival = order.arrival
        if order.status == STATUS_WAITING:
            book.link_waiting(order)
        elif number in self.unfinished:
            book.link_unfinished(order)
        else:
            book.link(order, order.side.level_at(order.price))
        if book.has_accounts:
            order.held = need(order)
        if has_partner(row) and order.status != STATUS_WAITING:
            _link_to_stop(book, order)


def _link_to_stop(book: Book, limit: LiveOrder) -> None:
    """Restore the link between a limit order and its stop, which arrived before it."""
    stop = book.orders.get(book.details_of(limit).linked_id)
    if stop is None or stop.status != STATUS_WAITING:
        raise _contradiction(f"the stop that is linked to order {limit.number} is missing")
    book.details_of(limit).partner, book.details_of(stop).partner = stop, limit
    if book.has_accounts:
        stop.held = need(stop)


def _order_rows(orders: list[LiveOrder], trader_indexes: dict[str, int]) -> Iterator[tuple[Any, ...]]:
    for order in orders:
        yield to_row(order, trader_indexes)


def _discount_rows(traders: list[TraderState]) -> Iterator[tuple[Any, ...]]:
    for index, trader in enumerate(traders):
        if trader.has_discount():
            yield (index, trader.maker_discount, trader.taker_discount)


def _balance_rows(traders: list[TraderState]) -> Iterator[tuple[Any, ...]]:
    for index, trader in enumerate(traders):
        for asset in range(trader.count_assets()):
            yield (index, asset, *trader.balance(asset), trader.carry(asset))


def _busy_row(book: Book, pair: Pair) -> tuple[Any, ...]:
    order = book.unfinished.get(pair.name)
    return (pair.index, None if order is None else order.number, pair.stops.lowest, pair.stops.highest)


def _load_settings(book: Book, format: Any, *settings: Any) -> None:
    if format != FORMAT:
        raise ValueError(f"the snapshot of the book has format {format!r}; this version supports {FORMAT}")
    defaults, kept = book.defaults, book.kept
    book.arrivals, book.next_id, book.is_halted, defaults.max_open_orders, defaults.rate_commands, *rest = settings
    defaults.rate_window_ms, defaults.max_stops, kept.most_of_one, kept.checksum, book.has_accounts, *rest = rest
    book.trade_floor, book.awaits_resume, book.ledger.reference_days, book.ledger.references.horizon, *rest = rest
    [book.revocations.horizon] = rest


def _pair_row(pair: Pair) -> tuple[Any, ...]:
    limits = (
        pair.max_quantity,
        pair.min_price,
        pair.max_price,
        pair.is_halted,
        pair.stops.centre,
        pair.stops.exhausted,
        pair.is_delisted,
        pair.revision,
    )
    trading = (pair.fills.count, pair.fills.chain, pair.last_price, pair.last_trade_id, *pair.controls())
    return (pair.name, pair.tick, pair.lot, pair.fills.capacity, *limits, *trading)


def _load_pair(book: Book, row: Any) -> Pair:
    name, tick, lot, capacity, max_quantity, min_price, max_price, is_halted, centre, exhausted, *trading = row
    if name in book.pairs and not book.pairs[name].is_delisted:
        raise _contradiction(f"it contains pair {name} twice")
    pair = Pair(name, len(book.pairs_by_index), tick, lot, capacity)
    pair.max_quantity = max_quantity
    pair.min_price = min_price
    pair.max_price = max_price
    pair.is_halted = is_halted
    pair.stops.centre, pair.stops.exhausted = centre, exhausted
    pair.is_delisted, pair.revision, *trading = trading
    pair.fills.count, pair.fills.chain, pair.last_price, pair.last_trade_id, *controls = trading
    pair.set_controls(controls)
    if book.has_accounts and connect_assets(book, pair) != OK:
        raise _contradiction(f"pair {name} does not fit its assets")
    book.add_pair(pair)
    return pair


def _cancel_rows(book: Book) -> Iterator[tuple[Any, ...]]:
    pending = book.pending
    for pair in pending.pairs:
        yield ("p", pair)
    for session in pending.sessions:
        yield ("s", session)
    for cancel in pending.traders.values():
        next_id = 0 if cancel.next is None else cancel.next.number
        yield ("t", cancel.trader, cancel.again, next_id, cancel.last, cancel.reason)
        for pair, through in cancel.through.items():
            yield ("m", pair, through)


def _load_cancels(book: Book, rows: list[Any]) -> None:
    pending = book.pending
    for kind, *fields in rows:
        if kind == "p":
            [pair] = fields
            pending.pairs[pair] = book.pairs[pair]
        elif kind == "s":
            [session] = fields
            pending.sessions[session] = True
        elif kind == "t":
            name, again, next_id, last, reason = fields
            following = book.orders.get(next_id) if next_id else None
            if next_id and (following is None or following.trader.name != name):
                raise _contradiction(
                    f"a mass cancel of {name} continues at order {next_id}, which is not one of theirs"
                )
            cancel = TraderCancel(name, following)
            cancel.again = again
            cancel.last = last
            cancel.reason = reason
            pending.traders[name] = cancel
        elif kind == "m" and pending.traders:
            pair, last = fields
            next(reversed(pending.traders.values())).through[pair] = last
        else:
            raise ValueError(f"unexpected mass cancel of kind {kind!r} in the snapshot of the book")


def _check_pair(pair: Pair) -> None:
    bid, ask, fills = pair.bids.best, pair.asks.best, pair.fills
    if bid is not None and ask is not None and bid.price >= ask.price:
        raise _contradiction(f"{pair.name} has a bid at {bid.price} and an ask at {ask.price}")
    if len(fills.items) != min(fills.count, fills.capacity):
        raise _contradiction(f"{pair.name} keeps {fills.capacity} of {fills.count} fills, but has {len(fills.items)}")


def _trader_rows(traders: list[TraderState]) -> Iterator[tuple[Any, ...]]:
    for trader in traders:
        limits = [trader.max_open_orders, trader.rate_commands, trader.rate_window_ms]
        controls = (trader.max_stops, trader.is_suspended, trader.is_closed, trader.deadline)
        yield (trader.name, trader.has_account, *limits, trader.window_end, trader.window_count, *controls)


def _load_trader(book: Book, row: Any) -> TraderState:
    name, has_account, max_open_orders, rate_commands, rate_window_ms, window_end, window_count, *controls = row
    if name in book.traders:
        raise _contradiction(f"it contains trader {name} twice")
    trader = TraderState(name)
    trader.has_account = has_account
    trader.max_open_orders = max_open_orders
    trader.rate_commands = rate_commands
    trader.rate_window_ms = rate_window_ms
    trader.window_end = window_end
    trader.window_count = window_count
    trader.max_stops, trader.is_suspended, trader.is_closed, deadline = controls
    book.closed_accounts += int(trader.is_closed)
    book.timers.set(trader, deadline)
    book.touch(trader)
    book.directory.catch_up(1)
    if trader.is_suspended:
        book.directory.note_suspension(trader)
    if trader.window_end:
        heappush(book.rate_windows, (window_end, name))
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
