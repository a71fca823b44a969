"""The commands for mailboxes. ``deliveries`` executes them, and docs/reference/mailboxes.md has the rules.

``name`` has the form of a client order id. ``trader`` defaults to the principal. ``sent`` is the number of the last
item that the owner has passed on.
"""

from __future__ import annotations

from dataclasses import dataclass

from orderbook.book.messages import constants as c
from orderbook.book.messages.commands import Command, Row


@dataclass(frozen=True, slots=True)
class Attach:
    """Make the session the owner of a mailbox, and append an admin item. The first one creates the mailbox.

    ``number`` is that of the inbound message. With ``reset``, it must be 1, and the items are numbered from 1 again.
    """

    name: str
    with_reports: bool
    number: int
    reset: bool = False
    trader: str = ""

    def encoded(self) -> Row:
        return (c.ATTACH, self.name, self.trader or None, self.with_reports, self.number, self.reset)


@dataclass(frozen=True, slots=True)
class Deliver:
    """Use the inbound numbers from ``number`` to before ``next``, and execute ``command`` as the mailbox's trader.

    The command is a ``PlaceOrder``, ``CancelOrder``, ``AmendOrder``, ``CancelAll`` or ``ReportOrder``. The item with
    its answer has ``request`` as its text, up to 256 bytes.
    """

    name: str
    sent: int
    number: int
    next: int
    request: str = ""
    command: Command | None = None
    trader: str = ""

    def encoded(self) -> Row:
        row = (c.DELIVER, self.name, self.trader or None, self.sent, self.number, self.next, self.request)
        return row if self.command is None else row + self.command.encoded()


@dataclass(frozen=True, slots=True)
class Append:
    """Append ``text``, up to 1,024 bytes, unless it is None. Then leave out ``skip`` numbers, up to 10,000."""

    name: str
    sent: int
    text: str | None = None
    is_admin: bool = False
    skip: int = 0
    trader: str = ""

    def encoded(self) -> Row:
        return (c.APPEND, self.name, self.trader or None, self.sent, self.text, self.is_admin, self.skip)


@dataclass(frozen=True, slots=True)
class DropMailbox:
    """Remove a mailbox that has no owner, with its numbers and items. It needs the role admin."""

    name: str
    trader: str

    def encoded(self) -> Row:
        return (c.DROP_MAILBOX, self.name, self.trader or None)
