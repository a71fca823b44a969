"""Metadata of a group's objects, and the conversion of spec fields to manifests."""

from __future__ import annotations

from typing import Any

from orderbook_operator.api import names
from orderbook_operator.api.model import Model
from orderbook_operator.api.resource import OrderBookGroup

_EMPTY_SELECTORS = (
    "podSelector",
    "namespaceSelector",
    "labelSelector",
)  # {} selects all objects


def owned(group: OrderBookGroup, name: str) -> dict[str, Any]:
    """Return the metadata of an object that the resource owns. The labels of the resource are not copied."""
    return {
        "name": name,
        "namespace": group.namespace,
        "labels": names.owned_labels(group.name),
        "ownerReferences": [
            {
                "apiVersion": f"{names.API_GROUP}/{names.API_VERSION}",
                "kind": names.KIND,
                "name": group.name,
                "uid": group.metadata.uid,
                "controller": True,
                "blockOwnerDeletion": True,
            }
        ],
    }


def document(model: Model) -> dict[str, Any]:
    """Convert a part of the spec to a manifest, without absent and empty fields."""
    rendered: dict[str, Any] = _without_empty(model.model_dump(mode="json", by_alias=True, exclude_none=True))
    return rendered


def _without_empty(value: Any) -> Any:
    if isinstance(value, dict):
        cleaned = {key: _without_empty(below) for key, below in value.items()}
        return {key: below for key, below in cleaned.items() if below not in ("", [], {}) or key in _EMPTY_SELECTORS}
    return [_without_empty(item) for item in value] if isinstance(value, list) else value
