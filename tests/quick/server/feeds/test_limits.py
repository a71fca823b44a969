"""The limits of feeds at their exact values, on a virtual clock."""

import pytest

from orderbook.protocol.feed_frames import FeedKind
from orderbook.server.feeds.packets import PacketCache
from orderbook.server.feeds.recent_events import RecentEvents
from support.streams.log_node import LogNode, ask

MIB = 1 << 20


@pytest.fixture
def node():
    node = LogNode()
    node.define()
    return node


def reader_after_a_round(node, seconds, events):
    """Send ``events`` in a round that takes ``seconds``, and apply one more."""
    reader = node.listen()

    def send_slowly_once(packet):
        del reader.send_packet
        node.runtime.now += seconds
        return reader.send_packet(packet)

    reader.send_packet = send_slowly_once
    node.do(*[ask(None, 300)] * events)
    node.runtime.now = seconds  # ``advance`` has set the clock back
    node.do(ask(None, 300))
    return reader


@pytest.mark.parametrize(("seconds", "pause"), [(0.005, 0.03), (0.02, 0.08)])
def test_the_pause_after_a_round_is_six_times_as_long_and_at_most_80_ms(node, seconds, pause):
    reader = reader_after_a_round(node, seconds, 1)
    assert node.runtime.advance_until(lambda: len(reader.rows()) == 2, 1)
    assert node.runtime.now == pytest.approx(seconds + pause)


@pytest.mark.parametrize(("events", "received"), [(1999, 1999), (2000, 2001)])
def test_no_pause_follows_a_round_of_2000_events(node, events, received):
    assert len(reader_after_a_round(node, 0.005, events).rows()) == received


def test_subscribers_that_are_behind_rest_as_long_as_their_slice_took(node, monkeypatch):
    monkeypatch.setattr("orderbook.server.feeds.packets.EXCERPT_EVENTS", 1)
    for _ in range(3):
        node.do(ask(None, 300))
    send, began = node.feeds._send, []

    def send_slowly(subscription, packet):
        if packet.next != subscription.position:
            began.append(node.runtime.now)
            node.runtime.now += 0.01
        return send(subscription, packet)

    monkeypatch.setattr(node.feeds, "_send", send_slowly)
    reader = node.listen(start=(2, 0))
    assert node.runtime.advance_until(lambda: len(reader.rows()) == 3, 1)
    assert began == pytest.approx([0, 0.02, 0.04])


@pytest.mark.parametrize(("kind", "limit"), [(FeedKind.EVENTS, MIB), (FeedKind.BOOK, 32 << 10)])
def test_a_subscriber_gets_more_when_its_queue_has_shrunk_to_the_limit(node, kind, limit):
    reader = node.listen(kind)
    reader.data.clear()
    reader.queued_bytes = limit + 1
    node.do(ask(1, 300))
    assert not reader.data
    reader.queued_bytes = limit
    node.runtime.advance(0.02)
    assert len(reader.data) == 1


def recent_events(sizes, max_bytes=1 << 40):
    recent = RecentEvents(1000, max_bytes)
    for index, size in enumerate(sizes, start=1):
        recent.record(index, 0, [(1, 0)] * size)
    return recent


def test_old_events_are_dropped_only_until_the_others_fit():
    assert recent_events([1, 1, 1, 2], max_bytes=3 * 256).first == 3


@pytest.mark.parametrize(
    ("sizes", "start", "end"),
    [
        ([999, 1, 1], (1, 0), (3, 0)),
        ([2000], (1, 0), (2, 0)),
        ([2001], (1, 1999), (1, 2000)),
        ([4000], (1, 2000), (2, 0)),
        ([4001], (1, 2000), (1, 4000)),
        ([1, 2001], (1, 0), (2, 2000)),
    ],
)
def test_an_excerpt_ends_after_1000_events_or_within_an_entry_at_a_multiple_of_2000(sizes, start, end):
    assert PacketCache(recent_events(sizes), MIB, False).excerpt(start, len(sizes)).end == end


def test_beyond_16_mebibytes_the_oldest_excerpt_is_dropped():
    cache = PacketCache(recent_events([2000] * 33), MIB, False)
    excerpts = {index: cache.excerpt((index, 0), 33) for index in range(1, 34)}
    assert [index for index in reversed(excerpts) if cache.excerpt((index, 0), 33) is not excerpts[index]] == [1]
