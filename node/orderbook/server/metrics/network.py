"""Metrics of connections: peers, consumers of feeds, and clients' requests and order streams."""

from __future__ import annotations

from collections.abc import Iterator

from prometheus_client.core import Metric

from orderbook.protocol.feed_frames import FeedKind
from orderbook.server.api.application import HttpStatistics
from orderbook.server.feeds.publisher import Feeds
from orderbook.server.metrics.families import Buckets, Family
from orderbook.server.orders.entry import OrderStreamStatistics
from raftgroup.lowlevel.member import SECONDS_BUCKETS
from raftgroup.lowlevel.network import Peers

NOT_PROVEN = "not proven"  # can't be the name of a peer, because it contains a space

_PEER_COUNTERS = {
    field: Family.counter(f"orderbook_peer_{field}", text, "peer")
    for field, text in {
        "frames_out": "Messages sent to a peer.",
        "bytes_out": "Data sent to a peer.",
        "frames_in": "Messages received from a peer.",
        "bytes_in": "Data received from a peer.",
        "frames_dropped": "Messages dropped because the queue to a peer was full.",
        "frames_refused": "Messages from a peer for a group or stream that this node does not have.",
        "connections": "Connections made with a peer.",
        "wrong_keys": "Connections on which a peer proved another group key.",
    }.items()
}
PEER_QUEUE = Family.gauge("orderbook_peer_queue_bytes", "Data that waits to be sent to a peer.", "peer")
PEERS_CONNECTED = Family.gauge("orderbook_peers_connected", "Connected peers.")
PEERS_ENDED = Family.counter("orderbook_peer_connections_ended", "Closed connections with peers, by reason.", "reason")
NAME_CONFLICTS = Family.gauge(
    "orderbook_name_conflicts", "1 if two processes used the name of this member in the last minute.", "member"
)

CONSUMERS = Family.gauge("orderbook_stream_consumers", "Consumers of the feeds.", "feed")
LAG = Family.gauge("orderbook_stream_lag_entries", "Lag of the slowest consumer.", "feed")
QUEUE = Family.gauge("orderbook_stream_queue_bytes", "Data that waits to be read by consumers.", "feed")
SUBSCRIPTIONS = Family.counter("orderbook_stream_subscriptions", "Subscriptions to feeds.")
RESUMES = Family.counter("orderbook_stream_resumes", "Subscriptions that resumed from a sequence.")
GAPS = Family.counter("orderbook_stream_gaps", "Consumers that asked for events which the node no longer has.")
RESETS = Family.counter(
    "orderbook_stream_resets", "Consumers with a position from an earlier incarnation of the group."
)
SLOW = Family.counter("orderbook_stream_slow_consumers", "Consumers disconnected because they read too slowly.")
FRAMES = Family.counter("orderbook_stream_frames", "Messages sent to consumers.")
BYTES = Family.counter("orderbook_stream_bytes", "Data sent to consumers.")

PRODUCERS = Family.gauge("orderbook_stream_producers", "Clients with an open order stream.")
MESSAGES_IN = Family.counter(
    "orderbook_stream_messages_in", "Requests received through order streams. A batch counts as one."
)
HTTP = Family.histogram("orderbook_http_request_seconds", "Duration of HTTP requests from clients.", "route", "status")

FAMILIES = (
    *(*_PEER_COUNTERS.values(), PEER_QUEUE, PEERS_CONNECTED, PEERS_ENDED, NAME_CONFLICTS),
    *(CONSUMERS, LAG, QUEUE, SUBSCRIPTIONS, RESUMES, GAPS, RESETS, SLOW, FRAMES, BYTES),
    *(PRODUCERS, MESSAGES_IN, HTTP),
)


def peer_metrics(peers: Peers) -> Iterator[Metric]:
    """Return the metrics of the peers by name.

    Only names of connected peers that have proved a group key become labels. All others are summed under one label,
    because an unauthenticated peer can choose any name.
    """
    statistics = peers.statistics()
    connected = peers.connected()
    named = {name: statistics[name] for name in connected if name in statistics and statistics[name].proven}
    shown = named | {NOT_PROVEN: peers.others()}
    for field, family in _PEER_COUNTERS.items():
        yield family.by(([name], getattr(of_peer, field)) for name, of_peer in shown.items())
    yield PEER_QUEUE.by(([name], of_peer.queue_bytes) for name, of_peer in shown.items())
    yield PEERS_CONNECTED.of(len(connected))
    yield NAME_CONFLICTS.by(([conflict.name], 1) for conflict in peers.names.conflicts())
    yield PEERS_ENDED.by(([reason.value], count) for reason, count in peers.counts.ended.items())


def feed_metrics(feeds: Feeds) -> Iterator[Metric]:
    """Return the metrics of the feeds by kind, not by consumer."""
    readers = feeds.subscribers()
    own = {kind: [reader for reader in readers if reader.kind is kind] for kind in FeedKind}
    yield CONSUMERS.by(([kind.value], len(of_kind)) for kind, of_kind in own.items())
    yield LAG.by(([kind.value], max((one.lag for one in of_kind), default=0)) for kind, of_kind in own.items())
    yield QUEUE.by(([kind.value], sum(one.queued_bytes for one in of_kind)) for kind, of_kind in own.items())
    statistics = feeds.statistics
    yield SUBSCRIPTIONS.of(statistics.subscribed)
    yield RESUMES.of(statistics.resumes)
    yield GAPS.of(statistics.gaps)
    yield RESETS.of(statistics.resets)
    yield SLOW.of(statistics.slow_consumers)
    yield FRAMES.of(statistics.frames)
    yield BYTES.of(statistics.bytes)


def order_stream_metrics(statistics: OrderStreamStatistics) -> Iterator[Metric]:
    yield PRODUCERS.of(statistics.open)
    yield MESSAGES_IN.of(statistics.requests)


def http_metrics(statistics: HttpStatistics) -> Metric:
    """Return the duration of requests by route and status class."""
    return HTTP.histograms(
        *(
            ((route, f"{status_class}xx"), Buckets(SECONDS_BUCKETS, histogram.counts, histogram.total))
            for (route, status_class), histogram in statistics.seconds.items()
        )
    )
