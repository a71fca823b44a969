"""The commands of ``orderbook`` for the end of a day: the statement of a trader, and the report of the venue."""

from __future__ import annotations

from collections.abc import Sequence
from decimal import Decimal
from typing import TYPE_CHECKING, Annotated, Any

import typer

from orderbook.cli.framework.connection import DEFAULT_NODES, EXIT_REJECTED, AsJson, Nodes, Timeout, run
from orderbook.cli.framework.options import Day, LastDay, TraderName, Weak, Zone
from orderbook.cli.framework.tables import PlainTable, print_json, printable, show
from orderbook.client.async_client import AsyncClient

if TYPE_CHECKING:
    from orderbook.protocol.reports import Report, Statement

AsCsv = Annotated[bool, typer.Option("--csv", help="Print CSV.")]
_COMPARED = ("withdrawing", "in_group", "difference")
_BALANCES = ("asset", "opening", "deposits", "withdrawals", "moves", "trades", "fees", "closing", *_COMPARED)
_SUPPLY = ("asset", "opening", "deposits", "withdrawals", "closing", *_COMPARED)
_PAIRS = ("pair", "trades", "quantity", "value", "base_fees", "quote_fees")
_LINES = ("time", "type", "amount", "asset", "fee", "withdrawing", "pair", "price", "reference", "detail")


def statement(
    day: Day = None,
    last_day: LastDay = None,
    zone: Zone = "UTC",
    trader: TraderName = None,
    lines: Annotated[bool, typer.Option(help="List each trade and transfer.")] = True,
    weak: Weak = False,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_csv: AsCsv = False,
    as_json: AsJson = False,
) -> None:
    """Show the opening balances of a trader, its transfers, trades and fees, and its closing balances.

    Exit codes: 0 done, 1 rejected, incomplete or different from the group, 2 invalid arguments, 3 unavailable.

    Example: orderbook statement --trader bob --day 2026-03-01 --last-day 2026-03-31 --zone Europe/Berlin
    """

    async def job(client: AsyncClient) -> Statement:
        return await client.statement(
            day, last_day, zone=zone, trader=trader or "", lines=lines, consistency="weak" if weak else "strong"
        )

    _check_format(as_csv, as_json)
    found = run(node, job, timeout=timeout, as_json=as_json)
    tables = [(f"Balances of {found.trader}", _BALANCES, found.balances), ("Trades and transfers", _LINES, found.lines)]
    _print(found, tables if lines else tables[:1], as_csv, as_json)


def report(
    day: Day = None,
    last_day: LastDay = None,
    zone: Zone = "UTC",
    weak: Weak = False,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_csv: AsCsv = False,
    as_json: AsJson = False,
) -> None:
    """Show the volume and the fees of each pair, the supply of each asset, and the fee account.

    Exit codes: 0 done, 1 rejected, incomplete or different from the group, 2 invalid arguments, 3 unavailable.

    Example: orderbook report --day 2026-03-29 --zone Europe/Berlin --csv
    """

    async def job(client: AsyncClient) -> Report:
        return await client.report(day, last_day, zone=zone, consistency="weak" if weak else "strong")

    _check_format(as_csv, as_json)
    found = run(node, job, timeout=timeout, as_json=as_json)
    money = ("Supply", _SUPPLY, found.supply), ("Fee account", _BALANCES, found.fee_account)
    _print(found, [("Pairs", _PAIRS, found.pairs), *money], as_csv, as_json)


def _check_format(as_csv: bool, as_json: bool) -> None:
    if as_csv and as_json:
        raise typer.BadParameter("use only one of --csv and --json")


def _print(
    document: Statement | Report, tables: Sequence[tuple[str, Sequence[str], Any]], as_csv: bool, as_json: bool
) -> None:
    if as_json:
        print_json(document)
    elif as_csv:
        typer.echo(document.csv(), nl=False, color=True)  # without this, click removes parts of names
        for note in document.notes:
            typer.echo(f"note: {note.message}", err=True)
    else:
        for name, text in document.heading():
            typer.echo(f"{name}: {text}")
        for title, columns, rows in tables:
            typer.echo(f"\n{printable(title)}{'' if rows else ': none'}")
            if rows:
                show(_table(columns, rows))
    if any(note.code in ("mismatch", "incomplete") for note in document.notes):
        raise typer.Exit(EXIT_REJECTED)


def _table(columns: Sequence[str], rows: Sequence[Any]) -> PlainTable:
    """Leave out the columns that are empty or 0 in all rows, so that the others fit a terminal."""
    used = [name for name in columns if name in ("opening", "closing") or any(getattr(row, name) for row in rows)]
    table = PlainTable(*(name.replace("_", " ") for name in used))
    for row in rows:
        cells = (getattr(row, name) for name in used)
        table.add_row(*(f"{one:f}" if isinstance(one, Decimal) else "" if one is None else str(one) for one in cells))
    return table
