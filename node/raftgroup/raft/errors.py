"""Exceptions of the Raft node.

RaftRequestRejected      nothing changed; the request can be sent again, perhaps to another node
 ├── NotLeader
 ├── ProposalsPaused
 ├── TooManyUncommitted
 ├── MembershipRejected
 └── TransferRejected
ConsensusViolated        a safety property is broken, for example a term has two leaders: stop the process
"""

from __future__ import annotations

from enum import StrEnum


class RaftRequestRejected(Exception):
    """The request was rejected and changed nothing."""


class NotLeader(RaftRequestRejected):
    """This node isn't the leader. ``leader`` is the id of the known leader, or 0."""

    def __init__(self, leader: int) -> None:
        super().__init__(f"not the leader; the leader is {leader or 'unknown'}")
        self.leader = leader


class ProposalsPaused(RaftRequestRejected):
    """The leader rejects proposals while it transfers its leadership to ``target``."""

    def __init__(self, target: int) -> None:
        super().__init__(f"a leader transfer to {target} is in progress")
        self.target = target


class TooManyUncommitted(RaftRequestRejected):
    """The proposal would exceed the limit on uncommitted bytes. The log already holds ``uncommitted`` of them."""

    def __init__(self, uncommitted: int, limit: int) -> None:
        super().__init__(f"{uncommitted} bytes are uncommitted; the limit is {limit}")
        self.uncommitted = uncommitted
        self.limit = limit


class MembershipReason(StrEnum):
    """Reasons for rejecting a membership change. The set is closed, so callers can match on it."""

    STALE_CONFIGURATION = "stale_configuration"
    CHANGE_IN_PROGRESS = "change_in_progress"
    LEADER_NOT_READY = "leader_not_ready"
    TRANSFER_IN_PROGRESS = "transfer_in_progress"
    NOT_CAUGHT_UP = "not_caught_up"
    NOTHING_TO_CHANGE = "nothing_to_change"
    NO_VOTERS = "no_voters"
    INVALID_MEMBER = "invalid_member"
    DUPLICATE_NAME = "duplicate_name"
    DUPLICATE_ID = "duplicate_id"
    RENAMED = "renamed"


class MembershipRejected(RaftRequestRejected):
    """The membership change was rejected. ``reason`` is for programs, ``sentence`` for users."""

    def __init__(self, reason: MembershipReason, sentence: str) -> None:
        super().__init__(f"{reason.value}: {sentence}")
        self.reason = reason
        self.sentence = sentence


class TransferReason(StrEnum):
    """Reasons for rejecting a leader transfer. The set is closed, so callers can match on it."""

    ALREADY_LEADER = "already_leader"
    NOT_A_VOTER = "not_a_voter"
    UNREACHABLE = "unreachable"
    TRANSFER_IN_PROGRESS = "transfer_in_progress"


class TransferRejected(RaftRequestRejected):
    """The leader transfer was rejected. ``reason`` is for programs, ``sentence`` for users."""

    def __init__(self, reason: TransferReason, sentence: str) -> None:
        super().__init__(f"{reason.value}: {sentence}")
        self.reason = reason
        self.sentence = sentence


class ConsensusViolated(Exception):
    """A safety property of Raft is broken. Stop the process, check the disks, and look for members with the same id."""
