from __future__ import annotations

import json

import pytest

from orderbook.book import Side
from orderbook.protocol.feed_frames import FeedFrameKind, FeedKind
from orderbook.protocol.market_data import BookDelta, BookSnapshot, Depth
from orderbook.server.feeds.publisher import FeedNotFound, FeedOptions
from raftgroup.groups.replica.replica import Phase
from raftgroup.roles import Role
from raftgroup.sessions.errors import Unavailable
from support.groups.counter_machine import Counter
from support.streams.log_node import INCARNATION, OTHER, PAIR, Log, LogNode, ask, bid


@pytest.fixture
def node() -> LogNode:
    made = LogNode()
    made.define(PAIR, OTHER)
    return made


def logged(node: LogNode, start: tuple[int, int] = (0, 0)) -> list[tuple[tuple[int, int], tuple]]:
    rows = [((index, ordinal), event) for index, events in node.history for ordinal, event in enumerate(events)]
    return [row for row in rows if row[0] >= start]


def test_without_a_sequence_a_feed_starts_with_the_next_event(node):
    node.do(ask(1, 300))
    reader = node.listen()
    assert reader.frames() == [[FeedFrameKind.SUBSCRIBED, INCARNATION, node.index + 1, 0]]
    node.do(bid(2, 300), bid(3, 299))
    assert reader.rows() == logged(node, (node.index, 0))
    assert len(reader.rows()) == 3


def test_a_feed_contains_all_events_from_the_requested_sequence_on(node):
    for number in range(1, 20):
        node.do(ask(number, 300 + number), ask(100 + number, 300))
    reader = node.listen(start=(5, 1))
    node.do(bid(50, 303, 30))
    assert reader.rows() == logged(node, (5, 1))
    assert reader.rows()[0][0] == (5, 1)


def test_a_feed_can_start_at_the_beginning_of_the_log(node):
    assert node.listen(start=(0, 0)).rows() == logged(node)


def test_an_entry_is_encoded_once_for_each_view(node):
    readers = [node.listen(role=Role.OBSERVER, principal=f"o{n}") for n in range(5)]
    readers += [node.listen(role=Role.ADMIN, principal=f"a{n}") for n in range(5)]
    node.do(ask(1, 300))
    assert len({reader.packets[-1] for reader in readers}) == 2


def test_subscribers_that_resume_at_different_sequences_share_packets(node):
    for number in range(1, 11):
        node.do(ask(number, 300))
    first, earlier = node.listen(start=(6, 0)), node.listen(start=(3, 0))
    assert earlier.packets[-1] is first.packets[-1]
    assert (first.rows(), earlier.rows()) == (logged(node, (6, 0)), logged(node, (3, 0)))


def test_only_the_newest_packets_are_cached(node, monkeypatch):
    monkeypatch.setattr("orderbook.server.feeds.packets.MAX_CACHED_BYTES", 10_000)
    live = node.listen()
    for number in range(1, 31):
        node.do(ask(number, 300))
    assert node.listen(start=(30, 0)).packets[1:] == live.packets[-2:]
    late = node.listen(start=(2, 0))
    assert late.packets[1] is not live.packets[1]
    assert late.rows() == live.rows() == logged(node, (2, 0))


def test_entries_that_are_applied_during_a_pause_are_sent_in_one_frame(node, monkeypatch):
    reader = node.listen()
    send_packet = reader.send_packet

    def send_slowly(packet) -> bool:
        node.runtime.now += 0.005
        return send_packet(packet)

    monkeypatch.setattr(reader, "send_packet", send_slowly)
    for number in range(1, 11):
        node.do(ask(number, 300))
    assert len(reader.rows()) == 1
    joined = node.listen(FeedKind.BOOK, pair=PAIR)
    node.do(ask(11, 300))
    node.runtime.advance(0.1)
    assert [len(frame[1]) for frame in reader.frames(FeedFrameKind.EVENTS)] == [1, 10]
    assert reader.rows() == logged(node, (2, 0))
    assert [frame[3] for frame in joined.frames()[1:]] == [[[300, 100, 10]], [[PAIR, 2, 300, 10, 1]]]


def test_a_frame_has_the_time_of_each_entry_and_can_end_within_the_last(node, monkeypatch):
    monkeypatch.setattr("orderbook.server.feeds.view.MAX_ROWS", 3)
    for number in range(1, 5):
        node.do(ask(number, 300), ask(10 + number, 300))
    frames = [json.loads(data) for data in node.listen(start=(2, 0), text=True).data[1:]]
    assert [(frame["index"], frame["time_ms"], frame["times"], frame["next"]) for frame in frames] == [
        (2, 1_000_001, [[2, 1_000_001], [3, 1_000_002]], [3, 1]),
        (3, 1_000_002, [[3, 1_000_002], [4, 1_000_003]], [5, 0]),
        (5, 1_000_004, [[5, 1_000_004]], [6, 0]),
    ]
    packed = node.listen(start=(2, 0)).frames(FeedFrameKind.EVENTS)
    assert [[entry[:2] for entry in frame[1]] for frame in packed] == [frame["times"] for frame in frames]
    assert [frame[2] for frame in packed] == [True, False, False]


def test_a_subscriber_of_the_book_that_is_behind_gets_the_sum_of_the_changes(node):
    for number in range(1, 11):
        node.do(ask(number, 300))
    (frame,) = node.listen(FeedKind.BOOK, start=(2, 0)).frames(FeedFrameKind.LEVELS)
    assert (frame[1], frame[3]) == (node.index, [[PAIR, 2, 300, 100, 10]])


def test_a_subscriber_that_resumes_after_the_last_one_left_during_a_pause_misses_nothing(node, monkeypatch):
    node = LogNode(node.log, FeedOptions(retained_bytes=100 * 256))
    node.follow()
    first = node.listen()

    def send_slowly(packet) -> bool:
        node.runtime.now += 0.005
        return True

    monkeypatch.setattr(first, "send_packet", send_slowly)
    node.do(ask(1, 300))
    first.leave()
    node.do(*(ask(number, 300) for number in range(100, 170)))
    reader = node.listen(start=(3, 0))
    node.do(*(ask(number, 300) for number in range(200, 240)))
    node.runtime.advance(0.1)
    assert reader.rows() == logged(node, (3, 0))


def test_a_large_entry_is_encoded_in_shared_parts_but_changes_the_book_at_once(node):
    events, book = node.listen(), node.listen(FeedKind.BOOK)
    node.do(*(ask(number, 300) for number in range(1, 2501)))
    assert node.listen(start=(2, 7)).packets[-1] is events.packets[-1]
    assert [frame[3] for frame in book.frames(FeedFrameKind.LEVELS)] == [[[PAIR, 2, 300, 25_000, 2500]]]


def test_traders_share_the_frames_of_fills_that_are_not_theirs(node):
    carol, dave, bob = (node.listen(FeedKind.FILLS, principal=n, role=Role.WRITER) for n in ("carol", "dave", "bob"))
    node.do(ask(1, 300), bid(2, 300))
    assert carol.packets[-1] is dave.packets[-1]
    assert [reader.rows()[0][1][11:13] for reader in (carol, bob)] == [("", ""), ("bob", "")]


def test_a_feed_can_be_resumed_within_a_large_entry(node):
    reader = node.listen()
    node.do(*(ask(number, 300) for number in range(1, 2501)))
    frames = reader.frames(FeedFrameKind.EVENTS)
    assert [(len(frame[1][0][2]), frame[2]) for frame in frames] == [(1000, True), (1000, True), (500, False)]
    assert reader.rows() == logged(node, (2, 0))
    text = [json.loads(data) for data in node.listen(start=(2, 0), text=True).data]
    assert [frame["next"] for frame in text] == [[2, 0], [2, 1000], [2, 2000], [3, 0]]
    assert node.listen(start=(2, 1000)).rows() == logged(node, (2, 1000))


def test_a_large_entry_is_sent_as_fast_as_the_subscriber_reads(node):
    node = LogNode(node.log, FeedOptions(ahead_bytes=1_000, mark_every=1000.0, leaderless=10_000.0))
    node.follow()
    node.do(*(ask(number, 300) for number in range(1, 3501)))
    reader = node.listen(start=(2, 0), unread=2_000)
    while reader.rows() != logged(node, (2, 0)):
        before = len(reader.frames(FeedFrameKind.EVENTS))
        reader.queued_bytes = 0
        node.runtime.advance(1.0)
        assert len(reader.frames(FeedFrameKind.EVENTS)) == before + 1


def test_without_subscribers_nothing_is_encoded_or_scheduled(node):
    reader = node.listen()
    reader.leave()
    node.runtime.advance(60)
    assert not node.runtime._heap
    node.log.write([ask(1, 300)])
    node.follow()
    assert not node.runtime._heap
    assert node.feeds.subscribers() == []


@pytest.mark.parametrize("options", [FeedOptions(retained_entries=5), FeedOptions(retained_bytes=5 * 256)])
def test_events_are_sent_to_live_subscribers_before_they_are_dropped(node, options):
    node = LogNode(node.log, options)
    node.follow()
    reader = node.listen()
    for number in range(1, 40):
        node.log.write([ask(number, 300), ask(100 + number, 300)] * (1 + number % 7))
    node.follow()  # in one iteration of the loop
    node.runtime.advance(0)
    assert reader.rows() == logged(node, (2, 0))


def test_views_that_exceed_the_time_slice_are_served_later(node, monkeypatch):
    def slow_clock() -> float:
        node.runtime.now += 0.02  # everything takes 20 ms
        return node.runtime.now

    admins = [node.listen(pair=pair) for pair in (None, PAIR, OTHER)]
    traders = [node.listen(principal="alice", role=Role.WRITER, pair=pair) for pair in (None, PAIR)]
    since = (node.index + 1, 0)
    monkeypatch.setattr(node.runtime, "monotonic", slow_clock)
    node.log.write([ask(1, 300)])
    node.log.write([ask(2, 300)])
    node.follow()
    node.feeds._serve_live()
    assert not all(reader.live for reader in node.feeds.subscribers())
    node.do(ask(3, 300))
    node.runtime.advance(10)
    assert admins[0].rows() == admins[1].rows() == logged(node, since)
    assert traders[0].rows() == traders[1].rows()
    assert len(traders[0].rows()) == 3
    assert all(reader.live for reader in node.feeds.subscribers())


def test_a_gap_names_the_first_available_entry(node):
    node = LogNode(node.log, FeedOptions(retained_entries=10))
    node.follow()
    for number in range(1, 31):
        node.do(ask(number, 300))
    reader = node.listen(start=(5, 0))
    assert reader.frames() == [[FeedFrameKind.GAP, node.index - 9]]
    assert reader.reason == "gap"
    assert node.feeds.subscribers() == []
    assert node.listen(start=(node.index - 9, 0)).rows() == logged(node, (node.index - 9, 0))


def test_events_before_an_installed_snapshot_are_a_gap(node):
    fresh = LogNode()
    live, old = fresh.listen(), fresh.listen(start=(1, 0))
    fresh.install_snapshot_of(node)
    assert live.kinds() == old.kinds() == ["SUBSCRIBED", "GAP"]
    assert live.frames(FeedFrameKind.GAP) == [[FeedFrameKind.GAP, node.index + 1]]
    assert fresh.listen(start=(node.index, 0)).kinds() == ["GAP"]
    reader = fresh.listen(start=(node.index + 1, 0))
    fresh.log = node.log
    fresh.do(ask(1, 300))
    assert [sequence for sequence, _ in reader.rows()] == [(fresh.index, 0)]


def test_a_snapshot_without_missing_events_does_not_interrupt_a_feed():
    log = Log()
    ahead, node = LogNode(log), LogNode(log)
    ahead.define()
    node.follow()
    reader = node.listen()
    node.install_snapshot_of(ahead)
    ahead.do(ask(1, 300))
    node.follow()
    node.runtime.advance(0)
    assert reader.reason is None
    assert reader.rows() == logged(ahead, (2, 0))


def test_events_that_were_applied_before_a_snapshot_are_sent(node):
    other = LogNode(node.log)
    other.follow()
    reader = node.listen()
    node.log.write([ask(1, 300)])
    node.follow()
    other.follow()
    node.install_snapshot_of(other)
    assert len(reader.rows()) == 1
    assert reader.reason is None


def test_a_member_that_applies_its_log_again_disconnects_its_subscribers(node):
    node.do(ask(1, 300))
    reader = node.listen()
    node.group.replica.state = LogNode().group.replica.state  # without a notification
    node.history.clear()
    node.follow()
    assert reader.reason == "stopped"
    node.do(ask(2, 300))
    assert node.listen(start=(0, 0)).rows() == logged(node)


def test_a_member_with_an_older_state_repeats_no_events(node):
    for number in range(1, 5):
        node.do(ask(number, 300))
    reader = node.listen()
    before = LogNode(node.log)
    before.follow(3)
    node.group.replica.state = before.group.replica.state
    node.group.changed()
    node.follow()
    node.runtime.advance(0)
    assert reader.rows() == []
    node.do(ask(5, 300))
    assert [sequence for sequence, _ in reader.rows()] == [(6, 0)]
    assert reader.reason is None


def test_a_token_of_another_incarnation_is_reset(node):
    reader = node.listen(start=(1, 0), incarnation=b"another life....")
    assert reader.frames() == [[FeedFrameKind.RESET, INCARNATION, 1]]
    assert reader.reason == "reset"
    assert node.listen(start=(1, 0), incarnation=INCARNATION).rows() == logged(node)


def test_a_subscriber_can_request_events_that_are_not_applied_yet(node):
    log = node.log
    for number in range(1, 6):
        log.write([ask(number, 300), ask(number + 10, 301)])
    reader = node.listen(start=(4, 1))
    node.follow(3)
    node.runtime.advance(0)
    assert reader.rows() == []
    assert not node.feeds.subscribers()[0].live
    node.follow()
    node.runtime.advance(0)
    assert reader.rows() == logged(node, (4, 1))
    assert node.feeds.subscribers()[0].live


def test_marks_contain_the_position_also_without_visible_events(node):
    reader = node.listen(principal="carol", role=Role.WRITER)
    node.do(ask(1, 300))
    node.log.quiet()
    node.follow()
    node.runtime.advance(1.0)
    assert reader.rows() == []
    assert reader.frames(FeedFrameKind.MARK)[-1] == [FeedFrameKind.MARK, node.index + 1]


def test_a_subscriber_that_stops_reading_falls_behind_and_delays_no_other(node):
    node = LogNode(node.log, FeedOptions(ahead_bytes=1_000))
    node.follow()
    slow, other = node.listen(room=2_000), node.listen()
    slow.reading = False
    for number in range(1, 101):
        node.do(ask(number, 300))
    assert other.rows() == logged(node, (2, 0))
    assert [subscriber.live for subscriber in node.feeds.subscribers()] == [False, True]
    slow.reading, slow.queued_bytes = True, 0
    node.runtime.advance(0.1)
    assert (slow.reason, slow.rows()) == (None, other.rows())


def test_a_subscriber_with_a_closed_connection_is_removed(node):
    node.listen().close("closed")
    node.do(ask(1, 300))
    assert node.feeds.subscribers() == []


def test_a_subscriber_that_is_behind_gets_no_more_than_it_reads(node):
    options = FeedOptions(ahead_bytes=1_000, mark_every=1000.0, leaderless=10_000.0)
    node = LogNode(node.log, options)
    node.follow()
    for number in range(1, 201):
        node.do(ask(number, 300))
    reader = node.listen(start=(2, 0), unread=2_000)
    node.runtime.advance(1.0)
    assert reader.rows() == []
    while reader.rows() != logged(node, (2, 0)):
        before = len(reader.data)
        reader.queued_bytes = 0
        node.runtime.advance(1.0)
        assert len(reader.data) > before
        assert reader.queued_bytes < 2_000
    assert node.feeds.subscribers()[0].live


def test_subscribers_that_are_behind_are_served_in_turn(node, monkeypatch):
    def slow_clock() -> float:
        node.runtime.now += 0.002
        return node.runtime.now

    for number in range(1, 31):
        node.do(ask(number, 300))
    monkeypatch.setattr(node.runtime, "monotonic", slow_clock)
    monkeypatch.setattr("orderbook.server.feeds.packets.EXCERPT_EVENTS", 1)
    monkeypatch.setattr(node, "_run", lambda: None)
    readers = [node.listen(start=(2, 0)) for _ in range(3)]
    slices = 0
    while not all(reader.live for reader in node.feeds.subscribers()):
        node.feeds._end_rest()
        node.feeds._serve()
        slices += 1
        sent = [len(reader.rows()) for reader in readers]
        assert max(sent) - min(sent) < 10
    assert slices > 10
    assert all(reader.rows() == logged(node, (2, 0)) for reader in readers)


def test_a_subscriber_whose_next_events_are_dropped_is_a_slow_consumer(node):
    node = LogNode(node.log, FeedOptions(retained_entries=10, ahead_bytes=0))
    node.follow()
    node.do(ask(1, 300))
    reader = node.listen(start=(2, 0), unread=100)
    for number in range(2, 30):
        node.do(ask(number, 300))
    assert reader.reason == "slow_consumer"
    assert reader.rows() == []
    assert node.feeds.statistics.slow_consumers == 1


@pytest.mark.parametrize("phase", [Phase.QUARANTINED, Phase.HALTED, Phase.STOPPED])
def test_a_member_that_may_have_a_wrong_state_serves_no_feeds(node, phase):
    reader = node.listen()
    node.log.write([ask(1, 300)])
    node.follow()
    node.group.replica.phase = phase
    node.group.changed()
    node.runtime.advance(5)
    assert reader.reason == phase.value
    assert reader.rows() == []
    with pytest.raises(Unavailable, match=phase.value):
        node.listen()


def test_a_member_that_still_applies_its_log_does_not_call_a_pair_unknown(node):
    node.group.replica.is_readable = False
    with pytest.raises(Unavailable, match="not_online"):
        node.listen(pair="NEW/USDC", start=(1, 1))


def test_a_member_without_a_group_is_unavailable(node):
    node.group.replica = None
    with pytest.raises(Unavailable, match="not_online"):
        node.listen()


def test_subscribers_are_disconnected_after_a_long_time_without_a_leader(node):
    reader = node.listen()
    node.group.replica.leader = 0
    node.runtime.advance(4.9)
    assert reader.reason is None
    node.group.replica.leader = 2
    node.runtime.advance(1.0)
    node.group.replica.leader = 0
    node.runtime.advance(4.0)
    assert reader.reason is None
    node.runtime.advance(3.0)
    assert reader.reason == "not_online"


def test_close_sends_the_position_to_resume_from(node):
    reader = node.listen()
    node.log.write([ask(1, 300)])
    node.follow()
    node.feeds.close()
    assert reader.reason == "going_away"
    assert len(reader.rows()) == 1
    assert reader.frames()[-1] == [FeedFrameKind.MARK, node.index + 1]
    node.runtime.advance(5)
    assert not node.runtime._heap


def test_an_unknown_pair_is_named(node):
    for kind in FeedKind:
        with pytest.raises(FeedNotFound, match="no pair XRP/USDC") as refused:
            node.listen(kind, pair="XRP/USDC")
        assert refused.value.code == "unknown_pair"


def test_other_state_machines_have_only_events_for_admins():
    node = LogNode(machine=Counter())
    with pytest.raises(FeedNotFound, match="counter"):
        node.listen(FeedKind.FILLS)
    with pytest.raises(FeedNotFound, match="for admins and auditors"):
        node.listen(role=Role.WRITER)
    assert node.listen().kinds() == ["SUBSCRIBED"]


def test_a_feed_of_the_book_starts_with_all_levels(node):
    node.do(ask(1, 300), ask(2, 300, 5), ask(3, 310), bid(4, 290), bid(5, 300, 3))
    reader = node.listen(FeedKind.BOOK, pair=PAIR)
    assert reader.frames(FeedFrameKind.BOOK) == [
        [FeedFrameKind.BOOK, PAIR, [[290, 10, 1]], [[300, 12, 2], [310, 10, 1]], 0]
    ]
    node.do(bid(6, 310, 13), ask(7, 305))
    assert reader.frames(FeedFrameKind.LEVELS) == [
        [
            FeedFrameKind.LEVELS,
            node.index,
            1_000_002,
            [[PAIR, 2, 300, -12, -2], [PAIR, 2, 310, -1, 0], [PAIR, 2, 305, 10, 1]],
            {},
        ]
    ]
    node.do(ask(8, 305, pair=OTHER))
    assert len(reader.frames(FeedFrameKind.LEVELS)) == 1


def test_a_book_feed_of_all_pairs_has_a_snapshot_of_each(node):
    reader = node.listen(FeedKind.BOOK)
    assert [frame[1] for frame in reader.frames(FeedFrameKind.BOOK)] == [PAIR, OTHER]


def test_a_book_feed_that_resumes_has_no_snapshot_and_all_changes(node):
    whole, depth, resumed = node.listen(FeedKind.BOOK), Depth(), Depth()
    node.do(ask(1, 300), bid(2, 290))
    token = node.index + 1
    middle = whole.frames()
    node.do(bid(3, 301, 4))
    node.do(ask(4, 290, 5))
    for frame in whole.frames():
        follow(depth, frame)
    for frame in middle + node.listen(FeedKind.BOOK, start=(token, 0)).frames(FeedFrameKind.LEVELS):
        follow(resumed, frame)
    assert depth.side(PAIR, "bid") == resumed.side(PAIR, "bid") == [(290, 5, 1)]
    assert depth.side(PAIR, "ask") == resumed.side(PAIR, "ask") == [(300, 6, 1)]


def follow(depth: Depth, frame: list) -> None:
    if frame[0] == FeedFrameKind.BOOK:
        depth.apply(BookSnapshot((0, 0), *frame[1:]))
    elif frame[0] == FeedFrameKind.LEVELS:
        changes = [(pair, Side.of(side), *rest) for pair, side, *rest in frame[3]]
        depth.apply(BookDelta((frame[1], 0), frame[2], changes))


@pytest.mark.parametrize(
    "request_",
    [{}, {"kind": FeedKind.FILLS, "pair": PAIR}, {"kind": FeedKind.BOOK}, {"kind": FeedKind.BOOK, "oldest": True}],
)
def test_a_member_that_is_catching_up_rejects_feeds_from_the_present(node, request_):
    """Otherwise the feed would start with events from before the subscription."""
    node.group.is_online = False
    with pytest.raises(Unavailable, match="not_online"):
        node.listen(**request_)
    assert node.listen(start=(1, 1)).rows() == logged(node, (1, 1))
    assert node.listen(oldest=True).rows() == logged(node)
    node.group.is_online = True
    assert node.listen(**request_).kinds()[0] == "SUBSCRIBED"


def test_json_frames_have_the_same_content(node):
    text = [node.listen(kind, text=True) for kind in (FeedKind.EVENTS, FeedKind.BOOK)]
    node.do(ask(1, 300))
    node.do(bid(2, 300, 4))
    node.runtime.advance(0.6)
    events, book = ([json.loads(data) for data in reader.data] for reader in text)
    assert events[0] == {"type": "subscribed", "incarnation": INCARNATION.hex(), "next": [2, 0]}
    assert events[1]["events"][0]["event"] == "accepted"
    assert events[1]["events"][0]["side"] == "ask"
    assert events[2]["events"][1]["sequence"] == [3, 1]
    assert events[2]["next"] == [4, 0]
    assert events[-1] == {"type": "mark", "next": [4, 0]}
    assert book[1] == {"type": "book", "pair": PAIR, "bids": [], "asks": [], "revision": 0}
    assert (book[-2]["index"], book[-2]["time_ms"], book[-2]["next"]) == (3, 1_000_002, [4, 0])
    assert book[-2]["changes"] == [{"pair": PAIR, "side": "ask", "price": 300, "quantity": -4, "orders": 0}]
    gap = node.listen(text=True, start=(1, 0), incarnation=b"another life....")
    assert json.loads(gap.data[0]) == {"type": "reset", "incarnation": INCARNATION.hex(), "first": [1, 0]}


def test_statistics_contain_each_subscriber_and_its_lag(node):
    node.listen(FeedKind.FILLS, principal="alice", role=Role.WRITER, pair=PAIR)
    node.do(ask(1, 300))
    node.listen(start=(1, 0))
    node.do(bid(2, 300))
    alice, root = sorted(node.feeds.subscribers())
    assert (alice.principal, alice.kind, alice.pair, alice.live, alice.lag) == ("alice", "fills", PAIR, True, 0)
    assert (root.kind, root.live) == ("events", True)
    assert (node.feeds.statistics.subscribed, node.feeds.statistics.resumes) == (2, 1)
    node.log.write([ask(3, 300)])
    node.follow()
    assert [consumer.lag for consumer in node.feeds.subscribers()] == [1, 1]
    node.feeds.options = node.feeds.options._replace(ahead_bytes=0)
    node.listen(start=(2, 0), unread=100)
    behind = [consumer for consumer in node.feeds.subscribers() if not consumer.live]
    assert [(consumer.lag, consumer.queued_bytes > 100) for consumer in behind] == [(3, True)]
