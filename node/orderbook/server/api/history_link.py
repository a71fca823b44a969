"""The connection of a node to the history process."""

from __future__ import annotations

import logging
import ssl

import aiohttp
import msgspec

from orderbook.protocol import history_queries as queries
from orderbook.server.api.errors import RETRY_AFTER, ApiError
from raftgroup.network.tls import PEER_NAME

MAX_CONNECTIONS = 64

_logger = logging.getLogger("orderbook.history")


class HistoryLink:
    """``tls`` is the node's context for connections to peers."""

    def __init__(self, url: str, group_key: str, tls: ssl.SSLContext | None = None) -> None:
        self._url = url
        self._server_name = None if tls is None else PEER_NAME
        self._is_reachable = True
        self._http = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(ssl=tls or True, limit=MAX_CONNECTIONS),
            headers={"Authorization": queries.authorization(group_key)},
            timeout=aiohttp.ClientTimeout(total=queries.ANSWER_SECONDS),
        )

    async def ask(self, request: queries.Request) -> dict[str, msgspec.Raw]:
        """Return the answer. Its values stay encoded, so that large ones don't delay orders. Raises ApiError."""
        url, data = self._url + queries.PATH, msgspec.json.encode(request)
        try:
            async with self._http.post(url, data=data, server_hostname=self._server_name) as response:
                body = await response.read()
        except (aiohttp.ClientError, OSError) as error:
            if self._is_reachable:
                fields = {"url": self._url, "detail": str(error) or type(error).__name__}
                _logger.warning("the history doesn't answer", extra={"fields": fields})
            self._is_reachable = False
            raise _unavailable("it doesn't answer") from error
        self._is_reachable = True
        if response.status != 200:
            raise _unavailable(body[:200].decode(errors="replace"))
        return msgspec.json.decode(body, type=dict[str, msgspec.Raw])

    async def read_index(self, incarnation: bytes) -> int:
        """Return the index through which the history has an incarnation; 0 if it has another one or doesn't answer."""
        try:
            answer = await self.ask(queries.Request(queries.Status(), incarnation.hex(), 0))
        except ApiError:
            return 0
        return int(bytes(answer["index"]))

    async def close(self) -> None:
        await self._http.close()


def _unavailable(why: str) -> ApiError:
    return ApiError(503, "unavailable", f"the history is unavailable: {why}", RETRY_AFTER, reason="history")
