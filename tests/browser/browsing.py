"""Open and inspect the page in headless Chromium, and collect its errors."""

from __future__ import annotations

import os
import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from playwright.async_api import Browser, BrowserContext, Page, async_playwright

CHROMIUM = shutil.which("chromium")
needs_chromium = pytest.mark.skipif(CHROMIUM is None, reason="chromium is not on the PATH")
SCREENSHOTS = "PAGE_SCREENSHOTS"  # environment variable with the folder for screenshots
MILLISECONDS = 100_000.0  # timeout for steps that are quick on an idle machine
DESKTOP = {"width": 1400, "height": 900}
PHONE = {"width": 360, "height": 740}


@asynccontextmanager
async def chromium() -> AsyncIterator[Browser]:
    arguments = ["--no-sandbox"] if os.geteuid() == 0 else []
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
        await _load(page, url)
        yield page
        assert errors.found == []


async def _load(page: Page, url: str) -> None:
    """Load the page, and again if Chromium has dropped requests because the machine's addresses changed.

    This happens whenever a container starts on the same machine.
    """
    failures: list[str | None] = []
    page.on("requestfailed", lambda request: failures.append(request.failure))
    await page.goto(url)
    while "net::ERR_NETWORK_CHANGED" in failures:
        failures.clear()
        await page.reload()


async def picture(page: Page, name: str, folder: Path) -> Path:
    """Save a full-page screenshot in PAGE_SCREENSHOTS, or in ``folder`` if that variable is not set."""
    kept = Path(os.environ.get(SCREENSHOTS, folder))
    await page.screenshot(path=kept / f"{name}.png", full_page=True)
    return kept / f"{name}.png"


async def is_live(page: Page) -> None:
    await page.wait_for_selector("#state[data-state=live]")


async def has_text(page: Page, selector: str, text: str) -> None:
    """Wait until an element contains ``text``."""
    await page.wait_for_function(
        "([selector, text]) => document.querySelector(selector)?.innerText.includes(text)", arg=[selector, text]
    )


async def ladder(page: Page) -> dict[str, list[list[str]]]:
    """Return [price, quantity, orders] of each visible level, best first."""
    read = """id => [...document.querySelectorAll(`#${id} tr:not(.empty)`)].map(row =>
        [row.querySelector("button").textContent, row.children[1].textContent, row.children[3].textContent])"""
    asks, bids = await page.evaluate(read, "asks"), await page.evaluate(read, "bids")
    return {"asks": asks[::-1], "bids": bids}
