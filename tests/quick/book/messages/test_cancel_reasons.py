"""The reason of a cancellation decides what the public sees, and whether a price level changes."""

import pytest

from orderbook.book.messages import constants as c
from orderbook.book.messages.enums import CancelReason
from orderbook.book.messages.levels import level_changes
from orderbook.book.messages.raw_events import public

SHOWN = {"requested", "trading_halted"}
DISGUISED = {"self_trade", "session_closed", "linked_order", "timer", "suspension"}


def seen(code: int) -> tuple[int | None, int]:
    """Return the public reason, and the number of changed levels."""
    event = (c.CANCELLED, 0, 1, "A/B", c.BID, 100, 5, 0, "ada", code)
    shown = public(event)
    return shown and shown[-1], len(level_changes(event))


@pytest.mark.parametrize("reason", CancelReason)
def test_only_the_cancellation_of_a_resting_order_is_public(reason: CancelReason) -> None:
    expected = (reason.code, 1) if reason in SHOWN else (c.REQUESTED, 1) if reason in DISGUISED else (None, 0)
    assert seen(reason.code) == expected


def test_the_code_of_a_later_reason_shows_whether_the_order_was_resting() -> None:
    """A gateway keeps its price levels right with this rule, also if the nodes have a later version."""
    assert seen(c.IOC_REMAINDER - 1) == (c.REQUESTED, 1)
    assert seen(99) == (None, 0)
