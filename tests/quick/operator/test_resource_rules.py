"""The models reject the same specs as the API server, with the same messages."""

from __future__ import annotations

from typing import Any

import pytest

from orderbook_operator.api.crd import crd
from orderbook_operator.api.model import VALIDATIONS
from orderbook_operator.api.names import API_GROUP, API_VERSION, KIND
from orderbook_operator.api.resource import OrderBookGroup, ResourceError
from support.operator.refusals import LEGAL, Bound, Refusal, bounds, merged, refusals

ALL = tuple(refusals())


def group(spec: dict[str, Any]) -> dict[str, Any]:
    metadata = {"name": "eth", "namespace": "trading"}
    return {"apiVersion": f"{API_GROUP}/{API_VERSION}", "kind": KIND, "metadata": metadata, "spec": spec}


def rules(schema: dict[str, Any]) -> list[str]:
    """Return all messages in a schema."""
    below = [*schema.get("properties", {}).values(), schema.get("items"), schema.get("additionalProperties")]
    own = [rule["message"] for rule in schema.get(VALIDATIONS, ())]
    return own + [sentence for child in below if isinstance(child, dict) for sentence in rules(child)]


def test_the_base_of_the_invalid_specs_is_valid() -> None:
    OrderBookGroup.from_object(group(LEGAL), strict=True)


@pytest.mark.parametrize("refusal", [r for r in ALL if not r.is_change], ids=lambda refusal: refusal.name)
def test_an_invalid_spec_is_rejected_with_a_message(refusal: Refusal) -> None:
    with pytest.raises(ResourceError, match=r"OrderBookGroup trading/eth: (unknown field )?spec") as refused:
        OrderBookGroup.from_object(group(refusal.spec), strict=True)
    assert refusal.says in str(refused.value)


@pytest.mark.parametrize("bound", tuple(bounds()), ids=lambda bound: bound.name)
def test_a_value_out_of_range_is_rejected(bound: Bound) -> None:
    with pytest.raises(ResourceError, match=r"OrderBookGroup trading/eth: (unknown field )?spec") as refused:
        OrderBookGroup.from_object(group(merged(LEGAL, bound.change)), strict=True)
    assert bound.model_says in str(refused.value)


@pytest.mark.parametrize("refusal", [r for r in ALL if r.is_change], ids=lambda refusal: refusal.name)
def test_an_invalid_change_results_in_a_valid_spec(refusal: Refusal) -> None:
    OrderBookGroup.from_object(group(refusal.spec), strict=True)


def test_every_rule_of_the_crd_is_tested() -> None:
    schema = crd()["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    sentences = set(rules(schema["properties"]["spec"]))
    assert len(sentences) > 40
    assert [s for s in sorted(sentences) if not any(refusal.says in s for refusal in ALL)] == []


def test_the_names_of_invalid_specs_are_unique() -> None:
    names = [refusal.name for refusal in ALL]
    assert sorted(set(names)) == sorted(names)
