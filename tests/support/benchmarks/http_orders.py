"""``tests/tools/benchmarks.py http``: post single orders to the leader, one at a time on each keep-alive connection.

This measures the HTTP API itself. The sender shares the machine with the nodes, so it must need far less processor time
than they do. It therefore uses neither ``AsyncClient`` nor an HTTP library: it writes requests that were encoded
before, and reads only the status and the length of each response.
"""

from __future__ import annotations

import asyncio
import json
import re
import sys
from collections.abc import Iterator
from itertools import cycle
from pathlib import Path
from random import Random
from time import perf_counter, process_time
from typing import Any, NamedTuple, cast

import uvloop

from orderbook.bench.nodes import (
    Dialler,
    NodeTimes,
    client_of,
    define_pairs,
    have_equal_states,
    leader_first,
    percentiles,
    until_applied,
    urls_of,
)
from orderbook.bench.order_flow import PAIRS
from orderbook.server.local_group import LocalGroup
from support.paths import ROOT

MIX = "limit orders, 11 % of them at or across the middle price; 1 pair, 1,000 traders"
DISTINCT_ORDERS = 10_000  # they are sent repeatedly; the group assigns the ids
_MIDDLE = 100_000
_CONTENT_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)", re.IGNORECASE)


class Posted(NamedTuple):
    """The result of a load. ``cpu_seconds`` is the processor time of the client."""

    orders: int
    orders_per_second: int
    latency_ms: dict[str, float]
    cpu_seconds: float


class OrderPoster(asyncio.Protocol):
    """A connection that posts the next order as soon as the previous one is answered."""

    def __init__(self, requests: Iterator[bytes]) -> None:
        self.latencies: list[float] = []
        self._requests = requests
        self._received = b""
        self._sent_at = self._until = 0.0
        self._problem: str | None = "the node closed the connection"  # unless the last order is answered
        self._closed = asyncio.Event()

    async def run(self, until: float) -> None:
        """Post orders until a time of ``perf_counter``, at least one. Raises RuntimeError if an order failed."""
        self._until = until
        self._sent_at = perf_counter()
        self._transport.write(next(self._requests))
        await self._closed.wait()
        if self._problem is not None:
            raise RuntimeError(f"an order failed: {self._problem}")

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast("asyncio.Transport", transport)

    def connection_lost(self, exc: Exception | None) -> None:
        self._closed.set()

    def data_received(self, data: bytes) -> None:
        self._received += data
        head, separator, body = self._received.partition(b"\r\n\r\n")
        length = _CONTENT_LENGTH.search(head)
        if not separator or (length is not None and len(body) < int(length[1])):
            return
        if length is None or not head.startswith(b"HTTP/1.1 201"):
            self._close(f"unexpected response {self._received!r}")
            return
        now = perf_counter()
        self.latencies.append(now - self._sent_at)
        self._received, self._sent_at = b"", now
        if now < self._until:
            self._transport.write(next(self._requests))
        else:
            self._close(None)

    def _close(self, problem: str | None) -> None:
        self._problem = problem
        self._transport.abort()


async def measure(group: LocalGroup, connections: int, seconds: float) -> dict[str, Any]:
    """Post orders to the leader of a running group. Raises RuntimeError if an order failed."""
    nodes = await leader_first(group)
    async with client_of(group, nodes) as client:
        await define_pairs(client)
        times = NodeTimes(nodes)
        posted = await post_orders(Dialler(urls_of(nodes)[0], group.ca), connections, seconds)
        statuses = await until_applied(client, group)
        times.stop()
    return {
        "orders_per_second": posted.orders_per_second,
        "latency_ms": posted.latency_ms,
        "cpu_us_per_order": times.per_order(posted.orders, posted.cpu_seconds),
        "orders": posted.orders,
        "state_hash_equal": have_equal_states(statuses),
        "mix": MIX,
        "load": {"connections": connections, "seconds": seconds},
    }


async def post_orders(dialler: Dialler, connections: int, seconds: float) -> Posted:
    """Post orders as fast as they are answered. Raises RuntimeError if an order failed."""
    requests = cycle(list(_requests(dialler.host)))
    posters = [await dialler.connect(lambda: OrderPoster(requests)) for _ in range(connections)]
    began, began_cpu = perf_counter(), process_time()
    await asyncio.gather(*(poster.run(began + seconds) for poster in posters))
    spent, spent_cpu = perf_counter() - began, process_time() - began_cpu
    latencies = sorted(latency for poster in posters for latency in poster.latencies)
    return Posted(len(latencies), round(len(latencies) / spent), percentiles(latencies, (50, 99, 99.9)), spent_cpu)


async def post_orders_in_child(address: str, ca: Path | None, connections: int, seconds: float) -> Posted:
    """Run ``post_orders`` in another process, so that the work of this one does not delay the orders."""
    arguments = (address, str(ca or ""), str(connections), str(seconds))
    pipe = asyncio.subprocess.PIPE
    child = await asyncio.create_subprocess_exec(
        sys.executable, "-m", __name__, *arguments, stdout=pipe, stderr=pipe, cwd=ROOT / "tests"
    )
    output, errors = await child.communicate()
    if child.returncode:
        raise RuntimeError(f"the process that posts orders failed: {errors.decode(errors='replace')}")
    return Posted(*json.loads(output))


def _requests(host: str) -> Iterator[bytes]:
    random = Random(1)
    head = f"POST /v1/orders HTTP/1.1\r\nHost: {host}\r\nContent-Type: application/json\r\n"
    for number in range(DISTINCT_ORDERS):
        distance = random.randint(-5, 50)
        side, price = ("ask", _MIDDLE + distance) if number % 2 else ("bid", _MIDDLE - distance)
        quantity, trader = random.randint(1, 100), f"trader-{random.randrange(1000):03}"
        body = json.dumps({"pair": PAIRS[0].pair, "side": side, "price": price, "quantity": quantity, "trader": trader})
        yield f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode()


def _run_as_child(address: str, ca: str, connections: str, seconds: str) -> None:
    dialler = Dialler(address, Path(ca) if ca else None)
    print(json.dumps(uvloop.run(post_orders(dialler, int(connections), float(seconds)))))


if __name__ == "__main__":
    _run_as_child(*sys.argv[1:])
