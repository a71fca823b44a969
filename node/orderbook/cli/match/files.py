"""Read the command files of ``match`` and ``replay``, and write their events.

A file contains one JSON object per line, or LOBSTER messages (``lobster.py``):

    {"op":"place","id":1,"pair":"ETH/USDC","side":"bid","price":300500,"quantity":15,"trader":"bob",
     "type":"limit","time_in_force":"gtc","post_only":false}
    {"op":"cancel","id":1,"quantity":5,"trader":"bob"}
    {"op":"amend","id":1,"price":300400,"quantity":12}

``type``, ``time_in_force`` (or ``tif``), ``post_only``, ``self_trade``, ``expires`` and ``trader`` are optional, as are
the ``quantity`` of a cancel and the ``price`` and ``quantity`` of an amend. Unknown keys are ignored. ``t`` is the time
of the line in seconds. ``expires`` is in milliseconds. ``match`` compares it with ``t``; a group counts it from 1970.

A line is invalid if it is not such an object, or if its meaning is unclear: a repeated key, a known key in another
spelling (``timeInForce``), or an invalid time. An invalid value, on the other hand, affects only its command: the value
is replaced by -1, which no field allows, and the book rejects the command with the matching reason.
"""

from __future__ import annotations

import json
import math
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from enum import StrEnum
from pathlib import Path
from typing import IO, Any

from orderbook import strict
from orderbook.book import constants as c
from orderbook.book import to_json
from orderbook.book.commands import OrderType, PairSpec, SelfTrade, Side, TimeInForce
from orderbook.book.events import Event
from orderbook.cli.match.lobster import milliseconds, pair_of, read_lobster
from orderbook.cli.match.matcher import InvalidLine, Line
from orderbook.cli.output import STANDARD, open_text_output

INVALID = -1
INTEGER_LIMIT = 1 << 63  # of the log's encoding
FORMAT_HELP = """One JSON object per line, with prices in ticks and quantities in lots. Keys in brackets are optional:

"op":"place", id, pair, side, price, quantity, [trader, type, time_in_force (or tif), expires, post_only, self_trade]

"op":"cancel", id, [quantity, trader]

"op":"amend", id, [price, quantity, trader]

Each command may have a time in seconds, "t"."""


class FileFormat(StrEnum):
    JSONL = "jsonl"
    LOBSTER = "lobster"


def read_pairs(file: Path, instruments: Path | None, format: FileFormat) -> list[PairSpec] | None:
    """Return the pairs to define before the first command, or None to define each one when a command names it.

    Raises OSError, and ValueError if the instruments file is invalid.
    """
    if instruments is not None:
        try:
            return read_instruments(instruments.read_text("utf-8"))
        except ValueError as error:
            raise ValueError(f"{instruments}: {error}") from error
    return [pair_of(file.name)] if format is FileFormat.LOBSTER else None


def read_commands(lines: Iterable[bytes], file: Path, format: FileFormat) -> Iterator[Line]:
    """Yield the commands in the ``lines`` of ``file``. Raises InvalidLine."""
    if format is FileFormat.LOBSTER:
        return read_lobster(lines, pair_of(file.name).pair)
    return read_json_lines(lines)


def describe(error: Exception, file: Path) -> str:
    """Return the message for an error while ``file`` was executed."""
    if isinstance(error, InvalidLine):
        return f"{file}: {error}"
    if isinstance(error, OSError) and error.filename is not None:
        return f"{error.filename}: {error.strerror}"
    return str(error)


def open_writer(path: Path, opened: ExitStack) -> IO[str]:
    return sys.stdout if path == STANDARD else opened.enter_context(open_text_output(path))


def event_line(event: Event, line: int, sequence: tuple[int, int]) -> str:
    """Return an event as a line of the file of ``--events``."""
    return json.dumps(to_json(event, line=line, sequence=sequence), ensure_ascii=False) + "\n"


# --- JSON -------------------------------------------------------------------------------------------------------------


def read_json_lines(lines: Iterable[bytes]) -> Iterator[Line]:
    """Yield the commands of a file. Raises InvalidLine."""
    for number, text in enumerate(lines, start=1):
        try:
            document = strict.json_value(text.decode("utf-8").rstrip("\r\n"))
        except strict.RepeatedKey as error:
            raise InvalidLine(number, str(error)) from error
        except json.JSONDecodeError as error:
            hint = "; for a LOBSTER file add --format lobster" if text[:1].isdigit() else ""
            raise InvalidLine(number, f"invalid JSON: {error.msg}, at character {error.pos + 1}{hint}") from error
        except (ValueError, RecursionError) as error:
            raise InvalidLine(number, f"invalid JSON: {error}") from error
        if type(document) is not dict:
            raise InvalidLine(number, "not a JSON object")
        reader = _READERS.get(document["op"]) if type(document.get("op")) is str else None
        if reader is None:
            raise InvalidLine(number, f'"op" must be one of {", ".join(_READERS)}, not {document.get("op")!r}')
        if unread := document.keys() - _KEYS:
            _check_spelling(number, unread)
        if document["op"] == "place" and _differ(document.get("tif"), document.get("time_in_force")):
            raise InvalidLine(number, '"tif" and "time_in_force" mean the same and have different values')
        try:
            time_ms = _milliseconds(document.get("t"))
        except ValueError as error:
            raise InvalidLine(number, str(error)) from error
        pair = document.get("pair")
        yield Line(number, time_ms, reader(document), pair if type(pair) is str else None)


def read_instruments(text: str) -> list[PairSpec]:
    """Parse an instruments file, such as {"ETH/USDC":{"tick":"0.01","lot":"0.001"}}. Raises ValueError."""
    document = strict.json_value(text)
    if type(document) is not dict:
        raise ValueError("not a JSON object")
    pairs = []
    for name, increments in document.items():
        if type(increments) is not dict or not {"tick", "lot"} <= increments.keys():
            raise ValueError(f'{name}: not an object with "tick" and "lot"')
        for key in ("tick", "lot"):
            if type(increments[key]) is not str:
                raise ValueError(f"{name}: {key} must be a decimal in quotes, not {increments[key]!r}")
        pairs.append(PairSpec(name, increments["tick"], increments["lot"]))
    return pairs


def _milliseconds(seconds: Any) -> int | None:
    """Raises ValueError."""
    if seconds is None:
        return None
    if type(seconds) not in (int, float) or not math.isfinite(seconds) or seconds < 0:
        raise ValueError(f'"t" must be a number of seconds from 0 on, not {seconds!r:.40}')
    return min(milliseconds(seconds), c.MAX_INTEGER)


def _place(document: dict[str, Any]) -> tuple[Any, ...]:
    value = _values(document)
    terms = (
        value("trader"),
        _code(OrderType, value("type")),
        _code(TimeInForce, value("time_in_force" if document.get("tif") is None else "tif")),
        value("expires"),
        value("post_only"),
        _code(SelfTrade, value("self_trade")),
    )
    side = _code(Side, value("side"))
    return (c.PLACE, value("id"), value("pair"), side, value("price"), value("quantity"), *terms)


def _cancel(document: dict[str, Any]) -> tuple[Any, ...]:
    value = _values(document)
    return (c.CANCEL, value("id"), value("quantity"), value("trader"))


def _amend(document: dict[str, Any]) -> tuple[Any, ...]:
    value = _values(document)
    return (c.AMEND, value("id"), value("price"), value("quantity"), value("trader"))


_READERS: dict[str, Callable[[dict[str, Any]], tuple[Any, ...]]] = {"place": _place, "cancel": _cancel, "amend": _amend}


_TERMS = ("type", "time_in_force", "tif", "expires", "post_only", "self_trade")
_KEYS = frozenset(("op", "t", "id", "pair", "side", "price", "quantity", "trader", *_TERMS))
_SPELLED = {key.replace("_", ""): key for key in _KEYS}


def _check_spelling(number: int, keys: Iterable[str]) -> None:
    """Raise InvalidLine for a misspelled key that must not be ignored, such as timeInForce or post-only."""
    for key in keys:
        known = _SPELLED.get(key.replace("_", "").replace("-", "").lower())
        if known is not None:
            raise InvalidLine(number, f'unknown key "{key}"; did you mean "{known}"?')


def _values(document: dict[str, Any]) -> Callable[[str], Any]:
    """Return a function that looks up a key: None if it is missing, INVALID if its value is unsupported."""

    def value(key: str) -> Any:
        found = document.get(key)
        if found is None or type(found) is bool:
            return found
        if type(found) is int:
            return found if -INTEGER_LIMIT <= found < INTEGER_LIMIT else INVALID
        return found if type(found) is str and _is_text(found) else INVALID

    return value


def _differ(one: Any, other: Any) -> bool:
    return one is not None and other is not None and one != other


def _is_text(value: str) -> bool:
    """Return False for text with half a surrogate pair. JSON allows it, but it can't be encoded."""
    return not any("\ud800" <= character <= "\udfff" for character in value)


def _code(enum: Any, name: Any) -> Any:
    if name is None:
        return None
    member = enum.__members__.get(name.upper()) if type(name) is str and name.islower() else None
    return INVALID if member is None else int(member)
