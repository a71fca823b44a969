"""The limits and fees of a pair as people write them: ``0.1%``, ``1000000 USDC`` and ``none``.

The clients, the commands, the configuration of a node and the custom resource all use this parser.
"""

from __future__ import annotations

from collections.abc import Mapping
from decimal import Decimal
from typing import Any

from orderbook.book import Discount, PairSpec
from orderbook.book.messages.constants import BASIS_POINTS, DEFAULT_DECIMALS, MAX_INTEGER
from orderbook.book.messages.queries import PairView
from orderbook.client.pairs import EXACT, MILLIONTH, Amount, Pair, Step, decimal_of, plain, steps_of
from orderbook.protocol.strict import true_or_false, whole_number

NO_LIMIT = ("none", "no limit")
_BASIS_POINT = Step(Decimal("0.0001"), "a basis point", BASIS_POINTS)
# By setting: its step in ``Pair``, the asset that it counts, and the book's number for no limit
_AMOUNTS = {
    "min_price": ("tick", "quote", 1),
    "max_price": ("tick", "quote", MAX_INTEGER),
    "min_quantity": ("lot", "base", 0),
    "max_quantity": ("lot", "base", MAX_INTEGER),
    "min_value": ("quote_unit", "quote", 0),
    "max_value": ("quote_unit", "quote", 0),
    "reference_price": ("tick", "quote", 0),
}
# By setting: its field in the book, and its step
_RATES = {
    "collar": ("collar_bps", _BASIS_POINT),
    "maker_fee": ("maker_fee", MILLIONTH),
    "taker_fee": ("taker_fee", MILLIONTH),
}
SETTINGS = (*_AMOUNTS, *_RATES, "prevent_self_trade")
_READERS: dict[str, Any] = {"prevent_self_trade": true_or_false, "halted": true_or_false, "fills_kept": whole_number}


def parse_settings(texts: list[str], allowed: tuple[str, ...] = SETTINGS) -> dict[str, Any]:
    """Convert texts such as ``taker_fee=0.1%`` to arguments of ``define_pair`` or ``change_pair``.

    Raises ValueError.
    """
    settings: dict[str, Any] = {}
    for text in texts:
        name, _, value = text.partition("=")
        if name not in allowed or name in settings:
            raise ValueError(f"unknown or repeated setting {name!r}; expected {', '.join(allowed)}")
        if name in _RATES:
            require_percentage(value, name)
        try:
            settings[name] = _READERS.get(name, str)(value)
        except ValueError as error:
            raise ValueError(f"{name}: {error}") from error
    return settings


def require_percentage(text: str, name: str) -> None:
    """Raise ValueError unless a typed rate has its percent sign, because 0.1 could also mean a fraction."""
    if not text.endswith("%") and text not in ("0", *NO_LIMIT):
        raise ValueError(f"{name}: expected a percentage such as 0.1%, not {text!r}")


def read_settings(pair: Pair, settings: Mapping[str, Any]) -> dict[str, Any]:
    """Convert ``SETTINGS`` to the fields of ``ChangePair``, and skip None. Raises ValueError and TypeError."""
    fields = {}
    for name, value in settings.items():
        if name not in SETTINGS:
            raise TypeError(f"unknown setting {name!r}; expected {', '.join(SETTINGS)}")
        if value is None:
            continue
        if name in _RATES:
            field, step = _RATES[name]
            fields[field] = _read_rate(step, value, name)
        else:
            field = name
            fields[field] = _read_amount(pair, value, name) if name in _AMOUNTS else value
        if name in ("max_value", "collar") and fields[field] == 0 and value not in NO_LIMIT:  # the book's 0 allows all
            raise ValueError(f"{name} must be above 0, not {value}; to remove the limit, write none")
    return fields


def pair_spec(
    name: str,
    decimals: Mapping[str, int] | None,
    tick: Amount,
    lot: Amount,
    *,
    fills_kept: int = 1000,
    halted: bool = False,
    **settings: Any,
) -> PairSpec:
    """Return the definition of a pair with ``SETTINGS``. ``decimals`` is by asset, and None without accounts."""
    steps = f"{decimal_of(tick, 'tick'):f}", f"{decimal_of(lot, 'lot'):f}"
    fields = read_settings(_new_pair(name, decimals, *steps), settings) if settings else {}
    return PairSpec(name, *steps, fills_kept, halted=halted, **fields)


def written_settings(pair: Pair) -> dict[str, str]:
    """Return the settings that limit or cost something, in the form that ``read_settings`` accepts."""
    texts = {}
    for name, (_, asset, _) in _AMOUNTS.items():
        if (value := getattr(pair, name)) and (name != "min_price" or value > pair.tick.size):
            texts[name] = f"{plain(value)} {getattr(pair, asset)}"
    rates = (_BASIS_POINT.times(pair.collar_bps or 0), pair.maker_fee, pair.taker_fee)
    texts |= {name: percent(rate) for name, rate in zip(_RATES, rates, strict=True) if rate}
    return texts | ({"prevent_self_trade": "true"} if pair.prevent_self_trade else {})


def percent(fraction: Decimal) -> str:
    """Write 0.001 as ``0.1%``."""
    return f"{plain(EXACT.multiply(fraction, 100))}%"


def read_discount(value: Amount | None, name: str) -> int | None:
    """Convert a percentage or a fraction to basis points, and keep None. Raises ValueError and TypeError."""
    return None if value is None else _read_rate(_BASIS_POINT, value, name)


def written_discount(discount: Discount) -> str:
    """Write a discount as ``100% off maker fees, 25% off taker fees``."""
    maker, taker = (percent(_BASIS_POINT.times(points)) for points in discount)
    return f"{maker} off maker fees, {taker} off taker fees"


def _new_pair(name: str, decimals: Mapping[str, int] | None, tick: str, lot: str) -> Pair:
    """Return a pair with the steps that the book will give it."""
    sizes = [step.size for step in steps_of(name, tick, lot)]
    if min(sizes) <= 0:
        raise ValueError(f"tick and lot must be above 0, not {tick} and {lot}")
    units = Decimal(1)
    if decimals is not None:
        quote = name.partition("/")[2]
        places = decimals.get(quote, DEFAULT_DECIMALS)
        units, rest = EXACT.divmod(EXACT.multiply(*sizes).scaleb(places, EXACT), 1)
        if rest:
            raise ValueError(f"{quote} has {places} decimals, which are too few for a tick times a lot")
    return Pair.of(PairView(name, tick, lot, 0, MAX_INTEGER, 1, MAX_INTEGER, halted=False, quote_units=int(units)))


def _read_rate(step: Step, value: Amount, name: str) -> int:
    """Return a percentage, or else a fraction, in steps."""
    if value in NO_LIMIT:
        return 0
    if not (isinstance(value, str) and value.endswith("%")):
        return step.count(value, name, may_be_zero=True)
    fraction = EXACT.divide(decimal_of(value.removesuffix("%").rstrip(), name), 100)
    try:
        return step.count(fraction, name, may_be_zero=True)
    except ValueError:
        raise ValueError(f"{name} must be a multiple of {percent(step.size)} up to 100%, not {value}") from None


def _read_amount(pair: Pair, value: Amount, name: str) -> int:
    step, asset, unlimited = _AMOUNTS[name]
    if value in NO_LIMIT:
        return unlimited
    if isinstance(value, str) and " " in value:
        value, unit = value.split(" ", 1)
        if unit != getattr(pair, asset):
            raise ValueError(f"{name} of {pair.name} is in {getattr(pair, asset)}, not in {unit!r}")
    steps: int = getattr(pair, step).count(value, name, may_be_zero=unlimited == 0)
    return steps
