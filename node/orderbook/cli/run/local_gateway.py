"""``--gateway`` and ``--fix`` of ``local`` and ``sandbox``: gateways with keys, so that programs can trade at once."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from datetime import time
from decimal import Decimal
from pathlib import Path
from typing import TypeVar

import aiohttp
import msgspec
import typer

from orderbook.addons.fix.service import COMP_ID
from orderbook.addons.gateway.keys import ApiKey, FixKey, Keys, SessionKind
from orderbook.book import Assets
from orderbook.book.messages.constants import MAX_AMOUNT
from orderbook.cli.venue.api_keys import export_line, new_key, new_password
from orderbook.cli.venue.key_file import KeyFile
from orderbook.client.async_client import AsyncClient
from orderbook.server.local_group import LocalGroup, NodeDied, last_lines
from orderbook.server.local_tls import CERTIFICATE_FILE, KEY_FILE

KEYS_FILE = "keys.jsonl"
TRADER = "admin"  # the web page and the commands act under this name too, so they show the program's orders
FUNDS = 1_000_000  # of each asset
_POLL_SECONDS = 0.1
K = TypeVar("K", ApiKey, FixKey)


async def start_gateways(group: LocalGroup, directory: Path, spot_port: int | None, fix_port: int | None) -> None:
    """Start each gateway that has a port, and print its address and its keys. Raises NodeDied."""
    file = directory / KEYS_FILE
    if group.ca is not None and (spot_port, fix_port) != (None, None):
        typer.echo(f"trading programs must trust the CA in {group.ca}")
    if spot_port is not None:
        keys = _own_keys(file, ApiKey, [new_key(TRADER)])
        port, where = await _start(group, "gateway", "spot-api", file, spot_port)
        typer.echo(f"gateway: {group.url(port)}, {where}")
        for key in keys:
            if key.secret:
                typer.echo(export_line(key))
    if fix_port is not None:
        new = [
            FixKey(kind.name.replace("_", ""), new_password(), kind, reset_time=time(0), trader=TRADER)
            for kind in SessionKind
        ]
        sessions = _own_keys(file, FixKey, new)
        port, where = await _start(group, "fix", "fix", file, fix_port)
        typer.echo(f"FIX gateway: 127.0.0.1:{port}, TargetCompID {COMP_ID}, {where}")
        for session in sessions:
            typer.echo(f"  SenderCompID {session.comp_id}, Password {session.password}")


def _own_keys(file: Path, kind: type[K], new: list[K]) -> list[K]:
    """Return the keys of ``TRADER``. If the file has no key of this kind, store the new ones first."""
    content = file.read_bytes() if file.exists() else b""
    if found := [key for key in Keys(content) if isinstance(key, kind)]:
        return [key for key in found if key.trader == TRADER]
    KeyFile(file).update(lambda old: b"\n".join([*old.splitlines(), *map(msgspec.json.encode, new), b""]))
    return new


async def _start(group: LocalGroup, name: str, command: str, file: Path, port: int) -> tuple[int, str]:
    """Wait until a new gateway is ready. Return its port, and a text that names its probes and its keys."""
    port, probe_port = port or group.reserve_port(), group.reserve_port()
    options = [f"--keys={file}", f"--port={port}", f"--probe-port={probe_port}"]
    if group.ca is not None:
        options += [
            f"--tls-certificate={group.ca.with_name(CERTIFICATE_FILE)}",
            f"--tls-key={group.ca.with_name(KEY_FILE)}",
        ]
    gateway = await group.start_service(name, ["gateway", command, *options])
    async with group.http_session() as http:
        while not await _is_ready(http, probe_port):
            if not gateway.running:
                raise NodeDied(f"the gateway did not start: {last_lines(gateway.log_file, 1)}")
            await asyncio.sleep(_POLL_SECONDS)
    return port, f"probes http://127.0.0.1:{probe_port}, keys in {file}"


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
    for asset, decimals, _ in sorted(await client.query(Assets()) or ()):  # None without accounts
        if asset not in funded:
            most = Decimal(f"{MAX_AMOUNT // 4}E-{decimals}")
            await client.deposit(trader, min(Decimal(amounts.get(asset, FUNDS)), most), asset)
