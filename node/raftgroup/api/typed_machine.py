"""``StateMachine``, the interface of typed commands, and its adapter to the interface of bytes."""

from __future__ import annotations

import decimal
import inspect
import logging
import traceback
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextvars import Context
from copy import copy, deepcopy
from functools import cached_property, wraps
from hashlib import blake2b
from io import BytesIO
from itertools import pairwise
from typing import Any, NamedTuple, ParamSpec, Self, TypeVar

import msgpack
import msgspec
from sortedcontainers import SortedList

from raftgroup.api.declaration import (
    ADVICE,
    Declaration,
    changed_values,
    check_not_older,
    decode_declaration,
    describe_attributes,
    describe_values,
)
from raftgroup.codec import Codec, NotActive, annotations_of, fields_of
from raftgroup.sessions.errors import CommandFailed, IncompatibleMachine, UpgradePending
from raftgroup.sessions.state import EVENT_BYTES
from raftgroup.state_machine import ApplyContext, ByteStateMachine, RawEvent

P = ParamSpec("P")
T = TypeVar("T")

CHUNK_BYTES = 64 << 10
MAX_RESULT_BYTES = 1 << 20
MAX_DEPTH = 50  # of a command. Whether a deeper one raises RecursionError could depend on the stack of the process.

_RETURNED, _RAISED = "returned", "raised"
_NOT_DETERMINISTIC = (MemoryError, RecursionError, ImportError, Warning)  # other members may not raise them
_MUTABLE = (list, set, dict, deque, SortedList)
_DECIMALS = decimal.Context(  # Python's defaults; a program can change those of ``decimal.DefaultContext``
    prec=28, rounding=decimal.ROUND_HALF_EVEN, Emin=-999_999, Emax=999_999, capitals=1, clamp=0, flags=[],
    traps=[decimal.InvalidOperation, decimal.DivisionByZero, decimal.Overflow],
)  # fmt: skip

_logger = logging.getLogger("raftgroup.machine")


class StateMachine:
    """Base class of a replicated state machine. The annotations declare its state, commands and results::

        class Counter(StateMachine):
            signature = "counter"
            state: int = 0

            def apply(self, command: Add | Reset, context: ApplyContext) -> int: ...

    ``raftgroup.codec`` lists the supported annotations. Snapshots contain only ``state``, so ``apply`` must not change
    other attributes, and a mutable object may appear only once in the state. The group records the initial state
    and the other attributes, and a member with different ones refuses to start.

    Attributes:
        signature: identifies the kind of machine. It is a part of the group's identity, so never change it.
        version: raise it when a command that the old code could send gets another result, or leaves another state.
            Use the new rule only if ``context.machine_version`` has reached the new number.
        compare_state: whether the members compare a hash of the state, within about ten seconds of a command and
            every ``ReplicaOptions.check_every`` entries. That encodes the whole state on the event loop. Turn it off
            above about 100,000 values.
    """

    signature: str
    version: int = 1
    compare_state: bool = True
    state: Any

    def apply(self, command: Any, context: ApplyContext) -> Any:
        """Change the state by one command, and return the result for the caller of ``Group.execute``.

        It runs on every member and again after a restart, so it must be deterministic: no clock except those of
        ``context``, no randomness, no I/O, and no iteration over a set. It sees no context variables of the program,
        and Python's default context for decimals.

        If it raises an exception, the caller gets CommandFailed and the group continues. Changes that were made before
        the exception remain, so check a command first. Exceptions that depend on the process stop the member instead:
        MemoryError, RecursionError, ImportError, a Warning, and an OSError with an ``errno``. The encoded result can
        have 1 MiB.
        """
        raise NotImplementedError(f"{type(self).__qualname__} must define apply(self, command, context)")

    def query(self, query: Any) -> Any:
        """Answer a query without changing the state. The caller gets a deep copy. By default, return the state."""
        return self.state


def _isolated(function: Callable[P, T]) -> Callable[P, T]:
    """Run a function with new context variables. Otherwise it inherits those of whichever callback runs it."""

    @wraps(function)
    def run(*arguments: P.args, **keywords: P.kwargs) -> T:
        variables = Context()
        variables.run(decimal.setcontext, _DECIMALS.copy())
        return variables.run(function, *arguments, **keywords)

    return run


class _Codecs(NamedTuple):
    command: Codec[Any]
    result: Codec[Any]
    state: Codec[Any]


class TypedMachine(ByteStateMachine):
    """Runs a copy of a ``StateMachine``. Raises TypeError for a mistake in its declarations.

    Commands and results are encoded even on the member that sends them, so a caller shares no object with the state.
    The body of a batch is an array of encoded commands. A command that fails has one event: (raised, offset, message,
    traceback). Otherwise its result is split into the events (returned, offset, part). The parts are small, because the
    limits for kept results count ``EVENT_BYTES`` for each event.

    During a rolling upgrade, old and new code must produce the same bytes. So commands, snapshots and hashes follow the
    ``Declaration`` that the group has activated, which may be older than that of this code (see ``SelfChecking``). If
    this code does not match the active declaration, the member stops, or only logs a warning with ``accept_changes``.
    """

    @_isolated
    def __init__(self, machine: StateMachine, accept_changes: bool = False) -> None:
        self.signature, self.version = machine.signature, machine.version
        self._name = type(machine).__qualname__
        if type(self.version) is not int or self.version < 1:
            raise TypeError(f"{self._name}.version must be an integer from 1, not {self.version!r}")
        self._accept_changes = accept_changes
        self._annotations = (*_declared_by_apply(machine), _declared_state(machine))
        try:
            self._own_codecs = codecs = self._codecs_for({})
            self._initial = codecs.state.encode(machine.state)
        except TypeError as error:
            raise TypeError(f"{self._name}: {error}") from None
        _check_names({cls for codec in codecs for cls in codec.classes})
        _check_state_classes(codecs.state.classes)
        _check_unshared(machine.state, self._name)
        self._original = deepcopy(machine)
        self._own = Declaration(
            version=self.version,
            compare_state=bool(machine.compare_state),
            attributes=describe_attributes(machine),
            initial_state=_hash(self._initial),
            schemas={name: sorted(codec.schema) for name, codec in codecs._asdict().items()},
            constants=describe_values(codecs.command.constants | codecs.result.constants | codecs.state.constants),
        )
        self.declaration = self._own.encoded()
        self._reset()

    @_isolated
    def _reset(self) -> None:
        self._machine = deepcopy(self._original)
        self._codecs, self._active, self.active_declaration = self._own_codecs, self._own, b""
        self._machine.state = self._codecs.state.decode(self._initial)
        self._attributes = self._other_attributes()
        self._batches = 0

    def fresh(self) -> Self:
        fresh = copy(self)
        fresh._reset()
        return fresh

    def _codecs_for(self, schemas: dict[str, list[str]]) -> _Codecs:
        """Return the codecs for a declaration. A result may use additions, because only its sender decodes it."""
        command, result, state = self._annotations
        active = {name: frozenset(schema) for name, schema in schemas.items()}.get
        return _Codecs(
            Codec(command, "command", tagged=True, active=active("command")),
            Codec(result, "result", tagged=True, active=active("result"), strict=False),
            Codec(state, "state", active=active("state"), strict=not self._accept_changes),
        )

    @_isolated
    def _compared_with(self, recorded: Declaration) -> tuple[_Codecs, str]:
        """Return the codecs for a declaration, and the differences from it. Raises IncompatibleMachine."""
        check_not_older(self._own, recorded, self.signature)
        codecs, differences = self._own_codecs, list(changed_values(self._own, recorded))
        try:
            codecs = self._codecs_for(recorded.schemas)
            if _hash(codecs.state.encode(codecs.state.decode(self._initial))) != recorded.initial_state:
                differences.append("the initial state has changed")
        except NotActive as error:
            differences.append(f"the initial state has changed ({error}, so it must have its default)")
        except TypeError as error:
            differences.append(str(error))
        problem = differences and f"{self._name} does not match the data of its group: {'; '.join(differences)}"
        if problem and not self._accept_changes:
            raise IncompatibleMachine(f"{problem}. To continue, {ADVICE}")
        return codecs, problem or ""

    def check_declaration(self, declaration: bytes) -> None:
        self._compared_with(decode_declaration(declaration))

    def activate(self, declaration: bytes) -> None:
        self.check_rules()  # only the old declaration shows that a new field was set too early
        self._use(declaration)

    def _use(self, declaration: bytes) -> None:
        self._active, self.active_declaration = decode_declaration(declaration), declaration
        self._codecs, problem = self._compared_with(self._active)
        if problem:
            _logger.warning("%s; it starts because accept_changes is set", problem)

    @_isolated
    def encode(self, commands: Sequence[Any]) -> bytes:
        try:
            encoded = [self._codecs.command.encode(command) for command in commands]
        except NotActive as error:
            raise UpgradePending(
                f"not executed: {error}, and other members may not have it yet; upgrade all members, and wait for "
                "`group.when().upgraded()`"
            ) from None
        except RecursionError:
            raise ValueError(f"a command can have at most {MAX_DEPTH} levels of nested values") from None
        for command in encoded:
            _check_command(self._codecs.command.decode(command))  # one that can't be decoded would stop every member
        body: bytes = msgpack.packb(encoded)
        return body

    @_isolated
    def apply(self, context: ApplyContext, body: bytes, count: int) -> list[RawEvent]:
        """Apply a batch. A command that this code can't decode stops the member, because others may execute it."""
        commands = [self._codecs.command.decode(command) for command in msgpack.unpackb(body)]
        events = [event for offset, each in enumerate(commands) for event in self._apply_one(each, context, offset)]
        self._batches += 1
        if self._batches.bit_count() == 1:  # 1, 2, 4, ...: a check takes time in proportion to the state
            self.check_rules()
        return events

    @_isolated
    def _apply_one(self, command: Any, context: ApplyContext, offset: int) -> list[RawEvent]:
        try:
            result = self._machine.apply(command, context)
        except Exception as error:
            if _stops_the_member(error):
                raise
            return _raised(offset, f"{self._name}.apply raised {_shown(error)}", traceback.format_exc(-5)[-4000:])
        try:
            encoded = self._codecs.result.encode(result)
        except (TypeError, ValueError) as error:
            return _raised(offset, f"{self._name}.apply executed the command, but returned an invalid {error}", "")
        if len(encoded) > MAX_RESULT_BYTES:
            limit = f"a result can have at most {MAX_RESULT_BYTES} bytes, not {len(encoded)}"
            return _raised(offset, f"{self._name}.apply executed the command, but {limit}", "")
        return [(_RETURNED, offset, part) for part in _parts(encoded, EVENT_BYTES)]

    def result(self, events: Sequence[tuple[tuple[int, int], RawEvent]]) -> Any:
        _sequence, (outcome, _offset, *fields) = events[0]
        if outcome == _RETURNED:
            try:
                return self._codecs.result.decode(b"".join(part for _, (_, _, part) in events))
            except ValueError as problem:  # newer code has computed it, and it came with a snapshot
                raise CommandFailed(
                    f"{self._name}.apply executed the command, but this code can't decode its {problem}"
                ) from None
        message, trace = fields
        error = CommandFailed(message)
        if trace:
            error.add_note(trace)
        raise error

    @_isolated
    def query(self, query: Any) -> Any:
        return deepcopy(self._machine.query(query))

    def check_hash(self) -> int:
        return _hash(self._encoded_state()) if self._active.compare_state else 0

    def snapshot(self) -> Iterator[bytes]:
        _check_unshared(self._machine.state, self._name)
        return _parts(msgpack.packb(self.active_declaration) + self._encoded_state(), CHUNK_BYTES)

    def restore(self, chunks: Iterable[bytes]) -> Iterator[None]:
        self._restore(b"".join(chunks))
        yield

    @_isolated
    def _restore(self, data: bytes) -> None:
        reader = msgpack.Unpacker(BytesIO(data))
        if declaration := reader.unpack():
            self._use(declaration)
        self._machine.state = self._codecs.state.decode(data[reader.tell() :])
        self._batches = 0

    @_isolated
    def _encoded_state(self) -> bytes:
        try:
            return self._codecs.state.encode(self._machine.state)
        except NotActive as error:
            raise TypeError(
                f"{self._name}.{error}, but apply has used it before the upgrade was active; raise `version`, and use "
                "it only if `context.machine_version` has this value"
            ) from None
        except TypeError as error:
            raise TypeError(
                f"{self._name}.{error}; correct the annotation, or the code that stores this value, and start all "
                "members once with ReplicaOptions(accept_changes=True)"
            ) from None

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
    return is_from_system or isinstance(error, _NOT_DETERMINISTIC)


def _shown(error: Exception) -> str:
    try:
        return f"{error!r:.1000}"
    except Exception:  # noqa: BLE001 - for example, a KeyError with an integer that has too many digits
        return type(error).__name__


def _raised(offset: int, *texts: str) -> list[RawEvent]:
    """Return the events of a failure. Snapshots contain them, so the texts must be valid UTF-8."""
    return [(_RAISED, offset, *(text.encode(errors="replace").decode() for text in texts))]


def _parts(data: bytes, size: int) -> Iterator[bytes]:
    return (data[start : start + size] for start in range(0, len(data), size))


def _hash(data: bytes) -> int:
    return int.from_bytes(blake2b(data, digest_size=8).digest()) >> 2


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


def _values_in(value: Any) -> Iterable[Any]:
    if (fields := fields_of(type(value))) is not None:
        return (getattr(value, field) for field in fields)
    if isinstance(value, dict):
        return (*value, *value.values())
    return value if isinstance(value, (*_MUTABLE, tuple, frozenset)) else ()


def _check_command(value: Any, depth: int = 0) -> None:
    """Raise ValueError for a command whose effect could differ between members."""
    if depth > MAX_DEPTH:
        raise ValueError(f"a command can have at most {MAX_DEPTH} levels of nested values")
    if (type(value) is float and value != value) or (type(value) is decimal.Decimal and value.is_nan()):
        raise ValueError("a command can't contain NaN, because containers find and sort it differently after a restart")
    for each in _values_in(value):
        _check_command(each, depth + 1)


def _check_names(classes: Iterable[type]) -> None:
    """Raise TypeError if two classes have the same name. A declaration would not show a change of only one of them."""
    names = sorted(cls.__name__ for cls in classes if not getattr(cls, "__parameters__", ()))
    for name, following in pairwise(names):
        if name == following:
            raise TypeError(
                f"two different classes are named {name}, but the group records classes by name; rename one"
            )


def _check_state_classes(classes: Iterable[type]) -> None:
    """Raise TypeError for a class that keeps values outside of its fields, where a snapshot does not contain them."""
    for cls in classes:
        for name, default in getattr(cls, "_field_defaults", {}).items():
            if _is_mutable(default):
                raise TypeError(
                    f"{cls.__qualname__}.{name} has a mutable default, which all instances share; use a dataclass "
                    "with a default_factory"
                )
        for name in dir(cls):
            if isinstance(getattr(cls, name, None), cached_property):
                raise TypeError(
                    f"{cls.__qualname__}.{name} is a cached_property, which is not replicated; use property"
                )


def _check_unshared(state: Any, name: str) -> None:
    """Raise TypeError if a mutable object appears twice in the state. A snapshot would restore two objects."""
    seen: set[int] = set()
    waiting = [state]
    while waiting:
        value = waiting.pop()
        if _is_mutable(value):
            if id(value) in seen:
                raise TypeError(
                    f"{name}.state contains the same {type(value).__qualname__} object twice, but a snapshot restores "
                    "two separate ones; store it once and refer to it by a key, or make its class frozen"
                )
            seen.add(id(value))
        waiting.extend(_values_in(value))  # += would call SortedList.__radd__


def _is_mutable(value: Any) -> bool:
    """Return whether a value can behave differently from its copy. That includes a frozen record without ``eq``."""
    if isinstance(value, tuple) or fields_of(type(value)) is None:
        return isinstance(value, _MUTABLE)
    options = value.__struct_config__ if isinstance(value, msgspec.Struct) else value.__dataclass_params__
    return not (options.frozen and options.eq)
