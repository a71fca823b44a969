"""The simulator finds the bugs that are planted in the way of money. ``quick/simulation`` runs the first seeds."""

from __future__ import annotations

from collections import Counter
from typing import Any

import pytest

from orderbook.book import OrderBook
from raftgroup.archive import ownership, source, takeover
from raftgroup.archive.ownership import Ownership
from raftgroup.archive.reader import Archive
from raftgroup.groups.member import GroupMember
from support.simulation.invariants import InvariantBroken
from support.simulation.money.disasters import DISASTERS, promote, restore, restore_the_volumes, supersede_a_successor
from support.simulation.money.users import EXAMPLE
from support.simulation.money.world import MONEY_SEEDS, MoneyWorld
from support.simulation.small_worlds import run

Patch = pytest.MonkeyPatch
HUNTED_SEEDS = 200


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_many_worlds_have_planned_moves_and_refused_recoveries() -> None:
    reports = [run(seed) for seed in MONEY_SEEDS[:200]]
    counts = sum((report.counts + report.faults for report in reports), Counter())
    assert counts["planned"] and counts["refused recoveries"]


def pay_before_the_archive_has_it(patch: Patch) -> None:
    safe_index = GroupMember.safe_index.fget
    patch.setattr(GroupMember, "safe_index", property(lambda self: safe_index(self) and self.applied_index))


async def _ignore(*arguments: Any) -> None:
    pass


def never_look_at_the_fence(patch: Patch) -> None:
    patch.setattr(Ownership, "obey_fence", _ignore)


def write_the_fence_after_the_last_read(patch: Patch) -> None:
    read_newest = source.ArchiveSource._read_newest

    async def keep_what_was_read(self: source.ArchiveSource, passed: list[Archive], forced: Any) -> Any:
        return self._reader if passed == [self.archive] else await read_newest(self, passed, forced)

    patch.setattr(source.ArchiveSource, "_read_newest", keep_what_was_read)


def credit_a_forgotten_reference_again(patch: Patch) -> None:
    apply = OrderBook.apply

    def apply_without_a_horizon(self: OrderBook, *batch: Any) -> Any:
        self._book.ledger.references.horizon = 0
        return apply(self, *batch)

    patch.setattr(OrderBook, "apply", apply_without_a_horizon)


def skip_ids_for_one_predecessor_only(patch: Patch) -> None:
    patch.setattr(source, "fences_after", lambda *arguments: takeover.fences_after(*arguments)[:1])


def decide_from_the_list_of_requests(patch: Patch) -> None:
    async def decide(self: Any, client: Any, request: Any) -> bool:
        decision = await self._policy(request, 0)
        return decision != "later" and self._record_decision(request, decision)

    patch.setattr(EXAMPLE.Wallet, "_decide", decide)


def take_every_request_as_approved(patch: Patch) -> None:
    patch.setattr(EXAMPLE.Wallet, "_is_approved", lambda self, request: True)


def never_compare_the_log_with_the_archive(patch: Patch) -> None:
    for name in ("require_continuation", "record_cut"):
        patch.setattr(ownership, name, _ignore)


def let_a_copy_write_without_recording_its_cuts(patch: Patch) -> None:
    patch.setattr(ownership, "record_cut", _ignore)


BUGS = {  # to save time: the only disasters of the search
    pay_before_the_archive_has_it: DISASTERS,
    never_look_at_the_fence: (restore, promote),
    write_the_fence_after_the_last_read: (restore, promote),
    credit_a_forgotten_reference_again: DISASTERS,
    skip_ids_for_one_predecessor_only: (supersede_a_successor,),
    decide_from_the_list_of_requests: DISASTERS,
    take_every_request_as_approved: DISASTERS,
    never_compare_the_log_with_the_archive: (restore_the_volumes,),
    let_a_copy_write_without_recording_its_cuts: (restore_the_volumes,),
}


@pytest.mark.timeout(1800)
@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug.__name__)
def test_the_simulator_finds(bug, monkeypatch: Patch) -> None:
    bug(monkeypatch)
    for seed in MONEY_SEEDS[:HUNTED_SEEDS]:
        try:
            MoneyWorld(seed, disasters=BUGS[bug]).run()
        except InvariantBroken as error:
            print(f"found with seed {seed}: {error!r:.200}")
            monkeypatch.undo()
            MoneyWorld(seed, disasters=BUGS[bug]).run()  # the failure must be caused by the bug
            return
    pytest.fail(f"not found within {HUNTED_SEEDS} seeds")
