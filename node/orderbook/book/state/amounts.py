"""Exact arithmetic on amounts within 64 bits, so that the compiled and the interpreted form agree."""

from __future__ import annotations

from typing import Final

from mypy_extensions import i64

from orderbook.book.messages.constants import BASIS_POINTS, MAX_AMOUNT, MILLIONTHS

_TOO_LARGE: Final = MAX_AMOUNT + 1


def product(first: i64, second: i64) -> i64:
    """Multiply two numbers from 0 on. Every result above MAX_AMOUNT becomes MAX_AMOUNT + 1."""
    if (first | second) >> 31 == 0 or second == 0 or first <= MAX_AMOUNT // second:
        return first * second
    return _TOO_LARGE


def capped_sum(total: i64, amount: i64) -> i64:
    """Add an amount or a ``product`` to a sum that stops at MAX_AMOUNT."""
    total += amount
    if total > MAX_AMOUNT:
        return MAX_AMOUNT
    return total


def fee_of(amount: i64, rate: i64, carry: i64) -> tuple[i64, i64]:
    """Return a fee and the new carry: the millionths of a unit that were not charged yet."""
    low = amount % MILLIONTHS * rate + carry
    return amount // MILLIONTHS * rate + low // MILLIONTHS, low % MILLIONTHS


def points_down(price: i64, points: i64) -> i64:
    """Return basis points of a price, rounded down."""
    return price // BASIS_POINTS * points + price % BASIS_POINTS * points // BASIS_POINTS


def points_up(price: i64, points: i64) -> i64:
    """Return basis points of a price, rounded up."""
    return price - points_down(price, BASIS_POINTS - points)


def discounted(rate: i64, points: i64) -> i64:
    """Return a fee rate after a discount in basis points, rounded down."""
    return points_down(rate, BASIS_POINTS - points)


def exceeds_share(own: i64, used: i64, total: i64) -> bool:
    """Return whether a trader that has ``own`` of a shared bound may take no more; the rule of ``raftgroup.shares``."""
    return own >= total - (total >> 2) - used and not is_little(own, total)


def is_little(own: i64, total: i64) -> bool:
    return own < (total >> 12) + 2
