"""``orderbook population``: simulated traders that keep a market alive."""

from __future__ import annotations

import asyncio
import signal
from contextlib import suppress
from functools import partial
from itertools import count
from typing import Annotated

import typer

from orderbook.addons.population.run import PopulationRun
from orderbook.addons.population.traders import MAX_TRADERS, MIN_TRADERS
from orderbook.book import Order
from orderbook.cli.connection import DEFAULT_NODES, Connection, Nodes, Patience, run
from orderbook.client.api import ApiClient, Document
from orderbook.client.network import ClientStreams

POLL_SECONDS = 0.2


def population(
    seed: Annotated[int, typer.Option(help="The same seed and market data give the same decisions.")] = 7,
    traders: Annotated[int, typer.Option(help="Number of traders.", min=MIN_TRADERS, max=MAX_TRADERS)] = 50,
    pair: Annotated[
        list[str] | None, typer.Option(metavar="BASE/QUOTE", help="Pair to trade; repeatable. By default all.")
    ] = None,
    rate: Annotated[float, typer.Option(help="Steps per second; each trader decides once a step.", min=0.01)] = 5.0,
    steps: Annotated[int | None, typer.Option(help="Stop after this many steps.", min=1)] = None,
    fund: Annotated[
        list[str] | None, typer.Option(metavar="TRADER", help="Also fund this account if it is new; repeatable.")
    ] = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 60.0,
) -> None:
    """Run simulated market makers, noise traders and a trend follower.

    It needs the role admin. With accounts, it deposits money for them, so never run it on a real market. Ctrl-C stops
    it and cancels their orders.

    Exit codes: 0 stopped, 1 rejected, 2 invalid arguments, 3 unavailable at the start, 4 failed after a deposit.

    Example: orderbook population --seed 7 --traders 50
    """

    async def job(connection: Connection) -> PopulationRun:
        runtime, http, api, credentials = connection
        pairs, has_accounts = await _market(api, pair or [])
        orders = ClientStreams(runtime, http, api.addresses, credentials).produce(Order, cancel_on_disconnect=True)
        running = PopulationRun(api, orders, pairs, seed, traders, partial(typer.echo, err=True))
        try:
            if has_accounts:
                await running.open_accounts(fund or [])
            trading = asyncio.ensure_future(_trade(running, rate, steps))
            for number in (signal.SIGINT, signal.SIGTERM):
                asyncio.get_running_loop().add_signal_handler(number, trading.cancel)
            typer.echo(f"{traders} traders in {', '.join(each['pair'] for each in pairs)}, seed {seed}")
            with suppress(asyncio.CancelledError):
                await trading
        finally:
            await orders.close()
        return running

    done = run(node, job, patience=patience)
    problems = "".join(f", {number} {problem}" for problem, number in done.problems.items())
    typer.echo(f"{done.accepted} orders, {done.fills} fills{problems}")


async def _market(api: ApiClient, names: list[str]) -> tuple[list[Document], bool]:
    """Return the chosen pairs, and whether the group has accounts. A new group needs a moment to define its pairs."""
    market = await api.pairs()
    if not market["pairs"]:
        typer.echo("waiting for a pair to be defined", err=True)
    while not market["pairs"]:
        await asyncio.sleep(POLL_SECONDS)
        market = await api.pairs()
    defined = {pair["pair"]: pair for pair in market["pairs"]}
    for name in names:
        if name not in defined:
            raise typer.BadParameter(f"the pair {name} is not defined; the group has {', '.join(defined)}")
    return [pair for name, pair in defined.items() if name in names or not names], market["accounts"] != "none"


async def _trade(running: PopulationRun, rate: float, steps: int | None) -> None:
    now = asyncio.get_running_loop().time
    for _ in count() if steps is None else range(steps):
        next_at = now() + 1 / rate
        await running.step()
        await asyncio.sleep(next_at - now())
