"""The last value that each field accepts, and the first one that it rejects.

The limits are literals here, because members with different limits would diverge.
"""

import pytest

from orderbook.book import Configure
from orderbook.book.messages import constants as c
from orderbook.book.messages.codec import holds_commands, pack
from support.book.market import PAIR, Market

X = object()  # the place of the value
TOP = 2**53 - 1
BID = (c.PLACE, 2, PAIR, c.BID, 100, 1)
DEFINE = (c.DEFINE_PAIR, "A/B", "1", "1")
RANGES = [
    ((c.PLACE, X, PAIR, c.ASK, 100, 1), 2, 2**52 - 1, "duplicate_order_id", "invalid_id"),
    ((c.PLACE, 2, PAIR, c.BID, X, 1), 1, TOP, "invalid_price", "invalid_price"),
    ((c.PLACE, 2, PAIR, c.BID, 100, X), 1, TOP, "invalid_quantity", "invalid_quantity"),
    ((*BID, None, None, c.GTD, X), 1, 253402300799999, "invalid_expiry", "invalid_expiry"),
    ((*BID, *[None] * 5, X), c.ALLOW, c.DECREMENT, "invalid_self_trade", "invalid_self_trade"),
    ((c.CANCEL, X), 1, 1, "invalid_id", "unknown_order"),
    ((c.CANCEL, 1, X), 1, TOP, "invalid_quantity", "invalid_quantity"),
    ((c.AMEND, X, 99), 1, 1, "invalid_id", "unknown_order"),
    ((c.AMEND, 1, X), 1, TOP, "invalid_price", "invalid_price"),
    ((c.AMEND, 1, None, X), 1, TOP, "invalid_quantity", "invalid_quantity"),
    ((c.CANCEL_ALL_AFTER, X), 0, 86_400_000, "invalid_timeout", "invalid_timeout"),
    ((*BID[:5], 500, *[None] * 7, X), 5, 500, "invalid_display", "invalid_display"),
    ((*BID, *[None] * 10, X), 1, TOP, "invalid_trigger", "invalid_trigger"),
    ((*BID, *[None] * 13, X), 1, 9_999, "invalid_trigger", "invalid_trigger"),
]
LIMITS = [
    ((*DEFINE, X), 0, 100_000),
    ((*DEFINE, None, X), 1, TOP),
    ((*DEFINE, None, None, X, 50), 1, 50),
    ((*DEFINE, None, None, 50, X), 50, TOP),
    ((c.CHANGE_PAIR, PAIR, X), 1, TOP),
    ((c.CHANGE_PAIR, PAIR, None, X, 50), 1, 50),
    ((c.CONFIGURE, None, X), 0, 10**9),
    ((c.CONFIGURE, None, None, X), 0, 10**9),
    ((c.CONFIGURE, None, None, None, X), 1, 86_400_000),
    ((c.CONFIGURE, *[None] * 5, X), 1, 10_000),
    ((c.CHANGE_PAIR, PAIR, *[None] * 4, X), 0, 10_000),
]


def reason(events):
    return events[0].split()[-1] if events[0].startswith("rejected") else None


def rejection(row, value=None):
    """Return why a book with one order rejects the command, or None."""
    market = Market()
    market.buy(1, 10, at=100)
    return reason(market.rows(tuple(value if field is X else field for field in row)))


@pytest.mark.parametrize(
    ("row", "low", "high", "below", "above"), RANGES + [(*limit, "invalid_limit", "invalid_limit") for limit in LIMITS]
)
def test_a_number_is_accepted_at_both_ends_of_its_range(row, low, high, below, above):
    assert [rejection(row, value) for value in (low - 1, low, high, high + 1)] == [below, None, None, above]


@pytest.mark.parametrize(
    ("row", "longest", "why"),
    [
        ((*BID, X), "\U0001f600" * 256, "invalid_trader"),
        ((c.CONFIGURE, X, 1), "x" * 256, "invalid_trader"),
        ((c.DEFINE_PAIR, X), "A" * 32 + "/" + "B" * 32, "invalid_pair"),
        ((c.DEFINE_PAIR, "A/B", X), "1" * 36, "invalid_increment"),
    ],
    ids=["trader", "configured trader", "asset", "increment"],
)
def test_a_text_is_accepted_up_to_its_length(row, longest, why):
    texts = (longest, longest + longest[-1], longest[0] + longest)
    assert [rejection(row, text) for text in texts] == [None, why, why]


@pytest.mark.parametrize(
    ("shortest", "most"),
    [
        (BID, 23),
        ((c.CANCEL_ALL_AFTER, 1), 3),
        ((c.SUSPEND, "bob"), 5),
        ((c.REVOKE, "bob"), 2),
        ((c.REINSTATE, "bob"), 2),
        ((c.SET_DISCOUNT, "bob"), 4),
        ((c.PLACE_OCO, *BID[1:], *[None] * 17, 200), 29),
        ((c.DEPOSIT, "r", None, 1, "bob", "A", 1), 7),
        ((c.VOID_WITHDRAWAL, "r"), 3),
        ((c.RESUME_AFTER_TAKEOVER,), 1),
        ((c.CANCEL, 1), 9),
        ((c.AMEND, 1), 14),
        ((c.REPORT_ORDER, 999), 3),
        ((c.CANCEL_ALL,), 3),
        ((c.DEFINE_PAIR, "A/B"), 18),
        ((c.CHANGE_PAIR, PAIR), 14),
        ((c.HALT_PAIR, PAIR), 3),
        ((c.RESUME_PAIR, PAIR), 2),
        ((c.DELIST_PAIR, PAIR), 2),
        ((c.HALT,), 2),
        ((c.CONFIGURE, None), 8),
    ],
)
def test_a_command_has_a_limited_number_of_fields(shortest, most):
    row = (*shortest, *[None] * 30)
    accepted = [length for length in range(30) if rejection(row[:length]) != "malformed"]
    assert accepted == list(range(len(shortest), most + 1))


def test_a_book_has_1024_pairs_and_can_then_still_repeat_a_definition():
    events = Market().rows(*[(c.DEFINE_PAIR, f"A/{number}") for number in (*range(1024), 0)])
    assert [reason([event]) for event in events] == [None] * 1023 + ["too_many_pairs", None]


def test_an_amended_quantity_is_above_the_filled_one_and_grows_only_up_to_the_limit():
    market = Market()
    market.buy(1, 30, at=100)
    market.sell(2, 4, at=100)
    market.rows((c.CHANGE_PAIR, PAIR, 20))
    above, below = "quantity_above_limit", "quantity_below_filled"
    for quantity, why in ((31, above), (30, None), (4, below), (5, None), (21, above), (20, None)):
        assert reason(market.amend(1, quantity=quantity)) == why
    assert [reason(market.buy(3, quantity, at=100)) for quantity in (21, 20)] == [above, None]


@pytest.mark.parametrize(("room", "orders"), [(8_546, 10), (8_547, 11)])
def test_the_share_of_a_trader_ends_at_what_is_free_outside_of_the_last_quarter(room, orders):
    market = Market()
    market.context.machine_bytes = room
    assert [reason(market.buy(None, 1, at=100)) for _ in range(12)].index("share_of_book_full") == orders


@pytest.mark.parametrize(("room", "why"), [(850, "book_full"), (851, None)])
def test_an_order_with_its_expiry_level_and_trader_counts_850_bytes(room, why):
    market = Market()
    market.do(Configure(max_open_orders=9, trader="bob"))
    market.context.machine_bytes = room
    market.buy(1, 1, at=100, tif="gtd", expires=5)
    assert reason(market.buy(2, 1, at=100)) == why


def test_an_individual_rate_of_zero_lifts_the_common_limit():
    market = Market()
    market.do(Configure(rate_commands=1, rate_window_ms=100))
    market.buy(1, 1, at=100)
    market.do(Configure(rate_commands=0, trader="bob"))
    assert reason(market.buy(2, 1, at=100)) is None


@pytest.mark.parametrize("count", [1, 15, 16])
def test_a_batch_has_2048_bytes_for_each_command_and_five_for_its_header(count):
    def body(size):
        rows = [(1,)] * (count - 1)
        return pack([*rows, ("x" * (size + 300 - len(pack([*rows, ("x" * 300,)]))),)])

    for holds in (holds_commands, Market().machine.holds):
        assert [holds(body(count * 2048 + extra), count) for extra in (5, 6)] == [True, False]


def test_a_batch_has_16_arrays_for_each_command():
    assert [holds_commands(pack([(1,), ((),) * (arrays - 3)]), 2) for arrays in (32, 33)] == [True, False]


def test_the_work_of_an_entry_is_the_same_in_every_version():
    """Other tests compare with these constants. A change of one needs a new version of the state machine."""
    assert (c.EXPIRIES_PER_BATCH, c.CANCELS_PER_BATCH, c.MATCHES_PER_BATCH) == (1000, 4096, 8192)
    assert (c.ORDERS_PER_TICK, c.SEARCH_STEPS_PER_BATCH, c.SEARCH_STEPS_PER_LEVEL) == (2048, 100_000, 16)
