"""Identifiers of a group: the group id, and the incarnation of its history."""

from __future__ import annotations

from collections.abc import Sequence
from hashlib import blake2b
from hmac import digest

import msgpack

from raftgroup.groups.state.archive_state import Origin, encode_record
from raftgroup.raft.types import Member

MAX_MEMBER_ID = (1 << 63) - 1


def group_id(key: bytes, signature: str) -> bytes:
    """Return the 16 bytes that identify a key and a kind of state machine. They don't reveal the key."""
    return digest(key, b"raftgroup group " + signature.encode(), "sha256")[:16]


def first_incarnation(group: bytes, members: Sequence[Member], origin: Origin | None = None) -> bytes:
    """Return the 16 bytes that identify a new group with exactly these first members, and this origin."""
    if origin is not None:
        group += encode_record(origin)
    return blake2b(
        msgpack.packb([group, [list(member) for member in sorted(members)]]), digest_size=16, person=b"incarnation"
    ).digest()


def recovered_incarnation(old: bytes, survivor: Member, last_term: int, last_index: int) -> bytes:
    """Return the 16 bytes of the incarnation after a recovery. A repeated request results in the same one."""
    return blake2b(
        msgpack.packb([old, list(survivor), last_term, last_index]), digest_size=16, person=b"recovery"
    ).digest()
