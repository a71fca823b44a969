import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftgroup.streams.frames import (
    FIELDS,
    MalformedTopicFrame,
    TopicFrameKind,
    pack_topic_frame,
    unpack_topic_frame,
)

SAMPLES = {
    TopicFrameKind.OFFER: [7, "Order"],
    TopicFrameKind.WITHDRAW: [7],
    TopicFrameKind.SUBSCRIBE: [7, 3],
    TopicFrameKind.UNSUBSCRIBE: [7, 3, "closed"],
    TopicFrameKind.MESSAGE: [7, 3, 1, b"bytes"],
    TopicFrameKind.END: [7, 3, "slow_consumer"],
    TopicFrameKind.SUBSCRIBED: [7, 3],
}


@pytest.mark.parametrize("kind", list(TopicFrameKind))
def test_frames_are_decoded_without_appended_fields(kind):
    assert unpack_topic_frame(pack_topic_frame(kind, *SAMPLES[kind])) == [kind, *SAMPLES[kind]]
    assert unpack_topic_frame(pack_topic_frame(kind, *SAMPLES[kind], "news")) == [kind, *SAMPLES[kind]]
    assert unpack_topic_frame(msgpack.packb([99, "news"])) is None


@pytest.mark.parametrize("kind", list(TopicFrameKind))
def test_the_error_names_the_kind_and_the_field(kind):
    with pytest.raises(MalformedTopicFrame, match=kind.name):
        unpack_topic_frame(pack_topic_frame(kind, *SAMPLES[kind][:-1]))
    for position in range(len(FIELDS[kind])):
        for wrong in (None, -1, True, "x" * 257):
            fields = list(SAMPLES[kind])
            fields[position] = wrong
            with pytest.raises(MalformedTopicFrame, match=f"field {position} of {kind.name}"):
                unpack_topic_frame(pack_topic_frame(kind, *fields))


def test_the_largest_allowed_values_are_accepted():
    fields = [(1 << 63) - 1, "\u00e9" * 128]
    assert unpack_topic_frame(pack_topic_frame(TopicFrameKind.OFFER, *fields)) == [TopicFrameKind.OFFER, *fields]


@pytest.mark.parametrize("value", [[], 5, ["x"], [True], None, {}])
def test_other_values_are_malformed(value):
    with pytest.raises(MalformedTopicFrame):
        unpack_topic_frame(msgpack.packb(value))


@given(st.binary(max_size=200))
def test_arbitrary_bytes_are_decoded_or_malformed(data):
    try:
        frame = unpack_topic_frame(data)
    except MalformedTopicFrame:
        return
    assert frame is None or frame[0] in list(TopicFrameKind)


@pytest.mark.parametrize("fields", [(2**63, ""), (0, "\u00e9" * 128 + "x")], ids=["number", "name"])
def test_the_next_larger_values_are_rejected(fields):
    assert unpack_topic_frame(pack_topic_frame(TopicFrameKind.OFFER, 0, ""))
    with pytest.raises(MalformedTopicFrame):
        unpack_topic_frame(pack_topic_frame(TopicFrameKind.OFFER, *fields))
