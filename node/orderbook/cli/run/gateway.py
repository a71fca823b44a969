"""``orderbook gateway``: offer a group under Binance's spot API, or by FIX."""

from __future__ import annotations

import asyncio
import gc
import signal
from collections.abc import Callable
from contextlib import suppress
from ipaddress import ip_network
from pathlib import Path
from typing import Annotated

import typer
import uvloop

from orderbook.addons.binance import service as binance_service
from orderbook.addons.fix import service as fix_service
from orderbook.addons.gateway.access import TIMEOUT_SECONDS, UnsuitableGroup
from orderbook.addons.gateway.process import GatewayProcess, InvalidFile, ProcessSettings, running
from orderbook.cli.framework.connection import (
    DEFAULT_NODES,
    EXIT_REJECTED,
    Authorities,
    Nodes,
    ServerName,
    Timeout,
    parse_nodes,
    use_credentials,
)
from orderbook.cli.framework.program import Subcommands, check_pattern
from orderbook.client.credentials import ClientCredentials
from orderbook.protocol import patterns
from orderbook.server import logs
from raftgroup.asyncio_runtime import AsyncioRuntime

# The number of new objects that starts a garbage collection. With Python's default, the requests in progress start
# several in a second, and a collection can take 100 ms.
GC_THRESHOLD = 10_000

KeysFile = Annotated[Path, typer.Option(envvar="ORDERBOOK_GATEWAY_KEYS", help="The file of orderbook api-keys.")]
AwaitKeys = Annotated[
    bool,
    typer.Option(
        "--await-keys", envvar="ORDERBOOK_GATEWAY_AWAIT_KEYS", help="Run without API keys until their file exists."
    ),
]
SigningKey = Annotated[
    Path | None,
    typer.Option(envvar="ORDERBOOK_GATEWAY_SIGNING_KEY", help="A key for the role gateway; see orderbook keys."),
]
Audience = Annotated[str, typer.Option(envvar="ORDERBOOK_GATEWAY_AUDIENCE", help="The nodes' setting auth.audience.")]
Host = Annotated[str, typer.Option(envvar="ORDERBOOK_GATEWAY_HOST", help="Address to listen on; * for all.")]
Port = Annotated[int, typer.Option(help="Port for clients.", min=0, max=65535)]
ProbePort = Annotated[int, typer.Option(help="Port for probes and metrics.", min=0, max=65535)]
TlsCertificate = Annotated[
    Path | None,
    typer.Option(envvar="ORDERBOOK_GATEWAY_TLS_CERTIFICATE", help="Certificate (PEM) of the clients' port."),
]
TlsKey = Annotated[Path | None, typer.Option(envvar="ORDERBOOK_GATEWAY_TLS_KEY", help="Its private key.")]


def spot_api(
    keys: KeysFile,
    await_keys: AwaitKeys = False,
    signing_key: SigningKey = None,
    audience: Audience = "orderbook",
    host: Host = "127.0.0.1",
    port: Port = 8480,
    probe_port: ProbePort = 8481,
    tls_certificate: TlsCertificate = None,
    tls_key: TlsKey = None,
    request_weight: Annotated[int, typer.Option(help="Limit of a trader or address in a minute.", min=20)] = 6000,
    orders: Annotated[int, typer.Option(help="Limit of new orders of a trader in 10 seconds.", min=2)] = 100,
    proxy: Annotated[
        list[str] | None,
        typer.Option(help="Address or CIDR range of proxies whose X-Forwarded-For counts; repeatable."),
    ] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = TIMEOUT_SECONDS,
    ca: Authorities = None,
    server_name: ServerName = None,
) -> None:
    """Serve Binance's spot API, for ccxt and other trading programs.

    The group needs accounts and a history. All files are read again when they change. See docs/trading/clients.md.

    Exit codes: 0 stopped, 1 a port is taken or the group or the key is unsuitable, 2 invalid arguments or files.

    Example: orderbook gateway spot-api --keys keys.jsonl --signing-key gateway.pem
    """
    try:
        proxies = [ip_network(each, strict=False) for each in proxy or ()]
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error
    trust, tls = _trust(ca, server_name), _tls(tls_certificate, tls_key)
    nodes = parse_nodes(node, mints_tokens=signing_key is not None)
    settings = binance_service.Settings(
        nodes, keys, trust, signing_key, audience, host, port, probe_port, tls,
        request_weight, orders, timeout, proxies, await_keys=await_keys,
    )  # fmt: skip
    _serve(binance_service.Gateway, settings)


def fix(
    keys: KeysFile,
    await_keys: AwaitKeys = False,
    signing_key: SigningKey = None,
    audience: Audience = "orderbook",
    comp_id: Annotated[
        str, typer.Option(envvar="ORDERBOOK_GATEWAY_COMP_ID", help="The TargetCompID of all clients.")
    ] = fix_service.COMP_ID,
    host: Host = "127.0.0.1",
    port: Port = 9878,
    probe_port: ProbePort = 9879,
    tls_certificate: TlsCertificate = None,
    tls_key: TlsKey = None,
    node: Nodes = DEFAULT_NODES,
    ca: Authorities = None,
    server_name: ServerName = None,
) -> None:
    """Serve FIX 4.4: order entry, drop copy and market data.

    The group keeps the numbers and messages of each session, so a client can continue at any gateway. Create sessions
    with orderbook api-keys add --fix. All files are read again when they change. See docs/trading/fix.md.

    Exit codes: 0 stopped, 1 a port is taken or the group or the key is unsuitable, 2 invalid arguments or files.

    Example: orderbook gateway fix --keys keys.jsonl --signing-key gateway.pem
    """
    check_pattern("--comp-id", patterns.CLIENT_ORDER_ID, comp_id)
    trust, tls = _trust(ca, server_name), _tls(tls_certificate, tls_key)
    nodes = parse_nodes(node, mints_tokens=signing_key is not None)
    settings = fix_service.Settings(
        nodes, keys, trust, signing_key, audience, host, port, probe_port, tls, comp_id, await_keys=await_keys
    )
    _serve(fix_service.Gateway, settings)


def _trust(ca: Path | None, server_name: str | None) -> ClientCredentials:
    try:
        trust = ClientCredentials(ca=ca, server_name=server_name)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error
    use_credentials(trust)
    return trust


def _tls(certificate: Path | None, key: Path | None) -> tuple[Path, Path] | None:
    if (certificate is None) != (key is None):
        raise typer.BadParameter("--tls-certificate and --tls-key must be set together")
    return (certificate, key) if certificate and key else None


def _serve(kind: Callable[..., GatewayProcess], settings: ProcessSettings) -> None:
    if not settings.audience:
        raise typer.BadParameter("--audience must not be empty")
    logs.set_up("auto", "gateway", dict)
    gc.set_threshold(GC_THRESHOLD)
    try:
        uvloop.run(_run(kind, settings))
    except InvalidFile as error:
        raise typer.BadParameter(str(error)) from error
    except (OSError, UnsuitableGroup) as error:
        ports = f"ports {settings.port} and {settings.probe_port} of {settings.host}"
        context = f"can't listen on {ports}: " if isinstance(error, OSError) else ""
        typer.echo(f"Error: {context}{error}", err=True)
        raise typer.Exit(EXIT_REJECTED) from error


async def _run(kind: Callable[..., GatewayProcess], settings: ProcessSettings) -> None:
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
        async with running(kind, AsyncioRuntime(fail), settings):
            await asyncio.Future()
    if failures:
        raise failures[0]


gateway = Subcommands(
    "Offer a group to existing trading programs.\n\nExample: orderbook gateway spot-api --keys keys.jsonl",
    [spot_api, fix],
)
