"""Decides which connections a port keeps when it has more connections than slots.

================  ====================================================================================================
a connection      its slot
================  ====================================================================================================
authenticated     One of those for authenticated connections, of which one principal has at most a quarter, and
                  no more than its share (``shares``). Never evicted.
unauthenticated   One of the others, of which one address has at most half. If all slots of the address are taken, its
                  oldest connection is evicted. If all slots are taken, that of the address with the most is.
================  ====================================================================================================

A new connection is therefore always accepted. It has time to authenticate until newer connections fill the slots and
evict it. If it authenticates while no authenticated slot is free, it is served, but can still be evicted.

All clients behind an ingress share its address. The addresses of an IPv6 /64 count as one, because a single host can
use all of them.
"""

from __future__ import annotations

from ipaddress import IPv6Address
from typing import Generic, TypeVar

from raftgroup.shares import exceeds_share

Connection = TypeVar("Connection")


class ConnectionSlots(Generic[Connection]):
    """``unauthenticated`` and ``authenticated`` are the numbers of slots of each kind."""

    def __init__(self, unauthenticated: int, authenticated: int = 0) -> None:
        self._unauthenticated: _Pool[Connection] = _Pool(unauthenticated, max(1, unauthenticated // 2))
        self._authenticated: _Pool[Connection] = _Pool(authenticated, max(1, authenticated // 4))

    def __len__(self) -> int:
        return len(self._unauthenticated) + len(self._authenticated)

    def admit(self, connection: Connection, address: str) -> Connection | None:
        """Give a new connection a slot. Return the connection that is evicted for it, which the caller has to end."""
        holder = network_of(address)
        evicted = self._unauthenticated.next_to_evict(holder)
        if evicted is not None:
            self._unauthenticated.remove(evicted)
        self._unauthenticated.add(connection, holder)
        return evicted

    def authenticate(self, connection: Connection, principal: str) -> bool:
        """Protect a connection from eviction if a slot is free, and return whether it is protected.

        An empty ``principal`` may have all slots.
        """
        if connection in self._unauthenticated and self._authenticated.has_room(principal):
            self._unauthenticated.remove(connection)
            self._authenticated.add(connection, principal)
        return connection in self._authenticated

    def release(self, connection: Connection) -> None:
        """Free the slot of a connection that has ended. Does nothing if it was evicted."""
        for pool in (self._unauthenticated, self._authenticated):
            if connection in pool:
                pool.remove(connection)


class _Pool(Generic[Connection]):
    """Connections in the order of their arrival, overall and per holder (an address or a principal)."""

    def __init__(self, slots: int, slots_of_one: int) -> None:
        self._slots = slots
        self._slots_of_one = slots_of_one
        self._holders: dict[Connection, str] = {}
        self._of_one: dict[str, dict[Connection, None]] = {}

    def __len__(self) -> int:
        return len(self._holders)

    def __contains__(self, connection: Connection) -> bool:
        return connection in self._holders

    def next_to_evict(self, holder: str) -> Connection | None:
        """Return the connection that has to go before ``holder`` can have another one; None if a slot is free."""
        of_one = self._of_one.get(holder, {})
        if holder and len(of_one) >= self._slots_of_one:
            return next(iter(of_one))
        if len(self._holders) < self._slots:
            return None
        largest = max(self._of_one.values(), key=len)
        return next(iter(largest))

    def has_room(self, holder: str) -> bool:
        own, used = len(self._of_one.get(holder, ())) if holder else 0, len(self._holders)
        return used < self._slots and own < self._slots_of_one and not exceeds_share(own, used, self._slots)

    def add(self, connection: Connection, holder: str) -> None:
        self._holders[connection] = holder
        self._of_one.setdefault(holder, {})[connection] = None

    def remove(self, connection: Connection) -> None:
        holder = self._holders.pop(connection)
        of_one = self._of_one[holder]
        del of_one[connection]
        if not of_one:
            del self._of_one[holder]


def network_of(address: str) -> str:
    """Return the name under which a client counts: its IPv4 address, or its IPv6 /64."""
    if ":" not in address:
        return address
    return str(int(IPv6Address(address.partition("%")[0])) >> 64)
