"""The HTTP server for probes and metrics.

=========  ===========================================================================================================
/livez     fails if the event loop is blocked, or if lease attempts or reconciliations have stalled for
           ``STALLED_SECONDS``. Failed reconciliations do not matter, since a restart would not help
/readyz    fails if a part of the cluster cannot be watched. Such a watch is repaired automatically
/metrics   see ``metrics``
=========  ===========================================================================================================
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from aiohttp import web
from prometheus_client.exposition import choose_encoder

from orderbook_operator.controller.metrics import Metrics

STALLED_SECONDS = 180.0


class OperatorHealth:
    """The state that the probes report."""

    def __init__(self) -> None:
        self.since_lease_attempt: Callable[[], float] = lambda: 0.0
        self.since_reconciliation: Callable[[], float] = lambda: 0.0
        self.why_not_watching: Callable[[], str] = lambda: "the watches are not open yet"

    def why_not_alive(self) -> str:
        """Return the reason why the operator should be restarted, or ""."""
        for what, since in (
            ("attempt for the lease", self.since_lease_attempt),
            ("reconciliation", self.since_reconciliation),
        ):
            if since() > STALLED_SECONDS:
                return f"no {what} has ended for {since():.0f} s"
        return ""

    def why_not_ready(self) -> str:
        return self.why_not_watching()


def application(health: OperatorHealth, metrics: Metrics) -> web.Application:
    made = web.Application()
    made.router.add_get("/livez", _answer(health.why_not_alive))
    made.router.add_get("/readyz", _answer(health.why_not_ready))

    async def scrape(request: web.Request) -> web.Response:
        encode, content_type = choose_encoder(request.headers.get("Accept", ""))
        return web.Response(body=encode(metrics.registry), headers={"Content-Type": content_type})

    made.router.add_get("/metrics", scrape)
    return made


def _answer(probe: Callable[[], str]) -> Callable[[web.Request], Awaitable[web.Response]]:
    async def answer(_request: web.Request) -> web.Response:
        reason = probe()
        return web.json_response({"ok": not reason, "reason": reason}, status=503 if reason else 200)

    return answer
