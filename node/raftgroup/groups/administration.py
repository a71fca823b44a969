"""Administration of a group through one of its members: status, membership, leader transfer and snapshots.

Only the leader changes the membership and transfers the leadership. Other members raise ``NotLeading``, which names the
leader. Each call returns when its change is complete on this member. If that takes too long, it raises OutcomeUnknown,
and the change may still complete. Repeating a call is safe, because a membership change names the configuration that it
is based on. ``change_members_by_name`` passes its request on to the leader.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from typing import NamedTuple

from raftgroup.groups.leader.leadership import VersionRaise
from raftgroup.groups.member import GroupMember
from raftgroup.groups.replica.replica import Phase, Replica
from raftgroup.groups.state.archive_state import Origin, Promotion
from raftgroup.raft import Configuration, Member, NotLeader, RaftRole, RawNode
from raftgroup.raft.errors import TransferRejected
from raftgroup.raft.progress import ProgressState, ProgressStatus
from raftgroup.runtime import Runtime
from raftgroup.sessions.errors import GroupError, NotBootstrapped, OutcomeUnknown, RequestRejected, Unavailable
from raftgroup.sessions.state import Outcome
from raftgroup.storage import Health

UNASSIGNED = "unassigned"  # the phase of a node without a group
STANDBY = "standby"  # the phase of a node that follows the archive of another group
PROMOTION_POLL_SECONDS = 0.02
STALLED_SECONDS = 5.0


class NotLeading(GroupError):
    """Only the leader can do this. ``leader`` is its name, or None if this member knows no leader."""

    def __init__(self, leader: str | None) -> None:
        super().__init__(f"only the leader can do this; the leader is {leader or 'unknown'}")
        self.leader = leader


class UnknownMember(GroupError):
    """No member and no unassigned node has this name (and id)."""


class NotTransferred(GroupError):
    """The leader transfer failed. ``leader`` is the name of the present leader, or None if it isn't known."""

    def __init__(self, to: str, leader: str | None) -> None:
        super().__init__(f"{to} did not become the leader; the leader is {leader or 'unknown'}")
        self.leader = leader


class SnapshotFailed(GroupError):
    """The snapshot could not be written. The log was not changed."""


class NotStandby(GroupError):
    """The group can't be promoted, because it didn't start as a standby."""


class PromotionRefused(GroupError):
    """The standby could not take over safely, and continues to follow the archive. The message says what to do."""


class MemberStatus(NamedTuple):
    """``role`` is "voter", "learner", or "outgoing", which is a voter that is being removed.

    Only the leader knows the fields after ``connected``. They are None on other members.
    """

    name: str
    id: int
    role: str
    leads: bool
    connected: bool  # to this member, or it is this member; False for an empty node that has only its name
    match: int | None = None  # last index that it has on disk
    lag: int | None = None  # entries that it doesn't have on disk yet
    active: bool | None = None  # it answered within an election timeout
    caught_up: bool | None = None  # a learner can become a voter
    progress: str | None = None  # how the leader sends entries: probe, replicate or snapshot


class GroupStatus(NamedTuple):
    """The present state of one member. A node without a group (phase "unassigned") has only the first fields.

    During a membership change, ``configuration_committed`` is False or ``joint`` is True.
    """

    name: str
    id: int
    phase: str
    waits_for: str
    online: bool
    incarnation: bytes
    group_id: bytes
    unassigned_nodes: tuple[Member, ...]
    signature: str
    version: int  # version of the state machine that the group uses
    version_supported: int  # highest version that this member supports
    disk: Health
    role: str = RaftRole.FOLLOWER.name.lower()
    term: int = 0
    leader: str | None = None
    transferee: str | None = None  # target of a leader transfer in progress
    first_index: int = 0
    last_index: int = 0
    last_term: int = 0
    commit: int = 0
    applied: int = 0
    state_hash: int = 0  # 0 while an entry is partly applied
    log_time_ms: int = 0
    log_time_ahead_ms: int | None = None  # ahead of the voters' clocks; only the leader knows it
    version_raise: VersionRaise | None = None  # only the leader knows it
    snapshot_index: int = 0
    configuration_index: int = 0
    configuration_committed: bool = False
    joint: bool = False
    upgraded: bool = False  # the group has activated this member's code; see ``When.upgraded``
    members: tuple[MemberStatus, ...] = ()


def status(group: GroupMember) -> GroupStatus:
    """Return the status of this member. Works in every phase, also without a leader."""
    replica, identity = group.replica, group.identity
    unassigned_nodes = tuple(sorted(group.unassigned_nodes.values()))
    machine = group.machine
    if replica is None:
        return _status_without_group(group, unassigned_nodes)
    node, state = replica.node, replica.state
    return GroupStatus(
        name=identity.name,
        id=identity.member_id,
        phase=replica.phase.value,
        waits_for=group.waits_for or _waits_for(group, replica),
        online=group.is_online,
        incarnation=identity.incarnation,
        group_id=group.setup.group_id,
        unassigned_nodes=unassigned_nodes,
        signature=machine.signature,
        version=state.machine_version,
        version_supported=machine.version,
        disk=group.disk,
        role=node.role.name.lower(),
        term=node.term,
        leader=_name_of(replica, node.leader),
        transferee=_name_of(replica, node.transferee),
        first_index=node.first_index,
        last_index=node.last_index,
        last_term=node.last_term,
        commit=node.commit,
        applied=state.index,
        state_hash=0 if state.is_within_entry else state.state_hash,
        log_time_ms=state.now_ms,
        log_time_ahead_ms=replica.leadership.log_time_ahead_ms(),
        version_raise=replica.leadership.version_raise(),
        snapshot_index=group.storage.snapshot_index,
        configuration_index=node.configuration_index,
        configuration_committed=node.commit >= node.configuration_index,
        joint=bool(node.configuration.outgoing),
        upgraded=group.is_readable and state.is_upgraded,
        members=_members(node, {identity.name, *group.setup.channel.peers()} - group.unassigned_nodes.keys()),
    )


def _status_without_group(group: GroupMember, unassigned_nodes: tuple[Member, ...]) -> GroupStatus:
    identity, machine, state = group.identity, group.machine, group.standby_state
    found = GroupStatus(
        name=identity.name,
        id=identity.member_id,
        phase=UNASSIGNED,
        waits_for=group.waits_for,
        online=False,
        incarnation=identity.incarnation,
        group_id=group.setup.group_id,
        unassigned_nodes=unassigned_nodes,
        signature=machine.signature,
        version=machine.version,
        version_supported=machine.version,
        disk=group.disk,
    )
    if state is None:
        return found
    return found._replace(phase=STANDBY, applied=state.index, state_hash=state.state_hash, log_time_ms=state.now_ms)


def why_not_alive(runtime: Runtime, group: GroupMember) -> str:
    """Return why the process must be restarted, or "". A restart would not help a member that waits for others."""
    replica = group.replica
    if replica is None:
        return ""
    if replica.phase is Phase.STOPPED:
        return "this member has stopped"
    silent = runtime.monotonic() - replica.statistics.ticked_at
    if silent > STALLED_SECONDS + 10 * replica.options.tick:
        return f"no tick for {silent:.1f} s"
    return ""


def why_not_ready(group: GroupMember) -> str:
    """Return why this member can't serve clients, or "" if it can. A standby is ready when it answers queries."""
    if group.replica is None:
        return f"unassigned: {group.waits_for}" if group.standby_state is None else ""
    if group.replica.phase is not Phase.MEMBER:
        return f"{group.replica.phase.value}: {group.waits_for}".removesuffix(": ")
    if not group.replica.leader:
        return "no_leader"
    return "" if group.is_online else "catching_up"


async def promote(group: GroupMember, promotion: Promotion, timeout: float = 10.0) -> Origin:
    """Promote a standby, and return its origin when this node is a member of the new group.

    Works on any node. Raises PromotionRefused, NotStandby, NotBootstrapped and OutcomeUnknown.
    """
    source = group.setup.source if group.standby_state is not None else None
    if source is not None:
        source.promote(promotion)
    elif group.replica is None:
        raise NotBootstrapped(group.waits_for)
    deadline = group.setup.runtime.monotonic() + timeout
    while group.applied_index == 0:  # a node without a group has no turns in which conditions are evaluated
        if source is not None and source.refusal is not None:
            raise PromotionRefused(str(source.refusal))
        if group.setup.runtime.monotonic() >= deadline:
            raise OutcomeUnknown(f"the group has not started within {timeout:g} s: {group.waits_for or 'no leader'}")
        await asyncio.sleep(PROMOTION_POLL_SECONDS)
    origin = _serving(group).state.archive.origin
    if origin is None or origin.promotion is None:
        raise NotStandby("this group did not start as a standby")
    return origin


async def change_members(
    group: GroupMember,
    voters: Sequence[Member],
    learners: Sequence[Member],
    expected_index: int,
    timeout: float = 10.0,
    *,
    principal: str = "",
    issued: int = 0,
) -> int:
    """Change the members of the group, and return the index of the new configuration when it is committed.

    ``expected_index`` is the ``configuration_index`` on which the caller based the change. New members must be
    unassigned nodes that are connected to the leader. A wrong id would otherwise block the group if its vote is needed.
    ``principal`` is the caller's name for the audit trail, and ``issued`` that of its credential (see ``Request``).

    Raises NotLeading, UnknownMember, Unavailable, OutcomeUnknown, RequestRejected and MembershipRejected.
    """
    if issued and _serving(group).leads:
        # A configuration takes effect when it is appended, so it can't be rejected when it is applied.
        await group.catch_up(timeout)
        if issued < group.machine.valid_from(principal):
            raise RequestRejected(Outcome.REVOKED)
    replica = _serving(group)
    node = replica.node
    if replica.leads:
        _check_known(group, node.configuration, [*voters, *learners])
    context = replica.leadership.audit_entry(principal) if principal else b""
    try:
        index = node.propose_membership(voters, learners, expected_index, context)
    except NotLeader as error:
        raise NotLeading(_name_of(replica, error.leader)) from error
    term = node.term
    replica.wake()

    def overwritten() -> bool:
        return node.commit >= index and node.term_at(index) not in (term, None)

    def complete() -> bool:
        done = node.configuration_index >= index and not node.configuration.outgoing
        return overwritten() or (done and node.commit >= node.configuration_index)

    await _until(group, complete, timeout, "the membership change to be committed")
    if overwritten():
        raise Unavailable("superseded")
    return node.configuration_index


async def change_members_by_name(
    group: GroupMember, voters: Collection[str], learners: Collection[str], timeout: float
) -> None:
    """Make the nodes with these names the only members. Works on any member, also if the change removes it.

    New voters are learners until they have caught up. Raises TimeoutError, NotBootstrapped and Unavailable.
    """
    monotonic, replica = group.setup.runtime.monotonic, group.replica
    if replica is None:
        raise group.why_no_member()
    deadline, node, wanted = monotonic() + timeout, replica.node, (sorted(voters), sorted(learners))

    def complete() -> bool:
        present = node.configuration
        if node.removed():  # a removed member may never receive the last configuration
            names = {member.name for member in (*present.voters, *present.learners)}
            return replica.identity.name not in (*voters, *learners) and names >= {*voters}
        found = [member.name for member in present.voters], [member.name for member in present.learners]
        return found == wanted and not present.outgoing and node.commit >= node.configuration_index

    await group.catch_up(timeout)  # otherwise an outdated configuration could look like the result
    problem = "the change is not committed"
    while not complete():
        problem = group.ask_for_members(*wanted) or problem
        with suppress(TimeoutError):
            await group.until(complete, replica.options.tick, "the membership change")
        if monotonic() >= deadline and not complete():
            raise TimeoutError(f"waited {timeout} s to change the members: {problem}")


def _check_known(group: GroupMember, configuration: Configuration, wanted: Sequence[Member]) -> None:
    known = {*configuration.voters, *configuration.outgoing, *configuration.learners, *group.unassigned_nodes.values()}
    for member in wanted:
        if member not in known:
            raise UnknownMember(f"no unassigned node {member.name} with id {member.id} is connected")


async def transfer_leadership(group: GroupMember, to: str, timeout: float = 10.0) -> str:
    """Transfer the leadership to the voter ``to``, and return its name when it leads.

    Raises NotLeading, UnknownMember, NotTransferred, Unavailable, OutcomeUnknown and TransferRejected.
    """
    replica = _serving(group)
    node = replica.node
    if not replica.leads:
        raise NotLeading(_name_of(replica, node.leader))
    target = next((voter.id for voter in node.configuration.voters if voter.name == to), None)
    if target is None:
        known = ", ".join(voter.name for voter in node.configuration.voters)
        raise UnknownMember(f"{to!r} is not a voter; the voters are {known}")
    try:
        node.transfer_leadership(target)
    except TransferRejected as error:  # Raft names members by their ids
        names = {str(voter.id): voter.name for voter in node.configuration.voters}
        sentence = " ".join(names.get(word, word) for word in error.sentence.split())
        raise TransferRejected(error.reason, sentence) from None
    replica.wake()
    await _until(group, lambda: _transfer_ended(replica), timeout, f"{to} to lead")
    if node.leader != target:
        raise NotTransferred(to, _name_of(replica, node.leader))
    return to


async def snapshot(group: GroupMember, timeout: float = 60.0) -> int:
    """Write a snapshot of this member's state, and return the index of the newest one when it is durable.

    Works on any member. Raises SnapshotFailed, Unavailable and OutcomeUnknown.
    """
    taking = _serving(group).snapshots.take()
    await _until(group, taking.done, timeout, "the snapshot to be durable")
    if (error := taking.result()) is not None:
        raise SnapshotFailed(str(error)) from error
    return group.storage.snapshot_index


def _serving(group: GroupMember) -> Replica:
    replica = group.replica
    if replica is None:
        raise NotBootstrapped(group.waits_for)
    if replica.phase is not Phase.MEMBER:
        raise Unavailable(replica.phase.value)
    return replica


async def _until(group: GroupMember, complete: Callable[[], bool], timeout: float, what: str) -> None:
    try:
        await group.until(complete, timeout, what)
    except TimeoutError as error:
        raise OutcomeUnknown(str(error)) from error


def _transfer_ended(replica: Replica) -> bool:
    """Return whether there is another leader, or the transfer was cancelled."""
    node = replica.node
    return not node.transferee if replica.leads else node.leader != 0


def _waits_for(group: GroupMember, replica: Replica) -> str:
    """Name the voters that a member without a leader can't reach."""
    reached = group.setup.channel.peers()
    voters = {member.name for member in (*replica.node.configuration.voters, *replica.node.configuration.outgoing)}
    missing = sorted(voters.difference(reached, {group.identity.name}))
    return f"waiting for a leader; not reachable: {', '.join(missing)}" if missing and not replica.leader else ""


def _name_of(replica: Replica, member: int) -> str | None:
    return replica.transport.name_of(member) if member else None


def _members(node: RawNode, connected: set[str]) -> tuple[MemberStatus, ...]:
    """Return the members of the present configuration, sorted by name."""
    progress = {known.id: known for known in node.progress()}
    found = [
        _with_progress(node, MemberStatus(*member, role, member.id == node.leader, member.name in connected), progress)
        for member, role in _roles(node.configuration)
    ]
    return tuple(sorted(found))


def _roles(configuration: Configuration) -> list[tuple[Member, str]]:
    voters = configuration.voters
    outgoing = [member for member in configuration.outgoing if member not in voters]
    return [
        *((member, "voter") for member in voters),
        *((member, "outgoing") for member in outgoing),
        *((member, "learner") for member in configuration.learners),
    ]


def _with_progress(node: RawNode, member: MemberStatus, progress: dict[int, ProgressStatus]) -> MemberStatus:
    known = progress.get(member.id)
    if known is not None:
        lag, state = node.last_index - known.match, ProgressState(known.state).name.lower()
        return member._replace(
            match=known.match, lag=lag, active=known.recent_active, caught_up=known.caught_up, progress=state
        )
    if node.role is RaftRole.LEADER and member.id == node.id:
        match = node.stable_index
        return member._replace(match=match, lag=node.last_index - match, active=True, caught_up=True)
    return member
