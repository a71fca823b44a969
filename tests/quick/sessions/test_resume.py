"""A session that another process continues: whatever is lost, each batch is executed once and in order."""

from __future__ import annotations

from random import Random
from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st

from orderbook.client.errors import NotAuthorized
from raftgroup.sessions.client import SessionClient, SessionLost
from raftgroup.sessions.errors import OutcomeUnknown, RequestRejected, Unavailable
from raftgroup.sessions.state import KeepBounds, KeptResult, Outcome, Result, Session, Sessions
from support.groups.virtual_runtime import VirtualRuntime

BOUNDS = KeepBounds(1000, 1 << 30, 1 << 30)
TIMEOUT_MS = 60_000
SESSION = 77
BODIES = [b"batch %d" % number for number in range(40)]


class LossyGroup:
    """A ``SessionTransport`` to real sessions. ``faults`` is the probability that a request or an answer is lost."""

    def __init__(self, runtime: VirtualRuntime, faults: float = 0.0, seed: int = 0) -> None:
        self.sessions = Sessions()
        self.executed: list[bytes] = []
        self.kept_alive = 0
        self.closed: list[int] = []
        self._faults = faults
        self._runtime = runtime
        self._random = Random(seed)
        self._index = 0
        self.sessions.open(Session(SESSION, "admin", 3, TIMEOUT_MS, False, 0))

    def open_session(self, timeout_ms: int, cancel_on_close: bool, done: Any) -> None:
        raise AssertionError("a resumed session is never replaced")

    def send_batch(
        self, session: int, first: int, commands: int, acked: int, body: bytes, done: Any, context: object = None
    ) -> None:
        draw = self._random.random()
        if draw < self._faults / 2:
            lost = OutcomeUnknown("lost") if draw < self._faults / 4 else Unavailable("no_leader")
            self._answer(done, None, lost)
            return
        answer, error = self._execute(session, first, commands, acked, body)
        self._answer(done, answer, OutcomeUnknown("lost") if draw < self._faults else error)

    def keep_alive(self, session: int, acked: int, done: Any) -> None:
        self.kept_alive += 1
        self._answer(done, None, None)

    def close_session(self, session: int, done: Any) -> None:
        self.closed.append(session)
        done(None, None)

    def _execute(self, id: int, first: int, commands: int, acked: int, body: bytes) -> tuple[Any, Any]:
        session = self.sessions.find(id, "admin", 3, 0)
        if isinstance(session, Outcome):
            return None, RequestRejected(session, id)
        self._index += 1
        result = self.sessions.find_batch(session, first, commands, body)
        if result is None:
            self.executed.append(body)
            self.sessions.keep(
                session, KeptResult(first, commands, body, False, Result(self._index), len(body)), BOUNDS
            )
            result = session.kept[-1]
        self.sessions.touch(session, acked, 0)
        if isinstance(result, KeptResult):
            return result.result.log_index, None
        return None, RequestRejected(*result)

    def _answer(self, done: Any, answer: Any, error: Any) -> None:
        self._runtime.call_later(0.01 + 0.05 * self._random.random(), done, answer, error)


class Process:
    """A process that continues the session after the command ``recorded``."""

    def __init__(self, runtime: VirtualRuntime, group: LossyGroup, recorded: int = 0) -> None:
        self.outcomes: dict[bytes, Any] = {}  # answer or error
        self.client = SessionClient(runtime, group)
        self.client.resume(SESSION, recorded, TIMEOUT_MS)

    def submit(self, *bodies: bytes) -> None:
        for body in bodies:
            self.client.submit(1, body, lambda answer, error, body=body: self.outcomes.update({body: answer or error}))


@settings(max_examples=60, deadline=None)
@given(st.integers(0, 1 << 32), st.sampled_from([0.0, 0.2, 0.6]), st.lists(st.integers(1, 60), max_size=4))
def test_each_batch_is_executed_once_in_order_however_often_the_process_dies(
    seed: int, faults: float, crashes: list[int]
) -> None:
    runtime = VirtualRuntime(seed)
    group = LossyGroup(runtime, faults, seed)
    recorded = 0
    for turns in [*crashes, 1_000_000]:
        process = Process(runtime, group, recorded)
        process.submit(*BODIES[recorded:])
        while recorded < len(BODIES) and turns:
            runtime.advance(0.05)
            while recorded < len(BODIES) and BODIES[recorded] in process.outcomes:
                assert isinstance(process.outcomes[BODIES[recorded]], int)
                recorded += 1
                process.client.acknowledge(recorded)
            turns -= 1
        process.client.stop()
    assert group.executed == BODIES


def test_a_result_that_is_not_acknowledged_is_stored() -> None:
    runtime = VirtualRuntime()
    group = LossyGroup(runtime)
    first = Process(runtime, group)
    first.submit(b"a")
    runtime.advance(1)
    first.submit(b"b")
    runtime.advance(1)
    second = Process(runtime, group)  # the first process crashed before it recorded anything
    second.submit(b"a")
    runtime.advance(1)
    assert second.outcomes[b"a"] == first.outcomes[b"a"]


def test_an_idle_session_is_kept_alive() -> None:
    runtime = VirtualRuntime()
    group = LossyGroup(runtime)
    Process(runtime, group)
    runtime.advance(TIMEOUT_MS / 1000)
    assert group.kept_alive > 1


def test_a_session_that_has_ended_is_not_replaced() -> None:
    runtime = VirtualRuntime()
    group = LossyGroup(runtime)
    group.sessions.remove(group.sessions.by_id[SESSION])
    process = Process(runtime, group)
    process.submit(b"a", b"b")
    runtime.advance(1)
    process.submit(b"c")
    assert [type(error) for error in process.outcomes.values()] == [SessionLost] * 3
    assert "has ended" in str(process.outcomes[b"a"])
    assert group.executed == []


def test_a_batch_that_may_have_been_executed_is_not_reported_as_rejected() -> None:
    runtime = VirtualRuntime()
    group = LossyGroup(runtime)
    process = Process(runtime, group)
    replies: list[Any] = []
    group.send_batch = lambda *fields: replies.append(fields[5])  # type: ignore[method-assign]
    process.submit(b"a", b"b")
    replies[0](None, OutcomeUnknown("the connection broke"))
    replies[1](None, Unavailable("no_leader"))
    runtime.advance(10)
    for reply in replies[2:]:
        reply(None, NotAuthorized(401, {"message": "the token has expired"}))
    assert isinstance(process.outcomes[b"a"], SessionLost)
    assert "from 1 on may have been executed" in str(process.outcomes[b"a"])
    assert isinstance(process.outcomes[b"b"], NotAuthorized)


def test_nothing_is_sent_to_a_group_with_an_older_state() -> None:
    runtime = VirtualRuntime()
    group = LossyGroup(runtime)
    process = Process(runtime, group, recorded=7)  # this group has never executed these commands
    process.submit(b"a")
    runtime.advance(1)
    assert isinstance(process.outcomes[b"a"], SessionLost)
    assert "older state" in str(process.outcomes[b"a"])
    assert group.executed == []


def test_other_commands_with_the_same_numbers_are_rejected() -> None:
    runtime = VirtualRuntime()
    group = LossyGroup(runtime)
    Process(runtime, group).submit(b"a")
    runtime.advance(1)
    other = Process(runtime, group)
    other.submit(b"b")
    runtime.advance(1)
    assert other.outcomes[b"b"].outcome is Outcome.REPEAT_DIFFERS


def test_stopping_leaves_the_session_open_and_closing_ends_it() -> None:
    runtime = VirtualRuntime()
    group = LossyGroup(runtime)
    Process(runtime, group).client.stop()
    assert group.closed == []
    Process(runtime, group).client.close()
    assert group.closed == [SESSION]
