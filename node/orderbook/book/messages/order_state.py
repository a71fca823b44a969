"""An order as queries and the history return it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Generic

from orderbook.book.messages.commands import OrderTerms
from orderbook.book.messages.enums import CancelReason, OrderStatus, OrderType, Side
from orderbook.book.messages.field_types import Lots, MeanTicks, Number, QuoteUnits, ReceivedUnits, Revision, Ticks


@dataclass
class _LeadingFields(Generic[Number]):
    """The fields of ``OrderState`` that come before its terms, so that a table of orders begins with id and price."""

    __slots__ = ()

    id: int
    pair: str
    side: Side
    type: OrderType
    price: Ticks[Number] | None
    quantity: Lots[Number]
    open: Lots[Number]
    filled: Lots[Number]
    value: QuoteUnits[Number]
    average_price: MeanTicks | None
    fee: ReceivedUnits[Number]
    status: OrderStatus
    reason: CancelReason | None
    created_ms: int
    updated_ms: int
    trader: str
    linked_order_id: int | None
    client_list_id: str


@dataclass(slots=True, repr=False)
class OrderState(OrderTerms[Number], _LeadingFields[Number]):
    """An order with its ``OrderTerms``, and with the sums of its fills, as in ``Report``.

    ``average_price`` is None before the first fill. It is a float in ticks if ``Number`` is int. ``arrival`` numbers
    the orders as they enter the book; an order that loses its priority gets a new number. It is 0 in the history.
    """

    arrival: int = 0
    revision: Revision = 0
