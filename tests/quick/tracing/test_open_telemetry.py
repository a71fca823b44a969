"""The real tracer with the OpenTelemetry SDK."""

from __future__ import annotations

import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from unittest.mock import Mock

import pytest

from orderbook.server.open_telemetry import OpenTelemetryTracer

pytest.importorskip("opentelemetry.sdk", reason="the extra `tracing` is not installed")

from opentelemetry.sdk.trace import ReadableSpan, TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor, SpanExporter, SpanExportResult
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.sdk.trace.sampling import ParentBasedTraceIdRatio
from opentelemetry.trace import SpanKind, StatusCode

from orderbook.server.open_telemetry import CountingProcessor
from raftgroup.tracing import TRACEPARENT, TRACESTATE, Kind, context_of
from support.tracing.recorded import NOT_SAMPLED, SAMPLED, TRACE

SECONDS = 60.0


class Traced:
    def __init__(self, ratio: float) -> None:
        self.exporter = InMemorySpanExporter()
        self.provider = TracerProvider(ParentBasedTraceIdRatio(ratio), shutdown_on_exit=False)
        self.provider.add_span_processor(SimpleSpanProcessor(self.exporter))
        self.tracer = OpenTelemetryTracer(self.provider)

    def only(self) -> ReadableSpan:
        [span] = self.exporter.get_finished_spans()
        return span


def test_a_span_has_times_parent_and_attributes() -> None:
    traced = Traced(0.0)
    before, now, after = time.time_ns(), time.monotonic(), time.time_ns()
    span = traced.tracer.begin("stage", {**SAMPLED, TRACESTATE: "vendor=1"}, now - 2, Kind.SERVER)
    assert span is not None
    span.end(now - 1.5, {"count": 3})
    finished = traced.only()
    assert (finished.name, finished.kind) == ("stage", SpanKind.SERVER)
    assert finished.context is not None and f"{finished.context.trace_id:032x}" == TRACE
    assert finished.parent is not None and f"{finished.parent.span_id:016x}" == SAMPLED[TRACEPARENT].split("-")[2]
    assert finished.start_time is not None and finished.end_time is not None
    assert finished.end_time - finished.start_time == pytest.approx(500_000_000, abs=1000)
    assert before - 2_100_000_000 < finished.start_time < after - 1_900_000_000
    assert dict(finished.attributes or {}) == {"count": 3}
    assert finished.status.status_code is StatusCode.UNSET
    assert context_of(span.context)[TRACESTATE] == "vendor=1"
    assert span.context[TRACEPARENT] == f"00-{TRACE}-{finished.context.span_id:016x}-01"


def test_the_span_of_a_failed_stage_has_the_error() -> None:
    traced = Traced(1.0)
    span = traced.tracer.begin("stage", None, time.monotonic())
    assert span is not None
    span.end(time.monotonic(), {}, "no_leader")
    assert (traced.only().status.status_code, traced.only().status.description) == (StatusCode.ERROR, "no_leader")


def test_the_parent_determines_the_sampling_and_otherwise_the_ratio() -> None:
    never, always = Traced(0.0).tracer, Traced(1.0).tracer
    assert never.begin("stage", None, 0.0) is None
    assert never.begin("stage", SAMPLED, 0.0) is not None
    assert always.begin("stage", NOT_SAMPLED, 0.0) is None
    assert always.begin("stage", None, 0.0) is not None


def test_without_a_parent_a_span_belongs_to_the_trace_of_the_program() -> None:
    traced = Traced(1.0)
    with traced.provider.get_tracer("program").start_as_current_span("trade") as trade:
        span = traced.tracer.begin("stage", None, time.monotonic())
    assert span is not None
    assert f"{trade.get_span_context().trace_id:032x}" in span.context[TRACEPARENT]


class StuckExporter(SpanExporter):
    """An exporter that blocks until the test releases it."""

    def __init__(self) -> None:
        self.reached = threading.Event()
        self.released = threading.Event()

    def export(self, spans: Sequence[ReadableSpan]) -> SpanExportResult:
        self.reached.set()
        assert self.released.wait(SECONDS)
        return SpanExportResult.FAILURE


@pytest.fixture
def stuck() -> Iterator[StuckExporter]:
    exporter = StuckExporter()
    yield exporter
    exporter.released.set()


def test_dropped_spans_are_counted(stuck: StuckExporter) -> None:
    processor = CountingProcessor(stuck, max_queued=4)
    provider = TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(processor)
    tracer = OpenTelemetryTracer(provider)

    def emit(count: int) -> None:
        for _ in range(count):
            span = tracer.begin("stage", None, time.monotonic())
            assert span is not None
            span.end(time.monotonic(), {})

    emit(4)  # a whole batch, which the exporter takes
    assert stuck.reached.wait(SECONDS)
    emit(7)  # four are queued, three are dropped, and no caller waited for the collector
    assert processor.dropped == 3
    stuck.released.set()
    provider.shutdown()
    assert processor.dropped == 11


def test_opentelemetry_is_not_imported_without_tracing() -> None:
    program = (
        "import sys, orderbook, orderbook.cli, orderbook.server.node, raftgroup.api\n"
        "sys.exit(any(name.split('.')[0] in ('opentelemetry', 'google', 'requests') for name in sys.modules))"
    )
    assert subprocess.run([sys.executable, "-c", program], timeout=SECONDS, check=False).returncode == 0


@pytest.mark.parametrize(("set_by", "followed"), [(10_000_000, False), (10_000_001, True), (-10_000_001, True)])
def test_spans_follow_the_wall_clock_if_it_is_set_by_more_than_ten_milliseconds(monkeypatch, set_by, followed) -> None:
    clock, provider = Mock(monotonic_ns=lambda: 0, time_ns=lambda: 10**12), Mock()
    monkeypatch.setattr("orderbook.server.open_telemetry.time", clock)
    tracer = OpenTelemetryTracer(provider)
    clock.time_ns = lambda: 10**12 + set_by
    tracer.begin("order", None, 0.0)
    assert provider.get_tracer().start_span.call_args.kwargs["start_time"] == 10**12 + set_by * followed
