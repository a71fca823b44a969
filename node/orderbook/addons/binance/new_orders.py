"""Translate the parameters of a new order into an order of the book. This module has no I/O."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from orderbook.addons.binance.errors import Code, filter_failure
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.symbols import (
    BASIS_POINTS,
    DEFAULT_SELF_TRADE_MODE,
    ORDER_TYPES,
    SELF_TRADE_MODES,
    Symbol,
    read_steps,
)
from orderbook.book import Order, PlaceOco
from orderbook.book.constants import MAX_ICEBERG_PARTS
from orderbook.client.backend import Document

SLIPPAGE_BPS = 500
_SIDES = {"BUY": "bid", "SELL": "ask"}


def new_order(parameters: Parameters, symbol: Symbol, trader: str, default_id: str) -> Order:
    """Return an order. A market bid by quantity still needs its worst price, and an ask by amount its quantity."""
    kind = parameters.choice("type", ORDER_TYPES, code=Code.INVALID_TYPE)
    order = _shared_terms(parameters, symbol, trader)
    order["client_order_id"] = parameters.client_id("newClientOrderId") or default_id
    if kind == "MARKET" and "quoteOrderQty" in parameters:
        order["funds"] = read_steps(symbol.quote_unit, parameters, "quoteOrderQty", "NOTIONAL", 1, symbol.max_value)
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


def new_order_list(parameters: Parameters, symbol: Symbol, trader: str, default_ids: tuple[str, str]) -> PlaceOco:
    """Return a post-only limit order and a stop, of which one cancels the other. Raises SpotError."""
    order = _shared_terms(parameters, symbol, trader)
    limit, stop = ("below", "above") if order["side"] == "bid" else ("above", "below")
    parameters.choice(f"{limit}Type", ("LIMIT_MAKER",), code=Code.INVALID_LIST_TYPE)
    kind = parameters.choice(f"{stop}Type", ("STOP_LOSS", "STOP_LOSS_LIMIT"), code=Code.INVALID_LIST_TYPE)
    list_id = parameters.client_id("listClientOrderId")
    order["client_order_id"] = parameters.client_id(f"{limit}ClientOrderId") or list_id or default_ids[0]
    order["quantity"] = symbol.read_quantity(parameters, "quantity")
    order["post_only"] = True
    order |= _limit_terms(parameters, symbol, order["quantity"], f"{limit}Price", f"{limit}IcebergQty")
    trigger = symbol.read_price(parameters, f"{stop}StopPrice")
    stop_id = parameters.client_id(f"{stop}ClientOrderId") or default_ids[1]
    stop_limit = stop_worst = None
    if kind == "STOP_LOSS_LIMIT":
        stop_limit = symbol.read_price(parameters, f"{stop}Price")
        parameters.choice(f"{stop}TimeInForce", ("GTC",), "GTC", Code.INVALID_TIME_IN_FORCE)
    elif order["side"] == "bid":
        stop_worst = raised(symbol, trigger, SLIPPAGE_BPS)
    return PlaceOco(Order(**order), trigger, stop_limit, stop_worst, stop_client_order_id=stop_id)


def sweep_price(symbol: Symbol, asks: Iterable[Sequence[int]], quantity: int) -> int:
    """Return the last price at which a bid would trade with these levels, or the lowest price if there are none."""
    price = symbol.settings.min_price
    for level in asks:
        price, quantity = level[0], quantity - level[1]
        if quantity <= 0:
            break
    return price


def quantity_to_sell(symbol: Symbol, bids: Iterable[Sequence[int]], amount: int) -> int:
    """Return the most lots for which these levels pay no more than ``amount`` quote units."""
    quantity = 0
    for price, available, *_ in bids:
        lots = min(available, amount // (price * symbol.quote_units))
        quantity, amount = quantity + lots, amount - lots * price * symbol.quote_units
        if lots < available:
            break
    return quantity


def worst_price(symbol: Symbol, expected: int, quantity: int, free: int) -> int:
    """Return the expected price plus as much of the slippage as the free quote units and the pair's limit allow."""
    affordable = min(free, symbol.max_value) // (quantity * symbol.quote_units)
    return max(expected, min(affordable, raised(symbol, expected, SLIPPAGE_BPS)))


def raised(symbol: Symbol, price: int, basis_points: int) -> int:
    return min(price + price * basis_points // BASIS_POINTS, symbol.settings.max_price)


def _shared_terms(parameters: Parameters, symbol: Symbol, trader: str) -> Document:
    side = parameters.choice("side", _SIDES, code=Code.INVALID_SIDE)
    mode = parameters.choice("selfTradePreventionMode", SELF_TRADE_MODES, DEFAULT_SELF_TRADE_MODE)
    unset = {"id": None, "price": None, "quantity": 0}
    return unset | {"pair": symbol.pair, "trader": trader, "side": _SIDES[side], "self_trade": SELF_TRADE_MODES[mode]}


def _limit_terms(parameters: Parameters, symbol: Symbol, quantity: int, price: str, display: str) -> Document:
    terms = {"price": symbol.read_price(parameters, price)}
    if terms["price"] * quantity * symbol.quote_units > symbol.max_value:
        most = symbol.quote_unit.text(symbol.max_value)
        raise filter_failure("NOTIONAL", f"{price} times quantity must be at most {most}")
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
