"""The process of ``orderbook gateway spot-api``. ``gateway.process`` has what it shares with the other gateway."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AsyncExitStack
from dataclasses import dataclass
from functools import partial

import aiohttp
from aiohttp import web
from prometheus_client import Gauge

from orderbook.addons.binance import rest
from orderbook.addons.binance.endpoints import Dispatcher
from orderbook.addons.binance.market import Market
from orderbook.addons.binance.rate_limits import Proxies
from orderbook.addons.binance.sockets import MAX_UNREAD_BYTES, ClientSocket, Totals
from orderbook.addons.binance.stream_sockets import StreamConnection
from orderbook.addons.binance.summaries import Summaries
from orderbook.addons.binance.user_data import UserData
from orderbook.addons.binance.venue import Venue
from orderbook.addons.binance.websocket_api import ApiConnection
from orderbook.addons.gateway.access import TIMEOUT_SECONDS
from orderbook.addons.gateway.process import GatewayProcess, ProcessSettings
from raftgroup.lowlevel.network import ConnectionSlots, HttpServer, connection_capacity
from raftgroup.runtime import Runtime

CONNECTIONS = 4096  # of clients; each can need another one to a node


@dataclass(frozen=True)
class Settings(ProcessSettings):
    """The options of ``orderbook gateway spot-api``."""

    request_weight: int = 6000
    orders: int = 100
    timeout: float = TIMEOUT_SECONDS
    proxies: Proxies = ()


class Gateway(GatewayProcess):
    """The clients' port opens when the symbols and the books are loaded."""

    def __init__(self, runtime: Runtime, http: aiohttp.ClientSession, settings: Settings) -> None:
        super().__init__(runtime, settings)
        self._sockets: set[ClientSocket] = set()
        self.access = self._venue = Venue(runtime, http, settings.nodes, settings.trust, self._issuer, settings.timeout)
        self._market = Market(self._venue)
        self._user_data = UserData(self._venue)
        self._dispatcher = Dispatcher(
            self._venue, self._market, settings.request_weight, settings.orders, self.registry, settings.proxies
        )
        self._dispatcher.keys = self.keys
        application = rest.application(self._dispatcher)
        for path in ("/ws-api/v3", "/ws", "/ws/{names:.*}", "/stream", "/stream/{names:.*}"):
            application.router.add_get(path, self._serve_socket, allow_head=False)
        slots = connection_capacity(2 * CONNECTIONS) // 4
        # A proxy has half of the slots, and needs some of them for requests.
        self._totals = Totals(forwarded=ConnectionSlots(slots * 3 // 8) if settings.proxies else None)
        self.server = HttpServer(
            runtime,
            application,
            self._tls,
            unauthenticated=slots,
            authenticated=slots,
            unauthenticated_bytes=MAX_UNREAD_BYTES,
        )
        gauges: dict[str, tuple[str, Callable[[], float]]] = {
            "connected": ("1 if the gateway reaches a leader and receives events.", lambda: self._market.is_live),
            "websockets": ("Open WebSockets of clients.", lambda: len(self._sockets)),
        }
        for name, (meaning, read) in gauges.items():
            Gauge(f"orderbook_gateway_{name}", meaning, registry=self.registry).set_function(read)

    async def _load(self, cleanup: AsyncExitStack) -> None:
        summaries = Summaries(self._venue, self._market)
        for job in (self._market.run, self._market.close_stale_streams, summaries.run):
            cleanup.callback(self._runtime.spawn(job(), job.__qualname__).cancel)
        await self._market.is_loaded.wait()

    async def _listen(self) -> str:
        await self.server.start(self._settings.host, self._settings.port)
        return self.server.url

    async def _stop_serving(self) -> None:
        await self.server.stop_listening()
        for socket in self._sockets:
            socket.close("the gateway is stopping")
        await self.server.close()

    async def _serve_socket(self, request: web.Request) -> web.StreamResponse:
        rest.read_headers(request)[1].reject_unread()  # a WebSocket has its options in the URL
        socket = ClientSocket(request, self._totals, partial(self._dispatcher.turn, request))
        self._sockets.add(socket)
        socket.admit(self._dispatcher.address(request))
        try:
            if request.path == "/ws-api/v3":
                await ApiConnection(self._runtime, socket, self._dispatcher, self._user_data).serve()
            else:
                streams = self._market.streams
                await StreamConnection(socket, self._venue, self._dispatcher, streams, self._user_data).serve()
        finally:
            socket.release()
            self._sockets.remove(socket)
        return socket.response

    def _enforce_keys(self) -> None:
        self._dispatcher.keys = self.keys
        now_ms = self._runtime.wall_ms()
        for socket in self._sockets:
            for key in socket.keys.values():
                if key not in self.keys:
                    socket.close("the API key was changed or removed")
                elif key.has_expired(now_ms):
                    socket.close("the API key has expired")
