"""``StateMachine``, the interface of typed commands, and its adapter to the interface of bytes."""

from __future__ import annotations

import inspect
import traceback
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from copy import copy, deepcopy
from hashlib import blake2b
from typing import Any, Self

import msgpack
import msgspec
from sortedcontainers import SortedList

from raftgroup.codec import Codec, annotations_of, fields_of
from raftgroup.sessions.errors import CommandFailed
from raftgroup.sessions.state import EVENT_BYTES
from raftgroup.state_machine import ApplyContext, ByteStateMachine, RawEvent

CHUNK_BYTES = 64 << 10
MAX_RESULT_BYTES = 1 << 20

_RETURNED, _RAISED = "returned", "raised"
_NOT_DETERMINISTIC = (MemoryError, RecursionError, ImportError)  # other members may not raise them
_MISSPELLED = (NameError, AttributeError)  # the corrected code would execute a command that was reported as failed
_STATE_BITS = 40  # of a check's hash; the 22 bits above them identify the schema
_MUTABLE = (list, set, dict, deque, SortedList)


class StateMachine:
    """Base class of a replicated state machine. The annotations declare its state, commands and results::

        class Counter(StateMachine):
            signature = "counter"
            state: int = 0

            def apply(self, command: Add | Reset, context: ApplyContext) -> int: ...

    ``raftgroup.codec`` lists the supported annotations. Snapshots contain only ``state``, so ``apply`` must not change
    other attributes, and a mutable object may appear only once in the state. All members must start with an equal
    state and equal attributes.

    Attributes:
        signature: identifies the kind of machine. It is a part of the group's identity, so never change it.
        version: the highest version of the rules that this code supports; see ``context.machine_version``.
        compare_state: whether the members compare a hash of the state every ``ReplicaOptions.check_every`` entries.
            That encodes the whole state on the event loop. Turn it off above about 100,000 values.
    """

    signature: str
    version: int = 1
    compare_state: bool = True
    state: Any

    def apply(self, command: Any, context: ApplyContext) -> Any:
        """Change the state by one command, and return the result for the caller of ``Group.execute``.

        It runs on every member and again after a restart, so it must be deterministic: no clock except those of
        ``context``, no randomness, no I/O, and no iteration over a set.

        If it raises an exception, the caller gets CommandFailed and the group continues. Changes that were made before
        the exception remain, so check a command first. Some exceptions stop the member instead: NameError and
        AttributeError are mistakes in the code, and MemoryError, RecursionError, ImportError and an OSError with an
        ``errno`` depend on the process. The encoded result can have 1 MiB.
        """
        raise NotImplementedError(f"{type(self).__qualname__} must define apply(self, command, context)")

    def query(self, query: Any) -> Any:
        """Answer a query without changing the state. The caller gets a deep copy. By default, return the state."""
        return self.state


class TypedMachine(ByteStateMachine):
    """Runs a copy of a ``StateMachine``. Raises TypeError for a mistake in its declarations.

    A body is an array of encoded commands. A command has the event (raised, offset, message, traceback), or the events
    (returned, offset, part of the encoded result). The parts are small, because the limits for kept results count
    ``EVENT_BYTES`` for each event. Commands and results exist as bytes in between, so callers share no objects with the
    state.

    It is ``SelfChecking`` and has no ``state_hash``, so its log and its snapshots remain valid if the classes change.
    """

    def __init__(self, machine: StateMachine) -> None:
        self.signature, self.version = machine.signature, machine.version
        self._name = type(machine).__qualname__
        command, result = _declared_by_apply(machine)
        self._commands: Codec[Any] = Codec(command, "command", tagged=True)
        self._results: Codec[Any] = Codec(result, "result", tagged=True)
        self._states: Codec[Any] = Codec(_declared_state(machine), f"{self._name}.state")
        self._schema = _hash(self._states.schema.encode(), 62 - _STATE_BITS) | 1  # 0: the state is not compared
        self._original = deepcopy(machine)
        self._initial = self._states.encode(machine.state)
        _check_unshared(machine.state, self._name)
        self._reset()

    def _reset(self) -> None:
        self._machine = deepcopy(self._original)
        self._machine.state = self._states.decode(self._initial)
        self._attributes = self._other_attributes()
        self._batches = 0

    def fresh(self) -> Self:
        fresh = copy(self)
        fresh._reset()
        return fresh

    def encode(self, commands: Sequence[Any]) -> bytes:
        encoded = [self._commands.encode(command) for command in commands]
        for command in encoded:
            self._commands.decode(command)  # a command that can't be decoded would stop every member
        body: bytes = msgpack.packb(encoded)
        return body

    def apply(self, context: ApplyContext, body: bytes, count: int) -> list[RawEvent]:
        """Apply a batch. A command that this code can't decode stops the member, because others may execute it."""
        commands = [self._commands.decode(command) for command in msgpack.unpackb(body)]
        events = [event for offset, each in enumerate(commands) for event in self._apply_one(each, context, offset)]
        self._batches += 1
        if self._batches.bit_count() == 1:  # 1, 2, 4, ...: a check takes time in proportion to the state
            self.check_rules()
        return events

    def _apply_one(self, command: Any, context: ApplyContext, offset: int) -> list[RawEvent]:
        try:
            result = self._machine.apply(command, context)
        except Exception as error:
            if _stops_the_member(error):
                raise
            return _raised(offset, f"{self._name}.apply raised {error!r:.1000}", traceback.format_exc(-5)[-4000:])
        try:
            encoded = self._results.encode(result)
        except (TypeError, ValueError) as error:
            return _raised(offset, f"{self._name}.apply executed the command, but returned an invalid {error}", "")
        if len(encoded) > MAX_RESULT_BYTES:
            limit = f"a result can have at most {MAX_RESULT_BYTES} bytes, not {len(encoded)}"
            return _raised(offset, f"{self._name}.apply executed the command, but {limit}", "")
        return [(_RETURNED, offset, part) for part in _parts(encoded, EVENT_BYTES)]

    def result(self, events: Sequence[tuple[tuple[int, int], RawEvent]]) -> Any:
        _sequence, (outcome, _offset, *fields) = events[0]
        if outcome == _RETURNED:
            return self._results.decode(b"".join(part for _, (_, _, part) in events))
        message, trace = fields
        error = CommandFailed(message)
        if trace:
            error.add_note(trace)
        raise error

    def query(self, query: Any) -> Any:
        return deepcopy(self._machine.query(query))

    def check_hash(self) -> int:
        if not self._machine.compare_state:
            return 0
        return self._schema << _STATE_BITS | _hash(self._encoded_state(), _STATE_BITS)

    def is_comparable(self, check_hash: int) -> bool:
        return check_hash >> _STATE_BITS == (self._schema if self._machine.compare_state else 0)

    def snapshot(self) -> Iterator[bytes]:
        return _parts(self._encoded_state(), CHUNK_BYTES)

    def restore(self, chunks: Iterable[bytes]) -> Iterator[None]:
        self._machine.state = self._states.decode(b"".join(chunks))
        self._batches = 0
        yield

    def _encoded_state(self) -> bytes:
        try:
            return self._states.encode(self._machine.state)
        except TypeError as error:
            advice = "correct the annotation, or the code that stores this value, and start all members again"
            raise TypeError(f"{error}; {advice}") from None

    def _other_attributes(self) -> dict[str, Any]:
        attributes = vars(self._machine).items()
        return {
            name: copy(value) if isinstance(value, _MUTABLE) else value for name, value in attributes if name != "state"
        }

    def check_rules(self) -> None:
        """Raise TypeError if a snapshot would not restore this machine. Otherwise that shows only after a restart."""
        self._encoded_state()
        _check_unshared(self._machine.state, self._name)
        before, now = self._attributes, self._other_attributes()
        for name in now:
            if name not in before or (now[name] is not before[name] and now[name] != before[name]):
                raise TypeError(
                    f"{self._name}.{name} has changed, but only `state` is replicated; move it into `state`"
                )


def _stops_the_member(error: Exception) -> bool:
    is_from_system = isinstance(error, OSError) and error.errno is not None
    return is_from_system or isinstance(error, (*_NOT_DETERMINISTIC, *_MISSPELLED))


def _raised(offset: int, *texts: str) -> list[RawEvent]:
    """Return the events of a failure. Snapshots contain them, so the texts must be valid UTF-8."""
    return [(_RAISED, offset, *(text.encode(errors="replace").decode() for text in texts))]


def _parts(data: bytes, size: int) -> Iterator[bytes]:
    return (data[start : start + size] for start in range(0, len(data), size))


def _hash(data: bytes, bits: int) -> int:
    return int.from_bytes(blake2b(data, digest_size=8).digest()) >> (64 - bits)


def _declared_by_apply(machine: StateMachine) -> tuple[Any, Any]:
    """Return the annotations of the command and the result."""
    name, apply = type(machine).__qualname__, type(machine).apply
    wanted = f"{name} must define `def apply(self, command: YourCommand, context: ApplyContext) -> YourResult`"
    parameters, annotations = list(inspect.signature(machine.apply).parameters), annotations_of(apply)
    if apply is StateMachine.apply or len(parameters) != 2:
        raise TypeError(wanted)
    if parameters[0] not in annotations or "return" not in annotations:
        raise TypeError(f"{wanted}, with the annotations of the command and the result")
    if inspect.iscoroutinefunction(apply) or inspect.iscoroutinefunction(machine.query):
        raise TypeError(f"apply and query of {name} must not be async")
    return annotations[parameters[0]], annotations["return"]


def _declared_state(machine: StateMachine) -> Any:
    name, annotation = type(machine).__qualname__, annotations_of(type(machine))["state"]
    if annotation is Any:
        raise TypeError(
            f"{name} must declare the type of its state in the class body, for example: state: dict[str, int]"
        )
    if not hasattr(machine, "state"):
        raise TypeError(f"{name} has no initial state; set self.state in __init__")
    return annotation


def _check_unshared(state: Any, name: str) -> None:
    """Raise TypeError if a mutable object appears twice in the state. A snapshot would restore two objects."""
    seen: set[int] = set()
    waiting = [state]
    while waiting:
        value = waiting.pop()
        fields = fields_of(type(value))
        if isinstance(value, _MUTABLE) or (fields is not None and not _is_frozen(value)):
            if id(value) in seen:
                raise TypeError(
                    f"{name}.state contains the same {type(value).__qualname__} object twice, but a snapshot restores "
                    "two separate ones; store it once and refer to it by a key, or make its class frozen"
                )
            seen.add(id(value))
        if fields is not None:
            waiting += (getattr(value, field) for field in fields)
        elif isinstance(value, dict):
            waiting += value.values()
        elif isinstance(value, (*_MUTABLE, tuple)):
            waiting += value


def _is_frozen(record: Any) -> bool:
    options = record.__struct_config__ if isinstance(record, msgspec.Struct) else record.__dataclass_params__
    return bool(options.frozen)
