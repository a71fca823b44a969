"""Run a program in a pseudo-terminal, and read its screen with pyte.

The pseudo-terminal is the controlling terminal of the program, so that Ctrl-C sends SIGINT and a new size sends
SIGWINCH.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
import pty
import signal
import struct
import termios
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from copy import deepcopy
from typing import Any

import pyte

from support.process.processes import SECONDS

CTRL_C = b"\x03"
_ALTERNATE_SCREEN = 1049
_CURSOR_SHOWN = pyte.modes.DECTCEM


class TwoScreens(pyte.Screen):
    """A screen that supports the alternate screen, which pyte doesn't: it saves and restores the previous content."""

    def __init__(self, columns: int, lines: int) -> None:
        super().__init__(columns, lines)
        self._kept: tuple[Any, Any] | None = None

    @property
    def alternate(self) -> bool:
        return self._kept is not None

    def set_mode(self, *modes: int, **kwargs: Any) -> None:
        if _ALTERNATE_SCREEN in modes and kwargs.get("private") and self._kept is None:
            self._kept = deepcopy(self.buffer), deepcopy(self.cursor)
            self.erase_in_display(2)
        super().set_mode(*modes, **kwargs)

    def reset_mode(self, *modes: int, **kwargs: Any) -> None:
        super().reset_mode(*modes, **kwargs)
        if _ALTERNATE_SCREEN in modes and kwargs.get("private") and self._kept is not None:
            hidden = self.cursor.hidden
            (self.buffer, self.cursor), self._kept = self._kept, None
            self.cursor.hidden = hidden


class Terminal:
    """The screen of a program. Use ``terminal`` to create it."""

    def __init__(self, columns: int, rows: int) -> None:
        self.screen = TwoScreens(columns, rows)
        self._stream = pyte.ByteStream(self.screen)
        self._program: asyncio.subprocess.Process | None = None
        self._ours, self._theirs = pty.openpty()
        self._changed = asyncio.Event()
        os.set_blocking(self._ours, False)
        self._set_size()

    async def start(self, words: list[str], environment: Mapping[str, str]) -> None:
        self._program = await asyncio.create_subprocess_exec(
            *words,
            stdin=self._theirs,
            stdout=self._theirs,
            stderr=self._theirs,
            env=dict(environment),
            start_new_session=True,
            preexec_fn=_take_terminal,
        )
        os.close(self._theirs)
        self._theirs = -1
        asyncio.get_running_loop().add_reader(self._ours, self._read)

    # --- for tests ----------------------------------------------------------------------------------------------------

    @property
    def lines(self) -> list[str]:
        return [line.rstrip() for line in self.screen.display]

    @property
    def text(self) -> str:
        return "\n".join(self.lines)

    async def until(self, condition: Callable[[Terminal], object], what: str) -> None:
        """Wait until ``condition`` is true. ``what`` describes it in the error message."""
        try:
            async with asyncio.timeout(SECONDS):
                while not condition(self):
                    self._changed.clear()
                    await self._changed.wait()
        except TimeoutError:
            raise AssertionError(f"timed out while waiting for {what}; the screen shows:\n{self.text}") from None

    async def shows(self, *texts: str) -> None:
        """Wait until the screen contains all texts at the same time."""
        await self.until(lambda terminal: all(text in terminal.text for text in texts), " and ".join(texts))

    def resize(self, columns: int, rows: int) -> None:
        self.screen.resize(rows, columns)
        self._set_size()

    def press(self, keys: bytes) -> None:
        os.write(self._ours, keys)

    def signal(self, number: int) -> None:
        assert self._program is not None
        self._program.send_signal(number)

    async def ended(self) -> int:
        """Wait for the program to exit, read the rest of its output, and return its exit code."""
        assert self._program is not None
        async with asyncio.timeout(SECONDS):
            code = await self._program.wait()
        self._read()
        return code

    @property
    def colours(self) -> set[str]:
        """The colours of all characters. ``default`` is the terminal's own colour."""
        places = [(row, column) for row in range(self.screen.lines) for column in range(self.screen.columns)]
        return {self.screen.buffer[row][column].fg for row, column in places}

    @property
    def is_restored(self) -> bool:
        """Whether the program has restored the previous screen and the cursor."""
        return not self.screen.alternate and not self.screen.cursor.hidden and _CURSOR_SHOWN in self.screen.mode

    # --- the pty ------------------------------------------------------------------------------------------------------

    async def close(self) -> None:
        if self._program is not None:
            asyncio.get_running_loop().remove_reader(self._ours)
            if self._program.returncode is None:
                self._program.kill()
                await self._program.wait()
        for descriptor in (self._ours, self._theirs):
            if descriptor >= 0:
                os.close(descriptor)

    def _read(self) -> None:
        """Read all available output. The error EIO means that the program has closed the terminal."""
        try:
            while data := os.read(self._ours, 1 << 16):
                self._stream.feed(data)
                self._changed.set()
        except BlockingIOError:
            pass
        except OSError:
            asyncio.get_running_loop().remove_reader(self._ours)
            self._changed.set()

    def _set_size(self) -> None:
        size = struct.pack("HHHH", self.screen.lines, self.screen.columns, 0, 0)
        fcntl.ioctl(self._ours, termios.TIOCSWINSZ, size)


def _take_terminal() -> None:
    """Make standard input the controlling terminal of the new process.

    Also restore the default action of SIGINT, which is ignored in processes that a shell starts in the background.
    """
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    fcntl.ioctl(0, termios.TIOCSCTTY, 0)


@asynccontextmanager
async def terminal(
    *words: object, columns: int = 110, rows: int = 34, environment: Mapping[str, str] | None = None
) -> AsyncIterator[Terminal]:
    """Run a program in a terminal of the given size, with additional variables in its ``environment``."""
    made = Terminal(columns, rows)
    known = {name: value for name, value in os.environ.items() if name not in ("COLUMNS", "LINES", "NO_COLOR")}
    try:
        await made.start(
            [str(word) for word in words],
            {**known, "TERM": "xterm-256color", **(environment or {})},
        )
        yield made
    finally:
        await made.close()
