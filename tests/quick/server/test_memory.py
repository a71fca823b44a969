"""The memory limit of a node."""

from __future__ import annotations

from pathlib import Path

import pytest

from orderbook.server.memory import LEAST, memory_limit


@pytest.mark.parametrize("name", ["memory.max", "memory/memory.limit_in_bytes"])
def test_the_limit_of_the_control_group_applies(tmp_path: Path, name: str) -> None:
    without = memory_limit(tmp_path)
    file = tmp_path / name
    file.parent.mkdir(exist_ok=True)
    file.write_text("100000000\n")
    assert memory_limit(tmp_path) == 100_000_000
    file.write_text("max\n")
    assert memory_limit(tmp_path) == without > LEAST
    file.write_text("5\n")
    assert memory_limit(tmp_path) == LEAST
