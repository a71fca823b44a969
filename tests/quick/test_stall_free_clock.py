"""The clock of asynchronous tests in this tier."""

import asyncio
import time

import pytest

from raftgroup.asyncio_runtime import AsyncioRuntime


async def test_a_stall_expires_no_timeout() -> None:
    runtime = AsyncioRuntime(pytest.fail)
    began = runtime.monotonic()
    async with asyncio.timeout(0.2):
        time.sleep(0.3)  # noqa: ASYNC251 - the stall
        await asyncio.sleep(0.01)
    assert 0.01 < runtime.monotonic() - began < 0.2
