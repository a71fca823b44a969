"""Which events each role receives, also when it changes nodes."""

from __future__ import annotations

from collections import Counter

import msgpack
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from orderbook.book import CancelAll, CancelOrder, Configure, HaltPair, ResumePair, Side
from orderbook.book.messages import constants as c
from orderbook.book.messages.raw_events import public, traders_of
from orderbook.book.reads.visibility import MOST_NAMED, private, visible
from orderbook.protocol.feed_frames import FeedFrameKind, FeedKind
from orderbook.protocol.market_data import BookDelta, BookSnapshot, Depth
from orderbook.server.feeds.packets import PART_EVENTS
from orderbook.server.feeds.publisher import FeedOptions
from raftgroup.packing import PackedEvents
from raftgroup.roles import Role
from support.histories import histories
from support.streams.log_node import OTHER, PAIR, Log, LogNode, Reader, ask, bid, order

TRADERS = ("alice", "bob", "carol")


@pytest.fixture
def node() -> LogNode:
    made = LogNode()
    made.define(PAIR, OTHER)
    return made


def events_of(reader: Reader) -> list[tuple]:
    return [event for _, event in reader.rows()]


def test_an_answer_contains_rejections_and_no_orders_of_others():
    refused = (c.REJECTED, 0, 7, c.NOT_OWNER, "alice", PAIR)
    rested = (c.ACCEPTED, 1, 8, PAIR, c.BID, 300, 5, 5, "bob", c.LIMIT, c.GTC)
    assert visible([refused, rested], 0, "alice", Role.WRITER) == [refused, None]
    assert visible([refused, rested], 1, "", Role.ADMIN) == [rested]


@pytest.mark.parametrize("role", [Role.WRITER, Role.ADMIN])
def test_an_answer_has_a_limited_number_of_fills_and_the_outcome_of_each_command(role: Role):
    fills = [(c.FILL, 0, 1, 2 + n, PAIR, 300, 1, c.BID, 1, 0, 5, "alice", "bob") for n in range(MOST_NAMED + 10)]
    accepted = (c.ACCEPTED, 0, 1, PAIR, c.BID, 300, 5, 5, "alice", c.LIMIT, c.GTC)
    cancelled = (c.CANCELLED, 1, 9, PAIR, c.BID, 300, 5, 0, "alice", c.REQUESTED)
    refused = (c.REJECTED, 2, 7, c.UNKNOWN_ORDER, "alice", "")
    seen = visible([accepted, *fills, cancelled, refused], 0, "alice", role)
    assert len(seen) == len(fills) + 3
    assert None not in seen[:MOST_NAMED]
    assert seen[MOST_NAMED:-3] == [None] * 10
    assert seen[-3] is not None
    assert seen[-2:] == [cancelled, refused]


@pytest.mark.parametrize("role", [Role.WRITER, Role.ADMIN])
def test_events_beyond_the_limit_of_an_answer_name_other_traders_only_to_an_admin(role: Role):
    fill = (c.FILL, 0, 1, 2, PAIR, 100, 1, c.BID, 1, 0, 5, "alice", "bob")
    cancelled = (c.CANCELLED, 1, 9, PAIR, c.BID, 100, 5, 0, "bob", c.REQUESTED)
    data = msgpack.packb(fill) * (MOST_NAMED + 3) + msgpack.packb(cancelled) * 2
    seen = visible(PackedEvents(data, MOST_NAMED + 5, 0), 1, "alice", role)
    shown, last = (fill, cancelled) if role is Role.ADMIN else ((*fill[:-1], ""), None)
    assert list(seen)[MOST_NAMED - 1 :] == [shown, None, shown, None, last]


def test_a_trader_sees_its_own_events_with_only_its_own_name(node):
    alice = node.listen(principal="alice", role=Role.WRITER)
    node.do(ask(1, 300), bid(2, 300, 4), bid(3, 290))
    node.do(bid(4, 300, 1, trader="carol"))
    seen = events_of(alice)
    assert [(event[0], event[2]) for event in seen] == [(c.ACCEPTED, 1), (c.FILL, 2), (c.FILL, 4)]
    assert [event[11:13] for event in seen if event[0] == c.FILL] == [("", "alice"), ("", "alice")]


def test_a_trader_sees_events_for_everyone_in_order(node):
    alice = node.listen(principal="alice", role=Role.WRITER)
    node.do(ask(1, 300), HaltPair(PAIR), bid(2, 300), ResumePair(PAIR), ask(3, 300))
    assert [event[0] for event in events_of(alice)] == [c.ACCEPTED, c.HALTED, c.RESUMED, c.ACCEPTED]
    assert [sequence[1] for sequence, _ in alice.rows()] == [0, 1, 3, 4]


def test_only_the_sender_sees_a_rejection(node):
    alice, bob, observer = (
        node.listen(principal=name, role=role)
        for name, role in (("alice", Role.WRITER), ("bob", Role.WRITER), ("eve", Role.OBSERVER))
    )
    node.do(order(1, Side.BID, 0, 5, trader="alice"))
    assert [event[0] for event in events_of(alice)] == [c.REJECTED]
    assert events_of(bob) == events_of(observer) == []


def test_an_observer_sees_no_names(node):
    observer = node.listen(principal="eve", role=Role.OBSERVER)
    node.do(ask(1, 300), bid(2, 300, 4), CancelOrder(1), Configure(max_open_orders=5, trader="alice"))
    for event in events_of(observer):
        assert not set(TRADERS) & set(event)
    assert [event[0] for event in events_of(observer)] == [c.ACCEPTED, c.FILL, c.CANCELLED]


def test_an_observer_resumes_inside_a_large_entry_by_the_numbers_of_public_events(node):
    orders = PART_EVENTS + 2
    index = node.do(*(command for id in range(1, orders + 1) for command in (ask(id, 300), ask(id, 300))))
    for first in (1, PART_EVENTS + 1):
        rows = node.listen(principal="eve", role=Role.OBSERVER, start=(index, first)).rows()
        assert [(sequence, event[2]) for sequence, event in rows] == [((index, n), n + 1) for n in range(first, orders)]


def test_all_roles_see_all_fills_and_a_trader_its_own_name(node):
    roles = {"root": Role.ADMIN, "alice": Role.WRITER, "carol": Role.WRITER, "eve": Role.OBSERVER}
    readers = {name: node.listen(FeedKind.FILLS, principal=name, role=role) for name, role in roles.items()}
    node.do(ask(1, 300), bid(2, 300, 4), bid(3, 300, 4, trader="alice"))
    names = {name: [event[11:13] for event in events_of(reader)] for name, reader in readers.items()}
    assert names["root"] == [("bob", "alice"), ("alice", "alice")]
    assert names["alice"] == [("", "alice"), ("alice", "alice")]
    assert names["carol"] == names["eve"] == [("", ""), ("", "")]
    public_parts = {name: [event[2:11] for event in events_of(reader)] for name, reader in readers.items()}
    assert all(part == public_parts["root"] for part in public_parts.values())


def test_a_feed_of_a_pair_has_its_events_and_those_of_all_pairs(node):
    reader = node.listen(pair=PAIR)
    node.do(ask(1, 300), ask(2, 300, pair=OTHER), HaltPair(OTHER), CancelAll("alice"))
    assert [event[0] for event in events_of(reader)] == [c.ACCEPTED, c.CANCELLED, c.CANCELLED_ALL]
    assert OTHER not in {field for event in events_of(reader) for field in event}


# --- random order flows -----------------------------------------------------------------------------------------------

_ids = st.integers(1, 30)
_placed = st.builds(
    order,
    _ids,
    st.sampled_from(list(Side)),
    st.integers(0, 6),
    st.integers(1, 9),
    st.sampled_from(TRADERS),
    st.sampled_from([PAIR, OTHER]),
)
_commands = st.one_of(
    _placed, _placed, _placed, st.builds(CancelOrder, _ids), st.builds(CancelAll, st.sampled_from(TRADERS))
)
_flows = histories(st.lists(_commands, min_size=1, max_size=6), 25)
_audiences = st.tuples(
    st.sampled_from([FeedKind.FILLS, FeedKind.EVENTS]),
    st.sampled_from(
        [
            (Role.ADMIN, "root"),
            (Role.AUDITOR, "olga"),
            (Role.OBSERVER, "eve"),
            *((Role.WRITER, name) for name in TRADERS),
        ]
    ),
    st.sampled_from([None, PAIR]),
)


def expected(log: list, kind: FeedKind, role: Role, name: str, pair: str | None) -> list:
    """Return the events that a subscriber should receive, according to the table in ``feeds.view``."""
    seen, counts = [], Counter()
    for (index, ordinal), event in log:
        is_renumbered = role is Role.OBSERVER and kind is FeedKind.EVENTS
        sequence = (index, counts[index] if is_renumbered else ordinal)
        counts[index] += public(event) is not None
        if pair is not None and OTHER in event:
            continue
        if role in (Role.ADMIN, Role.AUDITOR):
            shown = event
        elif role is Role.WRITER and (kind is FeedKind.EVENTS or name in traders_of(event)):
            shown = private(event, name)
        else:
            shown = public(event)
        if shown is not None and (kind is FeedKind.EVENTS or event[0] == c.FILL):
            seen.append((sequence, shown))
    return seen


@settings(max_examples=40)
@given(_flows, st.lists(_audiences, min_size=1, max_size=6, unique=True), st.data())
def test_subscribers_receive_exactly_the_visible_events_of_the_log(flow, audiences, data):
    """Subscribers change to another node at any time, and resume with their token."""
    log = Log()
    nodes = [LogNode(log, FeedOptions(mark_every=0.01)) for _ in range(2)]
    nodes[0].define(PAIR, OTHER)
    nodes[1].follow()
    readers = [
        [nodes[0].listen(kind, principal=name, role=role, pair=pair, start=(0, 0))]
        for kind, (role, name), pair in audiences
    ]
    for entry in flow:
        log.write(entry)
        for node in nodes:
            if data.draw(st.booleans()):
                node.follow(data.draw(st.integers(node.index, len(log.entries))))
            node.runtime.advance(data.draw(st.sampled_from([0.0, 0.02])))
        for (kind, (role, name), pair), connections in zip(audiences, readers, strict=True):
            if data.draw(st.integers(0, 4)) == 0:
                connections[-1].leave()
                node = data.draw(st.sampled_from(nodes))
                connections.append(node.listen(kind, principal=name, role=role, pair=pair, start=next_of(connections)))
    for node in nodes:
        node.follow()
        node.runtime.advance(1.0)
    logged = [((index, n), event) for index, events in nodes[0].history for n, event in enumerate(events)]
    for (kind, (role, name), pair), connections in zip(audiences, readers, strict=True):
        assert [row for connection in connections for row in connection.rows()] == expected(
            logged, kind, role, name, pair
        )
        assert connections[-1].reason is None


def next_of(connections: list[Reader]) -> tuple[int, int]:
    """Return the sequence from which a subscriber resumes."""
    after = (0, 0)
    for connection in connections:
        for frame in connection.frames():
            if frame[0] == FeedFrameKind.EVENTS:
                index, _, rows = frame[1][-1]
                after = max(after, (index, rows[-1][0] + 1))
            elif frame[0] == FeedFrameKind.MARK:
                after = max(after, (frame[1], 0))
    return after


@given(_flows, st.integers(0, 10), st.sampled_from([None, PAIR]))
def test_a_book_built_from_changes_equals_the_snapshot(flow, joined, pair):
    node = LogNode()
    node.define(PAIR, OTHER)
    readers = []
    for place, entry in enumerate(flow):
        if place == joined:
            readers.append(node.listen(FeedKind.BOOK, pair=pair))
        node.do(*entry)
    readers.append(node.listen(FeedKind.BOOK, pair=pair))
    depths = [Depth() for _ in readers]
    for reader, depth in zip(readers, depths, strict=True):
        for frame in reader.frames(FeedFrameKind.BOOK, FeedFrameKind.LEVELS):
            if frame[0] == FeedFrameKind.BOOK:
                depth.apply(BookSnapshot((0, 0), *frame[1:]))
            else:
                assert all(any(change[3:]) for change in frame[3])
                changes = [(name, Side.of(side), *rest) for name, side, *rest in frame[3]]
                depth.apply(BookDelta((frame[1], 0), frame[2], changes))
    for name in (PAIR, OTHER) if pair is None else (pair,):
        for side in Side:
            assert depths[0].side(name, side) == depths[-1].side(name, side)
