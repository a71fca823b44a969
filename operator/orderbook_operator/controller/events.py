"""Writes Kubernetes Events about a group, which ``kubectl describe`` shows.

The name of an Event is derived from its content. Repeating an Event increases its ``count``. If an Event cannot be
written, this is logged and has no other effect.
"""

from __future__ import annotations

import logging
from collections import OrderedDict
from datetime import UTC, datetime
from hashlib import sha256
from typing import Literal, NamedTuple

from orderbook_operator.api import names
from orderbook_operator.controller.cluster import EVENT, Cluster, ClusterError

Type = Literal["Normal", "Warning"]
LONGEST_MESSAGE = 1024
CACHED_EVENTS = 4096

_logger = logging.getLogger("orderbook.operator.events")


class About(NamedTuple):
    """The resource of an Event."""

    namespace: str
    name: str
    uid: str


class Recorder:
    """Writes Events and caches their counts."""

    def __init__(self, cluster: Cluster, instance: str) -> None:
        self._cluster = cluster
        self._instance = instance
        self._known: OrderedDict[tuple[str, str], tuple[int, str]] = OrderedDict()

    async def record(self, about: About, type: Type, reason: str, message: str) -> None:
        message = message if len(message) <= LONGEST_MESSAGE else message[: LONGEST_MESSAGE - 1] + "…"
        digest = sha256(f"{about.uid} {type} {reason} {message}".encode()).hexdigest()[:16]
        name, now = f"{about.name}.{digest}", datetime.now(UTC).isoformat(timespec="seconds").replace("+00:00", "Z")
        try:
            count, first = await self._before(about.namespace, name, now)
            times = {"count": count + 1, "firstTimestamp": first, "lastTimestamp": now}
            content = {"type": type, "reason": reason, "message": message}
            await self._cluster.apply({**self._manifest(about, name), **content, **times}, about.namespace)
        except ClusterError as error:
            _logger.warning("cannot write an Event: %s", error, extra={"fields": {"event": message}})
            return
        self._known[about.namespace, name] = count + 1, first
        self._known.move_to_end((about.namespace, name))
        if len(self._known) > CACHED_EVENTS:
            self._known.popitem(last=False)

    async def _before(self, namespace: str, name: str, now: str) -> tuple[int, str]:
        """Return the count and the first time of an Event, which an earlier operator may have written."""
        known = self._known.get((namespace, name))
        if known is not None:
            return known
        event = await self._cluster.get(EVENT, namespace, name)
        return (int(event.get("count") or 1), str(event.get("firstTimestamp") or now)) if event else (0, now)

    def _manifest(self, about: About, name: str) -> dict[str, object]:
        return {
            "apiVersion": EVENT.api_version,
            "kind": EVENT.kind,
            "metadata": {"name": name, "namespace": about.namespace},
            "involvedObject": {
                "apiVersion": f"{names.API_GROUP}/{names.API_VERSION}",
                "kind": names.KIND,
                "name": about.name,
                "namespace": about.namespace,
                "uid": about.uid,
            },
            "source": {"component": names.FIELD_MANAGER},
            "reportingComponent": names.FIELD_MANAGER,
            "reportingInstance": self._instance,
        }
