"""Run kubectl, helm and make as subprocesses."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Mapping
from typing import Any, NamedTuple, Protocol

from support.paths import ROOT

MAKE_VARIABLES = ("MAKEFLAGS", "MAKELEVEL", "MFLAGS", "MAKEOVERRIDES")  # set if make started the tests


class Kubectl(Protocol):
    def __call__(self, *arguments: str, fails: bool = False, input: Any = None) -> str:
        """Return standard output, or standard error with ``fails``. ``input`` is a manifest for standard input."""
        ...


class CommandResult(NamedTuple):
    code: int
    out: str
    errors: str


class CommandFailed(AssertionError):
    """A program exited with an error. The message contains its output."""


async def attempt(
    *command: str, input: str = "", seconds: float = 300.0, extra: Mapping[str, str] | None = None
) -> CommandResult:
    """Run a command without checking its exit code. ``extra`` is added to the environment. Raises TimeoutError."""
    environment = {name: value for name, value in os.environ.items() if name not in MAKE_VARIABLES}
    process = await asyncio.create_subprocess_exec(
        *command,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
        cwd=ROOT,
        env={**environment, **(extra or {})},
    )
    try:
        async with asyncio.timeout(seconds):
            out, errors = await process.communicate(input.encode())
    except TimeoutError:
        raise TimeoutError(f"{' '.join(command)}: still running after {seconds:g} s") from None
    finally:
        if process.returncode is None:
            process.kill()
            await process.wait()
    assert process.returncode is not None
    return CommandResult(process.returncode, out.decode(), errors.decode())


async def run(*command: str, input: str = "", seconds: float = 300.0, extra: Mapping[str, str] | None = None) -> str:
    """Run a command and return its output. Raises CommandFailed, TimeoutError."""
    ended = await attempt(*command, input=input, seconds=seconds, extra=extra)
    if ended.code:
        raise CommandFailed(f"{' '.join(command)}: exit code {ended.code}\n{ended.out}{ended.errors}")
    return ended.out
