"""The trace spans of a log entry on one member, if a tracer is configured.

===================  ====================  =========================================================================
span                 member                from, to
===================  ====================  =========================================================================
raftgroup.propose    accepting member      the request arrives, its answer is available
raft.append          all                   the entry is passed to the member's log, it is durable there
raft.commit          leader                the entry is passed to the leader's log, a quorum has committed it
raftgroup.apply      all                   the replicated state starts to apply the entry, it has finished
===================  ====================  =========================================================================

``propose`` is the parent of the others. The accepting member stores its context in the entry. Only entries with
commands are traced, and only sampled ones carry a context. A traced batch gets a separate entry.

Entries that were in the log at the start of the process were traced before. They are applied again without a span.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence

from raftgroup.groups.admission.log_queue import Done
from raftgroup.raft import Entry
from raftgroup.sessions.envelope import Request, first_proposal
from raftgroup.sessions.errors import GroupError
from raftgroup.sessions.state import Result
from raftgroup.tracing import Context, Kind, MalformedContext, Span, Tracer, context_of

MAX_OPEN = 1024  # entries that wait to be committed; further ones are not traced


class EntrySpans:
    """Records the spans of entries. ``last_index`` is the end of the log at the start of the process."""

    def __init__(self, tracer: Tracer, monotonic: Callable[[], float], last_index: int) -> None:
        self.ignored = 0  # contexts of clients that were malformed or too large
        self._tracer = tracer
        self._now = monotonic
        self._last_index = last_index
        self._appends: dict[tuple[int, int], Span] = {}  # by (index, term)
        self._commits: dict[int, tuple[Entry, Span]] = {}  # by index

    def accepted(self, request: Request, metadata: Context | None, done: Done) -> tuple[Context | None, Done]:
        """Start the span of a request. Return the metadata for the entry, and the callback for the answer."""
        began = self._now()
        received = self._received(metadata)
        span = self._tracer.begin("raftgroup.propose", received, began, Kind.SERVER) if request.commands else None
        if span is None:
            return None, done

        def answered(result: Result | None, error: GroupError | None) -> None:
            answered_at = self._now()  # before the client gets the answer
            done(result, error)
            attributes: dict[str, str | int] = {"raftgroup.commands": request.commands}
            if result is not None:
                attributes |= {"raftgroup.index": result.log_index, **_outcome(result)}
            span.end(answered_at, attributes, "" if error is None else str(error))

        return {**(received or {}), **span.context}, answered

    def writing(self, entries: Sequence[Entry], leads: bool) -> None:
        """Start spans for entries that are passed to the log. They replace earlier entries at the same index."""
        for entry in entries:
            self._commits.pop(entry.index, None)
            proposal = first_proposal(entry.payload)
            metadata = None if proposal is None else proposal.metadata
            if metadata is not None and len(self._commits) < MAX_OPEN:
                began = self._now()
                if (append := self._begin("raft.append", metadata, began)) is not None:
                    self._appends[entry.index, entry.term] = append
                if leads and (commit := self._begin("raft.commit", metadata, began)) is not None:
                    self._commits[entry.index] = entry, commit

    def durable(self, entries: Sequence[Entry]) -> None:
        """End the spans of entries that are durable on this member."""
        if self._appends:
            now = self._now()
            for entry in entries:
                span = self._appends.pop((entry.index, entry.term), None)
                if span is not None:
                    span.end(now, {**_position(entry), "raftgroup.entry_bytes": len(entry.payload)})

    def committed(self, commit: int, term_at: Callable[[int], int | None]) -> None:
        """End the spans up to the index ``commit``. A quorum can have an entry before the leader's own disk has it."""
        if self._commits:
            now = self._now()
            for index in [index for index in self._commits if index <= commit]:
                entry, span = self._commits.pop(index)
                if term_at(index) == entry.term:
                    span.end(now, _position(entry))

    def applying(self, entry: Entry, metadata: Context, results: Iterator[Result], began: float) -> Iterator[Result]:
        """Pass on the result of a traced entry. Its span lasts from ``began`` until before the client is answered."""
        for result in results:
            span = self._begin("raftgroup.apply", metadata, began) if entry.index > self._last_index else None
            if span is not None:
                events = {"raftgroup.events": 0 if result.replayed else len(result.events)}
                span.end(self._now(), {**_position(entry), **_outcome(result), **events})
            yield result

    def _received(self, metadata: Context | None) -> Context | None:
        if metadata is None:
            return None
        try:
            return context_of(metadata)
        except MalformedContext:
            self.ignored += 1
            return None

    def _begin(self, name: str, metadata: Context | None, at: float) -> Span | None:
        """Start a span in the trace of an entry. Return None if its metadata is malformed."""
        try:
            return self._tracer.begin(name, context_of(metadata), at)
        except MalformedContext:
            return None


def _outcome(result: Result) -> dict[str, str]:
    return {"raftgroup.outcome": result.outcome.name.lower()}


def _position(entry: Entry) -> dict[str, int]:
    return {"raftgroup.index": entry.index, "raftgroup.term": entry.term}
