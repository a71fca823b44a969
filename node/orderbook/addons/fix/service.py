"""The process of ``orderbook gateway fix``. ``gateway.process`` has what it shares with the other gateway.

A gateway that stops only closes its connections. Their clients continue at another one.
"""

from __future__ import annotations

import asyncio
import collections
import logging
from collections.abc import Iterator
from contextlib import AsyncExitStack
from dataclasses import dataclass
from functools import partial
from typing import Any

import aiohttp
from prometheus_client import Counter, Gauge, Histogram

from orderbook.addons.fix.codec import Message
from orderbook.addons.fix.connection import Connection, Shared
from orderbook.addons.fix.logons import Logons
from orderbook.addons.fix.market_data import MarketData
from orderbook.addons.fix.pairs import Pairs
from orderbook.addons.fix.reports import printable
from orderbook.addons.gateway.access import STREAM_OBSERVER, TIMEOUT_SECONDS, Access, UnsuitableGroup
from orderbook.addons.gateway.keys import FixKey, SessionKind
from orderbook.addons.gateway.process import GatewayProcess, ProcessSettings
from orderbook.client.errors import ApiRejected, GroupError
from raftgroup.lowlevel.client import join_address
from raftgroup.lowlevel.network import ConnectionSlots, Listener, connection_capacity
from raftgroup.runtime import Runtime

COMP_ID = "ORDERBOOK"
SESSIONS = 1024  # as many as a group has mailboxes; each can need a connection to a node for its queries
TICK_SECONDS = 0.2
CHECK_SECONDS = 1.0
LOGGED_REFUSALS = 20  # between two reloads of the keys; further ones are only counted
# A counter that appears with the value 1 shows no increase, so these begin at 0.
_ALWAYS = "disconnected key_removed key_expired number_too_low no_answer session_lost rejected_by_group internal_error"
REFUSALS = f"""handshake logon_timeout invalid_logon unknown_comp_id address_not_allowed too_many_guesses wrong_password
    already_connected mailbox_in_use mailbox_differs reset_required wrong_number too_many_mailboxes account_closed
    {_ALWAYS}""".split()
DISCONNECTS = f"""logout heartbeat_timeout invalid_message gap_not_filled not_reading no_feed too_many_requests
    pair_lost {_ALWAYS}""".split()
logger = logging.getLogger("orderbook.gateway")


@dataclass(frozen=True)
class Settings(ProcessSettings):
    """The options of ``orderbook gateway fix``."""

    comp_id: str = COMP_ID


class Gateway(GatewayProcess):
    """The clients' port opens when the pairs are loaded."""

    tls_tickets = 0  # after a ticket of TLS 1.3, QuickFIX/J 2.3 does not see the answer to its Logon

    def __init__(self, runtime: Runtime, http: aiohttp.ClientSession, settings: Settings) -> None:
        super().__init__(runtime, settings)
        self.access = Access(runtime, http, settings.nodes, settings.trust, self._issuer, TIMEOUT_SECONDS)
        self._connections: set[Connection] = set()
        self._by_comp_id: dict[str, list[Connection]] = {}  # one may wait for the end of the other
        self._endings: set[asyncio.Task[None]] = set()
        self._logons = Logons()
        self._logged_refusals = 0
        self._create_metrics()
        self._shared = Shared(
            runtime,
            settings.comp_id,
            self.access,
            Pairs(runtime, self.access.client()),
            MarketData(runtime, self.access.client(STREAM_OBSERVER)),
            collections.Counter(),
            self._commit_seconds,
            self._admit,
            self._connections.add,
            self._on_closed,
        )
        slots, connect = connection_capacity(4 * SESSIONS) // 4, partial(Connection, self._shared)
        self.listener = Listener(runtime, connect, self._tls, self._on_failure, ConnectionSlots(slots, slots))

    def _create_metrics(self) -> None:
        def new(kind: type[Any], name: str, meaning: str, *labels: str) -> Any:
            return kind(f"orderbook_fix_{name}", meaning, labels, registry=self.registry)

        self._connected = new(Gauge, "connected", "1 if the gateway reaches a leader.")
        self._sessions = new(Gauge, "sessions", "Connections after their Logon.", "kind")
        self._refusals = new(Counter, "refused_logons", "Connections that ended before a Logon was accepted.", "reason")
        self._disconnects = new(Counter, "disconnects", "Connections that ended after their Logon.", "reason")
        self._commit_seconds = new(Histogram, "commit_seconds", "Time until the group answers a batch of messages.")
        messages = new(Counter, "messages", "Messages from and to clients.", "direction")
        dropped = new(Counter, "dropped_messages", "Messages that a client missed, because its mailbox dropped them.")
        self._counters = {"in": messages.labels("in"), "out": messages.labels("out"), "dropped": dropped}
        for metric, values in (
            (self._sessions, SessionKind),
            (self._refusals, REFUSALS),
            (self._disconnects, DISCONNECTS),
        ):
            for value in values:
                metric.labels(value)

    async def _load(self, cleanup: AsyncExitStack) -> None:
        while True:
            try:
                await self._shared.pairs.load()
                break
            except ApiRejected as error:
                raise UnsuitableGroup(f"the group rejects the gateway: {error}") from error
            except GroupError as error:
                logger.warning("waiting for the group: %s", error)
                await asyncio.sleep(CHECK_SECONDS)
        for job in (self._watch_leader, self._tick):
            cleanup.callback(self._runtime.spawn(job(), job.__qualname__).cancel)

    async def _listen(self) -> str:
        await self.listener.start(self._settings.host, self._settings.port)
        return join_address(self.listener.host, self.listener.port)

    async def _stop_serving(self) -> None:
        await self.listener.close()
        for connection in self._connections:
            connection.close("stopping")
        while self._connections:  # noqa: ASYNC110 - each ends in its next turn
            await asyncio.sleep(0)
        await asyncio.gather(*self._endings)

    def _enforce_keys(self) -> None:
        self._logged_refusals = 0
        for connection, key in self._admitted():
            if key not in self.keys:
                connection.close("key_removed", "the key was changed or removed")
            elif key.has_expired(self._runtime.wall_ms()):
                connection.close("key_expired")

    async def _watch_leader(self) -> None:
        while True:
            try:
                await self.access.client(STREAM_OBSERVER).request("GET", "/v1/group", {"consistency": "strong"})
                self._connected.set(1)
                await self._shared.pairs.load()  # so that the first order after a new listing has the new steps
            except GroupError as error:
                logger.warning("no leader: %s", error)
                self._connected.set(0)
            await asyncio.sleep(CHECK_SECONDS)

    async def _tick(self) -> None:
        while True:
            await asyncio.sleep(TICK_SECONDS)
            for connection in self._connections:
                connection.tick()
            kinds = collections.Counter(key.kind for each, key in self._admitted() if each.session.is_logged_on)
            for kind in SessionKind:
                self._sessions.labels(kind).set(kinds[kind])
            for name, counter in self._counters.items():
                counter.inc(self._shared.counts.pop(name, 0))

    # --- connections --------------------------------------------------------------------------------------------------

    def _admitted(self) -> Iterator[tuple[Connection, FixKey]]:
        return ((connection, connection.key) for connection in self._connections if connection.key)

    def _admit(self, connection: Connection, logon: Message) -> FixKey | str:
        key = self._logons.check(logon, self.keys, connection.address, self._runtime.wall_ms())
        if isinstance(key, FixKey):
            others = self._by_comp_id.setdefault(key.comp_id, [])
            if len(others) > 1:
                return "already_connected"
            for other in others:  # the group tells only a connection that reads its mailbox, so not one for market data
                other.call(other.session.challenge)
            others.append(connection)
        return key

    def _on_closed(self, connection: Connection) -> None:
        session, key = connection.session, connection.key
        self._connections.remove(connection)
        self._endings.add(connection.ending)
        connection.ending.add_done_callback(self._endings.remove)
        if key is not None:
            self._by_comp_id[key.comp_id].remove(connection)
        fields = {"address": connection.accepted.address, "comp_id": printable(connection.comp_id)}
        fields |= {"reason": session.closed or "", "detail": printable(session.detail)}
        if session.is_logged_on:
            self._disconnects.labels(session.closed).inc()
            logger.info("a connection has ended", extra={"fields": fields})
        else:
            self._refuse(fields)

    def _on_failure(self, address: str, why: str) -> None:
        self._refuse({"address": address, "reason": "handshake", "detail": why})

    def _refuse(self, fields: dict[str, str]) -> None:
        self._refusals.labels(fields["reason"]).inc()
        self._logged_refusals += 1
        if self._logged_refusals <= LOGGED_REFUSALS:
            logger.warning("refused a Logon", extra={"fields": fields})
