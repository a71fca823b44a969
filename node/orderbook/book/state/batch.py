"""What the rules remember while they execute one batch, or one tick. None of it is in a snapshot or the state hash."""

from __future__ import annotations

from typing import final

from mypy_extensions import i64

from orderbook.book.messages import constants as c
from orderbook.book.state.command_reader import Name
from orderbook.book.state.orders import LiveOrder, Session, TraderState


@final
class Batch:
    """The batch that is being applied. A book reuses one object for all of them; see ``Book.begin``."""

    __slots__ = (
        "duplicate", "duplicate_id", "first_ordinal", "has_overdue_orders", "has_token", "is_first_in_entry",
        "label", "log_index", "matches_left", "matches_limit", "may_attach", "message", "principal", "role",
        "search_steps_left", "session", "takers",
    )  # fmt: skip

    def __init__(self, principal: Name) -> None:
        # Its position in the log
        self.log_index: i64 = -1
        self.first_ordinal: i64 = 0  # of its first event, within the entry
        self.is_first_in_entry = True
        # Its sender
        self.principal = principal
        self.role: i64 = 0
        self.has_token = False
        self.may_attach = False  # mailboxes are few, so a trader must not take them itself
        self.session: Session | None = None
        self.label = ""  # of the ``Deliver`` whose command is running
        # The bounds of its work
        self.has_overdue_orders = False  # some resting orders are due or have a pending cancel
        self.search_steps_left: i64 = c.SEARCH_STEPS_PER_BATCH
        self.matches_limit: i64 = c.MATCHES_PER_BATCH
        self.matches_left: i64 = c.MATCHES_PER_BATCH
        self.takers: list[TraderState] = []  # one for each match since ``rates.count_matches``
        # The details for the rejection of the current command
        self.message = ""
        self.duplicate: LiveOrder | None = None  # the order with the repeated client order id, if open or kept
        self.duplicate_id: i64 = 0  # the id of that order, also if it is only reserved

    def use_match(self, taker: TraderState) -> None:
        """Use one of the matches for an order of this trader."""
        self.matches_left -= 1
        self.takers.append(taker)
