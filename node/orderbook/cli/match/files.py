"""Read the command files of ``match`` and ``replay``, and write their events.

A file contains one JSON object per line, or LOBSTER messages (``lobster.py``):

    {"op":"place","id":1,"pair":"ETH/USDC","side":"bid","price":300500,"quantity":15,"trader":"bob",
     "type":"limit","time_in_force":"gtc","post_only":false}
    {"op":"cancel","id":1,"quantity":5,"trader":"bob"}
    {"op":"amend","id":1,"price":300400,"quantity":12}

``type``, ``time_in_force`` (or ``tif``), ``post_only``, ``self_trade``, ``expires`` and ``trader`` are optional, as are
the ``quantity`` of a cancel and the ``price`` and ``quantity`` of an amend. Unknown keys are ignored. ``t`` is the time
of the line in seconds. ``expires`` is in milliseconds. ``match`` compares it with ``t``; a group counts it from 1970.
``_COMMANDS`` has the other commands and keys.

A line is invalid if it is not such an object, or if its meaning is unclear: a repeated key, a known key in another
spelling (``timeInForce``), or an invalid time. An invalid value, on the other hand, affects only its command: the value
is replaced by -1, which no field allows, and the book rejects the command with the matching reason.
"""

from __future__ import annotations

import dataclasses
import json
import math
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import ExitStack
from enum import StrEnum
from pathlib import Path
from typing import IO, Any

from orderbook.book import to_json
from orderbook.book.messages import constants as c
from orderbook.book.messages.commands import ChangePair, Order, PairSpec, PlaceOco
from orderbook.book.messages.enums import OrderType, SelfTrade, Side, TimeInForce
from orderbook.book.messages.raw_events import AMOUNT_FIELDS
from orderbook.cli.framework.output import STANDARD, open_text_output
from orderbook.cli.match.lobster import Deviation, milliseconds, pair_of, read_lobster
from orderbook.cli.match.matcher import InvalidLine, Line
from orderbook.protocol import strict
from raftgroup.state_machine import RawEvent

INVALID = -1
INTEGER_LIMIT = 1 << 63  # of the log's encoding
FORMAT_HELP = """One JSON object per line, with prices in ticks and quantities in lots. Keys in brackets are optional:

"op":"place", id, pair, side, price, quantity, [trader, type, time_in_force (or tif), expires, post_only, self_trade]

"op":"cancel", id, [quantity, trader]

"op":"amend", id, [price, quantity, trader, only_reduce]

Each command may have a time in seconds, "t". For other order types and accounts, see docs/reference/matching.md."""


def _keys(command: Any) -> tuple[str, ...]:
    return tuple(field.name for field in dataclasses.fields(command))


def _positions(keys: tuple[str, ...]) -> dict[str, int]:
    """Return the position of each key in a command. Of the two trigger prices in "oco", this is that of the stop."""
    positions = {key: position for position, key in enumerate(keys, start=1)}
    return positions | {"tif": positions["time_in_force"]} if "time_in_force" in positions else positions


_TRANSFER_KEYS = ("reference", "reason", "time_ms", "trader", "asset", "amount")
# For each "op": its code, and its keys in the order of the command's fields
_COMMANDS: dict[str, tuple[int, tuple[str, ...]]] = {
    "place": (c.PLACE, _keys(Order)),
    "cancel": (c.CANCEL, ("id", "quantity", "trader", "unless_filled")),
    "amend": (c.AMEND, ("id", "price", "quantity", "trader", "only_reduce")),
    "oco": (c.PLACE_OCO, _keys(Order) + _keys(PlaceOco)[1:]),
    "cancel_all": (c.CANCEL_ALL, ("trader", "pair")),
    "cancel_all_after": (c.CANCEL_ALL_AFTER, ("timeout_ms", "trader")),
    "enable_accounts": (c.ENABLE_ACCOUNTS, ()),
    "open_account": (c.OPEN_ACCOUNT, ("trader",)),
    "close_account": (c.CLOSE_ACCOUNT, ("trader",)),
    "define_asset": (c.DEFINE_ASSET, ("asset", "decimals", "small_supply")),
    "define_pair": (c.DEFINE_PAIR, _keys(PairSpec)),
    "change_pair": (c.CHANGE_PAIR, _keys(ChangePair)),
    "deposit": (c.DEPOSIT, _TRANSFER_KEYS),
    "request_withdrawal": (c.REQUEST_WITHDRAWAL, _TRANSFER_KEYS),
    "settle_withdrawal": (c.SETTLE_WITHDRAWAL, ("reference", "reason")),
    "void_withdrawal": (c.VOID_WITHDRAWAL, ("reference", "reason")),
    "suspend": (c.SUSPEND, ("trader", "cancel", "reason", "freeze_withdrawals")),
    "reinstate": (c.REINSTATE, ("trader",)),
}
_POSITIONS = {op: _positions(keys) for op, (_, keys) in _COMMANDS.items()}
# These commands are longer only if further fields are used.
_USUAL_LENGTHS = {
    c.PLACE: 12,
    c.DEFINE_PAIR: 8,
    c.CHANGE_PAIR: 5,
    c.SUSPEND: 3,
    c.DEFINE_ASSET: 3,
    c.SETTLE_WITHDRAWAL: 2,
    c.VOID_WITHDRAWAL: 2,
}
_ENUMS = {"side": Side, "type": OrderType, "time_in_force": TimeInForce, "tif": TimeInForce, "self_trade": SelfTrade}
_KEYS = frozenset(("op", "t", "tif", *(key for _, keys in _COMMANDS.values() for key in keys)))
_SPELLED = {key.replace("_", ""): key for key in _KEYS}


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


def read_commands(
    lines: Iterable[bytes], file: Path, format: FileFormat, deviations: Counter[Deviation]
) -> Iterator[Line]:
    """Yield the commands in the ``lines`` of ``file``, and count its ``deviations``. Raises InvalidLine."""
    if format is FileFormat.LOBSTER:
        return read_lobster(lines, pair_of(file.name).pair, deviations)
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


def event_line(event: RawEvent, line: int, sequence: tuple[int, int]) -> str:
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
        if type(document.get("op")) is not str or document["op"] not in _COMMANDS:
            raise InvalidLine(number, f'"op" must be one of {", ".join(_COMMANDS)}, not {document.get("op")!r}')
        if unread := document.keys() - _KEYS:
            _check_spelling(number, unread)
        if document["op"] in ("place", "oco") and _differ(document.get("tif"), document.get("time_in_force")):
            raise InvalidLine(number, '"tif" and "time_in_force" mean the same and have different values')
        try:
            time_ms = _milliseconds(document.get("t"))
        except ValueError as error:
            raise InvalidLine(number, str(error)) from error
        pair = None if document["op"] == "define_pair" else document.get("pair")
        yield Line(number, time_ms, _row(document), pair if type(pair) is str else None)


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


def _row(document: dict[str, Any]) -> tuple[Any, ...]:
    """Return a command in its positional form."""
    (code, keys), positions = _COMMANDS[document["op"]], _POSITIONS[document["op"]]
    row: list[Any] = [code] + [None] * len(keys)
    last = _USUAL_LENGTHS.get(code, len(row)) - 1
    for key, found in document.items():
        if found is not None and (position := positions.get(key)):
            row[position] = _field(key, found)
            if position > last:
                last = position
    if code in (c.CANCEL, c.AMEND):
        row[1] = _order_id(row[1], _value(document.get("client_order_id")))
    elif code == c.PLACE and document.get("funds") is not None and document.get("quantity") is None:
        row[positions["quantity"]] = 0
    return tuple(row[: last + 1])


def _field(key: str, found: Any) -> Any:
    if key in _ENUMS:
        return _code(_ENUMS[key], found)
    return _amount(_value(found)) if key in AMOUNT_FIELDS else _value(found)


def _order_id(id: Any, client_order_id: Any) -> Any:
    """Return the field that names an order. The book distinguishes both kinds of id by their type."""
    if id is None and client_order_id is not None:
        return client_order_id if type(client_order_id) is str else INVALID
    return INVALID if type(id) is str else id


def _amount(value: Any) -> Any:
    """Accept an amount as a number or as digits. A command has digits only for a large one."""
    if type(value) is str:
        try:
            value = strict.whole_number(value)
        except ValueError:
            return INVALID
    return str(value) if type(value) is int and value > c.MAX_INTEGER else value


def _check_spelling(number: int, keys: Iterable[str]) -> None:
    """Raise InvalidLine for a misspelled key that must not be ignored, such as timeInForce or post-only."""
    for key in keys:
        known = _SPELLED.get(key.replace("_", "").replace("-", "").lower())
        if known is not None:
            raise InvalidLine(number, f'unknown key "{key}"; did you mean "{known}"?')


def _value(found: Any) -> Any:
    """Return a value of JSON, or INVALID if a command can't contain it."""
    if found is None or type(found) is bool:
        return found
    if type(found) is int:
        return found if -INTEGER_LIMIT <= found < INTEGER_LIMIT else INVALID
    return found if type(found) is str and _is_text(found) else INVALID


def _differ(one: Any, other: Any) -> bool:
    return one is not None and other is not None and one != other


def _is_text(value: str) -> bool:
    """Return False for text with half a surrogate pair. JSON allows it, but it can't be encoded."""
    return value.isascii() or not any("\ud800" <= character <= "\udfff" for character in value)


def _code(enum: Any, name: Any) -> Any:
    member = enum.__members__.get(name.upper()) if type(name) is str and name.islower() else None
    return INVALID if member is None else member.code
