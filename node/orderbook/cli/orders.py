"""``orderbook cancel``, ``cancel-after``, ``amend`` and ``orders``. Prices and quantities are decimals."""

from __future__ import annotations

import json
import math
from typing import Annotated, Any

import typer

from orderbook.book.constants import MAX_FINISHED_KEPT, MAX_TIMEOUT_MS
from orderbook.cli.connection import DEFAULT_NODES, AsJson, Connection, Nodes, Patience, run
from orderbook.cli.increments import Increments, all_increments, increments_of
from orderbook.cli.market import PairFilter, PairOption, one_pair
from orderbook.cli.order_text import finished_table, open_table, print_events
from orderbook.cli.program import option_parser
from orderbook.cli.tables import show
from orderbook.client.api import ApiRejected, checked_key
from raftgroup.sessions.errors import OutcomeUnknown

FINISHED = ("filled", "cancelled", "expired")
PAGE_ORDERS = 1000

Key = Annotated[
    str | None,
    typer.Option(
        "--key",
        help="Idempotency key: commands repeated with the same key are executed once.",
        parser=option_parser(checked_key),
    ),
]
ClientId = Annotated[str | None, typer.Option(metavar="TEXT", help="Client order id, instead of the order id.")]
TraderName = Annotated[str | None, typer.Option(metavar="NAME", help="Trader; by default the caller.")]


def cancel(
    id: Annotated[int | None, typer.Argument(help="Order id.")] = None,
    client_id: ClientId = None,
    quantity: Annotated[str | None, typer.Option(help="Reduce the order by this quantity only.")] = None,
    trader: Annotated[
        str | None, typer.Option(metavar="NAME", help="Owner of the orders; with --all by default the caller.")
    ] = None,
    every: Annotated[bool, typer.Option("--all", help="Cancel all orders of the trader.")] = False,
    pair: Annotated[
        str | None,
        typer.Option(metavar="BASE/QUOTE", help="With --all: only orders of this pair. Otherwise as for amend."),
    ] = None,
    key: Key = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Cancel an order, a part of it, or all orders of a trader.

    Exit codes: 0 cancelled, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook cancel 17 --quantity 0.5
    """
    order = _one_id(id, client_id)
    if every == (order is not None) or (every and quantity is not None):
        raise typer.BadParameter("give either an order id or --all; --quantity requires an order id")
    if pair is not None and not every and (quantity is None or key is None):
        raise typer.BadParameter("--pair requires --all, or an order id with --quantity and --key")

    async def job(connection: Connection) -> tuple[dict[str, Increments], dict[str, Any]]:
        known = await all_increments(connection)
        if order is None:
            return known, await connection.api.cancel_all(trader, pair, key)
        lots = None
        if quantity is not None:
            lots = (await _increments_of_order(connection, order, trader, pair, key)).lots(quantity)
        return known, await connection.api.cancel(order, lots, trader, key)

    known, document = run(node, job, patience=patience, as_json=as_json)
    print_events(document, known, as_json)


def cancel_after(
    seconds: Annotated[float, typer.Argument(help="0 stops the timer.", min=0, max=MAX_TIMEOUT_MS / 1000)],
    trader: TraderName = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Cancel all orders of a trader unless this command is repeated in time.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook cancel-after 60 --trader bob
    """

    async def job(connection: Connection) -> dict[str, Any]:
        return await connection.api.cancel_all_after(math.ceil(seconds * 1000), trader)

    document = run(node, job, patience=patience, as_json=as_json)
    text = f"all orders will be cancelled in {seconds:g} s" if seconds else "the timer is stopped"
    typer.echo(json.dumps(document) if as_json else text)


def amend(
    id: Annotated[int | None, typer.Argument(help="Order id.")] = None,
    client_id: ClientId = None,
    price: Annotated[str | None, typer.Option(help="New limit price.")] = None,
    quantity: Annotated[str | None, typer.Option(help="New total quantity, including what is already filled.")] = None,
    trader: Annotated[str | None, typer.Option(metavar="NAME", help="Owner of the order; checked if given.")] = None,
    pair: Annotated[
        str | None,
        typer.Option(
            metavar="BASE/QUOTE",
            help="Pair of the order. Needed to repeat a --key after the group has dropped the order.",
        ),
    ] = None,
    key: Key = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Change the price or quantity of an order.

    An order keeps its time priority if only its quantity is reduced.

    Exit codes: 0 amended, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook amend 17 --price 3004.50 --quantity 2
    """
    order = _one_id(id, client_id)
    if order is None:
        raise typer.BadParameter("give an order id or --client-id")
    if price is None and quantity is None:
        raise typer.BadParameter("give --price, --quantity or both")

    async def job(connection: Connection) -> tuple[Increments, dict[str, Any]]:
        units = await _increments_of_order(connection, order, trader, pair, key)
        changes: dict[str, Any] = {"trader": trader} if trader is not None else {}
        if price is not None:
            changes["price"] = units.ticks(price)
        if quantity is not None:
            changes["quantity"] = units.lots(quantity)
        return units, await connection.api.amend(order, changes, key)

    units, document = run(node, job, patience=patience, as_json=as_json)
    print_events(document, {units.pair: units}, as_json)


def orders(
    pair: PairFilter = None,
    pair_option: PairOption = None,
    trader: TraderName = None,
    id: Annotated[int | None, typer.Option(help="Show only this order, open or finished.")] = None,
    client_id: ClientId = None,
    finished: Annotated[bool, typer.Option("--finished", help="Show the last finished orders, newest first.")] = False,
    limit: Annotated[int | None, typer.Option(help="Show at most this many orders.", min=1)] = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the open or finished orders of a trader.

    Open orders and waiting stops are sorted by arrival, oldest first.

    Exit codes: 0 done, 1 unknown order, 2 invalid arguments, 3 unavailable.

    Example: orderbook orders ETH/USDC --trader bob
    """
    pair = one_pair(pair, pair_option)
    order = _one_id(id, client_id)

    async def job(connection: Connection) -> tuple[dict[str, Increments], dict[str, Any]]:
        if order is not None:
            document: dict[str, Any] = {"orders": [await connection.api.order(order, trader)], "more": False}
        elif finished:
            most = min(limit or MAX_FINISHED_KEPT, MAX_FINISHED_KEPT)
            document = await connection.api.finished_orders(trader, pair, limit=most)
        else:
            document = await _pages(connection, trader, pair, limit)
        return await all_increments(connection), document  # read second: the node has applied their definition by now

    known, document = run(node, job, patience=patience, as_json=as_json)
    if as_json:
        typer.echo(json.dumps(document))
        return
    finished = finished or any(one.get("status") in FINISHED for one in document["orders"])
    show((finished_table if finished else open_table)(document["orders"], known))
    if document["more"]:
        typer.echo(f"there are more orders than the limit of {limit}", err=True)


async def _increments_of_order(
    connection: Connection, id: int | str, trader: str | None, pair: str | None, key: str | None
) -> Increments:
    """Return the increments of the order's pair, which is ``pair`` if the group has dropped the order.

    A request under a ``key`` may have removed the order itself. To get its answer again, the same request must be sent,
    and that needs the increments. Raises ApiRejected, OutcomeUnknown, typer.BadParameter.
    """
    try:
        found: str = (await connection.api.order(id, trader if isinstance(id, str) else None))["pair"]
    except ApiRejected as refused:
        if key is None or refused.code != "unknown_order":
            raise
        if pair is None:
            problem = f"{refused}; an earlier request with this key may have removed it: repeat the command with --pair"
            raise OutcomeUnknown(problem) from refused
        found = pair
    if pair not in (None, found):
        raise typer.BadParameter(f"order {id} belongs to {found}, not to {pair}")
    return await increments_of(connection, found)


async def _pages(connection: Connection, trader: str | None, pair: str | None, limit: int | None) -> dict[str, Any]:
    """Return all pages of orders as one document, with the ``index`` of the last page."""
    found: list[dict[str, Any]] = []
    document: dict[str, Any] = {"more": True}
    while document["more"] and (limit is None or len(found) < limit):
        after = f"{found[-1]['id']},{found[-1]['arrival']}" if found else None
        size = PAGE_ORDERS if limit is None else min(PAGE_ORDERS, limit - len(found))
        document = await connection.api.orders(trader, pair, limit=size, after=after)
        found += document["orders"]
    return document | {"orders": found}


def _one_id(id: int | None, client_id: str | None) -> int | str | None:
    if id is not None and client_id is not None:
        raise typer.BadParameter("give either an order id or --client-id")
    return id if client_id is None else client_id
