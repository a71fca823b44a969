"""The client of a session. The test gives each answer of the transport."""

import pytest

from raftgroup.sessions.envelope import MAX_BODY_BYTES, MAX_COMMANDS
from raftgroup.sessions.errors import OutcomeUnknown, RequestRejected, Unavailable
from raftgroup.sessions.state import Outcome
from support.sessions.scene import Scene, grant


def sent(calls):
    """Return (session, first, body) of each request."""
    return [(call.fields[0], call.fields[1], call.fields[4].decode()) for call in calls]


@pytest.fixture
def scene():
    return Scene()


def test_the_first_batch_opens_the_session(scene):
    scene = Scene(timeout_ms=5_000, cancel_on_close=True)
    scene.submit("a", commands=3)
    scene.submit("b", commands=2)
    opening = scene.transport.only("open")
    assert opening.fields == (5_000, True)
    grant(opening, 100)
    scene.submit("c")
    assert sent(scene.transport.take("batch")) == [(100, 1, "a"), (100, 4, "b"), (100, 6, "c")]


def test_each_batch_gets_its_answer(scene):
    a, b = scene.opened(100, "a", "b")
    b.done("answer of b", None)
    a.done("answer of a", None)
    assert scene.outcomes == {"a": "answer of a", "b": "answer of b"}
    assert scene.client.unanswered == 0


def test_acknowledgements_have_no_gaps(scene):
    a, b, c = scene.opened(100, "a", "b", "c")
    assert [call.fields[3] for call in (a, b, c)] == [0, 0, 0]
    b.done("b", None)
    scene.submit("d")
    assert scene.transport.only("batch").fields[3] == 0
    a.done("a", None)
    scene.submit("e")
    assert scene.transport.only("batch").fields[3] == 2
    c.done("c", None)
    scene.submit("f")
    assert scene.transport.only("batch").fields[3] == 3


def test_the_window_limits_the_batches_in_flight(scene):
    scene = Scene(window=2)
    a, b = scene.opened(100, "a", "b", "c", "d")
    b.done("b", None)
    assert scene.transport.take() == []
    a.done("a", None)
    assert sent(scene.transport.take("batch")) == [(100, 3, "c"), (100, 4, "d")]


@pytest.mark.parametrize(
    "error", [Unavailable("no_leader"), OutcomeUnknown("lost"), RequestRejected(Outcome.SEQUENCE_GAP, 1)]
)
def test_unanswered_batches_are_repeated_in_order(scene, error):
    a, b, _ = scene.opened(100, "a", "b", "c")
    b.done("b", None)
    a.done(None, error)
    assert scene.transport.take() == []
    again = scene.resent()
    assert sent(again) == [(100, 1, "a"), (100, 3, "c")]
    for call in again:
        call.done(call.fields[4].decode(), None)
    assert scene.outcomes == {"a": "a", "b": "b", "c": "c"}
    assert scene.client.retries == 2


def test_new_batches_wait_for_a_retry(scene):
    (a,) = scene.opened(100, "a")
    a.done(None, Unavailable("no_leader"))
    scene.submit("b")
    assert scene.transport.take() == []
    assert sent(scene.resent()) == [(100, 1, "a"), (100, 2, "b")]


def test_after_an_overload_the_window_starts_at_one_batch(scene):
    accepted, *rejected = scene.opened(100, "a", "b", "c", "d", "e", "f")
    for call in rejected:
        call.done(None, Unavailable("overloaded"))
    assert scene.resent() == [], "it waits for the outstanding reply"
    accepted.done("a", None)
    (probe,) = scene.resent()
    assert sent([probe]) == [(100, 2, "b")]
    probe.done("b", None)
    second, third = scene.transport.take("batch")
    assert sent([second, third]) == [(100, 3, "c"), (100, 4, "d")]
    second.done("c", None)
    assert sent(scene.transport.take("batch")) == [(100, 5, "e"), (100, 6, "f")]


def test_an_overload_does_not_move_a_batch_with_a_lost_answer_to_a_new_session(scene):
    a, b = scene.opened(100, "a", "b")
    a.done(None, OutcomeUnknown("lost"))
    b.done(None, Unavailable("overloaded"))
    (a,) = scene.resent()
    a.done(None, RequestRejected(Outcome.SESSION_UNKNOWN, 100))
    grant(scene.transport.only("open"), 200)
    assert isinstance(scene.outcomes["a"], OutcomeUnknown)
    assert sent(scene.transport.take("batch")) == [(200, 1, "b")]


def test_retries_back_off_and_reset_after_an_answer(scene):
    (call,) = scene.opened(100, "a")
    waits, outages, began = [], [], scene.runtime.now
    for _ in range(30):
        call.done(None, Unavailable("no_leader"))
        before = scene.runtime.now
        outages.append(before - began)
        assert scene.runtime.advance_until(lambda: any(c.kind == "batch" for c in scene.transport.calls), most=5)
        waits.append(scene.runtime.now - before)
        call = scene.transport.take()[-1]
    assert waits[0] <= 0.03
    assert all(0.5 <= wait <= 1.5 for wait in waits[20:])
    assert all(
        wait <= 0.03 + outage / 2 for wait, outage in zip(waits, outages, strict=True)
    )  # retries follow soon after an outage
    call.done("a", None)
    scene.submit("b")
    scene.transport.only("batch").done(None, Unavailable("no_leader"))
    assert scene.runtime.advance_until(lambda: bool(scene.transport.calls), most=0.031)


def test_a_new_connection_after_a_long_outage_triggers_a_keep_alive_and_a_retry(scene):
    (a,) = scene.opened(100, "a")
    for _ in range(8):
        a.done(None, OutcomeUnknown("the connection broke"))
        (a,) = scene.resent()
    a.done(None, OutcomeUnknown("the connection broke"))
    scene.client.reconnected()
    keep_alive, *batches = scene.transport.take()
    assert (keep_alive.kind, sent(batches)) == ("alive", [(100, 1, "a")])
    assert scene.resent() == []


def test_an_answer_to_an_earlier_attempt_counts(scene):
    a, b = scene.opened(100, "a", "b")
    a.done(None, Unavailable("no_leader"))
    second_a, second_b = scene.resent()
    b.done("b", None)
    second_b.done("b again", None)
    second_a.done("a", None)
    assert scene.outcomes == {"a": "a", "b": "b"}


def test_a_late_failure_of_an_earlier_attempt_starts_no_retry(scene):
    _, b = scene.opened(100, "a", "b")
    b.done(None, Unavailable("no_leader"))
    scene.resent()
    b_earlier = b
    b_earlier.done(None, RequestRejected(Outcome.SEQUENCE_GAP, 1))
    assert scene.resent() == []


def test_a_final_rejection_is_the_answer(scene):
    a, b = scene.opened(100, "a", "b")
    a.done(None, RequestRejected(Outcome.REPEAT_DIFFERS, 1))
    b.done("b", None)
    assert scene.outcomes["a"].outcome is Outcome.REPEAT_DIFFERS
    assert scene.outcomes["b"] == "b"


def test_a_dropped_result_is_an_unknown_outcome(scene):
    (a,) = scene.opened(100, "a")
    a.done(None, RequestRejected(Outcome.RESULT_DROPPED, 1))
    assert isinstance(scene.outcomes["a"], OutcomeUnknown)


# --- the session ends -------------------------------------------------------------------------------------------------


def test_unexecuted_batches_continue_in_a_new_session(scene):
    a, b = scene.opened(100, "a", "b")
    a.done(None, RequestRejected(Outcome.SESSION_UNKNOWN, 100))
    assert scene.transport.take() == []
    b.done(None, RequestRejected(Outcome.SESSION_UNKNOWN, 100))
    grant(scene.transport.only("open"), 200)
    assert sent(scene.transport.take("batch")) == [(200, 1, "a"), (200, 2, "b")]
    assert scene.outcomes == {}


def test_batches_with_an_unknown_outcome_are_not_repeated_in_a_new_session(scene):
    a, b, c = scene.opened(100, "a", "b", "c")
    a.done(None, OutcomeUnknown("lost"))
    b.done(None, Unavailable("no_leader"))
    c.done(None, RequestRejected(Outcome.SEQUENCE_GAP, 1))
    for call in scene.resent():
        call.done(None, RequestRejected(Outcome.SESSION_UNKNOWN, 100))
    assert isinstance(scene.outcomes.pop("a"), OutcomeUnknown)
    grant(scene.transport.only("open"), 200)
    assert sent(scene.transport.take("batch")) == [(200, 1, "b"), (200, 2, "c")]
    assert scene.outcomes == {}


@pytest.mark.parametrize(
    ("late", "ends"), [(OutcomeUnknown("lost"), OutcomeUnknown), (Unavailable("no_leader"), None), (None, str)], ids=str
)
def test_the_outcome_depends_on_all_attempts(scene, late, ends):
    a, b = scene.opened(100, "a", "b")
    a.done(None, Unavailable("no_leader"))
    for call in scene.resent():  # b is repeated while its first attempt has no result
        call.done(None, RequestRejected(Outcome.SESSION_UNKNOWN, 100))
    assert scene.resent() == []
    assert scene.outcomes == {}
    b.done("b" if late is None else None, late)
    assert type(scene.outcomes.get("b")) is (type(None) if ends is None else ends)
    grant(scene.transport.only("open"), 200)
    assert [body for _, _, body in sent(scene.transport.take("batch"))] == (["a", "b"] if ends is None else ["a"])


def test_the_new_session_waits_for_all_results(scene):
    a, b, c = scene.opened(100, "a", "b", "c")
    b.done(None, RequestRejected(Outcome.SESSION_UNKNOWN, 100))
    c.done(None, OutcomeUnknown("lost"))
    scene.submit("d")
    assert scene.resent() == []
    assert scene.outcomes == {}
    a.done("a", None)
    assert scene.outcomes["a"] == "a"
    assert isinstance(scene.outcomes["c"], OutcomeUnknown)
    grant(scene.transport.only("open"), 200)
    assert sent(scene.transport.take("batch")) == [(200, 1, "b"), (200, 2, "d")]


def test_a_new_session_starts_with_new_acknowledgements(scene):
    a, b = scene.opened(100, "a", "b")
    a.done("a", None)
    b.done(None, RequestRejected(Outcome.SESSION_UNKNOWN, 100))
    grant(scene.transport.only("open"), 200)
    assert scene.transport.only("batch").fields[:4] == (200, 1, 1, 0)


@pytest.mark.parametrize("outcome", [Outcome.NOT_OWNER, Outcome.NOT_PERMITTED])
def test_a_rejected_batch_leaves_no_gap(scene, outcome):
    a, b = scene.opened(100, "a", "b")
    a.done(None, RequestRejected(outcome))
    assert scene.outcomes["a"].outcome is outcome
    b.done(None, RequestRejected(Outcome.SEQUENCE_GAP, 1))
    grant(scene.transport.only("open"), 200)
    assert sent(scene.transport.take("batch")) == [(200, 1, "b")]


def test_a_rejection_does_not_determine_the_outcome_of_earlier_attempts(scene):
    (a,) = scene.opened(100, "a")
    a.done(None, OutcomeUnknown("lost"))
    (again,) = scene.resent()
    again.done(None, RequestRejected(Outcome.NOT_OWNER))
    assert isinstance(scene.outcomes["a"], OutcomeUnknown)


@pytest.mark.parametrize("error", [Unavailable("no_leader"), OutcomeUnknown("lost")])
def test_opening_the_session_is_repeated(scene, error):
    scene.submit("a")
    scene.transport.only("open").done(None, error)
    (opening,) = scene.resent()
    grant(opening, 100)
    assert sent(scene.transport.take("batch")) == [(100, 1, "a")]


@pytest.mark.parametrize("outcome", [Outcome.NOT_PERMITTED, Outcome.TOO_MANY_SESSIONS, Outcome.TOO_MANY_OF_PRINCIPAL])
def test_a_rejected_session_ends_all_waiting_batches(scene, outcome):
    scene.submit("a")
    scene.submit("b")
    scene.transport.only("open").done(None, RequestRejected(outcome, 5))
    assert [error.outcome for error in scene.outcomes.values()] == [outcome, outcome]
    assert scene.resent() == []
    scene.submit("c")
    grant(scene.transport.only("open"), 100)
    assert sent(scene.transport.take("batch")) == [(100, 1, "c")]


# --- keeping alive ----------------------------------------------------------------------------------------------------


def test_an_idle_session_is_kept_alive(scene):
    (a,) = scene.opened(100, "a")
    a.done("a", None)
    beats = []
    for _ in range(60):
        scene.runtime.advance(1.0)
        for call in scene.transport.take("alive"):
            beats.append(scene.runtime.now)
            assert call.fields == (100, 1)
            call.done(None, None)
    assert len(beats) >= 4
    assert max(later - earlier for earlier, later in zip([0.0, *beats], beats, strict=False)) <= 15.0


def test_an_active_session_needs_no_keep_alive(scene):
    (call,) = scene.opened(100, "a")
    for number in range(40):
        call.done("answer", None)
        scene.runtime.advance(2.0)
        scene.submit(f"batch {number}")
        call = scene.transport.only("batch")


def test_a_lost_keep_alive_is_repeated_twice(scene):
    (a,) = scene.opened(100, "a")
    a.done("a", None)
    attempts = []
    while scene.runtime.now < 29:
        scene.runtime.advance(1.0)
        for call in scene.transport.take("alive"):
            attempts.append(scene.runtime.now)
            call.done(None, Unavailable("no_leader"))
    assert len(attempts) >= 3


def test_the_next_batch_replaces_an_ended_session(scene):
    (a,) = scene.opened(100, "a")
    a.done("a", None)
    assert scene.runtime.advance_until(lambda: bool(scene.transport.calls), most=30)
    scene.transport.only("alive").done(None, RequestRejected(Outcome.SESSION_UNKNOWN, 100))
    scene.submit("b")
    grant(scene.transport.only("open"), 200)
    assert sent(scene.transport.take("batch")) == [(200, 1, "b")]
    assert scene.outcomes == {"a": "a"}


def test_a_late_answer_does_not_end_the_new_session(scene):
    (a,) = scene.opened(100, "a")
    assert scene.runtime.advance_until(lambda: bool(scene.transport.calls), most=30)
    late = scene.transport.only("alive")
    a.done(None, RequestRejected(Outcome.SESSION_UNKNOWN, 100))
    grant(scene.transport.only("open"), 200)
    scene.transport.only("batch").done("a", None)
    late.done(None, RequestRejected(Outcome.SESSION_UNKNOWN, 100))
    scene.submit("b")
    assert sent(scene.transport.take("batch")) == [(200, 2, "b")]


# --- limits and closing -----------------------------------------------------------------------------------------------


def test_a_batch_that_is_too_large_is_rejected_at_once(scene):
    for commands, body in ((0, b""), (MAX_COMMANDS + 1, b""), (1, b"x" * (MAX_BODY_BYTES + 1))):
        with pytest.raises(ValueError, match="a batch"):
            scene.submit("too much", commands, body)
    assert sent(scene.opened(100, "a")) == [(100, 1, "a")]


def test_the_size_of_waiting_batches_is_limited(scene):
    scene = Scene(max_waiting_bytes=10, window=1)
    scene.submit("a", body=b"xxxxx")
    scene.submit("b", body=b"xxxxx")
    scene.submit("c", body=b"x")
    assert scene.outcomes["c"].reason == "overloaded"
    grant(scene.transport.only("open"), 100)
    scene.transport.only("batch").done("a", None)
    scene.submit("d", body=b"xxxxx")
    assert list(scene.outcomes) == ["c", "a"]
    scene.transport.only("batch").done("b", None)
    assert [call.fields[1] for call in scene.transport.take("batch")] == [3]


def test_every_result_makes_room(scene):
    scene = Scene(max_waiting_bytes=10)
    for number, outcome in enumerate([Outcome.REPEAT_DIFFERS, Outcome.NOT_OWNER, Outcome.SESSION_UNKNOWN]):
        scene.submit(f"a{number}", body=b"x" * 10)
        if scene.transport.calls[0].kind == "open":
            grant(scene.transport.only("open"), 100 + number)
        call = scene.transport.only("batch")
        call.done(None, OutcomeUnknown("lost"))
        (again,) = scene.resent()
        again.done(None, RequestRejected(outcome))
    assert [type(error) for error in scene.outcomes.values()] == [OutcomeUnknown, OutcomeUnknown, OutcomeUnknown]


def test_closing_reports_whether_a_batch_may_have_been_executed(scene):
    scene = Scene(window=3)
    _, b, c = scene.opened(100, "a", "b", "c", "d")
    b.done(None, Unavailable("no_leader"))
    c.done(None, OutcomeUnknown("lost"))
    closed = []
    scene.client.close(lambda: closed.append(True))
    errors = {name: type(error) for name, error in scene.outcomes.items()}
    assert errors == {"a": OutcomeUnknown, "b": Unavailable, "c": OutcomeUnknown, "d": Unavailable}
    ending = scene.transport.only("close")
    assert ending.fields == (100,)
    assert closed == []
    ending.done(None, Unavailable("no_leader"))
    assert closed == [True]


def test_after_close_nothing_is_sent(scene):
    (a,) = scene.opened(100, "a")
    scene.client.close()
    scene.transport.take()
    a.done("late", None)
    assert isinstance(scene.outcomes["a"], OutcomeUnknown)
    scene.submit("b")
    assert scene.outcomes["b"].reason == "stopped"
    scene.runtime.advance(100)
    assert scene.transport.take() == []


def test_a_session_that_opens_late_is_closed(scene):
    scene.submit("a")
    closed = []
    scene.client.close(lambda: closed.append(True))
    assert closed == [True]
    grant(scene.transport.only("open"), 100)
    assert scene.transport.only("close").fields == (100,)


def test_a_callback_can_submit_another_batch(scene):
    (a,) = scene.opened(100, "a")
    scene.submit("b")
    scene.client.submit(1, b"c", lambda answer, error: scene.submit("d"))
    b, c = scene.transport.take("batch")
    c.done("c", None)
    assert sent([a, b, c, *scene.transport.take("batch")]) == [
        (100, 1, "a"),
        (100, 2, "b"),
        (100, 3, "c"),
        (100, 4, "d"),
    ]


def test_the_keep_alive_follows_the_timeout_of_the_group():
    scene = Scene(timeout_ms=60_000)
    scene.submit("a")
    grant(scene.transport.only("open"), 100, timeout_ms=6_000)
    assert scene.client.timeout_ms == 6_000
    scene.transport.only("batch").done("a", None)
    scene.runtime.advance(1.9)
    assert scene.transport.take() == []
    scene.runtime.advance(0.2)
    assert [call.kind for call in scene.transport.take()] == ["alive"]


def test_the_next_session_requests_the_same_timeout():
    scene = Scene(timeout_ms=60_000)
    scene.submit("a")
    grant(scene.transport.only("open"), 100, timeout_ms=6_000)
    scene.transport.only("batch").done(None, RequestRejected(Outcome.SESSION_UNKNOWN, 100))
    assert scene.transport.only("open").fields[0] == 60_000
