"""Errors of a group. Every request ends with an answer or with one of these errors.

GroupError
 ├── RequestRejected      not executed; repeating it has the same result
 ├── Unavailable          not executed; safe to repeat
 ├── OutcomeUnknown       may have been executed; repeat it only in the same session or with the same idempotency key
 ├── CommandFailed        the state machine raised an exception for the command
 ├── MemberStopped        this member stopped after an error; a command in progress may have been executed
 ├── UpgradePending       not executed; the command uses an addition that some member may lack
 ├── IncompatibleMachine  this code can't continue with the data of the group
 ├── NotBootstrapped      this node has no group yet
 └── MalformedPeer        a member sent a malformed message
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from raftgroup.sessions.state import Outcome

_MESSAGES = {
    Outcome.DEMOTED: "not executed: this group is demoted; use its successor",
    Outcome.REVOKED: "not executed: the token was revoked",
}


class GroupError(Exception):
    """Base class of the errors of a group."""


class RequestRejected(GroupError):
    """The group rejected the request with ``outcome``, and didn't execute it."""

    def __init__(self, outcome: Outcome, detail: int = 0) -> None:
        name = _MESSAGES.get(outcome, outcome.name.lower())
        super().__init__(f"{name}({detail})" if detail else name)
        self.outcome = outcome
        self.detail = detail


class Unavailable(GroupError):
    """The request was not executed, and will not be. ``reason`` is one of REASONS."""

    REASONS = (
        "no_leader",
        "not_online",  # this node has not joined the group, is behind, or can't be reached
        "overloaded",  # requests arrive faster than the group executes them
        "over_budget",  # of the principal; the requests of others are accepted
        "disk_full",  # this and the next four: the leader's file system can't grow, see storage.OBSTACLES
        "disk_no_inodes",
        "disk_over_quota",
        "disk_size_limit",
        "disk_read_only",
        "transferring",  # a leader transfer is in progress
        "superseded",  # a new leader has replaced the request's entry in the log
        "deadline",  # a read or a wait has timed out
        "verifying",  # this node has restarted, and compares its log with those of the others
        "outdated",  # this node's log lacks entries that it has acknowledged
        "restoring",  # this node reads a snapshot
        "standby",  # this node follows an archive, and was not promoted
        "quarantined",  # this node's state differs from that of the majority
        "halted",  # no majority has the same state
        "stopped",  # this node or the client is shutting down
        "too_many_streams",  # at this node
        "too_many_streams_per_principal",
    )

    def __init__(self, reason: str, detail: str = "") -> None:
        if reason not in self.REASONS:
            raise ValueError(f"unknown reason {reason!r}; the reasons are {', '.join(self.REASONS)}")
        super().__init__(f"{reason}: {detail}" if detail else reason)
        self.reason = reason


class OutcomeUnknown(GroupError):
    """No answer arrived. The request may have been executed, or may be executed later."""


class CommandFailed(GroupError):
    """``StateMachine.apply`` raised an exception, or returned an invalid result. Its changes of the state remain.

    ``position`` is the index of the command among those of the call. ``results`` has an element for each of them: its
    result, or its CommandFailed.
    """

    position: int = 0
    results: Sequence[Any] = ()


class MemberStopped(GroupError):
    """This member stopped after the error ``__cause__``. A command in progress may have been executed."""

    def __init__(self, cause: BaseException) -> None:
        super().__init__(f"this member has stopped: {type(cause).__name__}: {cause}")
        self.__cause__ = cause


class UpgradePending(GroupError):
    """The command uses a field, a class or a value that the group has not activated yet. It was not sent."""


class IncompatibleMachine(GroupError):
    """This code is older than that of its group, or would give acknowledged commands other outcomes."""


class NotBootstrapped(GroupError):
    """This node has no group yet. The message says what it waits for."""


class MalformedPeer(GroupError):
    """An authenticated member sent a malformed message. The error names frame, member and field."""
