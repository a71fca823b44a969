"""An OpenTelemetry collector that receives spans by OTLP over HTTP and keeps them in memory."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import NamedTuple

from aiohttp import web
from aiohttp.test_utils import TestServer
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import (
    ExportTraceServiceRequest,
    ExportTraceServiceResponse,
)


class CollectedSpan(NamedTuple):
    """A span exported by ``node``. Ids are hexadecimal; times are nanoseconds since 1970."""

    node: str
    name: str
    trace: str
    id: str
    parent: str
    began: int
    ended: int
    attributes: dict[str, str | int]
    error: str


class Collector:
    def __init__(self) -> None:
        self.url = ""
        self.spans: list[CollectedSpan] = []

    def of(self, trace: str) -> list[CollectedSpan]:
        return [span for span in self.spans if span.trace == trace]

    async def take(self, request: web.Request) -> web.Response:
        for batch in ExportTraceServiceRequest.FromString(await request.read()).resource_spans:
            resource = {pair.key: pair.value.string_value for pair in batch.resource.attributes}
            assert resource["service.name"] == "orderbook"
            for span in (span for scope in batch.scope_spans for span in scope.spans):
                attributes = {pair.key: pair.value.string_value or pair.value.int_value for pair in span.attributes}
                self.spans.append(
                    CollectedSpan(
                        resource["service.instance.id"],
                        span.name,
                        span.trace_id.hex(),
                        span.span_id.hex(),
                        span.parent_span_id.hex(),
                        span.start_time_unix_nano,
                        span.end_time_unix_nano,
                        attributes,
                        span.status.message,
                    )
                )
        body = ExportTraceServiceResponse().SerializeToString()
        return web.Response(body=body, content_type="application/x-protobuf")


@asynccontextmanager
async def collecting() -> AsyncIterator[Collector]:
    collector = Collector()
    application = web.Application()
    application.router.add_post("/v1/traces", collector.take)
    async with TestServer(application) as server:
        collector.url = str(server.make_url("")).rstrip("/")
        yield collector
