"""Intervals of time in UTC, and the figures of the trades in them. No I/O.

The database has candles of the lengths ``STORED``. Every other interval or window is a sum of these.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import date, timedelta
from decimal import Context, Decimal
from fractions import Fraction
from itertools import pairwise
from math import gcd, lcm
from typing import NamedTuple

SECOND, MINUTE, HOUR, DAY = 1000, 60_000, 3_600_000, 86_400_000
STORED = (SECOND, MINUTE, 15 * MINUTE, HOUR, DAY)  # each divides the next
END_OF_TIME = (1 << 63) - 1
_EPOCH = date(1970, 1, 1)
_EXACT = Context(prec=80)  # a step has up to 36 digits


class Candle(NamedTuple):
    """Consecutive trades of a pair. Prices are ticks, quantities lots, and values sums of price times quantity.

    A candle has its own ``tick`` and ``lot``, because its trades can be from several revisions of the pair.
    """

    open: int
    high: int
    low: int
    close: int
    quantity: int = 0
    value: int = 0
    taker_bid_quantity: int = 0
    taker_bid_value: int = 0
    trades: int = 0
    first_id: int = 0
    last_id: int = 0
    tick: str = "1"
    lot: str = "1"

    @classmethod
    def of_trade(cls, id: int, price: int, quantity: int, taker_is_bid: bool, tick: str, lot: str) -> Candle:
        bought = quantity if taker_is_bid else 0
        return cls(price, price, price, price, quantity, price * quantity, bought, price * bought, 1, id, id, tick, lot)

    def empty(self) -> Candle:
        """Return the candle of a later time without trades."""
        return Candle(self.close, self.close, self.close, self.close, tick=self.tick, lot=self.lot)

    @property
    def simulated(self) -> bool:
        """Whether it begins in the simulated past of a sandbox, whose trades have no ids."""
        return self.trades > 0 and self.first_id == 0

    def document(self) -> dict[str, int | str]:
        return {**self._asdict(), "simulated": self.simulated}

    def comparable_to(self, other: Candle) -> Candle:
        """Return the same trades in the largest tick and lot that count those of both candles exactly."""
        if self.tick == other.tick and self.lot == other.lot:
            return self
        tick, lot = _common_step(self.tick, other.tick), _common_step(self.lot, other.lot)
        ticks, lots = Fraction(self.tick) // Fraction(tick), Fraction(self.lot) // Fraction(lot)
        prices = self.open * ticks, self.high * ticks, self.low * ticks, self.close * ticks
        sums = self.quantity * lots, self.value * ticks * lots
        bought = self.taker_bid_quantity * lots, self.taker_bid_value * ticks * lots
        return Candle(*prices, *sums, *bought, self.trades, self.first_id, self.last_id, tick, lot)

    def followed_by(self, later: Candle) -> Candle:
        """Return the candle of the trades of both. ``later`` must not be empty."""
        if not self.trades:
            return later
        if self.tick != later.tick or self.lot != later.lot:
            return self.comparable_to(later).followed_by(later.comparable_to(self))
        return Candle(
            self.open,
            max(self.high, later.high),
            min(self.low, later.low),
            later.close,
            self.quantity + later.quantity,
            self.value + later.value,
            self.taker_bid_quantity + later.taker_bid_quantity,
            self.taker_bid_value + later.taker_bid_value,
            self.trades + later.trades,
            self.first_id,
            later.last_id,
            self.tick,
            self.lot,
        )


NO_TRADES = Candle(0, 0, 0, 0)


def _common_step(step: str, other: str) -> str:
    """Return the greatest common divisor of two decimals, for example 0.01 for 0.02 and 0.05."""
    first, second = Fraction(step), Fraction(other)
    numerator, denominator = gcd(first.numerator, second.numerator), lcm(first.denominator, second.denominator)
    return f"{_EXACT.divide(Decimal(numerator), denominator):f}"


class Interval:
    """Numbered periods of equal length. Period 0 starts at ``offset_ms``. They consist of candles of ``stored_ms``."""

    def __init__(self, length_ms: int, offset_ms: int = 0) -> None:
        self.stored_ms = max(stored for stored in STORED if length_ms % stored == 0)
        self._length_ms = length_ms
        self._offset_ms = offset_ms

    def number(self, time_ms: int) -> int:
        return (time_ms - self._offset_ms) // self._length_ms

    def start(self, number: int) -> int:
        return number * self._length_ms + self._offset_ms

    def floor(self, time_ms: int) -> int:
        """Return the start of the period that contains a time."""
        return self.start(self.number(time_ms))


class _Months(Interval):
    def number(self, time_ms: int) -> int:
        day = _EPOCH + timedelta(days=time_ms // DAY)
        return day.year * 12 + day.month - 1

    def start(self, number: int) -> int:
        return (date(number // 12, number % 12 + 1, 1) - _EPOCH).days * DAY


INTERVALS: dict[str, Interval] = {
    "1s": Interval(SECOND),
    **{f"{count}m": Interval(count * MINUTE) for count in (1, 3, 5, 15, 30)},
    **{f"{count}h": Interval(count * HOUR) for count in (1, 2, 4, 6, 8, 12)},
    **{f"{count}d": Interval(count * DAY) for count in (1, 3)},
    "1w": Interval(7 * DAY, 4 * DAY),  # from Monday
    "1M": _Months(DAY),
}


def series(
    interval: Interval, numbers: range, stored: Iterable[tuple[int, Candle]], before: Candle
) -> Iterator[tuple[int, Candle]]:
    """Yield each period of ``numbers`` with its candle. ``stored`` are its parts with their starts, oldest first.

    ``before`` has the last price before the first period.
    """
    sums: dict[int, Candle] = {}
    for start_ms, part in stored:
        number = interval.number(start_ms)
        sums[number] = sums.get(number, NO_TRADES).followed_by(part)
    for number in numbers:
        before = sums.get(number) or before.empty()
        yield number, before


def cover(start_ms: int, end_ms: int) -> Iterator[tuple[int, int, int]]:
    """Yield the fewest stored candles that cover the time between two whole seconds, as (length, from, before)."""
    for length, longer in pairwise(STORED):
        inner_start = min(start_ms + -start_ms % longer, end_ms)
        inner_end = max(end_ms - end_ms % longer, inner_start)
        yield length, start_ms, inner_start
        yield length, inner_end, end_ms
        start_ms, end_ms = inner_start, inner_end
    yield STORED[-1], start_ms, end_ms
