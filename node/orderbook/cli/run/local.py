"""``orderbook local``: run a group on this machine, with the pairs and the archive of your choice."""

from __future__ import annotations

import asyncio
import os
import secrets
import signal
from collections.abc import Awaitable, Callable, Coroutine, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Annotated, Any

import typer

from orderbook.book import FORM
from orderbook.cli.archive.keys import KEY_SOURCES, ensure_signing_key
from orderbook.cli.framework.connection import EXIT_REJECTED, EXIT_USAGE
from orderbook.cli.framework.output import make_output_optional, required
from orderbook.cli.framework.program import check_pattern
from orderbook.cli.framework.tables import printable
from orderbook.cli.run.local_gateway import TRADER, fund, start_gateways
from orderbook.cli.run.node import AccountsOption, AssetsOption, PairsOption
from orderbook.client.async_client import AsyncClient
from orderbook.installation import INTERPRETED
from orderbook.protocol import patterns
from orderbook.server.initial_market import order_book, with_steps
from orderbook.server.local_directory import AlreadyRunning, announce, check_not_running, owning
from orderbook.server.local_group import LocalGroup, NodeDied, NodeProcess, ServiceProcess, last_lines
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.lowlevel.client import GroupError

KEY_FILE = "group.key"
ARCHIVE_KEY_FILE = "archive.pem"
ONLINE_SECONDS = 60.0
POLL_SECONDS = 0.2
RESTART_SECONDS = 10.0  # time for the user to try the group without the node
DEFAULT_PAIR = "ETH/USDC:tick=0.01:lot=0.001"

NodeCount = Annotated[
    int, typer.Option(help="Number of nodes. It can't be changed for an existing --dir.", min=1, max=99)
]
Directory = Annotated[Path, typer.Option("--dir", metavar="DIR", help="Directory for logs and data.")]
FirstPort = Annotated[
    int,
    typer.Option(
        help="Client port of node-1; the next nodes use the next ports. 0 selects free ones.", min=0, max=65500
    ),
]
WithGateway = Annotated[
    bool, typer.Option("--gateway", help="Serve Binance's spot API, with accounts and a funded API key.")
]
ArchiveUrl = Annotated[
    str | None, typer.Option(metavar="URL", help="Archive the log to s3://BUCKET/PATH or file:///PATH.")
]
StandbyUrl = Annotated[
    str | None, typer.Option(metavar="URL", help="Follow the archive of another group until a promotion.")
]
RestoreUrl = Annotated[str | None, typer.Option(metavar="URL", help="Replace the group of this archive, and fence it.")]
PublicKeys = Annotated[
    list[str] | None, typer.Option(metavar="HEX", help="Key of the archive of --standby or --restore; repeatable.")
]
GatewayPort = Annotated[int, typer.Option(help="Port of the gateway. 0 selects a free one.", min=0, max=65535)]
WithFix = Annotated[bool, typer.Option("--fix", help="Serve FIX 4.4, with a session of each kind.")]
FixPort = Annotated[int, typer.Option(help="Port of the FIX gateway. 0 selects a free one.", min=0, max=65535)]


def local(
    nodes: NodeCount = 3,
    directory: Directory = Path("orderbook-data"),
    pair: PairsOption = None,
    accounts: AccountsOption = None,
    asset: AssetsOption = None,
    port: FirstPort = 8443,
    auth: Annotated[str | None, typer.Option(metavar="none", help="Required: every client is an admin.")] = None,
    tls: Annotated[bool, typer.Option("--tls", help="Use TLS with generated certificates.")] = False,
    archive: ArchiveUrl = None,
    standby: StandbyUrl = None,
    restore: RestoreUrl = None,
    public_key: PublicKeys = None,
    no_history: Annotated[bool, typer.Option("--no-history", help="Don't keep trades and orders in SQLite.")] = False,
    gateway: WithGateway = False,
    gateway_port: GatewayPort = 8480,
    fix: WithFix = False,
    fix_port: FixPort = 9878,
) -> None:
    """Run a group of nodes on this machine.

    A node that is killed or fails is restarted after 10 s. Ctrl-C stops the group. Started again with the same --dir,
    it continues with its data. For a market with simulated traders, use orderbook sandbox.

    Exit codes: 0 stopped, 1 the nodes could not be started or are already running, 2 invalid arguments.

    Example: orderbook local --nodes 3 --pair ETH/USDC:tick=0.01:lot=0.001 --auth none
    """
    if auth != "none":
        typer.echo("Error: add --auth none; docs/platform/security.md shows how to start a node with tokens", err=True)
        raise typer.Exit(EXIT_USAGE)
    if gateway and (no_history or standby or accounts == "none"):
        raise typer.BadParameter("--gateway can't be combined with --no-history, --standby or --accounts none")
    if fix and standby:
        raise typer.BadParameter("--fix can't be combined with --standby")
    pairs = [*map(with_steps, pair or ())] or ([DEFAULT_PAIR] if gateway or fix else [])
    environment = _market(accounts or ("spot" if gateway else "none"), asset or [], pairs)
    environment |= _bootstrap(archive, standby, restore, public_key or [])
    make_output_optional()  # a closed pipe must not stop the group
    with only_group_in(directory):
        if has_group(directory, nodes):
            advice = "to start a new one or change --accounts, use another --dir"
            typer.echo(f"continuing the group in {directory}; {advice}")
        if archive is not None:
            environment |= _archive(archive, directory)
        opening = partial(_open, directory, gateway_port if gateway else None, fix_port if fix else None)
        running = run_group(directory, nodes, pairs, port, environment, opening, tls=tls, history=not no_history)
        raise typer.Exit(asyncio.run(running))


@contextmanager
def only_group_in(directory: Path, prepare: Callable[[Path], None] = lambda directory: None) -> Iterator[None]:
    """Own a directory, or exit if a group is running in it. ``prepare`` is called before the first change."""
    with ExitStack() as stack:
        try:
            with required(str(directory)):
                check_not_running(directory)
                prepare(directory)
                stack.enter_context(owning(directory))
        except AlreadyRunning as error:
            typer.echo(f"Error: {error}", err=True)
            raise typer.Exit(EXIT_REJECTED) from error
        yield


def note_interpreted_engine() -> None:
    if FORM == "interpreted":
        typer.echo(f"note: {INTERPRETED}", err=True)


def has_group(directory: Path, nodes: int) -> bool:
    """Return whether the directory has the data of a group. Exit if that group has another size."""
    found = len(list(directory.glob("node-*"))) if directory.is_dir() else 0
    if found not in (0, nodes):
        typer.echo(f"Error: {directory} has the data of {found} nodes, not {nodes}; add --nodes {found}", err=True)
        raise typer.Exit(EXIT_USAGE)
    return found > 0


def _bootstrap(archive: str | None, standby: str | None, restore: str | None, keys: list[str]) -> dict[str, str]:
    """Return the nodes' variables for a start from another group's archive. Raises typer.BadParameter."""
    for option, url in (("--archive", archive), ("--standby", standby), ("--restore", restore)):
        check_pattern(option, patterns.ARCHIVE, url)
    check_pattern("--public-key", patterns.PUBLIC_KEY, *keys)
    if standby and restore:
        raise typer.BadParameter("give either --standby or --restore")
    mode, source = ("standby", standby) if standby else ("restore", restore)
    if source is None:
        if keys:
            raise typer.BadParameter("--public-key requires --standby or --restore")
        return {}
    if archive is None or archive.rstrip("/") == source.rstrip("/"):
        raise typer.BadParameter(f"--{mode} requires --archive with another, unused URL for the new group's archive")
    if not keys:
        raise typer.BadParameter(f"--{mode} requires --public-key, which is {KEY_SOURCES}")
    values = {"MODE": mode, "URL": source, "PUBLIC_KEYS": ",".join(keys)}
    return {f"ORDERBOOK_BOOTSTRAP__{name}": value for name, value in values.items()}


def _archive(url: str, directory: Path) -> dict[str, str]:
    """Return the nodes' variables for their own archive, and print its public key. The key is created once."""
    file = directory.absolute() / ARCHIVE_KEY_FILE
    typer.echo(f"public key of the archive: {ensure_signing_key(file)}")
    return {"ORDERBOOK_ARCHIVE__URL": url, "ORDERBOOK_ARCHIVE__SIGNING_KEY": str(file)}


def _market(accounts: str, assets: list[str], pairs: list[str]) -> dict[str, str]:
    """Return the nodes' variables for accounts and assets. Raises typer.BadParameter if the pairs don't fit them."""
    try:
        order_book(accounts, assets, pairs)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error
    return {"ORDERBOOK_ACCOUNTS": accounts, "ORDERBOOK_ASSETS": ",".join(assets)}


async def run_group(
    directory: Path,
    size: int,
    pairs: list[str],
    port: int,
    environment: dict[str, str],
    opening: Callable[[LocalGroup, AsyncClient], Awaitable[None]],
    *,
    tls: bool = False,
    history: bool = True,
) -> int:
    """Run a group until a signal, and return the exit code. ``opening`` is called once, when the group is online.

    Call it within ``only_group_in``.
    """
    note_interpreted_engine()
    stop = asyncio.Event()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        asyncio.get_running_loop().add_signal_handler(number, stop.set)
    runtime = AsyncioRuntime(_raise)
    options = [part for pair in pairs for part in ("--pair", pair)]
    group = LocalGroup(runtime, directory, size, options, port, tls=tls, history=history)

    async def serve() -> None:
        log = os.environ.get("ORDERBOOK_LOG", "human")
        await group.start({"ORDERBOOK_KEY": _key(directory), "ORDERBOOK_LOG": log, **environment})
        announce(directory, f"{group.addresses()[0]}/")
        _print_nodes(group)
        async with AsyncClient(group.addresses(), ca=group.ca, timeout=ONLINE_SECONDS) as client:
            await _await_replay(client)
            await _print_leader(group, client)
            await opening(group, client)
        async with AsyncClient(group.addresses(), ca=group.ca, timeout=RESTART_SECONDS / 2) as client:
            await _supervise(group, client)

    try:
        await _until_stopped(serve(), stop)
        return 0 if stop.is_set() else EXIT_REJECTED
    except (NodeDied, GroupError, TimeoutError, OSError) as error:
        typer.echo(f"Error: {error}", err=True)
        return EXIT_REJECTED
    finally:
        if stop.is_set():
            typer.echo("stopping")
        await group.stop()


async def _supervise(group: LocalGroup, client: AsyncClient) -> None:
    """Restart nodes that exit, and report services that exit. Return when no node can be started any more."""
    starting = asyncio.Lock()  # a node finds its peers through those that were started before it

    async def keep_running(node: NodeProcess) -> None:
        while True:
            await _report_exit(node)
            typer.echo(f"restarting {node.name} in {RESTART_SECONDS:g} s")
            await asyncio.gather(asyncio.sleep(RESTART_SECONDS), _print_leader(group, client))
            try:
                async with starting:
                    await group.start_node(node)
            except (NodeDied, TimeoutError) as error:
                typer.echo(f"{node.name} stays down: {error}", err=True)
                return
            typer.echo(f"{node.name} is running again")
            await _print_leader(group, client)

    reports = [asyncio.create_task(_report_exit(service)) for service in group.services.values()]
    try:
        await asyncio.gather(*map(keep_running, group.nodes))
    finally:
        for report in reports:
            report.cancel()


async def _until_stopped(job: Coroutine[Any, Any, None], stop: asyncio.Event) -> None:
    """Run ``job``, and cancel it when ``stop`` is set."""
    running = asyncio.ensure_future(job)
    stopping = asyncio.ensure_future(stop.wait())
    await asyncio.wait([running, stopping], return_when=asyncio.FIRST_COMPLETED)
    stopping.cancel()
    if running.done():
        running.result()
    else:
        running.cancel()
        await asyncio.wait([running])


async def _await_replay(client: AsyncClient) -> None:
    """Wait while the nodes replay an archive for their first state, and print each new problem."""
    printed = None
    while (status := await client.status(consistency="weak")).bootstrap is not None:
        if (problem := status.bootstrap.problem) is not None and problem.reason != printed:
            typer.echo(f"warning: {printable(problem.message)}", err=True)
            printed = problem.reason
        if status.phase == "standby" and status.bootstrap.mode == "standby":
            return
        await asyncio.sleep(POLL_SECONDS)


async def _print_leader(group: LocalGroup, client: AsyncClient) -> None:
    spare_nodes = sum(node.running for node in group.nodes) - (len(group.nodes) // 2 + 1)
    if spare_nodes < 0:
        typer.echo("the group takes no orders until a majority of its nodes runs")
        return
    try:
        status = await client.status(consistency="strong")
    except GroupError as error:
        typer.echo(f"the group is not online: {error}", err=True)
        return
    typer.echo("standby" if status.phase == "standby" else f"online, leader: {status.leader}")
    if spare_nodes:
        for node in group.nodes:
            if node.name == status.leader and node.process is not None:
                typer.echo(f"to see the group continue without its leader: kill -9 {node.process.pid}")


def _print_nodes(group: LocalGroup) -> None:
    for node in group.nodes:
        where = node.endpoints()
        if where is not None:
            typer.echo(f"{node.name}: clients {where.clients}, probes {where.probes}, peers {where.peers}")
    typer.echo(f"logs: {group.nodes[0].directory.parent}/node-*/node.log")


async def _open(
    directory: Path, gateway_port: int | None, fix_port: int | None, group: LocalGroup, client: AsyncClient
) -> None:
    typer.echo(f"web page: {group.addresses()[0]}/")
    typer.echo(f"export ORDERBOOK_NODES={','.join(group.addresses())}")
    if group.ca is not None:
        typer.echo(f"export ORDERBOOK_CA={group.ca}")
    if (gateway_port, fix_port) != (None, None):
        await fund(client, TRADER, {})
        await start_gateways(group, directory, gateway_port, fix_port)


async def _report_exit(child: NodeProcess | ServiceProcess) -> None:
    """Wait until a running process has ended, and print why."""
    assert child.process is not None
    code = await child.process.wait()
    if code > 0:
        typer.echo(f"{child.name} exited with code {code}; the end of its log:\n{last_lines(child.log_file)}", err=True)
    else:
        typer.echo(f"{child.name} was killed ({signal.Signals(-code).name})" if code else f"{child.name} was stopped")


def _key(directory: Path) -> str:
    """Return the key of the group in ``directory``. It is created with the group."""
    file = directory / KEY_FILE
    try:
        descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    except FileExistsError:
        return file.read_text().strip()
    with os.fdopen(descriptor, "w") as opened:
        key = secrets.token_hex(16)
        opened.write(key + "\n")
    return key


def _raise(error: BaseException) -> None:
    raise error
