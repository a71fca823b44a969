"""An order as queries and the history return it."""

from __future__ import annotations

from dataclasses import dataclass
from decimal import Decimal
from typing import Generic

from orderbook.book.messages.enums import CancelReason, OrderStatus, OrderType, SelfTrade, Side, TimeInForce
from orderbook.book.messages.events import Number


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
