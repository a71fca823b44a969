"""``orderbook place`` and ``oco``. Prices, quantities and amounts are decimals."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import Annotated, Literal

import typer

from orderbook.cli.framework.connection import DEFAULT_NODES, AsJson, Nodes, Timeout, run
from orderbook.cli.framework.options import Key, PairArgument, TraderName, new_key
from orderbook.cli.framework.order_text import print_events
from orderbook.client.async_client import AsyncClient
from orderbook.client.backend import Result
from orderbook.client.pairs import Pair
from orderbook.client.trading import is_market

EPOCH = datetime.fromtimestamp(0, UTC)

TimeInForceName = Literal["gtc", "ioc", "fok", "gtd"]
SelfTradeName = Literal["allow", "cancel_newest", "cancel_oldest", "cancel_both", "decrement"]
SideArgument = Annotated[
    Literal["buy", "sell", "bid", "ask"],
    typer.Argument(help="Buy or sell. A bid buys, and an ask sells.", case_sensitive=False),
]
Quantity = Annotated[str, typer.Argument(help="Quantity in the base asset.")]
NewClientId = Annotated[str | None, typer.Option(metavar="TEXT", help="Client order id; a repeat is rejected.")]
Expires = Annotated[str | None, typer.Option(metavar="TIME", help="Expiry for --tif gtd, such as 2030-12-31T17:30Z.")]
OnSelfTrade = Annotated[SelfTradeName, typer.Option(help="What to do if it would match an order of the same trader.")]
WorstPrice = Annotated[str | None, typer.Option(metavar="PRICE", help="A market order doesn't trade beyond it.")]
_STOP = typer.Option(metavar="PRICE", help="Wait until a trade rises (buy) or falls (sell) to this price.")


def place(
    side: SideArgument,
    pair: PairArgument,
    quantity: Quantity,
    price: Annotated[str, typer.Argument(help="Limit price in the quote asset, or market.")],
    trader: TraderName = None,
    id: Annotated[int | None, typer.Option(help="Order id; by default the group assigns one.")] = None,
    client_id: NewClientId = None,
    tif: Annotated[TimeInForceName, typer.Option(help="Time in force.", case_sensitive=False)] = "gtc",
    expires: Expires = None,
    post_only: Annotated[bool, typer.Option("--post-only", help="Reject the order if it would trade at once.")] = False,
    self_trade: OnSelfTrade = "allow",
    display: Annotated[str | None, typer.Option(metavar="QUANTITY", help="Show only this much (iceberg).")] = None,
    funds: Annotated[bool, typer.Option("--funds", help="Market: QUANTITY is in the quote asset.")] = False,
    worst_price: WorstPrice = None,
    stop: Annotated[str | None, _STOP] = None,
    take_profit: Annotated[str | None, typer.Option(metavar="PRICE", help="As --stop, in the other direction.")] = None,
    trail: Annotated[str | None, typer.Option(metavar="DISTANCE", help="A stop that follows the best trade.")] = None,
    trail_bps: Annotated[int | None, typer.Option(help="As --trail, in basis points.", min=1, max=9999)] = None,
    key: Key = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Place an order.

    With --trail or --trail-bps, the price of --stop or --take-profit is the one at which the stop begins to trail.

    Exit codes: 0 accepted, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook place buy ETH/USDC 1.5 3005.00 --trader bob
    """
    if (tif == "gtd") != (expires is not None):
        raise typer.BadParameter("--tif gtd requires --expires, and --expires requires --tif gtd")
    if None not in (stop, take_profit) or None not in (trail, trail_bps):
        raise typer.BadParameter("give only one of --stop and --take-profit, and one of --trail and --trail-bps")
    level, trails = stop if take_profit is None else take_profit, (trail, trail_bps) != (None, None)
    until = None if expires is None else _milliseconds(expires)

    async def job(client: AsyncClient) -> tuple[Pair, Result]:
        found = await client.pair(pair, consistency="weak")
        return found, await client.place(
            side, pair, None if funds else quantity, price,
            time_in_force="ioc" if is_market(price) and tif == "gtc" and not (level or trails) else tif, expires=until,
            post_only=post_only, self_trade=self_trade, display=display, funds=quantity if funds else None,
            worst_price=worst_price, trigger_price=None if trails else level,
            activation_price=level if trails else None, take_profit=take_profit is not None, trailing_bps=trail_bps,
            trailing_ticks=None if trail is None else found.tick.count(trail, "--trail"),
            client_order_id=client_id or "", id=id, trader=trader or "", key=key or new_key(),
        )  # fmt: skip

    found, result = run(node, job, timeout=timeout, as_json=as_json)
    print_events(result, {pair: found}, as_json)


def oco(
    side: SideArgument,
    pair: PairArgument,
    quantity: Quantity,
    price: Annotated[str, typer.Argument(help="Price of the limit order.")],
    stop: Annotated[str, _STOP],
    stop_limit: Annotated[
        str | None, typer.Option(metavar="PRICE", help="Limit price of the stop; by default it is a market order.")
    ] = None,
    worst_price: WorstPrice = None,
    trader: TraderName = None,
    client_id: NewClientId = None,
    list_id: Annotated[str, typer.Option(help="A further client order id that both orders share.")] = "",
    key: Key = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Place a limit order and a stop, of which one cancels the other.

    Exit codes: 0 accepted, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook oco sell ETH/USDC 1.5 3100 --stop 2900 --trader bob
    """

    async def job(client: AsyncClient) -> tuple[Pair, Result]:
        found = await client.pair(pair, consistency="weak")
        return found, await client.place_oco(
            side, pair, quantity, price, trigger_price=stop, stop_limit_price=stop_limit, stop_worst_price=worst_price,
            client_order_id=client_id or "", client_list_id=list_id, trader=trader or "", key=key or new_key(),
        )  # fmt: skip

    found, result = run(node, job, timeout=timeout, as_json=as_json)
    print_events(result, {pair: found}, as_json)


def _milliseconds(text: str) -> int:
    """Return a time in milliseconds since 1970. Raises typer.BadParameter."""
    try:
        time = datetime.fromisoformat(text)
    except ValueError:
        raise typer.BadParameter(f"a time has the form 2030-12-31T17:30:00Z (ISO 8601), not {text!r}") from None
    if time.tzinfo is None:
        raise typer.BadParameter(f"{text} has no time zone; add Z for UTC or an offset such as +01:00")
    return (time - EPOCH) // timedelta(milliseconds=1)
