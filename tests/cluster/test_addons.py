"""The example with accounts, gateway and history: an order through the gateway trades, pays its fee and is recorded."""

from __future__ import annotations

import json
from decimal import Decimal
from typing import Any

import pytest
import yaml

from orderbook_operator.api import names
from support.cluster.api import read_until
from support.cluster.archives import own_address
from support.cluster.client_pod import ClientPod, idle_client
from support.cluster.figures import Figures
from support.cluster.group_under_test import GroupUnderTest, condition
from support.cluster.operator_release import OperatorRelease
from support.cluster.plugin_commands import answer
from support.paths import ROOT
from support.ports import free_ports
from support.process.postgresql import running_postgresql

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]

SPEC = yaml.safe_load((ROOT / "k8s" / "orderbook-exchange.yaml").read_text())["spec"]
KEY, SECRET = "the-api-key-of-alice", "the-api-secret-of-alice"
KEYS = json.dumps({"key": KEY, "secret": SECRET, "trader": "alice", "rights": ["read", "trade"]})
SIGNED_REQUEST = """
import hmac, os, ssl, sys, time, urllib.error, urllib.request
method, url, query, key, secret = sys.argv[1:]
query += f"&recvWindow=60000&timestamp={time.time_ns() // 10**6}"
url += f"?{query}&signature={hmac.digest(secret.encode(), query.encode(), 'sha256').hex()}"
request = urllib.request.Request(url, method=method, headers={"X-MBX-APIKEY": key})
context = ssl.create_default_context(cafile=os.environ["ORDERBOOK_CA"])
try:
    print(urllib.request.urlopen(request, timeout=60, context=context).read().decode())
except urllib.error.HTTPError as error:
    sys.exit(error.read().decode())
"""


def request(group: GroupUnderTest, method: str, path: str, query: str = "") -> tuple[str, ...]:
    host = names.service_host(names.addon(group.name, names.GATEWAY), group.namespace)
    url = f"https://{host}:{names.ADDON_PORTS[names.GATEWAY]}/api/v3/{path}"
    return "python3", "-c", SIGNED_REQUEST, method, url, f"symbol=ETHUSDC{query}", KEY, SECRET


async def own_trades(group: GroupUnderTest, bot: ClientPod) -> Any:
    """Read through gateway, node and history. Their Services get endpoints a moment after the pods are ready."""
    command = request(group, "GET", "myTrades")
    ended = await read_until(lambda: bot.attempt(*command), lambda ended: ended.code == 0, "the gateway answers")
    return json.loads(ended.out)


async def trade(group: GroupUnderTest, bot: ClientPod) -> None:
    await answer(group, "deposit", "alice", "5000", "USDC", "--new-account")
    await bot.run("orderbook", "deposit", "bob", "1", "ETH", "--new-account")
    await bot.run("orderbook", "place", "ask", "ETH/USDC", "1", "3000", "--trader", "bob")
    assert await own_trades(group, bot) == []
    await bot.run(*request(group, "POST", "order", "&side=BUY&type=LIMIT&timeInForce=GTC&price=3000&quantity=1"))
    [fill] = await own_trades(group, bot)
    assert (Decimal(fill["price"]), Decimal(fill["commission"])) == (3000, Decimal("0.002"))
    fees = (await answer(group, "balances", "--trader", "@fees"))["balances"]
    assert {one["asset"]: Decimal(one["free"]) for one in fees} == {"ETH": Decimal("0.002"), "USDC": 3}


async def test_an_order_through_the_gateway_is_in_the_history_and_both_can_be_removed(
    operator: OperatorRelease, figures: Figures
) -> None:
    group = GroupUnderTest(operator, "exchange")
    bot = idle_client(group)
    try:
        with figures.timed("group of one with gateway and history: apply to ready"):
            await group.create(replicas=1, **SPEC)
            await group.until("has converged", lambda found: found["status"]["phase"] == "Ready")
        await operator.apply_secret(SPEC["gateway"]["keysSecret"], {names.API_KEYS: KEYS})
        key = (await answer(group, "open-account", "carol", "--expires=1d"))["gateway"]  # also notifies the kubelet
        await bot.start()
        await trade(group, bot)
        signed = (*request(group, "GET", "myTrades")[:-2], key["key"], key["secret"])
        await read_until(lambda: bot.attempt(*signed), lambda ended: ended.code == 0, "the new key works")
        await answer(group, "api-keys revoke", key["id"])
        with figures.timed("API key: revoked to rejected by a gateway"):
            await read_until(lambda: bot.attempt(*signed), lambda ended: "-2015" in ended.errors, "the key is rejected")
        await group.change(gateway=None, history=None)
        kinds = "deployment,service,poddisruptionbudget,networkpolicy,secret,pvc,pod"
        await read_until(
            lambda: group.kubectl("get", kinds, "--output=name"),
            lambda left: not any(names.addon(group.name, one) in left for one in (*names.ADDON_PORTS, names.ADDONS)),
            "the objects of the add-ons are gone",
        )
        assert condition(await group.ready(1), "GatewayReady") == ""
    finally:
        await bot.remove()
        await group.delete()


@pytest.mark.long
async def test_both_are_added_to_a_running_group_with_the_history_in_postgresql(operator: OperatorRelease) -> None:
    group = GroupUnderTest(operator, "extended")
    bot = idle_client(group)
    with running_postgresql() as server:
        url = server.listen(await own_address(operator), free_ports(1))
        await operator.apply_secret("database", {names.DATABASE_URL: url, names.TRUST: server.ca.read_text()})
        await operator.apply_secret(SPEC["gateway"]["keysSecret"], {names.API_KEYS: KEYS})
        try:
            await group.create(replicas=1, **{**SPEC, "history": None, "gateway": None})
            await group.ready(1)
            await group.change(gateway=SPEC["gateway"], history={"databaseSecret": "database", "replicas": 2})
            await group.until("has converged", lambda found: found["status"]["phase"] == "Ready")
            await bot.start()
            await trade(group, bot)
            assert list(await group.claims()) == [names.claim(group.name, 0)]
        finally:
            await bot.remove()
            await group.delete()
