"""Describe orders and their events for the terminal, in decimals."""

from __future__ import annotations

import json
from decimal import Decimal
from itertools import pairwise
from typing import Any

import typer

from orderbook.cli.increments import Increments
from orderbook.cli.market import time_of
from orderbook.cli.tables import PlainTable, printable

MARKET = "market"
_REPEATED_BY_REPORT = ("accepted", "amended", "cancelled", "expired")


def print_events(document: dict[str, Any], known: dict[str, Increments], as_json: bool) -> None:
    if as_json:
        typer.echo(json.dumps(document))
        return
    for event, following in pairwise([*document["events"], {}]):
        is_reported = following.get("event") == "report" and following["order_id"] == event.get("order_id")
        if is_reported and event["event"] in _REPEATED_BY_REPORT:
            continue
        if event.get("execution") != "trade" or event["last_fee"] != "0":
            typer.echo(printable(sentence(event, known)))
    if document["events_omitted"]:
        typer.echo(f"{document['events_omitted']} more events are not shown")


def sentence(event: dict[str, Any], known: dict[str, Increments]) -> str:
    """Describe an event of an order, in decimals."""
    kind = event["event"]
    units = known.get(event.get("pair", ""))
    if kind == "cancelled_all":
        rest = "; the others can't trade any more and are cancelled next" if event["more"] else ""
        return f"cancelled orders of {event['trader']}: {event['orders']}{rest}"
    if units is None:
        return json.dumps(event)
    if kind == "report":
        return _report(event, units)
    quantity = units.quantity(event["quantity"])
    if kind == "fill":
        ids = f"bid {event['bid_order_id']}, ask {event['ask_order_id']}"
        return f"filled {quantity} {units.pair} at {units.price(event['price'])} ({ids})"
    price = MARKET if event["price"] is None else units.price(event["price"])
    order = f"order {event['order_id']}: {event['side']} {quantity} {units.pair} at {price}"
    if kind == "cancelled":
        return f"cancelled {order}, {units.quantity(event['open'])} open ({event['reason'].replace('_', ' ')})"
    if kind == "continued" and event["resting"] == 0:
        return f"continued order {event['order_id']}: {units.quantity(event['open'])} {units.pair} still to match"
    if kind in ("accepted", "amended", "continued"):
        return f"{kind} {order}, {units.quantity(event['resting'])} resting"
    return f"{kind} {order}"


def open_table(orders: list[dict[str, Any]], known: dict[str, Increments]) -> PlainTable:
    table = PlainTable("id", "pair", "side", "price", "open", "quantity", "trader", "time in force", "terms")
    for order in orders:
        units = known[order["pair"]]
        numbers = (_price(order, units), units.quantity(order["open"]), units.quantity(order["quantity"]))
        force = order["time_in_force"] + (" post-only" if order["post_only"] else "")
        terms = ", ".join(_terms(order, units))
        table.add_row(str(order["id"]), order["pair"], order["side"], *numbers, order["trader"], force, terms)
    return table


def finished_table(orders: list[dict[str, Any]], known: dict[str, Increments]) -> PlainTable:
    table = PlainTable("id", "time", "pair", "side", "price", "filled", "average", "fee", "status", "terms")
    for order in orders:
        units, ticks = known[order["pair"]], order["average_price"]
        average = "" if ticks is None else f"{(Decimal(f'{ticks:.2f}') * units.tick).normalize():f}"
        numbers = (_price(order, units), units.quantity(order["filled"]), average, _fee(order, "fee", units))
        ending = (order["status"] + _reason(order), ", ".join(_terms(order, units)))
        table.add_row(str(order["id"]), time_of(order["updated_ms"]), order["pair"], order["side"], *numbers, *ending)
    return table


def _report(report: dict[str, Any], units: Increments) -> str:
    execution, name = report["execution"], f"order {report['order_id']}"
    if execution == "trade":
        return f"{name} paid a fee of {_fee(report, 'last_fee', units)}"
    verb = {"new": "accepted", "ended": report["status"]}.get(execution, execution)
    what = f"{units.quantity(report['quantity'])} {units.pair}" if report["quantity"] else units.pair
    order = f"{verb} {name}: {report['side']} {what} at {_price(report, units)}"
    if report["filled"]:
        order += f", {units.quantity(report['filled'])} filled"
    return ", ".join([order, *_terms(report, units)]) + _reason(report)


def _terms(order: dict[str, Any], units: Increments) -> list[str]:
    """Return the terms that a plain order doesn't have. ``order`` may also be a report."""
    trigger = "take profit" if order.get("take_profit") else "stop"
    forms: dict[str, tuple[str, Any]] = {
        "funds": ("for {}", units.quote.named),
        "worst_price": ("worst price {}", units.price),
        "display": ("displays {}", units.quantity),
        "trigger_price": (trigger + " {}", units.price),
        "trailing_ticks": ("trailing by {}", units.price),
        "trailing_bps": ("trailing by {} bps", str),
        "linked_order_id": ("linked to {}", str),
    }
    terms = [form.format(show(order[name])) for name, (form, show) in forms.items() if int(order.get(name) or 0)]
    if order.get("client_order_id"):
        terms.append(f"client id {order['client_order_id']}")
    return [*terms, "waiting"] if order.get("status") == "waiting" else terms


def _price(order: dict[str, Any], units: Increments) -> str:
    return MARKET if order["price"] is None else units.price(order["price"])


def _fee(order: dict[str, Any], field: str, units: Increments) -> str:
    return (units.base if order["side"] == "bid" else units.quote).named(order[field])


def _reason(order: dict[str, Any]) -> str:
    return f" ({order['reason'].replace('_', ' ')})" if order["reason"] else ""
