"""Raft consensus without I/O. The docstring of ``node`` lists the caller's duties."""

from raftgroup.raft.config import RaftConfig
from raftgroup.raft.errors import (
    ConsensusViolated,
    MembershipReason,
    MembershipRejected,
    NotLeader,
    ProposalsPaused,
    RaftRequestRejected,
    TooManyUncommitted,
    TransferReason,
    TransferRejected,
)
from raftgroup.raft.membership import decode as decode_configuration
from raftgroup.raft.membership import encode as encode_configuration
from raftgroup.raft.messages import AppendReply, InstallSnapshot, Message, Removed, check_message
from raftgroup.raft.node import RawNode
from raftgroup.raft.quorum import JointQuorum, VoteResult
from raftgroup.raft.ready import Outgoing, Ready
from raftgroup.raft.types import Configuration, Entry, EntryKind, HardState, Member, RaftRole, SnapshotMeta

__all__ = [
    "AppendReply",
    "Configuration",
    "ConsensusViolated",
    "JointQuorum",
    "Entry",
    "EntryKind",
    "HardState",
    "InstallSnapshot",
    "Member",
    "MembershipReason",
    "MembershipRejected",
    "Message",
    "NotLeader",
    "Outgoing",
    "ProposalsPaused",
    "RaftConfig",
    "RawNode",
    "Ready",
    "RaftRequestRejected",
    "Removed",
    "RaftRole",
    "SnapshotMeta",
    "TooManyUncommitted",
    "TransferReason",
    "TransferRejected",
    "VoteResult",
    "decode_configuration",
    "encode_configuration",
    "check_message",
]
