"""Random commands for mailboxes. Most have the right owner and numbers, because they read the model's state."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from random import Random

from orderbook import book
from orderbook.book import Command, Role
from support.book.comparison import Comparison


class Gateways:
    """``delivered`` returns a command to deliver."""

    def __init__(
        self, random: Random, comparison: Comparison, traders: Sequence[str], delivered: Callable[[], Command]
    ) -> None:
        self._random, self._comparison, self._traders, self._delivered = random, comparison, traders, delivered

    def command(self) -> Command:
        random, context = self._random, self._comparison.context
        mailboxes = list(self._comparison.model.state.mailboxes.values())
        own = [each for each in mailboxes if context.session and each.owner == context.session]
        if not mailboxes or random.random() < (0.03 if own else 0.4):
            trader = random.choice(self._traders[:2]) if context.role == Role.ADMIN else ""
            return book.Attach(
                f"M{random.randrange(10)}", random.random() < 0.8, random.choice((1, 1, 3)), trader=trader
            )
        mailbox = random.choice(own if own and random.random() < 0.9 else mailboxes)
        name, trader = mailbox.name, mailbox.trader
        number = mailbox.next_in + random.choice((*[0] * 12, -1, 1))
        sent = max(mailbox.next_out + random.randint(-6, 1), 0)
        kind = random.random() * (1 if mailbox in own else 0.22)
        day = random.choice((0, mailbox.day, mailbox.day + 1))
        if kind < 0.05:
            return book.DropMailbox(name, trader)
        if kind < 0.12:
            return book.Attach(name, mailbox.with_reports, random.choice((1, 1, 1, 2)), True, trader, day)
        if kind < 0.2:
            return book.Attach(name, mailbox.with_reports, random.choice((number, number, 1, 2)), False, trader, day)
        if kind < 0.3:
            text, skip = random.choice((None, "", "text", "é" * 512, "é" * 513)), random.choice((0, 0, 0, 10_000))
            return book.Append(name, sent, text, random.random() < 0.5, skip, trader)
        command = self._delivered() if random.random() < 0.9 else None
        label = random.choice(("", "", "", "one", "one", "two", "two", "é" * 16, "é" * 17))
        following = number + random.choice((1, 1, 1, 0, 5))
        return book.Deliver(name, sent, number, following, f"request {context.index}", command, trader, label)
