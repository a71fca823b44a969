"""The public API. Import its names from ``raftgroup``.

network   a process and its connections     group   a joined group     typed_machine   StateMachine and its adapter
backups   a group's state in a file         monitoring   metrics and probes
diagnosis why a member makes no progress
"""

from raftgroup.api.group import Group
from raftgroup.api.monitoring import GroupCollector, ProbeServer
from raftgroup.api.network import Network
from raftgroup.api.typed_machine import StateMachine
from raftgroup.groups.administration import GroupStatus, MemberStatus
from raftgroup.groups.lifecycle.recovery import RecoveryRefused
from raftgroup.groups.member import Consistency, QueryResult
from raftgroup.groups.options import ReplicaOptions
from raftgroup.network.discovery import PeerUnreachable
from raftgroup.network.service_records import ServiceLookup
from raftgroup.network.tls import Tls
from raftgroup.network.types import NetworkOptions
from raftgroup.sessions.errors import (
    CommandFailed,
    GroupError,
    IncompatibleMachine,
    MemberStopped,
    NotBootstrapped,
    OutcomeUnknown,
    RequestRejected,
    Unavailable,
    UpgradePending,
)
from raftgroup.state_machine import ApplyContext, ByteStateMachine, RawEvent
from raftgroup.storage import StorageError, StoreOptions
from raftgroup.streams.consumer import Consumer, Delivery, Disconnected
from raftgroup.streams.producer import Producer

__all__ = [
    "Network", "Group", "Consistency", "QueryResult",
    "StateMachine", "ByteStateMachine", "ApplyContext", "RawEvent",
    "GroupStatus", "MemberStatus", "GroupCollector", "ProbeServer", "ServiceLookup",
    "Producer", "Consumer", "Delivery",
    "Tls", "NetworkOptions", "ReplicaOptions", "StoreOptions",
    "GroupError", "CommandFailed", "MemberStopped", "NotBootstrapped", "OutcomeUnknown", "RequestRejected",
    "Unavailable", "RecoveryRefused", "Disconnected", "PeerUnreachable", "StorageError",
    "IncompatibleMachine", "UpgradePending",
]  # fmt: skip
