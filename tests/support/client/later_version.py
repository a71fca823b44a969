"""Make the nodes in this process look like those of a later version, by changing what their clients receive."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

import aiohttp
import msgpack
import pytest

from orderbook.client.transport import http
from orderbook.installation import program_version
from orderbook.protocol.feed_frames import FeedFrameKind
from orderbook.protocol.order_frames import ReplyKind
from orderbook.server.api import application

VERSION = "99.1.0"
BOTH_VERSIONS = f"this client has version {program_version()}, and the node has version {VERSION}"
Change = Callable[[Any], Any]


def unchanged(value: Any) -> Any:
    return value


class LaterVersion:
    """A test replaces the functions, which get a raw event, a reply of the order stream, and a JSON object."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.change_event: Change = unchanged
        self.change_reply: Change = unchanged
        self.change_object: Change = unchanged
        receive, read_text = aiohttp.ClientWebSocketResponse.receive, http.read_text

        async def receive_changed(socket: Any, *arguments: Any) -> Any:
            message = await receive(socket, *arguments)
            path = socket._response.url.path  # peers use WebSockets too
            if message.type is not aiohttp.WSMsgType.BINARY or not path.startswith("/v1/streams/"):
                return message
            change = self._reply if path == "/v1/streams/orders" else self._feed_frame
            return message._replace(data=msgpack.packb(change(msgpack.unpackb(message.data))))

        async def read_changed(*arguments: Any) -> str:
            return json.dumps(json.loads(await read_text(*arguments), object_hook=self.change_object))

        monkeypatch.setattr(application, "program_version", lambda: VERSION)
        monkeypatch.setattr(aiohttp.ClientWebSocketResponse, "receive", receive_changed)
        monkeypatch.setattr(http, "read_text", read_changed)

    def _reply(self, reply: list[Any]) -> Any:
        if reply[0] == ReplyKind.SEVERAL:
            return [*reply[:2], [*map(self._reply, reply[2])]]
        if reply[0] == ReplyKind.ANSWER:
            reply[4] = [raw and self.change_event(raw) for raw in reply[4]]
        return self.change_reply(reply)

    def _feed_frame(self, frame: list[Any]) -> Any:
        if frame[0] == FeedFrameKind.EVENTS:
            for _, _, rows in frame[1]:
                rows[:] = [[ordinal, self.change_event(raw)] for ordinal, raw in rows]
        return frame
