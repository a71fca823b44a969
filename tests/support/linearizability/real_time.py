"""The log must respect real time: if an operation starts after another one has ended, it comes later in the log."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple


class Timed(NamedTuple):
    """An answered operation. All times come from one clock, in any unit.

    A write has the ``index`` of its entry and follows all lower indexes. A read has the last ``index`` that it saw.
    """

    invoked: float
    returned: float
    index: int
    is_read: bool
    name: str


def contradiction(operations: Iterable[Timed]) -> str | None:
    """Describe the first operation that the log and real time order differently, or return None."""
    timed = list(operations)
    ended = sorted((each.returned, each.index, each.name) for each in timed)
    began = sorted((each.invoked, each.index if each.is_read else each.index - 1, each.name) for each in timed)
    newest, what, position = 0, "", 0
    for invoked, index, name in began:
        while position < len(ended) and ended[position][0] < invoked:
            if ended[position][1] > newest:
                _, newest, what = ended[position]
            position += 1
        if index < newest:
            return f"{name} began after {what} had ended, and came before it"
    return None
