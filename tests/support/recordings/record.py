"""``make record``: record the files of this version, which all later versions must read.

A recording has the data directory, the archive and the history of one node, and what this node has answered about
them. The commands leave every kind of state both in the snapshot and in the log after it.
"""

from __future__ import annotations

import asyncio
import json
import sqlite3
import subprocess
import sys
import tarfile
import tempfile
import tomllib
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl

import aiohttp

from orderbook import AsyncClient
from orderbook.book import Append, Attach, Deliver, Order, PlaceOrder
from orderbook.client.credentials import ClientCredentials
from orderbook.client.transport.gateway_stream import KEEP_ALIVE_SECONDS, GatewayStream
from orderbook.client.transport.mailboxes import MailboxSession
from orderbook.protocol.tokens import unsigned
from orderbook.server.local_group import LocalGroup
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.paths import ROOT
from support.process.archive_variables import PUBLIC_KEY, archiving_to

RECORDINGS = ROOT / "tests" / "support" / "recordings"
VERSION = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
PAIR = "ETH/USDC"
FAR_MS = 200_000_000_000_000  # an expiry that no test reaches
KEYED = {"pair": PAIR, "side": "bid", "price": 100_000, "quantity": 10, "trader": "alice"}
READS = (
    "/v1/pairs",
    "/v1/assets",
    "/v1/traders",
    "/v1/open_orders",
    "/v1/withdrawals",
    "/v1/fills?pair=ETH/USDC",
    "/v1/book/ETH/USDC",
    "/v1/configuration?trader=carol",
    "/v1/finished_orders?trader=alice",
    "/v1/mailboxes",
    "/v1/mailbox_items?trader=alice&name=first",
    "/v1/history/fills",
    "/v1/history/orders?trader=alice",
    "/v1/history/transfers",
)
_VARYING = ("index", "time_ms", "settings")  # the settings contain the memory of the machine
VIEWS = ("decimal_trades", "decimal_orders", "decimal_transfers", "decimal_candles")


@asynccontextmanager
async def running(directory: Path, variables: dict[str, str]) -> AsyncIterator[AsyncClient]:
    """Run a node and a history on the files in ``directory``."""
    failures: list[BaseException] = []
    options = ["--accounts", "spot"]
    group = LocalGroup(AsyncioRuntime(failures.append), directory, 1, options, history=True)
    try:
        await group.start(variables | {"ORDERBOOK_KEY": "key-of-the-recordings"})
        async with AsyncClient(group.addresses(), timeout=60) as client:
            yield client
    finally:
        await group.stop()
    assert not failures


async def ask(client: AsyncClient, directory: Path, question: str) -> Any:
    """Return the answer to a GET, the rows of a view of the history, or the result of the order with the key."""
    if question == "key":
        return await client.request("POST", "/v1/orders", body=KEYED, key="recorded")
    if question.startswith("/"):
        path, _, query = question.partition("?")
        answer = await client.request("GET", path, dict(parse_qsl(query)))
        return {name: value for name, value in answer.items() if name not in _VARYING}
    with closing(sqlite3.connect(directory / "history.sqlite")) as database:
        database.row_factory = sqlite3.Row
        return [dict(row) for row in database.execute(f"SELECT * FROM {question} ORDER BY 1, 2, 3")]


def archived_state(directory: Path, until: int) -> dict[str, Any]:
    """Replay the archive, and return the state at the index ``until``."""
    command = ["archive", "restore", (directory / "archive").as_uri(), "--public-key", PUBLIC_KEY, f"--until={until}"]
    state: dict[str, Any] = json.loads(subprocess.check_output([sys.executable, "-m", "orderbook", *command, "--json"]))
    return state


async def _use_mailbox(client: AsyncClient, name: str) -> None:
    failures: list[BaseException] = []
    credentials = ClientCredentials(unsigned("@gateway", "gateway"))
    async with aiohttp.ClientSession() as http:
        stream = GatewayStream(AsyncioRuntime(failures.append), http, client.nodes, credentials)
        session = MailboxSession(stream, "alice", lambda: None)
        delivered = PlaceOrder(Order(None, PAIR, "bid", 1000, 1, client_order_id=name))
        await session.send([Attach(name, True, 1), Deliver(name, 1, 2, 3, "a request", delivered)])
        await asyncio.sleep(KEEP_ALIVE_SECONDS)  # so that the log has a keep-alive for all sessions
        await session.send([Append(name, 2, "a text")])
        await stream.close()
    assert not failures


async def _trade(client: AsyncClient, name: str) -> None:
    for trader in "alice", "bob", "carol":
        await client.deposit(trader, "100", "ETH")
        await client.deposit(trader, "100000", "USDC")
    await _use_mailbox(client, name)
    await client.place("ask", PAIR, "2", "3005", trader="bob", client_order_id=name)
    await client.place("ask", PAIR, "5", "3010", trader="bob", display="1")
    await client.place("bid", PAIR, "1", "2990", trader="alice", time_in_force="gtd", expires=FAR_MS)
    await client.place("bid", PAIR, "1.5", "market", trader="alice")
    await client.place("bid", PAIR, price="market", funds="500", trader="alice")
    await client.place("bid", PAIR, "1", "market", trader="alice", trigger_price="3100")
    await client.place("ask", PAIR, "1", "market", trader="bob", trailing_bps=500)
    await client.place_oco("ask", PAIR, "1", "3200", trigger_price="2800", trader="bob")
    order = await client.place("bid", PAIR, "3", "2900", trader="alice", post_only=True)
    await client.amend(order.order_id, price="2910", quantity="2", trader="alice")
    await client.cancel(order.order_id, trader="alice")
    await client.move([("alice", "bob", "7", "USDC")], reason="a correction")
    for step in "open", "settled", "voided":
        await client.request_withdrawal("alice", "10", "USDC", reference=f"{name} {step}", time_ms=client.time_ms())
    await client.settle_withdrawal(f"{name} settled")
    await client.void_withdrawal(f"{name} voided")
    await client.configure(limits={"trader": "carol", "max_open_orders": len(name)})
    await client.suspend("carol", reason=name)
    await client.revoke(name)
    await client.open_account(f"closed {name}")
    await client.close_account(f"closed {name}")


async def _record(directory: Path) -> dict[str, Any]:
    variables = archiving_to((directory / "archive").as_uri(), directory)
    variables |= {"ORDERBOOK_ARCHIVE__INTERVAL": "0.1", "ORDERBOOK_ARCHIVE__SNAPSHOT_INTERVAL": "0.1"}
    async with running(directory, variables) as client, asyncio.timeout(120):
        await client.define_pair(PAIR, "0.01", "0.001", maker_fee="0.08%", taker_fee="0.1%")
        await _trade(client, "first")
        await client.snapshot()
        await _trade(client, "second")
        await ask(client, directory, "key")
        status = await client.status()
        while (archive := (await client.status()).archive).index < status.index or not archive.snapshot_index:  # noqa: ASYNC110
            await asyncio.sleep(0.1)
        answers = {question: await ask(client, directory, question) for question in ("key", *READS, *VIEWS)}
    return {"index": status.index, "state_hash": status.state_hash, **answers}


def _without_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
    return member


def is_released(version: str) -> bool:
    """Return whether a recording is final: its version has a tag, or the project has moved on to another version."""
    if version != VERSION:
        return True
    return (ROOT / ".git").exists() and bool(subprocess.check_output(["git", "tag", "--list", f"v{version}"], cwd=ROOT))


def main() -> None:
    if is_released(VERSION):
        sys.exit(f"v{VERSION} is tagged, so its recording must not change; set the next version in pyproject.toml")
    with tempfile.TemporaryDirectory() as temporary:
        directory = Path(temporary)
        expected = asyncio.run(_record(directory))
        (RECORDINGS / VERSION).mkdir(parents=True, exist_ok=True)
        with tarfile.open(RECORDINGS / VERSION / "files.tar.xz", "w:xz") as files:
            for path in *directory.glob("*/member"), directory / "archive", *directory.glob("history.sqlite*"):
                files.add(path, path.relative_to(directory), filter=_without_owner)
    lines = (f"{json.dumps(key)}: {json.dumps(value)}" for key, value in expected.items())
    (RECORDINGS / VERSION / "expected.json").write_text("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    main()
