"""The protocol between two peers: records, control messages, and the proof that both know a group's key.

A WebSocket message consists of one or more records, so everything that is queued can be sent in one message:

======  ==============================================================
bytes   of a record
======  ==============================================================
4       n, the length of the body; at most MAX_FRAME_BYTES, big-endian
2       the number that the sender gave the channel; or CONTROL
n       the body: a frame of the channel, or a control message
======  ==============================================================

Control messages are msgpack arrays ``[kind, field, ...]``. The dialler sends the first one:

=========  ========  ======================================================================================
kind       from      fields
=========  ========  ======================================================================================
HELLO      dialler   supported versions (oldest, newest), network, name, process, nonce, address, dial, machine
HELLO      acceptor  the same; ``dial`` is 0
PROVE      dialler   id of its last connection to this peer, or empty; its openings
ACCEPT     acceptor  its openings. The connection is live from here on
REFUSE     either    reason, explanation. The connection is closed after it
OPEN       either    one opening, for a channel that was opened later
CLOSE      either    the number of a channel that was closed
SETTLED    either    the sender owns its name (``admission``): its channels are open, and frames may follow
ADDRESSES  either    [[name, address], ...]: the peers that the sender knows
PING       either
PONG       either    the reply to PING
=========  ========  ======================================================================================

- ``process`` is drawn when a process starts, so a restart can be distinguished from a second connection. ``dial``
  counts the connections that a process opened. ``nonce`` is 32 random bytes; the dialler's nonce is the id of the
  connection. ``address`` is where the sender listens, without a host if it doesn't know its own. ``machine`` is for
  administrators.
- An opening is (channel number, group id, proof). A process never uses a number twice.
- ``proof = HMAC-SHA256(group key, [label, role of the prover, group id, SHA-256 of the dialler's HELLO, SHA-256 of the
  acceptor's HELLO])``. The HELLOs contain both nonces, so a proof can't be replayed. They also contain the names, the
  network and the versions, so these can't be changed in transit. The role prevents reflection. Proofs are compared in
  constant time.
- Both sides prove the key, and a channel is open only if both proofs are correct. An attacker between two honest peers
  can still relay their handshake; mutual TLS prevents that.
- A connection uses the newest version that both sides support. A control message of an unknown kind is ignored if the
  sender supports a newer version than this process, and is malformed otherwise. New versions only append fields, which
  older ones ignore. The fields of HELLO above never change.
"""

from __future__ import annotations

import hmac
from collections.abc import Iterable, Iterator, Sequence
from enum import IntEnum, StrEnum
from hashlib import sha256
from struct import Struct
from typing import Any, NamedTuple

import msgpack

from raftgroup.network.addresses import is_address, is_name
from raftgroup.packing import shown

OLDEST_VERSION = 1
NEWEST_VERSION = 1

CONTROL = 0
MAX_CHANNEL = 0xFFFF
MAX_FRAME_BYTES = 16 << 20
MAX_MESSAGE_BYTES = MAX_FRAME_BYTES + (1 << 16)
GATHER_BYTES = 256 << 10  # the maximum size of a message with several records

NONCE_BYTES = 32
PROCESS_BYTES = 8
MAX_CONTROL_BYTES = 256 << 10
MAX_OPENINGS = 256
MAX_NAME = 253
_LABEL = "raftgroup peers 1"

_HEADER = Struct(">IH")
HEADER_BYTES = _HEADER.size
pack_header = _HEADER.pack


class MalformedMessage(ValueError):
    """A peer violated the protocol."""


# --- records ----------------------------------------------------------------------------------------------------------


def records(message: bytes) -> Iterable[tuple[int, bytes]]:
    """Return (channel number, body) of each record.

    The iteration raises MalformedMessage at the first malformed record, after those before it.
    """
    if len(message) >= HEADER_BYTES:  # the fast path: most messages have one record
        length, channel = _HEADER.unpack_from(message)
        if length == len(message) - HEADER_BYTES and length <= MAX_FRAME_BYTES:
            return ((channel, message[HEADER_BYTES:]),)
    return _several(message)


def _several(message: bytes) -> Iterator[tuple[int, bytes]]:
    end = len(message)
    if end == 0:
        raise MalformedMessage("a message without a record")
    at = 0
    while at < end:
        if end - at < HEADER_BYTES:
            raise MalformedMessage(f"{end - at} bytes after the last record")
        length, channel = _HEADER.unpack_from(message, at)
        at += HEADER_BYTES
        if length > MAX_FRAME_BYTES:
            raise MalformedMessage(f"a frame of {length} bytes; at most {MAX_FRAME_BYTES} are allowed")
        if length > end - at:
            raise MalformedMessage(f"a record of {length} bytes is cut off after {end - at}")
        yield channel, message[at : at + length]
        at += length


# --- control messages -------------------------------------------------------------------------------------------------


class ControlKind(IntEnum):
    """Numbers are never reused."""

    HELLO = 1
    PROVE = 2
    ACCEPT = 3
    REFUSE = 4
    OPEN = 5
    CLOSE = 6
    ADDRESSES = 7
    PING = 8
    PONG = 9
    SETTLED = 10


class Reason(StrEnum):
    """Why a connection ended, or was not made."""

    CLOSED = "closed"  # on purpose
    LOST = "lost"  # closed by the peer, or broken
    UNREACHABLE = "unreachable"  # nothing answered at the address
    SILENT = "silent"  # pings were not answered
    NOT_READING = "not_reading"  # the peer doesn't read, or the queue is full
    MALFORMED = "malformed"
    TOO_LARGE = "too_large"
    WRONG_NETWORK = "wrong_network"
    WRONG_VERSION = "wrong_version"
    NAME_TAKEN = "name_taken"  # another process owns the name
    ITSELF = "itself"  # a process dialled its own address
    NOT_PROVEN = "not_proven"  # it proved fewer keys than the live connection of the same name
    DUPLICATE = "duplicate"  # another connection between the two processes is preferred
    REPLACED = "replaced"  # by a later connection of the same peer
    BUSY = "busy"  # the process accepts no connections now
    TIMEOUT = "timeout"  # the handshake took too long
    TLS = "tls"  # the TLS handshake failed, or the certificate is not a peer's


class Role(StrEnum):
    DIALLER = "dialler"
    ACCEPTOR = "acceptor"


class Hello(NamedTuple):
    oldest: int
    newest: int
    network: str
    name: str
    process: bytes
    nonce: bytes
    address: str
    dial: int
    machine: str = ""


class Opening(NamedTuple):
    number: int
    group: bytes
    proof: bytes


def pack_control(kind: ControlKind, *fields: Any) -> bytes:
    packed: bytes = msgpack.packb((int(kind), *fields))
    return packed


def unpack_control(body: bytes) -> tuple[int, list[Any]]:
    """Return (kind, fields). The kind may be unknown to this version. Raises MalformedMessage."""
    if len(body) > MAX_CONTROL_BYTES:
        raise MalformedMessage(f"a control message of {len(body)} bytes; at most {MAX_CONTROL_BYTES} are allowed")
    try:
        values = msgpack.unpackb(body, use_list=True, strict_map_key=True)
    except Exception as error:
        raise MalformedMessage(f"a control message that is not msgpack: {error}") from error
    if type(values) is not list or not values or type(values[0]) is not int or values[0] < 1:
        raise MalformedMessage("a control message must be an array that begins with a positive integer, its kind")
    return values[0], values[1:]


def hello_from(fields: Sequence[Any]) -> Hello:
    _check("HELLO", fields, (int, int, str, str, bytes, bytes, str, int, str))
    hello = Hello(*fields[:9])
    if not 1 <= hello.oldest <= hello.newest:
        raise MalformedMessage(f"HELLO: versions {hello.oldest} to {hello.newest}")
    if len(hello.process) != PROCESS_BYTES or len(hello.nonce) != NONCE_BYTES or not 0 <= hello.dial < 1 << 63:
        raise MalformedMessage(f"HELLO: process has {PROCESS_BYTES} bytes, nonce {NONCE_BYTES}, and dial is a count")
    if not is_name(hello.name) or not 1 <= len(hello.network) <= MAX_NAME or len(hello.machine) > MAX_NAME:
        raise MalformedMessage(f"HELLO: name and network have 1 to {MAX_NAME} characters, machine at most {MAX_NAME}")
    if hello.address and not is_address(hello.address, host_needed=False):
        raise MalformedMessage(f"HELLO: the address must be host:port, not {shown(hello.address)}")
    return hello


def prove_from(fields: Sequence[Any]) -> tuple[bytes, list[Opening]]:
    _check("PROVE", fields, (bytes, list))
    return fields[0], openings_from(fields[1])


def accept_from(fields: Sequence[Any]) -> list[Opening]:
    _check("ACCEPT", fields, (list,))
    return openings_from(fields[0])


def openings_from(values: Any) -> list[Opening]:
    if type(values) is not list or len(values) > MAX_OPENINGS:
        raise MalformedMessage(f"openings must be a list of at most {MAX_OPENINGS}")
    return [opening_from(value) for value in values]


def opening_from(value: Any) -> Opening:
    if type(value) is not list:
        raise MalformedMessage("an opening must be a list")
    _check("an opening", value, (int, bytes, bytes))
    opening = Opening(*value[:3])
    if not 1 <= opening.number <= MAX_CHANNEL or not 1 <= len(opening.group) <= 64:
        raise MalformedMessage(f"an opening has a number from 1 to {MAX_CHANNEL} and a group id of 1 to 64 bytes")
    return opening


def addresses_from(fields: Sequence[Any]) -> list[tuple[str, str]]:
    """Return (name, address) pairs. Addresses in a form that only newer versions know are skipped."""
    _check("ADDRESSES", fields, (list,))
    found = []
    for value in fields[0]:
        if type(value) is not list or len(value) < 2:
            raise MalformedMessage("ADDRESSES: each element must be a pair of name and address")
        name, address = value[:2]
        if type(name) is str and is_name(name) and type(address) is str and is_address(address):
            found.append((name, address))
    return found


def refuse_from(fields: Sequence[Any]) -> tuple[str, str]:
    _check("REFUSE", fields, (str, str))
    return fields[0][:40], fields[1][:400]


def number_from(kind: str, fields: Sequence[Any]) -> int:
    _check(kind, fields, (int,))
    number: int = fields[0]
    return number


def _check(what: str, fields: Sequence[Any], wanted: Iterable[type]) -> None:
    kinds = tuple(wanted)
    if len(fields) < len(kinds):
        raise MalformedMessage(f"{what} has {len(kinds)} fields, not {len(fields)}")
    for position, (value, kind) in enumerate(zip(fields, kinds, strict=False)):
        if type(value) is not kind:
            raise MalformedMessage(f"{what}: field {position} is {shown(value)}, not {kind.__name__}")


# --- versions and proofs ----------------------------------------------------------------------------------------------


def common_version(oldest: int, newest: int, hello: Hello) -> int | None:
    """Return the newest version that both sides support, None if there is none."""
    version = min(newest, hello.newest)
    return version if version >= max(oldest, hello.oldest) else None


def proof(key: bytes, prover: Role, group: bytes, dialler_hello: bytes, acceptor_hello: bytes) -> bytes:
    """Return the proof that the prover knows the group's key. It is valid on one connection only."""
    transcript = [sha256(dialler_hello).digest(), sha256(acceptor_hello).digest()]
    return hmac.digest(key, msgpack.packb([_LABEL, str(prover), group, *transcript]), "sha256")


def is_proof(given: bytes, wanted: bytes) -> bool:
    return hmac.compare_digest(given, wanted)
