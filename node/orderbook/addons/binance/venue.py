"""What the gateway asks of the group and of the history."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

import aiohttp

from orderbook.addons.binance.recent_orders import RecentOrders
from orderbook.addons.binance.symbols import Symbols
from orderbook.addons.gateway.access import ATTEMPT_SECONDS, OBSERVER, Access, Issuer, UnsuitableGroup
from orderbook.book import Pairs
from orderbook.book.messages.queries import PairView
from orderbook.client.backend import Document
from orderbook.client.credentials import ClientCredentials
from orderbook.client.routes import pairs_of
from orderbook.server.api.http.scheduler import RequestScheduler
from raftgroup.lowlevel.client import GroupError, Unavailable
from raftgroup.runtime import Runtime

STRANGERS_REQUESTS = 512  # in progress; below a principal's share at a node, where all are the observer
STRANGERS_SECONDS = 0.0002  # in a turn of the event loop; a trader's request needs several turns
READER_QUERIES = 2  # of one client at the history, which answers a principal's queries in the order of their arrival


class Reader(NamedTuple):
    """The client of a request for public data: its name in the rate limits, and the trader if it has named a key."""

    name: str
    trader: str | None = None


class Venue(Access):
    """Requests are in ticks and lots, so no client reads or holds the list of pairs."""

    def __init__(
        self,
        runtime: Runtime,
        http: aiohttp.ClientSession,
        nodes: Sequence[str],
        trust: ClientCredentials,
        issuer: Issuer | None,
        timeout: float,
    ) -> None:
        super().__init__(runtime, http, nodes, trust, issuer, timeout)
        self.strangers = RequestScheduler(runtime, STRANGERS_REQUESTS, STRANGERS_SECONDS)
        self.symbols = Symbols([], {})
        self._loading = asyncio.Lock()
        self.recent_orders = RecentOrders()
        self._slots: WeakValueDictionary[str, asyncio.Semaphore] = WeakValueDictionary()  # by reader

    async def read(self, query: Any, trader: str | None = None) -> Any:
        """Answer a query for a book or for balances. Raises GroupError if a recovery has removed them."""
        if (found := await self.client(trader).query(query)) is None:
            raise GroupError(f"the group has no answer to {query}")
        return found

    async def ask_history(self, table: str, parameters: Document, reader: Reader | str) -> Document:
        """Return the answer for a reader or a principal. The client's methods for the history can't select by id."""
        if isinstance(reader, str):
            return await self.client(reader).request("GET", f"/v1/history/{table}", parameters)
        slots = self._slots.setdefault(reader.name, asyncio.Semaphore(READER_QUERIES))
        try:
            await asyncio.wait_for(slots.acquire(), ATTEMPT_SECONDS)
        except TimeoutError as error:
            raise Unavailable("overloaded") from error
        try:
            answer = await self.client(reader.trader).request("GET", f"/v1/history/{table}", parameters)
        finally:
            slots.release()
        await self.strangers.turn(OBSERVER)  # for the time that the caller needs to format it
        return answer

    async def history(self, table: str, parameters: Document, reader: Reader | str) -> list[Document]:
        """Return one page of rows."""
        rows: list[Document] = (await self.ask_history(table, parameters, reader))[table]
        return rows

    async def log_time_ms(self, reader: Reader) -> int:
        """Return the time of the group."""
        return int((await self.ask_history("statistics", {"window_ms": 0}, reader))["time_ms"])

    async def load_symbols(self) -> None:
        """Replace ``symbols``. Raises GroupError and UnsuitableGroup."""
        async with self._loading:  # an older answer must not replace a newer one
            found = await self.client().request("GET", "/v1/pairs", {"consistency": "strong"})
        if found.get("accounts") != "spot":
            if not found["pairs"]:  # a new group enables its accounts directly before its first pair
                raise GroupError("the group has neither accounts nor pairs yet; the gateway needs accounts: spot")
            raise UnsuitableGroup(
                "the group has no accounts; the gateway needs one that was created with accounts: spot"
            )
        self.symbols = Symbols(pairs_of(found), found["decimals"], found["halted"])

    async def read_pairs(self) -> dict[str, PairView]:
        """Return the pairs by name, with their last prices."""
        return {view.pair: view for view in await self.client().query(Pairs())}
