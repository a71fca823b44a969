"""Pairs under their names in the spot API, and the conversion between decimals and the group's integers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction

from orderbook.addons.binance.errors import Code, SpotError, filter_failure
from orderbook.addons.binance.parameters import Parameters
from orderbook.book.constants import MAX_AMOUNT, MAX_ICEBERG_PARTS
from orderbook.client.api import Document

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


def decimal_text(units: int, decimals: int) -> str:
    """Return ``units`` times 10^-``decimals``, with exactly this many decimals."""
    whole, part = divmod(abs(units), 10**decimals)
    return f"{'-' if units < 0 else ''}{whole}" + (f".{part:0{decimals}}" if decimals else "")


class Step:
    """A tick, a lot or the unit of an asset."""

    def __init__(self, size: str) -> None:
        self.size = Fraction(size)
        self.decimals = len(size.partition(".")[2])
        self._units = int(self.size * 10**self.decimals)

    def text(self, steps: int) -> str:
        return decimal_text(steps * self._units, self.decimals)

    def advertised(self, limit: int) -> str:
        return self.text(min(limit, max(MAX_ADVERTISED // self.size, 1)))

    def read(self, parameters: Parameters, name: str, filter: str, least: int, most: int) -> int:
        """Return a parameter in steps. It is never rounded."""
        steps = parameters.decimal(name) / self.size
        if steps.denominator != 1 or not least <= steps.numerator <= most:
            allowed = f"a multiple of {self.text(1)} from {self.text(least)} to {self.text(most)}"
            raise filter_failure(filter, f"{name} must be {allowed}")
        return steps.numerator


class Symbol:
    """A pair. ``settings`` is its document in the group's API, and ``units`` has the unit of each asset."""

    def __init__(self, settings: Document, units: Mapping[str, Step], group_is_halted: bool = False) -> None:
        self.settings = settings
        self.pair: str = settings["pair"]
        self.base, self.quote = self.pair.split("/")
        self.name = (self.base + self.quote).upper()
        self.tick, self.lot = Step(settings["tick"]), Step(settings["lot"])
        self.base_unit, self.quote_unit = units[self.base], units[self.quote]
        self.maker_rate, self.taker_rate = (decimal_text(settings[fee], 6) for fee in ("maker_fee", "taker_fee"))
        self.max_value = int(settings["max_value"]) or MAX_AMOUNT
        self.quote_units = int(settings["quote_units"])  # in a tick times a lot
        self._is_halted = group_is_halted or settings["halted"]

    def stream(self, kind: str) -> str:
        return f"{self.name.lower()}@{kind}"

    def read_price(self, parameters: Parameters, name: str) -> int:
        return self.tick.read(parameters, name, "PRICE_FILTER", self.settings["min_price"], self.settings["max_price"])

    def read_quantity(self, parameters: Parameters, name: str) -> int:
        return self.lot.read(parameters, name, "LOT_SIZE", 1, self.settings["max_quantity"])

    def value(self, ticks_times_lots: int) -> str:
        return self.quote_unit.text(ticks_times_lots * self.quote_units)

    def average_price(self, ticks: Fraction | int) -> str:
        decimals = max(self.tick.decimals, 8)
        return decimal_text(round(ticks * self.tick.size * 10**decimals), decimals)

    def levels(self, levels: Iterable[Sequence[int]]) -> list[tuple[str, str]]:
        return [(self.tick.text(level[0]), self.lot.text(level[1])) for level in levels]

    def fee(self, side: str, units: int) -> tuple[str, str]:
        """Return the amount and the asset of a fee, which is the asset that the order receives."""
        return (self.base_unit.text(units), self.base) if side == "bid" else (self.quote_unit.text(units), self.quote)

    def document(self) -> Document:
        """Return the symbol's part of ``exchangeInfo``."""
        return {
            "symbol": self.name,
            "status": "HALT" if self._is_halted else "TRADING",
            "baseAsset": self.base,
            "baseAssetPrecision": self.base_unit.decimals,
            "baseCommissionPrecision": self.base_unit.decimals,
            "quoteAsset": self.quote,
            "quotePrecision": self.quote_unit.decimals,
            "quoteAssetPrecision": self.quote_unit.decimals,
            "quoteCommissionPrecision": self.quote_unit.decimals,
            "orderTypes": ORDER_TYPES,
            "icebergAllowed": True,
            "ocoAllowed": True,
            "otoAllowed": False,
            "quoteOrderQtyMarketAllowed": True,
            "allowTrailingStop": True,
            "cancelReplaceAllowed": True,
            "amendAllowed": False,
            "isSpotTradingAllowed": True,
            "isMarginTradingAllowed": False,
            "filters": [{"filterType": name, **fields} for name, fields in self._filters().items()],
            "permissions": [],
            "permissionSets": [["SPOT"]],
            "defaultSelfTradePreventionMode": DEFAULT_SELF_TRADE_MODE,
            "allowedSelfTradePreventionModes": list(SELF_TRADE_MODES),
        }

    def _filters(self) -> dict[str, Document]:
        tick, lot, settings = self.tick, self.lot, self.settings
        sizes = {"minQty": lot.text(1), "maxQty": lot.advertised(settings["max_quantity"]), "stepSize": lot.text(1)}
        filters: dict[str, Document] = {
            "PRICE_FILTER": {
                "minPrice": tick.text(settings["min_price"]),
                "maxPrice": tick.advertised(settings["max_price"]),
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
                "minNotional": self.value(settings["min_price"]),
                "applyMinToMarket": True,
                "maxNotional": self.quote_unit.advertised(self.max_value),
                "applyMaxToMarket": True,
                "avgPriceMins": 0,  # the last price
            },
        }
        if collar := settings["collar_bps"]:
            filters["PERCENT_PRICE"] = {
                "multiplierUp": decimal_text(BASIS_POINTS + collar, 4),
                "multiplierDown": decimal_text(BASIS_POINTS - collar, 4),
                "avgPriceMins": 0,
            }
        return filters


class Symbols:
    """The symbols of a group. Pairs that would share a name, such as A/BC and AB/C, are only in ``ambiguous``."""

    def __init__(self, pairs: Iterable[Document], decimals: Mapping[str, int], halted: bool = False) -> None:
        self.units = {asset: Step(decimal_text(1, places)) for asset, places in decimals.items()}
        symbols = [Symbol(pair, self.units, halted) for pair in pairs]
        uses = Counter(symbol.name for symbol in symbols)
        self.ambiguous = [symbol.pair for symbol in symbols if uses[symbol.name] > 1]
        self.by_pair = {symbol.pair: symbol for symbol in symbols if uses[symbol.name] == 1}
        self.by_name = {symbol.name: symbol for symbol in self.by_pair.values()}

    def named(self, name: str) -> Symbol:
        if name not in self.by_name:
            raise SpotError(Code.UNKNOWN_SYMBOL, f"unknown symbol {name!a:.70}; exchangeInfo lists the symbols")
        return self.by_name[name]

    def includes(self, pair: str | None, asset: str | None) -> bool:
        """Whether the pair and the asset, if given, existed when these symbols were read."""
        return (not pair or pair in self.by_pair or pair in self.ambiguous) and (not asset or asset in self.units)
