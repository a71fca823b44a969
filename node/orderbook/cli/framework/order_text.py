"""Describe orders and their events for the terminal."""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from itertools import pairwise

import typer

from orderbook.book import (
    Accepted,
    Amended,
    Cancelled,
    CancelledAll,
    Continued,
    Event,
    Execution,
    Expired,
    Fill,
    OrderState,
    OrderStatus,
    Report,
    Side,
)
from orderbook.cli.framework.tables import PlainTable, print_json, printable, time_of
from orderbook.client.backend import Result
from orderbook.client.pairs import Pair, plain
from orderbook.client.trading import MARKET

Pairs = Mapping[str, Pair]
AnyOrder = OrderState[Decimal] | Report[Decimal]


def print_events(result: Result, pairs: Pairs, as_json: bool) -> None:
    if as_json:
        print_json(result)
        return
    for event, following in pairwise([*result.events, None]):
        if event is not None and _adds_information(event, following):
            typer.echo(printable(sentence(event, pairs)))
    if result.events_omitted:
        typer.echo(f"{result.events_omitted} more events are not shown")


def _adds_information(event: Event[Decimal], following: Event[Decimal] | None) -> bool:
    """A report repeats the event of its order before it. The report of a trade adds only the fee to the fill."""
    if isinstance(event, Accepted | Amended | Cancelled | Expired):
        return not (isinstance(following, Report) and following.order_id == event.order_id)
    return not (isinstance(event, Report) and event.execution == Execution.TRADE and not event.last_fee)


def sentence(event: Event[Decimal], pairs: Pairs) -> str:
    """Describe an event of an order."""
    match event:
        case CancelledAll():
            rest = "; the others can't trade any more and are cancelled next" if event.more else ""
            return f"cancelled orders of {event.trader}: {event.orders}{rest}"
        case Report():
            return _report(event, pairs)
        case Fill():
            ids = f"bid {event.bid_order_id}, ask {event.ask_order_id}"
            return f"filled {event.quantity:f} {event.pair} at {event.price:f} ({ids})"
        case Continued() if not event.resting:
            return f"continued order {event.order_id}: {event.open:f} {event.pair} still to match"
        case Accepted() | Amended() | Continued() | Cancelled() | Expired():
            what = f"{event.side} {event.quantity:f} {event.pair} at {_price(event.price)}"
            order = f"{event.kind.name.lower()} order {event.order_id}: {what}"
            if isinstance(event, Cancelled):
                return f"{order}, {event.open:f} open{_reason(event.reason)}"
            return order if isinstance(event, Expired) else f"{order}, {event.resting:f} resting"
    return repr(event)


def open_table(orders: list[OrderState[Decimal]], pairs: Pairs) -> PlainTable:
    table = PlainTable("id", "pair", "side", "price", "open", "quantity", "trader", "time in force", "terms")
    for order in orders:
        numbers = (_price(order.price), f"{order.open:f}", f"{order.quantity:f}")
        force = order.time_in_force + (" post-only" if order.post_only else "")
        terms = ", ".join(_terms(order, pairs))
        table.add_row(str(order.id), order.pair, order.side, *numbers, order.trader, force, terms)
    return table


def finished_table(orders: list[OrderState[Decimal]], pairs: Pairs) -> PlainTable:
    table = PlainTable("id", "time", "pair", "side", "price", "filled", "average", "fee", "status", "terms")
    for order in orders:
        time = "" if order.updated_ms is None else time_of(order.updated_ms)
        average = "" if order.average_price is None else plain(Decimal(order.average_price))
        numbers = (_price(order.price), f"{order.filled:f}", average, _fee(order, order.fee))
        ending = (order.status + _reason(order.reason), ", ".join(_terms(order, pairs)))
        table.add_row(str(order.id), time, order.pair, order.side, *numbers, *ending)
    return table


def _report(report: Report[Decimal], pairs: Pairs) -> str:
    name = f"order {report.order_id}"
    if report.execution == Execution.TRADE:
        return f"{name} paid a fee of {_fee(report, report.last_fee)}"
    verb = {"new": "accepted", "waiting": "paused", "ended": report.status}.get(report.execution, report.execution)
    what = f"{report.quantity:f} {report.pair}" if report.quantity else report.pair
    order = f"{verb} {name}: {report.side} {what} at {_price(report.price)}"
    if report.filled:
        order += f", {report.filled:f} filled"
    return ", ".join([order, *_terms(report, pairs)]) + _reason(report.reason)


def _terms(order: AnyOrder, pairs: Pairs) -> list[str]:
    """Return the terms that a plain order doesn't have."""
    is_trailing = order.trailing_ticks or order.trailing_bps
    terms = [
        order.funds and f"for {plain(order.funds)} {order.pair.partition('/')[2]}",
        order.worst_price and f"worst price {order.worst_price:f}",
        order.display and f"displays {order.display:f}",
        order.trigger_price
        and f"{'take profit' if order.take_profit and not is_trailing else 'stop'} {order.trigger_price:f}",
        order.trailing_ticks and f"trailing by {pairs[order.pair].at(order.revision).tick.text(order.trailing_ticks)}",
        order.trailing_bps and f"trailing by {order.trailing_bps} bps",
        order.activation_price and f"activation price {order.activation_price:f}",
        order.linked_order_id and f"linked to {order.linked_order_id}",
        order.client_order_id and f"client id {order.client_order_id}",
        order.client_list_id and f"list id {order.client_list_id}",
        order.status == OrderStatus.WAITING and "waiting",
    ]
    return [str(term) for term in terms if term]


def _price(price: Decimal | None) -> str:
    return MARKET if price is None else f"{price:f}"


def _fee(order: AnyOrder, amount: Decimal) -> str:
    base, _, quote = order.pair.partition("/")
    return f"{plain(amount)} {base if order.side == Side.BID else quote}"


def _reason(reason: str | None) -> str:
    return f" ({reason.replace('_', ' ')})" if reason else ""
