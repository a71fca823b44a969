"""The connections between members, HTTP servers with limits on their connections, and certificates."""

from raftgroup.network.admission import NameOwnership
from raftgroup.network.certificates import BACKDATED_SECONDS, Issued, issue_peer, issue_server, new_authority
from raftgroup.network.connection_slots import ConnectionSlots, network_of
from raftgroup.network.http_server import (
    DIRECT_ROUTES,
    REQUEST_SECONDS,
    HttpServer,
    JsonResponse,
    connection_capacity,
    mark_authenticated,
    mark_processed,
)
from raftgroup.network.listener import ALL_ADDRESSES, UNREAD_SECONDS, Accepted, Listener, limit_unsent
from raftgroup.network.peers import Peers
from raftgroup.network.service_records import ServiceLookup
from raftgroup.network.types import NetworkOptions

__all__ = [
    "ALL_ADDRESSES", "Accepted", "BACKDATED_SECONDS", "ConnectionSlots", "DIRECT_ROUTES", "HttpServer", "Issued",
    "JsonResponse", "Listener", "NameOwnership", "NetworkOptions", "Peers", "REQUEST_SECONDS",
    "ServiceLookup", "UNREAD_SECONDS", "connection_capacity", "issue_peer", "issue_server", "limit_unsent",
    "mark_authenticated", "mark_processed", "network_of", "new_authority",
]  # fmt: skip
