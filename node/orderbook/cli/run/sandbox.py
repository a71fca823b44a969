"""``orderbook sandbox``: a market with simulated traders and play money, for the first look."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Iterator
from contextlib import closing
from decimal import Decimal
from functools import partial
from pathlib import Path
from typing import Annotated

import typer

from orderbook.addons.population.past import simulated_day
from orderbook.addons.population.run import TYPICAL_VALUE
from orderbook.cli.framework.connection import DEFAULT_NODES, EXIT_REJECTED
from orderbook.cli.framework.output import make_output_optional
from orderbook.cli.framework.program import own_name
from orderbook.cli.run import local
from orderbook.cli.run.local_gateway import TRADER, fund, start_gateways
from orderbook.client.async_client import AsyncClient
from orderbook.protocol.candles import Candle
from orderbook.server.local_group import HISTORY_FILE, LocalGroup, NodeDied, last_lines

PAIRS = {  # tick, lot and first price; the web page opens the first pair
    "ETH/USDC": ("0.01", "0.001", "3000"),
    "BTC/USDC": ("0.1", "0.00001", "60000"),
    "SOL/USDC": ("0.01", "0.01", "150"),
}
FEES = "maker_fee=0%:taker_fee=0.02%"  # a maker earns less than 0.01 % of its trades, so a usual fee would ruin it
USERS = (TRADER, "alice", "bob")
FUNDS = {"USDC": 100_000, "ETH": 20, "BTC": 1, "SOL": 400}  # each side of a book is worth several times as much
SIMULATED_TRADERS = 36
MARK_FILE = "sandbox"
HISTORY_MEGABYTES = 200
_ENVIRONMENT = {
    "ORDERBOOK_ACCOUNTS": "spot",
    "ORDERBOOK_ASSETS": "",
    "ORDERBOOK_DATABASE_MEGABYTES": str(HISTORY_MEGABYTES),
}
_WELCOME = """
The sandbox is open. Simulated traders trade {pairs}.
The candles before its first start are simulated. Every client is an admin.
Play money for each of {users}: {funds}
The history takes at most {megabytes} MB, so it keeps about two hours of orders and trades.

  web page  {page}/ (press "Trader" to act as alice or bob)
  Python    from orderbook import Client; print(Client({nodes}trader="alice").place("buy", "ETH/USDC", "0.5", "market"))
  commands  {export}{program} place sell ETH/USDC 0.5 market --trader bob
            {program} watch ETH/USDC

Ctrl-C stops it. The next start continues, unless you delete {directory}."""


def sandbox(
    directory: local.Directory = Path("orderbook-sandbox"),
    nodes: local.NodeCount = 3,
    port: local.FirstPort = 8443,
    gateway: Annotated[bool, typer.Option("--gateway", help="Also serve Binance's spot API, with an API key.")] = False,
    gateway_port: local.GatewayPort = 8480,
    fix: local.WithFix = False,
    fix_port: local.FixPort = 9878,
) -> None:
    """Run a market with simulated traders and play money on this machine.

    It has three pairs with fees, a history, a web page, and a simulated day of past candles. Only this machine can
    connect, and every client is an admin. Ctrl-C stops it. Started again with the same --dir, it continues.

    Exit codes: 0 stopped, 1 it could not be started or is already running, 2 invalid arguments.

    Example: orderbook sandbox
    """
    _forget_settings()
    make_output_optional()  # a closed pipe must not stop the group
    pairs = [f"{pair}:tick={tick}:lot={lot}:reference_price={at}:{FEES}" for pair, (tick, lot, at) in PAIRS.items()]
    opening = partial(_open, directory, gateway_port if gateway else None, fix_port if fix else None)
    with local.only_group_in(directory, _claim):
        local.has_group(directory, nodes)
        typer.echo(f"starting the sandbox in {directory}")
        asyncio.run(_store_past(directory / HISTORY_FILE))
        raise typer.Exit(asyncio.run(local.run_group(directory, nodes, pairs, port, _ENVIRONMENT, opening)))


def _claim(directory: Path) -> None:
    """Mark an empty directory as a sandbox. Reject any other, because its group could have real trades and money."""
    directory.mkdir(parents=True, exist_ok=True)
    if not (directory / MARK_FILE).is_file() and any(directory.iterdir()):
        raise typer.BadParameter(f"{directory} has other files than those of a sandbox; use a new or empty --dir")
    (directory / MARK_FILE).touch()


def _forget_settings() -> None:
    """Keep the user's variables from the nodes. They could name a real venue's archive, or open the ports to others."""
    for name in list(os.environ):
        if name.startswith("ORDERBOOK_") and name != "ORDERBOOK_LOG":
            del os.environ[name]


async def _store_past(file: Path) -> None:
    # Importing SQLAlchemy would delay the help of all commands.
    from orderbook.addons.history import writer
    from orderbook.addons.history.database import Database, DatabaseError

    try:
        with closing(Database(str(file))) as database:
            await database.write(writer.store_simulated_past, _past(time.time_ns() // 1_000_000))
    except DatabaseError as error:
        typer.echo(f"Error: {file}: {error}", err=True)
        raise typer.Exit(EXIT_REJECTED) from error


def _past(end_ms: int) -> Iterator[tuple[str, list[tuple[int, Candle]]]]:
    for pair, texts in PAIRS.items():
        tick, lot, price = map(Decimal, texts)
        day = simulated_day(pair, int(price / tick), int(TYPICAL_VALUE / price / lot), end_ms)
        yield pair, [(start_ms, candle._replace(tick=f"{tick:f}", lot=f"{lot:f}")) for start_ms, candle in day]


async def _open(
    directory: Path, gateway_port: int | None, fix_port: int | None, group: LocalGroup, client: AsyncClient
) -> None:
    """Fund the users and start the simulated traders. Print what to try when books and history are ready."""
    while not PAIRS.keys() <= (await client.pairs(delisted=True)).keys():  # noqa: ASYNC110 - they are being defined
        await asyncio.sleep(local.POLL_SECONDS)
    traders = await group.start_service("population", ["population", "--traders", str(SIMULATED_TRADERS)])
    for user in USERS:
        await fund(client, user, FUNDS)
    await start_gateways(group, directory, gateway_port, fix_port)
    deadline = time.monotonic() + local.ONLINE_SECONDS  # limits that a user has set can keep a book empty
    while not await _is_liquid(client) and time.monotonic() < deadline:
        if not traders.running:
            raise NodeDied(f"the simulated traders did not start: {last_lines(traders.log_file, 1)}")
        await asyncio.sleep(local.POLL_SECONDS)
    await client.request("GET", "/v1/history", {"consistency": "strong"})  # it is repeated until the history answers
    addresses = ",".join(group.addresses())
    is_default = DEFAULT_NODES.startswith(addresses.replace("http://", ""))
    welcome = _WELCOME.format(
        pairs=", ".join(PAIRS),
        users=", ".join(USERS),
        funds=", ".join(f"{amount:,} {asset}" for asset, amount in FUNDS.items()),
        megabytes=HISTORY_MEGABYTES,
        page=group.addresses()[0],
        nodes="" if is_default else f'"{group.addresses()[0]}", ',
        export="" if is_default else f"export ORDERBOOK_NODES={addresses}\n            ",
        program=own_name(),
        directory=directory,
    )
    typer.echo(welcome)


async def _is_liquid(client: AsyncClient) -> bool:
    """Return whether each of the sandbox's pairs has bids and asks, unless a user has halted it."""
    trading = [name for name, pair in (await client.pairs()).items() if name in PAIRS and not pair.halted]
    return None not in [(await client.book(name, depth=1)).mid for name in trading]
