"""Comparing the answers of a client with the log."""

from typing import Any

import pytest

from orderbook.bench.order_ledger import OrderLedger
from orderbook.book import DefinePair, Order, OrderBook, PairSpec, PlaceOrder, Side, TopOfBook
from orderbook.book.messages.codec import encode_commands
from support.benchmarks.engine import EntryContext


def entries() -> tuple[OrderBook, dict[int, list[Any]]]:
    """A book, and the events of four entries: a pair, and three batches of two orders."""
    book, context = OrderBook(), EntryContext()
    log = {}
    batches: list[list[Any]] = [[DefinePair(PairSpec("A/B"))]]
    for first in (1, 3, 5):
        sides = (Side.BID, Side.ASK)
        batches.append([PlaceOrder(Order(first + n, "A/B", sides[n], 100 + n * (first < 5), 7)) for n in range(2)])
    for index, commands in enumerate(batches, start=10):
        context.index = index
        log[index] = book.apply(context, encode_commands(commands), len(commands))
    return book, log


def read(ledger: OrderLedger, log: dict[int, list[Any]], *, without: int = 0, twice: int = 0) -> None:
    for index, events in log.items():
        for event in () if index == without else events:
            ledger.add_event(index, event)
    if twice:
        for event in log[twice]:
            ledger.add_event(max(log) + 1, event)
    ledger.read_up_to(max(log) + 1)


def answer(ledger: OrderLedger, log: dict[int, list[Any]]) -> None:
    for index in (11, 12, 13):
        ledger.answered(2, index, 0, [list(event) for event in log[index]])


@pytest.mark.parametrize("answers_first", [True, False])
def test_answers_that_match_the_log(answers_first: bool) -> None:
    book, log = entries()
    ledger = OrderLedger()
    for step in (answer, read) if answers_first else (read, answer):
        step(ledger, log)
    assert (ledger.acknowledged, ledger.lost, ledger.duplicated) == (6, 0, 0)
    view = book.query(TopOfBook("A/B", 100))
    assert ledger.levels.side("A/B", Side.BID) == view.bids
    assert ledger.levels.side("A/B", Side.ASK) == view.asks


def test_an_answer_that_is_missing_in_the_log_is_lost() -> None:
    _, log = entries()
    ledger = OrderLedger()
    answer(ledger, log)
    read(ledger, log, without=12)
    assert ledger.lost == 2


@pytest.mark.parametrize("answers_first", [True, False])
def test_an_answer_that_the_log_contradicts_is_lost(answers_first: bool) -> None:
    _, log = entries()
    ledger = OrderLedger()
    answered = {**log, 12: [(*event[:4], *event[5:]) for event in log[12]]}
    if answers_first:
        answer(ledger, answered)
        read(ledger, log)
    else:
        read(ledger, log)
        answer(ledger, answered)
    assert ledger.lost == 2


def test_an_order_that_was_accepted_twice_is_duplicated() -> None:
    _, log = entries()
    ledger = OrderLedger()
    answer(ledger, log)
    read(ledger, log, twice=11)
    assert (ledger.lost, ledger.duplicated) == (0, 2)


@pytest.mark.parametrize("answers_first", [True, False])
@pytest.mark.parametrize(
    ("parts", "lost"),
    [([(2, 4), (0, 2), (4, 7)], 0), ([(0, 2), (0, 2)], 2), ([(4, 6)], 2)],
    ids=["correct", "the same place twice", "incomplete"],
)
def test_batches_that_share_an_entry(answers_first: bool, parts: list[tuple[int, int]], lost: int) -> None:
    _, log = entries()
    shared, ledger = [*log[11], *log[12], *log[13]], OrderLedger()

    def answer_parts(ledger: OrderLedger, _log: object) -> None:
        for first, end in parts:
            ledger.answered(2, 11, first, shared[first:end])

    for step in (answer_parts, read) if answers_first else (read, answer_parts):
        step(ledger, {10: log[10], 11: shared})
    assert ledger.lost == lost
    assert lost or 11 not in ledger._entries
