"""Read the command files of ``match`` and ``replay``, and write their events.

A file contains one JSON object per line, or LOBSTER messages (``lobster.py``):

    {"op":"place","id":1,"pair":"ETH/USDC","side":"bid","price":300500,"quantity":15,"trader":"bob",
     "type":"limit","time_in_force":"gtc","post_only":false}
    {"op":"cancel","id":1,"quantity":5,"trader":"bob"}
    {"op":"amend","id":1,"price":300400,"quantity":12}

``op`` names a command of ``book.messages.commands``, and the other keys are its fields, as in HTTP. ``t`` is the time
of the line in seconds. ``expires`` is in milliseconds. ``match`` compares it with ``t``; a group counts it from 1970.

Recorded files use three short forms: ``tif`` for ``time_in_force``, ``client_order_id`` in place of the ``id`` of a
cancel or an amend, and an "oco" that has the keys of its ``order`` beside its own.

A line is invalid if it is not such an object, or if its meaning is unclear: a repeated key, an unknown key, or an
invalid time. An invalid value, on the other hand, affects only its command: the value is replaced by -1, which no field
allows, and the book rejects the command with the matching reason.
"""

from __future__ import annotations

import json
import math
import sys
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import MISSING, is_dataclass
from difflib import get_close_matches
from enum import StrEnum
from functools import cache, partial
from pathlib import Path
from typing import IO, Any, get_args, get_origin

from orderbook.book import to_json
from orderbook.book.messages import constants as c
from orderbook.book.messages.commands import COMMANDS, Command, Order, PairSpec, PlaceOco, PlaceOrder, record_of
from orderbook.book.messages.enums import CodedEnum
from orderbook.book.messages.field_types import DeclaredField, choices, fields_of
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

Each command may have a time in seconds, "t". For other order types and commands, see docs/trading/backtest.md."""

_OPS: dict[str, Any] = {kind.declaration.op: kind for kind in COMMANDS.values() if not kind.declaration.needs_session}


class FileFormat(StrEnum):
    JSONL = "jsonl"
    LOBSTER = "lobster"


def read_pairs(file: Path, instruments: Path | None, format: FileFormat) -> list[PairSpec] | None:
    """Return the pairs to define before the first command, or None to define each one when an order names it.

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


def check_commands(file: Path, format: FileFormat, prepare: Callable[[Iterator[Line]], Iterator[Any]] = iter) -> None:
    """Raise InvalidLine for the first invalid line of a file of JSON, so that the caller executes no part of it.

    ``prepare`` is a further step of the caller that can raise InvalidLine. A pipe can be read only once. It is not
    checked here, and its invalid line ends the run when it is reached.
    """
    if format is FileFormat.JSONL and file != STANDARD and file.is_file():
        with file.open("rb") as lines:
            deque(prepare(read_json_lines(lines)), maxlen=0)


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
        try:
            time_ms, command = _milliseconds(document.pop("t", None)), _command(document)
        except ValueError as error:
            raise InvalidLine(number, str(error)) from error
        # Only an order defines its pair. Otherwise a halt of a mistyped pair would create that pair, and succeed.
        pair = command.order.pair if isinstance(command, PlaceOrder | PlaceOco) else None
        yield Line(number, time_ms, command.encoded(), pair if pair and type(pair) is str else None)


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
    if type(seconds) not in (int, float) or not 0 <= seconds < math.inf:
        raise ValueError(f'"t" must be a number of seconds from 0 on, not {seconds!r:.40}')
    return min(milliseconds(seconds), c.MAX_INTEGER)


def _command(document: dict[str, Any]) -> Command:
    """Return the command of a line. Raises ValueError."""
    op = document.pop("op", None)
    if type(op) is not str or op not in _OPS:
        raise ValueError(f'"op" must be one of {", ".join(_OPS)}, not {op!r}')
    if op in ("cancel", "amend") and document.get("id") is None:
        name = document.pop("client_order_id", None)
        document["id"] = name if name is None or type(name) is str else INVALID
    elif op == "cancel" and "client_order_id" in document:
        raise ValueError('a cancel has either "id" or "client_order_id", not both')
    elif op == "oco" and "order" not in document:
        own = {key: document.pop(key) for key in _readers(_OPS[op]) if key in document}
        document = own | {"order": document}
    kind = _OPS[op]
    record = _record(record_of(kind), document)
    return record if type(record) is kind else kind(record)  # type: ignore[no-any-return]


def _record(kind: Any, document: Any) -> Any:
    """Return a command, or a record in a command, from a JSON object. Raises ValueError."""
    if type(document) is not dict:
        raise ValueError(f"expected a JSON object with the keys of {kind.__name__}, not {document!r:.40}")
    readers, values = _readers(kind), _missing(kind).copy()
    if kind is Order:
        if (short := document.pop("tif", None)) is not None:
            if document.get("time_in_force") not in (None, short):
                raise ValueError('"tif" and "time_in_force" mean the same and have different values')
            document["time_in_force"] = short
        if document.get("funds") is not None:
            values["quantity"] = 0
    for key, found in document.items():
        if key not in readers:
            similar = get_close_matches(key[:80].lower(), readers, n=1)
            raise ValueError(f'unknown key "{key[:80]}"' + (f'; did you mean "{similar[0]}"?' if similar else ""))
        if found is not None:
            values[key] = readers[key](found)
    return kind(**values)


@cache
def _readers(kind: Any) -> dict[str, Callable[[Any], Any]]:
    """Return the function that converts the value of each key."""
    return {field.name: _reader(field) for field in fields_of(kind)}


@cache
def _missing(kind: Any) -> dict[str, Any]:
    """Return the values of the required fields for a line that omits them. The book rejects the command then."""
    required = (field for field in fields_of(kind) if field.default is MISSING)
    return {field.name: _reader(field)(None) for field in required}


def _reader(field: DeclaredField) -> Callable[[Any], Any]:
    types = [kind for kind, _ in choices(field.hint)]
    if is_dataclass(types[0]):
        return lambda found: _record(types[0], {} if found is None else found)
    if get_origin(types[0]) is Sequence:
        return partial(_records, *get_args(types[0]))
    if issubclass(types[0], CodedEnum):
        members, invalid = {member.value: member for member in types[0]}, types[0].received("invalid", INVALID)
        return lambda found: members.get(found, invalid) if type(found) is str else invalid
    about = field.about
    needs_text = bool(about.pattern or (about.range and about.range[0]))  # a command would treat "" as an omitted key
    return _amount if about.is_amount else partial(_scalar, frozenset(types), needs_text)


def _records(kind: Any, found: Any) -> list[Any]:
    if found is not None and type(found) is not list:
        raise ValueError(f"expected a JSON array of objects with the keys of {kind.__name__}, not {found!r:.40}")
    return [_record(kind, item) for item in found or ()]


def _amount(found: Any) -> Any:
    """Accept an amount as a number or as digits."""
    try:
        return strict.whole_number(found) if type(found) is str else _scalar(frozenset({int}), False, found)
    except ValueError:
        return INVALID


def _scalar(types: frozenset[type], needs_text: bool, found: Any) -> Any:
    """Return a value of JSON, or INVALID if it has none of the ``types``, or if a command can't contain it."""
    if found is None:
        return None
    if type(found) not in types or (needs_text and found == ""):
        return INVALID
    if type(found) is str:
        return found if found.isascii() or _is_text(found) else INVALID
    return found if -INTEGER_LIMIT <= found < INTEGER_LIMIT else INVALID


def _is_text(value: str) -> bool:
    """Return False for text with half a surrogate pair. JSON allows it, but it can't be encoded."""
    return not any("\ud800" <= character <= "\udfff" for character in value)
