"""The subscribers of named streams. An event is encoded once, however many clients receive it."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from msgspec.json import encode

from orderbook.addons.binance.sockets import ClientSocket
from orderbook.addons.binance.time_units import in_microseconds


@dataclass(eq=False)
class Subscriber:
    """A connection, and the JSON text that encloses each event for it. ``is_micro`` is its unit of time."""

    socket: ClientSocket
    prefix: bytes = b""
    suffix: bytes = b""
    is_micro: bool = False

    def send(self, event: Any) -> None:
        """Send an event that is only for this subscriber."""
        self.socket.send(self.prefix + encode(in_microseconds(event) if self.is_micro else event) + self.suffix)


class Streams:
    """``name in streams`` tells whether a stream has a subscriber."""

    def __init__(self) -> None:
        self._subscribers: dict[str, set[Subscriber]] = {}

    def __contains__(self, name: str) -> bool:
        return name in self._subscribers

    def names(self) -> list[str]:
        return list(self._subscribers)

    def subscribe(self, name: str, subscriber: Subscriber) -> None:
        self._subscribers.setdefault(name, set()).add(subscriber)

    def unsubscribe(self, name: str, subscriber: Subscriber) -> None:
        self._subscribers[name].remove(subscriber)
        if not self._subscribers[name]:
            del self._subscribers[name]

    def publish(self, name: str, event: Any) -> None:
        if name in self._subscribers:
            data = {False: encode(event)}  # by unit of time
            for subscriber in list(self._subscribers[name]):  # a slow one unsubscribes
                if subscriber.is_micro not in data:
                    data[True] = encode(in_microseconds(event))
                subscriber.socket.send(subscriber.prefix + data[subscriber.is_micro] + subscriber.suffix)

    def disconnect(self, name: str, reason: str) -> None:
        """Close the connections of a stream. The protocol has no other way to report missing events."""
        for subscriber in self._subscribers.get(name, ()):
            subscriber.socket.close(reason)
