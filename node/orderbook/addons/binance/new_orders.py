"""Translate the parameters of a new order into an order of the book. This module has no I/O."""

from __future__ import annotations

from typing import NamedTuple

from orderbook.addons.binance.errors import Code, SpotError, filter_failure
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.symbols import (
    BASIS_POINTS,
    DEFAULT_SELF_TRADE_MODE,
    ORDER_TYPES,
    SELF_TRADE_MODES,
    Symbol,
    read_steps,
)
from orderbook.book import Order, OrderState, PlaceOco
from orderbook.book.messages.constants import MAX_ICEBERG_PARTS
from orderbook.client.backend import Document

_SIDES = {"BUY": "bid", "SELL": "ask"}


def new_order(parameters: Parameters, symbol: Symbol, trader: str, default_id: str) -> Order:
    """Return an order. Raises SpotError."""
    kind = parameters.choice("type", ORDER_TYPES, code=Code.INVALID_TYPE)
    order = _shared_terms(parameters, symbol, trader)
    order["client_order_id"] = parameters.client_id("newClientOrderId") or default_id
    if kind == "MARKET" and "quoteOrderQty" in parameters:
        least, most = symbol.settings.min_value or 1, symbol.max_value
        order["funds"] = read_steps(symbol.quote_unit, parameters, "quoteOrderQty", "NOTIONAL", least, most)
    else:
        order["quantity"] = symbol.read_quantity(parameters, "quantity")
    if "LIMIT" in kind:
        order |= _limit_terms(parameters, symbol, order["quantity"], "price", "icebergQty")
    else:
        order["type"] = "market"
    if kind == "LIMIT_MAKER":
        order["post_only"] = True
    elif "LIMIT" in kind:
        allowed: tuple[str, ...] = ("GTC", "IOC", "FOK") if kind == "LIMIT" else ("GTC", "IOC")
        allowed = ("GTC",) if "display" in order else allowed
        order["time_in_force"] = parameters.choice("timeInForce", allowed, code=Code.INVALID_TIME_IN_FORCE).lower()
    if kind.startswith(("STOP_LOSS", "TAKE_PROFIT")):
        order |= _trigger(parameters, symbol, kind)
    return Order(**order)


class ListNames(NamedTuple):
    """The parameters of the two orders of a list. The defaults are those of the old endpoint."""

    limit: str = "limit"
    price: str = "price"
    stop: str = "stop"
    trigger: str = "stopPrice"
    stop_price: str = "stopLimitPrice"
    stop_time: str = "stopLimitTimeInForce"


def list_names(parameters: Parameters) -> tuple[ListNames, bool]:
    """Check the types of a list. Return its parameters, and whether its stop has a limit price."""
    is_bid = parameters.choice("side", _SIDES, code=Code.INVALID_SIDE) == "BUY"
    limit, stop = ("below", "above") if is_bid else ("above", "below")
    parameters.choice(f"{limit}Type", ("LIMIT_MAKER",), code=Code.INVALID_LIST_TYPE)
    kind = parameters.choice(f"{stop}Type", ("STOP_LOSS", "STOP_LOSS_LIMIT"), code=Code.INVALID_LIST_TYPE)
    names = ListNames(limit, f"{limit}Price", stop, f"{stop}StopPrice", f"{stop}Price", f"{stop}TimeInForce")
    return names, kind == "STOP_LOSS_LIMIT"


def new_order_list(
    parameters: Parameters, symbol: Symbol, trader: str, default_id: str, names: ListNames, has_limit: bool
) -> PlaceOco:
    """Return a post-only limit order and a stop, of which one cancels the other. Raises SpotError."""
    order = _shared_terms(parameters, symbol, trader)
    list_id = parameters.client_id("listClientOrderId") or default_id
    limit_id = order["client_order_id"] = parameters.client_id(f"{names.limit}ClientOrderId") or f"{default_id}-limit"
    stop_id = parameters.client_id(f"{names.stop}ClientOrderId") or f"{default_id}-stop"
    order["quantity"] = symbol.read_quantity(parameters, "quantity")
    order["post_only"] = True
    order |= _limit_terms(parameters, symbol, order["quantity"], names.price, f"{names.limit}IcebergQty")
    trigger, stop_limit = symbol.read_price(parameters, names.trigger), None
    if has_limit:
        stop_limit = symbol.read_price(parameters, names.stop_price)
        parameters.choice(names.stop_time, ("GTC",), "GTC", Code.INVALID_TIME_IN_FORCE)
    list_id = "" if list_id == limit_id else list_id  # a list without an id has that of its limit order
    return PlaceOco(Order(**order), trigger, stop_limit, stop_client_order_id=stop_id, client_list_id=list_id)


def may_have_placed(request: Order, order: OrderState[int]) -> bool:
    """Return whether an order can be the result of an earlier attempt of a request.

    Self-trade prevention can reduce a quantity, and the prices of a stop can move.
    """
    if (request.side, request.type) != (order.side, order.type):
        return False
    if request.price is None or request.trigger_price or request.trailing_bps:
        return True
    return order.price == request.price and order.quantity <= request.quantity


def _shared_terms(parameters: Parameters, symbol: Symbol, trader: str) -> Document:
    side = parameters.choice("side", _SIDES, code=Code.INVALID_SIDE)
    mode = parameters.choice("selfTradePreventionMode", SELF_TRADE_MODES, DEFAULT_SELF_TRADE_MODE)
    if mode not in symbol.self_trade_modes:
        raise SpotError(Code.FILTER_FAILURE, "This symbol does not allow the specified self-trade prevention mode.")
    unset = {"id": None, "price": None, "quantity": 0, "revision": symbol.settings.revision}
    return unset | {"pair": symbol.pair, "trader": trader, "side": _SIDES[side], "self_trade": SELF_TRADE_MODES[mode]}


def _limit_terms(parameters: Parameters, symbol: Symbol, quantity: int, price: str, display: str) -> Document:
    terms = {"price": symbol.read_price(parameters, price)}
    if not symbol.settings.min_value <= terms["price"] * quantity * symbol.quote_units <= symbol.max_value:
        low, high = map(symbol.quote_unit.text, (symbol.settings.min_value, symbol.max_value))
        raise filter_failure("NOTIONAL", f"{price} times quantity must be from {low} to {high}")
    if display in parameters and parameters.decimal(display):
        least = -(-quantity // MAX_ICEBERG_PARTS)
        terms["display"] = read_steps(symbol.lot, parameters, display, "ICEBERG_PARTS", least, quantity)
    return terms


def _trigger(parameters: Parameters, symbol: Symbol, kind: str) -> Document:
    if "trailingDelta" not in parameters:
        return {"trigger_price": symbol.read_price(parameters, "stopPrice"), "take_profit": "TAKE_PROFIT" in kind}
    activation = symbol.read_price(parameters, "stopPrice") if "stopPrice" in parameters else None
    distance = parameters.integer("trailingDelta")
    if not 1 <= distance < BASIS_POINTS:
        raise filter_failure("TRAILING_DELTA", f"trailingDelta must be 1 to {BASIS_POINTS - 1}")
    return {"trailing_bps": distance, "activation_price": activation, "take_profit": "TAKE_PROFIT" in kind}
