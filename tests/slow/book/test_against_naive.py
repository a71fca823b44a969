"""The engine produces the same events as the naive matcher, and its invariants hold after every command."""

import re
from collections import Counter

import pytest
from hypothesis import given, settings

from support.book.flows import Row, steps
from support.book.market import Market, restored
from support.book.naive import ASK, BID, NaiveBook


@settings(max_examples=100, deadline=None)
@given(flow=steps)
def test_same_events_and_same_book(flow: list[tuple[int, Row]]) -> None:
    market, naive = Market(), NaiveBook()
    for waited, row in flow:
        market.context.now_ms += waited
        assert market.rows(row) == naive.run(row, market.context.now_ms), row
    for side, levels in ((BID, market.bids), (ASK, market.asks)):
        expected = [order for order in naive.resting if order.side == side]
        prices = sorted({order.price for order in expected}, reverse=side == BID)
        at = [[order.open for order in expected if order.price == price] for price in prices]
        assert levels == [(price, sum(open), len(open)) for price, open in zip(prices, at, strict=True)]


def test_the_flows_cover_all_kinds_of_results() -> None:
    """All 17 kinds of results occur in as many flows as ``test_same_events_and_same_book`` runs."""
    reported: Counter[str] = Counter()

    @settings(max_examples=100)
    @given(flow=steps)
    def run(flow: list[tuple[int, Row]]) -> None:
        naive, now = NaiveBook(), 0
        for waited, row in flow:
            now += waited
            reported.update(re.sub(r"[\dx]*\d+[\d@]*", "", line) for line in naive.run(row, now))

    run()
    assert len(reported) == 17, reported
    assert min(reported.values()) >= 3, reported


@pytest.mark.parametrize("limit", [1, 2, 3])
@settings(max_examples=100, deadline=None)
@given(flow=steps)
def test_orders_that_take_many_entries_trade_as_in_one(limit: int, flow: list[tuple[int, Row]]) -> None:
    """Each command is followed by ticks until its order is finished. A fill-or-kill order would be rejected."""
    market, naive = Market(), NaiveBook()
    for waited, row in flow:
        if row[0] == 1 and row[8] == 3:
            continue
        market.context.now_ms += waited
        market.machine._book.batch.matches_limit = limit
        reported = market.rows(row)
        while market.machine._book.unfinished:
            market.machine = restored(market.machine)
            market.machine._book.batch.matches_limit = limit
            reported += market.tick(market.context.now_ms)
        expected = naive.run(row, market.context.now_ms)
        assert _without_rest(reported) == _without_rest(expected)
    assert sorted(order.number for order in market.machine._book.orders.by_arrival()) == sorted(
        order.id for order in naive.resting
    )


def _without_rest(reported: list[str]) -> list[str]:
    """Remove the parts of events that depend on the quantity that will rest."""
    return [line.partition(" rests ")[0] for line in reported if not line.startswith("continued ")]


@settings(max_examples=40, deadline=None)
@given(before=steps, after=steps)
def test_replay_and_snapshot_give_the_same_hash_and_the_same_later_events(
    before: list[tuple[int, Row]], after: list[tuple[int, Row]]
) -> None:
    original, replayed = Market(), Market()
    for market in (original, replayed):
        for waited, row in before:
            market.context.now_ms += waited
            market.rows(row)
    assert replayed.machine.state_hash == original.machine.state_hash
    replayed.machine = restored(original.machine)
    for waited, row in after:
        for market in (original, replayed):
            market.context.now_ms += waited
        assert replayed.rows(row) == original.rows(row)
        assert replayed.machine.state_hash == original.machine.state_hash


@pytest.mark.parametrize("size", [2, 7, 60])
@settings(max_examples=20, deadline=None)
@given(flow=steps)
def test_a_batch_equals_its_commands_applied_one_by_one(size: int, flow: list[tuple[int, Row]]) -> None:
    rows = [
        row for _, row in flow if row[0] != 1 or row[8] != 4
    ]  # no expiry, because it happens only at the start of an entry
    batched, single = Market(), Market()
    reported = [line for start in range(0, len(rows), size) for line in batched.rows(*rows[start : start + size])]
    assert reported == [line for row in rows for line in single.rows(row)]
    assert batched.machine.state_hash == single.machine.state_hash
