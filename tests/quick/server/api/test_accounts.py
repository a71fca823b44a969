"""Accounts and the newer order types in the API: their answers, and what each client may see."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio

from orderbook.book import OrderBook, to_json
from orderbook.protocol.feed_frames import JSON_SUBPROTOCOL, MSGPACK_SUBPROTOCOL, FeedFrameKind, unpack_feed_frame
from orderbook.server.api.application import client_application
from orderbook.server.feeds.publisher import Feeds
from orderbook.server.metrics.book import book_metrics
from raftgroup.roles import Role
from support.cli.run import run
from support.groups.members import PAIR, SECONDS, Members
from support.process.processes import command as run_command
from support.server.http_client import CheckedClient
from support.server.tokens import Minter
from support.waiting import until

MINTER = Minter()
ROLES = {"alice": "trader", "bob": "trader", "root": "admin", "eve": "observer", "olga": "auditor"}
PROGRAMS = {"wallet": "wallet", "shop": "frontend"}
NOW_MS = int(time.time() * 1000)
RICH = 2**61 + 1  # a float can't represent it
ASK = {"pair": PAIR, "side": "ask", "price": 100, "quantity": 9}
ICEBERG = {**ASK, "id": 1, "quantity": 777, "display": 10, "client_order_id": "../secret"}


class Venue:
    def __init__(self, members: Members, http: CheckedClient) -> None:
        self.group = members.groups["a"]
        self.http = http

    async def call(self, name: str, request: str, body: Any = None, expect: int = 200) -> Any:
        method, path = request.split()
        headers = MINTER.header((ROLES | PROGRAMS)[name], name)
        reply = await self.http.call(method, f"/v1/{path}", body, expect, headers=headers)
        return reply.document.get("error", reply.document)

    async def stream(self, name: str, path: str, protocol: str = JSON_SUBPROTOCOL) -> Any:
        headers = MINTER.header(ROLES[name], name)
        return await self.http.client.ws_connect(f"/v1/streams/{path}", protocols=[protocol], headers=headers)

    async def feed(self, name: str, path: str, protocol: str, until: str) -> list[dict[str, Any]]:
        """Return the events of a feed, up to one of the kind ``until``."""
        events: list[dict[str, Any]] = []
        async with await self.stream(name, path, protocol) as socket, asyncio.timeout(SECONDS):
            while until not in kinds(events):
                if protocol == JSON_SUBPROTOCOL:
                    events += (await socket.receive_json()).get("events", [])
                elif (frame := unpack_feed_frame(await socket.receive_bytes()))[0] == FeedFrameKind.EVENTS:
                    events += [to_json(event) for _, _, rows in frame[1] for _, event in rows]
        return events

    async def batch(self, name: str, *commands: dict[str, Any]) -> list[list[dict[str, Any]]]:
        async with await self.stream(name, "orders") as socket, asyncio.timeout(SECONDS):
            await socket.send_json({"type": "open", "request": 1, "timeout_ms": 600_000})
            session = (await socket.receive_json())["session"]
            await socket.send_json(
                {"type": "batch", "request": 2, "session": session, "first": 1, "commands": commands}
            )
            return (await socket.receive_json())["results"]


def kinds(events: list[dict[str, Any]]) -> list[str]:
    return [event["event"] for event in events]


@pytest_asyncio.fixture
async def venue(tmp_path: Path) -> AsyncIterator[Venue]:
    """A group with accounts, in which alice has ETH and bob has USDC."""
    members = Members(tmp_path, tick=0.01, accounts=True)
    await members.begin("a")
    feeds = Feeds(members.runtime, members.groups["a"])
    application = client_application(members.runtime, members.groups["a"], feeds, MINTER.access())
    venue = Venue(members, await CheckedClient.open(application))
    for trader, asset in (("alice", "ETH"), ("bob", "USDC")):
        deposit = {
            "trader": trader,
            "asset": asset,
            "amount": str(RICH),
            "reference": f"{trader} {asset}",
            "time_ms": NOW_MS,
        }
        await venue.call("root", "POST deposits", deposit, 201)
    yield venue
    await venue.http.close()
    feeds.close()
    await members.close()


async def test_large_amounts_are_exact(venue: Venue) -> None:
    stop = {"pair": PAIR, "side": "bid", "type": "market", "funds": str(RICH - 2), "trigger_price": 7}
    id = (await venue.call("bob", "POST orders", stop, 201))["order_id"]
    order = (await venue.call("bob", f"GET orders/{id}"))["order"]
    assert (order["funds"], order["price"], order["status"]) == (str(RICH - 2), None, "waiting")
    [balance] = (await venue.call("bob", "GET balances"))["balances"]
    assert balance == {"asset": "USDC", "decimals": 8, "free": "2", "held": str(RICH - 2)}
    for wrong in ({"funds": 5}, {"funds": "1.5"}, {"funds": str(2**62)}, {"funds": None}, {"quantity": 1}):
        assert "funds" in (await venue.call("bob", "POST orders", stop | wrong, 400))["message"]


async def test_traders_reach_only_their_own_orders_and_accounts(venue: Venue) -> None:
    await venue.call("alice", "POST orders", ICEBERG, 201)
    repeated = await venue.call("alice", "POST orders", {**ICEBERG, "id": 2}, 422)
    assert (repeated["reason"], repeated["events"][1]["order_id"]) == ("duplicate_client_order_id", 1)
    await venue.call("bob", "GET orders/1", expect=404)
    await venue.call("bob", "DELETE client_order?id=../secret", expect=422)
    assert (await venue.call("alice", "DELETE client_order?id=../secret"))["order_id"] == 1
    for path in ("orders/1", "client_order?id=../secret"):
        await venue.call("bob", f"GET {path}", expect=404)
        assert (await venue.call("alice", f"GET {path}"))["order"]["status"] == "cancelled"
    for path in ("balances?", "withdrawals?", "finished_orders?", "orders/1?", "client_order?id=../secret&"):
        for name, status in (("alice", 200), ("root", 200), ("olga", 200), ("bob", 403), ("eve", 403)):
            await venue.call(name, f"GET {path}trader=alice", expect=status)
    await venue.call("bob", "GET streams/events?trader=alice", expect=403)


async def test_simulated_traders_with_a_signing_key_act_in_their_own_names(venue: Venue, tmp_path: Path) -> None:
    (tmp_path / "key.pem").write_text(MINTER.key.text())
    roles: dict[str, int] = {}
    venue.group.on_applied.append(lambda applied: roles.update({one.principal: one.role for one in applied.proposals}))
    options = ("--node", venue.http.client.make_url(""), "--token", MINTER.token("admin", "root"))
    signing = ("--signing-key", tmp_path / "key.pem", "--audience", MINTER.audience)
    result = await run_command("population", "--traders", 3, "--steps", 1, *options, *signing)
    assert result.code == 0, result.err
    assert {role for name, role in roles.items() if name.startswith("sim-")} == {Role.WRITER}


async def test_simulated_traders_with_the_token_of_a_trader_share_its_account(venue: Venue) -> None:
    for asset in PAIR.split("/"):
        deposit = {
            "reference": f"sim-{asset}",
            "time_ms": NOW_MS,
            "trader": "sim",
            "asset": asset,
            "amount": str(2**52),
        }
        await venue.call("wallet", "POST deposits", deposit, 201)
    events: list[dict[str, Any]] = []
    venue.group.on_applied.append(lambda applied: events.extend(map(to_json, applied.events)))
    options = ("--node", venue.http.client.make_url(""), "--token", MINTER.token("trader", "sim"))
    result = await run_command("population", "--steps", 60, "--rate", 1000, *options)
    assert (result.code, result.err) == (0, "")
    assert {(event["bid_trader"], event["ask_trader"]) for event in events if event["event"] == "fill"} == {
        ("sim", "sim")
    }
    assert "requested" in {event["reason"] for event in events if event["event"] == "cancelled"}
    assert "cancelled_all" not in kinds(events), "a mass cancel would remove the orders of all simulated traders"


async def test_a_command_asks_before_it_credits_an_unknown_name(venue: Venue, monkeypatch: pytest.MonkeyPatch) -> None:
    async def command(line: str, answer: bytes = b"", role: str = "admin") -> tuple[int, str]:
        token = MINTER.header(role, "root")["Authorization"].removeprefix("Bearer ")
        options = ("--node", venue.http.client.make_url(""), "--token", token)
        result = await asyncio.to_thread(run, *line.split(), *options, stdin=answer)
        return result.exit_code, result.output

    advice = "To credit it all the same, add --new-account.\n"
    for line in ("deposit alcie 5 USDC", "move bob alcie 5 USDC --reason gift"):
        assert await command(line) == (1, f"Error: alcie has no account; did you mean alice? {advice}")
    assert await command("deposit alcie 5 USDC", role="wallet") == (1, f"Error: alcie has no account. {advice}")
    assert (await command("deposit alice 5 USDC", role="wallet"))[0] == 0
    assert "Alice has no account; did you mean alice?" in (await command("balances --trader Alice"))[1]
    assert "did you mean bob?" in (await command("admin suspend bobb"))[1]
    await command("admin reinstate bobb")
    await command("admin suspend bob --reason fraud --freeze-withdrawals")
    assert ", withdrawals frozen: fraud" in (await command("traders --suspended"))[1]
    assert '"suspension": {"reason": "fraud", ' in (await command("traders b --json"))[1]
    assert await command("traders --close alcie") == (1, "Error: alcie has no account\n")
    monkeypatch.setattr("orderbook.cli.venue.traders._is_interactive", lambda: True)
    assert (await command("deposit alcie 5 USDC", b"\n"))[0] == 1
    assert (await command("deposit carol 5 USDC", b"y\n"))[0] == 0
    assert (await command("traders --limit 2", role="auditor"))[1].endswith("continue with --after bob\n")
    assert [row["trader"] for row in (await venue.call("root", "GET traders"))["traders"]] == ["alice", "bob", "carol"]
    for path, status in (("traders?asset=USCD", 404), ("open_orders?after=bob", 400), ("open_orders?pair=A/B", 404)):
        await venue.call("root", f"GET {path}", expect=status)


async def test_a_page_waits_until_new_names_are_sorted(venue: Venue, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("orderbook.book.reads.lists._SORTED_PER_PAGE", 1)
    for name in "zyx":
        await venue.call("root", "POST suspend", {"trader": name})
    page = await venue.call("root", "GET traders?after=bob")
    assert ([row["trader"] for row in page["traders"]], page["next"]) == ([*"xyz"], None)


@pytest.mark.parametrize("protocol", [JSON_SUBPROTOCOL, MSGPACK_SUBPROTOCOL])
async def test_feeds_and_answers_hide_what_belongs_to_another_trader(venue: Venue, protocol: str) -> None:
    await venue.call("alice", "POST orders", ICEBERG, 201)
    stop = await venue.call("alice", "POST orders", {**ASK, "trigger_price": 50}, 201)
    await venue.call("alice", "POST cancel_all_after", {"timeout_ms": 86_400_000})
    answer = await venue.call("bob", "POST orders", {**ASK, "side": "bid", "quantity": 12}, 201)
    await venue.call("root", "POST suspend", {"trader": "alice", "cancel": True})
    await venue.call("root", "POST halt")

    def revealed(events: list[dict[str, Any]]) -> list[object]:
        return [secret for secret in secrets if any(secret in event.values() for event in events)]

    secrets = ["alice", "../secret", 777, 767, 765, stop["order_id"], "timer_set", "suspended", "suspension"]
    seen = {name: await venue.feed(name, "events?from=oldest", protocol, "killed") for name in ROLES}
    assert revealed(seen["alice"]) == revealed(seen["root"]) == secrets
    assert revealed(seen["bob"]) == revealed(seen["eve"]) == revealed(answer["events"]) == []
    assert kinds(seen["eve"]) == ["accepted", "fill", "continued", "fill", "cancelled", "killed"]
    assert await venue.feed("root", "events?from=oldest&trader=bob", protocol, "killed") == seen["bob"]
    for name in ROLES:
        assert [fill["trade_id"] for fill in await venue.feed(name, "fills?from=oldest", protocol, "fill")] == [1, 2]


async def test_the_json_stream_accepts_linked_orders_timers_and_client_order_ids(venue: Venue) -> None:
    oco = {"op": "oco", "order": ASK, "trigger_price": 90, "stop_client_order_id": "stop"}
    results = await venue.batch(
        "alice", oco, {"op": "cancel", "id": "stop"}, {"op": "cancel_all_after", "timeout_ms": 0}
    )
    assert list(map(kinds, results)) == [["accepted", "report"] * 2, ["cancelled", "report"] * 2, ["timer_set"]]
    placed = await venue.call("alice", "POST oco_orders", {"order": {**ASK, "id": 4}, "trigger_price": 9}, 201)
    assert (placed["order_id"], placed["stop_order_id"]) == (4, placed["events"][0]["order_id"])


async def test_a_snapshot_checks_the_invariants_and_a_weak_read_needs_no_fork(venue: Venue, monkeypatch) -> None:
    first = await venue.call("olga", "GET invariants?consistency=weak")
    assert first == {"index": venue.group.state.index, "violations": []}
    await venue.call("alice", "POST orders", ASK, 201)
    venue.group.machine._book.ledger.assets["ETH"].supply += 1
    assert await venue.call("olga", "GET invariants?consistency=weak") == first
    index = (await venue.call("root", "POST snapshot"))["index"]
    monkeypatch.setattr(venue.group.setup.runtime, "fork", None)
    monkeypatch.setattr("orderbook.book.machine.broken_invariants", None)
    violation = f"the balances of ETH are {RICH}, but its supply is {RICH + 1}"
    assert await venue.call("olga", "GET invariants?consistency=weak") == {"index": index, "violations": [violation]}


async def test_a_strong_read_checks_the_invariants_of_the_present_state(venue: Venue) -> None:
    assert (await venue.call("olga", "GET invariants"))["violations"] == []
    placed = await venue.call("alice", "POST orders", ASK, 201)
    venue.group.machine._book.ledger.assets["ETH"].supply += 1
    checked = await venue.call("olga", "GET invariants")
    assert (checked["index"], len(checked["violations"])) == (placed["index"], 1)


async def test_the_children_for_invariants_and_for_a_snapshot_do_not_run_together(venue: Venue, monkeypatch) -> None:
    runtime, steps = venue.group.setup.runtime, []
    fork = runtime.fork

    def observed_fork(job, done) -> None:
        steps.append("began")
        if len(steps) == 1:
            venue.group.replica.snapshots.take()
        fork(job, lambda error: (steps.append("ended"), done(error)))

    monkeypatch.setattr(runtime, "fork", observed_fork)
    await venue.call("root", "GET invariants")
    await until(lambda: len(steps) == 4, "both children")
    assert steps == ["began", "ended", "began", "ended"]


async def test_a_check_of_the_invariants_that_waits_for_an_index_does_not_delay_others(venue: Venue) -> None:
    index = venue.group.state.index + 5
    waiting = asyncio.create_task(venue.call("olga", f"GET invariants?consistency=weak&min_index={index}"))
    await until(lambda: venue.group._conditions._waiting, "the wait for the index")
    await venue.call("root", "GET invariants")
    assert venue.group.state.index < index
    while venue.group.state.index < index:
        await venue.call("alice", "POST orders", ASK, 201)
    assert (await waiting)["index"] >= index


async def test_status_fails_if_an_invariant_is_broken(venue: Venue) -> None:
    async def status(name: str) -> tuple[int, str]:
        options = ("--node", venue.http.client.make_url(""), "--token", MINTER.token(ROLES[name], name))
        result = await asyncio.to_thread(run, "status", "--timeout", SECONDS, *options)
        return result.exit_code, result.stdout.splitlines()[-1].split(": ")[1]

    assert await status("root") == (0, f"all hold (checked at index {venue.group.state.index})")
    venue.group.machine._book.ledger.assets["ETH"].supply += 1
    await venue.call("alice", "POST orders", ASK, 201)
    await venue.call("root", "POST snapshot")
    assert await status("root") == (1, "BROKEN")
    assert await status("eve") == (0, "not checked")


async def request_withdrawal(venue: Venue, trader: str, asset: str) -> Any:
    request = {"reference": trader, "time_ms": NOW_MS, "trader": trader, "asset": asset, "amount": "5"}
    return await venue.call("shop", "POST withdrawals", request, 201)


async def test_open_withdrawals_are_listed_in_pages_and_a_trader_sees_its_own(venue: Venue) -> None:
    requested = await request_withdrawal(venue, "alice", "ETH")
    await request_withdrawal(venue, "bob", "USDC")
    first = await venue.call("root", "GET withdrawals?limit=1")
    [row] = first["withdrawals"]
    assert (row["trader"], row["payable"], first["more"]) == ("alice", True, True)
    rest = await venue.call("root", "GET withdrawals?after={},{}".format(*row["sequence"]))
    assert ([row["trader"] for row in rest["withdrawals"]], rest["more"]) == (["bob"], False)
    assert await venue.call("bob", "GET withdrawals") == rest
    rejected = await venue.call("wallet", "POST withdrawals/void", {"reference": "lost"}, 422)
    incarnations = {answer["incarnation"] for answer in (requested, first, rejected)}
    assert incarnations == {venue.group.identity.incarnation.hex()}


async def test_nothing_is_payable_until_the_resume_after_a_takeover(venue: Venue) -> None:
    await request_withdrawal(venue, "alice", "ETH")
    venue.group.machine._book.awaits_resume = True
    await venue.call("root", "POST resume")
    assert (await venue.call("eve", "GET group"))["awaits_resume"]
    assert "OrderBookAwaitsResume" in (await venue.call("alice", "POST orders", ASK, 422))["message"]
    waiting = asyncio.ensure_future(venue.call("root", "GET transfer?reference=alice&wait_ms=10000"))
    assert not (await venue.call("root", "GET transfer?reference=alice&wait_ms=20"))["transfer"]["withdrawal"][
        "payable"
    ]
    await venue.call("root", "POST takeover/resume")
    assert (await waiting)["transfer"]["withdrawal"]["payable"]


async def test_nothing_is_payable_during_a_halt_of_the_whole_venue(venue: Venue) -> None:
    requested = await request_withdrawal(venue, "alice", "ETH")
    assert kinds(requested["events"]) == ["transferred"]
    await venue.call("root", f"POST pairs/{PAIR}/halt")
    assert (await venue.call("shop", "GET withdrawals"))["withdrawals"][0]["payable"]
    await venue.call("root", "POST halt")
    waiting = asyncio.ensure_future(venue.call("shop", "GET transfer?reference=alice&wait_ms=10000"))
    await until(lambda: venue.group._conditions._waiting, "the wait for the resume")
    [row] = (await venue.call("shop", "GET withdrawals"))["withdrawals"]
    assert (row["payable"], row["halted"], row["frozen"]) == (False, True, False)
    await venue.call("root", "POST resume")
    assert (await waiting)["transfer"]["withdrawal"]["payable"]


async def test_the_metric_of_the_oldest_withdrawal_skips_frozen_ones(venue: Venue) -> None:
    def oldest_ms() -> int:
        metrics = {metric.name: metric for metric in book_metrics(venue.group.machine.statistics())}
        return round(metrics["orderbook_oldest_withdrawal_timestamp_seconds"].samples[0].value * 1000)

    assert oldest_ms() == 0
    await request_withdrawal(venue, "alice", "ETH")
    await venue.call("root", "POST suspend", {"trader": "alice", "freeze_withdrawals": True})
    assert oldest_ms() == 0
    later = {"reference": "b", "time_ms": NOW_MS, "trader": "bob", "asset": "USDC", "amount": "5"}
    [event] = (await venue.call("shop", "POST withdrawals", later, 201))["events"]
    assert oldest_ms() == event["time_ms"]


async def test_an_admin_decides_on_a_withdrawal_only_without_tokens(venue: Venue) -> None:
    await request_withdrawal(venue, "alice", "ETH")
    refusal = await venue.call("root", "POST withdrawals/void", {"reference": "alice"}, 403)
    assert refusal["message"] == "this requires the role wallet, not admin"
    without_tokens = await CheckedClient.open(client_application(venue.group.setup.runtime, venue.group))
    try:
        await without_tokens.call("POST", "/v1/withdrawals/void", {"reference": "alice"}, 201)
    finally:
        await without_tokens.close()


async def test_a_move_must_fit_into_a_command(venue: Venue) -> None:
    movements = [{"from_trader": "a" * 256, "to_trader": "b", "asset": "ETH", "amount": "1"}] * 8
    move = {"reference": "r", "time_ms": NOW_MS, "movements": movements, "reason": "why"}
    assert "at most 2048 bytes" in (await venue.call("root", "POST moves", move, 400))["message"]


async def test_a_group_without_accounts_says_so(http: CheckedClient) -> None:
    for name in ("balances", "withdrawals", "transfer?reference=r", "assets", "invariants"):
        assert (await http.call("GET", f"/v1/{name}", expect=404)).error["code"] == "no_accounts"
    assert (await http.call("GET", "/v1/pairs")).document["accounts"] == "none"


async def test_the_group_announces_a_raise_of_the_rules(tmp_path, monkeypatch):
    members = Members(tmp_path, tick=0.01)
    await members.begin("a")
    monkeypatch.setattr(OrderBook, "version", 2)  # as if a newer program ran
    venue = Venue(members, await CheckedClient.open(client_application(members.runtime, members.groups["a"])))
    try:
        assert (await venue.call("root", "GET group"))["version_raise"]["version"] == 2
        await venue.call("root", "PUT configuration", {"settings": {"version_soak_ms": 0}})
        await until(lambda: venue.group.state.machine_version == 2, "the raise")
        assert (await venue.call("root", "GET group"))["version_raise"] is None
    finally:
        await venue.http.close()
        await members.close()
