"""Wait in real time for a condition that has no notification."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Callable


async def until(condition: Callable[[], object], what: str = "", *, seconds: float = 60, every: float = 0.002) -> None:
    """Call ``condition`` every ``every`` seconds until its result is true. It may be a coroutine function.

    Raises AssertionError, with ``what`` in the message, after ``seconds``.
    """
    try:
        async with asyncio.timeout(seconds):
            while True:
                result = condition()
                if await result if inspect.iscoroutine(result) else result:
                    return
                await asyncio.sleep(every)
    except TimeoutError:
        raise AssertionError(f"timed out after {seconds:g} s waiting for: {what or 'a condition'}") from None
