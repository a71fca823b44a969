"""Limits of the replicated state. They are literals here, because members with different limits would diverge."""

import msgpack
import pytest

from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.roles import Role
from raftgroup.sessions.envelope import (
    EntryType,
    Proposal,
    Request,
)
from raftgroup.sessions.state import Outcome
from support.groups.counter_machine import Counter
from support.groups.log_writer import LogWriter, apply_entry, entry_of


def marks_after(reports: list[tuple[int, int]]) -> dict[int, int]:
    """Apply a mark for each pair of member and log index, and return the marks that are kept."""
    state = ReplicatedState(Counter())
    for index, (member, reached) in enumerate(reports, start=100):
        mark = Request(EntryType.MARK, msgpack.packb(reached))
        apply_entry(state, index, entry_of(Proposal([mark], "", Role.ADMIN, member, index)))
    return state.marks


def test_too_many_marks_displace_the_lowest_by_index_and_then_by_member():
    marks = dict.fromkeys(range(257, 0, -1), 50) | {20: 5, 10: 5}
    assert marks.keys() - marks_after(list(marks.items())).keys() == {10}


def test_a_mark_never_decreases():
    assert marks_after([(1, 50), (1, 40)]) == {1: 50}


@pytest.mark.parametrize(("reached", "kept"), [(0, {}), (1, {1: 1}), (99, {1: 99}), (100, {})])
def test_a_mark_names_an_earlier_entry(reached, kept):
    assert marks_after([(1, reached)]) == kept


@pytest.mark.parametrize(
    ("number", "outcome"),
    [(0, Outcome.MALFORMED), (1, Outcome.OK), (2**20 - 1, Outcome.OK), (2**20, Outcome.MALFORMED)],
)
def test_a_recovery_number_is_positive_and_has_20_bits(number, outcome):
    assert LogWriter(ReplicatedState(Counter())).by_admin(EntryType.RECOVERY, [number, ""]).outcome is outcome


def test_keys_and_digests_are_limited_in_bytes():
    log = LogWriter(ReplicatedState(Counter()))
    assert log.keyed("\u00e9" * 128, 1, digest=bytes(64)).outcome is Outcome.OK
    assert log.keyed("\u00e9" * 128 + "k", 1).outcome is Outcome.MALFORMED
    assert log.keyed("k", 1, digest=bytes(65)).outcome is Outcome.MALFORMED


def test_the_hashes_of_the_16_newest_checks_are_kept():
    state = ReplicatedState(Counter())
    log = LogWriter(state)
    indexes = [log.by_admin(EntryType.CONSISTENCY_CHECK).log_index for _ in range(17)]
    assert list(state.checks) == indexes[1:]
