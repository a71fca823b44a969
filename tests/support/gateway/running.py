"""A gateway with its own pair, traders and keys, in front of a running group that requires tokens."""

from __future__ import annotations

from contextlib import AsyncExitStack
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Any

import aiohttp

from orderbook.addons.binance import service
from orderbook.addons.gateway.process import running
from orderbook.client.credentials import ClientCredentials
from orderbook.protocol.tokens import GATEWAY_LIMITS, new_private_key
from orderbook.server.local_group import LocalGroup
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.client.json_api import ApiClient
from support.gateway.spot_client import SpotClient, key_entry, key_of
from support.server.tokens import Minter

SECONDS = 120.0
MINTER = Minter("orderbook")
GATEWAY_KEY = Minter(limits=GATEWAY_LIMITS).key
PRIVATE_KEY = new_private_key()
_numbers = count()


class Spot:
    """Alice and Bob each have 100 of the base asset and 10,000 USD. The maker pays 0.1 %, and the taker 0.2 %."""

    def __init__(self, group: LocalGroup, root: Path, http: aiohttp.ClientSession, cleanup: AsyncExitStack) -> None:
        self.failures: list[BaseException] = []
        self.runtime = AsyncioRuntime(self.failures.append)
        self.http = http
        self.nodes = group.addresses()[0]
        self.base = f"C{next(_numbers)}"
        self.pair, self.symbol = f"{self.base}/USD", f"{self.base}USD"
        self.traders = {name: f"{name}-{self.base}" for name in ("alice", "bob")}
        admin = ClientCredentials(MINTER.token("admin", "admin"))
        self.admin = ApiClient(self.runtime, http, group.addresses(), admin, timeout=SECONDS)
        self.keys = root / "keys.jsonl"
        entries = [key_entry(trader, name) for name, trader in self.traders.items()]
        entries += [key_entry(self.traders["alice"], right, right) for right in ("read", "trade")]
        self.keys.write_bytes(b"".join(entries) + key_entry(self.traders["alice"], "ed25519", private_key=PRIVATE_KEY))
        (root / "signing.pem").write_text(GATEWAY_KEY.text())
        self._settings = service.Settings(
            group.addresses(), self.keys, signing_key=root / "signing.pem", timeout=SECONDS
        )
        self._cleanup = cleanup

    async def start(self) -> None:
        await self.admin.define_pair(
            {"pair": self.pair, "tick": "0.01", "lot": "0.1", "maker_fee": 1000, "taker_fee": 2000}
        )
        for trader in self.traders.values():
            await self.admin.deposit(trader, self.base, 100 * 10**8)
            await self.admin.deposit(trader, "USD", 10_000 * 10**8)
        self.gateway = await self.another_gateway(request_weight=10**9)
        self.alice, self.bob = self.client("alice"), self.client("bob")

    async def another_gateway(self, **changes: Any) -> service.Gateway:
        return await self._cleanup.enter_async_context(
            running(service.Gateway, self.runtime, replace(self._settings, **changes))
        )

    def client(self, name: str, gateway: service.Gateway | None = None) -> SpotClient:
        return SpotClient(self.http, (gateway or self.gateway).server.url, self.symbol, key_of(name))

    async def socket(self, path: str, gateway: service.Gateway | None = None) -> Any:
        url = (gateway or self.gateway).server.url + path.replace("*", self.symbol.lower())
        return await self._cleanup.enter_async_context(self.http.ws_connect(url))

    async def user_data(self, gateway: service.Gateway | None = None) -> Any:
        return await self.socket("/ws/" + (await self.alice("POST userDataStream"))["listenKey"], gateway)

    async def metrics(self) -> str:
        async with self.http.get(f"{self.gateway.probes.url}/metrics") as response:
            return await response.text()
