"""The parameters of a request, from a query, a form or a message of the WebSocket API.

Each method raises ``SpotError`` with the name of the parameter and what is allowed.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from decimal import Decimal
from urllib.parse import parse_qsl

import msgspec

from orderbook.addons.binance.errors import Code, SpotError
from orderbook.book.constants import MAX_INTEGER

_INTEGER = re.compile(r"[0-9]{1,16}")
_DECIMAL = re.compile(r"[0-9]{1,20}(\.[0-9]{1,20})?")
_CLIENT_ID = re.compile(r"[A-Za-z0-9.:/_-]{1,36}")


class Parameters:
    """Values by name. A parameter without a default is required."""

    def __init__(self, values: Mapping[str, str]) -> None:
        self._values = values
        self._unread = set(values)

    @classmethod
    def parse(cls, query: str, form: str = "") -> Parameters:
        """Parse a request. If both parts contain a parameter, the query applies."""
        values: dict[str, str] = {}
        for part in (form, query):
            pairs = parse_qsl(part, keep_blank_values=True)
            if len(dict(pairs)) < len(pairs):
                raise SpotError(Code.REPEATED_PARAMETER, "a parameter is repeated")
            values.update(pairs)
        return cls(values)

    def __contains__(self, name: str) -> bool:
        return name in self._values

    def text(self, name: str, default: str | None = None) -> str:
        self._unread.discard(name)
        value = self._values.get(name) or default
        if value is None:
            raise SpotError(Code.MISSING_PARAMETER, f"the parameter {name} is missing or empty")
        return value

    def choice(
        self, name: str, allowed: Collection[str], default: str | None = None, code: Code = Code.INVALID_PARAMETER
    ) -> str:
        value = self.text(name, default)
        if value not in allowed:
            raise SpotError(code, f"{name} must be one of {', '.join(allowed)}, not {value!a:.40}")
        return value

    def flag(self, name: str) -> bool:
        return self.choice(name, ("true", "false", "True", "False"), "false").lower() == "true"

    def integer(self, name: str) -> int:
        value = int(self._matching(name, _INTEGER, "a whole number of up to 16 digits"))
        if value > MAX_INTEGER:
            raise SpotError(Code.INVALID_PARAMETER, f"{name} must be at most {MAX_INTEGER}")
        return value

    def optional_integer(self, name: str) -> int | None:
        return self.integer(name) if name in self else None

    def limit(self, default: int = 500, most: int = 1000) -> int:
        """Return the parameter ``limit``, reduced to ``most``."""
        return min(self.optional_integer("limit") or default, most)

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
        """Reject the parameters that were not read, because an order must not be placed without one of its terms."""
        if self._unread:
            names = ", ".join(sorted(self._unread))
            raise SpotError(Code.UNREAD_PARAMETER, f"not supported in this request: {names!a:.200}")

    def _matching(self, name: str, pattern: re.Pattern[str], meaning: str) -> str:
        value = self.text(name)
        if pattern.fullmatch(value) is None:
            raise SpotError(Code.MALFORMED_PARAMETER, f"{name} must be {meaning}, not {value!a:.50}")
        return value
