"""Read LOBSTER message files (NASDAQ order flow, https://lobsterdata.com) as commands.

A line contains the seconds after midnight, type, order id, size, price in 1/10,000 dollars, and direction (1 buy, -1
sell):

==== ============================== =======================================================================
type message                        command
==== ============================== =======================================================================
1    new limit order                place, GTC, trader ``lobster``
2    partial cancellation           cancel with a quantity
3    deletion                       cancel
4    execution of a visible order   place on the other side at the same price, IOC, trader ``taker``
5    execution of a hidden order    none, because the book doesn't contain hidden orders
6    cross trade (auction)          none, because it doesn't trade with the book
7    trading halt                   halt the pair if the price is -1, otherwise resume it
==== ============================== =======================================================================

A real file is not the complete input of a price-time engine. It lacks hidden orders, orders from before its start, and
all messages beyond its number of price levels. The reader keeps the book equal to what the file says, and counts each
``Deviation``. The book rejects the cancellation of an unknown order.

The pair is the ticker at the beginning of the file name, against USD: ``AAPL_2012-06-21_..._message_10.csv`` is
AAPL/USD. Without a ticker, as for standard input, it is STOCK/USD.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from enum import StrEnum
from heapq import heappop, heappush
from typing import Any, NamedTuple

from orderbook.book import FindOrder, OrderState, OrderStatus, PairSpec
from orderbook.book.messages import constants as c
from orderbook.cli.match.matcher import InvalidLine, Line, Matcher
from orderbook.protocol.strict import decimal, whole_number

NEW, PARTLY_CANCELLED, DELETED, EXECUTED, EXECUTED_HIDDEN, CROSS_TRADE, HALT = range(1, 8)
_EXPECTED = "use the message file, uncompressed and without a header, whose lines are time,type,id,size,price,direction"


class Deviation(StrEnum):
    """A reason why the commands differ from the messages of a file."""

    OUT_OF_TURN = "executions_out_of_turn"
    UNKNOWN_ORDER = "executions_of_unknown_orders"
    HIDDEN = "hidden_executions"
    CROSS = "cross_trades"
    STALE_ORDER = "stale_orders"


_MEANINGS = {
    Deviation.OUT_OF_TURN: "executions out of turn (the named order was reduced without a fill)",
    Deviation.UNKNOWN_ORDER: "executions of orders that the file did not place (skipped)",
    Deviation.HIDDEN: "executions of hidden orders (skipped)",
    Deviation.CROSS: "cross trades (skipped)",
    Deviation.STALE_ORDER: "stale orders (cancelled, because a new order crossed them)",
}


class _Message(NamedTuple):
    kind: int
    order: int
    size: int
    price: int
    direction: int

    @property
    def sides(self) -> tuple[int, int]:
        """The side of the order, and the other side."""
        return (c.BID, c.ASK) if self.direction == 1 else (c.ASK, c.BID)


def describe_deviations(deviations: Counter[Deviation]) -> str:
    """Return the end of a summary: a further line for each kind of deviation that has occurred."""
    return "".join(f"\n{meaning}: {deviations[kind]}" for kind, meaning in _MEANINGS.items() if deviations[kind])


def pair_of(file_name: str) -> PairSpec:
    ticker = re.match(r"[A-Z0-9][A-Z0-9-]{0,31}", file_name.upper())
    return PairSpec(f"{ticker[0] if ticker else 'STOCK'}/USD", tick="0.0001", lot="1")


def read_lobster(lines: Iterable[bytes], pair: str, deviations: Counter[Deviation]) -> Iterator[Line]:
    """Yield the commands of a message file, and count its ``deviations``. Raises InvalidLine."""
    translator = _Translator(pair, deviations)
    for number, text in enumerate(lines, start=1):
        try:
            seconds, *fields = text.decode("ascii").strip().split(",")
            time_ms = milliseconds(float(decimal(seconds)))
            kind, order, size, price, direction = (_integer(field) for field in fields[:5])
        except (ValueError, OverflowError) as error:
            raise InvalidLine(number, f"not a LOBSTER message: {error}; {_EXPECTED}") from error
        if not NEW <= kind <= HALT:
            raise InvalidLine(number, f"a LOBSTER message has a type from 1 to 7, not {kind}; {_EXPECTED}")
        if kind in (NEW, EXECUTED) and direction not in (1, -1):
            raise InvalidLine(number, f"a LOBSTER order has the direction 1 or -1, not {direction}")
        for row in translator.rows(number, _Message(kind, order, size, price, direction)):
            line = Line(number, time_ms, row, pair)
            translator.matcher.execute(line)
            yield line


def _integer(text: str) -> int:
    """Raises ValueError."""
    return -whole_number(text[1:]) if text.startswith("-") else whole_number(text)


class _Translator:
    """Turns messages into commands. The caller executes each command in ``matcher`` before it takes the next one."""

    def __init__(self, pair: str, deviations: Counter[Deviation]) -> None:
        self.matcher = Matcher([PairSpec(pair)])
        self._pair = pair
        self._deviations = deviations
        self._is_halted = False
        # For each side, a heap of (rank of the price, line, order id). Finished orders are removed from its top only.
        self._queues: dict[int, list[tuple[int, int, int]]] = {c.BID: [], c.ASK: []}

    def rows(self, line: int, message: _Message) -> Iterator[tuple[Any, ...]]:
        if message.kind == NEW:
            yield from self._new_order(line, message)
        elif message.kind == PARTLY_CANCELLED:
            yield (c.CANCEL, message.order, message.size)
        elif message.kind == DELETED:
            yield (c.CANCEL, message.order)
        elif message.kind == EXECUTED:
            yield from self._execution(message)
        elif message.kind == HALT:
            self._is_halted = message.price == -1
            yield (c.HALT_PAIR if self._is_halted else c.RESUME_PAIR, self._pair)
        else:
            self._deviations[Deviation.HIDDEN if message.kind == EXECUTED_HIDDEN else Deviation.CROSS] += 1

    def _new_order(self, line: int, message: _Message) -> Iterator[tuple[Any, ...]]:
        """Place an order that rested at the exchange.

        If it crosses an order here, the exchange had removed that order while it was beyond the levels of the file.
        """
        side, other = message.sides
        while not self._is_halted and message.price > 0 and (first := self._first(other)) is not None:
            if _rank(other, first.price or 0) > _rank(other, message.price):
                break
            heappop(self._queues[other])
            self._deviations[Deviation.STALE_ORDER] += 1
            yield (c.CANCEL, first.id)
        heappush(self._queues[side], (_rank(side, message.price), line, message.order))
        yield (c.PLACE, message.order, self._pair, side, message.price, message.size, "lobster")

    def _execution(self, message: _Message) -> Iterator[tuple[Any, ...]]:
        """Trade with the named order if a taker would fill only that order. Otherwise reduce it."""
        side, other = message.sides
        first = None if self._is_halted else self._first(side)
        if first and (first.id, first.price) == (message.order, message.price) and message.size <= first.open:
            yield (c.PLACE, None, self._pair, other, message.price, message.size, "taker", None, c.IOC)
        elif self._open_order(message.order) is None:
            self._deviations[Deviation.UNKNOWN_ORDER] += 1
        else:
            self._deviations[Deviation.OUT_OF_TURN] += 1
            yield (c.CANCEL, message.order, message.size)

    def _first(self, side: int) -> OrderState[int] | None:
        """Return the order of a side that has priority."""
        queue = self._queues[side]
        while queue:
            rank, _, id = queue[0]
            order = self._open_order(id)
            if order is not None and _rank(order.side.code, order.price or 0) == rank:  # an id can be used again
                return order
            heappop(queue)
        return None

    def _open_order(self, id: int) -> OrderState[int] | None:
        found: OrderState[int] | None = self.matcher.book.query(FindOrder(id))
        return found if found is not None and found.status is OrderStatus.OPEN else None


def _rank(side: int, price: int) -> int:
    """Return a number that is lower for a better price."""
    return -price if side == c.BID else price


def milliseconds(seconds: float) -> int:
    """Return whole milliseconds. Round to microseconds first, because floats such as 1.001 are slightly too small."""
    return int(round(seconds * 1000, 3))
