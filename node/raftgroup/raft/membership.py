"""Configurations: valid changes, joint consensus, the history in the log, the encoding.

A change of at most one voter is a single step, because the old and the new majority overlap (dissertation, section
4.1). Other changes go through a joint configuration, in which decisions need both majorities. The leader ends the joint
configuration as soon as that entry is committed (section 4.3; paper, section 6).

A configuration becomes active when it is appended, not when it is committed. If it is truncated, the previous one
becomes active again.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import TypeVar, cast

import msgpack

from raftgroup.packing import shown, unpack
from raftgroup.raft.errors import MembershipReason, MembershipRejected
from raftgroup.raft.quorum import JointQuorum
from raftgroup.raft.types import Configuration, Entry, EntryKind, Member

T = TypeVar("T")

MAX_ID = 2**63 - 1
MAX_NAME = 253  # the limit for a DNS name


@dataclass(frozen=True, slots=True)
class ActiveConfiguration:
    """A configuration, the index of its entry, and the member ids in the forms that decisions need."""

    index: int
    configuration: Configuration
    quorum: JointQuorum
    voters: tuple[int, ...]  # of both majorities, without duplicates
    members: tuple[int, ...]  # voters, then learners


def active_configuration(index: int, configuration: Configuration) -> ActiveConfiguration:
    quorum = JointQuorum(_ids(configuration.voters), _ids(configuration.outgoing))
    voters = tuple(dict.fromkeys(quorum.incoming + quorum.outgoing))
    return ActiveConfiguration(index, configuration, quorum, voters, voters + _ids(configuration.learners))


class History:
    """The configurations in the log, oldest first. The last one is active."""

    def __init__(self, index: int, configuration: Configuration, entries: Sequence[Entry]) -> None:
        self._all = [active_configuration(index, configuration)]
        self.appended(entries)

    @property
    def current(self) -> ActiveConfiguration:
        return self._all[-1]

    @property
    def before(self) -> ActiveConfiguration:
        """The configuration that becomes active again if the present one is truncated, if it is known."""
        return self._all[-2] if len(self._all) > 1 else self._all[-1]

    def ever_had(self, member: int) -> bool:
        """Report whether any known configuration contains ``member``."""
        return any(member in known.members for known in self._all)

    def at(self, index: int) -> ActiveConfiguration:
        """Return the configuration that was active after the entry at ``index``."""
        return next((known for known in reversed(self._all) if known.index <= index), self._all[0])

    def appended(self, entries: Sequence[Entry]) -> bool:
        """Activate the configurations among ``entries``.

        Return True if there was one. Raises ValueError if it can't be decoded.
        """
        before = self._all[-1]
        for entry in entries:
            if entry.kind == EntryKind.CONFIGURATION and entry.index > self._all[-1].index:
                self._all.append(active_configuration(entry.index, decode(entry.payload)))
        return self._all[-1] is not before

    def truncated(self, index: int) -> None:
        """Drop the configurations at ``index`` and after it."""
        while len(self._all) > 1 and self._all[-1].index >= index:
            self._all.pop()

    def compacted(self, index: int) -> None:
        """Drop the configurations that were replaced at ``index`` or before."""
        while len(self._all) > 1 and self._all[1].index <= index:
            del self._all[0]

    def restarted(self, index: int, configuration: Configuration) -> None:
        """Start again with the configuration of a snapshot."""
        self._all = [active_configuration(index, configuration)]


def plan(
    current: Configuration, voters: Sequence[Member], learners: Sequence[Member], caught_up: Callable[[int], bool]
) -> Configuration:
    """Return the first configuration of a change from ``current`` to these voters and learners.

    ``current`` must not be joint. ``caught_up(id)`` reports whether a learner's lag has been low enough for an election
    timeout. A voter that replaces one of the same name doesn't have to be caught up: the node lost its disk, and its
    new empty log counts instead of the lost one. Raises MembershipRejected.
    """
    target = Configuration(tuple(sorted(voters)), (), tuple(sorted(learners)))
    _check_members(target)
    _check_against(current, target)
    entering = [member for member in target.voters if member not in current.voters]
    leaving = [member for member in current.voters if member not in target.voters]
    replaced = {member.name for member in leaving}
    for member in entering:
        if member.name not in replaced and not (member in current.learners and caught_up(member.id)):
            sentence = f"{member.name} ({member.id}) must first be a learner that is caught up for an election timeout"
            raise MembershipRejected(MembershipReason.NOT_CAUGHT_UP, sentence)
    if len(entering) + len(leaving) <= 1:
        return target
    return Configuration(
        voters=target.voters,
        outgoing=current.voters,
        learners=tuple(member for member in target.learners if member not in current.voters),
        learners_next=tuple(member for member in target.learners if member in current.voters),
    )


def leave_joint(joint: Configuration) -> Configuration:
    """Return the configuration that follows a joint one."""
    return Configuration(joint.voters, (), tuple(sorted(joint.learners + joint.learners_next)))


def _check_members(target: Configuration) -> None:
    everyone = target.voters + target.learners
    if not target.voters:
        raise MembershipRejected(MembershipReason.NO_VOTERS, "a configuration needs a voter")
    for member in everyone:
        if not member.name or len(member.name) > MAX_NAME or not 1 <= member.id <= MAX_ID:
            raise MembershipRejected(MembershipReason.INVALID_MEMBER, f"{shown(member)} has an invalid name or id")
    for name in _repeated([member.name for member in everyone]):
        raise MembershipRejected(MembershipReason.DUPLICATE_NAME, f"two members have the name {name}")
    for repeated in _repeated([member.id for member in everyone]):
        raise MembershipRejected(MembershipReason.DUPLICATE_ID, f"two members have the id {repeated}")


def _check_against(current: Configuration, target: Configuration) -> None:
    names = {member.id: member.name for member in current.voters + current.learners}
    for member in target.voters + target.learners:
        known = names.get(member.id, member.name)
        if known != member.name:
            sentence = f"the member {member.id} is called {known}, not {member.name}; a new name is a new member"
            raise MembershipRejected(MembershipReason.RENAMED, sentence)
    if (target.voters, target.learners) == (current.voters, current.learners):
        raise MembershipRejected(MembershipReason.NOTHING_TO_CHANGE, "these are the members already")


def _repeated(values: Sequence[T]) -> list[T]:
    return [value for index, value in enumerate(values) if value in values[:index]]


def encode(configuration: Configuration) -> bytes:
    """Encode a configuration as the payload of an entry: four lists of [name, id]."""
    return cast(bytes, msgpack.packb(configuration))


def decode(payload: bytes) -> Configuration:
    """Decode a payload written by ``encode``. Raises ValueError."""
    try:
        fields = unpack(payload, arrays=tuple)
    except ValueError as error:
        raise ValueError(f"configuration: {error}") from error
    return configuration_from(fields)


def configuration_from(fields: object) -> Configuration:
    """Check four sequences of (name, id) and return them as a Configuration. Raises ValueError."""
    if not isinstance(fields, tuple | list) or len(fields) != len(Configuration._fields):
        raise ValueError("configuration: expected four lists of members")
    parts = {name: _members_from(name, part) for name, part in zip(Configuration._fields, fields, strict=True)}
    configuration = Configuration(**parts)
    deciding = configuration.voters + configuration.learners + configuration.learners_next
    names, ids = [member.name for member in deciding], [member.id for member in deciding]
    if len(set(names)) < len(names) or len(set(ids)) < len(ids):
        raise ValueError("configuration: a name or id occurs in two roles")
    if any(member in configuration.outgoing for member in configuration.learners):
        raise ValueError("configuration.learners: contains a voter of outgoing")
    if any(member not in configuration.outgoing for member in configuration.learners_next):
        raise ValueError("configuration.learners_next: contains a member that isn't a voter of outgoing")
    return configuration


def _members_from(part: str, values: object) -> tuple[Member, ...]:
    if not isinstance(values, tuple | list):
        raise ValueError(f"configuration.{part}: not a list")
    members = []
    for value in values:
        if not isinstance(value, tuple | list) or len(value) != len(Member._fields):
            raise ValueError(f"configuration.{part}: {shown(value)} isn't a pair of name and id")
        name, member_id = value
        if not isinstance(name, str) or not 0 < len(name) <= MAX_NAME:
            raise ValueError(f"configuration.{part}: {shown(name)} isn't a valid name")
        if type(member_id) is not int or not 1 <= member_id <= MAX_ID:
            raise ValueError(f"configuration.{part}: {shown(member_id)} isn't a valid id")
        members.append(Member(name, member_id))
    if members != sorted(members) or _repeated([member.id for member in members]):
        raise ValueError(f"configuration.{part}: not sorted, or contains an id twice")
    return tuple(members)


def _ids(members: Sequence[Member]) -> tuple[int, ...]:
    return tuple(member.id for member in members)
