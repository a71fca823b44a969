"""Names and addresses of peers, and a table of those that this process knows.

The table has several addresses for each name, newest first, and addresses whose name isn't known yet. Each address
keeps the most trusted of its sources, which are, from least to most trusted:

========  ===========================================================================================================
SHARED    another peer passed it on
ANSWERED  the peer answered there, or announced that it listens there
SERVICE   the DNS records of the headless service; it becomes SHARED when the records no longer contain it
STATIC    the configuration of this node
========  ===========================================================================================================

A SHARED address is tried last, and never replaces one from a better source.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from enum import IntEnum
from ipaddress import ip_address

MAX_NAMES = 1024
MAX_ADDRESSES = 8  # of one name
MAX_SHARED_BYTES = 128 << 10
_NAME = re.compile(r"[!-~]{1,253}")
_ADDRESS = re.compile(r"(?P<host>[A-Za-z0-9._-]{1,253}|\[[0-9A-Fa-f:.]{2,45}\]|):(?P<port>[0-9]{1,5})")


def is_name(name: str) -> bool:
    return _NAME.fullmatch(name) is not None


def is_address(address: str, host_needed: bool = True) -> bool:
    """Accept ``host:port`` and ``[v6]:port``. Without ``host_needed``, accept ``:port`` too."""
    match = _ADDRESS.fullmatch(address)
    return match is not None and 1 <= int(match["port"]) <= 65535 and (bool(match["host"]) or not host_needed)


def is_loopback(host: str) -> bool:
    """Return whether only this machine can reach ``host``. Of all DNS names, that is true only for localhost."""
    try:
        return ip_address(host.strip("[]")).is_loopback
    except ValueError:
        return host == "localhost"


def join_address(host: str, port: int) -> str:
    """Return ``host:port``, with brackets around an IPv6 address."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


class Source(IntEnum):
    SHARED = 0
    ANSWERED = 1
    SERVICE = 2
    STATIC = 3


# A source may add a name only while the table has fewer names than this. Configured names are always added.
_NAMES_UP_TO = {Source.SHARED: MAX_NAMES, Source.ANSWERED: 2 * MAX_NAMES}


class _Known:
    __slots__ = ("seen", "source")

    def __init__(self, source: Source, seen: int) -> None:
        self.source = source
        self.seen = seen  # a sequence number: the newest address has the highest


class KnownAddresses:
    def __init__(self, own_name: str) -> None:
        self._own_name = own_name
        self._own: dict[str, None] = {}  # addresses that led back to this process
        self._names: dict[str, dict[str, _Known]] = {}
        self._unnamed: dict[str, Source] = {}
        self._aliases: dict[str, str] = {}  # address -> the peer that answers there, if the DNS records name another
        self._events = 0

    def names(self) -> tuple[str, ...]:
        return tuple(self._names)

    def addresses(self, name: str) -> tuple[str, ...]:
        """Return the addresses of a peer, newest first."""
        known = self._names.get(name, {})
        return tuple(sorted(known, key=lambda address: known[address].seen, reverse=True))

    def unnamed(self) -> tuple[str, ...]:
        """Return the addresses whose peer isn't known yet."""
        return tuple(self._unnamed)

    def entries(self) -> list[tuple[str, str]]:
        """Return what is sent to other peers: the two newest addresses of each name, limited by MAX_SHARED_BYTES."""
        entries = [(name, address) for name in self._names for address in self.addresses(name)[:2]]
        left = MAX_SHARED_BYTES
        for position, (name, address) in enumerate(entries):
            left -= len(name) + len(address) + 8
            if left < 0:
                return entries[:position]
        return entries

    def name_of(self, address: str) -> str | None:
        if address in self._own:
            return self._own_name
        return next((name for name, known in self._names.items() if address in known), None)

    def is_configured(self, name: str) -> bool:
        """Return whether the DNS records or the configuration contain an address of this peer."""
        return any(known.source >= Source.SERVICE for known in self._names.get(name, {}).values())

    # --- changes ------------------------------------------------------------------------------------------------------

    def learn(self, name: str, address: str, source: Source) -> bool:
        """Store an address of a peer. Return whether it is new for that name."""
        if name == self._own_name:
            return False
        known = self._names.get(name)
        if known is None:
            if len(self._names) >= _NAMES_UP_TO.get(source, len(self._names) + 1):
                return False
            known = self._names[name] = {}
        entry = known.get(address)
        if entry is not None:
            entry.source = max(entry.source, source)
            if source is Source.ANSWERED:
                entry.seen = self._next()
            return False
        if len(known) >= MAX_ADDRESSES and not self._make_room(known, source):
            return False
        known[address] = _Known(source, -self._next() if source is Source.SHARED else self._next())
        return True

    def add_unnamed(self, address: str, source: Source) -> None:
        """Store an address without a name, or under the name that is known to answer there."""
        name = self.name_of(address)
        if name is None:
            self._unnamed[address] = max(source, self._unnamed.get(address, source))
        else:
            self.learn(name, address, source)

    def answered(self, name: str, address: str) -> None:
        """Record that ``name`` answered at this address, and remove the address from all other names."""
        source = self._unnamed.pop(address, Source.ANSWERED)
        for other in self.names():
            if other != name and address in self._names[other]:
                source = max(source, self._names[other][address].source)
                self._drop(other, address)
                if source is Source.SERVICE:
                    self._aliases[address] = name
        if name == self._own_name:
            self._own[address] = None
            return
        self.learn(name, address, max(source, Source.ANSWERED))
        self.learn(name, address, Source.ANSWERED)

    def set_service(self, named: Mapping[str, Iterable[str]], unnamed: Iterable[str]) -> None:
        """Replace the addresses that came from the DNS records."""
        now = {address for addresses in named.values() for address in addresses} | set(unnamed)
        for known in self._names.values():
            for address, entry in known.items():
                if entry.source is Source.SERVICE and address not in now:
                    entry.source = Source.SHARED
        for address in self.unnamed():
            if self._unnamed[address] is Source.SERVICE and address not in now:
                del self._unnamed[address]
        self._aliases = {address: name for address, name in self._aliases.items() if address in now}
        for name, addresses in named.items():
            for address in addresses:
                self.learn(self._aliases.get(address, name), address, Source.SERVICE)
        for address in unnamed:
            self.add_unnamed(address, Source.SERVICE)

    def forget(self, name: str) -> None:
        self._names.pop(name, None)

    def _next(self) -> int:
        self._events += 1
        return self._events

    def _make_room(self, known: dict[str, _Known], source: Source) -> bool:
        """Drop the least trusted, oldest address, unless the new one has a worse source."""
        worst = min(known, key=lambda address: (known[address].source, known[address].seen))
        if known[worst].source > source or source is Source.SHARED:
            return False
        del known[worst]
        return True

    def _drop(self, name: str, address: str) -> None:
        del self._names[name][address]
        if not self._names[name]:
            del self._names[name]
