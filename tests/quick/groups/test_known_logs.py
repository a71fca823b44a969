"""What members report about each other's logs, and what a restarted member concludes from the reports."""

from types import SimpleNamespace
from unittest.mock import Mock, call

import pytest

from raftgroup.groups.replica.log_verification import KnownLog, KnownLogs, LogVerification, known_logs_from_wire
from raftgroup.raft import Configuration, Member
from support.groups.virtual_runtime import VirtualRuntime
from support.raft import alone

COMPLETE, LONGER, OF_LEADER = KnownLog(9, 0, 0), KnownLog(10, 0, 0), KnownLog(0, 0, 3)


def restarted():
    """Return the verification of a log that ends at index 9, its runtime, and the member that it instructs."""
    runtime, member, node = VirtualRuntime(), Mock(), SimpleNamespace(term=3, last_index=9)
    return LogVerification(runtime, node, "bcd", 1.0, member.take_part, member.withdraw, member.leave), runtime, member


def test_a_member_takes_part_once_when_all_have_answered():
    verification, runtime, member = restarted()
    for peer in "bcd":
        assert not member.mock_calls
        verification.answered(peer, COMPLETE)
    assert verification.waits_for == ""
    runtime.advance(5)
    assert member.mock_calls == [call.take_part()]


def test_the_wait_for_missing_answers_starts_with_the_first_answer():
    verification, runtime, member = restarted()
    runtime.advance(5)
    for peer, seconds in (("b", 0.75), ("c", 0.25)):
        verification.answered(peer, COMPLETE)
        assert not member.mock_calls
        runtime.advance(seconds)
    assert member.mock_calls == [call.take_part()]


def test_an_outdated_member_withdraws_once_and_leaves_only_when_a_leader_answers():
    verification, runtime, member = restarted()
    for peer, known in (("b", COMPLETE), ("b", COMPLETE), ("c", LONGER), ("d", LONGER)):
        verification.answered(peer, known)
    runtime.advance(5)
    assert member.mock_calls == [call.withdraw()]
    verification.answered("b", OF_LEADER)
    assert member.mock_calls == [call.withdraw(), call.leave()]


def test_a_late_proof_makes_a_member_withdraw_and_ask_again():
    verification, _, member = restarted()
    verification.answered("b", OF_LEADER)
    verification.answered("c", LONGER)
    assert member.mock_calls == [call.take_part(), call.withdraw()]
    assert verification.asks("b")


def known_logs(node, applied=None, logged=None):
    return KnownLogs(node, lambda: SimpleNamespace(marks=applied or {}), 10.0, Mock(), logged or {})


@pytest.mark.parametrize(("applied", "logged"), [(5, 7), (7, 5)])
def test_the_highest_mark_is_reported_and_a_leader_adds_what_was_acknowledged(applied, logged):
    node, member = alone.node(alone.log(1, 1)), alone.THREE.voters[1]
    logs = known_logs(node, {2: applied}, {2: logged})
    assert logs.of(member) == KnownLog(7, 0, 0)
    alone.elect(node)
    alone.confirm(node, 2)
    assert logs.of_name(member.name) == ((2, KnownLog(7, 3, 2)),)


@pytest.mark.parametrize("role", ["voters", "outgoing", "learners"])
@pytest.mark.parametrize(
    ("asking", "commit", "marked"), [(("b", 2), 8, 8), (("b", 2), 7, 0), (("b", 4), 8, 0), (("c", 3), 8, 0)]
)
def test_a_replaced_id_must_have_the_committed_entry_that_replaced_it(role, asking, commit, marked):
    configuration = Configuration(())._replace(**{role: (Member("b", 4),)})
    logs = known_logs(Mock(configuration=configuration, configuration_index=8, commit=commit, progress=tuple))
    assert logs.of(Member(*asking)).marked == marked
    assert [id for id, _ in logs.of_name("b")] == [4]


def test_only_a_longer_log_of_the_own_id_proves_a_loss():
    logs = known_logs(alone.node(alone.log(*[1] * 9)))
    assert logs.proof_of_loss([(2, LONGER), (1, COMPLETE)]) is None
    assert logs.proof_of_loss([(2, LONGER)]) is None
    assert logs.proof_of_loss([(2, COMPLETE), (1, LONGER)]) == LONGER


def test_a_mark_is_proposed_after_the_interval_if_the_state_has_changed():
    state, submit = SimpleNamespace(marks={1: 5}, index=9), Mock(side_effect=lambda *call: call[-1](None, None))
    logs = KnownLogs(alone.node(), lambda: state, 10.0, submit, {})
    for now, state.last_change_index, proposed in ((1, 5, 0), (2, 6, 1), (11.9, 6, 1), (12, 6, 2)):
        logs.tick(now)
        assert submit.call_count == proposed


@pytest.mark.parametrize(
    "rows", [7, [7], [[]], [["1", 0, 0, 0]], [[1, 0, 0]], [[1, 0, -1, 0]], [[1, 0, True, 0]]], ids=str
)
def test_malformed_reports_are_rejected(rows):
    with pytest.raises(ValueError, match="known log"):
        known_logs_from_wire(rows)
