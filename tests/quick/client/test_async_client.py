"""``AsyncClient`` and ``Client`` with three members in this process: failures of nodes, order, and timeout."""

from __future__ import annotations

import asyncio
import gc
import threading
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from functools import partial

import pytest

from orderbook import ApiRejected, AsyncClient, Client, OutcomeUnknown, Unavailable
from orderbook.book import Accepted, Cancelled, Fill, Order, OrderCount, Orders, PlaceOrder
from orderbook.book.messages.codec import encode_commands
from orderbook.client import routes
from orderbook.client.transport.remote import Remote
from support.client.nodes import NAMES, PAIR, SECONDS, Nodes, take


async def test_any_node_accepts_orders_and_every_node_publishes_their_fills(tmp_path):
    async with Nodes(tmp_path) as nodes:
        clients = [nodes.client(name) for name in NAMES]
        streams = [await client.fills(PAIR) for client in clients]
        for number, client in enumerate(clients):
            await client.place("ask", PAIR, 10, 300 + number)
        result = await clients[0].place("bid", PAIR, 25, 302)
        assert [(fill.price, fill.quantity) for fill in result.fills] == [(300, 10), (301, 10), (302, 5)]
        for stream in streams:
            assert await take(stream, 3) == result.fills


async def test_nothing_is_lost_repeated_or_reordered_when_nodes_restart(tmp_path):
    async with Nodes(tmp_path) as nodes:
        client = nodes.client()
        events, books = await client.events(), await client.live_book(PAIR, 100)
        results = []
        for name in (None, "ada", await nodes.leader()):
            orders = [*(("ask", 10, 300 + n % 7) for n in range(100)), *(("bid", 7, 298 + n % 7) for n in range(100))]
            placing = asyncio.gather(*(client.place(side, PAIR, quantity, price) for side, quantity, price in orders))
            if name is not None:
                await nodes.stop(name)
            results += await placing
            if name is not None:
                await nodes.start(name)
        assert [result.order_id for result in results] == [*range(results[0].order_id, results[0].order_id + 600)]
        wanted = [event for result in results for event in result.events]
        assert {type(event) for event in wanted} == {Accepted, Fill}
        trading = (event async for event in events if isinstance(event, Accepted | Fill))  # leaders define the pair
        assert await take(trading, len(wanted)) == wanted
        book = await client.book(PAIR, 100)
        while ((live := await books.next(SECONDS)).bids, live.asks) != (book.bids, book.asks):
            pass


async def test_commands_keep_their_order_while_the_first_waits_for_a_read(tmp_path):
    async with Nodes(tmp_path) as nodes:
        client = nodes.client()
        placed, amended, cancelled, other = await asyncio.gather(
            client.place("ask", PAIR, 10, 300, client_order_id="a"),
            client.amend("a", price=301),
            client.cancel("a"),
            client.place("ask", PAIR, 10, 300),
        )
        assert placed.sequence < amended.sequence < cancelled.sequence < other.sequence
        together = await asyncio.gather(*(client.place("ask", PAIR, 1, 300) for _ in range(100)))
        assert len({result.index for result in together}) == 1


async def test_the_commands_of_admins_keep_their_place_among_orders(tmp_path):
    async with Nodes(tmp_path) as nodes:
        client = nodes.client(trader="bob")
        calls = (client.place("ask", PAIR, 1, 300), client.suspend("bob"), client.place("ask", PAIR, 1, 300))
        before, _, after = await asyncio.gather(*calls, return_exceptions=True)
        assert (before.rejected, after.reason) == (None, "trader_suspended")


async def test_calls_behind_one_that_finds_no_node_fail_with_it():
    async with AsyncClient("http://127.0.0.1:1", timeout=0) as client:
        errors = await asyncio.gather(client.amend(1, price=1), client.cancel(1), return_exceptions=True)
    assert [isinstance(error, Unavailable) for error in errors] == [True, True]
    assert str(errors[1]).startswith("not sent, because an earlier call has failed: http://127.0.0.1:1")


async def test_a_cancelled_read_loses_no_fill(tmp_path):
    async with Nodes(tmp_path) as nodes:
        client, admin = nodes.client(), nodes.client()
        fills = await client.fills()
        await client.pairs()
        await admin.define_pair("BTC/USDC", 1, 1)
        for pair in (PAIR, "BTC/USDC"):
            await asyncio.gather(admin.place("ask", pair, 1, 9), admin.place("bid", pair, 1, 9))
        while fills._items.buffered < 2:  # noqa: ASYNC110
            await asyncio.sleep(0.005)
        token, reading = fills.token, asyncio.ensure_future(fills.available())
        await asyncio.sleep(0)  # it now waits for the new pair
        reading.cancel()
        await asyncio.wait([reading])
        assert (reading.cancelled(), fills.token) == (True, token)
        assert [fill.pair for fill in await fills.available()] == [PAIR, "BTC/USDC"]


async def test_a_pair_that_is_newer_than_a_stream_is_converted(tmp_path):
    async with Nodes(tmp_path) as nodes:
        fills, admin = await nodes.client("bea").fills(), nodes.client("ada")
        await admin.define_pair("BTC/USDC", "0.5", "0.0001")
        for side in ("ask", "bid"):
            await admin.place(side, "BTC/USDC", "0.25", "99.5")
        fill = await fills.next(SECONDS)
        assert (fill.price, fill.quantity) == (Decimal("99.5"), Decimal("0.25"))


async def test_an_order_that_is_moved_between_two_pages_is_listed_once(tmp_path, monkeypatch):
    read_page, prices = Remote._query_page, [5]

    async def move_after_reading(remote, query, consistency):
        page = await read_page(remote, query, consistency)
        if isinstance(query, Orders) and prices:
            await client.amend(1, price=prices.pop())
        return page

    monkeypatch.setattr(routes, "MAX_ROWS", 2)
    async with Nodes(tmp_path) as nodes:
        client = nodes.client()
        for id in range(1, 5):
            await client.place("bid", PAIR, 1, 1, id=id)
        monkeypatch.setattr(Remote, "_query_page", move_after_reading)
        assert [(order.id, order.price) for order in await client.orders()] == [(2, 1), (3, 1), (4, 1), (1, 5)]


async def test_long_lists_are_read_in_pages(tmp_path, monkeypatch):
    monkeypatch.setattr(routes, "MAX_ROWS", 2)
    async with Nodes(tmp_path) as nodes:
        client = nodes.client()
        await client.execute_many(PlaceOrder(Order(id, PAIR, "ask", 300, 1)) for id in range(1, 6))
        assert [order.id for order in await client.orders()] == [1, 2, 3, 4, 5]
        assert [order.id for order in await client.orders(limit=3)] == [1, 2, 3]
        with pytest.raises(ApiRejected) as rejected:
            await client.trades(PAIR)
        assert rejected.value.code == "no_history"


async def test_cancel_on_disconnect_applies_when_a_client_closes(tmp_path):
    async with Nodes(tmp_path) as nodes:
        leaving, staying = nodes.client(cancel_on_disconnect=True), nodes.client()
        await asyncio.gather(*(client.place("ask", PAIR, 1, 300) for client in (leaving, leaving, staying)))
        await leaving.close()
        assert len(await staying.orders()) == 1
        with pytest.raises(RuntimeError, match="this client is closed"):
            await leaving.place("ask", PAIR, 1, 300)


async def test_cancel_on_disconnect_applies_when_a_connection_breaks(tmp_path):
    async with Nodes(tmp_path) as nodes:
        placed = await nodes.client("ada", cancel_on_disconnect=True, session_timeout_ms=1000).place("ask", PAIR, 1, 3)
        events = await nodes.client("bea").events()
        await nodes.stop("ada")
        while not isinstance(event := await events.next(SECONDS), Cancelled):
            pass
        assert (event.order_id, event.reason) == (placed.order_id, "session_closed")


async def test_an_order_that_outlasts_the_timeout_fails_and_is_never_sent_later(tmp_path):
    async with Nodes(tmp_path) as nodes:
        client = nodes.client("ada", timeout=0.5, attempt_timeout=0.5)
        client._remote.batches()  # connects
        await client.pairs()
        await client.place("ask", PAIR, 1, 300)
        await nodes.stop("ada")
        with pytest.raises((Unavailable, OutcomeUnknown), match=nodes.urls["ada"]):  # it may not have noticed yet
            await client.place("ask", PAIR, 1, 301)
        for call in (client.place("ask", PAIR, 1, 302), client.fills(), client.book(PAIR)):
            with pytest.raises(Unavailable, match=f"{nodes.urls['ada']}: Cannot connect"):
                await call
        await nodes.start("ada")
        async with asyncio.timeout(SECONDS):
            while True:
                try:
                    await client.place("ask", PAIR, 1, 303)
                    break
                except (Unavailable, OutcomeUnknown):
                    continue
        assert {order.price for order in await nodes.client().orders()} == {300, 303}


async def test_the_status_of_each_node_or_its_error_is_returned(tmp_path):
    async with Nodes(tmp_path) as nodes:
        await nodes.stop("bea")
        ada, bea, cyd = (await nodes.client().statuses()).values()
        assert (ada.name, type(bea).__name__, cyd.name) == ("ada", "Unreachable", "cyd")


async def test_several_threads_use_a_blocking_client(tmp_path):
    def trade(urls: list[str]) -> None:
        with Client(urls, timeout=SECONDS) as client, ThreadPoolExecutor(8) as threads:
            fills = client.fills()
            reading = threads.submit(list, fills)
            list(threads.map(lambda n: client.place("ask", PAIR, 1, 300 + n), range(40)))
            fills.close()
            assert reading.result() == []
        with pytest.raises(RuntimeError, match="this client is closed"):
            client.pairs()
        fills.close()
        assert fills.token is not None

    async with Nodes(tmp_path) as nodes:
        await asyncio.to_thread(trade, list(nodes.urls.values()))
        assert (await nodes.groups["ada"].query(OrderCount())).value == 40


def test_a_blocking_client_that_is_dropped_ends_its_thread():
    before = set(threading.enumerate())
    client = Client("http://127.0.0.1:1", timeout=0)
    with pytest.raises(Unavailable, match=r"127\.0\.0\.1:1"):
        client.place("ask", PAIR, 1, 1)
    [thread] = [each for each in set(threading.enumerate()) - before if each.name == "orderbook client"]
    del client
    gc.collect()
    assert not thread.is_alive()


def test_only_a_client_without_nodes_reads_the_environment(monkeypatch):
    monkeypatch.setenv("ORDERBOOK_NODES", "https://node-1:8443")
    monkeypatch.setenv("ORDERBOOK_TOKEN", "secret")
    found, named = AsyncClient()._remote.settings, AsyncClient("http://other:1")._remote.settings
    assert (found.nodes, found.credentials.has_token, named.credentials.has_token) == (
        ["https://node-1:8443"],
        True,
        False,
    )


async def test_another_client_resumes_a_reserved_session_without_repeating_its_batch(tmp_path):
    async def outcome_of(request):
        outcomes = asyncio.Queue()
        request(lambda answer, error: outcomes.put_nowait((answer, error)))
        return await outcomes.get()

    body = encode_commands([PlaceOrder(Order(None, PAIR, "bid", 300, 1, "alice"))])
    async with Nodes(tmp_path) as nodes, asyncio.timeout(SECONDS):
        session, opened = nodes.client().open_session(timeout_ms=60_000), None
        while opened is None:
            await asyncio.sleep(0.01)  # the session connects in the background
            opened, _ = await outcome_of(session.reserve)
        assert opened.timeout_ms == 60_000
        answers = []
        for each in (session, nodes.client().open_session()):
            each.resume(opened.session, 0, opened.timeout_ms)
            answers.append(await outcome_of(partial(each.submit, 1, body)))
        assert answers[0] == answers[1] and answers[0][1] is None
        assert len(await nodes.client().orders(trader="alice")) == 1
