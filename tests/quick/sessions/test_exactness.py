"""A client and the replicated state, with a transport that loses, delays and reorders requests and answers."""

from itertools import accumulate, count
from math import inf
from typing import Any, NamedTuple

import msgpack
from hypothesis import event, example, given, settings
from hypothesis import strategies as st

from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.sessions.client import Opened, SessionClient
from raftgroup.sessions.envelope import EntryType
from raftgroup.sessions.errors import OutcomeUnknown, RequestRejected, Unavailable
from raftgroup.sessions.state import Outcome
from support.groups.counter_machine import Counter
from support.groups.log_writer import LogWriter
from support.groups.virtual_runtime import VirtualRuntime

TIMEOUT_MS = 1_000


class Fate(NamedTuple):
    """What happens to a request, in seconds after it is sent. None means never."""

    enters: float | None  # when it is applied
    replies: float  # when it is answered, with an error if it was not applied
    error: str = "outcome_unknown"  # "unavailable" is allowed only for requests that are never applied


PROMPT = Fate(0.002, 0.003)
SECONDS = st.sampled_from([0.0, 0.001, 0.01, 0.05, 0.3, 0.9, 1.5, 4.0])
FATES = st.one_of(
    st.just(PROMPT),
    st.builds(lambda enters, replies: Fate(enters, enters + replies), SECONDS, SECONDS),
    st.builds(Fate, SECONDS, SECONDS),  # the outcome may be unknown, and the request is applied later
    st.builds(lambda replies: Fate(None, replies), SECONDS),
    st.builds(lambda replies: Fate(None, replies, "unavailable"), SECONDS),
    st.just(Fate(None, -1.0, "unavailable")),  # rejected within the call
    st.builds(lambda enters: Fate(enters, enters, "lost answer"), SECONDS),
)


class World:
    """The replicated state and its clock. The transport follows a list of fates, and then works without faults."""

    def __init__(self, fates: list[Fate]) -> None:
        self.runtime = VirtualRuntime()
        self.machine = Counter()
        self.state = ReplicatedState(self.machine)
        self.log = LogWriter(self.state)
        self.log.configure(min_session_timeout_ms=TIMEOUT_MS)
        self.sendings: dict[bytes, list[dict[str, Any]]] = {}
        self._fates = list(reversed(fates))
        self._tick()

    def _tick(self) -> None:
        self._write(EntryType.TICK)
        self.runtime.call_later(0.1, self._tick)

    def _write(self, type, *fields):
        self.log.clock_ms = self.runtime.wall_ms()
        return self.log.write(type, *fields)

    def _request(self, done, sending, type, *fields) -> None:
        fate = self._fates.pop() if self._fates else PROMPT
        result: list[Any] = []

        def enter() -> None:
            result.append(self._write(type, *fields))

        def reply() -> None:
            if result and fate.error != "lost answer":
                applied = result[0]
                sending["answer"] = "sure"
                if applied.outcome is Outcome.OK:
                    done(applied, None)
                else:
                    done(None, RequestRejected(applied.outcome, applied.detail))
            elif fate.enters is None and fate.error == "unavailable":
                sending["answer"] = "sure"
                done(None, Unavailable("no_leader"))
            else:
                sending["answer"] = "unsure"
                done(None, OutcomeUnknown("no answer came"))

        if fate.enters is not None:
            self.runtime.call_later(fate.enters, enter)
        if fate.replies < 0:
            reply()
        else:
            self.runtime.call_later(fate.replies, reply)

    def heal(self) -> None:
        self._fates = []

    def end_sessions(self) -> None:
        for session in list(self.state.sessions.by_id):
            self._write(EntryType.CLOSE_SESSION, b"", session)

    def open_session(self, timeout_ms, cancel_on_close, done):
        def opened(applied, error):
            done(Opened(applied.log_index, applied.detail) if error is None else None, error)

        self._request(opened, {}, EntryType.OPEN_SESSION, msgpack.packb([timeout_ms, cancel_on_close]))

    def send_batch(self, session, first, commands, acked, body, done, context=None):
        sending = {"session": session, "answer": None}
        self.sendings.setdefault(body, []).append(sending)
        self._request(done, sending, EntryType.COMMANDS, body, session, first, commands, acked)

    def keep_alive(self, session, acked, done):
        self._request(done, {}, EntryType.KEEP_ALIVE, b"", session, 0, 0, acked)

    def close_session(self, session, done):
        self._request(done, {}, EntryType.CLOSE_SESSION, b"", session)


@settings(max_examples=400, deadline=None)
@given(
    fates=st.lists(FATES, min_size=5, max_size=60),
    pauses=st.lists(st.sampled_from([0.0, 0.0, 0.0, 0.004, 0.03, 0.5, 3.0]), min_size=2, max_size=25),
    ends=st.lists(st.sampled_from([0.001, 0.004, 0.01, 0.03, 0.1, 0.4, 1.0]), max_size=6),
    window=st.sampled_from([1, 2, 4, 64]),
    calls=st.sampled_from([1, 2, inf]),
)
@example(fates=[PROMPT, Fate(0.0, 1.5)], pauses=[0.5, 0.0], ends=[0.1], window=4, calls=inf)  # answered after the end
def test_every_batch_is_executed_at_most_once_and_has_one_correct_answer(fates, pauses, ends, window, calls):
    """The caller withdraws each batch with an odd number after ``calls`` calls of ``finalize``."""
    world = World(fates)
    for moment in accumulate(ends):
        world.runtime.call_later(moment, world.end_sessions)
    client = SessionClient(world.runtime, world, timeout_ms=TIMEOUT_MS, window=window)
    answers: dict[int, list[tuple[Any, Any]]] = {}
    unsure_when_answered: dict[int, bool] = {}
    withdrawn: set[int] = set()
    bodies = {number: msgpack.packb([["add", number], ["add", 1_000]]) for number in range(1, len(pauses) + 1)}

    def submit(number):
        def done(answer, error):
            answers.setdefault(number, []).append((answer, error))
            sendings = world.sendings.get(bodies[number], [])
            unsure_when_answered[number] = any(sending["answer"] != "sure" for sending in sendings)

        def finalize():
            if number % 2 and next(finalized) > calls:
                withdrawn.add(number)
                return 0, b""
            return 2, bodies[number]

        finalized = count(1)
        client.submit(2, bodies[number], done, finalize=finalize)

    for number, pause in enumerate(pauses, start=1):
        submit(number)
        world.runtime.advance(pause)
    assert world.runtime.advance_until(lambda: client.unanswered == 0, most=60.0 + 5 * len(fates))
    world.runtime.advance(20.0)  # apply the requests that are still on their way

    runs = [(index, amount) for index, _, _, _, amount in world.machine.runs if amount != 1_000]
    ran = [amount for _, amount in runs]
    assert ran == sorted(set(ran)), "run twice, or out of order"
    for number in bodies:
        ((answer, error),) = answers[number]
        if number in withdrawn:
            assert isinstance(error, Unavailable) and number not in ran
        elif error is None:
            assert (answer.result.log_index, number) in runs
            assert [event[0] for event in answer.answer] == ["added", "added"]
        else:
            assert isinstance(error, OutcomeUnknown), error
            assert unsure_when_answered[number], "the client could have determined the outcome"
    uncertain = [number for number in bodies if isinstance(answers[number][0][1], OutcomeUnknown)]
    if uncertain:
        assert world.machine.closed, "outcome unknown, although no session ended"
    sessions = {sending["session"] for sendings in world.sendings.values() for sending in sendings}
    event(f"{min(len(sessions), 4)} sessions")
    event(f"{min(len(withdrawn), 3)} withdrawn")
    event(f"{min(len(uncertain), 3)} uncertain")


@settings(max_examples=60, deadline=None)
@given(fates=st.lists(FATES, max_size=20))
def test_an_idle_client_keeps_its_session(fates):
    world = World(fates)
    client = SessionClient(world.runtime, world, timeout_ms=TIMEOUT_MS)
    client.submit(1, msgpack.packb([["add", 1]]), lambda answer, error: None)
    assert world.runtime.advance_until(lambda: client.unanswered == 0, most=200.0)
    world.heal()
    world.runtime.advance(10.0)  # all requests on their way have ended
    client.submit(1, msgpack.packb([["add", 2]]), lambda answer, error: None)
    assert world.runtime.advance_until(lambda: client.unanswered == 0, most=5.0)
    session = client.session
    world.runtime.advance(10.0)
    assert session in world.state.sessions.by_id
    assert client.session == session
