"""Create the screenshots of the page, in a run of ``orderbook sandbox``.

    python -m support.browser.pictures docs/images/page.png [--seconds 100]

The pictures of a phone and of the administration are written beside it.
"""

from __future__ import annotations

import argparse
import asyncio
import tempfile
from pathlib import Path

import aiohttp

from raftgroup.asyncio_runtime import AsyncioRuntime
from support.browser.browsing import chromium, has_text, is_live, shown
from support.client.json_api import ApiClient
from support.process.processes import SECONDS, raise_it, sandbox

PAIR = "ETH/USDC"
PHONE = {"viewport": {"width": 390, "height": 844}, "is_mobile": True, "has_touch": True}


async def place_own_orders(api: ApiClient) -> None:
    """Place a few orders as the user of the page."""
    book = await api.book(PAIR, depth=20)
    low, high = book["bids"][-1][0], book["asks"][-1][0]
    orders = [
        {"side": "bid", "quantity": 400, "price": high},
        {"side": "bid", "quantity": 1500, "price": round(low * 0.997), "post_only": True},
        {"side": "ask", "quantity": 1200, "price": round(high * 1.003)},
        {"side": "ask", "quantity": 5000, "price": round(high * 1.02), "display": 500},
        {"side": "ask", "quantity": 2000, "price": round(low * 0.96), "trigger_price": round(low * 0.97)},
    ]
    for order in orders:
        await api.place({"pair": PAIR, **order})


async def take(to: Path, seconds: float, scheme: str) -> None:
    with tempfile.TemporaryDirectory() as root:
        async with sandbox(Path(root)) as running, aiohttp.ClientSession() as http, chromium() as browser:
            url = running.nodes.partition(",")[0]
            api = ApiClient(AsyncioRuntime(raise_it), http, [url], timeout=SECONDS)
            await asyncio.sleep(seconds)
            await place_own_orders(api)
            for path, options in ((to, {}), (to.with_stem(f"{to.stem}-phone"), PHONE)):
                async with shown(browser, url, color_scheme=scheme, **options) as page:
                    await is_live(page)
                    await has_text(page, "#own tbody", "Cancel")
                    if options is not PHONE:
                        await page.locator("#asks tr").nth(2).click()
                        await page.fill("#entry-quantity", "2.500")
                        await page.mouse.move(0, 0)
                    await page.wait_for_function("() => orderBookPage.market.candles.isStored")
                    await asyncio.sleep(2)  # the chart is drawn
                    await page.screenshot(path=path)
            suspension = {"trader": "alice", "reason": "Identity check is overdue", "freeze_withdrawals": True}
            await api.call("POST", "/v1/suspend", body=suspension)
            async with shown(browser, url, color_scheme=scheme, viewport={"width": 1200, "height": 600}) as page:
                await page.click("#admin-open")
                await page.click("#admin-accounts-tab")
                await has_text(page, "#admin-accounts", "Suspended since")
                await page.screenshot(path=to.with_stem(f"{to.stem}-admin"))


def main() -> None:
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("to", type=Path)
    arguments.add_argument("--seconds", type=float, default=100.0, help="duration of trading before the screenshot")
    arguments.add_argument("--scheme", choices=("light", "dark"), default="dark")
    given = arguments.parse_args()
    asyncio.run(take(given.to, given.seconds, given.scheme))
    print(f"{given.to}: {given.to.stat().st_size:,} bytes")


if __name__ == "__main__":
    main()
