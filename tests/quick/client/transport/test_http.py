"""Requests to the JSON API: choice of the node, retries, and errors."""

from __future__ import annotations

import asyncio
import secrets
import ssl
from collections.abc import AsyncIterator, Callable
from functools import partial
from pathlib import Path

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import TestServer

from orderbook import AsyncClient
from orderbook.book import Resume
from orderbook.client.credentials import ClientCredentials
from orderbook.client.errors import ApiRejected, NotAuthorized, Unreachable
from orderbook.client.transport.http import KEY_HEADER, HttpConnection
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.sessions.errors import OutcomeUnknown, Unavailable
from support.ports import free_ports
from support.waiting import until


def failed(error: BaseException) -> None:
    raise error


class FakeNode:
    """Sends the next of ``answers`` to each request, and repeats the last one. ``got`` has the requests."""

    def __init__(self, name: str, *answers: tuple[int, object] | str) -> None:
        self.name = name
        self.answers = list(answers)
        self.got: list[tuple[str, str, str | None]] = []
        application = web.Application()
        application.router.add_route("*", "/{path:.*}", self._answer)
        self._server = TestServer(application, port=free_ports(1))

    async def start(self) -> None:
        await self._server.start_server()

    async def stop(self) -> None:
        await self._server.close()

    @property
    def url(self) -> str:
        return str(self._server.make_url("")).rstrip("/")

    async def _answer(self, request: web.Request) -> web.StreamResponse:
        if request.path == "/v1/group":
            return web.json_response({"name": self.name})
        self.got.append((request.method, request.path_qs, request.headers.get(KEY_HEADER)))
        answer = self.answers.pop(0) if len(self.answers) > 1 else self.answers[0]
        if answer == "breaks":
            assert request.transport is not None
            request.transport.abort()
            await asyncio.sleep(0)
            return web.Response()
        if answer == "hangs":
            await asyncio.sleep(30)
        status, document, *headers = answer  # type: ignore[misc]
        if isinstance(document, str):
            return web.Response(status=int(status), text=document)
        return web.json_response(document, status=int(status), headers=headers[0] if headers else None)


def error(code: str, **more: object) -> dict[str, object]:
    return {"error": {"code": code, "message": f"said {code}", **more}}


OK = (200, {"index": 7})
NOT_READY = (503, error("unavailable", reason="no_leader"))


async def read(client: HttpConnection) -> object:
    return await client.call("GET", "/v1/pairs")


async def with_key(client: HttpConnection) -> object:
    return await client.call("POST", "/v1/orders", body={"pair": "A/B"}, key=secrets.token_hex(16))


async def without_key(client: HttpConnection) -> object:
    return await client.call("POST", "/v1/leadership", body={"to": "b"})


@pytest.fixture
async def nodes() -> AsyncIterator[Callable[..., object]]:
    started: list[FakeNode] = []
    session = aiohttp.ClientSession()

    async def start(
        *nodes: FakeNode, down: int = 0, timeout: float = 5.0, attempt_timeout: float = 5.0
    ) -> HttpConnection:
        for node in nodes:
            await node.start()
            started.append(node)
        addresses = [f"http://127.0.0.1:{free_ports(1)}" for _ in range(down)] + [node.url for node in nodes]
        runtime = AsyncioRuntime(failed)
        return HttpConnection(runtime, session, addresses, timeout=timeout, attempt_timeout=attempt_timeout)

    yield start
    await session.close()
    for node in started:
        await node.stop()


async def test_the_next_node_is_used_if_one_is_down(nodes) -> None:
    node = FakeNode("a", OK)
    client = await nodes(node, down=2)
    assert await with_key(client) == {"index": 7}
    assert client.address == node.url  # the next request goes there first


async def test_with_a_timeout_of_zero_each_node_gets_one_request(nodes) -> None:
    node = FakeNode("a", OK)
    client = await nodes(node, down=3, timeout=0.0)
    assert await read(client) == {"index": 7}


async def test_the_next_node_is_used_if_one_is_not_ready(nodes) -> None:
    first, second = FakeNode("a", NOT_READY), FakeNode("b", OK)
    client = await nodes(first, second)
    assert await without_key(client) == {"index": 7}
    assert len(first.got) == len(second.got) == 1


async def test_after_status_429_the_client_waits_and_uses_no_other_node(nodes, monkeypatch) -> None:
    pauses: list[float] = []
    sleep = asyncio.sleep

    async def note(seconds: float) -> None:
        pauses.append(seconds)
        await sleep(0)

    over = (429, error("too_many_requests", reason="over_budget"), {"Retry-After": "3"})
    first, second = FakeNode("a", over, (429, "<html>a proxy</html>"), OK), FakeNode("b", OK)
    client = await nodes(first, second)
    monkeypatch.setattr("orderbook.client.transport.http.asyncio.sleep", note)
    assert await client.call("POST", "/v1/log_time") == {"index": 7}
    assert (len(first.got), second.got) == (3, [])
    assert 3.0 <= pauses[0] <= 3.75
    assert 1.0 <= pauses[1] <= 1.25


async def test_a_pause_beyond_the_timeout_ends_the_call_at_once(nodes) -> None:
    node = FakeNode("a", (429, error("too_many_requests"), {"Retry-After": "10"}), OK)
    with pytest.raises(Unavailable, match="too_many_requests"):
        await read(await nodes(node, timeout=9.0))


async def test_a_silent_node_gets_at_most_the_timeout_and_not_the_next_call(nodes) -> None:
    silent, other = FakeNode("a", "hangs"), FakeNode("b", OK)
    client = await nodes(silent, other, timeout=0.1, attempt_timeout=60)
    with pytest.raises(Unreachable):
        await read(client)
    assert (other.got, client.address) == ([], other.url)


async def test_a_cancelled_command_with_a_key_is_finished_before_a_strong_read(nodes) -> None:
    node = FakeNode("a", "hangs", NOT_READY, OK, (200, {"pairs": [], "accounts": "none", "halted": False}))
    await nodes(node)
    async with AsyncClient(node.url) as client:
        cancelling = asyncio.ensure_future(client.cancel_all(key="k"))
        while not node.got:  # noqa: ASYNC110
            await asyncio.sleep(0.005)
        cancelling.cancel()
        await client.pairs()
    assert [key for *_, key in node.got] == ["k", "k", "k", None]


@pytest.mark.parametrize("cancel", [AsyncClient.cancel_all, partial(AsyncClient.cancel, id="name")], ids=["all", "one"])
@pytest.mark.parametrize("is_ending", [False, True])
async def test_a_cancel_does_not_overtake_a_cancelled_command_with_a_key(nodes, cancel, is_ending: bool) -> None:
    node = FakeNode("a", "hangs", NOT_READY, NOT_READY, OK, (403, error("forbidden")))
    await nodes(node)
    async with AsyncClient(node.url) as client:
        placing = asyncio.ensure_future(client.execute(Resume(), key="first"))
        await until(lambda: node.got)
        others = asyncio.all_tasks()
        placing.cancel()
        await asyncio.wait([placing])
        if is_ending:  # a program that ends cancels all tasks, also the one that repeats the command
            for task in asyncio.all_tasks() - others:
                task.cancel()
        with pytest.raises(NotAuthorized):
            await cancel(client, key="second")
    assert [key for *_, key in node.got] == [*["first"] * 4, "second"]


async def test_a_cancelled_command_with_a_key_that_found_no_node_is_never_sent(nodes) -> None:
    node = FakeNode("a", (200, {"pairs": [], "accounts": "none", "halted": False}))
    async with AsyncClient(f"127.0.0.1:{node._server.port}") as client:
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(client.cancel_all(key="k"), 0.05)
        await nodes(node)
        await client.pairs()
    assert [key for *_, key in node.got] == [None]


async def test_a_rejection_by_the_group_is_final(nodes) -> None:
    first, second = FakeNode("a", (422, error("rejected", reason="unknown_pair"))), FakeNode("b", OK)
    client = await nodes(first, second)
    with pytest.raises(ApiRejected) as raised:
        await with_key(client)
    assert (raised.value.status, raised.value.code, raised.value.reason) == (422, "rejected", "unknown_pair")
    assert second.got == []


async def test_a_request_with_a_key_is_repeated_after_a_lost_answer(nodes) -> None:
    first, second = FakeNode("a", "breaks"), FakeNode("b", (504, error("uncertain")), OK)
    client = await nodes(first, second)
    assert await with_key(client) == {"index": 7}
    keys = [key for _, _, key in first.got + second.got]
    assert len(first.got) == len(second.got) == 2
    assert keys[0] is not None and len(set(keys)) == 1


async def test_a_request_without_a_key_is_not_repeated_after_a_lost_answer(nodes) -> None:
    first, second = FakeNode("a", "breaks"), FakeNode("b", OK)
    client = await nodes(first, second)
    with pytest.raises(OutcomeUnknown):
        await without_key(client)
    assert len(first.got) == 1 and second.got == []


async def test_a_read_is_repeated_after_a_lost_answer(nodes) -> None:
    first, second = FakeNode("a", "hangs"), FakeNode("b", OK)
    client = await nodes(first, second, attempt_timeout=0.05)
    assert await read(client) == {"index": 7}


async def test_the_leader_is_found_by_its_name(nodes) -> None:
    other = (421, error("not_leader", leader="c"))
    first, second, leader = FakeNode("a", other), FakeNode("b", other), FakeNode("c", OK)
    client = await nodes(first, second, leader)
    assert await without_key(client) == {"index": 7}
    assert len(first.got) == 1 and second.got == [] and len(leader.got) == 1


async def test_the_error_names_a_leader_without_a_known_address(nodes) -> None:
    first = FakeNode("a", (421, error("not_leader", leader="elsewhere")))
    client = await nodes(first, timeout=0.0)
    with pytest.raises(Unavailable) as raised:
        await without_key(client)
    assert raised.value.reason == "no_leader"
    assert "not_leader" in str(raised.value)


async def test_the_error_names_all_unreachable_addresses(nodes) -> None:
    client = await nodes(down=2, timeout=0.0)
    with pytest.raises(Unreachable) as raised:
        await with_key(client)
    assert all(address in str(raised.value) for address in client.addresses)


async def test_the_error_of_unreachable_nodes_is_the_same_in_all_processes() -> None:
    """The operator writes it to Events and to the status. A memory address would differ in each process."""
    async with aiohttp.ClientSession() as session:
        credentials = ClientCredentials(tls=ssl.create_default_context())
        address = f"https://127.0.0.1:{free_ports(1)}"
        client = HttpConnection(AsyncioRuntime(failed), session, [address], credentials, timeout=0.0)
        with pytest.raises(Unreachable) as raised:
            await read(client)
    assert "Cannot connect" in str(raised.value)
    assert "0x" not in str(raised.value)


@pytest.mark.parametrize(("given", "right"), [("https", "http"), ("http", "https")])
async def test_the_error_names_the_right_scheme(given: str, right: str) -> None:
    async def end(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read(1 << 16)
        writer.close()  # as a port without TLS does with a TLS handshake, and the other way round

    server = await asyncio.start_server(end, "127.0.0.1")
    async with server, aiohttp.ClientSession() as session:
        address = f"{given}://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        client = HttpConnection(AsyncioRuntime(failed), session, [address], timeout=0.0)
        with pytest.raises(Unreachable, match=f"TLS has an address that begins with {right}://"):
            await read(client)


@pytest.mark.parametrize("key", ["", " a", "a\n", "\u00e9", "k" * 257])
async def test_an_invalid_key_is_rejected(nodes, key: str) -> None:
    node = FakeNode("a", OK)
    client = await nodes(node)
    with pytest.raises(ValueError, match="an idempotency key must"):
        await client.call("POST", "/v1/orders", key=key)
    assert node.got == []


async def test_the_outcome_stays_unknown_if_the_retries_fail(nodes) -> None:
    client = await nodes(FakeNode("a", "breaks"), FakeNode("b", NOT_READY), timeout=0.0)
    with pytest.raises(OutcomeUnknown):
        await with_key(client)


@pytest.mark.parametrize("status", [400, 401, 403, 404])
async def test_a_later_rejection_by_a_node_leaves_the_outcome_unknown(nodes, status: int) -> None:
    """Regression: the client reported that nothing was changed, but the order was in the book."""
    client = await nodes(FakeNode("a", "breaks"), FakeNode("b", (status, error("refused"))))
    with pytest.raises(OutcomeUnknown, match="said refused"):
        await with_key(client)


async def test_a_later_rejection_by_the_group_is_the_outcome(nodes) -> None:
    client = await nodes(FakeNode("a", "breaks"), FakeNode("b", (422, error("rejected", reason="unknown_pair"))))
    with pytest.raises(ApiRejected, match="said rejected"):
        await with_key(client)


@pytest.mark.parametrize("answer", [(500, error("internal")), (502, "a proxy"), (200, "a proxy")])
async def test_the_outcome_of_a_write_is_unknown_after_a_server_error(nodes, answer: tuple[int, object]) -> None:
    first, second = FakeNode("a", answer), FakeNode("b", OK)
    client = await nodes(first, second)
    assert await with_key(client) == {"index": 7}
    assert first.got[0] == second.got[0], "repeated with the same key"
    client = await nodes(FakeNode("a", answer), timeout=0.0)
    with pytest.raises(OutcomeUnknown):
        await with_key(client)
    with pytest.raises(OutcomeUnknown):
        await without_key(client)
    with pytest.raises(ApiRejected):
        await read(client)


async def test_aiohttp_does_not_repeat_writes(nodes) -> None:
    """aiohttp repeats DELETE and PUT by default. The client would mistake the second answer for the first."""
    client = await nodes(FakeNode("a", "breaks", NOT_READY), timeout=0.0)
    with pytest.raises(OutcomeUnknown):
        await client.call("DELETE", "/v1/orders/1", key="k")
    node = FakeNode("a", "breaks", (409, error("membership_rejected")))
    client = await nodes(node)
    with pytest.raises(OutcomeUnknown):
        await client.call("PUT", "/v1/members", body={})
    assert len(node.got) == 1


async def test_a_failed_snapshot_is_not_retried(nodes) -> None:
    client = await nodes(FakeNode("a", (500, error("snapshot_failed"))))
    with pytest.raises(ApiRejected, match="snapshot_failed"):
        await client.call("POST", "/v1/snapshot")


async def test_an_expired_token_leaves_the_outcome_of_an_earlier_attempt_unknown(nodes, tmp_path: Path) -> None:
    file = tmp_path / "token"
    file.write_text("old")
    node = FakeNode("a", "breaks", (401, error("unauthorized")))
    await nodes(node)
    async with aiohttp.ClientSession() as http:
        credentials = ClientCredentials(token_file=file)
        addresses = [node.url] * 2  # each gets an attempt
        client = HttpConnection(AsyncioRuntime(failed), http, addresses, credentials, timeout=0.0)
        with pytest.raises(OutcomeUnknown):
            await with_key(client)
        assert len(node.got) > 1
        with pytest.raises(ApiRejected, match="said unauthorized"):
            await with_key(client)


async def test_a_read_without_an_answer_is_unavailable(nodes) -> None:
    client = await nodes(FakeNode("a", "breaks"), timeout=0.1)
    with pytest.raises(Unavailable):
        await read(client)


async def test_a_request_with_an_address_uses_no_other_node(nodes) -> None:
    first, second = FakeNode("a", NOT_READY, OK), FakeNode("b", OK)
    client = await nodes(first, second)
    assert await client.call("POST", "/v1/snapshot", address=first.url) == {"index": 7}
    assert len(first.got) == 2 and second.got == []


@pytest.mark.parametrize("answer", [(404, "a web server"), (200, "[" * 100_000)])
async def test_other_web_servers_are_not_nodes(nodes, answer) -> None:
    client = await nodes(FakeNode("a", answer))
    with pytest.raises(ApiRejected) as raised:
        await read(client)
    assert raised.value.code == "no_api"


async def test_the_size_of_an_answer_is_limited(nodes) -> None:
    large = (200, {"rows": "x" * 2000})
    node = FakeNode("a", large, large, OK)
    await nodes(node)
    async with aiohttp.ClientSession() as http:
        client = HttpConnection(AsyncioRuntime(failed), http, [node.url], answer_bytes=1000)
        with pytest.raises(ApiRejected, match="larger than 1000 bytes; request less") as raised:
            await read(client)
        assert raised.value.code == "answer_too_large"
        with pytest.raises(OutcomeUnknown, match="larger than 1000 bytes"):
            await without_key(client)
        await read(client)


async def test_a_list_of_nodes_is_used_only_if_it_contains_its_source(nodes) -> None:
    client = await nodes(FakeNode("a", OK))
    [own] = client.addresses
    client.learn_nodes(own, {"nodes": ["http://b:1", "http://c:1"]})
    assert client.addresses == [own]
    client.learn_nodes(own, {"nodes": ["http://b:1", own]})
    assert client.addresses == ["http://b:1", own]


async def test_closing_during_a_change_leaves_its_outcome_unknown(nodes) -> None:
    node = FakeNode("a", "breaks")
    await nodes(node)
    async with AsyncClient(node.url) as client:
        cancelling = asyncio.ensure_future(client.cancel_all(key="k"))
        while not node.got:  # noqa: ASYNC110
            await asyncio.sleep(0.005)
    with pytest.raises(OutcomeUnknown, match=r"the client was closed.* with the key k$"):
        await cancelling


async def test_an_unanswered_deposit_names_its_reference_and_time(nodes) -> None:
    node = FakeNode("a", (200, {"pairs": [], "accounts": "spot", "decimals": {"ETH": 8}, "halted": False}), "breaks")
    await nodes(node)
    async with AsyncClient(node.url, timeout=0) as client:
        with pytest.raises(
            OutcomeUnknown, match=r"executed\. Repeat it only with the reference \w{32} and the time \d+$"
        ):
            await client.deposit("bob", 1, "ETH")


async def test_an_answer_in_an_unknown_format_is_an_error_of_its_node(nodes) -> None:
    node = FakeNode("a", OK)
    await nodes(node)
    async with AsyncClient(node.url) as client:
        assert "can't read index" in str((await client.statuses())[node.url])
        with pytest.raises(OutcomeUnknown, match="can't read log_time_ms"):
            await client.set_log_time_back()
