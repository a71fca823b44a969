"""``kubectl orderbook top`` on a terminal, with simulated metrics and port-forwards."""

from __future__ import annotations

import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from orderbook_operator.api import names
from support.operator.node_metrics import Node
from support.operator.plugin_cluster import plugin_cluster
from support.terminal.terminal import CTRL_C, Terminal, terminal

TOP = (sys.executable, "-c", "from orderbook_operator.plugin import main; main()", "top", "eth", "--interval", "0.2")


@asynccontextmanager
async def forwarded(
    nodes: dict[str, Node], directory: Path, monkeypatch: pytest.MonkeyPatch
) -> AsyncIterator[dict[str, TestServer]]:
    """Run a cluster with these pods, and a server for the metrics of each one. Yield the servers by pod."""
    servers = {}
    for pod, node in nodes.items():

        async def metrics(_request: web.Request, node: Node = node) -> web.Response:
            return web.Response(text=node.text())

        application = web.Application()
        application.router.add_get("/metrics", metrics)
        servers[pod] = TestServer(application)
        await servers[pod].start_server()
    ports = {pod: server.port for pod, server in servers.items()}
    with plugin_cluster(directory) as cluster:
        cluster.group()
        for pod in nodes:
            cluster.pod(pod)
        cluster.kubectl(
            monkeypatch,
            f"port = {ports}[next(word for word in sys.argv if word.startswith('pod/'))[4:]]\n"
            f"for remote in ({names.CLIENT_PORT}, {names.PROBE_PORT}):\n"
            "    print(f'Forwarding from 127.0.0.1:{port} -> {remote}', flush=True)\n"
            "time.sleep(1000)\n",
        )
        monkeypatch.setenv("KUBECONFIG", str(cluster.kubeconfig))
        try:
            yield servers
        finally:
            for server in servers.values():
                await server.close()


def row(shown: Terminal, name: str) -> list[str]:
    """Return the cells after ``name`` in its row. A drawing arrives in parts, so they may be incomplete."""
    return next((line.split()[1:] for line in shown.lines if line.startswith(f"{name} ")), [])


def three() -> dict[str, Node]:
    return {"eth-0": Node(), "eth-1": Node("leader", eth_0=12, eth_2=0), "eth-2": Node()}


async def test_leader_nodes_and_pairs_are_updated(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    nodes = three()
    async with forwarded(nodes, tmp_path, monkeypatch) as servers, terminal(*TOP) as shown:
        await shown.shows("leader eth-1", "term 4", "fsync p50 ms", "A/B")
        await shown.until(lambda one: row(one, "eth-0")[:2] == ["follower", "4"] and "12" in row(one, "eth-0"), "lag")
        await shown.until(lambda one: row(one, "A/B")[:3] == ["299", "301", "2"], "the best prices")

        nodes["eth-0"].term = nodes["eth-2"].term = 5
        nodes["eth-2"].role = "leader"
        await servers["eth-1"].close()
        await shown.shows("leader eth-2", "leader eth-2, term 5 (before: eth-1, term 4)")
        await shown.until(lambda one: any(line.startswith("eth-1: ") for line in one.lines), "the node that is down")

        shown.resize(60, 20)
        await shown.until(lambda one: "fsync" not in one.text and "eth-2" in one.text, "fewer columns")
        await shown.until(lambda one: {"role", "ready", "orders/s", "lag"} <= {*row(one, "member")}, "the main columns")
        await shown.until(lambda one: row(one, "eth-0")[:1] + row(one, "eth-2")[:1] == ["follower", "leader"], "roles")
        shown.press(CTRL_C)
        assert await shown.ended() == 0
        assert shown.is_restored


async def test_the_loss_of_all_nodes_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    async with forwarded(three(), tmp_path, monkeypatch) as servers, terminal(*TOP) as shown:
        await shown.shows("leader eth-1")
        for server in servers.values():
            await server.close()
        await shown.shows("no node has answered since", "leader eth-1")
        shown.press(CTRL_C)
        assert await shown.ended() == 0
