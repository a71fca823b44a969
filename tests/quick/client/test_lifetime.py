"""A client and its streams in a program that is interrupted, drops them, or ends."""

from __future__ import annotations

import asyncio
import gc
from functools import partial

import pytest

from orderbook import AsyncClient, Client, Unreachable
from orderbook.client.transport.order_stream import OrderStream
from support.client.nodes import PAIR, SECONDS, Nodes
from support.client.programs import python

ASYNC_BOT = """
import asyncio, contextlib, sys
from orderbook import AsyncClient

def cancel_tasks():
    for task in asyncio.all_tasks():
        task.cancel()

async def main(name, end):
    client = AsyncClient(sys.argv[1], trader=name, timeout=30)
    events = await client.events()
    await client.place("bid", "ETH/USDC", 1, 1)
    try:
        asyncio.get_running_loop().call_soon(end)
        await asyncio.sleep(60)
    finally:
        await client.cancel_all()
        while type(await events.next(30)).__name__ != "Cancelled":
            pass
        print(name)

async def leave():
    client = AsyncClient(sys.argv[1], cancel_on_disconnect=True, session_timeout_ms=300_000, timeout=30)
    await client.place("bid", "ETH/USDC", 1, 1)

for job in (main("exits", sys.exit), main("cancels", cancel_tasks), leave()):
    with contextlib.suppress(SystemExit, asyncio.CancelledError):
        asyncio.run(job)
"""

BLOCKING_BOT = """
import asyncio, atexit, signal, sys, threading

@atexit.register
def clean_up():
    print(len(bot.cancel_all().events) > 0, len(unconnected.orders()))

from orderbook import Client
from orderbook.client.streams import AsyncStream

url = sys.argv[1].replace("127.0.0.1", "localhost")
bot, unconnected = Client(url, trader="bot", timeout=30), Client(url, trader="bot", timeout=30)
leaving = Client(url, cancel_on_disconnect=True, session_timeout_ms=300_000, timeout=30)
for client in (bot, leaving):
    client.place("bid", "ETH/USDC", 1, 1)

read, handled = AsyncStream._read, threading.Event()

async def read_and_interrupt(stream):
    AsyncStream._read = read
    await read(stream)
    while not handled.is_set():
        signal.pthread_kill(threading.main_thread().ident, signal.SIGTERM)
        handled.wait(0.1)

def on_signal(*_):
    if not handled.is_set():
        handled.set()
        raise LookupError

signal.signal(signal.SIGTERM, on_signal)
fills = bot.fills()
for quantity, wait in enumerate((next, lambda stream: stream.next(30)), 1):
    for side in ("ask", "bid"):
        bot.place(side, "ETH/USDC", quantity, 5)
    handled.clear()
    AsyncStream._read = read_and_interrupt
    try:
        wait(fills)
    except LookupError:
        print(int(fills.next(5).quantity))

async def interrupt_until_cancelled():
    try:
        while True:
            signal.pthread_kill(threading.main_thread().ident, signal.SIGTERM)
            await asyncio.sleep(0.1)
    finally:
        cancelled.set()

cancelled = threading.Event()
handled.clear()
try:
    bot._wait(interrupt_until_cancelled())
except LookupError:
    print("cancelled" if cancelled.wait(10) else "running")
"""


@pytest.mark.parametrize(
    ("program", "output"),
    [(ASYNC_BOT, "exits cancels"), (BLOCKING_BOT, "1 2 cancelled True 0")],
    ids=["async", "blocking"],
)
async def test_an_interrupted_bot_loses_no_item_and_leaves_no_order(tmp_path, program, output):
    async with Nodes(tmp_path) as nodes:
        assert (await python("-c", program, nodes.urls["ada"])).split() == output.split()
        client = nodes.client()
        async with asyncio.timeout(SECONDS):
            while (await client.book(PAIR)).bids:  # noqa: ASYNC110
                await asyncio.sleep(0.01)


async def test_a_read_and_a_cancel_with_a_key_wait_for_a_cancelled_order_that_was_sent(tmp_path, monkeypatch):
    async with Nodes(tmp_path) as nodes:
        client, delayed = nodes.client(), asyncio.Queue()
        await client.place("ask", PAIR, 1, 9)
        for name, follow in (("read", client.order), ("cancel", partial(client.cancel, key="k"))):
            with monkeypatch.context() as patch:
                patch.setattr(OrderStream, "send_batch", lambda *arguments: delayed.put_nowait(arguments))
                placing = asyncio.ensure_future(client.place("ask", PAIR, 1, 9, client_order_id=name))
                batch = await delayed.get()
            placing.cancel()
            following = asyncio.ensure_future(follow(name))
            await nodes.client().place("ask", PAIR, 1, 9)  # takes longer than ``follow`` would without its wait
            OrderStream.send_batch(*batch)
            assert await following is not None


async def test_a_dropped_stream_and_a_dropped_client_close_their_connections(tmp_path):
    async def until(condition):
        async with asyncio.timeout(SECONDS):
            while not condition():  # noqa: ASYNC110
                await asyncio.sleep(0.01)

    async with Nodes(tmp_path) as nodes:
        client = AsyncClient(nodes.urls["ada"], timeout=SECONDS)
        dropped, kept = await client.fills(), await client.fills()
        feed, pool = dropped._items._feed, client._remote._own_http
        del dropped
        await until(lambda: feed.closed)
        for side in ("ask", "bid"):
            await client.place(side, PAIR, 1, 1)
        del client
        assert (await kept.next(SECONDS)).quantity == 1
        del kept
        gc.collect()
        await until(lambda: pool.closed)


async def test_another_event_loop_gets_a_clear_error(tmp_path):
    def run_twice(client):
        async def begin():
            await client.place("ask", PAIR, 1, 1)
            return await client.fills()

        fills = asyncio.run(begin())
        for call in (
            client.place("ask", PAIR, 1, 1),
            client.pairs(),
            fills.next(1),
            fills.available(),
            fills.__anext__(),
        ):
            with pytest.raises(RuntimeError, match="belongs to another event loop"):
                asyncio.run(call)
        asyncio.run(client.close())

    async with Nodes(tmp_path) as nodes:
        await asyncio.to_thread(run_twice, AsyncClient(nodes.urls["ada"], timeout=SECONDS))


def test_the_error_without_a_local_group_suggests_the_sandbox():
    with Client("http://127.0.0.1:1", timeout=0) as client, pytest.raises(Unreachable) as raised:
        client.pairs()
    assert "sandbox" not in str(raised.value)
    [problem] = raised.value.problems.values()
    what, advice = str(Unreachable({"http://127.0.0.1:8443": problem}, "")).splitlines()
    assert (what, "`orderbook sandbox`" in advice) == ("no node is running at http://127.0.0.1:8443", True)
