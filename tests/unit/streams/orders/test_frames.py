import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from orderbook.sessions.envelope import MAX_BODY_BYTES, MAX_COMMANDS
from orderbook.streams.orders.frames import MalformedRequest, ReplyKind, RequestKind, pack, unpack_reply, unpack_request
from unit.packing.too_deep import frames_with_one_too_deep

REQUESTS = [
    (RequestKind.OPEN, (30_000, False)),
    (RequestKind.BATCH, (12, 1, 3, 0, b"body")),
    (RequestKind.KEEP_ALIVE, (12, 3)),
    (RequestKind.CLOSE, (12,)),
]


@pytest.mark.parametrize(("kind", "fields"), REQUESTS)
def test_requests_are_decoded_and_appended_fields_are_ignored(kind, fields):
    assert unpack_request(pack(kind, 9, *fields)) == [kind, 9, *fields]
    assert unpack_request(pack(kind, 9, *fields, "news"))[: 2 + len(fields)] == [kind, 9, *fields]


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ([9, 1], "kind must be one of 1 \\(OPEN\\)"),
        ([2], "array"),
        ([2, -1, 1, 1, 1, 0, b""], "request must be an integer"),
        ([2, 1, 1, 1], "BATCH must have 5 fields, not 2"),
        ([2, 1, 1.5, 1, 1, 0, b""], "session must be an integer"),
        ([2, 1, True, 1, 1, 0, b""], "session must be an integer"),
        ([2, 1, 1, 1, 0, 0, b""], "commands must be an integer from 1 to 4096"),
        ([2, 1, 1, 1, 5000, 0, b""], "commands must be an integer from 1 to 4096"),
        ([2, 1, 1, 1, 1, 0, b"x" * 1_048_577], "body can have at most 1048576 bytes"),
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
    assert unpack_request(pack(RequestKind.BATCH, most, *fields)) == [RequestKind.BATCH, most, *fields]
    fields[2] = 1
    assert unpack_request(pack(RequestKind.BATCH, 0, *fields))[4] == 1


@given(st.binary(max_size=200))
def test_arbitrary_bytes_are_decoded_or_malformed(data):
    try:
        values = unpack_request(data)
    except MalformedRequest:
        return
    assert values[0] in list(RequestKind)


def test_replies_are_decoded():
    assert unpack_reply(pack(ReplyKind.ANSWER, 4, 100, 2, [(1, 0)])) == [ReplyKind.ANSWER, 4, 100, 2, [[1, 0]]]
    with pytest.raises(ValueError, match="ANSWER"):
        unpack_reply(pack(ReplyKind.ANSWER, 4))


@pytest.mark.parametrize("value", [[], {}, None, True, 2.0, "2"])
@pytest.mark.parametrize("place", [0, 1, 2, 3])
def test_a_reply_with_a_field_of_the_wrong_type_is_rejected(place, value):
    values = [int(ReplyKind.ANSWER), 4, 100, 2, []]
    values[place] = value
    with pytest.raises(ValueError, match=r"reply|ANSWER"):
        unpack_reply(msgpack.packb(values))


def test_a_deeply_nested_value_is_malformed() -> None:
    values = [RequestKind.BATCH, 7, 12, 1, 3, 0, b"body"]
    assert unpack_request(msgpack.packb(values))
    for frame in frames_with_one_too_deep(values):
        with pytest.raises(MalformedRequest):
            unpack_request(frame)


@pytest.mark.parametrize("appended", [[{}] * 100_000, [[[{}] * 40] * 40] * 40], ids=["long", "nested"])
def test_a_request_with_very_many_values_is_malformed(appended) -> None:
    with pytest.raises(MalformedRequest):
        unpack_request(pack(RequestKind.CLOSE, 1, 12, appended))
