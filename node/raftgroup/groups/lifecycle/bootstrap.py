"""How a group starts, and how a node without a group finds one.

Each node without a group announces its ``View``: its identity, and the members that it is connected to. ``decide`` is a
pure function of these views; ``BootstrapProtocol`` sends and receives them. A node starts a group only if

- it sees exactly ``initial_size`` members, including itself,
- none of them has a group,
- all of them report the same list of (name, id).

All members then compute the same incarnation and the same first configuration, so they need no further round of
agreement. A late member finds an existing group. If the first configuration names it, it adopts this configuration.
Otherwise it waits to be added.

Two groups can't start side by side if there are only ``initial_size`` names with one process each, and announcements of
a node arrive in order. A new id of a name means a new data directory, and all members see the ids of a name in the same
order. Suppose that a group started with one list, and that a later list differs in some ids. A member that is in both
announced the first list earlier. Having started that group, it would not announce the second list. So all members of
the first group have lost their directories before the second list can be complete.

Two groups can start if there are more than ``initial_size`` empty nodes and a partition separates them. Therefore a
node that was given the incarnation of its group never starts one. It also announces an empty list, so that no other
node starts a group with it.

A node with a ``Source`` announces an empty list, too, until it has a state and the origin of this state. Nodes may have
read a growing archive at different times. Only those with the newest origin start the group, and the others join it.
The origin is a part of the incarnation, so members of one incarnation never start with different states.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from raftgroup.groups.frames import NO_INCARNATION, Announce, Frame, FrameKind, pack_frame
from raftgroup.groups.identity import MAX_MEMBER_ID, first_incarnation
from raftgroup.groups.lifecycle.source import Source
from raftgroup.groups.replica.log_verification import KnownLog, known_log_from_wire, known_logs_from_wire
from raftgroup.groups.state.archive_state import Origin, decode_record, encode_record
from raftgroup.network.channel import Channel
from raftgroup.packing import shown
from raftgroup.raft import Member
from raftgroup.runtime import Runtime, Timer

WAITING_TO_BE_ADDED = "waiting to be added to the group"


class View(NamedTuple):
    """What a node announces. ``incarnation`` is empty while it has no group.

    ``sees`` normally includes the node itself. An empty ``sees`` requests a reply. The receivers answer with their own
    views, and with what they know of the sender's log.
    """

    member: Member
    initial_size: int
    incarnation: bytes
    first_members: tuple[Member, ...]
    sees: tuple[Member, ...]
    known_log: KnownLog | None = None  # the receiver's log, as far as the sender knows it
    logs_by_id: tuple[tuple[int, KnownLog], ...] = ()  # the same without a question, for each id of the receiver's name
    origin: Origin | None = None  # of the state with which the sender starts a group, or has started it
    ancestors: tuple[bytes, ...] = ()  # incarnations that the sender's has replaced; see ``GroupSetup``
    declaration: int = 0  # a hash of the declaration of the sender's state machine; only for messages to users

    def to_wire(self) -> list[Any]:
        return [
            self.member.name,
            self.member.id,
            self.initial_size,
            self.incarnation,
            [list(member) for member in self.first_members],
            [list(member) for member in self.sees],
            list(self.known_log) if self.known_log is not None else None,
            [[id, *known] for id, known in self.logs_by_id],
            encode_record(self.origin) if self.origin is not None else None,
            *([list(self.ancestors), self.declaration] if self.ancestors or self.declaration else []),
        ]


class Wait(NamedTuple):
    """There is no group yet. ``reason`` is shown to users."""

    reason: str


class Begin(NamedTuple):
    """Take part in the group ``incarnation``, with ``voters`` as its first configuration.

    ``voters`` is empty if this node lacks the state with which the group has started. The leader then sends both.
    """

    incarnation: bytes
    voters: tuple[Member, ...]


class Join(NamedTuple):
    """The group ``incarnation`` exists. Wait until its leader sends a message, which means that the node was added."""

    incarnation: bytes


def view_from_wire(fields: list[Any]) -> View:
    """Raises ValueError that names the field."""
    if len(fields) < 9:
        raise ValueError(f"a view must have nine fields, not {len(fields)}")
    name, id, initial_size, incarnation, first, sees, known_log, known_logs, origin = fields[:9]
    if type(initial_size) is not int or not 1 <= initial_size <= 99:
        raise ValueError(f"initial_size must be an integer from 1 to 99, not {shown(initial_size)}")
    if type(incarnation) is not bytes or len(incarnation) not in (0, 16):
        raise ValueError("incarnation must have 16 bytes or none")
    own = _member([name, id])
    logs = known_logs_from_wire(known_logs)
    origin = decode_record(origin, Origin) if type(origin) is bytes else None
    known = known_log_from_wire(known_log)
    ancestors = tuple(fields[9]) if len(fields) > 9 and type(fields[9]) is list else ()
    declaration = fields[10] if len(fields) > 10 and type(fields[10]) is int else 0
    first, sees = _members(first), _members(sees)
    return View(own, initial_size, incarnation, first, sees, known, logs, origin, ancestors, declaration)


def _members(rows: Any) -> tuple[Member, ...]:
    if type(rows) is not list or len(rows) > 99:
        raise ValueError("members must be a list of at most 99")
    return tuple(_member(row) for row in rows)


def _member(row: Any) -> Member:
    if type(row) is not list or [type(field) for field in row] != [str, int] or not 1 <= row[1] <= MAX_MEMBER_ID:
        raise ValueError(f"a member must be [name, id] with an id from 1 to 2^63-1, not {shown(row)}")
    return Member(row[0], row[1])


def decide(group: bytes, own: View, others: Mapping[str, View], given: bytes = b"") -> Begin | Join | Wait:
    """Return what a node without a group does next.

    ``others`` are the newest views of the connected nodes, by name. ``given`` is the incarnation from the configuration
    of this node, or empty. Members that were added later don't know the first configuration. So if one member reports
    this node in it, that is enough.
    """
    existing = [view for _, view in sorted(others.items()) if view.incarnation and given in (b"", view.incarnation)]
    for view in existing:
        if own.member in view.first_members:
            return Begin(view.incarnation, tuple(sorted(view.first_members)) if view.origin == own.origin else ())
    if existing:
        return Join(existing[0].incarnation)
    seen = tuple(sorted([own.member, *(view.member for view in others.values())]))
    names = ", ".join(member.name for member in seen)
    if given:
        return Wait(f"waiting for a member of incarnation {given.hex()}; found {names}")
    if len(seen) != own.initial_size:
        return Wait(f"waiting for exactly {own.initial_size} members to start a group; found {len(seen)} ({names})")
    if len({member.name for member in seen}) != len(seen):
        return Wait(f"two members have the same name ({names})")
    unlike = sorted(name for name, view in others.items() if (view.origin is None) != (own.origin is None))
    if unlike:
        return Wait(f"waiting for {', '.join(unlike)}: all nodes or none must start with a restored state")
    differing = sorted(name for name, view in others.items() if view.sees != seen)
    if differing:
        return Wait(f"waiting until {', '.join(differing)} find the same members ({names})")
    origins = [view.origin for view in (own, *others.values()) if view.origin is not None]
    if own.origin != max(origins, key=lambda origin: origin.rank, default=None):
        return Wait("waiting for the node with the newest restored state to start the group")
    return Begin(first_incarnation(group, seen, own.origin), seen)


class BootstrapProtocol:
    """Announces a node without a group, and acts on what ``decide`` returns.

    ``joined(incarnation, voters)`` is called once. ``voters`` is the first configuration if the node starts or adopts a
    group. It is empty if the node was added to a group; the leader then sends the configuration with the log.
    """

    def __init__(
        self,
        runtime: Runtime,
        channel: Channel,
        group: bytes,
        member: Member,
        initial_size: int,
        given: bytes,
        announce_every: float,
        joined: Callable[[bytes, tuple[Member, ...]], None],
        source: Source | None = None,
    ) -> None:
        self._source = source
        self._runtime = runtime
        self._channel = channel
        self._group = group
        self._given = given
        self._announce_every = announce_every
        self._joined = joined
        self._own = View(member, initial_size, NO_INCARNATION, (), () if given or source else (member,))
        self._views: dict[str, View] = {}
        self._decision: Begin | Join | Wait = Wait("waiting for other members")
        self._timer: Timer | None = None

    @property
    def source(self) -> Source | None:
        """The source of the first state, until this node has found a group."""
        return self._source if isinstance(self._decision, Wait) else None

    @property
    def waits_for(self) -> str:
        """What prevents this node from taking part, as a sentence for users."""
        if isinstance(self._decision, Join):
            return f"{WAITING_TO_BE_ADDED} of incarnation {self._decision.incarnation.hex()}"
        if isinstance(self._decision, Begin):
            return "waiting for the disk to start the group"
        return self._source.waits_for if self._source and self._source.origin is None else self._decision.reason

    def start(self) -> None:
        if self._source is not None:
            self._source.start(self._update)
        self._timer = self._runtime.call_later(self._announce_every, self._announce_again)
        self._update()

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def on_frame(self, peer: str, frame: Frame) -> None:
        """Process an announcement, or the first frame of a leader that added this node. Raises ValueError."""
        if isinstance(frame, Announce):
            view = view_from_wire(frame.view)
            if view.member.name != peer:
                raise ValueError(f"{peer} announces itself as {view.member.name!r}")
            self._views[peer] = view
            if self._source is not None and view.origin is not None and view.origin.promotion is not None:
                self._source.promote(view.origin.promotion)
            self._update()
        elif (
            isinstance(self._decision, Join)
            and frame.incarnation == self._decision.incarnation
            and frame.receiver == self._own.member.id
        ):
            self._finish(frame.incarnation, ())

    def on_connected(self, peer: str) -> None:
        # With this outdated view, a peer that has restarted and restored a newer state could start a second group.
        if self._source is None or self._timer is not None:
            self._announce(peer)

    def on_disconnected(self, peer: str) -> None:
        self._views.pop(peer, None)
        self._update()

    def _announce_again(self) -> None:
        self._timer = self._runtime.call_later(self._announce_every, self._announce_again)
        self._announce_to_all()

    def _announce_to_all(self) -> None:
        for peer in self._channel.peers():
            self._announce(peer)

    def _announce(self, peer: str) -> None:
        self._channel.send(peer, pack_announcement(self._own))

    def _update(self) -> None:
        if self._timer is None:
            return
        seen = tuple(sorted([self._own.member, *(view.member for view in self._views.values())]))
        if self._source is not None:
            is_complete = len(seen) == self._own.initial_size
            self._source.successor = first_incarnation(self._group, seen).hex() if is_complete else ""
        origin = self._source.origin if self._source is not None else None
        has_state = self._source is None or origin is not None
        if seen != self._own.sees and not self._given and has_state:
            self._own = self._own._replace(sees=seen, origin=origin)
            self._announce_to_all()
        if has_state or any(view.incarnation for view in self._views.values()):
            self._decision = decide(self._group, self._own, self._views, self._given)
        else:
            self._decision = Wait("waiting for the first state")
        if isinstance(self._decision, Begin):
            self._announce_to_all()
            self._finish(self._decision.incarnation, self._decision.voters)

    def _finish(self, incarnation: bytes, voters: tuple[Member, ...]) -> None:
        if self._timer is not None:
            self.stop()
            self._joined(incarnation, voters)


def pack_announcement(view: View) -> bytes:
    """Return the ANNOUNCE frame of a view. It has no receiver, so it can be sent to any node."""
    return pack_frame(FrameKind.ANNOUNCE, view.incarnation, view.member.id, 0, view.to_wire())
