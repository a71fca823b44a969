"""The connections of one process to all its peers, and the channels that use them.

- Each peer has at most one live connection.
- The frames of a channel are exchanged only between peers that have proven its key to each other.
- A peer that violates the protocol, sends too much or stops reading doesn't affect the connections to others. Its own
  connection ends with a ``Reason``, which is counted, and logged once.

Call ``start``, open channels at any time, and ``close`` at the end. Everything runs on the event loop.
"""

from __future__ import annotations

import asyncio
import logging
from typing import NamedTuple

from aiohttp import web

from raftgroup.network.addresses import is_address, is_name
from raftgroup.network.admission import Claim, NameConflict, NameOwnership, own_dial_wins, why_refused
from raftgroup.network.channel import MemberChannel
from raftgroup.network.connection import PATH, Connection, Connector, DialFailed
from raftgroup.network.discovery import DialResult, Discovery
from raftgroup.network.http_server import HttpServer, mark_authenticated
from raftgroup.network.link import Link
from raftgroup.network.messages import (
    MAX_CHANNEL,
    MAX_MESSAGE_BYTES,
    NEWEST_VERSION,
    NONCE_BYTES,
    OLDEST_VERSION,
    PROCESS_BYTES,
    ControlKind,
    Hello,
    Opening,
    Reason,
)
from raftgroup.network.sockets import AcceptedSocket, PeerSocket
from raftgroup.network.tls import peer_problem
from raftgroup.network.types import NetworkOptions, NetworkStatistics, PeerStatistics
from raftgroup.runtime import Runtime

_MAX_REMEMBERED = 1024
_TURNS_OF_AN_ACCEPT = 3
_logger = logging.getLogger("raftgroup.network")


class _LastConnection(NamedTuple):
    """The last live connection to a peer. Its process keeps the name until ``kept_until`` (monotonic seconds)."""

    id: bytes
    process: bytes
    kept_until: float


class Peers:
    """``name`` must be unique in the network. Peers with another ``network`` are refused.

    ``machine`` is shown to administrators if two processes have the same name.
    """

    def __init__(
        self,
        runtime: Runtime,
        name: str,
        network: str,
        options: NetworkOptions | None = None,
        versions: tuple[int, int] = (OLDEST_VERSION, NEWEST_VERSION),
        machine: str = "",
    ) -> None:
        if not is_name(name):
            raise ValueError(f"a name must have 1 to 253 printable ASCII characters without spaces, not {name!r}")
        self.name = name
        self.network = network
        self.machine = machine
        self.port = 0  # set by ``start``
        self.address = ""  # host and port, set by ``start``
        self.counts = NetworkStatistics()
        self.last_refusal = ""  # the host and the reason of the last connection that ended before its handshake
        self._runtime = runtime
        self._options = options if options is not None else NetworkOptions()
        self._versions = versions
        self._process = runtime.random.randbytes(PROCESS_BYTES)
        self._advertised = ""
        self._closing = False
        self._dials = 0
        self._links: dict[Link, None] = {}  # in handshake or live
        self._live: dict[str, Link] = {}
        self._proving: dict[str, Link] = {}  # dialled, and PROVE is sent
        self._last: dict[str, _LastConnection] = {}
        self._channels: dict[bytes, MemberChannel] = {}
        self._channels_opened = 0
        self._statistics: dict[str, PeerStatistics] = {}
        self._forgotten = PeerStatistics()  # the sum of peers that have proven no key and are no longer listed
        self._logged: dict[tuple[str, str], None] = {}
        self._server: HttpServer | None = None
        self._connector = Connector(self._options)
        self._pinging: asyncio.Task[None] | None = None
        self.names = NameOwnership(runtime, self._options.takeover_after, self._end_all, self._open_channels)
        self.discovery = Discovery(runtime, self._options, name, self._dial, self._live.__contains__)

    # --- start and end ------------------------------------------------------------------------------------------------

    async def start(self, host: str = "127.0.0.1", port: int = 0, advertise: str | None = None) -> None:
        """Listen at ``host``:``port`` (0: any free port), and connect to the known peers.

        ``advertise`` is the ``host:port`` at which peers can reach this process. Without it, they use the host that the
        connection comes from, and the port of the listener.
        """
        application = web.Application()
        application.router.add_get(PATH, self._accept)
        seconds = self._options.dial_timeout
        self._server = HttpServer(
            self._runtime,
            application,
            self._options.server_tls,
            self._accept_failed,
            self._options.max_unauthenticated,
            self._options.max_authenticated,
            seconds,
            seconds,
        )
        await self._server.start(host, port)
        self.port, self.address = self._server.port, self._server.address
        self._advertised = advertise if advertise is not None else f":{self.port}"
        self._connector.start()
        self._pinging = self._runtime.spawn(self._ping(), "ping peers")
        self.discovery.start()

    async def close(self) -> None:
        """Stop listening, and end all connections. Channels get ``on_disconnected`` for their peers."""
        self._closing = True
        self.names.close()
        self.discovery.close()
        if self._pinging is not None:
            self._pinging.cancel()
        if self._server is not None:
            await self._server.stop_listening()
            for _ in range(_TURNS_OF_AN_ACCEPT):
                await asyncio.sleep(0)  # a connection that was just accepted gets its link first
        ending = list(self._links)
        self._end_all(f"{self.name} is stopping")
        for link in ending:
            await link.finished.wait()
        await self._connector.close()
        if self._server is not None:
            await self._server.close()

    def _end_all(self, why: str) -> None:
        for link in list(self._links):
            link.end(Reason.CLOSED, why)

    def channel(self, group: bytes, key: bytes, is_local: bool = False) -> MemberChannel:
        """Open the channel of a group. Raises ValueError if it is open already, or if an argument is invalid.

        With ``is_local``, it accepts only peers on a loopback address. Use this for a key that is not a secret.
        """
        if group in self._channels:
            raise ValueError(f"the channel of group {group.hex()} is open already")
        if not 1 <= len(group) <= 64 or not key:
            raise ValueError("a group id must have 1 to 64 bytes, and a key at least one")
        if self._channels_opened == MAX_CHANNEL:
            raise ValueError(f"a process can open at most {MAX_CHANNEL} channels")
        self._channels_opened += 1
        channel = MemberChannel(self._channels_opened, group, key, self._close_channel, is_local)
        self._channels[group] = channel
        for link in list(self._live.values()):
            link.connection.send_control(ControlKind.OPEN, *channel.opening(link))
            for opening in link.openings.values():
                if opening.group == group and link.admitted and self.proves(link, opening):
                    link.proven[group] = opening.number
                    self._attach(channel, link)
        return channel

    def _close_channel(self, channel: MemberChannel) -> None:
        if self._channels.get(channel.group) is not channel:
            return
        del self._channels[channel.group]
        for link in list(self._live.values()):
            link.routes.pop(link.proven.pop(channel.group, 0), None)
            channel.detach(link)
            link.connection.send_control(ControlKind.CLOSE, channel.number)

    def connected(self) -> tuple[str, ...]:
        """Return the peers with a live connection, sorted, including those that have proven no key."""
        return tuple(sorted(self._live))

    def without_key(self, group: bytes) -> dict[str, bool]:
        """Return the connected peers that have not proven the key of a channel, and whether each has tried."""
        return {
            name: any(opening.group == group for opening in link.openings.values())
            for name, link in sorted(self._live.items())
            if group not in link.proven
        }

    def statistics(self) -> dict[str, PeerStatistics]:
        """Return the statistics by peer, for at most 1,024 peers."""
        for link in self._live.values():
            link.statistics.queue_bytes = link.connection.queued_bytes
        return self._statistics

    def others(self) -> PeerStatistics:
        """Return the sum over all peers that have never proven a key. Their names can't be trusted."""
        total = PeerStatistics()
        total.add(self._forgotten)
        for statistics in self.statistics().values():
            if not statistics.proven:
                total.add(statistics)
        return total

    async def _ping(self) -> None:
        while True:
            await asyncio.sleep(self._options.ping_every)
            for link in list(self._live.values()):
                link.connection.tick()

    # --- connections --------------------------------------------------------------------------------------------------

    def _accept_failed(self, address: str, detail: str) -> None:
        """A client was refused before the handshake between peers began."""
        self.counts.ended[Reason.TLS] += 1
        self.counts.failed_accepts += 1
        fields = {"address": address, "reason": str(Reason.TLS), "detail": detail}
        host = address.rpartition(":")[0]
        self.last_refusal = f"{host or address}: {detail}"
        level = logging.WARNING if self._is_new(host, detail) else logging.DEBUG
        _logger.log(level, "refused a connection from %s", self.last_refusal, extra={"fields": fields})

    async def _accept(self, request: web.Request) -> web.StreamResponse:
        if self._options.server_tls is not None:
            transport = request.transport
            if transport is None or transport.is_closing():
                return self._left_early()
            problem = peer_problem(transport.get_extra_info("peercert"))
            if problem:
                self._accept_failed(request.remote or "", problem)
                return web.Response(status=403, text=problem)
            mark_authenticated(request)
        if self._closing or self.names.paused:
            self.counts.ended[Reason.BUSY] += 1
            return web.Response(status=503, text=Reason.BUSY)
        socket = AcceptedSocket(compress=False, max_msg_size=MAX_MESSAGE_BYTES, timeout=self._options.linger)
        try:
            await socket.prepare(request)
        except ConnectionError:
            return self._left_early()
        link = self._begin(socket, request.remote or "", dial=0)
        link.on_proof = lambda: mark_authenticated(request)
        # In a separate task, because aiohttp would catch the exceptions of a channel's callbacks.
        self._runtime.spawn(self._run(link), f"read from {link.remote}")
        await link.finished.wait()
        return socket

    def _left_early(self) -> web.Response:
        self.counts.ended[Reason.LOST] += 1
        return web.Response(status=400, text="disconnected before the WebSocket was open")

    async def _dial(self, address: str) -> DialResult:
        if self.names.paused:
            return DialResult(None, Reason.NAME_TAKEN, self.names.refusal)
        try:
            socket = await self._connector.connect(address)
        except DialFailed as error:
            self.counts.ended[Reason.TLS] += error.reason is Reason.TLS
            return DialResult(None, error.reason, str(error))
        self._dials += 1
        link = self._begin(socket, address, self._dials)
        self._runtime.spawn(self._run(link), f"read from {address}")
        try:
            await link.shaken.wait()
        except asyncio.CancelledError:
            if not link.admitted:
                link.end(Reason.CLOSED, "another address is tried")
            raise
        name = link.peer.name if link.peer is not None else None
        return DialResult(name, link.connection.reason, link.detail)

    def _begin(self, socket: PeerSocket, remote: str, dial: int) -> Link:
        link = Link(self, Connection(self._runtime, socket, self._options), remote, dial)
        self._links[link] = None
        if self._closing:
            link.end(Reason.CLOSED, f"{self.name} is stopping")
        return link

    async def _run(self, link: Link) -> None:
        """Shake hands, then read until the connection has ended."""
        live = False
        try:
            try:
                async with asyncio.timeout(self._options.dial_timeout):
                    live = await link.shake_hands()
            except TimeoutError:
                link.end(Reason.TIMEOUT, f"no handshake within {self._options.dial_timeout:g} s")
            link.shaken.set()
            if live:
                await link.run()
        finally:
            link.shaken.set()
            await link.connection.finish()
            link.finished.set()
            del self._links[link]

    # --- LinkOwner ----------------------------------------------------------------------------------------------------

    def own_hello(self, dial: int) -> Hello:
        nonce = self._runtime.random.randbytes(NONCE_BYTES)
        oldest, newest = self._versions
        return Hello(
            oldest, newest, self.network, self.name, self._process, nonce, self._advertised, dial, self.machine
        )

    async def wait_for_previous(self, link: Link) -> None:
        assert link.peer is not None
        last, now = self._last.get(link.peer.name), self._runtime.monotonic()
        if last is None or last.process == link.peer.process:
            return
        live = self._live.get(link.peer.name)
        if live is not None:
            if not await live.connection.answers(self._options.takeover_after):
                link.silent = live
        elif last.kept_until > now:
            await asyncio.sleep(last.kept_until - now)

    def before_proving(self, link: Link) -> tuple[Reason, str] | None:
        assert link.peer is not None
        live = self._live.get(link.peer.name)
        if link.peer.name in self._proving or (live is not None and _claim(live).process == link.peer.process):
            return Reason.DUPLICATE, "there is another connection"
        self._proving[link.peer.name] = link
        return None

    def last_connection(self, name: str) -> bytes:
        last = self._last.get(name)
        return last.id if last is not None else b""

    def own_openings(self, link: Link) -> list[Opening]:
        return [channel.opening(link) for channel in self._channels.values()]

    def proves(self, link: Link, opening: Opening) -> bool | None:
        channel = self._channels.get(opening.group)
        if channel is None:
            return None
        if channel.is_proven(link, opening):
            self._logged.pop((link.name, opening.group.hex()), None)
            link.on_proof()
            return True
        link.statistics.wrong_keys += 1
        self.counts.wrong_keys += 1
        fields = {"peer": link.name, "address": link.remote, "group": opening.group.hex()}
        if self._is_new(link.name, opening.group.hex()):
            problem = "wrong key; %s gets no frames of this group or stream"
            _logger.warning(problem, link.name, extra={"fields": fields})
        return False

    def admit(self, link: Link, last: bytes) -> tuple[Reason, str] | None:
        assert link.peer is not None
        name = link.peer.name
        own = self._proving.get(name)
        both_dialled = own is not None and own is not link and _claim(own).process == link.peer.process
        if both_dialled and own_dial_wins(self.name, name):
            return Reason.DUPLICATE, "the connection in the other direction is kept"
        live = self._live.get(name)
        if live is not None:
            problem = why_refused(_claim(link, last), _claim(live)._replace(answers=live is not link.silent))
            if problem is not None:
                if problem[0] is Reason.NAME_TAKEN and link.proven:
                    self.names.report(NameConflict(name, live.seen_location, link.seen_location))
                    return Reason.NAME_TAKEN, f"the process at {live.seen_location} has the name {name}"
                return problem
        self._live[name] = link
        self._proving.pop(name, None)
        if live is not None:
            live.end(Reason.REPLACED, "by a later connection to the same peer")
        if own is not None and own is not link:
            own.end(Reason.DUPLICATE, "the connection in the other direction is kept")
        return None

    def admitted(self, link: Link) -> None:
        assert link.peer is not None
        name = link.peer.name
        self._store_statistics(name, link)
        for number in link.announced:
            if all(channel.number != number for channel in self._channels.values()):
                link.connection.send_control(ControlKind.CLOSE, number)
        for channel in self._channels.values():
            if channel.number not in link.announced:
                link.connection.send_control(ControlKind.OPEN, *channel.opening(link))
        entries = [entry for entry in self.discovery.entries() if entry[0] != name]
        link.connection.send_control(ControlKind.ADDRESSES, entries)
        fields = {"peer": name, "address": link.remote}
        _logger.info("%s is connected to %s", self.name, name, extra={"fields": fields})
        self._share_address(link)
        if self.names.owned:
            link.connection.send_control(ControlKind.SETTLED)
            self.settled(link)
        else:
            self.discovery.retry_now()  # so that the other peers can refuse the name before this process owns it
            self.names.connected(to_all=False)
        if self._channels and link.openings and all(o.group not in self._channels for o in link.openings.values()):
            self.counts.no_common_group += 1
            _logger.warning("%s shares no group with this node; check the group key", name, extra={"fields": fields})

    def _open_channels(self) -> None:
        """Open the channels, now that this process owns its name."""
        for link in list(self._live.values()):
            link.connection.send_control(ControlKind.SETTLED)
            self.settled(link)

    def settled(self, link: Link) -> None:
        for channel in list(self._channels.values()):
            if channel.group in link.proven:
                self._attach(channel, link)

    def _attach(self, channel: MemberChannel, link: Link) -> None:
        if self.names.owned and link.settled and link.admitted:
            channel.attach(link)

    def name_refused(self, link: Link, detail: str) -> None:
        self.names.refused(detail, has_others=bool(self._live))

    def opened(self, link: Link, opening: Opening) -> None:
        channel = self._channels.get(opening.group)
        if channel is not None and link.proven.get(opening.group) == opening.number:
            self._attach(channel, link)

    def closed(self, link: Link, number: int) -> None:
        if link.routes.pop(number, None) is None:
            return
        for channel in list(self._channels.values()):
            if channel.group not in link.proven:
                channel.detach(link)

    def received_addresses(self, link: Link, addresses: list[tuple[str, str]]) -> None:
        self.discovery.received(link.name, addresses)
        link.confirmed = True  # a peer sends its addresses as soon as it has admitted a link
        self.names.connected(self.discovery.is_complete() and all(live.confirmed for live in self._live.values()))

    def unknown_control(self) -> None:
        self.counts.unknown_controls += 1

    def ended(self, link: Link, reason: Reason, detail: str) -> None:
        self.counts.ended[reason] += 1
        self._log_end(link, reason, detail)
        name = link.name
        if reason is Reason.NAME_TAKEN and name == self.name:
            self.names.report(NameConflict(name, link.own_location, link.seen_location))
        if self._proving.get(name) is link:
            del self._proving[name]
        for channel in list(self._channels.values()):
            channel.detach(link)
        link.statistics.queue_bytes = 0
        if self._live.get(name) is link:
            del self._live[name]
            kept = 0.0 if reason is Reason.CLOSED else self._options.takeover_after
            self._last[name] = self._last[name]._replace(kept_until=self._runtime.monotonic() + kept)
            self.discovery.disconnected(name)

    def _log_end(self, link: Link, reason: Reason, detail: str) -> None:
        """Log the end of a connection. A peer that is refused repeatedly is logged once for each reason."""
        expected = reason in (Reason.DUPLICATE, Reason.REPLACED, Reason.ITSELF, Reason.CLOSED)
        if expected or (not link.admitted and not self._is_new(link.name, reason)):
            level = logging.DEBUG
        else:
            level = logging.INFO if reason is Reason.LOST else logging.WARNING
        fields = {"peer": link.name, "address": link.remote, "reason": str(reason), "detail": detail}
        _logger.log(level, "the connection to %s ended: %s", link.name or link.remote, reason, extra={"fields": fields})

    def _is_new(self, name: str, what: str) -> bool:
        if (name, what) in self._logged:
            return False
        if len(self._logged) >= _MAX_REMEMBERED:
            self._logged.clear()
        self._logged[name, what] = None
        return True

    def _store_statistics(self, name: str, link: Link) -> None:
        """Continue the statistics of a peer. Those of disconnected peers are dropped if there are too many."""
        wrong_keys = link.statistics.wrong_keys
        if name not in self._statistics and len(self._statistics) >= _MAX_REMEMBERED:
            gone = next(other for other in self._statistics if other not in self._live)
            forgotten = self._statistics.pop(gone)
            if not forgotten.proven:
                self._forgotten.add(forgotten)
            self._last.pop(gone, None)
        link.statistics = self._statistics.setdefault(name, PeerStatistics())
        link.statistics.wrong_keys += wrong_keys
        link.statistics.connections += 1
        assert link.peer is not None
        self._last[name] = _LastConnection(link.id, link.peer.process, 0.0)

    def _share_address(self, link: Link) -> None:
        """Store where the peer listens. If this is new, send it to the other peers."""
        entry = link.name, link.location.address
        if is_address(entry[1]) and self.discovery.connected(*entry):
            for other in list(self._live.values()):
                if other is not link:
                    other.connection.send_control(ControlKind.ADDRESSES, [entry])


def _claim(link: Link, last: bytes = b"") -> Claim:
    assert link.peer is not None
    return Claim(link.id, link.peer.process, link.dialled, link.dial, tuple(link.proven), last)
