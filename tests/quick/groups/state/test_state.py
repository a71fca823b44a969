"""The replicated state without sessions: idempotency keys, settings, consistency checks and versions."""

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftgroup.groups.state.archive_state import Origin, Promotion
from raftgroup.groups.state.replicated import CheckResult, ReplicatedState
from raftgroup.groups.state.settings import ALLOWED, Settings, encode_changes
from raftgroup.roles import Role
from raftgroup.sessions.envelope import (
    EntryType,
    Proposal,
    Request,
    UnknownFormat,
)
from raftgroup.sessions.state import KeptResult, Outcome, Result, Session, Sessions
from support.groups.counter_machine import Counter
from support.groups.log_writer import LogWriter, restored


@pytest.fixture
def state():
    return ReplicatedState(Counter())


@pytest.fixture
def log(state):
    return LogWriter(state)


# --- idempotency keys -------------------------------------------------------------------------------------------------


def test_a_repeated_key_gets_the_same_answer(state, log):
    ran = log.keyed("order-1", 5)
    again = log.keyed("order-1", 5)
    assert (again.outcome, again.result.log_index, again.answer) == (Outcome.OK, ran.log_index, ran.answer)
    assert again.events == []
    assert state.machine.total == 5


def test_a_key_with_another_body_is_rejected(state, log):
    ran = log.keyed("order-1", 5)
    refused = log.keyed("order-1", 6)
    assert (refused.outcome, refused.detail) == (Outcome.KEY_REUSED, ran.log_index)
    assert state.machine.total == 5


def test_keys_belong_to_their_principal(state, log):
    log.keyed("order-1", 5)
    log.principal = "bob"
    assert log.keyed("order-1", 6).outcome is Outcome.OK
    assert state.machine.total == 11


def test_a_key_expires_after_its_lifetime(state, log):
    log.configure(key_lifetime_ms=5_000)
    log.keyed("order-1", 5)
    log.clock_ms += 5_000
    log.keyed("order-1", 5)
    assert state.machine.total == 5
    log.clock_ms += 1
    log.keyed("order-1", 6)
    assert state.machine.total == 11


def test_too_many_keys_displace_the_oldest(state, log):
    log.configure(max_keys=2)
    for name in ("a", "b", "c"):
        log.keyed(name, 1)
    assert len(state.keys) == 2
    log.keyed("c", 1)
    log.keyed("b", 1)
    assert state.machine.total == 3
    log.keyed("a", 1)
    assert state.machine.total == 4


def test_too_large_results_displace_the_oldest_keys(state, log):
    log.configure(max_key_bytes=1 << 16)
    big = msgpack.packb(["big", b"digest", b"x" * 40_000])
    bigger = msgpack.packb(["bigger", b"digest", b"x" * 140_000])
    log.keyed("small", 1)
    log.write(EntryType.KEYED_COMMANDS, big, commands=1)
    assert len(state.keys) == 2
    log.write(EntryType.KEYED_COMMANDS, bigger, commands=1)
    assert len(state.keys) == 1
    assert log.write(EntryType.KEYED_COMMANDS, bigger, commands=1).result.log_index == log.index - 1


@pytest.mark.parametrize(
    "value",
    [
        None,
        [],
        ["k", b"d"],
        ["k", b"d", b"b", b"more"],
        [b"k", b"d", b"b"],
        ["k", "d", b"b"],
        ["k" * 257, b"d", b"b"],
        ["k", b"d" * 65, b"b"],
    ],
)
def test_a_keyed_entry_with_a_wrong_body_is_malformed(state, log, value):
    assert log.write(EntryType.KEYED_COMMANDS, msgpack.packb(value), commands=1).outcome is Outcome.MALFORMED
    assert len(state.keys) == 0


# --- settings ---------------------------------------------------------------------------------------------------------


def test_an_admin_changes_settings_through_the_log(state, log):
    assert log.configure(max_sessions=5, version_soak_ms=0).outcome is Outcome.OK
    assert state.settings == Settings(max_sessions=5, version_soak_ms=0)


@pytest.mark.parametrize("role", [Role.OBSERVER, Role.AUDITOR])
def test_all_requests_of_a_reader_are_rejected(log, role):
    log.role = role
    assert {log.write(type).outcome for type in EntryType} == {Outcome.NOT_PERMITTED}


@pytest.mark.parametrize("type", EntryType)
def test_no_request_of_a_revoked_credential_is_executed(state, log, type):
    state.machine.valid_from = {"eve": 100}.get

    def outcome(issued):
        _, [result] = log.joined(Proposal([Request(type, msgpack.packb(""), issued=issued)], "eve", Role.ADMIN))
        return result.outcome

    log.tick()
    before = state.state_hash
    assert outcome(99) is Outcome.REVOKED
    assert state.state_hash == before
    assert Outcome.REVOKED not in (outcome(100), outcome(0))


def test_a_session_belongs_to_one_role_of_its_principal(log):
    log.open()
    log.role = Role.SERVICE
    assert log.write(EntryType.CLOSE_SESSION, session=1).outcome is Outcome.NOT_OWNER


@pytest.mark.parametrize("role", [Role.WRITER, Role.SERVICE])
def test_only_an_admin_changes_settings(state, log, role):
    log.role = role
    assert log.write(EntryType.CONFIGURE, encode_changes({"max_sessions": 5})).outcome is Outcome.NOT_PERMITTED
    assert state.settings == Settings()


@pytest.mark.parametrize("key", ALLOWED)
def test_each_setting_has_its_range(key):
    low, high = ALLOWED[key]
    for value in (low, high):
        assert encode_changes({key: value})
    for value in (low - 1, high + 1, float(low), True, None, "1"):
        with pytest.raises(ValueError, match=key):
            encode_changes({key: value})


def test_every_setting_can_be_changed_and_its_default_is_allowed():
    assert set(ALLOWED) == set(Settings._fields)
    assert encode_changes(Settings()._asdict())


@pytest.mark.parametrize(
    "value",
    [
        None,
        [],
        {"max_sessions": 0},
        {"no_such": 1},
        {1: 1},
        {b"max_sessions": 5},
        {"max_sessions": 5, "max_keys": -1},
        {"min_session_timeout_ms": 5_000, "max_session_timeout_ms": 4_000},
    ],
)
def test_a_malformed_change_has_no_effect(state, log, value):
    assert log.by_admin(EntryType.CONFIGURE, value).outcome is Outcome.MALFORMED
    assert state.settings == Settings()


def test_the_minimum_timeout_cannot_exceed_the_maximum(state, log):
    log.configure(max_session_timeout_ms=5_000)
    assert log.configure(min_session_timeout_ms=5_001).outcome is Outcome.MALFORMED
    assert log.configure(min_session_timeout_ms=5_000).outcome is Outcome.OK


# --- machine versions -------------------------------------------------------------------------------------------------


def test_a_timeout_of_the_machine_is_due_by_elapsed_time(state, monkeypatch):
    monkeypatch.setattr(state.machine, "next_timeout", lambda: 50)
    assert not state.is_due(now_ms=1_000, elapsed_ms=49)
    assert state.is_due(now_ms=0, elapsed_ms=50)


def test_a_new_version_applies_to_the_next_entries(state, log):
    log.plain(["add", 1])
    log.by_admin(EntryType.SET_MACHINE_VERSION, 2)
    log.plain(["add", 1])
    assert (state.machine.total, state.machine_version) == (3, 2)


def test_the_version_is_never_lowered(state, log):
    log.by_admin(EntryType.SET_MACHINE_VERSION, 2)
    for lower in (1, 0, -1):
        assert log.by_admin(EntryType.SET_MACHINE_VERSION, lower).outcome is Outcome.OK
    assert state.machine_version == 2


def test_an_unknown_version_stops_the_node_before_any_change():
    state = ReplicatedState(Counter(version=1))
    log = LogWriter(state)
    session = log.open(timeout_ms=1_000)
    before = (state.index, state.now_ms, state.state_hash)
    log.clock_ms += 60_000
    with pytest.raises(UnknownFormat, match="version 2 of the state machine 'counter'; this node supports up to 1"):
        log.by_admin(EntryType.SET_MACHINE_VERSION, 2)
    assert (state.index, state.now_ms, state.state_hash) == before
    assert session in state.sessions.by_id


def test_only_the_group_itself_raises_the_version(state, log):
    assert log.write(EntryType.SET_MACHINE_VERSION, msgpack.packb(2)).outcome is Outcome.NOT_PERMITTED
    assert log.write(EntryType.SET_MACHINE_VERSION, msgpack.packb(99)).outcome is Outcome.NOT_PERMITTED
    assert state.machine_version == 1


@pytest.mark.parametrize("value", [None, "2", 2.0, True, [2]])
def test_a_version_must_be_an_integer(state, log, value):
    assert log.by_admin(EntryType.SET_MACHINE_VERSION, value).outcome is Outcome.MALFORMED
    assert state.machine_version == 1


def test_an_entry_of_an_unknown_type_stops_the_node_before_any_change(state, log):
    log.plain(["add", 1])
    before = (state.index, state.state_hash)
    _, payload = log.entries[-1]
    with pytest.raises(UnknownFormat, match=r"entry type.* 99"):
        state.begin(2, payload[:21] + b"\x63" + payload[22:])
    assert (state.index, state.state_hash) == before


# --- recovery ---------------------------------------------------------------------------------------------------------


def test_a_recovery_ends_all_sessions_and_keys(state, log):
    sessions = (log.open(timeout_ms=5_000), log.open(timeout_ms=1_000, cancel=True), log.open())
    log.batch(sessions[0], 1, 5)
    log.keyed("order-1", 1)
    reborn = log.by_admin(EntryType.RECOVERY, [77, ""])
    assert reborn.closed == sessions
    assert reborn.events == [("closed", -1, session) for session in sessions]
    assert state.machine.closed[1] == [sessions[1], "alice", 2, True]
    assert (state.sessions.by_id, state.sessions.hash, state.sessions.kept_bytes) == ({}, 0, 0)
    assert log.batch(sessions[0], 1, 5).outcome is Outcome.SESSION_UNKNOWN
    log.keyed("order-1", 1)
    assert state.machine.total == 7


def test_session_ids_are_not_reused_after_a_recovery(state, log):
    first = log.open()
    log.by_admin(EntryType.RECOVERY, [77, ""])
    second = log.open()
    assert (first >> 43, second >> 43) == (0, 77)
    assert log.by_admin(EntryType.RECOVERY, None).outcome is Outcome.MALFORMED
    assert state.recovery_number == 77


def test_only_the_group_itself_records_a_recovery(state, log):
    session = log.open()
    assert log.write(EntryType.RECOVERY).outcome is Outcome.NOT_PERMITTED
    assert session in state.sessions.by_id


@pytest.mark.parametrize("token", ["", "5-0"])
def test_only_a_promotion_that_loses_nothing_keeps_the_keys(state, log, token):
    log.keyed("order-1", 1)
    state.start_from(Origin(state.index, 0, 0, bytes(16), Promotion("admin", 0, token=token)))
    log.by_admin(EntryType.RESTORED, [77, ""])
    assert log.keyed("order-1", 1).result.replayed == bool(token)


def test_a_demoted_group_changes_nothing_but_answers_repeats(state, log):
    session = log.open(timeout_ms=5_000, cancel=True)
    log.batch(session, 1, 5)
    log.keyed("order-1", 1)
    log.plain(["alarm", 10])
    log.by_admin(EntryType.DEMOTE, "")
    frozen = state.machine.state_hash
    assert log.batch(session, 1, 5).result.replayed and log.keyed("order-1", 1).result.replayed
    rejected = [log.batch(session, 2, 5), log.keyed("order-2", 1), log.plain(["add", 1]), log.close(session)]
    rejected += [log.write(EntryType.OPEN_SESSION, msgpack.packb([1000, False])), log.tick(60_000)]
    assert {each.outcome for each in rejected} == {Outcome.DEMOTED}
    assert not state.is_due(log.clock_ms, log.elapsed_ms) and state.machine.state_hash == frozen
    assert restored(state, Counter()).archive.demotion == state.archive.demotion
    log.by_admin(EntryType.UNDEMOTE)
    assert [event[0] for event in log.tick().events] == ["closed", "rang"]


# --- consistency checks -----------------------------------------------------------------------------------------------


def test_a_consistency_check_stores_the_hash(state, log):
    assert state.newest_check() is None
    log.plain(["add", 1])
    log.write(EntryType.CONSISTENCY_CHECK)
    assert state.newest_check() == (2, state.state_hash)
    noted = state.state_hash
    log.plain(["add", 1])
    assert state.newest_check() == (2, noted)
    assert state.state_hash != noted


def test_the_last_sixteen_checks_are_kept(state, log):
    for _ in range(20):
        log.write(EntryType.CONSISTENCY_CHECK)
    assert list(state.checks) == list(range(5, 21))


def test_a_check_result_is_taken_from_the_log(state, log):
    assert log.by_admin(EntryType.CHECK_RESULT, [4, 99]).outcome is Outcome.OK
    assert state.check_result == CheckResult(4, 99)
    log.by_admin(EntryType.CHECK_RESULT, [5, None])
    assert state.check_result == CheckResult(5, None)


@pytest.mark.parametrize("value", [None, [], [4], [4, "x"], [4, 1.5], [4, True], ["4", 1], [4, 1, 1]])
def test_a_malformed_check_result_is_ignored(state, log, value):
    assert log.by_admin(EntryType.CHECK_RESULT, value).outcome is Outcome.MALFORMED
    assert state.check_result is None


def test_only_the_group_itself_logs_check_results(state, log):
    assert log.write(EntryType.CHECK_RESULT, msgpack.packb([4, None])).outcome is Outcome.NOT_PERMITTED
    assert state.check_result is None


# --- the hash ---------------------------------------------------------------------------------------------------------


def changes_of_state(log, session):
    return {
        "time": lambda: log.tick(after_ms=1),
        "a command": lambda: log.plain(["add", 1]),
        "a session": log.open,
        "a batch": lambda: log.batch(session, 1, 0),
        "an acknowledgement": lambda: log.keep_alive(session, acked=1),
        "a key": lambda: log.keyed("k", 0),
        "a setting": lambda: log.configure(max_sessions=77),
        "the machine's version": lambda: log.by_admin(EntryType.SET_MACHINE_VERSION, 2),
        "the end of a session": lambda: log.close(session),
    }


def test_every_change_of_the_state_changes_the_hash(state, log):
    hashes = [state.state_hash]
    for name, change in changes_of_state(log, log.open()).items():
        hashes.append(state.state_hash)
        change()
        assert state.state_hash not in hashes, name


@pytest.mark.parametrize(
    "other",
    [
        Session(1, "alice", Role.ADMIN, 10_000, False, 0),
        Session(1, "alice", Role.WRITER, 10_001, False, 0),
        Session(1, "alice", Role.WRITER, 10_000, True, 0),
        Session(1, "alice", Role.WRITER, 10_000, False, 1),
        Session(1, "bob", Role.WRITER, 10_000, False, 0),
        Session(2, "alice", Role.WRITER, 10_000, False, 0),
    ],
)
def test_the_hash_covers_all_terms_of_a_session(other):
    assert hash_of_one(other) != hash_of_one(Session(1, "alice", Role.WRITER, 10_000, False, 0))


@pytest.mark.parametrize(("log_index", "body_bytes"), [(8, 100), (7, 101)])
def test_the_hash_covers_the_place_and_size_of_kept_results(log_index, body_bytes):
    def with_result(log_index, body_bytes):
        session = Session(1, "alice", Role.WRITER, 10_000, False, 0)
        session.kept.append(KeptResult(1, 1, b"", False, Result(log_index), body_bytes))
        session.kept_bytes = body_bytes
        return session

    assert hash_of_one(with_result(log_index, body_bytes)) != hash_of_one(with_result(7, 100))


def hash_of_one(session):
    sessions = Sessions()
    sessions.open(session)
    return sessions.hash


def test_removed_data_no_longer_affects_the_hash(state, log):
    log.configure(key_lifetime_ms=1_000)
    before = (state.sessions.hash, state.keys.hash)
    session = log.open()
    log.batch(session, 1, 5)
    log.close(session)
    log.keyed("k", 1)
    state.keys.expire(state.elapsed_ms + 1)
    assert (state.sessions.hash, state.keys.hash) == before == (0, 0)


def test_an_entry_of_raft_only_advances_the_index(state, log):
    log.plain(["add", 1])
    hash = state.state_hash
    state.skip(2)
    assert (state.index, state.state_hash) == (2, hash)


# --- arbitrary bytes --------------------------------------------------------------------------------------------------

ANY_VALUE = st.recursive(
    st.none()
    | st.booleans()
    | st.integers(-(2**63), 2**64 - 1)
    | st.floats()
    | st.text(max_size=5)
    | st.binary(max_size=5),
    lambda inner: (
        st.lists(inner, max_size=4) | st.dictionaries(st.text(max_size=5) | st.integers(0, 9), inner, max_size=3)
    ),
    max_leaves=8,
)
ANY_BODY = st.binary(max_size=60) | ANY_VALUE.map(msgpack.packb)


@given(
    type=st.sampled_from([type for type in EntryType if type is not EntryType.SET_MACHINE_VERSION]),
    body=ANY_BODY,
    role=st.sampled_from([Role.AUDITOR, Role.WRITER, Role.SERVICE]),
    session=st.integers(0, 3),
    first=st.integers(0, 5) | st.integers(0, 2**63 - 1),
    commands=st.integers(0, 5),
    acked=st.integers(0, 2**63 - 1),
)
def test_any_bytes_are_applied_and_rejected_ones_change_only_the_clocks(
    type, body, role, session, first, commands, acked
):
    state = ReplicatedState(Counter())
    log = LogWriter(state)
    log.open()
    log.batch(1, 1, 5)
    log.principal = "bob"  # the session belongs to another principal, so every batch is rejected
    log.role = role
    log.clock_ms += 3
    before = state_without_time(state)
    applied = log.write(type, body, session, first, commands, acked)
    assert (state.index, state.now_ms) == (applied.log_index, log.clock_ms)
    if applied.outcome is not Outcome.OK:
        assert state_without_time(state) == before
        assert applied.answer == [] == applied.events


@given(body=ANY_BODY)
def test_any_bytes_of_an_admin_are_applied(body):
    for type in EntryType:
        state = ReplicatedState(Counter())
        log = LogWriter(state)
        log.role = Role.ADMIN
        before = state_without_time(state)
        try:
            applied = log.write(type, body, commands=1)
        except UnknownFormat:
            assert type is EntryType.SET_MACHINE_VERSION
            assert state_without_time(state) == before
        else:
            assert applied.outcome is Outcome.OK or state_without_time(state) == before


def state_without_time(state):
    sessions = [
        (s.id, s.principal, s.role, s.timeout_ms, s.cancel_on_close, s.active_ms, s.last, s.acked, tuple(s.kept))
        for s in state.sessions.by_id.values()
    ]
    keys = list(state.keys.dump())
    return sessions, keys, state.settings, state.machine_version, state.machine.state_hash, state.check_result
