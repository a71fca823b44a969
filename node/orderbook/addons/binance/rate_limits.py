"""Rate limits in fixed windows, which begin at whole multiples of their length. Clients pace themselves by them.

Each gateway counts on its own. The group's budgets and limits apply in addition, across all gateways.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from ipaddress import IPv4Network, IPv6Network, ip_address
from typing import Any, Literal

from aiohttp import hdrs, web

from orderbook.addons.binance.errors import Code, SpotError

Proxies = Sequence[IPv4Network | IPv6Network]
_MAX_PROXIES = 8  # in a row
_UNIT_MS = {"SECOND": 1_000, "MINUTE": 60_000}
_KINDS = {
    "REQUEST_WEIGHT": (Code.TOO_MANY_REQUESTS, "X-MBX-USED-WEIGHT"),
    "ORDERS": (Code.TOO_MANY_ORDERS, "X-MBX-ORDER-COUNT"),
}


class RateLimit:
    """Allows each client to use ``limit`` in a window of ``units`` times ``unit``."""

    def __init__(
        self, kind: Literal["REQUEST_WEIGHT", "ORDERS"], limit: int, units: int, unit: Literal["SECOND", "MINUTE"]
    ) -> None:
        self._code, header = _KINDS[kind]
        self.headers = [f"{header}-{units}{unit[0]}"] + ([header] if kind == "REQUEST_WEIGHT" else [])
        self.document: dict[str, Any] = {"rateLimitType": kind, "interval": unit, "intervalNum": units, "limit": limit}
        self._limit = limit
        self._window_ms = units * _UNIT_MS[unit]
        self._message = f"the limit {kind} of {limit} in {self._window_ms // 1000} s is used up"
        self._window = 0
        self._used: Counter[str] = Counter()

    def used(self, client: str, now_ms: int) -> int:
        if now_ms // self._window_ms != self._window:
            self._window = now_ms // self._window_ms
            self._used.clear()
        return self._used[client]

    def charge(self, client: str, amount: int, now_ms: int) -> None:
        """Count a request, or raise SpotError with status 429 if it would exceed the limit."""
        if self.used(client, now_ms) + amount > self._limit:
            raise SpotError(self._code, self._message, 429, retry_ms=self._window_ms - now_ms % self._window_ms)
        self._used[client] += amount

    def refund(self, client: str, amount: int) -> None:
        self._used[client] = max(0, self._used[client] - amount)  # a new window may have begun


def client_address(request: web.Request, proxies: Proxies) -> str:
    """Return the IP address of a client.

    Each proxy appends its peer to X-Forwarded-For, and the client can write what precedes that. So the header is read
    from its end, up to the first address that is no proxy. If a proxy has written no address, its own one counts.
    """
    if not proxies or not request.remote:
        return request.remote or ""
    address = ip_address(request.remote)
    hops = ",".join(request.headers.getall(hdrs.X_FORWARDED_FOR, ())).rsplit(",", _MAX_PROXIES)
    while hops and any(address in network for network in proxies):
        try:
            address = ip_address(hops.pop().strip())
        except ValueError:
            break
        address = getattr(address, "ipv4_mapped", None) or address
    return str(address)
