"""Messages of order entry become commands of a real book, and the items of its mailbox become messages."""

from __future__ import annotations

from random import Random
from unittest.mock import Mock

import pytest

from orderbook.addons.fix import reports
from orderbook.addons.fix.codec import Message, milliseconds
from orderbook.addons.fix.logons import GUESSES, WINDOW_MS, Logons
from orderbook.addons.fix.orders import ORDERS_TABLE, OrderEntry
from orderbook.addons.gateway.keys import Keys
from orderbook.book import (
    AmendOrder,
    Attach,
    DefinePair,
    DelistPair,
    Deliver,
    Deposit,
    HaltPair,
    MailboxItems,
    Order,
    Orders,
    Pairs,
    PairSpec,
    PlaceOrder,
    RejectReason,
    SelfTrade,
    Suspend,
)
from orderbook.book.messages.constants import MAX_ITEM_TEXT
from orderbook.client.pairs import Listing
from support.book.market import Market
from support.fix.client import body_of, check, parsed
from support.fix.rules import documented

NOW = "20300101-12:00:00.000"
NOW_MS = milliseconds(NOW)
BUY = "55=ETH/USDC|54=1"
LIMIT = f"D|11=a|{BUY}|40=2|38=1.5|44=100.25"


class Desk:
    """Alice trades by FIX, and Bob by another API. The maker pays 0.1 %, and the taker 0.2 %."""

    def __init__(self, self_trade: SelfTrade = SelfTrade.ALLOW) -> None:
        eth = PairSpec("ETH/USDC", "0.01", "0.1", maker_fee=1000, taker_fee=2000, min_quantity=2)
        self.market = market = Market(eth, PairSpec("BTC/USDC", "1", "0.1"), assets={"ETH": 8, "BTC": 8, "USDC": 6})
        market.tick(NOW_MS)
        for trader in ("alice", "bob"):
            for asset in ("ETH", "USDC"):
                market.do(Deposit(f"{trader} {asset}", NOW_MS, trader, asset, 10**10))
        market.context.session = 1
        market.do(Attach("DESK", True, 1, trader="alice"))
        self._listing = Listing(market.machine.query(Pairs()))
        self._entry = OrderEntry(Mock(random=Random(1), wall_ms=lambda: NOW_MS), self._listing, self_trade)
        self._next = 2
        self.sending_time = NOW

    def send(self, fields: str) -> list[Message]:
        message, own = parsed(body_of(fields), self.sending_time), []
        assert ORDERS_TABLE.check(message) is None
        for reply in self._entry.translate(message, self.market.machine.query(Orders("alice"))):
            if isinstance(reply, str):
                assert len(reply.encode()) <= MAX_ITEM_TEXT
                own.append(documented(parsed(reply)))
            else:
                self.market.do(Deliver("DESK", 0, 2, 2, reply.request, reply.command, "alice", reply.label))
        return own + self.received()

    def ask(self, fields: str, *answers: str) -> Message:
        return [check(*each) for each in zip(self.send(fields), answers, strict=True)][-1]

    def received(self) -> list[Message]:
        page = self.market.machine.query(MailboxItems("alice", "DESK", self._next))
        self._next = page.next_out
        return [documented(parsed(reports.render(item, self._listing))) for item in page.items]

    def bob(self, side: str, lots: int, ticks: int) -> list[Message]:
        self.market.do(PlaceOrder(Order(None, "ETH/USDC", side, ticks, lots, "bob")))
        return self.received()


@pytest.fixture
def desk() -> Desk:
    return Desk()


def test_an_order_is_filled_replaced_and_cancelled(desk: Desk) -> None:
    new = desk.ask(LIMIT, f"8|11=a|150=0|39=0|{BUY}|40=2|38=1.5|44=100.25|151=1.5|14=0.0|6=0|60={NOW}|41=|58=")
    [fill] = desk.bob("ask", 5, 10_000)
    check(fill, f"8|37={new[37]}|11=a|150=F|39=1|31=100.25|32=0.5|151=1.0|14=0.5|6=100.25|851=1|527=1")
    check(fill, "8|12=0.0005|13=3|479=ETH")
    desk.ask(f"G|11=b|41=a|{BUY}|40=2|38=2|44=99|59=0", "8|11=b|41=a|150=5|39=1|38=2.0|44=99.00|151=1.5|378=")
    desk.ask("F|11=c|41=a", "9|11=c|41=a|37=NONE|39=8|434=1|102=1")
    ended = desk.ask("F|11=d|41=b", f"8|37={new[37]}|11=d|41=b|150=4|39=4|151=0.0|14=0.5|58=requested")
    desk.ask(f"F|11=e|41=b|37={new[37]}", f"9|37={new[37]}|39=4|434=1|102=0")
    assert len({new[17], fill[17], ended[17]}) == 3


def test_reports_keep_the_steps_of_their_revision_and_outdated_orders_are_rejected(desk: Desk) -> None:
    desk.ask(LIMIT, "8|150=0")
    desk.market.do(PlaceOrder(Order(None, "ETH/USDC", "ask", 10_000, 5, "bob")))
    define = DefinePair(PairSpec("ETH/USDC", "0.25", "0.5"))
    desk.market.do(HaltPair("ETH/USDC", cancel=True), DelistPair("ETH/USDC"), define)
    old, new = desk._listing.pairs, Listing(desk.market.machine.query(Pairs())).pairs
    desk._listing.pairs = new
    fill, _cancelled = desk.received()
    check(fill, "8|150=F|31=100.25|32=0.5|38=1.5|6=100.25")
    desk.ask(f"H|11=a|{BUY}", "8|150=I|39=4|44=100.25|14=0.5")
    desk._listing.pairs = old
    assert desk.ask(LIMIT.replace("11=a", "11=b"), "8|150=8")[58].startswith("wrong_revision")
    desk._listing.pairs = new
    desk.ask(LIMIT.replace("11=a", "11=b"), "8|150=0|38=1.5|44=100.25")


def test_the_average_price_is_rounded_and_a_seller_pays_in_the_quote_asset(desk: Desk) -> None:
    desk.bob("bid", 2, 10_001)
    desk.bob("bid", 4, 10_000)
    desk.ask(
        "D|11=a|55=ETH/USDC|54=2|40=1|38=0.6",
        "8|150=0|40=1|44=|59=1|126=",
        "8|150=F|39=1|6=100.01|851=2|12=0.040004|479=USDC",
        "8|150=F|39=2|6=100.0033333333|151=0.0",
    )


@pytest.mark.parametrize(
    ("terms", "echo"),
    [
        ("40=2|38=1|44=90", "59=6|126=20300102-00:00:00.000"),
        ("40=2|38=1|44=90|59=6|126=20300101-13:00:00", "59=6|126=20300101-13:00:00.000"),
        ("40=2|38=01.00|44=90.|59=1|18=6|111=.5", "38=1.0|44=90.00|59=1|126=|18=6|111=0.5"),
        ("40=3|38=1|99=110|44=120|59=1", "40=3|99=110.00|44=120.00|39=0"),
        ("40=4|38=1|99=110|44=111", "40=4|99=110.00|44=111.00|59=6"),
        ("40=J|38=1|99=90", "40=J|99=90.00|44="),
        ("40=2|38=1|44=90|99=0.0|110=0|15=ETH|1=account|21=1|423=2|453=1|448=desk|447=D|452=1|9001=x", "40=2|99="),
    ],
)
def test_a_report_has_the_terms_of_its_order(desk: Desk, terms: str, echo: str) -> None:
    desk.ask(f"D|11=a|{BUY}|{terms}", f"8|150=0|{echo}")


def test_changes_without_a_request_are_restatements_or_endings(desk: Desk) -> None:
    desk.ask(LIMIT, "8|150=0")
    desk.market.do(AmendOrder("a", 9000, trader="alice"))
    check(desk.received()[0], "8|11=a|41=|150=D|378=5|44=90.00")
    desk.ask(f"D|11=stop|{BUY}|40=4|38=1|99=110|44=95|59=1", "8|150=0")
    desk.bob("ask", 2, 11_000)
    check(desk.bob("bid", 2, 11_000)[0], "8|11=stop|150=D|378=99|39=0")
    desk.market.tick(NOW_MS + 12 * 3_600_000)
    check(desk.received()[0], "8|11=a|150=C|39=C|151=0.0")


def test_an_order_by_amount_and_an_immediate_one(desk: Desk) -> None:
    desk.bob("ask", 10, 10_000)
    desk.ask(f"D|11=a|{BUY}|40=1|152=55|15=USDC", "8|150=0|152=55.000000|38=", "8|150=F|39=2|32=0.5")
    desk.ask(f"D|11=b|{BUY}|40=2|38=1|44=100|59=3", "8|59=3", "8|150=F", "8|11=b|150=4|58=ioc_remainder")


def test_orders_have_the_self_trade_mode_of_their_session() -> None:
    desk = Desk(SelfTrade.CANCEL_NEWEST)
    desk.ask(LIMIT, "8|150=0")
    desk.ask("D|11=b|55=ETH/USDC|54=2|40=2|38=1|44=100", "8|150=0", "8|11=b|150=4|14=0.0")


@pytest.mark.parametrize(
    ("old", "new", "code", "text"),
    [
        ("44=100.25", "44=100.251", 99, "invalid_price: Price 100.251 is not a multiple of the tick"),
        ("44=100.25", "44=-1", 99, "invalid_price"),
        ("|44=100.25", "", 99, "invalid_price"),
        ("38=1.5", "38=1.55", 13, "invalid_quantity"),
        ("38=1.5", "38=" + "9" * 64, 13, "invalid_quantity"),
        ("38=1.5", "38=1|152=1", 13, "invalid_quantity"),
        ("38=1.5", "38=0.1", 13, "quantity_below_limit: the quantity must be at least 0.2 ETH"),
        ("38=1.5", "38=1000", 3, "insufficient_funds"),
        ("ETH/USDC", "ETHÜSDC", 1, "unknown_pair"),
        ("54=1", "54=5", 11, "unsupported: Side"),
        ("40=2", "40=P", 11, "unsupported: OrdType"),
        ("40=2", "40=4", 99, "invalid_trigger"),
        ("40=2", "40=2|59=2", 11, "unsupported: TimeInForce"),
        ("40=2", "40=2|59=6", 99, "invalid_expiry"),
        ("40=2", "40=2|59=6|126=20290101-00:00:00", 4, "expiry_passed"),
        ("40=2", "40=2|18=6 G", 11, "unsupported: ExecInst"),
        ("40=2", "40=2|99=110", 99, "invalid_trigger: StopPx"),
        ("40=2", "40=2|126=20300101-13:00:00", 99, "invalid_expiry: ExpireTime"),
        ("40=2", "40=2|59=1|432=20300102", 11, "unsupported: tag 432"),
        ("40=2", "40=2|110=0.5", 11, "unsupported: tag 110"),
        ("40=2", "40=2|211=-0.01", 11, "unsupported: tag 211"),
        *[
            ("40=2", f"40=2|{term}", 11, "unsupported: tag")
            for term in ("77=C", "423=1", "544=2", "386=1|336=A", "1138=1", "210=0")
        ],
        ("40=2", "40=2|15=USDC", 11, "unsupported: Currency (15) must be ETH"),
        ("11=a", "11=a b", 99, "invalid_client_order_id"),
        ("D|", "D|43=Y|122=20300101-11:59:29|", 8, "stale_order"),
    ],
)
def test_a_rejected_order_has_a_code_and_the_reason(desk: Desk, old: str, new: str, code: int, text: str) -> None:
    order = parsed(body_of(fields := LIMIT.replace(old, new)))
    answer = desk.ask(fields, f"8|150=8|39=8|37=NONE|103={code}|151=0|14=0|6=0")
    assert answer[58].startswith(text)
    assert all(answer[tag] == order[tag] for tag in (11, 55, 54, 38))


def test_a_second_order_with_a_client_order_id_gets_only_a_rejection(desk: Desk) -> None:
    desk.ask(LIMIT, "8|150=0")
    desk.ask(LIMIT, "8|150=8|103=6|37=NONE")


@pytest.mark.parametrize(
    ("fields", "reason"),
    [
        ("11=b|41=a|55=ETH/USDC|44=100.251", "invalid_price"),
        ("11=b|41=a|55=ETH/USDC|44=0." + "1" * 64, "invalid_price"),
        ("11=b|41=a|55=ETH/USDC|38=0.2", "quantity_below_filled"),
        ("11=b|41=a|55=DOGE|38=1", "unknown_pair"),
        *[
            (f"11=b|41=a|55=ETH/USDC|44=110|{term}", "unsupported")
            for term in ("40=1", "40=4", "99=110", "59=3", "152=100", "110=1", "18=G", "15=USDC")
        ],
        ("43=Y|122=20300101-11:59:29|11=b|41=a|55=ETH/USDC|38=1", "stale_order"),
    ],
)
def test_a_rejected_replacement_has_the_status_of_the_order(desk: Desk, fields: str, reason: str) -> None:
    id = desk.ask(LIMIT, "8|150=0")[37]
    desk.bob("ask", 5, 10_000)
    assert desk.ask(f"G|{fields}", f"9|37={id}|11=b|41=a|39=1|434=2|102=99")[58].startswith(reason)


def test_a_replacement_never_changes_an_order_of_another_pair_or_side(desk: Desk) -> None:
    desk.ask(LIMIT, "8|150=0")
    desk.ask("G|11=b|41=a|55=BTC/USDC|44=100", "9|434=2")
    assert desk.ask("G|11=b|41=a|55=ETH/USDC|54=2|44=99", "9|434=2")[58] == "unknown_order: it is on the other side"
    desk.ask(f"H|11=a|{BUY}", "8|44=100.25")


@pytest.mark.parametrize(
    ("terms", "same", "others"),
    [
        ("59=1", "59=1", ("18=6", "111=1", "59=0", "59=6|126=20300101-13:00:00")),
        ("59=0", "59=6|126=20300102-00:00:00", ("59=1",)),
        ("59=6|126=20300101-13:00:00|18=6|111=1", "", ("111=0.5", "59=0", "59=6|126=20300101-14:00:00")),
    ],
)
def test_a_replacement_cannot_change_the_other_terms(desk: Desk, terms: str, same: str, others: tuple[str]) -> None:
    desk.ask(f"{LIMIT}|{terms}", "8|150=0")
    for other in others:
        assert desk.ask(f"G|11=b|41=a|{BUY}|44=99|{other}", "9|39=0|434=2")[58].startswith("not_amendable: ")
    desk.ask(f"G|11=b|41=a|{BUY}|44=99|{terms}", "8|150=5")
    desk.ask(f"G|11=c|41=b|{BUY}|44=98|{same}".rstrip("|"), "8|150=5")


@pytest.mark.parametrize("type", ["F", "G"])
@pytest.mark.parametrize(
    "wrong", ["41=a|55=BTC/USDC", "41=a|55=ETH/USDC|54=2", "41=a|55=ETH/USDC|54=5", f"41=b|{BUY}", f"41=a|{BUY}|66=x"]
)
def test_a_request_that_describes_another_order_changes_nothing(desk: Desk, type: str, wrong: str) -> None:
    id = desk.ask(LIMIT, "8|150=0")[37]
    desk.ask(LIMIT.replace("11=a", "11=b"), "8|150=0")
    desk.ask(f"{type}|11=c|37={id}|{wrong}|38=1", f"9|37={id}|39=0")
    desk.ask(f"{type}|11=c|37={id}|41=NONE|{BUY}|38=1", f"8|37={id}|11=c")


def test_a_status_request_that_describes_another_order_gets_no_status(desk: Desk) -> None:
    id = desk.ask(LIMIT, "8|150=0")[37]
    for wrong in ("11=a|55=BTC/USDC|54=1", "11=a|55=ETH/USDC|54=2", f"11=b|37={id}|{BUY}"):
        desk.ask(f"H|{wrong}", "j|380=1")


def test_an_order_without_a_client_order_id_gets_one_that_requests_accept(desk: Desk) -> None:
    desk.market.do(PlaceOrder(Order(7, "ETH/USDC", "bid", 10_000, 5, "alice")))
    check(desk.received()[0], "8|37=7|11=#7|150=0")
    desk.ask(f"H|11=#7|{BUY}", "8|37=7|11=#7|150=I")
    desk.ask("F|11=a|41=#8|37=7", "9|39=0")
    desk.ask("F|11=a|41=#7", "8|37=7|11=a|41=#7|150=4")


def test_the_account_returns_in_all_reports_until_a_replacement_changes_it(desk: Desk) -> None:
    desk.ask(f"{LIMIT}|1=fund 1", "8|150=0|1=fund 1")
    desk.ask(f"{LIMIT}|1=other", "8|150=8|1=other")
    check(desk.bob("ask", 5, 10_000)[0], "8|150=F|1=fund 1")
    desk.ask(f"G|11=b|41=a|{BUY}|38=2", "8|150=5|1=fund 1")
    desk.ask(f"G|11=c|41=b|{BUY}|38=3|1=fund 2", "8|150=5|1=fund 2")
    desk.ask("F|11=d|41=gone|1=other", "9|1=other")
    desk.ask("F|11=d|41=c", "8|150=4|1=fund 2")
    desk.ask(LIMIT.replace("11=a", "11=e"), "8|150=0|1=")
    assert ORDERS_TABLE.check(parsed(body_of(f"{LIMIT}|1={'x' * 33}"))).tag == 1


def test_old_cancels_run_but_possibly_resent_orders_do_not(desk: Desk) -> None:
    desk.ask(LIMIT.replace("D|", "D|97=Y|"), "j|379=a|372=D")
    desk.ask(LIMIT.replace("D|", "D|43=Y|122=20300101-11:59:31|"), "8|150=0")
    desk.ask("F|43=Y|97=Y|122=20300101-01:00:00|11=b|41=a", "8|150=4")


def test_an_old_order_is_stale_although_the_clock_of_its_client_is_ahead(desk: Desk) -> None:
    """The order is 140 s old, so its ClOrdID may be free again."""
    desk.sending_time = "20300101-12:01:55"
    desk.ask(LIMIT.replace("D|", "D|43=Y|122=20300101-11:59:35|"), "8|150=8|103=8")


def test_long_or_strange_values_fit_into_an_item(desk: Desk) -> None:
    desk.ask(LIMIT.replace("11=a", "11=" + "ä" * 4000), "j|380=0")
    desk.ask(f"F|11=b|41=a|37={'9' * 30}", "9|102=1")
    desk.market.do(Suspend("alice", reason="€ and ä"))
    desk.ask(LIMIT, "8|150=8|58=trader_suspended: ? and ?")


def test_a_mass_cancel_is_answered_and_each_order_gets_a_report(desk: Desk) -> None:
    desk.ask(LIMIT, "8|150=0")
    desk.ask("q|11=x|530=1|55=BTC/USDC", "r|11=x|530=1|531=1|533=0|55=BTC/USDC")
    desk.ask("q|11=x|530=1", "r|531=0|532=1")
    desk.ask("q|11=x|530=3", "r|530=3|531=0|532=0")
    for restriction in ("54=2", "55=BTC/USDC", "1=fund", "336=night"):
        desk.ask(f"q|11=x|530=7|{restriction}", "r|531=0|532=0")
    desk.ask("q|11=y|530=7", "8|11=a|150=4", "r|11=y|531=7|533=1|55=")


def test_the_status_of_one_order_and_of_all(desk: Desk) -> None:
    desk.ask("AF|584=m|585=7", "8|11=NONE|150=I|39=8|584=m|911=0|912=Y|55=[N/A]|54=7")
    desk.ask(f"H|11=a|{BUY}|790=s", "j|372=H|379=a|380=1|58=unknown_order")
    desk.ask(LIMIT, "8|150=0")
    desk.ask(LIMIT.replace("11=a", "11=b"), "8|150=0")
    desk.market.do(HaltPair("ETH/USDC"))
    desk.ask(f"H|11=a|{BUY}|790=s", "8|11=a|150=I|39=0|151=1.5|790=s")
    desk.ask("AF|584=n|585=7", "8|11=a|150=I|584=n|911=2|912=N", "8|11=b|150=I|584=n|911=2|912=Y")
    desk.ask("AF|584=o|585=1", "8|39=8|103=11|584=o")
    desk.ask("AF|584=o|585=7|1=fund", "8|39=8|103=11|584=o")
    desk.ask("AF|584=p|585=1|55=BTC/USDC", "8|911=0")
    desk.ask("AF|584=p|585=7|54=2", "8|911=0")
    desk.ask(f"AF|584=p|585=1|{BUY}", "8|11=a", "8|11=b")


def test_the_translated_reasons_exist() -> None:
    named = {*reports.ORDER_REJECTIONS, *reports.CANCEL_REJECTIONS, *reports.MASS_CANCEL_REJECTIONS}
    assert named - set(RejectReason) == {"stale_order", "unsupported"}


def test_guessing_is_slowed_only_for_the_guesser() -> None:
    line = b'{"comp_id":"DESK","trader":"a","password":"0123456789abcdef","addresses":["10.0.0.0/8"],"expires":"%b"}'
    keys, logons = Keys(line % b"1970-01-01T00:01:00Z"), Logons()

    def attempt(password: str = "0123456789abcdef", address: str = "10.0.0.1", now_ms: int = 0) -> object:
        return logons.check(parsed(body_of(f"A|554={password}")), keys, address, now_ms)

    assert {attempt(f"guess é{number}") for number in range(GUESSES)} == {"wrong_password"}
    assert attempt() == "too_many_guesses"
    assert attempt(address="10.0.0.2") == attempt(now_ms=WINDOW_MS) == keys.named("DESK")
    assert (attempt(address="11.0.0.1"), attempt(now_ms=60_000)) == ("address_not_allowed", "key_expired")
