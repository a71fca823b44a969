"""``orderbook book``, ``fills`` and ``pairs``. Prices and quantities are decimals, in JSON ticks and lots."""

from __future__ import annotations

import json
from collections.abc import Callable
from datetime import UTC, datetime
from typing import Annotated, Any

import typer
from rich.table import Table

from orderbook.cli.connection import DEFAULT_NODES, AsJson, Connection, Nodes, Patience, run
from orderbook.cli.increments import Increments, all_increments, increments_of
from orderbook.cli.tables import PlainTable, show
from orderbook.client.api import ApiRejected
from orderbook.client.history import MAX_ROWS, NO_HISTORY, HistoryClient
from orderbook.protocol.strict import whole_number

Weak = Annotated[bool, typer.Option("--weak", help="Read the node's own state, which may be stale.")]
Levels = list[list[int]]
PairArgument = Annotated[str, typer.Argument(help="Pair, such as ETH/USDC.")]
PairFilter = Annotated[str | None, typer.Argument(help="Show only this pair, such as ETH/USDC.")]
PairOption = Annotated[str | None, typer.Option("--pair", help="The same as the argument.", hidden=True)]


def book(
    pair: PairArgument,
    depth: Annotated[int, typer.Option(help="Price levels per side.", min=1, max=1000)] = 10,
    weak: Weak = False,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Show the best price levels of a pair.

    With --json, prices are in ticks and quantities in lots.

    Exit codes: 0 done, 2 unknown pair or invalid arguments, 3 unavailable.

    Example: orderbook book ETH/USDC --depth 5
    """

    async def job(connection: Connection) -> tuple[Increments, dict[str, Any]]:
        units = await increments_of(connection, pair)
        return units, await connection.api.book(pair, depth, consistency=consistency(weak))

    units, document = run(node, job, patience=patience, as_json=as_json)
    if as_json:
        typer.echo(json.dumps(document))
    else:
        show(ladder(units, document["bids"], document["asks"]))


def fills(
    pair: PairFilter = None,
    pair_option: PairOption = None,
    since: Annotated[
        str | None, typer.Option(metavar="INDEX,ORDINAL", help="Show the first fills after this sequence.")
    ] = None,
    limit: Annotated[int, typer.Option(help="Show at most this many fills.", min=1, max=10_000)] = 100,
    recent: Annotated[bool, typer.Option("--recent", help="Read only the fills that nodes keep.")] = False,
    weak: Weak = False,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the latest fills, oldest first.

    They come from the history if the group has one. With --json, prices are in ticks and quantities in lots.

    Exit codes: 0 done, 1 unknown pair, 2 invalid arguments, 3 unavailable.

    Example: orderbook fills ETH/USDC --limit 20
    """
    pair = one_pair(pair, pair_option)
    after = None if since is None else _sequence(since)

    async def job(connection: Connection) -> tuple[dict[str, Increments], dict[str, Any]]:
        document = None if recent else await _from_history(connection, pair, after, limit, weak)
        document = document or await connection.api.fills(pair, after, limit, consistency=consistency(weak))
        return await all_increments(connection), document

    known, document = run(node, job, patience=patience, as_json=as_json)
    if as_json:
        typer.echo(json.dumps(document))
        return
    table = PlainTable("sequence", "time", "pair", "taker", "price", "quantity", "bid", "ask")
    for fill in document["fills"]:
        units = known[fill["pair"]]
        numbers = (units.price(fill["price"]), units.quantity(fill["quantity"]))
        sequence = ",".join(str(part) for part in fill["sequence"])
        ids = (str(fill["bid_order_id"]), str(fill["ask_order_id"]))
        table.add_row(sequence, time_of(fill["time_ms"]), fill["pair"], fill["taker_side"], *numbers, *ids)
    show(table)


async def _from_history(
    connection: Connection, pair: str | None, after: tuple[int, int] | None, limit: int, weak: bool
) -> dict[str, Any] | None:
    """Read fills page by page. Return None if the group has no history."""
    found: list[dict[str, Any]] = []
    cursor = {"since": after}
    while True:
        size = min(limit - len(found), MAX_ROWS)
        try:
            page = await HistoryClient(connection.api).fills(pair, limit=size, consistency=consistency(weak), **cursor)
        except ApiRejected as error:
            if error.code == NO_HISTORY:
                return None
            raise
        found = page["fills"] + found if after is None else found + page["fills"]
        if len(found) == limit or not page["more"]:
            break
        cursor = {"before": found[0]["sequence"]} if after is None else {"since": found[-1]["sequence"]}
    if page["gaps"]:
        typer.echo("Warning: the history has gaps; GET /v1/history lists them", err=True)
    return {"index": page["index"], "fills": found, "more": page["more"], "gap": page["gaps"] > 0}


def pairs(
    define: Annotated[str | None, typer.Option(metavar="BASE/QUOTE", help="Define a pair first.")] = None,
    tick: Annotated[
        str | None, typer.Option(metavar="STEP", help="With --define: smallest price step; by default 1.")
    ] = None,
    lot: Annotated[
        str | None, typer.Option(metavar="STEP", help="With --define: smallest quantity step; by default 1.")
    ] = None,
    change: Annotated[str | None, typer.Option(metavar="BASE/QUOTE", help="Change a pair first.")] = None,
    settings: Annotated[
        list[str] | None, typer.Option("--set", metavar="NAME=VALUE", help="With --change: a limit or fee; repeatable.")
    ] = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the trading pairs, define one, or change one.

    The tick and lot of a pair can't be changed later. --set accepts max_quantity, min_price, max_price, max_value and
    reference_price as decimals, collar_bps in basis points, and maker_fee and taker_fee in millionths.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook pairs --define ETH/USDC --tick 0.01 --lot 0.001
    """
    steps = {name: step for name, step in (("tick", tick), ("lot", lot)) if step is not None}
    if steps and define is None:
        raise typer.BadParameter("--tick and --lot require --define; they can't be changed later")
    if (change is None) != (not settings):
        raise typer.BadParameter("--change requires --set, and --set requires --change")

    async def job(connection: Connection) -> dict[str, Any]:
        if define is not None:
            await connection.api.define_pair({"pair": define, **steps})
        if change is not None:
            units = await increments_of(connection, change)
            await connection.api.change_pair(change, dict(_setting(text, units) for text in settings or ()))
        return await connection.api.pairs()

    document = run(node, job, patience=patience, as_json=as_json)
    if as_json:
        typer.echo(json.dumps(document))
        return
    show(_pairs_table(document["pairs"]))
    if document["halted"]:
        typer.echo("the kill switch is on: all pairs reject new orders")


def _setting(text: str, units: Increments) -> tuple[str, int | str]:
    """Convert NAME=VALUE to a field of the API. Raises typer.BadParameter."""
    parsers: dict[str, Callable[[str], int]] = {
        "max_quantity": units.lots,
        "max_value": units.quote.count,
        **dict.fromkeys(("min_price", "max_price", "reference_price"), units.ticks),
        **dict.fromkeys(("collar_bps", "maker_fee", "taker_fee"), whole_number),
    }
    name, _, value = text.partition("=")
    if name not in parsers:
        raise typer.BadParameter(f"unknown setting {name!r}; expected {', '.join(parsers)}")
    try:
        number = 0 if value == "0" else parsers[name](value)
    except ValueError as error:
        raise typer.BadParameter(f"{name}: {error}") from error
    return name, str(number) if name == "max_value" else number


def _pairs_table(documents: list[dict[str, Any]]) -> PlainTable:
    table = PlainTable("pair", "tick", "lot", "prices", "max quantity", "state", "settings")
    for pair in documents:
        units = Increments.of(pair)
        forms: dict[str, Callable[[Any], str]] = {"max_value": units.quote.amount, "reference_price": units.price}
        forms |= dict.fromkeys(("collar_bps", "maker_fee", "taker_fee"), str)
        settings = " ".join(f"{name}={form(pair[name])}" for name, form in forms.items() if int(pair.get(name, 0)))
        prices = f"{units.price(pair['min_price'])} .. {units.price(pair['max_price'])}"
        limits = (prices, units.quantity(pair["max_quantity"]))
        table.add_row(
            units.pair, pair["tick"], pair["lot"], *limits, "halted" if pair["halted"] else "trading", settings
        )
    return table


def consistency(weak: bool) -> str:
    return "weak" if weak else "strong"


def one_pair(argument: str | None, option: str | None) -> str | None:
    if argument is not None and option is not None and argument != option:
        raise typer.BadParameter(f"give one pair, not both {argument} and {option}")
    return argument if argument is not None else option


def ladder(units: Increments, bids: Levels, asks: Levels) -> Table:
    """Return a table with the asks above the bids, the best ones in the middle."""
    table = Table(title=units.pair, box=None, title_justify="left")
    for name in ("orders", "bid", "price", "ask", "orders"):
        table.add_column(name, justify="center" if name == "price" else "right")
    for price, quantity, count in reversed(asks):
        table.add_row("", "", f"[red]{units.price(price)}[/red]", units.quantity(quantity), str(count))
    for price, quantity, count in bids:
        table.add_row(str(count), units.quantity(quantity), f"[green]{units.price(price)}[/green]", "", "")
    return table


def time_of(milliseconds: int) -> str:
    """Format a time in UTC, with milliseconds."""
    return datetime.fromtimestamp(milliseconds / 1000, UTC).strftime("%H:%M:%S.%f")[:-3]


def _sequence(text: str) -> tuple[int, int]:
    try:
        index, ordinal = map(whole_number, text.split(","))
    except ValueError:
        raise typer.BadParameter(f"a sequence has the form INDEX,ORDINAL, not {text!r}") from None
    return index, ordinal
