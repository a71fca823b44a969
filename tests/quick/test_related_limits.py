"""Limits of different components that only work together. In each row, no value may exceed the next one."""

from itertools import pairwise

import pytest

from orderbook.book.messages import constants as book
from orderbook.book.reads.visibility import MOST_NAMED
from orderbook.client import async_client
from orderbook.client import credentials as client_credentials
from orderbook.client.transport import batches
from orderbook.client.transport import order_stream as client
from orderbook.protocol import tokens
from orderbook.protocol.order_frames import MAX_REQUEST_BYTES
from orderbook.server import node, open_telemetry
from orderbook.server.api import application
from orderbook.server.api.http import calls
from orderbook.server.api.routes import orders
from orderbook.server.api.streams import websockets
from orderbook.server.feeds import publisher
from orderbook.server.orders import entry
from orderbook_operator.api import spec
from orderbook_operator.controller import cluster, groups, nodes, probes, schedule, watches
from orderbook_operator.manifests.pod_template import GRACE_SECONDS
from orderbook_operator.policy import credentials
from raftgroup import tracing
from raftgroup.groups import frames
from raftgroup.groups import member as group
from raftgroup.groups.admission import log_queue, proposals
from raftgroup.groups.lifecycle import recovery
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica import replica, snapshots
from raftgroup.network import addresses, certificates, http_server, messages
from raftgroup.network.types import NetworkOptions
from raftgroup.sessions import envelope
from raftgroup.streams.frames import MAX_MESSAGE_BYTES

REPLICA, NETWORK, FEEDS = ReplicaOptions(), NetworkOptions(), publisher.FeedOptions()
ASCENDING = {
    "a batch fits a session": (batches.BATCH_BYTES + book.MAX_COMMAND_BYTES, envelope.MAX_BODY_BYTES),
    "commands fit a request": (
        max(batches.BATCH_COMMANDS, group.BATCH_COMMANDS, orders.MAX_ORDERS),
        envelope.MAX_COMMANDS,
    ),
    "a request fits a stream and a budget": (
        envelope.MAX_BODY_BYTES + tracing.MAX_CONTEXT_BYTES,
        MAX_REQUEST_BYTES,
        http_server.UNAUTHENTICATED_BYTES,
        REPLICA.max_pending_bytes * 3 // 8,
    ),
    "a body needs no token": (application.MAX_BODY_BYTES + tokens.MAX_TOKEN_BYTES, http_server.UNAUTHENTICATED_BYTES),
    "entries fit a frame": (
        max(proposals.PROPOSE_BYTES, REPLICA.max_append_bytes) + MAX_REQUEST_BYTES,
        frames.MAX_FRAME_BYTES,
        messages.MAX_FRAME_BYTES,
        messages.MAX_MESSAGE_BYTES - messages.HEADER_BYTES,
        NETWORK.max_queue_bytes,
    ),
    "appends fit the queue": (REPLICA.max_append_bytes, REPLICA.max_inflight_bytes, NETWORK.max_queue_bytes // 2),
    "chunks and topics fit a frame": (2 * max(REPLICA.snapshot_chunk_bytes, MAX_MESSAGE_BYTES), frames.MAX_FRAME_BYTES),
    "small requests share an entry": (
        2 * (envelope.JOINED_BODY_BYTES + log_queue.REQUEST_BYTES),
        log_queue.JOINED_BYTES,
        envelope.MAX_BODY_BYTES,
    ),
    "a replayed request costs less than a live one": (1, replica.REPLAY_BYTES, log_queue.REQUEST_BYTES),
    "addresses fit a control message": (2 * addresses.MAX_SHARED_BYTES, messages.MAX_CONTROL_BYTES),
    "a subject can trade": (tokens.MAX_SUBJECT_BYTES, envelope.MAX_PRINCIPAL_BYTES, book.MAX_TRADER),
    "a client reads any token": (tokens.MAX_TOKEN_BYTES, client_credentials.MAX_TOKEN_BYTES),
    "each order has an event": (orders.MAX_ORDERS, calls.MAX_EVENTS, MOST_NAMED),
    "a reader is not dropped for one write": (
        2 * max(FEEDS.ahead_bytes, entry.JOINED_REPLY_BYTES),
        websockets.MAX_QUEUED_BYTES,
    ),
    "spans wait during an export": (2 * 512, open_telemetry.MAX_QUEUED),
    "a client retries before its session ends": (
        client.CHECK_SECONDS,
        client.UNAVAILABLE_SECONDS,
        REPLICA.proposal_timeout,
        client.REPLY_TIMEOUT_SECONDS,
        async_client.SESSION_TIMEOUT_MS / 1000 / 2,
    ),
    "a lost chunk is repeated": (REPLICA.tick, snapshots.RESEND_SECONDS, snapshots.GIVE_UP_SECONDS / 4),
    "a recovery waits for members": (NETWORK.ping_every, recovery.ASK_SECONDS, nodes.CHANGE_SECONDS / 2),
    "the operator waits for a change": (REPLICA.proposal_timeout, nodes.CHANGE_SECONDS),
    "a slow reconciliation ends": (
        nodes.LOOK_SECONDS + nodes.CHANGE_SECONDS + 2 * cluster.REQUEST_SECONDS,
        groups.TIMEOUT_SECONDS,
        probes.STALLED_SECONDS - schedule.CONVERGED_DELAY,
    ),
    "a namespace leaves slots": (2, groups.MAX_PER_NAMESPACE, groups.MAX_CONCURRENT // 2),
    "watches have time to start": (watches.CONNECT_SECONDS, watches.REQUEST_SECONDS, watches.START_SECONDS),
    "a node stops before it is killed": (
        node.LEADER_TRANSFER_SECONDS
        + websockets.CLOSE_SECONDS
        + 2 * http_server.SHUTDOWN_SECONDS
        + open_telemetry.CLOSE_SECONDS,
        GRACE_SECONDS,
    ),
    "the operator reads all pairs": (spec.MAX_PAIRS, book.MAX_PAIRS, nodes.ANSWER_BYTES // 300),
    "nodes load all keys": (credentials.MAX_TOKEN_KEYS + 1, tokens.MAX_KEYS),
    "a cached token outlives its use": (
        nodes.TOKEN_KEPT_SECONDS + groups.TIMEOUT_SECONDS + credentials.SKEW,
        credentials.ADMIN_TOKEN_LIFETIME,
    ),
    "certificates tolerate the same clocks": (credentials.SKEW, certificates.BACKDATED_SECONDS),
    "an authority outlives its certificates": (
        credentials.ANNOUNCED + credentials.CERTIFICATE_LIFETIME,
        credentials.AUTHORITY_RENEWED_BEFORE,
    ),
}


@pytest.mark.parametrize("values", ASCENDING.values(), ids=ASCENDING)
def test_related_limits_are_in_order(values):
    assert [(low, high) for low, high in pairwise(values) if low > high] == []
