"""The entries that a leader proposes for the group itself."""

from __future__ import annotations

import msgpack

from raftgroup.groups.state.replicated import MAX_RECOVERY_NUMBER, CheckResult, ReplicatedState
from raftgroup.groups.state.settings import encode_changes
from raftgroup.sessions.envelope import EntryType, Request

CHECK_INTERVAL_MS = 10_000  # of elapsed time; see ``_is_check_due``


class Housekeeping:
    """Selects the entries that the leader proposes for the group itself.

    These are the initial commands of the state machine, ticks, consistency checks and their results, a new version of
    the state machine, and the memory of the smallest member. An entry that was lost is proposed again.
    """

    def __init__(self, state: ReplicatedState, check_every: int, member_id: int = 0) -> None:
        self._recovery_number = member_id % MAX_RECOVERY_NUMBER + 1  # random, so two restores share no session ids
        self._state = state
        self._check_every = check_every
        self.term = 0  # the term for which entries are selected
        self.initial_done = False  # the initial commands were returned, and ``retry`` wasn't called since
        self._proposed: set[int] = set()  # types that were proposed and aren't applied yet
        self._last_check = 0
        self._last_check_ms = 0  # elapsed time
        self._is_new_group = False

    def start_term(self, term: int, is_new_group: bool = False) -> None:
        """Start again for a new term, after its first entry was committed."""
        if term != self.term:
            self.term = term
            self._is_new_group = is_new_group
            self.initial_done = False
            self._proposed.clear()
            self._last_check, self._last_check_ms = self._state.index, self._state.elapsed_ms

    def applied(self, type: int) -> None:
        """Allow the next entry of a type, because the last one was applied."""
        self._proposed.discard(type)
        if type == EntryType.CONSISTENCY_CHECK:
            self._last_check, self._last_check_ms = self._state.index, self._state.elapsed_ms

    def retry(self) -> None:
        """Make ``due`` return all entries again, because one of them could not be proposed."""
        self.initial_done = False
        self._proposed.clear()

    def due(
        self, stamp_ms: int, elapsed_ms: int, result: CheckResult | None, version: int, memory: int = 0
    ) -> list[Request]:
        """Return the entries to propose now, with these times.

        ``result``, ``version`` and ``memory`` come from ``MemberReports``; None or 0 means unknown.
        """
        state = self._state
        entries: list[Request] = []
        if not self.initial_done:
            self.initial_done = True
            if state.has_foreign_sessions:
                entries.append(Request(EntryType.RESTORED, msgpack.packb([self._recovery_number, ""])))
            if self._is_new_group and not state.is_upgraded:  # it has no release to return to
                self._add(entries, EntryType.SET_MACHINE_VERSION, state.activation(state.machine.version))
            initial = state.machine.initial_commands()
            entries += [Request(EntryType.PLAIN_COMMANDS, body, 1) for body in initial]
        starts_log_time = stamp_ms > 0 and not state.has_begun
        if starts_log_time or state.is_due(stamp_ms, elapsed_ms):
            self._add(entries, EntryType.TICK)
        if self._is_check_due(elapsed_ms):
            self._add(entries, EntryType.CONSISTENCY_CHECK)
        if result is not None:
            self._add(entries, EntryType.CHECK_RESULT, msgpack.packb([result.check_index, result.hash]))
        is_upgrade = version > state.machine_version or (version == state.machine.version and not state.is_upgraded)
        if is_upgrade and not state.settings.hold_machine_version:
            self._add(entries, EntryType.SET_MACHINE_VERSION, state.activation(version))
        if memory and memory != state.settings.member_memory:
            self._add(entries, EntryType.CONFIGURE, encode_changes({"member_memory": memory}))
        return entries

    def _is_check_due(self, elapsed_ms: int) -> bool:
        """Return whether to compare the members' states: after ``check_every`` entries, and after an upgrade.

        A user's machine may get only a few commands a day, and may not be deterministic. So it is also compared at an
        interval, but only if a command was applied since the last check. An idle group therefore writes nothing.
        """
        state = self._state
        if state.index - self._last_check >= self._check_every or state.upgrade_index > self._last_check:
            return True
        if state.self_checking is None or elapsed_ms - self._last_check_ms < CHECK_INTERVAL_MS:
            return False
        return state.last_event_index > max(state.checks, default=0)

    def _add(self, entries: list[Request], type: EntryType, body: bytes = b"") -> None:
        if type not in self._proposed:
            self._proposed.add(type)
            entries.append(Request(type, body))
