"""Measurements taken during the tests. They depend on the machine's load, so they never fail a test.

They are printed at the end of the run. If the environment variable FIGURES is set, they are also written to that file
as JSON.
"""

from __future__ import annotations

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any


class Figures:
    """Measurements by name, in insertion order."""

    def __init__(self) -> None:
        self._found: dict[str, Any] = {}

    def note(self, name: str, value: Any) -> None:
        """Record a measurement. ``name`` includes the unit."""
        self._found[name] = round(value, 2) if isinstance(value, float) else value

    @contextmanager
    def timed(self, name: str) -> Iterator[None]:
        """Record the duration of the block."""
        began = time.monotonic()
        yield
        self.note(f"{name} (s)", time.monotonic() - began)

    def lines(self) -> list[str]:
        return [f"{name}: {value}" for name, value in self._found.items()]

    def write(self, file: Path) -> None:
        file.write_text(json.dumps(self._found, indent=2) + "\n")
