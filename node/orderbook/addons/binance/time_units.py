"""Times in microseconds, for clients that ask for them. The group's clock has milliseconds. This module has no I/O."""

from __future__ import annotations

from typing import Any

from orderbook.addons.binance.errors import Code
from orderbook.addons.binance.parameters import Parameters

_UNITS = ("MILLISECOND", "MICROSECOND", "millisecond", "microsecond")
_TIMES = {"time", "authorizedSince", "connectedSince", "retryAfter", "E", "T", "O", "C", "W"}  # and each …Time
_LAST = 999  # a kline ends with the last microsecond of its last millisecond


def wants_microseconds(parameters: Parameters, name: str) -> bool:
    return parameters.choice(name, _UNITS, "MILLISECOND", Code.INVALID_TIME_UNIT).upper() == "MICROSECOND"


def in_microseconds(value: Any, name: str = "") -> Any:
    """Return a copy of an answer or an event in which all times are microseconds. ``name`` is the value's field."""
    match value:
        case int() if value > 0 and (name in _TIMES or name.endswith("Time")):
            return value * 1000
        case [int(start), _, _, _, _, _, int(end), *rest]:  # a kline of the REST API
            return [start * 1000, *value[1:6], end * 1000 + _LAST, *rest]
        case list():
            return [in_microseconds(item) for item in value]
        case dict():
            copy = {field: in_microseconds(item, field) for field, item in value.items()}
            if name == "k":  # elsewhere, "t" and "u" are ids
                copy |= {"t": value["t"] * 1000, "T": copy["T"] + _LAST}
            elif value.get("e") == "outboundAccountPosition":
                copy["u"] *= 1000
            return copy
    return value
