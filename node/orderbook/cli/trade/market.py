"""``orderbook book``, ``fills``, ``trades``, ``candles`` and ``pairs``. Prices and quantities are decimals."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import UTC, datetime
from decimal import Decimal
from functools import wraps
from typing import Annotated, Any

import typer
from rich.table import Table

from orderbook.book import PairDefined
from orderbook.cli.framework.connection import DEFAULT_NODES, AsJson, Nodes, Timeout, run
from orderbook.cli.framework.options import PairArgument, PairFilter, PairOption, Weak, one_pair
from orderbook.cli.framework.tables import PlainTable, print_json, show, time_of
from orderbook.client.async_client import AsyncClient
from orderbook.client.backend import Consistency, Document
from orderbook.client.errors import ApiRejected
from orderbook.client.pair_settings import parse_settings, written_settings
from orderbook.client.pairs import Pair
from orderbook.client.records import Book, Candle
from orderbook.client.routes import joined
from orderbook.protocol.candles import INTERVALS
from orderbook.protocol.strict import whole_number

HISTORY_ROWS = 1000  # in an answer
_FILL_FIELDS = (  # those that the history and the nodes both have
    "sequence", "time_ms", "pair", "trade_id", "taker_side", "bid_order_id", "ask_order_id", "bid_trader", "ask_trader",
)  # fmt: skip


def book(
    pair: PairArgument,
    depth: Annotated[int, typer.Option(help="Price levels per side.", min=1, max=1000)] = 10,
    weak: Weak = False,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Show the best price levels of a pair.

    Exit codes: 0 done, 2 unknown pair or invalid arguments, 3 unavailable.

    Example: orderbook book ETH/USDC --depth 5
    """

    async def job(client: AsyncClient) -> Book:
        return await client.book(pair, depth, consistency=_consistency(weak))

    found = run(node, job, timeout=timeout, as_json=as_json)
    if as_json:
        print_json(found)
    else:
        show(_ladder(found))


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
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the latest fills, oldest first.

    They come from the history if the group has one.

    Exit codes: 0 done, 1 unknown pair, 2 invalid arguments, 3 unavailable.

    Example: orderbook fills ETH/USDC --limit 20
    """
    pair = one_pair(pair, pair_option)
    after = None if since is None else _sequence(since)

    async def job(client: AsyncClient) -> Document:
        # The typed methods of the client can't continue after a sequence in the history, and don't report gaps.
        query = {"pair": pair, "since": joined(after), "limit": limit, "consistency": _consistency(weak)}
        answer = None if recent else await _from_history(client, query)
        answer = answer or await client.request("GET", "/v1/fills", query)
        names = {fill["pair"] for fill in answer["fills"]}
        pairs = {name: await client.pair(name, consistency="weak") for name in names}
        if any(fill.get("revision", 0) > pairs[fill["pair"]].revision for fill in answer["fills"]):  # this node lags
            pairs = await client.pairs(delisted=True)
        return answer | {"fills": [_in_decimals(fill, pairs[fill["pair"]]) for fill in answer["fills"]]}

    document = run(node, job, timeout=timeout, as_json=as_json)
    if as_json:
        print_json(document)
        return
    table = PlainTable("sequence", "time", "pair", "taker", "price", "quantity", "bid", "ask")
    for fill in document["fills"]:
        numbers = (f"{fill['price']:f}", f"{fill['quantity']:f}")
        sequence = ",".join(str(part) for part in fill["sequence"])
        ids = (str(fill["bid_order_id"]), str(fill["ask_order_id"]))
        table.add_row(sequence, time_of(fill["time_ms"]), fill["pair"], fill["taker_side"], *numbers, *ids)
    show(table)


@wraps(fills, assigned=())
def trades(**options: Any) -> None:
    """List the latest trades. This is the same as the command fills.

    Exit codes: 0 done, 1 unknown pair, 2 invalid arguments, 3 unavailable.

    Example: orderbook trades ETH/USDC --limit 20
    """
    fills(**options)


def _in_decimals(fill: Document, pair: Pair) -> Document:
    steps = pair.at(fill.get("revision", 0))
    numbers = {"price": steps.tick.times(fill["price"]), "quantity": steps.lot.times(fill["quantity"])}
    return {name: fill[name] for name in _FILL_FIELDS} | numbers


async def _from_history(client: AsyncClient, query: Document) -> Document | None:
    """Read fills page by page. Return None if the group has no history."""
    found: list[Document] = []
    is_forwards, limit = query["since"] is not None, query["limit"]
    cursor: Document = {}
    while True:
        size = min(limit - len(found), HISTORY_ROWS)
        try:
            page = await client.request("GET", "/v1/history/fills", query | cursor | {"limit": size})
        except ApiRejected as error:
            if error.code == "no_history":
                return None
            raise
        found = found + page["fills"] if is_forwards else page["fills"] + found
        if len(found) == limit or not page["more"]:
            break
        cursor = {"since": joined(found[-1]["sequence"])} if is_forwards else {"before": joined(found[0]["sequence"])}
    if page["gaps"]:
        typer.echo("Warning: the history has gaps; GET /v1/history lists them", err=True)
    if page["kept_from_ms"] and not (is_forwards or page["more"]):
        typer.echo("Warning: the retention of the history has deleted older fills", err=True)
    return {"index": page["index"], "fills": found, "more": page["more"], "gap": page["gaps"] > 0}


def candles(
    pair: PairArgument,
    interval: Annotated[str, typer.Option(help=f"Length of a candle: {', '.join(INTERVALS)}.")] = "1m",
    limit: Annotated[int, typer.Option(help="Show at most this many candles.", min=1, max=10_000)] = 20,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the latest candles of a pair, oldest first.

    The group needs a history.

    Exit codes: 0 done, 1 the group has no history, 2 unknown pair or invalid arguments, 3 unavailable.

    Example: orderbook candles ETH/USDC --interval 5m --limit 12
    """

    async def job(client: AsyncClient) -> list[Candle[Decimal]]:
        return await client.candles(pair, interval, limit=limit)

    found = run(node, job, timeout=timeout, as_json=as_json)
    if as_json:
        print_json({"candles": found})
        return
    table = PlainTable("start (UTC)", "open", "high", "low", "close", "quantity", "trades", "note")
    for one in found:
        start = f"{datetime.fromtimestamp(one.start_ms // 1000, UTC):%Y-%m-%d %H:%M:%S}"
        numbers = (f"{number:f}" for number in (one.open, one.high, one.low, one.close, one.quantity))
        note = "simulated" if one.simulated else "" if one.complete else "incomplete"
        table.add_row(start, *numbers, str(one.trades), note)
    show(table)


def pairs(
    define: Annotated[str | None, typer.Option(metavar="BASE/QUOTE", help="Define a pair first.")] = None,
    tick: Annotated[str | None, typer.Option(metavar="STEP", help="Required by --define: smallest price step.")] = None,
    lot: Annotated[
        str | None, typer.Option(metavar="STEP", help="Required by --define: smallest quantity step.")
    ] = None,
    halted: Annotated[bool, typer.Option("--halted", help="With --define: trade after `admin resume`.")] = False,
    change: Annotated[str | None, typer.Option(metavar="BASE/QUOTE", help="Change a pair first.")] = None,
    settings: Annotated[
        list[str] | None,
        typer.Option("--set", metavar="NAME=VALUE", help="With --define or --change: a limit or fee; repeatable."),
    ] = None,
    delist: Annotated[
        str | None, typer.Option(metavar="BASE/QUOTE", help="Delist a halted pair without orders first.")
    ] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the trading pairs, or define, change or delist one.

    --set accepts min_quantity, max_quantity, min_price, max_price, min_value, max_value and reference_price as amounts
    (5000 or "5000 USDC"), maker_fee, taker_fee and collar as percentages (0.1%), and prevent_self_trade as true or
    false. The value none removes a limit. reference_price moves the centre of the collar until the next trade.

    To change the tick or the lot of a pair, delist it and define it again. Its past keeps its values.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook pairs --define ETH/USDC --tick 0.01 --lot 0.001 --set taker_fee=0.1% --halted
    """
    if sum(name is not None for name in (define, change, delist)) > 1:
        raise typer.BadParameter("only one of --define, --change and --delist is allowed")
    if define is None and (tick is not None or lot is not None or halted):
        raise typer.BadParameter("--tick, --lot and --halted require --define")
    if define is not None and (tick is None or lot is None):
        raise typer.BadParameter("--define requires --tick and --lot, such as --tick 0.01 --lot 0.001")
    if define is None and (change is None) != (not settings):
        raise typer.BadParameter("--change requires --set, and --set requires --define or --change")
    try:
        values = parse_settings(settings or [])
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error

    async def job(client: AsyncClient) -> tuple[list[Pair], bool]:
        if define is not None and tick is not None and lot is not None:
            [event, *_] = (await client.define_pair(define, tick, lot, halted=halted, **values)).events
            if (values or halted) and isinstance(event, PairDefined) and not event.is_new:
                typer.echo(f"Warning: {define} exists and was not changed; use --change, or `admin halt`", err=True)
        if change is not None:
            await client.change_pair(change, **values)
        if delist is not None:
            await client.delist_pair(delist)
        found = await client.pairs(delisted=True)
        return list(found.values()), (await client.request("GET", "/v1/pairs"))["halted"]

    found, all_halted = run(node, job, timeout=timeout, as_json=as_json)
    if as_json:
        print_json({"pairs": found, "halted": all_halted})
        return
    show(_pairs_table(found))
    if all_halted:
        typer.echo("the kill switch is on: all pairs reject new orders")


def _pairs_table(pairs: Iterable[Pair]) -> PlainTable:
    table = PlainTable("pair", "tick", "lot", "state", "limits and fees")
    for pair in pairs:
        settings = ", ".join(f"{name}={text}" for name, text in written_settings(pair).items())
        state = "delisted" if pair.delisted else "halted" if pair.halted else "trading"
        table.add_row(pair.name, f"{pair.tick.size:f}", f"{pair.lot.size:f}", state, settings or "none")
    return table


def _consistency(weak: bool) -> Consistency:
    return "weak" if weak else "strong"


def _ladder(book: Book) -> Table:
    """Return a table with the asks above the bids, the best ones in the middle."""
    table = Table(title=book.pair, box=None, title_justify="left")
    for name in ("orders", "bid", "price", "ask", "orders"):
        table.add_column(name, justify="center" if name == "price" else "right")
    for price, quantity, count in reversed(book.asks):
        table.add_row("", "", f"[red]{price:f}[/red]", f"{quantity:f}", str(count))
    for price, quantity, count in book.bids:
        table.add_row(str(count), f"{quantity:f}", f"[green]{price:f}[/green]", "", "")
    return table


def _sequence(text: str) -> tuple[int, int]:
    try:
        index, ordinal = map(whole_number, text.split(","))
    except ValueError:
        raise typer.BadParameter(f"a sequence has the form INDEX,ORDINAL, not {text!r}") from None
    return index, ordinal
