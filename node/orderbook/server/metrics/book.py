"""Metrics of matching. The counters start at 0 with the process, and again when the member restores a snapshot."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from prometheus_client.core import Metric

from orderbook.book import RejectReason
from orderbook.book.messages.queries import SideStatistics, Statistics
from orderbook.server.metrics.families import Family, Row

OUTCOMES = ("accepted", "filled", "cancelled", "expired", "amended", "rejected")

ORDERS = Family.counter("orderbook_orders", "Orders by outcome.", "pair", "side", "outcome")
FILLS = Family.counter("orderbook_fills", "Fills.", "pair")
TRADED = Family.counter("orderbook_traded_quantity", "Traded quantity.", "pair")
RESTING = Family.gauge("orderbook_resting_orders", "Resting orders.", "pair", "side")
RESTING_QUANTITY = Family.gauge("orderbook_resting_quantity", "Quantity of the resting orders.", "pair", "side")
LEVELS = Family.gauge("orderbook_price_levels", "Price levels.", "pair", "side")
BEST = Family.gauge("orderbook_best_price", "Best price. Absent while the side is empty.", "pair", "side")
REJECTIONS = Family.counter("orderbook_rejections", "Rejected commands, by reason.", "reason")
BOOK_BYTES = Family.gauge("orderbook_book_bytes", "Memory used by orders, price levels and traders, estimated.")
BOOK_MAX_BYTES = Family.gauge("orderbook_book_max_bytes", "Memory from which on the book rejects new orders.")
TRADERS = Family.gauge("orderbook_traders", "Traders with state in the book.")
STOPS = Family.gauge("orderbook_waiting_stops", "Stop orders that have not started to match.", "pair")
TRIGGERED = Family.counter("orderbook_triggered_stops", "Stop orders that were triggered.", "pair")
FINISHED = Family.gauge("orderbook_finished_orders", "Finished orders that are kept for queries.")
RESERVED = Family.gauge("orderbook_reserved_client_order_ids", "Client order ids that finished orders still reserve.")
REFERENCES = Family.gauge("orderbook_transfer_references", "References of transfers that are kept.")
MAX_REFERENCES = Family.gauge("orderbook_max_transfer_references", "References from which on the oldest go early.")
HORIZON = Family.gauge(
    "orderbook_transfer_horizon_timestamp_seconds", "Newest time of a forgotten reference, or 0. Older transfers fail."
)
WITHDRAWALS = Family.gauge("orderbook_open_withdrawals", "Requests for withdrawals that are not settled or voided.")
OLDEST_WITHDRAWAL = Family.gauge(
    "orderbook_oldest_withdrawal_timestamp_seconds",
    "Log time at which the oldest open withdrawal that is not frozen was requested, or 0.",
)
AWAITS_RESUME = Family.gauge("orderbook_awaits_resume", "1 from a takeover until an administrator resumes the book.")
MAILBOXES = Family.gauge("orderbook_mailboxes", "Mailboxes, which keep the numbers and messages of FIX sessions.")
MAILBOX_BYTES = Family.gauge("orderbook_mailbox_bytes", "Memory used by the items of all mailboxes, estimated.")
UNSENT_DROPPED = Family.counter(
    "orderbook_mailbox_unsent_items_dropped", "Items that a mailbox lost for lack of memory before they were sent."
)

FAMILIES = (
    ORDERS,
    FILLS,
    TRADED,
    RESTING,
    RESTING_QUANTITY,
    LEVELS,
    BEST,
    REJECTIONS,
    TRADERS,
    STOPS,
    TRIGGERED,
    FINISHED,
    RESERVED,
    BOOK_BYTES,
    BOOK_MAX_BYTES,
    REFERENCES,
    MAX_REFERENCES,
    HORIZON,
    WITHDRAWALS,
    OLDEST_WITHDRAWAL,
    AWAITS_RESUME,
    MAILBOXES,
    MAILBOX_BYTES,
    UNSENT_DROPPED,
)


def book_metrics(statistics: Statistics) -> Iterator[Metric]:
    sides = list(_sides(statistics))
    yield ORDERS.by(
        ((pair, side, outcome), getattr(numbers, outcome)) for pair, side, numbers in sides for outcome in OUTCOMES
    )
    yield FILLS.by(([pair.pair], pair.fills) for pair in statistics.pairs)
    yield TRADED.by(([pair.pair], pair.traded) for pair in statistics.pairs)

    def resting(number: Callable[[SideStatistics], int]) -> Iterator[Row]:
        return (((pair, side), number(numbers)) for pair, side, numbers in sides)

    yield RESTING.by(resting(lambda numbers: numbers.orders))
    yield RESTING_QUANTITY.by(resting(lambda numbers: numbers.quantity))
    yield LEVELS.by(resting(lambda numbers: numbers.levels))
    yield BEST.by(((pair, side), numbers.best) for pair, side, numbers in sides if numbers.orders)
    yield REJECTIONS.by(([reason.value], statistics.rejected[reason.code]) for reason in RejectReason)
    yield TRADERS.of(statistics.traders)
    yield STOPS.by(([pair.pair], pair.stops) for pair in statistics.pairs)
    yield TRIGGERED.by(([pair.pair], pair.triggered) for pair in statistics.pairs)
    yield FINISHED.of(statistics.finished)
    yield RESERVED.of(statistics.reserved)
    yield BOOK_BYTES.of(statistics.size)
    yield REFERENCES.of(statistics.references.count)
    yield HORIZON.of(statistics.references.horizon_ms / 1000)
    yield WITHDRAWALS.of(statistics.references.open_withdrawals)
    yield OLDEST_WITHDRAWAL.of(statistics.oldest_withdrawal_ms / 1000)
    yield AWAITS_RESUME.of(int(statistics.awaits_resume))
    yield MAILBOXES.of(statistics.mailboxes)
    yield MAILBOX_BYTES.of(statistics.mailbox_bytes)
    yield UNSENT_DROPPED.of(statistics.unsent_items_dropped)
    if statistics.capacity:  # known from the first entry on
        yield BOOK_MAX_BYTES.of(statistics.capacity)
        yield MAX_REFERENCES.of(statistics.references.limit)


def _sides(statistics: Statistics) -> Iterator[tuple[str, str, SideStatistics]]:
    for pair in statistics.pairs:
        yield pair.pair, "bid", pair.bids
        yield pair.pair, "ask", pair.asks
