"""The values that the methods of a client accept. No I/O.

A backtest must fail where a group would, and the reverse. So arguments are checked here, before they reach a backend,
and the scalars of numpy and pandas become those of Python. Amounts have their own rules, in ``pairs``.
"""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from functools import wraps
from numbers import Real
from operator import index
from types import NoneType, UnionType
from typing import Any, TypeVar, get_args
from uuid import UUID

from orderbook.book.messages.constants import MAX_EXPIRY, MAX_INTEGER, MAX_TRADER
from orderbook.book.messages.field_types import CLIENT_ORDER_ID, REFERENCE
from orderbook.book.messages.queries import ORDER_CURSOR

Time = int | datetime
"""Milliseconds since 1970, or a ``datetime`` with a time zone."""

C = TypeVar("C", bound=type)
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_KINDS: dict[type, str] = {
    int: "an int", float: "a number", str: "a string", bool: "True or False", UUID: "a UUID",
    datetime: "a datetime with a time zone", NoneType: "None",
}  # fmt: skip
NAME = re.compile(rf"[^\ud800-\udfff]{{0,{MAX_TRADER}}}"), f"at most {MAX_TRADER} characters of Unicode"
ORDERS_AFTER = re.compile(rf"|(?={ORDER_CURSOR})[^\ud800-\udfff]*"), "the value of next from an earlier page"
_TEXTS = {
    "trader": NAME,
    "prefix": NAME,
    "id": (re.compile(CLIENT_ORDER_ID), "1 to 36 of A-Z a-z 0-9 . : / _ -"),
    "reference": (re.compile(REFERENCE), "1 to 128 ASCII characters from space to ~"),
}
_RANGES = {"id": (1, MAX_INTEGER), "start_ms": (0, MAX_EXPIRY), "end_ms": (0, MAX_EXPIRY)}


def checks_arguments(kind: C) -> C:
    """Make each public coroutine of a class pass its arguments through ``plain_value``, as their annotations say."""
    for name, method in list(vars(kind).items()):
        if inspect.iscoroutinefunction(method) and not name.startswith("_"):
            setattr(kind, name, _checking(method))
    return kind


def _checking(method: Callable[..., Any]) -> Callable[..., Any]:
    parameters = inspect.signature(method, eval_str=True).parameters
    unions = {name: _members(parameter.annotation) for name, parameter in parameters.items()}
    checked = {name: kinds for name, kinds in unions.items() if all(kind in _KINDS for kind in kinds)}
    positions = [(position, name, checked[name]) for position, name in enumerate(parameters) if name in checked]

    @wraps(method)
    async def call(*arguments: Any, **options: Any) -> Any:
        for position, name, kinds in positions:
            if position >= len(arguments):
                break
            if type(value := arguments[position]) not in kinds:
                arguments = (*arguments[:position], plain_value(value, name, *kinds), *arguments[position + 1 :])
        for name, value in options.items():
            if name in checked and type(value) not in checked[name]:
                options[name] = plain_value(value, name, *checked[name])
        return await method(*arguments, **options)

    return call


def _members(annotation: Any) -> tuple[Any, ...]:
    return get_args(annotation) if isinstance(annotation, UnionType) else (annotation,)


def plain_value(value: Any, name: str, *kinds: type) -> Any:
    """Return a value as one of ``kinds``, such as an int for ``numpy.int64``. Raises TypeError, which names it."""
    if isinstance(value, bool) or getattr(getattr(value, "dtype", None), "kind", "") == "b":
        if bool in kinds:
            return bool(value)
    elif isinstance(value, str) and str in kinds:
        return str.__str__(value)  # a subclass may override ``__str__``
    elif isinstance(value, UUID | datetime) and isinstance(value, kinds):
        return value
    elif isinstance(value, Real | Decimal) and float in kinds:
        return float(value)
    elif int in kinds:
        with suppress(TypeError):
            return index(value)
    allowed = " or ".join(_KINDS[kind] for kind in kinds if kind is not NoneType)
    given = "a result; pass its order_id" if hasattr(value, "order_id") else f"{value!r:.50}"
    raise TypeError(f"{name} must be {allowed}, not {given}")


def milliseconds(time: Time | None, name: str) -> int | None:
    """Return a time in whole milliseconds since 1970, and keep None. Raises ValueError if it has no zone."""
    if not isinstance(time, datetime):
        return time
    if time.tzinfo is None:
        raise ValueError(f"{name} needs a time zone, such as tzinfo=datetime.UTC; {time} has none")
    return (time - _EPOCH) // timedelta(milliseconds=1)


def order_id(id: int | str | UUID) -> int | str:
    """Return the number of an order, or its client order id as a string."""
    return str(id) if isinstance(id, UUID) else id


def duration(seconds: float, name: str) -> float:
    """Return a number of seconds. Raises ValueError if it is negative or not finite."""
    if not 0 <= seconds <= MAX_EXPIRY / 1000:
        raise ValueError(f"{name} must be a finite number from 0, not {seconds}")
    return seconds


def check_text(text: str, name: str, pattern: re.Pattern[str], allowed: str) -> None:
    """Raise ValueError unless the whole text matches a pattern, which ``allowed`` describes."""
    if not pattern.fullmatch(text):
        raise ValueError(f"{name} must have {allowed}, not {text!r:.50}")


def check_selection(values: Mapping[str, Any]) -> None:
    """Raise ValueError if a node would reject a parameter of a read. Commands need no such check: the book does it."""
    for name, value in values.items():
        if isinstance(value, str) and name in _TEXTS:
            check_text(value, name, *_TEXTS[name])
        elif isinstance(value, int) and name in _RANGES:
            lowest, highest = _RANGES[name]
            if not lowest <= value <= highest:
                raise ValueError(f"{name} must be from {lowest} to {highest}, not {value}")
