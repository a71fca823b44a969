"""How requests end: each row of the table, and the accounting of their size."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftgroup.groups.admission.log_queue import REQUEST_BYTES
from raftgroup.sessions.envelope import MAX_BODY_BYTES, MAX_COMMANDS, EntryType, Proposal, Request
from raftgroup.sessions.errors import OutcomeUnknown, Unavailable
from raftgroup.sessions.state import Result
from support.groups.proposing_member import ME, TIMEOUT, ProposingMember
from support.histories import histories

LEADER, NEXT_LEADER = 2, 3


@pytest.fixture
def scene():
    return ProposingMember()


@pytest.mark.parametrize("placed", [False, True])
def test_an_applied_entry_answers_its_request(scene, placed):
    request = scene.accept(leader=LEADER)
    if placed:
        scene.report(request, 1, 5)
        scene.proposals.committed(5, 1)
    scene.apply(request)
    assert scene.how(request) == Result(request)


def test_the_answer_can_arrive_before_the_log_position(scene):
    request = scene.accept(leader=LEADER)
    scene.apply(request)
    scene.report(request, 1, 5)
    scene.proposals.committed(5, 2)
    assert scene.how(request) == Result(request)


def test_a_request_that_the_leader_rejects_is_unavailable(scene):
    request = scene.accept(leader=LEADER)
    scene.report(request, "transferring")
    assert scene.how(request) == (Unavailable, "transferring")


def test_an_overwritten_request_is_unavailable(scene):
    overwritten, stands, elsewhere = (scene.accept(leader=LEADER) for _ in range(3))
    scene.report(overwritten, 1, 5)
    scene.report(stands, 2, 5)
    scene.report(elsewhere, 1, 6)
    scene.proposals.committed(5, 2)
    assert scene.how(overwritten) == (Unavailable, "superseded")
    assert scene.how(stands) is scene.how(elsewhere) is None


def test_requests_without_a_log_position_have_an_unknown_outcome_after_a_leader_change(scene):
    unplaced, placed, with_the_next, not_handed = (
        scene.accept(leader=leader) for leader in (LEADER, LEADER, NEXT_LEADER, 0)
    )
    scene.report(placed, 1, 5)
    scene.proposals.leader_changed(NEXT_LEADER)
    assert scene.how(unplaced) is OutcomeUnknown
    assert [scene.how(request) for request in (placed, not_handed, with_the_next)] == [None, None, None]


def test_without_a_leader_forwarded_requests_have_an_unknown_outcome(scene):
    request = scene.accept(leader=LEADER)
    scene.proposals.leader_changed(0)
    assert scene.how(request) is OutcomeUnknown


def test_an_expired_request_has_an_unknown_outcome_if_it_was_forwarded(scene):
    handed, placed = scene.accept(leader=LEADER), scene.accept(leader=LEADER)
    scene.now = 0.1
    late = scene.accept(leader=LEADER)
    scene.now = TIMEOUT / 2 - 0.005
    kept = scene.accept()
    scene.report(placed, 1, 5)
    scene.proposals.tick(TIMEOUT - 0.01)
    assert scene.ended == {}
    scene.proposals.tick(TIMEOUT)
    assert scene.how(handed) is scene.how(placed) is OutcomeUnknown
    assert scene.how(kept) == (Unavailable, "overloaded")
    assert scene.how(late) is None


def test_stopping_leaves_an_unknown_outcome_if_the_request_was_forwarded(scene):
    handed, kept = scene.accept(leader=LEADER), scene.accept()
    scene.proposals.stop()
    assert scene.how(handed) is OutcomeUnknown
    assert scene.how(kept) == (Unavailable, "stopped")
    assert len(scene.proposals) == 0


def test_a_snapshot_that_covers_a_request_leaves_an_unknown_outcome(scene):
    below, at, above, unplaced = (scene.accept(leader=LEADER) for _ in range(4))
    for request, index in ((below, 4), (at, 5), (above, 6)):
        scene.report(request, 1, index)
    scene.proposals.skipped_to(5)
    assert scene.how(below) is scene.how(at) is OutcomeUnknown
    assert scene.how(above) is scene.how(unplaced) is None


def test_a_repeated_log_position_counts_once(scene):
    request = scene.accept(leader=LEADER)
    scene.report(request, 1, 5)
    scene.report(request, 2, 6)
    scene.proposals.committed(6, 3)
    assert scene.how(request) is None
    scene.proposals.committed(5, 3)
    assert scene.how(request) == (Unavailable, "superseded")


def test_answers_to_unknown_requests_are_ignored(scene):
    scene.accept(leader=LEADER)
    scene.proposal_of[99] = Proposal([Request(EntryType.TICK)], "alice", 2, ME, 99)
    scene.report(99, 1, 5)
    scene.report(99, "no_leader")
    scene.apply(99)
    scene.proposals.committed(5, 2)
    assert scene.ended == {}


def test_proposal_numbers_are_not_reused_even_after_a_restart():
    processes = [ProposingMember(seed=1), ProposingMember(seed=2)] * 2
    assert len({each.proposal_of[each.accept(leader=LEADER)].number for each in processes}) == 4


def test_a_principal_over_its_budget_is_rejected_until_there_is_room():
    scene = ProposingMember(max_pending_bytes=(2 * REQUEST_BYTES + 100) * 8 // 3)
    first = scene.accept(size=60, leader=LEADER)
    assert scene.how(scene.accept(size=40, type=EntryType.COMMANDS)) is None
    assert scene.how(scene.accept(type=EntryType.COMMANDS)) == (Unavailable, "over_budget")
    scene.apply(first)
    assert scene.how(scene.accept(size=60, type=EntryType.COMMANDS)) is None
    assert scene.how(scene.accept()) is None, "a small request without a session may use the reserve"


@pytest.mark.parametrize(
    ("size", "commands", "message"), [(0, MAX_COMMANDS + 1, "4096 commands"), (MAX_BODY_BYTES + 1, 1, "1048576 bytes")]
)
def test_a_request_that_is_too_large_is_rejected(scene, size, commands, message):
    with pytest.raises(ValueError, match=message):
        scene.proposals.add("alice", 2, Request(EntryType.COMMANDS, bytes(size), commands), print, None)
    assert scene.proposals.waiting_bytes == 0


@pytest.mark.parametrize(("leader", "end"), [(LEADER, OutcomeUnknown), (0, (Unavailable, "overloaded"))])
def test_a_callback_can_end_other_requests(scene, leader, end):
    proposals = scene.proposals
    proposals.add("alice", 2, Request(EntryType.COMMANDS), lambda *_: proposals.stop(), None)
    others = [scene.accept(leader=leader) for _ in range(3)]
    proposals.tick(TIMEOUT)
    assert [scene.how(request) for request in others] == [end] * 3
    assert (len(proposals), proposals.waiting_bytes) == (0, 0)


def test_proposals_are_sent_in_few_frames(monkeypatch):
    monkeypatch.setattr("raftgroup.groups.admission.proposals.PROPOSE_BYTES", 31_000)
    scene = ProposingMember(most_ahead=1.0)
    for size in (10, 10, 10, 10, 25, 40, 5, 5):
        scene.accept(size=size * 1000)
    scene.turn(LEADER)
    assert [frame for _, _, frame in scene.sent] == [[[1], [2], [3]], [[4]], [[5]], [[6]], [[7], [8]]]


ACTIONS = st.tuples(
    st.sampled_from(["accept", "hand", "place", "apply", "refuse", "commit", "leader", "skip", "expire"]),
    st.integers(1, 8),
    st.integers(1, 4),
)


@given(histories(ACTIONS, 60))
def test_every_request_ends_once_and_returns_its_budget(actions):
    scene = ProposingMember(max_pending_bytes=(8 * REQUEST_BYTES + 100) * 8 // 3)
    proposals, waiting = scene.proposals, {}
    for what, which, number in actions:
        if what == "accept":
            scene.now += 1
            request, size = scene.accept(size=10 * number, type=EntryType.COMMANDS), REQUEST_BYTES + 10 * number
            assert (request in scene.ended) == (sum(waiting.values()) + size > 8 * REQUEST_BYTES + 100)
            waiting[request] = size
        elif what == "hand":
            scene.turn(number - 1)
        elif what == "place" and which in scene.proposal_of:
            scene.report(which, number, 1 + number % 2)
        elif what == "apply" and which in scene.proposal_of:
            scene.apply(which)
        elif what == "refuse" and which in scene.proposal_of:
            scene.report(which, "no_leader")
        elif what == "commit":
            proposals.committed(1 + which % 2, number)
        elif what == "leader":
            proposals.leader_changed(number)
        elif what == "skip":
            proposals.skipped_to(which)
        elif what == "expire":
            proposals.tick(scene.now + which)
        waiting = {request: size for request, size in waiting.items() if request not in scene.ended}
        assert proposals.waiting_bytes == sum(waiting.values())
        assert len(proposals) == len({sent.number for request, sent in scene.proposal_of.items() if request in waiting})
    proposals.stop()
    assert set(scene.ended) >= set(waiting)
    assert (proposals.waiting_bytes, proposals._by_index) == (0, {})


@pytest.mark.parametrize(("entry_type", "times"), [(1, 1), (2, 1), (3, 1), (4, 0), (6, 0)])
def test_only_answers_to_commands_are_timed(scene, entry_type, times):
    scene.now = 5.0
    request = scene.accept(leader=LEADER, type=entry_type)
    unanswered = scene.accept(leader=LEADER)
    scene.now = 5.75
    scene.apply(request)
    scene.report(unanswered, "no_leader")
    histogram = scene.proposals.request_seconds
    assert (sum(histogram.counts), histogram.total) == (times, 0.75 * times)
