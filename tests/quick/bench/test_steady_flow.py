"""The order flow of ``orderbook bench soak``."""

from __future__ import annotations

from orderbook.bench.engine import EntryContext, open_book
from orderbook.bench.order_flow import SteadyFlow
from orderbook.book import EventKind
from orderbook.book.messages.codec import pack

RESTING = 500


def test_the_book_grows_to_the_wanted_size_and_keeps_it() -> None:
    context = EntryContext()
    book, flow = open_book(context), SteadyFlow(1, RESTING)
    kinds = []
    for _ in range(100):
        events = book.apply(context, pack(flow.batch(100)), 100)
        flow.follow(events)
        kinds += [event[0] for event in events]
        assert book.statistics().orders == flow.resting <= RESTING
    assert kinds[:RESTING] == [EventKind.ACCEPTED] * RESTING
    assert flow.resting > RESTING * 0.9
    assert {EventKind.FILL, EventKind.CANCELLED} <= set(kinds)
