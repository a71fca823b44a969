"""The behaviour that ``Client`` and ``Exchange`` share. A subclass provides the fixture ``venue``.

The venue has accounts and a history, and the role admin. Each test defines its own pair, assets and traders, so several
can use one group.
"""

from __future__ import annotations

import pickle
import secrets
from dataclasses import replace
from datetime import UTC, datetime
from decimal import Decimal, localcontext
from typing import Any, NamedTuple
from uuid import uuid4

import pytest

from orderbook import ApiRejected, CommandRejected, Trading
from orderbook.book import (
    Accepted,
    Cancelled,
    CancelOrder,
    Fill,
    Order,
    PlaceOrder,
    Report,
    Side,
    TopOfBook,
)

SECONDS = 100.0


class Market(NamedTuple):
    """A pair with a tick of 0.01 and a lot of 0.001. ``alice`` has 100 of ``base``, ``bob`` a million of ``quote``."""

    pair: str
    base: str
    quote: str
    alice: str
    bob: str


def decimals(*texts: str) -> tuple[Decimal, ...]:
    return tuple(map(Decimal, texts))


class TradingContract:
    @pytest.fixture
    def market(self, venue: Trading) -> Market:
        name = secrets.token_hex(3).upper()
        market = Market(f"B{name}/Q{name}", f"B{name}", f"Q{name}", f"alice-{name}", f"bob-{name}")
        venue.define_asset(market.quote, 6)
        venue.define_pair(market.pair, tick="0.01", lot="0.001")
        venue.deposit(market.alice, 100, market.base)
        venue.deposit(market.bob, "1000000", market.quote)
        return market

    def test_orders_trade_in_decimals(self, venue: Trading, market: Market) -> None:
        pair, base, quote, alice, bob = market
        venue.change_pair(pair, taker_fee="0.001")
        asked = venue.place("ask", pair, 2, "3005", trader=alice)
        assert str(asked) == f"order {asked.order_id}: ask 2.000 {pair} at 3005.00, 0 filled, 2.000 resting"
        bid = venue.place("bid", pair, Decimal("0.5"), "3010.50", trader=bob)
        [fill] = bid.fills
        assert (fill.price, fill.quantity, fill.ask_open) == decimals("3005", "0.5", "1.5")
        assert (fill.taker_side, fill.ask_order_id, fill.bid_trader) == ("bid", asked.order_id, bob)
        assert venue.recent_fills(pair) == [fill]

        order = venue.order(bid.order_id)
        assert (order.status, order.side, order.trader) == ("filled", Side.BID, bob)
        assert (order.value, order.fee, order.average_price) == decimals("1502.5", "0.0005", "3005")
        assert venue.finished_orders(pair, trader=bob) == [order]
        assert [(each.id, each.open) for each in venue.orders(trader=alice)] == [(asked.order_id, Decimal("1.5"))]
        assert venue.order(1 << 40) is None

        balances = venue.balances(trader=alice)
        assert (balances[base].free, balances[base].held, balances[quote].total) == decimals("98", "1.5", "1502.5")
        assert venue.balances(trader="nobody")[base].total == 0
        book = venue.book(pair)
        assert (book.asks, book.bids, book.mid) == ([(*decimals("3005", "1.5"), 1)], [], None)
        assert (venue.pair(pair).last_price, venue.pair(pair).taker_fee) == decimals("3005", "0.001")

    @pytest.mark.parametrize("key", [None, "keyed"])
    def test_orders_are_changed_by_either_id(self, venue: Trading, market: Market, key: str | None) -> None:
        def terms() -> dict[str, object]:
            return {"trader": market.alice, "key": key and secrets.token_hex(8)}

        id = venue.place("ask", market.pair, "2", "3005", client_order_id="a/1", **terms()).order_id
        venue.amend("a/1", price="3006.5", **terms())
        venue.amend(id, quantity="3", **terms())
        venue.cancel("a/1", "0.25", **terms())
        assert venue.book(market.pair).asks == [(*decimals("3006.5", "2.75"), 1)]
        assert venue.cancel(id, **terms()).order_id == id
        venue.place("ask", market.pair, "1", "3005", display="0.1", post_only=True, **terms())
        assert venue.book(market.pair).asks[0].quantity == Decimal("0.1")
        venue.cancel_all_after(0, **terms())
        venue.cancel_all(market.pair, **terms())
        assert venue.orders(trader=market.alice) == []
        for gone in (lambda: venue.cancel(id, **terms()), lambda: venue.amend("never", price=1, **terms())):
            with pytest.raises(CommandRejected, match="unknown order"):
                gone()

    @pytest.mark.parametrize("key", [None, "keyed"])
    def test_market_orders_and_linked_orders(self, venue: Trading, market: Market, key: str | None) -> None:
        pair, _, _, alice, bob = market
        linked = venue.place_oco("ask", pair, "1", "3100", trigger_price="2900", trader=alice, key=key and pair)
        limit, stop = sorted(venue.orders(trader=alice), key=lambda order: order.status)
        assert (limit.id, limit.linked_order_id, stop.trigger_price) == (linked.order_id, stop.id, Decimal(2900))
        bought = venue.place("bid", pair, price="market", funds="310", trader=bob, key=key and bob)
        assert [fill.quantity for fill in bought.fills] == [Decimal("0.1")]
        assert venue.order(stop.id).reason == "linked_order"

    def test_a_reserved_client_order_id_names_its_dropped_order(self, venue: Trading, market: Market) -> None:
        terms: dict[str, Any] = {"trader": market.alice, "time_in_force": "ioc"}
        id = venue.place("ask", market.pair, 1, 3000, client_order_id="first", **terms).order_id
        for _ in range(100):  # the kept orders
            venue.place("ask", market.pair, 1, 3000, **terms)
        with pytest.raises(CommandRejected, match=f"belongs to order {id}"):
            venue.place("ask", market.pair, 1, 3000, client_order_id="first", **terms)
        with pytest.raises(ApiRejected, match="no longer kept") as dropped:
            venue.order("first", trader=market.alice)
        assert dropped.value.document["order_id"] == id

    def test_a_repeat_with_a_key_returns_the_first_result(self, venue: Trading, market: Market) -> None:
        first, again = (venue.place("ask", market.pair, 1, 3000, trader=market.alice, key=market.pair) for _ in "12")
        assert first == again
        assert len(venue.orders(trader=market.alice)) == 1
        with pytest.raises(ApiRejected) as rejected:
            venue.place("ask", market.pair, 2, 3000, trader=market.alice, key=market.pair)
        assert rejected.value.code == "key_reused"

    def test_nothing_is_rounded(self, venue: Trading, market: Market) -> None:
        with pytest.raises(ValueError, match=r"price 3005.001 is not a multiple .* 0.01; nearest: 3005.00, 3005.01"):
            venue.place("ask", market.pair, "1", "3005.001", trader=market.alice)
        with pytest.raises(TypeError, match=r"quantity must be a Decimal, a string or an int, not 0\.1; a float"):
            venue.place("ask", market.pair, 0.1, "3005", trader=market.alice)
        with pytest.raises(ValueError, match=f"amount 0.0000001 is not a multiple of the unit of {market.quote}"):
            venue.deposit(market.bob, "0.0000001", market.quote)
        with pytest.raises(TypeError, match="an order needs a price"):
            venue.place("ask", market.pair, "1", venue.book(market.pair).best_ask, trader=market.alice)
        with localcontext(prec=3):
            venue.place("ask", market.pair, "12.345", "123456.78", trader=market.alice)
            assert venue.book(market.pair).asks == [(*decimals("123456.78", "12.345"), 1)]
            venue.deposit(market.alice, "0.001", market.base)
            assert venue.balances(trader=market.alice)[market.base].total == Decimal("100.001")

    def test_values_of_numpy_times_with_a_zone_and_uuids_are_accepted(self, venue: Trading, market: Market) -> None:
        numpy = pytest.importorskip("numpy", reason="the group `dev` is not installed")
        pair, alice, name = numpy.str_(market.pair), numpy.str_(market.alice), uuid4()
        end = datetime.fromisoformat("2100-01-01T09:00:00.0019+09:00")
        terms: dict[str, Any] = {"time_in_force": "gtd", "expires": end, "post_only": numpy.True_, "trader": alice}
        id = venue.place("ask", pair, numpy.int64(2), 3000, client_order_id=name, **terms).order_id
        order = venue.order(name, trader=alice)
        assert (order.id, order.client_order_id, order.expires) == (id, str(name), 4_102_444_800_001)
        venue.cancel(numpy.int64(id), trader=alice)
        assert not venue.execute(PlaceOrder(Order(None, pair, "ask", numpy.int64(5), numpy.int32(1), alice))).rejected
        period = {"start_ms": datetime(2020, 1, 1, tzinfo=UTC), "end_ms": end, "limit": numpy.int64(1)}
        assert [each.id for each in venue.past_orders(pair, trader=alice, **period)] == [id]
        with pytest.raises(ValueError, match="start_ms needs a time zone"):
            venue.trades(pair, start_ms=end.replace(tzinfo=None))
        with pytest.raises(TypeError, match=r"start_ms must be an int or a datetime with a time zone, not 1\.0"):
            venue.trades(pair, start_ms=1.0)

    def test_results_read_well(self, venue: Trading, market: Market) -> None:
        pair, base, _, alice, bob = market
        asked = [venue.place("ask", pair, quantity, price, trader=alice) for quantity, price in ((1, 3000), (2, 3001))]
        bid = venue.place("bid", pair, 3, 3001, trader=bob)
        assert repr(bid) == f"<CommandResult {bid}>"
        assert (asked[0].average_price, bid.average_price) == (None, Decimal("3000.66666667"))
        assert bid.average_price == venue.order(bid.order_id).average_price
        assert [venue.trades(pair, trader=name)[0].side for name in (alice, bob, "")] == ["ask", "bid", None]
        assert str(venue.balances(trader=bob)[base].held) == str(venue.trades(pair)[0].bid_fee) == "0"

    def test_profit_and_loss_follow_the_average_cost(self, venue: Trading, market: Market) -> None:
        pair, base, quote, alice, bob = market
        venue.deposit(bob, 10, base)

        def trade(side: str, quantity: int, price: int) -> tuple[Any, ...]:
            venue.place("ask" if side == "bid" else "bid", pair, quantity, price, trader=alice)
            venue.place(side, pair, quantity, price, trader=bob)
            found = venue.profit_and_loss(pair, trader=bob)
            return found.position, found.average_cost, found.realized, found.unrealized

        assert venue.profit_and_loss(pair, trader=bob).profit == 0
        assert trade("bid", 1, 100) == (1, 100, 0, 0)
        assert trade("bid", 3, 120) == (4, 115, 0, 20)
        assert trade("ask", 1, 110) == (3, 115, -5, -15)
        assert trade("ask", 5, 50) == (-2, 50, -200, 0)
        venue.change_pair(pair, taker_fee="1%")
        assert trade("bid", 1, 40) == decimals("-1.01", "50", "-190.1", "10.1")
        assert str(venue.profit_and_loss(pair, trader=bob)).splitlines()[7:] == [
            f"fees          0.4 {quote}",
            f"profit        -180.4 {quote}",
            f"volume        860 {quote}",
            "trades        5",
            "maker share   0.0%",
            "taker share   100.0%",
            "complete      yes",
        ]
        assert venue.profit_and_loss(pair, trader=alice).maker_share == 1
        assert venue.profit_and_loss(pair, trader=bob, start_ms=venue.time_ms() + 60_000).trades == 0

    def test_buy_and_sell_are_accepted_in_any_case(self, venue: Trading, market: Market) -> None:
        venue.place_oco("Sell", market.pair, 1, 3000, trigger_price=2000, time_in_force="GTC", trader=market.alice)
        bought = venue.place("buy", market.pair, 2, 3000, time_in_force="IOC", trader=market.bob)
        assert [(fill.taker_side, fill.quantity) for fill in bought.fills] == [(Side.BID, 1)]
        assert venue.book(market.pair).bids == []

    def test_a_forgotten_price_is_not_a_market_order(self, venue: Trading, market: Market) -> None:
        for terms in ({"quantity": 1}, {"funds": 100}, {"quantity": 1, "trigger_price": 4000}):
            with pytest.raises(TypeError, match='an order needs a price; for a market order, pass price="market"'):
                venue.place("bid", market.pair, trader=market.bob, **terms)

    def test_typos_name_what_is_allowed(self, venue: Trading, market: Market) -> None:
        with pytest.raises(ValueError, match=f"unknown pair ETH/USCD; the group has: .*{market.pair}"):
            venue.fills("ETH/USCD")
        for key in (None, "typo"):
            with pytest.raises(ValueError, match="side must be one of buy, sell, bid, ask, not 'long'"):
                venue.place("long", market.pair, 1, 1, key=key)
        for call in (venue.cancel, venue.order):
            with pytest.raises(TypeError, match=r"id must be an int or .*, not a result; pass its order_id"):
                call(venue.cancel_all())
        with pytest.raises(ValueError, match="unknown asset USCD"):
            venue.deposit(market.bob, 1, "USCD")
        with pytest.raises(ValueError, match="interval must be one of 1s, 1m"):
            venue.candles(market.pair, "1min")
        with pytest.raises(ValueError, match="consistency must be"):
            venue.book(market.pair, consistency="eventual")

    def test_rejections_name_their_reason_in_decimals(self, venue: Trading, market: Market) -> None:
        pair, _, quote, alice, bob = market

        def rejection(quantity: str, price: str, trader: str = bob) -> str:
            with pytest.raises(CommandRejected) as rejected:
                venue.place("bid", pair, quantity, price, trader=trader)
            error = pickle.loads(pickle.dumps(rejected.value))  # as it leaves a worker process
            return f"{error.reason} ({error})"

        lack = f"needs 3000.5 {quote} and has 0 {quote} free"
        assert rejection("1", "3000.5", alice) == f"insufficient_funds (insufficient funds: {alice} {lack})"
        typo = alice.replace("alice", "alcie")
        assert f"{typo} {lack}. {typo} has no account; did you mean {alice}" in rejection("1", "3000.5", typo)
        venue.change_pair(pair, min_quantity="0.5", min_value="10", prevent_self_trade=True)
        assert (venue.pair(pair).min_value, venue.pair(pair).prevent_self_trade) == (10, True)
        assert f"at least 0.5 {market.base}" in rejection("0.1", "3000")
        venue.change_pair(pair, min_quantity=0, min_value=0)
        venue.change_pair(pair, collar="1%", reference_price="3000", max_value="5000.5")
        assert f"the collar allows prices from 2970 to 3030 {quote})" in rejection("1", "3100")
        assert f"can be at most 5000.5 {quote})" in rejection("2", "3000")
        venue.halt(pair)
        assert (rejection("1", "3000"), venue.pair(pair).halted) == ("pair_halted (pair halted)", True)
        venue.resume(pair)
        venue.suspend(bob, reason="identity check", freeze_withdrawals=True)
        assert rejection("1", "3000") == "trader_suspended (trader suspended: identity check)"
        assert venue.suspension(trader=bob)[:2] == ("identity check", True)
        venue.reinstate(bob)
        assert venue.suspension(trader=bob) is None
        venue.place("bid", pair, "1", "3000", trader=bob)

    def test_accounts_and_orders_are_listed_in_pages(self, venue: Trading, market: Market) -> None:
        pair, _, quote, _, bob = market
        first, second, empty = (f"{bob} &é/{number}" for number in "123")
        assert (venue.has_account(empty), venue.open_account(empty), venue.open_account(empty)) == (False, True, False)
        for name in (second, first):
            venue.deposit(name, "30.5", quote)
            venue.place("bid", pair, "1", "10", trader=name)
        page = venue.traders(f"{bob} ", limit=2)
        assert [(row.trader, row.open_orders, row.balances[quote].free) for row in page] == [
            (name, 1, Decimal("20.5")) for name in (first, second)
        ]
        rest = venue.traders(f"{bob} ", after=page.next or "")
        assert ([(row.trader, row.has_account, row.balances) for row in rest], rest.next) == ([(empty, True, {})], None)
        assert venue.traders(f"{bob} ", asset=quote) == page
        orders = venue.open_orders(pair, limit=1)
        orders += venue.open_orders(pair, after=orders.next or "")
        assert [(order.trader, order.price) for order in orders] == [(first, 10), (second, 10)]
        with pytest.raises(CommandRejected, match="account not empty"):
            venue.close_account(first)
        assert (venue.close_account(empty), venue.close_account(empty), venue.has_account(empty)) == (
            True,
            False,
            False,
        )

    def test_a_discount_is_set_read_and_listed(self, venue: Trading, market: Market) -> None:
        *_, bob = market
        assert venue.discount(trader=bob) == (0, 0)
        assert venue.set_discount(bob, maker="100%", taker="0.25") == (10_000, 2_500)
        assert venue.set_discount(bob, maker="0%") == venue.discount(trader=bob) == (0, 2_500)
        assert venue.traders(bob, limit=1)[0].discount.taker_bps == 2_500
        with pytest.raises(ValueError, match=r"taker must be a multiple of 0\.01% up to 100%, not 101%"):
            venue.set_discount(bob, taker="101%")
        with pytest.raises(ValueError, match="needs maker, taker or both"):
            venue.set_discount(bob)

    def test_a_transfer_with_its_reference_happens_once(self, venue: Trading, market: Market) -> None:
        _, _, quote, alice, bob = market
        payment = {"reference": f"bank/{bob}&1", "time_ms": venue.time_ms()}
        first, again = (venue.deposit(alice, "0.5", quote, **payment) for _ in "12")
        assert (first.is_new, again.is_new, venue.transfer(first.reference)) == (True, False, again)
        with pytest.raises(CommandRejected, match="reference conflict"):
            venue.deposit(bob, "0.5", quote, **payment)
        with pytest.raises(ValueError, match="both its reference and its time"):
            venue.deposit(alice, "0.5", quote, reference="without a time")
        assert venue.move([(bob, alice, 2, quote), (alice, bob, "2.25", quote)], reason="correction").type == "move"
        assert (venue.balances(trader=alice)[quote].free, venue.transfer("unknown")) == (Decimal("0.25"), None)
        [deposit] = venue.past_transfers(reference=first.reference)
        assert (deposit.trader, deposit.amount, deposit.transfer_ms) == (alice, Decimal("0.5"), payment["time_ms"])
        moved = venue.past_transfers(trader=alice, limit=2)
        assert [(each.is_credit, each.amount, each.reason) for each in moved] == [
            (True, 2, "correction"),
            (False, Decimal("2.25"), "correction"),
        ]

    def test_a_withdrawal_is_held_until_it_is_decided(self, venue: Trading, market: Market) -> None:
        _, _, quote, _, bob = market
        paid, dropped = (venue.request_withdrawal(bob, "0.5", quote) for _ in "12")
        request = venue.wait_until_payable(paid.reference, SECONDS)
        assert (request.trader, request.amount, request.incarnation) == (bob, Decimal("0.5"), paid.incarnation)
        assert [each.reference for each in venue.withdrawals(trader=bob)] == [paid.reference, dropped.reference]
        assert request in venue.withdrawals()
        assert venue.settle_withdrawal(paid.reference).status == "settled"
        assert venue.void_withdrawal(dropped.reference, reason="wrong address").status == "voided"
        assert str(venue.balances(trader=bob)[quote]) == f"999999.5 {quote} free, 0 held"
        with pytest.raises(ApiRejected, match="is voided, not an open request"):
            venue.wait_until_payable(dropped.reference)
        assert not venue.resume_after_takeover().events[0].is_new

    def test_batches_are_in_ticks_and_lots(self, venue: Trading, market: Market) -> None:
        asks = [PlaceOrder(Order(None, market.pair, "ask", 300_000 + n % 3, 1, market.alice)) for n in range(2500)]
        results = venue.execute_many([*asks, CancelOrder("none", trader=market.alice)])
        assert [result.rejected and result.rejected.reason for result in results] == [None] * 2500 + ["unknown_order"]
        assert [result.sequence for result in results] == sorted(result.sequence for result in results)
        assert venue.query(TopOfBook(market.pair)).asks == [(300_000, 834, 834)]
        assert [order.id for order in venue.orders(trader=market.alice)] == [each.order_id for each in results[:-1]]
        assert venue.execute_many(command for command in asks[:1] if not venue.book(market.pair).asks) == []

    def test_streams_begin_at_once_and_can_be_resumed(self, venue: Trading, market: Market) -> None:
        pair, _, _, alice, bob = market
        with venue.fills(pair) as fills, venue.events(pair) as events, venue.live_book(pair) as books:
            assert (books.next(SECONDS).asks, fills.available()) == ([], [])
            venue.place("ask", pair, "2", "3005", trader=alice)
            assert books.next(SECONDS).best_ask == Decimal(3005)
            first, second = (venue.place("bid", pair, "0.5", "3005", trader=bob).fills[0] for _ in "12")
            assert next(fills) == first
            token = fills.token
            found = [events.next(SECONDS) for _ in range(4)]
            assert [type(event) for event in found] == [Accepted, Accepted, Fill, Report]
            assert found[2] == first
        with venue.fills(pair, start=token._replace(next=list(token.next))) as fills:  # as JSON stores it
            assert fills.token.next >= token.next
            assert fills.next(SECONDS) == second
            before = venue.time_ms()
            with pytest.raises(TimeoutError):
                fills.next(-60)
            assert venue.time_ms() >= before
        with pytest.raises(EOFError, match="this stream is closed"):
            fills.next(SECONDS)

    def test_the_events_of_one_trader_are_those_that_it_would_get(self, venue: Trading, market: Market) -> None:
        assert venue.trader == "admin"
        with venue.events(market.pair, trader=market.bob) as events:
            venue.place("ask", market.pair, "2", "3005", trader=market.alice)
            venue.place("bid", market.pair, "1", "3005", trader=market.bob)
            accepted, fill = events.next(SECONDS), events.next(SECONDS)
        assert (accepted.trader, fill.bid_trader, fill.ask_trader) == (market.bob, market.bob, "")

    def test_time_ends_orders(self, venue: Trading, market: Market) -> None:
        venue.place("ask", market.pair, "1", "3005", trader=market.alice)
        with venue.events(market.pair) as events:
            venue.cancel_all_after(0.05, trader=market.alice)
            while not isinstance(event := events.next(SECONDS), Cancelled):
                pass
        assert (event.reason, event.quantity) == ("timer", 1)
        before = venue.time_ms()
        venue.sleep(0.02)
        assert venue.time_ms() >= before + 20

    def test_the_history_has_all_rows(self, venue: Trading, market: Market) -> None:
        pair, _, _, alice, bob = market
        count = 1200  # more than one page
        asks = [PlaceOrder(Order(None, pair, "ask", 300_000 + n, 10, alice)) for n in range(count)]
        venue.execute_many(asks)
        venue.place("bid", pair, "12", "3100", trader=bob)

        trades = venue.trades(pair)
        assert [trade.trade_id for trade in trades] == [*range(1, count + 1)]
        assert (trades[1].price, trades[1].quantity, trades[1].bid_fee) == decimals("3000.01", "0.01", "0")
        assert venue.trades(pair, start_ms=0) == trades
        assert venue.trades(pair, trader=bob) == [replace(trade, side=Side.BID) for trade in trades]
        assert (venue.trades(pair, limit=1001), venue.trades(pair, start_ms=0, limit=2)) == (trades[-1001:], trades[:2])
        assert venue.trades(pair, end_ms=trades[0].time_ms - 1) == venue.trades(pair, own=True) == []

        orders = venue.past_orders(pair, trader=alice)
        assert [(order.status, order.price) for order in orders] == [("filled", trade.price) for trade in trades]
        [candle] = [candle for candle in venue.candles(pair, "1s") if candle.trades]
        assert (candle.open, candle.high, candle.quantity) == decimals("3000", "3011.99", "12")
        assert candle.value == sum(trade.price * trade.quantity for trade in trades)
        assert venue.candles(pair, "1s", start_ms=candle.start_ms, limit=1) == [candle]
