"""Two books that differ only in a trader's hidden state look the same to all others, except through fills."""

from orderbook.book import RejectReason
from support.book.twins import run_twins


def test_a_spy_and_an_observer_get_the_same_from_both_books() -> None:
    seen = run_twins(range(16), 60)
    probes = ("would_not_fill", "would_cross", "unknown_order")
    assert all(seen[RejectReason(reason).code] for reason in probes)
    assert seen["fills"] > seen["traded secrets"] > 0
