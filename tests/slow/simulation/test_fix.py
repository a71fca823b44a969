"""FIX sessions keep their invariants, and the simulator finds the bugs that are planted in them."""

from __future__ import annotations

from collections import Counter
from typing import Any

import msgpack
import pytest

from orderbook.addons.fix.outbound import MailboxOutbox
from orderbook.book import OrderBook
from orderbook.book.messages import constants as c
from orderbook.book.state.mailboxes import Mailbox, MailboxTable
from raftgroup.state_machine import ApplyContext
from support.simulation.fix.world import FIX_SEEDS, FixWorld
from support.simulation.invariants import InvariantBroken
from support.simulation.small_worlds import run
from support.simulation.world import NotHealed

Patch = pytest.MonkeyPatch
HUNTED_SEEDS = 50


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("end", [10, pytest.param(200, marks=pytest.mark.long)])
def test_every_invariant_holds_through_resends_resets_drops_and_recoveries(end: int) -> None:
    counts = sum((run(seed).counts for seed in FIX_SEEDS[1:end]), Counter())
    reached = ("resent", "garbled", "dropped", "resets", "resets after a Logout", "daily resets", "mailbox_in_use")
    assert [what for what in (*reached, "reset_required", "not_attached") if not counts[what]] == []


def assign_a_number_before_the_commit(patch: Patch) -> None:
    send = MailboxOutbox.send

    def write_at_once(self: MailboxOutbox, body: str, is_admin: bool = False) -> None:
        send(self, body, is_admin)
        self.written += 1
        self._writer.write(body, self.written)

    patch.setattr(MailboxOutbox, "send", write_at_once)


def keep_no_report_without_an_owner(patch: Patch) -> None:
    extend = MailboxTable.extend

    def extend_for_an_owner(self: MailboxTable, mailbox: Mailbox, items: list[bytes]) -> None:
        if mailbox.owner:
            extend(self, mailbox, items)

    patch.setattr(MailboxTable, "extend", extend_for_an_owner)


def let_two_sessions_own_a_mailbox(patch: Patch) -> None:
    apply = OrderBook.apply

    def apply_as_the_owner(self: OrderBook, context: ApplyContext, body: bytes, count: int) -> Any:
        row, table = msgpack.unpackb(body)[0], self._book.mailboxes
        mailbox = table.by_key.get((row[2], row[1])) if row[0] in (c.ATTACH, c.DELIVER, c.APPEND) else None
        if mailbox is not None and mailbox.owner:
            index = mailbox.attached_index
            table.detach(mailbox.owner)
            table.attach(mailbox, context.session, index)
        return apply(self, context, body, count)

    patch.setattr(OrderBook, "apply", apply_as_the_owner)


BUGS = {  # to save time: the seed at which the search starts
    assign_a_number_before_the_commit: 0,
    keep_no_report_without_an_owner: 0,
    let_two_sessions_own_a_mailbox: 0,
}


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug.__name__)
def test_the_simulator_finds(bug, monkeypatch: Patch) -> None:
    bug(monkeypatch)
    for seed in FIX_SEEDS[BUGS[bug] :][:HUNTED_SEEDS]:
        try:
            FixWorld(seed).run()
        except (InvariantBroken, NotHealed) as error:  # a client waits in vain for a lost report
            print(f"found with seed {seed}: {error!r:.200}")
            monkeypatch.undo()
            run(seed)  # the failure must be caused by the bug
            return
    pytest.fail(f"not found within {HUNTED_SEEDS} seeds")
