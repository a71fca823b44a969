"""The trace context: checking it, and storing it in the log."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from orderbook.protocol.order_frames import RequestKind, pack
from raftgroup.sessions.envelope import (
    EntryType,
    Proposal,
    Request,
    first_proposal,
)
from raftgroup.tracing import MAX_CONTEXT_BYTES, TRACEPARENT, TRACESTATE, MalformedContext, context_of
from support.groups.log_writer import entry_of
from support.tracing.recorded import SAMPLED, TRACE

PROPOSAL = Proposal([Request(EntryType.COMMANDS, b"body", 2, 12, 1)], "alice", 1, 7, 3)


@pytest.mark.parametrize(
    "received",
    [
        SAMPLED,
        {**SAMPLED, TRACESTATE: "vendor=1"},
        {**SAMPLED, "of a later version": "is kept"},
        {TRACEPARENT: f"01-{TRACE}-b7ad6b7169203331-01-and more"},
    ],
)
def test_a_valid_context_is_not_changed(received: dict[str, str]) -> None:
    assert context_of(received) == received


@pytest.mark.parametrize(
    "received",
    [
        None,
        [],
        "00",
        {},
        {TRACEPARENT: ""},
        {TRACEPARENT: SAMPLED[TRACEPARENT].upper()},
        {TRACEPARENT: SAMPLED[TRACEPARENT][:-1]},
        {TRACEPARENT: SAMPLED[TRACEPARENT] + "\n"},
        {TRACEPARENT: f"ff-{TRACE}-b7ad6b7169203331-01"},
        {TRACEPARENT: f"00-{'0' * 32}-b7ad6b7169203331-01"},
        {TRACEPARENT: f"00-{TRACE}-{'0' * 16}-01"},
        {TRACEPARENT: b"00"},
        {**SAMPLED, 1: "x"},
        {**SAMPLED, "x": 1},
        {**SAMPLED, TRACESTATE: "x" * MAX_CONTEXT_BYTES},
        {**SAMPLED, TRACESTATE: "\u2028" * (MAX_CONTEXT_BYTES // 3)},
    ],
)
def test_an_invalid_or_large_context_is_rejected(received: Any) -> None:
    with pytest.raises(MalformedContext):
        context_of(received)


def test_an_entry_without_a_context_uses_one_byte_for_it() -> None:
    entry = entry_of(PROPOSAL, stamp_ms=0x0102030405060708, elapsed_ms=0x0A0B)
    times = "0102030405060708" + "0000000000000a0b"
    assert entry.hex() == "01" + times + "9196919801c404" + b"body".hex() + "020c010000c0" + "a5616c696365010703c0"


def test_a_batch_without_a_context_has_the_same_encoding_as_before() -> None:
    assert pack(RequestKind.BATCH, 1, 12, 1, 2, 0, b"body").hex() == "9702010c010200c404626f6479"


@given(st.none() | st.dictionaries(st.text(max_size=20), st.text(max_size=20), max_size=4))
def test_metadata_is_read_from_an_entry(metadata: dict[str, str] | None) -> None:
    proposal = replace(PROPOSAL, metadata=metadata)
    assert first_proposal(entry_of(proposal)) == proposal


@given(st.binary(max_size=200))
def test_metadata_of_any_bytes_raises_no_error(payload: bytes) -> None:
    assert isinstance(first_proposal(payload), Proposal | None)
