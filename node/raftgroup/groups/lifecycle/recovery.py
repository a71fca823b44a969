"""Recovery of a group that has lost the majority of its members: one survivor continues alone.

An administrator starts the recovery. The request names the survivor and the last term and index of its log, so that an
outdated request is rejected. It is also rejected if a reachable member has a longer log. If the group has an
archive, the recovery fences it, and is rejected if the survivor lacks its last entry. Then the survivor

1. writes a new incarnation, a new member id and a higher term in one durable step. The new incarnation is derived from
   the old one, the survivor and the end of its log;
2. appends two entries to its log: a configuration with itself as the only voter, and RECOVERY. This entry ends all
   sessions and discards the idempotency keys, because they may refer to lost entries.

After a crash between the two steps, the next start completes the second one (``recovered_entries``). The entry then
lacks its ``Note``.

Old members may return, even a majority of them. When the new incarnation is configured on all nodes, the old
directories don't take part, and are moved aside when a member of the new incarnation is connected. The survivor's
directory stores its earlier incarnations. So it can also be opened with the old incarnation, as long as the new one
isn't configured.

A group without an operator (``GroupSetup.has_operator``) has two further rules, because people carry out these steps.

- The new incarnation may be forgotten in a configuration. So the survivor announces its earlier incarnations, and a
  member of one of them stops (``Superseded``). It keeps its directory, because the recovery may have been a mistake.
- Two survivors may be asked at the same time. So among equal logs, only the member with the first name may recover.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

import msgpack

from raftgroup.groups.identity import first_incarnation, recovered_incarnation
from raftgroup.groups.state.replicated import MAX_RECOVERY_NUMBER
from raftgroup.raft import Entry, EntryKind, HardState, Member, decode_configuration
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType, Proposal, Request, encode_entry, encode_proposal
from raftgroup.sessions.errors import GroupError
from raftgroup.storage import Identity, SnapshotInfo

ASK_SECONDS = 2.0


class RecoveryRefused(GroupError):
    """The request doesn't match the state of the group."""


class Superseded(GroupError):
    """The group was recovered, or restored from a backup, without this member."""

    def __init__(self, peer: str, incarnation: bytes) -> None:
        super().__init__(
            f"{peer} has recovered or restored the group without this member; to move this member's data aside and "
            f'let it be added again, join with ReplicaOptions(incarnation=bytes.fromhex("{incarnation.hex()}"))'
        )


class Note(NamedTuple):
    """What the log records about a recovery: who requested it, and what it was forced to do without."""

    principal: str = ""
    forced: str = ""


def longer_logs(log_ends: Mapping[str, tuple[int, int]], own_end: tuple[int, int]) -> list[str]:
    """Return the members whose log ends (last term, last index) after this one."""
    return sorted(name for name, end in log_ends.items() if end > own_end)


def check_request(
    own: Member, asked: Member, own_end: tuple[int, int], asked_end: tuple[int, int], has_leader: bool
) -> None:
    """Raise RecoveryRefused if the request names another member or log end, or if the group has a leader."""
    if asked != own:
        raise RecoveryRefused(f"the request names {asked.name}/{asked.id}, but this member is {own.name}/{own.id}")
    if has_leader:
        raise RecoveryRefused("the group has a leader and needs no recovery")
    if asked_end != own_end:
        raise RecoveryRefused(
            f"the request names a log that ends at term {asked_end[0]}, index {asked_end[1]}, "
            f"but this log ends at term {own_end[0]}, index {own_end[1]}"
        )


def is_repeated(
    identity: Identity, ancestors: Sequence[bytes], survivor: Member, last_term: int, last_index: int
) -> bool:
    """Return whether the present incarnation is the result of this request. ``ancestors`` are the earlier ones."""
    return any(recovered_incarnation(old, survivor, last_term, last_index) == identity.incarnation for old in ancestors)


def recovered_identity(identity: Identity, own_end: tuple[int, int], new_id: int, configuration: bytes) -> Identity:
    """Return the new identity of the survivor. ``configuration`` is encoded, with the survivor as the only voter."""
    survivor = Member(identity.name, identity.member_id)
    incarnation = recovered_incarnation(identity.incarnation, survivor, *own_end)
    return Identity(identity.name, new_id, incarnation, configuration)


def recovered_entries(
    group: bytes,
    identity: Identity,
    hard_state: HardState,
    entries: Sequence[Entry],
    snapshot: SnapshotInfo | None,
    note: Note | None = None,
) -> list[Entry]:
    """Return the entries that an interrupted recovery still has to append; none for any other directory.

    A recovered directory is recognized by its identity: this member is the only voter, but the incarnation differs from
    the one that bootstrapping a single-member group would produce. The entries are missing if no configuration in the
    log or the snapshot contains the member id.
    """
    first = decode_configuration(identity.configuration)
    alone = [member.id for member in first.voters] == [identity.member_id]
    if not alone or identity.incarnation == first_incarnation(group, first.voters):
        return []
    known = [decode_configuration(entry.payload) for entry in entries if entry.kind == EntryKind.CONFIGURATION]
    if snapshot is not None:
        known.append(decode_configuration(snapshot.configuration))
    if any(member.id == identity.member_id for configuration in known for member in configuration.voters):
        return []
    last_index = entries[-1].index if entries else snapshot.index if snapshot is not None else 0
    number = int.from_bytes(identity.incarnation[:4], "big") % MAX_RECOVERY_NUMBER + 1
    principal, forced = note or Note()
    request = Request(EntryType.RECOVERY, msgpack.packb([number, forced]))
    recovery = encode_entry([encode_proposal(Proposal([request], principal, Role.ADMIN))], 0)
    return [
        Entry(last_index + 1, hard_state.term, EntryKind.CONFIGURATION, identity.configuration),
        Entry(last_index + 2, hard_state.term, EntryKind.NORMAL, recovery),
    ]
