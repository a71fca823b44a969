"""The status of archive, restore and standby in /v1/group, and the promotion of a standby."""

from __future__ import annotations

from dataclasses import replace
from typing import Annotated, Any

from msgspec.structs import asdict
from pydantic import Field

from orderbook.protocol import fields as f
from orderbook.protocol.fields import NoParameters
from orderbook.server.api.calls import Call, Response, Route
from raftgroup.archive.bucket import ArchiveError
from raftgroup.archive.source import ArchiveSource
from raftgroup.archive.writer import Archiver
from raftgroup.groups import administration
from raftgroup.groups.archive_state import Origin
from raftgroup.groups.member import GroupMember
from raftgroup.groups.replica import Replica

STANDBY_HEADER = "Orderbook-Standby"


class Promotion(f.Document):
    """What is known about the group that the standby has followed."""

    source_index: Annotated[f.Index | None, Field(description="its last known index, to count lost entries")] = None


async def promote(call: Call[NoParameters, NoParameters, Promotion]) -> Response:
    origin = await administration.promote(call.group, call.principal.name, call.body.source_index or 0)
    return Response({"incarnation": call.group.identity.incarnation.hex(), "origin": _origin(origin)})


def marked_on_standby(route: Route) -> Route:
    """Return a route whose responses have ``STANDBY_HEADER`` while the node is a standby."""

    async def handler(call: Call[Any, Any, Any]) -> Response:
        response = await route.handler(call)
        if call.group.standby_state is None:
            return response
        return Response(response.document, response.status, {**response.headers, STANDBY_HEADER: "true"})

    return replace(route, handler=handler) if route.method == "GET" else route


def archive_fields(group: GroupMember, archiver: Archiver | None) -> dict[str, Any]:
    """Return the fields ``archive``, ``bootstrap`` and ``origin`` of /v1/group."""
    replica, source = group.replica, group.source
    origin = replica.state.archive.origin if replica is not None else None
    return {
        "archive": _archive(archiver, replica) if archiver is not None and replica is not None else None,
        "bootstrap": _bootstrap(source) if isinstance(source, ArchiveSource) else None,
        "origin": _origin(origin) if origin is not None else None,
    }


def _archive(archiver: Archiver, replica: Replica) -> dict[str, Any]:
    position, lag = replica.state.archive.position, archiver.lag(replica)
    return {
        "url": archiver.bucket.url,
        "interval": archiver.options.interval,
        "index": position.index,
        "time_ms": position.time_ms,
        "snapshot_index": position.snapshot_index,
        "lag_entries": lag.entries,
        "lag_seconds": lag.seconds,
        "writer": position.writer or None,
        "overflowed": lag.overflowed,
        "gaps": position.gaps,
        "last_gap": asdict(position.last_gap) if position.last_gap is not None else None,
        "problem": _problem(archiver.problem),
    }


def _bootstrap(source: ArchiveSource) -> dict[str, Any]:
    return {
        "mode": "standby" if source.is_standby else "restore",
        "url": source.bucket.url,
        "index": source.progress.index,
        "time_ms": source.progress.now_ms,
        "archive_index": source.archive_index,
        "promoting": source.promotion is not None,
        "problem": _problem(source.problem),
    }


def _origin(origin: Origin) -> dict[str, Any]:
    promotion = origin.promotion
    known = promotion.source_index if promotion is not None else 0
    return {
        "mode": "restore" if promotion is None else "standby",
        "incarnation": origin.incarnation.hex(),
        "index": origin.index,
        "time_ms": origin.time_ms,
        "state_hash": f"{origin.state_hash:016x}",
        "promoted_by": promotion.principal if promotion is not None else None,
        "promoted_ms": promotion.time_ms if promotion is not None else None,
        "lost_entries": known - origin.index if known >= origin.index else None,
    }


def _problem(problem: ArchiveError | None) -> dict[str, str] | None:
    return {"reason": problem.reason.value, "message": str(problem)} if problem is not None else None
