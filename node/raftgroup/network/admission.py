"""Decides which process owns a name, and which connection to a peer is kept.

Two processes can have the same name, for example after a data directory was copied, or while a machine that was
presumed lost is still running. If both acted as one member, they would vote twice, and one would acknowledge entries
that the other doesn't have. Two rules prevent this:

1. The process that connected first keeps the name as long as it answers. When another process connects with the same
   name, the first one gets a PING. If it sends anything within ``takeover_after`` seconds, the new connection is
   refused (NAME_TAKEN). Otherwise the new process takes over the name.
2. A process opens its channels only once it owns its name. This is the case when it is connected to all peers that it
   knows, or ``takeover_after`` seconds after its first connection. If a peer refuses the name before then, the process
   ends all its connections and tries again after a pause. Without this rule, two processes that start at the same time
   and reach different peers first would each keep some of them.

During a network partition, some peers may see only one of the processes, and the others only the other. When the
partition ends, both keep their connections, and the peers that see both report the conflict.

A peer has one live connection. The acceptor of a new connection decides between the two when the dialler has sent
PROVE. A dialler sends PROVE only if it has no live connection to that process, and on one connection at a time.

=========================================================================  =============================================
the new connection                                                         replaces the live one
=========================================================================  =============================================
lacks a key that the live one has proven                                   no: an impostor can't displace a member
comes from another process, and the live one answers                       no: rule 1
comes from another process, and the live one is silent                     yes: the peer has restarted
same process: the peer dialled both, the new one later                     yes: it gave up the old one before it dialled
same process: it dialled the new one, this process the live one, and the   yes: the peer had that connection and lost it
live one was its last connection
same process otherwise                                                     no: it dialled before the live one was made
=========================================================================  =============================================

If both peers dial at the same time and both have sent PROVE, the dial of the peer with the smaller name is kept.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection
from typing import NamedTuple

from raftgroup.backoff import Backoff
from raftgroup.network.messages import Reason
from raftgroup.runtime import Runtime, Timer

REPORTED_SECONDS = 60.0
_MAX_CONFLICTS = 64
_logger = logging.getLogger("raftgroup.network")


class Claim(NamedTuple):
    """The properties of a connection that decide whether it is kept."""

    id: bytes
    process: bytes
    dialled: bool  # by this process
    dial: int
    proven: Collection[bytes]  # groups
    last: bytes = b""  # id of the peer's last connection to this process, from PROVE
    answers: bool = True  # the peer answered the PING that the other connection caused


def why_refused(new: Claim, live: Claim) -> tuple[Reason, str] | None:
    """Return why the new connection must not replace the live one, None if it replaces it."""
    if any(group not in new.proven for group in live.proven):
        return Reason.NOT_PROVEN, "the live connection has proven more keys"
    if new.process != live.process:
        return (Reason.NAME_TAKEN, "another process has this name and answers") if live.answers else None
    if not new.dialled and (new.last == live.id if live.dialled else new.dial > live.dial):
        return None
    return Reason.DUPLICATE, "another connection between the two processes is live"


def own_dial_wins(own_name: str, peer_name: str) -> bool:
    """Return whether this process's dial is kept if both peers have dialled and sent PROVE."""
    return own_name < peer_name


class Location(NamedTuple):
    """Where a process runs. ``machine`` is empty if the process didn't send it."""

    address: str
    machine: str

    def __str__(self) -> str:
        return f"{self.address} on machine {self.machine}" if self.machine else self.address


class NameConflict(NamedTuple):
    """Two processes have the name of one member."""

    name: str
    kept: Location  # of the process that connected first
    refused: Location  # of the other one, which keeps trying


class NameOwnership:
    """Whether this process owns its name, and the conflicts that it saw.

    ``disconnect(why)`` ends all connections. ``open_channels()`` is called when this process owns its name.
    """

    def __init__(
        self,
        runtime: Runtime,
        takeover_after: float,
        disconnect: Callable[[str], None],
        open_channels: Callable[[], None],
    ) -> None:
        self.owned = False
        self.refusal = ""  # the process that owns the name instead; empty if there is none
        self._runtime = runtime
        self._takeover_after = takeover_after
        self._disconnect = disconnect
        self._open_channels = open_channels
        self._waiting: Timer | None = None
        self._backoff = Backoff(runtime.random)
        self._paused_until = 0.0
        self._conflicts: dict[str, tuple[NameConflict, float]] = {}

    @property
    def paused(self) -> bool:
        """Whether this process neither dials nor accepts connections for now."""
        return self._runtime.monotonic() < self._paused_until

    def connected(self, to_all: bool) -> None:
        """A connection is live. ``to_all`` is set if each known peer has admitted one."""
        if self.owned:
            return
        if to_all:
            self._take()
        elif self._waiting is None:
            self._waiting = self._runtime.call_later(self._takeover_after, self._take)

    def refused(self, detail: str, has_others: bool) -> None:
        """A peer refused this process's name. ``has_others`` is set if other peers are connected."""
        if self.paused or (self.owned and has_others):
            return
        self.owned = False
        level = logging.DEBUG if self.refusal else logging.WARNING
        _logger.log(level, "another process has the name of this node", extra={"fields": {"detail": detail}})
        self.refusal = detail
        self.close()
        self._paused_until = self._runtime.monotonic() + self._backoff.next()
        self._disconnect("another process has this node's name")

    def close(self) -> None:
        if self._waiting is not None:
            self._waiting.cancel()
            self._waiting = None

    def _take(self) -> None:
        self.close()
        self.owned = True
        self.refusal = ""
        self._backoff.reset()
        self._open_channels()

    # --- conflicts ----------------------------------------------------------------------------------------------------

    def report(self, conflict: NameConflict) -> None:
        """Log a conflict and keep it for ``conflicts``."""
        known = self._conflicts.pop(conflict.name, None)
        if known is None or known[0] != conflict:
            name, kept, refused = conflict
            fields = {"peer": name, "kept": str(kept), "refused": str(refused)}
            _logger.warning("two processes have the name %s; stop one of them", name, extra={"fields": fields})
        while len(self._conflicts) >= _MAX_CONFLICTS:
            del self._conflicts[next(iter(self._conflicts))]
        self._conflicts[conflict.name] = conflict, self._runtime.monotonic()

    def conflicts(self) -> tuple[NameConflict, ...]:
        """Return the conflicts of the last minute, by name."""
        since = self._runtime.monotonic() - REPORTED_SECONDS
        return tuple(sorted(conflict for conflict, seen_at in self._conflicts.values() if seen_at >= since))
