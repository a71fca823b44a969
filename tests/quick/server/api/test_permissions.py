"""Which role may use which route and which command. A new route or command fails here until it has a row."""

from __future__ import annotations

import re

import pytest

from orderbook import book
from orderbook.protocol.tokens import ROLES
from orderbook.server.api.application import client_application
from orderbook.server.feeds.publisher import Feeds
from support.book.market import Market
from support.groups.members import PAIR, Members
from support.server.http_client import CheckedClient
from support.server.tokens import Minter

# An admin may use all routes and commands, in addition to the roles in the keys. With a token, it may not decide.
DECISIONS = ("POST withdrawals/settle", "POST withdrawals/void", book.SettleWithdrawal, book.VoidWithdrawal)
ROUTES = {
    "observer trader gateway frontend wallet auditor": "GET group, GET pairs, GET streams/orders, POST commands",
    "observer trader auditor": """
        GET book/{base}/{quote}, GET fills, GET streams/book, GET streams/fills, GET streams/events,
        GET history, GET history/fills, GET history/aggregates, GET history/candles, GET history/statistics,
    """,
    "trader auditor": """
        GET orders, GET orders/{id}, GET client_order, GET finished_orders, GET balances, GET configuration,
        GET history/orders, GET history/transfers, GET history/statement, GET mailboxes, GET mailbox_items,
    """,
    "trader frontend wallet auditor": "GET withdrawals, GET account",
    "frontend wallet auditor": "GET transfer, GET assets",
    "auditor": "GET invariants, GET traders, GET open_orders, GET history/audit, GET history/report",
    "trader": """
        POST orders, DELETE orders, PATCH orders/{id}, DELETE orders/{id}, PATCH client_order, DELETE client_order,
        POST oco_orders, POST cancel_all_after, DELETE commands,
    """,
    "frontend wallet": "POST withdrawals",
    "wallet": "POST deposits, POST withdrawals/settle, POST withdrawals/void, POST moves",
    "": """
        POST assets, POST pairs, PATCH pairs/{base}/{quote}, POST pairs/{base}/{quote}/halt,
        POST pairs/{base}/{quote}/resume, POST halt, POST resume, POST takeover/resume, POST suspend, POST reinstate,
        PUT configuration, POST log_time, PUT members, POST leadership, POST recovery, POST snapshot,
        POST group/promote, POST group/demotion, DELETE group/demotion, POST group/archive/check,
        POST group/archive/abandon, POST accounts, POST accounts/close, POST revoke, POST pairs/{base}/{quote}/delist,
        POST mailboxes/drop, POST discounts,
    """,
}
ORDER = book.Order(5, PAIR, book.Side.BID, 300, 1)
COMMANDS: dict[str, list[book.Command]] = {
    "gateway": [book.Attach("DESK", True, 1)],
    "trader gateway": [
        book.PlaceOrder(ORDER),
        book.PlaceOco(ORDER, 310),
        book.AmendOrder(1, quantity=5),
        book.CancelOrder(1),
        book.CancelAll(),
        book.CancelAllAfter(5000),
        book.ReportOrder(1),
        book.Deliver("DESK", 0, 1, 2),
        book.Append("DESK", 0),
    ],
    "frontend wallet": [book.RequestWithdrawal("a", 1, "bob", "ETH", 1)],
    "wallet": [
        book.Deposit("a", 1, "bob", "ETH", 1),
        book.SettleWithdrawal("a"),
        book.VoidWithdrawal("a"),
        book.Move("a", 1, [book.Movement("bob", "alice", "ETH", 1)], "gift"),
    ],
    "": [
        book.EnableAccounts(),
        book.DefineAsset("BTC"),
        book.DefinePair(book.PairSpec("BTC/USD")),
        book.ChangePair(PAIR, max_quantity=5),
        book.HaltPair(PAIR),
        book.ResumePair(PAIR),
        book.Configure(5),
        book.Halt(),
        book.Resume(),
        book.ResumeAfterTakeover(),
        book.Suspend("bob"),
        book.Reinstate("bob"),
        book.OpenAccount("bob"),
        book.CloseAccount("bob"),
        book.SetDiscount("bob", 1),
        book.Revoke("bob"),
        book.DelistPair(PAIR),
        book.DropMailbox("DESK", "root"),
    ],
}


async def test_each_route_admits_exactly_its_roles(alone: Members) -> None:
    minter, group = Minter(), alone.groups["a"]
    feeds = Feeds(alone.runtime, group)
    http = await CheckedClient.open(client_application(alone.runtime, group, feeds, minter.access()))
    admitted: dict[str, set[str]] = {}
    try:
        for route in http.client.app.router.routes():
            path = route.resource.canonical
            if path.startswith("/v1/") and route.method != "HEAD" and "{pair}" not in path:
                roles = admitted[f"{route.method} {path.removeprefix('/v1/')}"] = set()
                url = re.sub(r"\{\w+\}", "1", path) + "?unknown=1"  # so that nothing is executed
                for role in ROLES:
                    async with http.client.request(route.method, url, headers=minter.header(role, "eve")) as answer:
                        assert answer.status in (400, 403, 426), (path, role)
                        roles |= {role} if answer.status != 403 else set()
    finally:
        await http.close()
        feeds.close()
    rows = ((route, roles) for roles, routes in ROUTES.items() for route in re.findall(r"[A-Z]+ [^,\s]+", routes))
    assert admitted == {route: {*roles.split()} | (set() if route in DECISIONS else {"admin"}) for route, roles in rows}


async def test_a_trader_reads_only_its_own_mailboxes(alone: Members) -> None:
    minter, group = Minter(), alone.groups["a"]
    await group.execute_many([book.Attach("DESK", True, 1, trader=trader) for trader in ("bob", "eve")])
    http = await CheckedClient.open(client_application(alone.runtime, group, access=minter.access()))
    try:
        eve = minter.header("trader", "eve")
        async with http.client.get("/v1/mailboxes", headers=eve) as answer:
            assert [each["trader"] for each in (await answer.json())["mailboxes"]] == ["eve"]
        for path in ("mailboxes?trader=bob", "mailbox_items?name=DESK&trader=bob", "mailbox_items?name=X&trader=bob"):
            async with http.client.get(f"/v1/{path}", headers=eve) as answer:
                assert answer.status == 403
    finally:
        await http.close()


def test_each_command_has_a_row() -> None:
    declared = book.messages.commands.COMMANDS.values()
    assert {type(command) for commands in COMMANDS.values() for command in commands} == set(declared)


@pytest.mark.parametrize("issued", [0, 1], ids=["without a token", "with a token"])
@pytest.mark.parametrize("role", ROLES)
def test_the_book_executes_exactly_the_commands_of_a_role(role: str, issued: int) -> None:
    for roles, commands in COMMANDS.items():
        for command in commands:
            market = Market(assets={"ETH": 0, "USDC": 0})
            market.context.session, market.context.issued = 1, issued
            market.context.role, before = ROLES[role], market.machine.state_hash
            is_permitted = not market.do(command)[0].endswith("not_permitted")
            is_for_admin = role == "admin" and not (issued and type(command) in DECISIONS)
            assert is_permitted == (role in roles.split() or is_for_admin), command
            assert is_permitted or market.machine.state_hash == before
