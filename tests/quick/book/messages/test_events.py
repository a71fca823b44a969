"""Events: their field names, their JSON form, and their private and public parts."""

import json
from dataclasses import astuple

import pytest

from orderbook.book import (
    Accepted,
    AmendOrder,
    CancelAll,
    CancelOrder,
    Configure,
    EventKind,
    HaltPair,
    OrderType,
    PlaceOrder,
    Side,
    from_json,
)
from orderbook.book.messages.raw_events import LAYOUTS, public, to_json, traders_of, typed
from raftgroup.state_machine import RawEvent
from support.book.market import PAIR, Market, order


def some_events() -> list[RawEvent]:
    """Return one event of each kind that concerns orders."""
    market = Market()
    commands = [
        PlaceOrder(order(1, Side.ASK, 10, 300, "alice")),
        PlaceOrder(order(2, Side.BID, 4, 300, "bob")),
        AmendOrder(1, price=301, quantity=9),
        CancelOrder(1, 2),
        PlaceOrder(order(3, Side.BID, 1, None, "bob", kind="market", tif="fok")),
        PlaceOrder(order(4, Side.BID, 9, None, "bob", kind="market")),
        PlaceOrder(order(5, Side.BID, 9, 7, "bob", tif="gtd", expires=5)),
        CancelOrder(77, trader="bob"),
        CancelAll("bob"),
        Configure(5, trader="bob"),
        Configure(6),
    ]
    return market.entry(market.machine.encode(commands), len(commands))


def test_events_are_tuples_with_the_documented_fields() -> None:
    assert some_events() == [
        (1, 0, 1, PAIR, 2, 300, 10, 10, "alice", 1, 1),
        (1, 1, 2, PAIR, 1, 300, 4, 0, "bob", 1, 1),
        (3, 1, 2, 1, PAIR, 300, 4, 1, 0, 6, 0, "bob", "alice", 1),
        (5, 2, 1, PAIR, 2, 301, 9, 5, 5, "alice", 300, 10, 6, False),
        (4, 3, 1, PAIR, 2, 301, 2, 3, "alice", 1),
        (1, 4, 3, PAIR, 1, 0, 1, 0, "bob", 2, 3),
        (3, 4, 3, 1, PAIR, 301, 1, 1, 0, 2, 0, "bob", "alice", 2),
        (1, 5, 4, PAIR, 1, 0, 9, 0, "bob", 2, 1),
        (3, 5, 4, 1, PAIR, 301, 2, 1, 7, 0, 0, "bob", "alice", 3),
        (4, 5, 4, PAIR, 1, 0, 7, 0, "bob", 12),
        (1, 6, 5, PAIR, 1, 7, 9, 9, "bob", 1, 4, 5, False, 1),
        (2, 7, 77, 7, "bob", "", 0),
        (4, 8, 5, PAIR, 1, 7, 9, 0, "bob", 1),
        (13, 8, "bob", "", 1, False),
        (12, 9, "bob", 5, -1, -1),
        (12, 10, "", 6, 0, 1000),
    ]


def test_events_contain_only_plain_integers_strings_and_booleans() -> None:
    assert {type(place) for event in some_events() for place in event} == {int, str, bool}


def test_every_kind_has_field_names() -> None:
    assert set(LAYOUTS) == {int(kind) for kind in EventKind}
    for raw in some_events():
        _, *values = astuple(typed(raw, (5, 0)))
        assert (
            tuple(getattr(value, "code", 0 if value is None else value) for value in values[: len(raw) - 2]) == raw[2:]
        )


def test_typed_events_have_enums_and_none() -> None:
    event = typed(some_events()[7], (5, 7))
    assert event == Accepted(4, PAIR, Side.BID, None, 9, 0, "bob", OrderType.MARKET, "gtc", sequence=(5, 7))
    assert event.side is Side.BID


@pytest.mark.parametrize("kind", EventKind)
def test_from_json_is_the_inverse_of_to_json(kind: EventKind) -> None:
    raw = (kind, 0, *({str: "x", bool: True}.get(hint, 1) for hint in LAYOUTS[kind].types.values()))
    for event in (raw, *(event for event in some_events() if event[0] == kind)):
        document = json.loads(json.dumps(to_json(event, line=3, sequence=(5, 1))))
        assert repr(from_json(document)) == repr(typed(event, (5, 1)))


@pytest.mark.parametrize(
    ("change", "message"),
    [({"event": "born"}, "event must be one of accepted, "), ({"event": None}, "event must be"),
     ({"event": "fill"}, "incomplete event fill: .*bid_order_id")],
)  # fmt: skip
def test_invalid_json_is_explained(change: dict[str, str], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        from_json(to_json(some_events()[0], sequence=(5, 0)) | change)


def test_an_enum_reads_like_its_string_and_has_a_code() -> None:
    assert (Side.BID, str(Side.BID), repr(Side.BID), Side.ASK.code) == ("bid", "bid", "'bid'", 2)
    assert Side.of(2) is Side.ASK
    with pytest.raises(ValueError, match=r"Side must be one of \[1, 2\], not 3"):
        Side.of(3)


def test_an_order_accepts_strings_for_its_enums() -> None:
    assert order(1, "ask", 1, 5, "").side is Side.ASK
    with pytest.raises(ValueError, match="time_in_force must be one of gtc, ioc, fok, gtd, not 'day'"):
        order(1, "ask", 1, 5, "", tif="day")


def test_json_has_names_instead_of_codes() -> None:
    documents = [to_json(event, line=17, sequence=(5, place)) for place, event in enumerate(some_events())]
    assert documents[2] == {
        "event": "fill", "line": 17, "sequence": [5, 2], "bid_order_id": 2, "ask_order_id": 1, "pair": PAIR,
        "price": 300, "quantity": 4, "taker_side": "bid", "bid_open": 0, "ask_open": 6, "time_ms": 0,
        "bid_trader": "bob", "ask_trader": "alice", "trade_id": 1,
    }  # fmt: skip
    assert documents[7]["price"] is None, "a market order"
    assert (documents[7]["type"], documents[7]["time_in_force"], documents[7]["side"]) == ("market", "gtc", "bid")
    assert documents[9]["reason"] == "market_remainder"
    assert documents[11] == {
        "event": "rejected", "line": 17, "sequence": [5, 11], "order_id": 77, "reason": "unknown_order",
        "trader": "bob", "pair": "", "time_ms": 0,
    }  # fmt: skip
    assert to_json((EventKind.KILLED, 0)) == {"event": "killed"}


@pytest.mark.parametrize(
    ("place", "traders"),
    [(0, ("alice",)), (2, ("bob", "alice")), (3, ("alice",)), (4, ("alice",)), (11, ("bob",)), (15, ())],
)
def test_private_events_belong_to_their_traders(place: int, traders: tuple[str, ...]) -> None:
    assert traders_of(some_events()[place]) == traders


def test_public_events_have_no_names() -> None:
    shown = [public(event) for event in some_events()]
    names = {"alice", "bob"}
    assert not any(names & set(event) for event in shown if event is not None)
    kinds = [EventKind(event[0]).name if event else "" for event in shown]
    assert kinds == [
        "ACCEPTED", "", "FILL", "AMENDED", "CANCELLED", "", "FILL", "", "FILL", "", "ACCEPTED", "", "CANCELLED", "", "",
        "CONFIGURED",
    ]  # fmt: skip
    assert public((EventKind.HALTED, 0, PAIR)) == (EventKind.HALTED, 0, PAIR)


def test_a_self_trade_lists_its_trader_once() -> None:
    event = (3, 1, 2, 1, PAIR, 300, 4, 1, 0, 6, 0, "bob", "bob", 1)
    assert traders_of(event) == ("bob",)
    assert str(typed(event, (5, 0))) == "Fill(bid=2, ask=1, ETH/USDC@300, qty=4)"


def test_a_halt_is_an_event_too() -> None:
    assert Market().do(HaltPair(PAIR)) == [f"halted {PAIR}"]


def test_orders_have_a_readable_string_form() -> None:
    assert str(order(1, Side.ASK, 10, 300_000, "alice")) == "alice ASK ETH/USDC@300000 qty=10"
    assert str(order(1, Side.BID, 10, None, "", kind="market")) == "BID ETH/USDC@market qty=10"
    assert order(1, Side.BID, 10, None, "", kind="market").type is OrderType.MARKET
