"""FIX gateways with TLS, in front of a node with tokens and accounts. Each test has its own pair and traders."""

from __future__ import annotations

import asyncio
import logging
import os
import re
import signal
import socket
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from itertools import count
from pathlib import Path
from typing import Any

import msgspec
import pytest
import pytest_asyncio

from orderbook import AsyncClient
from orderbook.addons.fix import connection, service
from orderbook.addons.fix.codec import Message
from orderbook.addons.gateway import process
from orderbook.addons.gateway.keys import FixKey
from orderbook.client.credentials import trusting
from orderbook.protocol.tokens import public_jwks
from orderbook.server import local_tls
from orderbook.server.local_group import LocalGroup
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.fix.client import FixClient, check
from support.gateway.running import GATEWAY_KEY, MINTER, SECONDS
from support.process.processes import finish, start_command
from support.waiting import until

pytestmark = pytest.mark.asyncio(loop_scope="module")
PASSWORD = "the-password-of-a-desk"
_numbers = count()


@pytest_asyncio.fixture(scope="module", loop_scope="module")
async def group(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[LocalGroup]:
    root = tmp_path_factory.mktemp("group")
    (root / "tokens.json").write_text(public_jwks([MINTER.key, GATEWAY_KEY]))
    (root / "signing.pem").write_text(GATEWAY_KEY.text())
    nodes = LocalGroup(AsyncioRuntime(print), root, 1, ["--accounts=spot", "--auth=tokens"], tls=True)
    try:
        await nodes.start({"ORDERBOOK_KEY": os.urandom(16).hex(), "ORDERBOOK_AUTH__KEYS": f"{root}/tokens.json"})
        yield nodes
    finally:
        await nodes.stop()


class Venue:
    def __init__(self, group: LocalGroup, keys: Path, cleanup: AsyncExitStack) -> None:
        number = next(_numbers)
        self.pair, self.alice, self.bob = f"C{number}/USD", f"alice{number}", f"bob{number}"
        self.admin = AsyncClient(group.addresses(), MINTER.token("admin", "admin"), ca=group.ca, timeout=SECONDS)
        self.failures: list[BaseException] = []
        self.keys, self.tls = keys, trusting(group.ca)
        tls = group.ca.with_name(local_tls.CERTIFICATE_FILE), group.ca.with_name(local_tls.KEY_FILE)
        signing_key, trust = group.nodes[0].directory.with_name("signing.pem"), self.admin._remote.settings.credentials
        self._settings = service.Settings(group.addresses(), keys, trust, signing_key, tls=tls)
        self._cleanup = cleanup

    async def start(self) -> None:
        self._cleanup.push_async_callback(self.admin.close)
        self.keys.touch()
        self.gateway = await self.another_gateway(self._cleanup)
        self.port = self.gateway.listener.port
        await self.admin.define_pair(self.pair, "0.01", "0.1", taker_fee="0.2%")  # after the gateway's start
        for trader in (self.alice, self.bob):
            for asset in self.pair.split("/"):
                await self.admin.deposit(trader, 1_000_000, asset)

    async def another_gateway(self, cleanup: AsyncExitStack) -> service.Gateway:
        runtime = AsyncioRuntime(self.failures.append)
        return await cleanup.enter_async_context(process.running(service.Gateway, runtime, self._settings))

    async def client(self, name: str, trader: str = "", **terms: Any) -> FixClient:
        """Return a client that is logged on with a new key."""
        with self.keys.open("ab") as file:
            key = {"comp_id": name, "trader": trader or self.alice, "password": PASSWORD} | terms
            file.write(msgspec.json.encode(key) + b"\n")
        await until(lambda: self.gateway.keys.named(name))
        check(await (client := self.stranger(name)).log_on(self.port), "A|34=1")
        return client

    def stranger(self, name: str, password: str = PASSWORD) -> FixClient:
        self._cleanup.callback((client := FixClient(name, password, self.tls)).abort)
        return client

    def order(self, id: str, side: int = 1, price: int = 100, more: str = "") -> str:
        return f"D|11={id}|55={self.pair}|54={side}|40=2|59=1|38=1|44={price}{more}"

    async def counted(self, name: str, value: int = 1, **labels: str) -> None:
        read = self.gateway.registry.get_sample_value
        await until(lambda: read(f"orderbook_fix_{name}", labels) == value, f"{name} {labels} = {value}")

    async def open_ids(self) -> list[str]:
        return [order.client_order_id for order in await self.admin.orders(trader=self.alice)]


@pytest_asyncio.fixture(loop_scope="module")
async def venue(
    group: LocalGroup, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> AsyncIterator[Venue]:
    monkeypatch.setattr(process, "RELOAD_SECONDS", 0.05)
    caplog.set_level(logging.INFO)
    async with AsyncExitStack() as cleanup:
        made = Venue(group, tmp_path / "keys.jsonl", cleanup)
        await made.start()
        yield made
    records = caplog.get_records("call")
    assert made.failures == [] == [record for record in records if record.levelno >= logging.ERROR]
    assert not any(PASSWORD in str(vars(record)) for record in records)


def content(message: Message) -> dict[int, str]:
    """Return the fields that do not depend on the session or the request."""
    return {tag: message[tag] for tag in message.tags if tag not in (9, 34, 52, 56, 43, 122, 11, 41)}


async def test_order_entry_and_drop_copy_get_the_same_reports_from_every_api(venue: Venue) -> None:
    desk, copy = await venue.client("DESK"), await venue.client("COPY", kind="drop_copy")
    other = await venue.client("OTHER", venue.bob)
    reports = [await desk.ask(venue.order("a"), "8|11=a|150=0")]
    await other.ask(f"F|11=x|41=a|37={reports[0][37]}", "9|39=8|102=1|37=NONE")
    await other.ask(venue.order("a", 2).replace("38=1", "38=0.4"), "8|150=0")
    await other.expect("8|150=F|39=2|12=0.08|479=USD")
    reports.append(await desk.expect("8|150=F|39=1|32=0.4|31=100.00"))
    await venue.admin.place("bid", venue.pair, "2", "50", trader=venue.alice)
    reports.append(await desk.expect("8|150=0|38=2.0"))
    assert reports[-1][11] == f"#{reports[-1][37]}"
    reports.append(await desk.ask("F|11=b|41=a", "8|150=4|11=b|41=a"))
    assert [content(await copy.next()) for _ in reports] == [*map(content, reports)]
    await copy.ask(venue.order("c"), "j|372=D|380=3")
    await copy.ask("AF|584=m|585=7", f"8|150=I|37={reports[2][37]}|911=1|912=Y")
    await desk.ask("5", "5")
    await venue.counted("disconnects_total", reason="logout")
    await venue.counted("sessions", kind="orders")
    await venue.counted("connected")


async def test_market_data_follows_the_orders_of_another_session(venue: Venue) -> None:
    desk, prices = await venue.client("DESK"), await venue.client("PRICES", kind="market_data")
    await desk.ask(venue.order("a"), "8|150=0")
    await prices.ask(venue.order("a"), "j|380=3")
    await prices.send(f"V|262=m|263=1|264=0|265=1|267=2|269=0|269=1|146=1|55={venue.pair}")
    await prices.expect("W|262=m")
    await desk.ask(venue.order("b", price=101), "8|150=0")
    while "101.00" not in (await prices.expect("X")).all(270):
        pass


async def test_a_slow_reader_of_market_data_is_disconnected_and_gets_no_old_prices(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connection, "UNSENT_BYTES", 1 << 16)
    slow, other = [await venue.client(name, kind="market_data") for name in ("SLOW", "OTHER")]
    await asyncio.gather(*(venue.admin.place("bid", venue.pair, 1, price, trader=venue.bob) for price in range(1, 201)))
    request = f"V|262=m|263=0|264=0|267=1|269=0|146=1|55={venue.pair}"
    slow.writer.transport.pause_reading()
    [served] = venue.gateway._by_comp_id["SLOW"]
    served._transport.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    await slow.send(*[request] * 900)
    await other.ask(request, "W|268=200")
    await venue.counted("disconnects_total", reason="not_reading")

    slow.next_out += 7  # the gateway asks for none of these
    logon = check(await slow.log_on(venue.port), "A")
    await slow.ask(request, f"W|34={logon.number + 1}|268=200")
    await slow.ask("2|7=2|16=0", f"4|34=2|123=Y|36={logon.number + 1}")


async def test_a_mass_status_is_in_order_with_the_messages_around_it(venue: Venue) -> None:
    desk, ids = await venue.client("DESK"), [f"o{number}" for number in range(300)]
    await desk.send(*map(venue.order, ids), "AF|584=m|585=7", "q|11=all|530=7", f"H|11=o299|55={venue.pair}|54=1")
    for fields in ("150=0", "150=I|39=0|911=300", "150=4"):
        assert sorted([(await desk.expect(f"8|{fields}"))[11] for _ in ids]) == sorted(ids)
    await desk.expect("r|533=300")
    await desk.expect("8|150=I|39=4")


async def test_a_session_continues_at_another_gateway_with_what_it_missed(venue: Venue) -> None:
    desk = await venue.client("DESK")
    await desk.ask("5", "5")
    async with AsyncExitStack() as cleanup:
        check(await desk.log_on((await venue.another_gateway(cleanup)).listener.port), "A|34=3")
        new = await desk.ask(venue.order("a"), "8|34=4|150=0")
    assert await desk.next() is None  # no Logout
    await venue.admin.place("ask", venue.pair, "1", "100", trader=venue.bob)
    check(await desk.log_on(venue.port), "A|34=6")
    assert content(await desk.ask("2|7=4|16=0", "8|34=4|43=Y")) == content(new)
    await desk.expect("8|34=5|43=Y|150=F")
    await desk.expect("4|34=6|36=7")


async def test_the_end_of_a_key_ends_its_connection_and_cancels_only_orders_that_ask_for_it(venue: Venue) -> None:
    careful, plain = await venue.client("CAREFUL", cancel_on_disconnect=True), await venue.client("PLAIN")
    await careful.ask(venue.order("a"), "8|150=0")
    await plain.expect("8|11=a")
    await plain.ask(venue.order("b"), "8|150=0")
    careful.abort()
    await plain.expect("8|11=a|150=4|58=session_closed")
    venue.keys.write_bytes(b"")
    assert await plain.next() is None
    assert await plain.log_on(venue.port) is None
    await venue.counted("disconnects_total", reason="key_removed")
    assert await venue.open_ids() == ["b"]


async def test_closing_an_account_ends_its_connection_and_its_logons(venue: Venue) -> None:
    leaver = f"{venue.alice}-leaves"
    await venue.admin.open_account(leaver)
    desk = await venue.client("LEAVER", leaver)
    await venue.admin.close_account(leaver)
    assert await desk.next() is None
    await venue.counted("disconnects_total", reason="session_lost")
    assert await desk.log_on(venue.port) is None
    await venue.counted("refused_logons_total", reason="account_closed")


async def test_an_expired_key_ends_its_connection(venue: Venue, monkeypatch: pytest.MonkeyPatch) -> None:
    desk = await venue.client("DESK")
    monkeypatch.setattr(FixKey, "has_expired", lambda _key, _now_ms: True)
    assert await desk.next() is None
    await venue.counted("disconnects_total", reason="key_expired")


async def test_an_unexpected_error_ends_only_its_connection(
    venue: Venue, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    desk, other = await venue.client("DESK"), await venue.client("OTHER", venue.bob)
    with monkeypatch.context() as patch:
        patch.setattr(connection, "render", None)
        await desk.send(venue.order("a"))
        assert await desk.next() is None
    await other.ask(venue.order("b"), "8|150=0")
    check(await desk.log_on(venue.port), "A|34=3")
    await desk.ask("2|7=2|16=0", "8|34=2|11=a")
    assert "TypeError" in caplog.text
    caplog.clear()


async def test_a_refused_logon_gets_no_answer_and_leaves_the_first_connection(venue: Venue) -> None:
    desk = await venue.client("DESK")
    strangers = {
        "wrong_password": ("DESK", PASSWORD + "!"),
        "unknown_comp_id": ("DSEK",),
    }
    for reason, credentials in strangers.items():
        assert await venue.stranger(*credentials).log_on(venue.port) is None
        await venue.counted("refused_logons_total", reason=reason)
    await desk.ask("5", "5|34=2")
    assert await desk.next() is None
    desk.next_out = 1
    assert await desk.log_on(venue.port) is None
    await venue.counted("refused_logons_total", reason="number_too_low")
    desk.next_out = 1
    check(await desk.log_on(venue.port, "|141=Y"), "A|34=1|141=Y")


async def test_a_backup_host_takes_over_only_if_the_first_connection_fails_a_test_request(venue: Venue) -> None:
    desk, backup = await venue.client("DESK"), venue.stranger("DESK")
    backup.next_out = 3
    refused = asyncio.create_task(backup.log_on(venue.port))
    await desk.send(f"0|112={(await desk.expect('1'))[112]}")
    assert await venue.stranger("DESK").log_on(venue.port) is None
    await venue.counted("refused_logons_total", reason="already_connected")
    assert await refused is None
    await venue.counted("refused_logons_total", reason="mailbox_in_use")
    backup.next_out = 3
    check(await backup.log_on(venue.port), "A|34=4")
    await venue.counted("disconnects_total", reason="heartbeat_timeout")
    await backup.ask(venue.order("a"), "8|150=0")


async def test_a_backup_host_takes_over_at_another_gateway(venue: Venue) -> None:
    desk, backup = await venue.client("DESK"), venue.stranger("DESK")
    backup.next_out = 2
    async with AsyncExitStack() as cleanup:
        port = (await venue.another_gateway(cleanup)).listener.port
        waiting = asyncio.create_task(backup.log_on(port))
        await desk.expect("1")
        assert await desk.next() is None
        check(await waiting or await backup.log_on(port), "A|34=3")  # after a stall, its first Logon has timed out
    await venue.counted("disconnects_total", reason="heartbeat_timeout")


async def test_malformed_oversized_and_slow_input_and_a_flood_of_connections_leave_others_alone(venue: Venue) -> None:
    desk, hostile = await venue.client("DESK"), await venue.client("HOSTILE", venue.bob)
    venue.gateway.listener.slots._unauthenticated._slots_of_one = 8
    flood = [await asyncio.open_connection("127.0.0.1", venue.port) for _ in range(40)]
    assert await flood[0][0].read() == b""  # it was evicted
    for _, writer in flood:
        writer.close()
    for data in (b"GET / HTTP/1.1\r\nHost: example.com\r\n\r\n", b"8=FIX.4.4\x019=99999999\x01" + bytes(1 << 20)):
        await (stranger := venue.stranger("HOSTILE")).connect(venue.port)
        await stranger.write(data)
        assert await stranger.next() is None

    await hostile.write(b"8=FIX.4.4\x019=5\x0135=0\x0110=000\x01" * 5000)
    for byte in hostile.encoded("1|112=slow"):
        await hostile.write(bytes([byte]))
        await asyncio.sleep(0)
    await desk.ask(venue.order("a"), "8|150=0")
    await hostile.expect("0|112=slow")
    await hostile.ask(venue.order("a", more="|111=1e9"), "3|371=111|373=6")
    await hostile.send(venue.order("a", more="|58=" + "x" * 9000))
    while await hostile.next() is not None:
        pass
    await desk.ask("F|11=b|41=a", "8|150=4")


async def test_a_client_that_never_reads_is_disconnected_and_loses_nothing(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    desk, deaf = await venue.client("DESK"), await venue.client("DEAF", venue.bob)
    deaf.writer.transport.pause_reading()
    [served] = venue.gateway._by_comp_id["DEAF"]
    served._transport.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    await deaf.send(venue.order("a", 2, 200))
    sent = 1
    while served._blocked_since is None:
        await deaf.send(*[f"H|11=a|55={venue.pair}|54=2"] * 1000)
        await desk.ask("1|112=alive", "0|112=alive")
        sent += 1000
        await until(lambda: not served.session.unanswered)
    await desk.ask(venue.order("a"), "8|150=0")
    monkeypatch.setattr(connection, "UNREAD_SECONDS", 0)
    await venue.counted("disconnects_total", reason="not_reading")
    monkeypatch.undo()
    check(await deaf.log_on(venue.port), f"A|34={sent + 2}")
    await deaf.ask(f"2|7={sent + 1}|16=0", f"8|34={sent + 1}|150=I")


async def test_local_prints_sessions_that_trade_without_accounts_and_tokens(tmp_path: Path) -> None:
    arguments = ("--auth=none", "--nodes=1", "--port=0", "--fix", "--fix-port=0", "--tls", "--no-history")
    local = await start_command("local", "--dir", tmp_path, *arguments)
    try:
        output = (await local.stdout.readuntil(b"SenderCompID ORDERS") + await local.stdout.readline()).decode()
        port = int(re.findall(r"FIX gateway: 127.0.0.1:(\d+), TargetCompID ORDERBOOK", output)[0])
        tls = trusting(Path(re.findall(r"trust the CA in (.+)", output)[0]))
        desk = FixClient("ORDERS", re.findall(r"SenderCompID ORDERS, Password (\w+)", output)[0], tls)
        check(await desk.log_on(port), "A|34=1")
        await desk.ask("D|11=a|55=ETH/USDC|54=1|40=2|38=1.5|44=3000", "8|150=0|38=1.500|44=3000.00")
        desk.abort()
    finally:
        local.send_signal(signal.SIGINT)
        ended = await finish(local)
    assert ended.code == 0, ended.err
    assert "Traceback" not in (tmp_path / "fix.log").read_text()
