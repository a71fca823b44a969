"""Clients with valid, renewed and rejected tokens."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from dataclasses import replace
from functools import cache
from pathlib import Path

import pytest
import pytest_asyncio
from aiohttp import web

from orderbook import AsyncClient, CommandRejected, NotAuthorized, RequestRejected
from orderbook.client.credentials import ClientCredentials
from orderbook.protocol.market_data import SubscriptionRejected
from orderbook.protocol.tokens import TokenKeys
from orderbook.server.api.application import client_application
from orderbook.server.api.streams.websockets import ClientSockets
from orderbook.server.feeds.publisher import Feeds
from raftgroup.network.certificates import new_authority
from support.groups.members import PAIR, SECONDS, Members
from support.server.tokens import Minter
from support.waiting import until

MINTER = Minter()


class Guarded:
    """A group of one member on a real port, which requires tokens."""

    def __init__(self, members: Members) -> None:
        self.members = members
        self.access = MINTER.access()
        self.sockets = ClientSockets(members.runtime, self.access)
        self.feeds = Feeds(members.runtime, members.groups["a"])
        application = client_application(
            members.runtime, members.groups["a"], self.feeds, access=self.access, sockets=self.sockets
        )
        self._runner = web.AppRunner(application, access_log=None, shutdown_timeout=0.5)
        self.url = ""

    async def start(self) -> None:
        await self._runner.setup()
        await web.TCPSite(self._runner, "127.0.0.1", 0).start()
        self.url = f"http://127.0.0.1:{self._runner.addresses[0][1]}"

    async def close(self) -> None:
        self.feeds.close()
        await self._runner.cleanup()


@pytest_asyncio.fixture
async def guarded(tmp_path: Path, request: pytest.FixtureRequest) -> AsyncIterator[Guarded]:
    members = Members(tmp_path, tick=0.01, **getattr(request, "param", {}))
    await members.begin("a")
    guarded = Guarded(members)
    await guarded.start()
    yield guarded
    await guarded.close()
    await members.close()


async def test_commands_fail_at_once_if_all_nodes_reject_the_token(guarded: Guarded) -> None:
    expired = MINTER.token("trader", "alice", now=time.time() - 7200)
    async with AsyncClient(guarded.url, expired, timeout=SECONDS) as client:
        for call in (client.cancel_all(), client.pairs(), client.cancel_all()):
            with pytest.raises(NotAuthorized, match="the token has expired"):
                await call


async def test_a_trader_gets_its_own_name_and_no_other_rights(guarded: Guarded) -> None:
    alice, bob = (AsyncClient(guarded.url, MINTER.token("trader", name), timeout=SECONDS) for name in ("alice", "bob"))
    async with alice, bob:
        fills = await alice.fills()
        await alice.place("ask", PAIR, 1, 5)
        [fill] = (await bob.place("bid", PAIR, 1, 5)).fills
        assert (fill.bid_trader, fill.ask_trader) == (bob.trader, "") == ("bob", "")
        assert await fills.next(SECONDS) == replace(fill, bid_trader="", ask_trader="alice")
        with pytest.raises(CommandRejected, match="not owner"):
            await bob.place("bid", PAIR, 1, 5, trader="alice")
        with pytest.raises(NotAuthorized, match="admin"):
            await bob.halt()


@pytest.mark.parametrize("guarded", [{"pairs": (), "accounts": True}], indirect=True)
async def test_only_an_admin_is_told_the_names_that_resemble_a_typo(guarded: Guarded) -> None:
    roles = (("admin", "root"), ("wallet", "bank"), ("trader", "alcie"))
    admin, wallet, trader = (AsyncClient(guarded.url, MINTER.token(*role), timeout=SECONDS) for role in roles)
    lack = "insufficient funds: alcie needs 5 USDC and has 0 USDC free"
    suggestion = f"{lack}. alcie has no account; did you mean alice?"
    async with admin, wallet, trader:
        await admin.define_pair("ETH/USDC", tick=1, lot=1)
        await admin.deposit("alice", 100, "USDC")
        for call, message in (
            (admin.place("buy", "ETH/USDC", 1, 5, trader="alcie"), suggestion),
            (admin.move([("alice", "bob", 1, "USDC"), ("alcie", "alice", 5, "USDC")], reason="gift"), suggestion),
            (wallet.request_withdrawal("alcie", 5, "USDC"), f"{lack}. alcie has no account."),
            (trader.place("buy", "ETH/USDC", 1, 5), lack),
            (trader.place("buy", "ETH/USDC", 1, 500, trader="alice"), "not owner"),
        ):
            with pytest.raises(CommandRejected) as rejected:
                await call
            assert str(rejected.value) == message


async def test_a_session_continues_with_a_renewed_token(guarded: Guarded, tmp_path: Path) -> None:
    file = tmp_path / "token"
    file.write_text(MINTER.token("trader", "alice"))
    async with AsyncClient(guarded.url, token_file=file, cancel_on_disconnect=True, timeout=SECONDS) as client:
        await client.place("bid", PAIR, 1, 5, id=1)
        newer = Minter()
        guarded.access.keys = TokenKeys.parse(newer.jwks)
        guarded.sockets.check_grants()
        await until(lambda: len(guarded.sockets) == 0, "the socket of the dropped key ended")
        guarded.members.runtime.call_soon(file.write_text, newer.token("trader", "alice"))
        await client.place("bid", PAIR, 1, 5, id=2)
        assert [order.id for order in await client.orders()] == [1, 2], "the session continued, so both are open"


async def test_requests_are_retried_while_the_token_can_be_renewed(guarded: Guarded, tmp_path: Path) -> None:
    file = tmp_path / "token"
    expired = MINTER.token("trader", "alice", now=time.time() - 7200)
    file.write_text(expired)
    async with AsyncClient(guarded.url, token_file=file, timeout=0) as impatient:
        with pytest.raises(NotAuthorized, match="the token has expired"):
            await impatient.pairs()
    async with AsyncClient(guarded.url, token_file=file, timeout=SECONDS) as client:
        guarded.members.runtime.call_later(0.2, file.write_text, MINTER.token("trader", "alice"))
        assert await client.pairs()


async def test_a_revocation_ends_the_streams_and_requests_of_a_name(guarded: Guarded) -> None:
    from_a_fast_clock = MINTER.token("trader", "alice", now=time.time() + 9)
    root, bob = MINTER.token("admin", "root"), MINTER.token("trader", "bob")
    async with AsyncExitStack() as stack:
        root, alice, bob = [
            await stack.enter_async_context(AsyncClient(guarded.url, token, timeout=SECONDS))
            for token in (root, from_a_fast_clock, bob)
        ]
        fills = await alice.fills()
        await alice.place("bid", PAIR, 1, 5)
        await bob.place("bid", PAIR, 1, 5)
        await root.revoke("alice")
        with pytest.raises(SubscriptionRejected, match="the token was revoked"):
            await fills.next(SECONDS)
        await until(lambda: len(guarded.sockets) == 1, "only the stream of bob is open")
        for call in (alice.orders(), alice.cancel_all()):
            with pytest.raises(NotAuthorized, match="the token was revoked"):
                await call

        guarded.access.valid_from = lambda name: 0  # like a node that has not applied the revocation
        async with AsyncClient(guarded.url, from_a_fast_clock, timeout=SECONDS) as late:
            for key in (None, "over HTTP"):
                with pytest.raises(RequestRejected, match="the token was revoked"):
                    await late.place("bid", PAIR, 1, 5, key=key)


@pytest.mark.parametrize("guarded", [{"accounts": True}], indirect=True)
async def test_closing_an_account_ends_the_access_of_its_trader_with_any_token(guarded: Guarded) -> None:
    async with AsyncExitStack() as stack:
        root, old, renewing, staff = [
            await stack.enter_async_context(AsyncClient(guarded.url, token, timeout=SECONDS))
            for token in (
                MINTER.token("admin", "root"),
                MINTER.token("trader", "bob"),
                lambda: MINTER.token("trader", "bob"),  # like a gateway
                MINTER.token("auditor", "bob"),
            )
        ]
        await root.open_account("bob")
        fills = await old.fills()
        await root.close_account("bob")
        with pytest.raises(SubscriptionRejected, match="the account of bob is closed"):
            await fills.next(SECONDS)
        for call in (old.orders(), renewing.orders(), renewing.cancel_all()):
            with pytest.raises(NotAuthorized, match="the account of bob is closed") as raised:
                await call
            assert raised.value.status == 403
        assert [row.is_closed for row in await staff.traders("bob")] == [True]
        with pytest.raises(CommandRejected, match="The account of bob is closed"):
            await root.request_withdrawal("bob", 1, "USDC")


async def test_an_issuer_replaces_its_cached_token_after_a_revocation(guarded: Guarded) -> None:
    ahead = [0.0]
    guarded.access._now = lambda: time.time() + ahead[0]
    mint = cache(lambda: MINTER.token("admin", "root", now=guarded.access._now()))
    credentials = ClientCredentials().with_token(mint, mint.cache_clear)
    async with AsyncClient(guarded.url, credentials=credentials, timeout=SECONDS) as root:
        ahead[0] = await root.revoke("root") / 1000 - time.time()
        assert await root.pairs()


def test_the_last_token_is_used_while_its_file_is_missing(tmp_path: Path) -> None:
    file = tmp_path / "token"
    file.write_text("one\n")
    credentials = ClientCredentials(token_file=file)
    file.unlink()
    assert credentials.request_options()["headers"] == {"Authorization": "Bearer one"}
    file.write_text("two")
    assert credentials.request_options({"A": "b"})["headers"] == {"Authorization": "Bearer two", "A": "b"}


def test_changed_authorities_are_loaded(tmp_path: Path) -> None:
    file = tmp_path / "ca.crt"
    file.write_text(new_authority("one", time.time(), 60).certificate)
    credentials = ClientCredentials(ca=file)
    first = credentials.request_options()["ssl"]
    assert credentials.request_options()["ssl"] is first, "aiohttp reuses connections by context"
    file.write_text("no certificate")
    assert credentials.request_options()["ssl"] is first
    file.write_text(new_authority("two", time.time(), 60).certificate)
    assert credentials.request_options()["ssl"] is not first


def test_a_function_that_returns_tokens_is_called_for_each_request() -> None:
    made = iter(("one", "two", "three"))
    credentials = ClientCredentials(lambda: next(made))
    assert credentials.has_token and credentials.renewable
    sent = [credentials.request_options()["headers"]["Authorization"] for _ in range(2)]
    assert sent == ["Bearer two", "Bearer three"]
    with pytest.raises(ValueError, match="token"):
        ClientCredentials(lambda: "a b")


def test_invalid_credentials_are_rejected(tmp_path: Path) -> None:
    for arguments in ({"token": "a b"}, {"token": ""}, {"token": "a\nX: y"}, {"token": "a", "token_file": tmp_path}):
        with pytest.raises(ValueError, match="token"):
            ClientCredentials(**arguments)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="No such file"):
        ClientCredentials(token_file=tmp_path / "none")
    with pytest.raises(ValueError, match="No such file"):
        ClientCredentials(ca=tmp_path / "none")


def test_the_last_token_is_used_while_its_function_fails(caplog: pytest.LogCaptureFixture) -> None:
    credentials = ClientCredentials(["first"].pop)
    assert credentials.request_options()["headers"] == {"Authorization": "Bearer first"}
    assert "pop from empty list" in caplog.text
