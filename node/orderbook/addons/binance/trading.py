"""The handlers that place and cancel orders.

Two kinds of retries are safe. If a node fails, ``AsyncClient`` repeats the request under its idempotency key, and
the client notices nothing. If the gateway fails, the client repeats the order under its client order id, at any
gateway; the group rejects a second one, and the error contains the first.

Handlers read from the group before their change, because a failed read is reported as "not executed".
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable
from dataclasses import replace
from typing import Any

from orderbook.addons.binance import account, new_orders, reports
from orderbook.addons.binance.calls import Call
from orderbook.addons.binance.errors import DUPLICATE_ORDER, UNKNOWN_ORDER, Code, SpotError, translate
from orderbook.addons.binance.reports import OrdersById
from orderbook.addons.binance.symbols import Symbol
from orderbook.book import FindOrder, OrderState
from orderbook.book.commands import CancelAll, CancelOrder, Order, PlaceOco, PlaceOrder
from orderbook.book.enums import CancelReason, OrderStatus, RejectReason
from orderbook.book.events import Cancelled
from orderbook.book.results import CommandResult
from orderbook.client.backend import Document
from orderbook.client.errors import CommandRejected
from raftgroup.sessions.errors import GroupError, OutcomeUnknown

logger = logging.getLogger("orderbook.gateway")


async def place(call: Call) -> Document:
    symbol = call.symbol()
    return await _place(call, symbol, _new_order(call, symbol))


async def check(call: Call) -> Document:
    """Check the parameters and the fixed filters of an order, without sending it to the group."""
    with_rates = call.parameters.flag("computeCommissionRates")
    _new_order(call, call.symbol())
    if not with_rates:
        return {}
    rates = await account.commission(call)
    names = ("standardCommission", "specialCommission", "taxCommission")
    return {f"{name}ForOrder": rates[name] for name in names} | {"discount": rates["discount"]}


async def place_list(call: Call) -> Document:
    symbol = call.symbol()
    ids = call.default_id, f"{call.default_id}-stop"
    command = new_orders.new_order_list(call.parameters, symbol, call.key.trader, ids)
    _end_of_parameters(call)
    result = await _submit(call, command)
    orders, first = reports.orders_in(result.events), result.reports[0]
    return reports.list_document(symbol, [orders[first.order_id], orders[first.linked_order_id]])


async def cancel(call: Call) -> Document:
    symbol, id = call.symbol(), account.order_id(call.parameters, "orderId", "origClientOrderId")
    call.parameters.client_id("newClientOrderId")  # the group stores no id for a cancel
    return await _cancel(call, symbol, id)


async def cancel_list(call: Call) -> Document:
    symbol = call.symbol()
    named = await account.read_order(call, account.order_id(call.parameters, "orderListId", "listClientOrderId"))
    other = await account.read_order(call, named.linked_order_id) if named and named.linked_order_id else None
    if named is None or other is None or named.pair != symbol.pair:
        raise SpotError(Code.CANCEL_REJECTED, UNKNOWN_ORDER)
    result = await call.execute(CancelOrder((named if reports.is_open(named) else other).id, trader=call.key.trader))
    cancelled = _cancelled_orders(call, result, {})
    return reports.list_document(symbol, [cancelled.get(order.id, order) for order in (named, other)])


async def cancel_all(call: Call) -> list[Document]:
    symbol = call.symbol()
    before = await account.read_open_orders(call, symbol.pair)
    if not before:
        raise SpotError(Code.CANCEL_REJECTED, UNKNOWN_ORDER)
    result = await call.execute(CancelAll(call.key.trader, symbol.pair))
    return [reports.cancelled_document(symbol, order) for order in _cancelled_orders(call, result, before).values()]


async def cancel_replace(call: Call) -> Document:
    """Cancel an order, and then place another one. The two steps are not atomic.

    A used client order id is rejected first. Otherwise a repeat would fail at the cancel, and not report its order.
    """
    symbol, id = call.symbol(), account.order_id(call.parameters, "cancelOrderId", "cancelOrigClientOrderId")
    mode = call.parameters.choice("cancelReplaceMode", ("STOP_ON_FAILURE", "ALLOW_FAILURE"))
    call.parameters.client_id("cancelNewClientOrderId")
    order = _new_order(call, symbol)
    if "newClientOrderId" in call.parameters and (
        first := await call.client.query(FindOrder(order.client_order_id, order.trader))
    ):
        raise await _duplicate(call, first)
    cancel_result, cancelled = await _step(_cancel(call, symbol, id), is_first=True)
    place_result, placed = "NOT_ATTEMPTED", None
    if cancel_result == "SUCCESS" or mode == "ALLOW_FAILURE":
        place_result, placed = await _step(_place(call, symbol, order), is_first=False)
    results = {
        "cancelResult": cancel_result,
        "cancelResponse": cancelled,
        "newOrderResult": place_result,
        "newOrderResponse": placed,
    }
    if "SUCCESS" not in (cancel_result, place_result):
        raise SpotError(Code.REPLACE_FAILED, "no order was cancelled or placed", data=results)
    if cancel_result != place_result:
        raise SpotError(Code.REPLACE_PARTLY_FAILED, "only one of the two steps was executed", 409, data=results)
    return results


async def _step(step: Awaitable[Document], *, is_first: bool) -> tuple[str, Any]:
    """Return the result and the response of one half of a cancel-replace."""
    try:
        return "SUCCESS", await step
    except SpotError as error:
        if error.code is Code.OUTCOME_UNKNOWN:
            raise
        return "FAILURE", error.document()
    except GroupError as error:
        if isinstance(error, OutcomeUnknown) or (is_first and translate(error).status != 400):
            raise
        return "FAILURE", translate(error).document()


def _new_order(call: Call, symbol: Symbol) -> Order:
    order = new_orders.new_order(call.parameters, symbol, call.key.trader, call.default_id)
    _end_of_parameters(call)
    return order


def _end_of_parameters(call: Call) -> None:
    call.parameters.choice("newOrderRespType", ("ACK", "RESULT", "FULL"), "FULL")  # the dispatcher applies it
    call.parameters.reject_unread()


async def _place(call: Call, symbol: Symbol, order: Order) -> Document:
    return reports.placed_document(symbol, (await _submit(call, PlaceOrder(order))).reports)


async def _submit(call: Call, command: PlaceOrder | PlaceOco) -> CommandResult[int]:
    """Return the result of a new order. Errors contain what a client needs to avoid a second order."""
    try:
        return await call.execute(command)
    except OutcomeUnknown as error:
        logger.warning("the outcome of the order %s is unknown: %s", command.order.client_order_id, error)
        unknown = translate(error)
        unknown.data = {"clientOrderId": command.order.client_order_id}  # the gateway may have chosen it
        raise unknown from error
    except CommandRejected as error:
        if error.reason is not RejectReason.DUPLICATE_CLIENT_ORDER_ID:
            raise
        result: CommandResult[Any] = error.result
        assert result.rejected is not None
        first = reports.order_of(result.reports[-1]) if result.reports else result.rejected.first_order_id
        raise await _duplicate(call, first) from error


async def _duplicate(call: Call, first: OrderState[int] | int) -> SpotError:
    """Return the error for a repeat. If neither the group nor the history has the first order, it has only its id."""
    if isinstance(first, int):
        try:
            first = await account.find(call, first)
        except (SpotError, GroupError):
            return SpotError(Code.ORDER_REJECTED, DUPLICATE_ORDER, data={"orderId": first})
    symbol = call.venue.symbols.by_pair.get(first.pair)
    document = reports.order_document(symbol, first) if symbol else None
    return SpotError(Code.ORDER_REJECTED, DUPLICATE_ORDER, data=document)


async def _cancel(call: Call, symbol: Symbol, id: int | str) -> Document:
    order = await account.read_order(call, id)
    if order is None or order.pair != symbol.pair:
        raise SpotError(Code.CANCEL_REJECTED, UNKNOWN_ORDER)
    result = await call.execute(CancelOrder(order.id, trader=call.key.trader))
    return reports.cancelled_document(symbol, _cancelled_orders(call, result, {order.id: order})[order.id])


def _cancelled_orders(call: Call, result: CommandResult[int], before: OrdersById) -> OrdersById:
    """Return the orders that a request has cancelled. One without a report has no fills, and is taken from before."""
    now, status, reason = call.venue.runtime.wall_ms(), OrderStatus.CANCELLED, CancelReason.REQUESTED
    ids = [event.order_id for event in result.events if isinstance(event, Cancelled)]
    unreported = {id: replace(before[id], status=status, reason=reason, updated_ms=now) for id in ids if id in before}
    return unreported | reports.orders_in(result.events)
