"""Finds the peers of this network and keeps connecting to them.

The first addresses come from the configuration or from the DNS records of a headless service. One peer is enough,
because two peers that connect exchange the addresses that they know, and pass on new ones to all others. A peer that
moves to another address is found again: it connects to the others itself, they pass on its new address, and the DNS
records are read every few seconds.

Each peer without a connection has a task that tries its addresses, newest first, and pauses after each round
(``Backoff``). A new address is tried at once. Both sides of a lost connection do this; ``admission`` decides which of
the new connections is kept.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import NamedTuple

from raftgroup.backoff import Backoff
from raftgroup.network import service_records
from raftgroup.network.addresses import KnownAddresses, Source, is_address
from raftgroup.network.messages import Reason
from raftgroup.network.service_records import ServiceLookup, ServiceRecords
from raftgroup.network.types import NetworkOptions
from raftgroup.runtime import Conditions, Runtime

_MAX_FAILURES = 1024
_logger = logging.getLogger("raftgroup.network")


class PeerUnreachable(ConnectionError):
    """There was no connection to a peer in time. The message contains the address and the last error."""


class DialResult(NamedTuple):
    """``name`` is None if no peer answered. ``reason`` is None if there is a connection now."""

    name: str | None
    reason: Reason | None = None
    detail: str = ""


class _Search:
    """The task that connects to a peer, and the addresses that it has tried."""

    __slots__ = ("task", "tried")

    def __init__(self, first: str) -> None:
        self.tried = {first: None}
        self.task: asyncio.Task[None] | None = None


class Discovery:
    """Finds the other members, from the address of one."""

    def __init__(
        self,
        runtime: Runtime,
        options: NetworkOptions,
        own_name: str,
        dial: Callable[[str], Awaitable[DialResult]],
        is_connected: Callable[[str], bool],
    ) -> None:
        """``dial(address)`` must not raise. ``is_connected(name)`` returns whether a peer has a live connection."""
        self._runtime = runtime
        self._options = options
        self._own_name = own_name
        self._dial = dial
        self._is_connected = is_connected
        self._known = KnownAddresses(own_name)
        self._synced: dict[str, None] = {}  # peers that have sent their addresses on the live connection
        self._conditions = Conditions()
        self._failures: dict[str, DialResult] = {}  # the last one of each address
        self._searches: dict[str, _Search] = {}  # by name
        self._probes: dict[str, asyncio.Task[None]] = {}  # by address
        self._watches: list[asyncio.Task[None]] = []
        self._retry = asyncio.Event()
        self._running = False

    def add(self, address: str) -> None:
        """Connect to the peer at ``host:port``, however long it takes. Raises ValueError if it is not an address."""
        if not is_address(address):
            raise ValueError(f"an address must be host:port, not {address!r}")
        self._known.add_unnamed(address, Source.STATIC)
        self._dial_missing()

    async def sync_with(self, address: str, timeout: float = 10.0) -> None:
        """Connect to the peer at ``host:port``, and wait until both have exchanged the addresses that they know.

        Raises PeerUnreachable after ``timeout`` seconds. The attempts continue after that.
        """
        self.add(address)
        try:
            await self._conditions.until(lambda: self._is_synced(address), timeout, address)
        except TimeoutError:
            last = self._failures.get(address)
            why = f"{last.reason}: {last.detail}" if last is not None else "no answer yet"
            raise PeerUnreachable(f"no peer of this network answers at {address}: {why}") from None

    def watch_service(self, lookup: ServiceLookup, every: float = 5.0) -> None:
        """Read the DNS records of a headless service now, and about every ``every`` seconds."""
        watch = service_records.watch(self._runtime, lookup, every, self._found)
        self._watches.append(self._runtime.spawn(watch, f"watch {lookup.service}"))

    def known(self) -> dict[str, tuple[str, ...]]:
        """Return the addresses of all known peers, newest first."""
        return {name: self._known.addresses(name) for name in sorted(self._known.names())}

    def _is_synced(self, address: str) -> bool:
        name = self._known.name_of(address)
        return name == self._own_name or name in self._synced

    def _found(self, records: ServiceRecords) -> None:
        self._known.set_service(records.named, records.unnamed)
        self._dial_missing()

    # --- for Peers ----------------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Begin to dial."""
        self._running = True
        self._dial_missing()

    def close(self) -> None:
        self._running = False
        searches = [search.task for search in self._searches.values() if search.task is not None]
        for task in (*searches, *self._probes.values(), *self._watches):
            task.cancel()

    def retry_now(self) -> None:
        """End the present pauses between dials."""
        self._retry.set()
        self._retry.clear()

    def failures(self) -> dict[str, str]:
        """Return why the last dial failed, for each address of a peer that is not connected."""
        missing = (name for name in self._known.names() if not self._is_connected(name))
        addresses = [*self._known.unnamed(), *(self._known.addresses(name)[0] for name in missing)]
        return {address: self._failures[address].detail for address in addresses if address in self._failures}

    def is_complete(self) -> bool:
        """Return whether all known peers are connected."""
        return not self._known.unnamed() and all(map(self._is_connected, self._known.names()))

    def entries(self) -> list[tuple[str, str]]:
        """Return the names and addresses to send to a new peer."""
        return self._known.entries()

    def connected(self, name: str, address: str) -> bool:
        """Record the address of a connected peer. Return True if it is new and should be sent to the other peers."""
        is_new = self._known.learn(name, address, Source.ANSWERED)
        self._dial_missing()
        return is_new

    def received(self, sender: str, entries: list[tuple[str, str]]) -> None:
        """A connected peer has sent addresses."""
        for name, address in entries:
            self._known.learn(name, address, Source.SHARED)
        self._synced[sender] = None
        self._dial_missing()
        self._conditions.check()

    def disconnected(self, name: str) -> None:
        self._synced.pop(name, None)
        self._dial_missing()

    # --- dialling -----------------------------------------------------------------------------------------------------

    def _dial_missing(self) -> None:
        """Start a task for each peer that has neither a connection nor a task, and for each address without a name."""
        if not self._running:
            return
        for name in self._known.names():
            addresses = self._known.addresses(name)
            if self._is_connected(name):
                continue
            search = self._searches.get(name)
            if search is not None:
                if addresses[0] in search.tried:
                    continue
                if search.task is not None:
                    search.task.cancel()
            search = self._searches[name] = _Search(addresses[0])
            search.task = self._runtime.spawn(self._connect(name, search), f"connect to {name}")
        for address in self._known.unnamed():
            if address not in self._probes:
                self._probes[address] = self._runtime.spawn(self._probe(address), f"connect to {address}")

    async def _connect(self, name: str, search: _Search) -> None:
        """Dial the addresses of a peer until it is connected or forgotten."""
        began = self._runtime.monotonic()
        backoff = Backoff(self._runtime.random)
        await asyncio.sleep(backoff.next())  # so that the two sides of a lost connection don't dial at the same moment
        while True:
            for address in self._known.addresses(name):
                if self._is_connected(name):
                    break
                search.tried[address] = None
                await self._attempt(address)
            if self._is_connected(name) or not self._known.addresses(name):
                break
            expired = self._runtime.monotonic() - began > self._options.forget_after
            if expired and not self._known.is_configured(name):
                self._known.forget(name)
                break
            await self._pause(backoff.next())
        if self._searches.get(name) is search:
            del self._searches[name]
            self._dial_missing()

    async def _probe(self, address: str) -> None:
        """Dial an address until the name of its peer is known."""
        backoff = Backoff(self._runtime.random)
        while True:
            await self._attempt(address)
            if address not in self._known.unnamed():
                break
            await self._pause(backoff.next())
        del self._probes[address]
        self._dial_missing()

    async def _pause(self, seconds: float) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await self._retry.wait()

    async def _attempt(self, address: str) -> None:
        result = await self._dial(address)
        if result.reason is Reason.ITSELF:
            self._known.answered(self._own_name, address)
        elif result.name is not None and result.reason in (None, Reason.DUPLICATE):
            self._known.answered(result.name, address)
        previous = self._failures.pop(address, None)
        if result.reason not in (None, Reason.DUPLICATE):
            if previous is None or previous[:2] != result[:2]:
                fields = {"address": address, "peer": result.name, "reason": str(result.reason)}
                fields["detail"] = result.detail
                _logger.info("a dial failed at %s; further attempts are not logged", address, extra={"fields": fields})
            if len(self._failures) >= _MAX_FAILURES:
                self._failures.clear()
            self._failures[address] = result
        self._dial_missing()
        self._conditions.check()
