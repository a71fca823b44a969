"""Converts the answers of nodes to the values of ``observation``. The functions raise ``pydantic.ValidationError``.

A node may be newer than the operator, so unknown fields are ignored. An unknown phase, state of the disk, or reason of
a problem is accepted too: the policies only look for the words that they know. Any other unknown word, such as the role
of a member, makes the answer invalid, because the operator must not compute a quorum from it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from orderbook.protocol import responses
from orderbook_operator.policy.observation import (
    LIMITS,
    ArchiveProblem,
    Demotion,
    LoadedCredentials,
    Member,
    NameConflict,
    ObservedArchive,
    ObservedGroup,
    ObservedMember,
    ObservedNode,
    Origin,
    PairDefinition,
    ProcessLocation,
    Replay,
)

PROBLEM_CHARACTERS = 400  # an error of an object store may contain a whole page
LAST_TIME_MS = 253_402_300_799_999  # the end of the year 9999


class _Problem(responses.ArchiveProblem):
    reason: str  # type: ignore[assignment]  # wider than in the base class

    def observed(self) -> ArchiveProblem:
        return ArchiveProblem(self.reason, _cut(self.message))


class _Archive(responses.GroupArchive):
    problem: _Problem | None

    def observed(self, is_comparing: bool = False) -> ObservedArchive:
        return ObservedArchive(
            url=self.url,
            interval=self.interval,
            index=self.index,
            lag_seconds=self.lag_seconds,
            overflowed=self.overflowed,
            gaps=self.gaps,
            last_gap=(self.last_gap.first, self.last_gap.last) if self.last_gap else None,
            problem=self.problem.observed() if self.problem else None,
            public_key=(self.public_key or "")[:64],
            moving_to=_cut(self.moving_to),
            last_hole=_cut(self.last_hole),
            is_comparing=is_comparing,
        )


class _Bootstrap(responses.GroupBootstrap):
    problem: _Problem | None

    def observed(self) -> Replay:
        problem = self.problem.observed() if self.problem else None
        return Replay(self.url, problem, self.promoting, _cut(self.refusal), tuple(map(_cut, self.skipped)))


class _Origin(responses.GroupOrigin):
    def observed(self) -> Origin:
        return Origin(
            mode=self.mode,
            incarnation=self.incarnation,
            index=self.index,
            time_ms=min(max(self.time_ms, 0), LAST_TIME_MS),
            state_hash=self.state_hash,
            lost_entries=self.lost_entries,
            url=_cut(self.url),
            end_index=self.end_index or 0,
            skipped=tuple(map(_cut, self.skipped)),
            is_planned=self.is_planned,
        )


class _Status(responses.GroupResponse):
    phase: str  # type: ignore[assignment]  # wider than in the base class
    disk: str  # type: ignore[assignment]  # wider than in the base class
    engine: str  # type: ignore[assignment]  # wider than in the base class
    auth: str  # type: ignore[assignment]  # wider than in the base class
    accounts: str  # type: ignore[assignment]  # wider than in the base class
    archive: _Archive | None
    bootstrap: _Bootstrap | None
    origin: _Origin | None


def parse_node(pod: str, document: Mapping[str, Any]) -> ObservedNode:
    """Return the state that a node reports about itself in /v1/group."""
    status = _Status.model_validate(document, extra="ignore")
    loaded = status.credentials
    return ObservedNode(
        pod=pod,
        member=Member(status.name, int(status.id)),
        phase=status.phase,
        incarnation=status.incarnation,
        group_id=status.group_id,
        machine=status.machine,
        role=status.role,
        term=status.term,
        leader=status.leader or "",
        last_term=status.last_term,
        last_index=status.last_index,
        commit=status.commit,
        online=status.online,
        version_supported=status.version_supported,
        waits_for=status.waits_for,
        conflicts=tuple(map(_conflict, status.name_conflicts)),
        disk=status.disk,
        credentials=LoadedCredentials(loaded.certificate or "", loaded.trust or "", loaded.token_keys or ""),
        replay=status.bootstrap.observed() if status.bootstrap else None,
    )


def parse_group(document: Mapping[str, Any]) -> ObservedGroup:
    """Return the group as its leader describes it in /v1/group, without pairs and assets."""
    status = _Status.model_validate(document, extra="ignore")
    members = tuple(map(_member, status.configuration.members))
    # A node that was just added is listed as unassigned until it receives the first entries.
    known = {member.member for member in members}
    unassigned = (Member(node.name, int(node.id)) for node in status.unassigned_nodes)
    demotion = status.demotion
    is_comparing = status.safe_index == 0 and demotion is None  # nothing is ever safe in a demoted group
    return ObservedGroup(
        leader=Member(status.name, int(status.id)),
        term=status.term,
        incarnation=status.incarnation,
        configuration_index=status.configuration.index,
        configuration_committed=status.configuration.committed,
        joint=status.configuration.joint,
        members=members,
        unassigned_nodes=tuple(node for node in unassigned if node not in known),
        transferee=status.transferring_to or "",
        version=status.version,
        archive=status.archive.observed(is_comparing) if status.archive else None,
        origin=status.origin.observed() if status.origin else None,
        demotion=Demotion(demotion.token[:64], demotion.is_archived, _cut(demotion.fence)) if demotion else None,
        awaits_resume=status.awaits_resume,
        forced=_cut(status.forced),
    )


def parse_market(document: Mapping[str, Any]) -> tuple[tuple[PairDefinition, ...], dict[str, int] | None]:
    """Return the pairs of /v1/pairs, and the decimals by asset. Without accounts, these are None."""
    market = responses.PairsResponse.model_validate(document, extra="ignore")
    return tuple(map(_pair, market.pairs)), None if market.accounts == "none" else market.decimals


def parse_archive(document: Mapping[str, Any]) -> ObservedArchive:
    return _Archive.model_validate(document, extra="ignore").observed()


def parse_origin(document: Mapping[str, Any]) -> Origin:
    return _Origin.model_validate(document, extra="ignore").observed()


def parse_replay(document: Mapping[str, Any]) -> Replay:
    return _Bootstrap.model_validate(document, extra="ignore").observed()


def _cut(text: str | None) -> str:
    return (text or "")[:PROBLEM_CHARACTERS]


def _conflict(conflict: responses.NameConflict) -> NameConflict:
    kept, refused = (ProcessLocation(each.address, each.machine) for each in (conflict.kept, conflict.refused))
    return NameConflict(conflict.name, kept, refused)


def _member(member: responses.GroupMember) -> ObservedMember:
    return ObservedMember(
        name=member.name,
        id=int(member.id),
        role=member.role,
        lag=member.lag or 0,
        active=bool(member.active),
        caught_up=bool(member.caught_up),
        progress=member.progress or "",
    )


def _pair(pair: responses.Pair) -> PairDefinition:
    base, _, quote = pair.pair.partition("/")
    limits = tuple((name, int(getattr(pair, name))) for name in LIMITS)
    state = pair.halted, pair.has_traded, pair.delisted, pair.revision, pair.last_price != 0
    return PairDefinition(base, quote, pair.tick, pair.lot, limits, *state)
