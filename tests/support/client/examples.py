"""Run the Python examples of the documentation."""

from __future__ import annotations

import ast
import contextlib
import io
import types
from typing import Any


async def run(code: str, line: int, names: dict[str, Any]) -> str:
    """Run a block, which may contain ``await``. Return its output."""
    padded = "\n" * (line - 1) + code
    compiled = compile(padded, "<example>", "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
    printed = io.StringIO()
    with contextlib.redirect_stdout(printed):
        running = types.FunctionType(compiled, names)()
        if running is not None:
            await running
    return printed.getvalue()
