"""HTTP servers in place of nodes, with TLS and tokens. A test sets their answers."""

from __future__ import annotations

import asyncio
import random
import ssl
import tempfile
import time
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from aiohttp import web

from orderbook.protocol import responses, tokens
from orderbook_operator.api import names
from orderbook_operator.policy import credentials
from orderbook_operator.policy.actions import CreateSecret
from orderbook_operator.policy.observation import ObservedSecret
from support.operator import resources

Json = dict[str, Any]

CERTIFICATE_DIGEST, TRUST_DIGEST = "c1" * 32, "d1" * 32


def new_address() -> str:
    """Return an address that no other test uses."""
    drawn = random.SystemRandom()
    return f"127.{drawn.randint(1, 254)}.{drawn.randint(0, 255)}.{drawn.randint(2, 254)}"


def member(name: str, id: int, role: str = "voter", **known: Any) -> Json:
    document = {"name": name, "id": str(id), "role": role, "leader": False, "connected": True, "match": 10}
    return {**document, "lag": 0, "active": True, "caught_up": True, "progress": "replicate", **known}


def status(name: str, id: int, **fields: Any) -> Json:
    """Return an answer to GET /v1/group."""
    return {
        "name": name,
        "id": str(id),
        "phase": "member",
        "waits_for": "",
        "name_conflicts": [],
        "disk": "ok",
        "online": True,
        "incarnation": "ab" * 16,
        "group_id": "cd" * 16,
        "machine": "book",
        "role": "follower",
        "term": 3,
        "leader": "eth-0",
        "transferring_to": None,
        "last_index": 40,
        "last_term": 3,
        "commit": 40,
        "configuration": {"index": 12, "committed": True, "joint": False, "members": [member(name, id)]},
        "unassigned_nodes": [],
        "version": 1,
        "version_supported": 1,
        "credentials": {
            **dict.fromkeys(responses.GroupCredentials.model_fields),
            "certificate": CERTIFICATE_DIGEST,
            "trust": TRUST_DIGEST,
        },
        "state_hash": "0" * 16,
        "accounts": "none",
        "engine": "compiled",
        "nodes": [],
        "auth": "none",
        "name_refused": "",
        **dict.fromkeys(("index", "first_index", "applied", "log_time_ms", "snapshot_index", "book_filled"), 0),
        **dict.fromkeys(("log_time_ahead_ms", "version_raise", "archive", "bootstrap", "origin", "demotion", "forced")),
        "safe_index": 40,
        **fields,
    }


def pair(**fields: Any) -> Json:
    """Return ETH/USDC as GET /v1/pairs describes it."""
    return {
        "pair": "ETH/USDC", "tick": "0.01", "lot": "0.001", "fills_kept": 1000, "halted": False, "last_price": 0,
        "max_quantity": 9, "min_price": 1, "max_price": 8, "max_value": "0", "collar_bps": 0, "reference_price": 0,
        "maker_fee": 0, "taker_fee": 0, "min_quantity": 0, "min_value": "0", "prevent_self_trade": False,
        "base_units": "1", "quote_units": "1", "delisted": False, "revision": 0, "has_traded": False,
        "earlier": [], **fields,
    }  # fmt: skip


def market(*pairs: Json, **fields: Any) -> Json:
    """Return an answer to GET /v1/pairs."""
    return {"index": 40, "halted": False, "accounts": "none", "decimals": {}, "pairs": list(pairs), **fields}


class NodeServer:
    """A node. ``documents`` are its answers by path, and ``statuses`` its error codes. ``requests`` are (method, path,
    query, body)."""

    def __init__(self, address: str, keys: tokens.TokenKeys | None) -> None:
        self.address = address
        self.documents: dict[str, Json] = {}
        self.statuses: dict[str, int] = {}
        self.requests: list[tuple[str, str, Mapping[str, str], Any]] = []
        self.silent = False
        self.compresses = False
        self._keys = keys

    async def handle(self, request: web.Request) -> web.StreamResponse:
        body = await request.json() if request.can_read_body else None
        self.requests.append((request.method, request.path, dict(request.query), body))
        if self.silent:
            await asyncio.Event().wait()
        if self._keys is not None:
            claims = self._keys.verify(
                request.headers.get("Authorization", "").removeprefix("Bearer "), "eth.trading", time.time()
            )
            assert claims.role is tokens.ROLES["admin"]
        code = self.statuses.get(request.path, 200)
        if code != 200:
            return web.json_response({"error": {"code": "rejected", "message": "the test says so"}}, status=code)
        response = web.json_response(self.documents.get(request.path, {}))
        if self.compresses:
            response.enable_compression(web.ContentCoding.gzip)
        return response


def issue(now: float | None = None) -> tuple[ObservedSecret, ObservedSecret]:
    """Create the Secrets of a new group."""
    made = credentials.plan_secrets(resources.group(), None, None, {}, now or time.time(), resources.seeded())
    found = [ObservedSecret(action.name, "1", action.data) for action in made if isinstance(action, CreateSecret)]
    authority, trusted = found
    return authority, trusted


def server_context(trusted: ObservedSecret) -> ssl.SSLContext:
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    with tempfile.TemporaryDirectory() as directory:
        chain, key = Path(directory, "client.crt"), Path(directory, "client.key")
        chain.write_bytes(trusted.data[names.CLIENT_CERTIFICATE])
        key.write_bytes(trusted.data[names.CLIENT_KEY])
        context.load_cert_chain(chain, key)
    return context


@asynccontextmanager
async def running(trusted: ObservedSecret | None = None) -> AsyncIterator[NodeServer]:
    """Run a server, with TLS and tokens if credentials are given."""
    keys = tokens.TokenKeys.parse(trusted.data[names.TOKEN_KEYS].decode()) if trusted is not None else None
    node = NodeServer(new_address(), keys)
    application = web.Application()
    application.router.add_route("*", "/{path:.*}", node.handle)
    runner = web.AppRunner(application, shutdown_timeout=0.1)
    await runner.setup()
    context = server_context(trusted) if trusted is not None else None
    await web.TCPSite(runner, node.address, names.CLIENT_PORT, ssl_context=context).start()
    try:
        yield node
    finally:
        await runner.cleanup()
