"""``orderbook replay``: execute a command file in a running group, each command exactly once."""

from __future__ import annotations

import asyncio
import json
import signal
from collections import Counter
from contextlib import ExitStack, suppress
from pathlib import Path
from random import Random
from typing import Annotated, NamedTuple

import typer
from rich.console import Console
from rich.progress import BarColumn, MofNCompleteColumn, Progress, TextColumn, TimeElapsedColumn, TimeRemainingColumn

from orderbook.book import DefinePair, Side
from orderbook.cli.framework.connection import DEFAULT_NODES, EXIT_USAGE, Nodes, connect, exit_code_of, parse_nodes
from orderbook.cli.framework.output import EXIT_OUTPUT_FAILED, STANDARD, OutputError, check_files, make_output_optional
from orderbook.cli.match.command import Book, Events, Format, Instruments, SummaryAsJson
from orderbook.cli.match.files import (
    FORMAT_HELP,
    FileFormat,
    check_commands,
    describe,
    open_writer,
    read_commands,
    read_pairs,
)
from orderbook.cli.match.lobster import Deviation, describe_deviations
from orderbook.cli.match.matcher import InvalidLine
from orderbook.cli.replay.batches import BatchLimits, divide
from orderbook.cli.replay.checkpoint import Checkpoint, CheckpointError, digest_source, temporary_of
from orderbook.cli.replay.run import EventFile, Pace, PairConflict, Replay
from orderbook.client.async_client import AsyncClient
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import Depth
from raftgroup.backoff import Backoff
from raftgroup.lowlevel.client import (
    MAX_COMMANDS,
    GroupError,
    Opened,
    RequestRejected,
    SessionClient,
    SessionLost,
    Unavailable,
)

EXIT_INTERRUPTED = 130
SESSION_TIMEOUT_MS = 3_600_000  # how long an interrupted replay can be resumed
POLL_SECONDS = 0.05
SLICE_SECONDS = 0.01  # with --speed, commands of the same slice of real time are sent together


class Options(NamedTuple):
    file: Path
    instruments: Path | None
    events: Path | None
    book: Path | None
    format: FileFormat
    speed: float
    checkpoint: Path
    batch: int
    timeout: float
    deviations: Counter[Deviation]  # filled while the file is read


def replay(
    file: Annotated[Path, typer.Argument(help=f"Command file.\n\n{FORMAT_HELP}", exists=True, dir_okay=False)],
    node: Nodes = DEFAULT_NODES,
    instruments: Instruments = None,
    events: Events = None,
    book: Book = None,
    speed: Annotated[
        float,
        typer.Option(metavar="FACTOR", help="1: as recorded, 10: ten times as fast, 0: as fast as possible.", min=0),
    ] = 0.0,
    format: Format = FileFormat.JSONL,
    state: Annotated[
        Path | None, typer.Option(help="Checkpoint file for resuming; by default <FILE>.replay.json.")
    ] = None,
    batch: Annotated[int, typer.Option(help="Commands per batch.", min=1, max=MAX_COMMANDS)] = 500,
    timeout: Annotated[float, typer.Option(help="Give up after this time without an answer.", min=1)] = 60.0,
    as_json: SummaryAsJson = False,
) -> None:
    """Execute a command file in a running group.

    Each command is executed exactly once, even if nodes fail or the replay is interrupted. To resume an interrupted
    replay, run the same command again.

    If a file of JSON has an invalid line, such as one with an unknown key, nothing is sent.

    A rejected command is an event, and the next one is executed. The file of --events contains only events that the
    commands caused, and not, for example, the expiry of an order. A batch matches at most 8,192 resting orders. Further
    fills are missing in the file, and meanwhile the pair rejects orders as pair_busy; use a smaller --batch then.

    Exit codes: 0 done, 1 rejected, 2 invalid line or arguments, 3 unavailable, 4 outcome unknown: the session expired
    while the replay was interrupted, 5 an output could not be written, 130 interrupted. After 3, 5 and 130 the replay
    can be resumed.

    Example: orderbook replay orders.jsonl --node http://127.0.0.1:8443 --events events.jsonl --book book.json
    """
    path = state or file.with_name(file.name + ".replay.json")
    options = Options(file, instruments, events, book, format, speed, path, batch, timeout, Counter())
    addresses = parse_nodes(node)
    reads = {"FILE": file, "--instruments": instruments}
    states = {"--state": path, "the temporary file of --state": temporary_of(path)}
    check_files(reads, {"--events": events, "--book": book, **states})
    done = _run_or_exit(options, addresses)
    make_output_optional()  # the replay is complete and must not be repeated
    _summarize(done, options.deviations, as_json, to_stderr=STANDARD in (events, book))


def _run_or_exit(options: Options, addresses: list[str]) -> Checkpoint:
    """Run the replay. If it fails or is interrupted, print the reason and exit."""
    path = options.checkpoint
    try:
        check_commands(options.file, options.format, lambda lines: divide(lines, (), BatchLimits(options.batch)))
        done = asyncio.run(_interruptible(options, addresses))
    except (InvalidLine, CheckpointError, ValueError, OSError) as error:
        typer.echo(f"Error: {describe(error, options.file)}", err=True)
        raise typer.Exit(EXIT_USAGE) from error
    except GroupError as error:
        _explain(error, path)
        raise typer.Exit(exit_code_of(error)) from error
    except OutputError as error:
        error.report()
        typer.echo(f"to resume from {path}, run the same command again", err=True)
        raise typer.Exit(EXIT_OUTPUT_FAILED) from error
    if done is None:
        typer.echo(f"interrupted; to resume from {path}, run the same command again", err=True)
        raise typer.Exit(EXIT_INTERRUPTED)
    return done


async def _interruptible(options: Options, addresses: list[str]) -> Checkpoint | None:
    """Run the replay. Return None if a signal interrupted it."""
    task = asyncio.current_task()
    assert task is not None
    loop = asyncio.get_running_loop()
    for number in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(number, task.cancel)
    try:
        return await connect(addresses, lambda client: _replay(options, client), timeout=options.timeout)
    except asyncio.CancelledError:
        return None


async def _replay(options: Options, client: AsyncClient) -> Checkpoint:
    pairs = read_pairs(options.file, options.instruments, options.format)
    determining = {
        "format": options.format.value,
        "pairs": None if pairs is None else [DefinePair(p).encoded() for p in pairs],
    }
    source, total = digest_source(options.file, determining)
    session = client.open_session(timeout_ms=SESSION_TIMEOUT_MS)
    checkpoint = await _begin(options, client, source, session)
    session.resume(checkpoint.session, checkpoint.recorded, checkpoint.timeout_ms)
    with ExitStack() as opened:
        output = EventFile(options.events, checkpoint.events_bytes)
        opened.callback(output.close)
        lines = opened.enter_context(options.file.open("rb"))
        advance = opened.enter_context(_ProgressBar(total, checkpoint.lines)).advance
        run = Replay(session, checkpoint, options.checkpoint, output, options.timeout, advance)
        commands = read_commands(lines, options.file, options.format, options.deviations)
        limits = BatchLimits(checkpoint.commands, checkpoint.slice_ms)
        await run.run(divide(commands, pairs, limits), Pace(options.speed))
    if options.book is not None:
        await _write_book(options.book, client, checkpoint.index, options.timeout)
    ended = asyncio.Event()
    session.close(ended.set)
    await ended.wait()
    options.checkpoint.unlink(missing_ok=True)
    return checkpoint


async def _begin(options: Options, client: AsyncClient, source: str, session: SessionClient) -> Checkpoint:
    """Load the checkpoint of an interrupted replay, or open a session and create one.

    Raises CheckpointError, SessionLost, and RequestRejected if the group opens no session.
    """
    events = None if options.events is None else str(options.events)
    checkpoint = Checkpoint.load(options.checkpoint)
    incarnation = (await client.status()).incarnation
    if checkpoint is None:
        id, timeout_ms = await _reserve(session)
        slice_ms = max(1, round(SLICE_SECONDS * 1000 * options.speed)) if options.speed else 0
        checkpoint = Checkpoint(source, incarnation, id, timeout_ms, options.batch, slice_ms, events)
        checkpoint.save(options.checkpoint)
        return checkpoint
    if checkpoint.source != source:
        raise CheckpointError(
            f"{options.checkpoint} belongs to another file, format or instruments; finish that replay, or delete the "
            "checkpoint to start again"
        )
    if checkpoint.events != events:
        raise CheckpointError(
            f"the interrupted replay wrote its events to {checkpoint.events or 'no file'}; use the same --events"
        )
    if checkpoint.incarnation != incarnation:
        raise SessionLost(f"this is another group, or it was recovered since: its incarnation is {incarnation}")
    typer.echo(f"resuming after line {checkpoint.line}", err=True)
    return checkpoint


async def _reserve(session: SessionClient) -> Opened:
    """Open a session. Its id must be in the checkpoint before the first command is sent."""
    answers: asyncio.Queue[tuple[Opened | None, GroupError | None]] = asyncio.Queue()
    backoff = Backoff(Random())
    while True:
        session.reserve(lambda opened, error: answers.put_nowait((opened, error)))
        opened, error = await answers.get()
        if opened is not None:
            return opened
        if isinstance(error, RequestRejected):
            raise error
        await asyncio.sleep(backoff.next())


class _ProgressBar:
    """A progress bar on standard error, if that is a terminal."""

    def __init__(self, total: int, done: int) -> None:
        columns = (TextColumn("replay"), BarColumn(), MofNCompleteColumn(), TimeElapsedColumn(), TimeRemainingColumn())
        console = Console(stderr=True)
        self._progress = Progress(*columns, console=console, disable=not console.is_terminal)
        self._task = self._progress.add_task("replay", total=total, completed=done)

    def advance(self, lines: int) -> None:
        self._progress.advance(self._task, lines)

    def __enter__(self) -> _ProgressBar:
        self._progress.start()
        return self

    def __exit__(self, *_error: object) -> None:
        self._progress.stop()


async def _write_book(path: Path, client: AsyncClient, index: int, timeout: float) -> None:
    """Write the book of all pairs, as it is at ``index`` or later."""
    names = list(await client.pairs())
    try:
        async with asyncio.timeout(timeout):
            depth = await _read_book(client, index)
    except TimeoutError as error:
        raise Unavailable("deadline") from error
    final = {name: {"bids": depth.side(name, Side.BID), "asks": depth.side(name, Side.ASK)} for name in names}
    with ExitStack() as opened:
        output = open_writer(path, opened)
        output.write(json.dumps(final) + "\n")
        output.flush()  # before the checkpoint is deleted


async def _read_book(client: AsyncClient, index: int) -> Depth:
    """Follow the feed of the book until it includes ``index``. A query would limit the number of levels."""
    depth, feed = Depth(), client.open_feed(FeedKind.BOOK)
    while feed.token is None or feed.token.next <= (index, 0):
        with suppress(TimeoutError):  # the token also advances without an item
            await feed.wait(POLL_SECONDS)
            depth.apply(await anext(feed))
    await feed.close()
    return depth


def _explain(error: GroupError, checkpoint: Path) -> None:
    typer.echo(f"Error: {error}", err=True)
    if isinstance(error, SessionLost):
        message = (
            f"commands after the last line in {checkpoint} may have been executed, and are not sent again; "
            "check the book, and delete this file to start again"
        )
        typer.echo(message, err=True)
    elif isinstance(error, Unavailable):
        typer.echo(f"to resume from {checkpoint}, run the same command again", err=True)
    elif isinstance(error, PairConflict):
        typer.echo("no orders were sent", err=True)


def _summarize(done: Checkpoint, deviations: Counter[Deviation], as_json: bool, *, to_stderr: bool) -> None:
    summary = {"lines": done.lines, "events": done.counts, "deviations": deviations, "index": done.index}
    if as_json:
        typer.echo(json.dumps(summary), err=to_stderr)
        return
    events = ", ".join(f"{count} {name}" for name, count in done.counts.items()) or "no events"
    typer.echo(
        f"{done.lines} commands: {events}; log index {done.index}{describe_deviations(deviations)}", err=to_stderr
    )
