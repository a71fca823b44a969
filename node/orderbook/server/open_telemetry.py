"""Traces with OpenTelemetry. This module requires the extra ``tracing`` and is imported only if tracing is on.

``OpenTelemetryTracer`` implements ``raftgroup.tracing.Tracer``. A program that already uses OpenTelemetry creates one
with its own provider. A node uses ``NodeTracing``, which sends spans to a collector with OTLP over HTTP. A thread of
the SDK sends them in batches, so the event loop never waits. Spans are dropped and counted if the queue is full or the
collector fails.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from threading import Thread

from opentelemetry.context import Context as OtelContext
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import OTELResourceDetector, Resource
from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor, SpanExporter, SpanExportResult
from opentelemetry.sdk.trace.sampling import ParentBasedTraceIdRatio
from opentelemetry.trace import Span as SdkSpan
from opentelemetry.trace import SpanKind, Status, StatusCode, get_tracer
from opentelemetry.trace import TracerProvider as AnyProvider
from opentelemetry.trace.propagation import set_span_in_context
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator

from raftgroup.tracing import Attributes, Context, Kind, Span

MAX_QUEUED = 4096  # spans that wait for the collector
CLOSE_SECONDS = 1.0  # for sending the last spans when the node stops
_MAX_DRIFT_NS = 10_000_000  # a larger difference means that the wall clock was set
_PROPAGATOR = TraceContextTextMapPropagator()
_KINDS = {Kind.INTERNAL: SpanKind.INTERNAL, Kind.CLIENT: SpanKind.CLIENT, Kind.SERVER: SpanKind.SERVER}


class OpenTelemetryTracer:
    """Creates spans with ``provider``, by default the program's global one."""

    def __init__(self, provider: AnyProvider | None = None) -> None:
        self._tracer = get_tracer("orderbook", tracer_provider=provider)
        self._clock = _SpanClock()

    def begin(self, name: str, parent: Context | None, at: float, kind: Kind = Kind.INTERNAL) -> Span | None:
        otel_context = None if parent is None else _PROPAGATOR.extract(parent, OtelContext())
        span = self._tracer.start_span(name, otel_context, _KINDS[kind], start_time=self._clock.epoch_ns(at))
        return _OpenSpan(span, self._clock) if span.is_recording() else None


class _OpenSpan:
    def __init__(self, span: SdkSpan, clock: _SpanClock) -> None:
        self._span = span
        self._clock = clock

    @property
    def context(self) -> Context:
        carrier: Context = {}
        _PROPAGATOR.inject(carrier, set_span_in_context(self._span, OtelContext()))
        return carrier

    def end(self, at: float, attributes: Attributes, error: str = "") -> None:
        self._span.set_attributes(dict(attributes))
        if error:
            self._span.set_status(Status(StatusCode.ERROR, error))
        self._span.end(self._clock.epoch_ns(at))


class _SpanClock:
    """Converts times of the monotonic clock to times since the epoch.

    The offset is constant until the wall clock is set, so that the spans of a process keep their distances.
    """

    def __init__(self) -> None:
        self._offset_ns = _offset_ns()

    def epoch_ns(self, at: float) -> int:
        if abs(time.time_ns() - time.monotonic_ns() - self._offset_ns) > _MAX_DRIFT_NS:
            self._offset_ns = _offset_ns()
        return int(at * 1e9) + self._offset_ns


def _offset_ns() -> int:
    """Return wall clock minus monotonic clock. Uses the fastest of five readings, because it is the most accurate."""
    readings = []
    for _ in range(5):
        before, wall, after = time.monotonic_ns(), time.time_ns(), time.monotonic_ns()
        readings.append((after - before, wall - (before + after) // 2))
    return min(readings)[1]


class NodeTracing:
    """Sends the traces of a node to a collector.

    ``endpoint`` is the collector's base URL, to which /v1/traces is added. ``sample_ratio`` (0 to 1) is the share of
    batches to trace if the client has not decided whether to trace them. The SDK reads further settings, such as
    headers, certificates and OTEL_SERVICE_NAME, from OTEL_* variables.
    """

    def __init__(self, endpoint: str, sample_ratio: float, node: str, network: str) -> None:
        own = {"service.name": "orderbook", "service.namespace": network, "service.instance.id": node}
        resource = Resource.create(own).merge(OTELResourceDetector().detect())
        exporter = OTLPSpanExporter(endpoint.rstrip("/") + "/v1/traces")
        self._processor = CountingProcessor(exporter, MAX_QUEUED)
        self._provider = TracerProvider(ParentBasedTraceIdRatio(sample_ratio), resource, shutdown_on_exit=False)
        self._provider.add_span_processor(self._processor)
        self.tracer = OpenTelemetryTracer(self._provider)

    @property
    def dropped(self) -> int:
        """Return the number of spans that did not reach the collector since the node started."""
        return self._processor.dropped

    def close(self) -> None:
        """Send the remaining spans. Blocks for up to ``CLOSE_SECONDS``, and drops what is left then."""
        closing = Thread(target=self._provider.shutdown, name="close tracing", daemon=True)
        closing.start()
        closing.join(CLOSE_SECONDS)


class CountingProcessor(BatchSpanProcessor):
    """The SDK's batch processor, which also counts dropped spans.

    The SDK drops spans silently when its queue is full. This class therefore limits the queue itself.
    """

    def __init__(self, exporter: SpanExporter, max_queued: int) -> None:
        self._counted = _CountingExporter(exporter)
        super().__init__(self._counted, max_queue_size=max_queued, max_export_batch_size=min(512, max_queued))
        self._max_queued = max_queued
        self._queued = 0  # since the start
        self._refused = 0

    @property
    def dropped(self) -> int:
        return self._refused + self._counted.failed

    def on_end(self, span: ReadableSpan) -> None:
        """Queue a span. Called on the event loop."""
        if self._queued - self._counted.taken >= self._max_queued:
            self._refused += 1
        else:
            self._queued += 1
            super().on_end(span)


class _CountingExporter(SpanExporter):
    """Counts exported and failed spans. Only the processor's thread changes the numbers."""

    def __init__(self, exporter: SpanExporter) -> None:
        self.taken = 0  # from the queue
        self.failed = 0
        self._exporter = exporter

    def export(self, spans: Sequence[ReadableSpan]) -> SpanExportResult:
        self.taken += len(spans)
        result = self._exporter.export(spans)
        if result is not SpanExportResult.SUCCESS:
            self.failed += len(spans)
        return result

    def shutdown(self) -> None:
        self._exporter.shutdown()
