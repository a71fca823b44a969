"""Error messages describe what a regular expression allows, and never show the expression."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import pytest

from orderbook.protocol import patterns
from orderbook.protocol.order_frames import MalformedRequest
from orderbook.protocol.patterns import MEANINGS
from orderbook.server.api import openapi
from orderbook.server.api.routes.table import ROUTES
from orderbook.server.api.streams.order_stream_json import read_request
from orderbook.server.configuration import ConfigurationError, NodeConfiguration, load
from support.server.http_client import CheckedClient


def patterns_in(schema: Any) -> Iterator[str]:
    if isinstance(schema, dict):
        if isinstance(schema.get("pattern"), str):
            yield schema["pattern"]
        for value in schema.values():
            yield from patterns_in(value)
    elif isinstance(schema, list):
        for value in schema:
            yield from patterns_in(value)


def test_every_pattern_has_a_message() -> None:
    models = [model for route in ROUTES for model in (route.path_model, route.query_model)]
    schemas = [model.model_json_schema() for model in [*models, NodeConfiguration]]
    document = openapi.document(ROUTES)
    unexplained = ("GroupCredentials", "FeedSubscribed", "FeedReset")  # only nodes send them
    schemas += [schema for name, schema in document["components"]["schemas"].items() if name not in unexplained]
    assert set(patterns_in(schemas)) <= MEANINGS.keys()
    assert set(patterns_in(document["components"]["schemas"]["NewOrder"])) >= {patterns.PAIR, patterns.AMOUNT}


def test_messages_contain_no_expressions() -> None:
    for pattern, meaning in MEANINGS.items():
        re.compile(pattern)
        assert not set("^$[]\\") & set(meaning.replace("2^63", ""))


@pytest.mark.parametrize("largest", [1, 7, 10, 99, 100, 1024, 9007, 2**63 - 1])
def test_up_to_matches_the_numbers_in_range_only(largest: int) -> None:
    expression = re.compile(f"^({patterns.up_to(largest)})$")
    near = {1, largest // 10, largest // 2, largest - 1, largest, largest + 1, largest + 10, 2 * largest, 10 * largest}
    for number in near | set(range(min(largest, 20_000) + 20)):
        assert bool(expression.match(str(number))) is (1 <= number <= largest), number
        assert not expression.match(f"0{number}")


async def test_an_invalid_pair_and_a_missing_expiry(http: CheckedClient) -> None:
    order = {"pair": "ETHUSDC", "side": "bid", "price": 5, "quantity": 1}
    refused = (await http.call("POST", "/v1/orders", order, 400)).error
    (problem,) = refused["problems"]
    assert problem["message"] == (
        "expected a pair BASE/QUOTE, each of 1 to 32 characters from A-Z a-z 0-9 . _ -, the first a letter or digit,"
        " not 'ETHUSDC'"
    )
    rejected = await http.call("POST", "/v1/orders", order | {"pair": "ETH/USDC", "time_in_force": "gtd"}, 422)
    assert "gtd requires expires" in rejected.error["message"]
    assert rejected.error["reason"] == "invalid_expiry"


def test_a_configuration_key_with_a_pattern() -> None:
    with pytest.raises(ConfigurationError, match=r"name = 'Node_1'.*: expected lower-case letters, digits, - and "):
        load(None, {}, {"name": "Node_1", "data": "x", "key": "12345678", "auth.mode": "none"})


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("{}", "message: 'type' is missing"),
        (
            '{"type": "close", "request": 1, "session": 5, "session": 6}',
            "message: the key 'session' is repeated",
        ),
        (
            '{"type": "batch", "request": 1, "session": 5, "first": 1, "commands":[{"op": "cancel", "id": 1, "id":2}]}',
            "message: the key 'id' is repeated",
        ),
        ('{"type": "buy"}', "message: 'type' must be one of 'open', 'batch', 'keep_alive', 'close', not 'buy'"),
    ],
)
def test_an_order_stream_message_of_unknown_type(text: str, expected: str) -> None:
    with pytest.raises(MalformedRequest) as raised:
        read_request(text)
    assert str(raised.value) == expected
