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

An execution must trade with the order that its line names. If price-time priority selects another order, the line is
invalid. Orders that were placed before the file begins are unknown: their executions are skipped, and the book rejects
their cancellations.

The pair is the ticker at the beginning of the file name, against USD: ``AAPL_2012-06-21_..._message_10.csv`` is
AAPL/USD.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from orderbook.book import EventKind, FindOrder, OrderStatus, PairSpec
from orderbook.book import constants as c
from orderbook.cli.match.matcher import InvalidLine, Line, Matcher
from orderbook.protocol.strict import decimal, whole_number
from raftgroup.state_machine import RawEvent

NEW, PARTLY_CANCELLED, DELETED, EXECUTED, EXECUTED_HIDDEN, CROSS_TRADE, HALT = range(1, 8)


def pair_of(file_name: str) -> PairSpec:
    ticker = file_name.split("_", 1)[0].split(".", 1)[0].upper() or "STOCK"
    return PairSpec(f"{ticker}/USD", tick="0.0001", lot="1")


def read_lobster(lines: Iterable[bytes], pair: str) -> Iterator[Line]:
    """Yield the commands of a message file. Raises InvalidLine."""
    matcher = Matcher([PairSpec(pair)])  # to know which orders rest, and which one an execution would fill
    for number, text in enumerate(lines, start=1):
        try:
            seconds, *fields = text.decode("ascii").strip().split(",")
            time_ms = milliseconds(float(decimal(seconds)))
            kind, order, size, price, direction = (_integer(field) for field in fields[:5])
        except (ValueError, OverflowError) as error:
            raise InvalidLine(number, f"not a LOBSTER message: {error}") from error
        if not NEW <= kind <= HALT:
            raise InvalidLine(number, f"a LOBSTER message has a type from 1 to 7, not {kind}")
        if kind == EXECUTED and not _is_open(matcher, order):
            continue
        row = _row(pair, kind, order, size, price, direction)
        if row is None:
            continue
        line = Line(number, time_ms, row, pair)
        events = matcher.execute(line)
        if kind == EXECUTED:
            _check_execution(number, order, events)
        yield line


def _integer(text: str) -> int:
    """Raises ValueError."""
    return -whole_number(text[1:]) if text.startswith("-") else whole_number(text)


def _row(pair: str, kind: int, order: int, size: int, price: int, direction: int) -> tuple[Any, ...] | None:
    side, other = (c.BID, c.ASK) if direction == 1 else (c.ASK, c.BID)
    if kind == NEW:
        return (c.PLACE, order, pair, side, price, size, "lobster")
    if kind == PARTLY_CANCELLED:
        return (c.CANCEL, order, size)
    if kind == DELETED:
        return (c.CANCEL, order)
    if kind == EXECUTED:
        return (c.PLACE, None, pair, other, price, size, "taker", None, c.IOC)
    if kind == HALT:
        return (c.HALT_PAIR, pair) if price == -1 else (c.RESUME_PAIR, pair)
    return None


def _is_open(matcher: Matcher, order: int) -> bool:
    found = matcher.book.query(FindOrder(order))
    return found is not None and found.status is OrderStatus.OPEN


def _check_execution(number: int, order: int, events: Iterable[RawEvent]) -> None:
    """Raise InvalidLine if another order than the named one was filled."""
    for event in events:
        if event[0] == EventKind.FILL and order not in (event[2], event[3]):
            first = min(event[2], event[3])  # the other id is that of the taker, which was assigned and is higher
            problem = f"order {order} can't be executed before order {first}, which has priority"
            raise InvalidLine(number, f"{problem}; to skip the trade, change the line to a cancellation (type 2)")


def milliseconds(seconds: float) -> int:
    """Return whole milliseconds. Round to microseconds first, because floats such as 1.001 are slightly too small."""
    return int(round(seconds * 1000, 3))
