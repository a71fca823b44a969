"""``kubectl orderbook top``: show the leader, the load of each node, and the best prices, live."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Annotated, NamedTuple

import aiohttp
import typer
from rich.console import Console, Group
from rich.text import Text

from orderbook.cli.framework.connection import EXIT_UNAVAILABLE
from orderbook.cli.framework.tables import PlainTable, printable, show
from orderbook.cli.watch.group_view import LeaderChanges
from orderbook.cli.watch.screen import MAX_CHANGES, can_draw, clock, keep_drawn, leadership_line
from orderbook_operator.plugin.endpoints import GroupAccess, Trust, list_pods, open_endpoints
from orderbook_operator.plugin.kubernetes import CommandError, open_kubernetes, reports_errors
from orderbook_operator.plugin.metrics import read_text
from orderbook_operator.plugin.options import SUBJECT, AsJson, Context, GroupName, Location, Login, Namespace
from orderbook_operator.plugin.rates import (
    NodeRates,
    PairRates,
    Scrape,
    commit_index,
    document,
    leadership,
    pair_rates,
    parse_metrics,
    rates,
)

SCRAPE_SECONDS = 2.0
METRICS_BYTES = 16 << 20  # more than enough for 1,024 pairs
WIDE = 110  # width of a terminal for all columns


@reports_errors
def top(
    group: GroupName,
    interval: Annotated[float, typer.Option(help="Time between two updates.", min=0.2, max=60.0)] = 2.0,
    once: Annotated[bool, typer.Option("--once", help="Print the rates of one interval and exit.")] = False,
    namespace: Namespace = None,
    context: Context = None,
    as_json: AsJson = False,
) -> None:
    """Show the leader, the load of each node, and the best prices, live.

    Rates are per second, prices in ticks. The data comes from the nodes' metrics, and needs no token.

    Exit codes: 0 done, 1 not permitted, 2 invalid arguments, 3 no node answers.

    Example: kubectl orderbook top eth --interval 1
    """
    location = Location(namespace, context)
    found, login = asyncio.run(_found(location, group)), Login(SUBJECT, "observer")
    with open_endpoints(found, login, all_pods=True, probes=True) as endpoints, suppress(KeyboardInterrupt):
        asyncio.run(_follow(group, endpoints.probes, interval, once=once, as_json=as_json))


async def _found(location: Location, group: str) -> GroupAccess:
    """Find the group without a token, since its metrics are public."""
    async with open_kubernetes(location) as kubernetes:
        resource = await kubernetes.group(group)
        return GroupAccess(kubernetes, resource, await list_pods(kubernetes, group), Trust(), None)


async def _follow(group: str, probes: Mapping[str, str], interval: float, *, once: bool, as_json: bool) -> None:
    if not probes:
        raise CommandError(f"{group} has no known members", EXIT_UNAVAILABLE)
    view = TopView(sorted(probes, key=lambda name: (len(name), name)))
    console, changed = Console(), asyncio.Event()
    async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=SCRAPE_SECONDS)) as http:
        view.update(await scrape_nodes(http, probes), _now_ms())
        is_drawn = not once and not as_json and can_draw(console)
        drawing = asyncio.create_task(keep_drawn(console, view.drawn, changed)) if is_drawn else None
        try:
            while drawing is None or not drawing.done():
                await asyncio.sleep(interval)
                view.update(await scrape_nodes(http, probes), _now_ms())
                changed.set()
                if as_json:
                    typer.echo(json.dumps(document(view.rows)))
                elif drawing is None:
                    show(view.plain())
                if once:
                    _fail_if_unreachable(view.now)
                    return
            await drawing
        finally:
            if drawing is not None:
                drawing.cancel()
                await asyncio.gather(drawing, return_exceptions=True)


def _now_ms() -> int:
    return round(time.time() * 1000)


class TopView:
    """The current rates, and recent changes of the leader."""

    def __init__(self, names: list[str]) -> None:
        self.now: Mapping[str, Scrape | str] = {}
        self.rows: list[NodeRates] = []
        self._names = names
        self._pairs: list[PairRates] = []
        self._changes = LeaderChanges()
        self._unreachable_since_ms: int | None = None

    def update(self, found: Mapping[str, Scrape | str], now_ms: int) -> None:
        before, self.now = self.now, found
        self.rows = rates(before, found, self._names)
        leads = leadership(found)
        if leads is None:
            self._unreachable_since_ms = self._unreachable_since_ms or now_ms
            return
        self._unreachable_since_ms = None
        self._pairs = pair_rates(before, found)
        self._changes.update(leads, now_ms)

    def plain(self) -> Group:
        """Return all columns, for a file or a pipe."""
        return Group(self._head(), node_table(self.rows), pair_table(self._pairs))

    def drawn(self, console: Console) -> Group:
        """Return as much as fits into the terminal."""
        lines = [Text(f"{row.name}: {printable(row.problem)}", style="yellow") for row in self.rows if row.problem]
        recent = list(self._changes.recent)[:MAX_CHANGES]
        lines += [Text(f"{clock(one.time_ms)} {printable(str(one))}", style="dim") for one in recent]
        if self._unreachable_since_ms is not None:
            lines.append(Text(f"no node has answered since {clock(self._unreachable_since_ms)}", style="bold yellow"))
        nodes = node_table([row._replace(problem="") for row in self.rows], console.width)
        return Group(self._head(), Text(), nodes, Text(), *lines, pair_table(self._pairs))

    def _head(self) -> Text:
        return leadership_line(self._changes.current, commit_index(self.now))


def _fail_if_unreachable(found: Mapping[str, Scrape | str]) -> None:
    if all(isinstance(scrape, str) for scrape in found.values()):
        raise CommandError("; ".join(f"{name}: {why}" for name, why in found.items()), EXIT_UNAVAILABLE)


async def scrape_nodes(http: aiohttp.ClientSession, probes: Mapping[str, str]) -> dict[str, Scrape | str]:
    """Read the metrics of each node, or the reason why they cannot be read."""
    found = await asyncio.gather(*(_scrape(http, url) for url in probes.values()))
    return dict(zip(probes, found, strict=True))


async def _scrape(http: aiohttp.ClientSession, url: str) -> Scrape | str:
    try:
        async with http.get(f"{url}/metrics") as response:
            text = await read_text(response, METRICS_BYTES)
            if response.status != 200:
                return f"status {response.status} of /metrics"
            return parse_metrics(text, time.monotonic())
    except TimeoutError:
        return f"no answer within {SCRAPE_SECONDS:g} s"
    except (aiohttp.ClientError, OSError, ValueError) as error:
        return str(error) or type(error).__name__


def node_table(rows: list[NodeRates], width: int = WIDE) -> PlainTable:
    """Return the table of nodes with the columns that fit into this width."""
    columns = [column for column in _COLUMNS if width >= column.from_width]
    shown = PlainTable(*(column.name for column in columns), "")
    for row in rows:
        problem = Text(printable(row.problem), style="yellow")
        shown.add_row(*(column.cell(row) for column in columns), problem)
    return shown


def pair_table(rows: list[PairRates]) -> PlainTable:
    shown = PlainTable("pair", "bid (ticks)", "ask", "spread", "orders/s", "fills/s")
    for row in rows:
        spread = None if row.bid is None or row.ask is None else row.ask - row.bid
        prices = ["" if price is None else str(price) for price in (row.bid, row.ask, spread)]
        shown.add_row(row.pair, *prices, _number(row.orders, 0), _number(row.fills, 0))
    return shown


class _Column(NamedTuple):
    """A column. ``from_width`` is the minimum width of the terminal."""

    name: str
    from_width: int
    cell: Callable[[NodeRates], str | Text]


def _ready(row: NodeRates) -> Text:
    return Text("yes") if row.ready else Text("no", style="yellow")


def _mebibytes(row: NodeRates) -> float | None:
    return None if row.log_bytes is None else row.log_bytes / (1 << 20)


_COLUMNS = (
    _Column("member", 0, lambda row: row.name),
    _Column("role", 0, lambda row: row.role),
    _Column("term", 75, lambda row: _number(row.term, 0)),
    _Column("ready", 0, _ready),
    _Column("orders/s", 0, lambda row: _number(row.orders, 0)),
    _Column("fills/s", 75, lambda row: _number(row.fills, 0)),
    _Column("commits/s", 90, lambda row: _number(row.commits, 0)),
    _Column("lag", 0, lambda row: _number(row.lag, 0)),
    _Column("fsync p50 ms", WIDE, lambda row: _number(row.fsync_ms[0], 2)),
    _Column("p99 ms", WIDE, lambda row: _number(row.fsync_ms[1], 2)),
    _Column("log MiB", WIDE, lambda row: _number(_mebibytes(row), 0)),
)


def _number(value: float | None, digits: int) -> str:
    return "" if value is None else f"{value:,.{digits}f}"
