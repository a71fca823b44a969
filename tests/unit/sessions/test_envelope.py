import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from orderbook.sessions.envelope import (
    FORMAT,
    MAX_BODY_BYTES,
    MAX_COMMANDS,
    EntryType,
    Header,
    MalformedEnvelope,
    UnknownFormat,
    decode_entry,
    decode_request,
    encode_request,
    stamp,
)

HEADER = Header(origin=7, request=3, session=12, first=1, commands=2, acked=0, principal="alice", role=1)


def test_an_entry_survives_encoding():
    envelope = decode_entry(stamp(encode_request(EntryType.COMMANDS, HEADER, b"body"), 1_700_000_000_123, 4_567))
    assert (envelope.stamp, envelope.elapsed) == (1_700_000_000_123, 4_567)
    assert envelope.type == EntryType.COMMANDS
    assert envelope.header == HEADER
    assert envelope.body == b"body"


def test_the_leader_adds_17_bytes():
    encoded = encode_request(EntryType.COMMANDS, HEADER, b"body")
    assert stamp(encoded, 5, 6)[17:] == encoded


def test_missing_metadata_costs_one_byte():
    bare = encode_request(EntryType.COMMANDS, HEADER)
    assert bare.endswith(b"\xc0")
    traced = HEADER._replace(metadata={"traceparent": "00-1-2-01"})
    assert decode_request(encode_request(EntryType.COMMANDS, traced)).header.metadata == {"traceparent": "00-1-2-01"}


@pytest.mark.parametrize(
    ("header", "body", "message"),
    [
        (HEADER._replace(commands=MAX_COMMANDS + 1), b"", "4096 commands"),
        (HEADER, b"x" * (MAX_BODY_BYTES + 1), "1048576 bytes"),
        (HEADER._replace(principal="x" * 257), b"", "256 bytes"),
        (HEADER._replace(metadata={"a": "x" * 5000}), b"", "metadata"),
    ],
)
def test_a_request_that_is_too_large_is_rejected(header, body, message):
    with pytest.raises(ValueError, match=message):
        encode_request(EntryType.COMMANDS, header, body)


@pytest.mark.parametrize("other", [1, 3])
def test_another_format_is_distinguished_from_damage(other):
    with pytest.raises(UnknownFormat, match=f"format {other}; this version supports 2"):
        decode_entry(bytes([other]) + stamp(encode_request(EntryType.COMMANDS, HEADER), 1)[1:])


def test_a_newer_type_is_distinguished_from_damage():
    encoded = encode_request(EntryType.COMMANDS, HEADER)
    with pytest.raises(UnknownFormat, match="entry type 99"):
        decode_entry(stamp(b"\x63" + encoded[1:], 1))


@pytest.mark.parametrize(
    ("position", "value"),
    [(0, -1), (1, 1.5), (2, "x"), (3, True), (4, MAX_COMMANDS + 1), (6, 5), (7, 300), (8, [1])],
)
def test_each_field_of_a_header_is_checked(position, value):
    fields = list(HEADER)
    fields[position] = value
    packed = msgpack.packb(fields)
    encoded = bytes([EntryType.COMMANDS]) + len(packed).to_bytes(2, "big") + packed
    with pytest.raises(MalformedEnvelope):
        decode_request(encoded)


def test_the_maximum_size_is_accepted():
    header = HEADER._replace(commands=MAX_COMMANDS, principal="\u00e9" * 128, role=255, origin=(1 << 63) - 1)
    envelope = decode_entry(
        stamp(encode_request(EntryType.COMMANDS, header, b"x" * MAX_BODY_BYTES), (1 << 53) - 1, (1 << 53) - 1)
    )
    assert (envelope.header, len(envelope.body), envelope.stamp) == (header, MAX_BODY_BYTES, (1 << 53) - 1)


@given(st.binary(max_size=200), st.integers(0, 60), st.integers(0, 255))
def test_any_bytes_are_an_entry_or_a_documented_error(data, place, byte):
    almost = bytearray(stamp(encode_request(EntryType.COMMANDS, HEADER, data), 5, 6))
    almost[place % len(almost)] = byte
    for payload in (data, bytes(almost)):
        try:
            envelope = decode_entry(payload)
        except (MalformedEnvelope, UnknownFormat):
            continue
        assert payload[0] == FORMAT
        assert envelope.type in list(EntryType)


@pytest.mark.parametrize("clock_ms", [1 << 53, (1 << 64) - 1])
def test_times_are_limited_to_json_integers(clock_ms):
    with pytest.raises(MalformedEnvelope, match="a time must be"):
        decode_entry(stamp(encode_request(EntryType.TICK, HEADER), clock_ms))


def test_elapsed_time_is_limited_to_json_integers():
    with pytest.raises(MalformedEnvelope, match="a time must be"):
        decode_entry(stamp(encode_request(EntryType.TICK, HEADER), 1, 1 << 53))


@pytest.mark.parametrize(
    ("field", "value"), [("session", 1 << 63), ("principal", "\u00e9" * 128 + "x")], ids=["id", "principal"]
)
def test_a_received_field_just_above_its_limit_is_rejected(field, value):
    packed = msgpack.packb(HEADER._replace(**{field: value}))
    with pytest.raises(MalformedEnvelope, match=f"{field} must be"):
        decode_request(bytes([EntryType.COMMANDS]) + len(packed).to_bytes(2, "big") + packed)
