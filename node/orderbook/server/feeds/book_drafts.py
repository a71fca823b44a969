"""The packets of the book feed: snapshots, and sums of changes.

Both can be large. So they begin as a *draft*, which is completed in short steps. Subscribers with the same view and
position share a draft. Its ``packet`` is None until it is complete, and ``needs`` is the first sequence that it does
not cover yet.
"""

from __future__ import annotations

from collections.abc import Callable, Generator
from itertools import islice
from typing import Any

import msgspec

from orderbook.book.messages.queries import PACKED_LEVEL, PackedLevels
from orderbook.protocol.feed_frames import FeedFrameKind
from orderbook.protocol.market_data import EventSequence
from orderbook.server.feeds.encoding import encode_feed_frame
from orderbook.server.feeds.packets import Packet, PacketCache
from orderbook.server.feeds.recent_events import RecentEvents
from orderbook.server.feeds.view import Changes, ViewKey, add_change

STEP_LEVELS = 5000  # encoded in one step; a sum of changes ends with the excerpt that reaches this number
MANY_LEVELS = 10_000  # a snapshot with so many is used again even if the book has changed
_MSGPACK_ARRAY = b"\xdd"  # followed by the length in four bytes


class SnapshotDraft:
    """All price levels before the sequence ``needs``. They are copied at once, so that they belong to one entry."""

    def __init__(self, query: Callable[[Any], Any], view: ViewKey, needs: EventSequence) -> None:
        books = query(PackedLevels(view.pair))
        self._text = view.text
        self._steps = _encode_books(books, view.text)
        self.levels = sum(len(bids) + len(asks) for _, bids, asks, _ in books) // PACKED_LEVEL.size
        self.needs = needs
        self.packet: Packet | None = None

    def step(self) -> None:
        try:
            next(self._steps)
        except StopIteration as done:
            self.packet = Packet(done.value, self.needs, self._text)


def _encode_books(books: list[tuple[str, bytes, bytes, int]], text: bool) -> Generator[None, None, list[bytes]]:
    frames = []
    for pair, packed_bids, packed_asks, revision in books:
        bids = yield from _encode_side(packed_bids, text)
        asks = yield from _encode_side(packed_asks, text)
        frames.append(encode_feed_frame(FeedFrameKind.BOOK, pair, bids, asks, revision, text=text))
    return frames


def _encode_side(packed: bytes, text: bool) -> Generator[None, None, msgspec.Raw]:
    """Encode packed levels as one array. Yield after each step."""
    levels, count = PACKED_LEVEL.iter_unpack(packed), len(packed) // PACKED_LEVEL.size
    parts = []
    while part := list(islice(levels, STEP_LEVELS)):
        parts.append(msgspec.json.encode(part)[1:-1] if text else b"".join(map(msgspec.msgpack.encode, part)))
        yield
    if text:
        return msgspec.Raw(b"[%b]" % b",".join(parts))
    return msgspec.Raw(b"".join([_MSGPACK_ARRAY, count.to_bytes(4), *parts]))


class ChangesDraft:
    """One change for each price level, from its state at ``start`` to its state after the log index ``last``."""

    def __init__(self, cache: PacketCache, view: ViewKey, start: EventSequence, last: int) -> None:
        self._cache = cache
        self._view = view
        self._last = last
        self._changes: Changes = {}
        self._revisions: dict[str, int] = {}
        self._index = self._time_ms = 0  # of the last entry with events
        self.needs = (start[0], 0)
        self.packet: Packet | None = None

    def step(self) -> None:
        excerpt = self._cache.excerpt(self.needs, self._last)
        for level, (quantity, orders) in excerpt.changes.items():
            if self._view.pair in (None, level[0]):
                add_change(self._changes, level, quantity, orders)
        self._revisions |= {pair: new for pair, new in excerpt.revisions.items() if self._view.pair in (None, pair)}
        if last := next((entry for entry in reversed(excerpt.entries) if entry.events), None):
            self._index, self._time_ms = last.log_index, last.time_ms
        self.needs = excerpt.end
        if self.needs[1]:
            return  # a sum covers whole entries
        if self.needs[0] > self._last or len(self._changes) >= STEP_LEVELS:
            rows, text = [level + change for level, change in self._changes.items()], self._view.text
            frame = encode_feed_frame(
                FeedFrameKind.LEVELS, self._index, self._time_ms, rows, self._revisions, text=text
            )
            self.packet = Packet([frame] if rows or self._revisions else [], self.needs, text)


class BookDrafts:
    """The drafts that further subscribers can share."""

    def __init__(self, recent: RecentEvents, cache: PacketCache) -> None:
        self._recent = recent
        self._cache = cache
        self._snapshots: dict[ViewKey, SnapshotDraft] = {}
        self._changes: dict[tuple[ViewKey, EventSequence], ChangesDraft] = {}
        self._last = 0  # where the drafts in ``_changes`` end

    def snapshot(self, view: ViewKey, query: Callable[[Any], Any]) -> SnapshotDraft:
        """Return a snapshot of the present book, or a large one that was made since the last ``clear``.

        ``query`` reads the state machine, which must have applied exactly the recorded entries.
        """
        draft, present = self._snapshots.get(view), self._recent.last + 1
        if draft is None or draft.needs[0] < (self._recent.first if draft.levels >= MANY_LEVELS else present):
            draft = self._snapshots[view] = SnapshotDraft(query, view, (present, 0))
        return draft

    def changes(self, view: ViewKey, start: EventSequence, last: int) -> ChangesDraft:
        if last != self._last:
            self._changes, self._last = {}, last
        draft = self._changes.get((view, start))
        if draft is None:
            draft = self._changes[view, start] = ChangesDraft(self._cache, view, start, last)
        return draft

    def clear(self) -> None:
        self._snapshots.clear()
        self._changes.clear()
