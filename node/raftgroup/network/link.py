"""The protocol of one connection to a peer: the handshake, then frames and control messages (see ``messages``).

One task calls ``shake_hands`` and then ``run``, which reads until the connection ends. The owner decides whether the
connection becomes live (``LinkOwner.admit``), after the peer's proofs have arrived: the acceptor at PROVE, the dialler
at ACCEPT.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, Protocol

from raftgroup.network import messages
from raftgroup.network.admission import Location
from raftgroup.network.connection import Connection
from raftgroup.network.messages import CONTROL, ControlKind, Hello, MalformedMessage, Opening, Reason, Role, records
from raftgroup.network.types import PeerStatistics

Deliver = Callable[[str, bytes], None]


class LinkOwner(Protocol):
    """What a link needs from its process."""

    def own_hello(self, dial: int) -> Hello: ...

    async def wait_for_previous(self, link: Link) -> None:
        """If another process has used the peer's name, wait until that process responds or times out."""
        ...

    def before_proving(self, link: Link) -> tuple[Reason, str] | None:
        """Return why the dialler must not send PROVE to this peer, None if it may."""
        ...

    def last_connection(self, name: str) -> bytes:
        """Return the id of the last live connection to a peer, or an empty one."""
        ...

    def own_openings(self, link: Link) -> list[Opening]:
        """Return the openings of all channels, with proofs for this link."""
        ...

    def proves(self, link: Link, opening: Opening) -> bool | None:
        """Return whether the peer has proven the key of a group; None if this process isn't in that group."""
        ...

    def admit(self, link: Link, last: bytes) -> tuple[Reason, str] | None:
        """Make this link the live one of its peer and return None, or return why not."""
        ...

    def admitted(self, link: Link) -> None:
        """The handshake has ended, and the link is live."""
        ...

    def settled(self, link: Link) -> None:
        """Handle SETTLED: the peer has established that its name is unique, and has opened its channels."""
        ...

    def name_refused(self, link: Link, detail: str) -> None:
        """The peer refused this process because another one has its name."""
        ...

    def opened(self, link: Link, opening: Opening) -> None: ...

    def closed(self, link: Link, number: int) -> None: ...

    def received_addresses(self, link: Link, addresses: list[tuple[str, str]]) -> None: ...

    def ended(self, link: Link, reason: Reason, detail: str) -> None:
        """The connection ended, live or not."""
        ...

    def unknown_control(self) -> None: ...


class _Ended(Exception):
    """The connection ended during the handshake."""


class Link:
    """One connection to a peer.

    ``peer`` is None until HELLO has arrived. ``routes`` maps the peer's channel numbers to their receivers.
    """

    def __init__(self, owner: LinkOwner, connection: Connection, remote: str, dial: int) -> None:
        self.connection = connection
        self.remote = remote  # the dialled address, or the host that the connection came from
        self.detail = ""  # why it ended
        self.shaken = asyncio.Event()  # the handshake has ended, with or without success
        self.finished = asyncio.Event()  # the connection has ended, and its socket is released
        self.dialled = dial > 0
        self.peer: Hello | None = None
        self.admitted = False
        self.confirmed = False  # the peer has admitted it too; a dialler decides only after ACCEPT
        self.settled = False  # the peer owns its name
        self.silent: Link | None = None  # the live link of another process with the peer's name, if it didn't answer
        self.openings: dict[int, Opening] = {}
        self.proven: dict[bytes, int] = {}  # group -> the peer's number of that channel
        self.routes: dict[int, Deliver] = {}
        self.announced: tuple[int, ...] = ()  # the channels that the peer knows from the handshake
        self.statistics = PeerStatistics()
        self.on_proof: Callable[[], object] = lambda: None  # called when the peer proves the key of a group
        self._owner = owner
        self._own = owner.own_hello(dial)
        self._own_packed = messages.pack_control(ControlKind.HELLO, *self._own)
        self._peer_packed = b""
        self._unread: deque[tuple[int, bytes]] = deque()  # records after the last one of the handshake
        connection.on_end = self._on_end

    @property
    def name(self) -> str:
        """The peer's name, or its address before HELLO has arrived."""
        return self.peer.name if self.peer is not None else self.remote

    @property
    def location(self) -> Location:
        """The listening address and the machine that the peer reported."""
        if self.peer is None:
            return Location(self.remote, "")
        return _location(self.peer, self.remote.rpartition(":")[0] if self.dialled else self.remote)

    @property
    def seen_location(self) -> Location:
        """Like ``location``, but with the connection's remote host, since two processes may report one host name."""
        assert self.peer is not None
        return _location(_without_host(self.peer), self.connection.remote_host)

    @property
    def own_location(self) -> Location:
        """The location of this process, with the connection's local host."""
        return _location(_without_host(self._own), self.connection.local_host)

    @property
    def dial(self) -> int:
        """The sequence number that the dialling process gave this connection."""
        if self.dialled or self.peer is None:
            return self._own.dial
        return self.peer.dial

    @property
    def id(self) -> bytes:
        if self.dialled or self.peer is None:
            return self._own.nonce
        return self.peer.nonce

    def prove(self, key: bytes, group: bytes) -> bytes:
        return self._proof(key, group, Role.DIALLER if self.dialled else Role.ACCEPTOR)

    def is_proven(self, key: bytes, opening: Opening) -> bool:
        wanted = self._proof(key, opening.group, Role.ACCEPTOR if self.dialled else Role.DIALLER)
        return messages.is_proof(opening.proof, wanted)

    def _proof(self, key: bytes, group: bytes, prover: Role) -> bytes:
        hellos = (self._own_packed, self._peer_packed) if self.dialled else (self._peer_packed, self._own_packed)
        return messages.proof(key, prover, group, *hellos)

    def end(self, reason: Reason, detail: str = "") -> None:
        self.connection.end(reason, detail)

    def _on_end(self, reason: Reason, detail: str) -> None:
        self.detail = detail
        self._owner.ended(self, reason, detail)
        self.admitted = False
        self.routes.clear()

    # --- the handshake ------------------------------------------------------------------------------------------------

    async def shake_hands(self) -> bool:
        """Perform the handshake. Return True if the link is live, and False if the connection has ended."""
        try:
            await (self._introduce_itself() if self.dialled else self._answer())
            self._owner.admitted(self)
        except MalformedMessage as error:
            self.end(Reason.MALFORMED, str(error))
        except _Ended:
            return False
        return self.connection.reason is None

    async def _introduce_itself(self) -> None:
        self.connection.send_packed_control(self._own_packed)
        await self._receive_hello()
        await self._wait_for_previous()
        self._end_if(self._owner.before_proving(self))
        self.connection.send_control(ControlKind.PROVE, self._owner.last_connection(self.name), self._announce())
        fields, _ = await self._expect(ControlKind.ACCEPT)
        self._add(messages.accept_from(fields))
        self._admit(last=b"")

    async def _answer(self) -> None:
        await self._receive_hello()
        self.connection.send_packed_control(self._own_packed)
        fields, _ = await self._expect(ControlKind.PROVE)
        last, openings = messages.prove_from(fields)
        self._add(openings)
        await self._wait_for_previous()
        self._admit(last)
        self.connection.send_control(ControlKind.ACCEPT, self._announce())

    async def _wait_for_previous(self) -> None:
        await self._owner.wait_for_previous(self)
        if self.connection.reason is not None:
            raise _Ended  # the owner has already cleaned up; it would never release a link that registers now

    async def _receive_hello(self) -> None:
        fields, self._peer_packed = await self._expect(ControlKind.HELLO)
        self.peer = messages.hello_from(fields)
        self._end_if(_problem_between(self._own, self.peer))

    async def _expect(self, wanted: ControlKind) -> tuple[list[Any], bytes]:
        """Return the fields of the next control message, and the whole message. Raises _Ended, MalformedMessage."""
        if not self._unread:
            message = await self.connection.read()
            if message is None:
                raise _Ended
            self._unread.extend(records(message))
        channel, body = self._unread.popleft()
        if channel != CONTROL:
            raise MalformedMessage(f"expected {wanted.name}, not a frame")
        kind, fields = messages.unpack_control(body)
        if kind == ControlKind.REFUSE:
            self._refused(fields)
            raise _Ended
        if kind != wanted:
            raise MalformedMessage(f"expected {wanted.name}, not kind {kind}")
        return fields, body

    def _end_if(self, problem: tuple[Reason, str] | None) -> None:
        if problem is not None:
            self.end(*problem)
        if self.connection.reason is not None:
            raise _Ended

    def _admit(self, last: bytes) -> None:
        self._end_if(self._owner.admit(self, last))
        self.admitted = True

    def _announce(self) -> list[Opening]:
        openings = self._owner.own_openings(self)
        self.announced = tuple(opening.number for opening in openings)
        return openings

    def _add(self, openings: list[Opening]) -> None:
        for opening in openings:
            if opening.number in self.openings or len(self.openings) >= messages.MAX_OPENINGS:
                raise MalformedMessage(f"channel {opening.number} is open already, or there are too many")
            self.openings[opening.number] = opening
            if self._owner.proves(self, opening):
                self.proven[opening.group] = opening.number

    def _refused(self, fields: list[Any]) -> None:
        reason, detail = messages.refuse_from(fields)
        known = Reason(reason) if reason in Reason.__members__.values() else Reason.LOST
        self.connection.end(known, f"refused by the peer: {detail or reason}", notify=False)
        if known is Reason.NAME_TAKEN:
            self._owner.name_refused(self, detail)

    # --- while it is live ---------------------------------------------------------------------------------------------

    async def run(self) -> None:
        """Read until the connection ends, and pass frames to ``routes``. Exceptions of the receivers propagate."""
        arrived: Iterable[tuple[int, bytes]] = tuple(self._unread)
        self._unread.clear()
        name = self.name
        while True:
            try:
                self._take(arrived, name)
            except MalformedMessage as error:
                self.end(Reason.MALFORMED, str(error))
            message = await self.connection.read()
            if message is None:
                return
            arrived = records(message)

    def _take(self, arrived: Iterable[tuple[int, bytes]], name: str) -> None:
        statistics = self.statistics
        for channel, body in arrived:
            if channel == CONTROL:
                self._on_control(body)
            elif (deliver := self.routes.get(channel)) is not None:
                statistics.frames_in += 1
                statistics.bytes_in += len(body)
                deliver(name, body)
            else:
                statistics.frames_refused += 1
            if self.connection.reason is not None:
                return

    def _on_control(self, body: bytes) -> None:
        kind, fields = messages.unpack_control(body)
        if kind == ControlKind.PING:
            self.connection.send_urgent(ControlKind.PONG)
        elif kind == ControlKind.PONG:
            pass  # any message resets the count of silent pings
        elif kind == ControlKind.OPEN:
            opening = messages.opening_from(fields)
            self._add([opening])
            self._owner.opened(self, opening)
        elif kind == ControlKind.CLOSE:
            number = messages.number_from("CLOSE", fields)
            opened = self.openings.pop(number, None)
            if opened is not None and self.proven.get(opened.group) == number:
                del self.proven[opened.group]
            self._owner.closed(self, number)
        elif kind == ControlKind.SETTLED:
            self.settled = True
            self._owner.settled(self)
        elif kind == ControlKind.ADDRESSES:
            self._owner.received_addresses(self, messages.addresses_from(fields))
        elif kind == ControlKind.REFUSE:
            self._refused(fields)
        else:
            self._on_unknown(kind)

    def _on_unknown(self, kind: int) -> None:
        assert self.peer is not None
        if kind in ControlKind.__members__.values() or self.peer.newest <= self._own.newest:
            raise MalformedMessage(f"unexpected control message of kind {kind}")
        self._owner.unknown_control()


def _problem_between(own: Hello, peer: Hello) -> tuple[Reason, str] | None:
    """The peer receives the explanation. One of another network must learn nothing about this process from it."""
    if peer.network != own.network:
        return Reason.WRONG_NETWORK, f"{peer.name} is in another network, {peer.network!r}; use the same network name"
    if messages.common_version(own.oldest, own.newest, peer) is None:
        versions = f"{peer.oldest} to {peer.newest}, {own.name} {own.oldest} to {own.newest}"
        return Reason.WRONG_VERSION, f"{peer.name} supports versions {versions}"
    if peer.process == own.process:
        return Reason.ITSELF, "the address is this process's own"
    if peer.name == own.name:
        return Reason.NAME_TAKEN, f"both processes have the name {own.name}"
    return None


def _location(hello: Hello, seen: str) -> Location:
    """Return the location of the sender of ``hello``. If its address has no host, use ``seen``."""
    host, _, port = hello.address.rpartition(":")
    if not host:
        host = f"[{seen}]" if ":" in seen and not seen.startswith("[") else seen
    return Location(f"{host}:{port}" if port else host, hello.machine)


def _without_host(hello: Hello) -> Hello:
    return hello._replace(address=f":{hello.address.rpartition(':')[2]}")
