"""Handlers for orders: place, cancel, amend and list them."""

from __future__ import annotations

from typing import Annotated, Any, Literal, cast

from msgspec import Meta
from pydantic import Field

from orderbook.book import (
    AmendOrder,
    CancelAll,
    CancelAllAfter,
    CancelOrder,
    Command,
    EventKind,
    FindOrder,
    FinishedOrders,
    Order,
    Orders,
    OrderState,
    OrderType,
    PlaceOco,
    SelfTrade,
    Side,
    TimeInForce,
    to_json,
)
from orderbook.book.messages.commands import Row, order_row
from orderbook.book.messages.constants import BASIS_POINTS, MAX_INTEGER, MAX_TIMEOUT_MS
from orderbook.protocol import fields as f
from orderbook.protocol.fields import NoParameters, TraderQuery
from orderbook.server.api.http.calls import (
    INDEX_HEADER,
    Call,
    Outcomes,
    Response,
    document_of,
    read_at,
    rejection_of,
)
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.json_input import Input, InvalidKey

MAX_ORDERS = 4096
_ORDERS_A_TURN = 1000


class NewOrder(Input):
    """An order to place. A market order has no `price`. Only admins can place orders for another `trader`.

    One of `trigger_price`, `trailing_ticks` and `trailing_bps` makes it a stop, which waits for a trade at its trigger.
    """

    rules = f.one_of("quantity", "funds")

    pair: f.PairName
    side: Side
    id: f.ChosenId | None = None
    price: f.Price | None = None
    funds: Annotated[f.Amount | None, Meta(description="most that a market order trades; replaces `quantity`")] = None
    quantity: f.Quantity | None = None
    trader: f.Name | None = None
    type: OrderType = OrderType.LIMIT
    time_in_force: TimeInForce = TimeInForce.GTC
    expires: Annotated[f.Expiry | None, Meta(description="required with `gtd`, not allowed otherwise")] = None
    post_only: bool = False
    self_trade: SelfTrade = SelfTrade.ALLOW
    client_order_id: f.ClientOrderId | None = None
    display: Annotated[f.Quantity | None, Meta(description="the displayed part of an iceberg")] = None
    worst_price: Annotated[f.Price | None, Meta(description="a market order doesn't trade beyond it")] = None
    trigger_price: Annotated[f.Price | None, Meta(description="bids trigger at or above it, asks at or below")] = None
    take_profit: Annotated[bool, Meta(description="reverses `trigger_price` and `activation_price`")] = False
    trailing_ticks: Annotated[f.Price | None, Meta(description="distance of the trigger from the best trade")] = None
    trailing_bps: Annotated[int, Meta(ge=1, le=BASIS_POINTS - 1, description="the same in basis points")] | None = None
    activation_price: Annotated[f.Price | None, Meta(description="starts the trailing, like a trigger price")] = None
    reuses_id_of: Annotated[int, Meta(ge=1, le=MAX_INTEGER, description="a finished order")] | None = None
    revision: f.Revision = 0

    def __post_init__(self) -> None:
        if (self.quantity is None) == (self.funds is None):
            raise InvalidKey("quantity", "either quantity or funds is required")
        if self.quantity is None:
            self.quantity = 0

    def encoded(self) -> Row:
        # It has the attributes of an Order, and commands accept amounts as digits. Creating one would triple the time.
        return order_row(self)  # type: ignore[arg-type]


NewOrders = Annotated[list[NewOrder], Meta(min_length=1, max_length=MAX_ORDERS)]


class NewOco(Input):
    """A limit order and a stop of the same side and quantity. The first fill or trigger of one cancels the other."""

    order: NewOrder
    trigger_price: f.Price
    stop_limit_price: Annotated[f.Price | None, Meta(description="without it, the stop is a market order")] = None
    stop_worst_price: f.Price | None = None
    stop_id: f.ChosenId | None = None
    stop_client_order_id: f.ClientOrderId | None = None
    client_list_id: Annotated[f.ClientOrderId | None, Meta(description="a client order id of both orders")] = None

    def encoded(self) -> Row:
        prices = (self.trigger_price, self.stop_limit_price, self.stop_worst_price)
        names = (self.stop_client_order_id or "", self.client_list_id or "")
        return PlaceOco(cast("Order", self.order), *prices, self.stop_id, *names).encoded()


class CancelTimer(Input):
    """Cancels all orders of the trader after `timeout_ms`. Each request replaces the timer, and 0 stops it."""

    timeout_ms: Annotated[int, Meta(ge=0, le=MAX_TIMEOUT_MS)]
    trader: f.Name | None = None

    def encoded(self) -> Row:
        return CancelAllAfter(self.timeout_ms, self.trader or "").encoded()


class Amendment(Input):
    """A change of an order. `quantity` is the new total, including what is already filled."""

    rules = f.some_of("price", "quantity")

    price: f.Price | None = None
    quantity: f.Quantity | None = None
    trader: f.Name | None = None
    only_reduce: bool = False
    client_order_id: Annotated[f.ClientOrderId | None, Meta(description="replaces that of the order")] = None
    pair: Annotated[f.PairName | None, Meta(description="reject it unless the order has this pair and revision")] = None
    revision: f.Revision = 0

    def __post_init__(self) -> None:
        if self.price is None and self.quantity is None:
            raise ValueError("expected price, quantity or both")

    def command(self, id: int | str) -> AmendOrder:
        names = (self.client_order_id or "", self.pair or "", self.revision)
        return AmendOrder(id, self.price, self.quantity, self.trader or "", self.only_reduce, *names)


class OrderPath(f.Parameters):
    id: f.PathId


class FinishedQuery(TraderQuery):
    pair: f.QueryPair | None = None
    limit: f.QueryLimit = 1000


class OrdersQuery(FinishedQuery):
    after: f.QueryCursor | None = None


class CancelAllOf(f.Parameters):
    trader: f.QueryTrader | None = None
    pair: f.QueryPair | None = None


class CancelOf(f.Parameters):
    quantity: Annotated[f.QueryQuantity | None, Field(description="lots to cancel; by default the whole order")] = None
    trader: f.QueryTrader | None = None
    unless_filled: Annotated[Literal["true", "false"], Field(description="reject it if the order has a fill")] = "false"

    def command(self, id: int | str) -> CancelOrder:
        return CancelOrder(id, self.quantity, self.trader or "", self.unless_filled == "true")


class ClientOrder(f.Parameters):
    id: f.ClientOrderId  # not in the path, because it can contain slashes and dots


class ClientOrderQuery(TraderQuery, ClientOrder):
    pass


class CancelOfClientOrder(CancelOf, ClientOrder):
    pass


async def place_orders(call: Call[NoParameters, NoParameters, NewOrder | list[NewOrder]]) -> Response:
    """Place an order or a list of orders.

    A single order that is rejected gets status 422. A list always gets status 200 and a result for each order.
    """
    if isinstance(call.body, list):
        outcomes = await call.run(call.body)
        results = [_result(outcomes, number) for number in range(len(call.body))]
        document = {"index": outcomes.index, "results": results, "events_omitted": outcomes.omitted}
        return Response(document, headers=outcomes.headers)
    outcomes = await call.run_one(call.body)
    return Response(executed(outcomes, order_id=_order_id(outcomes, 0)), 201, outcomes.headers)


async def place_oco(call: Call[NoParameters, NoParameters, NewOco]) -> Response:
    outcomes = await call.run_one(call.body)
    stop, limit = (event[2] for event, _ in outcomes.by_command[0] if event[0] == EventKind.ACCEPTED)
    return Response(executed(outcomes, order_id=limit, stop_order_id=stop), 201, outcomes.headers)


async def cancel_all_after(call: Call[NoParameters, NoParameters, CancelTimer]) -> Response:
    return await execute(call, call.body)


async def cancel_all(call: Call[NoParameters, CancelAllOf, None]) -> Response:
    outcomes = await call.run_one(CancelAll(call.query.trader or "", call.query.pair))
    done = outcomes.find(EventKind.CANCELLED_ALL)
    assert done is not None  # the command was not rejected
    result = to_json(done)
    return Response(executed(outcomes, orders=result["orders"], more=result["more"]), headers=outcomes.headers)


async def list_orders(call: Call[NoParameters, OrdersQuery, None]) -> Response:
    query = call.query
    after = None
    if query.after is not None:
        id, arrival = (min(int(number), MAX_INTEGER) for number in query.after.split(","))  # ids end there
        after = id, arrival
    orders_query = Orders(call.trader(query.trader), query.pair, query.limit + 1, after)  # one more, to set ``more``
    found, index = await call.ask(orders_query, query)
    call.check_pair(query.pair, index)
    return read_at(index, orders=await _orders(call, found[: query.limit]), more=len(found) > query.limit)


async def list_finished_orders(call: Call[NoParameters, FinishedQuery, None]) -> Response:
    query = call.query
    found, index = await call.ask(FinishedOrders(call.trader(query.trader), query.pair, query.limit + 1), query)
    call.check_pair(query.pair, index)
    return read_at(index, orders=await _orders(call, found[: query.limit]), more=len(found) > query.limit)


async def get_order(call: Call[OrderPath, TraderQuery, None]) -> Response:
    of_any_trader = call.principal.role.reads_everything and call.query.trader is None
    return await _find(call, call.path.id, "" if of_any_trader else call.trader(call.query.trader))


async def get_client_order(call: Call[NoParameters, ClientOrderQuery, None]) -> Response:
    return await _find(call, call.query.id, call.trader(call.query.trader))


async def amend_order(call: Call[OrderPath, NoParameters, Amendment]) -> Response:
    return await _change(call, call.body.command(call.path.id))


async def amend_client_order(call: Call[NoParameters, ClientOrder, Amendment]) -> Response:
    return await _change(call, call.body.command(call.query.id))


async def cancel_order(call: Call[OrderPath, CancelOf, None]) -> Response:
    return await _change(call, call.query.command(call.path.id))


async def cancel_client_order(call: Call[NoParameters, CancelOfClientOrder, None]) -> Response:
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


async def execute(call: Call[Any, Any, Any], command: Command) -> Response:
    """Execute a command, and return its events."""
    outcomes = await call.run_one(command)
    return Response(executed(outcomes), headers=outcomes.headers)


async def create(call: Call[Any, Any, Any], command: Command) -> Response:
    """Execute a command whose event has ``is_new``. The status is 201, or 200 for a repeat."""
    outcomes = await call.run_one(command)
    first, _ = outcomes.by_command[0][0]
    return Response(executed(outcomes), 201 if to_json(first)["is_new"] else 200, outcomes.headers)


def executed(outcomes: Outcomes, **more: Any) -> dict[str, Any]:
    """Return the response to a command that was executed."""
    events = outcomes.documents()
    return {"index": outcomes.index, **more, "events": events, "events_omitted": outcomes.omitted}


def _result(outcomes: Outcomes, number: int) -> dict[str, Any]:
    rejection, events = rejection_of(outcomes, number), outcomes.documents(number)
    if rejection is not None:
        reason = rejection.reason.value
        return {"outcome": "rejected", "order_id": rejection.order_id, "reason": reason, "events": events}
    return {"outcome": "accepted", "order_id": _order_id(outcomes, number), "reason": None, "events": events}


def _order_id(outcomes: Outcomes, number: int) -> int:
    accepted = outcomes.find(EventKind.ACCEPTED, number)
    return 0 if accepted is None else accepted[2]


async def _orders(call: Call[Any, Any, Any], orders: list[OrderState[int]]) -> list[dict[str, Any]]:
    """Convert a list of orders. Other requests run between the parts of a long one."""
    documents: list[dict[str, Any]] = []
    for start in range(0, len(orders), _ORDERS_A_TURN):
        if start:
            await call.node.turns.turn(call.principal.name)
        documents += map(document_of, orders[start : start + _ORDERS_A_TURN])
    return documents
