"""Limit the rate of each trader's commands. docs/reference/matching.md has the rules.

A trader's *window* opens with the first command that counts, and lasts for a fixed elapsed time. A command that has
passed its checks always runs to its end, so its fills can exceed the limit. The excess is a debt for the next windows.
"""

from __future__ import annotations

from heapq import heappop, heappush

from mypy_extensions import i64

from orderbook.book.messages import constants as c
from orderbook.book.state.book import Book
from orderbook.book.state.orders import TraderState


def count_towards_rate(book: Book, trader: TraderState, cost: i64) -> None:
    """Count towards the trader's rate limit, if it has one. What exceeds it is a debt for the next windows."""
    if _rate_limit(book, trader):
        _charge(book, trader, cost)


def count_without_debt(book: Book, trader: TraderState) -> None:
    """Count a command that the rate cannot prevent. With a debt, a client's retries would lock it out for ever."""
    if _rate_limit(book, trader) and not is_over_rate(book, trader):
        _charge(book, trader, 1)


def count_matches(book: Book, is_busy: bool) -> None:
    """End a step of the batch. If it can keep pairs busy, its matches count for traders without a rate limit."""
    if is_busy:
        for taker in book.batch.takers:
            trader = book.traders.get(taker.name, taker)  # an idle one may have been replaced
            if not _rate_limit(book, trader):
                _charge(book, trader, 1)
    if book.batch.takers:
        book.batch.takers = []


def is_over_rate(book: Book, trader: TraderState) -> bool:
    if trader.window_end == 0 or (book.batch.role == c.ADMIN and not _rate_limit(book, trader)):
        return False  # a file of commands, which an admin runs, may have no clock that ends a debt
    _advance_window(book, trader)
    return trader.window_count >= _window_of(book, trader)[0]


def close_rate_windows(book: Book) -> None:
    """Close a limited number of rate windows that have ended."""
    windows = book.rate_windows
    left: i64 = c.EXPIRIES_PER_BATCH
    while left > 0 and windows:
        end, name = windows[0]
        if end > book.elapsed:
            break
        heappop(windows)
        trader = book.traders.get(name)
        if trader is not None and trader.window_end == end:  # otherwise a newer window has replaced it
            left -= 1
            _advance_window(book, trader)


def _rate_limit(book: Book, trader: TraderState) -> i64:
    return trader.rate_commands if trader.rate_commands >= 0 else book.defaults.rate_commands


def _window_of(book: Book, trader: TraderState) -> tuple[i64, i64]:
    """Return how much a window of the trader allows, and its length in ms."""
    limit = _rate_limit(book, trader)
    if limit == 0:
        return c.BUSY_MATCHES_PER_SECOND, 1000
    return limit, trader.rate_window_ms if trader.rate_window_ms >= 0 else book.defaults.rate_window_ms


def _charge(book: Book, trader: TraderState, cost: i64) -> None:
    _advance_window(book, trader)
    if trader.window_end == 0:
        trader.window_end = book.elapsed + _window_of(book, trader)[1]
        heappush(book.rate_windows, (trader.window_end, trader.name))
    trader.window_count += cost
    book.touch(trader)


def _advance_window(book: Book, trader: TraderState) -> None:
    """If the trader's window has ended, carry its debt into the present one, or else close it."""
    if not 0 < trader.window_end <= book.elapsed:
        return
    limit, length = _window_of(book, trader)
    ended = (book.elapsed - trader.window_end) // length + 1
    if ended <= (trader.window_count - 1) // limit:
        trader.window_count -= ended * limit
        trader.window_end += ended * length
        heappush(book.rate_windows, (trader.window_end, trader.name))
    else:
        trader.window_end = 0
        trader.window_count = 0
    book.touch(trader)
    book.forget_idle(trader)
