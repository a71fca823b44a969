from unittest.mock import patch

from hypothesis import given
from hypothesis import strategies as st

from orderbook.server.feeds.recent_events import EVENT_BYTES, RecentEvents
from support.histories import histories

EVENT = (1, 0)


def indexes(ring: RecentEvents, start: int = 0) -> list[int]:
    return [entry.log_index for entry in ring.after(start)]


def test_entries_without_events_are_not_stored():
    ring = RecentEvents(100, 1 << 20)
    ring.record(1, 0, [EVENT])
    ring.record(2, 0, [])
    ring.record(3, 0, [EVENT])
    assert (indexes(ring), ring.first, ring.last, len(ring)) == ([1, 3], 1, 3, 2)
    assert indexes(ring, 2) == [3]


def test_the_number_of_indexes_is_limited():
    ring = RecentEvents(10, 1 << 20)
    for index in range(1, 31):
        ring.record(index, 0, [EVENT])
    assert indexes(ring) == list(range(21, 31))
    assert ring.first == 21


def test_the_size_is_limited_but_the_newest_entry_stays():
    ring = RecentEvents(1000, 5 * EVENT_BYTES)
    for index in range(1, 5):
        ring.record(index, 0, [EVENT, EVENT])
    assert (indexes(ring), ring.first) == ([3, 4], 3)
    ring.record(5, 0, [EVENT] * 50)
    assert (indexes(ring), ring.first) == ([5], 5)


def test_the_size_limit_is_used_completely():
    ring = RecentEvents(1000, 6 * EVENT_BYTES)
    for index in (1, 2, 3):
        ring.record(index, 0, [EVENT, EVENT])
    assert (indexes(ring), ring.first) == ([1, 2, 3], 1)


def test_restart_removes_everything():
    ring = RecentEvents(1000, 1 << 20)
    ring.record(1, 0, [EVENT])
    ring.restart(50)
    assert (indexes(ring), ring.first, ring.last, ring.events) == ([], 50, 49, 0)


@given(histories(st.integers(0, 5), 300), st.integers(1, 50), st.integers(1, 60))
def test_all_events_from_first_on_are_stored(sizes, most_indexes, most_events):
    ring = RecentEvents(most_indexes, most_events * EVENT_BYTES)
    with patch("orderbook.server.feeds.recent_events._MIN_FREE_SLOTS", 3):
        for index, size in enumerate(sizes, start=1):
            ring.record(index, 0, [EVENT] * size)
            assert ring.first >= index + 1 - most_indexes
            assert len(ring._entries) <= 2 * len(ring) + 5
    there = [index for index, size in enumerate(sizes, start=1) if size and index >= ring.first]
    assert indexes(ring) == there
    assert ring.events == sum(sizes[index - 1] for index in there)
    assert ring.events <= most_events or len(there) == 1
    assert ring.last == len(sizes)
