"""``orderbook balances``, ``deposit``, ``withdraw`` and ``assets``. Amounts are decimals, in JSON units."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from functools import partial
from typing import Annotated

import typer

from orderbook.cli.connection import DEFAULT_NODES, AsJson, Connection, Nodes, Patience, run
from orderbook.cli.increments import Unit
from orderbook.cli.orders import TraderName
from orderbook.cli.tables import PlainTable, printable, show
from orderbook.client.api import ApiClient, Document
from orderbook.server.initial_market import parse_asset
from raftgroup.sessions.errors import OutcomeUnknown

Owner = Annotated[str, typer.Argument(help="Owner of the account.")]
Amount = Annotated[str, typer.Argument(help="Amount, such as 12.5.")]
Asset = Annotated[str, typer.Argument(help="Asset, such as USDC.")]
Number = Annotated[
    int | None,
    typer.Option(help="Transfer number; by default the account's next one. A repeat with it changes nothing.", min=1),
]


def balances(
    trader: TraderName = None,
    transfers: Annotated[bool, typer.Option("--transfers", help="List the last deposits and withdrawals.")] = False,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Show the balances of a trader. The fees of the venue belong to the trader @fees.

    Exit codes: 0 done, 1 the group has no accounts, 2 invalid arguments, 3 unavailable.

    Example: orderbook balances --trader bob
    """

    async def job(connection: Connection) -> tuple[Document, dict[str, Unit]]:
        read = connection.api.transfers if transfers else connection.api.balances
        return await read(trader), await _units(connection)

    document, units = run(node, job, patience=patience, as_json=as_json)
    if as_json:
        typer.echo(json.dumps(document))
        return
    if transfers:
        table = PlainTable("number", "time", "amount")
        for one in document["transfers"]:
            time = datetime.fromtimestamp(one["time_ms"] // 1000, UTC).isoformat()
            sign = "+" if one["is_deposit"] else "-"
            table.add_row(str(one["number"]), time, sign + units[one["asset"]].named(one["amount"]))
    else:
        table = PlainTable("asset", "free", "held")
        for one in document["balances"]:
            unit = units[one["asset"]]
            table.add_row(unit.asset, unit.amount(one["free"]), unit.amount(one["held"]))
    show(table)


def deposit(
    trader: Owner,
    amount: Amount,
    asset: Asset,
    number: Number = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Add an amount to the balance of a trader.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook deposit bob 2500.50 USDC
    """
    job = partial(_transfer, ApiClient.deposit, trader, amount, asset, number)
    _print_transfer(*run(node, job, patience=patience, as_json=as_json), as_json)


def withdraw(
    trader: Owner,
    amount: Amount,
    asset: Asset,
    number: Number = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Take an amount from the free balance of a trader.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook withdraw bob 2500.50 USDC
    """
    job = partial(_transfer, ApiClient.withdraw, trader, amount, asset, number)
    _print_transfer(*run(node, job, patience=patience, as_json=as_json), as_json)


def assets(
    define: Annotated[str | None, typer.Option(metavar="NAME:DECIMALS", help="Define an asset first.")] = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the assets and their supply, or define one.

    Decimals can't be changed later, and a new pair gives its unknown assets 8. So define an asset before its pairs.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook assets --define USDC:6
    """
    try:
        wanted = None if define is None else parse_asset(define)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error

    async def job(connection: Connection) -> Document:
        if wanted is not None:
            await connection.api.define_asset(*wanted)
        return await connection.api.assets()

    document = run(node, job, patience=patience, as_json=as_json)
    if as_json:
        typer.echo(json.dumps(document))
        return
    table = PlainTable("asset", "decimals", "supply")
    for one in document["assets"]:
        table.add_row(one["asset"], str(one["decimals"]), Unit.of(one["asset"], one["decimals"]).amount(one["supply"]))
    show(table)


async def _units(connection: Connection) -> dict[str, Unit]:
    return {asset: Unit.of(asset, decimals) for asset, decimals in (await connection.api.pairs())["decimals"].items()}


async def _transfer(
    send: Callable[[ApiClient, str, str, int, int], Awaitable[Document]],
    trader: str,
    amount: str,
    asset: str,
    number: int | None,
    connection: Connection,
) -> tuple[Document, Unit]:
    account, units = await connection.api.balances(trader), await _units(connection)
    if asset not in units:
        raise typer.BadParameter(f"unknown asset {asset}; the group has: {', '.join(units) or 'none'}")
    chosen = number or account["next_transfer"]
    try:
        document = await send(connection.api, trader, asset, units[asset].count(amount), chosen)
    except OutcomeUnknown as error:
        raise OutcomeUnknown(f"the transfer may have been executed; repeat it only with --number {chosen}") from error
    if number is None and not document["events"][0]["is_new"]:
        raise OutcomeUnknown(f"an equal transfer got the number {chosen} meanwhile; check balances --transfers")
    return document, units[asset]


def _print_transfer(document: Document, unit: Unit, as_json: bool) -> None:
    [event] = document["events"]
    verb = ("" if event["is_new"] else "already ") + ("deposited" if event["is_deposit"] else "withdrew")
    text = f"transfer {event['number']} of {event['trader']}: {verb} {unit.named(event['amount'])}"
    typer.echo(json.dumps(document) if as_json else printable(text))
