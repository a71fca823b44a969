import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from orderbook.protocol.feed_frames import FIELDS, FeedFrameKind, MalformedFeedFrame, pack_feed_frame, unpack_feed_frame

SAMPLES = {
    FeedFrameKind.SUBSCRIBED: [b"i" * 16, 7, 3],
    FeedFrameKind.EVENTS: [[[7, 1_000, [[0, [1, 0, "x"]], [4, [3, 1]]]], [9, 1_001, [[0, [1]]]]], False],
    FeedFrameKind.BOOK: ["ETH/USDC", [[10, 5, 1]], [], 0],
    FeedFrameKind.LEVELS: [7, 1_000, [["ETH/USDC", 1, 10, -5, -1]], {"ETH/USDC": 1}],
    FeedFrameKind.MARK: [8],
    FeedFrameKind.GAP: [4],
    FeedFrameKind.RESET: [b"i" * 16, 4],
}


@pytest.mark.parametrize("kind", list(FeedFrameKind))
def test_frames_are_decoded_with_appended_fields(kind):
    assert unpack_feed_frame(pack_feed_frame(kind, *SAMPLES[kind])) == [kind, *SAMPLES[kind]]
    assert unpack_feed_frame(pack_feed_frame(kind, *SAMPLES[kind], "news")) == [kind, *SAMPLES[kind], "news"]


def test_a_kind_of_a_later_version_is_ignored():
    assert unpack_feed_frame(msgpack.packb([99, "news"])) is None


@pytest.mark.parametrize("kind", list(FeedFrameKind))
def test_the_error_names_the_kind_and_the_field(kind):
    with pytest.raises(MalformedFeedFrame, match=kind.name):
        unpack_feed_frame(pack_feed_frame(kind, *SAMPLES[kind][:-1]))
    for position, wanted in enumerate(FIELDS[kind]):
        for wrong in (None, -1, 1.5):
            fields = list(SAMPLES[kind])
            fields[position] = wrong
            with pytest.raises(MalformedFeedFrame, match=f"field {position} of {kind.name}"):
                unpack_feed_frame(pack_feed_frame(kind, *fields))
        assert wanted in (int, str, bytes, list, bool, dict)


@pytest.mark.parametrize(
    ("kind", "rows"),
    [
        (FeedFrameKind.EVENTS, []),
        (FeedFrameKind.EVENTS, [5]),
        (FeedFrameKind.EVENTS, [[0, []]]),
        (FeedFrameKind.EVENTS, [[1, [1]], [1, [1]]]),
        (FeedFrameKind.EVENTS, [["0", [1]]]),
        (FeedFrameKind.LEVELS, [["ETH/USDC", 1, 10, -5]]),
        (FeedFrameKind.LEVELS, [["ETH/USDC", 1, 10, -5, True]]),
    ],
)
def test_malformed_rows_are_rejected(kind, rows):
    fields = ([[1, 1, rows]], False) if kind is FeedFrameKind.EVENTS else (1, 1, rows, {})
    with pytest.raises(MalformedFeedFrame, match="row"):
        unpack_feed_frame(pack_feed_frame(kind, *fields))


@pytest.mark.parametrize(
    "heads", [[], [[1]], [[-1, 1]], [[1, -1]], [[1 << 63, 1]], [[None, 1]], [[1, 1.5]], [[2, 1], [2, 1]]]
)
def test_entries_need_a_rising_index_and_a_time(heads):
    with pytest.raises(MalformedFeedFrame, match="row"):
        unpack_feed_frame(pack_feed_frame(FeedFrameKind.EVENTS, [[*head, [[0, [1]]]] for head in heads], False))


def test_malformed_rows_of_a_book_are_rejected():
    for bids, asks in (([[1, 2]], []), ([], [[1, 2, "3"]])):
        with pytest.raises(MalformedFeedFrame, match="row of BOOK"):
            unpack_feed_frame(pack_feed_frame(FeedFrameKind.BOOK, "ETH/USDC", bids, asks, 0))


@pytest.mark.parametrize("value", [[], 5, ["x"], [True], None, {}])
def test_other_values_are_malformed(value):
    with pytest.raises(MalformedFeedFrame):
        unpack_feed_frame(msgpack.packb(value))


@given(st.binary(max_size=200))
def test_arbitrary_bytes_are_decoded_or_malformed(data):
    try:
        frame = unpack_feed_frame(data)
    except MalformedFeedFrame:
        return
    assert frame is None or frame[0] in list(FeedFrameKind)


@pytest.mark.parametrize(("valid", "invalid"), [(0, -1), (2**63 - 1, 2**63)])
def test_indexes_and_times_have_63_bits(valid, invalid):
    assert unpack_feed_frame(pack_feed_frame(FeedFrameKind.EVENTS, [[valid, valid, [[0, [1]]]]], False))
    with pytest.raises(MalformedFeedFrame):
        unpack_feed_frame(pack_feed_frame(FeedFrameKind.MARK, invalid))
