"""Data types of the Raft node.

The records are tuples of integers, strings, bytes and tuples, so that any codec can pack them.
"""

from __future__ import annotations

from enum import IntEnum
from typing import NamedTuple, Protocol


class Member(NamedTuple):
    """A voter or learner.

    ``name`` is stable, for example the pod's name. ``id`` (1 .. 2^63-1) is drawn with the directory. A node that lost
    its disk returns under the same name with a new id, as a new member.
    """

    name: str
    id: int


class Configuration(NamedTuple):
    """The voters and learners of a group. Each tuple is sorted by (name, id).

    ``outgoing`` is empty except in the joint state. It then holds the previous voters, and every decision needs a
    majority of ``voters`` and one of ``outgoing``. ``learners_next`` are previous voters that become learners when the
    joint state ends.
    """

    voters: tuple[Member, ...]
    outgoing: tuple[Member, ...] = ()
    learners: tuple[Member, ...] = ()
    learners_next: tuple[Member, ...] = ()


class EntryKind(IntEnum):
    NORMAL = 0  # the caller's payload, or the empty no-op of an election
    CONFIGURATION = 1  # an encoded Configuration


class Entry(NamedTuple):
    """A log entry. ``index`` starts at 1."""

    index: int
    term: int
    kind: int
    payload: bytes


class HardState(NamedTuple):
    """The state that must be durable before a vote or append response that depends on it is sent.

    ``vote`` is 0 if there is none. ``commit`` only saves work after a restart; it doesn't have to be synced when it
    changes.
    """

    term: int = 0
    vote: int = 0
    commit: int = 0


class SnapshotMeta(NamedTuple):
    """The last entry in a snapshot, and the configuration that was active there with its index."""

    index: int
    term: int
    configuration: Configuration
    configuration_index: int


class SoftState(Protocol):
    """Volatile state of a node, in a form that is cheap to read for each entry."""

    @property
    def term(self) -> int: ...

    @property
    def leader(self) -> int:
        """The id of the leader of this term, or 0. It is the node's own id while the node leads."""
        ...


class RaftRole(IntEnum):
    FOLLOWER = 0
    PRE_CANDIDATE = 1
    CANDIDATE = 2
    LEADER = 3
    LEARNER = 4  # a follower without a vote in the active configuration
