"""The parts of a running node, as its probes and metrics see them."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from orderbook.server.api.application import HttpStatistics
from orderbook.server.api.http.access import Access
from orderbook.server.credentials import CredentialWatcher
from orderbook.server.feeds.publisher import Feeds
from orderbook.server.loop_lag import LoopLag
from orderbook.server.orders.entry import OrderStreamStatistics
from raftgroup.lowlevel.archive import Archiver
from raftgroup.lowlevel.member import GroupMember
from raftgroup.lowlevel.network import Peers

if TYPE_CHECKING:  # it needs the extra "tracing"
    from orderbook.server.open_telemetry import NodeTracing


@dataclass
class NodeHealth:
    """The parts of a node that health checks and metrics read. They are None until the node has started them.

    The node sets ``draining`` before it stops.
    """

    name: str = ""
    group: GroupMember | None = None
    feeds: Feeds | None = None
    peers: Peers | None = None
    credentials: CredentialWatcher | None = None
    access: Access | None = None
    http: HttpStatistics | None = None
    order_streams: OrderStreamStatistics | None = None
    tracing: NodeTracing | None = None
    refused_connections: dict[str, int] = field(default_factory=lambda: {"client_port": 0, "probe_port": 0})
    loop: LoopLag | None = None
    archiver: Archiver | None = None
    draining: bool = False
