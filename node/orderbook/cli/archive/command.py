"""``orderbook archive``: the commands that read an archive. ``control`` has those for a running group."""

from __future__ import annotations

import asyncio
import json
import sys
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import nullcontext
from enum import StrEnum
from importlib.util import find_spec
from pathlib import Path
from typing import Annotated, Any, NamedTuple, TypeVar

import typer
from msgspec.structs import asdict

from orderbook.book import Assets, CloseAccount, OrderBook, OrderCount, Pairs, Revoke, Suspend
from orderbook.cli.archive import control, records
from orderbook.cli.archive import export as exporting
from orderbook.cli.archive.keys import KEY_SOURCES, ensure_signing_key
from orderbook.cli.framework.connection import EXIT_REJECTED, EXIT_UNAVAILABLE, AsJson
from orderbook.cli.framework.options import LastDay, OnlyDay, Zone, period_of
from orderbook.cli.framework.output import check_files, make_output_optional, open_output, required
from orderbook.cli.framework.program import Subcommands, check_pattern
from orderbook.cli.framework.tables import PlainTable, printable, show, show_values
from orderbook.cli.venue.tokens import parse_duration
from orderbook.protocol import patterns
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.lowlevel.archive import (
    END,
    Archive,
    ArchiveError,
    Catalog,
    Log,
    Reason,
    Replay,
    Snapshot,
    Target,
    parse_target,
    read_fence,
    time_text,
)
from raftgroup.lowlevel.archive import verify as verify_chain
from raftgroup.lowlevel.member import Origin, ReplicatedState, prepare_directories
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
PublicKeys = Annotated[
    list[str] | None, typer.Option(metavar="HEX", help="Accept objects that are signed with this key; repeatable.")
]
Unverified = Annotated[bool, typer.Option("--unverified", help="Accept any signature, also on forged objects.")]
Incarnation = Annotated[str, typer.Option(metavar="HEX", help="Read this incarnation instead of the newest one.")]
Until = Annotated[str, typer.Option(metavar="INDEX|TIME", help="Last entry; by default the end of the archive.")]


class _Location(NamedTuple):
    """The arguments that select what a command reads."""

    url: str
    public_keys: list[str] | None
    unverified: bool
    credentials: Path | None
    incarnation: str


class Format(StrEnum):
    JSONL = "jsonl"
    PARQUET = "parquet"


def keygen(file: Annotated[Path, typer.Argument(help="Private key; an existing one is kept.")]) -> None:
    """Create a key that signs an archive, and print its public key.

    Nodes get the file as archive.signing_key. Keep a copy of the public key outside of the group and of the bucket.

    Example: orderbook archive keygen archive.pem
    """
    typer.echo(ensure_signing_key(file))


def list_(
    url: Url,
    public_key: PublicKeys = None,
    unverified: Unverified = False,
    credentials: Credentials = None,
    incarnation: Incarnation = "",
    as_json: AsJson = False,
) -> None:
    """Show what can be restored, the gaps, the branches and their fences.

    Example: orderbook archive list s3://backups/exchange --public-key $PUBLIC_KEY
    """
    location = _Location(url, public_key, unverified, credentials, incarnation)
    _print_contents(_read(location, lambda _, archive, catalog: _contents(archive, catalog), as_json), as_json)


def verify(
    url: Url,
    public_key: PublicKeys = None,
    unverified: Unverified = False,
    min_index: Annotated[int, typer.Option(help="Fail if the archive ends before this index.", min=0)] = 0,
    max_age: Annotated[
        str | None, typer.Option(metavar="DURATION", help="Fail if its last entry is older than this, such as 10m.")
    ] = None,
    credentials: Credentials = None,
    incarnation: Incarnation = "",
    as_json: AsJson = False,
) -> None:
    """Replay the whole archive, and check every signature and state hash.

    The exit code is also 1 if the archive has a gap, or a branch that is not signed with a given key. Only --min-index
    and --max-age detect that the newest objects were deleted. An idle group writes no objects.

    Example: orderbook archive verify s3://backups/exchange --public-key $PUBLIC_KEY --max-age 10m
    """
    try:
        oldest_ms = 0 if max_age is None else (time.time() - parse_duration(max_age, "--max-age")) * 1000
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error

    async def job(runtime: Runtime, archive: Archive, catalog: Catalog) -> Document:
        catalog.require_chains()
        for chain in catalog.chains:
            state_hash = (await verify_chain(runtime, archive, OrderBook(), chain)).state_hash
        await _read_the_rest(archive, catalog)
        failures = []
        if catalog.end < min_index:
            failures.append(f"the archive ends at index {catalog.end}, before --min-index {min_index}")
        if (end_ms := catalog.logs[-1].time_ms) < oldest_ms:
            failures.append(f"the archive ends at {time_text(end_ms)}, which is older than --max-age {max_age}")
        return await _contents(archive, catalog) | {"state_hash": f"{state_hash:016x}", "failures": failures}

    contents = _read(_Location(url, public_key, unverified, credentials, incarnation), job, as_json)
    make_output_optional()  # the exit code is the result
    _print_contents(contents, as_json)
    if not as_json:
        typer.echo(f"all hashes are equal; the last one is {contents['state_hash']}")
        for failure in contents["failures"]:
            typer.echo(f"Error: {failure}", err=True)
    raise typer.Exit(EXIT_REJECTED if contents["gaps"] or contents["ignored"] or contents["failures"] else 0)


def restore(
    url: Url,
    public_key: PublicKeys = None,
    unverified: Unverified = False,
    until: Until = "",
    directory: Annotated[
        Path | None, typer.Option("--dir", metavar="DIR", help="Write the data of a copy to this new directory.")
    ] = None,
    nodes: Annotated[int, typer.Option(help="Number of nodes of the copy.", min=1, max=99)] = 3,
    credentials: Credentials = None,
    incarnation: Incarnation = "",
    as_json: AsJson = False,
) -> None:
    """Compute the state at an index or a time, and list the transfers that it lacks.

    It also lists the later revocations, suspensions and freezes, which a group that takes over from this state keeps.
    The archive is not changed. With --dir, orderbook local --dir DIR then runs a copy for inspection, which pays
    nothing out. To replace the archived group, use orderbook local --restore, or bootstrap.mode = restore.

    Example: orderbook archive restore s3://backups/exchange --public-key $PUBLIC_KEY --until 5012 --dir copy
    """
    target = _target("--until", until)
    if directory is not None and directory.exists() and (directory.is_file() or any(directory.iterdir())):
        raise typer.BadParameter(f"--dir: {directory} is not an empty directory; a restore creates a new group")

    async def job(runtime: Runtime, archive: Archive, catalog: Catalog) -> Document:
        replay = Replay(runtime, archive, OrderBook())
        state = await _replay_to(replay, catalog, target)
        incarnation = bytes.fromhex(catalog.incarnation)
        origin = Origin(state.index, state.now_ms, state.state_hash, incarnation, counters=state.machine.counters())
        can_have_transfers = state.machine.query(Assets()) is not None or not state.machine.query(Pairs())
        after = state.index if can_have_transfers else catalog.end
        undone, unread = await exporting.transfers_after(runtime, archive, catalog, after)
        restrictions = await _later_restrictions(runtime, archive, catalog, state)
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
            "skipped": [*_ignored(archive.ignored), *replay.skipped.values(), *unread],
            "undone_transfers": undone,
            "kept_restrictions": restrictions,
        }

    restored = _read(_Location(url, public_key, unverified, credentials, incarnation), job, as_json)
    if as_json:
        typer.echo(json.dumps(restored))
    else:
        _print_restored(restored)


async def _later_restrictions(
    runtime: Runtime, archive: Archive, catalog: Catalog, state: ReplicatedState
) -> list[Document]:
    """Return what a takeover from ``state`` adds to it, from the newest state that can be replayed."""
    if state.index == catalog.end:
        return []
    newest = Replay(runtime, archive, OrderBook())
    await newest.advance(catalog)
    last = newest.proven.machine if newest.proven is not None and newest.proven.index > state.index else state.machine
    assert isinstance(last, OrderBook) and isinstance(state.machine, OrderBook)
    listed = []
    for each in last.lost_restrictions(state.machine):
        if isinstance(each, Revoke):
            listed.append((each.name, "tokens revoked"))
        elif isinstance(each, Suspend):
            listed.append((each.trader, "suspended and frozen" if each.freeze_withdrawals else "suspended"))
        elif isinstance(each, CloseAccount):
            listed.append((each.trader, "closed"))
    return [{"name": name, "restriction": restriction} for name, restriction in listed]


def export(
    url: Url,
    public_key: PublicKeys = None,
    unverified: Unverified = False,
    after: Annotated[str, typer.Option(metavar="INDEX|TIME", help="Start after this entry.")] = "",
    until: Until = "",
    day: OnlyDay = None,
    last_day: LastDay = None,
    zone: Zone = "UTC",
    audit: Annotated[bool, typer.Option("--audit", help="Export only the audit trail.")] = False,
    format: Annotated[Format, typer.Option(help="Parquet requires orderbook-group[parquet].")] = Format.JSONL,
    output: Annotated[Path | None, typer.Option(help="Write to this file instead of standard output.")] = None,
    credentials: Credentials = None,
    incarnation: Incarnation = "",
) -> None:
    """Write the events of the book, or the audit trail.

    Discard the output unless the exit code is 0, because records are written before the next hash is compared. A period
    without entries is empty. If it ends after the archive, the command writes what is archived, and prints a warning.

    Example: orderbook archive export s3://backups/exchange --public-key $PUBLIC_KEY --audit
    """
    start, end = _target("--after", after), _target("--until", until)
    if (period := period_of(day, last_day, zone)) is not None:  # an explicit bound cuts the days short
        start = start if after else Target(time_ms=period.start_ms - 1)
        end = end if until else Target(time_ms=period.end_ms - 1)
    if start.time_ms is not None and end.time_ms is not None and start.time_ms > end.time_ms:
        raise typer.BadParameter(f"the period ends at {time_text(end.time_ms)}, before its start")
    if format is Format.PARQUET and (output is None or find_spec("pyarrow") is None):
        raise typer.BadParameter("--format parquet requires --output, and the package orderbook-group[parquet]")
    check_files({}, {"--output": output})
    writing = records.parquet if format is Format.PARQUET else records.json_lines

    async def job(runtime: Runtime, archive: Archive, catalog: Catalog) -> None:
        for line in _ignored(archive.ignored):
            typer.echo(f"warning: {line}", err=True)
        last = await exporting.last_index(archive, catalog, end)
        before = catalog.chains[0].first if start == END else await exporting.last_index(archive, catalog, start)
        if max(start.time_ms or 0, end.time_ms or 0) > (end_ms := catalog.logs[-1].time_ms):
            typer.echo(f"warning: the archive ends at {time_text(end_ms)}; the group may have later entries", err=True)
        with open_output(output) if output else nullcontext(sys.stdout.buffer) as file, writing(file) as write:
            await exporting.export(runtime, archive, catalog, range(before + 1, last + 1), write, audit=audit)

    _read(_Location(url, public_key, unverified, credentials, incarnation), job, as_json=False)


archive = Subcommands(
    """Read or restore an archive, and move a group to a standby.

    list, verify, restore and export read the store directly. All commands after keygen need a running node.

    Exit codes: 0 done, 1 rejected (a gap, a damaged object, wrong credentials), 2 invalid arguments, 3 the store or the
    group is unavailable, 4 outcome unknown.

    Example: orderbook archive list file:///var/backups/exchange --public-key $PUBLIC_KEY
    """,
    (list_, verify, restore, export, keygen, *control.COMMANDS),
)


def _target(option: str, text: str) -> Target:
    try:
        return parse_target(text)
    except ValueError as error:
        raise typer.BadParameter(f"{option}: {error}") from error


def _read(location: _Location, job: Callable[[Runtime, Archive, Catalog], Awaitable[T]], as_json: bool) -> T:
    """Run ``job`` on an archive. If it fails, print the error and exit."""
    from raftgroup.archive.object_store import ObjectStoreBucket  # the help starts faster without it

    check_pattern("URL", patterns.ARCHIVE, location.url)
    check_pattern("--incarnation", patterns.INCARNATION, location.incarnation)
    check_pattern("--public-key", patterns.PUBLIC_KEY, *location.public_keys or ())
    if bool(location.public_keys) == location.unverified:
        raise typer.BadParameter(f"give either --public-key, which is {KEY_SOURCES}, or --unverified")

    def failed(error: BaseException) -> None:
        raise error

    async def main() -> T:
        archive = Archive(ObjectStoreBucket(location.url, location.credentials), location.public_keys or None)
        return await job(AsyncioRuntime(failed), archive, await archive.catalog(location.incarnation))

    try:
        return asyncio.run(main())
    except ArchiveError as error:
        make_output_optional()
        message = f"{error}; the key is {KEY_SOURCES}" if error.reason is Reason.WRONG_KEY else str(error)
        if as_json:
            typer.echo(json.dumps({"error": {"reason": error.reason, "message": message}}))
        else:
            typer.echo(f"Error: {error.reason}: {printable(message)}", err=True)
        raise typer.Exit(EXIT_UNAVAILABLE if error.reason is Reason.UNAVAILABLE else EXIT_REJECTED) from error


async def _read_the_rest(archive: Archive, catalog: Catalog) -> None:
    """Check the signatures of the objects that no chain needs. Raises ArchiveError."""
    used = {name for chain in catalog.chains for name in (*chain.snapshots, *chain.logs)}
    for names, kind in ((catalog.snapshots, Snapshot), (catalog.logs, Log)):
        for name in names:
            if name not in used:
                await archive.read(name, kind)


async def _replay_to(replay: Replay, catalog: Catalog, target: Target) -> ReplicatedState:
    """Return the state at a target. Raises ArchiveError, also if only the last objects can't be replayed."""
    await (replay.advance(catalog) if target == END else replay.restore(catalog, target))
    assert replay.proven is not None  # both raise otherwise
    if target == END and (index := replay.proven.index) < catalog.end:
        cause = "; ".join(replay.skipped.values()) or f"the entry {index + 1} is missing"
        message = f"the archive ends at index {catalog.end}, but {cause}; --until {index} restores the state before"
        raise ArchiveError(Reason.DAMAGED if replay.skipped else Reason.GAP, message)
    return replay.proven


def _ignored(incarnations: list[str]) -> Iterator[str]:
    return (f"the branch {each} is ignored: it is not signed for this URL with a given key" for each in incarnations)


async def _contents(archive: Archive, catalog: Catalog) -> Document:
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
    branches = []
    for branch in await archive.branches():
        fence = await read_fence(archive.bucket, branch.number)
        branches.append(asdict(branch) | {"fence": fence and asdict(fence)})
    found = {"incarnation": catalog.incarnation, "chains": chains, "gaps": [asdict(gap) for gap in catalog.gaps]}
    return found | {"branches": branches, "ignored": archive.ignored}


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
    for branch in contents["branches"]:
        typer.echo(printable(_branch_text(branch)))
    for line in _ignored(contents["ignored"]):
        typer.echo(line)


def _branch_text(branch: Document) -> str:
    text, fence = f"branch {branch['number']}: {branch['incarnation']}", branch["fence"]
    if branch["parent"]:
        where = f" at {branch['parent_url']}" if branch["parent_url"] else ""
        text += f", continues {branch['parent']}{where} after index {branch['shared']}"
    if fence is not None:
        text += f", fenced by {fence['successor']} at {fence['url']}" if fence["url"] else ", has an unreadable fence"
    return text


def _print_restored(restored: Document) -> None:
    skipped, undone = restored.pop("skipped"), restored.pop("undone_transfers")
    restrictions = restored.pop("kept_restrictions")
    show_values(restored | {"index": str(restored["index"])})
    for line in skipped:
        typer.echo(f"skipped: {printable(line)}")
    if restrictions:
        typer.echo("a takeover from this state keeps these later restrictions:")
    for each in restrictions:
        typer.echo(f"  {printable(each['name'])}: {each['restriction']}")
    if undone:
        typer.echo("a takeover from this state undoes these transfers, which must then be reconciled:")
        columns = ("index", "time", "reference", "type", "status", "trader", "asset", "amount", "is_credit")
        table = PlainTable(*columns)
        for transfer in undone:
            table.add_row(*(str(transfer[column]) for column in columns))
        show(table)
