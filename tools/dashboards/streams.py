"""Connections of clients: order entry, feeds, HTTP and authentication."""

from __future__ import annotations

from grafana_foundation_sdk.models import dashboard

from tools.dashboards import events, variables
from tools.dashboards.layout import Row, build
from tools.dashboards.panel import above, below
from tools.dashboards.panels import buckets, graph, number
from tools.dashboards.queries import BY_POD, Query, greatest, increase, of_member, quantile, rate, total
from tools.dashboards.streams_fix import fix

_BY_FEED = BY_POD + " {{feed}}"
_HTTP = "orderbook_http_request_seconds"
DAY = 86_400


def streams() -> dashboard.Dashboard:
    return build(
        uid="orderbook-streams",
        description="Order entry, feeds, HTTP requests and authentication at the selected pods, and the FIX gateway.",
        variables=[variables.datasource(), variables.namespace(), variables.group(), variables.pod()],
        events=[
            events.leader_changes(),
            events.restarts(),
            events.rolling_updates(),
            events.operator_actions(enable=False),
        ],
        rows=[
            Row("Summary", _summary()),
            Row("Order entry", _producers()),
            Row("Feeds", _consumers()),
            Row("HTTP", _http()),
            Row("Authentication", _access()),
            Row("FIX gateway", fix()),
        ],
    )


def _rates(metric: str, legend: str = BY_POD) -> Query:
    return Query(total("namespace, pod", rate(of_member(metric))), legend)


def _feed(metric: str) -> Query:
    return Query(greatest("namespace, pod, feed", of_member(metric)), _BY_FEED)


def _summary() -> list[dashboard.Panel]:
    failed = total("", rate(of_member(f"{_HTTP}_count", 'status="5xx"')))
    ends = f"min({of_member('orderbook_certificate_expiry_timestamp_seconds')}) - time()"
    slow = total("", increase(of_member("orderbook_stream_slow_consumers_total"), "$__range"))
    return [
        number(
            "Order streams",
            "count:streams",
            "Open connections of clients that send orders.",
            Query(total("", of_member("orderbook_stream_producers")), ""),
            width=4,
        ),
        number(
            "Consumers",
            "count:consumers",
            "Subscriptions to all feeds.",
            Query(total("", of_member("orderbook_stream_consumers")), ""),
            width=4,
        ),
        number(
            "Largest lag",
            "count:entries",
            "Log entries that the slowest consumer has not received yet.",
            Query(greatest("", of_member("orderbook_stream_lag_entries")), ""),
            limits=above(1_000, 10_000),
            width=4,
        ),
        number(
            "Disconnected consumers",
            "count:consumers",
            "Consumers that were too slow, in the selected time. They can resume where they stopped.",
            Query(slow, ""),
            limits=((None, "green"), (0.5, "orange")),
            width=4,
        ),
        number(
            "HTTP server errors",
            "percentunit",
            "Share of requests with status 5xx. Status 503 means that the node cannot serve now; clients try another "
            "one.",
            Query(f"({failed} or vector(0)) / {total('', rate(of_member(f'{_HTTP}_count')))}", ""),
            limits=above(0.001, 0.01),
            width=4,
        ),
        number(
            "Next certificate expires in",
            "s",
            "The operator normally renews certificates 30 days before they expire.",
            Query(ends, ""),
            limits=below(14 * DAY, 3 * DAY),
            empty="no TLS",
            width=4,
        ),
    ]


def _producers() -> list[dashboard.Panel]:
    return [
        graph(
            "Order streams",
            "count:streams",
            "Open connections by pod. When a node stops, its clients connect to the others.",
            Query(greatest("namespace, pod", of_member("orderbook_stream_producers")), BY_POD),
        ),
        graph(
            "Batches from order streams",
            "count:batches/s",
            "Each batch counts once, whatever its size.",
            _rates("orderbook_stream_messages_in_total"),
        ),
        graph(
            "Accepted requests",
            "count:batches/s",
            "From order streams and HTTP. The nodes forward them to the leader.",
            _rates("orderbook_proposals_total"),
        ),
    ]


def _consumers() -> list[dashboard.Panel]:
    return [
        graph(
            "Consumers by feed",
            "count:consumers",
            "Subscriptions to fills, events and book changes.",
            _feed("orderbook_stream_consumers"),
        ),
        graph(
            "Lag by feed",
            "count:entries",
            "Lag of the slowest consumer. Consumers that are too far behind are disconnected.",
            _feed("orderbook_stream_lag_entries"),
            limits=above(1_000, 10_000),
        ),
        graph(
            "Send queue",
            "bytes",
            "Data that consumers have not read yet, because their program or network is too slow.",
            _feed("orderbook_stream_queue_bytes"),
            limits=above(16 << 20, 64 << 20),
        ),
        graph("Sent data", "Bps", "To all consumers of a pod.", _rates("orderbook_stream_bytes_total")),
        graph(
            "Sent frames",
            "count:frames/s",
            "To all consumers of a pod.",
            _rates("orderbook_stream_frames_total"),
        ),
        graph(
            "Subscriptions and resumes",
            "count:subscriptions/s",
            "Resumed subscriptions are those of clients that reconnected, for example after a node stopped.",
            _rates("orderbook_stream_subscriptions_total", BY_POD + " all"),
            _rates("orderbook_stream_resumes_total", BY_POD + " resumed"),
        ),
        graph(
            "Disconnected consumers",
            "count:consumers/s",
            "Consumers that were too slow (slow_consumer). If one is disconnected repeatedly, check its program and "
            "network.",
            _rates("orderbook_stream_slow_consumers_total"),
            limits=above(0.1),
            width=12,
        ),
        graph(
            "Gaps and resets",
            "count:consumers/s",
            "Gap: the node no longer has the events that a consumer needs. Reset: the position is from before the "
            "recovery of a lost majority.",
            _rates("orderbook_stream_gaps_total", BY_POD + " gap"),
            _rates("orderbook_stream_resets_total", BY_POD + " reset"),
            limits=above(0.1),
            width=12,
        ),
    ]


def _http() -> list[dashboard.Panel]:
    bucket = of_member(f"{_HTTP}_bucket")
    requests = rate(of_member(f"{_HTTP}_count"))
    return [
        graph(
            "Requests by route",
            "reqps",
            "'none' stands for paths that match no route. WebSockets are not included.",
            Query(total("route", requests), "{{route}}"),
        ),
        graph(
            "Requests by status",
            "reqps",
            "4xx: the request was wrong or not permitted. 5xx: an error of the node, or no leader.",
            Query(total("status", requests), "{{status}}"),
            stacked=True,
        ),
        graph(
            "Latency by route, p99",
            "s",
            "At the selected pods. Reads with min_index include the wait until that index is applied.",
            Query(quantile(0.99, bucket, "route"), "{{route}}"),
            limits=above(0.25, 1),
        ),
        buckets(
            "HTTP latency",
            "Of all routes at the selected pods.",
            Query(total("le", rate(bucket)), "{{le}}"),
            width=12,
        ),
        graph(
            "Lost traces",
            "count:spans/s",
            "Spans that no collector accepted, and invalid trace contexts of clients. Orders are not delayed.",
            _rates("orderbook_trace_spans_dropped_total", BY_POD + " spans dropped"),
            _rates("orderbook_trace_contexts_ignored_total", BY_POD + " contexts ignored"),
            limits=above(1),
            width=12,
            empty="tracing is not configured",
        ),
    ]


def _access() -> list[dashboard.Panel]:
    refused = total("reason", rate(of_member("orderbook_tokens_refused_total")))
    failures = total("namespace, pod, listener", rate(of_member("orderbook_handshake_failures_total")))
    reloads = total("namespace, pod, result", increase(of_member("orderbook_credential_reloads_total")))
    ends = of_member("orderbook_certificate_expiry_timestamp_seconds")
    return [
        graph(
            "Rejected tokens",
            "count:requests/s",
            "By reason, such as an expired token or an unknown key.",
            Query(refused, "{{reason}}"),
            limits=above(1),
            empty="no tokens in use",
            width=6,
        ),
        graph(
            "Failed TLS handshakes",
            "count:connections/s",
            "By port. A steady rate means a client without TLS, or one with an unknown certificate.",
            Query(failures, BY_POD + " {{listener}}"),
            limits=above(1),
            width=6,
        ),
        graph(
            "Certificates expire in",
            "s",
            "By pod, for peers and for clients. Each renewal is a step up.",
            Query(f"{greatest('namespace, pod, certificate', ends)} - time()", BY_POD + " {{certificate}}"),
            limits=below(14 * DAY, 3 * DAY),
            empty="no TLS",
            width=6,
        ),
        graph(
            "Reloaded credentials",
            "count:files",
            "Changed files with certificates and keys. If a node rejects a file, it continues with the old one.",
            Query(reloads, BY_POD + " {{result}}"),
            width=6,
        ),
    ]
