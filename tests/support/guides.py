"""Read the examples of the documentation, and follow them as a reader would.

| block | meaning |
| --- | --- |
| ``sh``, ``bash`` | commands that succeed |
| ``console`` | commands after ``$``, each followed by its output |
| ``python`` | the blocks of a page form one program; a ``text`` block directly after one is its output |
| any other, after "Save it as `name`:" | a file |

In an output, the layout is ignored, and three dots stand for any text. A command whose output begins with ``Error``
must exit with 1.
"""

from __future__ import annotations

import asyncio
import os
import re
import shlex
import shutil
import sys
import textwrap
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import pytest

from support.cli.run import run
from support.client.programs import python
from support.paths import ROOT
from support.ports import free_ports, is_free
from support.process.processes import SECONDS, Local, finish, start_command, until

PAGES = [ROOT / "README.md", ROOT / "CONTRIBUTING.md", *sorted((ROOT / "docs").rglob("*.md"))]
_BLOCK = re.compile(
    r"(?:as\s`(?P<file>[\w.]+)`:\n\n)?"
    r"^ *```(?P<language>\w+)\n(?P<code>.*?)^ *```\n"
    r"(?:\n```text\n(?P<output>.*?)^```\n)?",
    re.MULTILINE | re.DOTALL,
)
# The tests of the installation and those on a cluster cover these commands.
_INSTALLATION = ("python3 -m venv", "pip install", "make ", "helm ", "kubectl ")
_SERVERS = {  # the usual port, and the options for another one; one node starts faster than three
    "local": (8443, "--port {} --nodes 1"),
    "sandbox": (8443, "--port {} --nodes 1"),
    "node": (8443, "--client-port {} --peer-port 0 --probe-port 0"),
    "history": (7480, "--port {} --probe-port 0"),
    "gateway": (8480, "--port {} --probe-port 0"),
}


class Block(NamedTuple):
    language: str
    code: str
    output: str | None
    file: str | None

    def commands(self) -> list[tuple[str, str | None]]:
        """Return each shell command with its documented output. The commands of an ``sh`` block have none."""
        code = self.code.replace("\\\n", "")
        if self.language in ("sh", "bash"):
            return [(command, None) for command in code.splitlines()]
        return re.findall(r"^\$ (.*)\n((?:(?!\$).*\n)*)", code, re.MULTILINE) if self.language == "console" else []


def read(page: str) -> str:
    return (ROOT / page).read_text()


def blocks(text: str) -> list[Block]:
    return [
        Block(found["language"], textwrap.dedent(found["code"]), found["output"], found["file"])
        for found in _BLOCK.finditer(text)
    ]


def is_as_documented(output: str, documented: str) -> bool:
    pattern = ".*".join(map(re.escape, " ".join(documented.split()).split("...")))
    return re.fullmatch(pattern, " ".join(output.split())) is not None


class Reader:
    """Follows pages in the current directory. Their servers get free ports, and later pages continue to use them."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, servers: AsyncExitStack) -> None:
        self._monkeypatch, self._servers = monkeypatch, servers
        self._ports = {usual: free_ports(1) for usual, _ in _SERVERS.values()}
        self._started: set[str] = set()
        self.node = f"127.0.0.1:{self._ports[8443]}"

    async def follow(self, text: str) -> None:
        """Run the commands of a page, and then its Python program. Compare their output."""
        for usual, free in self._ports.items():
            text = text.replace(f"127.0.0.1:{usual}", f"127.0.0.1:{free}")
        for block in blocks(text):
            if block.file:
                await asyncio.to_thread(Path(block.file).write_text, block.code)
            for command, documented in block.commands():
                await self._step(command.removeprefix(".venv/bin/"), documented)
        if program := [block for block in blocks(text) if block.language == "python"]:
            printed = await python("-c", "".join(block.code for block in program))
            documented = "".join(block.output or "..." * ("print(" in block.code) for block in program)
            assert is_as_documented(printed, documented), printed

    async def _step(self, command: str, documented: str | None) -> None:
        program, *words = shlex.split(command, comments=True)
        if program == "export":
            for word in words:
                name, value = word.split("=")
                self._monkeypatch.setenv(name, (await _execute(f"printf %s {value}"))[1] if "$" in value else value)
        elif program == "umask":
            self._servers.callback(os.umask, os.umask(int(words[0], 8)))
        elif program == "orderbook" and words[0] in _SERVERS:
            if words[0] not in self._started:
                await self._serve(words[0], command.partition(" #")[0].removesuffix("&"))
        elif "wallet.py run" in command:
            await self._run_the_wallet(command.removesuffix("&"))
        elif not command.startswith(_INSTALLATION):
            await _check(command, documented, follows_a_wallet="wallet" in self._started)

    async def _run_the_wallet(self, command: str) -> None:
        await asyncio.to_thread(shutil.copyfile, ROOT / "examples" / "wallet.py", "wallet.py")
        self._servers.push_async_callback(_stop, await start_command("-c", f"exec env {command}", program=["sh"]))
        self._started.add("wallet")
        log = Path("wallet.log")
        await until(lambda: log.exists() and "is reconciled" in log.read_text(), "the wallet runs")

    async def _serve(self, server: str, command: str) -> None:
        usual, options = _SERVERS[server]
        port = self._ports[usual]
        process = await start_command("-c", f"exec {command} {options.format(port)}", program=["sh"])
        self._servers.push_async_callback(_stop, process)
        self._started.add(server)
        if server in ("local", "sandbox"):
            self._monkeypatch.setenv("ORDERBOOK_NODES", (await Local(process).line(".*export ORDERBOOK_NODES=(.*)"))[1])
            if "--fix" in command:
                await Local(process).line("FIX gateway.*")
        else:
            await until(lambda: not is_free(port) or process.returncode is not None, f"the {server} listens")


@asynccontextmanager
async def reading(directory: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Reader]:
    """Yield a reader that works in ``directory``. On exit, stop its servers and print their logs."""
    monkeypatch.chdir(directory)
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    async with AsyncExitStack() as servers:
        servers.callback(lambda: [print(log.name, log.read_text()) for log in directory.glob("*.log")])
        yield Reader(monkeypatch, servers)


async def _stop(process: asyncio.subprocess.Process) -> None:
    with suppress(ProcessLookupError):
        process.terminate()
    print((await finish(process)).err)


async def _check(command: str, documented: str | None, follows_a_wallet: bool) -> None:
    code, output = await _execute(command)
    if documented is None:
        assert code == 0, f"{command} printed:\n{output}"
        return
    is_script = command.startswith("sh ")  # it only reads, at a gateway that needs up to a second to load its keys
    may_lag = is_script or (follows_a_wallet and command.startswith("orderbook balances"))
    with suppress(TimeoutError):
        async with asyncio.timeout(SECONDS / 4):
            while may_lag and not is_as_documented(output, documented):
                _, output = await _execute(command)
    assert is_as_documented(output, documented), f"{command} printed:\n{output}"
    assert is_script or code == (1 if documented.startswith("Error") else 0), command


async def _execute(command: str) -> tuple[int, str]:
    """Return the exit code and the output. A plain call of ``orderbook`` runs in this process, which is faster."""
    if not re.match("orderbook (?!replay)", command):  # the signal handlers of replay need a main thread
        code, output, _ = await finish(await start_command("-c", f"exec 2>&1; {command}", program=["sh"]))
        return code, output
    command, _, file = command.partition(" > ")
    result = await asyncio.to_thread(run, *shlex.split(os.path.expandvars(command), comments=True)[1:])
    if file:
        await asyncio.to_thread(Path(file).write_text, result.stdout)
    return result.exit_code, result.stderr if file else result.output
