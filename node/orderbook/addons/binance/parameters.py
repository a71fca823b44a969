"""The parameters of a request, from a query, a form or a message of the WebSocket API.

Each method raises ``SpotError`` with the name of the parameter and what is allowed. A parameter that no method has read
fails its request, so a handler must read all of them before it executes a command.
"""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Iterable, Mapping
from decimal import Decimal
from typing import Any, TypeVar
from urllib.parse import parse_qsl

import msgspec

from orderbook.addons.binance.errors import Code, SpotError
from orderbook.book.messages.constants import MAX_INTEGER

_T = TypeVar("_T")
_INTEGER = re.compile(r"[0-9]{1,16}")
_DECIMAL = re.compile(r"[0-9]{1,20}(\.[0-9]{1,20})?")
_CLIENT_ID = re.compile(r"[A-Za-z0-9.:/_-]{1,36}")
_FIRST_MICROSECOND = 10**15  # a time with 16 digits is in microseconds


def unique(pairs: Iterable[tuple[str, Any]]) -> dict[str, Any]:
    """Return the values by name. Raises SpotError if a name is repeated."""
    values: dict[str, Any] = {}
    for name, value in pairs:
        if name in values:
            raise SpotError(Code.REPEATED_PARAMETER, f"{name!a:.50} is repeated")
        values[name] = value
    return values


_UNIQUE_NAMES = json.JSONDecoder(object_pairs_hook=unique)


def decode_message(text: str, kind: type[_T]) -> _T:
    """Decode a message of a WebSocket. Raises SpotError."""
    try:
        message = msgspec.json.decode(text, type=kind)
        _UNIQUE_NAMES.decode(text)  # msgspec keeps the last value of a repeated name
    except (ValueError, RecursionError) as error:
        raise SpotError(Code.INVALID_JSON, f"invalid request: {error}") from error
    return message


class _Identified(msgspec.Struct):
    id: int | str | None = None


def id_of_invalid(text: str) -> int | str | None:
    """Return the id of a message that ``decode_message`` has rejected, so that the client can match the error."""
    try:
        return msgspec.json.decode(text, type=_Identified).id
    except (ValueError, RecursionError):
        return None


class Parameters:
    """Values by name. A parameter without a default is required."""

    def __init__(self, values: Mapping[str, str]) -> None:
        self._values = values
        self._unread = set(values)

    @classmethod
    def parse(cls, query: str, form: str = "") -> Parameters:
        return cls(unique(parse_qsl(f"{query}&{form}", keep_blank_values=True)))

    def __contains__(self, name: str) -> bool:
        return name in self._values

    def text(self, name: str, default: str | None = None) -> str:
        """Return a value. It can be empty only if the default is."""
        self._unread.discard(name)
        value = self._values.get(name, default)
        if value is None or (not value and default != ""):
            raise SpotError(Code.MISSING_PARAMETER, f"the parameter {name} is missing or empty")
        return value

    def choice(
        self, name: str, allowed: Collection[str], default: str | None = None, code: Code = Code.INVALID_PARAMETER
    ) -> str:
        value = self.text(name, default)
        if value not in allowed:
            raise SpotError(code, f"{name} must be one of {', '.join(allowed)}, not {value!a:.40}")
        return value

    def flag(self, name: str, *, default: bool = False) -> bool:
        return self.choice(name, ("true", "false", "True", "False"), str(default)).lower() == "true"

    def integer(self, name: str) -> int:
        value = int(self._matching(name, _INTEGER, "a whole number of up to 16 digits"))
        if value > MAX_INTEGER:
            raise SpotError(Code.INVALID_PARAMETER, f"{name} must be at most {MAX_INTEGER}")
        return value

    def optional_integer(self, name: str) -> int | None:
        return self.integer(name) if name in self else None

    def time_ms(self, name: str, *, round_up: bool = False) -> int:
        """Return a time that is given in milliseconds or in microseconds."""
        time = self.integer(name)
        return time if time < _FIRST_MICROSECOND else (time + 999 * round_up) // 1000

    def limit(self, default: int = 500, most: int = 1000) -> int:
        """Return the parameter ``limit``, reduced to ``most``."""
        if (limit := self.optional_integer("limit")) == 0:
            raise SpotError(Code.INVALID_PARAMETER, "limit must be at least 1")
        return min(limit or default, most)

    def decimal(self, name: str) -> Decimal:
        return Decimal(self._matching(name, _DECIMAL, "a decimal number such as 12.5"))

    def client_id(self, name: str) -> str | None:
        return self._matching(name, _CLIENT_ID, "1 to 36 of A-Z a-z 0-9 . : / _ -") if name in self else None

    def names(self, name: str) -> list[str]:
        try:
            return msgspec.json.decode(self.text(name), type=list[str])
        except ValueError as error:
            raise SpotError(Code.MALFORMED_PARAMETER, f"{name} must be a JSON array of strings") from error

    def reject_unread(self) -> None:
        """Reject the parameters that were not read: they may be terms of an order, or signed for another endpoint."""
        if self._unread:
            names = ", ".join(sorted(self._unread))
            raise SpotError(Code.UNREAD_PARAMETER, f"not supported in this request: {names!a:.200}")

    def _matching(self, name: str, pattern: re.Pattern[str], meaning: str) -> str:
        value = self.text(name)
        if pattern.fullmatch(value) is None:
            raise SpotError(Code.MALFORMED_PARAMETER, f"{name} must be {meaning}, not {value!a:.50}")
        return value
