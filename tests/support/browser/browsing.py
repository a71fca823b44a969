"""Open and inspect the page in headless Chromium, and collect its errors."""

from __future__ import annotations

import asyncio
import os
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from playwright.async_api import Browser, BrowserContext, Page, async_playwright
from playwright.async_api import TimeoutError as PageTimeout

from orderbook.server.api.web_page import page_files

CHROMIUM = shutil.which("chromium-headless-shell") or shutil.which("chromium")  # the first opens pages faster
needs_chromium = pytest.mark.skipif(CHROMIUM is None, reason="chromium is not on the PATH")
needs_charts = pytest.mark.skipif("lightweight-charts.js" not in page_files(), reason="the build had no npm")
SCREENSHOTS = "PAGE_SCREENSHOTS"  # environment variable with the folder for screenshots
MILLISECONDS = 100_000.0  # timeout for steps that are quick on an idle machine
DESKTOP = {"width": 1440, "height": 900}
PHONE = {"width": 360, "height": 740}
SHOWN = 12  # levels per side that tests compare
PATIENT = "AbortSignal.timeout = () => new AbortController().signal"  # a stalled node must not count as a failed one
STARTED = """() => {
    const chart = globalThis.orderBookPage?.candleChart;
    return location.pathname !== "/" || Boolean(chart?.chart ?? chart?.problem);
}"""


@asynccontextmanager
async def chromium() -> AsyncIterator[Browser]:
    arguments = ["--no-sandbox"] if os.geteuid() == 0 else []
    arguments.append("--disable-gpu")  # otherwise Chromium emulates one
    async with async_playwright() as playwright:
        browser = await playwright.chromium.launch(executable_path=CHROMIUM, args=arguments)
        try:
            yield browser
        finally:
            await browser.close()


@asynccontextmanager
async def context_of(browser: Browser, **options: Any) -> AsyncIterator[BrowserContext]:
    context = await browser.new_context(**{"viewport": DESKTOP, **options})
    context.set_default_timeout(MILLISECONDS)
    await context.add_init_script(PATIENT)
    try:
        yield context
    finally:
        await context.close()


class PageErrors:
    """Collects the script exceptions and Content Security Policy violations of a page."""

    def __init__(self, page: Page) -> None:
        self.found: list[str] = []
        page.on("pageerror", lambda error: self.found.append(str(error)))
        page.on("console", lambda message: self._on_console(message.text))

    def _on_console(self, text: str) -> None:
        if "Content Security Policy" in text or "TrustedHTML" in text:
            self.found.append(text)


@asynccontextmanager
async def shown(browser: Browser, url: str, **options: Any) -> AsyncIterator[Page]:
    """Open ``url`` in a new browser context. On exit, fail the test if the page had errors."""
    async with context_of(browser, **options) as context:
        page = await context.new_page()
        errors = PageErrors(page)
        try:
            await load(page, url)
            yield page
        finally:
            assert errors.found == []


async def load(page: Page, url: str | None = None) -> None:
    """Load or reload the page. Repeat it if Chromium has dropped requests because the machine's addresses changed.

    This happens whenever a container starts on the same machine.
    """
    failures: list[str | None] = []
    page.on("requestfailed", lambda request: failures.append(request.failure))
    await (page.reload() if url is None else page.goto(url))
    async with asyncio.timeout(MILLISECONDS / 1000):
        while True:
            started = await page.evaluate(STARTED)
            if "net::ERR_NETWORK_CHANGED" in failures:
                failures.clear()
                await page.reload()
            elif started:
                break
            await asyncio.sleep(0.05)
    await keep_finished_rows(page, "Infinity")


async def keep_finished_rows(page: Page, milliseconds: str) -> None:
    """Set how long finished orders stay among the open ones. Otherwise rows would move while a test is stalled."""
    await page.evaluate(f"if (globalThis.orderBookPage) orderBookPage.accountPanel.open.closedMs = {milliseconds}")


async def picture(page: Page, name: str, folder: Path) -> Path:
    """Save a full-page screenshot in PAGE_SCREENSHOTS, or in ``folder`` if that variable is not set."""
    kept = Path(os.environ.get(SCREENSHOTS, folder))
    await page.screenshot(path=kept / f"{name}.png", full_page=True)
    return kept / f"{name}.png"


async def is_live(page: Page) -> None:
    await has_text(page, "#state", "Live from")


async def has_text(page: Page, selector: str, text: str) -> None:
    """Wait until an element shows ``text``. Any white space counts as one space."""
    shows = r"([selector, text]) => document.querySelector(selector)?.innerText.replace(/\s+/g, ' ').includes(text)"
    try:
        await page.wait_for_function(shows, arg=[selector, text], polling=50)
    except PageTimeout:
        found = await page.locator(selector).all_inner_texts()
        raise AssertionError(f"{selector} shows {found}, not {text!r}") from None


async def was_notified(page: Page, text: str) -> None:
    """Wait for a notification, which may have disappeared already."""
    await page.locator("#notifications", has_text=text).wait_for(state="attached")


async def use_token(page: Page, token: str, *, keep: bool = False) -> None:
    await page.locator("#access-open").click()
    await page.fill("#token", token)
    await page.set_checked("#token-keep", keep)
    await page.click("#token-use")


async def agree(page: Page) -> None:
    await page.wait_for_selector("#question[open]")
    await page.evaluate("orderBookPage.commands.question.askedAt = -Infinity")  # the dialog opened long ago
    await page.click("#question-yes")


async def ladder(page: Page) -> dict[str, list[list[str]]]:
    """Return [price, quantity, orders] of the best levels, without thousands separators."""
    read = """id => [...document.querySelectorAll(`#${id} tr:not([hidden])`)].map(({ cells, title }) =>
        [cells[0].textContent, cells[1].textContent, title.split(" ")[0]].map(text => text.replaceAll(",", "")))"""
    return {side: (await page.evaluate(read, side))[:SHOWN] for side in ("asks", "bids")}
