"""The errors of a client. The second level says what happened to the request, and so what a program can do.

GroupError
 ├── RequestRejected       not executed; a repeat has the same result
 │    ├── CommandRejected  by the book, for example for insufficient funds
 │    ├── MailboxLost      because the session that owned a mailbox has ended
 │    └── ApiRejected      by a node, for example because a parameter is invalid
 │         └── NotAuthorized
 ├── Unavailable           not executed; safe to repeat
 │    └── Unreachable
 └── OutcomeUnknown        may have been executed; repeat it only with the same key or client order id

A demoted group rejects every command with a RequestRejected whose ``outcome`` is ``Outcome.DEMOTED``.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from raftgroup.lowlevel.client import GroupError, Outcome, OutcomeUnknown, RequestRejected, Unavailable

if TYPE_CHECKING:
    from decimal import Decimal

    from orderbook.book import CommandResult, RejectReason

__all__ = [
    "ApiRejected", "CommandRejected", "GroupError", "MailboxLost", "NotAuthorized", "OutcomeUnknown",
    "RequestRejected", "Unavailable", "Unreachable",
]  # fmt: skip

UNAUTHORIZED = (401, 403)
_SANDBOX_NODE = re.compile(r"http://(127\.0\.0\.1|localhost):844[345]")  # where ``orderbook sandbox`` listens


class CommandRejected(RequestRejected):
    """The book rejected a command.

    reason: a ``RejectReason``, such as ``"insufficient_funds"``.
    result: the events of the command. If its client order id was used before, ``result.rejected.first_order_id`` names
        that order, and ``result.reports`` has its state unless it is no longer kept.
    """

    def __init__(self, result: CommandResult[Decimal]) -> None:
        assert result.rejected is not None
        super().__init__(Outcome.OK)
        self.reason: RejectReason = result.rejected.reason
        self.args = (result.rejected.explanation,)
        self.result = result

    def __reduce__(self) -> tuple[Any, ...]:  # so that it can leave a worker process
        return type(self), (self.result,)


class MailboxLost(RequestRejected):
    """A ``MailboxSession`` does not own a mailbox: it has ended, or the mailbox was attached again."""

    def __init__(self, message: str = "the session no longer owns the mailbox; attach it in a new session") -> None:
        super().__init__(Outcome.SESSION_UNKNOWN)
        self.args = (message,)


class ApiRejected(RequestRejected):
    """A node rejected a request.

    status: the HTTP status.
    code, reason: the error code of the API and its details, for programs.
    document: the whole error.
    """

    def __init__(self, status: int, document: dict[str, Any]) -> None:
        outcome = Outcome.DEMOTED if document.get("code") == "demoted" else Outcome.MALFORMED
        super().__init__(Outcome.NOT_PERMITTED if status in UNAUTHORIZED else outcome)
        self.args = (str(document.get("message") or f"rejected with status {status}"),)
        self.status = status
        self.code = str(document.get("code", ""))
        self.reason = str(document.get("reason", ""))
        self.document = document

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.status, self.document)


class NotAuthorized(ApiRejected):
    """The client's token is missing or invalid (status 401), or its role does not permit the request (403)."""


class Unreachable(Unavailable):
    """No node executed the request. ``problems`` and the message contain the reason for each address."""

    def __init__(self, problems: Mapping[str, str], reason: str) -> None:
        super().__init__(reason if reason in Unavailable.REASONS else "not_online")
        self.problems = dict(problems)

    def __str__(self) -> str:
        is_absent = (_SANDBOX_NODE.fullmatch(node) and "Cannot connect" in why for node, why in self.problems.items())
        if self.problems and all(is_absent):
            advice = "Start a group on this machine with `orderbook sandbox`, or name the nodes of your group."
            return f"no node is running at {', '.join(sorted(self.problems))}\n{advice}"
        return "; ".join(f"{address}: {problem}" for address, problem in self.problems.items())

    def __reduce__(self) -> tuple[Any, ...]:
        return type(self), (self.problems, self.reason)


def advice_for(key: str | None) -> str:
    """Return the end of the message of an OutcomeUnknown."""
    return f". Repeat it only with the key {key}"
