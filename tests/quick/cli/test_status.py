"""The output of ``orderbook status``."""

from __future__ import annotations

import re

import pytest

from orderbook.cli.group.status import (
    _print_status,
    full_book_problem,
    log_time_problem,
    takeover_problem,
    version_problem,
)

DAY_MS = 86_400_000
NODE = {
    "name": "node-1", "address": "http://one", "id": "7", "role": "follower", "term": 3, "leader": "node-2",
    "applied": 9, "state_hash": "ab", "last_term": 3, "last_index": 9, "phase": "member", "waits_for": "",
    "name_refused": "", "online": True, "disk": "ok",
}  # fmt: skip


@pytest.mark.parametrize(
    ("changes", "shown"),
    [
        ({}, "member"),
        ({"disk": "no_inodes"}, "member, disk: no_inodes"),
        ({"online": False, "disk": "over_quota"}, "member, not online, disk: over_quota"),
        ({"online": False, "waits_for": "node-2"}, "node-2"),
    ],
)
def test_the_phase_of_a_node_includes_disk_problems(
    capsys: pytest.CaptureFixture[str], changes: dict[str, object], shown: str
) -> None:
    _print_status([{**NODE, **changes}])
    row = capsys.readouterr().out.splitlines()[-1]
    assert re.split("  +", row.strip())[-2] == shown


@pytest.mark.parametrize(
    ("ahead_ms", "expected"),
    [
        ([None, 400 * DAY_MS, None], "log time is 400 days, 0:00:00 ahead"),
        ([None, 61_400], "log time is 0:01:01 ahead"),
        ([1_000], ""),  # normal after a leader change
        ([None, None], ""),  # the leader does not answer
    ],
)
def test_log_time_that_is_ahead_is_reported(ahead_ms: list[int | None], expected: str) -> None:
    problem = log_time_problem([{"log_time_ahead_ms": one} for one in ahead_ms] + [{"error": "does not answer"}])
    assert problem.startswith(expected)
    assert bool(problem) is bool(expected)


def test_a_book_that_is_almost_full_is_reported() -> None:
    assert full_book_problem([{"book_filled": 0.6}, {"error": "does not answer"}]) == ""
    assert full_book_problem([{"book_filled": 0.1}, {"book_filled": 0.87}]).startswith("open orders use 87% of")


def test_a_coming_raise_of_the_version_is_reported() -> None:
    others = [{"version_raise": None}, {"error": "does not answer"}]
    assert version_problem(others) == ""
    assert "raised to 2 in 0:01:30" in version_problem([*others, {"version_raise": {"version": 2, "in_ms": 90_000}}])


def test_a_book_that_awaits_a_resume_names_the_runbook() -> None:
    assert takeover_problem([{"awaits_resume": False}, {"error": "does not answer"}]) == ""
    assert "OrderBookAwaitsResume" in takeover_problem([{"awaits_resume": True}])
