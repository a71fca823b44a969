"""Filter the events of a command for its sender. An admin sees all events, and a trader only its own.

A trader does not see the name of its counterparty. ``events.public`` filters events for observers.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import zip_longest

from orderbook.book import constants as c
from orderbook.book.event_filter import hide_others, skip_events
from orderbook.book.events import Event, Filled, traders_of
from orderbook.packing import PackedEvents

MOST_NAMED = 65_536
_MANY = (c.FILL, c.CANCELLED, c.EXPIRED)
_BID_TRADER_AT = Filled._fields.index("bid_trader")


def visible(events: Sequence[Event], start: int, principal: str, role: int) -> Sequence[Event | None]:
    """Return ``events[start:]`` as ``principal`` may see them. Hidden events become None, which keeps the ordinals.

    To limit the size of an answer, fills, cancels and expiries after the first ``MOST_NAMED`` events become None too,
    except for the last event of each command. Feeds contain all events.
    """
    if type(events) is PackedEvents and events.length - start <= MOST_NAMED:
        data = skip_events(events.data, start) if start else events.data
        if role != c.ADMIN:
            data = hide_others(data, principal.encode())
        return PackedEvents(data, events.length - start, max(events.unrequested - start, 0))
    events = list(events)
    named = events[start : start + MOST_NAMED]
    seen: list[Event | None] = list(named) if role == c.ADMIN else [private(event, principal) for event in named]
    others = events[start + MOST_NAMED :]
    for event, after in zip_longest(others, others[1:]):
        is_one_of_many = event[0] in _MANY and after is not None and after[1] == event[1]
        seen.append(None if is_one_of_many else event if role == c.ADMIN else private(event, principal))
    return seen


def private(event: Event, principal: str) -> Event | None:
    """Return the event without the counterparty's name, or None if it belongs to other traders."""
    owners = traders_of(event)
    if not owners:
        return event
    if principal not in owners:
        return None
    if event[0] == c.FILL:
        return (*event[:_BID_TRADER_AT], *(name if name == principal else "" for name in event[_BID_TRADER_AT:]))
    return event
