"""The spans that a member reports for entries, and those that it doesn't report."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import pytest

from raftgroup.groups.replica.entry_spans import MAX_OPEN, EntrySpans
from raftgroup.raft import Entry, EntryKind
from raftgroup.sessions.envelope import (
    EntryType,
    Proposal,
    Request,
)
from raftgroup.sessions.errors import GroupError, Unavailable
from raftgroup.sessions.state import Result
from raftgroup.tracing import MAX_CONTEXT_BYTES, TRACESTATE, Context
from support.groups.log_writer import entry_of
from support.tracing.recorded import NOT_SAMPLED, SAMPLED, RecordingTracer

REQUEST = Request(EntryType.COMMANDS, b"body", 2, 12, 1)


class Clock:
    def __init__(self) -> None:
        self.now = 0.0

    def __call__(self) -> float:
        self.now += 1
        return self.now


class Member:
    """The spans of a member that started with a log up to ``last_index``."""

    def __init__(self, *, last_index: int = 0, samples: bool = True) -> None:
        self.tracer = RecordingTracer(samples=samples)
        self.clock = Clock()
        self.spans = EntrySpans(self.tracer, self.clock, last_index)
        self.answers: list[tuple[Result | None, GroupError | None]] = []

    def accept(self, metadata: Any = None, request: Request = REQUEST) -> tuple[Context | None, Any]:
        return self.spans.accepted(request, metadata, lambda applied, error: self.answers.append((applied, error)))


def entry(index: int, term: int = 1, metadata: Context | None = SAMPLED) -> Entry:
    return Entry(index, term, EntryKind.NORMAL, entry_of(Proposal([REQUEST], "alice", 1, 7, 3, metadata)))


def test_a_request_is_traced_until_its_response_and_its_entry_contains_the_whole_context() -> None:
    member = Member()
    stored, done = member.accept({**SAMPLED, "key": "of a later version"})
    assert stored is not None and stored["key"] == "of a later version"
    assert stored["traceparent"] != SAMPLED["traceparent"]
    assert not member.tracer.finished
    done(Result(9), None)
    [span] = member.tracer.finished
    assert span.name == "raftgroup.propose" and span.parent is not None and not span.error
    assert span.attributes == {"raftgroup.commands": 2, "raftgroup.index": 9, "raftgroup.outcome": "ok"}
    assert member.answers == [(Result(9), None)]


def test_the_span_of_a_failed_request_has_the_reason() -> None:
    member = Member()
    _, done = member.accept()
    done(None, Unavailable("no_leader"))
    assert member.tracer.finished[0].error == str(Unavailable("no_leader"))


@pytest.mark.parametrize("metadata", [None, NOT_SAMPLED])
def test_an_entry_of_an_unsampled_trace_has_no_context(metadata: Context | None) -> None:
    member = Member(samples=False)
    stored, done = member.accept(metadata)
    assert stored is None
    done(Result(9), None)
    assert member.answers and not member.tracer.begun


@pytest.mark.parametrize("metadata", [{}, [1], {"traceparent": "00"}, {**SAMPLED, TRACESTATE: "x" * MAX_CONTEXT_BYTES}])
def test_an_invalid_context_is_counted_and_the_request_starts_a_new_trace(metadata: Any) -> None:
    member = Member()
    stored, _ = member.accept(metadata)
    assert member.spans.ignored == 1
    assert stored is not None and list(stored) == ["traceparent"]


def test_requests_without_commands_are_not_traced() -> None:
    member = Member()
    stored, _ = member.accept(SAMPLED, Request(EntryType.KEEP_ALIVE))
    assert stored is None and not member.tracer.begun


def test_a_leader_reports_append_and_commit_and_a_follower_only_append() -> None:
    for leads in (True, False):
        member = Member()
        member.spans.writing([entry(1), entry(2, metadata=None)], leads)
        member.spans.durable([entry(1), entry(2, metadata=None)])
        member.spans.committed(2, lambda index: 1)
        assert member.tracer.names() == (["raft.append", "raft.commit"] if leads else ["raft.append"])
        assert {finished.attributes["raftgroup.index"] for finished in member.tracer.finished} == {1}


def test_a_commit_may_precede_the_write_of_the_leader() -> None:
    member = Member()
    member.spans.writing([entry(1), entry(2)], True)
    member.spans.committed(1, lambda index: 1)
    member.spans.durable([entry(1)])
    assert member.tracer.names() == ["raft.commit", "raft.append"]


def test_no_commit_is_reported_for_a_replaced_entry() -> None:
    for after in (entry(1, term=2), entry(1, term=2, metadata=None)):
        member = Member()
        member.spans.writing([entry(1), entry(2)], True)
        member.spans.writing([after], False)
        member.spans.committed(2, lambda index: 2)
        assert member.tracer.names() == []


def test_recovered_entries_are_applied_without_a_span() -> None:
    member = Member(last_index=5)
    for index in (5, 6):
        assert next(member.spans.applying(entry(index), SAMPLED, iter([Result(index)]), began=0.5)) == Result(index)
    [span] = member.tracer.finished
    assert (span.name, span.began, span.attributes["raftgroup.index"]) == ("raftgroup.apply", 0.5, 6)


def test_other_metadata_is_not_changed() -> None:
    member = Member()
    for metadata in ({"another": "use"}, {}):
        member.spans.writing([entry(1, metadata=metadata)], True)
        next(member.spans.applying(entry(1, metadata=metadata), metadata, iter([Result(1)]), began=0.5))
    assert not member.tracer.begun


def test_the_number_of_entries_waiting_for_their_commit_is_limited() -> None:
    member = Member()
    entries: Sequence[Entry] = [entry(index) for index in range(1, MAX_OPEN + 11)]
    member.spans.writing(entries, True)
    assert len(member.tracer.begun) == 2 * MAX_OPEN
    member.spans.committed(len(entries), lambda index: 1)
    member.spans.writing([entry(MAX_OPEN + 11)], True)
    assert len(member.tracer.begun) == 2 * MAX_OPEN + 2
