"""The history in an archive as flat records: the events of the book, or the audit trail.

Every record has ``index``, ``time`` (log time), ``principal`` (the name in the token; empty for the group itself) and
``event``. Events of the book also have their ``ordinal`` and the fields that the API shows.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from orderbook.book import EventKind, OrderBook, to_json
from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.archive.catalog import Catalog, gap_error
from raftgroup.archive.reader import Archive
from raftgroup.archive.replay import Replay
from raftgroup.archive.target import time_text
from raftgroup.groups.archive_state import ArchiveState, Change, Left, decode_record
from raftgroup.groups.state import Applied, ReplicatedState
from raftgroup.packing import unpack
from raftgroup.raft import Entry, EntryKind, decode_configuration
from raftgroup.roles import Role
from raftgroup.runtime import Runtime
from raftgroup.sessions.envelope import EntryType, Proposal
from raftgroup.sessions.state import Outcome, Result
from raftgroup.state_machine import RawEvent

Record = dict[str, Any]

INTERRUPTION_MS = 10_000  # log time has advanced this much more than elapsed time
_AUDITED = {
    EventKind.PAIR_CHANGED,
    EventKind.HALTED,
    EventKind.RESUMED,
    EventKind.KILLED,
    EventKind.CONFIGURED,
    EventKind.SUSPENDED,
    EventKind.REINSTATED,
    EventKind.TRANSFERRED,
    EventKind.TAKEN_OVER,
}
# Each new leader repeats the definitions, and an administrator may repeat a resume.
_AUDITED_IF_NEW = {
    EventKind.PAIR_DEFINED,
    EventKind.ASSET_DEFINED,
    EventKind.ACCOUNTS_ENABLED,
    EventKind.ACCOUNT_OPENED,
    EventKind.ACCOUNT_CLOSED,
    EventKind.TAKEOVER_RESUMED,
}


async def export(
    runtime: Runtime, archive: Archive, catalog: Catalog, indexes: range, write: Callable[[Record], None], audit: bool
) -> None:
    """Call ``write`` with the records of the entries at ``indexes``. Raises ArchiveError, possibly after some calls."""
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
    before = state.now_ms, state.elapsed_ms, state.recovery_number
    archive_before = state.archive

    def observe(entry: Entry, applied: Applied | None, results: list[Result]) -> None:
        nonlocal before, archive_before
        if entry.index in indexes:
            front = {"index": entry.index, "time": time_text(state.now_ms) if state.now_ms else None}
            if audit:
                changes = *_changes(applied, results, state), *_archive_changes(applied, archive_before, state.archive)
                for principal, event, detail in (*_incidents(entry, state, *before), *changes):
                    write({**front, "principal": principal, "event": event, "detail": detail})
            for ordinal, event_of_book, sender in _events(applied, results):
                if not audit or _is_audited(event_of_book, sender):
                    name = sender.principal if sender is not None else ""
                    write({**front, "ordinal": ordinal, "principal": name, **to_json(event_of_book)})
        before = state.now_ms, state.elapsed_ms, state.recovery_number
        archive_before = state.archive

    replay.observer = observe
    await replay.follow(chain.logs_for(state.index, indexes.stop - 1))


async def transfers_after(
    runtime: Runtime, archive: Archive, catalog: Catalog, index: int
) -> tuple[list[Record], list[str]]:
    """Return the transfers after an index, and describe the entries that can't be searched. Raises ArchiveError."""
    transfers: list[Record] = []
    unread = [f"the entries {gap.first} to {gap.last} are missing" for gap in catalog.gaps if gap.last > index]

    def keep(record: Record) -> None:
        if record["event"] == "transferred":
            transfers.append(record)

    for chain in catalog.chains:
        if indexes := range(max(index, chain.first) + 1, chain.last + 1):
            try:
                await export(runtime, archive, catalog, indexes, keep, audit=True)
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


def _is_audited(event: RawEvent, sender: Proposal | None) -> bool:
    if event[0] in _AUDITED_IF_NEW:
        return bool(to_json(event)["is_new"])
    if event[0] in (EventKind.CANCELLED_ALL, EventKind.TIMER_SET):
        return sender is not None and sender.role == Role.ADMIN
    return event[0] in _AUDITED


def _changes(
    applied: Applied | None, results: list[Result], state: ReplicatedState
) -> Iterator[tuple[str, str, Record]]:
    """Yield principal, name and details of a request that changed the group."""
    if applied is None or results[0].outcome is not Outcome.OK:
        return
    principal, body = applied.proposals[0].principal, applied.proposals[0].requests[0].body
    if applied.type == EntryType.CONFIGURE:
        yield principal, "settings_changed", unpack(body)
    elif applied.type == EntryType.SET_MACHINE_VERSION:
        yield principal, "version_raised", {"version": unpack(body)}
    elif applied.type == EntryType.SET_LOG_TIME_BACK:
        yield principal, "log_time_set_back", {"by_ms": results[0].detail}
    elif applied.type == EntryType.RECOVERY:
        yield principal, "recovered", {"forced": state.archive.forced or None}
    elif applied.type == EntryType.TICK and principal:
        yield principal, "members_change_requested", {}


def _archive_changes(
    applied: Applied | None, before: ArchiveState, after: ArchiveState
) -> Iterator[tuple[str, str, Record]]:
    """Yield the same for demotions and for the place of the archive. Repeated requests change nothing."""
    if applied is None or after is before:
        return
    principal, body = applied.proposals[0].principal, applied.proposals[0].requests[0].body
    if after.demotion is not None and after.demotion != before.demotion:
        yield principal, "demoted", {"token": after.demotion.token, "fence": after.demotion.fence or None}
    elif applied.type == EntryType.UNDEMOTE and before.demotion != after.demotion:
        yield principal, "undemoted", {}
    elif applied.type == EntryType.ARCHIVE_CHANGED and before.branch != after.branch:
        change: Change = decode_record(body, Change)
        if isinstance(change, Left):
            event = "archive_abandoned" if change.is_forced else "archive_moved"
            yield principal, event, {"from": change.url, "to": after.branch and after.branch.url}


def _incidents(
    entry: Entry, state: ReplicatedState, now_ms: int, elapsed_ms: int, recovery_number: int
) -> Iterator[tuple[str, str, Record]]:
    """Yield the same for what happened without a request. The numbers are those of the state before the entry."""
    if entry.kind == EntryKind.CONFIGURATION and not (members := decode_configuration(entry.payload)).outgoing:
        voters, learners = ([f"{name}/{id}" for name, id in part] for part in (members.voters, members.learners))
        yield "", "members_changed", {"voters": voters, "learners": learners}
    if now_ms and state.now_ms - now_ms - (state.elapsed_ms - elapsed_ms) >= INTERRUPTION_MS:
        yield "", "interrupted", {"last_entry": time_text(now_ms)}
    if (origin := state.archive.origin) is not None and state.recovery_number and not recovery_number:
        detail = {"incarnation": origin.incarnation.hex(), "index": origin.index, "time": time_text(origin.time_ms)}
        detail["forced"] = (origin.takeover and origin.takeover.forced) or None
        yield (origin.promotion.principal, "promoted", detail) if origin.promotion else ("", "restored", detail)
