import msgpack
import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from raftgroup.sessions.envelope import (
    FORMAT,
    MAX_BODY_BYTES,
    MAX_COMMANDS,
    EntryType,
    MalformedEnvelope,
    Proposal,
    Request,
    UnknownFormat,
    decode_entry,
    decode_proposal,
    encode_entry,
    encode_proposal,
)
from support.groups.log_writer import entry_of

REQUEST = Request(EntryType.COMMANDS, b"body", 2, 12, 1)
PROPOSAL = Proposal([REQUEST], "alice", 1, 7, 3)
TRACE = {"traceparent": "00-1-2-01"}


def test_an_entry_survives_encoding():
    proposals = [PROPOSAL, Proposal([REQUEST, replace(REQUEST, first=3)], "bob", 2, 8, 4)]
    envelope = decode_entry(entry_of(*proposals, stamp_ms=1_700_000_000_123, elapsed_ms=4_567))
    assert (envelope.stamp, envelope.elapsed, envelope.proposals) == (1_700_000_000_123, 4_567, proposals)


def test_the_leader_adds_18_bytes():
    assert entry_of(PROPOSAL)[18:] == encode_proposal(PROPOSAL)


def test_missing_metadata_costs_one_byte():
    assert encode_proposal(PROPOSAL).endswith(b"\xc0")
    assert decode_proposal(encode_proposal(replace(PROPOSAL, metadata=TRACE))).metadata == TRACE


@pytest.mark.parametrize("other", [0, 2])
def test_another_format_is_distinguished_from_damage(other):
    with pytest.raises(UnknownFormat, match=f"format {other}; this version supports 1"):
        decode_entry(bytes([other]) + entry_of(PROPOSAL)[1:])


def test_a_newer_type_is_distinguished_from_damage():
    with pytest.raises(UnknownFormat, match=r"entry type.* 99"):
        decode_entry(encode_entry([msgpack.packb([[[99]], "alice", 1])], 1))


@pytest.mark.parametrize(
    "changes",
    [
        {"origin": -1},
        {"number": 1.5},
        {"principal": 5},
        {"principal": "x" * 257},
        {"role": 256},
        {"metadata": [1]},
        {"requests": []},
        {"requests": [replace(REQUEST, session="x")]},
        {"requests": [replace(REQUEST, session=1 << 63)]},
        {"requests": [replace(REQUEST, first=True)]},
        {"requests": [replace(REQUEST, commands=MAX_COMMANDS + 1)]},
    ],
)
def test_each_field_is_checked_by_the_sender_and_the_receiver(changes):
    proposal = replace(PROPOSAL, **changes)
    with pytest.raises(MalformedEnvelope):
        encode_proposal(proposal)
    with pytest.raises(MalformedEnvelope):
        decode_proposal(msgspec.msgpack.encode(proposal))


@pytest.mark.parametrize(
    ("second", "metadata"),
    [(Request(EntryType.OPEN_SESSION), None), (replace(REQUEST, body=bytes(2049)), None), (REQUEST, TRACE)],
)
def test_only_small_batches_without_a_trace_share_a_proposal(second, metadata):
    with pytest.raises(MalformedEnvelope, match="can share a proposal"):
        decode_proposal(msgspec.msgpack.encode(replace(PROPOSAL, requests=[REQUEST, second], metadata=metadata)))


def test_an_entry_without_proposals_is_malformed():
    with pytest.raises(MalformedEnvelope):
        decode_entry(entry_of())


def test_the_maximum_size_is_accepted():
    request, latest = replace(REQUEST, commands=MAX_COMMANDS, body=bytes(MAX_BODY_BYTES)), (1 << 53) - 1
    proposal = Proposal([request], "\u00e9" * 128, 255, (1 << 63) - 1)
    envelope = decode_entry(entry_of(proposal, stamp_ms=latest, elapsed_ms=latest))
    assert (envelope.proposals, envelope.stamp) == ([proposal], latest)


@given(st.binary(max_size=200), st.integers(0, 60), st.integers(0, 255))
def test_any_bytes_are_an_entry_or_a_documented_error(data, place, byte):
    almost = bytearray(entry_of(replace(PROPOSAL, requests=[replace(REQUEST, body=data)])))
    almost[place % len(almost)] = byte
    for payload in (data, bytes(almost)):
        try:
            envelope = decode_entry(payload)
        except (MalformedEnvelope, UnknownFormat):
            continue
        assert payload[0] == FORMAT
        assert envelope.proposals[0].requests[0].type in list(EntryType)


@pytest.mark.parametrize("clock_ms", [1 << 53, (1 << 64) - 1])
def test_times_are_limited_to_json_integers(clock_ms):
    with pytest.raises(MalformedEnvelope, match="a time must be"):
        decode_entry(entry_of(PROPOSAL, stamp_ms=clock_ms))


def test_elapsed_time_is_limited_to_json_integers():
    with pytest.raises(MalformedEnvelope, match="a time must be"):
        decode_entry(entry_of(PROPOSAL, elapsed_ms=1 << 53))
