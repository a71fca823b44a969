"""The half of a session that runs in a client, the errors of requests, and additions to sockets and TLS.

Servers use these names too. This module loads neither Raft nor storage, so it also works without a POSIX system.
"""

from raftgroup.network.addresses import is_address, join_address
from raftgroup.network.admission import Location
from raftgroup.network.sockets import CLOSED_TYPES, AcceptedSocket, DialledSocket, websocket_frame, write_now
from raftgroup.network.tls import (
    PEER_NAME,
    ReplaceableContext,
    client_listener_context,
    describe_tls_error,
    peer_client_context,
    peer_problem,
    peer_server_context,
    tls_failure,
    try_handshake,
)
from raftgroup.sessions.client import Answered, Opened, SessionClient, SessionLost, SessionTransport
from raftgroup.sessions.envelope import (
    CLIENT_TYPES,
    JOINED_BODY_BYTES,
    MAX_BODY_BYTES,
    MAX_COMMANDS,
    MAX_PROXIED_SESSIONS,
    EntryType,
    Proposal,
    ProxiedSessions,
    Request,
    UnknownFormat,
)
from raftgroup.sessions.errors import GroupError, NotBootstrapped, OutcomeUnknown, RequestRejected, Unavailable
from raftgroup.sessions.idempotency_keys import MAX_KEY_BYTES, is_key
from raftgroup.sessions.state import Outcome, Result
from raftgroup.streams.when import StreamWhen

__all__ = [
    "AcceptedSocket", "Answered", "CLIENT_TYPES", "CLOSED_TYPES", "DialledSocket", "EntryType", "GroupError",
    "JOINED_BODY_BYTES", "Location", "MAX_BODY_BYTES", "MAX_COMMANDS", "MAX_KEY_BYTES", "MAX_PROXIED_SESSIONS",
    "NotBootstrapped", "Opened", "Outcome", "OutcomeUnknown", "PEER_NAME", "Proposal", "ProxiedSessions",
    "ReplaceableContext", "Request", "RequestRejected", "Result", "SessionClient", "SessionLost", "SessionTransport",
    "StreamWhen", "Unavailable", "UnknownFormat",
    "client_listener_context", "describe_tls_error", "is_address", "is_key", "join_address", "peer_client_context",
    "peer_problem", "peer_server_context", "tls_failure", "try_handshake", "websocket_frame", "write_now",
]  # fmt: skip
