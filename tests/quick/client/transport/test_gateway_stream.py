"""The traders of a gateway share its stream, and nothing else. Three members run in this process."""

from __future__ import annotations

import asyncio
import socket
import time
from unittest.mock import Mock

import pytest

from orderbook import ApiRejected, AsyncClient, Unavailable
from orderbook.book import Append, Attach, CancelAll, Halt, Order, PlaceOrder, Revoke
from orderbook.client.credentials import ClientCredentials
from orderbook.client.errors import MailboxLost, RequestRejected
from orderbook.client.transport import gateway_stream
from orderbook.client.transport.gateway_stream import GatewayStream
from orderbook.server.feeds.audit import audited
from raftgroup.sessions.envelope import EntryType
from raftgroup.sessions.state import Outcome
from support.client.mailbox_owner import Owner
from support.client.nodes import NAMES, PAIR, SECONDS, Nodes
from support.server.tokens import Minter
from support.waiting import until

MINTER = Minter()
TRADERS = [f"t{number}" for number in range(20)]


def bid() -> PlaceOrder:
    return PlaceOrder(Order(None, PAIR, "bid", 100, 1))


async def place(stream: GatewayStream, trader: str, **options):
    return await stream.execute(trader, bid(), SECONDS, **options)


def applied_entries(nodes: Nodes) -> list:
    entries: list = []
    nodes.groups["ada"]._member.on_applied.append(entries.append)
    return entries


async def test_each_order_is_executed_once_although_the_node_and_the_leader_stop(tmp_path):
    async with Nodes(tmp_path) as nodes:
        stream = nodes.gateway()
        for name in (None, "ada", "the leader"):
            sending = asyncio.gather(*(place(stream, trader) for trader in TRADERS * 3))
            if name is not None:
                await until(lambda: stream._waiting)
                await nodes.stop(stopped := name if name in NAMES else await nodes.leader())
            assert not any(result.rejected for result in await sending)
            if name is not None:
                await nodes.start(stopped)
        client = nodes.client()
        assert [len(await client.orders(trader=trader)) for trader in TRADERS] == [9] * len(TRADERS)
        assert stream.connections > 1


async def test_traders_share_a_write_and_one_keep_alive(tmp_path, monkeypatch):
    monkeypatch.setattr(gateway_stream, "KEEP_ALIVE_SECONDS", 0.05)
    async with Nodes(tmp_path) as nodes:
        stream, entries = nodes.gateway("ada"), applied_entries(nodes)
        await asyncio.gather(*(place(stream, trader) for trader in TRADERS))
        monkeypatch.setattr(gateway_stream, "join_requests", joined := Mock(wraps=gateway_stream.join_requests))
        await asyncio.gather(*(place(stream, trader) for trader in TRADERS))
        assert max(len(call.args[0]) for call in joined.call_args_list) >= len(TRADERS)
        entries.clear()
        await until(lambda: sum(entry.type == EntryType.KEEP_ALL_ALIVE for entry in entries) >= 3)
        state = nodes.groups["ada"]._member.replica.state
        sessions = [session for trader in TRADERS for session in state.sessions.owners[trader].sessions.values()]
        assert (len(sessions), len({each.active_ms for each in sessions})) == (len(TRADERS), 1)
        assert not any(each.kept for each in sessions)
        monkeypatch.setattr(gateway_stream, "IDLE_SECONDS", 0)
        await until(lambda: state.sessions.owners.keys().isdisjoint(TRADERS) and not stream.sessions)


async def test_a_trader_over_its_budget_or_its_rate_delays_no_other(tmp_path, monkeypatch):
    async with Nodes(tmp_path) as nodes:
        stream = nodes.gateway("ada")
        await nodes.client().configure(limits={"trader": "carol", "max_open_orders": 1})
        budgets = nodes.groups["ada"]._member.replica.proposals._budgets
        await place(stream, "alice")
        with monkeypatch.context() as patch:
            take = budgets.take
            patch.setattr(
                budgets, "take", lambda name, *more, **options: name != "alice" and take(name, *more, **options)
            )
            waiting = asyncio.create_task(place(stream, "alice"))
            await until(lambda: stream._of_execute["alice"].batches.session.is_over_budget)
            results = [await place(stream, trader) for trader in ("carol", "carol", "bob", "bob")]
            assert [result.rejected and result.rejected.reason for result in results] == [
                None,
                "too_many_open_orders",
                None,
                None,
            ]
            assert not waiting.done()
        assert not (await waiting).rejected
        assert stream.connections == 1


async def test_a_command_is_not_sent_after_its_time(tmp_path):
    async with Nodes(tmp_path) as nodes:
        stream = nodes.gateway()
        late = place(stream, "bob", send_by=stream.runtime.monotonic())  # it waits for the session
        late, in_time = await asyncio.gather(late, place(stream, "bob"), return_exceptions=True)
        assert (type(late), late.reason, in_time.rejected) == (Unavailable, "deadline", None)
        assert len(await nodes.client().orders(trader="bob")) == 1


async def test_a_gateway_has_only_the_rights_of_a_trader_and_is_not_audited(tmp_path):
    async with Nodes(tmp_path, MINTER) as nodes:
        stream, entries = nodes.gateway("ada"), applied_entries(nodes)
        commands = (bid(), Halt(), CancelAll("alice"))
        results = [await stream.execute("bob", command, SECONDS) for command in commands]
        assert [result.rejected and result.rejected.reason for result in results] == [
            None,
            "not_permitted",
            "not_owner",
        ]
        assert [record for entry in entries for record in audited(list(entry.events), entry.senders, ())] == []
        async with AsyncClient(nodes.urls["ada"], MINTER.token("gateway", "bob")) as client:
            with pytest.raises(ApiRejected, match="not gateway"):
                await client.execute(bid(), key="over HTTP")


async def test_the_revocation_of_a_trader_ends_its_sessions_and_no_others(tmp_path, monkeypatch):
    monkeypatch.setattr(gateway_stream, "TIMEOUT_MS", 2000)
    monkeypatch.setattr(gateway_stream, "KEEP_ALIVE_SECONDS", 0.05)
    async with Nodes(tmp_path, MINTER) as nodes:
        stream = nodes.gateway("ada")
        idle = Owner(stream)
        [attached] = await idle.send([Attach("DESK", True, 1)])
        await asyncio.gather(place(stream, "alice"), place(stream, "bob"))
        await nodes.groups["ada"].execute(Revoke("bob"))
        for _session in ("the open one", "a new one"):
            with pytest.raises(RequestRejected) as raised:
                await place(stream, "bob")
            assert raised.value.outcome is Outcome.REVOKED
        with pytest.raises(MailboxLost):
            await idle.read(attached, 3)
        assert not (await place(stream, "alice")).rejected
        later_ms = stream.runtime.wall_ms() + 12_000
        monkeypatch.setattr(stream.runtime, "wall_ms", lambda: later_ms)
        assert not (await place(stream, "bob")).rejected
        assert stream.connections == 1


@pytest.mark.parametrize("lags", [False, True])
async def test_a_revoked_gateway_executes_nothing_even_through_a_node_that_lags(tmp_path, monkeypatch, lags):
    if lags:
        monkeypatch.setattr("orderbook.server.api.streams.websockets.ClientSockets.check_grants", lambda _: None)
    async with Nodes(tmp_path, MINTER) as nodes:
        stream = nodes.gateway("ada")
        await place(stream, "bob")
        await nodes.groups["ada"].execute(Revoke("@gateway"))
        await until(lambda: lags or stream.refusal)
        with pytest.raises(RequestRejected, match="revoked"):
            await place(stream, "bob")


async def test_the_budget_of_one_trader_is_never_the_reason_for_the_error_of_another(tmp_path, monkeypatch):
    async with Nodes(tmp_path) as nodes:
        stream, replica = nodes.gateway("ada"), nodes.groups["ada"]._member.replica
        await place(stream, "carol")
        submit = replica.submit

        def reject_alice_and_ignore_bob(principal, role, request, done, *more):
            if principal == "alice":
                done(None, Unavailable("over_budget"))
            elif principal != "bob":
                submit(principal, role, request, done, *more)

        monkeypatch.setattr(replica, "submit", reject_alice_and_ignore_bob)
        calls = [stream.execute(trader, bid(), 0.5) for trader in ("alice", "bob")]
        errors = await asyncio.gather(*calls, return_exceptions=True)
        assert [error.reason for error in errors] == ["over_budget", "not_online"]


async def test_orders_and_mailboxes_outlast_the_tokens_of_the_gateway(tmp_path):
    async with Nodes(tmp_path, MINTER) as nodes:
        stream, placed = nodes.gateway(), 0
        stream._credentials = ClientCredentials(lambda: MINTER.token("gateway", "@gateway", 61, time.time() - 60))
        owner = Owner(stream)
        [attached] = await owner.send([Attach("DESK", True, 1)])
        while stream.connections < 3:
            assert not (await place(stream, "bob")).rejected
            placed += 1
            await asyncio.sleep(0.02)
        await owner.send([Append("DESK", 0, "the end")])
        *reports, last = await owner.items(attached, 2, placed + 1)
        assert (len({report.event.order_id for report in reports}), last.text) == (placed, "the end")


async def test_a_node_that_ignores_the_handshake_is_skipped_before_the_sessions_expire(tmp_path, monkeypatch):
    monkeypatch.setattr("orderbook.client.transport.order_stream.HANDSHAKE_SECONDS", 3600)
    async with Nodes(tmp_path) as nodes:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            nodes.urls["paused"] = f"http://127.0.0.1:{silent.getsockname()[1]}"
            assert not (await place(nodes.gateway("paused", "ada"), "bob")).rejected
