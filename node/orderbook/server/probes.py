"""Health checks and metrics of a node, as plain HTTP on a separate port for the cluster.

=========  ======================================================================================
/livez     the event loop runs and Raft's clock ticks; otherwise the node must be restarted
/readyz    the node serves clients: it knows a leader, has caught up with it, and isn't stopping
/startupz  the node has recovered its data directory
/metrics   metrics for Prometheus
=========  ======================================================================================

Each check returns 200, or 503 with a reason. They work before the node belongs to a group. A standby is ready when it
answers queries.

This port has no authentication. ``Scraper`` therefore limits the time that the node spends on scrapes.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable

from aiohttp import hdrs, web
from aiohttp.typedefs import Handler

from orderbook.server.api.http.access import HostNames
from orderbook.server.health import NodeHealth
from orderbook.server.metrics.exposition import Metrics, Scraper
from raftgroup.lowlevel.member import administration
from raftgroup.runtime import Runtime


def probe_application(runtime: Runtime, health: NodeHealth, names: HostNames | None = None) -> web.Application:
    """Return the application for probes and metrics. ``names`` are the accepted values of the Host header."""
    known = names if names is not None else HostNames()

    @web.middleware
    async def check_host(request: web.Request, handler: Handler) -> web.StreamResponse:
        if problem := known.problem(request.headers.get(hdrs.HOST)):
            raise web.HTTPForbidden(text=problem)
        return await handler(request)

    application = web.Application(middlewares=[check_host])
    probes: dict[str, Callable[[], str]] = {
        "/livez": lambda: why_not_alive(runtime, health),
        "/readyz": lambda: why_not_ready(health),
        "/startupz": lambda: "" if health.group is not None else "recovering the data directory",
    }
    for path, probe in probes.items():
        application.router.add_get(path, _answer(probe))
    worker = runtime.worker("metrics")
    scraper = Scraper(runtime, worker, Metrics(runtime, health))

    async def scrape(request: web.Request) -> web.Response:
        text, content_type = await scraper.scrape(request.headers.get("Accept", ""))
        return web.Response(body=text, headers={"Content-Type": content_type})

    async def close_worker(_application: web.Application) -> AsyncIterator[None]:
        yield
        worker.close()

    application.router.add_get("/metrics", scrape)
    application.cleanup_ctx.append(close_worker)
    return application


def why_not_alive(runtime: Runtime, health: NodeHealth) -> str:
    """Return why the node must be restarted, or "" if it works."""
    return "" if health.group is None else administration.why_not_alive(runtime, health.group)


def why_not_ready(health: NodeHealth) -> str:
    """Return why the node doesn't serve clients, or "" if it does."""
    group = health.group
    if health.draining:
        return "draining"
    if group is None:
        return "starting"
    if health.peers is not None and health.peers.names.refusal:
        return f"name_taken: {health.peers.names.refusal}"
    return administration.why_not_ready(group)


def _answer(probe: Callable[[], str]) -> Callable[[web.Request], Awaitable[web.Response]]:
    async def answer(_request: web.Request) -> web.Response:
        reason = probe()
        document = {"ok": not reason, "reason": reason}
        return web.json_response(document, status=503 if reason else 200)

    return answer
