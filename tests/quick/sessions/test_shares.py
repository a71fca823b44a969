"""The memory for results and keys is limited, and divided fairly."""

from __future__ import annotations

import pytest

from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.sessions.envelope import EntryType
from raftgroup.sessions.idempotency_keys import EXPIRED_PER_ENTRY
from raftgroup.sessions.state import Outcome
from support.groups.counter_machine import Counter
from support.groups.log_writer import LogWriter, restored


@pytest.fixture
def state() -> ReplicatedState:
    return ReplicatedState(Counter())


@pytest.fixture
def log(state: ReplicatedState) -> LogWriter:
    return LogWriter(state)


@pytest.mark.parametrize(("bounds", "amounts"), [({"max_keys": 10}, 1), ({"max_key_bytes": 1 << 16}, 100)])
def test_the_principal_with_the_most_keys_loses_its_oldest(
    state: ReplicatedState, log: LogWriter, bounds: dict[str, int], amounts: int
) -> None:
    log.configure(**bounds)
    first = log.keyed("mine", 5)
    log.principal = "mallory"
    indexes = [log.keyed(f"k{number}", *[1] * amounts, digest=b"d").log_index for number in range(50)]
    assert log.keyed("k0", *[1] * amounts, digest=b"d").result.log_index > indexes[-1], (
        "the command must be executed again"
    )
    assert log.keyed("k49", *[1] * amounts, digest=b"d").result.log_index == indexes[-1]
    log.principal = "alice"
    assert log.keyed("mine", 5).result.log_index == first.log_index


def test_the_newest_key_is_kept(log: LogWriter) -> None:
    log.configure(max_key_bytes=1 << 16)
    large = log.keyed("large", *[1] * 2_000, digest=b"d")
    assert log.keyed("large", *[1] * 2_000, digest=b"d").result.log_index == large.log_index


def test_expired_keys_are_dropped_in_parts(state: ReplicatedState, log: LogWriter) -> None:
    log.configure(key_lifetime_ms=1_000)
    many = 2 * EXPIRED_PER_ENTRY + 100
    indexes = [log.keyed(f"k{number}", 1).log_index for number in range(many)]
    log.tick(after_ms=2_000)
    last = f"k{many - 1}"
    again = log.keyed(last, 2)
    assert (again.outcome, again.result.log_index > indexes[-1]) == (Outcome.OK, True), (
        "an expired key accepts another body"
    )
    assert len(state.keys) == many - EXPIRED_PER_ENTRY
    assert log.keyed(last, 2).result.log_index == again.log_index
    log.keyed("one more", 1)
    assert len(state.keys) == 2


def test_fewer_keys_with_large_results_are_dropped_at_once(
    state: ReplicatedState, log: LogWriter, monkeypatch: pytest.MonkeyPatch
) -> None:
    log.configure(key_lifetime_ms=1_000)
    for number in range(10):
        log.keyed(f"k{number}", *[1] * 100, digest=b"d")
    two_and_a_half = state.keys.size // 4
    monkeypatch.setattr("raftgroup.sessions.idempotency_keys.EXPIRED_BYTES_PER_ENTRY", two_and_a_half)
    log.tick(after_ms=2_000)
    left = []
    for number in range(5):
        log.keyed(f"new {number}", 1)
        left.append(len(state.keys))
    assert left == [8, 6, 4, 4, 5]


def test_the_principal_with_the_most_results_loses_its_own(state: ReplicatedState, log: LogWriter) -> None:
    log.configure(max_kept_bytes_of_all=1 << 20)
    session = log.open()
    numbers = range(1, 6)
    indexes = [log.batch(session, number, number).log_index for number in numbers]
    log.principal = "mallory"
    for _ in range(30):
        of_mallory = log.open()
        log.write(EntryType.COMMANDS, b"x" * 50_000, of_mallory, 1, 1)
    assert state.sessions.kept_bytes <= 1 << 20
    log.principal = "alice"
    assert [log.batch(session, number, number).result.log_index for number in numbers] == indexes


def test_a_restored_member_drops_the_same_results(state: ReplicatedState, log: LogWriter) -> None:
    log.configure(max_kept_bytes_of_all=1 << 18, max_keys=20)
    sessions = {}
    for name in ("carol", "alice", "bob"):
        log.principal = name
        sessions[name] = [log.open(), log.open()]
        log.keyed("k", 1)
    log.states.append(restored(state, Counter()))
    for round in range(1, 12):
        for name, own in sessions.items():
            log.principal = name
            log.write(EntryType.COMMANDS, b"x" * 20_000, own[round % 2], (round + 1) // 2, 1)
            log.keyed(f"k{round}", 1)
    assert len({one.state_hash for one in log.states}) == 1
