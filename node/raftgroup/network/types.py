"""Options and statistics of the network of one process."""

from __future__ import annotations

import ssl
from dataclasses import dataclass, field, fields

from raftgroup.network.messages import Reason


@dataclass(frozen=True, slots=True)
class NetworkOptions:
    """Times in seconds. The two TLS contexts are for programs that build their own; others pass ``Tls`` to Network."""

    ping_every: float = 1.0
    silent_pings: int = 3  # a connection ends after this many pings without a message from the peer
    stalled_pings: int = 10  # and if the peer doesn't read a waiting message for this many pings
    takeover_after: float = 0.5  # a process that is silent for this long can lose its name to another one
    dial_timeout: float = 2.0  # for connecting, and again for the handshake
    linger: float = 0.5  # for sending the reason before a connection is closed
    forget_after: float = 600.0  # for a peer that is neither configured nor reachable
    max_queue_bytes: int = 64 << 20  # of one connection; frames beyond it are dropped
    max_unauthenticated: int = 256  # accepted connections that have not proven a key or a certificate yet
    max_authenticated: int = 256
    server_tls: ssl.SSLContext | None = None
    client_tls: ssl.SSLContext | None = None


@dataclass(slots=True)
class PeerStatistics:
    """Counts since this process first connected to the peer."""

    frames_out: int = 0
    bytes_out: int = 0
    frames_in: int = 0
    bytes_in: int = 0
    queue_bytes: int = 0
    frames_dropped: int = 0  # not sent because the queue was full
    frames_refused: int = 0  # received for a channel that is closed or not proven, or that this process doesn't have
    connections: int = 0  # including reconnects
    wrong_keys: int = 0
    proven: bool = False  # the peer has proven the key of a group, so its name can be trusted

    def add(self, other: PeerStatistics) -> None:
        """Add the counts of ``other`` to these."""
        for name in _COUNTS:
            setattr(self, name, getattr(self, name) + getattr(other, name))


_COUNTS = tuple(field.name for field in fields(PeerStatistics) if field.type == "int")


@dataclass(slots=True)
class NetworkStatistics:
    ended: dict[Reason, int] = field(default_factory=lambda: dict.fromkeys(Reason, 0))  # connections
    wrong_keys: int = 0  # failed proofs
    no_common_group: int = 0  # connections to peers that share no group with this process
    failed_accepts: int = 0  # accepted connections that ended before the handshake of ``messages`` began
    unknown_controls: int = 0  # control messages of a newer version
