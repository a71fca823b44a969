"""Events as the book writes and sends them, and their conversion to the classes of ``events`` and to JSON.

A raw event is the tuple ``(kind, offset, *fields)``. Its fields are those of its class, in the same order, with codes
for enums and 0 for None. Fields with a default may be missing at the end. The sequence is not stored in the event.

``offset`` is the position in the batch of the command that caused the event. It is -1 for events without a command:
expiries at the start of a batch, cancellations for a closed session, and the events of a tick.

A later version may add kinds of events, fields at the end of an event, and values of enums. The conversions drop such
fields and keep such values. They can't convert such a kind, so a reader of another process skips the events whose kind
is not in ``LAYOUTS``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import fields
from typing import Any, Final, cast, get_args, get_origin, get_type_hints

from orderbook.book.messages import constants as c
from orderbook.book.messages.enums import CodedEnum, by_code
from orderbook.book.messages.events import Accepted, BaseEvent, Event, Fill
from orderbook.book.messages.field_types import amounts_of
from raftgroup.state_machine import RawEvent

KIND: Final = 0
OFFSET: Final = 1
FIRST_FIELD: Final = 2
# The reasons for the cancellation of an order that was not resting, and so was in no price level.
# This includes the codes that later versions can add.
NOT_RESTING_REASONS = frozenset(range(c.IOC_REMAINDER, 128))

Converter = Callable[[Any], Any]


class Layout:
    """The fields of one kind of event, with their converters. Finding these for each event would be slow."""

    def __init__(self, event_class: type[BaseEvent]) -> None:
        hints = get_type_hints(event_class)
        self.event_class: Any = event_class
        self.name = event_class.kind.name.lower()
        self.types = {field.name: hints[field.name] for field in fields(event_class) if not field.kw_only}
        self.positions = {name: position for position, name in enumerate(self.types, FIRST_FIELD)}
        self.typed_fields = slice(FIRST_FIELD, FIRST_FIELD + len(self.types))
        self.amounts = amounts_of(cast("Any", event_class))
        self.to_json = [
            (name, str if name in self.amounts else _json_converter(hint)) for name, hint in self.types.items()
        ]
        readers = ((name, int if name in self.amounts else _json_reader(hint)) for name, hint in self.types.items())
        self.from_json = [(name, read) for name, read in readers if read is not None]
        enums = ((name, enum_in(hint)) for name, hint in self.types.items())
        self.enums = [(name, self.positions[name], by_code(enum)) for name, enum in enums if enum]
        converters = enumerate(map(_typed_converter, self.types.values()))
        self.to_typed = [(index, convert) for index, convert in converters if convert is not None]


def enum_in(hint: Any) -> type[CodedEnum] | None:
    """Return the enum in an annotation such as ``Side`` or ``CancelReason | None``, or None."""
    options = get_args(hint) or (hint,)
    return next((option for option in options if isinstance(option, type) and issubclass(option, CodedEnum)), None)


def _typed_converter(hint: Any) -> Converter | None:
    if enum := enum_in(hint):
        return by_code(enum).__getitem__
    return (lambda value: value or None) if type(None) in get_args(hint) else None


def _json_converter(hint: Any) -> Converter | None:
    if enum := enum_in(hint):
        members = by_code(enum)
        return lambda code: members[code]._value_ if code else None
    return _typed_converter(hint)


def _json_reader(hint: Any) -> Converter | None:
    if enum := enum_in(hint):
        return lambda value: None if value is None else enum.received(value)
    return None


_CLASSES = [get_origin(member) or member for member in get_args(Event)]
LAYOUTS: dict[int, Layout] = {int(event_class.kind): Layout(event_class) for event_class in _CLASSES}
_BY_NAME = {layout.name: layout for layout in LAYOUTS.values()}


def position_of(event_class: type[BaseEvent], field: str) -> int:
    """Return the index of a field in the raw events of this class."""
    return LAYOUTS[event_class.kind].positions[field]


def typed(raw: RawEvent, sequence: tuple[int, int]) -> Event[int]:
    """Convert a raw event to the class of its kind. Raises KeyError for a kind of a later version."""
    layout = LAYOUTS[raw[KIND]]
    values = [*raw[layout.typed_fields]]
    count = len(values)
    for index, convert in layout.to_typed:
        if index < count:
            values[index] = convert(values[index])
    event: Event[int] = layout.event_class(*values, sequence=sequence)
    return event


def to_json(raw: RawEvent, *, line: int | None = None, sequence: tuple[int, int] | None = None) -> dict[str, Any]:
    """Convert a raw event to a JSON object, with names instead of codes."""
    layout = LAYOUTS[raw[KIND]]
    document: dict[str, Any] = {"event": layout.name}
    if line is not None:
        document["line"] = line
    if sequence is not None:
        document["sequence"] = list(sequence)
    for (field, convert), value in zip(layout.to_json, raw[FIRST_FIELD:], strict=False):
        document[field] = value if convert is None else convert(value)
    return document


def from_json(document: Mapping[str, Any]) -> Event[int]:
    """Convert the result of ``to_json``, which must have a sequence, to an event. Unknown keys are ignored.

    Raises ValueError if the kind is unknown, or if a field is missing.
    """
    layout = _BY_NAME.get(document.get("event", ""))
    if layout is None:
        raise ValueError(f"event must be one of {', '.join(_BY_NAME)}, not {document.get('event')!r}")
    values = {name: document[name] for name in layout.types if name in document}
    for name, read in layout.from_json:
        if name in values:
            values[name] = read(values[name])
    if "sequence" in document:
        values["sequence"] = tuple(document["sequence"])
    try:
        event: Event[int] = layout.event_class(**values)
    except TypeError as error:
        raise ValueError(f"incomplete event {layout.name}: {error}") from error
    return event


def known_from_json(documents: Iterable[Mapping[str, Any]]) -> list[Event[int]]:
    """Convert events with ``from_json``, and skip the kinds of a later version."""
    return [from_json(document) for document in documents if document["event"] in _BY_NAME]


def addition_in(raw: RawEvent) -> str:
    """Describe the part of an event that only a later version knows. Return an empty text if there is none."""
    layout = LAYOUTS.get(raw[KIND])
    if layout is None:
        return f"the kind {raw[KIND]}"
    if len(raw) > layout.typed_fields.stop:
        return f"a further field of {layout.name}"
    for name, position, members in layout.enums:
        if position < len(raw) and raw[position] and raw[position] not in members:
            return f"the {name} {raw[position]} of {layout.name}"
    return ""


# --- visibility -------------------------------------------------------------------------------------------------------

BID_TRADER: Final = position_of(Fill, "bid_trader")
ASK_TRADER: Final = position_of(Fill, "ask_trader")
_TRADER = {kind: layout.positions["trader"] for kind, layout in LAYOUTS.items() if "trader" in layout.positions}
_ACCEPTED_TERMS = position_of(Accepted, "expires")  # the fields from here on are private, except for the revision
_ACCEPTED_REVISION = position_of(Accepted, "revision")
_PRIVATE = {
    c.REJECTED, c.CANCELLED_ALL, c.REPORT, c.TIMER_SET, c.SUSPENDED, c.REINSTATED, c.TRANSFERRED, c.TRANSFER_REPEATED,
}  # fmt: skip


def traders_of(event: RawEvent) -> tuple[str, ...]:
    """Return the traders that own an event. The result is empty for events that concern all traders."""
    kind = event[KIND]
    if kind == c.FILL:
        buyer, seller = event[BID_TRADER], event[ASK_TRADER]
        return (buyer,) if buyer == seller else (buyer, seller)
    position = _TRADER.get(kind)
    return () if position is None or not event[position] else (event[position],)


def public(event: RawEvent) -> RawEvent | None:
    """Return what an event says about the displayed book or the venue, or None.

    The result must be the same for a plain order, an iceberg and a linked order. So it has no names, no offset, no
    total quantity after the acceptance, and no reason for a removal other than a halt.
    """
    kind = event[KIND]
    if kind == c.ACCEPTED:  # only the fills of an order that never rests are public
        _, _, id, pair, side, price, quantity, resting, _, type, time_in_force = event[:_ACCEPTED_TERMS]
        revision = event[_ACCEPTED_REVISION:]
        end = [0, False, c.ALLOW, *revision] if revision else []
        return (kind, 0, id, pair, side, price, quantity, resting, "", type, time_in_force, *end) if resting else None
    if kind == c.FILL:
        return (kind, 0, *event[FIRST_FIELD:BID_TRADER], "", "", *event[ASK_TRADER + 1 :])
    if kind == c.CANCELLED:
        _, _, id, pair, side, price, quantity, open, _, reason, *end = event
        if reason in NOT_RESTING_REASONS or quantity == 0:
            return None
        reason = reason if reason == c.TRADING_HALTED else c.REQUESTED
        return (kind, 0, id, pair, side, price, quantity, open, "", reason, *end)
    if kind == c.EXPIRED:
        _, _, id, pair, side, price, quantity, _, *end = event
        return (c.CANCELLED, 0, id, pair, side, price, quantity, 0, "", c.REQUESTED, *end)
    if kind == c.AMENDED:
        _, _, id, pair, side, price, _, open, resting, _, old_price, _, old_open, kept_place, *end = event
        if kept_place and open == old_open:
            return None
        old = (old_price, old_open, old_open)
        return (kind, 0, id, pair, side, price, open, open, resting, "", *old, kept_place, *end)
    if kind == c.CONTINUED:
        _, _, id, pair, side, price, _, open, resting, _, *end = event
        return (kind, 0, id, pair, side, price, open, open, resting, "", *end) if resting else None
    return None if kind in _PRIVATE or traders_of(event) else event
