"""How events become trades, orders, candles and transfers. No I/O. The fields of a record are the columns of its table.

An order changes with its events until it has a ``report``. From then on only reports change it, because the other
events lack its hidden quantity.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import groupby
from typing import Any, NamedTuple

from msgspec import Struct
from msgspec.structs import asdict, replace

from orderbook.book.messages import constants as c
from orderbook.book.messages.enums import Execution, Side
from orderbook.book.messages.events import Accepted, Amended, Cancelled, Expired, Fill, PairDefined, Report, Transferred
from orderbook.book.messages.queries import AssetView, PairView
from orderbook.book.messages.raw_events import position_of, typed
from orderbook.protocol.candles import NO_TRADES, SECOND, STORED, Candle
from orderbook.protocol.feed_frames import Audited
from raftgroup.state_machine import RawEvent

_OF_ONE_ORDER = {c.ACCEPTED, c.CANCELLED, c.AMENDED, c.EXPIRED, c.REPORT}  # the id follows kind and offset
_EXECUTION = position_of(Report, "execution")
NOT_STORED = (c.REJECTED, c.MAILBOX_CHANGED)
StepsByRevision = Mapping[tuple[str, int], tuple[str, str]]  # (pair, revision): (tick, lot)
_REPEATS = (c.EXECUTION_DUPLICATE, c.EXECUTION_STATUS)
_REPORTED = (
    "quantity", "open", "filled", "value", "fee", "client_order_id", "client_list_id", "post_only", "take_profit",
)  # fmt: skip
_REPORTED_UNLESS_ZERO = (
    "price", "expires", "display", "funds", "worst_price", "trigger_price", "trailing_ticks", "trailing_bps",
    "activation_price", "linked_order_id",
)  # fmt: skip


class Position(NamedTuple):
    """The history has the entries of ``incarnation`` through ``log_index``, except for ``gaps`` ranges.

    Retention deletes trades and finished orders from before ``kept_from_ms``.
    """

    incarnation: str
    log_index: int
    gaps: int = 0
    kept_from_ms: int = 0


class Entry(NamedTuple):
    log_index: int
    time_ms: int
    events: list[RawEvent]
    audited: Sequence[Audited] = ()


def stored_events(entry: Entry) -> dict[int, RawEvent]:
    """Return the events by ordinal, without those that no rate limits and that change no order or balance."""
    return {
        ordinal: event
        for ordinal, event in enumerate(entry.events)
        if event[0] not in NOT_STORED and (event[0] != c.REPORT or event[_EXECUTION] not in _REPEATS)
    }


def entry_of(log_index: int, time_ms: int, stored: dict[int, RawEvent]) -> Entry:
    """Return an entry in which the result of ``stored_events`` has its ordinals again."""
    return Entry(log_index, time_ms, [stored.get(ordinal, (c.REJECTED,)) for ordinal in range(max(stored) + 1)])


class Definition(NamedTuple):
    """The steps of a revision of a pair, and the index at which the history has learnt them."""

    log_index: int
    pair: str
    revision: int
    tick: str
    lot: str


def definitions_of(entries: Iterable[Entry]) -> Iterator[Definition]:
    for entry in entries:
        for ordinal, event in enumerate(entry.events):
            if event[0] == c.PAIR_DEFINED:
                defined = typed(event, (entry.log_index, ordinal))
                assert isinstance(defined, PairDefined)
                yield Definition(entry.log_index, defined.pair, defined.revision, defined.tick, defined.lot)


class Batch(NamedTuple):
    """The entries with events or audit records from ``first`` to ``last``, or the reason why they are ``missing``.

    The group is asked for what events don't tell: the ``pairs`` after missing entries, and the ``assets``.
    """

    first: int
    last: int
    entries: list[Entry]
    missing: str = ""
    pairs: Sequence[PairView] = ()
    assets: Sequence[AssetView] = ()


class Trade(NamedTuple):
    """An *aggregate* is a run of fills of one taker at one price in one entry. Its first fill has its figures."""

    log_index: int
    ordinal: int
    id: int
    pair: str
    time_ms: int
    price: int
    quantity: int
    taker_side: str
    bid_order_id: int
    ask_order_id: int
    bid_trader: str
    ask_trader: str
    bid_fee: int = 0
    ask_fee: int = 0
    aggregate_quantity: int | None = None
    aggregate_last_id: int | None = None
    bid_list_id: int | None = None  # of a linked order: the id of the limit order
    ask_list_id: int | None = None
    revision: int = 0

    def candle(self, steps: StepsByRevision) -> Candle:
        tick, lot = steps[self.pair, self.revision]
        return Candle.of_trade(self.id, self.price, self.quantity, self.taker_side == "bid", tick, lot)

    def document(self, viewer: str | None) -> dict[str, Any]:
        """Return the fill with the name and the fee of ``viewer`` only. None shows those of both traders."""
        has_bid, has_ask = viewer in (None, self.bid_trader), viewer in (None, self.ask_trader)
        return {
            **self._public(),
            "trade_id": self.id,
            "pair": self.pair,
            "quantity": self.quantity,
            "bid_order_id": self.bid_order_id,
            "ask_order_id": self.ask_order_id,
            "bid_trader": self.bid_trader if has_bid else "",
            "ask_trader": self.ask_trader if has_ask else "",
            "bid_fee": str(self.bid_fee) if has_bid else None,
            "ask_fee": str(self.ask_fee) if has_ask else None,
            **({"bid_list_id": self.bid_list_id} if has_bid and self.bid_list_id else {}),
            **({"ask_list_id": self.ask_list_id} if has_ask and self.ask_list_id else {}),
        }

    def aggregate_document(self) -> dict[str, Any]:
        ids = {"first_id": self.id, "last_id": self.aggregate_last_id}
        return {**self._public(), **ids, "quantity": self.aggregate_quantity}

    def _public(self) -> dict[str, Any]:
        terms = {"price": self.price, "taker_side": self.taker_side, "revision": self.revision}
        return {"sequence": [self.log_index, self.ordinal], "time_ms": self.time_ms, **terms}


class Order(Struct):
    """An order is identified by the sequence of its first event, because clients may use an id again.

    ``complete`` is False if it may have changed in entries that are missing. ``ticks`` is the sum of price times
    quantity over the ``lots`` of the fills that the history has.
    """

    log_index: int
    ordinal: int
    time_ms: int
    id: int
    pair: str
    trader: str
    side: str
    type: str
    time_in_force: str
    self_trade: str
    price: int | None
    quantity: int
    open: int
    expires: int | None
    post_only: bool
    status: str = "open"
    reason: str | None = None
    filled: int = 0
    value: int = 0
    fee: int = 0
    client_order_id: str = ""
    display: int | None = None
    funds: int | None = None
    worst_price: int | None = None
    trigger_price: int | None = None
    take_profit: bool = False
    trailing_ticks: int | None = None
    trailing_bps: int | None = None
    activation_price: int | None = None
    linked_order_id: int | None = None
    client_list_id: str = ""
    updated_ms: int = 0
    complete: bool = True
    updated_index: int = 0
    finished: bool = False
    has_reports: bool = False
    ticks: int = 0
    lots: int = 0
    revision: int = 0

    @property
    def sequence(self) -> tuple[int, int]:
        return self.log_index, self.ordinal

    def document(self) -> dict[str, Any]:
        document = asdict(self)
        for internal in "log_index", "ordinal", "time_ms", "updated_index", "finished", "has_reports", "ticks", "lots":
            del document[internal]
        return document | {
            "sequence": list(self.sequence),
            "created_ms": self.time_ms,
            "average_price": self.ticks / self.lots if self.lots else None,
            "value": str(self.value),
            "fee": str(self.fee),
            "funds": None if self.funds is None else str(self.funds),
        }


class Transfer(NamedTuple):
    """One step of a transfer for one trader: the fields of an event ``transferred``. Amounts are in units."""

    log_index: int
    ordinal: int
    time_ms: int
    trader: str
    reference: str
    type: str
    status: str
    asset: str
    amount: int
    is_credit: bool
    free: int
    held: int
    transfer_ms: int
    author: str
    reason: str

    def changes(self) -> tuple[int, int]:
        """Return what this step adds to the whole balance, and to the amount in open requests for withdrawals."""
        if self.type != "withdrawal":
            return self.amount if self.is_credit else -self.amount, 0
        return -self.amount if self.status == "settled" else 0, self.amount if self.status == "held" else -self.amount

    def document(self) -> dict[str, Any]:
        document = self._asdict()
        sequence = [document.pop("log_index"), document.pop("ordinal")]
        return document | {"sequence": sequence, **{name: str(document[name]) for name in ("amount", "free", "held")}}


def transfers_of(entry: Entry) -> Iterator[Transfer]:
    for ordinal, event in enumerate(entry.events):
        if event[0] == c.TRANSFERRED:
            step = typed(event, (entry.log_index, ordinal))
            assert isinstance(step, Transferred)
            fields = {name: getattr(step, name) for name in Transfer._fields[2:]}
            yield Transfer(*step.sequence, **fields | {"type": step.type.value, "status": step.status.value})


class AuditRecord(NamedTuple):
    """``detail`` is a JSON object. ``trader`` repeats its field of that name, for searches."""

    log_index: int
    ordinal: int
    time_ms: int
    principal: str
    event: str
    trader: str
    detail: str

    def document(self) -> dict[str, Any]:
        what = {"principal": self.principal, "event": self.event, "detail": json.loads(self.detail)}
        return {"sequence": [self.log_index, self.ordinal], "time_ms": self.time_ms, **what}


def audit_records_of(entry: Entry) -> Iterator[AuditRecord]:
    for ordinal, principal, event, detail in entry.audited:
        trader = detail.get("trader", "")
        yield AuditRecord(entry.log_index, ordinal, entry.time_ms, principal, event, trader, json.dumps(detail))


# --- trades and candles -----------------------------------------------------------------------------------------------


def trades_of(entry: Entry) -> Iterator[Trade]:
    trades: list[Trade] = []
    for ordinal, event in enumerate(entry.events):
        if event[0] not in (c.FILL, c.REPORT):
            continue
        match typed(event, (entry.log_index, ordinal)):
            case Fill() as fill:
                terms = fill.pair, fill.time_ms, fill.price, fill.quantity, fill.taker_side.value
                parties = fill.bid_order_id, fill.ask_order_id, fill.bid_trader, fill.ask_trader
                trades.append(Trade(entry.log_index, ordinal, fill.trade_id, *terms, *parties, revision=fill.revision))
            case Report(execution=Execution.TRADE) as report:  # it follows its fill
                last, fee, list_id = trades[-1], report.last_fee, report.linked_order_id or None
                list_id = list_id if report.trigger_price else list_id and report.order_id
                if report.side is Side.BID:
                    trades[-1] = last._replace(bid_fee=fee, bid_list_id=list_id)
                else:
                    trades[-1] = last._replace(ask_fee=fee, ask_list_id=list_id)
    for _, group in groupby(trades, _aggregate_key):
        run = list(group)
        yield run[0]._replace(aggregate_quantity=sum(trade.quantity for trade in run), aggregate_last_id=run[-1].id)
        yield from run[1:]


def _aggregate_key(trade: Trade) -> tuple[str, int, int, str, int]:
    taker = trade.bid_order_id if trade.taker_side == "bid" else trade.ask_order_id
    return trade.pair, trade.revision, trade.price, trade.taker_side, taker


def candles_of(trades: Iterable[Trade], steps: StepsByRevision) -> dict[str, dict[tuple[int, int], Candle]]:
    """Return the stored candles of these trades alone, by pair and then by (length, start)."""
    by_pair: defaultdict[str, list[Trade]] = defaultdict(list)
    for trade in trades:
        by_pair[trade.pair].append(trade)
    found: dict[str, dict[tuple[int, int], Candle]] = {pair: {} for pair in by_pair}
    for pair, candles in found.items():
        for time_ms, run in groupby(by_pair[pair], lambda trade: trade.time_ms - trade.time_ms % SECOND):
            second = NO_TRADES
            for each in run:
                second = second.followed_by(each.candle(steps))
            add_second(candles, time_ms, second)
    return found


def add_second(candles: dict[tuple[int, int], Candle], time_ms: int, second: Candle) -> None:
    """Add the candle of a later second to the stored ones of a pair, which are by (length, start)."""
    for length in STORED:
        key = length, time_ms - time_ms % length
        candles[key] = candles.get(key, NO_TRADES).followed_by(second)


# --- orders -----------------------------------------------------------------------------------------------------------


def earlier_order_ids(entries: Iterable[Entry]) -> set[int]:
    """Return the ids of the orders that were accepted before these entries, and change in them."""
    is_earlier: dict[int, bool] = {}
    for entry in entries:
        for event in entry.events:
            for id in _order_ids(event):
                is_earlier.setdefault(id, event[0] != c.ACCEPTED)
    return {id for id, earlier in is_earlier.items() if earlier}


def apply(orders: dict[int, Order], entries: Iterable[Entry], only: set[int] | None = None) -> list[Order]:
    """Apply entries to the orders by id, or ``only`` to some ids. Return the orders that are new or have changed."""
    changed: dict[tuple[int, int], Order] = {}
    for entry in entries:
        for ordinal, event in enumerate(entry.events):
            for id in _order_ids(event):
                if (only is None or id in only) and (order := _after(orders.get(id), entry, ordinal)) is not None:
                    order.updated_index, order.updated_ms = entry.log_index, entry.time_ms
                    order.finished = order.status not in ("open", "waiting")
                    orders[id] = changed[order.sequence] = order
    return list(changed.values())


def recomputed(orders: list[Order], entries: Iterable[Entry]) -> list[Order]:
    """Return the state of orders after ``entries``. It is unknown if retention has deleted an order's first event."""
    found = {order.sequence: order for order in apply({}, entries, {order.id for order in orders})}
    return [
        replace(found[order.sequence], complete=order.complete)
        if order.sequence in found
        else replace(order, complete=False, finished=False, status="open", reason=None, updated_index=order.log_index)
        for order in orders
    ]


def _order_ids(event: RawEvent) -> tuple[int, ...]:
    return event[2:4] if event[0] == c.FILL else event[2:3] if event[0] in _OF_ONE_ORDER else ()


def _after(order: Order | None, entry: Entry, ordinal: int) -> Order | None:
    """Return the order after an event with its id, or None if nothing changes.

    After a gap, the order can be unknown, and its id can belong to another order.
    """
    event = typed(entry.events[ordinal], (entry.log_index, ordinal))
    if isinstance(event, Accepted):
        return _new_order(entry.time_ms, event)
    if isinstance(event, Report):
        if event.execution.code in _REPEATS:
            return None
        if order is None or (order.trader, order.time_ms) != (event.trader, event.created_ms):
            order = _new_order(event.created_ms, event)
            order.ticks, order.lots = event.last_price * event.last_quantity, event.last_quantity
        return _reported(order, event)
    if order is None:
        return None
    if isinstance(event, Fill):
        return _filled(order, event)
    assert isinstance(event, Cancelled | Amended | Expired)
    if order.has_reports or order.trader != event.trader:
        return None
    if isinstance(event, Amended):
        order.price, order.quantity, order.open = event.price, event.quantity, event.open
    elif isinstance(event, Expired):
        order.open, order.status = 0, "expired"
    elif event.open:
        order.open, order.quantity = event.open, order.quantity - event.quantity
    else:
        order.open, order.status, order.reason = 0, "cancelled", event.reason.value
    return order


def _new_order(time_ms: int, event: Accepted[int] | Report[int]) -> Order:
    index, ordinal = event.sequence
    return Order(
        log_index=index,
        ordinal=ordinal,
        time_ms=time_ms,
        id=event.order_id,
        pair=event.pair,
        trader=event.trader,
        side=event.side.value,
        type=event.type.value,
        time_in_force=event.time_in_force.value,
        self_trade=event.self_trade.value,
        price=event.price,
        quantity=event.quantity,
        open=event.quantity,
        expires=event.expires or None,
        post_only=event.post_only,
        revision=event.revision,
    )


def _filled(order: Order, fill: Fill[int]) -> Order | None:
    is_bid = order.id == fill.bid_order_id
    if order.trader != (fill.bid_trader if is_bid else fill.ask_trader):
        return None
    order.ticks += fill.price * fill.quantity
    order.lots += fill.quantity
    if not order.has_reports:
        order.filled, order.value = order.lots, order.ticks
        order.open = fill.bid_open if is_bid else fill.ask_open
        order.status = "open" if order.open else "filled"
    return order


def _reported(order: Order, report: Report[int]) -> Order:
    for name in _REPORTED:
        setattr(order, name, getattr(report, name))
    for name in _REPORTED_UNLESS_ZERO:
        setattr(order, name, getattr(report, name) or None)
    order.status, order.reason = report.status.value, report.reason and report.reason.value
    order.has_reports, order.complete = True, order.lots == report.filled
    return order
