"""A simulated FIX gateway: the real session layer and session client, with simulated sockets and reads."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from orderbook.addons.fix.codec import Decoder, compose
from orderbook.addons.fix.session import Session
from orderbook.book import Command, MailboxItems, MailboxPage, Rejected, encode_commands
from orderbook.client.transport.gateway_stream import TIMEOUT_MS
from raftgroup.sessions.client import SessionClient
from raftgroup.sessions.errors import GroupError
from support.fix.session_layer import GATEWAY, first_events, messages_in
from support.simulation.client import ClientTransport
from support.simulation.runtime import SimulatedRuntime

if TYPE_CHECKING:
    from support.simulation.fix.client import FixClient
    from support.simulation.fix.world import FixWorld

TICK_SECONDS = 0.2
POLL_SECONDS = 0.1  # between two reads of a mailbox without new items


class Pipe:
    """One direction of a socket. Bytes arrive late, in order and in pieces. Empty bytes are the end."""

    def __init__(self, receiver: SimulatedRuntime, receive: Callable[[bytes], None]) -> None:
        self.is_cut = False  # what is on its way is lost without notice
        self._receiver = receiver
        self._receive = receive
        self._last_at = 0.0

    def write(self, data: bytes) -> None:
        scheduler, random = self._receiver.scheduler, self._receiver.random
        cut = random.randrange(1, len(data)) if data and random.random() < 0.2 else 0
        for piece in (data[:cut], data[cut:]) if cut else (data,):
            self._last_at = max(self._last_at, scheduler.now + random.random() ** 4 * 0.1)
            scheduler.at(self._last_at, self._receiver, self._arrive, piece)

    def _arrive(self, data: bytes) -> None:
        if not self.is_cut:
            self._receive(data)


class Gateway:
    """One process. A restart makes a new one."""

    def __init__(self, world: FixWorld, name: str) -> None:
        self.world = world
        self.runtime = world.process(name)
        self.connections: list[Connection] = []
        # A late reply to the last process with this name must match no request of this one.
        first_request = 1 + int(world.scheduler.now * 1_000_000)
        channel = world.client_network.attach(name, self.runtime)
        self.transport = ClientTransport(self.runtime, channel, 1.0, first_request)
        self.transport.on_reconnected = self._reconnected

    def _reconnected(self) -> None:
        for connection in list(self.connections):
            connection.group.reconnected()

    def end(self, loses_power: bool) -> None:
        self.runtime.end()
        self.world.client_network.detach(self.runtime.name)
        for connection in self.connections:
            connection.to_client.is_cut = loses_power
            connection.to_client.write(b"")
        self.connections.clear()


class Connection:
    """Has the duties that the docstring of ``fix.session`` lists."""

    def __init__(self, gateway: Gateway, client: FixClient) -> None:
        self.gateway = gateway
        self.mailbox = client.mailbox
        self.epoch = client.epoch
        self.session = Session(gateway.runtime, GATEWAY, lambda logon: self.mailbox, gateway.world.checked)
        self.group = SessionClient(gateway.runtime, gateway.transport, timeout_ms=TIMEOUT_MS)
        self.to_gateway = Pipe(gateway.runtime, self._receive)
        self.to_client = Pipe(client.runtime, lambda data: client.receive(self, data))
        self._world = gateway.world
        self._runtime = gateway.runtime
        self._answers: deque[list[Any]] = deque()  # each batch, and its results once they have arrived
        self._written = Decoder()
        self._is_reading = False
        gateway.connections.append(self)
        self._runtime.call_later(TICK_SECONDS, self._tick)

    @property
    def is_open(self) -> bool:
        return self in self.gateway.connections

    def _receive(self, data: bytes) -> None:
        if data:
            self.session.received(data)
        else:
            self.session.close("disconnected")
        self._carry_out()

    def _tick(self) -> None:
        if self.is_open:
            self._runtime.call_later(TICK_SECONDS, self._tick)
            self.session.tick()
            if self.session.is_logged_on and not self.mailbox.with_reports:
                self.session.send(compose("X", [(270, self._runtime.random.getrandbits(48))]))
            self._carry_out()

    def _carry_out(self) -> None:
        session = self.session
        if not self.is_open:
            return
        if data := session.take_bytes():
            self._world.fix_invariants.written(self, messages_in(self._written, data))
            self.to_client.write(data)
        session.flushed()
        for batch in session.take_batches():
            self._submit(batch)
        if session.closed:
            self._world.count(f"closed: {session.closed}", self.mailbox.name)
            self.gateway.connections.remove(self)
            self.to_client.write(b"")
            self._runtime.call_later(self._runtime.random.random() * 0.3, self.group.close)
        elif session.wanted is not None and not self._is_reading:
            self._is_reading = True
            self._runtime.call_later(self._runtime.random.random() * POLL_SECONDS, self._read, session.wanted)

    def _submit(self, batch: list[Command]) -> None:
        def done(answer: Any, error: GroupError | None) -> None:
            if error is not None:
                self.session.close("no_leader")
            else:
                entry.append(first_events(*answer))
                self._world.fix_invariants.answered(self, entry[1])
                self._world.checked.update(each.reason.value for each in entry[1] if isinstance(each, Rejected))
            while self._answers and len(self._answers[0]) > 1:
                self.session.answered(*self._answers.popleft())
            self._carry_out()

        self._answers.append(entry := [batch])
        self.group.submit(len(batch), encode_commands(batch), done)

    def _read(self, start: int) -> None:
        """Read at any node, which may lag. The page takes a while, and may be short."""
        random = self._runtime.random
        replica = random.choice(list(self._world.nodes.values())).replica
        query = MailboxItems(self.mailbox.trader, self.mailbox.name, start)
        page = replica and replica.state.machine.inner.query(query)
        if page and random.random() < 0.2:
            page = page._replace(items=page.items[: random.randrange(1, 5)])
        self._runtime.call_later(random.random() * POLL_SECONDS / 2, self._pass_page, start, page)

    def _pass_page(self, start: int, page: MailboxPage | None) -> None:
        self._is_reading = False
        if page is not None:
            self.session.read(start, page)
        self._carry_out()
