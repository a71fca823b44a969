"""The handlers that read order lists. A list is two linked orders, and has the id of its limit order."""

from __future__ import annotations

from collections.abc import Iterable

from orderbook.addons.binance import account, reports
from orderbook.addons.binance.calls import Call
from orderbook.addons.binance.errors import Code, SpotError
from orderbook.book import FindOrder, OrderState
from orderbook.client.backend import Document
from orderbook.client.routes import order_of

_NO_SUCH_LIST = "Order list does not exist."


async def one(call: Call) -> Document:
    orders = await read(call, "origClientOrderId")
    symbol = call.venue.symbols.by_pair.get(orders[0].pair)
    if symbol is None:
        raise SpotError(Code.UNKNOWN_ORDER, _NO_SUCH_LIST)
    return reports.list_document(symbol, orders)


async def open_lists(call: Call) -> list[Document]:
    return await _documents(call, (await account.read_open_orders(call, None)).values())


async def all_lists(call: Call) -> list[Document]:
    page = call.page("fromId")
    rows = await call.own_history("orders", page | {"linked": "true", "limit": min(2 * page["limit"], 1000)})
    orders = [
        order for order in await call.rows(map(order_of, rows)) if reports.list_id_of(order) >= (page["from_id"] or 0)
    ]
    lists = await _documents(call, orders)
    return lists[-page["limit"] :] if page["from_id"] is page["start_ms"] is None else lists[: page["limit"]]


async def read(call: Call, client_id_name: str) -> list[OrderState[int]]:
    """Return both orders of the list that a request names. Raises SpotError."""
    named = account.Named.read(call.parameters, "orderListId", client_id_name)
    found = await _open_stop(call, named) or await account.find(call, named.key, "client_list_id")
    if not found.linked_order_id or named.id not in (None, reports.list_id_of(found)):
        raise SpotError(Code.UNKNOWN_ORDER, _NO_SUCH_LIST)
    orders = [found, await _partner(call, found)]
    if not named.agrees(reports.client_list_id_of(orders)):
        raise SpotError(Code.UNKNOWN_ORDER, _NO_SUCH_LIST)
    return orders


async def _open_stop(call: Call, named: account.Named) -> OrderState[int] | None:
    """Return the stop of the list with this id, if it is open and the group has dropped the limit order."""
    if named.id is None or await call.client.query(FindOrder(named.id, call.key.trader)):
        return None
    stops = (one for one in (await account.read_open_orders(call, None)).values() if one.linked_order_id == named.id)
    return next((stop for stop in stops if named.client_id in (None, stop.client_list_id)), None)


async def _partner(call: Call, order: OrderState[int]) -> OrderState[int]:
    """Return the other order of a list. An open list must not depend on the history, which can be down."""
    assert order.linked_order_id
    if not reports.is_open(order):
        return await account.find(call, order.linked_order_id)
    found = await call.client.query(FindOrder(order.linked_order_id, call.key.trader))
    return found if isinstance(found, OrderState) else reports.forgotten_partner(order)


async def _documents(call: Call, orders: Iterable[OrderState[int]]) -> list[Document]:
    """Return the lists to which these orders belong."""
    symbols, lists = call.venue.symbols.by_pair, []
    for first, *other in reports.by_list(order for order in orders if order.linked_order_id and order.pair in symbols):
        lists.append([first, *(other or [await _partner(call, first)])])
    return await call.rows(reports.list_document(symbols[both[0].pair], both) for both in lists)
