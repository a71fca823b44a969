"""``orderbook gateway``: offer a group under the API of another venue."""

from __future__ import annotations

import asyncio
import signal
from contextlib import suppress
from ipaddress import ip_network
from pathlib import Path
from typing import Annotated

import typer
import uvloop

from orderbook.addons.binance.service import Gateway, Settings
from orderbook.addons.gateway.access import PATIENCE_SECONDS, UnsuitableGroup
from orderbook.addons.gateway.process import InvalidFile, running
from orderbook.cli.connection import (
    DEFAULT_NODES,
    EXIT_REJECTED,
    Authorities,
    Nodes,
    Patience,
    ServerName,
    parse_nodes,
    use_credentials,
)
from orderbook.cli.program import Subcommands
from orderbook.client.credentials import ClientCredentials
from orderbook.server import logs
from raftgroup.asyncio_runtime import AsyncioRuntime


def spot_api(
    keys: Annotated[Path, typer.Option(envvar="ORDERBOOK_GATEWAY_KEYS", help="The file of orderbook api-keys.")],
    signing_key: Annotated[
        Path | None,
        typer.Option(envvar="ORDERBOOK_GATEWAY_SIGNING_KEY", help="Signs the traders' tokens; see orderbook keys."),
    ] = None,
    audience: Annotated[
        str, typer.Option(envvar="ORDERBOOK_GATEWAY_AUDIENCE", help="The nodes' setting auth.audience.")
    ] = "orderbook",
    host: Annotated[
        str, typer.Option(envvar="ORDERBOOK_GATEWAY_HOST", help="Address to listen on; * for all.")
    ] = "127.0.0.1",
    port: Annotated[int, typer.Option(help="Port for clients.", min=0, max=65535)] = 8480,
    probe_port: Annotated[int, typer.Option(help="Port for probes and metrics.", min=0, max=65535)] = 8481,
    tls_certificate: Annotated[
        Path | None,
        typer.Option(envvar="ORDERBOOK_GATEWAY_TLS_CERTIFICATE", help="Certificate (PEM) of the clients' port."),
    ] = None,
    tls_key: Annotated[Path | None, typer.Option(envvar="ORDERBOOK_GATEWAY_TLS_KEY", help="Its private key.")] = None,
    request_weight: Annotated[int, typer.Option(help="Limit of a trader or address in a minute.", min=20)] = 6000,
    orders: Annotated[int, typer.Option(help="Limit of new orders of a trader in 10 seconds.", min=2)] = 100,
    proxy: Annotated[
        list[str] | None,
        typer.Option(help="Address or CIDR range of proxies whose X-Forwarded-For counts; repeatable."),
    ] = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = PATIENCE_SECONDS,
    ca: Authorities = None,
    server_name: ServerName = None,
) -> None:
    """Serve Binance's spot API, for ccxt and other trading programs.

    The group needs accounts and a history. All files are read again when they change. See docs/trading/clients.md.

    Exit codes: 0 stopped, 1 a port is taken or the group or the key is unsuitable, 2 invalid arguments or files.

    Example: orderbook gateway spot-api --keys keys.jsonl --signing-key gateway.pem
    """
    if (tls_certificate is None) != (tls_key is None):
        raise typer.BadParameter("--tls-certificate and --tls-key must be set together")
    if not audience:
        raise typer.BadParameter("--audience must not be empty")
    try:
        trust = ClientCredentials(ca=ca, server_name=server_name)
        proxies = [ip_network(each, strict=False) for each in proxy or ()]
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error
    use_credentials(trust)
    nodes = parse_nodes(node, mints_tokens=signing_key is not None)
    tls = (tls_certificate, tls_key) if tls_certificate and tls_key else None
    settings = Settings(
        nodes, keys, trust, signing_key, audience, host, port, probe_port, tls,
        request_weight, orders, patience, proxies,
    )  # fmt: skip
    logs.set_up("auto", "gateway", dict)
    try:
        uvloop.run(_run(settings))
    except InvalidFile as error:
        raise typer.BadParameter(str(error)) from error
    except (OSError, UnsuitableGroup) as error:
        context = f"can't listen on ports {port} and {probe_port} of {host}: " if isinstance(error, OSError) else ""
        typer.echo(f"Error: {context}{error}", err=True)
        raise typer.Exit(EXIT_REJECTED) from error


async def _run(settings: Settings) -> None:
    """Serve until a signal arrives, or until a background task fails; then raise its exception."""
    failures: list[BaseException] = []
    task = asyncio.current_task()
    assert task is not None

    def fail(error: BaseException) -> None:
        failures.append(error)
        task.cancel()

    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, task.cancel)
    with suppress(asyncio.CancelledError):
        async with running(Gateway, AsyncioRuntime(fail), settings):
            await asyncio.Future()
    if failures:
        raise failures[0]


gateway = Subcommands(
    "Offer a group to existing trading programs.\n\nExample: orderbook gateway spot-api --keys keys.jsonl", [spot_api]
)
