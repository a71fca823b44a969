"""A mass cancel takes effect at once, but each entry removes only a limited number of orders."""

import pytest

from orderbook.book import CancelAll, CancelOrder, Halt, HaltPair, OrderCount, PlaceOrder, Resume, ResumePair, Side
from orderbook.book.messages.constants import CANCELS_PER_BATCH, ORDERS_PER_TICK
from support.book.market import PAIR, Market, order, restored

OTHER = "BTC/USDC"


def slow(*pairs: str, limit: int = 2) -> Market:
    """Return a market in which mass cancels examine only a few orders in each entry."""
    market = Market(*(pairs or (PAIR,)))
    market.machine._book.pending.limit = limit
    return market


def bids(market: Market, *ids: int, trader: str = "bob", pair: str = PAIR, at: int = 300) -> None:
    market.do(*(PlaceOrder(order(id, Side.BID, 10, at, trader, pair=pair)) for id in ids))


def under_way(market: Market) -> bool:
    return market.machine._book.pending.is_under_way()


def drain(market: Market) -> list[str]:
    reported = []
    while under_way(market):
        reported += market.tick(market.context.now_ms)
    return reported


def gone(*ids: int, reason: str = "requested") -> list[str]:
    return [f"cancelled {id} 10 {reason}" for id in ids]


def test_an_entry_does_its_part_and_the_following_ones_the_rest() -> None:
    market = slow()
    bids(market, 1, 2, 3, 4, 5)
    assert market.do(CancelAll("bob")) == [*gone(1, 2), "cancelled_all bob 2 and more"]
    assert market.machine.next_deadline() == 0
    assert market.tick(0) == gone(3, 4)
    assert market.tick(0) == gone(5)
    assert market.tick(0) == []
    assert market.machine.next_deadline() is None


def test_only_ticks_continue_earlier_mass_cancels() -> None:
    market = slow()
    bids(market, 1, 2, 3, 4, 5)
    bids(market, 6, trader="carol")
    market.do(CancelAll("bob"))
    assert market.do(CancelAll("carol")) == [*gone(6), "cancelled_all carol 1"]
    assert market.tick(0) == gone(3, 4)


def test_all_commands_of_an_entry_share_one_budget() -> None:
    market = slow(limit=3)
    bids(market, 1, 2)
    bids(market, 3, 4, trader="carol")
    reported = market.do(CancelAll("bob"), CancelAll("carol"), CancelAll("nobody"))
    assert reported[-3:] == [*gone(3), "cancelled_all carol 1 and more", "cancelled_all nobody 0"]
    assert drain(market) == gone(4)


def test_an_entry_examines_a_limited_number_of_orders() -> None:
    market = Market()
    for first in (1, 4001, 8001):
        bids(market, *range(first, first + 4000))
    reported = market.do(CancelAll("bob"))
    assert len(reported) == CANCELS_PER_BATCH + 1
    assert len(market.tick(0)) == ORDERS_PER_TICK
    assert len(drain(market)) == 12_000 - CANCELS_PER_BATCH - ORDERS_PER_TICK
    assert market.machine.query(OrderCount()) == 0


def test_an_order_with_a_pending_cancel_does_not_trade() -> None:
    market = slow()
    bids(market, 1, 2, 3, 4, 5)
    bids(market, 6, trader="carol", at=299)
    market.do(CancelAll("bob"))
    market.machine._book.pending.limit = 0  # entries do not continue the mass cancel
    assert market.sell(7, 10, at=299) == ["accepted 7 rests 0", *gone(3, 4, 5), "fill 6x7 10@299"]


@pytest.mark.parametrize(
    ("terms", "reported"),
    [
        ({"tif": "fok"}, ["rejected 7 would_not_fill"]),
        ({"tif": "ioc"}, ["accepted 7 rests 0", "cancelled 3 10 requested", "cancelled 7 10 ioc_remainder"]),
        ({"post_only": True}, ["accepted 7 rests 10", "cancelled 3 10 requested"]),
    ],
)
def test_every_kind_of_taker_ignores_orders_with_a_pending_cancel(
    terms: dict[str, object], reported: list[str]
) -> None:
    market = slow()
    bids(market, 1, 2, 3)
    market.do(CancelAll("bob"))
    market.machine._book.pending.limit = 0
    assert market.sell(7, 10, at=300, **terms) == reported


def test_commands_treat_an_order_with_a_pending_cancel_as_unknown() -> None:
    market = slow()
    bids(market, 1, 2, 3, 4, 5)
    market.do(CancelAll("bob"))
    market.machine._book.pending.limit = 0
    assert market.cancel(3, 1) == [*gone(3), "rejected 3 unknown_order"]
    assert market.amend(4, quantity=1) == [*gone(4), "rejected 4 unknown_order"]
    assert market.buy(5, 7, at=300) == [*gone(5), "accepted 5 rests 7"]
    assert drain_fast(market) == []
    assert market.bids == [(300, 7, 1)]


def drain_fast(market: Market) -> list[str]:
    market.machine._book.pending.limit = 1000
    return drain(market)


def test_later_orders_are_not_cancelled() -> None:
    market = slow(PAIR, OTHER)
    bids(market, 1, 2, 3, 4)
    market.do(CancelAll("bob", PAIR))
    market.machine._book.pending.limit = 0
    bids(market, 5, 6)
    bids(market, 7, 8, pair=OTHER)
    assert drain_fast(market) == gone(3, 4)
    assert market.bids == [(300, 20, 2)]


def test_skipped_orders_of_other_pairs_count_towards_the_budget() -> None:
    market = slow(PAIR, OTHER, limit=3)
    bids(market, 1, 2, 3, 4, pair=OTHER)
    bids(market, 5, 6)
    assert market.do(CancelAll("bob", PAIR)) == [f"cancelled_all bob {PAIR} 0 and more"]
    assert market.tick(0) == gone(5, 6)
    assert drain(market) == []
    assert market.machine.query(OrderCount()) == 4


def test_a_running_mass_cancel_can_be_extended() -> None:
    market = slow(PAIR, OTHER, limit=2)
    bids(market, 1, pair=OTHER)
    bids(market, 2, 3, 4, 5)
    bids(market, 6, pair=OTHER)
    assert market.do(CancelAll("bob", PAIR)) == [*gone(2), f"cancelled_all bob {PAIR} 1 and more"]
    assert market.do(CancelAll("bob")) == [*gone(1, 3), "cancelled_all bob 2 and more"]
    assert drain(market) == gone(4, 5, 6)
    assert market.machine.query(OrderCount()) == 0


def test_a_mass_cancel_continues_if_its_next_order_is_removed_or_moved() -> None:
    market = slow(PAIR, OTHER, limit=1)
    bids(market, 1, 2, 3, pair=OTHER)
    bids(market, 4, 5)
    market.do(CancelAll("bob", PAIR))
    market.amend(2, price=301)
    market.do(CancelOrder(3))
    assert drain(market) == gone(4, 5)
    assert market.machine.query(OrderCount()) == 2


def test_a_halt_takes_effect_at_once_and_clears_the_book_entry_by_entry() -> None:
    market = slow(PAIR, OTHER)
    bids(market, 1, 2, 3)
    bids(market, 4, pair=OTHER)
    assert market.do(Halt(cancel=True)) == ["killed", *gone(1, 2, reason="trading_halted")]
    market.machine._book.pending.limit = 0
    assert market.do(Resume()) == ["rejected 0 cancels_pending"]
    assert drain_fast(market) == gone(3, 4, reason="trading_halted")
    assert market.do(Resume()) == ["resumed"]
    assert market.bids == []


def test_a_pair_can_be_resumed_when_it_is_empty() -> None:
    market = slow(PAIR, OTHER)
    bids(market, 1, 2, 3, 4, 5)
    market.do(HaltPair(PAIR, cancel=True))
    market.machine._book.pending.limit = 0
    assert market.do(ResumePair(PAIR)) == ["rejected 0 cancels_pending"]
    assert market.do(ResumePair(OTHER)) == [f"resumed {OTHER}"]
    assert market.cancel(3) == [*gone(3, reason="trading_halted"), "rejected 3 unknown_order"]
    assert drain_fast(market) == gone(4, 5, reason="trading_halted")
    assert market.do(ResumePair(PAIR)) == [f"resumed {PAIR}"]


def test_the_orders_of_a_closed_session_are_cancelled_in_parts_too() -> None:
    market = slow()
    market.context.session = 7
    bids(market, 1, 2, 3, 4)
    market.context.session = 0
    assert market.close_session(7, cancel=True) == gone(1, 2, reason="session_closed")
    market.machine._book.pending.limit = 0
    assert market.sell(9, 5, at=300, tif="ioc")[1:3] == gone(3, 4, reason="session_closed")
    assert drain_fast(market) == []


def test_a_taker_that_reaches_many_pending_cancels_continues_in_the_next_entries() -> None:
    market = slow()
    bids(market, 1, 2, 3, 4, 5)
    bids(market, 6, trader="carol", at=299)
    market.do(CancelAll("bob"))
    market.machine._book.pending.limit = 0
    market.machine._book.batch.matches_limit = 2
    assert market.sell(7, 5, at=299) == ["accepted 7 rests 0", *gone(3, 4), "continued 7 ETH/USDC 2 299 5 5 0 alice"]
    assert market.tick(0) == [*gone(5), "fill 6x7 5@299"]


def test_an_order_with_a_pending_cancel_expires_if_it_is_due_first() -> None:
    market = slow()
    market.do(*(PlaceOrder(order(id, Side.BID, 10, 300, "bob", tif="gtd", expires=50)) for id in (1, 2, 3)))
    market.do(CancelAll("bob"))
    assert market.tick(50) == ["expired 3 10"]
    assert drain(market) == []


def test_the_hash_and_a_snapshot_include_pending_cancels() -> None:
    def busy() -> Market:
        market = slow(PAIR, OTHER, limit=1)
        market.context.session = 7
        bids(market, 1, 2, 3)
        market.context.session = 0
        bids(market, 4, 5, 6, pair=OTHER)
        bids(market, 7, 8, 9, trader="carol")
        market.do(CancelAll("bob", OTHER))
        market.do(CancelAll("carol"))
        market.close_session(7, cancel=True)
        market.do(HaltPair(OTHER, cancel=True))
        return market

    one, other, idle = busy(), busy(), busy()
    other.machine = restored(one.machine)
    other.machine._book.pending.limit = 1
    assert other.machine.state_hash == one.machine.state_hash
    assert list(other.machine.snapshot()) == list(one.machine.snapshot())
    book = idle.machine._book.pending
    book.pairs, book.sessions, book.traders = {}, {}, {}
    assert idle.machine.state_hash != one.machine.state_hash
    assert drain(other) == drain(one)
    assert other.machine.state_hash == one.machine.state_hash
