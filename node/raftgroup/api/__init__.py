"""The public API. Import its names from ``raftgroup``.

network   a process and its connections     group   a joined group     typed_machine   StateMachine and its adapter
"""

from raftgroup.api.group import Group
from raftgroup.api.network import Network
from raftgroup.api.typed_machine import StateMachine
from raftgroup.groups.administration import NotLeading
from raftgroup.groups.member import Consistency, QueryResult
from raftgroup.groups.options import ReplicaOptions
from raftgroup.network.discovery import PeerUnreachable
from raftgroup.network.types import NetworkOptions
from raftgroup.sessions.errors import (
    CommandFailed,
    GroupError,
    MemberStopped,
    NotBootstrapped,
    OutcomeUnknown,
    RequestRejected,
    Unavailable,
)
from raftgroup.state_machine import ApplyContext, ByteStateMachine, RawEvent
from raftgroup.storage import StorageError, StoreOptions
from raftgroup.streams.consumer import Consumer, Delivery, Disconnected
from raftgroup.streams.producer import Producer

__all__ = [
    "Network", "Group", "Consistency", "QueryResult",
    "StateMachine", "ByteStateMachine", "ApplyContext", "RawEvent",
    "Producer", "Consumer", "Delivery",
    "NetworkOptions", "ReplicaOptions", "StoreOptions",
    "GroupError", "CommandFailed", "MemberStopped", "NotBootstrapped", "OutcomeUnknown", "RequestRejected",
    "Unavailable", "NotLeading", "Disconnected", "PeerUnreachable", "StorageError",
]  # fmt: skip
