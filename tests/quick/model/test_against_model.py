"""The engine agrees with a model that was written from matching.md and transfers.md in docs/reference."""

import re
from collections import Counter
from dataclasses import replace
from typing import Any

import pytest

from orderbook import book
from orderbook.book import DefinePair, Order, OrderType, PairSpec, PlaceOrder, Side, TimeInForce, typed
from raftgroup.roles import Role
from support.book.comparison import Comparison
from support.book.event_invariants import EVENT_NAMES
from support.book.model.state import MAX_INTEGER
from support.book.streams import HARD_STATES, MAGNITUDES, PAIRS, Stream, run_streams
from support.paths import ROOT

PAIR = "ETH/USDC"
NOW = 1_000_000
NEED_LARGE_BOOKS = {  # see the tests below
    f"rejected {reason}" for reason in ("level_full", "too_many_pairs", "too_many_assets", "too_many_mailboxes")
}
RESTRICTIONS = {"tokens_revoked", "rejected withdrawals_frozen"}
LISTINGS = {"pair_delisted"} | {
    f"rejected {reason}" for reason in ("pair_delisted", "pair_in_use", "wrong_revision", "name_collides")
}
# These depend on the seed; see the tests below.
TOO_RARE = {"rejected withdrawals_frozen", "rejected pair_delisted", "rejected account_closed", "cancelled price_limit"}


@pytest.mark.timeout(900)
def test_random_streams_have_the_same_results_and_reach_every_event_and_reason() -> None:
    seen = run_streams(range(len(MAGNITUDES)), 450)
    assert EVENT_NAMES - set(seen) - TOO_RARE == NEED_LARGE_BOOKS
    assert seen["fill"] > 5_000
    assert seen["report triggered"] > 500
    assert [name for name in HARD_STATES if seen[name] < 10] == []


def test_the_model_imports_nothing_of_the_engine() -> None:
    sources = "".join(path.read_text() for path in (ROOT / "tests/support/book/model").glob("*.py"))
    imported = set(re.findall(r"(?:from|import) ((?:orderbook|support)(?:\.\w+){0,2})", sources))
    assert imported == {"support.book.model"}


def run_batches(*batches: list[book.Command]) -> Counter[str]:
    comparison = Comparison()
    for batch in batches:
        comparison.batch(batch)
        comparison.restore()
    comparison.compare_queries()
    return comparison.seen


def test_the_next_part_of_an_iceberg_does_not_overfill_its_level() -> None:
    ask = Order(None, PAIR, Side.ASK, 2, MAX_INTEGER, "alice")
    seen = run_batches(
        [
            DefinePair(PairSpec(PAIR)),
            PlaceOrder(replace(ask, id=1, display=MAX_INTEGER)),
            PlaceOrder(replace(ask, trigger_price=2)),
        ],
        [book.AmendOrder(1, quantity=1), book.AmendOrder(1, quantity=MAX_INTEGER)],
        [PlaceOrder(ask)] * 1025,
        [PlaceOrder(Order(None, PAIR, Side.BID, 2, 1, "bob"))],
    )
    assert seen["rejected level_full"] == seen["cancelled price_limit"] == seen["continued"] == 1


def test_the_numbers_of_pairs_and_assets_are_bounded() -> None:
    seen = run_batches(
        [book.EnableAccounts(), *(book.DefineAsset(f"A{number}") for number in range(2047))],
        [DefinePair(PairSpec(PAIR)), book.DefineAsset("ETH"), book.DefineAsset("USDC")],
        [DefinePair(PairSpec(f"A{number}/ETH")) for number in range(1025)],
    )
    assert (seen["rejected too_many_assets"], seen["rejected too_many_pairs"]) == (2, 1)


def test_the_number_of_mailboxes_is_bounded() -> None:
    comparison = Comparison()
    comparison.context.session = 1
    comparison.batch([book.Attach(f"M{number}", False, 1, trader="bob") for number in range(9)])
    comparison.batch([book.Attach("M", False, 1, trader=f"t{number}") for number in range(1017)])
    assert comparison.seen["rejected too_many_mailboxes"] == 2


class RelistingStream(Stream):
    """Often delists its pairs and lists them again. Most commands name the revision from before their batch."""

    def command(self) -> Any:
        pair = self._state.pairs[self._pick(*PAIRS)]
        if pair.delisted:
            return DefinePair(PairSpec(pair.name, self._pick("1", "2", "5"), self._pick("1", "10"), 3))
        if self._chance(0.5 if pair.halted else 0.02):
            return book.DelistPair(pair.name) if pair.halted else book.HaltPair(pair.name, cancel=True)
        return self._revised(super().command())

    def _revised(self, command: Any) -> Any:
        for inner in "order", "command":
            if getattr(command, inner, None):
                return replace(command, **{inner: self._revised(getattr(command, inner))})
        if not hasattr(command, "revision") or self._chance(0.05):
            return command
        named = (order.pair for order in self._state.orders if command.id in (order.id, order.client_order_id))
        pair = self._state.pairs.get(getattr(command, "pair", "")) or next(
            named if hasattr(command, "id") else iter(()), None
        )
        return replace(command, revision=pair.revision) if pair else command


@pytest.mark.parametrize("accounts", [False, True])
def test_streams_have_the_same_results_in_pairs_that_are_listed_again(accounts: bool) -> None:
    stream = RelistingStream(1, accounts=accounts)
    stream.run(250)
    events = [typed(event, (0, 0)) for packed, _ in stream.comparison.results for event in packed]
    revised = {event.kind.name.lower() for event in events if getattr(event, "revision", 0)}
    assert revised >= {"accepted", "fill", "cancelled", "amended", "report", "pair_defined", "pair_changed"}
    assert stream.comparison.seen["rejected wrong_revision"]


def test_pairs_are_delisted_and_defined_again() -> None:
    comparison, order = Comparison(), Order(None, PAIR, Side.BID, 1, 1, "bob", client_order_id="a")
    delist = [book.DelistPair(PAIR), book.HaltPair(PAIR, cancel=True), book.DelistPair(PAIR), PlaceOrder(order)]
    trade = [PlaceOrder(Order(None, PAIR, side, 1, 1, "bob", revision=5)) for side in Side]
    for batch in (
        [DefinePair(PairSpec(PAIR)), DefinePair(PairSpec("ETHU/SDC")), PlaceOrder(order), *delist],
        [DefinePair(PairSpec(PAIR, revision=0)), DefinePair(PairSpec(PAIR)), *delist],
        [DefinePair(PairSpec(PAIR, "2", revision=5)), PlaceOrder(order), *trade, *delist],
        [DefinePair(PairSpec(PAIR, "2")), book.ResumePair(PAIR), trade[0], *delist],
        [DefinePair(PairSpec(PAIR.lower())), *(DefinePair(PairSpec(PAIR, revision=n)) for n in (6, 1025, 1024))],
        [*delist, DefinePair(PairSpec(PAIR))],
    ):
        comparison.batch(batch)
        comparison.restore()
        comparison.compare_queries(ids=["a"])
    assert all(comparison.seen[name] for name in LISTINGS)


def test_the_number_of_a_traders_mailboxes_is_bounded() -> None:
    comparison = Comparison()
    comparison.context.session = 1
    comparison.batch([book.Attach(f"M{number}", True, 1, trader="bob") for number in range(9)])
    assert (comparison.seen["mailbox_changed"], comparison.seen["rejected too_many_mailboxes"]) == (8, 1)


def test_the_number_of_trailing_stops_is_bounded() -> None:
    stops = [Order(None, PAIR, Side.ASK, None, 1, f"t{n}", OrderType.MARKET, trailing_ticks=1) for n in range(99)]
    seen = run_batches(
        [DefinePair(PairSpec(PAIR))],
        [PlaceOrder(stops[0])] * 189,
        *([PlaceOrder(stop)] * 100 for stop in stops[1:3]),
        [PlaceOrder(stop) for stop in stops] * 3,
    )
    assert seen["accepted"] == 500


def test_the_reservations_of_client_order_ids_are_shared() -> None:
    comparison, order = Comparison(), Order(None, PAIR, Side.BID, 1, 1, time_in_force=TimeInForce.IOC)
    comparison.batch([DefinePair(PairSpec(PAIR))])
    comparison.context.machine_bytes = 100 * 128
    for trader, count in (("a", 100), ("b", 10), ("c", 5), ("a", 2)):
        comparison.batch([PlaceOrder(replace(order, trader=trader, client_order_id=str(n))) for n in range(count)])
        comparison.restore()
    comparison.compare_queries(ids=["0"])
    assert comparison.seen["rejected too_many_client_order_ids"] == 5 + 5 + 2


def test_the_open_requests_of_a_trader_are_bounded() -> None:
    requests = [book.RequestWithdrawal(f"out {number}", NOW, "bob", "ETH", 1) for number in range(102)]
    seen = run_batches(
        [book.EnableAccounts(), book.DefineAsset("ETH"), book.Deposit("in", NOW, "bob", "ETH", 500)],
        requests,
        [book.VoidWithdrawal("out 7"), *requests],
    )
    assert (seen["rejected too_many_withdrawals"], seen["transfer_repeated"]) == (3, 100)


def test_freezes_and_revocations_have_the_same_effects() -> None:
    comparison = Comparison()
    request = book.RequestWithdrawal("held", NOW, "bob", "ETH", 1)
    move = book.Move("move", NOW, (book.Movement("bob", "eve", "ETH", 1),), "why")
    comparison.batch(
        [book.EnableAccounts(), book.DefineAsset("ETH"), book.Deposit("in", NOW, "bob", "ETH", 9), request]
    )
    comparison.batch([book.Suspend("bob", freeze_withdrawals=True), book.Revoke("old")])
    context = comparison.context
    for context.principal, context.role in (("wallet", Role.SERVICE), ("root", Role.ADMIN)):
        comparison.restore()
        comparison.batch([request, replace(request, reference="new"), move])
    comparison.compare_queries(["old"])
    assert [comparison.seen[name] for name in sorted(RESTRICTIONS)] == [3, 1]


def test_a_closed_name_is_treated_in_the_same_way() -> None:
    comparison = Comparison()
    comparison.context.session = 1
    attach, bid = book.Attach("DESK", True, 1, trader="bob"), book.Order(1, "ETH/USDC", book.Side.BID, 1, 1, "bob")
    opening, closing = book.OpenAccount("bob"), book.CloseAccount("bob")
    comparison.batch([book.EnableAccounts(), book.DefinePair(book.PairSpec("ETH/USDC")), opening, attach, closing])
    comparison.restore()
    comparison.batch([book.Deposit("late", NOW, "bob", "USDC", 10**9), book.PlaceOrder(bid), attach, opening, closing])
    comparison.restore()
    comparison.compare_queries(["bob"])
    assert (comparison.seen["rejected account_closed"], comparison.seen["mailbox_dropped"]) == (3, 1)


def test_a_full_share_keeps_references_until_log_time_has_passed_them() -> None:
    comparison = Comparison()
    comparison.batch([book.EnableAccounts(), book.DefineAsset("ETH")])
    comparison.context.machine_bytes = 3 * 128
    for comparison.context.now_ms in (NOW - 1, NOW, NOW + 1):
        comparison.batch([book.Deposit(f"in {number}", NOW, "bob", "ETH", 1) for number in (1, 2, 3, 4, 5, 1, 2, 3, 4)])
        comparison.restore()
    seen = comparison.seen
    assert (seen["transferred"], seen["rejected references_full"], seen["rejected transfer_too_old"]) == (4, 6, 2)


def test_a_fill_empties_an_account_if_the_fee_takes_all() -> None:
    seen = run_batches(
        [book.EnableAccounts(), DefinePair(PairSpec(PAIR, "1", "1", maker_fee=10**6, taker_fee=10**6))],
        [book.Deposit("a", NOW, "alice", "ETH", 2 * 10**8), book.Deposit("b", NOW, "bob", "USDC", 2 * 10**8)],
        [PlaceOrder(Order(None, PAIR, Side.ASK, 1, 2, "alice"))],
        *[[PlaceOrder(Order(None, PAIR, Side.BID, 1, 1, "bob"))]] * 2,
    )
    assert seen["fill"] == 2


def test_a_pair_that_is_defined_after_a_takeover_skips_its_lost_trade_ids() -> None:
    comparison = Comparison()
    comparison.save()
    for predecessors in (1, 2, 3):
        comparison.batch([DefinePair(PairSpec(PAIR)), *(PlaceOrder(Order(None, PAIR, side, 1, 1)) for side in Side)])
        comparison.go_back()
        comparison.take_over((), predecessors)
    assert comparison.seen["fill"] == 3


def test_a_stop_whose_price_has_left_the_band_is_cancelled_when_it_starts() -> None:
    stop = book.Order(1, PAIR, book.Side.BID, 90, 1, "bob", trigger_price=100)
    trade = [book.PlaceOrder(book.Order(None, PAIR, side, 100, 1, side.value)) for side in book.Side]
    listing = [book.DefinePair(book.PairSpec(PAIR)), book.PlaceOrder(stop), book.ChangePair(PAIR, min_price=95)]
    assert run_batches(listing, trade)["cancelled price_limit"] == 1
