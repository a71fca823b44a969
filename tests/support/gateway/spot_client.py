"""A small client of the spot API, and entries of key files."""

from __future__ import annotations

import hmac
import json
import time
from typing import Any
from urllib.parse import urlencode

import aiohttp
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from yarl import URL

from orderbook.protocol.tokens import read_private_key

SECRET = "the secret of the tests"
_WITHOUT_SYMBOL = ("ping", "time", "account", "userDataStream", "openOrderList", "allOrderList", "rateLimit/order")


def key_of(name: str) -> str:
    return f"the-api-key-of-{name}"


def key_entry(trader: str, name: str = "", rights: str = "read trade", private_key: str = "", **more: Any) -> bytes:
    fields = {"key": key_of(name or trader), "trader": trader, "rights": rights.split()}
    if private_key:
        public = read_private_key(private_key).public_key()
        fields["public_key"] = public.public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()
    else:
        fields["secret"] = SECRET
    return json.dumps(fields | more).encode() + b"\n"


def stamped(**parameters: Any) -> dict[str, Any]:
    return {"timestamp": time.time_ns() // 1000, "recvWindow": 60_000} | parameters


def signature(payload: str, secret: str = SECRET) -> str:
    return hmac.digest(secret.encode(), payload.encode(), "sha256").hex()


class SpotClient:
    """Signs all requests and adds the symbol. ``status`` and ``headers`` are those of the last response."""

    def __init__(self, http: aiohttp.ClientSession, url: str, symbol: str, key: str, secret: str = SECRET) -> None:
        self.key = key
        self.secret = secret
        self._http = http
        self._url = url
        self._symbol = symbol

    async def __call__(self, route: str, **parameters: Any) -> Any:
        method, path = route.split()
        symbol = {} if path in _WITHOUT_SYMBOL or route == "GET orderList" else {"symbol": self._symbol}
        query = urlencode(stamped(**symbol | parameters))
        url = URL(f"{self._url}/api/v3/{path}?{query}&signature={signature(query, self.secret)}", encoded=True)
        async with self._http.request(method, url, headers={"X-MBX-APIKEY": self.key}) as response:
            self.status, self.headers = response.status, response.headers
            return await response.json()

    async def limit(self, side: str, quantity: Any, price: Any, route: str = "POST order", **more: Any) -> Any:
        return await self(route, side=side, type="LIMIT", timeInForce="GTC", quantity=quantity, price=price, **more)


def check(found: dict[str, Any], **expected: Any) -> None:
    assert {name: found.get(name) for name in expected} == expected, found
