"""The follower: appends, heartbeats and snapshots of the leader (paper, sections 5.3 and 7).

An append response confirms entries that are durable, so it waits for the disk. A heartbeat response doesn't. Waiting
responses are merged: each completed write causes one response, for everything that is durable by then.
"""

from __future__ import annotations

from raftgroup.raft.messages import Append, AppendReply, Heartbeat, HeartbeatReply, InstallSnapshot
from raftgroup.raft.state import State


class Follower:
    """The state of a node that follows ``state.leader``, as a voter or a learner."""

    def __init__(self, state: State) -> None:
        self._state = state
        self._matched = 0  # equal to the leader's log up to here; its response waits for the disk
        self._confirmed = 0  # index of the last response to this leader
        self.leader_commit = 0  # greatest commit index received; the log may end before it
        self._matched_term = -1  # term in which an append last matched this log

    @property
    def log_matches_leader(self) -> bool:
        """Whether the last append of this term's leader matched the log.

        It stays True when the connection to that leader is interrupted, because a term has only one leader. No append
        may follow for a long time if there are no proposals.
        """
        return self._matched_term == self._state.term

    def reset(self) -> None:
        """Drop pending responses, since the term or the leader changed."""
        self._matched = 0
        self._confirmed = 0

    def append(self, message: Append) -> None:
        """Append the entries if ``prev_index`` matches the log. Otherwise reject them.

        The rejection contains a hint where the logs may match.
        """
        state = self._state
        log = state.log
        self.leader_commit = max(self.leader_commit, message.commit)
        previous, entries = message.prev_index, message.entries
        if previous < log.commit:  # all logs agree up to the commit index: skip entries up to there
            entries = entries[log.commit - previous :]
            previous = log.commit
        elif not log.has(previous, message.prev_term):
            self._matched_term = -1
            hint = log.find_conflict_by_term(min(previous, log.last_index), message.prev_term)
            reply = AppendReply(state.term, previous, True, hint, log.term_at(hint) or 0)
            state.send(state.leader, reply)
            return
        self._matched_term = state.term
        known = log.first_missing(entries)
        if known < len(entries):
            new = entries[known:] if known else entries
            if new[0].index <= log.last_index:
                state.truncate(new[0].index)
            state.append(new)
        last = previous + len(entries)
        committed = log.commit_to(min(message.commit, last))
        if committed and not message.entries and last <= self._confirmed:
            return  # only the commit index is new; a response would repeat the last one
        self._confirm(last)

    def heartbeat(self, message: Heartbeat) -> None:
        """Respond at once. The response confirms the leader, not the durability of entries."""
        state = self._state
        state.log.commit_to(min(message.commit, state.log.last_index))
        state.send(state.leader, HeartbeatReply(state.term, message.round))

    def install(self, message: InstallSnapshot) -> None:
        """Replace the log by the snapshot, unless the log already contains its last entry.

        Entries after the snapshot may be missing, so the log counts as matching only after the next append.
        """
        state = self._state
        meta = message.meta
        if meta.index > state.log.commit:
            if state.log.has(meta.index, meta.term):
                state.log.commit_to(meta.index)
            else:
                state.restart_after(meta)
        self._confirm(state.log.commit)

    def release(self) -> None:
        """Send the deferred append response for the entries that are durable by now."""
        state = self._state
        index = min(self._matched, state.durability.stable)
        if not index or not state.leader or not state.durability.knows_term(state.term):
            return
        if index == self._matched:
            self._matched = 0
        self._confirmed = index
        state.send(state.leader, AppendReply(state.term, index))

    def _confirm(self, index: int) -> None:
        self._matched = max(self._matched, index)
        if self._state.durability.stable >= index:
            self.release()
