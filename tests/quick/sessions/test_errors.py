from __future__ import annotations

from raftgroup.sessions.errors import Unavailable
from raftgroup.storage import OBSTACLES


def test_each_disk_problem_has_an_unavailable_reason() -> None:
    assert {f"disk_{obstacle}" for obstacle in OBSTACLES} <= set(Unavailable.REASONS)
