"""Types for Kubernetes objects of any kind."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

Manifest = Mapping[str, Any]  # an object in the form of the API server


class ObjectKey(NamedTuple):
    """The identity of an object in the namespace of the group, such as ("v1", "Service", "eth-peers")."""

    api_version: str
    kind: str
    name: str


class Difference(NamedTuple):
    """A field with another value than intended. Both values are JSON, null for a missing one."""

    field: str
    wanted: str
    found: str
