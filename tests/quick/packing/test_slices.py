"""Feeds read a large entry in slices."""

import msgpack
import pytest

from raftgroup.packing import PackedEvents


@pytest.mark.parametrize("part", [slice(None), slice(1, 3), slice(-2, None), slice(3, 1), slice(2, 9), slice(0, 4, 2)])
def test_a_slice_of_packed_events_equals_that_of_a_list(part):
    events = [(1, offset, "name") for offset in range(5)]
    assert PackedEvents(b"".join(map(msgpack.packb, events)), 5, 0)[part] == events[part]


def test_a_slice_of_packed_events_does_not_decode_the_others():
    invalid_text = b"\x91\xa1\xff"
    assert PackedEvents(invalid_text + b"\x91\x07" + invalid_text, 3, 0)[1:2] == [(7,)]
