"""The group of ``orderbook bench``: with TLS, tokens, accounts and fees, and with its traders connected."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from enum import StrEnum
from functools import partial
from itertools import cycle
from pathlib import Path
from secrets import token_hex
from time import time
from typing import NamedTuple

import msgspec
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from orderbook.addons.gateway.keys import ApiKey, FixKey
from orderbook.bench.nodes import (
    POLL_SECONDS,
    Dialler,
    have_equal_states,
    measured_group,
    sample_node,
    until_applied,
    until_online,
)
from orderbook.bench.venue_traders import DEPTH, LOT, MIDDLE, PAIR, TICK, FixTrader, SpotTrader, StreamTrader, Trader
from orderbook.book import CancelAll, Order, PlaceOrder, Side
from orderbook.client.async_client import AsyncClient
from orderbook.client.errors import GroupError
from orderbook.private_file import write_private
from orderbook.protocol.tokens import GATEWAY_LIMITS, KeyLimits, SigningKey, mint, public_jwks
from orderbook.server.local_group import START_SECONDS, LocalGroup, NodeDied, NodeProcess, ServiceProcess, last_lines
from orderbook.server.local_tls import CERTIFICATE_FILE, KEY_FILE

FEES = {"maker_fee": "0.08%", "taker_fee": "0.1%"}
FUNDS = "1000000"  # of each asset, for each trader
TOKEN_SECONDS = 30 * 86_400  # a stream ends with its token
ADMIN = "bench-admin"
COMP_ID = "BENCH"
_UNLIMITED = 10**9
_BATCH = 500


class GatewayKind(StrEnum):
    """The subcommands of ``orderbook gateway``."""

    SPOT_API = "spot-api"
    FIX = "fix"


class Access(NamedTuple):
    """How to reach a group. ``key`` signs the tokens of an admin and of the traders."""

    nodes: Sequence[str]
    key: SigningKey
    ca: Path | None
    audience: str = "orderbook"

    def token(self, name: str, role: str) -> str:
        return mint(self.key, name, role, self.audience, min(TOKEN_SECONDS, self.key.limits.max_ttl), time())


class Venue:
    """A group and the traders that are connected to it. ``group`` is None if its nodes run elsewhere."""

    def __init__(self, admin: AsyncClient, group: LocalGroup | None, traders: list[Trader]) -> None:
        self.traders = traders
        self.admin = admin
        self._group = group

    async def processes(self) -> tuple[list[NodeProcess], list[ServiceProcess]]:
        """Return the local nodes, beginning with the leader, and the services beside them."""
        if self._group is None:
            return [], []
        leader = (await until_online(self.admin, self._group))[0].leader
        return sorted(self._group.nodes, key=lambda node: node.name != leader), list(self._group.services.values())

    async def health(self) -> dict[str, dict[str, float]]:
        """Return the memory, the longest recent stalls and the snapshots of each local node that answers."""
        if self._group is None:
            return {}
        async with self._group.http_session() as http:
            samples = {node.name: await sample_node(http, node) for node in self._group.nodes}
        return {
            name: {
                "rss_mib": sample.rss_bytes >> 20,
                "stall_ms": round(sample.stall_seconds * 1000, 1),
                "own_stall_ms": round(sample.own_stall_seconds * 1000, 1),
                "snapshots": sample.snapshots,
            }
            for name, sample in samples.items()
            if sample is not None
        }

    async def has_equal_states(self) -> bool | None:
        """Compare the states of the nodes. Return None for a remote group, which others may keep changing."""
        return None if self._group is None else have_equal_states(await until_applied(self.admin, self._group))


@asynccontextmanager
async def remote_venue(access: Access, traders: int, resting: int) -> AsyncIterator[Venue]:
    """Connect traders to a running group, and cancel their orders at the end. Raises GroupError and OSError."""
    async with _admin_of(access) as admin, AsyncExitStack() as cleanup:
        if (await admin.request("GET", "/v1/pairs"))["accounts"] != "spot":
            raise GroupError("the group has no accounts; the benchmark needs one that was created with accounts: spot")
        names = _names(traders)
        cleanup.push_async_callback(admin.execute_many, [CancelAll(name, PAIR) for name in names])
        await _prepare(admin, names, resting)
        yield Venue(admin, None, await _connect(access, access.nodes, _stream_traders(access, names), cleanup))


@asynccontextmanager
async def local_venue(
    root: Path, traders: int, resting: int, *, gateway: GatewayKind | None, history: bool
) -> AsyncIterator[Venue]:
    """Start a group below ``root``, and connect traders to its nodes or to a gateway. Raises NodeDied."""
    key = SigningKey(Ed25519PrivateKey.generate(), KeyLimits(("trader", "auditor", "admin"), TOKEN_SECONDS))
    gateway_key = SigningKey(Ed25519PrivateKey.generate(), GATEWAY_LIMITS)
    (root / "tokens.json").write_text(public_jwks([key, gateway_key]))
    write_private(root / "history.token", Access((), key, None).token("@history", "auditor"))
    pair = ":".join([PAIR, f"tick={TICK}", f"lot={LOT}", *map("=".join, FEES.items())])
    options = ["--auth=tokens", f"--auth-keys={root / 'tokens.json'}", "--accounts=spot", f"--pair={pair}"]
    group = measured_group(root, 3, options, tls=True, history=history)
    async with AsyncExitStack() as cleanup:
        cleanup.push_async_callback(lambda: asyncio.shield(group.stop()))
        variables = {"ORDERBOOK_KEY": token_hex(16), "ORDERBOOK_LOG": "json"}
        await group.start(variables | {"ORDERBOOK_TOKEN_FILE": str(root / "history.token")})
        access, names = Access(group.addresses(), key, group.ca), _names(traders)
        admin = await cleanup.enter_async_context(_admin_of(access))
        await until_online(admin, group)
        while not await admin.pairs():  # noqa: ASYNC110 - a new group is still enabling its accounts
            await asyncio.sleep(POLL_SECONDS)
        await _prepare(admin, names, resting)
        urls, new_traders = access.nodes, _stream_traders(access, names)
        if gateway is GatewayKind.SPOT_API:
            keys = [ApiKey(token_hex(32), token_hex(32), trader=name, rights=("trade",)) for name in names]
            limits = [f"--orders={_UNLIMITED}", f"--request-weight={_UNLIMITED}"]
            urls = [await _start_gateway(group, root, gateway_key, keys, [gateway, *limits])]
            new_traders = [partial(SpotTrader, each) for each in keys]
        elif gateway is GatewayKind.FIX:
            sessions = [FixKey(comp_id=name, trader=name, password=token_hex(16)) for name in names]
            urls = [await _start_gateway(group, root, gateway_key, sessions, [gateway, f"--comp-id={COMP_ID}"])]
            new_traders = [partial(FixTrader, each, COMP_ID) for each in sessions]
        yield Venue(admin, group, await _connect(access, urls, new_traders, cleanup))


def _names(traders: int) -> list[str]:
    return [f"bench-{number}" for number in range(traders)]


def _admin_of(access: Access) -> AsyncClient:
    return AsyncClient(access.nodes, access.token(ADMIN, "admin"), ca=access.ca, timeout=START_SECONDS)


def _stream_traders(access: Access, names: list[str]) -> list[Callable[[], Trader]]:
    return [partial(StreamTrader, name, access.token(name, "trader")) for name in names]


async def _prepare(admin: AsyncClient, names: list[str], resting: int) -> None:
    """Define the pair, fund the traders, and place ``resting`` orders at prices that the load doesn't reach."""
    await admin.define_pair(PAIR, TICK, LOT, **FEES)  # type: ignore[arg-type]
    for name in names:
        for asset in PAIR.split("/"):
            await admin.deposit(name, FUNDS, asset, reason="orderbook bench")
    run = token_hex(4)

    def order(number: int) -> PlaceOrder:
        distance = DEPTH + 1 + number // 2 % 5000
        side, price = (Side.BID, MIDDLE - distance) if number % 2 else (Side.ASK, MIDDLE + distance)
        trader = names[number % len(names)]
        return PlaceOrder(Order(None, PAIR, side, price, 1, trader, client_order_id=f"{run}-{number}"))

    for first in range(0, resting, _BATCH):
        for result in await admin.execute_many([order(n) for n in range(first, min(first + _BATCH, resting))]):
            if result.rejected:
                raise GroupError(f"a resting order was {result}")


async def _connect(
    access: Access, urls: Sequence[str], traders: Sequence[Callable[[], Trader]], cleanup: AsyncExitStack
) -> list[Trader]:
    connected = []
    for new_trader, dialler in zip(traders, cycle([Dialler(url, access.ca) for url in urls])):
        async with asyncio.timeout(START_SECONDS):
            trader = await dialler.connect(new_trader)
            cleanup.callback(trader.close)
            await trader.open(dialler.host)
        connected.append(trader)
    return connected


async def _start_gateway(
    group: LocalGroup, root: Path, signing_key: SigningKey, keys: Sequence[ApiKey | FixKey], command: list[str]
) -> str:
    """Start a gateway, and return its URL as soon as it listens."""
    assert group.ca is not None
    write_private(root / "gateway.pem", signing_key.text())
    write_private(root / "keys.jsonl", msgspec.json.Encoder().encode_lines(keys).decode())
    port = group.reserve_port()
    options = {
        "keys": root / "keys.jsonl",
        "signing-key": root / "gateway.pem",
        "tls-certificate": group.ca.with_name(CERTIFICATE_FILE),
        "tls-key": group.ca.with_name(KEY_FILE),
        "port": port,
        "probe-port": 0,
    }
    arguments = ["gateway", *command, *(f"--{name}={value}" for name, value in options.items())]
    gateway = await group.start_service("gateway", arguments)
    while gateway.running:
        try:
            (await asyncio.open_connection("127.0.0.1", port))[1].close()
        except ConnectionError:
            await asyncio.sleep(POLL_SECONDS)
        else:
            return group.url(port)
    raise NodeDied(f"the gateway did not start: {last_lines(gateway.log_file, 1)}")
