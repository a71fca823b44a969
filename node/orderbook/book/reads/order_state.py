"""An order as queries and the history return it."""

from __future__ import annotations

from dataclasses import dataclass
from decimal import Decimal
from typing import Generic

from orderbook.book.messages import constants as c
from orderbook.book.messages.enums import CancelReason, OrderStatus, OrderType, SelfTrade, Side, TimeInForce
from orderbook.book.messages.events import Number
from orderbook.book.state.orders import Details, LiveOrder, Trigger


@dataclass(slots=True)
class OrderState(Generic[Number]):
    """An order with its terms, as in ``Order``, and with the sums of its fills, as in ``Report``.

    ``average_price`` is None before the first fill. It is a float in ticks if ``Number`` is int. ``arrival`` numbers
    the orders as they enter the book; an order that loses its priority gets a new number. It is 0 in the history.
    """

    id: int
    client_order_id: str
    pair: str
    side: Side
    type: OrderType
    price: Number | None
    quantity: Number
    open: Number
    filled: Number
    value: Number
    average_price: float | Decimal | None
    fee: Number
    status: OrderStatus
    reason: CancelReason | None
    created_ms: int
    updated_ms: int
    trader: str
    time_in_force: TimeInForce
    expires: int | None
    post_only: bool
    self_trade: SelfTrade
    display: Number | None
    funds: Number | None
    worst_price: Number | None
    trigger_price: Number | None
    take_profit: bool
    trailing_ticks: int | None
    trailing_bps: int | None
    activation_price: Number | None
    linked_order_id: int | None
    client_list_id: str
    arrival: int = 0


def state_of(order: LiveOrder) -> OrderState[int]:
    details = order.details or Details()
    trigger = details.trigger or Trigger(False, False, 0, 0, 0, 0)
    quantity, open = order.reported()
    filled = order.filled()
    return OrderState(
        id=order.number,
        pair=order.side.pair.name,
        side=Side.of(order.side.code),
        price=order.limit_price() or None,
        quantity=quantity,
        open=open,
        trader=order.trader.name,
        time_in_force=TimeInForce.of(order.time_in_force),
        expires=None if order.expiry == c.NEVER else order.expiry,
        post_only=order.post_only,
        arrival=order.arrival,
        type=OrderType.of(order.kind),
        self_trade=SelfTrade.of(order.self_trade),
        status=OrderStatus.of(order.status),
        reason=CancelReason.of(order.reason) if order.reason else None,
        filled=filled,
        value=order.value,
        average_price=int(order.value) / (int(filled) * int(order.side.pair.quote_units)) if filled else None,
        fee=details.fee,
        created_ms=order.created,
        updated_ms=order.updated,
        client_order_id=details.client_order_id,
        display=details.display or None,
        funds=details.funds or None,
        worst_price=details.worst_price or None,
        trigger_price=trigger.price or None,
        take_profit=trigger.take_profit,
        trailing_ticks=trigger.ticks or None,
        trailing_bps=trigger.points or None,
        activation_price=trigger.activation or None,
        linked_order_id=details.linked_id or None,
        client_list_id=details.client_list_id,
    )
