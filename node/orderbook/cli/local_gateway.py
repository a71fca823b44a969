"""``--gateway`` of ``local`` and ``sandbox``: a gateway with a funded API key, so that a program can trade at once."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from decimal import Decimal
from pathlib import Path

import aiohttp
import msgspec
import typer

from orderbook.addons.gateway.keys import ApiKey, Keys
from orderbook.book import Assets
from orderbook.book.constants import MAX_AMOUNT
from orderbook.cli.api_keys import export_line, new_key
from orderbook.client.async_client import AsyncClient
from orderbook.server.local_group import LocalGroup, NodeDied, last_lines
from orderbook.server.local_tls import CERTIFICATE_FILE, KEY_FILE, write_private

KEYS_FILE = "keys.jsonl"
TRADER = "admin"  # the web page and the commands act under this name too, so they show the program's orders
FUNDS = 1_000_000  # of each asset
_POLL_SECONDS = 0.1


async def start_gateway(group: LocalGroup, directory: Path, port: int) -> None:
    """Start the gateway, and print its address and the key. Raises NodeDied."""
    file, port = directory / KEYS_FILE, port or group.reserve_port()
    if not file.exists():
        write_private(file, msgspec.json.encode(new_key(TRADER)).decode() + "\n")
    probe_port = group.reserve_port()
    options = [f"--keys={file}", f"--port={port}", f"--probe-port={probe_port}"]
    if group.ca is not None:
        options += [
            f"--tls-certificate={group.ca.with_name(CERTIFICATE_FILE)}",
            f"--tls-key={group.ca.with_name(KEY_FILE)}",
        ]
    gateway = await group.start_service("gateway", ["gateway", "spot-api", *options])
    async with group.http_session() as http:
        while not await _is_ready(http, probe_port):
            if not gateway.running:
                raise NodeDied(f"the gateway did not start: {last_lines(gateway.log_file, 1)}")
            await asyncio.sleep(_POLL_SECONDS)
    typer.echo(f"gateway: {group.url(port)}, probes http://127.0.0.1:{probe_port}, keys in {file}")
    if group.ca is not None:
        typer.echo(f"trading programs must trust the CA in {group.ca}")
    for found in Keys(file.read_bytes()):
        if isinstance(found, ApiKey) and found.trader == TRADER and found.secret:
            typer.echo(export_line(found))


async def _is_ready(http: aiohttp.ClientSession, probe_port: int) -> bool:
    with suppress(aiohttp.ClientConnectionError):
        async with http.get(f"http://127.0.0.1:{probe_port}/readyz") as response:
            return response.ok
    return False


async def fund(client: AsyncClient, trader: str, amounts: Mapping[str, int]) -> None:
    """Deposit each asset of which a trader has nothing: its amount in ``amounts``, or else ``FUNDS``."""
    while not await client.pairs(delisted=True):  # noqa: ASYNC110 - a new group is still defining them
        await asyncio.sleep(_POLL_SECONDS)
    funded = {asset for asset, balance in (await client.balances(trader=trader)).items() if balance.total}
    for asset, decimals, _ in sorted(await client.query(Assets())):
        if asset not in funded:
            most = Decimal(f"{MAX_AMOUNT // 4}E-{decimals}")
            await client.deposit(trader, min(Decimal(amounts.get(asset, FUNDS)), most), asset)
