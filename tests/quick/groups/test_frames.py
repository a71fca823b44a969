import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import astuple

from raftgroup.groups.frames import Frame, FrameKind, LogEnd, MalformedFrame, pack_frame, unpack_frame
from raftgroup.raft.messages import TimeoutNow
from support.too_deep import frames_with_one_too_deep

INCARNATION = b"i" * 16
SAMPLES = {
    FrameKind.ANNOUNCE: (["a", 1],),
    FrameKind.RAFT: (123, 1, None, [TimeoutNow(2)], 1 << 30, 7),
    FrameKind.PROPOSE: ([b"x"],),
    FrameKind.PROPOSED: ([[1, 2, 3]],),
    FrameKind.SNAPSHOT_CHUNK: ([1, 2], 0, b"x"),
    FrameKind.SNAPSHOT_PROGRESS: (1, 2, None),
    FrameKind.LOG_END_WANTED: (),
    FrameKind.LOG_END: (3, 4),
    FrameKind.MEMBERS_WANTED: (["a"], ["b"], 7),
    FrameKind.MEMBERS_REJECTED: ("the leader has changed",),
}


@pytest.mark.parametrize("kind", list(FrameKind))
def test_each_kind_survives_encoding(kind):
    frame = unpack_frame(pack_frame(kind, INCARNATION, 4, 5, *SAMPLES[kind]))
    assert astuple(frame) == (INCARNATION, 4, 5, *SAMPLES[kind])


def test_a_later_version_may_append_fields_and_kinds():
    assert unpack_frame(msgpack.packb([99, INCARNATION, 1, 2, "news"])) is None
    frame = unpack_frame(pack_frame(FrameKind.PROPOSE, INCARNATION, 4, 5, [b"x"], "news"))
    assert frame is not None
    assert frame.proposals == [b"x"]


@pytest.mark.parametrize("kind", [kind for kind in FrameKind if SAMPLES[kind]])
def test_a_missing_or_wrong_field_names_the_kind(kind):
    name = kind.name.title().replace("_", "")
    with pytest.raises(MalformedFrame, match=name):
        unpack_frame(pack_frame(kind, INCARNATION, 4, 5, *SAMPLES[kind][:-1]))
    wrong = [1.5] * len(SAMPLES[kind])
    with pytest.raises(MalformedFrame, match=name):
        unpack_frame(pack_frame(kind, INCARNATION, 4, 5, *wrong))


@pytest.mark.parametrize(
    "values", [[], 5, [1, INCARNATION, 1], ["x", INCARNATION, 1, 2], [2, b"short", 1, 2], [2, INCARNATION, -1, 2]]
)
def test_a_malformed_header_is_rejected(values):
    with pytest.raises(MalformedFrame):
        unpack_frame(msgpack.packb(values))


def test_the_maximum_size_is_accepted(monkeypatch):
    most = (1 << 63) - 1
    packed = pack_frame(FrameKind.LOG_END, b"", most, most, *SAMPLES[FrameKind.LOG_END])
    monkeypatch.setattr("raftgroup.groups.frames.MAX_FRAME_BYTES", len(packed))
    assert unpack_frame(packed) == LogEnd(b"", most, most, *SAMPLES[FrameKind.LOG_END])
    with pytest.raises(MalformedFrame, match=f"the limit is {len(packed)}"):
        unpack_frame(packed + b"x")


@given(st.binary(max_size=300))
def test_any_bytes_are_decoded_or_raise_a_documented_error(data):
    try:
        frame = unpack_frame(data)
    except MalformedFrame:
        return
    assert frame is None or isinstance(frame, Frame)


def test_a_deeply_nested_value_is_malformed() -> None:
    values = [FrameKind.LOG_END, INCARNATION, 4, 5, *SAMPLES[FrameKind.LOG_END]]
    assert unpack_frame(msgpack.packb(values))
    for frame in frames_with_one_too_deep(values):
        with pytest.raises(MalformedFrame):
            unpack_frame(frame)
