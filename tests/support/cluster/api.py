"""API server calls that several cluster tests share."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable
from typing import Any, TypeVar

from kubernetes.aio import client
from kubernetes.aio.client import ApiClient, ApiException

from orderbook_operator.api.crd import crd
from orderbook_operator.api.names import API_GROUP, API_VERSION, KIND, PLURAL

SECONDS = 100.0  # timeout for steps that are quick on an idle machine
POLL_SECONDS = 0.2
MERGE = "application/merge-patch+json"
APPLY = "application/apply-patch+yaml"

T = TypeVar("T")


def group(name: str, spec: dict[str, Any]) -> dict[str, Any]:
    return {"apiVersion": f"{API_GROUP}/{API_VERSION}", "kind": KIND, "metadata": {"name": name}, "spec": spec}


async def eventually(
    holds: Callable[[], Awaitable[bool]],
    what: str = "the condition is true",
    seconds: float = SECONDS,
    every: float = POLL_SECONDS,
) -> None:
    """Poll ``holds`` until it is true. Raises TimeoutError, with ``what`` in the message."""
    try:
        async with asyncio.timeout(seconds):
            while not await holds():  # noqa: ASYNC110 - the API server has no event for us to wait on
                await asyncio.sleep(every)
    except TimeoutError:
        raise TimeoutError(f"timed out after {seconds:g} s, expected: {what}") from None


async def read_until(read: Callable[[], Awaitable[T]], holds: Callable[[T], object], what: str) -> T:
    """Poll ``read``, and return the first value for which ``holds`` is true. Raises TimeoutError."""
    last: list[T] = []

    async def holds_now() -> bool:
        last[:] = [await read()]
        return bool(holds(last[0]))

    try:
        await eventually(holds_now, what)
    except TimeoutError as error:
        raise TimeoutError(f"{error}; last value: {last}") from None
    return last[0]


async def apply_definition(api: ApiClient) -> None:
    """Apply the CRD of this checkout, and wait until it is established."""
    definitions = client.ApiextensionsV1Api(api)
    name = crd()["metadata"]["name"]
    await definitions.patch_custom_resource_definition(
        name, crd(), field_manager="orderbook-tests", force=True, _content_type=APPLY, _request_timeout=SECONDS
    )

    async def is_established() -> bool:
        found = await definitions.read_custom_resource_definition(name, _request_timeout=SECONDS)
        return any(c.type == "Established" and c.status == "True" for c in found.status.conditions or ())

    await eventually(is_established)


class Groups:
    """A client for the OrderBookGroups of one namespace. Rejected requests raise ApiException."""

    def __init__(self, api: ApiClient, namespace: str) -> None:
        self._custom = client.CustomObjectsApi(api)
        self._where = (API_GROUP, API_VERSION, namespace, PLURAL)

    async def create(self, name: str, spec: dict[str, Any], dry_run: bool = False) -> dict[str, Any]:
        created: dict[str, Any] = await self._custom.create_namespaced_custom_object(
            *self._where,
            group(name, spec),
            field_validation="Strict",
            _request_timeout=SECONDS,
            **({"dry_run": "All"} if dry_run else {}),
        )
        return created

    async def change(self, name: str, spec: dict[str, Any], dry_run: bool = False) -> dict[str, Any]:
        changed: dict[str, Any] = await self._custom.patch_namespaced_custom_object(
            *self._where,
            name,
            {"spec": spec},
            field_validation="Strict",
            _content_type=MERGE,
            _request_timeout=SECONDS,
            **({"dry_run": "All"} if dry_run else {}),
        )
        return changed

    async def scale(self, name: str, replicas: int) -> dict[str, Any]:
        scaled: dict[str, Any] = await self._custom.patch_namespaced_custom_object_scale(
            *self._where, name, {"spec": {"replicas": replicas}}, _content_type=MERGE, _request_timeout=SECONDS
        )
        return scaled

    async def set_status(self, name: str, status: dict[str, Any]) -> dict[str, Any]:
        changed: dict[str, Any] = await self._custom.patch_namespaced_custom_object_status(
            *self._where, name, {"status": status}, _content_type=MERGE, _request_timeout=SECONDS
        )
        return changed

    async def get(self, name: str) -> dict[str, Any]:
        found: dict[str, Any] = await self._custom.get_namespaced_custom_object(
            *self._where, name, _request_timeout=SECONDS
        )
        return found

    async def delete_all(self) -> None:
        """Delete all groups of the namespace and wait until they are gone."""
        await self._custom.delete_collection_namespaced_custom_object(*self._where, _request_timeout=SECONDS)
        await read_until(
            lambda: self._custom.list_namespaced_custom_object(*self._where, _request_timeout=SECONDS),
            lambda found: not found["items"],
            "all groups are gone",
        )


def error_message(refusal: ApiException) -> str:
    return str(json.loads(refusal.body)["message"])
