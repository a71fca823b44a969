"""Metrics of the process: versions, the event loop, credentials and traces."""

from __future__ import annotations

import platform
from collections.abc import Iterator

from prometheus_client.core import Metric

from orderbook.book import FORM
from orderbook.installation import program_version
from orderbook.server.api.http.access import TokenAccess
from orderbook.server.health import NodeHealth
from orderbook.server.metrics.families import Family

BUILD = Family.gauge(
    "orderbook_build_info",
    "Versions of the program and of Python, and whether the matching engine is compiled.",
    *("version", "engine", "python"),
)
LOOP_STALL = Family.gauge(
    "orderbook_loop_stall_seconds", "Longest time that the event loop was blocked in the last 15 to 30 s."
)
LOOP_OWN_STALL = Family.gauge(
    "orderbook_loop_own_stall_seconds",
    "Like orderbook_loop_stall_seconds, without the wait for a processor.",
)

EXPIRY = Family.gauge(
    "orderbook_certificate_expiry_timestamp_seconds",
    "Time at which the loaded certificate chain expires. Absent without a certificate.",
    "certificate",
)
RELOADS = Family.counter(
    "orderbook_credential_reloads", "Changed credential files, by whether the node loaded or refused them.", "result"
)
HANDSHAKES = Family.counter(
    "orderbook_handshake_failures",
    "Connections that failed in the handshake, or were closed before they authenticated.",
    "listener",
)
TOKENS_REFUSED = Family.counter(
    "orderbook_tokens_refused", "Rejected tokens, by reason. Absent if authentication is off.", "reason"
)

SPANS_DROPPED = Family.counter(
    "orderbook_trace_spans_dropped",
    "Spans dropped because the collector was unreachable or too slow. Absent if tracing is off.",
)
CONTEXTS_IGNORED = Family.counter(
    "orderbook_trace_contexts_ignored",
    "Invalid or oversized trace contexts from clients. Absent if tracing is off.",
)

FAMILIES = (
    *(BUILD, LOOP_STALL, LOOP_OWN_STALL),
    *(EXPIRY, RELOADS, HANDSHAKES, TOKENS_REFUSED),
    *(SPANS_DROPPED, CONTEXTS_IGNORED),
)


def process_metrics(health: NodeHealth) -> Iterator[Metric]:
    yield BUILD.by([((program_version(), FORM, platform.python_version()), 1)])
    if health.loop is not None:
        yield LOOP_STALL.of(health.loop.delay.value)
        yield LOOP_OWN_STALL.of(health.loop.own_delay.value)
    yield from _security(health)
    yield from _tracing(health)


def _security(health: NodeHealth) -> Iterator[Metric]:
    if health.credentials is not None:
        report = health.credentials.current.report
        chains = (("peers", report.certificate_expires), ("clients", report.client_certificate_expires))
        yield EXPIRY.by(([name], expires) for name, expires in chains if expires is not None)
        yield RELOADS.by([(["loaded"], health.credentials.loaded), (["refused"], health.credentials.refused)])
    failures = {
        listener: health.refused_connections[key]
        for listener, key in (("clients", "client_port"), ("probes", "probe_port"))
    }
    if health.peers is not None:
        failures["peers"] = health.peers.counts.failed_accepts
    yield HANDSHAKES.by(([listener], count) for listener, count in failures.items())
    if isinstance(health.access, TokenAccess):
        refused = health.access.refused
        yield TOKENS_REFUSED.by(([reason.value.removeprefix("token_")], count) for reason, count in refused.items())


def _tracing(health: NodeHealth) -> Iterator[Metric]:
    if health.tracing is None:
        return
    yield SPANS_DROPPED.of(health.tracing.dropped)
    spans = health.group.replica.spans if health.group is not None and health.group.replica is not None else None
    if spans is not None:
        yield CONTEXTS_IGNORED.of(spans.ignored)
