"""Asynchronous tests of this tier do not notice a busy machine: their clock skips stalls, and their disks do not sync.

Without this, a stall would expire the short timeouts of these tests and cause elections. The tests of the storage and
node processes use real time and real syncs.
"""

from __future__ import annotations

import asyncio
import inspect
import time
from collections.abc import AsyncIterator

import pytest

from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.storage.disk import Disk, DiskFile
from support.stall_free_clock import StallFreeClock


@pytest.fixture(autouse=True)
def _hide_stalls_from_asynchronous_tests(request: pytest.FixtureRequest) -> None:
    if inspect.iscoroutinefunction(request.function):
        request.getfixturevalue("_hide_stalls")


@pytest.fixture
async def _hide_stalls() -> AsyncIterator[None]:
    loop = asyncio.get_running_loop()
    clock = StallFreeClock(loop)
    monotonic = property(lambda runtime: clock.now if runtime._loop is loop else time.monotonic)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(loop, "time", clock.now)
        patch.setattr(AsyncioRuntime, "monotonic", monotonic)
        patch.setattr(DiskFile, "write_durable", DiskFile.write)
        patch.setattr(DiskFile, "sync", lambda file: None)
        patch.setattr(Disk, "sync_directory", lambda disk, path: None)
        yield
    clock.stop()
