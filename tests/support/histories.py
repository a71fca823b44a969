"""A strategy for property tests that need long sequences of steps."""

from __future__ import annotations

from typing import TypeVar

from hypothesis import strategies as st

Step = TypeVar("Step")


def histories(step: st.SearchStrategy[Step], most: int) -> st.SearchStrategy[list[Step]]:
    """Draw lists of every length up to ``most``. By default, hypothesis draws about five elements."""
    return st.integers(0, most).flatmap(lambda length: st.lists(step, min_size=length, max_size=length))
