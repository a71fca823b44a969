"""Sessions in the replicated state: which batches are executed, answered again, or rejected."""

import msgpack
import pytest
from msgspec.structs import replace

from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.sessions.envelope import (
    EntryType,
)
from raftgroup.sessions.state import CLOSED_BYTES_PER_ENTRY, CLOSED_PER_ENTRY, EVENT_BYTES, Outcome
from support.groups.counter_machine import Counter
from support.groups.log_writer import LogWriter

DAY_MS = 86_400_000


@pytest.fixture
def state():
    return ReplicatedState(Counter())


@pytest.fixture
def log(state):
    return LogWriter(state)


def test_a_repeated_batch_gets_the_same_answer(state, log):
    session = log.open()
    ran = log.batch(session, 1, 5, 6)
    assert ran.answer == [("added", 0, 5), ("added", 1, 11)]
    again = log.batch(session, 1, 5, 6)
    assert again.outcome is Outcome.OK
    assert again.result == replace(ran.result, replayed=True)
    assert again.events == []
    assert again.log_index == ran.log_index + 1
    assert state.machine.total == 11


def test_a_late_repetition_is_answered(state, log):
    session = log.open()
    first = log.batch(session, 1, 5)
    log.batch(session, 2, 6, 7)
    log.batch(session, 4, 8)
    assert log.batch(session, 1, 5).result.log_index == first.log_index
    assert state.machine.total == 26


def test_a_repetition_with_other_bytes_is_rejected(state, log):
    session = log.open()
    log.batch(session, 1, 5, 6)
    for first, amounts in ((1, (5, 7)), (1, (5,)), (1, (5, 6, 7)), (2, (6,))):
        refused = log.batch(session, first, *amounts)
        assert (refused.outcome, refused.detail) == (Outcome.REPEAT_DIFFERS, first)
    same_bytes = msgpack.packb([["add", 5], ["add", 6]])
    assert log.write(EntryType.COMMANDS, same_bytes, session, 1, commands=1).outcome is Outcome.REPEAT_DIFFERS
    assert state.machine.total == 11


@pytest.mark.parametrize("first", [3, 4, 100])
def test_a_gap_is_rejected_with_the_expected_number(state, log, first):
    session = log.open()
    log.batch(session, 1, 5)
    refused = log.batch(session, first, 9)
    assert (refused.outcome, refused.detail, refused.answer) == (Outcome.SEQUENCE_GAP, 2, [])
    assert state.machine.total == 5
    assert log.batch(session, 2, 9).outcome is Outcome.OK


def test_a_batch_without_commands_or_before_the_first_number_is_malformed(log):
    session = log.open()
    assert log.write(EntryType.COMMANDS, b"\x90", session, first=1, commands=0).outcome is Outcome.MALFORMED
    assert log.batch(session, 0, 5).outcome is Outcome.MALFORMED
    assert log.batch(session, 1, 5).outcome is Outcome.OK


def test_an_acknowledged_result_is_dropped(log):
    session = log.open()
    log.batch(session, 1, 5)
    log.batch(session, 2, 6)
    log.batch(session, 3, 7, acked=1)
    assert log.batch(session, 1, 5).outcome is Outcome.RESULT_DROPPED
    assert log.batch(session, 2, 6).outcome is Outcome.OK


def test_a_batch_is_dropped_only_when_all_of_it_is_acknowledged(log):
    session = log.open()
    log.batch(session, 1, 5, 6)
    log.keep_alive(session, acked=1)
    assert log.batch(session, 1, 5, 6).outcome is Outcome.OK
    log.keep_alive(session, acked=2)
    assert log.batch(session, 1, 5, 6).outcome is Outcome.RESULT_DROPPED


def test_acknowledging_future_commands_has_no_effect(log):
    session = log.open()
    log.batch(session, 1, 5)
    log.keep_alive(session, acked=1000)
    ran = log.batch(session, 2, 6)
    assert log.batch(session, 2, 6).result.log_index == ran.log_index


def test_a_lower_acknowledgement_has_no_effect(log):
    session = log.open()
    log.batch(session, 1, 5)
    log.batch(session, 2, 6, acked=1)
    log.keep_alive(session, acked=0)
    assert log.batch(session, 1, 5).outcome is Outcome.RESULT_DROPPED


def test_too_many_results_displace_the_oldest(log):
    log.configure(max_kept_results=2)
    session = log.open()
    for number in (1, 2, 3):
        log.batch(session, number, number)
    assert log.batch(session, 1, 1).outcome is Outcome.RESULT_DROPPED
    assert log.batch(session, 2, 2).outcome is Outcome.OK
    assert log.batch(session, 3, 3).outcome is Outcome.OK


def big_batch(log, session, number):
    """Encode one command with a body of 40,000 bytes, which the state machine rejects."""
    return log.write(EntryType.COMMANDS, b"x" * 40_000, session, number, 1)


def test_too_large_results_displace_the_oldest_ones(log):
    log.configure(max_kept_bytes=1 << 16)
    session, other = log.open(), log.open()
    log.batch(other, 1, 5)
    big_batch(log, session, 1)
    big_batch(log, session, 2)
    assert big_batch(log, session, 1).outcome is Outcome.RESULT_DROPPED
    assert big_batch(log, session, 2).outcome is Outcome.OK
    assert log.write(EntryType.COMMANDS, b"y" * 100_000, session, 3, 1).outcome is Outcome.OK
    assert big_batch(log, session, 2).outcome is Outcome.RESULT_DROPPED
    assert log.write(EntryType.COMMANDS, b"y" * 100_000, session, 3, 1).outcome is Outcome.OK
    assert log.batch(other, 1, 5).outcome is Outcome.OK


def test_the_total_limit_affects_the_largest_principal(log):
    log.configure(max_kept_bytes_of_all=1 << 16)
    session, other = log.open(), log.open()
    log.batch(other, 1, 5)
    big_batch(log, session, 1)
    big_batch(log, session, 2)
    assert big_batch(log, session, 1).outcome is Outcome.RESULT_DROPPED
    assert log.batch(other, 1, 5).outcome is Outcome.OK


def test_the_size_of_results_returns_to_zero(state, log):
    sessions = [log.open() for _ in range(3)]
    for session in sessions:
        for number in range(1, 6):
            log.batch(session, number, number)
    assert state.sessions.kept_bytes > 0
    log.keep_alive(sessions[0], acked=5)
    log.close(sessions[1])
    log.tick(after_ms=20_000)
    assert not state.sessions.by_id
    assert state.sessions.kept_bytes == 0


def test_a_session_answers_only_its_principal(state, log):
    session = log.open()
    log.principal = "mallory"
    for applied in (log.batch(session, 1, 5), log.keep_alive(session), log.close(session)):
        assert applied.outcome is Outcome.NOT_OWNER
    log.principal = "alice"
    assert log.batch(session, 1, 5).outcome is Outcome.OK
    assert state.machine.total == 5


def test_an_unopened_session_is_unknown(log):
    for applied in (log.batch(9, 1, 5), log.keep_alive(9), log.close(9)):
        assert (applied.outcome, applied.detail) == (Outcome.SESSION_UNKNOWN, 9)


def test_a_closed_session_is_unknown(state, log):
    keeps, cancels = log.open(), log.open(cancel=True)
    closed = log.close(keeps)
    assert (closed.outcome, closed.closed, closed.events) == (Outcome.OK, (keeps,), [("closed", -1, keeps)])
    assert closed.answer == []
    log.close(cancels)
    assert state.machine.closed == [[keeps, "alice", 2, False], [cancels, "alice", 2, True]]
    assert log.batch(keeps, 1, 5).outcome is Outcome.SESSION_UNKNOWN


def test_the_number_of_sessions_is_limited(log):
    log.configure(max_sessions=2)
    first, _ = log.open(), log.open()
    refused = log.write(EntryType.OPEN_SESSION, msgpack.packb([1000, False]))
    assert (refused.outcome, refused.detail) == (Outcome.TOO_MANY_SESSIONS, 2)
    log.close(first)
    log.open()


def test_the_number_of_sessions_of_a_principal_is_limited(log):
    log.configure(max_sessions_of_one=2)
    first, _ = log.open(), log.open()
    refused = log.write(EntryType.OPEN_SESSION, msgpack.packb([1000, False]))
    assert (refused.outcome, refused.detail) == (Outcome.TOO_MANY_OF_PRINCIPAL, 2)
    log.principal = "bob"
    log.open()
    log.principal = "alice"
    log.close(first)
    log.open()


def test_principals_with_many_sessions_leave_room_for_others(state, log):
    log.configure(max_sessions=40)
    for log.principal in "abcdef":
        for _ in range(20):
            log.write(EntryType.OPEN_SESSION, msgpack.packb([1000, False]))
    assert [len(owner.sessions) for owner in state.sessions.owners.values()] == [15, 8, 4, 2, 2, 2]


def test_expired_sessions_make_room(state, log):
    log.configure(max_sessions_of_one=1)
    log.open(timeout_ms=1_000)
    log.tick(1_000)
    log.open()
    assert {name: len(owner.sessions) for name, owner in state.sessions.owners.items()} == {"alice": 1}


@pytest.mark.parametrize(("asked", "granted"), [(-5, 1000), (0, 1000), (5000, 5000), (1 << 62, 3_600_000)])
def test_the_timeout_is_limited(log, asked, granted):
    opened = log.write(EntryType.OPEN_SESSION, msgpack.packb([asked, False]))
    assert (opened.outcome, opened.detail) == (Outcome.OK, granted)


@pytest.mark.parametrize("value", [None, [], [1000], [1000, 1], [True, True], ["1000", True], [1.5, False]])
def test_opening_a_session_checks_its_fields(state, log, value):
    assert log.write(EntryType.OPEN_SESSION, msgpack.packb(value)).outcome is Outcome.MALFORMED
    assert not state.sessions.by_id


# --- log time ---------------------------------------------------------------------------------------------------------


def test_log_time_never_decreases(state, log):
    log.tick()
    at = state.now_ms
    log.clock_ms -= 5_000
    log.tick()
    assert state.now_ms == at
    log.clock_ms += 6_000
    log.tick()
    assert state.now_ms == at + 1_000


def test_an_admin_sets_log_time_back_to_the_clocks(state, log):
    log.plain(["alarm", 3_000])
    log.tick(after_ms=DAY_MS)
    log.plain(["alarm", 3_000])
    log.clock_ms -= DAY_MS
    assert log.write(EntryType.SET_LOG_TIME_BACK).outcome is Outcome.NOT_PERMITTED
    assert state.now_ms == 1_000_000 + DAY_MS
    done = log.by_admin(EntryType.SET_LOG_TIME_BACK)
    assert (done.outcome, done.detail, done.applied.now_ms, state.now_ms) == (Outcome.OK, DAY_MS, 1_000_000, 1_000_000)
    assert log.tick(after_ms=DAY_MS + 2_999).events == []
    assert log.tick(after_ms=1).events == [("rang", -1, 1_003_000 + DAY_MS)]


def test_log_time_that_is_not_ahead_is_not_set_back(state, log):
    log.tick()
    log.clock_ms += 5_000
    assert log.by_admin(EntryType.SET_LOG_TIME_BACK).detail == 0
    assert state.now_ms == 1_005_000


def test_log_time_is_not_set_back_if_the_clocks_are_unknown(state, log):
    log.tick()
    log.clock_ms = log.began_ms = 0
    assert log.by_admin(EntryType.SET_LOG_TIME_BACK).outcome is Outcome.CLOCKS_UNKNOWN
    assert state.now_ms == 1_000_000


def test_a_session_ends_after_its_timeout_in_elapsed_time(state, log):
    session = log.open(timeout_ms=10_000, cancel=True)
    assert log.tick(after_ms=9_999).closed == ()
    expired = log.tick(after_ms=1)
    assert (expired.closed, expired.events) == ((session,), [("closed", -1, session)])
    assert state.machine.closed == [[session, "alice", 2, True]]


@pytest.mark.parametrize("sign_of_life", ["batch", "repeat", "gap", "keep_alive"])
def test_any_request_extends_the_session(state, log, sign_of_life):
    session = log.open(timeout_ms=10_000)
    log.batch(session, 1, 5)
    log.clock_ms += 9_000
    if sign_of_life == "keep_alive":
        log.keep_alive(session)
    else:
        log.batch(session, {"batch": 2, "repeat": 1, "gap": 9}[sign_of_life], 5)
    assert log.tick(after_ms=9_999).closed == ()
    assert log.tick(after_ms=1).closed == (session,)


def test_another_principal_does_not_extend_a_session(log):
    session = log.open(timeout_ms=10_000)
    log.clock_ms += 9_000
    log.principal = "mallory"
    log.keep_alive(session)
    assert log.tick(after_ms=1_000).closed == (session,)


def test_sessions_end_in_the_order_of_deadline_and_id(state, log):
    late, early, middle, also_middle = (log.open(timeout_ms=t) for t in (9_000, 3_000, 5_000, 5_000))
    kept = log.open(timeout_ms=2_000)
    log.clock_ms += 1_500
    log.keep_alive(kept)  # its deadline moves behind that of ``early``
    closed = log.tick(after_ms=20_000).closed
    assert closed == (early, kept, middle, also_middle, late)
    assert [row[0] for row in state.machine.closed] == list(closed)


def test_expired_sessions_are_closed_before_the_entry_is_executed(state, log):
    session = log.open(timeout_ms=1_000)
    log.clock_ms += 1_000
    applied = log.plain(["add", 3])
    assert applied.events == [("closed", -1, session), ("added", 0, 3)]
    assert (applied.result.ordinal, applied.answer) == (1, [("added", 0, 3)])
    assert applied.closed == (session,)


def test_a_batch_for_an_expired_session_is_rejected(state, log):
    session = log.open(timeout_ms=1_000)
    log.clock_ms += 1_000
    assert log.batch(session, 1, 5).outcome is Outcome.SESSION_UNKNOWN
    assert state.machine.total == 0


def test_an_expired_session_is_closed_once(state, log):
    session = log.open(timeout_ms=1_000)
    log.clock_ms += 1_000
    closed = log.close(session)
    assert (closed.outcome, closed.closed) == (Outcome.SESSION_UNKNOWN, (session,))
    assert len(state.machine.closed) == 1


def test_time_without_a_leader_does_not_count_for_sessions(state, log):
    session = log.open(timeout_ms=10_000)
    log.tick(after_ms=9_000)
    log.began_ms += 60_000
    assert log.tick(after_ms=60_000).closed == ()
    assert state.now_ms == 1_069_000
    assert log.tick(after_ms=999).closed == ()
    assert log.tick(after_ms=1).closed == (session,)


def test_a_session_ends_while_log_time_stands_still(state, log):
    session = log.open(timeout_ms=10_000)
    log.clock_ms += 400 * DAY_MS
    log.began_ms += 400 * DAY_MS
    log.tick()
    log.clock_ms -= 400 * DAY_MS
    log.began_ms -= 400 * DAY_MS
    assert log.tick(after_ms=9_999).closed == ()
    assert log.tick(after_ms=1).closed == (session,)
    assert state.now_ms == 1_000_000 + 400 * DAY_MS


def test_elapsed_time_never_decreases(log):
    session = log.open(timeout_ms=10_000)
    log.tick(after_ms=9_000)
    log.began_ms += 5_000  # a new leader that has not applied the last entries
    assert log.tick(after_ms=5_999).closed == ()
    assert log.tick(after_ms=1).closed == (session,)


def test_a_tick_is_due_when_a_session_or_the_machine_has_a_deadline(state, log):
    assert not state.is_due(1 << 50, 1 << 50)
    log.open(timeout_ms=10_000)
    elapsed_ms = log.elapsed_ms
    assert not state.is_due(1 << 50, elapsed_ms + 9_999)
    assert state.is_due(0, elapsed_ms + 10_000)
    log.plain(["alarm", 3_000])
    assert not state.is_due(log.clock_ms + 2_999, 0)
    assert state.is_due(log.clock_ms + 3_000, 0)


def test_a_due_tick_has_an_effect(state, log):
    for timeout in (7_000, 2_000, 4_000):
        log.open(timeout_ms=timeout)
    log.clock_ms += 1_000
    log.keep_alive(2)
    log.plain(["alarm", 500])
    ticks = 0
    while state.sessions.by_id:
        log.clock_ms += 100
        if state.is_due(log.clock_ms, log.elapsed_ms):
            assert log.tick().events
            ticks += 1
    assert ticks == 4


# --- scale ------------------------------------------------------------------------------------------------------------


def test_thousands_of_active_sessions_are_cheap(state, log):
    log.configure(max_sessions_of_one=3_000)
    sessions = [log.open(timeout_ms=10_000) for _ in range(3_000)]
    log.clock_ms += 5_000
    for session in sessions:
        log.keep_alive(session)
    assert log.tick(after_ms=9_000).closed == ()
    closed = log.tick(after_ms=1_000).closed
    while len(closed) < len(sessions):
        closed += log.tick().closed
    assert closed == tuple(sessions)


def test_an_entry_closes_a_limited_number_of_sessions(state, log):
    count = 2 * CLOSED_PER_ENTRY + 10
    log.configure(max_sessions_of_one=count)
    sessions = [log.open(timeout_ms=10_000) for _ in range(count)]
    first = log.tick(after_ms=10_000)
    assert first.closed == tuple(sessions[:CLOSED_PER_ENTRY])
    assert state.is_due(0, 0)  # the leader proposes another TICK entry
    for entry in (lambda: log.batch(sessions[-1], 1, 5), lambda: log.keep_alive(sessions[-2])):
        assert entry().outcome is Outcome.SESSION_UNKNOWN  # expired, but not closed yet
    assert not state.is_due(0, 0)
    assert state.machine.total == 0
    assert [row[0] for row in state.machine.closed] == sessions


def test_an_expired_session_cannot_be_extended(state, log):
    log.configure(max_sessions_of_one=CLOSED_PER_ENTRY + 1)
    sessions = [log.open(timeout_ms=10_000) for _ in range(CLOSED_PER_ENTRY + 1)]
    log.clock_ms += 10_000
    late = log.close(sessions[-1])
    assert (late.outcome, late.closed) == (Outcome.SESSION_UNKNOWN, tuple(sessions[:-1]))
    assert log.tick().closed == (sessions[-1],)


def test_large_sessions_are_closed_in_parts(state, log):
    rich, poor = log.open(timeout_ms=10_000), log.open(timeout_ms=10_000)
    of_an_entry = CLOSED_BYTES_PER_ENTRY // (1_000 * EVENT_BYTES)  # batches with 1,000 events each
    for number in range(2 * of_an_entry + 3):
        log.batch(rich, 1 + number * 1_000, *[1] * 1_000)
    log.keep_alive(poor)
    before = state.sessions.kept_bytes
    log.clock_ms += 10_000
    ticks = []
    while state.is_due(0, log.elapsed_ms):
        ticks.append(log.tick().closed)
        assert before - state.sessions.kept_bytes < CLOSED_BYTES_PER_ENTRY * 1.2  # the last batch may exceed the limit
        before = state.sessions.kept_bytes
    assert ticks == [(), (), (rich, poor)]
    assert (state.sessions.kept_bytes, state.sessions.hash) == (0, 0)


def test_closed_sessions_leave_nothing_behind(state, log):
    kept = log.open(timeout_ms=3_000_000)
    for _ in range(1_000):
        log.close(log.open(timeout_ms=3_600_000))
    assert len(state.sessions._deadlines) < 200
    assert log.tick(after_ms=3_000_000).closed == (kept,)


def test_the_order_of_deadlines_survives_many_closed_sessions(state, log):
    timeouts = {log.open(timeout_ms=10_000 + 100 * (number * 37 % 300)): number for number in range(300)}
    due = sorted(timeouts, key=lambda session: state.sessions.by_id[session].deadline_ms)
    for session, number in timeouts.items():
        if number % 4:
            log.close(session)
    ended = []
    while state.sessions.by_id:
        ended += log.tick(after_ms=50).closed
    assert ended == [session for session in due if timeouts[session] % 4 == 0]
