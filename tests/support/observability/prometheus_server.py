"""Run a temporary Prometheus server on loopback.

It scrapes twice a second and evaluates the chart's rules every second. Targets have the same labels as in Kubernetes
(docs/platform/observability.md).
"""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

import aiohttp
import yaml

from support.observability.rules import PROMETHEUS, RULE_FILES
from support.ports import free_ports


class Target(NamedTuple):
    """A scrape target. ``address`` is host:port; ``labels`` include the job."""

    address: str
    labels: dict[str, str]


class Prometheus:
    """A client for the server of ``running_prometheus``. Rejected queries raise AssertionError."""

    def __init__(self, url: str, targets: Path, http: aiohttp.ClientSession) -> None:
        self._url = url
        self._targets = targets
        self._http = http
        self._at: dict[str, str] = {}  # the time of queries, if it is fixed

    def scrape(self, targets: list[Target]) -> None:
        """Replace the scrape targets."""
        groups = [{"targets": [target.address], "labels": target.labels} for target in targets]
        unfinished = self._targets.with_suffix(".tmp")
        unfinished.write_text(json.dumps(groups))
        unfinished.rename(self._targets)

    async def query(self, expr: str) -> list[dict[str, Any]]:
        """Return the samples of an instant query. Each has ``metric`` (the labels) and ``value`` ([time, text])."""
        found = await self._ask("query", {"query": expr, **self._at})
        return list(found["result"])

    async def fix_time_when(self, expr: str) -> None:
        """Wait for a moment at which ``expr`` has samples, and evaluate all further queries at that moment.

        On a busy machine a scrape can time out, which hides the series of its target until the next one.
        """
        while True:
            self._at = {"time": f"{time.time():.3f}"}
            await asyncio.sleep(1)  # the scrapes that began before have ended then
            if await self.query(expr):
                return

    async def label_values(self, label: str, series: str) -> list[str]:
        return list(await self._ask(f"label/{label}/values", {"match[]": series}))

    async def firing(self) -> set[str]:
        """Return the names of firing and pending alerts."""
        return {alert["metric"]["alertname"] for alert in await self.query("ALERTS")}

    async def _ask(self, path: str, query: dict[str, str]) -> Any:
        async with self._http.get(f"{self._url}/api/v1/{path}", params=query) as answer:
            document = await answer.json()
        assert document["status"] == "success", f"{query}: {document.get('error')}"
        return document["data"]


@asynccontextmanager
async def running_prometheus(directory: Path) -> AsyncIterator[Prometheus]:
    """Run Prometheus with all its files under ``directory``."""
    targets, configuration, log = (directory / name for name in ("targets.json", "prometheus.yaml", "prometheus.log"))
    targets.write_text("[]")
    scraped = {"job_name": "any", "honor_labels": False, "file_sd_configs": [{"files": [str(targets)]}]}
    document = {
        "global": {"scrape_interval": "500ms", "scrape_timeout": "500ms", "evaluation_interval": "1s"},
        "rule_files": list(map(str, RULE_FILES)),
        "scrape_configs": [scraped],
    }
    configuration.write_text(yaml.safe_dump(document))
    address = f"127.0.0.1:{free_ports(1)}"
    with log.open("wb") as output:
        process = await asyncio.create_subprocess_exec(
            str(PROMETHEUS),
            f"--config.file={configuration}",
            f"--storage.tsdb.path={directory / 'storage'}",
            f"--web.listen-address={address}",
            stdout=output,
            stderr=output,
        )
    try:
        async with aiohttp.ClientSession() as http:
            while not await _is_ready(http, address):
                assert process.returncode is None, log.read_text()
                await asyncio.sleep(0.1)
            yield Prometheus(f"http://{address}", targets, http)
    finally:
        with suppress(ProcessLookupError):
            process.terminate()
        await process.wait()


async def _is_ready(http: aiohttp.ClientSession, address: str) -> bool:
    try:
        async with http.get(f"http://{address}/-/ready") as answer:
            return answer.status == 200
    except aiohttp.ClientConnectionError:
        return False
