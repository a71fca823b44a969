"""``CommandResult``: the events of one command, and what they say about its order."""

from __future__ import annotations

from dataclasses import dataclass, field, fields
from decimal import Context, Decimal, localcontext
from typing import Any, Generic

from orderbook.book.messages.enums import OrderStatus
from orderbook.book.messages.events import (
    Accepted,
    Amended,
    Cancelled,
    CancelledAll,
    Event,
    Fill,
    Number,
    Rejected,
    Report,
)

AVERAGE_PLACES = 6  # an average price has so many more than the tick
_EXACT = Context(prec=150)


@dataclass(slots=True, repr=False)
class CommandResult(Generic[Number]):
    """The events of a command in the order of the log. There is at least one.

    A command that the book rejects has a result, too::

        if result.rejected:
            print(result.rejected.reason)
        for fill in result.fills:
            print(fill.quantity, "at", fill.price)
    """

    events: list[Event[Number]]
    events_omitted: int = 0  # the answer to a command with an idempotency key has a limited size
    incarnation: str = field(default="", repr=False, compare=False)  # that answered a transfer with such a key

    @property
    def sequence(self) -> tuple[int, int]:
        """The sequence of the first event."""
        return self.events[0].sequence

    @property
    def index(self) -> int:
        """The log index of the command."""
        index, _ = self.sequence
        return index

    @property
    def rejected(self) -> Rejected | None:
        """The rejection, or None if the command was executed."""
        first = self.events[0]
        return first if isinstance(first, Rejected) else None

    @property
    def order_id(self) -> int | None:
        """The id of the order, even if the book assigned it. For ``PlaceOco`` it is that of the limit order.

        It is None if the command has no single order, or if a rejected order has no valid id.
        """
        event = self._order_event()
        return None if event is None else event.order_id or None

    @property
    def fills(self) -> list[Fill[Number]]:
        """The immediate trades of the order. Later ones are in the feed of fills."""
        id = self.order_id
        return [fill for fill in self.events if isinstance(fill, Fill) and id in (fill.bid_order_id, fill.ask_order_id)]

    @property
    def average_price(self) -> Decimal | None:
        """The mean price of ``fills``, weighted by their quantities, or None without fills."""
        if not (fills := self.fills):
            return None
        with localcontext(_EXACT):
            mean = Decimal(sum(fill.price * fill.quantity for fill in fills)) / sum(fill.quantity for fill in fills)
            return mean.quantize(Decimal(fills[0].price).scaleb(-AVERAGE_PLACES))

    @property
    def reports(self) -> list[Report[Number]]:
        """The execution reports of the order. For a repeated client order id, that of the first order if it is kept."""
        id, is_rejected = self.order_id, self.rejected is not None
        return [event for event in self.events if isinstance(event, Report) and (is_rejected or event.order_id == id)]

    def __str__(self) -> str:
        event = self._order_event()
        if event is None:
            return "; ".join(_in_words(each) for each in self.events if not isinstance(each, Cancelled | Report))
        if isinstance(event, Rejected):
            return f"rejected: {event}"
        if isinstance(event, Report):
            return f"order {event.order_id}: {event.status}, {event.filled} filled, {event.open} open"
        if isinstance(event, Cancelled):
            return f"order {event.order_id}: {_cancellation(event)}, {event.open} open"
        return f"order {event.order_id}: {', '.join(self._progress(event))}"

    def __repr__(self) -> str:
        return f"<CommandResult {self}>"

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        """Show one line in a notebook, instead of all events."""
        printer.text(str(self))

    def _order_event(self) -> Accepted[Number] | Amended[Number] | Cancelled[Number] | Report[Number] | Rejected | None:
        """Return the event that names the order of the command."""
        for event in reversed(self.events):
            if isinstance(event, Accepted):
                return event
            if isinstance(event, CancelledAll):
                return None
        first = self.events[0]
        return first if isinstance(first, Amended | Cancelled | Rejected | Report) else None

    def _progress(self, event: Accepted[Number] | Amended[Number]) -> list[str]:
        reports = self.reports
        last = reports[-1] if reports else None  # only a report includes the hidden part of an iceberg
        size = f"for {last.funds} of" if last and last.funds else (reports[0] if reports else event).quantity
        terms = f"{event.side} {size} {event.pair} at {'market' if event.price is None else event.price}"
        if last and last.status is OrderStatus.WAITING:
            return [terms, "waiting for its trigger"]
        filled = last.filled if last else sum(fill.quantity for fill in self.fills)
        if last is None and isinstance(event, Amended):
            filled += event.quantity - event.open
        resting = last.open if last and event.resting else event.resting
        parts = [terms, f"{filled} filled", f"{resting} resting"]
        for each in self.events:
            if isinstance(each, Cancelled) and each.order_id == event.order_id:
                parts.append(_cancellation(each))
        return parts


def _cancellation(event: Cancelled[Any]) -> str:
    return f"{event.quantity} cancelled ({event.reason.replace('_', ' ')})"


def _in_words(event: Event[Any]) -> str:
    values = {each.name: getattr(event, each.name) for each in fields(event) if not each.kw_only}
    details = ", ".join(f"{name}={value}" for name, value in values.items() if value != "")
    kind = event.kind.name.lower().replace("_", " ")
    return f"{kind}: {details}" if details else kind
