"""The handler that reduces an order, which keeps its priority."""

from __future__ import annotations

from dataclasses import replace

from orderbook.addons.binance import account, reports
from orderbook.addons.binance.calls import Call
from orderbook.addons.binance.errors import UNKNOWN_ORDER, Code, SpotError, translate
from orderbook.book import AmendOrder
from orderbook.client.backend import Document
from orderbook.client.errors import CommandRejected

_RENAMED = {
    "qty": "origQty",
    "quoteOrderQty": "origQuoteOrderQty",
    "cumulativeQuoteQty": "cummulativeQuoteQty",
    "origClientOrderId": "clientOrderId",
}


async def amend(call: Call) -> Document:
    """The group compares the quantities again, so an amend that arrives late cannot undo a later one."""
    symbol, named = call.symbol(), account.Named.read(call.parameters, "orderId", "origClientOrderId")
    quantity, new_id = symbol.read_quantity(call.parameters, "newQty"), call.parameters.client_id("newClientOrderId")
    order = await account.read_order(call, symbol, named)
    if order is None or not reports.is_open(order):
        raise SpotError(Code.AMEND_REJECTED, UNKNOWN_ORDER)
    if new_id not in (None, reports.client_id_of(order)):
        raise SpotError(Code.AMEND_REJECTED, "an order keeps its client order id; leave out newClientOrderId")
    if quantity == order.quantity:
        raise SpotError(Code.AMEND_REJECTED, "The requested action would change no state; rejecting")
    if quantity > order.quantity:
        raise SpotError(Code.AMEND_REJECTED, "Order amend (quantity increase) is not supported.")
    try:
        revision = symbol.settings.revision
        result = await call.execute(AmendOrder(order.id, None, quantity, order.trader, True, revision=revision))
    except CommandRejected as error:
        failure = translate(error)
        if failure.code in (Code.ORDER_REJECTED, Code.CANCEL_REJECTED):
            failure.code = Code.AMEND_REJECTED
        raise failure from error
    unreported = replace(order, quantity=quantity, updated_ms=call.venue.runtime.wall_ms())
    after = reports.orders_in(result.events).get(order.id, unreported)  # no report without a client order id or a fill
    document = reports.order_document(symbol, after)
    document |= {name: document[other] for name, other in _RENAMED.items()}
    return {"transactTime": after.updated_ms, "executionId": result.index, "amendedOrder": document}
