"""``orderbook local --gateway``, and the errors of ``orderbook gateway``."""

from __future__ import annotations

import re
import signal
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from orderbook.client.credentials import trusting
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.client.json_api import ApiClient
from support.gateway.spot_client import SpotClient, check
from support.process.processes import command, finish, running_group, start_command


async def answered(client: SpotClient, route: str, **parameters: Any) -> Any:
    """Repeat a request that a stalled machine has made fail."""
    while True:
        answer = await client(route, **parameters)
        if client.status not in (503, 504):
            return answer


@pytest.mark.parametrize("tls", [False, True], ids=["plain", "tls"])
async def test_local_prints_a_funded_key_that_sees_only_its_own_orders(tmp_path: Path, tls: bool) -> None:
    """The gateway is an admin of this group, so the group does not separate the traders for it."""
    options = ("--auth=none", "--nodes=1", "--port=0", "--gateway", "--gateway-port=0", *["--tls"] * tls)
    process = await start_command("local", "--dir", tmp_path, *options)
    try:
        assert process.stdout is not None
        output = (await process.stdout.readuntil(b"API_SECRET=") + await process.stdout.readline()).decode()
        node, url, key, secret = re.findall(r"(?:NODES=|gateway: |API_KEY=|API_SECRET=)([^\s,]+)", output)
        assert url.startswith("https:") == tls
        trust = trusting(Path(re.findall(r"trust the CA in (.+)", output)[0])) if tls else True
        async with aiohttp.ClientSession(connector=aiohttp.TCPConnector(ssl=trust)) as http:
            client = SpotClient(http, url, "ETHUSDC", key, secret)
            check((await answered(client, "GET account"))["balances"][0], asset="ETH", free="1000000.00000000")
            listen_key = (await client("POST userDataStream"))["listenKey"]
            async with http.ws_connect(f"{url}/ws") as stream:
                subscribed: dict[str, Any] = {}
                while "result" not in subscribed:  # fails while the machine stalls
                    await stream.send_json({"method": "SUBSCRIBE", "params": [listen_key]})
                    subscribed = await stream.receive_json()
                api = ApiClient(AsyncioRuntime(print), http, [node], timeout=120)
                await api.deposit("bob", "ETH", 10**8)
                ask = {"pair": "ETH/USDC", "side": "ask", "price": 100, "quantity": 10, "client_order_id": "other"}
                id = (await api.place(ask | {"trader": "bob"}))["order_id"]
                check(await answered(client, "GET order", orderId=id), code=-2013)
                check(await answered(client, "DELETE order", orderId=id), code=-2011)
                await answered(client, "POST order", side="BUY", type="MARKET", quantity=0.001, newClientOrderId="own")
                assert [trade["isBuyer"] for trade in await answered(client, "GET myTrades")] == [True]
                while (event := await stream.receive_json()).get("e") != "executionReport":
                    pass
                check(event, c="own")
    finally:
        process.send_signal(signal.SIGINT)
        ended = await finish(process)
    assert ended.code == 0, ended.err
    assert "Traceback" not in (tmp_path / "gateway.log").read_text()


async def test_the_gateway_names_what_it_lacks(tmp_path: Path) -> None:
    keys = tmp_path / "keys.jsonl"
    arguments = ("gateway", "spot-api", "--keys", keys, "--port=0", "--probe-port=0")
    missing = await command(*arguments)
    assert missing.code == 2 and "keys.jsonl: No such file" in missing.err
    keys.touch()
    async with running_group(tmp_path / "group", 1, ["ETH/USDC"]) as running:
        unsuitable = await command(*arguments, "--node", running.group.addresses()[0])
    assert unsuitable.code == 1 and "the group has no accounts" in unsuitable.err
