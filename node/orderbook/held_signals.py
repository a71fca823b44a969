"""Delay the handlers of signals, so that their exceptions can't end a change half way.

Python runs a handler between any two bytecodes of the main thread. A signal mask does not prevent that: another thread
receives the signal then, and a notebook has several. So the handlers themselves are replaced for a while.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]  # ``signal`` converts to enums, which takes longer than an order
from collections.abc import Callable
from contextlib import ExitStack
from threading import current_thread, main_thread  # noqa: TID251 - starts no thread
from types import FrameType
from typing import Self

_NUMBERS = sorted(_signal.valid_signals())


class HeldSignals:
    """A ``with`` block during which signals are ``pending``. Their handlers run when it ends. Use an instance once."""

    def __init__(self) -> None:
        self.pending: dict[int, FrameType | None] = {}
        self._handlers: dict[int, Callable[[int, FrameType | None], object]] = {}
        self._is_holding = False

    def __enter__(self) -> Self:
        if current_thread() is main_thread():
            handlers = zip(_NUMBERS, map(_signal.getsignal, _NUMBERS), strict=True)
            self._handlers = {number: handler for number, handler in handlers if callable(handler)}
        for number in self._handlers:
            _signal.signal(number, self._receive)
        self._is_holding = True
        return self

    def __exit__(self, *error: object) -> None:
        self._is_holding = False
        for number, handler in self._handlers.items():
            _signal.signal(number, handler)
        if self.pending:
            with ExitStack() as calls:  # runs all handlers, even if one of them raises
                for number, frame in reversed(self.pending.items()):
                    calls.callback(self._handlers[number], number, frame)

    def _receive(self, number: int, frame: FrameType | None) -> None:
        if self._is_holding:
            self.pending[number] = frame
        else:  # this method stays installed if a handler raises while the handlers are exchanged
            self._handlers[number](number, frame)
