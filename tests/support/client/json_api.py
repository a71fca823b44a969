"""The routes of the JSON API as methods, for tests that check its documents. Numbers are ticks and lots."""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import Any
from urllib.parse import quote

from orderbook.client.transport.http import Document, HttpConnection


class ApiClient(HttpConnection):
    # --- orders -------------------------------------------------------------------------------------------------------

    async def place(self, orders: Document | list[Document], key: str | None = None) -> Document:
        """Place one order, or a list of orders as one batch.

        key: an idempotency key. Store it before the call if you want to repeat the request after a crash of your
            program: the group executes it once, and a repeat returns the first answer.
        """
        return await self.call("POST", "/v1/orders", body=orders, key=self._key(key))

    async def cancel(
        self, id: int | str, quantity: int | None = None, trader: str | None = None, key: str | None = None
    ) -> Document:
        """Cancel an order, or only a part of its quantity. A string is a client order id."""
        path, query = _order_at(id, quantity=quantity, trader=trader)
        return await self.call("DELETE", path, query=query, key=self._key(key))

    async def cancel_all(self, trader: str | None = None, pair: str | None = None, key: str | None = None) -> Document:
        """Cancel all open orders of a trader, in one pair or in all."""
        return await self.call("DELETE", "/v1/orders", query={"trader": trader, "pair": pair}, key=self._key(key))

    async def amend(self, id: int | str, changes: Document, key: str | None = None) -> Document:
        """Change the price or the quantity of an order. A string is a client order id."""
        path, query = _order_at(id)
        return await self.call("PATCH", path, query=query, body=changes, key=self._key(key))

    async def order(self, id: int | str, trader: str | None = None, **reading: Any) -> Document:
        """Return an open order, or a finished one that the group keeps. A string is a client order id."""
        path, query = _order_at(id, trader=trader, **reading)
        found: Document = (await self.call("GET", path, query=query))["order"]
        return found

    async def orders(self, trader: str | None = None, pair: str | None = None, **reading: Any) -> Document:
        """Return open orders and waiting stops."""
        return await self.call("GET", "/v1/orders", query={"trader": trader, "pair": pair, **reading})

    # --- accounts -----------------------------------------------------------------------------------------------------

    async def balances(self, trader: str | None = None, **reading: Any) -> Document:
        return await self.call("GET", "/v1/balances", query={"trader": trader, **reading})

    async def deposit(self, trader: str, asset: str, amount: int) -> Document:
        """Add units to a balance, as a new payment."""
        return await self._transfer("/v1/deposits", trader, asset, amount)

    async def request_withdrawal(self, trader: str, asset: str, amount: int) -> Document:
        return await self._transfer("/v1/withdrawals", trader, asset, amount)

    async def _transfer(self, path: str, trader: str, asset: str, amount: int) -> Document:
        key, now_ms = self._key(), time.time_ns() // 1_000_000
        body = {"reference": key, "time_ms": now_ms, "trader": trader, "asset": asset, "amount": str(amount)}
        return await self.call("POST", path, body=body, key=key)

    async def invariants(self, address: str | None = None, **reading: Any) -> Document:
        """Check the invariants of accounts on the node at ``address``, or on any."""
        return await self.call("GET", "/v1/invariants", query=reading, address=address)

    # --- market data --------------------------------------------------------------------------------------------------

    async def book(self, pair: str, depth: int = 10, **reading: Any) -> Document:
        """Return the best ``depth`` price levels of both sides."""
        return await self.call("GET", f"/v1/book/{_path_of(pair)}", query={"depth": depth, **reading})

    async def fills(
        self, pair: str | None = None, since: Sequence[int] | None = None, limit: int | None = None, **reading: Any
    ) -> Document:
        """Return the newest fills, or those after the sequence ``since``."""
        after = None if since is None else f"{since[0]},{since[1]}"
        return await self.call("GET", "/v1/fills", query={"pair": pair, "since": after, "limit": limit, **reading})

    async def pairs(self, **reading: Any) -> Document:
        return await self.call("GET", "/v1/pairs", query=reading)

    # --- administration -----------------------------------------------------------------------------------------------

    async def group(self, address: str | None = None, **reading: Any) -> Document:
        """Return the status of the group as one node sees it: the node at ``address``, or any."""
        return await self.call("GET", "/v1/group", query=reading, address=address)

    async def define_pair(self, pair: Document) -> Document:
        return await self.call("POST", "/v1/pairs", body=pair, key=self._key())

    async def change_pair(self, pair: str, limits: Document) -> Document:
        """Change the limits of a pair."""
        return await self.call("PATCH", f"/v1/pairs/{_path_of(pair)}", body=limits, key=self._key())

    async def halt(self, pair: str | None = None, *, cancel: bool = False) -> Document:
        """Reject new orders in a pair, or in all pairs (kill switch). With ``cancel``, also cancel the open orders."""
        path = "/v1/halt" if pair is None else f"/v1/pairs/{_path_of(pair)}/halt"
        return await self.call("POST", path, body={"cancel": cancel}, key=self._key())

    async def resume(self, pair: str | None = None) -> Document:
        """Accept orders again after ``halt``."""
        path = "/v1/resume" if pair is None else f"/v1/pairs/{_path_of(pair)}/resume"
        return await self.call("POST", path, key=self._key())

    async def configure(self, changes: Document) -> Document:
        """Change ``settings`` or ``limits``. This may be repeated if the outcome is unknown."""
        return await self.call("PUT", "/v1/configuration", body=changes)

    async def change_members(
        self, voters: Sequence[Document], learners: Sequence[Document], expected_configuration_index: int
    ) -> Document:
        """Change the members of the group, if its configuration still has the expected index.

        This may be repeated if the outcome is unknown, because a change increases the index.
        """
        body = {
            "voters": list(voters),
            "learners": list(learners),
            "expected_configuration_index": expected_configuration_index,
        }
        return await self.call("PUT", "/v1/members", body=body)

    async def transfer(self, to: str) -> Document:
        """Transfer the leadership to the member ``to``."""
        return await self.call("POST", "/v1/leadership", body={"to": to})

    async def recover(self, address: str, name: str, id: str, last_term: int, last_index: int) -> Document:
        """Recover a group that has lost its majority, from the single member at ``address``."""
        body = {"name": name, "id": id, "last_term": last_term, "last_index": last_index}
        timeout = max(self._attempt_timeout, self.timeout)  # it can't be retried, so the one attempt gets all the time
        return await self.call("POST", "/v1/recovery", body=body, address=address, attempt_timeout=timeout)

    async def promote(self, source_index: int | None = None) -> Document:
        """Promote a standby; safe to repeat. ``source_index`` is the last known index of the followed group."""
        return await self.call("POST", "/v1/group/promote", body={"source_index": source_index}, attempt_timeout=15.0)

    async def snapshot(self, address: str | None = None) -> Document:
        """Write a snapshot on the node at ``address``, or on any."""
        return await self.call("POST", "/v1/snapshot", address=address, attempt_timeout=60.0)

    def _key(self, key: str | None = None) -> str:
        return key if key is not None else f"{self._runtime.random.getrandbits(128):032x}"


def _order_at(id: int | str, **query: Any) -> tuple[str, Document]:
    """Return the path and the query of an order."""
    return ("/v1/client_order", {"id": id, **query}) if isinstance(id, str) else (f"/v1/orders/{id}", query)


def _path_of(pair: str) -> str:
    """Return ``BASE/QUOTE`` as the two parts of a path."""
    base, _, quoted = pair.partition("/")
    return f"{quote(base, safe='')}/{quote(quoted, safe='')}"


class HistoryClient:
    def __init__(self, api: ApiClient) -> None:
        self._api = api

    async def status(self, **parameters: Any) -> Document:
        """Return the index through which the history is written, and the entries that it lacks."""
        return await self._read("", **parameters)

    async def fills(self, pair: str | None = None, **parameters: Any) -> Document:
        """Return the fills of all traders, or with ``own=True`` those of this client."""
        return await self._read("/fills", pair=pair, **parameters)

    async def candles(self, pair: str, interval: str, **parameters: Any) -> Document:
        return await self._read("/candles", pair=pair, interval=interval, **parameters)

    async def statistics(self, pair: str | None = None, **parameters: Any) -> Document:
        """Return the figures of the last 24 hours, or of another window."""
        return await self._read("/statistics", pair=pair, **parameters)

    async def orders(self, **parameters: Any) -> Document:
        """Return the open and the finished orders of a trader."""
        return await self._read("/orders", **parameters)

    async def audit(self, **parameters: Any) -> Document:
        return await self._read("/audit", **parameters)

    async def _read(self, path: str, **parameters: Any) -> Document:
        query = {name: _text(value) for name, value in parameters.items() if value is not None}
        return await self._api.call("GET", f"/v1/history{path}", query=query)


def _text(value: Any) -> str:
    if isinstance(value, list | tuple):  # a sequence
        return ",".join(map(str, value))
    return str(value).lower() if isinstance(value, bool) else str(value)
