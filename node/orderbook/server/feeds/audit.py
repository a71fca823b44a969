"""The audit trail: the changes of the venue and the group, with their authors and times. No I/O.

Feeds, and so the history, and ``archive export --audit`` all get their records here. The records of an entry depend
only on the log, so they are equal on every node and in every replay.

The transfers of a wallet are left out. They are routine and can be millions, and each names its author anyway. Orders
are left out too, unless an admin sends them: no event of an order names its sender, or the role of its sender.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise
from operator import itemgetter
from typing import Any

from orderbook.book import EventKind, to_json
from orderbook.book.messages.raw_events import KIND, OFFSET
from orderbook.protocol.feed_frames import Audited
from raftgroup.lowlevel.archive import time_text
from raftgroup.lowlevel.client import CLIENT_TYPES, EntryType
from raftgroup.lowlevel.member import Applied, ArchiveState, Left, ReplicatedState, Sender, decode_record
from raftgroup.lowlevel.member import Change as ArchiveChange
from raftgroup.packing import unpack
from raftgroup.raft import Entry, EntryKind, decode_configuration
from raftgroup.roles import Role
from raftgroup.state_machine import RawEvent

Change = tuple[str, str, dict[str, Any]]  # of the group: principal, event, detail

INTERRUPTION_MS = 10_000  # log time has advanced this much more than elapsed time
_AUDITED = {
    EventKind.PAIR_CHANGED,
    EventKind.HALTED,
    EventKind.RESUMED,
    EventKind.KILLED,
    EventKind.CONFIGURED,
    EventKind.DISCOUNT_SET,
    EventKind.SUSPENDED,
    EventKind.REINSTATED,
    EventKind.TOKENS_REVOKED,
    EventKind.TAKEN_OVER,
    EventKind.MAILBOX_DROPPED,
}
# Each new leader repeats the definitions, and an administrator may repeat a resume.
_AUDITED_IF_NEW = {
    EventKind.PAIR_DEFINED,
    EventKind.PAIR_DELISTED,
    EventKind.ASSET_DEFINED,
    EventKind.ACCOUNTS_ENABLED,
    EventKind.ACCOUNT_OPENED,
    EventKind.ACCOUNT_CLOSED,
    EventKind.TAKEOVER_RESUMED,
}
_AUDITED_IF_BY_ADMIN = {EventKind.CANCELLED_ALL, EventKind.TIMER_SET, EventKind.TRANSFERRED}
_KINDS = _AUDITED | _AUDITED_IF_NEW | _AUDITED_IF_BY_ADMIN
_RESULTS_OF_A_CANCEL = {EventKind.CANCELLED, EventKind.REPORT, EventKind.MAILBOX_CHANGED}
_ORDER_EVENTS = {
    EventKind.ACCEPTED: "order_placed",
    EventKind.AMENDED: "order_amended",
    EventKind.CANCELLED: "order_cancelled",
}
EVENTS = (
    *sorted([*(kind.name.lower() for kind in _KINDS), *_ORDER_EVENTS.values()]),
    "archive_abandoned", "archive_moved", "demoted", "interrupted", "log_time_set_back", "members_change_requested",
    "members_changed", "promoted", "recovered", "restored", "settings_changed", "undemoted", "version_raised",
)  # fmt: skip


def audited(
    events: Sequence[RawEvent], senders: Sequence[Sender] | None, changes: Sequence[Change]
) -> Iterator[Audited]:
    """Yield the records of an entry. The changes of the group get the ordinals after those of the events."""
    senders = senders or ()
    records = [*_changes_of_book(events, senders), *_orders_of_admins(events, senders)]
    yield from sorted(records, key=itemgetter(0))
    for ordinal, change in enumerate(changes, len(events)):
        yield Audited(ordinal, *change)


def _changes_of_book(events: Sequence[RawEvent], senders: Sequence[Sender]) -> Iterator[Audited]:
    for ordinal, event in enumerate(events):
        if event[KIND] not in _KINDS:
            continue
        count = bisect_right(senders, ordinal, key=itemgetter(0)) if event[OFFSET] >= 0 else 0
        _, principal, role = senders[count - 1] if count else (0, "", None)
        if event[KIND] not in _AUDITED_IF_BY_ADMIN or role == Role.ADMIN:
            detail = to_json(event)
            if event[KIND] not in _AUDITED_IF_NEW or detail["is_new"]:
                yield Audited(ordinal, principal, detail.pop("event"), detail)


def _orders_of_admins(events: Sequence[RawEvent], senders: Sequence[Sender]) -> Iterator[Audited]:
    """Yield a record for each order that an admin has placed, amended or cancelled.

    That includes the orders in its own name, because an admin's token can have the name of a customer.
    """
    if not any(role == Role.ADMIN for _, _, role in senders):
        return
    numbered = list(enumerate(events))
    for (start, principal, role), (end, _, _) in pairwise([*senders, (len(numbered), "", 0)]):
        requested = [each for each in numbered[start:end] if each[1][OFFSET] >= 0] if role == Role.ADMIN else []
        for _, of_command in groupby(requested, lambda each: each[1][OFFSET]):
            for ordinal, event in _direct_results(list(of_command)):
                detail = to_json(event)
                del detail["event"]
                yield Audited(ordinal, principal, _ORDER_EVENTS[event[KIND]], detail)


def _direct_results(events: list[tuple[int, RawEvent]]) -> list[tuple[int, RawEvent]]:
    """Return the events of a command that are about the orders which it names, with their ordinals.

    A command also cancels other orders, for example to prevent a self-trade or in a mass cancel. So ``cancelled``
    counts only if the command has no other effect, and then only the first: a second one is that of a linked order.
    """
    if changes := [each for each in events if each[1][KIND] in (EventKind.ACCEPTED, EventKind.AMENDED)]:
        return changes
    if all(event[KIND] in _RESULTS_OF_A_CANCEL for _, event in events):
        return [each for each in events if each[1][KIND] == EventKind.CANCELLED][:1]
    return []


class Trail:
    """The records of the entries that a replay applies to ``state``. Call ``of`` after each entry."""

    def __init__(self, state: ReplicatedState) -> None:
        self._changes = GroupChanges(state)

    def of(self, entry: Entry, applied: Applied | None) -> list[Audited]:
        if applied is None:
            return list(audited((), None, member_changes(entry)))
        return list(audited(applied.events, applied.senders, self._changes.of(applied)))


def member_changes(entry: Entry) -> Sequence[Change]:
    """Return the changes in an entry of Raft itself. A joint configuration is only a step."""
    if entry.kind != EntryKind.CONFIGURATION or (members := decode_configuration(entry.payload)).outgoing:
        return ()
    voters, learners = ([f"{name}/{id}" for name, id in part] for part in (members.voters, members.learners))
    return [("", "members_changed", {"voters": voters, "learners": learners})]


class GroupChanges:
    """Finds what an entry has changed outside of the book, by comparing the state before and after it."""

    def __init__(self, state: ReplicatedState) -> None:
        self._state = state
        self._remember()

    def _remember(self) -> None:
        state = self._state
        self._now_ms, self._elapsed_ms = state.now_ms, state.elapsed_ms
        self._settings, self._version = state.settings, state.machine_version
        self._recovery_number, self._archive = state.recovery_number, state.archive

    def of(self, applied: Applied) -> Sequence[Change]:
        """Return the changes of the entry that has just ended. Call it for each entry, in order."""
        state = self._state
        changes: Sequence[Change] = ()
        if self._now_ms and state.now_ms - self._now_ms - (state.elapsed_ms - self._elapsed_ms) >= INTERRUPTION_MS:
            changes = [("", "interrupted", {"last_entry": time_text(self._now_ms)})]
        if applied.type in CLIENT_TYPES:
            self._now_ms, self._elapsed_ms = state.now_ms, state.elapsed_ms
            return changes
        changes = [*changes, *self._takeover(), *self._requested(applied)]
        changes += _archive_changes(applied, self._archive, state.archive)
        self._remember()
        return changes

    def _takeover(self) -> Iterator[Change]:
        if (origin := self._state.archive.origin) and self._state.recovery_number and not self._recovery_number:
            detail = {"incarnation": origin.incarnation.hex(), "index": origin.index, "time": time_text(origin.time_ms)}
            detail["forced"] = (origin.takeover and origin.takeover.forced) or None
            yield (origin.promotion.principal, "promoted", detail) if origin.promotion else ("", "restored", detail)

    def _requested(self, applied: Applied) -> Iterator[Change]:
        state, principal = self._state, applied.proposals[0].principal
        if state.settings != self._settings:
            yield principal, "settings_changed", unpack(applied.proposals[0].requests[0].body)
        elif state.machine_version != self._version:
            yield principal, "version_raised", {"version": state.machine_version}
        elif state.now_ms < self._now_ms:
            yield principal, "log_time_set_back", {"by_ms": self._now_ms - state.now_ms}
        elif applied.type == EntryType.RECOVERY and state.recovery_number != self._recovery_number:
            yield principal, "recovered", {"forced": state.archive.forced or None}
        elif applied.type == EntryType.TICK and principal:
            yield principal, "members_change_requested", {}


def _archive_changes(applied: Applied, before: ArchiveState, after: ArchiveState) -> Iterator[Change]:
    """Yield demotions and changes of the URL of the archive. Repeated requests change nothing."""
    principal, body = applied.proposals[0].principal, applied.proposals[0].requests[0].body
    if after.demotion is not None and after.demotion != before.demotion:
        yield principal, "demoted", {"token": after.demotion.token, "fence": after.demotion.fence or None}
    elif applied.type == EntryType.UNDEMOTE and before.demotion != after.demotion:
        yield principal, "undemoted", {}
    elif applied.type == EntryType.ARCHIVE_CHANGED and before.branch != after.branch:
        change: ArchiveChange = decode_record(body, ArchiveChange)
        if isinstance(change, Left):
            event = "archive_abandoned" if change.is_forced else "archive_moved"
            yield principal, event, {"from": change.url, "to": after.branch and after.branch.url}
