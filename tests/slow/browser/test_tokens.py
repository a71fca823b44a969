"""The page asks for a missing token, and shows only what the token's role permits."""

from __future__ import annotations

from pathlib import Path

import aiohttp

from orderbook.client.credentials import ClientCredentials
from orderbook.server.local_group import LocalGroup
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.browser.browsing import (
    chromium,
    has_text,
    is_live,
    load,
    needs_chromium,
    shown,
    use_token,
)
from support.browser.market import enter
from support.client.json_api import ApiClient
from support.ports import free_ports
from support.process.processes import KEY, SECONDS, end_group, raise_it
from support.server.tokens import Minter

pytestmark = needs_chromium
PAIR = "ETH/USDC"


async def test_the_page_follows_the_permissions_of_the_token(tmp_path: Path) -> None:
    minter = Minter("trading")
    keys = tmp_path / "tokens.json"
    keys.write_text(minter.jwks)
    runtime = AsyncioRuntime(raise_it)
    options = ["--pair", f"{PAIR}:tick=1:lot=1", "--auth", "tokens", "--auth-keys", str(keys)]
    group = LocalGroup(runtime, tmp_path, 1, options, free_ports(1))
    try:
        await group.start({"ORDERBOOK_KEY": KEY, "ORDERBOOK_AUTH__AUDIENCE": "trading"})
        [url] = group.addresses()
        async with aiohttp.ClientSession() as http, chromium() as browser, shown(browser, f"{url}/#{PAIR}") as page:
            maker = ClientCredentials(minter.token("trader", "maker"))
            api = ApiClient(runtime, http, [url], maker, timeout=SECONDS)
            await api.place({"pair": PAIR, "side": "ask", "price": 30, "quantity": 4})

            await has_text(page, "#state", "This group requires a token")
            assert await page.locator("#asks tr:not([hidden])").count() == 0, "the book is hidden without a token"
            for panel in ("#middle", "#tape-note", "#own-note", "#price-chart"):
                await has_text(page, panel, "Visible with a valid token only.")
            for tab in ("depth", "fills", "own"):
                await page.click(f"#{tab}-tab")
                await has_text(page, f"#{tab}-panel", "Visible with a valid token only.")
            await use_token(page, "no token")
            await has_text(page, "#token-error", "This is not a token")
            await page.keyboard.press("Escape")
            await use_token(page, Minter("trading").token("trader", "eve"))
            await has_text(page, "#state", "The token was rejected")
            await use_token(page, minter.token("trader", "late", lifetime=1.0, now=1_000_000.0))
            await has_text(page, "#state", "The token has expired")

            await use_token(page, minter.token("observer", "olga"))
            await is_live(page)
            await has_text(page, "#asks", "30")
            await has_text(page, "#entry-who", "To trade, use the token of a trader")
            await has_text(page, "#own-note", "Visible with the token of a trader only.")
            assert await page.locator("#entry-send").is_disabled()

            await use_token(page, minter.token("trader", "alice"), keep=True)
            await has_text(page, "#entry-who", "You act as alice.")
            await enter(page, "buy", "29", "7")
            await has_text(page, "#own tbody", "Limit 29")
            await api.place({"pair": PAIR, "side": "ask", "price": 29, "quantity": 5})
            await page.get_by_role("button", name="Cancel: Buy 2 ETH at 29").wait_for()  # from the event feed
            assert await page.locator("#own tbody tr:not([hidden])").count() == 1, "only her order is listed"

            await load(page)
            await has_text(page, "#entry-who", "You act as alice.")
            root = ApiClient(runtime, http, [url], ClientCredentials(minter.token("admin", "root")), timeout=SECONDS)
            await root.call(
                "POST", "/v1/suspend", body={"trader": "alice", "reason": "<b>x</b>", "freeze_withdrawals": True}
            )
            await has_text(page, "#suspension", "frozen your withdrawals. Cancels still work. Reason: <b>x</b>")
            assert await page.locator("#entry-send").is_disabled()
            await root.call("POST", "/v1/revoke", body={"name": "alice"})
            await has_text(page, "#state", "The token was revoked")
            await page.locator("#access-open").click()
            await page.click("#token-forget")
            await has_text(page, "#state", "This group requires a token")
            kept = await page.evaluate("[sessionStorage.length, localStorage.length, document.cookie]")
            assert kept == [0, 0, ""]
    finally:
        await end_group(group)
