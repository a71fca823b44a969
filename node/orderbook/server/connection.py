"""The connection of a client to a node, as the streams use it. ``server.api.streams.websockets`` implements it."""

from __future__ import annotations

from typing import Protocol

from raftgroup.roles import Role


class ClientConnection(Protocol):
    principal: str
    role: Role

    @property
    def queued_bytes(self) -> int:
        """The size of the messages that wait until the client reads."""
        ...

    def send(self, *messages: bytes) -> bool:
        """Queue messages. Return False if the connection is closed, or is closed now because its queue is full."""
        ...

    def close(self, reason: str) -> None:
        """Send the queued messages and ``reason``, then disconnect. Only the first call has an effect."""
        ...
