"""/openapi.json is complete and consistent with the application."""

from __future__ import annotations

import json
from collections.abc import Iterator
from functools import reduce
from operator import getitem
from typing import Any

import pytest
from pydantic import ValidationError

from orderbook.book.messages.raw_events import LAYOUTS, to_json
from orderbook.protocol.responses import ERROR_CODES, EVENT_MODELS
from orderbook.server.api.application import client_application
from orderbook.server.api.http.errors import ApiError, error_of
from orderbook.server.api.http.json_input import parser
from orderbook.server.api.openapi import STREAMS, document
from orderbook.server.api.routes.table import ROUTES
from orderbook.server.feeds.publisher import Feeds
from raftgroup.sessions.errors import Unavailable
from support.groups.members import Members
from support.server.http_client import CheckedClient
from support.server.json_schema import validator_of

DESCRIBED = document(ROUTES)
VALIDATOR = validator_of(DESCRIBED)


def operations() -> Iterator[tuple[str, str, dict[str, Any]]]:
    for path, methods in DESCRIBED["paths"].items():
        for method, operation in methods.items():
            yield path, method, operation


def values_of(key: str, node: Any) -> Iterator[Any]:
    """Yield the values of ``key`` at any depth."""
    if isinstance(node, dict):
        if key in node:
            yield node[key]
        node = list(node.values())
    if isinstance(node, list):
        for value in node:
            yield from values_of(key, value)


def keywords(schema: dict[str, Any]) -> Iterator[str]:
    yield from schema
    parts = [*schema.get("properties", {}).values(), *schema.get("anyOf", ()), *schema.get("oneOf", ())]
    for part in parts + [schema.get(key) for key in ("items", "not", "additionalProperties")]:
        if isinstance(part, dict):
            yield from keywords(part)


async def test_the_document_contains_exactly_the_served_routes(alone: Members) -> None:
    group = alone.groups["a"]
    feeds = Feeds(alone.runtime, group)
    application = client_application(alone.runtime, group, feeds)
    served = {  # {pair} is {base}/{quote} with an encoded slash
        (route.method, route.resource.canonical)
        for route in application.router.routes()
        if route.resource is not None and route.method != "HEAD" and "{pair}" not in route.resource.canonical
    }
    described = {(method.upper(), path) for path, method, _ in operations()}
    page = {("GET", path) for path in ("/", "/page/nodes.json", "/page/{file}")}
    assert served - {("GET", "/openapi.json")} - page == described
    feeds.close()


async def test_without_feeds_only_the_order_stream_is_described(http: CheckedClient) -> None:
    assert {path for path in http.described["paths"] if path in STREAMS} == {"/v1/streams/orders"}


def test_it_is_a_valid_openapi_document() -> None:
    assert DESCRIBED["openapi"].startswith("3.1.")
    assert {"title", "version"} <= DESCRIBED["info"].keys()
    names = [operation["operationId"] for _, _, operation in operations()]
    assert len(names) == len(set(names))
    json.dumps(DESCRIBED)


def test_every_reference_exists() -> None:
    for reference in values_of("$ref", DESCRIBED):
        assert isinstance(reduce(getitem, reference.removeprefix("#/").split("/"), DESCRIBED), dict)


def test_the_schemas_have_no_keyword_that_validators_ignore() -> None:
    schemas = [*DESCRIBED["components"]["schemas"].values(), *values_of("schema", DESCRIBED["paths"])]
    for messages in values_of("x-websocket", DESCRIBED):
        schemas += [messages[sender] for sender in ("client", "node") if sender in messages]
    used = {keyword for schema in schemas for keyword in keywords(schema)}
    checked = VALIDATOR.VALIDATORS.keys() - {"format"}
    assert used - checked <= {"title", "description", "default", "discriminator"}


def test_path_parameters_match_the_templates() -> None:
    for path, _, operation in operations():
        named = {parameter["name"] for parameter in operation["parameters"] if parameter["in"] == "path"}
        assert named == {part[1:-1] for part in path.split("/") if part.startswith("{")}
        assert all(parameter["required"] for parameter in operation["parameters"] if parameter["in"] == "path")


@pytest.mark.parametrize("reason", Unavailable.REASONS)
def test_the_code_of_every_error_is_described(reason: str) -> None:
    error = error_of(Unavailable(reason))
    assert error is not None and error.code in ERROR_CODES


def test_every_error_has_the_same_schema() -> None:
    for path, _, operation in operations():
        for status, response in operation["responses"].items():
            if status[0] in "45":
                shape = response["content"]["application/json"]["schema"]["$ref"].rsplit("/", 1)[1]
                assert shape == ("StreamErrorResponse" if path in STREAMS else "ErrorResponse")


@pytest.mark.parametrize("route", [route for route in ROUTES if route.body is not None], ids=lambda r: r.path)
@pytest.mark.parametrize(
    "value",
    [
        {}, [], None, 5, "text", {"pair": "A/B"}, {"pair": "A/B", "tick": 0.1}, {"to": ""}, {"to": "a"},
        {"cancel": True}, {"cancel": "yes"}, {"price": 5}, {"price": 0}, {"price": 5.0}, {"quantity": 1 << 53},
        {"max_price": 1, "more": 1}, {"settings": {"max_keys": 5}}, {"settings": {"max_keys": -5}},
        {"pair": "A/B", "side": "bid", "quantity": 1}, {"pair": "AB", "side": "bid", "quantity": 1},
        {"pair": "A/B", "side": "buy", "quantity": 1}, {"id": 1 << 52, "pair": "A/B", "side": "bid", "quantity": 1},
        {"pair": "A/B", "side": "bid", "quantity": 1, "type": "stop"},
        {"voters": [{"name": "a", "id": "5"}], "expected_configuration_index": 0},
        {"voters": [], "expected_configuration_index": 0},
        {"voters": [{"name": "", "id": "5"}], "expected_configuration_index": 0},
    ],
)  # fmt: skip
def test_bodies_are_validated_as_described(route: Any, value: Any) -> None:
    """Only rules that JSON Schema can't express may reject a body that the document allows."""
    content = DESCRIBED["paths"][route.path][route.method.lower()]["requestBody"]["content"]
    described = VALIDATOR.evolve(schema=content["application/json"]["schema"]).is_valid(value)
    try:
        parser("body", route.body)(json.dumps(value).encode())
        checked, beyond = True, False
    except ApiError as error:
        cause = error.__cause__
        checked = False
        beyond = isinstance(cause, ValidationError) and all(each["type"] == "value_error" for each in cause.errors())
    assert described == checked or (described and beyond)


def test_all_events_match_their_description() -> None:
    examples = {str: "x", bool: True}
    for code, layout in LAYOUTS.items():
        event = (code, 0, *[examples.get(hint, 1) for hint in layout.types.values()])
        schema = EVENT_MODELS[code].model_json_schema(mode="serialization")
        validator_of(schema).validate(to_json(event, sequence=(5, 0)))


def test_rules_about_several_keys_are_described() -> None:
    for model, good, bad in (
        ("AmendOrder", [{"price": 5}, {"price": None, "quantity": 5}], [{}, {"price": None}, {"trader": "alice"}]),
        ("ChangePair", [{"min_price": 5}], [{}, {"max_price": None}]),
        ("Configuration", [{"limits": {}}, {"settings": {}, "limits": None}], [{}, {"settings": {}, "limits": {}}]),
        ("MemberIdentity", [{"name": "a", "id": 1}, {"name": "a", "id": "1"}], [{"name": "a", "id": 0}]),
    ):
        schema = VALIDATOR.evolve(schema=DESCRIBED["components"]["schemas"][model])
        assert [schema.is_valid(each) for each in good] == [True] * len(good), model
        assert [schema.is_valid(each) for each in bad] == [False] * len(bad), model
