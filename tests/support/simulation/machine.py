"""The state machines of simulated groups, and their workloads.

``RecordingMachine`` records each executed batch. It wraps either the order book or ``RegisterMachine``, which has
registers with leases. The plain workloads don't depend on log time, so their answers can be checked without the log.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import fields
from functools import partial
from random import Random
from typing import Any, NamedTuple

import msgpack

from orderbook.book import Balances, Fills, FinishedOrders, Limits, OrderBook, OrderCount, Orders, Pairs, TopOfBook
from raftgroup.roles import Role
from raftgroup.sessions.state import HASH_MASK, digest_of, mix
from raftgroup.state_machine import ApplyContext, ByteStateMachine, RawEvent
from support.book.market import short
from support.linearizability.models import BookModel, RegisterModel
from support.simulation.trading import PAIR, PAIRS, TRADERS, SteppingBook, Trading
from support.simulation.trading import name_of as name_of_order_command

ROWS_A_CHUNK = 200
SEEN_LEVELS = 3
SEEN_FILLS = 5


class Run(NamedTuple):
    """One batch that a member ran."""

    index: int
    session: int
    digest: bytes
    position: int  # in the order of all batches


class Observe(NamedTuple):
    """The query of simulated clients. It returns the part of the state that the checks compare."""


class RecordingMachine(ByteStateMachine):
    """Records every batch, as a part of the replicated state: in snapshots and in the hash."""

    def __init__(self, inner: Any, observe: Callable[[Any], Any]) -> None:
        self.version = inner.version
        self.signature = f"recorded {inner.signature}"
        self.inner = inner
        self.runs: list[Run] = []
        self._observe = observe
        self._chain = 0

    @property
    def state_hash(self) -> int:
        return (self.inner.state_hash + self._chain) & HASH_MASK

    def fresh(self) -> RecordingMachine:
        return RecordingMachine(self.inner.fresh(), self._observe)

    def encode(self, commands: Sequence[Any]) -> bytes:
        body: bytes = self.inner.encode(commands)
        return body

    def initial_commands(self) -> Sequence[bytes]:
        bodies: Sequence[bytes] = self.inner.initial_commands()
        return bodies

    def valid_from(self, principal: str) -> int:
        seconds: int = self.inner.valid_from(principal)
        return seconds

    def apply(self, context: ApplyContext, body: bytes, count: int) -> list[RawEvent]:
        self._record(Run(context.index, context.session, digest_of(body), len(self.runs)))
        events: list[RawEvent] = self.inner.apply(context, body, count)
        return events

    def _record(self, run: Run) -> None:
        self.runs.append(run)
        self._chain = mix(self._chain, *run)

    def tick(self, context: ApplyContext) -> list[RawEvent]:
        events: list[RawEvent] = self.inner.tick(context)
        return events

    def next_deadline(self) -> int | None:
        deadline: int | None = self.inner.next_deadline()
        return deadline

    def next_timeout(self) -> int | None:
        timeout: int | None = self.inner.next_timeout()
        return timeout

    def session_closed(self, context: ApplyContext, cancel: bool) -> list[RawEvent]:
        events: list[RawEvent] = self.inner.session_closed(context, cancel)
        return events

    def counters(self) -> tuple[int, ...]:
        counters: tuple[int, ...] = self.inner.counters()
        return counters

    def taken_over(self, context: ApplyContext, counters: Sequence[int], predecessors: int) -> list[RawEvent]:
        events: list[RawEvent] = self.inner.taken_over(context, counters, predecessors)
        return events

    def restrictions_since(self, earlier: RecordingMachine) -> list[bytes]:
        commands: list[bytes] = self.inner.restrictions_since(earlier.inner)
        return commands

    def query(self, query: Any) -> Any:
        if not isinstance(query, Observe):
            raise ValueError(f"unknown query {query!r}")
        return self._observe(self.inner)

    def snapshot(self) -> Iterator[bytes]:
        for start in range(0, len(self.runs), ROWS_A_CHUNK):
            yield b"r" + msgpack.packb(self.runs[start : start + ROWS_A_CHUNK])
        for chunk in self.inner.snapshot():
            yield b"i" + chunk

    def restore(self, chunks: Iterable[bytes]) -> Iterator[None]:
        self.runs, self._chain = [], 0
        inner: list[bytes] = []
        for chunk in chunks:
            if chunk[:1] == b"r":
                for row in msgpack.unpackb(chunk[1:]):
                    self._record(Run(*row))
            else:
                inner.append(chunk[1:])
            yield
        yield from self.inner.restore(inner)


class RegisterMachine(ByteStateMachine):
    """Commands ``[key, "put", value]``, ``[key, "add", n]``, ``[key, "lease", milliseconds]``.

    A lease removes its register when log time has passed it. Since version 2 an "add" adds twice as much.
    """

    signature = "registers"

    def __init__(self, version: int = 1) -> None:
        self.version = version
        self.values: dict[str, int] = {}
        self.leases: dict[str, int] = {}

    @property
    def state_hash(self) -> int:
        return mix(sorted(self.values.items()), sorted(self.leases.items()))

    def fresh(self) -> RegisterMachine:
        return RegisterMachine(self.version)

    def apply(self, context: ApplyContext, body: bytes, count: int) -> list[RawEvent]:
        if context.machine_version > self.version:
            raise AssertionError(f"version {context.machine_version} is in force; this member supports {self.version}")
        events = self.tick(context)
        commands = msgpack.unpackb(body)
        for offset, (key, verb, number) in enumerate(commands):
            if verb == "put":
                self.values[key] = number
            elif verb == "add":
                self.values[key] = self.values.get(key, 0) + number * min(context.machine_version, 2)
            else:
                self.leases[key] = context.now_ms + number
            events.append(("did", offset, key, self.values.get(key), context.index))
        return events

    def tick(self, context: ApplyContext) -> list[RawEvent]:
        due = [key for key, deadline in sorted(self.leases.items()) if deadline <= context.now_ms]
        for key in due:
            del self.leases[key]
            self.values.pop(key, None)
        return [("expired", -1, key) for key in due]

    def next_deadline(self) -> int | None:
        return min(self.leases.values(), default=None)

    def query(self, query: Any) -> Any:
        raise ValueError("ask the recording machine")

    def snapshot(self) -> Iterator[bytes]:
        yield msgpack.packb([self.values, self.leases])

    def restore(self, chunks: Iterable[bytes]) -> Iterator[None]:
        self.values, self.leases = msgpack.unpackb(b"".join(chunks))
        yield


MakeBatch = Callable[[int], list[Any]]  # takes the client's number of the batch


class ModelAdapter(NamedTuple):
    """Translates the requests and answers of a plain workload for a model of ``linearizability``."""

    model: Any
    call_of: Callable[[bytes], Any]  # from the body of a batch
    answer_of: Callable[[Any], Any]  # from the events that answer it
    seen: Callable[[Any], Any]  # from the value of a read


class Workload(NamedTuple):
    """A state machine and the commands for it. All batches from ``batches(random, client, role)`` are distinct."""

    machine: Callable[[int], RecordingMachine]  # takes the highest supported version
    batches: Callable[[Random, int, Role], MakeBatch]
    name_of: Callable[[Any], str]  # of a command, for statistics
    adapter: ModelAdapter | None = None
    roles: bool = False  # the state machine checks the permissions of traders


def register_batches(random: Random, client: int, role: Role, *, leases: bool = True) -> MakeBatch:
    def batch(number: int) -> list[Any]:
        commands: list[Any] = [[f"k{random.randrange(5)}", "put", client * 1_000_000 + number]]
        for _ in range(random.randrange(3)):
            key = f"k{random.randrange(5)}"
            lease = leases and random.random() < 0.5
            commands.append([key, "lease", random.randrange(1, 4000)] if lease else [key, "add", random.randrange(9)])
        random.shuffle(commands)
        return commands

    return batch


def _observe_registers(machine: RegisterMachine) -> Any:
    return [list(item) for item in sorted(machine.values.items())]


def _observe_plain_book(machine: OrderBook) -> Any:
    top = machine.query(TopOfBook(PAIR, SEEN_LEVELS))
    return [machine.query(OrderCount()), msgpack.unpackb(msgpack.packb(top))]


def _observe_book(machine: OrderBook) -> Any:
    seen = [machine.query(OrderCount()), machine.query(Pairs()), machine.query(Limits(TRADERS[0]))]
    seen += [machine.query(TopOfBook(pair, SEEN_LEVELS)) for pair in PAIRS]
    seen += [machine.query(Orders(TRADERS[0], limit=5)), machine.query(Fills(PAIR))[-SEEN_FILLS:]]
    seen += [machine.query(FinishedOrders(TRADERS[0], limit=2)), machine.query(Balances(TRADERS[0]))]
    return msgpack.unpackb(msgpack.packb(seen, default=_values))


def _values(view: Any) -> list[Any]:
    """Return the values of a dataclass. ``astuple`` would copy each of them, which slows down every world."""
    return [getattr(view, field.name) for field in fields(view)]


def _frozen(value: Any) -> Any:
    return tuple(map(_frozen, value)) if isinstance(value, list | tuple) else value


def _registers_answer(events: Any) -> Any:
    return tuple((key, value) for _, _, key, value, _ in events)


def _book_answer(events: Any) -> Any:
    return tuple(short(tuple(event)) for event in events)


def _book_call(body: bytes) -> Any:
    """Return the commands of a batch, with the trailing None fields that the codec omits."""
    lengths = {1: 12, 2: 3, 3: 4, 4: 3}  # place, cancel, amend, cancel all
    return tuple(tuple(row) + (None,) * (lengths[row[0]] - len(row)) for row in msgpack.unpackb(body))


def _book_seen(value: Any) -> Any:
    count, levels = value
    _, bids, asks, *_ = levels or (PAIR, [], [])  # the pair may not be defined yet
    return count, _frozen(bids), _frozen(asks)


def _registers(version: int) -> RecordingMachine:
    return RecordingMachine(RegisterMachine(version), _observe_registers)


def _book(version: int, accounts: bool = False) -> RecordingMachine:
    return RecordingMachine(SteppingBook(accounts), _observe_book)


def _plain_book(version: int) -> RecordingMachine:
    return RecordingMachine(OrderBook([PAIR]), _observe_plain_book)


def _verb_of(command: Any) -> str:
    return str(command[1])


REGISTERS = Workload(_registers, register_batches, _verb_of)
BOOK = Workload(_book, Trading, name_of_order_command, roles=True)
ACCOUNTS = BOOK._replace(machine=partial(_book, accounts=True), batches=partial(Trading, accounts=True))
PLAIN_REGISTERS = Workload(
    _registers,
    partial(register_batches, leases=False),
    _verb_of,
    ModelAdapter(RegisterModel(), msgpack.unpackb, _registers_answer, _frozen),
)
PLAIN_BOOK = Workload(
    _plain_book,
    partial(Trading, plain=True),
    name_of_order_command,
    ModelAdapter(BookModel(SEEN_LEVELS), _book_call, _book_answer, _book_seen),
)
