"""The JSON API in ticks and lots."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any
from urllib.parse import quote

from orderbook.client.errors import ApiRejected, Unreachable
from orderbook.client.http import ANSWER_BYTES, AnswerTooLarge, Document, HttpConnection, checked_key, read_text

__all__ = [
    "ANSWER_BYTES",
    "AnswerTooLarge",
    "ApiClient",
    "ApiRejected",
    "Document",
    "Unreachable",
    "checked_key",
    "read_text",
]


class ApiClient(HttpConnection):
    # --- orders -------------------------------------------------------------------------------------------------------

    async def place(self, orders: Document | list[Document], key: str | None = None) -> Document:
        """Place one order, or a list of orders as one batch.

        key: an idempotency key. Store it before the call if you want to repeat the request after a crash of your
            program: the group executes it once, and a repeat returns the first answer.
        """
        return await self.call("POST", "/v1/orders", body=orders, key=self._key(key))

    async def place_oco(self, orders: Document, key: str | None = None) -> Document:
        """Place a limit ``order`` and a stop with a ``trigger_price``, of which one cancels the other."""
        return await self.call("POST", "/v1/oco_orders", body=orders, key=self._key(key))

    async def cancel(
        self, id: int | str, quantity: int | None = None, trader: str | None = None, key: str | None = None
    ) -> Document:
        """Cancel an order, or only a part of its quantity. A string is a client order id."""
        path, query = _order_at(id, quantity=quantity, trader=trader)
        return await self.call("DELETE", path, query=query, key=self._key(key))

    async def cancel_all(self, trader: str | None = None, pair: str | None = None, key: str | None = None) -> Document:
        """Cancel all open orders of a trader, in one pair or in all."""
        return await self.call("DELETE", "/v1/orders", query={"trader": trader, "pair": pair}, key=self._key(key))

    async def cancel_all_after(self, timeout_ms: int, trader: str | None = None) -> Document:
        """Cancel all open orders of a trader unless this is called again in time. 0 stops the timer."""
        body = {"timeout_ms": timeout_ms, "trader": trader}
        return await self.call("POST", "/v1/cancel_all_after", body=body, key=self._key())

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

    async def finished_orders(self, trader: str | None = None, pair: str | None = None, **reading: Any) -> Document:
        """Return the finished orders that the group keeps, the last one first."""
        return await self.call("GET", "/v1/finished_orders", query={"trader": trader, "pair": pair, **reading})

    # --- accounts -----------------------------------------------------------------------------------------------------

    async def balances(self, trader: str | None = None, **reading: Any) -> Document:
        return await self.call("GET", "/v1/balances", query={"trader": trader, **reading})

    async def transfers(self, trader: str | None = None, **reading: Any) -> Document:
        """Return the last deposits and withdrawals of a trader."""
        return await self.call("GET", "/v1/transfers", query={"trader": trader, **reading})

    async def deposit(self, trader: str, asset: str, amount: int, number: int) -> Document:
        """Add units to a balance. ``number`` is ``next_transfer`` of ``balances``; a repeat with it is safe."""
        body = {"trader": trader, "asset": asset, "amount": str(amount), "number": number}
        return await self.call("POST", "/v1/deposits", body=body, key=self._key())

    async def withdraw(self, trader: str, asset: str, amount: int, number: int) -> Document:
        """Take free units from a balance. ``number`` is as for ``deposit``."""
        body = {"trader": trader, "asset": asset, "amount": str(amount), "number": number}
        return await self.call("POST", "/v1/withdrawals", body=body, key=self._key())

    async def assets(self, **reading: Any) -> Document:
        return await self.call("GET", "/v1/assets", query=reading)

    async def define_asset(self, asset: str, decimals: int) -> Document:
        return await self.call("POST", "/v1/assets", body={"asset": asset, "decimals": decimals}, key=self._key())

    async def laws(self, address: str | None = None, **reading: Any) -> Document:
        """Check the laws of accounts on the node at ``address``, or on any."""
        return await self.call("GET", "/v1/laws", query=reading, address=address)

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

    async def suspend(self, trader: str, *, cancel: bool = False) -> Document:
        """Reject the new orders of a trader until ``reinstate``. With ``cancel``, also cancel its open orders."""
        return await self.call("POST", "/v1/suspend", body={"trader": trader, "cancel": cancel}, key=self._key())

    async def reinstate(self, trader: str) -> Document:
        return await self.call("POST", "/v1/reinstate", body={"trader": trader}, key=self._key())

    async def configuration(self, trader: str | None = None) -> Document:
        """Return the settings of the group and the limits of a trader, or the limits that apply by default."""
        return await self.call("GET", "/v1/configuration", query={"trader": trader})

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

    async def set_log_time_back(self) -> Document:
        """Set log time to the voters' clocks, after they were ahead. This may be repeated if the outcome is unknown."""
        return await self.call("POST", "/v1/log_time")

    async def transfer(self, to: str) -> Document:
        """Transfer the leadership to the member ``to``."""
        return await self.call("POST", "/v1/leadership", body={"to": to})

    async def recover(self, address: str, name: str, id: str, last_term: int, last_index: int) -> Document:
        """Recover a group that has lost its majority, from the single member at ``address``."""
        body = {"name": name, "id": id, "last_term": last_term, "last_index": last_index}
        timeout = max(self._attempt_timeout, self.patience)  # it can't be retried, so the one attempt gets all the time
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
