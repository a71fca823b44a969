"""``orderbook admin configuration``: the limits of traders, and the settings that bound the state of a group."""

from __future__ import annotations

from typing import Annotated

import typer

from orderbook.cli.framework.connection import DEFAULT_NODES, AsJson, Nodes, Timeout, run
from orderbook.cli.framework.tables import print_json, show_values
from orderbook.client.async_client import AsyncClient
from orderbook.protocol.responses import ConfigurationResponse
from orderbook.protocol.strict import whole_number

LIMITS = ("max_open_orders", "rate_commands", "rate_window_ms", "max_stops", "finished_kept", "reference_days")


def configuration(
    changes: Annotated[list[str] | None, typer.Argument(metavar="NAME=NUMBER", help="What to change.")] = None,
    trader: Annotated[str | None, typer.Option(help="Only the limits of this trader.")] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Show or change the limits of traders and the settings of a group.

    The limits are max_open_orders, max_stops, and rate_commands in each rate_window_ms; 0 is no limit. Without
    --trader they apply to all traders that have no limits of their own. finished_kept is the number of finished orders
    that the group keeps for each trader, and reference_days the time for which it keeps the references of transfers.
    All other names are settings of the group.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin configuration max_open_orders=500 --trader bob
    """
    wanted = dict(map(_change, changes or ()))
    settings = [name for name in wanted if name not in LIMITS]
    if settings and (trader is not None or len(settings) < len(wanted)):
        raise typer.BadParameter(f"{settings[0]} is a setting of the group: change it without limits of traders")

    async def job(client: AsyncClient) -> ConfigurationResponse:
        if not wanted:
            return await client.configuration(trader)
        if settings:
            return await client.configure(settings=wanted)
        return await client.configure(limits=wanted if trader is None else {**wanted, "trader": trader})

    found = run(node, job, timeout=timeout, as_json=as_json)
    if as_json:
        print_json(found)
        return
    document = found.model_dump()
    of_trader = {"suspended": found.suspension is not None} | (document["suspension"] or {})
    show_values(document["limits"] | (document["settings"] if trader is None else of_trader))


def _change(text: str) -> tuple[str, int]:
    name, equals, number = text.partition("=")
    if not equals:
        raise typer.BadParameter(f"a change has the form NAME=NUMBER, not {text!r}")
    try:
        return name, whole_number(number)
    except ValueError as error:
        raise typer.BadParameter(f"{name}: {error}") from error
