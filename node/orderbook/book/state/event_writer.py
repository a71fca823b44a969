"""Write events as msgpack, without creating Python objects for them. ``events`` lists their fields.

Most members never read the events of an entry, and the accepting node sends them without decoding them.
``packing.PackedEvents`` decodes them to tuples on demand.

Events about orders have a method each. The others are rare, and go through ``write``. ``visibility``
reads these bytes, and must support every format that is used here.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import lru_cache
from typing import Any, Final, final

from librt.strings import BytesWriter, write_i16_le, write_i32_be, write_i64_be
from mypy_extensions import i64

from orderbook.book._compiled import i16, i32, u8
from orderbook.book.messages import constants as c
from orderbook.book.state.orders import Details, LiveOrder, pack_text
from orderbook.book.state.pairs import Trade
from raftgroup.packing import PackedEvents

NO_COMMAND: Final = -1
_MAX_EVENT_BYTES: Final = 200  # on average; the limits for stored events count a fixed size for each
_REPORT_FIELDS: Final = 39
_NO_TRADE: Final = bytes([0, 0, 0, 0, c.FALSE])  # the fields of a report from ``trade_id`` to ``is_maker``
_NO_TRIGGER: Final = bytes([0, c.FALSE, 0, 0, 0])  # and from ``trigger_price`` to ``activation_price``
_NO_DETAILS: Final = bytes(3) + _NO_TRIGGER + bytes([0, c.FIXSTR, c.FIXSTR])  # and from ``display`` on
_shared: Final = lru_cache(maxsize=4096)(str)


@final
class EventWriter:
    """Collects the events of one call of the state machine. ``offset`` is that of the current command.

    ``copies`` are the events for mailboxes: trader, cause of the report, position in this call, and bytes. The cause
    is 0 for the other answers to a delivered command.
    """

    __slots__ = ("_out", "_resting_end", "_resting_start", "copies", "count", "is_delivering", "offset", "unrequested")

    def __init__(self) -> None:
        self.offset: i64 = NO_COMMAND
        self.count: i64 = 0
        self.unrequested: i64 = 0  # events without a command
        self._out: Final = BytesWriter()
        self._resting_start: i64 = 0
        self._resting_end: i64 = 0
        self.is_delivering = False
        self.copies: Final[list[tuple[str, int, int, bytes]]] = []

    def take(self) -> Sequence[tuple[Any, ...]]:
        """Return the events, and reset the writer."""
        data = self._out.getvalue()
        events = PackedEvents(data, self.count, self.unrequested)
        has_long_names = len(data) > self.count * _MAX_EVENT_BYTES
        self._out.truncate(0)
        self.offset = NO_COMMAND
        self.count = self.unrequested = 0
        if has_long_names:  # bytes repeat a name in each event, but tuples can share it
            return [tuple([_shared(field) if isinstance(field, str) else field for field in event]) for event in events]
        return events

    def write(self, kind: i64, *fields: int | str) -> None:
        """Write any event. ``fields`` are those after the offset."""
        start: i64 = len(self._out)
        self._begin(kind, 2 + len(fields), 0)
        for field in fields:
            if isinstance(field, str):
                self._out.write(pack_text(field))
            elif isinstance(field, bool):
                self._boolean(field)
            else:
                self._integer(field)
        if self.is_delivering:
            self._copy("", 0, start)

    def accepted(self, order: LiveOrder) -> None:
        """Write ``accepted``. Its last four fields are omitted if all of them have their defaults."""
        revision = order.side.pair.revision
        with_terms = order.expiry != c.NEVER or order.post_only or order.self_trade != c.ALLOW or revision != 0
        self._begin(c.ACCEPTED, 14 if with_terms else 11, revision)
        self._order(order)
        shown = order.shown()
        self._integer(shown)
        self._resting(shown)
        self._out.write(order.trader.packed_name)
        self._two_bytes(i64(order.kind), i64(order.time_in_force))
        if with_terms:
            self._terms(order)
            self._revision(order)

    def amended(self, order: LiveOrder, old_price: i64, old_quantity: i64, old_open: i64, kept_place: bool) -> None:
        self._begin(c.AMENDED, 14, order.side.pair.revision)
        self._order(order)
        self._integer(order.shown_total())
        self._integer(order.shown())
        self._resting(order.shown())
        self._out.write(order.trader.packed_name)
        self._integer(old_price)
        self._integer(old_quantity)
        self._integer(old_open)
        self._boolean(kept_place)
        self._revision(order)

    def reduce_resting(self, resting: i64) -> None:
        """Correct ``resting`` in the last ``accepted`` or ``amended`` event, after its order was matched.

        The event was written with the whole open quantity, so the new value fits into the same bytes.
        """
        at = self._resting_end
        while at > self._resting_start:
            at -= 1
            self._out[at] = u8(resting & 0xFF)
            resting >>= 8

    def fill(self, trade: Trade, bid: LiveOrder, ask: LiveOrder) -> None:
        self._begin(c.FILL, 14, bid.side.pair.revision)
        self._wide_integer(bid.number)
        self._wide_integer(ask.number)
        self._out.write(bid.side.pair.packed_name)
        self._integer(trade.price)
        self._integer(trade.quantity)
        self._code(trade.taker_side)
        self._integer(trade.bid_open)
        self._integer(trade.ask_open)
        self._wide_integer(trade.time_ms)
        self._out.write(bid.trader.packed_name)
        self._out.write(ask.trader.packed_name)
        self._wide_integer(trade.number)
        self._revision(bid)

    def cancelled(self, order: LiveOrder, quantity: i64, open: i64, reason: i64) -> None:
        self._begin(c.CANCELLED, 10, order.side.pair.revision)
        self._order(order)
        self._integer(quantity)
        self._integer(open)
        self._out.write(order.trader.packed_name)
        self._code(reason)
        self._revision(order)

    def expired(self, order: LiveOrder) -> None:
        self._begin(c.EXPIRED, 8, order.side.pair.revision)
        self._order(order)
        self._integer(order.shown())
        self._out.write(order.trader.packed_name)
        self._revision(order)

    def continued(self, order: LiveOrder, resting: i64) -> None:
        self._begin(c.CONTINUED, 10, order.side.pair.revision)
        self._order(order)
        self._integer(max(order.shown_total(), resting))  # a part can exceed ``display``; see ``matching``
        self._integer(max(order.shown(), resting))
        self._integer(resting)
        self._out.write(order.trader.packed_name)
        self._revision(order)

    def report(self, order: LiveOrder, execution: i64) -> None:
        """Write an execution report without a fill, if the order has reports."""
        details = order.details
        if details is not None:
            self._report(order, details, execution)

    def report_status(self, order: LiveOrder) -> None:
        """Write the state of an order, even if it has no reports."""
        details = order.details
        self._report(order, Details() if details is None else details, c.EXECUTION_STATUS)

    def _report(self, order: LiveOrder, details: Details, execution: i64) -> None:
        start: i64 = len(self._out)
        self._report_state(order, details, execution)
        self._out.write(_NO_TRADE)
        self._report_terms(order, details)
        if order.trader.has_mailbox:
            self._copy(order.trader.name, execution, start)

    def report_trade(self, order: LiveOrder, trade: Trade, fee: i64) -> None:
        """Write the execution report of a fill, if the order has reports."""
        details = order.details
        if details is not None:
            start: i64 = len(self._out)
            self._report_state(order, details, c.EXECUTION_TRADE)
            self._wide_integer(trade.number)
            self._integer(trade.price)
            self._integer(trade.quantity)
            self._integer(fee)
            self._boolean(order.side.code != trade.taker_side)
            self._report_terms(order, details)
            if order.trader.has_mailbox:
                self._copy(order.trader.name, c.EXECUTION_TRADE, start)

    def _copy(self, trader: str, execution: i64, start: i64) -> None:
        """Copy the last event. The writer has no slices, and ``getvalue`` would copy all earlier events too."""
        event = BytesWriter()
        for at in range(start, i64(len(self._out))):
            event.append(self._out[at])
        self.copies.append((trader, execution, self.count - 1, event.getvalue()))

    def _report_state(self, order: LiveOrder, details: Details, execution: i64) -> None:
        self._begin(c.REPORT, _REPORT_FIELDS, order.side.pair.revision)
        self._order(order)
        quantity, open = order.reported()
        self._integer(quantity)
        self._integer(open)
        self._out.write(order.trader.packed_name)
        self._text(details.client_order_id)
        self._two_bytes(i64(order.kind), i64(order.time_in_force))
        self._code(execution)
        self._two_bytes(i64(order.status), i64(order.reason))
        self._integer(order.filled())
        self._wide_integer(order.value)
        self._integer(details.fee)
        self._wide_integer(order.created)
        self._wide_integer(order.updated)

    def _report_terms(self, order: LiveOrder, details: Details) -> None:
        self._terms(order)
        if details.has_terms():
            self._details(details)
        else:
            self._out.write(_NO_DETAILS)
        self._revision(order)

    def _details(self, details: Details) -> None:
        self._integer(details.display)
        self._integer(details.funds)
        self._integer(details.worst_price)
        trigger = details.trigger
        if trigger is None:
            self._out.write(_NO_TRIGGER)
        else:
            self._integer(trigger.price)
            self._boolean(trigger.take_profit)
            self._integer(trigger.ticks)
            self._integer(trigger.points)
            self._integer(trigger.activation)
        self._integer(details.linked_id)
        self._text(details.client_list_id)
        self._text(details.label)

    def _terms(self, order: LiveOrder) -> None:
        self._integer(i64(0) if order.expiry == c.NEVER else order.expiry)
        self._boolean(order.post_only)
        self._out.append(order.self_trade)

    def _revision(self, order: LiveOrder) -> None:
        if order.side.pair.revision != 0:
            self._integer(order.side.pair.revision)

    def _begin(self, kind: i64, length: i64, revision: i64) -> None:
        """Start an event of ``length`` fields. Unless ``revision`` is 0, ``_revision`` must add one more."""
        if revision != 0:
            length += 1
        self.count += 1
        if self.offset == NO_COMMAND:
            self.unrequested += 1
        if length < 16:
            self._two_bytes(c.FIXARRAY + length, kind)
        else:
            self._two_bytes(c.ARRAY_16, 0)
            self._two_bytes(length, kind)
        self._integer(self.offset)

    def _order(self, order: LiveOrder) -> None:
        self._wide_integer(order.number)
        self._out.write(order.side.packed_name)
        self._integer(order.limit_price())

    def _resting(self, quantity: i64) -> None:
        self._resting_start = len(self._out)
        if quantity > c.MAX_FIXINT:
            self._resting_start += 1  # behind the format byte
        self._integer(quantity)
        self._resting_end = len(self._out)

    def _code(self, code: i64) -> None:
        assert code <= c.MAX_FIXINT
        self._out.append(u8(code))

    def _two_bytes(self, first: i64, code: i64) -> None:
        assert code <= c.MAX_FIXINT
        write_i16_le(self._out, i16(code << 8 | first))

    def _integer(self, value: i64) -> None:
        """Write an integer from -32 on."""
        if value <= c.MAX_FIXINT:
            self._out.append(u8(value & 0xFF))
        else:
            self._wide_integer(value)

    def _wide_integer(self, value: i64) -> None:
        """Write an integer from 0 on that is rarely small enough for one byte."""
        if value <= 0x7FFFFFFF:
            self._out.append(c.UINT_32)
            write_i32_be(self._out, i32(value))
        else:
            self._out.append(c.UINT_64)
            write_i64_be(self._out, value)

    def _text(self, text: str) -> None:
        if text:
            self._out.write(pack_text(text))
        else:
            self._out.append(c.FIXSTR)

    def _boolean(self, value: bool) -> None:
        self._out.append(c.TRUE if value else c.FALSE)
