from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio

from support.browser.browsing import chromium
from support.browser.market import Exchange
from support.process.processes import STABLE_LEADER, running_group


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def browser() -> AsyncIterator[Any]:
    async with chromium() as opened:
        yield opened


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def shared_exchange(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[Exchange]:
    """Run one node for a whole module, without accounts and history. Unlike a follower, it never lags."""
    async with running_group(tmp_path_factory.mktemp("exchange"), size=1, environment=STABLE_LEADER) as running:
        yield Exchange(running)


@pytest_asyncio.fixture(loop_scope="module")
async def exchange(shared_exchange: Exchange) -> Exchange:
    """The module's group without open orders of the page's user. Each test must use its own pairs."""
    await shared_exchange.running.api.call("DELETE", "/v1/orders", query={"trader": "admin"})
    return shared_exchange
