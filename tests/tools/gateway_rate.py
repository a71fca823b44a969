"""Compare single orders through a gateway with the same orders sent to the nodes: python -m tools.gateway_rate."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory
from time import perf_counter

import aiohttp
import uvloop

from orderbook.bench.nodes import percentiles
from support.clients.exchange import PAIR, running_exchange
from support.gateway.spot_client import SpotClient, key_of

SECONDS = 3.0
_numbers = count()


async def measure(place: Callable[[int], Awaitable[None]], connections: int) -> None:
    latencies: list[float] = []
    start = perf_counter()

    async def post() -> None:
        while (began := perf_counter()) < start + SECONDS:
            await place(next(_numbers))
            latencies.append(perf_counter() - began)

    await asyncio.gather(*(post() for _ in range(connections)))
    rate, milliseconds = len(latencies) / (perf_counter() - start), percentiles(sorted(latencies), (50, 99))
    print(f"{place.__name__}, {connections} connections: {rate:.0f} orders/s, latency in ms {milliseconds}")


async def main(root: Path) -> None:
    async with running_exchange(root, gateways=1) as exchange, aiohttp.ClientSession() as http:
        await exchange.quote()
        client = SpotClient(http, exchange.gateway_url, PAIR.replace("/", ""), key_of("alice"))

        def price(number: int) -> int:
            return 2900 + number % 50 if number % 10 else 3001

        async def direct(number: int) -> None:
            order = {"pair": PAIR, "side": "bid", "price": 100 * price(number), "quantity": 1}
            await exchange.api.place(order | {"trader": "alice", "client_order_id": str(number)})

        async def gateway(number: int) -> None:
            answer = await client.limit("BUY", "0.001", price(number), newClientOrderId=number)
            assert "orderId" in answer, answer

        for connections in (1, 64):
            await measure(gateway, connections)
            await measure(direct, connections)


if __name__ == "__main__":
    with TemporaryDirectory() as directory:
        uvloop.run(main(Path(directory)))
