"""The history in an archive as flat records: the events of the book, or the audit trail.

Every record has ``index``, ``ordinal``, ``time`` (log time), ``principal`` (the name in the token; empty for the group
itself) and ``event``. Events of the book have the fields that the API shows, and changes of the group have ``detail``.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from orderbook.book import EventKind, OrderBook, to_json
from orderbook.server.feeds.audit import Trail
from raftgroup.lowlevel.archive import (
    Archive,
    ArchiveError,
    Catalog,
    Reason,
    Replay,
    Target,
    gap_error,
    index_of,
    time_text,
)
from raftgroup.lowlevel.client import Proposal, Result
from raftgroup.lowlevel.member import Applied
from raftgroup.raft import Entry
from raftgroup.runtime import Runtime
from raftgroup.state_machine import RawEvent

Record = dict[str, Any]


async def export(
    runtime: Runtime,
    archive: Archive,
    catalog: Catalog,
    indexes: range,
    write: Callable[[Record], None],
    *,
    audit: bool = False,
    kind: int | None = None,
) -> None:
    """Call ``write`` with the records of the entries at ``indexes``. Raises ArchiveError, possibly after some calls.

    The records are the audit trail, or the events of one ``kind``, or all events.
    """
    if indexes.start == indexes.stop:
        return
    for gap in catalog.gaps:
        if gap.first < indexes.stop and gap.last >= indexes.start:
            raise gap_error(gap)
    chain = catalog.chain_of(indexes.stop - 1)
    if not chain.first < indexes.start <= indexes.stop:
        message = f"the export can start at an index from {chain.first + 1} to {indexes.stop}, not {indexes.start}"
        raise ArchiveError(Reason.OUT_OF_RANGE, message)
    replay = Replay(runtime, archive, OrderBook())
    await replay.load(chain.snapshot_for(indexes.start - 1))
    state = replay.state
    trail = Trail(state)

    def observe(entry: Entry, applied: Applied | None, results: list[Result]) -> None:
        audited = trail.of(entry, applied) if audit else []
        if entry.index not in indexes:
            return
        front = {"index": entry.index, "time": time_text(state.now_ms) if state.now_ms else None}
        for record in audited:
            fields = record._asdict()
            detail = fields.pop("detail") if applied is not None and record.ordinal < len(applied.events) else {}
            write(front | fields | detail)
        for ordinal, event, sender in () if audit else _events(applied, results):
            if kind in (None, event[0]):
                write({**front, "ordinal": ordinal, "principal": sender.principal if sender else "", **to_json(event)})

    replay.observer = observe
    await replay.follow(chain.logs_for(state.index, indexes.stop - 1))


async def last_index(archive: Archive, catalog: Catalog, target: Target) -> int:
    """Return the last archived entry up to a target, or 0 if the group began later. Raises ArchiveError.

    Unlike a restore, an export accepts times without entries. It rejects a time before entries that the archive lacks.
    """
    catalog.require_chains()
    if target.time_ms is not None and target.time_ms > catalog.logs[-1].time_ms:
        return catalog.end
    try:
        return await index_of(archive, catalog, target)
    except ArchiveError as error:
        if error.reason is not Reason.OUT_OF_RANGE:
            raise
        if first := catalog.chains[0].first:
            message = f"{error}, which lacks the entries through {first}; --after {first} exports the later ones"
            raise ArchiveError(Reason.OUT_OF_RANGE, message) from error
        return 0


async def transfers_after(
    runtime: Runtime, archive: Archive, catalog: Catalog, index: int
) -> tuple[list[Record], list[str]]:
    """Return the transfers after an index, and describe the entries that can't be searched. Raises ArchiveError."""
    transfers: list[Record] = []
    unread = [f"the entries {gap.first} to {gap.last} are missing" for gap in catalog.gaps if gap.last > index]

    for chain in catalog.chains:
        if indexes := range(max(index, chain.first) + 1, chain.last + 1):
            try:
                await export(runtime, archive, catalog, indexes, transfers.append, kind=EventKind.TRANSFERRED)
            except ArchiveError as error:
                if error.reason not in (Reason.DAMAGED, Reason.UNKNOWN_VERSION):
                    raise
                unread.append(str(error))
    return transfers, [f"the list of undone transfers is incomplete: {why}" for why in unread]


def _events(applied: Applied | None, results: list[Result]) -> Iterator[tuple[int, RawEvent, Proposal | None]]:
    """Yield the events of an entry, each with its ordinal and the proposal that requested it."""
    if applied is None:
        return
    proposals = (proposal for proposal in applied.proposals for _ in proposal.requests)
    starts = {
        result.ordinal: proposal
        for proposal, result in zip(proposals, results, strict=True)
        if len(result.events) and not result.replayed
    }
    sender = None
    for ordinal, event in enumerate(applied.events):
        sender = starts.get(ordinal, sender)
        yield ordinal, event, sender if event[1] >= 0 else None
