"""``orderbook admin suspend``, ``reinstate`` and ``revoke``."""

from __future__ import annotations

import time
from datetime import UTC, datetime
from typing import Annotated

import typer

from orderbook.book import Suspended
from orderbook.cli.framework.connection import DEFAULT_NODES, AsJson, Nodes, Timeout, run
from orderbook.cli.framework.tables import print_result
from orderbook.cli.venue.traders import warn_if_unknown
from orderbook.client.async_client import AsyncClient
from orderbook.client.backend import Result

LONGEST_WAIT_SECONDS = 30  # a longer one means that a clock is wrong


def suspend(
    trader: Annotated[str, typer.Argument(help="Name of the trader.")],
    reason: Annotated[str, typer.Option(help="Up to 200 characters, which the trader can read.")] = "",
    cancel: Annotated[bool, typer.Option("--cancel", help="Also cancel its open orders.")] = False,
    freeze_withdrawals: Annotated[
        bool | None, typer.Option(help="Also reject its new withdrawals, and hold back open ones.", show_default=False)
    ] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Reject the new orders and amendments of a trader.

    The trader can still cancel orders. Without --cancel, its open orders continue to trade. A repeat keeps the reason
    and the freeze unless it changes them. To take the rights of a wallet or an administrator, use revoke.

    Exit codes: 0 suspended, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin suspend bob --cancel --freeze-withdrawals --reason "identity check"
    """

    async def job(client: AsyncClient) -> Result:
        await warn_if_unknown(client, trader)
        return await client.suspend(trader, cancel=cancel, reason=reason, freeze_withdrawals=freeze_withdrawals)

    result = run(node, job, timeout=timeout, as_json=as_json)
    is_frozen = any(isinstance(event, Suspended) and event.freeze_withdrawals for event in result.events)
    text = f"suspended {trader}" + (" and cancelled its orders" if cancel else "")
    text += "; its withdrawals are frozen" if is_frozen else "; it can still withdraw"
    print_result(result, f"{text}; its tokens keep all other rights (see admin revoke)", as_json)


def reinstate(
    trader: Annotated[str, typer.Argument(help="Name of the trader.")],
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """End the suspension of a trader.

    Exit codes: 0 reinstated, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin reinstate bob
    """
    result = run(node, lambda client: client.reinstate(trader), timeout=timeout, as_json=as_json)
    print_result(result, f"reinstated {trader}", as_json)


def revoke(
    name: Annotated[str, typer.Argument(help="The subject of the tokens: a trader, a wallet or any other name.")],
    wait: Annotated[bool, typer.Option(help="Wait until new tokens of this name are valid.")] = True,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Revoke all tokens of a name that were issued until now, and end their streams.

    This takes effect at once. It includes the tokens of the next 11 seconds, because the clock of an issuer may be
    ahead. Open orders stay, and so do the API keys of a gateway.

    Exit codes: 0 revoked, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin revoke bob
    """

    async def job(client: AsyncClient) -> int:
        if (await client.status(consistency="weak")).auth == "none":
            typer.echo("Warning: this group has auth none, so it asks for no token", err=True)
        await warn_if_unknown(client, name, "That is normal for a name that is not a trader.")
        return await client.revoke(name)

    valid_from_ms = run(node, job, timeout=timeout, as_json=as_json)
    moment = datetime.fromtimestamp(valid_from_ms // 1000, UTC).isoformat()
    text = f"revoked the tokens of {name}, but not its API keys; tokens that are issued from {moment} on are valid"
    print_result({"name": name, "valid_from_ms": valid_from_ms}, text, as_json)
    if wait and 0 < (seconds := valid_from_ms / 1000 - time.time()) <= LONGEST_WAIT_SECONDS:
        typer.echo(f"waiting {seconds:.0f} s until then", err=True)
        time.sleep(seconds)
