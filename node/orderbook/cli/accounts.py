"""``orderbook balances``, ``deposit``, ``withdraw`` and ``assets``. Amounts are decimals."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from decimal import Decimal
from functools import partial
from typing import Annotated, Any

import typer

from orderbook.book import Assets, Balances, Transferred
from orderbook.cli.connection import DEFAULT_NODES, AsJson, Nodes, Patience, run
from orderbook.cli.options import TraderName
from orderbook.cli.tables import PlainTable, print_json, print_result, show
from orderbook.client.async_client import AsyncClient
from orderbook.client.errors import ApiRejected, OutcomeUnknown
from orderbook.client.pairs import Listing, plain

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

    async def job(client: AsyncClient) -> list[Any]:
        await _query_accounts(client, Balances(trader or ""))
        if transfers:
            return await client.transfers(trader=trader or "")
        return list((await client.balances(trader=trader or "")).values())

    rows = run(node, job, patience=patience, as_json=as_json)
    if as_json:
        print_json({"transfers" if transfers else "balances": rows})
        return
    if transfers:
        table = PlainTable("number", "time", "amount")
        for one in rows:
            time = datetime.fromtimestamp(one.time_ms // 1000, UTC).isoformat()
            table.add_row(str(one.number), time, f"{'+' if one.is_deposit else '-'}{plain(one.amount)} {one.asset}")
    else:
        table = PlainTable("asset", "free", "held")
        for one in rows:
            table.add_row(one.asset, plain(one.free), plain(one.held))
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
    job = partial(_transfer, AsyncClient.deposit, trader, amount, asset, number)
    _print_transfer(run(node, job, patience=patience, as_json=as_json), as_json)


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
    job = partial(_transfer, AsyncClient.withdraw, trader, amount, asset, number)
    _print_transfer(run(node, job, patience=patience, as_json=as_json), as_json)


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
    from orderbook.server.initial_market import parse_asset  # the other commands start faster without the server

    try:
        wanted = None if define is None else parse_asset(define)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error

    async def job(client: AsyncClient) -> list[Any]:
        if wanted is not None:
            await client.define_asset(*wanted)
        return list(await _query_accounts(client, Assets()))

    found = run(node, job, patience=patience, as_json=as_json)
    units = Listing(decimals={one.asset: one.decimals for one in found}).assets
    rows = [one._asdict() | {"supply": units[one.asset].times(one.supply)} for one in found]
    if as_json:
        print_json({"assets": rows})
        return
    table = PlainTable("asset", "decimals", "supply")
    for row in rows:
        table.add_row(row["asset"], str(row["decimals"]), plain(row["supply"]))
    show(table)


async def _query_accounts(client: AsyncClient, query: Assets | Balances) -> Any:
    """Return the answer to a query. Raises ApiRejected if the group has no accounts."""
    if (found := await client.query(query)) is None:
        raise ApiRejected(404, {"code": "no_accounts", "message": "this group was created with accounts = none"})
    return found


async def _transfer(
    send: Callable[..., Awaitable[Transferred[Decimal]]],
    trader: str,
    amount: str,
    asset: str,
    number: int | None,
    client: AsyncClient,
) -> Transferred[Decimal]:
    """The number is chosen here, so that an error can tell the user how to repeat the transfer."""
    account = await _query_accounts(client, Balances(trader))
    chosen = number or account.next_transfer
    try:
        event = await send(client, trader, amount, asset, number=chosen)
    except OutcomeUnknown as error:
        raise OutcomeUnknown(f"the transfer may have been executed; repeat it only with --number {chosen}") from error
    if number is None and not event.is_new:
        raise OutcomeUnknown(f"an equal transfer got the number {chosen} meanwhile; check balances --transfers")
    return event


def _print_transfer(event: Transferred[Decimal], as_json: bool) -> None:
    verb = ("" if event.is_new else "already ") + ("deposited" if event.is_deposit else "withdrew")
    text = f"transfer {event.number} of {event.trader}: {verb} {plain(event.amount)} {event.asset}"
    print_result(event, text, as_json)
