"""The format of a log entry: a header, and a body that only the state machine reads.

==============  ============================================================================================
bytes           content
==============  ============================================================================================
1               format version (2)
8               log time that the leader proposes, in milliseconds since 1970, big endian
8               elapsed time of the group in milliseconds, big endian
1               ``EntryType``
2               length of the header, big endian
length          header: msgpack array [origin, request, session, first, commands, acked, principal, role, metadata]
rest            body
==============  ============================================================================================

The member that accepts a request encodes everything after the first 17 bytes. The leader prepends those 17 bytes. So
the body is encoded once, by the client, and only copied afterwards. ``metadata`` is a trace context or nil, and doesn't
affect the state.

Log time is used for dates, elapsed time for durations (see ``groups.state``).
"""

from __future__ import annotations

from enum import IntEnum
from struct import Struct
from typing import Any, NamedTuple

import msgpack

from orderbook.packing import shown, unpack

FORMAT = 2
MAX_COMMANDS = 4096
MAX_BODY_BYTES = 1 << 20
MAX_PRINCIPAL_BYTES = 256
MAX_METADATA_BYTES = 4096

_STAMP = Struct(">BQQ")
_EDGE = Struct(">BH")
_EDGE_START = _STAMP.size
_HEADER_START = _STAMP.size + _EDGE.size
_MAX_ID = (1 << 63) - 1
_MAX_STAMP = (1 << 53) - 1  # the largest integer that JSON represents exactly
_NIL = 0xC0  # of msgpack
_INTEGERS = {int}


class EntryType(IntEnum):
    """What the replicated state does with an entry. Numbers are never reused."""

    COMMANDS = 1  # a batch of commands in a session
    PLAIN_COMMANDS = 2  # a batch without a session; a repetition executes it again
    KEYED_COMMANDS = 3  # a batch with an idempotency key; body: msgpack [key, digest, commands]
    OPEN_SESSION = 4  # body: msgpack [timeout_ms, cancel_on_close]
    CLOSE_SESSION = 5
    KEEP_ALIVE = 6
    TICK = 7  # advances the clocks: orders and sessions expire
    CONSISTENCY_CHECK = 8  # each member stores its state hash at this index
    CHECK_RESULT = 9  # body: msgpack [index of the check, hash of the majority or nil]
    CONFIGURE = 10  # body: msgpack map of settings
    SET_MACHINE_VERSION = 11  # body: msgpack int
    RECOVERY = 12  # ends all sessions and keys after a lost majority; body: msgpack int, the recovery number
    SET_LOG_TIME_BACK = 13  # sets log time to the time of this entry, even if it is earlier
    MARK = 14  # the log of the sender has reached an index; body: msgpack int


class Header(NamedTuple):
    origin: int  # id of the member that accepted the request, 0 for the group itself
    request: int  # number of the request at this member
    session: int  # id of the session, or 0
    first: int  # number of the first command in the session
    commands: int  # number of commands
    acked: int  # highest command number whose result the client has
    principal: str
    role: int
    metadata: dict[str, str] | None = None


class Envelope(NamedTuple):
    stamp: int
    elapsed: int
    type: int
    header: Header
    body: bytes


class UnknownFormat(Exception):
    """A newer version wrote this entry. The node must stop before it applies it."""


class MalformedEnvelope(ValueError):
    """The bytes are not a valid entry or request."""


def encode_request(entry_type: EntryType, header: Header, body: bytes = b"") -> bytes:
    """Encode a request, which is an entry without format version and times. Raises ValueError for invalid fields."""
    if not 0 <= header.commands <= MAX_COMMANDS:
        raise ValueError(f"an entry may have at most {MAX_COMMANDS} commands, not {header.commands}")
    if len(body) > MAX_BODY_BYTES:
        raise ValueError(f"the body of an entry may have at most {MAX_BODY_BYTES} bytes, not {len(body)}")
    if len(header.principal.encode()) > MAX_PRINCIPAL_BYTES:
        raise ValueError(f"a principal may have at most {MAX_PRINCIPAL_BYTES} bytes")
    packed: bytes = msgpack.packb(header)
    if len(packed) > MAX_METADATA_BYTES + MAX_PRINCIPAL_BYTES + 64:
        raise ValueError(f"metadata may have at most {MAX_METADATA_BYTES} bytes")
    return b"".join((_EDGE.pack(entry_type, len(packed)), packed, body))


def stamp(encoded: bytes, stamp_ms: int, elapsed_ms: int = 0) -> bytes:
    """Return the entry of an encoded request. A time of 0 doesn't change the clock of the replicated state."""
    return _STAMP.pack(FORMAT, stamp_ms, elapsed_ms) + encoded


def type_of(payload: bytes) -> int:
    """Return the type of an entry."""
    return payload[_EDGE_START]


def decode_entry(payload: bytes) -> Envelope:
    """Decode an entry. Raises UnknownFormat if a newer version wrote it, and MalformedEnvelope."""
    if len(payload) < _HEADER_START:
        raise MalformedEnvelope(f"an entry must have at least {_HEADER_START} bytes, not {len(payload)}")
    fmt, stamp_ms, elapsed_ms = _STAMP.unpack_from(payload)
    if fmt != FORMAT:
        raise UnknownFormat(f"entry format {fmt}; this version supports {FORMAT}")
    if stamp_ms > _MAX_STAMP or elapsed_ms > _MAX_STAMP:
        raise MalformedEnvelope(f"a time must be at most 2^53-1 ms, not {max(stamp_ms, elapsed_ms)}")
    kind, length = _EDGE.unpack_from(payload, _EDGE_START)
    if kind not in _TYPES:
        raise UnknownFormat(f"entry type {kind}; this version supports {min(_TYPES)} to {max(_TYPES)}")
    end = _HEADER_START + length
    if end > len(payload):
        raise MalformedEnvelope(f"a header of {length} bytes doesn't fit into an entry of {len(payload)}")
    try:
        fields = unpack(payload[_HEADER_START:end])
    except Exception as error:
        raise MalformedEnvelope(f"the header can't be decoded: {error}") from error
    return Envelope(stamp_ms, elapsed_ms, kind, _checked_header(fields), payload[end:])


def metadata_of(payload: bytes) -> dict[str, str] | None:
    """Return the metadata of an entry, or None.

    A header without metadata ends with msgpack's nil byte. That byte never occurs in UTF-8, so the last byte shows
    whether the header needs to be decoded.
    """
    if len(payload) < _HEADER_START:
        return None
    _, length = _EDGE.unpack_from(payload, _EDGE_START)
    last = _HEADER_START + length - 1
    if last >= len(payload) or payload[last] == _NIL:
        return None
    try:
        return decode_entry(payload).header.metadata
    except (MalformedEnvelope, UnknownFormat):
        return None


def decode_request(encoded: bytes) -> Envelope:
    """Decode a request, to check it before it is appended. Raises the same errors as ``decode_entry``."""
    return decode_entry(stamp(encoded, 0))


def _checked_header(fields: Any) -> Header:
    if type(fields) is not list or len(fields) != 9:
        raise MalformedEnvelope("a header must be an array of nine")
    *numbers, principal, role, metadata = fields
    if {*map(type, numbers)} != _INTEGERS or min(numbers) < 0 or max(numbers) > _MAX_ID:
        wrong = [type(value) is not int or not 0 <= value <= _MAX_ID for value in numbers].index(True)
        raise MalformedEnvelope(
            f"{Header._fields[wrong]} must be an integer from 0 to 2^63-1, not {shown(numbers[wrong])}"
        )
    if numbers[4] > MAX_COMMANDS:
        raise MalformedEnvelope(f"commands must be at most {MAX_COMMANDS}, not {numbers[4]}")
    if type(principal) is not str or len(principal.encode()) > MAX_PRINCIPAL_BYTES:
        raise MalformedEnvelope(f"principal must be a string of at most {MAX_PRINCIPAL_BYTES} bytes")
    if type(role) is not int or not 0 <= role <= 255:
        raise MalformedEnvelope(f"role must be an integer from 0 to 255, not {shown(role)}")
    if metadata is not None and type(metadata) is not dict:
        raise MalformedEnvelope("metadata must be a map or nil")
    return Header(*fields)


_TYPES = frozenset(int(member) for member in EntryType)
