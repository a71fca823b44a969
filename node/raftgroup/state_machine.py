"""The interface of bytes between a group and its state machine. ``StateMachine`` is a simpler one on top of it.

A machine must be deterministic: equal state and equal arguments give equal results and equal new state, on every member
and every supported version. It has no clock, randomness or I/O. To compare dates, use ``context.now_ms``, the log time
in milliseconds since 1970, which an administrator can set back. To measure durations, use ``context.elapsed_ms``, which
never decreases. ``apply`` must return a result for every possible body. If it raises an exception, the node stops
before the entry counts as applied.

A result is an event, a tuple. Its second element is the offset of its command in the batch, from 0. The offset is -1
for events that no command in the batch requested, such as the end of a lease. The events of a batch are in order.
Return them as a list, or as ``packing.PackedEvents``, which saves creating the tuples.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Protocol, Self, runtime_checkable

import msgpack

RawEvent = tuple[Any, ...]


class ApplyContext:
    """The position, time and principal of a batch. The object is reused, so don't store it.

    Several batches can share an entry. They have the same ``index`` and the same times.
    """

    __slots__ = (
        "elapsed_ms", "index", "issued", "machine_bytes", "machine_version", "now_ms", "principal", "role", "session",
    )  # fmt: skip

    def __init__(self) -> None:
        self.index = 0  # of the log entry
        self.now_ms = 0  # log time, in milliseconds since 1970
        self.elapsed_ms = 0  # time for which the group has run with a leader; use it for durations
        self.principal = ""  # the authenticated sender
        self.role = 0  # of the principal
        self.issued = 0  # when the principal's credential was issued, in seconds since 1970; 0 without one
        self.session = 0  # of the batch, or 0
        self.machine_version = 1  # the active version of the rules
        self.machine_bytes = 0  # limit on the memory for the machine's state, the same on every member


class ByteStateMachine(Protocol):
    """Base class with defaults for the optional methods.

    ``signature`` identifies the kind of machine and is part of the group's identity. ``version`` is the highest version
    of its rules that this code supports; ``context.machine_version`` is the active one.
    """

    signature: str
    version: int = 1

    @property
    def state_hash(self) -> int:
        """A hash of the whole state, 0 .. 2^63-1.

        Members with equal state return equal hashes. 0 disables the comparison.
        """
        return 0

    def fresh(self) -> Self:
        """Create an empty machine of this kind. Snapshots are restored into it while this one stays in use.

        Override it if the constructor has arguments.
        """
        return type(self)()

    def encode(self, commands: Sequence[Any]) -> bytes:
        """Encode a batch of commands for ``apply``."""
        packed: bytes = msgpack.packb(list(commands))
        return packed

    def holds(self, body: bytes, count: int) -> bool:
        """Report whether a client's body may enter the log as a batch of ``count`` commands.

        The member that receives the batch calls it. Return False if the body is invalid, or if ``apply`` would take
        much longer for it than for others of its size.
        """
        return True

    def is_urgent(self, body: bytes, count: int) -> bool:
        """Report whether an overloaded member should reject this batch last."""
        return False

    def valid_from(self, principal: str) -> int:
        """Return the time in seconds since 1970 before which the credentials of a principal are revoked, or 0.

        The group rejects every request with an older credential when it applies it, also those that change the group.
        """
        return 0

    def initial_commands(self) -> Sequence[bytes]:
        """Return commands, one per body, that each new leader proposes. Applying them again must change nothing."""
        return ()

    def apply(self, context: ApplyContext, body: bytes, count: int) -> Sequence[RawEvent]:
        """Apply a batch of ``count`` commands. Return at least one event for each of them."""
        ...

    def result(self, events: Sequence[tuple[tuple[int, int], RawEvent]]) -> Any:
        """Return the value of ``Group.execute`` for the events of one command. By default it is a list of them.

        Each event comes with its sequence: the log index, and its position among the events of the entry. Only the
        member that sent the command calls this method. It must not use the state.
        """
        return [event for _sequence, event in events]

    def tick(self, context: ApplyContext) -> Sequence[RawEvent]:
        """Do a bounded amount of due work, such as ending leases. The leader proposes further ticks for the rest."""
        return []

    def next_deadline(self) -> int | None:
        """Return the log time in ms at which ``tick`` has something to do, or None."""
        return None

    def next_timeout(self) -> int | None:
        """Return the elapsed time in ms at which ``tick`` has something to do, or None."""
        return None

    def session_closed(self, context: ApplyContext, cancel: bool) -> Sequence[RawEvent]:
        """Handle the end of the session ``context.session``.

        ``cancel`` is the option with which the session was opened.
        """
        return []

    def counters(self) -> tuple[int, ...]:
        """Return the highest ids that the machine has assigned, for ``taken_over``."""
        return ()

    def taken_over(self, context: ApplyContext, counters: Sequence[int], predecessors: int) -> Sequence[RawEvent]:
        """Handle the start of a new incarnation, which may lack the last entries of the earlier ones.

        ``counters`` are from the newest state that is known of them. After a restore to an earlier moment, this is not
        the present state. ``predecessors`` (at least 1) incarnations may have assigned further ids, one after another.
        The call precedes the end of the old sessions, and all requests.
        """
        return []

    def restrictions_since(self, earlier: Self) -> Sequence[bytes]:
        """Return the commands that a restore to the state ``earlier`` must not undo, each as a batch of one.

        A group is often restored to the moment before an attack, and must still lock out the attacker. The commands
        are applied for an administrator, directly after ``taken_over``.
        """
        return []

    def visible(self, events: Sequence[RawEvent], start: int, principal: str, role: int) -> Sequence[RawEvent | None]:
        """Return ``events[start:]`` as the requesting principal may see them, with None for hidden ones."""
        return [event if event[1] >= 0 else None for event in events[start:]]

    def query(self, query: Any) -> Any:
        """Answer a query from the present state without changing it. Raises ValueError for unknown queries."""
        ...

    def snapshot(self) -> Iterator[bytes]:
        """Yield the whole state in chunks of up to about 64 KiB. Runs in a forked child, on a copy of the state."""
        ...

    def restore(self, chunks: Iterable[bytes]) -> Iterator[None]:
        """Replace the state by a snapshot. Yield at least every 10 ms, so that the event loop can continue."""
        ...


@runtime_checkable
class HasInvariants(Protocol):
    """A machine with invariants. Each snapshot checks them, because the check must visit the whole state."""

    def broken_invariants(self) -> list[str]:
        """Return a sentence for each violation. Runs in a forked child, on a copy of the state."""
        ...


@runtime_checkable
class SelfChecking(Protocol):
    """A machine that checks its code against the group's data, because its classes can change between releases.

    ``declaration`` describes this code. When all members have reported the same declaration for a while, the leader
    appends it to the log, together with the version. That entry makes it the active declaration on every member. The
    machine keeps the active declaration in its snapshots.
    """

    declaration: bytes
    active_declaration: bytes  # empty before the first

    def check_declaration(self, declaration: bytes) -> None:
        """Raise IncompatibleMachine if this code can't run a group in which ``declaration`` is active."""
        ...

    def activate(self, declaration: bytes) -> None:
        """Make a declaration the active one. Raises as ``check_declaration`` and ``check_rules``."""
        ...

    def check_hash(self) -> int:
        """Return the hash that a consistency check compares, 0 .. 2^62-1. Old and new code give the same hash."""
        ...

    def check_rules(self) -> None:
        """Raise an exception if a snapshot would not restore this machine. The member then stops."""
        ...
