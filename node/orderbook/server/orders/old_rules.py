"""Explain rejections while a group still uses version 1 of the matching rules.

Version 1 rejects newer commands, mostly as malformed, and its events cannot change. So the node that answers adds the
cause to its answer. Feeds keep the original event.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from orderbook.book import constants as c
from orderbook.book.codec import decode_commands
from orderbook.book.events import Event, Rejected

NOT_ACTIVE = (
    "this command needs version 2 of the matching rules, and the group still uses version 1; the leader raises it when "
    "all members have supported it for version_soak_ms, unless hold_machine_version is set"
)
_NEW_COMMANDS = (c.PLACE_OCO, c.CANCEL_ALL_AFTER, *range(c.SUSPEND, c.WITHDRAW + 1))
VERSION_1_LENGTHS = {c.PLACE: 12, c.DEFINE_PAIR: 8, c.CHANGE_PAIR: 5, c.CONFIGURE: 5}


def explained(events: Sequence[Event | None], body: bytes) -> Sequence[Event | None]:
    """Return the events of the batch ``body``, with a message in the rejections of commands of version 2."""
    offsets = {offset for offset, row in enumerate(decode_commands(body) or ()) if _needs_version_2(row)}
    if not offsets:
        return events
    return [
        tuple(Rejected(*event)._replace(message=NOT_ACTIVE))
        if event is not None and event[0] == c.REJECTED and event[1] in offsets
        else event
        for event in events
    ]


def _needs_version_2(row: Any) -> bool:
    if type(row) is not tuple or not row or type(row[0]) is not int:
        return False
    if row[0] in (c.CANCEL, c.AMEND):
        return len(row) > 1 and type(row[1]) is str
    if row[0] == c.PLACE and len(row) == VERSION_1_LENGTHS[c.PLACE]:
        return bool(row[-1] == c.DECREMENT)
    return len(row) > VERSION_1_LENGTHS[row[0]] if row[0] in VERSION_1_LENGTHS else row[0] in _NEW_COMMANDS
