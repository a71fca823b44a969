"""A trader may act for itself, an admin for any trader, and an observer not at all."""

import pytest

from orderbook.book import AmendOrder, CancelAll, CancelOrder, Command, Order, PlaceOrder, Role, Side
from orderbook.book.messages import constants
from support.book.market import PAIR, Market

TRADING: list[Command] = [
    PlaceOrder(Order(5, PAIR, Side.BID, 300, 1)),
    CancelOrder(1),
    AmendOrder(1, quantity=5),
    CancelAll(),
]


def test_roles_are_those_of_the_envelope() -> None:
    assert (constants.TRADER, constants.ADMIN, constants.WALLET) == (Role.WRITER, Role.ADMIN, Role.SERVICE)


@pytest.mark.parametrize("command", TRADING)
@pytest.mark.parametrize("role", [0, 255])
def test_unknown_roles_cannot_trade(command: Command, role: int) -> None:
    market = Market()
    market.buy(1, 10, at=300)
    market.context.role = role
    [line] = market.do(command)
    assert line.endswith("not_permitted")


def test_the_default_trader_is_the_principal() -> None:
    market = Market().as_trader("bob")
    market.buy(1, 10, at=300, trader="")
    assert market.amend(1, quantity=9) == ["amended 1 9@300 rests 9, keeps its place"]
    assert market.cancel(1, 1) == ["cancelled 1 1 requested leaves 8"]
    assert market.do(CancelAll()) == ["cancelled 1 8 requested", "cancelled_all bob 1"]


def test_a_trader_may_name_only_itself() -> None:
    market = Market().as_trader("bob")
    assert market.buy(1, 10, at=300, trader="bob") == ["accepted 1 rests 10"]
    assert market.buy(2, 10, at=300, trader="alice") == ["rejected 2 not_owner"]
    assert market.cancel(1, trader="alice") == ["rejected 1 not_owner"]
    assert market.do(CancelAll("alice")) == ["rejected 0 not_owner"]


def test_a_trader_cannot_change_the_order_of_another() -> None:
    market = Market()
    market.buy(1, 10, at=300, trader="alice")
    market.as_trader("bob")
    assert market.cancel(1) == ["rejected 1 unknown_order"]
    assert market.amend(1, quantity=1) == ["rejected 1 unknown_order"]
    assert market.do(CancelAll()) == ["cancelled_all bob 0"]


def test_an_admin_that_names_no_trader_acts_for_the_owner() -> None:
    market = Market()
    market.buy(1, 10, at=300, trader="alice")
    assert market.amend(1, quantity=9) == ["amended 1 9@300 rests 9, keeps its place"]
    assert market.cancel(1, trader="bob") == ["rejected 1 unknown_order"]
    assert market.cancel(1, trader="alice") == ["cancelled 1 9 requested"]


def test_an_order_of_an_admin_without_a_trader_belongs_to_the_admin() -> None:
    market = Market()
    market.buy(1, 10, at=300, trader="")
    assert market.do(CancelAll()) == ["cancelled 1 10 requested", "cancelled_all root 1"]


def test_a_principal_without_a_name_places_nothing() -> None:
    market = Market().as_trader("")
    assert market.buy(1, 10, at=300, trader="") == ["rejected 1 invalid_trader"]
