"""Each principal may hold as much as is still free, apart from a reserve for those that hold little."""

from __future__ import annotations

from itertools import count

import pytest

from raftgroup.groups.admission.fair_queue import Budgets


def held(budgets: Budgets, principal: str) -> int:
    """Return how much a principal can take."""
    return next(taken for taken in count() if not budgets.take(principal, 1))


def test_a_single_principal_can_hold_three_eighths_of_the_total() -> None:
    assert held(Budgets(80), "alice") == 30


@pytest.mark.parametrize("others", [1, 3, 9])
def test_there_is_always_room_for_another_principal(others: int) -> None:
    budgets = Budgets(1000)
    has = {str(number): held(budgets, str(number)) for number in range(others)}
    for _ in range(20):  # each returns its share and takes a new one
        for principal in has:
            budgets.give_back(principal, has[principal])
            has[principal] = held(budgets, principal)
    share = 750 // (others + 1)
    assert all(share - 1 <= had <= share + 1 for had in has.values())
    assert held(budgets, "new") >= share // 2


def test_returned_amounts_can_be_taken_again() -> None:
    budgets = Budgets(100)
    assert budgets.take("alice", 38)
    assert not budgets.take("alice", 1)
    budgets.give_back("alice", 38)
    assert budgets.held == 0
    assert budgets.take("alice", 38)


def test_a_hundred_principals_that_take_all_they_can_leave_room() -> None:
    budgets = Budgets(2048)
    assert min(held(budgets, str(number)) for number in range(100)) == 2
