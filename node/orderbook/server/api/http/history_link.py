"""The connection of a node to the history process."""

from __future__ import annotations

import asyncio
import logging
import ssl

import aiohttp
import msgspec

from orderbook.protocol import history_queries as queries
from orderbook.protocol.candles import SECOND
from orderbook.server.api.http.errors import RETRY_AFTER, ApiError
from raftgroup.lowlevel.client import EntryType, GroupError, Request, Result, Unavailable
from raftgroup.lowlevel.member import Budgets, GroupMember
from raftgroup.roles import Role

MAX_QUERIES = 128  # in progress, each with a connection; one client can have 3/8 of them

_logger = logging.getLogger("orderbook.history")


class LogClock:
    """Brings log time into the present second, with at most one successful TICK entry for each second.

    Log time stands still in an idle group. Only a committed entry proves that no further trade gets an earlier time.
    """

    def __init__(self) -> None:
        self._time_ms = 0  # after the last tick
        self._second_ends = 0.0  # monotonic time
        self._tick: asyncio.Future[GroupError | None] | None = None

    async def advance(self, group: GroupMember) -> None:
        """Wait until this member has applied an entry of the present second. Raises Unavailable."""
        replica, now = group.replica, group.setup.runtime.monotonic()
        if replica is None or now < self._second_ends or replica.state.archive.demotion is not None:
            return  # the successor of a demoted group may be trading, so this one must not close candles

        def done(_result: Result | None, error: GroupError | None) -> None:
            if error is None:
                before, self._time_ms = self._time_ms, replica.state.now_ms
                passed_ms = self._time_ms % SECOND if self._time_ms != before else 0  # it waits if it is ahead
                self._second_ends = now + (SECOND - passed_ms) / SECOND
            tick.set_result(error)

        if self._tick is None or self._tick.done():
            tick = self._tick = asyncio.get_running_loop().create_future()
            replica.submit("", Role.ADMIN, Request(EntryType.TICK), done)
        if (error := await asyncio.shield(self._tick)) is not None:
            raise Unavailable(error.reason if isinstance(error, Unavailable) else "no_leader")


class HistoryLink:
    """``tls`` is the node's context for connections to peers. The history needs a certificate for its own name."""

    def __init__(self, url: str, group_key: str, tls: ssl.SSLContext | None = None) -> None:
        self.clock = LogClock()
        self._budgets = Budgets(MAX_QUERIES)
        self._url = url
        self.digest = queries.digest(queries.authorization(group_key))
        self._is_reachable = True
        self._http = aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(ssl=tls or True, limit=0),
            headers={"Authorization": queries.authorization(group_key)},
            timeout=aiohttp.ClientTimeout(total=queries.ANSWER_SECONDS),
        )

    async def ask(self, request: queries.Request) -> dict[str, msgspec.Raw]:
        """Return the answer. Its values stay encoded, so that large ones don't delay orders. Raises ApiError."""
        url, data = self._url + queries.PATH, msgspec.json.encode(request)
        if not self._budgets.take(request.client, 1):
            message = "too many queries of this principal wait for the history; safe to retry later"
            raise ApiError(429, "too_many_requests", message, RETRY_AFTER, reason="over_budget")
        try:
            async with self._http.post(url, data=data) as response:
                body = await response.read()
        except (aiohttp.ClientError, OSError) as error:
            if self._is_reachable:
                fields = {"url": self._url, "detail": str(error) or type(error).__name__}
                _logger.warning("the history doesn't answer", extra={"fields": fields})
            self._is_reachable = False
            raise _unavailable("it doesn't answer") from error
        finally:
            self._budgets.give_back(request.client, 1)
        self._is_reachable = True
        if response.status == 404:
            raise ApiError(404, "not_retained", body[:200].decode(errors="replace"))
        if response.status != 200:
            raise _unavailable(body[:200].decode(errors="replace"))
        return msgspec.json.decode(body, type=dict[str, msgspec.Raw])

    async def read_index(self, incarnation: bytes) -> int:
        """Return the index through which the history has an incarnation; 0 if it has another one or doesn't answer."""
        try:
            answer = await self.ask(queries.Request(queries.Status(), incarnation.hex()))
        except ApiError:
            return 0
        return int(bytes(answer["index"]))

    async def close(self) -> None:
        await self._http.close()


def _unavailable(why: str) -> ApiError:
    return ApiError(503, "unavailable", f"the history is unavailable: {why}", RETRY_AFTER, reason="history")
