"""Read the history of a group through its nodes. docs/history.md describes the parameters and the answers.

    history = HistoryClient(api)
    placed = await api.place({"pair": "ETH/USDC", "side": "bid", "price": 300000, "quantity": 10})
    print(await history.fills(own=True, min_index=placed["index"]))

The methods raise the errors of ``ApiClient``. If the group has no history, ``ApiRejected.code`` is ``NO_HISTORY``.
"""

from __future__ import annotations

from typing import Any

from orderbook.client.api import ApiClient, Document

NO_HISTORY = "no_history"
MAX_ROWS = 1000  # in an answer


class HistoryClient:
    def __init__(self, api: ApiClient) -> None:
        self._api = api

    async def status(self, **parameters: Any) -> Document:
        """Return the index through which the history is written, and the entries that it lacks."""
        return await self._read("", **parameters)

    async def fills(self, pair: str | None = None, **parameters: Any) -> Document:
        """Return the fills of all traders, or with ``own=True`` those of this client."""
        return await self._read("/fills", pair=pair, **parameters)

    async def aggregates(self, pair: str, **parameters: Any) -> Document:
        """Return the sums of consecutive fills of one taker at one price."""
        return await self._read("/aggregates", pair=pair, **parameters)

    async def candles(self, pair: str, interval: str, **parameters: Any) -> Document:
        return await self._read("/candles", pair=pair, interval=interval, **parameters)

    async def statistics(self, pair: str | None = None, **parameters: Any) -> Document:
        """Return the figures of the last 24 hours, or of another window."""
        return await self._read("/statistics", pair=pair, **parameters)

    async def orders(self, **parameters: Any) -> Document:
        """Return the open and the finished orders of a trader."""
        return await self._read("/orders", **parameters)

    async def _read(self, path: str, **parameters: Any) -> Document:
        query = {name: _text(value) for name, value in parameters.items() if value is not None}
        return await self._api.call("GET", f"/v1/history{path}", query=query)


def _text(value: Any) -> str:
    if isinstance(value, list | tuple):  # a sequence
        return ",".join(map(str, value))
    return str(value).lower() if isinstance(value, bool) else str(value)
