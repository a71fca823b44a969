"""The format of a log entry.

A client sends *requests*. The member that accepts them joins those of one principal that wait together into a
*proposal*. The leader joins the proposals that wait together into an *entry*, and adds the time:

=====  ==============================================================================================
bytes  content
=====  ==============================================================================================
1      format version (1)
8      log time that the leader proposes, in milliseconds since 1970, big endian
8      elapsed time of the group in milliseconds, big endian
rest   msgpack array of ``Proposal``; proposals and requests are arrays of their fields
=====  ==============================================================================================

Only small batches of commands are joined (``is_joinable``). Every other request gets a separate entry. The body of a
request is encoded once, by the client, and only copied afterwards.

Log time is used for dates, elapsed time for durations (see ``groups.state.replicated``).
"""

from __future__ import annotations

import struct
from collections.abc import Sequence
from enum import IntEnum
from typing import Annotated, TypeVar

import msgspec
from msgspec import Meta, Struct

from raftgroup.packing import Number

FORMAT = 1
MAX_COMMANDS = 4096
MAX_BODY_BYTES = 1 << 20
MAX_PRINCIPAL_BYTES = 256
MAX_PROXIED_SESSIONS = 1024  # of one keep-alive
JOINED_BODY_BYTES = 2048  # a larger request gains little from sharing an entry

_STAMP = struct.Struct(">BQQ")
_MAX_STAMP = (1 << 53) - 1  # the largest integer that JSON represents exactly

T = TypeVar("T")


class EntryType(IntEnum):
    """What the replicated state does with a request. Numbers are never reused."""

    COMMANDS = 1  # a batch of commands in a session
    PLAIN_COMMANDS = 2  # a batch without a session; a repetition executes it again
    KEYED_COMMANDS = 3  # a batch with an idempotency key; body: msgpack [key, digest, commands]
    OPEN_SESSION = 4  # body: msgpack [timeout_ms, cancel_on_close]
    CLOSE_SESSION = 5
    KEEP_ALIVE = 6
    TICK = 7  # advances the clocks, so deadlines pass; with a principal, a membership change follows
    CONSISTENCY_CHECK = 8  # each member stores its state hash at this index
    CHECK_RESULT = 9  # body: msgpack [index of the check, hash of the majority or nil]
    CONFIGURE = 10  # body: msgpack map of settings
    SET_MACHINE_VERSION = 11  # body: msgpack int, or [version, declaration] of a ``SelfChecking`` machine
    RECOVERY = 12  # ends all sessions and keys after a lost majority; body: msgpack [recovery number, forced]
    SET_LOG_TIME_BACK = 13  # sets log time to the time of this entry, even if it is earlier
    MARK = 14  # the log of the sender has reached an index; body: msgpack int
    ARCHIVE_CUT = 15  # an object of the archive ends at a consistency check; body: ``groups.state.archive_state.Cut``
    ARCHIVED = 16  # the archive is complete up to an index; body: ``groups.state.archive_state.Position``
    RESTORED = 17  # like RECOVERY, in a group that started from an archive; only the first one has an effect
    ARCHIVE_CHANGED = 18  # the URL of the archive, or a hole in it; body: ``groups.state.archive_state.Change``
    DEMOTE = 19  # no commands are executed any more; body: msgpack str, the fence that was found, or empty
    UNDEMOTE = 20
    KEEP_ALL_ALIVE = 21  # one keep-alive for many sessions of a proxy; body: ``ProxiedSessions``


COMMAND_TYPES = frozenset((EntryType.COMMANDS, EntryType.PLAIN_COMMANDS, EntryType.KEYED_COMMANDS))
_SESSION_TYPES = {EntryType.OPEN_SESSION, EntryType.CLOSE_SESSION, EntryType.KEEP_ALIVE, EntryType.KEEP_ALL_ALIVE}
CLIENT_TYPES = COMMAND_TYPES | _SESSION_TYPES

ProxiedSessions = Annotated[list[tuple[Number, Number, Number]], Meta(max_length=MAX_PROXIED_SESSIONS)]
"""The fields ``session``, ``acked`` and ``issued`` that a keep-alive of each session would have."""


class Request(Struct, array_like=True, gc=False):
    """What a client asks of the group.

    A proposal with the role ``PROXY`` has the writer as its principal, so that budgets and fair shares are those of the
    writer. ``proxy`` then has the name of the proxy itself, and the time at which its own credential was issued.
    """

    type: EntryType
    body: bytes = b""
    commands: Annotated[int, Meta(ge=0, le=MAX_COMMANDS)] = 0  # number of commands in the body
    session: Number = 0  # id of the session, or 0
    first: Number = 0  # number of the first command in the session
    acked: Number = 0  # highest command number whose result the client has
    issued: Number = 0  # when the client's credential was issued, in seconds since 1970; 0 without one
    proxy: tuple[str, Number] | None = None


class Proposal(Struct, array_like=True, gc=False):
    """Requests of one principal. They enter the log together, in this order, or not at all."""

    requests: Annotated[list[Request], Meta(min_length=1)]
    principal: Annotated[str, Meta(max_length=MAX_PRINCIPAL_BYTES)]
    role: Annotated[int, Meta(ge=0, le=255)]
    origin: Number = 0  # id of the member that accepted the requests, 0 for the group itself
    number: Number = 0  # of the proposal at this member; in the first entries of a group, the id of its leader
    metadata: dict[str, str] | None = None  # a trace context; it doesn't affect the state


class Envelope(Struct, gc=False):
    """A decoded entry."""

    stamp: int
    elapsed: int
    proposals: list[Proposal]


class UnknownFormat(Exception):
    """A newer version wrote this entry. The node must stop before it applies it."""


class MalformedEnvelope(ValueError):
    """The bytes are not a valid entry or proposal."""


_encode = msgspec.msgpack.Encoder().encode
_PROPOSAL = msgspec.msgpack.Decoder(Proposal)
_PROPOSALS = msgspec.msgpack.Decoder(Annotated[list[Proposal], Meta(min_length=1)])


def is_joinable(request: Request, metadata: dict[str, str] | None) -> bool:
    """Return whether a request may share an entry with others. A traced one can't, because spans belong to entries."""
    return request.type in COMMAND_TYPES and len(request.body) <= JOINED_BODY_BYTES and metadata is None


def encode_proposal(proposal: Proposal) -> bytes:
    """Encode a proposal. Raises MalformedEnvelope if a field is out of its range."""
    encoded = _encode(proposal)
    _decode(_PROPOSAL, encoded)  # an invalid entry in the log would stop every member
    return encoded


def decode_proposal(encoded: bytes) -> Proposal:
    """Decode another member's proposal before it is appended. Raises the same errors as ``decode_entry``."""
    proposal = _decode(_PROPOSAL, encoded)
    if len(proposal.requests) > 1 and not all(is_joinable(each, proposal.metadata) for each in proposal.requests):
        raise MalformedEnvelope("only small batches of commands without a trace can share a proposal")
    return proposal


def encode_entry(proposals: Sequence[bytes], stamp_ms: int, elapsed_ms: int = 0) -> bytes:
    """Return the entry of encoded proposals. A time of 0 doesn't change the clock of the replicated state."""
    return _STAMP.pack(FORMAT, stamp_ms, elapsed_ms) + _encode([*map(msgspec.Raw, proposals)])


def decode_entry(payload: bytes) -> Envelope:
    """Decode an entry. Raises UnknownFormat if a newer version wrote it, and MalformedEnvelope."""
    if len(payload) < _STAMP.size:
        raise MalformedEnvelope(f"an entry must have at least {_STAMP.size} bytes, not {len(payload)}")
    fmt, stamp_ms, elapsed_ms = _STAMP.unpack_from(payload)
    if fmt != FORMAT:
        raise UnknownFormat(f"entry format {fmt}; this version supports {FORMAT}")
    if stamp_ms > _MAX_STAMP or elapsed_ms > _MAX_STAMP:
        raise MalformedEnvelope(f"a time must be at most 2^53-1 ms, not {max(stamp_ms, elapsed_ms)}")
    return Envelope(stamp_ms, elapsed_ms, _decode(_PROPOSALS, memoryview(payload)[_STAMP.size :]))


def first_proposal(payload: bytes) -> Proposal | None:
    """Return the first proposal of an entry that is not applied yet, or None if this version can't decode it."""
    try:
        return decode_entry(payload).proposals[0]
    except (MalformedEnvelope, UnknownFormat):  # reported when the entry is applied
        return None


def _decode(decoder: msgspec.msgpack.Decoder[T], data: bytes | memoryview) -> T:
    try:
        return decoder.decode(data)
    except (ValueError, RecursionError) as error:
        if str(error).startswith("Invalid enum value"):  # msgspec has no separate exception for it
            raise UnknownFormat(f"entry type: {error}; this version supports 1 to {max(EntryType)}") from error
        raise MalformedEnvelope(f"invalid proposal: {error}") from error
