"""A node whose order stream answers as the test says."""

from aiohttp import web
from aiohttp.test_utils import TestServer

from orderbook.protocol.order_frames import SUBPROTOCOL, ReplyKind, pack, unpack_request


class Node:
    """Replies to each request with ``reply(number)``, or not at all if that is None."""

    def __init__(self, reply):
        self.connections = 0
        self.requests = 0
        self.reply = reply
        self.socket = self.transport = None  # of the last connection
        application = web.Application()
        application.router.add_get("/v1/streams/orders", self._serve)
        self.server = TestServer(application)

    async def _serve(self, request):
        socket = web.WebSocketResponse(protocols=(SUBPROTOCOL,))
        await socket.prepare(request)
        self.connections += 1
        self.socket, self.transport = socket, request.transport
        async for message in socket:
            self.requests += 1
            reply = self.reply(unpack_request(message.data).request)
            if reply is not None:
                await socket.send_bytes(reply)
        return socket

    @property
    def address(self):
        return f"http://127.0.0.1:{self.server.port}"


def answers(number):
    return pack(ReplyKind.DONE, number)
