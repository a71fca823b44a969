"""The conversion between decimals and ticks, lots and units."""

from __future__ import annotations

from dataclasses import fields
from decimal import Decimal
from typing import get_args

import pytest
from hypothesis import given
from hypothesis import strategies as st

from orderbook.book import Event, OrderState
from orderbook.book.messages.constants import MAX_INTEGER
from orderbook.client.pairs import Step, _units_of

TICK = Step(Decimal("0.05"), "the tick")


@given(st.decimals("1e-18", "1e17", places=18), st.integers(1, MAX_INTEGER))
def test_no_digit_is_lost(size: Decimal, steps: int) -> None:
    step = Step(size, "the tick")
    assert step.count(step.times(steps), "price") == step.count(f"{step.times(steps):f}", "price") == steps


@pytest.mark.parametrize(
    ("value", "error", "message"),
    [
        ("1.01", ValueError, "price 1.01 is not a multiple of the tick, 0.05; nearest: 1.00, 1.05$"),
        ("0.01", ValueError, "nearest: 0.05$"),
        ("1e-999999999", ValueError, "nearest: 0.05$"),
        ("0", ValueError, "price must be above 0, not 0"),
        (-1, ValueError, "price must be above 0, not -1"),
        ("1e999999999", ValueError, "price must be at most 450359962737049.55, not 1e999999999"),
        ("1_0", ValueError, "invalid price: expected a decimal number"),
        (Decimal("NaN"), ValueError, "invalid price"),
        (1.0, TypeError, "a float is not exact"),
        (True, TypeError, "price must be a Decimal, a string or an int, not True$"),
    ],
)
def test_an_inexact_value_is_rejected(value: object, error: type[Exception], message: str) -> None:
    with pytest.raises(error, match=message):
        TICK.count(value, "price")


def test_rounding_is_explicit() -> None:
    assert (TICK.floor("1.09"), TICK.ceil("1.01")) == (Decimal("1.05"), Decimal("1.05"))
    assert TICK.floor(1.15) == TICK.ceil(1.15) == Decimal("1.15")  # the float is below 1.15


@pytest.mark.parametrize("record", [OrderState, *get_args(Event)])
def test_exactly_the_numbers_of_a_record_are_converted(record: type) -> None:
    record = getattr(record, "__origin__", record)
    numbers = {each.name for each in fields(record) if "Number" in each.type or "MeanTicks" in each.type}
    assert {name for name, _, _ in _units_of(record)} == numbers
