import tracemalloc

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import Raw
from msgspec.structs import astuple

from orderbook.protocol.order_frames import (
    AnswerReply,
    Batch,
    DoneReply,
    MalformedRequest,
    ReplyKind,
    RequestFrame,
    RequestKind,
    join_replies,
    pack,
    unpack_replies,
    unpack_request,
)
from raftgroup.sessions.envelope import MAX_BODY_BYTES, MAX_COMMANDS
from support.too_deep import frames_with_one_too_deep

REQUESTS = [
    (RequestKind.OPEN, (30_000, False)),
    (RequestKind.BATCH, (12, 1, 3, 0, b"body")),
    (RequestKind.KEEP_ALIVE, (12, 3)),
    (RequestKind.CLOSE, (12,)),
]


def values_of(data):
    frame = unpack_request(data)
    return [frame.__struct_config__.tag, *astuple(frame)][:7]


@pytest.mark.parametrize(("kind", "fields"), REQUESTS)
def test_requests_are_decoded_and_appended_fields_are_ignored(kind, fields):
    assert values_of(pack(kind, 9, *fields)) == [kind, 9, *fields]
    assert values_of(pack(kind, 9, *fields, "news"))[: 2 + len(fields)] == [kind, 9, *fields]


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ([9, 1], "kind must be one of 1 \\(OPEN\\)"),
        ([], "array"),
        ([2], "BATCH must have the fields"),
        ([2, -1, 1, 1, 1, 0, b""], "request must be an integer"),
        ([2, 1, 1, 1], "BATCH must have the fields request, session, first, commands, acked, body"),
        ([2, 1, 1.5, 1, 1, 0, b""], "session must be an integer"),
        ([2, 1, True, 1, 1, 0, b""], "session must be an integer"),
        ([2, 1, 1, 1, 0, 0, b""], "commands must be an integer from 1 to 4096"),
        ([2, 1, 1, 1, 5000, 0, b""], "commands must be an integer from 1 to 4096"),
        ([2, 1, 1, 1, 1, 0, b"x" * 1_048_577], "body must be at most 1048576 bytes"),
        ([2, 1, 1, 1, 1, 0, "text"], "body"),
        ([1, 1, 5, 1], "cancel_on_close must be true or false"),
    ],
)
def test_the_error_names_the_field_and_the_allowed_values(values, message):
    with pytest.raises(MalformedRequest, match=message):
        unpack_request(msgpack.packb(values))


def test_the_largest_allowed_values_are_accepted():
    most = (1 << 63) - 1
    fields = [most, most, MAX_COMMANDS, most, b"x" * MAX_BODY_BYTES]
    assert values_of(pack(RequestKind.BATCH, most, *fields)) == [RequestKind.BATCH, most, *fields]
    fields[2] = 1
    assert values_of(pack(RequestKind.BATCH, 0, *fields))[4] == 1


@given(st.binary(max_size=200))
def test_arbitrary_bytes_are_decoded_or_malformed(data):
    try:
        frame = unpack_request(data)
    except MalformedRequest:
        return
    assert isinstance(frame, RequestFrame)


def test_replies_are_decoded():
    assert unpack_replies(pack(ReplyKind.ANSWER, 4, 100, 2, [(1, 0)])) == [AnswerReply(4, 100, 2, [[1, 0]])]
    with pytest.raises(ValueError, match="malformed reply"):
        unpack_replies(pack(ReplyKind.ANSWER, 4))


@pytest.mark.parametrize("value", [[], {}, None, True, 2.0, "2"])
@pytest.mark.parametrize("place", [0, 1, 2, 3])
def test_a_reply_with_a_field_of_the_wrong_type_is_rejected(place, value):
    values = [int(ReplyKind.ANSWER), 4, 100, 2, []]
    values[place] = value
    with pytest.raises(ValueError, match=r"reply|ANSWER"):
        unpack_replies(msgpack.packb(values))


def test_a_deeply_nested_value_is_malformed() -> None:
    values = [RequestKind.BATCH, 7, 12, 1, 3, 0, b"body"]
    assert unpack_request(msgpack.packb(values))
    for frame in frames_with_one_too_deep(values):
        with pytest.raises(MalformedRequest):
            unpack_request(frame)


@pytest.mark.parametrize("appended", [[{}] * 100_000, [[[{}] * 40] * 40] * 40], ids=["long", "nested"])
def test_very_many_appended_values_are_skipped_without_decoding(appended) -> None:
    close, batch = pack(RequestKind.CLOSE, 1, 12, appended), pack(RequestKind.BATCH, 1, 12, 1, 1, 0, b"", appended)
    tracemalloc.start()
    try:
        assert unpack_request(close).session == 12
        assert type(unpack_request(batch).trace_context()) is bytes
        assert tracemalloc.get_traced_memory()[1] < 10 * len(batch)  # an empty dict takes 64 bytes
    finally:
        tracemalloc.stop()


def test_several_replies_share_a_frame_without_nesting():
    first, second = pack(ReplyKind.DONE, 1), pack(ReplyKind.DONE, 2)
    assert join_replies([first]) == first
    both = join_replies([first, second])
    assert msgpack.unpackb(both) == [7, 0, [[3, 1], [3, 2]]]
    assert unpack_replies(both) == [DoneReply(1), DoneReply(2)]
    with pytest.raises(ValueError, match="malformed reply"):
        unpack_replies(join_replies([both, first]))


@pytest.mark.parametrize(("size", "kind"), [(8192, str), (8193, bytes)])
def test_metadata_is_decoded_up_to_8192_bytes(size, kind):
    assert type(Batch(1, 1, 1, 1, 0, b"", Raw(msgpack.packb("x" * (size - 3)))).trace_context()) is kind
