"""Groups and random bytes for tests."""

from __future__ import annotations

import random
from collections.abc import Callable, Mapping
from typing import Any

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from orderbook.protocol.tokens import private_pem
from orderbook_operator.api.resource import OrderBookGroup

UID = "5a5b5c5d-0000-4000-8000-000000000000"
NAMESPACE = "trading"
ARCHIVE_KEY = private_pem(Ed25519PrivateKey.from_private_bytes(bytes(32))).encode()


def group(
    spec: Mapping[str, Any] | None = None,
    name: str = "eth",
    annotations: Mapping[str, str] | None = None,
    labels: Mapping[str, str] | None = None,
) -> OrderBookGroup:
    metadata = {"name": name, "namespace": NAMESPACE, "uid": UID}
    return OrderBookGroup.from_object(
        {
            "apiVersion": "orderbook.dev/v1alpha1",
            "kind": "OrderBookGroup",
            "metadata": {**metadata, "annotations": dict(annotations or {}), "labels": dict(labels or {})},
            "spec": dict(spec or {}),
        },
        strict=True,
    )


def seeded(seed: int = 1) -> Callable[[int], bytes]:
    """Return a source of random bytes for this seed."""
    return random.Random(seed).randbytes
