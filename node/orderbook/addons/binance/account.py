"""The handlers that read a trader's orders, trades and balances.

All reads are strong, so they contain every order that any gateway has acknowledged.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from decimal import Decimal
from typing import NamedTuple

from orderbook.addons.binance import reports
from orderbook.addons.binance.calls import Call
from orderbook.addons.binance.errors import NO_HISTORY, Code, SpotError
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.symbols import Symbol
from orderbook.book import Balances, Discount, FindOrder, FindSuspension, OrderState
from orderbook.book.messages.constants import MAX_INTEGER
from orderbook.book.messages.queries import AccountView
from orderbook.book.state.amounts import discounted
from orderbook.client.backend import Document
from orderbook.client.errors import ApiRejected
from orderbook.client.pairs import MILLIONTH, Step
from orderbook.client.routes import joined, order_of

_DERIVED_ID = re.compile(rf"{reports.DERIVED_ID}([1-9][0-9]{{0,15}})")
_NO_SUCH_ORDER = "Order does not exist."  # clients compare this text
_NO_RATES = {"maker": "0", "taker": "0", "buyer": "0", "seller": "0"}


class Named(NamedTuple):
    """The ids with which a request names an order or a list. At least one is given."""

    id: int | None
    client_id: str | None

    @classmethod
    def read(cls, parameters: Parameters, id_name: str, client_id_name: str) -> Named:
        id, client_id = parameters.optional_integer(id_name), parameters.client_id(client_id_name)
        if id is None and client_id is None:
            raise SpotError(Code.MISSING_PARAMETER, f"one of the parameters {id_name} and {client_id_name} is required")
        if id == 0:
            raise SpotError(Code.INVALID_PARAMETER, f"{id_name} must be at least 1")
        if id is None and (derived := _DERIVED_ID.fullmatch(client_id or "")):
            return cls(min(int(derived[1]), MAX_INTEGER), None)
        return cls(id, client_id)

    @property
    def key(self) -> int | str:
        """The id to search for."""
        return self.client_id or "" if self.id is None else self.id

    def agrees(self, client_id: str) -> bool:
        """Return whether the result of the search is the one that was named. Raises SpotError if the two ids differ."""
        if self.client_id in (None, client_id):
            return True
        if self.id is not None:
            raise SpotError(Code.OTHER_CLIENT_ID, "Client order ID is not correct for this order ID.")
        return False  # in the group, the id of a list also finds one of its orders


async def order(call: Call) -> Document:
    symbol, named = call.symbol(), Named.read(call.parameters, "orderId", "origClientOrderId")
    found = await find(call, named.key)
    if found.pair != symbol.pair or not named.agrees(reports.client_id_of(found)):
        raise SpotError(Code.UNKNOWN_ORDER, _NO_SUCH_ORDER)
    return reports.order_document(symbol, found)


async def open_orders(call: Call) -> list[Document]:
    symbols = call.venue.symbols.by_pair
    found = await read_open_orders(call, call.symbol().pair if "symbol" in call.parameters else None)
    return await call.rows(
        reports.order_document(symbols[one.pair], one) for one in found.values() if one.pair in symbols
    )


async def all_orders(call: Call) -> list[Document]:
    symbol = call.symbol()
    rows = await call.own_history("orders", {"pair": symbol.pair, **call.page("orderId")})
    return await call.rows(reports.order_document(symbol, order_of(row)) for row in rows)


async def trades(call: Call) -> list[Document]:
    symbol, trader, id = call.symbol(), call.key.trader, call.parameters.optional_integer("orderId")
    fills = await call.own_history("fills", {"pair": symbol.pair, "own": "true", "order_id": id, **call.page("fromId")})
    return await call.rows(
        reports.own_trade(symbol, fill, side)
        for fill in fills
        for side in ("bid", "ask")
        if fill[f"{side}_trader"] == trader and id in (None, fill[f"{side}_order_id"])
    )


async def status(call: Call) -> Document:
    """Return the balances. Fees depend on the pair, so the rates of the account are the highest ones."""
    symbols = call.venue.symbols
    also = {} if call.parameters.flag("omitZeroBalances") else symbols.units
    account = await _account(call)
    balances = balances_of(account, also)
    suspension = await call.client.query(FindSuspension(call.key.trader))
    rates = [_rates(symbol, account.discount) for symbol in symbols.by_pair.values()]
    maker, taker = map(max, zip((0, 0), *rates, strict=True))
    return {
        "makerCommission": maker // 100,  # basis points
        "takerCommission": taker // 100,
        "buyerCommission": 0,
        "sellerCommission": 0,
        "commissionRates": _NO_RATES | {"maker": MILLIONTH.text(maker), "taker": MILLIONTH.text(taker)},
        "canTrade": "trade" in call.key.rights and suspension is None,
        "canWithdraw": suspension is None or not suspension.freeze_withdrawals,  # through the venue's wallet
        "canDeposit": True,
        **({} if suspension is None else {"suspensionReason": suspension.reason}),
        "brokered": False,
        "preventSor": True,
        "updateTime": call.venue.runtime.wall_ms(),
        "accountType": "SPOT",
        "balances": [{"asset": asset, "free": free, "locked": held} for asset, (free, held) in balances.items()],
        "permissions": ["SPOT"],
    }


async def commission(call: Call) -> Document:
    """Return the rates that the trader pays. In this API, "discount" is one for paying fees in a third asset."""
    symbol = call.symbol()
    maker, taker = map(MILLIONTH.text, _rates(symbol, (await _account(call)).discount))
    return {
        "symbol": symbol.name,
        "standardCommission": _NO_RATES | {"maker": maker, "taker": taker},
        "specialCommission": _NO_RATES,
        "taxCommission": _NO_RATES,
        "discount": {"enabledForAccount": False, "enabledForSymbol": False, "discountAsset": None, "discount": "0"},
    }


async def order_count(call: Call) -> list[Document]:
    _, limit = call.rate_limits
    return [limit.document | {"count": limit.used(f"trader {call.key.trader}", call.venue.runtime.wall_ms())}]


async def filters(call: Call) -> Document:
    return {"exchangeFilters": [], "symbolFilters": call.symbol().document()["filters"], "assetFilters": []}


async def trade_fees(call: Call) -> list[Document]:
    symbols, discount = call.symbols(), (await _account(call)).discount
    rates = {symbol.name: map(MILLIONTH.text, _rates(symbol, discount)) for symbol in symbols}
    return [
        {"symbol": name, "makerCommission": maker, "takerCommission": taker} for name, (maker, taker) in rates.items()
    ]


async def _account(call: Call) -> AccountView:
    account: AccountView = await call.venue.read(Balances(call.key.trader), call.key.trader)
    return account


def _rates(symbol: Symbol, discount: Discount) -> tuple[int, int]:
    """Return the maker rate and the taker rate of a new order, in millionths."""
    pair = symbol.settings
    return discounted(pair.maker_fee, discount.maker_bps), discounted(pair.taker_fee, discount.taker_bps)


async def asset_details(call: Call) -> Document:
    """Return that no asset can be deposited or withdrawn through the gateway. XChange needs this to start."""
    closed = {"depositStatus": False, "withdrawStatus": False, "minWithdrawAmount": "0", "withdrawFee": "0"}
    wanted = call.parameters.text("asset", "")
    return {asset: closed for asset in call.venue.symbols.units if wanted in ("", asset)}


async def listen_key(call: Call) -> Document:
    return {"listenKey": call.key.listen_key}


async def check_listen_key(call: Call) -> Document:
    """Answer a keep-alive or a close. Neither changes anything, because a listen key lasts as long as its API key."""
    if call.parameters.text("listenKey") != call.key.listen_key:
        raise SpotError(Code.UNKNOWN_LISTEN_KEY, "this listen key does not belong to the API key")
    return {}


def balances_of(account: AccountView, also: Mapping[str, Step]) -> dict[str, tuple[str, str]]:
    """Return the free and the held amount by asset. The assets of ``also`` are included even if they are 0."""
    found = {asset: (unit.text(0), unit.text(0)) for asset, unit in also.items()}
    for balance in account.balances:  # its asset can be newer than the symbols
        unit = Step.of_asset(balance.asset, Decimal(f"1E-{balance.decimals}"))
        found[balance.asset] = unit.text(balance.free), unit.text(balance.held)
    return found


async def read_order(call: Call, symbol: Symbol, named: Named) -> OrderState[int] | None:
    """Return an order of the caller, if the group still has it. Raises SpotError if the two ids differ."""
    found = await call.client.query(FindOrder(named.key, call.key.trader))
    if isinstance(found, OrderState) and found.pair == symbol.pair and named.agrees(reports.client_id_of(found)):
        return found
    return None


async def read_open_orders(call: Call, pair: str | None) -> reports.OrdersById:
    """Return the caller's open orders by id."""
    orders: reports.OrdersById = {}
    wanted = {"trader": call.key.trader, "pair": pair, "consistency": "strong"}
    while True:  # the client's query would convert a whole page in one step
        answer = await call.client.request("GET", "/v1/orders", wanted)
        page = await call.rows(map(order_of, answer["orders"]))
        orders.update((one.id, one) for one in page)
        if not answer["more"]:
            return orders
        wanted["after"] = joined((page[-1].id, page[-1].arrival))


async def find(call: Call, id: int | str, text_field: str = "client_order_id") -> OrderState[int]:
    """Return an order of the caller from the group, or else from the history, where ``text_field`` has a string."""
    known = await call.client.query(FindOrder(id, call.key.trader))
    if isinstance(known, OrderState):
        return known
    id = known or id  # a reserved client order id has the id of its order
    try:
        older = await call.own_history("orders", {"id" if isinstance(id, int) else text_field: id, "limit": 1})
    except ApiRejected as error:
        if error.code != NO_HISTORY:
            raise
        older = []
    if known and not older:
        raise SpotError(Code.ORDER_ARCHIVED, "the order has ended, and is no longer stored", data={"orderId": known})
    if not older:
        raise SpotError(Code.UNKNOWN_ORDER, _NO_SUCH_ORDER)
    found = order_of(older[0])
    if reports.is_open(found) and not older[0]["complete"]:
        raise SpotError(Code.ORDER_ARCHIVED, "the order has ended during a gap of the history; its result is unknown")
    return found
