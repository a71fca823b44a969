"""``orderbook archive``: inspect, verify, restore and export an archive, and promote a standby."""

from __future__ import annotations

import asyncio
import json
import re
import sys
from collections.abc import Awaitable, Callable
from contextlib import nullcontext
from enum import StrEnum
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated, Any, TypeVar

import typer
from msgspec.structs import asdict

from orderbook.book import OrderBook, OrderCount
from orderbook.cli.archive import export as exporting
from orderbook.cli.archive import records
from orderbook.cli.connection import (
    DEFAULT_NODES,
    EXIT_REJECTED,
    EXIT_UNAVAILABLE,
    AsJson,
    Nodes,
    Patience,
    run,
    with_credentials,
)
from orderbook.cli.output import check_files, make_output_optional, open_output, required
from orderbook.cli.program import Subcommands
from orderbook.cli.tables import PlainTable, print_json, printable, show, show_values
from orderbook.protocol import patterns
from raftgroup.archive import reader
from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.catalog import Catalog
from raftgroup.archive.target import Target, parse_target, time_text
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.groups.archive_state import Origin
from raftgroup.groups.source import prepare_directories
from raftgroup.runtime import Runtime
from raftgroup.storage import Disk

T = TypeVar("T")
Document = dict[str, Any]

Url = Annotated[
    str, typer.Argument(envvar="ORDERBOOK_ARCHIVE__URL", help="s3://BUCKET/PATH, gs://..., az://... or file:///PATH.")
]
Credentials = Annotated[
    Path | None,
    typer.Option(
        envvar="ORDERBOOK_ARCHIVE__CREDENTIALS",
        metavar="DIR",
        help="Directory with a file for each variable, such as AWS_ACCESS_KEY_ID. Default: the environment.",
    ),
]
Incarnation = Annotated[str, typer.Option(metavar="HEX", help="Read this incarnation instead of the newest one.")]
Until = Annotated[str, typer.Option(metavar="INDEX|TIME", help="Last entry; by default the end of the archive.")]


class Format(StrEnum):
    JSONL = "jsonl"
    PARQUET = "parquet"


def list_(url: Url, credentials: Credentials = None, incarnation: Incarnation = "", as_json: AsJson = False) -> None:
    """Show what can be restored, and the gaps.

    Example: orderbook archive list s3://backups/exchange
    """

    async def job(_runtime: Runtime, bucket: Bucket, catalog: Catalog) -> Document:
        return _contents(catalog) | {"branches": [asdict(branch) for branch in await reader.read_branches(bucket)]}

    _print_contents(_read(url, credentials, incarnation, job, as_json), as_json)


def verify(url: Url, credentials: Credentials = None, incarnation: Incarnation = "", as_json: AsJson = False) -> None:
    """Replay the whole archive, and compare every state hash.

    The exit code is also 1 if the archive has a gap.

    Example: orderbook archive verify s3://backups/exchange
    """

    async def job(runtime: Runtime, bucket: Bucket, catalog: Catalog) -> Document:
        catalog.require_chains()
        for chain in catalog.chains:
            state_hash = (await reader.verify(runtime, bucket, OrderBook(), chain)).state_hash
        return _contents(catalog) | {"state_hash": f"{state_hash:016x}"}

    contents = _read(url, credentials, incarnation, job, as_json)
    make_output_optional()  # the exit code is the result
    _print_contents(contents, as_json)
    if not as_json:
        typer.echo(f"all hashes are equal; the last one is {contents['state_hash']}")
    raise typer.Exit(EXIT_REJECTED if contents["gaps"] else 0)


def restore(
    url: Url,
    until: Until = "",
    directory: Annotated[
        Path | None, typer.Option("--dir", metavar="DIR", help="Write the data of a new group to this new directory.")
    ] = None,
    nodes: Annotated[int, typer.Option(help="Number of nodes of the new group.", min=1, max=99)] = 3,
    credentials: Credentials = None,
    incarnation: Incarnation = "",
    as_json: AsJson = False,
) -> None:
    """Restore the state at an index or a time, and prove it by its hash.

    Start the new group with orderbook local --dir DIR. Without --dir, nothing is written.

    Example: orderbook archive restore s3://backups/exchange --until 2026-03-17T09:30:00Z --dir tuesday
    """
    target = _target("--until", until)
    if directory is not None and directory.exists() and (directory.is_file() or any(directory.iterdir())):
        raise typer.BadParameter(f"--dir: {directory} is not an empty directory; a restore creates a new group")

    async def job(runtime: Runtime, bucket: Bucket, catalog: Catalog) -> Document:
        replay = reader.Replay(runtime, bucket, OrderBook())
        await replay.restore(catalog, target)
        state = replay.state
        origin = Origin(state.index, state.now_ms, state.state_hash, bytes.fromhex(catalog.incarnation))
        if directory is not None:
            members = {f"node-{number}": f"{directory}/node-{number}/member" for number in range(1, nodes + 1)}
            with required(str(directory)):
                await prepare_directories(runtime, Disk(), members, state, origin)
        return {
            "incarnation": catalog.incarnation,
            "index": origin.index,
            "time": time_text(origin.time_ms),
            "state_hash": f"{origin.state_hash:016x}",
            "resting_orders": state.machine.query(OrderCount()),
        }

    restored = _read(url, credentials, incarnation, job, as_json)
    if as_json:
        typer.echo(json.dumps(restored))
    else:
        show_values(restored | {"index": str(restored["index"])})


def export(
    url: Url,
    after: Annotated[str, typer.Option(metavar="INDEX|TIME", help="Start after this entry.")] = "",
    until: Until = "",
    audit: Annotated[bool, typer.Option("--audit", help="Export only the audit trail.")] = False,
    format: Annotated[Format, typer.Option(help="Parquet requires orderbook-group[parquet].")] = Format.JSONL,
    output: Annotated[Path | None, typer.Option(help="Write to this file instead of standard output.")] = None,
    credentials: Credentials = None,
    incarnation: Incarnation = "",
) -> None:
    """Write the events of the book, or the audit trail.

    Discard the output unless the exit code is 0, because records are written before the next hash is compared.

    Example: orderbook archive export s3://backups/exchange --format parquet --output events.parquet
    """
    start, end = _target("--after", after), _target("--until", until)
    if format is Format.PARQUET and (output is None or find_spec("pyarrow") is None):
        raise typer.BadParameter("--format parquet requires --output, and the package orderbook-group[parquet]")
    check_files({}, {"--output": output})
    writing = records.parquet if format is Format.PARQUET else records.json_lines

    async def job(runtime: Runtime, bucket: Bucket, catalog: Catalog) -> None:
        last = await reader.index_of(bucket, catalog, end)
        before = await reader.index_of(bucket, catalog, start) if after else catalog.chains[0].first
        with open_output(output) if output else nullcontext(sys.stdout.buffer) as file, writing(file) as write:
            await exporting.export(runtime, bucket, catalog, range(before + 1, last + 1), write, audit)

    _read(url, credentials, incarnation, job, as_json=False)


def promote(
    source_index: Annotated[
        int | None, typer.Option(help="Last known index of the followed group, to count the lost entries.", min=1)
    ] = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Make a standby a group that accepts orders.

    Stop the followed group first; a promotion doesn't. The command is safe to repeat.

    Example: orderbook archive promote --node https://standby:8443
    """
    promoted = run(node, lambda client: client.promote(source_index), patience=patience, as_json=as_json)
    if as_json:
        print_json(promoted)
        return
    origin = promoted.origin
    count = "their number is unknown" if origin.lost_entries is None else f"at least {origin.lost_entries}"
    typer.echo(f"promoted: incarnation {promoted.incarnation} starts from the state hash {origin.state_hash}")
    typer.echo(f"entries after index {origin.index} ({time_text(origin.time_ms)}) are lost; {count}")


archive = Subcommands(
    """Inspect, verify, restore or export an archive, or promote a standby.

    Only promote needs a running node.

    Exit codes: 0 done, 1 rejected (a gap, a damaged object, wrong credentials), 2 invalid arguments, 3 the store or the
    standby is unavailable, 4 the outcome of a promotion is unknown.

    Example: orderbook archive list file:///var/backups/exchange
    """,
    (list_, verify, restore, export, with_credentials(promote)),
)


def _target(option: str, text: str) -> Target:
    try:
        return parse_target(text)
    except ValueError as error:
        raise typer.BadParameter(f"{option}: {error}") from error


def _read(
    url: str,
    credentials: Path | None,
    incarnation: str,
    job: Callable[[Runtime, Bucket, Catalog], Awaitable[T]],
    as_json: bool,
) -> T:
    """Run ``job`` on an archive. If it fails, print the error and exit."""
    from raftgroup.archive.object_store import ObjectStoreBucket  # the help starts faster without it

    if not re.fullmatch(patterns.ARCHIVE, url):
        raise typer.BadParameter(f"URL: {patterns.MEANINGS[patterns.ARCHIVE]}")

    def failed(error: BaseException) -> None:
        raise error

    async def main() -> T:
        bucket = ObjectStoreBucket(url, credentials)
        return await job(AsyncioRuntime(failed), bucket, await reader.read_catalog(bucket, incarnation))

    try:
        return asyncio.run(main())
    except ArchiveError as error:
        make_output_optional()
        if as_json:
            typer.echo(json.dumps({"error": {"reason": error.reason, "message": str(error)}}))
        else:
            typer.echo(f"Error: {error.reason}: {printable(str(error))}", err=True)
        raise typer.Exit(EXIT_UNAVAILABLE if error.reason is Reason.UNAVAILABLE else EXIT_REJECTED) from error


def _contents(catalog: Catalog) -> Document:
    chains = [
        {
            "first": max(chain.first, 1),
            "last": chain.last,
            "from": time_text(chain.time_after(chain.first)),
            "until": time_text(chain.logs[-1].time_ms),
            "objects": len(chain.logs),
            "snapshots": sum(snapshot.index > 0 for snapshot in chain.snapshots),
        }
        for chain in catalog.chains
    ]
    return {"incarnation": catalog.incarnation, "chains": chains, "gaps": [asdict(gap) for gap in catalog.gaps]}


def _print_contents(contents: Document, as_json: bool) -> None:
    if as_json:
        typer.echo(json.dumps(contents))
        return
    typer.echo(f"incarnation: {contents['incarnation']}")
    table = PlainTable("first", "last", "from", "until", "objects", "snapshots")
    for chain in contents["chains"]:
        table.add_row(*map(str, chain.values()))
    show(table)
    for gap in contents["gaps"]:
        typer.echo(f"gap: the entries {gap['first']} to {gap['last']} can't be replayed")
    for branch in contents.get("branches", ()):
        if branch["incarnation"] != contents["incarnation"]:
            typer.echo(f"other incarnation: {printable(branch['incarnation'])}")
