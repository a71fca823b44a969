"""Print tables: fitted to a terminal, and with full lines if another program reads them.

Traders and nodes choose their own names, which may contain escape sequences or rich's markup. Print them through
``printable`` or a ``PlainTable``, which escape them.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from rich.console import Console, RenderableType
from rich.table import Table
from rich.text import Text

_PIPE_WIDTH = 500


class PlainTable:
    def __init__(self, *columns: str) -> None:
        self._table = Table(box=None, pad_edge=False)
        for column in columns:
            self._table.add_column(column, overflow="fold")

    def add_row(self, *cells: str | Text) -> None:
        """Add a row. Only a cell given as ``Text`` has a style."""
        self._table.add_row(*(cell if isinstance(cell, Text) else Text(printable(cell)) for cell in cells))

    def __rich__(self) -> Table:
        return self._table


def printable(text: str) -> str:
    """Return ``text`` with control and other unprintable characters escaped."""
    if text.isprintable():
        return text
    return "".join(one if one.isprintable() else one.encode("unicode_escape").decode("ascii") for one in text)


def show(what: RenderableType) -> None:
    console = Console()
    if not console.is_terminal:
        console.width = _PIPE_WIDTH
    console.print(what)


def show_values(document: Mapping[str, Any]) -> None:
    """Print each value of a document on a separate line."""
    for name, value in document.items():
        print(f"{name}: {_text(value)}")


def _text(value: Any) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, Mapping):
        return ", ".join(f"{name} {_text(one)}" for name, one in value.items())
    if isinstance(value, list):
        return ", ".join(map(_text, value)) or "none"
    if value is None:
        return "none"
    return f"{value:,}" if isinstance(value, int) else str(value)
