"""Every route returns each of its successful responses."""

from __future__ import annotations

from pathlib import Path

from orderbook.book import Attach, CancelOrder, Deliver, encode_commands
from orderbook.server.api.application import client_application
from orderbook.server.api.routes.table import ROUTES
from raftgroup.groups.member import GroupMember
from support.groups.members import PAIR, Members
from support.server.http_client import CheckedClient
from support.server.served_sites import running_sites
from support.server.trio import Trio, identities
from support.waiting import until


async def test_every_successful_response_of_every_route(trio: Trio, tmp_path: Path) -> None:
    http: CheckedClient = trio.clients[trio.leader()]
    order = {"id": 1, "pair": PAIR, "side": "bid", "price": 5, "quantity": 9, "trader": "alice"}
    await http.call("POST", "/v1/orders", order, 201)
    await http.call("POST", "/v1/orders", [{**order, "id": 2}])
    await http.call("PATCH", "/v1/orders/1", {"price": 6})
    await http.call("GET", "/v1/orders/1")
    await http.call("GET", "/v1/orders?trader=alice")
    await http.call("DELETE", "/v1/orders/1")
    await http.call("DELETE", "/v1/orders?trader=alice")
    await http.call("POST", "/v1/pairs", {"pair": "A/B", "tick": "1", "lot": "1"}, 201)
    await http.call("POST", "/v1/pairs", {"pair": "A/B", "tick": "1", "lot": "1"}, 200)
    await http.call("PATCH", "/v1/pairs/A/B", {"max_price": 7})
    await http.call("POST", "/v1/pairs/A/B/halt")
    await http.call("POST", "/v1/pairs/A/B/resume")
    await http.call("POST", "/v1/pairs/A/B/halt")
    await http.call("POST", "/v1/pairs/A/B/delist")
    await http.call("POST", "/v1/halt")
    await http.call("POST", "/v1/resume")
    await http.call("PUT", "/v1/configuration", {"settings": {"max_sessions": 9}})
    for path in ("/v1/configuration", f"/v1/book/{PAIR}", "/v1/fills", "/v1/pairs"):
        await http.call("GET", path)
    await http.call("POST", "/v1/log_time")
    await http.call("POST", "/v1/snapshot")
    leading = trio.clients[trio.leader()]
    status = (await leading.call("GET", "/v1/group")).document
    voters = identities(status)
    rest = [voter for voter in voters if voter["name"] != trio.follower]
    change = {"voters": rest, "expected_configuration_index": status["configuration"]["index"]}
    await leading.call("PUT", "/v1/members", change)
    [heir] = [voter["name"] for voter in rest if voter["name"] != trio.leader()]
    await leading.call("POST", "/v1/leadership", {"to": heir})
    trio.channels[heir].cut()  # only one of the two voters remains
    survivor = trio.groups[status["name"]]
    await until(lambda: not survivor.replica.leader, "the leader to be lost")
    left = (await http.call("GET", "/v1/group")).document
    named = {key: left[key] for key in ("name", "id", "last_term", "last_index")}
    await http.call("POST", "/v1/recovery", {**named, "last_index": 0}, 409)
    recovered = (await http.call("POST", "/v1/recovery", named)).document
    await until(lambda: survivor.is_online, "the survivor to continue")
    alone = (await http.call("GET", "/v1/group?consistency=strong")).document
    assert alone["incarnation"] == recovered["incarnation"] != left["incarnation"]
    routes = [route for route in ROUTES if not route.path.startswith("/v1/history")]  # see quick/addons/history
    good = {(route.method, route.path, status) for route in routes for status in route.responses}
    seen = http.seen | leading.seen | await use_accounts(tmp_path) | await move_to_a_standby(tmp_path)
    assert good == {answer for answer in seen if answer[2] < 300}


async def use_accounts(root: Path) -> set[tuple[str, str, int]]:
    members = Members(root, accounts=True)
    await members.begin("spot")
    http = await CheckedClient.open(client_application(members.runtime, members.groups["spot"]))
    try:
        now_ms = members.groups["spot"].state.now_ms
        transfer = {"trader": "admin", "asset": "ETH", "time_ms": now_ms, "amount": "1"}
        movement = {"from_trader": "admin", "to_trader": "bob", "asset": "ETH", "amount": "1"}
        move = {"reference": "move", "time_ms": now_ms, "movements": [movement], "reason": "gift"}
        for status in (201, 200):
            await http.call("POST", "/v1/assets", {"asset": "SOL"}, status)
            await http.call("POST", "/v1/accounts", {"trader": "eve"}, status)
            await http.call("POST", "/v1/deposits", {**transfer, "amount": "900000000", "reference": "in"}, status)
            await http.call("POST", "/v1/moves", move, status)
            for decision in ("settle", "void"):
                await http.call("POST", "/v1/withdrawals", {**transfer, "reference": decision}, status)
                await http.call("GET", f"/v1/transfer?reference={decision}")
                await http.call("POST", f"/v1/withdrawals/{decision}", {"reference": decision}, status)
        await http.call("POST", "/v1/takeover/resume")
        order = {"pair": PAIR, "side": "ask", "price": 5, "quantity": 1}
        await http.call("POST", "/v1/oco_orders", {"order": order, "trigger_price": 3}, 201)
        await http.call("POST", "/v1/orders", {**order, "client_order_id": "x"}, 201)
        for method, body in (("GET", None), ("PATCH", {"price": 6}), ("DELETE", None)):
            await http.call(method, "/v1/client_order?id=x", body)
        await use_mailboxes(members.groups["spot"], http)
        await http.call("POST", "/v1/cancel_all_after", {"timeout_ms": 0})
        encoded = {"data": encode_commands([CancelOrder(1)]), "headers": {"Content-Type": "application/msgpack"}}
        for method in ("POST", "DELETE"):
            await http.call(method, "/v1/commands", **encoded)
        await http.call("POST", "/v1/suspend", {"trader": "bob"})
        await http.call("POST", "/v1/reinstate", {"trader": "bob"})
        await http.call("POST", "/v1/accounts/close", {"trader": "eve"})
        await http.call("POST", "/v1/discounts", {"trader": "eve", "maker_bps": 5000})
        for name in ("account", "traders", "open_orders"):
            await http.call("GET", f"/v1/{name}")
        await http.call("POST", "/v1/revoke", {"name": "bob"})
        for name in ("orders", "finished_orders", "balances", "withdrawals", "assets", "invariants", "pairs"):
            await http.call("GET", f"/v1/{name}")
    finally:
        await http.close()
        await members.close()
    return http.seen


async def use_mailboxes(group: GroupMember, http: CheckedClient) -> None:
    await group.execute_many([Attach("A", True, 1, trader="bob"), Deliver("A", 0, 2, 3, "F", CancelOrder(1), "bob")])
    group._session.close()
    assert len((await http.call("GET", "/v1/mailbox_items?trader=bob&name=A")).document["items"]) == 2
    await http.call("GET", "/v1/mailboxes")
    await http.call("POST", "/v1/mailboxes/drop", {"trader": "bob", "name": "A"})
    await http.call("GET", "/v1/mailbox_items?trader=bob&name=A", None, 404)


async def move_to_a_standby(root: Path) -> set[tuple[str, str, int]]:
    async with running_sites(root) as sites:
        old, standby = sites.first.http, await sites.start("standby", sites.first)
        for path in ("/v1/group", "/v1/configuration", f"/v1/book/{PAIR}", "/v1/fills", "/v1/pairs"):
            await standby.http.call("GET", path)
        await old.call("POST", "/v1/group/archive/check")
        await old.call("DELETE", "/v1/group/demotion")
        token = (await old.call("POST", "/v1/group/demotion")).document["token"]
        await old.call("GET", "/v1/group")
        await standby.http.call("POST", "/v1/group/promote", {"token": token})
        await standby.http.call("GET", "/v1/group")
        unconfigured = await sites.serve(standby.group, None)
        await unconfigured.call("POST", "/v1/group/archive/abandon", {"url": "s3://standby"})
        return old.seen | standby.http.seen | unconfigured.seen
