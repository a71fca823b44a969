"""Print results as JSON or as tables, which fit a terminal and have full lines if another program reads them.

Traders and nodes choose their own names, which may contain escape sequences or rich's markup. Print them through
``printable`` or a ``PlainTable``, which escape them.

rich is imported on first use, because commands that print no table start faster without it.
"""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from dataclasses import fields, is_dataclass
from datetime import UTC, datetime
from decimal import Decimal
from typing import TYPE_CHECKING, Any

import typer

from orderbook.book.messages.events import BaseEvent
from orderbook.client.pairs import Step

if TYPE_CHECKING:
    from rich.console import RenderableType
    from rich.table import Table
    from rich.text import Text

_PIPE_WIDTH = 500


class PlainTable:
    def __init__(self, *columns: str) -> None:
        from rich.table import Table

        self._table = Table(box=None, pad_edge=False)
        for column in columns:
            self._table.add_column(column, overflow="fold")

    def add_row(self, *cells: str | Text) -> None:
        """Add a row. Only a cell given as ``Text`` has a style."""
        from rich.text import Text

        self._table.add_row(*(cell if isinstance(cell, Text) else Text(printable(cell)) for cell in cells))

    def __rich__(self) -> Table:
        return self._table


def printable(text: str) -> str:
    """Return ``text`` with control and other unprintable characters escaped."""
    if text.isprintable():
        return text
    return "".join(one if one.isprintable() else one.encode("unicode_escape").decode("ascii") for one in text)


def show(what: RenderableType) -> None:
    from rich.console import Console

    console = Console()
    if not console.is_terminal:
        console.width = _PIPE_WIDTH
    console.print(what)


def print_json(result: Any) -> None:
    """Print results of the client as one line of JSON. Decimals are strings, and an event has its kind in "event"."""
    typer.echo(json.dumps(result, default=_json_of))


def print_result(result: Any, text: str, as_json: bool) -> None:
    """Print a result as JSON, or the line of text that describes it."""
    if as_json:
        print_json(result)
    else:
        typer.echo(printable(text))


def print_next(cursor: str | None) -> None:
    """Tell how to continue a list, unless it has ended."""
    if cursor is not None:
        typer.echo(printable(f"there may be more; continue with --after {shlex.quote(cursor)}"), err=True)


def _json_of(value: Any) -> Any:
    if isinstance(value, Step):
        value = value.size
    if isinstance(value, Decimal):
        return f"{value:f}"
    if is_dataclass(value):
        kind = {"event": value.kind.name.lower()} if isinstance(value, BaseEvent) else {}
        return kind | {field.name: getattr(value, field.name) for field in fields(value)}
    return value.model_dump(mode="json")


def time_of(milliseconds: int) -> str:
    """Format a time in UTC, with milliseconds."""
    return datetime.fromtimestamp(milliseconds / 1000, UTC).strftime("%H:%M:%S.%f")[:-3]


def show_values(document: Mapping[str, Any]) -> None:
    """Print each value of a document on a separate line."""
    for name, value in document.items():
        print(f"{name}: {_text(value)}")


def _text(value: Any) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, Mapping):
        return ", ".join(f"{name} {_text(one)}" for name, one in value.items()) or "none"
    if isinstance(value, list):
        return ", ".join(map(_text, value)) or "none"
    if value is None:
        return "none"
    return f"{value:,}" if isinstance(value, int) else str(value)
