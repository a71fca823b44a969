"""Traces of orders through real processes, as received by an OpenTelemetry collector."""

from __future__ import annotations

import asyncio
import os
import signal
from collections.abc import Sequence
from pathlib import Path

import aiohttp
import pytest

pytest.importorskip("opentelemetry.sdk", reason="the extra `tracing` is not installed")

from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from orderbook import AsyncClient
from orderbook.server.endpoints import Endpoints
from orderbook.server.open_telemetry import OpenTelemetryTracer
from support.ports import free_ports
from support.process.collectors import CollectedSpan, collecting
from support.process.processes import KEY, SECONDS, STABLE_LEADER, command, running_group, until

PAIR = "ETH/USDC"
TRACE = "0af7651916cd43dd8448eb211c80319c"
CALLER = "b7ad6b7169203331"
BASE = ("--auth", "none", "--key", KEY, "--peer-port", 0, "--client-port", 0, "--probe-port", 0)


@pytest.fixture(autouse=True)
def quick_export(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("OTEL_BSP_SCHEDULE_DELAY", "50")


class TracedProgram:
    """A client program that traces itself."""

    def __init__(self) -> None:
        self.exporter = InMemorySpanExporter()
        self.provider = TracerProvider(shutdown_on_exit=False)
        self.provider.add_span_processor(SimpleSpanProcessor(self.exporter))
        self.tracer = OpenTelemetryTracer(self.provider)

    def execute(self) -> CollectedSpan:
        """Return the newest ``orderbook.execute`` span."""
        span = [span for span in self.exporter.get_finished_spans() if span.name == "orderbook.execute"][-1]
        assert span.context is not None and span.start_time is not None and span.end_time is not None
        trace, id = f"{span.context.trace_id:032x}", f"{span.context.span_id:016x}"
        parent = f"{span.parent.span_id:016x}" if span.parent is not None else ""
        return CollectedSpan("client", span.name, trace, id, parent, span.start_time, span.end_time, {}, "")


def one(spans: Sequence[CollectedSpan], name: str, node: str) -> CollectedSpan:
    [span] = [span for span in spans if (span.name, span.node) == (name, node)]
    return span


async def test_one_trace_covers_an_order_from_the_client_to_the_fill(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with asyncio.timeout(SECONDS), collecting() as collector:
        monkeypatch.setenv("ORDERBOOK_TRACING__ENDPOINT", collector.url)
        monkeypatch.setenv("ORDERBOOK_TRACING__SAMPLE_RATIO", "0")
        async with running_group(tmp_path, pairs=[PAIR], environment=STABLE_LEADER) as running:
            leader = (await running.leader()).name
            edge = next(node for node in running.group.nodes if node.name != leader)
            address = running.group.addresses()[running.group.nodes.index(edge)]
            program = TracedProgram()
            client = AsyncClient(address, tracer=program.tracer, timeout=SECONDS)
            fills = await client.fills()
            await client.place("ask", PAIR, 5, 100, id=1, trader="alice")
            with program.provider.get_tracer("program").start_as_current_span("trade") as trade:
                outcome = await client.place("bid", PAIR, 5, 100, id=2, trader="bob")
            assert (await anext(fills)).bid_order_id == 2
            execute = program.execute()
            await until(lambda: len(collector.of(execute.trace)) == 9, "all spans of the second order arrived")
            await client.close()
    spans = collector.of(execute.trace)
    assert execute.parent == f"{trade.get_span_context().span_id:016x}"
    propose = one(spans, "raftgroup.propose", edge.name)
    append, commit = one(spans, "raft.append", leader), one(spans, "raft.commit", leader)
    applied, fill = one(spans, "raftgroup.apply", edge.name), one(spans, "orderbook.fill", edge.name)
    for node in running.group.nodes:
        assert {one(spans, name, node.name).parent for name in ("raft.append", "raftgroup.apply")} == {propose.id}
    assert propose.parent == execute.id
    assert {span.parent for span in (commit, fill)} == {propose.id}
    stages = [execute, propose, append, commit, applied, fill]
    assert [span.began for span in stages] == sorted(span.began for span in stages)
    assert commit.ended <= applied.began and applied.ended <= fill.began
    assert applied.ended <= propose.ended <= execute.ended
    index = outcome.sequence[0]
    assert {span.attributes["raftgroup.index"] for span in spans} == {index}
    assert fill.attributes["orderbook.fills"] == 1
    assert propose.attributes == {"raftgroup.commands": 1, "raftgroup.index": index, "raftgroup.outcome": "ok"}
    values = {str(value) for span in spans for value in span.attributes.values()}
    assert values.isdisjoint({"alice", "bob", PAIR, "100"})


async def test_the_traceparent_header_sets_sampling_and_the_parent_span(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with asyncio.timeout(SECONDS), collecting() as collector:
        monkeypatch.setenv("ORDERBOOK_TRACING__ENDPOINT", collector.url)
        monkeypatch.setenv("ORDERBOOK_TRACING__SAMPLE_RATIO", "0")
        async with running_group(tmp_path, size=1, pairs=[PAIR]) as running:
            order = {"pair": PAIR, "side": "bid", "price": 1, "quantity": 1}
            not_sampled = {"traceparent": f"00-{'1' * 32}-{CALLER}-00"}
            sampled = {"traceparent": f"00-{TRACE}-{CALLER}-01", "tracestate": "vendor=1"}
            await running.api.place(order)  # retries until the leader is ready; the requests below do not retry
            for headers in (not_sampled, {"traceparent": "none"}, sampled):
                url = running.group.addresses()[0] + "/v1/orders"
                async with running.http.post(url, json=order, headers=headers) as response:
                    assert response.status == 201
            await until(lambda: len(collector.of(TRACE)) == 4, "all spans of the last order arrived")
            metrics = await scraped(running.http, running.group.nodes[0].endpoints())
    assert {span.trace for span in collector.spans} == {TRACE}
    [propose] = [span for span in collector.spans if span.name == "raftgroup.propose"]
    assert propose.parent == CALLER
    assert "orderbook_trace_contexts_ignored_total 1.0" in metrics
    assert "orderbook_trace_spans_dropped_total 0.0" in metrics


async def test_an_unreachable_collector_drops_spans_but_no_orders(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ORDERBOOK_TRACING__ENDPOINT", f"http://127.0.0.1:{free_ports(1)}")
    monkeypatch.setenv("ORDERBOOK_TRACING__SAMPLE_RATIO", "1")
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_TRACES_TIMEOUT", "1")
    async with asyncio.timeout(SECONDS), running_group(tmp_path, size=1, pairs=[PAIR]) as running:
        [node] = running.group.nodes
        for id in range(1, 21):
            await running.api.place({"id": id, "pair": PAIR, "side": "bid", "price": 1, "quantity": 1})
        while "orderbook_trace_spans_dropped_total 0.0" in await scraped(running.http, node.endpoints()):  # noqa: ASYNC110
            await asyncio.sleep(0.05)
        assert node.process is not None
        os.kill(node.process.pid, signal.SIGTERM)
        assert await node.process.wait() == 0


async def test_a_node_without_the_extra_runs_untraced_and_refuses_to_trace(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    absent = tmp_path / "absent" / "opentelemetry"
    absent.mkdir(parents=True)
    (absent / "__init__.py").write_text("raise ModuleNotFoundError('no opentelemetry here')\n")
    path = os.environ.get("PYTHONPATH")
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join([str(absent.parent), *([path] if path else [])]))
    async with asyncio.timeout(SECONDS):
        async with running_group(tmp_path / "group", size=1, pairs=[PAIR]) as running:
            await running.api.place({"id": 1, "pair": PAIR, "side": "bid", "price": 1, "quantity": 1})
        monkeypatch.setenv("ORDERBOOK_TRACING__ENDPOINT", "http://127.0.0.1:4318")
        refused = await command("node", *BASE, "--name", "a", "--data", tmp_path / "d", "--initial-size", 1)
    assert refused.code == 2, refused.err
    assert "tracing.endpoint = 'http://127.0.0.1:4318' requires the extra `tracing`" in refused.err


async def scraped(http: aiohttp.ClientSession, endpoints: Endpoints | None) -> str:
    assert endpoints is not None
    async with http.get(f"{endpoints.probes}/metrics") as response:
        return await response.text()
