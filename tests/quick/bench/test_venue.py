"""``orderbook bench`` counts what its traders receive, and finds the limits of a group."""

import json
from collections.abc import Sequence
from math import inf
from pathlib import Path
from time import perf_counter
from typing import Any
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from orderbook.bench.venue import Period, highest_rate, search, sustainable_rate
from orderbook.bench.venue_traders import StreamTrader, Tally
from orderbook.cli.measure.bench import plot
from support.cli.run import run


class Connection:
    """A trader with an open session, whose node is the test."""

    def __init__(self) -> None:
        self.tally, self.trader, self._written = Tally(), StreamTrader("alice", "token"), list[bytes]()
        self.trader.connection_made(Mock(write=self._written.append))
        self.trader.data_received(b"HTTP/1.1 101 Switching Protocols\r\n\r\n")
        self.reply(0, "opened", session=7)

    def send(self) -> int:
        """Send a command, and return its number in the session."""
        self.trader.send(self.tally, perf_counter())
        frame = self._written[-1]
        return json.loads(frame[8 if frame[1] == 254 else 6 :])["first"]

    def reply(self, request: int, kind: str, **fields: Any) -> None:
        text = json.dumps({"type": kind, "request": request, **fields}).encode()
        for byte in bytes([129, len(text)] if len(text) < 126 else [129, 126, *len(text).to_bytes(2)]) + text:
            self.trader.data_received(bytes([byte]))


def test_a_trader_continues_its_session_at_the_first_command_that_was_not_executed() -> None:
    node = Connection()
    assert [node.send() for _ in range(3)] == [1, 2, 3]
    node.reply(1, "answer", results=[[{"event": "accepted"}] * 10])
    node.reply(2, "unavailable", reason="overloaded")
    assert node.send() == 2
    assert [node.send(), node.send()] == [3, 4]
    node.reply(6, "unavailable", reason="overloaded")
    node.reply(3, "rejected", reason="sequence_gap", detail=2)
    assert node.send() == 4
    assert (node.trader.executed, node.tally.rejected, node.tally.unanswered, node.tally.failures) == (1, 3, 3, 0)
    assert [latency < inf for latency in node.tally.latencies] == [True] + [False] * 6


def test_rejections_by_the_book_and_lost_connections_are_failures_but_late_cancels_are_not() -> None:
    node = Connection()
    for _ in range(3):
        node.send()
    node.reply(1, "answer", results=[[{"event": "rejected", "reason": "unknown_order"}]])
    node.reply(2, "answer", results=[[{"event": "rejected", "reason": "book_full"}]])
    node.trader.connection_lost(None)
    node.send()
    assert (node.trader.executed, node.tally.failures, node.tally.unanswered) == (1, 3, 0)
    assert "book_full" in node.tally.first_failure


def period(rate: int, p99: float, rejected: float = 0) -> Period:
    return Period(rate, min(rate, 7000), {"p50": p99 / 10, "p99": p99}, rejected, 0, 0, "", 0, 1, None, {})


@pytest.mark.parametrize("limit", [100, 1300, 3900])
async def test_the_search_finds_both_rates_in_spite_of_a_stall(limit: int) -> None:
    async def group(rates: Sequence[int]) -> list[Period]:
        return [period(rate, 10 if rate <= limit and rate != 500 else 80) for rate in rates]

    periods = await search(group)
    assert highest_rate(periods) == 7000
    assert limit * (0.9 if limit > 500 else 0.5) <= sustainable_rate(periods) <= limit


async def test_the_search_finds_the_highest_rate_of_a_group_that_slows_down_under_overload() -> None:
    async def group(rates: Sequence[int]) -> list[Period]:
        return [replace(period(rate, rate / 20), orders_per_second=rate if rate < 7000 else 3000) for rate in rates]

    assert 6000 < highest_rate(await search(group)) < 7000


def test_a_rate_with_rejections_is_not_sustainable() -> None:
    assert sustainable_rate([period(1000, 10), period(2000, 10, rejected=0.001)]) == 1000


def test_the_plot_is_logarithmic_and_marks_the_limit() -> None:
    assert plot([period(4000, 1000), period(500, 10)])[:3] == [
        "orders/s  1 ms           10 ms          100 ms         1 s            10 s",
        "     500  #===============         |",
        "   4,000  #########################|#####===============",
    ]


def test_a_running_group_is_changed_only_after_a_confirmation(tmp_path: Path) -> None:
    key = str(tmp_path / "key.pem")
    run("keys", "--new", key, "--role", "admin", "--role", "trader", "--max-ttl", "1h")
    result = run("bench", "--node", "https://127.0.0.1:1", "--signing-key", key)
    assert result.exit_code == 2
    assert "deposits 1,000,000" in result.output and "confirm with --yes" in result.output
