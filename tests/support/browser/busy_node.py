"""A fake node that streams book changes at any rate, in the format of the real book feed.

A real node cannot reach these rates on a machine that also runs the browser.
"""

from __future__ import annotations

import asyncio
import json
import time
from contextlib import suppress
from random import Random
from typing import Any

from aiohttp import web
from aiohttp.test_utils import TestServer

from orderbook.protocol.feed_frames import JSON_SUBPROTOCOL
from orderbook.server.api.web_page import add_page_routes

PAIR = "ETH/USDC"
MIDDLE = 100_000
REACH = 60  # maximum distance from the middle, in ticks
SEND_SECONDS, MARK_SECONDS = 0.01, 0.5


class BusyBook:
    """A book that changes randomly. ``levels`` maps side and price to [quantity, orders]."""

    def __init__(self) -> None:
        self._random = Random(3)
        self.levels: dict[str, dict[int, list[int]]] = {"bid": {}, "ask": {}}
        self.index = 1
        self.changes(4 * REACH)

    def changes(self, count: int) -> list[dict[str, Any]]:
        """Apply one entry that changes up to ``count`` distinct levels, and return the changes."""
        draw = self._random
        touched: dict[tuple[str, int], None] = {}
        for _ in range(count):
            away = 1 + draw.randrange(REACH)
            side = draw.choice(("bid", "ask"))
            touched[side, MIDDLE - away if side == "bid" else MIDDLE + away] = None
        self.index += 1
        return [self._change(side, price) for side, price in touched]

    def rows(self, side: str, depth: int | None = None) -> list[list[int]]:
        return [
            [price, *self.levels[side][price]] for price in sorted(self.levels[side], reverse=side == "bid")[:depth]
        ]

    def _change(self, side: str, price: int) -> dict[str, Any]:
        had = self.levels[side].get(price, [0, 0])
        now = (
            [0, 0] if had[1] and self._random.random() < 0.2 else [had[0] + self._random.randrange(1, 999), had[1] + 1]
        )
        if now[1]:
            self.levels[side][price] = now
        else:
            del self.levels[side][price]
        return {"pair": PAIR, "side": side, "price": price, "quantity": now[0] - had[0], "orders": now[1] - had[1]}


class BusyNode:
    """Serves the page. ``stream`` sends ``per_second`` changes a second, in frames of about ``frame`` changes."""

    def __init__(self) -> None:
        self.book = BusyBook()
        self.sent = 0  # changes
        self._snapshot = {
            "type": "book",
            "pair": PAIR,
            "bids": self.book.rows("bid"),
            "asks": self.book.rows("ask"),
            "revision": 0,
        }
        self._first = self.book.index + 1
        self._frames: dict[int, str] = {}  # by log index; a page resumes if a stall has ended its connection
        application = web.Application()
        add_page_routes(application, (), lambda: asyncio.sleep(0))
        for path, document in (
            (
                "/v1/pairs",
                {
                    "halted": False,
                    "pairs": [{"pair": PAIR, "tick": "0.01", "lot": "0.001", "halted": False, "revision": 0}],
                },
            ),
            ("/v1/fills", {"index": 1, "fills": [], "more": False}),
            ("/v1/group", _group()),
        ):
            application.router.add_get(path, _answer(document))
        application.router.add_get("/v1/streams/{kind}", self._feed)
        self.server = TestServer(application)

    async def stream(self, per_second: int, seconds: int, frame: int) -> None:
        began = time.monotonic()
        while self.sent < per_second * seconds:
            due = min(time.monotonic() - began, seconds) * per_second
            while self.sent < due:
                changes = self.book.changes(frame)
                self.sent += len(changes)
                at = self.book.index
                now = int(time.time() * 1000)
                frame_of_entry = {
                    "type": "levels",
                    "index": at,
                    "time_ms": now,
                    "next": [at + 1, 0],
                    "changes": changes,
                }
                self._frames[at] = json.dumps(frame_of_entry, separators=(",", ":"))
            await asyncio.sleep(0.002)

    async def _feed(self, request: web.Request) -> web.StreamResponse:
        socket = web.WebSocketResponse(protocols=(JSON_SUBPROTOCOL,))
        await socket.prepare(request)
        is_book, resumed = request.match_info["kind"] == "book", request.query.get("from")
        index = int(resumed.split(",")[0]) if resumed else self._first
        with suppress(ConnectionError):  # the page has gone
            await socket.send_json({"type": "subscribed", "incarnation": "00" * 16, "next": [index, 0]})
            if is_book and not resumed:
                await socket.send_json(self._snapshot)
            while not socket.closed:
                while is_book and index in self._frames:
                    await socket.send_str(self._frames[index])
                    index += 1
                await socket.send_json({"type": "mark", "next": [index, 0]})
                with suppress(TimeoutError):
                    await socket.receive(timeout=SEND_SECONDS if is_book else MARK_SECONDS)
        return socket


def _answer(document: dict[str, Any]) -> Any:
    async def answer(_request: web.Request) -> web.Response:
        return web.json_response(document)

    return answer


def _group() -> dict[str, Any]:
    member = {"name": "busy", "role": "voter", "leader": True, "match": 1, "lag": 0, "active": True}
    status = {"name": "busy", "role": "leader", "term": 1, "leader": "busy", "commit": 1, "auth": "tokens"}
    return {**status, "configuration": {"members": [member]}}
