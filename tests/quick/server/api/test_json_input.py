"""Orders in JSON become the commands of the Python classes, and errors name each field and what is allowed."""

from __future__ import annotations

import json
from dataclasses import fields
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from orderbook.book import Order, PlaceOrder
from orderbook.protocol.order_frames import MAX_REQUEST_BYTES, MalformedRequest
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.json_input import parser
from orderbook.server.api.routes.orders import NewOrder, NewOrders
from orderbook.server.api.streams.order_stream_json import read_request
from raftgroup.sessions.envelope import MAX_BODY_BYTES

SHORT = {"pair": "ETH/USDC", "side": "ask", "price": 300, "quantity": 5}
TERMS = {
    "id": 7, "trader": "bob", "type": "market", "time_in_force": "gtd", "expires": 11, "post_only": True, "display": 2,
    "self_trade": "decrement", "client_order_id": "x:1", "worst_price": 12, "trigger_price": 13, "take_profit": True,
    "trailing_ticks": 14, "trailing_bps": 15, "activation_price": 16, "reuses_id_of": 17, "revision": 18,
}  # fmt: skip
parse = parser("body", NewOrder | NewOrders)


def batch(commands: list[Any]) -> str:
    message = {"type": "batch", "request": 1, "session": 1, "first": 1, "commands": commands}
    return msgspec.json.encode(message).decode()


@given(st.sets(st.sampled_from(list(TERMS))))
def test_an_order_has_the_command_of_the_python_class(names: set[str]) -> None:
    order = SHORT | {name: TERMS[name] for name in names}
    assert parse(json.dumps(order).encode()).encoded() == PlaceOrder(Order(**{"id": None} | order)).encoded()
    assert set(NewOrder.__struct_fields__) == {field.name for field in fields(Order)}


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"price": 1.0}, "body.price: expected a whole number from 1 to 9007199254740991 (ticks), not 1.0"),
        ({"side": "buy"}, "body.side: expected one of 'bid', 'ask', not 'buy'"),
        ({"trader": ""}, "body.trader: expected a text of 1 to 256 characters, not ''"),
        ({"post_only": None}, "body.post_only: expected true or false"),
        ({"postonly": True}, "body.postonly: unknown key; did you mean 'post_only'?"),
        ({"funds": "5"}, "body.quantity: either quantity or funds is required"),
        ({"client_order_id": "a\n"}, "body.client_order_id: expected 1 to 36 characters from A-Z a-z 0-9 . : / _ -,"),
        ({"side": 1, "z": 1}, "body.side: expected one of 'bid', 'ask', not 1; body.z: unknown key"),
    ],
)
def test_an_error_says_what_is_allowed(change: dict[str, Any], message: str) -> None:
    with pytest.raises(ApiError) as raised:
        parse(json.dumps(SHORT | change).encode())
    assert str(raised.value).startswith(message)


@pytest.mark.parametrize("value", [5, []], ids=["number", "empty"])
def test_a_body_is_an_order_or_a_list(value: Any) -> None:
    with pytest.raises(ApiError, match="body: expected an object, or a list of 1 to 4096 objects"):
        parse(json.dumps(value).encode())


@pytest.mark.parametrize("trader", ["bob", "a:b", "\\u003a", "\\u003A\\u003a"])
@pytest.mark.parametrize("again", ['"price": 300', '"price": null', '"pr\\u0069ce": 1'])
def test_colons_in_texts_do_not_hide_a_repeated_key(trader: str, again: str) -> None:
    text = f'{json.dumps(SHORT)[:-1]}, "trader": "{trader}"'
    assert parse(f"{text}}}".encode()).price == 300
    with pytest.raises(ApiError, match="the key 'price' is repeated"):
        parse(f"{text}, {again}}}".encode())


def test_an_error_names_a_field_of_a_nested_order() -> None:
    with pytest.raises(MalformedRequest, match=r"^message.batch.commands\[1\].oco.order.side: Field required$"):
        read_request(batch([{"op": "cancel_all"}, {"op": "oco", "trigger_price": 1, "order": {"pair": "A/B"}}]))


def test_a_large_document_is_not_checked_again_to_explain_its_error() -> None:
    place = {"op": "place", **SHORT}
    with pytest.raises(MalformedRequest, match=r"Expected `int` >= 1 - at `\$.commands\[4000\].price`"):
        read_request(batch([place] * 4000 + [place | {"price": 0}]))
    with pytest.raises(ApiError, match="body: Expected `array` of length <= 4096"):
        parse(json.dumps([SHORT] * 4097).encode())


def test_the_commands_of_the_longest_message_fit_into_a_request() -> None:
    command = {"op": "cancel_all", "trader": "\U0001f600" * 256}
    count = MAX_REQUEST_BYTES // len(msgspec.json.encode(command))
    assert len(read_request(batch([command] * count)).body) <= MAX_BODY_BYTES


@given(st.integers(0, 150), st.integers(0, 2), st.binary(max_size=2))
def test_changed_bytes_are_an_order_or_an_explained_error(at: int, removed: int, inserted: bytes) -> None:
    body = json.dumps(SHORT | {"client_order_id": "x", "time_in_force": "ioc"}).encode()
    try:
        parse(body[:at] + inserted + body[at + removed :]).encoded()
    except ApiError as error:
        assert "None" not in str(error) and "`" not in str(error)
