"""JSON that is written from the bytes of events equals the encoded result of ``to_json``, byte for byte."""

from typing import Any

import msgspec
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from orderbook.book import EventKind, to_json
from orderbook.book.messages.raw_events import LAYOUTS, enum_in
from orderbook.book.reads.event_json import event_json, results_json
from raftgroup.state_machine import RawEvent

NUMBERS = st.integers(0, 2**63 - 1) | st.sampled_from([0, 9, 10, 127, 128, 255, 256, 65_536, 2**32])


def values_of(hint: Any) -> st.SearchStrategy[Any]:
    if enum := enum_in(hint):
        return st.sampled_from([0, *(member.code for member in enum)])
    return {str: st.text(max_size=40), bool: st.booleans()}.get(hint, NUMBERS | st.just(-1))


EVENTS = st.one_of(
    st.tuples(st.just(kind), NUMBERS, *map(values_of, layout.types.values())) for kind, layout in LAYOUTS.items()
)


@given(EVENTS, NUMBERS, NUMBERS)
@example((EventKind.HALTED, -1, "x" * 256), 1, 0)
@example((EventKind.HALTED, 0, "é" * 65_536), 1, 0)
@example((EventKind.SUSPENDED, 0, "a\\", 'b"', True), 1, 0)
@example((EventKind.CONFIGURED, 0, "\x1f", -1, 0, 5), 1, 0)
def test_any_event(event: RawEvent, index: int, ordinal: int) -> None:
    assert event_json(event, index, ordinal) == msgspec.json.encode(to_json(event, sequence=(index, ordinal)))


@pytest.mark.parametrize(
    ("offsets", "ordinals"),
    [([], []), ([None, -1], []), ([-1, 0, None, 0, 1], [[8, 10], [11]]), ([None, 1, 3, None], [[], [8], [], [9]])],
)
def test_results_have_the_visible_events_of_each_command(offsets: list[Any], ordinals: list[list[int]]) -> None:
    events = [None if offset is None else (EventKind.KILLED, offset) for offset in offsets]
    expected = [[{"event": "killed", "sequence": [5, ordinal]} for ordinal in each] for each in ordinals]
    assert results_json(events, 5, 7) == msgspec.json.encode(expected)
