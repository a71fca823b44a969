"""Describe the group's orders in the terms of the spot API. This module has no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import fields, replace
from fractions import Fraction

from orderbook.addons.binance.symbols import SELF_TRADE_MODES, Symbol
from orderbook.book import Event, OrderState, OrderStatus, Report
from orderbook.client.backend import Document

OrdersById = dict[int, OrderState[int]]

NO_LIST = -1
DERIVED_ID = "_id:"  # followed by the order id, for an order that was placed without a client order id
_MODES = {mode: name for name, mode in SELF_TRADE_MODES.items()}
_STATUS_BY_REASON = {
    "ioc_remainder": "EXPIRED",
    "market_remainder": "EXPIRED",
    "price_limit": "EXPIRED",
    "out_of_funds": "EXPIRED",
    "value_limit": "EXPIRED",
    "linked_order": "EXPIRED",
    "self_trade": "EXPIRED_IN_MATCH",
    "self_trade_taker": "EXPIRED_IN_MATCH",
}
_EXECUTIONS = {"new": "NEW", "triggered": "NEW", "waiting": "NEW", "trade": "TRADE", "amended": "REPLACED"}
_SHORT_NAMES = {
    "s": "symbol",
    "c": "clientOrderId",
    "S": "side",
    "o": "type",
    "f": "timeInForce",
    "q": "origQty",
    "p": "price",
    "P": "stopPrice",
    "F": "icebergQty",
    "g": "orderListId",
    "X": "status",
    "i": "orderId",
    "z": "executedQty",
    "Z": "cummulativeQuoteQty",
    "Q": "origQuoteOrderQty",
    "O": "time",
    "T": "updateTime",
    "V": "selfTradePreventionMode",
    "d": "trailingDelta",
}
_ACKNOWLEDGEMENT = ("symbol", "orderId", "orderListId", "clientOrderId", "transactTime")
_REPORTED = {field.name for field in fields(OrderState)} & {field.name for field in fields(Report)}


def order_of(report: Report[int]) -> OrderState[int]:
    """Return the order after a report. A term that it lacks is 0, not None."""
    shared = {name: getattr(report, name) for name in _REPORTED}
    return OrderState(id=report.order_id, updated_ms=report.time_ms, average_price=None, **shared)


def orders_in(events: Iterable[Event[int]]) -> OrdersById:
    """Return the last state of each order that has a report, by id."""
    return {event.order_id: order_of(event) for event in events if isinstance(event, Report)}


def is_open(order: OrderState[int]) -> bool:
    return order.status in ("open", "waiting")


def status_of(order: OrderState[int]) -> str:
    if is_open(order):
        return "PARTIALLY_FILLED" if order.filled else "NEW"
    if order.status == "cancelled":
        return _STATUS_BY_REASON.get(order.reason or "", "CANCELED")
    return order.status.upper()


def client_id_of(order: OrderState[int]) -> str:
    return order.client_order_id or f"{DERIVED_ID}{order.id}"


def list_id_of(order: OrderState[int]) -> int:
    """Return the id of the order's list, which is the id of its limit order."""
    if not order.linked_order_id:
        return NO_LIST
    return order.linked_order_id if order.trigger_price else order.id


def client_list_id_of(orders: Iterable[OrderState[int]]) -> str:
    """Return the client id of a list. If it has none, this is that of its limit order."""
    limit = next(order for order in orders if order.id == list_id_of(order))
    return limit.client_list_id or client_id_of(limit)


def forgotten_partner(order: OrderState[int]) -> OrderState[int]:
    """Return a stand-in for the linked order, after the group has dropped it. It has no quantity, and so no report."""
    other = replace(order, id=order.linked_order_id or 0, linked_order_id=order.id, client_order_id="")
    other.trigger_price = None if order.trigger_price else order.price
    return replace(other, status=OrderStatus.CANCELLED, quantity=0)


def by_list(orders: Iterable[OrderState[int]]) -> Iterable[list[OrderState[int]]]:
    """Group the orders of each list. Other orders are alone."""
    groups: dict[int, list[OrderState[int]]] = {}
    for order in orders:
        groups.setdefault(list_id_of(order) if order.linked_order_id else order.id, []).append(order)
    return groups.values()


def _type_of(order: OrderState[int]) -> str:
    if order.trigger_price or order.trailing_ticks or order.trailing_bps:
        return ("TAKE_PROFIT" if order.take_profit else "STOP_LOSS") + ("_LIMIT" if order.price else "")
    return "LIMIT_MAKER" if order.post_only else order.type.upper()


def order_document(symbol: Symbol, order: OrderState[int]) -> Document:
    symbol = symbol.at(order.revision)
    is_immediate = order.type == "limit" and order.time_in_force in ("ioc", "fok")
    document = {
        "symbol": symbol.name,
        "orderId": order.id,
        "orderListId": list_id_of(order),
        "clientOrderId": client_id_of(order),
        "price": symbol.tick.text(order.price or 0),
        "origQty": symbol.lot.text(order.quantity or order.filled),  # an order by amount has none
        "executedQty": symbol.lot.text(order.filled),
        "origQuoteOrderQty": symbol.quote_unit.text(order.funds or 0),
        "cummulativeQuoteQty": symbol.quote_unit.text(order.value),
        "status": status_of(order),
        "timeInForce": order.time_in_force.upper() if is_immediate else "GTC",
        "type": _type_of(order),
        "side": "BUY" if order.side == "bid" else "SELL",
        "stopPrice": symbol.tick.text((order.activation_price if order.trailing_bps else order.trigger_price) or 0),
        "icebergQty": symbol.lot.text(order.display or 0),
        "time": order.created_ms,
        "updateTime": order.updated_ms,
        "isWorking": order.status != "waiting",
        "workingTime": -1 if order.status == "waiting" else order.created_ms,
        "selfTradePreventionMode": _MODES.get(order.self_trade) or order.self_trade.upper(),
    }
    if order.filled:  # not a field of the spot API, but NautilusTrader needs it for a fill that it has missed
        document["avgPrice"] = symbol.average_price(Fraction(order.value, order.filled * symbol.quote_units))
    return document | ({"trailingDelta": order.trailing_bps} if order.trailing_bps else {})


def changed_document(symbol: Symbol, order: OrderState[int]) -> Document:
    """Return the answer to a request that has placed or cancelled the order."""
    return order_document(symbol, order) | {"transactTime": order.updated_ms}


def cancelled_document(symbol: Symbol, order: OrderState[int]) -> Document:
    return changed_document(symbol, order) | {"origClientOrderId": client_id_of(order)}


def placed_document(symbol: Symbol, reports: Sequence[Report[int]]) -> Document:
    """Return the answer to a new order, from all its reports."""
    fills = []
    for report in reports:
        if report.execution == "trade":
            fee, asset = symbol.fee(report.side, report.last_fee)
            price, quantity = symbol.tick.text(report.last_price), symbol.lot.text(report.last_quantity)
            trade = {"tradeId": report.trade_id, "price": price, "qty": quantity}
            fills.append(trade | {"commission": fee, "commissionAsset": asset})
    return changed_document(symbol, order_of(reports[-1])) | {"fills": fills}


def in_form(answer: Document, form: str) -> Document:
    """Apply ``newOrderRespType`` to the answer to an order, a list or a cancel-replace."""
    if form == "FULL":
        return answer
    if "newOrderResponse" in answer:
        return answer | {"newOrderResponse": in_form(answer["newOrderResponse"], form)}
    if "orderReports" in answer:
        return answer | {"orderReports": [in_form(order, form) for order in answer["orderReports"]]}
    return {name: answer[name] for name in (_ACKNOWLEDGEMENT if form == "ACK" else answer) if name != "fills"}


def list_document(symbol: Symbol, orders: Iterable[OrderState[int]]) -> Document:
    """Return the state of two linked orders."""
    stop, limit = sorted(orders, key=lambda order: not order.trigger_price)
    is_done = not is_open(stop) and not is_open(limit)
    documents = [
        (cancelled_document if status_of(order) == "CANCELED" else changed_document)(symbol, order)
        for order in (stop, limit)
    ]
    return {
        "symbol": symbol.name,
        "orderListId": limit.id,
        "listClientOrderId": client_list_id_of([limit]),
        "contingencyType": "OCO",
        "listStatusType": "ALL_DONE" if is_done else "EXEC_STARTED",
        "listOrderStatus": "ALL_DONE" if is_done else "EXECUTING",
        "transactionTime": max(stop.updated_ms or 0, limit.updated_ms or 0),
        "orders": [{name: order[name] for name in ("symbol", "orderId", "clientOrderId")} for order in documents],
        "orderReports": [report for order, report in zip((stop, limit), documents, strict=True) if order.quantity],
    }


def list_status(symbol: Symbol, orders: Iterable[OrderState[int]]) -> Document:
    """Return the event of the user data stream for a list that has begun or ended."""
    found = list_document(symbol, orders)
    return {
        "e": "listStatus",
        "E": found["transactionTime"],
        "s": symbol.name,
        "g": found["orderListId"],
        "c": found["contingencyType"],
        "l": found["listStatusType"],
        "L": found["listOrderStatus"],
        "r": "NONE",
        "C": found["listClientOrderId"],
        "T": found["transactionTime"],
        "O": [{"s": symbol.name, "i": order["orderId"], "c": order["clientOrderId"]} for order in found["orders"]],
    }


def execution_report(symbol: Symbol, report: Report[int]) -> Document:
    """Return the event of the user data stream."""
    order, symbol = order_document(symbol, order_of(report)), symbol.at(report.revision)
    end = "TRADE_PREVENTION" if order["status"] == "EXPIRED_IN_MATCH" else order["status"]
    # An order by amount can end as filled without a further fill. Then its rest expires.
    execution = _EXECUTIONS.get(report.execution, "EXPIRED" if end == "FILLED" else end)
    fee, asset = symbol.fee(report.side, report.last_fee)
    return {
        "e": "executionReport",
        "E": report.time_ms,
        **{short: order[name] for short, name in _SHORT_NAMES.items() if name in order},
        "C": order["clientOrderId"] if execution in ("CANCELED", "REPLACED") else "",
        **({"W": order["workingTime"]} if order["isWorking"] else {}),
        "x": execution,
        "r": "NONE",
        "l": symbol.lot.text(report.last_quantity),
        "L": symbol.tick.text(report.last_price),
        "Y": symbol.value(report.last_price * report.last_quantity),
        "n": fee,
        "N": asset if execution == "TRADE" else None,
        "t": report.trade_id or -1,
        "I": report.sequence[0],
        "w": report.status == "open",
        "m": report.is_maker,
        "M": execution == "TRADE",
    }


def own_trade(symbol: Symbol, fill: Document, side: str) -> Document:
    """Return one side of a fill from the history."""
    symbol = symbol.at(fill["revision"])
    fee, asset = symbol.fee(side, int(fill[f"{side}_fee"]))
    return {
        "symbol": symbol.name,
        "id": fill["trade_id"],
        "orderId": fill[f"{side}_order_id"],
        "orderListId": fill.get(f"{side}_list_id", NO_LIST),
        "price": symbol.tick.text(fill["price"]),
        "qty": symbol.lot.text(fill["quantity"]),
        "quoteQty": symbol.value(fill["price"] * fill["quantity"]),
        "commission": fee,
        "commissionAsset": asset,
        "time": fill["time_ms"],
        "isBuyer": side == "bid",
        "isMaker": side != fill["taker_side"],
        "isBestMatch": True,
    }
