"""Run a user's Python program."""

from __future__ import annotations

import sys

from support.process.processes import finish, start_command


async def python(*arguments: object) -> str:
    """Return its output. It must succeed without a warning."""
    ended = await finish(await start_command(*arguments, program=[sys.executable, "-W", "error"]))
    assert (ended.code, ended.err) == (0, "")
    return ended.out
