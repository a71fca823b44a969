"""What a group records about the code of its ``StateMachine``, so that a member can compare its own code with it."""

from __future__ import annotations

import inspect
import logging
import sys
from collections import deque
from collections.abc import Iterator, Mapping, Set
from hashlib import blake2b
from typing import Any, get_origin

import msgspec

from raftgroup.codec import fields_of
from raftgroup.sessions.errors import IncompatibleMachine

ADVICE = (
    "start the code and the arguments that the group used last. If the difference repairs a bug, "
    "join once with ReplicaOptions(accept_changes=True); acknowledged commands may then get other outcomes"
)
_SHOWN = 100  # characters of a description; a hash replaces the rest
_DEPTH = 8  # of the objects within an attribute, which may refer to each other


class Declaration(msgspec.Struct, frozen=True):
    """Everything about a machine, apart from its methods, on which the outcome of a command depends."""

    version: int
    compare_state: bool
    attributes: dict[str, str]  # see ``describe_attributes``
    initial_state: int  # a hash
    schemas: dict[str, list[str]]  # the sorted ``Codec.schema`` of "command", "result" and "state"
    constants: dict[str, str]  # the described ``Codec.constants`` of all three

    def encoded(self) -> bytes:
        return msgspec.msgpack.encode(self, order="deterministic")


def decode_declaration(data: bytes) -> Declaration:
    return msgspec.msgpack.decode(data, type=Declaration)


def check_not_older(own: Declaration, recorded: Declaration, signature: str) -> None:
    """Raise IncompatibleMachine if this code is from before an active upgrade. No option can accept that."""
    if own.version < recorded.version:
        problem = f"version {recorded.version} of {signature!r}, but this code has version {own.version}"
    elif _parts(own) < _parts(recorded):
        lacking = sorted({part for _, part in _parts(recorded) - _parts(own)})
        problem = f"newer classes of {signature!r}, and this code lacks {', '.join(lacking[:5])}"
    else:
        return
    raise IncompatibleMachine(
        f"the group has activated {problem}; start the newer code, because an active upgrade can't be rolled back"
    )


def _parts(declaration: Declaration) -> set[tuple[str, str]]:
    return {(name, part) for name, schema in declaration.schemas.items() for part in schema}


def changed_values(own: Declaration, recorded: Declaration) -> Iterator[str]:
    """Yield a phrase for each attribute and each constant that differs in a way that is not allowed.

    No value may change. Constants may be added. Attributes may be added and removed by a new version.
    """
    now, before = own.attributes | own.constants, recorded.attributes | recorded.constants
    for name in sorted(now.keys() & before.keys()):
        if now[name] != before[name]:
            yield f"{name} is {now[name]}, but the group has recorded {before[name]}"
    for name in sorted(recorded.constants.keys() - own.constants.keys()):
        yield f"{name} was removed"
    if own.version == recorded.version:
        for name in sorted(own.attributes.keys() ^ recorded.attributes.keys()):
            yield f"the attribute {name} was {'added' if name in now else 'removed'} without a new version"


def describe_attributes(machine: object) -> dict[str, str]:
    """Describe what the constructor has stored, and the options of Python that decide whether code raises an error."""
    values = {name: value for name, value in vars(machine).items() if name not in ("state", "version", "compare_state")}
    values["Python's option -O"] = not __debug__  # it removes assert statements
    values["Python's option int_max_str_digits"] = sys.get_int_max_str_digits()
    return describe_values(values)


def describe_values(values: Mapping[str, Any], depth: int = _DEPTH) -> dict[str, str]:
    """Return a text for each value. Each field of a record gets its own, so that later code can add a field."""
    texts = {}
    for name, value in values.items():
        if depth and (fields := fields_of(type(value))) is not None:
            texts[name] = type(value).__name__
            texts |= describe_values({f"{name}.{field}": getattr(value, field) for field in fields}, depth - 1)
        else:
            texts[name] = _shortened(_describe(value, depth))
    return texts


def _shortened(text: str) -> str:
    data = text.encode(errors="backslashreplace")
    return data.decode() if len(text) <= _SHOWN else f"{data.decode():.{_SHOWN}}... ({blake2b(data).hexdigest():.16})"


def _describe(value: Any, depth: int) -> str:
    """Return a text like ``repr`` that is equal in every process. It omits addresses and modules, and sorts sets."""
    name = type(value).__name__
    if not depth or isinstance(value, logging.Logger | logging.LoggerAdapter):
        return name
    if isinstance(value, type) or inspect.isroutine(value) or inspect.ismodule(value) or get_origin(value) is not None:
        return str(getattr(get_origin(value) or value, "__name__", name))
    if isinstance(value, Mapping):
        parts = [f"{_describe(key, depth - 1)}: {_describe(each, depth - 1)}" for key, each in value.items()]
    elif isinstance(value, Set):
        parts = sorted(_describe(each, depth - 1) for each in value)
    elif (fields := fields_of(type(value))) is not None:
        parts = [f"{field}={_describe(getattr(value, field), depth - 1)}" for field in fields]
    elif isinstance(value, list | tuple | deque):
        parts = [_describe(each, depth - 1) for each in value]
    elif isinstance(value, str | bytes) or " at 0x" not in repr(value):
        return repr(value)
    else:
        parts = [f"{field}={_describe(each, depth - 1)}" for field, each in getattr(value, "__dict__", {}).items()]
    return f"{name}({', '.join(parts)})"
