"""Finished plain orders as rows of integers, for ``finished``.

Nearly every command finishes an order and drops an old one. If those were objects, each drop would wait for main
memory. Here a drop touches nothing: the finished orders of a trader have serial numbers, and a row is free if its
number is at most ``TraderState.dropped``. New orders take the free rows in a circle, which the processor reads ahead.
At least half of the rows are free.

The position of a row never affects events, snapshots or the state hash.
"""

from __future__ import annotations

from typing import Final, final

from librt.vecs import append, vec
from mypy_extensions import i64

from orderbook.book._compiled import u8
from orderbook.book.state.orders import Details, LiveOrder, TraderState
from orderbook.book.state.pairs import Pair

_WIDTH: Final = 13


@final
class OrderTable:
    __slots__ = ("_cells", "_last", "_owners")

    def __init__(self) -> None:
        self._cells = vec[i64]()
        self._owners: Final[list[TraderState]] = []  # by row
        self._last: i64 = 0  # the row that was reused last

    def add(self, order: LiveOrder, serial: i64, kept: i64) -> None:
        """Store an order. ``kept`` is the number of kept orders of all traders, including this one."""
        trader = order.trader
        row = self._new_row(trader) if len(self._owners) < 2 * kept else self._free_row(trader)
        cells = self._cells
        at = row * _WIDTH
        cells[at], cells[at + 1], cells[at + 2] = serial, trader.last_row, order.number
        cells[at + 3], cells[at + 4], cells[at + 5] = order.price, order.quantity, order.open
        cells[at + 6], cells[at + 7], cells[at + 8] = order.arrival, order.expiry, order.created
        cells[at + 9], cells[at + 10], cells[at + 11] = order.updated, order.value, order.fee()
        cells[at + 12] = _pack_codes(order)
        trader.last_row = row

    def orders_of(self, trader: TraderState, count: i64, pairs: list[Pair], number: i64) -> dict[int, LiveOrder]:
        """Return a trader's last ``count`` orders by serial number. Unless ``number`` is 0, only those with that id."""
        orders: dict[int, LiveOrder] = {}
        row = trader.last_row
        for _order in range(count):
            at = row * _WIDTH
            if number == 0 or self._cells[at + 2] == number:
                orders[self._cells[at]] = self._read(at, trader, pairs)
            row = self._cells[at + 1]
        return orders

    def _read(self, at: i64, trader: TraderState, pairs: list[Pair]) -> LiveOrder:
        cells = self._cells
        order = _unpack_codes(cells[at + 12], trader, pairs)
        order.number = cells[at + 2]
        order.price, order.quantity, order.open = cells[at + 3], cells[at + 4], cells[at + 5]
        order.arrival, order.expiry, order.created = cells[at + 6], cells[at + 7], cells[at + 8]
        order.updated, order.value, fee = cells[at + 9], cells[at + 10], cells[at + 11]
        if fee:
            order.details = Details()
            order.details.fee = fee
        return order

    def _new_row(self, trader: TraderState) -> i64:
        for _cell in range(_WIDTH):
            self._cells = append(self._cells, 0)
        self._owners.append(trader)
        return len(self._owners) - 1

    def _free_row(self, trader: TraderState) -> i64:
        row = self._last
        while True:
            row += 1
            if row == len(self._owners):
                row = 0
            if self._cells[row * _WIDTH] <= self._owners[row].dropped:
                self._owners[row] = trader
                self._last = row
                return row


def _pack_codes(order: LiveOrder) -> i64:
    terms = i64(order.kind | order.time_in_force << 4) | i64(order.self_trade) << 8 | i64(order.post_only) << 12
    end = i64(order.status) << 16 | i64(order.reason) << 24
    return terms | end | i64(order.side.is_bid) << 32 | order.side.pair.index << 33


def _unpack_codes(codes: i64, trader: TraderState, pairs: list[Pair]) -> LiveOrder:
    pair = pairs[codes >> 33]
    order = LiveOrder(pair.bids if codes >> 32 & 1 else pair.asks, trader)
    order.kind, order.time_in_force, order.self_trade = u8(codes & 0xF), u8(codes >> 4 & 0xF), u8(codes >> 8 & 0xF)
    order.post_only = codes >> 12 & 1 == 1
    order.status, order.reason = u8(codes >> 16 & 0xFF), u8(codes >> 24 & 0xFF)
    return order
