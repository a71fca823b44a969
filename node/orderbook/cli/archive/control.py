"""The commands of ``orderbook archive`` that a running group or a standby executes."""

from __future__ import annotations

from typing import Annotated

import typer

from orderbook.cli.framework.connection import (
    DEFAULT_NODES,
    EXIT_REJECTED,
    AsJson,
    Nodes,
    Timeout,
    run,
    with_credentials,
)
from orderbook.cli.framework.program import check_pattern
from orderbook.cli.framework.tables import print_json, print_result, printable
from orderbook.client.async_client import AsyncClient
from orderbook.protocol import patterns
from orderbook.protocol.responses import PromotionResponse
from raftgroup.lowlevel.archive import time_text


def demote(node: Nodes = DEFAULT_NODES, timeout: Timeout = 15.0, as_json: AsJson = False) -> None:
    """Freeze the group for a planned move, and print the token for promote.

    The group then rejects all commands, and is archived to its end. The command is safe to repeat.

    Example: orderbook archive demote --node https://exchange:8443
    """
    demotion = run(node, AsyncClient.demote, timeout=timeout, as_json=as_json)
    text = f"demoted at index {demotion.index}; promote the standby with --demotion {demotion.token}"
    print_result(demotion, text, as_json)


def undemote(node: Nodes = DEFAULT_NODES, timeout: Timeout = 15.0, as_json: AsJson = False) -> None:
    """Let a demoted group continue, unless a successor has fenced its archive.

    Example: orderbook archive undemote --node https://exchange:8443
    """
    run(node, AsyncClient.undemote, timeout=timeout, as_json=as_json)
    print_result({"demotion": None}, "the group executes commands again", as_json)


def promote(
    demotion: Annotated[str, typer.Option(metavar="TOKEN", help="Token from demote; then nothing is lost.")] = "",
    force: Annotated[
        bool, typer.Option("--force", help="Continue without the fence or the archive's end; reconcile afterwards.")
    ] = False,
    supersede: Annotated[
        bool, typer.Option("--supersede", help="Also fence a successor that has already taken over.")
    ] = False,
    source_index: Annotated[
        int | None, typer.Option(help="Last known index of the followed group, to count the lost entries.", min=1)
    ] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Make a standby the group, and fence the archive of the old one.

    The old group demotes itself when it finds the fence. The command is safe to repeat.

    Example: orderbook archive promote --demotion 5012-00c0ffee12345678 --node https://standby:8443
    """
    check_pattern("--demotion", patterns.DEMOTION_TOKEN, demotion)

    async def job(client: AsyncClient) -> PromotionResponse:
        return await client.promote(source_index, token=demotion, force=force, supersede=supersede)

    promoted = run(node, job, timeout=timeout, as_json=as_json)
    if as_json:
        print_json(promoted)
        return
    origin = promoted.origin
    count = "their number is unknown" if origin.lost_entries is None else f"at least {origin.lost_entries}"
    lost = f"entries after index {origin.index} ({time_text(origin.time_ms)}) are lost; {count}"
    typer.echo(f"promoted: incarnation {promoted.incarnation} starts from the state hash {origin.state_hash}")
    typer.echo("no entry is lost" if origin.is_planned else lost)
    for skipped in origin.skipped:
        typer.echo(f"skipped: {printable(skipped)}")
    if promoted.forced:
        typer.echo(f"forced, so reconcile the money: {printable(promoted.forced)}")
    typer.echo("a group with accounts now waits for: orderbook admin resume --takeover")


def check(node: Nodes = DEFAULT_NODES, timeout: Timeout = 15.0, as_json: AsJson = False) -> None:
    """Let the group read its newest chain, and begin a new one if it has a hole.

    The exit code is 1 if there was a hole.

    Example: orderbook archive check --node https://exchange:8443
    """
    hole = run(node, AsyncClient.check_archive, timeout=timeout, as_json=as_json)
    text = f"hole: {hole}; the group begins a new chain" if hole else "the newest chain is complete"
    print_result({"hole": hole}, text, as_json)
    raise typer.Exit(EXIT_REJECTED if hole else 0)


def abandon(
    url: Annotated[str, typer.Argument(help="Present URL of the archive.")],
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Give up a URL that the group can't reach, or continue without an archive.

    First change or remove archive.url on all members. No fence is left at the URL, so stop its standbys, and never
    restore from it: the result would lack later payouts, and would not stop this group.

    Example: orderbook archive abandon s3://backups/exchange --node https://exchange:8443
    """
    check_pattern("URL", patterns.ARCHIVE, url)
    run(node, lambda client: client.abandon_archive(url), timeout=timeout, as_json=as_json)
    print_result({"abandoned": url}, f"abandoned {url}; stop its standbys, and never restore from it", as_json)


COMMANDS = (
    with_credentials(demote),
    with_credentials(undemote),
    with_credentials(promote),
    with_credentials(check),
    with_credentials(abandon),
)
