"""Authentication over HTTP and WebSocket. An open WebSocket is closed when its grant ends."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import AsyncIterator
from contextlib import ExitStack
from pathlib import Path
from typing import cast
from unittest.mock import Mock, patch

import pytest
import pytest_asyncio
from aiohttp import WSServerHandshakeError, web
from aiohttp.test_utils import make_mocked_request

from orderbook.book import Revoke
from orderbook.protocol.feed_frames import JSON_SUBPROTOCOL
from orderbook.protocol.order_frames import SUBPROTOCOL
from orderbook.protocol.tokens import Refusal, TokenKeys, unsigned
from orderbook.server.api.application import client_application
from orderbook.server.api.http.access import Grant, HostNames, OpenAccess, TokenAccess
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.streams.websockets import ClientSockets
from orderbook.server.feeds.publisher import Feeds
from raftgroup.groups import administration
from raftgroup.roles import Role
from raftgroup.runtime import Runtime
from raftgroup.sessions.errors import RequestRejected
from support.groups.members import PAIR, Members
from support.groups.virtual_runtime import VirtualRuntime
from support.server.http_client import CheckedClient, closed
from support.server.served_sites import running_sites
from support.server.tokens import Minter
from support.server.trio import identities
from support.waiting import until

MINTER = Minter()


class ClientApi:
    """The HTTP API of a node, with its parts accessible."""

    def __init__(self, members: Members, access: TokenAccess | OpenAccess) -> None:
        self.access = access
        self.sockets = ClientSockets(members.runtime, access)
        group = members.groups["a"]
        self.feeds = Feeds(members.runtime, group)
        self.application = client_application(members.runtime, group, self.feeds, access=access, sockets=self.sockets)

    async def open(self) -> CheckedClient:
        return await CheckedClient.open(self.application)


@pytest_asyncio.fixture
async def api(alone: Members) -> AsyncIterator[tuple[ClientApi, CheckedClient]]:
    node = ClientApi(alone, MINTER.access())
    client = await node.open()
    yield node, client
    await client.close()
    node.feeds.close()


# --- HTTP -------------------------------------------------------------------------------------------------------------


async def test_a_request_without_a_token_gets_401_and_a_challenge(api: tuple[ClientApi, CheckedClient]) -> None:
    reply = await api[1].call("GET", "/v1/pairs", expect=401)
    assert reply.error["reason"] == "token_missing"
    assert reply.headers["WWW-Authenticate"] == 'Bearer realm="orderbook"'


@pytest.mark.parametrize(
    ("header", "reason"),
    [
        ("Bearer x", "token_malformed"),
        ("Basic YWxpY2U6eA==", "token_malformed"),
        ("Bearer", "token_malformed"),
        (f"Bearer {unsigned('alice', 'trader')}", "token_malformed"),
        (f"Bearer {MINTER.token('trader', 'alice', now=time.time() - 7200)}", "token_expired"),
        (f"Bearer {Minter().token('trader', 'alice')}", "token_key_unknown"),
    ],
)
async def test_an_invalid_token_gets_401_and_the_reason(
    api: tuple[ClientApi, CheckedClient], header: str, reason: str
) -> None:
    reply = await api[1].call("GET", "/v1/pairs", expect=401, headers={"Authorization": header})
    assert reply.error["reason"] == reason
    assert 'error="invalid_token"' in reply.headers["WWW-Authenticate"]
    assert isinstance(api[0].access, TokenAccess)
    assert api[0].access.refused[Refusal(reason)] == 1


async def test_an_insufficient_role_gets_403(api: tuple[ClientApi, CheckedClient]) -> None:
    http = api[1]
    order = {"pair": PAIR, "side": "bid", "price": 5, "quantity": 9}
    reply = await http.call("POST", "/v1/orders", order, 403, headers=MINTER.header("observer", "eve"))
    assert 'error="insufficient_scope"' in reply.headers["WWW-Authenticate"]
    await http.call("POST", "/v1/halt", expect=403, headers=MINTER.header("trader", "alice"))
    await http.call("GET", "/v1/pairs", headers=MINTER.header("observer", "eve"))
    await http.call("GET", "/v1/pairs", headers={"Authorization": f"bearer  {MINTER.token('trader', 'alice')}"})


async def test_a_request_with_two_tokens_is_rejected(api: tuple[ClientApi, CheckedClient]) -> None:
    token = MINTER.token("trader", "alice")
    both = {"Authorization": f"Bearer {token}", "Sec-WebSocket-Protocol": f"{JSON_SUBPROTOCOL}, bearer.{token}"}
    await api[1].call("GET", "/v1/pairs", expect=400, headers=both)


async def test_anonymous_observers_are_allowed_if_configured(alone: Members) -> None:
    client = await CheckedClient.open(
        client_application(alone.runtime, alone.groups["a"], access=MINTER.access("observer"))
    )
    await client.call("GET", f"/v1/book/{PAIR}")
    await client.call("GET", "/v1/orders", expect=403)
    await client.call("GET", f"/v1/book/{PAIR}", expect=401, headers={"Authorization": "Bearer x"})
    rebound = {"Host": "rebound.example"}
    await client.call("GET", f"/v1/book/{PAIR}", expect=403, headers=rebound)
    await client.call("GET", f"/v1/book/{PAIR}", headers={**rebound, **MINTER.header("observer", "eve")})
    await client.close()


async def test_the_status_contains_the_authentication_mode(
    api: tuple[ClientApi, CheckedClient], http: CheckedClient
) -> None:
    reply = await api[1].call("GET", "/v1/group", headers=MINTER.header("observer", "eve"))
    assert reply.document["auth"] == "tokens"
    document = (await http.call("GET", "/v1/group")).document
    assert document["auth"] == "none" and document["credentials"]["token_keys"] is None


def asked(**headers: str) -> web.Request:
    return make_mocked_request("GET", "/v1/pairs", headers=headers)


def test_a_cached_token_is_rejected_after_its_expiry() -> None:
    now = [1_000.0]
    access = TokenAccess(TokenKeys.parse(MINTER.jwks), MINTER.audience, lambda: now[0])
    request = asked(Authorization=f"Bearer {MINTER.token('trader', 'alice', lifetime=60.0, now=now[0])}")
    for now[0] in (1_000.0, 1_059.0):
        assert access.grant(request).name == "alice"
    now[0] = 1_060.0
    with pytest.raises(ApiError, match="expired"):
        access.grant(request)


def test_the_cache_of_tokens_is_bounded(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("orderbook.server.api.http.access._MAX_CACHED_TOKENS", 2)
    access = MINTER.access()
    for name in ("alice", "bob", "carol", "alice"):
        assert access.grant(asked(**MINTER.header("trader", name))).name == name
        assert len(access._verified) <= 2


# --- WebSockets -------------------------------------------------------------------------------------------------------


async def test_a_browser_sends_its_token_as_a_subprotocol(api: tuple[ClientApi, CheckedClient], caplog) -> None:
    token = MINTER.token("observer", "eve")
    client = api[1].client
    async with client.ws_connect("/v1/streams/fills", protocols=(JSON_SUBPROTOCOL, f"bearer.{token}")) as socket:
        assert socket.protocol == JSON_SUBPROTOCOL
    with pytest.raises(WSServerHandshakeError) as raised:
        await client.ws_connect("/v1/streams/fills", protocols=(f"bearer.{token}",))
    assert raised.value.status == 400
    with pytest.raises(WSServerHandshakeError) as raised:
        await client.ws_connect("/v1/streams/fills", protocols=(JSON_SUBPROTOCOL, "bearer.x"))
    assert raised.value.status == 401
    assert token not in caplog.text


@pytest.mark.parametrize("path", ["orders", "fills"])
async def test_an_open_socket_is_closed_when_the_token_expires(api: tuple[ClientApi, CheckedClient], path: str) -> None:
    header = {"Authorization": f"Bearer {MINTER.token('trader', 'alice', 4.0)}"}
    protocols = (SUBPROTOCOL,)
    async with api[1].client.ws_connect(f"/v1/streams/{path}", headers=header, protocols=protocols) as socket:
        assert await closed(socket) == (1008, "token_expired")
    await until(lambda: len(api[0].sockets) == 0, "the socket to be removed")


async def test_the_sockets_of_a_removed_key_are_closed(api: tuple[ClientApi, CheckedClient]) -> None:
    node, http = api
    newer = Minter()
    assert isinstance(node.access, TokenAccess)
    node.access.keys = TokenKeys.parse(newer.jwks.replace('"keys": [', '"keys": [' + MINTER.jwks[13:-5] + ","))
    old = await http.client.ws_connect("/v1/streams/fills", headers=MINTER.header("observer", "eve"))
    new = await http.client.ws_connect("/v1/streams/fills", headers=newer.header("observer", "eve"))
    node.access.keys = TokenKeys.parse(newer.jwks)
    node.sockets.check_grants()
    assert await closed(old) == (1008, "token_key_unknown")
    await http.call("GET", "/v1/pairs", expect=401, headers=MINTER.header("observer", "eve"))
    await http.call("GET", "/v1/pairs", headers=newer.header("observer", "eve"))
    assert not new.closed and len(node.sockets) == 1
    await new.close()


@pytest.mark.parametrize("path", ["orders", "events"])
@pytest.mark.parametrize("limit", [{"roles": ["trader"]}, {"max_ttl": 60}])
async def test_a_socket_is_closed_when_its_key_may_no_longer_sign_the_token(
    api: tuple[ClientApi, CheckedClient], path: str, limit: dict[str, object]
) -> None:
    node, http = api
    socket = await http.client.ws_connect(f"/v1/streams/{path}", headers=MINTER.header("admin", "root"))
    assert isinstance(node.access, TokenAccess)
    node.access.keys = TokenKeys.parse(json.dumps({"keys": [json.loads(MINTER.jwks)["keys"][0] | limit]}))
    node.sockets.check_grants()
    assert await closed(socket) == (1008, "token_claims")


async def test_a_read_that_has_waited_for_a_revocation_is_rejected(api: tuple[ClientApi, CheckedClient]) -> None:
    node, http = api
    root = MINTER.header("admin", "root")
    index = (await http.call("POST", "/v1/revoke", {"name": "other"}, headers=root)).document["index"]
    path = f"/v1/orders?consistency=weak&min_index={index + 20}"
    reading = asyncio.ensure_future(http.call("GET", path, expect=401, headers=MINTER.header("trader", "thief")))
    await until(lambda: len(cast("TokenAccess", node.access)._verified) == 2, "the token to be verified")
    for _ in range(20):
        await http.call("POST", "/v1/revoke", {"name": "thief"}, headers=root)
    assert (await reading).error["reason"] == "token_revoked"


async def test_a_body_that_arrives_after_a_revocation_is_rejected(api: tuple[ClientApi, CheckedClient]) -> None:
    node, http = api
    assert isinstance(node.access, TokenAccess)

    async def body() -> AsyncIterator[bytes]:
        yield b'{"settings":'
        await until(lambda: bool(node.access._verified), "the token to be verified")
        await http.call("POST", "/v1/revoke", {"name": "thief"}, headers=MINTER.header("admin", "root"))
        yield b'{"max_sessions":1}}'

    headers = MINTER.header("admin", "thief") | {"Content-Type": "application/json"}
    reply = await http.call("PUT", "/v1/configuration", expect=401, data=body(), headers=headers)
    assert reply.error["reason"] == "token_revoked"


async def test_a_revoked_admin_changes_nothing_through_a_node_that_lags(tmp_path: Path) -> None:
    eve, olga, access = MINTER.header("admin", "eve"), MINTER.header("admin", "olga"), MINTER.access()
    async with running_sites(tmp_path) as sites:
        group, bucket, archiver, _ = sites.first
        http, without_archiver = await sites.serve(group, archiver, access), await sites.serve(group, None, access)
        await http.call("POST", "/v1/revoke", {"name": "eve"}, headers=olga)
        access.valid_from = lambda name: 0  # like a node that has not applied the revocation

        async def is_rejected(client: CheckedClient, method: str, path: str, body: object = None) -> bool:
            reply = await client.call(method, f"/v1/{path}", body, expect=401, headers=eve)
            return bool(reply.error["reason"] == "token_revoked")

        status = (await http.call("GET", "/v1/group", headers=olga)).document
        members = {"voters": identities(status), "expected_configuration_index": status["configuration"]["index"]}
        assert await is_rejected(http, "PUT", "members", members)
        assert await is_rejected(http, "PUT", "configuration", {"settings": {"max_sessions": 1}})
        assert await is_rejected(http, "POST", "halt", {})
        assert await is_rejected(http, "POST", "log_time")
        assert await is_rejected(http, "POST", "group/demotion")
        assert await is_rejected(without_archiver, "POST", "group/archive/abandon", {"url": bucket.url})
        await http.call("POST", "/v1/group/demotion", headers=olga)
        assert await is_rejected(http, "DELETE", "group/demotion")
        await without_archiver.call("POST", "/v1/group/archive/abandon", {"url": bucket.url}, headers=olga)
        assert await is_rejected(without_archiver, "DELETE", "group/demotion")


async def test_a_revoked_token_cannot_use_sessions_at_a_node_that_lags(api: tuple[ClientApi, CheckedClient]) -> None:
    node, http = api
    assert isinstance(node.access, TokenAccess)
    node.access.valid_from = lambda name: 0
    socket = await http.client.ws_connect(
        "/v1/streams/orders", headers=MINTER.header("trader", "eve"), protocols=(JSON_SUBPROTOCOL,)
    )
    opening = {"type": "open", "request": 1, "timeout_ms": 600_000}
    await socket.send_json(opening)
    session = {"request": 2, "session": (await socket.receive_json())["session"]}
    await http.call("POST", "/v1/revoke", {"name": "eve"}, headers=MINTER.header("admin", "root"))
    batch = {"type": "batch", "first": 1, "commands": [{"op": "cancel_all"}], **session}
    for message in (opening, batch, {"type": "keep_alive", **session}, {"type": "close", **session}):
        await socket.send_json(message)
        assert (await socket.receive_json()).get("reason") == "revoked", message
    await socket.close()


async def test_a_membership_change_sees_a_revocation_that_is_not_applied_yet(alone: Members) -> None:
    group = alone.groups["a"]
    assert group.replica is not None
    configuration, index = group.replica.node.configuration, group.replica.node.configuration_index
    catch_up = group.catch_up

    async def apply_the_revocation(timeout: float) -> None:
        await group.execute(Revoke("eve"))
        await catch_up(timeout)

    with patch.object(group, "catch_up", apply_the_revocation), pytest.raises(RequestRejected, match="revoked"):
        await administration.change_members(group, configuration.voters, (), index, principal="eve", issued=1)


@pytest.mark.parametrize("path", ["orders", "fills"])
async def test_a_stopping_node_closes_the_sockets(api: tuple[ClientApi, CheckedClient], path: str) -> None:
    node, http = api
    header = MINTER.header("trader", "alice")
    socket = await http.client.ws_connect(f"/v1/streams/{path}", headers=header, protocols=(SUBPROTOCOL,))
    node.sockets.close()
    assert await closed(socket) == (1001, "going_away")
    with pytest.raises(WSServerHandshakeError) as raised:
        await http.client.ws_connect(f"/v1/streams/{path}", headers=header, protocols=(SUBPROTOCOL,))
    assert raised.value.status == 503


def test_after_the_clock_was_set_a_socket_is_closed_within_an_hour_of_the_expiry() -> None:
    """Timers use the monotonic clock, so the expiry is checked again every hour."""
    runtime, now = VirtualRuntime(), [0.0]
    runtime.wall_ms = lambda: round(now[0] * 1000)  # type: ignore[method-assign]
    access = TokenAccess(TokenKeys.parse(MINTER.jwks), MINTER.audience, lambda: now[0])
    sockets = ClientSockets(cast("Runtime", runtime), access)
    grant = access.grant(asked(Authorization=f"Bearer {MINTER.token('trader', 'alice', 86_400.0, now[0])}"))
    closed: list[str] = []
    with sockets.opened(Mock(close=closed.append), grant):
        runtime.advance(7_200.0)
        assert closed == []
        now[0] = 86_401.0
        runtime.advance(3_601.0)
        assert closed == ["token_expired"]


# --- without tokens ---------------------------------------------------------------------------------------------------


@pytest_asyncio.fixture
async def open_api(alone: Members) -> AsyncIterator[CheckedClient]:
    node = ClientApi(alone, OpenAccess(HostNames(["eth.trading.svc"])))
    client = await node.open()
    yield client
    await client.close()
    node.feeds.close()


@pytest.mark.parametrize(
    "headers",
    [
        {"Origin": "https://elsewhere.example"},
        {"Origin": "null"},
        {"Sec-Fetch-Site": "cross-site"},
        {"Sec-Fetch-Site": "same-site", "Origin": "http://127.0.0.1:1"},
        {"Host": "rebound.example:8443"},
        {"Host": "127.0.0.1.example"},
        {"Host": "[::1"},
    ],
)
async def test_a_page_of_another_site_is_rejected(open_api: CheckedClient, headers: dict[str, str]) -> None:
    await open_api.call("POST", "/v1/resume", expect=403, headers=headers)
    for path in ("orders", "fills"):
        with pytest.raises(WSServerHandshakeError) as raised:
            await open_api.client.ws_connect(f"/v1/streams/{path}", headers=headers)
        assert raised.value.status == 403


async def test_the_page_of_the_node_and_programs_are_accepted(open_api: CheckedClient) -> None:
    own = f"127.0.0.1:{open_api.client.port}"
    await open_api.call("POST", "/v1/resume")
    await open_api.call("POST", "/v1/resume", headers={"Origin": f"http://{own}", "Sec-Fetch-Site": "same-origin"})
    await open_api.call("GET", "/v1/pairs", headers={"Sec-Fetch-Site": "cross-site"})  # a link
    await open_api.call("GET", "/v1/pairs", headers={"Host": "localhost:1"})
    await open_api.call("GET", "/v1/pairs", expect=403, headers={"Host": "rebound.example"})


@pytest.mark.parametrize(
    "host",
    [
        "localhost:1",
        "LOCALHOST",
        "127.0.0.1",
        "[::1]:8443",
        "Eth.trading.svc:8443",
        "eth.trading.svc.",
        "10.0.0.7:8443",
    ],
)
def test_addresses_and_configured_names_are_accepted(host: str) -> None:
    assert OpenAccess(HostNames(["eth.trading.svc"])).grant(asked(Host=host)).role is Role.ADMIN


# --- limits ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("path", ["orders", "fills"])
async def test_the_number_of_streams_is_limited(alone: Members, path: str) -> None:
    node = ClientApi(alone, MINTER.access())
    node.sockets = ClientSockets(alone.runtime, node.access, limit=3, limit_per_principal=2)
    application = client_application(
        alone.runtime, alone.groups["a"], node.feeds, access=node.access, sockets=node.sockets
    )
    client = await CheckedClient.open(application)

    async def connect(name: str):
        url = f"/v1/streams/{path}"
        return await client.client.ws_connect(url, headers=MINTER.header("admin", name), protocols=(SUBPROTOCOL,))

    async def refused(name: str) -> str:
        url = f"/v1/streams/{path}"
        answer = await client.client.get(url, headers=MINTER.header("admin", name))
        assert answer.status == 503 and "Retry-After" in answer.headers
        error = (await answer.json())["error"]
        with pytest.raises(WSServerHandshakeError) as raised:
            await connect(name)
        assert raised.value.status == 503
        return str(error.get("reason") or error["code"])

    first, second = await connect("alice"), await connect("alice")
    await until(lambda: len(node.sockets) == 2, "both to be open")
    assert await refused("alice") == "too_many_streams_per_principal"
    third = await connect("bob")
    await until(lambda: len(node.sockets) == 3, "the third to be open")
    assert await refused("carol") == "too_many_streams"
    await first.close()
    await until(lambda: len(node.sockets) == 2, "one to end")
    fourth = await connect("alice")
    for socket in (second, third, fourth):
        assert not socket.closed
        await socket.close()
    await client.close()
    node.feeds.close()


def test_without_authentication_an_unsigned_token_chooses_the_name_and_the_role() -> None:
    def grant(header: str) -> Grant:
        return OpenAccess().grant(make_mocked_request("GET", "/v1/pairs", {"Authorization": header}))

    assert grant(f"Bearer {unsigned('alice', 'trader')}") == Grant("alice", Role.WRITER)
    for ignored in f"Bearer {MINTER.token('trader', 'alice')}", "Basic YWxpY2U6eA==":
        assert grant(ignored) == Grant("admin", Role.ADMIN)
    for token, problem in (unsigned("@fees", "trader"), "@fees"), (unsigned("al", "boss"), "role must"), ("..", "JWT"):
        with pytest.raises(ApiError, match=problem):
            grant(f"Bearer {token}")


async def test_if_too_many_streams_open_at_once_the_last_ones_are_closed(alone: Members) -> None:
    node = ClientApi(alone, OpenAccess())
    # Without tokens, the limit per principal does not apply.
    node.sockets = ClientSockets(alone.runtime, node.access, limit=2, limit_per_principal=1)
    grant = Grant("admin", Role.ADMIN)
    closed = []
    with ExitStack() as stack:
        for _ in range(3):
            connection = Mock(close=closed.append)
            stack.enter_context(node.sockets.opened(connection, grant))
    assert closed == ["too_many_streams"]
    assert len(node.sockets) == 0 and node.sockets._per_principal == {}
    node.feeds.close()
