"""Handlers for orders: place, cancel, amend and list them."""

from __future__ import annotations

from typing import Annotated, Any, Self

from pydantic import Field, model_validator

from orderbook.book import (
    AmendOrder,
    CancelAll,
    CancelOrder,
    EventKind,
    Order,
    OrderById,
    Orders,
    OrderType,
    PlaceOrder,
    Side,
    to_json,
)
from orderbook.book.commands import SelfTrade, TimeInForce
from orderbook.book.constants import MAX_INTEGER
from orderbook.book.queries import OrderView
from orderbook.roles import Role
from orderbook.server.api import fields as f
from orderbook.server.api.calls import INDEX_HEADER, Call, Outcomes, Response, reason_of, rejection_of
from orderbook.server.api.errors import ApiError
from orderbook.server.api.fields import NoParameters, Reading

MAX_ORDERS = 4096
_SIDES = {side.name.lower(): side for side in Side}
_TYPES = {type.name.lower(): type for type in OrderType}
_TIMES_IN_FORCE = {time.name.lower(): time for time in TimeInForce}
_SELF_TRADES = {mode.name.lower(): mode for mode in SelfTrade}


class NewOrder(f.Document):
    """An order to place. A market order has no `price`. Only admins can place orders for another `trader`."""

    id: f.ClientOrderId | None = None
    pair: f.PairName
    side: f.SideName
    price: f.Price | None = None
    quantity: f.Quantity
    trader: f.Name | None = None
    type: f.TypeName = "limit"
    time_in_force: f.TimeInForceName = "gtc"
    expires: Annotated[f.Time | None, Field(description="required with `gtd`, not allowed otherwise")] = None
    post_only: bool = False
    self_trade: f.SelfTradeName = "allow"

    def command(self) -> PlaceOrder:
        return PlaceOrder(
            Order(
                self.id,
                self.pair,
                _SIDES[self.side],
                self.price,
                self.quantity,
                self.trader or "",
                _TYPES[self.type],
                _TIMES_IN_FORCE[self.time_in_force],
                self.expires,
                self.post_only,
                _SELF_TRADES[self.self_trade],
            )
        )


NewOrders = Annotated[list[NewOrder], Field(min_length=1, max_length=MAX_ORDERS, fail_fast=True)]


class Amendment(f.Document):
    """A change of an order. `quantity` is the new total, including what is already filled."""

    model_config = f.some_of("price", "quantity")

    price: f.Price | None = None
    quantity: f.Quantity | None = None
    trader: f.Name | None = None

    @model_validator(mode="after")
    def _changes(self) -> Self:
        if self.price is None and self.quantity is None:
            raise ValueError("expected price, quantity or both")
        return self

    def command(self, id: int) -> AmendOrder:
        return AmendOrder(id, self.price, self.quantity, self.trader or "")


class OrderPath(f.Parameters):
    id: f.PathId


class OrdersReading(Reading):
    trader: f.QueryTrader | None = None
    pair: f.QueryPair | None = None
    limit: f.QueryLimit = 1000
    after: f.QueryCursor | None = None


class CancelAllOf(f.Parameters):
    trader: f.QueryTrader | None = None
    pair: f.QueryPair | None = None


class CancelOf(f.Parameters):
    quantity: Annotated[f.QueryQuantity | None, Field(description="lots to cancel; by default the whole order")] = None
    trader: f.QueryTrader | None = None


async def place_orders(call: Call[NoParameters, NoParameters, NewOrder | list[NewOrder]]) -> Response:
    """Place an order or a list of orders.

    A single order that is rejected gets status 422. A list always gets status 200 and a result for each order.
    """
    if isinstance(call.body, list):
        outcomes = await call.run([order.command() for order in call.body])
        results = [_result(outcomes, number) for number in range(len(call.body))]
        document = {"index": outcomes.index, "results": results, "events_omitted": outcomes.omitted}
        return Response(document, headers=outcomes.headers)
    outcomes = await call.run_one(call.body.command())
    return Response(executed(outcomes, order_id=_order_id(outcomes, 0)), 201, outcomes.headers)


async def cancel_all(call: Call[NoParameters, CancelAllOf, None]) -> Response:
    outcomes = await call.run_one(CancelAll(call.query.trader or "", call.query.pair))
    done = outcomes.find(EventKind.CANCELLED_ALL)
    assert done is not None  # the command was not rejected
    result = to_json(done)
    return Response(executed(outcomes, orders=result["orders"], more=result["more"]), headers=outcomes.headers)


async def list_orders(call: Call[NoParameters, OrdersReading, None]) -> Response:
    query = call.query
    _require_trader(call)
    after = None
    if query.after is not None:
        id, arrival = (min(int(number), MAX_INTEGER) for number in query.after.split(","))  # ids end there
        after = id, arrival
    orders_query = Orders(call.trader(query.trader), query.pair, query.limit + 1, after)  # one more, to set ``more``
    found, index = await call.ask(orders_query, query)
    call.check_pair(query.pair, index)
    orders = [_order(order) for order in found[: query.limit]]
    document = {"index": index, "orders": orders, "more": len(found) > query.limit}
    return Response(document, headers={INDEX_HEADER: str(index)})


async def get_order(call: Call[OrderPath, Reading, None]) -> Response:
    """Return a resting order. Orders that were filled or cancelled, or never existed, get status 404."""
    _require_trader(call)
    order, index = await call.ask(OrderById(call.path.id), call.query)
    own = order is not None and (call.principal.role is Role.ADMIN or order.trader == call.principal.name)
    if not own:
        raise ApiError(
            404, "unknown_order", f"order {call.path.id} is not open", {INDEX_HEADER: str(index)}, index=index
        )
    return Response({"index": index, "order": _order(order)}, headers={INDEX_HEADER: str(index)})


async def amend_order(call: Call[OrderPath, NoParameters, Amendment]) -> Response:
    outcomes = await call.run_one(call.body.command(call.path.id))
    return Response(executed(outcomes, order_id=call.path.id), headers=outcomes.headers)


async def cancel_order(call: Call[OrderPath, CancelOf, None]) -> Response:
    query = call.query
    outcomes = await call.run_one(CancelOrder(call.path.id, query.quantity, query.trader or ""))
    return Response(executed(outcomes, order_id=call.path.id), headers=outcomes.headers)


def executed(outcomes: Outcomes, **more: Any) -> dict[str, Any]:
    """Return the response to a command that was executed."""
    events = outcomes.documents()
    return {"index": outcomes.index, **more, "events": events, "events_omitted": outcomes.omitted}


def _result(outcomes: Outcomes, number: int) -> dict[str, Any]:
    rejection, events = rejection_of(outcomes, number), outcomes.documents(number)
    if rejection is not None:
        reason = reason_of(rejection)
        return {"outcome": "rejected", "order_id": rejection.order_id, "reason": reason, "events": events}
    return {"outcome": "accepted", "order_id": _order_id(outcomes, number), "reason": None, "events": events}


def _order_id(outcomes: Outcomes, number: int) -> int:
    accepted = outcomes.find(EventKind.ACCEPTED, number)
    return 0 if accepted is None else accepted[2]


def _require_trader(call: Call[Any, Any, Any]) -> None:
    if call.principal.role is Role.OBSERVER:
        raise ApiError(403, "forbidden", "this requires the role trader, not observer", reason="not_permitted")


def _order(order: OrderView) -> dict[str, Any]:
    document = order._asdict()
    document["side"] = order.side.name.lower()
    document["time_in_force"] = order.time_in_force.name.lower()
    return document
