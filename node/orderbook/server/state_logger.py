"""Logs what happens to this node's member: elections, membership changes, snapshots and faults.

``changes`` compares two states of the member and is pure. ``StateLogger`` calls it when the group reports a change, and
every second for changes that are not reported. Each change is logged once. Every line of the log contains the term, the
index and the role anyway (``Node.status_fields``).
"""

from __future__ import annotations

import logging
from collections.abc import Iterator
from typing import Any, NamedTuple

from orderbook.book import Assets, OrderBook, Pairs
from raftgroup.lowlevel.member import Demotion, GroupMember, Phase, VersionRaise
from raftgroup.runtime import Runtime, Timer
from raftgroup.storage import OBSTACLES, Health

CHECK_SECONDS = 1.0

_logger = logging.getLogger("orderbook.group")


class MemberState(NamedTuple):
    """A member at one moment. Empty and zero fields mean that it belongs to no group, or knows no leader."""

    waits_for: str = ""  # why it doesn't participate in a group yet
    incarnation: str = ""
    id: int = 0
    phase: str = Phase.MEMBER.value
    leader: str = ""
    configuration: int = 0  # its log index
    voters: tuple[str, ...] = ()
    learners: tuple[str, ...] = ()
    snapshot: int = 0
    disk: Health = "ok"
    lacks_accounts: bool = False  # although its configuration has them
    version: int = 0  # of the state machine
    version_raise: VersionRaise | None = None
    demotion: Demotion | None = None
    forced: str = ""  # what the last takeover could not do
    unconfigured_archive: str = ""  # the URL of the group's archive, if this member has no ``archive.url``


class LogLine(NamedTuple):
    level: int
    message: str
    fields: dict[str, Any]


def changes(before: MemberState, now: MemberState) -> Iterator[LogLine]:
    """Return the lines to log. When a member leaves its group, ``before`` keeps the group's incarnation."""
    if now.disk != before.disk:
        yield _disk(now.disk)
    if now.waits_for and now.waits_for != before.waits_for:
        level = logging.ERROR if now.phase == Phase.OUTDATED.value else logging.INFO
        message = "not participating yet" if now.incarnation else "waiting for a group"
        yield LogLine(level, message, {"waits_for": now.waits_for})
    if not now.incarnation:
        return
    members = {"voters": list(now.voters), "learners": list(now.learners)}
    if (now.incarnation, now.id) != (before.incarnation, before.id):
        yield _joined(before, now, members)
    elif now.configuration != before.configuration:
        yield LogLine(logging.INFO, "membership changed", {"configuration_index": now.configuration, **members})
    if now.phase != before.phase:
        yield from _phase(before.phase, now.phase)
    if now.leader != before.leader:
        if now.leader:
            yield LogLine(logging.INFO, "leader changed", {"leader": now.leader})
        else:
            yield LogLine(logging.WARNING, "leader lost", {"previous_leader": before.leader})
    if now.snapshot > before.snapshot:
        yield LogLine(logging.INFO, "new snapshot", {"snapshot_index": now.snapshot})
    if now.lacks_accounts and not before.lacks_accounts:
        yield LogLine(logging.ERROR, "accounts = spot has no effect: this group was created without accounts", {})
    yield from _version(before, now)
    yield from _archive(before, now)


def _archive(before: MemberState, now: MemberState) -> Iterator[LogLine]:
    if now.demotion != before.demotion:
        if now.demotion is None:
            yield LogLine(logging.INFO, "the group is no longer demoted", {})
        elif now.demotion.fence:
            yield LogLine(logging.ERROR, "demoted: the archive has moved on", {"detail": now.demotion.fence})
        else:
            yield LogLine(logging.WARNING, "demoted by an administrator", {"demotion": now.demotion.token})
    if now.forced and now.forced != before.forced:
        yield LogLine(logging.WARNING, "the last takeover was forced", {"detail": now.forced})
    if now.unconfigured_archive and not before.unconfigured_archive:
        message = "the group has an archive, but archive.url is not set; set it, or use orderbook archive abandon"
        yield LogLine(logging.ERROR, message, {"url": now.unconfigured_archive})


def _version(before: MemberState, now: MemberState) -> Iterator[LogLine]:
    if now.version_raise is not None and before.version_raise is None:
        message = "the rules version will be raised, which can't be undone; hold_machine_version=1 postpones it"
        fields = {"version": now.version_raise.version, "in_seconds": now.version_raise.in_ms // 1000}
        yield LogLine(logging.WARNING, message, fields)
    if now.version > before.version > 0:
        yield LogLine(logging.INFO, "rules version raised", {"version": now.version})


def _joined(before: MemberState, now: MemberState, members: dict[str, Any]) -> LogLine:
    fields = {"incarnation": now.incarnation, "id": str(now.id), **members}
    if before.incarnation and now.incarnation != before.incarnation:
        fields["previous_incarnation"] = before.incarnation
        return LogLine(logging.WARNING, "joined another incarnation", fields)
    return LogLine(logging.INFO, "joined the group", fields)


def _phase(before: str, now: str) -> Iterator[LogLine]:
    if now == Phase.QUARANTINED.value:
        yield LogLine(logging.ERROR, "quarantined: this member's state differs from the majority's", {})
    elif now == Phase.HALTED.value:
        yield LogLine(logging.ERROR, "halted: no majority of the members has the same state", {})
    elif now == Phase.RESTORING.value:
        yield LogLine(logging.INFO, "restoring a snapshot", {})
    elif before == Phase.RESTORING.value and now == Phase.MEMBER.value:
        yield LogLine(logging.INFO, "snapshot restored", {})


def _disk(health: Health) -> LogLine:
    if health == "ok":
        return LogLine(logging.INFO, "the disk accepts writes again", {})
    return LogLine(logging.ERROR, OBSTACLES.get(health, "the disk is stalled"), {})


def member_state(group: GroupMember) -> MemberState:
    """Return the present state of the member."""
    replica, disk = group.replica, group.disk
    if replica is None:
        return MemberState(waits_for=group.waits_for, disk=disk)
    node, archive = replica.node, replica.state.archive
    return MemberState(
        incarnation=group.identity.incarnation.hex(),
        id=replica.node.id,
        phase=replica.phase.value,
        waits_for=group.waits_for,
        leader=(replica.transport.name_of(node.leader) or str(node.leader)) if node.leader else "",
        configuration=node.configuration_index,
        voters=tuple(member.name for member in node.configuration.voters),
        learners=tuple(member.name for member in node.configuration.learners),
        snapshot=group.storage.snapshot_index,
        disk=disk,
        lacks_accounts=_lacks_accounts(group.machine),
        version=replica.state.machine_version,
        version_raise=replica.leadership.version_raise(),
        demotion=archive.demotion,
        forced=archive.forced,
        unconfigured_archive=archive.branch.url if archive.branch is not None and group.archiver is None else "",
    )


def _lacks_accounts(machine: object) -> bool:
    if not isinstance(machine, OrderBook) or not machine.accounts:
        return False
    return machine.query(Assets()) is None and bool(machine.query(Pairs()))


class StateLogger:
    """Logs the changes of one member, from the start of its group until ``close``."""

    def __init__(self, runtime: Runtime, group: GroupMember) -> None:
        self._runtime = runtime
        self._group = group
        self._logged = MemberState()
        self._timer: Timer | None = None
        group.on_change.append(self.log_changes)
        self._check_regularly()

    def log_changes(self) -> None:
        """Log what has changed since the last call."""
        now = member_state(self._group)
        for level, message, fields in changes(self._logged, now):
            _logger.log(level, message, extra={"fields": fields})
        if not now.incarnation:
            now = now._replace(incarnation=self._logged.incarnation, id=self._logged.id)
        self._logged = now

    def close(self) -> None:
        self._group.on_change.remove(self.log_changes)
        if self._timer is not None:
            self._timer.cancel()

    def _check_regularly(self) -> None:
        self._timer = self._runtime.call_later(CHECK_SECONDS, self._check_regularly)
        self.log_changes()
