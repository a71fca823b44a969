"""``orderbook population``: simulated traders that keep a market alive."""

from __future__ import annotations

import asyncio
import signal
import time
from collections.abc import Awaitable, Callable
from contextlib import aclosing, suppress
from functools import partial
from itertools import count
from pathlib import Path
from typing import Annotated

import typer

from orderbook.addons.gateway.access import Issuer
from orderbook.addons.population.own_clients import MAX_CLIENTS, OwnClients
from orderbook.addons.population.run import PopulationRun, Sender
from orderbook.addons.population.shared_account import SharedAccount
from orderbook.addons.population.traders import MIN_TRADERS
from orderbook.cli.framework.connection import DEFAULT_NODES, Nodes, Timeout, run, used_credentials
from orderbook.client.async_client import AsyncClient

POLL_SECONDS = 0.2


def population(
    seed: Annotated[int, typer.Option(help="The same seed and market data give the same decisions.")] = 7,
    traders: Annotated[int, typer.Option(help="Number of traders.", min=MIN_TRADERS, max=MAX_CLIENTS)] = 50,
    pair: Annotated[
        list[str] | None, typer.Option(metavar="BASE/QUOTE", help="Pair to trade; repeatable. By default all.")
    ] = None,
    rate: Annotated[float, typer.Option(help="Steps per second; each trader decides once a step.", min=0.01)] = 5.0,
    steps: Annotated[int | None, typer.Option(help="Stop after this many steps.", min=1)] = None,
    signing_key: Annotated[Path | None, typer.Option(help="Private key (PEM) that signs the traders' tokens.")] = None,
    audience: Annotated[str, typer.Option(help="The nodes' setting auth.audience.")] = "orderbook",
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 60.0,
) -> None:
    """Run simulated market makers, noise traders and a trend follower.

    With accounts, it deposits money for them, so never run it on a real market. Ctrl-C stops it and cancels their
    orders. If the group checks tokens, they all trade in the name of the token, and with its money. To give each its
    own name and money there, use the token of an admin together with --signing-key.

    Exit codes: 0 stopped, 1 rejected, 2 invalid arguments, 3 unavailable at the start, 4 failed after a deposit.

    Example: orderbook population --seed 7 --traders 50
    """
    issuer = None if signing_key is None else _issuer(signing_key, audience)

    async def job(client: AsyncClient) -> PopulationRun:
        await _wait_for_a_pair(client)
        if not issuer and (await client.request("GET", "/v1/group", {"consistency": "weak"}))["auth"] == "tokens":
            return await simulate(client, SharedAccount(client))
        async with aclosing(OwnClients(client, used_credentials(), issuer, timeout)) as own_clients:
            return await simulate(client, own_clients)

    async def simulate(client: AsyncClient, sender: Sender) -> PopulationRun:
        warn = partial(typer.echo, err=True)
        running = await PopulationRun.start(client, sender, pair or [], seed, traders, warn)
        trading = asyncio.ensure_future(_repeat(partial(running.step, client, sender), rate, steps))
        for number in (signal.SIGINT, signal.SIGTERM):
            asyncio.get_running_loop().add_signal_handler(number, trading.cancel)
        typer.echo(f"{traders} traders in {', '.join(running.pairs)}, seed {seed}")
        with suppress(asyncio.CancelledError):
            await trading
        return running

    done = run(node, job, timeout=timeout, cancel_on_disconnect=True, use_proxy=False)
    problems = "".join(f", {number} {problem}" for problem, number in done.problems.items())
    typer.echo(f"{done.accepted} orders, {done.fills} fills{problems}")


def _issuer(signing_key: Path, audience: str) -> Issuer:
    issuer = Issuer(lambda: int(time.time() * 1000), audience)
    try:
        issuer.load(signing_key.read_text())
    except (OSError, ValueError) as error:
        raise typer.BadParameter(f"{signing_key}: {getattr(error, 'strerror', None) or error}") from error
    return issuer


async def _wait_for_a_pair(client: AsyncClient) -> None:
    """A new group needs a moment to define its pairs."""
    if not await client.pairs():
        typer.echo("waiting for a pair to be defined", err=True)
        while not await client.pairs():
            await client.sleep(POLL_SECONDS)


async def _repeat(step: Callable[[], Awaitable[None]], rate: float, steps: int | None) -> None:
    now = asyncio.get_running_loop().time
    for _ in count() if steps is None else range(steps):
        next_at = now() + 1 / rate
        await step()
        await asyncio.sleep(next_at - now())
