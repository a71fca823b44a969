"""A member of a group, without the typed layer of ``Group``: its requests, its replicated state and its administration.

Begin with ``GroupMember``. The module ``administration`` has the functions that change a group.
"""

from raftgroup.groups import administration
from raftgroup.groups.administration import (
    UNASSIGNED,
    GroupStatus,
    MemberStatus,
    NotLeading,
    NotStandby,
    NotTransferred,
    PromotionRefused,
    SnapshotFailed,
    UnknownMember,
)
from raftgroup.groups.admission.fair_queue import Budgets, FairQueue, Flow
from raftgroup.groups.frames import INCARNATION_BYTES
from raftgroup.groups.identity import group_id
from raftgroup.groups.leader.leadership import VersionRaise
from raftgroup.groups.lifecycle.lifecycle import GroupSetup
from raftgroup.groups.lifecycle.recovery import RecoveryRefused
from raftgroup.groups.lifecycle.source import prepare_directories
from raftgroup.groups.member import Consistency, GroupMember, QueryResult
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica.replica import Phase, Replica
from raftgroup.groups.replica.snapshots import ContradictoryData
from raftgroup.groups.state.archive_state import (
    NO_ARCHIVE,
    ArchiveState,
    Branch,
    Change,
    Demotion,
    Left,
    Origin,
    Promotion,
    decode_record,
)
from raftgroup.groups.state.replicated import Applied, ReplicatedState, Sender
from raftgroup.groups.state.settings import ALLOWED, Settings, encode_changes, shares
from raftgroup.groups.statistics import SECONDS_BUCKETS, Histogram

__all__ = [
    "ALLOWED", "Applied", "ArchiveState", "Branch", "Budgets", "Change", "Consistency", "ContradictoryData", "Demotion",
    "FairQueue", "Flow", "GroupMember", "GroupSetup", "GroupStatus", "Histogram", "INCARNATION_BYTES", "Left",
    "MemberStatus", "NO_ARCHIVE", "NotLeading", "NotStandby", "NotTransferred", "Origin", "Phase", "Promotion",
    "PromotionRefused", "QueryResult", "RecoveryRefused", "Replica", "ReplicaOptions", "ReplicatedState",
    "SECONDS_BUCKETS", "Sender", "Settings", "SnapshotFailed", "UNASSIGNED", "UnknownMember", "VersionRaise",
    "administration", "decode_record", "encode_changes", "group_id", "prepare_directories", "shares",
]  # fmt: skip
