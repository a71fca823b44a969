"""The quick decoder of orders accepts only what the model accepts, and gives the same command."""

from __future__ import annotations

import json
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from orderbook.book import Order, PlaceOrder
from orderbook.book.codec import encode_commands
from orderbook.book.constants import MAX_CHOSEN_ID, MAX_INTEGER, MAX_TRADER
from orderbook.book.enums import CodedEnum
from orderbook.protocol.strict import reject_repeated_keys
from orderbook.server.api.orders import NewOrder, plain_order

SHORT = {"pair": "ETH/USDC", "side": "ask", "price": 300, "quantity": 5}
FULL = SHORT | {"id": 7, "trader": "bob"}
NUMBERS = [-1, 0, 1, 1.0, MAX_CHOSEN_ID, MAX_CHOSEN_ID + 1, MAX_INTEGER, MAX_INTEGER + 1, 2**70]
TEXTS = ["", "1", "bid", "BID", "A/B", "A/B\n", "A:B", "\ud800", "\xe9" * MAX_TRADER, "x" * (MAX_TRADER + 1)]


def check(body: bytes) -> None:
    quick = plain_order(body)
    if quick is not None:
        reject_repeated_keys(body)
        assert encode_commands([quick]) == encode_commands([PlaceOrder(NewOrder.model_validate_json(body).order())])


@pytest.mark.parametrize("order", [SHORT, FULL])
def test_usual_orders_are_decoded_quickly(order: dict[str, Any]) -> None:
    assert plain_order(json.dumps(order).encode()) is not None


@pytest.mark.parametrize("field", NewOrder.model_fields)
def test_both_agree_on_the_limits_of_each_field(field: str) -> None:
    for value in [*NUMBERS, *TEXTS, None, True, [], {}]:
        check(json.dumps(FULL | {field: value}).encode())


@pytest.mark.parametrize("field", FULL)
def test_a_repeated_key_is_left_to_the_model(field: str) -> None:
    for value in (FULL[field], None):
        assert plain_order(f"{json.dumps(FULL)[:-1]}, {json.dumps({field: value})[1:]}".encode()) is None


@given(st.integers(0, 100), st.integers(0, 2), st.binary(max_size=2))
def test_both_agree_on_changed_bytes(at: int, removed: int, inserted: bytes) -> None:
    body = json.dumps(FULL).encode()
    check(body[:at] + inserted + body[at + removed :])


def test_the_model_passes_each_term_to_its_field_without_the_slow_parsing_of_enums(monkeypatch) -> None:
    terms = FULL | {"type": "market", "time_in_force": "gtd", "expires": 11, "post_only": True, "display": 2}
    terms |= {"self_trade": "decrement", "client_order_id": "x", "worst_price": 12, "trigger_price": 13}
    terms |= {"trailing_ticks": 14, "trailing_bps": 15, "activation_price": 16, "reuses_id_of": 17}
    terms |= {"revision": 18}
    expected = Order(**terms), Order(None, "A/B", "bid", None, 0, funds=9, take_profit=True)
    monkeypatch.delattr(CodedEnum, "parse")
    assert (
        NewOrder(**terms).order(),
        NewOrder(pair="A/B", side="bid", funds="9", take_profit=True).order(),
    ) == expected
