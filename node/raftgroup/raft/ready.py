"""The work that the Raft node returns to its caller."""

from __future__ import annotations

from typing import NamedTuple

from msgspec import Struct

from raftgroup.raft.messages import Message
from raftgroup.raft.types import Entry, HardState, SnapshotMeta


class ReadState(NamedTuple):
    """A linearizable read. The read registered as ``context`` can be answered when ``index`` is applied."""

    context: int
    index: int


class Outgoing(NamedTuple):
    """A message to send now and in order. It may be lost."""

    to: int
    message: Message


class SnapshotSend(NamedTuple):
    """Request to send the newest snapshot to ``to``, because it needs compacted entries.

    The snapshot must be at ``min_index`` or later. The caller then calls ``report_snapshot``.
    """

    to: int
    min_index: int


class Ready(Struct):
    """The work that ``ready()`` returns once. See the duties in ``raftgroup.raft.node``."""

    hard_state: HardState | None
    entries: tuple[Entry, ...]
    messages: tuple[Outgoing, ...]
    committed: tuple[Entry, ...]
    snapshot: SnapshotMeta | None
    snapshots_to_send: tuple[SnapshotSend, ...]
    read_states: tuple[ReadState, ...]
    reads_failed: tuple[int, ...]
    more: bool  # further committed entries are left for the next Ready
