"""The result of a command, and the state of an order in JSON."""

from dataclasses import fields

import msgspec
import pytest

from orderbook.book import AmendOrder, CancelAll, CancelOrder, Halt, HaltPair, OrderState, PlaceOco, PlaceOrder
from orderbook.server.api.http.calls import document_of
from support.book.market import PAIR, Market, order


def result_of(command):
    market = Market()
    market.buy(1, 3, at=300)
    market.do(command)
    return market.machine.result([((9, ordinal), raw) for ordinal, raw in enumerate(market.raw_events)])


def ask(quantity, price, **terms):
    return PlaceOrder(order(7, "ask", quantity, price, "alice", **terms))


@pytest.mark.parametrize(
    ("command", "order_id", "text"),
    [
        (ask(2, 3005), 7, "order 7: ask 2 ETH/USDC at 3005, 0 filled, 2 resting"),
        (ask(50, 300, display=5), 7, "order 7: ask 50 ETH/USDC at 300, 3 filled, 47 resting"),
        (ask(2, 290, trigger_price=295), 7, "order 7: ask 2 ETH/USDC at 290, waiting for its trigger"),
        (
            ask(5, None, kind="market"),
            7,
            "order 7: ask 5 ETH/USDC at market, 3 filled, 0 resting, 2 cancelled (market remainder)",
        ),
        (PlaceOco(ask(2, 310).order, 290, stop_id=8), 7, "order 7: ask 2 ETH/USDC at 310, 0 filled, 2 resting"),
        (AmendOrder(1, price=299), 1, "order 1: bid 3 ETH/USDC at 299, 0 filled, 3 resting"),
        (CancelOrder(1, 2), 1, "order 1: 2 cancelled (requested), 1 open"),
        (ask(2, 0), 7, "rejected: invalid price"),
        (HaltPair("A/B"), None, "rejected: unknown pair"),
        (CancelAll("bob"), None, "cancelled all: trader=bob, orders=1, more=False"),
        (Halt(), None, "killed"),
    ],
)
def test_a_result_names_its_order_and_reads_well(command, order_id, text):
    result = result_of(command)
    assert (result.order_id, str(result), result.sequence, result.index) == (order_id, text, (9, 0), 9)
    assert (result.rejected is not None) == text.startswith("rejected")


def test_a_result_has_the_fills_and_reports_of_its_order():
    result = result_of(ask(5, 300, client_order_id="a"))
    assert [(fill.pair, fill.quantity) for fill in result.fills] == [(PAIR, 3)]
    assert [(report.execution, report.open) for report in result.reports] == [("new", 5), ("trade", 2)]


def test_a_rejection_explains_its_rule():
    assert result_of(ask(2, 300, tif="gtd")).rejected.explanation.startswith("invalid expiry: gtd requires expires")


def test_the_state_of_an_order_is_decoded_from_its_json():
    market = Market()
    market.sell(1, 2**31 - 1, at=2**30 + 1)
    market.buy(2, 2**31, at=None, kind="market")
    for state in (market.find(1), market.find(2)):
        document = msgspec.json.decode(msgspec.json.encode(document_of(state)))
        assert repr(msgspec.convert(document, OrderState[int], strict=False)) == repr(state)
    del document["arrival"]
    decoded = msgspec.convert(document, OrderState[int], strict=False)
    assert (decoded.arrival, decoded.price, decoded.reason.code) == (0, None, state.reason.code)


def test_a_table_of_orders_begins_with_what_identifies_an_order() -> None:
    assert [field.name for field in fields(OrderState)][:5] == ["id", "pair", "side", "type", "price"]
