"""A running node conforms to its /openapi.json.

Valid and invalid requests are generated for each operation. None may cause a server error, and each response must have
a documented status, content type and body. Invalid requests must be rejected, and valid ones must not be reported as
malformed. SCHEMA_EXAMPLES sets the number of requests per operation and mode.
"""

from __future__ import annotations

import asyncio
import os
from pathlib import Path
from typing import Any

import pytest
import requests
import schemathesis
from hypothesis import HealthCheck, Phase, given, settings
from schemathesis import GenerationMode
from schemathesis import checks as check

from orderbook.server.api.http.calls import Route
from orderbook.server.api.routes.table import ROUTES
from support.process.processes import SECONDS, Running, running_group

EXAMPLES = int(os.environ.get("SCHEMA_EXAMPLES", "12"))
PAIR = "ETH/USDC"
LONGEST = SECONDS + EXAMPLES * 15.0  # timeout of a test, in seconds
NAMES = ("not_a_server_error", "status_code_conformance", "content_type_conformance", "response_schema_conformance")


def checks_of(mode: GenerationMode) -> list[Any]:
    check.load_all_checks()
    names = [*NAMES, "negative_data_rejection"] if mode.is_negative else [*NAMES]
    return [*check.CHECKS.get_by_names(names), *([] if mode.is_negative else [is_not_malformed])]


def is_not_malformed(_context: Any, response: Any, _case: Any) -> None:
    """Assert that a valid request is not reported as malformed. The group may still reject it with 422."""
    assert response.status_code not in (400, 413, 415), response.text


def without_waiting(case: Any) -> Any:
    """Set ``min_index`` to 0. For a future index, the node would wait until the deadline and return 503."""
    if isinstance(case.query, dict) and str(case.query.get("min_index", "")).isdigit():
        case.query["min_index"] = 0
    return case


def made_valid(case: Any) -> Any:
    """Apply two rules that the schema cannot express: 1.0 is not an integer, and ``min_index`` needs a weak read."""
    if isinstance(case.query, dict):
        case.query.pop("min_index", None)
    case.body = with_integers(case.body)
    return case


def with_integers(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: with_integers(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return [with_integers(inner) for inner in value]
    return int(value) if isinstance(value, float) and value.is_integer() else value


def send(document: dict[str, Any], url: str, method: str, path: str, mode: GenerationMode) -> None:
    """Send generated requests to one operation. Raises the error of a failed check."""
    operation = schemathesis.openapi.from_dict(document)[path][method]
    checks = checks_of(mode)

    with requests.Session() as session:

        @settings(
            max_examples=EXAMPLES,
            deadline=None,
            database=None,
            phases=[Phase.generate],
            suppress_health_check=list(HealthCheck),
        )
        @given(operation.as_strategy(generation_mode=mode))
        def call(case: Any) -> None:
            case = made_valid(case) if mode.is_positive else without_waiting(case)
            response = case.call(base_url=url, session=session, timeout=30)
            case.validate_response(response, checks=checks)

        call()


async def prepare(running: Running) -> tuple[dict[str, Any], str]:
    [url] = running.group.addresses()
    for id in (1, 2, 3):
        await running.api.place({"id": id, "pair": PAIR, "side": "bid", "price": 5, "quantity": 9, "trader": "alice"})
    async with running.http.get(f"{url}/openapi.json") as response:
        return await response.json(), url


@pytest.mark.parametrize("mode", list(GenerationMode), ids=["valid requests", "invalid requests"])
async def test_every_operation_conforms_to_the_schema(mode: GenerationMode, tmp_path: Path) -> None:
    async with asyncio.timeout(LONGEST), running_group(tmp_path, size=1, pairs=[PAIR]) as running:
        document, url = await prepare(running)
        for route in ROUTES:
            if not route.takes_msgpack and (mode.is_positive or has_input(document, route)):  # bytes have no schema
                await asyncio.to_thread(send, document, url, route.method, route.path, mode)
        await running.api.group(consistency="strong")  # the node still works


def has_input(document: dict[str, Any], route: Route) -> bool:
    """Return whether the operation has parameters or a body. Otherwise a request cannot be invalid."""
    operation = document["paths"][route.path][route.method.lower()]
    return bool(operation["parameters"] or "requestBody" in operation)
