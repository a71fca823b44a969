"""The trace spans of a log entry on one member, if a tracer is configured.

===================  ====================  =========================================================================
span                 member                from, to
===================  ====================  =========================================================================
orderbook.propose    accepting member      the request arrives, its answer is available
raft.append          all                   the entry is passed to the member's log, it is durable there
raft.commit          leader                the entry is passed to the leader's log, a quorum has committed it
orderbook.apply      all                   the replicated state starts to apply the entry, it has finished
===================  ====================  =========================================================================

``propose`` is the parent of the others. The accepting member stores its context in the entry. Only entries with
commands are traced, and only sampled ones carry a context. A batch is one entry and one trace.

Entries that were in the log at the start of the process were traced before. They are applied again without a span.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

from orderbook.groups.log_queue import Done
from orderbook.groups.state import Applied
from orderbook.raft import Entry
from orderbook.sessions.envelope import Header, metadata_of
from orderbook.sessions.errors import GroupError
from orderbook.tracing import Context, Kind, MalformedContext, Span, Tracer, context_of

MAX_OPEN = 1024  # entries that wait to be committed; further ones are not traced


class EntrySpans:
    """Records the spans of entries. ``last_index`` is the end of the log at the start of the process."""

    def __init__(self, tracer: Tracer, monotonic: Callable[[], float], last_index: int) -> None:
        self.ignored = 0  # contexts of clients that were malformed or too large
        self._tracer = tracer
        self._now = monotonic
        self._last_index = last_index
        self._appends: dict[tuple[int, int], Span] = {}  # by (index, term)
        self._commits: dict[int, tuple[int, Span]] = {}  # by index: term, span

    def accepted(self, header: Header, done: Done) -> tuple[Header, Done]:
        """Start the span of a request. Return the header for the entry, and the callback for the answer."""
        began = self._now()
        received = self._received(header)
        bare = header._replace(metadata=None)
        span = self._tracer.begin("orderbook.propose", received, began, Kind.SERVER) if header.commands else None
        if span is None:
            return bare, done

        def answered(applied: Applied | None, error: GroupError | None) -> None:
            answered_at = self._now()  # before the client gets the answer
            done(applied, error)
            attributes: dict[str, str | int] = {"orderbook.commands": header.commands}
            if applied is not None:
                attributes |= {"orderbook.index": applied.answer_index, **_outcome(applied)}
            span.end(answered_at, attributes, "" if error is None else str(error))

        return bare._replace(metadata={**(received or {}), **span.context}), answered

    def writing(self, entries: Sequence[Entry], leads: bool) -> None:
        """Start spans for entries that are passed to the log. They replace earlier entries at the same index."""
        for entry in entries:
            self._commits.pop(entry.index, None)
            metadata = metadata_of(entry.payload)
            if metadata is not None and len(self._commits) < MAX_OPEN:
                began = self._now()
                if (append := self._begin("raft.append", metadata, began)) is not None:
                    self._appends[entry.index, entry.term] = append
                if leads and (commit := self._begin("raft.commit", metadata, began)) is not None:
                    self._commits[entry.index] = entry.term, commit

    def durable(self, entries: Sequence[Entry]) -> None:
        """End the spans of entries that are durable on this member."""
        if self._appends:
            now = self._now()
            for entry in entries:
                span = self._appends.pop((entry.index, entry.term), None)
                if span is not None:
                    span.end(now, {**_place(entry), "orderbook.entry_bytes": len(entry.payload)})

    def committed(self, entries: Sequence[Entry]) -> None:
        if self._commits:
            now = self._now()
            for entry in entries:
                term, span = self._commits.pop(entry.index, (0, None))
                if span is not None and term == entry.term:
                    span.end(now, _place(entry))

    def applied(self, entry: Entry, applied: Applied, began: float) -> None:
        """Record the span of an applied entry with metadata. ``began`` is the start."""
        if entry.index > self._last_index:
            span = self._begin("orderbook.apply", applied.metadata, began)
            if span is not None:
                events = {"orderbook.events": len(applied.events)}
                span.end(self._now(), {**_place(entry), **_outcome(applied), **events})

    def _received(self, header: Header) -> Context | None:
        if header.metadata is None:
            return None
        try:
            return context_of(header.metadata)
        except MalformedContext:
            self.ignored += 1
            return None

    def _begin(self, name: str, metadata: Context | None, at: float) -> Span | None:
        """Start a span in the trace of an entry. Return None if its metadata is malformed."""
        try:
            return self._tracer.begin(name, context_of(metadata), at)
        except MalformedContext:
            return None


def _outcome(applied: Applied) -> dict[str, str]:
    return {"orderbook.outcome": applied.outcome.name.lower()}


def _place(entry: Entry) -> dict[str, int]:
    return {"orderbook.index": entry.index, "orderbook.term": entry.term}
