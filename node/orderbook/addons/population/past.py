"""A simulated day of candles, so that a new sandbox has a chart. No trades or orders stand behind them.

The price is a random walk that goes back in time from the first price of the simulated traders. Its figures are those
that 36 of these traders produce, so the candles look alike before and after the start.
"""

from __future__ import annotations

from math import ceil, exp, sqrt
from random import Random

from orderbook.protocol.candles import DAY, HOUR, MINUTE, SECOND, Candle

MOVE, TYPICAL_ORDERS, TRADES = 0.00012, 3.0, 2.9  # in a second at volatility 1; the move is a standard deviation
VOLATILITY_SPREAD, VOLATILITY_SECONDS = 0.45, 67  # of its logarithm: standard deviation, and time of decay
PRICES = 6  # moves within a candle


def simulated_day(seed: str, price: int, quantity: int, end_ms: int) -> list[tuple[int, Candle]]:
    """Return (start, candle) for the day before ``end_ms``, oldest first. The last candle closes at ``price``.

    ``price`` is in ticks, and ``quantity`` is a typical order in lots. The last hour has a candle for each second. The
    time before has one for each minute, because storing all seconds would delay the start.
    """
    random, day = Random(f"day {seed}"), []
    exact, level = float(price), 0.0
    start_ms = end_ms - end_ms % SECOND
    while start_ms > end_ms - DAY:
        seconds = 1 if start_ms > end_ms - HOUR or start_ms % MINUTE else 60
        start_ms -= seconds * SECOND
        kept = exp(-seconds / VOLATILITY_SECONDS)
        level = kept * level + random.gauss(0, VOLATILITY_SPREAD * sqrt(1 - kept**2))
        prices = [round(exact)]
        for _ in range(PRICES):
            exact *= exp(random.gauss(0, MOVE * exp(level) * sqrt(seconds / PRICES)))
            prices.append(round(exact))
        activity = seconds * exp(level) * random.lognormvariate(0, 0.7 / sqrt(seconds))
        lots, average = ceil(activity * TYPICAL_ORDERS * quantity), sum(prices) // len(prices)
        bought = round(lots * random.uniform(0.3, 0.7))
        amounts = lots, lots * average, bought, bought * average, ceil(activity * TRADES)
        day.append((start_ms, Candle(prices[-1], max(prices), min(prices), prices[0], *amounts)))
    return day[::-1]
