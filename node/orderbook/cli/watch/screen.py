"""Draw a pair and its group on a terminal of any size, and keep the screen up to date.

The trades are next to the price levels if the terminal is wide enough, otherwise below them. A small terminal shows
fewer columns and rows. Every colour is accompanied by a sign or a word with the same meaning.
"""

from __future__ import annotations

import asyncio
import signal
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from types import FrameType

from rich.console import Console, Group, RenderableType
from rich.live import Live
from rich.measure import Measurement
from rich.table import Table
from rich.text import Text

from orderbook.book import Side
from orderbook.cli.framework.tables import printable, time_of
from orderbook.cli.watch.group_view import GroupView, Leadership
from orderbook.cli.watch.market_view import Level, MarketView

SIDE_COLOURS = {Side.BID: "green", Side.ASK: "red"}
MOVED = {1: ("+", "bold cyan"), 0: ("", ""), -1: ("-", "bold yellow")}
GAP = 4  # columns between price levels and trades
MAX_BAR, MIN_BAR = 24, 8  # width of the bars behind price levels
MAX_CHANGES = 3  # leader changes shown
MIN_TRADE_ROWS = 3  # including the header
REFRESH_SECONDS = 0.1  # between two drawings, at least
IDLE_SECONDS = 0.5  # between two drawings, at most: texts such as "since" depend on the time
_EIGHTHS = " ▏▎▍▌▋▊▉"

Draw = Callable[[Console], RenderableType]


def can_draw(console: Console) -> bool:
    """Return whether the output is a terminal that can be redrawn. Other outputs get lines."""
    return console.is_terminal and not console.is_dumb_terminal


async def keep_drawn(console: Console, draw: Draw, changed: asyncio.Event) -> None:
    """Redraw the terminal when ``changed`` is set or its size changes, until this task is cancelled.

    The previous content of the terminal is restored at the end, also after SIGTERM.
    """
    loop = asyncio.get_running_loop()
    size = console.size
    with _exit_on_sigterm(), Live(console=console, auto_refresh=False, screen=True) as live, ExitStack() as handlers:
        if hasattr(signal, "SIGWINCH"):  # on Windows, the next drawing notices the new size
            loop.add_signal_handler(signal.SIGWINCH, changed.set)
            handlers.callback(loop.remove_signal_handler, signal.SIGWINCH)
        while True:
            changed.clear()
            if console.size != size:
                console.clear()
                size = console.size
            live.update(draw(console), refresh=True)
            await asyncio.sleep(REFRESH_SECONDS)
            with suppress(TimeoutError):
                async with asyncio.timeout(IDLE_SECONDS):
                    await changed.wait()


@contextmanager
def _exit_on_sigterm() -> Iterator[None]:
    """Raise SystemExit on SIGTERM, so that the terminal is restored."""
    before = signal.signal(signal.SIGTERM, _exit)
    try:
        yield
    finally:
        signal.signal(signal.SIGTERM, before)


def _exit(number: int, _frame: FrameType | None) -> None:
    raise SystemExit(128 + number)


class MarketScreen:
    """Draws the current state of ``market`` and ``group``."""

    def __init__(self, market: MarketView, group: GroupView) -> None:
        self._market = market
        self._group = group

    def draw(self, console: Console, address: str, now_ms: int) -> RenderableType:
        """Return the content of the screen. ``address`` is the node that serves the feeds."""
        width, height = console.size
        footer = self._footer(address, now_ms)
        room = height - 1 - len(console.render_lines(footer, console.options.update(width=width)))
        body = self._body(console, width, max(room, 4), now_ms)
        return Group(self._header(), body, footer)

    # --- the pair -----------------------------------------------------------------------------------------------------

    def _header(self) -> Text:
        market = self._market
        header = Text(no_wrap=True, overflow="crop")
        header.append(market.pair, style="bold")
        if market.last is not None:
            sign, style = MOVED[market.last_move]
            last = market.price(market.last.price, market.last.revision)
            header.append("   last ").append(f"{last}{sign}", style=style or "bold")
        if market.spread is not None:
            header.append("   spread ").append(market.price(market.spread), style="bold")
        return header

    def _body(self, console: Console, width: int, room: int, now_ms: int) -> RenderableType:
        """Return the price levels and trades in at most ``room`` rows."""
        depth = self._market.depth
        bids, asks = (self._market.levels(side, now_ms) for side in (Side.BID, Side.ASK))
        trades = self._trades(min(room, 2 * depth + 2), short=width < 45)
        ladder = self._ladder(_limit(bids, asks, room - 2), short=width < 45)
        needed = _width(console, ladder) + GAP + _width(console, trades)
        if needed <= width:
            bar = min(MAX_BAR, width - needed - 1)
            if bar >= MIN_BAR and not console.options.ascii_only:
                ladder = self._ladder(_limit(bids, asks, room - 2), bar=bar)
            columns = Table.grid(padding=(0, GAP))
            columns.add_row(ladder, trades)
            return columns
        levels = _limit(bids, asks, room - 2 - MIN_TRADE_ROWS)
        used = len(levels[0]) + len(levels[1]) + 2
        return Group(self._ladder(levels, short=width < 45), self._trades(max(room - used, 1), short=width < 45))

    def _ladder(self, levels: tuple[list[Level], list[Level]], *, short: bool = False, bar: int = 0) -> Table:
        """Return the asks above the bids, the best ones in the middle. ``bar`` is the width of the longest bar."""
        market, (bids, asks) = self._market, levels
        table = _table(*("price", "quantity", ""), *(() if short else ("total", "orders")))
        if bar:
            table.add_column("", justify="left", no_wrap=True, width=bar)
        most = max((level.total for level in (*bids[-1:], *asks[-1:])), default=0)

        def add(level: Level, side: Side) -> None:
            sign, style = MOVED[level.moved]
            cells = [Text(market.price(level.price), style=SIDE_COLOURS[side])]
            cells += [Text(market.quantity(level.quantity), style=style), Text(sign, style=style)]
            if not short:
                cells += [Text(market.quantity(level.total)), Text(str(level.orders))]
            if bar:
                cells.append(Text(_bar(level.total / most, bar), style=SIDE_COLOURS[side]))
            table.add_row(*cells, style="dim" if self._market.disconnected_since_ms is not None else "")

        for level in reversed(asks):
            add(level, Side.ASK)
        table.add_row(Text(self._middle(bids, asks), style="dim"))
        for level in bids:
            add(level, Side.BID)
        return table

    def _middle(self, bids: list[Level], asks: list[Level]) -> str:
        if not self._market.has_book:
            return "..."
        return "---" if bids or asks else "empty"

    def _trades(self, rows: int, *, short: bool) -> Table:
        """Return the latest trades in at most ``rows`` rows, including the header."""
        table = _table("trades", "price", "quantity", "taker")
        for trade in list(self._market.trades)[: max(0, rows - 1)]:
            time = time_of(trade.time_ms)
            numbers = (
                self._market.price(trade.price, trade.revision),
                self._market.quantity(trade.quantity, trade.revision),
            )
            cells = [time[:8] if short else time, *numbers]
            taker = Text("buys" if trade.taker == Side.BID else "sells", style=SIDE_COLOURS[trade.taker])
            table.add_row(*(Text(cell) for cell in cells), taker)
        return table

    # --- the group ----------------------------------------------------------------------------------------------------

    def _footer(self, address: str, now_ms: int) -> Group:
        lines = [Text(""), leadership_line(self._group.leadership, self._group.commit), *self._members()]
        for change in list(self._group.changes.recent)[:MAX_CHANGES]:
            lines.append(Text(f"{clock(change.time_ms)} {printable(str(change))}", style="dim"))
        return Group(*lines, *self._state(address, now_ms))

    def _members(self) -> list[Text]:
        members = self._group.members()
        if not members:
            return []
        line = Text("lag ")
        for number, member in enumerate(members):
            line.append("   " if number else "").append(printable(member.name).replace(" ", "\u00a0"), style="bold")
            line.append("\u00a0leader" if member.role == "leader" else f"\u00a0{_lag(member.lag)}")
            if member.role not in ("leader", "voter"):
                line.append(f"\u00a0({member.role})")
            if member.problem:
                line.append(f"\u00a0{printable(member.problem)}".replace(" ", "\u00a0"), style="yellow")
        return [line]

    def _state(self, address: str, now_ms: int) -> list[Text]:
        """Return where the data comes from, or why it is outdated."""
        market, lines = self._market, []
        if market.disconnected_since_ms is None:
            lines.append(Text(f"live from {address}", style="dim"))
        elif not market.has_book:
            lines.append(Text("connecting...", style="yellow"))
        else:
            since = clock(market.disconnected_since_ms)
            lines.append(Text(f"disconnected since {since}; book and trades are outdated", style="bold yellow"))
        if self._group.silent_since_ms is not None:
            lines.append(Text(f"no node answers since {clock(self._group.silent_since_ms)}", style="bold yellow"))
        lines += [Text(f"{clock(at)} {text}", style="yellow") for at, text in market.notes(now_ms)]
        return lines


def leadership_line(leadership: Leadership | None, commit: int | None) -> Text:
    """Return the leader, term and commit index."""
    if leadership is None:
        return Text("leader ?", style="dim")
    line = Text()
    if leadership.leader is None:
        line.append("no leader", style="bold yellow")
    else:
        line.append("leader ").append(printable(leadership.leader), style="bold")
    line.append(f"   term {leadership.term}")
    if commit is not None:
        line.append(f"   commit {commit}")
    return line


def _limit(bids: list[Level], asks: list[Level], rows: int) -> tuple[list[Level], list[Level]]:
    """Return the best levels of both sides, at most ``rows`` in total. A short side leaves its rows to the other."""
    rows = max(rows, 2)
    of_bids = min(len(bids), max(rows // 2, rows - len(asks)))
    return bids[:of_bids], asks[: rows - of_bids]


def _table(*columns: str) -> Table:
    table = Table(box=None, pad_edge=False, header_style="dim")
    for column in columns:
        table.add_column(column, justify="left" if column in ("", "trades", "taker") else "right", no_wrap=True)
    return table


def _width(console: Console, table: Table) -> int:
    return Measurement.get(console, console.options.update(width=1000), table).maximum


def _bar(share: float, width: int) -> str:
    eighths = max(1, round(share * width * 8))
    whole, part = divmod(eighths, 8)
    return "█" * whole + (_EIGHTHS[part] if part else "")


def _lag(lag: int | None) -> str:
    return "?" if lag is None else str(lag)


def clock(time_ms: int) -> str:
    """Format a time in UTC, with seconds."""
    return time_of(time_ms)[:8]
