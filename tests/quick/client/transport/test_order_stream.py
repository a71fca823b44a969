"""The order stream with nodes that don't reply, or reply only with errors."""

import asyncio
from unittest.mock import Mock

import aiohttp
import pytest

from orderbook.client.transport import order_stream as client
from orderbook.client.transport.order_stream import OrderStream
from orderbook.protocol.order_frames import ReplyKind, join_replies, pack
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.sessions.errors import OutcomeUnknown, Unavailable
from support.streams.scripted_node import Node, answers
from support.waiting import until


def is_unavailable(number):
    return pack(ReplyKind.UNAVAILABLE, number, "quarantined")


def does_not_reply(_number):
    return None


@pytest.fixture
async def start(monkeypatch):
    monkeypatch.setattr(client, "CHECK_SECONDS", 0.01)
    monkeypatch.setattr(client, "UNAVAILABLE_SECONDS", 0.02)
    failures, started, http = [], [], aiohttp.ClientSession()
    runtime = AsyncioRuntime(failures.append)

    async def start(*nodes):
        for node in nodes:
            await node.server.start_server()
        stream = OrderStream(runtime, http, [node.address for node in nodes])
        connected = asyncio.Event()
        stream.on_connected = connected.set
        started.append((stream, nodes))
        async with asyncio.timeout(15):
            await connected.wait()
        return stream

    yield start
    for stream, nodes in started:
        await stream.close()
        for node in nodes:
            await node.server.close()
    await http.close()
    assert not failures


async def ask(stream):
    ended = asyncio.get_running_loop().create_future()
    stream.keep_alive(5, 0, lambda _answer, error: ended.set_result(error))
    async with asyncio.timeout(15):
        return await ended


async def ask_until_answered(stream):
    """Repeat a request until it is answered. Return the errors before that."""
    errors = []
    while True:
        error = await ask(stream)
        if error is None:
            return errors
        errors.append(error)
        await asyncio.sleep(0.002)


async def test_the_stream_stays_with_a_node_that_replies(start):
    node, other = Node(answers), Node(answers)
    stream = await start(node, other)
    assert await ask_until_answered(stream) == []
    assert (node.requests, other.connections) == (1, 0)


async def test_the_stream_leaves_a_node_that_is_unavailable(start):
    node, other = Node(is_unavailable), Node(answers)
    stream = await start(node, other)
    errors = await ask_until_answered(stream)
    assert {type(error) for error in errors} <= {Unavailable, OutcomeUnknown}
    assert errors[0].reason == "quarantined"
    assert other.requests == 1


async def test_the_stream_leaves_a_node_that_does_not_reply(start, monkeypatch):
    node, other = Node(does_not_reply), Node(answers)
    stream = await start(node, other)
    with monkeypatch.context() as patch:  # the other node gets the usual time
        patch.setattr(stream, "reply_seconds", 0.05)
        assert isinstance(await ask(stream), OutcomeUnknown)
    await ask_until_answered(stream)
    assert other.requests == 1


async def test_the_outcome_of_waiting_requests_is_unknown_when_the_connection_ends(start):
    node = Node(does_not_reply)
    stream = await start(node)
    ended = asyncio.get_running_loop().create_future()
    stream.keep_alive(5, 0, lambda _answer, error: ended.set_result(error))
    await stream.close()
    assert isinstance(await ended, OutcomeUnknown)


async def test_one_frame_answers_several_requests(start):
    several = join_replies([answers(3), is_unavailable(2), answers(1)])
    stream = await start(Node(lambda number: several if number == 3 else None))
    first, second, third = await asyncio.gather(ask(stream), ask(stream), ask(stream))
    assert (first, second.reason, third) == (None, "quarantined", None)


def test_a_request_expires_15_seconds_after_the_first_check_that_follows_it():
    runtime = Mock(spawn=lambda coroutine, name: coroutine.close() or Mock())
    stream, ended = OrderStream(runtime, None, ["http://a"]), []
    stream.is_connected = True
    for now in (0, 1):
        stream.keep_alive(5, 0, lambda _, error, now=now: ended.append(now))
        stream._expire(now)
    seen = [(stream._expire(now), ended[:]) for now in (14.9, 15, 15.9, 16)]
    assert seen == [(False, []), (True, [0]), (False, [0]), (True, [0, 1])]


async def test_the_stream_does_not_wait_for_a_node_that_ignores_its_closing_frame(start, monkeypatch):
    monkeypatch.setattr("aiohttp.client.DEFAULT_WS_CLIENT_TIMEOUT", aiohttp.ClientWSTimeout())
    node, other = Node(is_unavailable), Node(answers)
    stream = await start(node, other)
    assert (await ask(stream)).reason == "quarantined"
    node.transport.pause_reading()
    try:
        await until(lambda: other.connections)
    finally:
        node.transport.abort()


@pytest.mark.parametrize(("reason", "connections"), [(b"token_expired", (2, 0)), (b"going_away", (1, 1))])
async def test_the_stream_returns_to_the_same_node_only_after_its_token_has_expired(start, reason, connections):
    node, other = Node(answers), Node(answers)
    stream = await start(node, other)
    await ask_until_answered(stream)
    await node.socket.close(message=reason)
    await ask_until_answered(stream)
    assert (node.connections, other.connections) == connections
