"""``orderbook cancel``, ``cancel-after``, ``amend`` and ``orders``. Prices and quantities are decimals."""

from __future__ import annotations

from decimal import Decimal
from typing import Annotated

import typer

from orderbook.book import FindOrder, OrderState
from orderbook.book.messages.constants import MAX_TIMEOUT_MS
from orderbook.book.messages.queries import MAX_PAGE
from orderbook.cli.framework.connection import DEFAULT_NODES, AsJson, Nodes, Timeout, run
from orderbook.cli.framework.options import After, Key, PairFilter, PairOption, TraderName, new_key, one_pair
from orderbook.cli.framework.order_text import Pairs, finished_table, open_table, print_events
from orderbook.cli.framework.tables import print_json, print_next, print_result, show
from orderbook.client.async_client import AsyncClient
from orderbook.client.backend import Result
from orderbook.client.errors import ApiRejected, OutcomeUnknown
from orderbook.client.records import Page

FINISHED = ("filled", "cancelled", "expired")

ClientId = Annotated[str | None, typer.Option(metavar="TEXT", help="Client order id, instead of the order id.")]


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
    timeout: Timeout = 15.0,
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

    async def job(client: AsyncClient) -> tuple[Result, Pairs]:
        pairs = await client.pairs(delisted=True)
        if order is None:
            return await client.cancel_all(pair, trader=trader or "", key=key or new_key()), pairs
        if quantity is not None and key is not None and pair is None:
            await _require_known(client, order, trader)
        return await client.cancel(order, quantity, pair=pair, trader=trader or "", key=key or new_key()), pairs

    print_events(*run(node, job, timeout=timeout, as_json=as_json), as_json)


def cancel_after(
    seconds: Annotated[float, typer.Argument(help="0 stops the timer.", min=0, max=MAX_TIMEOUT_MS / 1000)],
    trader: TraderName = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Cancel all orders of a trader unless this command is repeated in time.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook cancel-after 60 --trader bob
    """

    async def job(client: AsyncClient) -> Result:
        return await client.cancel_all_after(seconds, trader=trader or "", key=new_key())

    result = run(node, job, timeout=timeout, as_json=as_json)
    text = f"all orders will be cancelled in {seconds:g} s" if seconds else "the timer is stopped"
    print_result(result, text, as_json)


def amend(
    id: Annotated[int | None, typer.Argument(help="Order id.")] = None,
    client_id: ClientId = None,
    price: Annotated[str | None, typer.Option(help="New limit price.")] = None,
    quantity: Annotated[str | None, typer.Option(help="New total quantity, including what is already filled.")] = None,
    only_reduce: Annotated[bool, typer.Option("--only-reduce", help="Reject all but a smaller quantity.")] = False,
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
    timeout: Timeout = 15.0,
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

    async def job(client: AsyncClient) -> tuple[Result, Pairs]:
        pairs = await client.pairs(delisted=True)
        if key is not None and pair is None:
            await _require_known(client, order, trader)
        result = await client.amend(
            order,
            price=price,
            quantity=quantity,
            only_reduce=only_reduce,
            pair=pair,
            trader=trader or "",
            key=key or new_key(),
        )
        return result, pairs

    print_events(*run(node, job, timeout=timeout, as_json=as_json), as_json)


def orders(
    pair: PairFilter = None,
    pair_option: PairOption = None,
    trader: TraderName = None,
    id: Annotated[int | None, typer.Option(help="Show only this order, open or finished.")] = None,
    client_id: ClientId = None,
    finished: Annotated[bool, typer.Option("--finished", help="Show the last finished orders, newest first.")] = False,
    limit: Annotated[int | None, typer.Option(help="Show at most this many orders.", min=1)] = None,
    every: Annotated[
        bool, typer.Option("--all", help=f"Show the open orders of all traders, by default {MAX_PAGE} at a time.")
    ] = False,
    after: After = "",
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the open or finished orders of a trader, or the open orders of all.

    Open orders and waiting stops are sorted by arrival, oldest first.

    Exit codes: 0 done, 1 unknown order, 2 invalid arguments, 3 unavailable.

    Example: orderbook orders ETH/USDC --trader bob
    """
    pair = one_pair(pair, pair_option)
    order = _one_id(id, client_id)
    if every and (trader or finished or order is not None):
        raise typer.BadParameter("--all excludes --trader, --finished, --id and --client-id")
    if every:
        _show_all_orders(pair, limit or MAX_PAGE, after, node, timeout, as_json)
        return
    if after:
        raise typer.BadParameter("--after requires --all")

    async def job(client: AsyncClient) -> tuple[list[OrderState[Decimal]], Pairs]:
        if order is None:
            read = client.finished_orders if finished else client.orders
            found = await read(pair, trader=trader or "", limit=limit and limit + 1)  # one more, to set ``more``
        elif (one := await client.order(order, trader=trader or "")) is not None:
            found = [one]
        else:
            raise ApiRejected(404, {"code": "unknown_order", "message": _unknown(order)})
        return found, await client.pairs(delisted=True)

    found, pairs = run(node, job, timeout=timeout, as_json=as_json)
    shown, more = found[:limit], limit is not None and len(found) > limit
    if as_json:
        print_json({"orders": shown, "more": more})
        return
    finished = finished or any(one.status in FINISHED for one in shown)
    show((finished_table if finished else open_table)(shown, pairs))
    if more:
        typer.echo(f"there are more orders than the limit of {limit}", err=True)


def _show_all_orders(pair: str | None, limit: int, after: str, node: str, timeout: float, as_json: bool) -> None:
    async def job(client: AsyncClient) -> tuple[Page[OrderState[Decimal]], Pairs]:
        return await client.open_orders(pair, limit=limit, after=after), await client.pairs()

    page, pairs = run(node, job, timeout=timeout, as_json=as_json)
    if as_json:
        print_json({"orders": page, "next": page.next})
        return
    show(open_table(page, pairs))
    print_next(page.next)


async def _require_known(client: AsyncClient, id: int | str, trader: str | None) -> None:
    """Raise OutcomeUnknown if the group doesn't have the order.

    An earlier request with the same key may have removed it. To get that answer again, the same request must be sent,
    and its decimals can only be converted with the pair.
    """
    if not isinstance(await client.query(FindOrder(id, trader if trader and isinstance(id, str) else "")), OrderState):
        advice = "an earlier request with this key may have removed it: repeat the command with --pair"
        raise OutcomeUnknown(f"{_unknown(id)}; {advice}")


def _unknown(id: int | str) -> str:
    return f"order {id} is not open, and not among the finished orders that the group keeps"


def _one_id(id: int | None, client_id: str | None) -> int | str | None:
    if id is not None and client_id is not None:
        raise typer.BadParameter("give either an order id or --client-id")
    return id if client_id is None else client_id
