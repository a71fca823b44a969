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
from raftgroup.state_machine import ApplyContext, ByteStateMachine, RawEvent

CHUNK_BYTES = 64 << 10
CHECKED_BATCHES = frozenset(1 << power for power in range(8))  # 1, 2, 4, ... 128: the state is probably still small

_RETURNED, _RAISED = "returned", "raised"
_NOT_DETERMINISTIC = (MemoryError, RecursionError, OSError, ImportError)  # other members may not raise them
_MUTABLE = (list, set, dict, deque, SortedList)


class StateMachine:
    """Base class of a replicated state machine. The annotations declare its state, commands and results::

        class Counter(StateMachine):
            signature = "counter"
            state: int = 0

            def apply(self, command: Add | Reset, context: ApplyContext) -> int: ...

    ``raftgroup.codec`` lists the supported annotations. Snapshots contain only ``state``, so ``apply`` must not change
    other attributes, and a mutable object may have only one place in the state. All members must start with an equal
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
        the exception remain, so check a command first. MemoryError, RecursionError, OSError and ImportError depend on
        the process, and stop the member instead.
        """
        raise NotImplementedError(f"{type(self).__qualname__} must define apply(self, command, context)")

    def query(self, query: Any) -> Any:
        """Answer a query without changing the state. The caller gets a deep copy. By default, return the state."""
        return self.state


class TypedMachine(ByteStateMachine):
    """Runs a copy of a ``StateMachine``. Raises TypeError for a mistake in its declarations.

    A body is an array of encoded commands. Each command has one event: (returned, offset, encoded result) or (raised,
    offset, message, traceback). Commands and results exist as bytes in between, so callers share no objects with the
    state.
    """

    def __init__(self, machine: StateMachine) -> None:
        self.signature, self.version = machine.signature, machine.version
        self._name = type(machine).__qualname__
        command, result = _declared_by_apply(machine)
        self._commands: Codec[Any] = Codec(command, "command", tagged=True)
        self._results: Codec[Any] = Codec(result, "result", tagged=True)
        self._states: Codec[Any] = Codec(_declared_state(machine), f"{self._name}.state")
        self._original = deepcopy(machine)
        self._initial = self._states.encode(machine.state)
        _check_unshared(machine.state, self._name)
        self._reset()

    def _reset(self) -> None:
        self._machine = deepcopy(self._original)
        self._machine.state = self._states.decode(self._initial)
        self._attributes = self._other_attributes()
        self._encoded: bytes | None = self._initial  # the state, until it changes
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
        self._encoded = None
        events = [self._apply_one(command, context, offset) for offset, command in enumerate(commands)]
        self._batches += 1
        if self._batches in CHECKED_BATCHES:
            self._check_rules()
        return events

    def _apply_one(self, command: Any, context: ApplyContext, offset: int) -> RawEvent:
        try:
            result = self._machine.apply(command, context)
        except _NOT_DETERMINISTIC:
            raise
        except Exception as error:  # noqa: BLE001 - the caller of execute gets it
            return _raised(offset, f"{self._name}.apply raised {error!r:.1000}", traceback.format_exc(-5)[-4000:])
        try:
            return _RETURNED, offset, self._results.encode(result)
        except (TypeError, ValueError) as error:
            return _raised(offset, f"{self._name}.apply executed the command, but returned an invalid {error}", "")

    def result(self, events: Sequence[tuple[tuple[int, int], RawEvent]]) -> Any:
        ((_sequence, (outcome, _offset, *fields)),) = events
        if outcome == _RETURNED:
            return self._results.decode(*fields)
        message, trace = fields
        error = CommandFailed(message)
        if trace:
            error.add_note(trace)
        raise error

    def query(self, query: Any) -> Any:
        return deepcopy(self._machine.query(query))

    @property
    def state_hash(self) -> int:
        if not self._machine.compare_state:
            return 0
        return int.from_bytes(blake2b(self._encoded_state(), digest_size=8).digest()) >> 1

    def snapshot(self) -> Iterator[bytes]:
        encoded = self._encoded_state()
        for start in range(0, len(encoded), CHUNK_BYTES):
            yield encoded[start : start + CHUNK_BYTES]

    def restore(self, chunks: Iterable[bytes]) -> Iterator[None]:
        # The hash is that of these bytes, so it matches the snapshot even if a class has got a new field since then.
        self._encoded = b"".join(chunks)
        self._machine.state = self._states.decode(self._encoded)
        self._batches = max(CHECKED_BATCHES)
        yield

    def _encoded_state(self) -> bytes:
        if self._encoded is None:
            self._encoded = self._states.encode(self._machine.state)
        return self._encoded

    def _other_attributes(self) -> dict[str, Any]:
        attributes = vars(self._machine).items()
        return {
            name: copy(value) if isinstance(value, _MUTABLE) else value for name, value in attributes if name != "state"
        }

    def _check_rules(self) -> None:
        """Raise TypeError if a snapshot would not restore this machine. Otherwise that shows only after a restart."""
        self._encoded_state()
        _check_unshared(self._machine.state, self._name)
        before, now = self._attributes, self._other_attributes()
        for name in now:
            if name not in before or (now[name] is not before[name] and now[name] != before[name]):
                raise TypeError(
                    f"{self._name}.{name} has changed, but only `state` is replicated; move it into `state`"
                )


def _raised(offset: int, *texts: str) -> RawEvent:
    """Return the event of a failure. Snapshots contain it, so its texts must be valid UTF-8."""
    return _RAISED, offset, *(text.encode(errors="replace").decode() for text in texts)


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
    """Raise TypeError if a mutable object has two places in the state. A snapshot would restore two objects."""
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
