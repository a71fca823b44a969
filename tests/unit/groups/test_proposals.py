"""How requests end: each row of the table, and the accounting of their size."""

from dataclasses import replace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from orderbook.groups.fair_queue import Budgets
from orderbook.groups.log_queue import REQUEST_BYTES, LogQueue, Pending
from orderbook.groups.proposals import Proposals
from orderbook.groups.state import Applied
from orderbook.sessions.errors import OutcomeUnknown, Unavailable
from orderbook.sessions.state import Outcome
from unit.histories import histories

ME, LEADER, NEXT_LEADER = 1, 2, 3


class Scene:
    def __init__(self, max_bytes=100_000):
        self.now = 0.0
        self.budgets = Budgets(max_bytes)
        self.proposals = Proposals(self.budgets, LogQueue(1.0, lambda: self.now), lambda: self.now)
        self.ended = {}

    def accept(self, deadline=10.0, size=10, leader=0):
        """Add a request, and send it to ``leader`` unless that is 0."""
        request = self.proposals.next_request()

        def done(applied, error):
            assert request not in self.ended, "ended twice"
            self.ended[request] = applied if error is None else error

        pending = Pending("alice", ME, request, b"x" * size, self.now, deadline, done)
        self.proposals.add(pending)
        pending.leader = leader
        return request

    def how(self, request):
        """Return (class, reason) of an error, the Applied of an answer, or None while it waits."""
        end = self.ended.get(request)
        if isinstance(end, Unavailable):
            return Unavailable, end.reason
        return OutcomeUnknown if isinstance(end, OutcomeUnknown) else end


def entry(request, index=5):
    return Applied(index, 1, ME, request, Outcome.OK, 0, index, 0, [], [], 0)


@pytest.fixture
def scene():
    return Scene()


@pytest.mark.parametrize("placed", [False, True])
def test_an_applied_entry_answers_its_request(scene, placed):
    request = scene.accept(leader=LEADER)
    if placed:
        scene.proposals.placed(request, 1, 5)
        scene.proposals.committed(5, 1)
    scene.proposals.applied(entry(request))
    assert scene.how(request) == entry(request)


def test_the_answer_can_arrive_before_the_log_position(scene):
    request = scene.accept(leader=LEADER)
    scene.proposals.applied(entry(request))
    scene.proposals.placed(request, 1, 5)
    scene.proposals.committed(5, 2)
    assert scene.how(request) == entry(request)


def test_a_request_that_the_leader_rejects_is_unavailable(scene):
    request = scene.accept(leader=LEADER)
    scene.proposals.refused(request, Unavailable("transferring"))
    assert scene.how(request) == (Unavailable, "transferring")


def test_an_overwritten_request_is_unavailable(scene):
    overwritten, stands, elsewhere = (scene.accept(leader=LEADER) for _ in range(3))
    scene.proposals.placed(overwritten, 1, 5)
    scene.proposals.placed(stands, 2, 5)
    scene.proposals.placed(elsewhere, 1, 6)
    scene.proposals.committed(5, 2)
    assert scene.how(overwritten) == (Unavailable, "superseded")
    assert scene.how(stands) is scene.how(elsewhere) is None


def test_requests_without_a_log_position_have_an_unknown_outcome_after_a_leader_change(scene):
    unplaced, placed, not_handed, with_the_next = (
        scene.accept(leader=leader) for leader in (LEADER, LEADER, 0, NEXT_LEADER)
    )
    scene.proposals.placed(placed, 1, 5)
    scene.proposals.leader_changed(NEXT_LEADER)
    assert scene.how(unplaced) is OutcomeUnknown
    assert [scene.how(request) for request in (placed, not_handed, with_the_next)] == [None, None, None]


def test_without_a_leader_forwarded_requests_have_an_unknown_outcome(scene):
    request = scene.accept(leader=LEADER)
    scene.proposals.leader_changed(0)
    assert scene.how(request) is OutcomeUnknown


def test_an_expired_request_has_an_unknown_outcome_if_it_was_forwarded(scene):
    handed, placed, kept = scene.accept(1.0, leader=LEADER), scene.accept(1.0, leader=LEADER), scene.accept(1.0)
    late = scene.accept(1.1, leader=LEADER)
    scene.proposals.placed(placed, 1, 5)
    scene.proposals.expire(0.99)
    assert scene.ended == {}
    scene.proposals.expire(1.0)
    assert scene.how(handed) is scene.how(placed) is OutcomeUnknown
    assert scene.how(kept) == (Unavailable, "deadline")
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
        scene.proposals.placed(request, 1, index)
    scene.proposals.skipped_to(5)
    assert scene.how(below) is scene.how(at) is OutcomeUnknown
    assert scene.how(above) is scene.how(unplaced) is None


def test_a_repeated_log_position_counts_once(scene):
    request = scene.accept(leader=LEADER)
    scene.proposals.placed(request, 1, 5)
    scene.proposals.placed(request, 2, 6)
    scene.proposals.committed(6, 3)
    assert scene.how(request) is None
    scene.proposals.committed(5, 3)
    assert scene.how(request) == (Unavailable, "superseded")


def test_answers_to_unknown_requests_are_ignored(scene):
    scene.proposals.placed(99, 1, 5)
    scene.proposals.refused(99, Unavailable("no_leader"))
    scene.proposals.applied(entry(99))
    scene.proposals.committed(5, 2)
    assert scene.ended == {}


def test_request_numbers_are_never_reused():
    proposals = Scene().proposals
    assert [proposals.next_request(), proposals.next_request()] == [1, 2]
    proposals.start_at(50)
    proposals.start_at(7)
    assert [proposals.next_request(), proposals.next_request()] == [50, 51]


def test_a_principal_over_its_budget_is_rejected_until_there_is_room():
    scene = Scene(max_bytes=2 * (2 * REQUEST_BYTES + 100))
    first = scene.accept(size=60)
    scene.accept(size=40)
    with pytest.raises(Unavailable, match="over_budget"):
        scene.accept(size=0)
    scene.proposals.applied(entry(first))
    scene.accept(size=60)


def test_a_callback_can_end_other_requests():
    scene = Scene()
    proposals = scene.proposals

    def stops_all(applied, error):
        proposals.stop()

    for leader in (LEADER, 0):
        pending = Pending("alice", ME, proposals.next_request(), b"", 0.0, 1.0, stops_all)
        proposals.add(pending)
        pending.leader = leader
        others = [scene.accept(deadline=1.0, leader=LEADER) for _ in range(3)]
        proposals.expire(2.0)
        assert [scene.how(request) for request in others] == [OutcomeUnknown] * 3
    assert (len(proposals), scene.budgets.held) == (0, 0)


def test_requests_are_sent_in_few_frames(scene, monkeypatch):
    monkeypatch.setattr("orderbook.groups.proposals.PROPOSE_BYTES", 30)
    sizes, sent = [10, 10, 10, 10, 25, 40, 5, 5], []
    waiting = [scene.proposals._pending[scene.accept(size=size)] for size in sizes]

    def send(encoded):
        sent.append([len(one) for one in encoded])
        return True

    scene.proposals.forward(waiting, LEADER, send)
    assert sent == [[10, 10, 10], [10], [25], [40], [5, 5]]


ACTIONS = st.tuples(
    st.sampled_from(["accept", "hand", "place", "apply", "refuse", "commit", "leader", "skip", "expire"]),
    st.integers(1, 8),
    st.integers(1, 4),
)


@given(histories(ACTIONS, 60))
def test_every_request_ends_once_and_returns_its_budget(actions):
    scene = Scene(max_bytes=2 * (8 * REQUEST_BYTES + 100))
    proposals, waiting = scene.proposals, {}
    for what, which, number in actions:
        if what == "accept":
            try:
                size = 10 * number
                waiting[scene.accept(deadline=float(which), size=size)] = REQUEST_BYTES + size
            except Unavailable:
                assert sum(waiting.values()) + REQUEST_BYTES + size > 8 * REQUEST_BYTES + 100
        elif what == "hand" and which in proposals._pending:
            proposals._pending[which].leader = number
        elif what == "place":
            proposals.placed(which, number, 1 + number % 2)
        elif what == "apply":
            proposals.applied(entry(which))
        elif what == "refuse":
            proposals.refused(which, Unavailable("no_leader"))
        elif what == "commit":
            proposals.committed(1 + which % 2, number)
        elif what == "leader":
            proposals.leader_changed(number)
        elif what == "skip":
            proposals.skipped_to(which)
        elif what == "expire":
            proposals.expire(float(which))
        waiting = {request: size for request, size in waiting.items() if request not in scene.ended}
        assert scene.budgets.held == sum(waiting.values())
        assert len(proposals) == len(waiting)
    proposals.stop()
    assert set(scene.ended) >= set(waiting)
    assert (scene.budgets.held, proposals._by_index) == (0, {})


@pytest.mark.parametrize(("entry_type", "times"), [(1, 1), (2, 1), (3, 1), (4, 0), (6, 0)])
def test_only_answers_to_commands_are_timed(scene, entry_type, times):
    scene.now = 5.0
    request = scene.accept()
    unanswered = scene.accept()
    scene.now = 5.75
    scene.proposals.applied(replace(entry(request), type=entry_type))
    scene.proposals.refused(unanswered, Unavailable("no_leader"))
    histogram = scene.proposals.order_seconds
    assert (sum(histogram.counts), histogram.total) == (times, 0.75 * times)
