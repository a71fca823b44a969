"""Messages between members and their encoding.

The first field of each message is the sender's term. Messages may be lost, repeated and reordered; none depends on the
arrival of another. msgspec encodes a message as an array of its tag and its fields, and checks their types when it
decodes one. Pass each decoded message to ``check_message``. Trailing fields with a default may be missing. Tags are
never changed or reused.

    PreVote, Vote             candidate -> voters      PreVoteReply, VoteReply    response
    Append, InstallSnapshot   leader -> follower       AppendReply                response, when durable
    Heartbeat                 leader -> follower       HeartbeatReply             response, without waiting for the disk
    ReadIndex                 follower -> leader       ReadIndexReply             response
    TimeoutNow                leader -> the voter that it transfers the leadership to
    Removed                   any member -> a member that a committed change removed
"""

from __future__ import annotations

from typing import Annotated, TypeAlias

from msgspec import Meta, Struct

from raftgroup.packing import Number
from raftgroup.raft.membership import configuration_from, decode
from raftgroup.raft.types import Entry, EntryKind, SnapshotMeta

MAX_INT = 2**63 - 1
_NORMAL, _CONFIGURATION = EntryKind.NORMAL.value, EntryKind.CONFIGURATION.value


class _Message(Struct, array_like=True, frozen=True, forbid_unknown_fields=True, gc=False):
    term: Annotated[int, Meta(ge=1, le=MAX_INT)]


class PreVote(_Message, tag=1, frozen=True):
    """Ask whether the receiver would vote for the sender in ``term``. No node enters that term because of it."""

    last_index: Number
    last_term: Number


class PreVoteReply(_Message, tag=2, frozen=True):
    """``term`` is the requested one if the vote would be granted, otherwise the receiver's."""

    granted: bool


class Vote(_Message, tag=3, frozen=True):
    """Request a vote in ``term``. ``transfer``: the leader requested the election, so voters ignore its lease."""

    last_index: Number
    last_term: Number
    transfer: bool


class VoteReply(_Message, tag=4, frozen=True):
    granted: bool


class Append(_Message, tag=5, frozen=True):
    """Entries that follow ``prev_index``, which has ``prev_term`` in the leader's log, and the commit index."""

    prev_index: Number
    prev_term: Number
    commit: Number
    entries: tuple[Entry, ...]


class AppendReply(_Message, tag=6, frozen=True):
    """Confirm that the log is durable up to ``index`` and equals the leader's.

    If ``rejected``, the log has no matching entry at ``index``, the ``prev_index`` of the append. The greatest index
    that may match is ``hint_index``, with ``hint_term`` in this log. A response from a higher term carries only that
    term.
    """

    index: Number
    rejected: bool = False
    hint_index: Number = 0
    hint_term: Number = 0


class Heartbeat(_Message, tag=7, frozen=True):
    """``commit`` is at most what the follower has confirmed. The response repeats ``round``, which confirms reads."""

    commit: Number
    round: Number


class HeartbeatReply(_Message, tag=8, frozen=True):
    round: Number


class InstallSnapshot(_Message, tag=9, frozen=True):
    """Install the snapshot ``meta``. The caller steps this message when the snapshot file is complete on this node."""

    meta: SnapshotMeta


class TimeoutNow(_Message, tag=10, frozen=True):
    """Start an election at once, because the leader transfers its leadership to the receiver."""


class ReadIndex(_Message, tag=11, frozen=True):
    """Ask for the commit index that reads have to wait for."""

    request: Number


class ReadIndexReply(_Message, tag=12, frozen=True):
    """``index`` is 0 if the receiver couldn't determine it. Send the request again."""

    request: Number
    index: Number


class Removed(_Message, tag=13, frozen=True):
    """Notify a member that the committed configuration at ``configuration_index`` doesn't contain it.

    ``committed_term`` is the term of the last entry that the sender knows to be committed. No entry of an earlier term
    can be committed after it.
    """

    configuration_index: Number
    committed_term: Number


Message: TypeAlias = (
    PreVote
    | PreVoteReply
    | Vote
    | VoteReply
    | Append
    | AppendReply
    | Heartbeat
    | HeartbeatReply
    | InstallSnapshot
    | TimeoutNow
    | ReadIndex
    | ReadIndexReply
    | Removed
)


def check_message(message: Message) -> None:
    """Check what the types of a decoded message can't express. Raises a ValueError that names the field."""
    if type(message) is Append:
        _check_entries(message)
    elif type(message) is InstallSnapshot:
        _check_meta(message.meta)


def _check_entries(message: Append) -> None:
    last_index, last_term = message.prev_index, message.prev_term
    for index, term, kind, payload in message.entries:
        if index != last_index + 1 or index > MAX_INT or term < last_term:
            raise ValueError(f"Append.entries: {index} of term {term} can't follow {last_index} of term {last_term}")
        if kind == _CONFIGURATION:
            decode(payload)
        elif kind != _NORMAL:
            raise ValueError(f"Append.entries.kind: unknown kind {kind}")
        last_index, last_term = index, term
    if last_term > message.term:
        raise ValueError(f"Append.entries: term {last_term} is greater than the message's term {message.term}")


def _check_meta(meta: SnapshotMeta) -> None:
    index, term, configuration, configuration_index = meta
    is_position = 1 <= index <= MAX_INT and 1 <= term <= MAX_INT and 0 <= configuration_index <= index
    if not (is_position and configuration_from(configuration).voters):
        position = f"{index=}, {term=}, {configuration_index=} with {len(configuration.voters)} voters"
        raise ValueError(f"InstallSnapshot.meta: {position} isn't a valid snapshot position")
