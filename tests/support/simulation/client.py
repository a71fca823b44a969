"""Simulated clients, which record all their requests and answers.

Most writes use a session. Some use an idempotency key and are repeated until they are answered, as over HTTP. A few
reuse a key for different commands. The others are sent once, without a session or a key.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from enum import Enum
from random import Random
from typing import Any, NamedTuple

import msgpack

from raftgroup.runtime import Runtime, Timer
from raftgroup.sessions.client import Answered, Opened, SessionClient
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, RequestRejected, Unavailable
from raftgroup.sessions.state import Outcome, digest_of
from support.faults.network import FaultyChannel
from support.simulation.frontend import error_of, role_of
from support.simulation.machine import Workload
from support.simulation.runtime import SimulatedRuntime

# A commit on the slowest disk can take a second. With a shorter timeout, a client drops every answer, so that timeout
# is a fault, and ends with the others. The real client waits for 15 s.
TIMEOUT_WITHOUT_FAULTS = 2.0


class Status(Enum):
    OPEN = "open"
    ANSWERED = "answered"
    REFUSED = "refused"  # not executed, or its stored result was dropped
    OUTCOME_UNKNOWN = "outcome_unknown"
    UNAVAILABLE = "unavailable"  # not executed


class WriteMode(Enum):
    """How a batch reaches the group."""

    SESSION = "in a session"
    KEYED = "under a key"
    PLAIN = "plain"
    REUSED_KEY = "under a reused key"


_MODES = (WriteMode.SESSION, WriteMode.KEYED, WriteMode.PLAIN)


@dataclass
class Write:
    """One batch, as its client saw it. Times are in true seconds."""

    client: str
    number: int
    digest: bytes
    invoked: float
    body: bytes = field(default=b"", repr=False)
    status: Status = Status.OPEN
    returned: float = 0.0
    index: int = 0  # log index according to the answer
    ordinal: int = 0  # of its first event in that entry
    events: Any = None
    outcome: Outcome = Outcome.OK
    mode: WriteMode = WriteMode.SESSION


@dataclass
class Read:
    client: str
    strong: bool
    invoked: float
    min_index: int = 0  # as requested
    returned: float = 0.0
    index: int = -1  # -1: no answer
    value: Any = None


class _Request(NamedTuple):
    peer: str
    on_reply: Callable[[list[Any]], None]
    on_error: Callable[[GroupError], None]
    timer: Timer


class ClientTransport:
    """A ``SessionTransport`` that changes its node after a timeout, a broken connection, and some errors."""

    def __init__(self, runtime: Runtime, channel: FaultyChannel, timeout: float, first_request: int = 1) -> None:
        self.on_reconnected: Callable[[], None] = lambda: None
        self.timeout = timeout
        self._runtime = runtime
        self._channel = channel
        self._node = ""
        self._refusing: list[str] = []  # nodes that were unavailable in this round
        self._next = first_request
        self._waiting: dict[int, _Request] = {}
        channel.on_frame = self._on_frame
        channel.on_connected = self._on_connected
        channel.on_disconnected = self._leave

    def open_session(
        self, timeout_ms: int, cancel_on_close: bool, done: Callable[[Opened | None, GroupError | None], None]
    ) -> None:
        self._ask(
            ["open", timeout_ms, cancel_on_close], lambda reply: done(Opened(*reply), None), lambda e: done(None, e)
        )

    def send_batch(
        self, session: int, first: int, commands: int, acked: int, body: bytes, done: Answered, context: object = None
    ) -> None:
        fields = ["batch", session, first, commands, acked, body]
        self._ask(fields, lambda reply: done(reply, None), lambda error: done(None, error))
        if self._runtime.random.random() < 0.02:  # send a duplicate and ignore its answer
            self._ask(fields, lambda reply: None, lambda error: None)

    def keep_alive(self, session: int, acked: int, done: Answered) -> None:
        self._ask(["alive", session, acked], lambda reply: done(reply, None), lambda error: done(None, error))

    def close_session(self, session: int, done: Answered) -> None:
        self._ask(["close", session], lambda reply: done(reply, None), lambda error: done(None, error))

    def send_keyed(self, key: str, commands: int, body: bytes, done: Answered) -> None:
        fields = ["keyed", key, commands, body]
        self._ask(fields, lambda reply: done(reply, None), lambda error: done(None, error))

    def send_plain(self, commands: int, body: bytes, done: Answered) -> None:
        self._ask(["plain", commands, body], lambda reply: done(reply, None), lambda error: done(None, error))

    def read(self, strong: bool, min_index: int, done: Callable[[list[Any] | None], None]) -> None:
        self._ask(["read", strong, min_index], done, lambda error: done(None))

    def _ask(
        self, fields: list[Any], on_reply: Callable[[list[Any]], None], on_error: Callable[[GroupError], None]
    ) -> None:
        peers = self._channel.peers()
        if self._node not in peers:
            self._node = self._choose(peers)
        number = self._next
        self._next += 1
        if not self._channel.send(self._node, msgpack.packb([number, *fields])):
            self._runtime.call_soon(on_error, Unavailable("not_online"))
            return
        timer = self._runtime.call_later(self.timeout, self._late, number)
        self._waiting[number] = _Request(self._node, on_reply, on_error, timer)

    def _choose(self, peers: tuple[str, ...]) -> str:
        """Choose a node that wasn't tried in this round, because most nodes may be unassigned."""
        left = [peer for peer in peers if peer not in self._refusing]
        if not left:
            self._refusing.clear()
        return self._runtime.random.choice(left or peers) if peers else ""

    def _on_frame(self, node: str, frame: bytes) -> None:
        number, *reply = msgpack.unpackb(frame)
        request = self._waiting.pop(number, None)
        if request is None:
            return
        request.timer.cancel()
        error = error_of(reply)
        if error is None:
            request.on_reply(reply[1:])
        else:
            if isinstance(error, Unavailable) and (error.reason == "not_online" or self._runtime.random.random() < 0.3):
                self._refusing.append(node)
                self._node = ""
            request.on_error(error)

    def _late(self, number: int) -> None:
        request = self._waiting.get(number)
        if request is not None:
            self._leave(request.peer)

    def _on_connected(self, node: str) -> None:
        if not self._node:
            self.on_reconnected()

    def _leave(self, node: str) -> None:
        """Give up on ``node``, and fail its pending requests with OutcomeUnknown."""
        lost = [number for number, request in self._waiting.items() if request.peer == node]
        for number in lost:
            request = self._waiting.pop(number)
            request.timer.cancel()
            request.on_error(OutcomeUnknown("no answer came"))
        if node == self._node:
            self._node = ""
            if self._channel.peers():
                self.on_reconnected()


class Behaviour(NamedTuple):
    """How a client behaves."""

    pause: float  # between two operations, on average
    window: int  # operations that it waits for at a time
    reads: float  # the share of reads
    session_ms: int
    leaves: float  # the chance that it closes its session before an operation, and opens another one
    cancels: float  # the chance that a session's orders end with it
    request_timeout: float
    keyed: float  # the chance that a write uses an idempotency key
    plain: float  # the chance that a write uses neither a session nor a key


class Client:
    """Writes and reads until ``stop`` is called, and then waits for its answers."""

    def __init__(
        self,
        name: str,
        number: int,
        runtime: SimulatedRuntime,
        channel: FaultyChannel,
        workload: Workload,
        random: Random,
        behaviour: Behaviour,
    ) -> None:
        self.name = name
        self.writes: list[Write] = []
        self.reads: list[Read] = []
        self.commands: Counter[str] = Counter()  # statistics: commands by kind
        self._runtime = runtime
        self._workload = workload
        self._machine = workload.machine(1)
        self._batch = workload.batches(random, number, role_of(name))
        self._random = random
        self._behaviour = behaviour
        self._transport = ClientTransport(runtime, channel, behaviour.request_timeout)
        self._stopped = False
        self._open = 0  # writes without an answer
        self._seen = 0  # the highest index of any answer
        self._session = self._new_session()
        runtime.call_later(random.random(), self._next)

    def _new_session(self) -> SessionClient:
        behaviour = self._behaviour
        session = SessionClient(
            self._runtime,
            self._transport,
            timeout_ms=behaviour.session_ms,
            window=behaviour.window,
            cancel_on_close=self._random.random() < behaviour.cancels,
        )
        self._transport.on_reconnected = session.reconnected
        return session

    @property
    def waits(self) -> bool:
        return self._open > 0

    def stop(self) -> None:
        self._stopped = True
        self._transport.timeout = max(self._transport.timeout, TIMEOUT_WITHOUT_FAULTS)

    def now(self) -> float:
        """Return the true time, in which histories are compared."""
        return self._runtime.scheduler.now

    def _next(self) -> None:
        if self._stopped:
            return
        random, behaviour = self._random, self._behaviour
        if random.random() < behaviour.reads:
            self.read(random.random() < 0.7)
        elif self._open < behaviour.window:
            if random.random() < behaviour.leaves:
                self._session.close()
                self._session = self._new_session()
            self.write(
                random.choices(_MODES, (1 - behaviour.keyed - behaviour.plain, behaviour.keyed, behaviour.plain))[0]
            )
        self._runtime.call_later(random.expovariate(1 / behaviour.pause), self._next)

    def write(self, mode: WriteMode = WriteMode.SESSION) -> Write:
        write, commands = self._begin(mode)
        if mode is WriteMode.KEYED:
            self._send_keyed(write, commands)
        elif mode is WriteMode.PLAIN:
            self._transport.send_plain(commands, write.body, lambda answer, error: self._end(write, answer, error))
        else:
            self._session.submit(commands, write.body, lambda answer, error: self._end(write, answer, error))
        return write

    def _begin(self, mode: WriteMode) -> tuple[Write, int]:
        number = len(self.writes)
        commands = self._batch(number)
        self.commands.update(map(self._workload.name_of, commands))
        body = self._machine.encode(commands)
        write = Write(self.name, number, digest_of(body), self.now(), body, mode=mode)
        self.writes.append(write)
        self._open += 1
        return write, len(commands)

    def _end(self, write: Write, answer: Any, error: GroupError | None) -> None:
        assert write.status is Status.OPEN, f"{write} was answered twice"
        write.returned = self.now()
        self._open -= 1
        if error is None:
            write.status = Status.ANSWERED
            write.index, write.ordinal, write.events = answer
            self._seen = max(self._seen, write.index)
        elif isinstance(error, RequestRejected):
            write.status, write.outcome = Status.REFUSED, error.outcome
        else:
            write.status = Status.OUTCOME_UNKNOWN if isinstance(error, OutcomeUnknown) else Status.UNAVAILABLE

    def _send_keyed(self, write: Write, commands: int) -> None:
        key = f"key {write.number}"

        def done(answer: Any, error: GroupError | None) -> None:
            if isinstance(error, Unavailable | OutcomeUnknown):
                self._runtime.call_later(self._random.random() * 0.5, send)
                return
            self._end(write, answer, error)
            if not self._stopped and self._random.random() < 0.1:
                self._reuse_key(key)

        def send() -> None:
            self._transport.send_keyed(key, commands, write.body, done)

        send()

    def _reuse_key(self, key: str) -> None:
        write, commands = self._begin(WriteMode.REUSED_KEY)
        self._transport.send_keyed(key, commands, write.body, lambda answer, error: self._end(write, answer, error))

    def read_until_answered(self) -> None:
        """Repeat a strong read until it is answered."""
        read = self.read(strong=True)

        def look() -> None:
            if read.returned and read.index < 0:
                self.read_until_answered()
            elif not read.returned:
                self._runtime.call_later(0.1, look)

        look()

    def read(self, strong: bool) -> Read:
        read = Read(self.name, strong, self.now(), 0 if strong or self._random.random() < 0.5 else self._seen)
        self.reads.append(read)

        def done(reply: list[Any] | None) -> None:
            read.returned = self.now()
            if reply is not None:
                read.index, read.value = reply

        self._transport.read(strong, read.min_index, done)
        return read
