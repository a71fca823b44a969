"""Pairs under their names in the spot API, with their filters and their numbers as text."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from copy import copy
from decimal import Decimal
from fractions import Fraction

from orderbook.addons.binance.errors import Code, SpotError, filter_failure
from orderbook.addons.binance.parameters import Parameters
from orderbook.book.messages.constants import MAX_AMOUNT, MAX_ICEBERG_PARTS
from orderbook.book.messages.names import symbol_of
from orderbook.book.messages.queries import PairView
from orderbook.client.backend import Document
from orderbook.client.pairs import EXACT, Listing, Step, steps_of
from raftgroup.lowlevel.client import OutcomeUnknown

ORDER_TYPES = ("LIMIT", "LIMIT_MAKER", "MARKET", "STOP_LOSS", "STOP_LOSS_LIMIT", "TAKE_PROFIT", "TAKE_PROFIT_LIMIT")
SELF_TRADE_MODES = {
    "NONE": "allow",
    "EXPIRE_TAKER": "cancel_newest",
    "EXPIRE_MAKER": "cancel_oldest",
    "EXPIRE_BOTH": "cancel_both",
    "DECREMENT": "decrement",
}
DEFAULT_SELF_TRADE_MODE = "EXPIRE_MAKER"
BASIS_POINTS = 10_000
MAX_ADVERTISED = 9_000_000_000  # larger limits overflow the fixed-point numbers of NautilusTrader
_BASIS_POINT = Step(Decimal("0.0001"), "a basis point")


def read_steps(step: Step, parameters: Parameters, name: str, filter: str, least: int, most: int) -> int:
    """Return a parameter in ticks, lots or units. It is never rounded."""
    with suppress(ValueError):  # the filter's failure has the details
        if least <= (steps := step.count(parameters.decimal(name), name)) <= most:
            return steps
    allowed = f"a multiple of {step.text(1)} from {step.text(least)} to {step.text(most)}"
    raise filter_failure(filter, f"{name} must be {allowed}")


def _decimals(step: Step) -> int:
    return len(step.text(1).partition(".")[2])


def _advertised(step: Step, limit: int) -> str:
    return step.text(min(limit, max(MAX_ADVERTISED // Fraction(step.size), 1)))


class Symbol:
    """A pair. ``settings`` has its limits in ticks, lots and units."""

    def __init__(self, settings: PairView, listing: Listing) -> None:
        pair = listing.pairs[settings.pair]
        self.settings = settings
        self.pair, self.base, self.quote = pair.name, pair.base, pair.quote
        self.name = symbol_of(pair.name)
        self.base_unit, self.quote_unit = listing.assets[self.base], listing.assets[self.quote]
        self.max_value = settings.max_value or MAX_AMOUNT
        self.min_quantity = settings.min_quantity or 1
        self.self_trade_modes = [mode for mode in SELF_TRADE_MODES if mode != "NONE" or not settings.prevent_self_trade]
        self.status = "BREAK" if pair.delisted else "HALT" if pair.halted else "TRADING"
        self._use_steps(pair.tick, pair.lot)

    def _use_steps(self, tick: Step, lot: Step) -> None:
        self.tick, self.lot = tick, lot
        self._value_step = EXACT.multiply(tick.size, lot.size)
        self.quote_units = int(EXACT.divide_int(self._value_step, self.quote_unit.size))  # in a tick times a lot
        self._average_step = Step(Decimal(f"1E-{max(_decimals(self.tick), 8)}"), "the step of an average price")
        self._average_steps = Fraction(self.tick.size) / Fraction(self._average_step.size)  # in a tick

    def at(self, revision: int) -> Symbol:
        """Return the symbol that writes the numbers of a revision. Raises GroupError if the gateway lags behind it."""
        if revision == self.settings.revision:
            return self
        for steps in self.settings.earlier:
            if steps.revision == revision:
                return self.with_steps(steps.tick, steps.lot)
        raise OutcomeUnknown(f"the gateway has not read revision {revision} of {self.pair} yet")

    def with_steps(self, tick: str, lot: str) -> Symbol:
        """Return the symbol that writes numbers in another tick and lot, such as those of a candle."""
        if (tick, lot) == (self.settings.tick, self.settings.lot):
            return self
        other = copy(self)
        other._use_steps(*steps_of(self.pair, tick, lot))
        return other

    def stream(self, kind: str) -> str:
        return f"{self.name.lower()}@{kind}"

    def read_price(self, parameters: Parameters, name: str) -> int:
        return read_steps(self.tick, parameters, name, "PRICE_FILTER", self.settings.min_price, self.settings.max_price)

    def read_quantity(self, parameters: Parameters, name: str) -> int:
        return read_steps(self.lot, parameters, name, "LOT_SIZE", self.min_quantity, self.settings.max_quantity)

    def value(self, ticks_times_lots: int) -> str:
        # The steps of a candle can multiply to less than a unit, but its value is always whole units.
        value = EXACT.multiply(self._value_step, ticks_times_lots)
        return self.quote_unit.text(int(EXACT.divide_int(value, self.quote_unit.size)))

    def average_price(self, ticks: Fraction | int) -> str:
        return self._average_step.text(round(ticks * self._average_steps))

    def levels(self, levels: Iterable[Sequence[int]]) -> list[tuple[str, str]]:
        return [(self.tick.text(level[0]), self.lot.text(level[1])) for level in levels]

    def fee(self, side: str, units: int) -> tuple[str, str]:
        """Return the amount and the asset of a fee, which is the asset that the order receives."""
        return (self.base_unit.text(units), self.base) if side == "bid" else (self.quote_unit.text(units), self.quote)

    def document(self) -> Document:
        """Return the symbol's part of ``exchangeInfo``."""
        return {
            "symbol": self.name,
            "status": self.status,
            "baseAsset": self.base,
            "baseAssetPrecision": _decimals(self.base_unit),
            "baseCommissionPrecision": _decimals(self.base_unit),
            "quoteAsset": self.quote,
            "quotePrecision": _decimals(self.quote_unit),
            "quoteAssetPrecision": _decimals(self.quote_unit),
            "quoteCommissionPrecision": _decimals(self.quote_unit),
            "orderTypes": ORDER_TYPES,
            "icebergAllowed": True,
            "ocoAllowed": True,
            "otoAllowed": False,
            "opoAllowed": False,
            "quoteOrderQtyMarketAllowed": True,
            "allowTrailingStop": True,
            "cancelReplaceAllowed": True,
            "amendAllowed": True,
            "pegInstructionsAllowed": False,
            "isSpotTradingAllowed": True,
            "isMarginTradingAllowed": False,
            "filters": [{"filterType": name, **fields} for name, fields in self._filters().items()],
            "permissions": [],
            "permissionSets": [["SPOT"]],
            "defaultSelfTradePreventionMode": DEFAULT_SELF_TRADE_MODE,
            "allowedSelfTradePreventionModes": self.self_trade_modes,
        }

    def _filters(self) -> dict[str, Document]:
        tick, lot, settings = self.tick, self.lot, self.settings
        largest = _advertised(lot, settings.max_quantity)
        sizes = {"minQty": lot.text(self.min_quantity), "maxQty": largest, "stepSize": lot.text(1)}
        filters: dict[str, Document] = {
            "PRICE_FILTER": {
                "minPrice": tick.text(settings.min_price),
                "maxPrice": _advertised(tick, settings.max_price),
                "tickSize": tick.text(1),
            },
            "LOT_SIZE": sizes,
            "ICEBERG_PARTS": {"limit": MAX_ICEBERG_PARTS},
            "MARKET_LOT_SIZE": sizes,
            "TRAILING_DELTA": {
                "minTrailingAboveDelta": 1,
                "maxTrailingAboveDelta": BASIS_POINTS - 1,
                "minTrailingBelowDelta": 1,
                "maxTrailingBelowDelta": BASIS_POINTS - 1,
            },
            "NOTIONAL": {
                "minNotional": self.quote_unit.text(settings.min_value or settings.min_price * self.quote_units),
                "applyMinToMarket": True,
                "maxNotional": _advertised(self.quote_unit, self.max_value),
                "applyMaxToMarket": True,
                "avgPriceMins": 0,  # the last price
            },
        }
        if (collar := settings.collar_bps) and not settings.reference_price:  # the filter refers to the last trade
            filters["PERCENT_PRICE"] = {
                "multiplierUp": _BASIS_POINT.text(BASIS_POINTS + collar),
                "multiplierDown": _BASIS_POINT.text(BASIS_POINTS - collar),
                "avgPriceMins": 0,
            }
        return filters


class Symbols:
    """The symbols of a group. ``by_name`` lacks the delisted pairs that never traded, whose names are free."""

    def __init__(self, pairs: Sequence[PairView], decimals: Mapping[str, int], halted: bool = False) -> None:
        listing = Listing(pairs, decimals, halted)
        self.units = listing.assets
        self.by_pair = {pair.pair: Symbol(pair, listing) for pair in pairs}
        self.by_name = {
            symbol.name: symbol
            for symbol in self.by_pair.values()
            if symbol.settings.has_traded or not symbol.settings.delisted
        }

    def named(self, name: str) -> Symbol:
        if name not in self.by_name:
            raise SpotError(Code.UNKNOWN_SYMBOL, f"unknown symbol {name!a:.70}; exchangeInfo lists the symbols")
        return self.by_name[name]

    def has_reference_price(self, pair: str) -> bool:
        return pair in self.by_pair and self.by_pair[pair].settings.reference_price != 0

    def includes(self, pair: str | None, revision: int, asset: str | None) -> bool:
        """Whether the revision of the pair and the asset, if given, existed when these symbols were read."""
        has_pair = pair in self.by_pair and revision <= self.by_pair[pair].settings.revision
        return (not pair or has_pair) and (not asset or asset in self.units)
