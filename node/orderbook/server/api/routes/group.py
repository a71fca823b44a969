"""Handlers for the status of the group, and for changing members, leadership and snapshots."""

from __future__ import annotations

from typing import Annotated, Any

from pydantic import Field

from orderbook.book import (
    FORM,
    Assets,
    Limits,
    MemoryUsed,
    OrderCount,
    References,
)
from orderbook.protocol import fields as f
from orderbook.protocol import responses
from orderbook.protocol.fields import NoParameters, ReadQuery
from orderbook.server.api.http.calls import INDEX_HEADER, Call, Response, route
from orderbook.server.api.http.permissions import ADMINS, EVERYONE
from orderbook.server.api.routes.archive import archive_fields
from raftgroup.lowlevel.client import OutcomeUnknown
from raftgroup.lowlevel.member import Consistency, GroupStatus, MemberStatus, administration
from raftgroup.lowlevel.network import NameOwnership
from raftgroup.raft import Member

RECOVERY_SECONDS = 10.0


class LeadershipTransfer(f.Document):
    """The member that should become the leader."""

    to: Annotated[f.MemberName, Field(description="name of a voter")]


class MemberIdentity(f.Document):
    """A member, with the name and the id that /v1/group shows."""

    name: f.MemberName
    id: f.MemberId


class Membership(f.Document):
    """The new voters and learners. `expected_configuration_index` is `configuration.index` from /v1/group."""

    voters: Annotated[list[MemberIdentity], Field(min_length=1, max_length=99)]
    learners: Annotated[list[MemberIdentity], Field(max_length=99, default_factory=list)]
    expected_configuration_index: f.Index


class Recovery(f.Document):
    """The surviving member and the end of its log, as returned by /v1/group."""

    name: f.MemberName
    id: f.MemberId
    last_term: Annotated[int, Field(ge=0)]
    last_index: f.Index
    force: Annotated[bool, Field(description="continue although the archive is unreachable or has more")] = False


class GroupQuery(ReadQuery):
    consistency: f.QueryConsistency = "weak"


@route("GET /v1/group", EVERYONE, responses.GroupResponse)
async def get_group(call: Call[NoParameters, GroupQuery, None]) -> Response:
    """Get the status of the group as this node sees it.

    A weak read always works, even without a leader. A strong read first confirms that this node is up to date. If it is
    the leader, its members and their lag are then correct.
    """
    if call.query.consistency == Consistency.STRONG.value or call.query.min_index is not None:
        await call.ask(OrderCount(), call.query)
    await call.group.between_entries()
    status = administration.status(call.group)
    security = {"auth": call.node.access.mode, "credentials": call.node.credentials()._asdict()}
    query = call.group.machine.query
    accounts = "none" if query(Assets()) is None else "spot"
    book = {"book_filled": round(query(MemoryUsed()), 3), "accounts": accounts, "engine": FORM}
    book |= {"awaits_resume": query(Limits()).awaits_resume, "horizon_ms": query(References()).horizon_ms}
    lineage = call.group.state.lineage if call.group.state is not None else 0
    book["venue_id"] = f"{lineage:016x}" if lineage else ""
    names = _names(call.node.names) if call.node.names is not None else {"name_refused": "", "name_conflicts": []}
    document = group_document(status) | book | security | names | archive_fields(call.group, call.node.archiver)
    if not call.principal.role.reads_everything:  # with two hashes, a client could test guesses about a hidden order
        document["state_hash"] = ""
    elif call.node.history is not None:
        document["history_digest"] = call.node.history.digest
    if (limits := call.principal.limits) is not None:
        document["token_key"] = limits._asdict()
    return Response(document | {"nodes": call.node.nodes}, headers={INDEX_HEADER: str(status.applied)})


@route(
    "PUT /v1/members",
    ADMINS,
    responses.MembershipResponse,
    missing="No unassigned node with this name and id is connected.",
    errors=(409, 421, 422, 504),
)
async def change_members(call: Call[NoParameters, NoParameters, Membership]) -> Response:
    """Change the voters and learners of the group."""
    wanted = call.body
    voters, learners = _members(wanted.voters), _members(wanted.learners)
    by = call.principal
    index = await administration.change_members(
        call.group, voters, learners, wanted.expected_configuration_index, principal=by.name, issued=by.issued
    )
    return Response({"configuration_index": index}, headers={INDEX_HEADER: str(index)})


@route(
    "POST /v1/leadership",
    ADMINS,
    responses.LeadershipResponse,
    missing="The group has no voter with this name.",
    errors=(409, 421, 504),
)
async def transfer_leadership(call: Call[NoParameters, NoParameters, LeadershipTransfer]) -> Response:
    """Transfer the leadership to another voter."""
    return Response({"leader": await administration.transfer_leadership(call.group, call.body.to)})


@route("POST /v1/snapshot", ADMINS, responses.SnapshotResponse, errors=(504,))
async def take_snapshot(call: Call[NoParameters, NoParameters, None]) -> Response:
    """Write a snapshot of this node's state."""
    index = await administration.snapshot(call.group)
    return Response({"index": index}, headers={INDEX_HEADER: str(index)})


@route("POST /v1/recovery", ADMINS, responses.RecoveryResponse, errors=(409, 504))
async def recover(call: Call[NoParameters, NoParameters, Recovery]) -> Response:
    """Recover from the loss of a majority: continue with this member alone."""
    wanted = call.body
    group, survivor = call.group, Member(wanted.name, int(wanted.id))
    incarnation = await group.recover(survivor, wanted.last_term, wanted.last_index, call.principal.name, wanted.force)
    try:  # the second entry of a recovery records whether it was forced
        await group.until(lambda: group.applied_index >= wanted.last_index + 2, RECOVERY_SECONDS, "its first entries")
    except TimeoutError as error:
        raise OutcomeUnknown(f"the recovery has begun; {error}") from error
    forced = group.state.archive.forced if group.state is not None else ""
    return Response({"incarnation": incarnation.hex(), "forced": forced or None})


def _names(names: NameOwnership) -> dict[str, Any]:
    conflicts = [
        {"name": conflict.name, "kept": conflict.kept._asdict(), "refused": conflict.refused._asdict()}
        for conflict in names.conflicts()
    ]
    return {"name_refused": names.refusal, "name_conflicts": conflicts}


def group_document(status: GroupStatus) -> dict[str, Any]:
    return {
        "index": status.applied,
        "name": status.name,
        "id": str(status.id),
        "phase": status.phase,
        "waits_for": status.waits_for,
        "online": status.online,
        "incarnation": status.incarnation.hex(),
        "group_id": status.group_id.hex(),
        "role": status.role,
        "term": status.term,
        "leader": status.leader,
        "transferring_to": status.transferee,
        "first_index": status.first_index,
        "last_index": status.last_index,
        "last_term": status.last_term,
        "commit": status.commit,
        "applied": status.applied,
        "state_hash": f"{status.state_hash:016x}",
        "log_time_ms": status.log_time_ms,
        "log_time_ahead_ms": status.log_time_ahead_ms,
        "snapshot_index": status.snapshot_index,
        "disk": status.disk,
        "configuration": {
            "index": status.configuration_index,
            "committed": status.configuration_committed,
            "joint": status.joint,
            "members": [_member(member) for member in status.members],
        },
        "unassigned_nodes": [{"name": node.name, "id": str(node.id)} for node in status.unassigned_nodes],
        "machine": status.signature,
        "version": status.version,
        "version_supported": status.version_supported,
        "version_raise": None if status.version_raise is None else status.version_raise._asdict(),
    }


def _member(member: MemberStatus) -> dict[str, Any]:
    document = member._asdict()
    document["id"] = str(member.id)
    document["leader"] = document.pop("leads")
    return document


def _members(identities: list[MemberIdentity]) -> list[Member]:
    return [Member(identity.name, int(identity.id)) for identity in identities]
