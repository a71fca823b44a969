"""Error responses of /v1: ``{"error": {"code", "message", ...}}``. This module alone selects status and code.

======  ===================================================================================================
status  meaning
======  ===================================================================================================
400     invalid request: ``problems`` contains each invalid field and what is allowed
401     no valid token; the connection is closed
403     the client's role is not sufficient, or its account is closed
404     unknown route, pair, order or member, or the group has no accounts
405     the route doesn't support the method
408     the body did not arrive in time; not executed
409     the request conflicts with the present membership, leadership or archive, or the group is demoted
413     the body is larger than 1 MiB
415     the body is not declared as application/json, or it is compressed
421     only the leader can do this; ``leader`` is its name
422     rejected by the group; see ``reason``
429     the principal has too many requests in progress at this node; not executed, retry after ``Retry-After``
500     internal error of this node
503     not executed; see ``reason``; safe to retry
504     outcome unknown; only a repeat with the same Idempotency-Key is safe
======  ===================================================================================================
"""

from __future__ import annotations

import json
import logging
from collections.abc import Iterable, Mapping
from typing import Any

from aiohttp import web
from pydantic import ValidationError

from orderbook.protocol.patterns import message_of
from orderbook.protocol.tokens import Refusal
from raftgroup.lowlevel.archive import ArchiveError, Reason
from raftgroup.lowlevel.client import NotBootstrapped, Outcome, OutcomeUnknown, RequestRejected, Unavailable
from raftgroup.lowlevel.member import (
    NotLeading,
    NotStandby,
    NotTransferred,
    PromotionRefused,
    RecoveryRefused,
    SnapshotFailed,
    UnknownMember,
)
from raftgroup.lowlevel.network import JsonResponse
from raftgroup.raft import MembershipReason, MembershipRejected, TransferRejected

RETRY_AFTER = {"Retry-After": "1"}
REALM = 'Bearer realm="orderbook"'
MAX_PROBLEMS = 10
_MAX_DESCRIBED = 1000  # pydantic describes all problems or none, and takes several microseconds for each

_logger = logging.getLogger("orderbook.http")
_ALWAYS_INVALID = (
    MembershipReason.NO_VOTERS,
    MembershipReason.INVALID_MEMBER,
    MembershipReason.DUPLICATE_NAME,
    MembershipReason.DUPLICATE_ID,
    MembershipReason.RENAMED,
)
_HTTP_CODES = {
    401: "unauthorized",
    403: "forbidden",
    404: "not_found",
    405: "method_not_allowed",
    413: "body_too_large",
    415: "unsupported_media_type",
}

_ENDS_CONNECTION = (401, 408)
_KEPT_HEADERS = ("Allow", "Accept-Encoding")


class ApiError(Exception):
    """An error response. ``more`` contains additional keys of the JSON object."""

    def __init__(
        self, status: int, code: str, message: str, headers: Mapping[str, str] | None = None, **more: Any
    ) -> None:
        super().__init__(message)
        self.status = status
        self.code = code
        self.headers = headers or {}
        self.more = more

    def response(self) -> JsonResponse:
        document = {"error": {"code": self.code, "message": str(self), **self.more}}
        # Not msgspec, which rejects lone surrogates. A message can quote them from the request.
        response = JsonResponse(json.dumps(document).encode(), self.status, self.headers)
        if self.status in _ENDS_CONNECTION:
            response.force_close()
        return response


def invalid(problems: Iterable[tuple[str, str]]) -> ApiError:
    """Return the error for an invalid request. ``problems`` are pairs of a field and a message."""
    found = [{"field": field, "message": message} for field, message in problems][:MAX_PROBLEMS]
    message = "; ".join(f"{problem['field']}: {problem['message']}" for problem in found)
    return ApiError(400, "invalid_request", message, problems=found)


def unauthorized(reason: Refusal, message: str) -> ApiError:
    """Return the response to a rejected token: 401, or 403 if a new token would not help.

    As RFC 6750 demands, its challenge has no error code if the request had no token.
    """
    quoted = message.replace('"', "'").encode("ascii", "replace").decode()
    invalid = f'{REALM}, error="invalid_token", error_description="{quoted}"'
    challenge = REALM if reason is Refusal.MISSING else invalid
    status = 403 if reason is Refusal.ACCOUNT_CLOSED else 401
    return ApiError(status, _HTTP_CODES[status], message, {"WWW-Authenticate": challenge}, reason=reason.value)


def invalid_by(location: str, error: ValidationError) -> ApiError:
    """Return the error for the problems that pydantic found in ``location``: "path", "query" or "body"."""
    if error.error_count() > _MAX_DESCRIBED:
        return invalid([(location, f"{error.error_count()} fields are unknown or invalid; see /openapi.json")])
    return invalid((_path(location, problem["loc"]), _message(problem)) for problem in error.errors()[:MAX_PROBLEMS])


def _path(location: str, parts: tuple[int | str, ...]) -> str:
    return location + "".join(f"[{part}]" if isinstance(part, int) else f".{part[:80]}" for part in parts)


def _message(problem: Any) -> str:
    return quoting(message_of(problem), None if problem["type"] == "missing" else problem["input"])


def quoting(message: str, value: Any) -> str:
    """Append the invalid value to a message, if it is a short text or number."""
    is_short = isinstance(value, str | int | float) and len(str(value)[:50]) < 50
    return f"{message}, not {value!a}" if is_short and not message.endswith(f"not {value!r}") else message


def error_of(error: Exception) -> ApiError | None:
    """Return the response to a request that raised ``error``, or None for an unexpected exception."""
    if isinstance(error, ApiError):
        return error
    if isinstance(error, NotBootstrapped):
        return ApiError(503, "unavailable", f"this node {error}", RETRY_AFTER, reason="not_online")
    if isinstance(error, Unavailable) and error.reason == "over_budget":
        message = "not executed: too many requests of this principal are in progress at this node; safe to retry later"
        return ApiError(429, "too_many_requests", message, RETRY_AFTER, reason=error.reason)
    if isinstance(error, Unavailable):
        message = f"not executed ({error.reason}); safe to retry"
        return ApiError(503, "unavailable", message, RETRY_AFTER, reason=error.reason)
    if isinstance(error, OutcomeUnknown):
        return ApiError(504, "outcome_unknown", f"outcome unknown: {error}")
    if isinstance(error, RequestRejected):
        return _rejected(error)
    return _of_administration(error)


def _of_administration(error: Exception) -> ApiError | None:
    if isinstance(error, NotLeading):
        return ApiError(421, "not_leader", str(error), leader=error.leader)
    if isinstance(error, UnknownMember):
        return ApiError(404, "unknown_member", str(error))
    if isinstance(error, MembershipRejected):
        status = 422 if error.reason in _ALWAYS_INVALID else 409
        return ApiError(status, "membership_rejected", error.sentence, reason=error.reason.value)
    if isinstance(error, TransferRejected):
        return ApiError(409, "transfer_rejected", error.sentence, reason=error.reason.value)
    if isinstance(error, NotTransferred):
        return ApiError(409, "not_transferred", str(error), leader=error.leader)
    if isinstance(error, RecoveryRefused):
        return ApiError(409, "recovery_refused", str(error))
    if isinstance(error, NotStandby):
        return ApiError(409, "not_standby", str(error))
    if isinstance(error, PromotionRefused):
        return ApiError(409, "promotion_refused", str(error))
    if isinstance(error, ArchiveError):
        code = "fenced" if error.reason is Reason.FENCED else "archive_refused"
        return ApiError(409, code, str(error), reason=error.reason.value)
    if isinstance(error, SnapshotFailed):
        return ApiError(500, "snapshot_failed", str(error))
    return None


def _rejected(error: RequestRejected) -> ApiError:
    reason = error.outcome.name.lower()
    if error.outcome is Outcome.KEY_REUSED:
        message = f"the Idempotency-Key was already used for another request, at log index {error.detail}"
        return ApiError(422, "key_reused", message, reason=reason)
    if error.outcome is Outcome.DEMOTED:
        return ApiError(409, "demoted", str(error), reason=reason)
    if error.outcome is Outcome.REVOKED:
        return unauthorized(Refusal.REVOKED, str(error))
    if error.outcome is Outcome.NOT_PERMITTED:
        return ApiError(403, "forbidden", "the client's role does not permit this", reason=reason)
    return ApiError(422, "rejected", str(error), reason=reason)


def _of_http(error: web.HTTPException, request: web.Request) -> ApiError:
    """Convert an error response of aiohttp."""
    code = _HTTP_CODES.get(error.status, "invalid_request")
    headers = {name: error.headers[name] for name in _KEPT_HEADERS if name in error.headers}
    if error.status == 413:
        return ApiError(413, code, "the body is larger than 1 MiB")
    message = {
        404: "unknown route; see /openapi.json",
        405: f"this route supports only {error.headers.get('Allow', '')}",
    }
    return ApiError(error.status, code, message.get(error.status, error.reason), headers)


def error_response(request: web.Request, error: Exception) -> JsonResponse:
    """Convert an exception to a response. An unexpected one is logged, and the response contains no details.

    An exception and its stack frames form a reference cycle. A node collects cycles rarely (``gc_control``), so this
    breaks them.
    """
    known: ApiError | None
    if isinstance(error, web.HTTPError):
        known = _of_http(error, request)
    elif isinstance(error, ConnectionError) and (request.transport is None or request.transport.is_closing()):
        known = invalid([("body", "the client has disconnected")])  # never sent
    elif (known := error_of(error)) is None:
        _logger.error("%s %s failed", request.method, request.path, exc_info=error)
        known = ApiError(500, "internal", "internal error; see the log of this node")
    _forget_frames(error)
    return known.response()


def _forget_frames(error: BaseException) -> None:
    """Remove the traceback of an exception and of its causes."""
    chain: list[BaseException | None] = [error]
    while chain:
        one = chain.pop()
        if one is not None and one.__traceback__ is not None:
            one.__traceback__ = None
            chain += [one.__cause__, one.__context__]
