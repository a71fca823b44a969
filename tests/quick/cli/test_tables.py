"""Names with markup or escape sequences in tables."""

from __future__ import annotations

import pytest
from rich.text import Text

from orderbook.cli.framework.tables import PlainTable, printable, show, show_values


@pytest.mark.parametrize(
    ("name", "shown"),
    [
        ("bob", "bob"),
        ("Zoë 株", "Zoë 株"),
        ("[/red]", "[/red]"),
        ("[bold]x", "[bold]x"),
        ("\x1b[2J", "\\x1b[2J"),
        ("a\nb\x00", "a\\nb\\x00"),
        ("\u202eevil", "\\u202eevil"),
    ],
)
def test_names_are_escaped(name: str, shown: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert printable(name) == shown
    table = PlainTable("trader", "state")
    table.add_row(name, Text("open", style="red"))
    show(table)
    assert [line.split("  ")[0].strip() for line in capsys.readouterr().out.splitlines()] == ["trader", shown]


def test_nested_values_are_printed_for_people(capsys: pytest.CaptureFixture[str]) -> None:
    show_values({"orders": 2000, "latency_ms": {"p50": 0.9, "p99": 4}, "failures": [], "equal": True})
    assert capsys.readouterr().out == "orders: 2,000\nlatency_ms: p50 0.9, p99 4\nfailures: none\nequal: yes\n"
