"""Create the README's picture of ``orderbook watch``.

    python -m support.terminal.picture docs/images/watch.svg

The screen is that of a real run: three nodes, orders from a fixed seed, and the leader killed in the middle.
"""

from __future__ import annotations

import asyncio
import re
import sys
import tempfile
from pathlib import Path
from random import Random

from rich.console import Console
from rich.style import Style
from rich.text import Text

from support.process.processes import Running, running_group
from support.terminal.terminal import Terminal, terminal

PAIR = "ETH/USDC"
COLUMNS, ROWS = 112, 28
MIDDLE = 300_000  # ticks of 0.01
ORDERS = 400
PAUSE_SECONDS = 0.15  # between batches, so that trades have different times


async def run() -> str:
    """Trade in a new group, and return the picture of the screen."""
    with tempfile.TemporaryDirectory() as root:
        async with running_group(Path(root)) as running:
            await running.api.define_pair({"pair": PAIR, "tick": "0.01", "lot": "0.001"})
            words = (sys.executable, "-m", "orderbook", "watch", PAIR, "--node", running.nodes)
            async with terminal(*words, columns=COLUMNS, rows=ROWS) as shown:
                await shown.shows("live from", "leader node-")
                random = Random(7)
                await trade(running, random, ORDERS)
                await running.group.kill(await running.leader())
                await shown.shows("before: node-", "live from")
                await trade(running, random, 60)
                await shown.until(lambda one: _marked(one) == 0 and "?" not in one.text, "the lag of each member")
                await trade(running, random, 20)
                await shown.until(_marked, "a recent change")
                return picture(shown)


def _marked(shown: Terminal) -> int:
    """Return the number of levels that are marked as changed."""
    return sum(f" {sign} " in line[:40] for line in shown.lines for sign in "+-")


async def trade(running: Running, random: Random, count: int) -> None:
    """Place orders around the middle, in batches. Some of them cross."""
    for start in range(0, count, 20):
        orders = []
        for number in range(start, min(start + 20, count)):
            side = ("bid", "ask")[number % 2]
            away = int(random.expovariate(1 / 60)) - 6
            price = MIDDLE - away * 5 if side == "bid" else MIDDLE + 20 + away * 5
            quantity = 50 * random.randrange(1, 120)
            orders.append(
                {"pair": PAIR, "side": side, "price": price, "quantity": quantity, "trader": f"t{number % 9}"}
            )
        await running.api.place(orders)
        await asyncio.sleep(PAUSE_SECONDS)


def picture(shown: Terminal) -> str:
    """Return the screen as SVG, with the viewer's own monospaced font."""
    with Path("/dev/null").open("w") as nowhere:
        console = Console(record=True, width=COLUMNS, file=nowhere, force_terminal=True, color_system="truecolor")
        for row in range(ROWS):
            console.print(_line(shown, row), no_wrap=True, crop=True)
        drawn = console.export_svg(title=f"orderbook watch {PAIR}", unique_id="watch")
    return re.sub(r"@font-face\s*\{[^}]*\}\s*", "", drawn)


def _line(shown: Terminal, row: int) -> Text:
    line = Text()
    for column in range(COLUMNS):
        character = shown.screen.buffer[row][column]
        colour = None if character.fg == "default" else _COLOURS.get(character.fg, f"#{character.fg}")
        line.append(character.data, Style(color=colour, bold=character.bold))
    return line


_COLOURS = {name: name for name in ("black", "red", "green", "blue", "magenta", "cyan", "white")} | {"brown": "yellow"}


if __name__ == "__main__":
    Path(sys.argv[1]).write_text(asyncio.run(run()))
