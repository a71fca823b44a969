from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio

from browser.browsing import chromium
from browser.market import Exchange
from process.processes import running_group


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def browser() -> AsyncIterator[Any]:
    async with chromium() as opened:
        yield opened


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def exchange(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Exchange]:
    """Run three nodes for a whole module. Each test must use a separate pair and must not stop nodes."""
    async with running_group(tmp_path_factory.mktemp("exchange")) as running:
        yield Exchange(running)
