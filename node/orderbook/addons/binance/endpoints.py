"""The endpoints, and the checks of each request. The REST API and the WebSocket API share both.

Signed requests start at once, as long as they are within their limits. All else is the work of *strangers*, and waits
for its turn in ``Venue.strangers``: public requests, failed attempts, and the messages of their WebSockets. So do
the further steps of a long list in any answer (``Call.rows``).
"""

from __future__ import annotations

import logging
import secrets
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from contextlib import asynccontextmanager, nullcontext, suppress
from math import inf
from typing import Any, Literal, NamedTuple

from aiohttp import web
from prometheus_client import CollectorRegistry, Counter, Histogram

from orderbook.addons.binance import account, amends, market_data, order_lists, reports, trading
from orderbook.addons.binance.calls import Call
from orderbook.addons.binance.errors import RETRY_MS, Code, SpotError, translate
from orderbook.addons.binance.key_checks import check_timestamp, check_use, named_key, require_right
from orderbook.addons.binance.market import Market
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.rate_limits import Proxies, RateLimit, client_address
from orderbook.addons.binance.venue import Reader, Venue
from orderbook.addons.gateway.keys import ApiKey, Keys
from raftgroup.lowlevel.client import GroupError, Unavailable
from raftgroup.lowlevel.member import Budgets
from raftgroup.lowlevel.network import mark_authenticated, network_of

MAX_WAITING = 8192  # an address reaches its share of them only with the requests of clients that have left
logger = logging.getLogger("orderbook.gateway")


class Endpoint(NamedTuple):
    """``route`` is its name in the REST API, and ``method`` in the WebSocket API. Either can be empty.

    ``access`` is the right that the signing key needs. With "key", a key with the right to read needs no signature.
    ``weight`` and ``orders`` count towards the rate limits.
    """

    route: str
    method: str
    handler: Callable[[Call], Awaitable[Any]]
    weight: int
    access: Literal["public", "key", "read", "trade"] = "public"
    orders: int = 0

    @property
    def cancels(self) -> bool:
        """Whether it only cancels orders. Such requests have a weight limit of their own, for those that fail."""
        return self.access == "trade" and self.route.startswith("DELETE")


ENDPOINTS = (
    Endpoint("GET /api/v3/ping", "ping", market_data.ping, 1),
    Endpoint("GET /api/v3/time", "time", market_data.time, 1),
    Endpoint("GET /api/v3/exchangeInfo", "exchangeInfo", market_data.exchange_info, 20),
    Endpoint("GET /api/v3/depth", "depth", market_data.depth, 5),
    Endpoint("GET /api/v3/trades", "trades.recent", market_data.trades, 10),
    Endpoint("GET /api/v3/historicalTrades", "trades.historical", market_data.trades, 10),
    Endpoint("GET /api/v3/aggTrades", "trades.aggregate", market_data.aggregate_trades, 2),
    Endpoint("GET /api/v3/klines", "klines", market_data.klines, 2),
    Endpoint("GET /api/v3/uiKlines", "uiKlines", market_data.klines, 2),
    Endpoint("GET /api/v3/avgPrice", "avgPrice", market_data.average_price, 2),
    Endpoint("GET /api/v3/ticker", "ticker", market_data.ticker, 4),
    Endpoint("GET /api/v3/ticker/24hr", "ticker.24hr", market_data.ticker, 2),
    Endpoint("GET /api/v3/ticker/tradingDay", "ticker.tradingDay", market_data.trading_day_ticker, 4),
    Endpoint("GET /api/v3/ticker/price", "ticker.price", market_data.price_ticker, 2),
    Endpoint("GET /api/v3/ticker/bookTicker", "ticker.book", market_data.book_ticker, 2),
    Endpoint("GET /sapi/v1/system/status", "", market_data.system_status, 1),
    Endpoint("POST /api/v3/order", "order.place", trading.place, 1, "trade", 1),
    Endpoint("POST /api/v3/order/test", "order.test", trading.check, 1, "trade"),
    Endpoint("POST /api/v3/order/cancelReplace", "order.cancelReplace", trading.cancel_replace, 1, "trade", 1),
    Endpoint("POST /api/v3/orderList/oco", "orderList.place.oco", trading.place_list, 1, "trade", 2),
    Endpoint("PUT /api/v3/order/amend/keepPriority", "order.amend.keepPriority", amends.amend, 4, "trade"),
    Endpoint("POST /api/v3/order/oco", "orderList.place", trading.place_old_list, 1, "trade", 2),
    Endpoint("DELETE /api/v3/order", "order.cancel", trading.cancel, 1, "trade"),
    Endpoint("DELETE /api/v3/orderList", "orderList.cancel", trading.cancel_list, 1, "trade"),
    Endpoint("DELETE /api/v3/openOrders", "openOrders.cancelAll", trading.cancel_all, 1, "trade"),
    Endpoint("GET /api/v3/order", "order.status", account.order, 4, "read"),
    Endpoint("GET /api/v3/orderList", "orderList.status", order_lists.one, 4, "read"),
    Endpoint("GET /api/v3/openOrders", "openOrders.status", account.open_orders, 6, "read"),
    Endpoint("GET /api/v3/openOrderList", "openOrderLists.status", order_lists.open_lists, 6, "read"),
    Endpoint("GET /api/v3/allOrderList", "allOrderLists", order_lists.all_lists, 20, "read"),
    Endpoint("GET /api/v3/allOrders", "allOrders", account.all_orders, 20, "read"),
    Endpoint("GET /api/v3/myTrades", "myTrades", account.trades, 5, "read"),
    Endpoint("GET /api/v3/account", "account.status", account.status, 20, "read"),
    Endpoint("GET /api/v3/account/commission", "account.commission", account.commission, 20, "read"),
    Endpoint("GET /sapi/v1/asset/assetDetail", "", account.asset_details, 1, "read"),
    Endpoint("GET /api/v3/rateLimit/order", "account.rateLimits.orders", account.order_count, 40, "read"),
    Endpoint("GET /api/v3/myFilters", "myFilters", account.filters, 40, "read"),
    Endpoint("GET /sapi/v1/asset/tradeFee", "", account.trade_fees, 1, "read"),
    Endpoint("POST /api/v3/userDataStream", "userDataStream.start", account.listen_key, 2, "key"),
    Endpoint("PUT /api/v3/userDataStream", "userDataStream.ping", account.check_listen_key, 2, "key"),
    Endpoint("DELETE /api/v3/userDataStream", "userDataStream.stop", account.check_listen_key, 2, "key"),
)


class SpotRequest(NamedTuple):
    """A request of either API. The signature must match one of ``payloads``, unless ``session`` has logged on."""

    http: web.Request
    parameters: Parameters
    key_name: str | None
    payloads: Iterable[bytes]
    session: ApiKey | None = None


class Answer(NamedTuple):
    """``result`` is a JSON value or a SpotError. ``usage`` has the client's count for each limit that applies."""

    result: Any
    usage: dict[RateLimit, int]
    is_signed: bool = False


class Dispatcher:
    """Authenticates requests, limits their rate, and calls their handlers. ``keys`` can be replaced at any time."""

    def __init__(
        self,
        venue: Venue,
        market: Market,
        request_weight: int,
        orders: int,
        registry: CollectorRegistry,
        proxies: Proxies = (),
    ) -> None:
        self.keys = Keys()
        self._proxies = proxies
        self._waiting = Budgets(MAX_WAITING)
        self._venue = venue
        self._market = market
        self._weight = RateLimit("REQUEST_WEIGHT", request_weight, 1, "MINUTE")
        self._orders = RateLimit("ORDERS", orders, 10, "SECOND")
        self._requests = Counter(
            "orderbook_gateway_requests", "Answered requests.", ("endpoint", "status"), registry=registry
        )
        self._seconds = Histogram("orderbook_gateway_request_seconds", "Time to answer a request.", registry=registry)

    async def answer(self, endpoint: Endpoint, request: SpotRequest) -> Answer:
        now, began = self._venue.runtime.wall_ms(), self._venue.runtime.monotonic()
        client, signer, trader = self.address(request.http), None, None
        lane = "cancels of " if endpoint.cancels else ""
        try:
            try:
                key, default_id, window = self._authenticate(endpoint, request, now)
                signer = key if endpoint.access in ("read", "trade") else request.session
                if signer is not None:
                    client = f"{'trader' if 'trade' in signer.rights else 'reader'} {signer.trader}"
                    trader = signer.trader
                elif request.key_name:
                    with suppress(SpotError):  # a public request needs no valid key
                        trader = self.usable(named_key(self.keys, request.key_name), request.http).trader
                        client = f"key {request.key_name}"
            finally:  # a failed attempt counts for the address, so that it cannot use up a trader's limit
                self._weight.charge(lane + client, endpoint.weight, now)
            self._orders.charge(client, endpoint.orders, now)
            rates, reader = (self._weight, self._orders), Reader(client, trader)
            call = Call(request.parameters, key, self._venue, self._market, rates, default_id, reader, began + window)
            async with nullcontext() if signer else self._as_stranger(client):
                result = await self._handle(endpoint, call)
            if endpoint.cancels:  # the limit of orders bounds the cancels that succeed
                self._weight.refund(lane + client, endpoint.weight)
        except SpotError as error:
            result = error
            if signer is None or error.status == 429:  # the client's next request on this connection waits for it
                await self.turn(request.http)
        status = result.status if isinstance(result, SpotError) else 200
        self._requests.labels(endpoint.method or endpoint.route, status).inc()
        self._seconds.observe(self._venue.runtime.monotonic() - began)
        limits = (self._weight, self._orders) if endpoint.orders else (self._weight,)
        usage = {limit: limit.used(client, self._venue.runtime.wall_ms()) for limit in limits}
        return Answer(result, usage, is_signed=signer is not None)

    def address(self, request: web.Request) -> str:
        """Return the name under which a request without a key counts."""
        return f"address {network_of(client_address(request, self._proxies))}"

    def usable(self, key: ApiKey, request: web.Request) -> ApiKey:
        """Return the key. Raises SpotError if it has expired, or does not allow the address of the request."""
        check_use(key, client_address(request, self._proxies) if key.addresses else "", self._venue.runtime.wall_ms())
        return key

    async def turn(self, request: web.Request) -> None:
        """Wait for a turn among the strangers, or disconnect the client if too many of its address wait."""
        address = self.address(request)
        if not self._waiting.take(address, 1):
            if request.transport is not None:
                request.transport.abort()
            return
        try:
            await self._venue.strangers.turn(address)
        finally:
            self._waiting.give_back(address, 1)

    def reject(self, request: web.Request, error: SpotError) -> SpotError:
        """Count an invalid message. Return its error, or that of the rate limit if it is used up."""
        try:
            self._weight.charge(self.address(request), 1, self._venue.runtime.wall_ms())
        except SpotError as limited:
            return limited
        return error

    @asynccontextmanager
    async def _as_stranger(self, client: str) -> AsyncIterator[None]:
        strangers = self._venue.strangers
        try:
            strangers.enter(client)
        except Unavailable as error:
            raise SpotError(Code.TOO_MANY_REQUESTS, "too many requests in progress", 429, retry_ms=RETRY_MS) from error
        try:
            await strangers.turn(client)
            yield
        finally:
            strangers.leave(client)

    async def _handle(self, endpoint: Endpoint, call: Call) -> Any:
        parameters = call.parameters
        try:
            result = await endpoint.handler(call)
        except GroupError as error:
            translated = translate(error)
            if translated.status >= 500:
                logger.warning("%s failed: %s", endpoint.method or endpoint.route, error)
            raise translated from error
        parameters.reject_unread()  # for a query; ``Call.execute`` does it before a command
        return reports.in_form(result, parameters.text("newOrderRespType", "FULL")) if endpoint.orders else result

    def _authenticate(self, endpoint: Endpoint, request: SpotRequest, now_ms: int) -> tuple[ApiKey | None, str, float]:
        """Return the caller, ``Call.default_id``, and the seconds that are left of the ``recvWindow``.

        A signature and a timestamp are checked even if they are not required.
        """
        parameters, needs_signature = request.parameters, endpoint.access in ("read", "trade")
        session = request.session if request.key_name is None else None
        default_id = ""
        if "signature" in parameters or (needs_signature and session is None):
            key, signature = session or named_key(self.keys, request.key_name), parameters.text("signature")
            signed = next((payload for payload in request.payloads if key.has_signed(payload, signature)), None)
            if signed is None:
                raise SpotError(Code.INVALID_SIGNATURE, "the signature does not match the request and the API key")
            default_id = key.id_of(signed)
        default_id = default_id or secrets.token_hex(11)
        window = check_timestamp(parameters, now_ms) if "timestamp" in parameters or needs_signature else inf
        if endpoint.access == "public":
            return None, default_id, window
        key = self.usable(session or named_key(self.keys, request.key_name), request.http)
        require_right(key, "trade" if endpoint.access == "trade" else "read")
        mark_authenticated(request.http, key.trader)
        return key, default_id, window
