"""``orderbook match``: execute a command file with the matching engine alone."""

from __future__ import annotations

import json
import sys
from collections import Counter
from collections.abc import Iterable
from contextlib import ExitStack
from itertools import chain, groupby
from operator import attrgetter
from pathlib import Path
from typing import IO, Annotated, Any

import typer

from orderbook.book import OrderBook, Pairs, TopOfBook
from orderbook.book.messages.constants import MAX_INTEGER
from orderbook.cli.framework.output import STANDARD, check_files
from orderbook.cli.match.files import (
    FORMAT_HELP,
    FileFormat,
    check_commands,
    describe,
    event_line,
    open_writer,
    read_commands,
    read_pairs,
)
from orderbook.cli.match.lobster import Deviation, describe_deviations
from orderbook.cli.match.matcher import InvalidLine, Line, Matcher

Instruments = Annotated[
    Path | None, typer.Option(help="Tick and lot of each pair. Commands for other pairs are rejected.")
]
Events = Annotated[Path | None, typer.Option(help="Write one JSON object per event to this file.", allow_dash=True)]
Book = Annotated[Path | None, typer.Option(help="Write the final book to this file, as JSON.", allow_dash=True)]
Format = Annotated[FileFormat, typer.Option(help="Format of the command file.")]
SummaryAsJson = Annotated[bool, typer.Option("--json", help="Print the summary as JSON.")]


def match(
    file: Annotated[
        Path, typer.Argument(help=f"Command file; - reads standard input.\n\n{FORMAT_HELP}", allow_dash=True)
    ],
    instruments: Instruments = None,
    events: Events = None,
    book: Book = None,
    format: Format = FileFormat.JSONL,
    as_json: SummaryAsJson = False,
) -> None:
    """Execute a command file with the matching engine alone, without a group.

    A rejected command is an event, and the next one is executed. If a file of JSON has an invalid line, such as
    one with an unknown key, nothing is executed. In a pipe or a LOBSTER file, an invalid line ends the run.

    Exit codes: 0 done, 2 invalid line or arguments, 5 an output could not be written.

    Example: orderbook match orders.jsonl --events fills.jsonl --book -
    """
    check_files({"FILE": file, "--instruments": instruments}, {"--events": events, "--book": book})
    deviations = Counter[Deviation]()
    try:
        matcher = Matcher(read_pairs(file, instruments, format))
        check_commands(file, format)
        with ExitStack() as opened:
            lines: Iterable[bytes] = sys.stdin.buffer if file == STANDARD else opened.enter_context(file.open("rb"))
            output = None if events is None else open_writer(events, opened)
            _execute(matcher, read_commands(lines, file, format, deviations), output)
        if book is not None:
            with ExitStack() as opened:
                open_writer(book, opened).write(json.dumps(_final_book(matcher.book)) + "\n")
    except (InvalidLine, ValueError, OSError) as error:
        typer.echo(f"Error: {describe(error, file)}", err=True)
        raise typer.Exit(2) from error
    _summarize(matcher, deviations, as_json, to_stderr=STANDARD in (events, book))


def _execute(matcher: Matcher, commands: Iterable[Line], output: IO[str] | None) -> None:
    for number, of_one_line in groupby(commands, attrgetter("number")):
        for ordinal, event in enumerate(chain.from_iterable(map(matcher.execute, of_one_line))):
            if output is not None:
                output.write(event_line(event, number, (number, ordinal)))


def _final_book(book: OrderBook) -> dict[str, dict[str, Any]]:
    final = {}
    for pair in book.query(Pairs()):
        view = book.query(TopOfBook(pair.pair, MAX_INTEGER))
        final[pair.pair] = {"bids": view.bids, "asks": view.asks}
    return final


def _summarize(matcher: Matcher, deviations: Counter[Deviation], as_json: bool, *, to_stderr: bool) -> None:
    counts = {kind.name.lower(): count for kind, count in matcher.counts.items() if count}
    state_hash = f"{matcher.book.state_hash:016x}"
    summary = {"lines": matcher.lines, "events": counts, "deviations": deviations, "state_hash": state_hash}
    if as_json:
        typer.echo(json.dumps(summary), err=to_stderr)
        return
    events = ", ".join(f"{count} {name}" for name, count in counts.items()) or "no events"
    typer.echo(
        f"{matcher.lines} commands: {events}; state hash {state_hash}{describe_deviations(deviations)}", err=to_stderr
    )
