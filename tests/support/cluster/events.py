"""Read the Kubernetes Events of a group."""

from __future__ import annotations

from datetime import datetime
from typing import NamedTuple

from support.cluster.api import SECONDS, eventually
from support.cluster.group_under_test import GroupUnderTest


class Event(NamedTuple):
    """An Event. ``first`` and ``last`` are its timestamps, with a resolution of one second."""

    reason: str
    message: str
    first: datetime
    last: datetime
    count: int


async def events(group: GroupUnderTest, reason: str = "") -> list[Event]:
    """Return the Events of the group's current uid, oldest first, optionally filtered by ``reason``."""
    uid = (await group.get())["metadata"]["uid"]
    found = await group.core.list_namespaced_event(
        group.namespace, field_selector=f"involvedObject.uid={uid}", _request_timeout=SECONDS
    )
    parsed = [Event(one.reason, one.message, one.first_timestamp, one.last_timestamp, one.count) for one in found.items]
    return sorted((one for one in parsed if reason in ("", one.reason)), key=lambda one: one.first)


async def until_event(group: GroupUnderTest, reason: str, text: str) -> None:
    """Wait for an Event that contains ``text``. The operator writes Events after the status."""

    async def is_recorded() -> bool:
        return any(text in event.message for event in await events(group, reason))

    await eventually(is_recorded, f"an Event {reason} with {text}", every=0.5)
