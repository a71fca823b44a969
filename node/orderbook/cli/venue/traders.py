"""``orderbook traders``, ``orderbook admin discount``, and the check for mistyped names that other commands use."""

from __future__ import annotations

import sys
from dataclasses import asdict
from datetime import UTC, datetime
from typing import Annotated, Any

import typer

from orderbook.book import Discount, Suspension
from orderbook.book.messages.queries import MAX_PAGE
from orderbook.cli.framework.connection import DEFAULT_NODES, AsJson, Nodes, Timeout, fail, run
from orderbook.cli.framework.options import After
from orderbook.cli.framework.tables import PlainTable, print_json, print_next, print_result, printable, show
from orderbook.client.async_client import AsyncClient
from orderbook.client.errors import ApiRejected
from orderbook.client.mistyped_names import describe_missing_account
from orderbook.client.pair_settings import read_discount, require_percentage, written_discount
from orderbook.client.pairs import plain
from orderbook.client.records import Page, Trader


def traders(
    prefix: Annotated[str, typer.Argument(help="Only names that begin with this.", show_default=False)] = "",
    suspended: Annotated[bool, typer.Option("--suspended", help="Only suspended traders.")] = False,
    asset: Annotated[str | None, typer.Option(help="Only traders with a balance of this asset.")] = None,
    limit: Annotated[int, typer.Option(help="Show at most this many traders.", min=1)] = MAX_PAGE,
    after: After = "",
    close: Annotated[str | None, typer.Option(metavar="NAME", help="Close this account, which must be empty.")] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the traders with their balances and suspensions, or close an account.

    Closing is final: it ends all access of the trader, and the name can never have another account.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook traders al --asset USDC
    """

    async def job(client: AsyncClient) -> Page[Trader]:
        return await client.traders(prefix, suspended=suspended, asset=asset, limit=limit, after=after)

    if close is None:
        _print_traders(run(node, job, timeout=timeout, as_json=as_json), as_json)
    elif prefix or suspended or asset or after:
        raise typer.BadParameter("--close takes one name, and no prefix, --suspended, --asset or --after")
    elif run(node, lambda client: client.close_account(close), timeout=timeout, as_json=as_json):
        print_result({"closed": close}, f"closed the account of {close}", as_json)
    else:
        fail(_unknown_account(f"{close} has no account"), as_json=as_json)


def discount(
    trader: Annotated[str, typer.Argument(help="Name of the trader.")],
    maker: Annotated[str | None, typer.Option(metavar="PERCENT", help="Discount on maker fees, up to 100%.")] = None,
    taker: Annotated[str | None, typer.Option(metavar="PERCENT", help="Discount on taker fees, up to 100%.")] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Show or set the discount of a trader on the fees of all pairs.

    With 100%, the trader pays no fee, and 0% ends a discount. An omitted discount stays as it is. Open orders keep
    their fees.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin discount bob --maker 100% --taker 25%
    """
    try:
        for name, text in ("--maker", maker), ("--taker", taker):
            require_percentage("0" if text is None else text, name)
            read_discount(text, name)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error

    async def job(client: AsyncClient) -> Discount:
        await warn_if_unknown(client, trader)
        if maker is None and taker is None:
            return await client.discount(trader=trader)
        return await client.set_discount(trader, maker=maker, taker=taker)

    found = run(node, job, timeout=timeout, as_json=as_json)
    print_result({"trader": trader, **found._asdict()}, f"{trader} gets {written_discount(found)}", as_json)


def confirm_new_account(trader: str, node: str, timeout: float, as_json: bool) -> None:
    """Return if the trader has an account, or if the user confirms the name on a terminal. Otherwise exit with 1."""
    doubt = run(node, lambda client: _doubt_about(client, trader), timeout=timeout, as_json=as_json)
    if doubt is None:
        return
    if as_json or not _is_interactive():
        fail(_unknown_account(f"{doubt} To credit it all the same, add --new-account."), as_json=as_json)
    typer.confirm(f"{doubt} Credit {printable(trader)} all the same?", abort=True, err=True)


async def warn_if_unknown(client: AsyncClient, trader: str, note: str = "") -> None:
    if (doubt := await _doubt_about(client, trader)) is not None:
        typer.echo(f"Warning: {doubt} {note}".rstrip(), err=True)


async def _doubt_about(client: AsyncClient, trader: str) -> str | None:
    missing = await describe_missing_account(client.query, trader)
    return missing and printable(missing)


def _is_interactive() -> bool:
    return all(stream is not None and stream.isatty() for stream in (sys.stdin, sys.stderr))


def _unknown_account(message: str) -> ApiRejected:
    return ApiRejected(404, {"code": "unknown_account", "message": message})


def _print_traders(page: Page[Trader], as_json: bool) -> None:
    if as_json:
        print_json({"traders": [*map(_document, page)], "next": page.next})
        return
    has_discounts = any(any(one.discount) for one in page)
    table = PlainTable("trader", "orders", "asset", "free", "held", "restrictions", *["discount"] * has_discounts)
    for one in page:
        balances = [(each.asset, plain(each.free), plain(each.held)) for each in one.balances.values()]
        first, *others = balances or [("", "", "")]
        terms = [written_discount(one.discount)] if any(one.discount) else []
        table.add_row(one.trader, str(one.open_orders), *first, _restrictions(one), *terms)
        for balance in others:
            table.add_row(one.trader, "", *balance)
    show(table)
    print_next(page.next)


def _document(trader: Trader) -> dict[str, Any]:
    suspension = trader.suspension and trader.suspension._asdict()
    return asdict(trader) | {"suspension": suspension, "discount": trader.discount._asdict()}


def _restrictions(trader: Trader) -> str:
    parts = ["closed"] if trader.is_closed else []
    return "; ".join([*parts, _suspension(trader.suspension)] if trader.suspension else parts)


def _suspension(suspension: Suspension) -> str:
    text = f"suspended since {datetime.fromtimestamp(suspension.since_ms // 1000, UTC).isoformat()}"
    text += ", withdrawals frozen" if suspension.freeze_withdrawals else ""
    return f"{text}: {suspension.reason}" if suspension.reason else text
