"""The view for administrators and auditors, in a group with tokens, accounts and a history."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from typing import NamedTuple

import aiohttp
import pytest
import pytest_asyncio
from playwright.async_api import Browser, Page, Route

from orderbook.client.credentials import ClientCredentials
from orderbook.server.local_group import LocalGroup
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.browser.browsing import PHONE, agree, has_text, needs_chromium, shown, use_token, was_notified
from support.browser.market import LOT, TICK
from support.client.json_api import ApiClient
from support.ports import free_ports
from support.process.processes import SECONDS, STABLE_LEADER, end_group, raise_it
from support.server.tokens import Minter

pytestmark = [pytest.mark.asyncio(loop_scope="module"), needs_chromium]
PAIR = "ETH/USDC"
MARKUP = "<img src=x onerror=alert(1)>"
UNIT = 10**8
FITS = "[...document.querySelectorAll('html, #admin .scroll')].every((node) => node.scrollWidth <= node.clientWidth)"
TABS = {
    "members": "node-1",
    "pairs": PAIR,
    "accounts": MARKUP,
    "withdrawals": "25 USDC",
    "audit": "Withdrawal held",
    "report": "UTC: reconciled with the group",
}


class Venue(NamedTuple):
    url: str
    api: ApiClient
    minter: Minter

    async def enter(self, page: Page, role: str, tab: str) -> None:
        await use_token(page, self.minter.token(role, "ada"))
        await page.click("#admin-open")
        await page.click(f"#admin-{tab}-tab")


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def venue(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Venue]:
    """A group with one trade, and with more accounts, withdrawals and audit records than fit on a page."""
    root, minter, runtime = tmp_path_factory.mktemp("venue"), Minter("trading"), AsyncioRuntime(raise_it)
    (root / "tokens.json").write_text(minter.jwks)
    options = ["--auth", "tokens", "--auth-keys", str(root / "tokens.json")]
    group = LocalGroup(runtime, root, 1, options, free_ports(1), history=True)
    settings = {"ORDERBOOK_AUTH__AUDIENCE": "trading", "ORDERBOOK_ACCOUNTS": "spot"}
    try:
        await group.start({**STABLE_LEADER, **settings, "ORDERBOOK_TOKEN": minter.token("auditor", "history")})
        async with aiohttp.ClientSession() as http:
            credentials = ClientCredentials(minter.token("admin", "root"))
            api = ApiClient(runtime, http, group.addresses(), credentials, timeout=SECONDS)
            await api.define_pair({"pair": PAIR, "tick": TICK, "lot": LOT, "taker_fee": 1000})
            names = [MARKUP, "alice", "bob", *(f"t{number:02}" for number in range(50))]
            await asyncio.gather(*(api.deposit(name, "USDC", 5000 * UNIT) for name in names))
            for name in names[1:]:
                await api.request_withdrawal(name, "USDC", 25 * UNIT)
            await api.deposit("bob", "ETH", 10 * UNIT)
            for trader, side, quantity in (("bob", "ask", 3000), ("alice", "bid", 1000)):
                await api.place({"pair": PAIR, "side": side, "price": 200_000, "quantity": quantity, "trader": trader})
            yield Venue(group.addresses()[0], api, minter)
    finally:
        await end_group(group)


async def press(page: Page, label: str) -> None:
    await page.get_by_role("button", name=label, exact=True).click()


async def test_only_administrators_and_auditors_load_the_view(browser: Browser, venue: Venue) -> None:
    async with shown(browser, venue.url, viewport=PHONE, color_scheme="dark") as page:
        await use_token(page, venue.minter.token("trader", "alice"))
        await has_text(page, "#entry-who", "You act as alice.")
        await use_token(page, venue.minter.token("wallet", "bank"))
        await has_text(page, "#state", "The token of a wallet cannot read the market")
        loaded = await page.evaluate("performance.getEntriesByType('resource').map(({ name }) => name)")
        assert [name for name in loaded if "admin" in name] == []

        await venue.enter(page, "auditor", "members")
        for tab, text in TABS.items():
            await page.click(f"#admin-{tab}-tab")
            await has_text(page, f"#admin-{tab}", text)
            assert await page.evaluate(FITS), tab
        buttons = await page.locator("#admin [role=tabpanel] button").all_text_contents()
        assert set(buttons) == {"Previous", "Next", "Download CSV"}
        await press(page, "Market")
        assert not await page.is_visible("#trade-bar")
        await page.keyboard.press("a")
        await has_text(page, "#admin", "Healthy")
        await use_token(page, venue.minter.token("trader", "alice"))
        await has_text(page, "#entry-who", "You act as alice.")
        assert await page.locator("#admin").count() == 0 and not await page.is_visible("#admin-open")


async def test_an_administrator_halts_suspends_and_deposits_after_a_question(browser: Browser, venue: Venue) -> None:
    async with shown(browser, venue.url, viewport=PHONE) as page:
        await venue.enter(page, "admin", "pairs")
        await press(page, f"Halt: {PAIR}")
        assert await page.evaluate(FITS)
        await page.keyboard.press("Enter")  # the focus is on Back
        await press(page, "Halt all")
        await agree(page)
        await has_text(page, "#admin-pairs", "Halted with all pairs")
        await press(page, "Resume all")
        await agree(page)
        await has_text(page, "#admin-pairs", "Trading")
        await press(page, f"Halt: {PAIR}")
        await page.check("#question [name=cancel]")
        await agree(page)
        await press(page, f"Resume: {PAIR}")
        await agree(page)
        await has_text(page, "#admin-pairs", "Trading")
        assert (await venue.api.book(PAIR))["asks"] == []

        await page.click("#admin-accounts-tab")
        await page.fill("#admin-accounts [name=prefix]", "al")
        await has_text(page, "#admin-accounts tbody tr", "alice")
        await press(page, "Suspend: alice")
        await page.check("#question [name=freeze]")
        await page.fill("#question [name=reason]", MARKUP)
        await page.keyboard.press("Enter")
        await has_text(page, "#admin-accounts", f"withdrawals frozen {MARKUP}")
        await page.click("#admin-withdrawals-tab")
        await has_text(page, "#admin-withdrawals", "Frozen")
        await page.click("#admin-audit-tab")
        await page.fill("#admin-audit [name=principal]", "ada")
        await has_text(page, "#admin-audit tbody tr", f'Suspended ada trader: alice · reason: "{MARKUP}"')
        await page.click("#admin-accounts-tab")
        await press(page, "Reinstate: alice")
        await agree(page)
        await has_text(page, "#admin-accounts", "alice Active")

        await press(page, "Deposit")
        await page.select_option("#question [name=asset]", "USDC")
        for name, text in {"trader": "alcie", "reference": "bank-1", "amount": "5,000"}.items():
            await page.fill(f"#question [name={name}]", text)
        await page.keyboard.press("Enter")
        await has_text(page, "#question", "The time of the payment is missing.")
        await page.fill("#question [name=paid]", f"{datetime.now(UTC) - timedelta(days=1):%Y-%m-%dT%H:%M}")
        await page.focus("#question [name=amount]")
        await page.keyboard.press("Enter")
        await has_text(page, "#question", "can mean 5.000 or 5000")
        await page.fill("#question [name=amount]", "100000000.00000001")  # more than 2^53 units
        await page.keyboard.press("Enter")
        await has_text(page, "#question", "“alcie” has no account.")
        await press(page, "Back")
        await page.fill("#question [name=trader]", "alice")
        await page.keyboard.press("Enter")
        await has_text(page, "#question", "Deposit 100,000,000.00000001 USDC to alice? The trader can spend it")
        await agree(page)
        await was_notified(page, "(bank-1): deposited.")
        await has_text(page, "#admin-accounts", "100,002,975.00000001 USDC")
        assert not (await venue.api.call("GET", "/v1/account", query={"trader": "alcie"}))["has_account"]


async def test_lists_have_pages_and_the_report_has_a_day_and_a_zone(browser: Browser, venue: Venue) -> None:
    async with shown(browser, venue.url) as page:
        await venue.enter(page, "admin", "members")
        for tab, later in (("accounts", "t49"), ("withdrawals", "t49"), ("audit", "Deposit settled")):
            await page.click(f"#admin-{tab}-tab")
            await has_text(page, f"#admin-{tab}", "Page 1")
            await press(page, "Next")
            await has_text(page, f"#admin-{tab}", "Page 2")
            await has_text(page, f"#admin-{tab}", later)
            await press(page, "Previous")
            await has_text(page, f"#admin-{tab}", "Page 1")

        await page.click("#admin-report-tab")
        await has_text(page, "#admin-report", "UTC: reconciled")
        await page.select_option("#admin-report [name=zone]", "Asia/Tokyo")
        await page.fill("#admin-report [name=day]", "2020-02-29")
        await has_text(page, "#admin-report", "2020-02-29, Asia/Tokyo")
        async with page.expect_download() as download:
            await press(page, "Download CSV")
        assert "2020-02-29" in (await download.value).suggested_filename

        async def refuse(route: Route) -> None:
            await route.fulfill(status=503, json={"error": {"code": "unavailable", "reason": "history"}})

        await page.route("**/v1/history/audit?*", refuse)
        await page.click("#admin-audit-tab")
        await has_text(page, "#admin-audit", "The history does not answer or is behind.")
