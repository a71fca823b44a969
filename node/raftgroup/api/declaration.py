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

ADVICE = (
    "start the code and the arguments that the group used last. If the difference repairs a bug, "
    "join once with ReplicaOptions(accept_changes=True); acknowledged commands may then get other outcomes"
)
_SHOWN = 100  # characters of a description; a hash replaces the rest
_DEPTH = 8  # of the objects within an attribute, which may refer to each other


class Declaration(msgspec.Struct, frozen=True):
    """``schemas`` has the sorted ``Codec.schema`` of "command", "result" and "state"."""

    version: int
    compare_state: bool
    attributes: dict[str, str]  # descriptions, see ``describe_attributes``
    initial_state: int  # a hash
    schemas: dict[str, list[str]]

    def encoded(self) -> bytes:
        return msgspec.msgpack.encode(self, order="deterministic")


def decode_declaration(data: bytes) -> Declaration:
    return msgspec.msgpack.decode(data, type=Declaration)


def changed_attributes(own: Declaration, recorded: Declaration) -> Iterator[str]:
    """Yield a phrase for each difference. A later version may add and remove attributes, but not change them."""
    for name in sorted(own.attributes.keys() | recorded.attributes.keys()):
        now, before = own.attributes.get(name), recorded.attributes.get(name)
        if now is None or before is None:
            if own.version == recorded.version:
                yield f"the attribute {name} was {'removed' if now is None else 'added'} without a new version"
        elif now != before:
            yield f"{name} is {now}, but the group has recorded {before}"


def describe_attributes(machine: object) -> dict[str, str]:
    """Describe what the constructor has stored, and the options of Python that decide whether code raises an error."""
    values = {name: value for name, value in vars(machine).items() if name not in ("state", "version", "compare_state")}
    values["Python's option -O"] = not __debug__  # it removes assert statements
    values["Python's option int_max_str_digits"] = sys.get_int_max_str_digits()
    return {name: _shortened(_describe(value, _DEPTH)) for name, value in values.items()}


def _shortened(text: str) -> str:
    data = text.encode(errors="backslashreplace")
    return data.decode() if len(text) <= _SHOWN else f"{data.decode():.{_SHOWN}}... ({blake2b(data).hexdigest():.16})"


def _describe(value: Any, depth: int) -> str:
    """Like ``repr``, but equal in every process: without addresses, names of modules, and the sequence within a set."""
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
