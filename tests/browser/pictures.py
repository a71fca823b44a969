"""Create the README's screenshot of the page, after a minute of simulated trading in a real group.

    python -m browser.pictures docs/images/page.png [--seconds 60]

Prices follow a random walk with a fixed seed. Makers quote around it, and takers trade with them.
"""

from __future__ import annotations

import argparse
import asyncio
import tempfile
from pathlib import Path
from random import Random
from time import monotonic
from typing import Any

from browser.browsing import chromium, has_text, is_live, shown
from process.processes import Running, running_group

PAIR = {"pair": "ETH/USDC", "tick": "0.01", "lot": "0.001"}
OTHER_PAIR = {"pair": "BTC/USDC", "tick": "0.1", "lot": "0.00001"}
VIEWPORT = {"width": 1140, "height": 1040}
EVERY_SECONDS = 0.4
RESTING = 260


class Trading:
    """Simulated makers and takers around a random walk. Prices are in ticks, quantities in lots."""

    def __init__(self, running: Running) -> None:
        self._api = running.api
        self._random = Random(7)
        self._middle = 312_400.0
        self._drift = 0.0
        self._resting: list[int] = []

    async def fill_the_book(self) -> None:
        await self._place([self._quote(spread=160) for _ in range(RESTING)])

    async def step(self) -> None:
        draw = self._random
        self._drift = 0.92 * self._drift + draw.gauss(0, 1.6)
        self._middle += self._drift
        await self._place([self._quote(spread=60) for _ in range(10)])
        if draw.random() < 0.7:
            side = "bid" if draw.random() < 0.5 + self._drift / 16 else "ask"
            taken = {"type": "market", "time_in_force": "ioc", "quantity": int(draw.expovariate(1 / 2600)) + 1}
            await self._place([self._order(side, f"taker-{draw.randrange(9)}") | taken])
        stale = [self._resting.pop(draw.randrange(len(self._resting))) for _ in range(len(self._resting) - RESTING)]
        await asyncio.gather(*(self._api.call("DELETE", f"/v1/orders/{id}") for id in stale), return_exceptions=True)

    def _quote(self, spread: float) -> dict[str, Any]:
        side = self._random.choice(("bid", "ask"))
        away = 2 + self._random.expovariate(1 / spread)
        price = round(self._middle - away if side == "bid" else self._middle + away)
        quantity = round(self._random.lognormvariate(6.6, 0.9)) + 1
        return self._order(side, f"maker-{self._random.randrange(20)}") | {"price": price, "quantity": quantity}

    def _order(self, side: str, trader: str) -> dict[str, Any]:
        return {"pair": PAIR["pair"], "side": side, "trader": trader}

    async def _place(self, orders: list[dict[str, Any]]) -> None:
        answer = await self._api.place(orders)
        for order, result in zip(orders, answer["results"], strict=True):
            if result["outcome"] == "accepted" and order.get("type") != "market":
                self._resting.append(result["order_id"])

    async def own_orders(self) -> None:
        """Place a few orders as the user of the page."""
        middle = round(self._middle)
        own = [("bid", -28, 1500), ("bid", -45, 2250), ("ask", 40, 1200)]
        await self._api.place(
            [
                {"pair": PAIR["pair"], "side": side, "price": middle + away, "quantity": quantity}
                for side, away, quantity in own
            ]
        )


async def take(to: Path, seconds: float, scheme: str) -> None:
    with tempfile.TemporaryDirectory() as root:
        async with running_group(Path(root)) as running, chromium() as browser:
            for pair in (PAIR, OTHER_PAIR):
                await running.api.define_pair(pair)
            trading = Trading(running)
            await trading.fill_the_book()
            until = monotonic() + seconds
            while monotonic() < until:
                await trading.step()
                await asyncio.sleep(EVERY_SECONDS)
            await trading.own_orders()
            url = f"{running.group.addresses()[0]}/#{PAIR['pair']}"
            async with shown(browser, url, viewport=VIEWPORT, color_scheme=scheme) as page:
                await is_live(page)
                await has_text(page, "#own tbody", "Cancel")
                await page.fill("#entry-price", await page.text_content("#bids button") or "")
                await page.fill("#entry-quantity", "0.250")
                await trading.step()
                await has_text(page, "#members", "leader")
                await page.evaluate("new Promise(requestAnimationFrame)")
                await page.screenshot(path=to)


def main() -> None:
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("to", type=Path)
    arguments.add_argument("--seconds", type=float, default=60.0, help="duration of trading before the screenshot")
    arguments.add_argument("--scheme", choices=("light", "dark"), default="dark")
    given = arguments.parse_args()
    asyncio.run(take(given.to, given.seconds, given.scheme))
    print(f"{given.to}: {given.to.stat().st_size:,} bytes")


if __name__ == "__main__":
    main()
