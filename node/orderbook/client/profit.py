"""The profit and loss of a trader in a pair, computed from its trades by the method of average cost. No I/O.

A buyer pays its fee in the base asset. That fee reduces the position, and counts with the price of its trade. So the
position equals the change of the base asset, and the profit equals the change of both assets at the last price.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, fields
from decimal import Decimal, localcontext
from html import escape
from typing import Generic

from orderbook.book import Number, Side
from orderbook.book.messages.results import AVERAGE_PLACES
from orderbook.client.pairs import EXACT, Pair, plain
from orderbook.client.records import Trade


@dataclass(slots=True)
class ProfitAndLoss(Generic[Number]):
    """The results of a trader in a pair. It prints as a table, and a list of them is a table with a row for each.

    position: the base asset that the trades have added, after fees. It is negative if the trader has sold more.
    average_cost: the mean price at which the position was opened, or None without a position.
    realized: the gain of the trades that reduced a position, before fees. All gains and fees are in the quote asset.
    unrealized: the gain if the position were closed at ``last_price``, before fees.
    profit: ``realized + unrealized - fees``.
    volume: the sum of price times quantity. A trade of the trader with itself counts twice.
    maker_share, taker_share: the parts of the volume, from 0 to 1, in which the trader's order was the maker or taker.
    complete: False if trades may be missing, because of a retention or a gap. The other fields then omit these trades.
    """

    pair: str
    trader: str
    position: Number
    average_cost: Number | None
    last_price: Number | None
    realized: Number
    unrealized: Number
    fees: Number
    profit: Number
    volume: Number
    trades: int
    maker_share: float
    taker_share: float
    complete: bool

    @staticmethod
    def of(pair: Pair, trader: str, trades: Sequence[Trade[Decimal]], complete: bool) -> ProfitAndLoss[Decimal]:
        """Sum the trades of a trader, oldest first."""
        position = cost = cash = fees = volume = taken = Decimal(0)
        with localcontext(EXACT):
            for trade in trades:
                value, change = trade.price * trade.quantity, Decimal(0)
                for side, name in ((Side.BID, trade.bid_trader), (Side.ASK, trade.ask_trader)):
                    if name != trader:
                        continue
                    volume += value
                    taken += value if trade.taker_side == side else 0
                    if side is Side.BID:
                        fee = trade.bid_fee or 0
                        change, cash, fees = change + trade.quantity - fee, cash - value, fees + fee * trade.price
                    else:
                        fee = trade.ask_fee or 0
                        change, cash, fees = change - trade.quantity, cash + value - fee, fees + fee
                cost = _average_cost(position, cost, change, trade.price)
                position += change
            last_price = pair.last_price or (trades[-1].price if trades else None)
            profit = cash + position * (last_price or 0)
            unrealized = (position * ((last_price or 0) - cost)).quantize(pair.quote_unit.size)
            return ProfitAndLoss(
                pair=pair.name,
                trader=trader,
                position=_trimmed(position),
                average_cost=_trimmed(cost.quantize(pair.tick.size.scaleb(-AVERAGE_PLACES))) if position else None,
                last_price=last_price,
                realized=_trimmed(profit + fees - unrealized),
                unrealized=_trimmed(unrealized),
                fees=_trimmed(fees),
                profit=_trimmed(profit),
                volume=_trimmed(volume),
                trades=len(trades),
                maker_share=float(1 - taken / volume) if volume else 0.0,
                taker_share=float(taken / volume) if volume else 0.0,
                complete=complete,
            )

    def __str__(self) -> str:
        return "\n".join(f"{name:<14}{text}" for name, text in self._rows())

    def _repr_html_(self) -> str:
        rows = (f"<tr><th>{name}</th><td>{escape(text)}</td></tr>" for name, text in self._rows())
        return f"<table>{''.join(rows)}</table>"

    def _rows(self) -> list[tuple[str, str]]:
        base, _, quote = self.pair.partition("/")
        rows = []
        for field in fields(self):
            match getattr(self, field.name):
                case Decimal() as amount:
                    text = f"{amount:f} {base if field.name == 'position' else quote}"
                case float(share):
                    text = f"{share:.1%}"
                case bool(complete):
                    text = "yes" if complete else "no: the history lacks trades, because of its retention or a gap"
                case other:
                    text = "none" if other is None else str(other)
            rows.append((field.name.replace("_", " "), text))
        return rows


def _average_cost(position: Decimal, cost: Decimal, change: Decimal, price: Decimal) -> Decimal:
    """Return the average cost after the position has changed at a price."""
    if position * (position + change) <= 0:  # it is new, closed or reversed
        return price
    if position * change > 0:
        return (position * cost + change * price) / (position + change)
    return cost


def _trimmed(number: Decimal) -> Decimal:
    """Remove the trailing zeros of a number, and the sign of a zero."""
    return Decimal(plain(number)) if number else Decimal(0)
