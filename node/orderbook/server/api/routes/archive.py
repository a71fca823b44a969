"""The status of archive, restore and standby in /v1/group, and the handlers that promote, demote and check."""

from __future__ import annotations

from dataclasses import replace
from typing import Annotated, Any

from msgspec.structs import asdict
from pydantic import Field

from orderbook.book import OrderCount
from orderbook.protocol import fields as f
from orderbook.protocol import patterns, responses
from orderbook.protocol.fields import NoParameters, ReadQuery
from orderbook.server.api.http.calls import INDEX_HEADER, Call, Response, Route, route
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.permissions import ADMINS
from raftgroup.lowlevel.archive import ArchiveError, Archiver, ArchiveSource, Lag, Reason, ownership
from raftgroup.lowlevel.client import EntryType
from raftgroup.lowlevel.member import (
    NO_ARCHIVE,
    Demotion,
    GroupMember,
    Origin,
    Promotion,
    PromotionRefused,
    Replica,
    administration,
)

STANDBY_HEADER = "Orderbook-Standby"
_FORCEABLE = (Reason.UNAVAILABLE, Reason.DENIED, Reason.DAMAGED, Reason.GAP)


class PromotionRequest(f.Document):
    """What is known about the group that the standby has followed, and what the takeover may do without."""

    source_index: Annotated[f.Index | None, Field(description="its last known index, to count lost entries")] = None
    token: Annotated[str, Field(pattern=patterns.DEMOTION_TOKEN, description="of its demotion")] = ""
    force: Annotated[bool, Field(description="continue without the fence or the end of the archive")] = False
    supersede: Annotated[bool, Field(description="also fence a successor that has already taken over")] = False


class Abandonment(f.Document):
    """The archive that the group gives up without leaving a fence."""

    url: Annotated[str, Field(pattern=patterns.ARCHIVE, description="`archive.url` from /v1/group")]


@route("POST /v1/group/promote", ADMINS, responses.PromotionResponse, body_optional=True, errors=(409, 504))
async def promote(call: Call[NoParameters, NoParameters, PromotionRequest]) -> Response:
    """Promote a standby: start a new incarnation from its state."""
    group, source, wanted = call.group, call.group.source, call.body
    by = call.principal.name, group.setup.runtime.wall_ms()
    promotion = Promotion(*by, wanted.source_index or 0, wanted.token, wanted.force, wanted.supersede)
    try:
        origin = await administration.promote(group, promotion)
    except PromotionRefused as error:
        raise PromotionRefused(_refusal(source) if isinstance(source, ArchiveSource) else str(error)) from error
    forced = origin.takeover.forced if origin.takeover is not None else ""
    incarnation = group.identity.incarnation.hex()
    return Response({"incarnation": incarnation, "origin": _origin(origin), "forced": forced or None})


@route("POST /v1/group/demotion", ADMINS, responses.Demotion, errors=(409, 504))
async def demote(call: Call[NoParameters, NoParameters, None]) -> Response:
    """Freeze the group, archive it to its end, and return the token for a promotion."""
    return _indexed(_demotion(await _archiver(call).demote(call.principal.name, issued=call.principal.issued)))


@route("DELETE /v1/group/demotion", ADMINS, responses.ChangeResponse, errors=(409, 504))
async def undemote(call: Call[NoParameters, NoParameters, None]) -> Response:
    """Let a demoted group execute commands again, unless its archive has a fence."""
    replica = await _caught_up(call)
    if replica.state.archive.branch is None:  # an abandoned archive has no fence to obey
        await ownership.propose(replica, EntryType.UNDEMOTE, b"", call.principal.name, call.principal.issued)
    else:
        await _archiver(call).undemote(call.principal.name, issued=call.principal.issued)
    return _indexed({"index": replica.state.index})


@route("POST /v1/group/archive/check", ADMINS, responses.ArchiveCheckResponse, errors=(409, 504))
async def check(call: Call[NoParameters, NoParameters, None]) -> Response:
    """Read the newest chain of the archive, and begin a new one if it has a hole."""
    return Response({"hole": await _archiver(call).check() or None})


@route("POST /v1/group/archive/abandon", ADMINS, responses.ChangeResponse, errors=(409, 504))
async def abandon(call: Call[NoParameters, NoParameters, Abandonment]) -> Response:
    """Give up the URL of the archive without leaving a fence there."""
    replica, url, archiver = await _caught_up(call), call.body.url.rstrip("/"), call.node.archiver
    if (branch := replica.state.archive.branch) is None:
        raise ApiError(409, "no_archive", "the group has no archive")
    if branch.url != url:
        raise ArchiveError(Reason.FOREIGN, f"the archive of the group is at {branch.url}, not at {url}")
    if (demotion := replica.state.archive.demotion) is not None and demotion.fence:
        raise ArchiveError(Reason.FENCED, f"{demotion.fence}; a fenced group can't abandon its archive")
    if archiver is not None and archiver.bucket.url == url:
        raise ApiError(409, "archive_refused", f"first remove or change archive.url = {url!r} on all members")
    await ownership.abandon(replica, url, call.principal.name, call.principal.issued)
    return _indexed({"index": replica.state.index})


def _indexed(document: dict[str, Any]) -> Response:
    return Response(document, headers={INDEX_HEADER: str(document["index"])})


def _archiver(call: Call[Any, Any, Any]) -> Archiver:
    if call.node.archiver is None:
        raise ApiError(409, "no_archive", "this needs an archive, but this node has no archive.url")
    return call.node.archiver


async def _caught_up(call: Call[Any, Any, Any]) -> Replica:
    await call.ask(OrderCount(), ReadQuery())
    if (replica := call.group.replica) is None:
        raise call.group.why_no_member()
    return replica


def marked_on_standby(route: Route) -> Route:
    """Return a route whose responses have ``STANDBY_HEADER`` while the node is a standby."""

    async def handler(call: Call[Any, Any, Any]) -> Response:
        response = await route.handler(call)
        if call.group.standby_state is None:
            return response
        return Response(response.document, response.status, {**response.headers, STANDBY_HEADER: "true"})

    return replace(route, handler=handler) if route.method == "GET" else route


def archive_fields(group: GroupMember, archiver: Archiver | None) -> dict[str, Any]:
    """Return the fields of /v1/group that concern archives and takeovers."""
    replica, source = group.replica, group.source
    state = replica.state.archive if replica is not None else NO_ARCHIVE
    demotion = state.demotion
    return {
        "archive": _archive(archiver, replica) if replica is not None else None,
        "bootstrap": _bootstrap(source) if isinstance(source, ArchiveSource) else None,
        "origin": state.origin and _origin(state.origin),
        "demotion": demotion and _demotion(demotion) | {"is_archived": state.position.index >= demotion.index},
        "forced": state.forced or None,
        "safe_index": group.safe_index,
    }


def _archive(archiver: Archiver | None, replica: Replica) -> dict[str, Any] | None:
    state = replica.state.archive
    position, branch = state.position, state.branch
    if archiver is not None:
        url, lag, problem = branch.url if branch else archiver.bucket.url, archiver.lag(replica), archiver.problem
    elif branch is not None:
        entries = max(0, replica.state.last_change_index - position.index)
        seconds = max(0, replica.state.now_ms - position.time_ms) / 1000 if entries and position.time_ms else 0.0
        url, lag = branch.url, Lag(entries, seconds, 0.0, False)
        advice = f"set it, or give up the archive with: orderbook archive abandon {url}"
        problem = ArchiveError(Reason.UNAVAILABLE, f"this member has no archive.url; {advice}")
    else:
        return None
    return {
        "url": url,
        "public_key": branch and branch.public_key,
        "moving_to": state.next_branch and state.next_branch.url,
        "interval": archiver.options.interval if archiver is not None else 0.0,
        "index": position.index,
        "time_ms": position.time_ms,
        "snapshot_index": position.snapshot_index,
        "lag_entries": lag.entries,
        "lag_seconds": lag.seconds,
        "writer": position.writer or None,
        "overflowed": lag.overflowed,
        "gaps": position.gaps,
        "last_gap": asdict(position.last_gap) if position.last_gap is not None else None,
        "holes": state.holes,
        "last_hole": state.last_hole or None,
        "problem": problem and {"reason": problem.reason.value, "message": str(problem)},
    }


def _bootstrap(source: ArchiveSource) -> dict[str, Any]:
    problem = source.problem
    return {
        "mode": "inspect" if source.is_copy else "standby" if source.is_standby else "restore",
        "url": source.archive.bucket.url,
        "index": source.progress.index,
        "time_ms": source.progress.now_ms,
        "archive_index": source.archive_index,
        "skipped": list(source.skipped),
        "promoting": source.promotion is not None,
        "refusal": _refusal(source),
        "problem": problem and {"reason": problem.reason.value, "message": _with_advice(source, problem)},
    }


def _refusal(source: ArchiveSource) -> str | None:
    return _with_advice(source, source.refusal) if isinstance(source.refusal, ArchiveError) else None


def _with_advice(source: ArchiveSource, error: ArchiveError) -> str:
    """Return the message of an error, and the option that overcomes it."""
    option = "promote with --{}" if source.is_standby else "set bootstrap.{} = true"
    if error.reason is Reason.WRONG_KEY:
        return f"{error}; set bootstrap.public_keys to the key in the status of the archived group"
    if error.reason is Reason.FENCED:
        return f"{error}: add its key to bootstrap.public_keys, and {option.format('supersede')}"
    if error.reason is Reason.NOT_DEMOTED:
        return f"{error}; repeat orderbook archive demote at the old group, and use the token that it prints"
    if error.reason in _FORCEABLE and source.state is not None and not source.is_copy:
        risk = "the old group may then run on, or have entries that the new one lacks, so reconcile afterwards"
        return f"{error}; if this can't be repaired, {option.format('force')}: {risk}"
    return str(error)


def _origin(origin: Origin) -> dict[str, Any]:
    promotion, takeover = origin.promotion, origin.takeover
    is_planned = promotion is not None and bool(promotion.token)
    known = promotion.source_index if promotion is not None else 0
    return {
        "mode": "inspect" if takeover is None else "restore" if promotion is None else "standby",
        "url": takeover and takeover.branch.parent_url,
        "incarnation": origin.incarnation.hex(),
        "index": origin.index,
        "time_ms": origin.time_ms,
        "state_hash": f"{origin.state_hash:016x}",
        "predecessors": takeover.predecessors if takeover is not None else 0,
        "end_index": takeover and takeover.end_index,
        "skipped": list(takeover.skipped) if takeover is not None else [],
        "is_planned": is_planned,
        "promoted_by": promotion.principal if promotion is not None else None,
        "promoted_ms": promotion.time_ms if promotion is not None else None,
        "lost_entries": 0 if is_planned else known - origin.index if known >= origin.index else None,
    }


def _demotion(demotion: Demotion) -> dict[str, Any]:
    state_hash = f"{demotion.state_hash:016x}"
    return {"index": demotion.index, "state_hash": state_hash, "token": demotion.token, "fence": demotion.fence or None}
