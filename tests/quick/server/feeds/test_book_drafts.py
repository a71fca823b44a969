"""Snapshots and sums of changes are shared, and are prepared in steps while the book changes."""

from __future__ import annotations

import json

import pytest

from orderbook.book import CancelOrder, DefinePair, DelistPair, HaltPair, Order, PairSpec, PlaceOrder
from orderbook.protocol.feed_frames import FeedFrameKind, FeedKind
from orderbook.server.feeds import book_drafts
from orderbook.server.feeds.publisher import FeedOptions
from support.streams.log_node import PAIR, LogNode, Reader, ask

ASKS = [[300 + number, 10, 1] for number in range(1, 8)]


@pytest.fixture
def node() -> LogNode:
    """Return a node with the levels ``ASKS``, one from each of the entries 2 to 8."""
    made = LogNode(options=FeedOptions(retained_entries=20))
    made.define()
    for number in range(1, 8):
        made.do(ask(number, 300 + number))
    return made


@pytest.fixture
def stepwise(node: LogNode, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let each call of ``listen`` and ``do`` run a single step, which sums a single entry."""
    node.feeds.options = node.feeds.options._replace(slice=-1.0)
    monkeypatch.setattr(node, "_run", node.feeds._serve)
    monkeypatch.setattr("orderbook.server.feeds.packets.EXCERPT_EVENTS", 1)


def finish(node: LogNode) -> None:
    node.feeds.options = node.feeds.options._replace(slice=1.0)
    node.runtime.advance(0.1)


def changes(reader: Reader) -> list[list[list[int]]]:
    """Return [price, quantity, orders] for the changes of each frame."""
    return [[row[2:] for row in frame[3]] for frame in reader.frames(FeedFrameKind.LEVELS)]


def test_subscribers_that_cannot_follow_share_one_change_for_each_level(node):
    fast, slow, other = (node.listen(FeedKind.BOOK) for _ in range(3))
    slow.queued_bytes = other.queued_bytes = node.feeds.options.book_ahead_bytes + 1
    for command in (ask(11, 400), ask(12, 500), ask(13, 400), CancelOrder(12), CancelOrder(1)):
        node.do(command)
    slow.queued_bytes = other.queued_bytes = 0
    node.runtime.advance(0.1)
    assert len(changes(fast)) == 5
    assert changes(slow) == [[[400, 20, 2], [301, -10, -1]]]
    assert slow.packets[-1] is other.packets[-1]
    node.do(ask(14, 400))
    assert slow.packets[-1] is fast.packets[-1]


def test_a_sum_names_a_new_revision_even_if_its_levels_have_the_same_numbers(node):
    again = [PlaceOrder(Order(None, PAIR, "ask", price, quantity, revision=1)) for price, quantity, _ in ASKS]
    node.do(HaltPair(PAIR, cancel=True), DelistPair(PAIR), DefinePair(PairSpec(PAIR, "0.1")), *again)
    node.do(DefinePair(PairSpec(PAIR, "0.1")))  # a repeat
    [frame] = node.listen(FeedKind.BOOK, start=(9, 0)).frames(FeedFrameKind.LEVELS)
    assert frame[3:] == [[], {PAIR: 1}]
    assert json.loads(node.listen(FeedKind.BOOK, start=(9, 0), text=True).data[1])["revisions"] == {PAIR: 1}
    assert not node.listen(FeedKind.BOOK, start=(10, 0)).frames(FeedFrameKind.LEVELS)
    assert node.listen(FeedKind.BOOK).frames(FeedFrameKind.BOOK) == [[FeedFrameKind.BOOK, PAIR, [], ASKS, 1]]


@pytest.mark.usefixtures("stepwise")
def test_a_sum_has_a_limited_number_of_levels(node, monkeypatch):
    monkeypatch.setattr(book_drafts, "STEP_LEVELS", 4)
    reader = node.listen(FeedKind.BOOK, start=(2, 0))
    finish(node)
    assert changes(reader) == [ASKS[:4], ASKS[4:]]


@pytest.mark.usefixtures("stepwise")
def test_a_mark_does_not_cover_changes_that_are_summed_but_not_sent(node):
    reader = node.listen(FeedKind.BOOK, start=(2, 0))
    node.feeds.close()
    assert reader.frames()[1:] == [[FeedFrameKind.MARK, 2]]


@pytest.mark.usefixtures("stepwise")
@pytest.mark.parametrize(("entries", "reason", "sent"), [(14, None, [ASKS]), (15, "slow_consumer", [])])
def test_a_sum_needs_only_the_entries_that_it_has_not_added(node, entries, reason, sent):
    reader = node.listen(FeedKind.BOOK, start=(2, 0))
    for _ in range(entries):
        node.log.quiet()
    node.follow()
    finish(node)
    assert (reader.reason, changes(reader)) == (reason, sent)


@pytest.mark.usefixtures("stepwise")
def test_a_sum_starts_again_when_an_older_state_is_installed(node):
    reader, older = node.listen(FeedKind.BOOK, start=(2, 0)), LogNode(node.log)
    older.follow(1)
    node.install_snapshot_of(older)
    finish(node)
    node.follow()
    finish(node)
    assert changes(reader) == [ASKS]


@pytest.mark.usefixtures("stepwise")
def test_changes_during_the_encoding_of_a_snapshot_follow_it(node, monkeypatch):
    monkeypatch.setattr(book_drafts, "STEP_LEVELS", 2)
    packed, text = node.listen(FeedKind.BOOK), node.listen(FeedKind.BOOK, text=True)
    node.do(CancelOrder(7))
    assert packed.kinds() == ["SUBSCRIBED"]
    finish(node)
    assert packed.frames()[1] == [FeedFrameKind.BOOK, PAIR, [], ASKS, 0]
    assert json.loads(text.data[1]) == {"type": "book", "pair": PAIR, "bids": [], "asks": ASKS, "revision": 0}
    assert changes(packed) == [[[307, -10, -1]]]


@pytest.mark.usefixtures("stepwise")
def test_no_mark_precedes_the_snapshot(node):
    reader = node.listen(FeedKind.BOOK)
    node.feeds.close()
    assert reader.kinds() == ["SUBSCRIBED"]


def test_a_small_snapshot_is_shared_until_the_next_entry(node):
    assert node.listen(FeedKind.BOOK).packets[1] is node.listen(FeedKind.BOOK).packets[1]
    node.do(CancelOrder(1))
    assert node.listen(FeedKind.BOOK).frames()[1][3] == ASKS[1:]


def test_a_large_snapshot_is_shared_until_the_next_mark(node, monkeypatch):
    monkeypatch.setattr(book_drafts, "MANY_LEVELS", len(ASKS))
    first = node.listen(FeedKind.BOOK)
    node.do(CancelOrder(1))
    assert node.listen(FeedKind.BOOK).frames() == first.frames()
    node.runtime.advance(node.feeds.options.mark_every)
    assert node.listen(FeedKind.BOOK).frames()[1][3] == ASKS[1:]


def test_a_large_entry_is_summed_in_several_steps_and_sent_whole(node, monkeypatch):
    reader = node.listen(FeedKind.BOOK)
    monkeypatch.setattr("orderbook.server.feeds.packets.PART_EVENTS", 2)
    monkeypatch.setattr(book_drafts, "STEP_LEVELS", 1)
    step, sizes = book_drafts.ChangesDraft.step, []

    def counted_step(draft):
        step(draft)
        sizes.append(len(draft._changes))

    monkeypatch.setattr(book_drafts.ChangesDraft, "step", counted_step)
    node.do(*(CancelOrder(number) for number in range(1, 6)))
    finish(node)
    assert sizes == [2, 4, 5]
    assert changes(reader) == [[[300 + number, -10, -1] for number in range(1, 6)]]
