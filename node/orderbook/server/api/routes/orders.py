"""Handlers for orders: place, cancel, amend and list them."""

from __future__ import annotations

from itertools import islice
from typing import Annotated, Any, Literal

from msgspec import Meta
from pydantic import Field

from orderbook.book import (
    AmendOrder,
    CancelAll,
    CancelOrder,
    EventKind,
    FindOrder,
    Order,
    Orders,
    PlaceOco,
    Side,
    to_json,
)
from orderbook.book.messages.constants import MAX_INTEGER
from orderbook.book.messages.queries import KeptOrders, OrderScan
from orderbook.protocol import fields as f
from orderbook.protocol import responses
from orderbook.protocol.fields import NoParameters, TraderQuery
from orderbook.server.api.http.calls import (
    INDEX_HEADER,
    NO_PAIR,
    Call,
    Outcomes,
    Response,
    document_of,
    read_at,
    rejection_of,
    route,
)
from orderbook.server.api.http.command_bodies import body_of
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.permissions import ACCOUNT_READERS, TRADERS
from orderbook.server.api.routes.commands import executed

MAX_ORDERS = 4096
_NO_ORDER = "The order is neither open nor among the finished orders that are kept."


NewOrder: Any = body_of(Order)
NewOrders: Any = Annotated[list[NewOrder], Meta(min_length=1, max_length=MAX_ORDERS)]
NewOco: Any = body_of(PlaceOco)
Amendment: Any = body_of(AmendOrder, "id")


class OrderPath(f.Parameters):
    id: f.PathId


class FinishedQuery(TraderQuery):
    pair: f.QueryPair | None = None
    limit: f.QueryLimit = 1000


class OrdersQuery(FinishedQuery):
    limit: f.QueryPage = 1000
    after: f.QueryCursor | None = None


class CancelAllOf(f.Parameters):
    trader: f.QueryTrader | None = None
    pair: f.QueryPair | None = None


class CancelOf(f.Parameters):
    quantity: Annotated[f.QueryQuantity | None, Field(description="lots to cancel; by default the whole order")] = None
    trader: f.QueryTrader | None = None
    unless_filled: Annotated[Literal["true", "false"], Field(description="reject it if the order has a fill")] = "false"
    revision: Annotated[f.QueryRevision, Field(description="with `quantity`, it must be that of the pair")] = 0
    pair: Annotated[f.QueryPair | None, Field(description="reject it unless the order has this pair")] = None
    side: Annotated[f.SideName | None, Field(description="reject it unless the order has this side")] = None
    orig_client_order_id: Annotated[
        f.ClientOrderId | None, Field(description="reject it unless the order has this client order id")
    ] = None

    def command(self, id: int | str) -> CancelOrder:
        identity = (self.pair or "", Side(self.side) if self.side else None, self.orig_client_order_id or "")
        return CancelOrder(id, self.quantity, self.trader or "", self.unless_filled == "true", self.revision, *identity)


class ClientOrder(f.Parameters):
    id: f.ClientOrderId  # not in the path, because it can contain slashes and dots


class ClientOrderQuery(TraderQuery, ClientOrder):
    pass


class CancelOfClientOrder(CancelOf, ClientOrder):
    pass


@route("POST /v1/orders", TRADERS, {200: responses.OrderResults, 201: responses.OrderExecuted}, keyed=True)
async def place_orders(call: Call[NoParameters, NoParameters, NewOrder | NewOrders]) -> Response:
    """Place an order, or a list of up to 4096 orders as one batch.

    A single order that is rejected gets status 422. A list always gets status 200 and a result for each order.
    """
    if isinstance(call.body, list):
        outcomes = await call.run(call.body)
        results = [_result(outcomes, number) for number in range(len(call.body))]
        document = {"index": outcomes.index, "results": results, "events_omitted": outcomes.omitted}
        return Response(document, headers=outcomes.headers)
    outcomes = await call.run_one(call.body)
    return Response(executed(outcomes, order_id=_order_id(outcomes, 0)), 201, outcomes.headers)


@route("POST /v1/oco_orders", TRADERS, {201: responses.OcoExecuted}, keyed=True)
async def place_oco(call: Call[NoParameters, NoParameters, NewOco]) -> Response:
    """Place a limit order and a stop, of which one cancels the other."""
    outcomes = await call.run_one(call.body)
    stop, limit = (event[2] for event, _ in outcomes.by_command[0] if event[0] == EventKind.ACCEPTED)
    return Response(executed(outcomes, order_id=limit, stop_order_id=stop), 201, outcomes.headers)


@route("DELETE /v1/orders", TRADERS, responses.AllCancelled, keyed=True)
async def cancel_all(call: Call[NoParameters, CancelAllOf, None]) -> Response:
    """Cancel all orders of a trader, optionally only in one pair."""
    outcomes = await call.run_one(CancelAll(call.query.trader or "", call.query.pair))
    done = outcomes.find(EventKind.CANCELLED_ALL)
    assert done is not None  # the command was not rejected
    result = to_json(done)
    return Response(executed(outcomes, orders=result["orders"], more=result["more"]), headers=outcomes.headers)


@route("GET /v1/orders", ACCOUNT_READERS, responses.OrdersResponse, missing=NO_PAIR)
async def list_orders(call: Call[NoParameters, OrdersQuery, None]) -> Response:
    """List the open orders and waiting stops of a trader."""
    query = call.query
    after = None
    if query.after is not None:
        id, arrival = (min(int(number), MAX_INTEGER) for number in query.after.split(","))  # ids end there
        after = id, arrival
    scan = OrderScan(Orders(call.trader(query.trader), query.pair, query.limit + 1, after))  # one more, to set ``more``
    found, index = await call.ask(scan, query)
    while isinstance(found, OrderScan):
        found, index = await call.ask_again(found, index)
    call.check_pair(query.pair, index)
    orders = await call.rows(map(document_of, found[: query.limit]))
    return read_at(index, orders=orders, more=len(found) > query.limit)


@route("GET /v1/finished_orders", ACCOUNT_READERS, responses.FinishedOrdersResponse, missing=NO_PAIR)
async def list_finished_orders(call: Call[NoParameters, FinishedQuery, None]) -> Response:
    """List the last finished orders of a trader."""
    query = call.query
    found, index = await call.ask(KeptOrders(call.trader(query.trader), query.pair), query)
    call.check_pair(query.pair, index)
    orders = await call.rows(map(document_of, islice(found, query.limit)))
    return read_at(index, orders=orders, more=next(found, None) is not None)


@route("GET /v1/orders/{id}", ACCOUNT_READERS, responses.OrderResponse, missing=_NO_ORDER)
async def get_order(call: Call[OrderPath, TraderQuery, None]) -> Response:
    """Get an open or finished order."""
    of_any_trader = call.principal.role.reads_everything and call.query.trader is None
    return await _find(call, call.path.id, "" if of_any_trader else call.trader(call.query.trader))


@route("GET /v1/client_order", ACCOUNT_READERS, responses.OrderResponse, missing=_NO_ORDER)
async def get_client_order(call: Call[NoParameters, ClientOrderQuery, None]) -> Response:
    """Get an open or finished order by its client order id."""
    return await _find(call, call.query.id, call.trader(call.query.trader))


@route("PATCH /v1/orders/{id}", TRADERS, responses.OrderExecuted, keyed=True)
async def amend_order(call: Call[OrderPath, NoParameters, Amendment]) -> Response:
    """Change the price or the total quantity of an order."""
    return await _change(call, call.body.command(id=call.path.id))


@route("PATCH /v1/client_order", TRADERS, responses.OrderExecuted, keyed=True)
async def amend_client_order(call: Call[NoParameters, ClientOrder, Amendment]) -> Response:
    """Amend an order by its client order id."""
    return await _change(call, call.body.command(id=call.query.id))


@route("DELETE /v1/orders/{id}", TRADERS, responses.OrderExecuted, keyed=True)
async def cancel_order(call: Call[OrderPath, CancelOf, None]) -> Response:
    """Cancel an order, or a part of its quantity."""
    return await _change(call, call.query.command(call.path.id))


@route("DELETE /v1/client_order", TRADERS, responses.OrderExecuted, keyed=True)
async def cancel_client_order(call: Call[NoParameters, CancelOfClientOrder, None]) -> Response:
    """Cancel an order by its client order id."""
    return await _change(call, call.query.command(call.query.id))


async def _find(call: Call[Any, Any, Any], id: int | str, trader: str) -> Response:
    """Return an order. One of another trader gets the same response as one that never existed."""
    order, index = await call.ask(FindOrder(id, trader), call.query)
    if isinstance(order, int):
        message = f"the client order id {id} belongs to order {order}, which has finished and is no longer kept"
        raise ApiError(404, "unknown_order", message, {INDEX_HEADER: str(index)}, index=index, order_id=order)
    if order is None or trader not in ("", order.trader):
        message = f"order {id} is not open, and not among the finished orders that are kept"
        raise ApiError(404, "unknown_order", message, {INDEX_HEADER: str(index)}, index=index)
    return read_at(index, order=document_of(order))


async def _change(call: Call[Any, Any, Any], command: AmendOrder | CancelOrder) -> Response:
    outcomes = await call.run_one(command)
    first, _ = outcomes.by_command[0][0]
    return Response(executed(outcomes, order_id=first[2]), headers=outcomes.headers)


def _result(outcomes: Outcomes, number: int) -> dict[str, Any]:
    rejection, events = rejection_of(outcomes, number), outcomes.documents(number)
    if rejection is not None:
        reason = rejection.reason.value
        return {"outcome": "rejected", "order_id": rejection.order_id, "reason": reason, "events": events}
    return {"outcome": "accepted", "order_id": _order_id(outcomes, number), "reason": None, "events": events}


def _order_id(outcomes: Outcomes, number: int) -> int:
    accepted = outcomes.find(EventKind.ACCEPTED, number)
    return 0 if accepted is None else accepted[2]
