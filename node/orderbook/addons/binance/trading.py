"""The handlers that place and cancel orders.

Two kinds of retries are safe. If a node fails, the gateway repeats the command in the trader's session, and the client
notices nothing. If the gateway fails, the client repeats the order under its client order id, at any gateway; the group
rejects a second one, and the error contains the first.

Handlers read from the group before their change, because a failed read is reported as "not executed".
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable
from dataclasses import replace
from typing import Any

from orderbook.addons.binance import account, new_orders, order_lists, reports
from orderbook.addons.binance.account import Named
from orderbook.addons.binance.calls import Call
from orderbook.addons.binance.errors import DUPLICATE_ORDER, RESTRICTED, UNKNOWN_ORDER, Code, SpotError, translate
from orderbook.addons.binance.reports import OrdersById
from orderbook.addons.binance.symbols import Symbol
from orderbook.book import FindOrder, OrderState
from orderbook.book.messages.commands import CancelAll, CancelOrder, Order, PlaceOco, PlaceOrder
from orderbook.book.messages.enums import CancelReason, OrderStatus, RejectReason
from orderbook.book.messages.events import Cancelled
from orderbook.book.messages.results import CommandResult
from orderbook.client.backend import Document
from orderbook.client.errors import CommandRejected
from raftgroup.lowlevel.client import GroupError, OutcomeUnknown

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
    return await _place_list(call, *new_orders.list_names(call.parameters))


async def place_old_list(call: Call) -> Document:
    return await _place_list(call, new_orders.ListNames(), "stopLimitPrice" in call.parameters)


async def _place_list(call: Call, names: new_orders.ListNames, has_limit: bool) -> Document:
    symbol = call.symbol()
    command = new_orders.new_order_list(call.parameters, symbol, call.key.trader, call.default_id, names, has_limit)
    _end_of_parameters(call)
    result = await _submit(call, command)
    orders, first = reports.orders_in(result.events), result.reports[0]
    return reports.list_document(symbol, [orders[first.order_id], orders[first.linked_order_id]])


async def cancel(call: Call) -> Document:
    symbol, named = call.symbol(), Named.read(call.parameters, "orderId", "origClientOrderId")
    call.parameters.client_id("newClientOrderId")  # the group stores no id for a cancel
    restriction = _restriction(call)
    # The group checks neither the symbol, nor a second id, nor that an order has a fill.
    needs_read = None not in named or restriction == "ONLY_PARTIALLY_FILLED"
    if not needs_read and call.venue.recent_orders.take_pair(call.key.trader, named.key) == symbol.pair:
        return await _send_cancel(call, symbol, named.key, restriction, {})
    return await _cancel(call, symbol, await account.read_order(call, symbol, named), restriction)


async def cancel_list(call: Call) -> Document:
    symbol = call.symbol()
    call.parameters.client_id("newClientOrderId")
    try:
        named, other = await order_lists.read(call, "listClientOrderId")
    except SpotError as error:
        if error.code in (Code.UNKNOWN_ORDER, Code.ORDER_ARCHIVED):
            raise SpotError(Code.CANCEL_REJECTED, UNKNOWN_ORDER) from error
        raise
    if named.pair != symbol.pair or not (reports.is_open(named) or reports.is_open(other)):
        raise SpotError(Code.CANCEL_REJECTED, UNKNOWN_ORDER)
    # The list id refers to whichever order is still open when the cancel is executed.
    id = named.client_list_id or (named if reports.is_open(named) else other).id
    result = await call.execute(CancelOrder(id, trader=call.key.trader))
    cancelled = _cancelled_orders(call, result, {})
    return reports.list_document(symbol, [cancelled.get(order.id, order) for order in (named, other)])


async def cancel_all(call: Call) -> list[Document]:
    symbol = call.symbol()
    before = await account.read_open_orders(call, symbol.pair)
    if not before:
        raise SpotError(Code.CANCEL_REJECTED, UNKNOWN_ORDER)
    result = await call.execute(CancelAll(call.key.trader, symbol.pair))
    return await call.rows(
        reports.list_document(symbol, orders) if len(orders) == 2 else reports.cancelled_document(symbol, orders[0])
        for orders in reports.by_list(_cancelled_orders(call, result, before).values())
    )


async def cancel_replace(call: Call) -> Document:
    """Cancel an order, and then place another one. The two steps are not atomic.

    A used client order id is rejected first. Otherwise a repeat would fail at the cancel, and not report its order.

    The new order may keep the id of the old one. The group passes it on only once, which makes a repeat with
    ``cancelOrderId`` safe. Without that, a repeat finds the order of its first attempt. So an order that may be this
    one is replaced only if it has no fill.
    """
    symbol, named = call.symbol(), Named.read(call.parameters, "cancelOrderId", "cancelOrigClientOrderId")
    mode = call.parameters.choice("cancelReplaceMode", ("STOP_ON_FAILURE", "ALLOW_FAILURE"))
    call.parameters.choice("orderRateLimitExceededMode", ("DO_NOTHING",), "DO_NOTHING")
    call.parameters.client_id("cancelNewClientOrderId")
    restriction, order = _restriction(call), _new_order(call, symbol)
    old = await account.read_order(call, symbol, named)
    first = await call.client.query(FindOrder(order.client_order_id, order.trader))
    is_old = old is not None and isinstance(first, OrderState) and first.id == old.id
    keeps_id = is_old and first.client_order_id == order.client_order_id
    may_repeat = keeps_id and named.id is None and new_orders.may_have_placed(order, first)
    if first and (not keeps_id or (may_repeat and first.filled)):
        raise await _duplicate(call, first)
    cancelling = _cancel(call, symbol, first if keeps_id else old, restriction or ("ONLY_NEW" if may_repeat else None))
    cancel_result, cancelled = await _step(cancelling, is_first=True)
    if keeps_id and not (may_repeat and reports.is_open(first) and cancel_result == "FAILURE"):
        order = replace(order, reuses_id_of=first.id)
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


def _restriction(call: Call) -> str | None:
    name, allowed = "cancelRestrictions", ("ONLY_NEW", "ONLY_PARTIALLY_FILLED")
    if name not in call.parameters:
        return None
    return call.parameters.choice(name, allowed, code=Code.INVALID_CANCEL_RESTRICTIONS)


def _end_of_parameters(call: Call) -> None:
    call.parameters.choice("newOrderRespType", ("ACK", "RESULT", "FULL"), "FULL")  # the dispatcher applies it
    call.parameters.reject_unread()


async def _place(call: Call, symbol: Symbol, order: Order) -> Document:
    placed = (await _submit(call, PlaceOrder(order))).reports
    if placed[-1].open:
        call.venue.recent_orders.add(order.trader, placed[-1])
    return reports.placed_document(symbol, placed)


async def _submit(call: Call, command: PlaceOrder | PlaceOco) -> CommandResult[int]:
    """Return the result of a new order. Errors contain what a client needs to avoid a second order."""
    try:
        return await call.execute(command)
    except OutcomeUnknown as error:
        logger.warning("the outcome of the order %s is unknown: %s", command.order.client_order_id, error)
        unknown = translate(error)
        unknown.data = {"clientOrderId": command.order.client_order_id}  # the gateway may have chosen it
        if isinstance(command, PlaceOco):
            unknown.data["listClientOrderId"] = command.client_list_id or command.order.client_order_id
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
    if document and first.client_list_id:
        document["listClientOrderId"] = first.client_list_id
    return SpotError(Code.ORDER_REJECTED, DUPLICATE_ORDER, data=document)


async def _cancel(call: Call, symbol: Symbol, order: OrderState[int] | None, restriction: str | None) -> Document:
    """Cancel an order that was read."""
    if order is None or not reports.is_open(order):
        raise SpotError(Code.CANCEL_REJECTED, UNKNOWN_ORDER)
    if restriction == "ONLY_PARTIALLY_FILLED" and not order.filled:  # fills are never undone, so a read decides this
        raise SpotError(Code.CANCEL_REJECTED, RESTRICTED)
    return await _send_cancel(call, symbol, order.id, restriction, {order.id: order})


async def _send_cancel(
    call: Call, symbol: Symbol, id: int | str, restriction: str | None, before: OrdersById
) -> Document:
    """Cancel an order. If that cancels a list, the answer also has the fields of the list."""
    result = await call.execute(CancelOrder(id, trader=call.key.trader, unless_filled=restriction == "ONLY_NEW"))
    cancelled = _cancelled_orders(call, result, before)
    order = cancelled[id] if isinstance(id, int) else next(iter(cancelled.values()))
    symbol = call.venue.symbols.by_pair.get(order.pair, symbol)  # a client order id can have passed to another order
    of_list = reports.list_document(symbol, cancelled.values()) if len(cancelled) == 2 else {}
    return of_list | reports.cancelled_document(symbol, order)


def _cancelled_orders(call: Call, result: CommandResult[int], before: OrdersById) -> OrdersById:
    """Return the orders that a request has cancelled. One without a report has no fills, and is taken from before."""
    now, status, reason = call.venue.runtime.wall_ms(), OrderStatus.CANCELLED, CancelReason.REQUESTED
    ids = [event.order_id for event in result.events if isinstance(event, Cancelled)]
    unreported = {id: replace(before[id], status=status, reason=reason, updated_ms=now) for id in ids if id in before}
    return unreported | reports.orders_in(result.events)
