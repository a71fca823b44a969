"""The errors of the spot API, and which of them stands for each failure of the group.

=================  ======  =====  =====================================================================
the request        status  code   what a client does
=================  ======  =====  =====================================================================
was rejected       4xx     other  correct it
exceeds a limit    429     -1003  wait for ``Retry-After``; the code is -1015 for the limit of orders
was not executed   503     -1001  repeat it
may be executed    504     -1007  repeat it with the same client order id
=================  ======  =====  =====================================================================
"""

from __future__ import annotations

from enum import IntEnum
from typing import Any

from orderbook.client.backend import Document
from orderbook.client.errors import ApiRejected, CommandRejected
from raftgroup.lowlevel.client import GroupError, Outcome, OutcomeUnknown, RequestRejected, Unavailable

RETRY_MS = 1_000
NO_HISTORY = "no_history"


class Code(IntEnum):
    INTERNAL = -1000
    UNAVAILABLE = -1001
    NOT_LOGGED_ON = -1002
    TOO_MANY_REQUESTS = -1003
    OUTCOME_UNKNOWN = -1007
    FILTER_FAILURE = -1013
    TOO_MANY_ORDERS = -1015
    UNSUPPORTED = -1020
    INVALID_TIMESTAMP = -1021
    INVALID_SIGNATURE = -1022
    MALFORMED_PARAMETER = -1100
    REPEATED_PARAMETER = -1101
    MISSING_PARAMETER = -1102
    UNREAD_PARAMETER = -1104
    INVALID_TIME_IN_FORCE = -1115
    INVALID_TYPE = -1116
    INVALID_SIDE = -1117
    INVALID_INTERVAL = -1120
    UNKNOWN_SYMBOL = -1121
    INVALID_SYMBOL_STATUS = -1122
    UNKNOWN_LISTEN_KEY = -1125
    INVALID_PARAMETER = -1130
    INVALID_WINDOW = -1131
    INVALID_JSON = -1135
    INVALID_TICKER_TYPE = -1139
    INVALID_CANCEL_RESTRICTIONS = -1145
    INVALID_LIST_TYPE = -1158
    TOO_MANY_SUBSCRIPTIONS = -1191
    INVALID_TIME_UNIT = -1194
    OTHER_SYMBOL_STATUS = -1220
    ORDER_REJECTED = -2010
    CANCEL_REJECTED = -2011
    UNKNOWN_ORDER = -2013
    KEY_MISSING = -2014
    KEY_REJECTED = -2015
    REPLACE_PARTLY_FAILED = -2021
    REPLACE_FAILED = -2022
    ORDER_ARCHIVED = -2026
    UNKNOWN_SUBSCRIPTION = -2036
    AMEND_REJECTED = -2038
    OTHER_CLIENT_ID = -2039


# Clients search a message for Binance's wording, so it comes before the details.
_WORDING = {
    Code.NOT_LOGGED_ON: "You are not authorized to execute this request.",
    Code.TOO_MANY_REQUESTS: "Too much request weight used.",
    Code.OUTCOME_UNKNOWN: "Send status unknown; execution status unknown.",
    Code.TOO_MANY_ORDERS: "Too many new orders.",
    Code.UNSUPPORTED: "This operation is not supported.",
    Code.INVALID_SIGNATURE: "Signature for this request is not valid.",
    Code.MALFORMED_PARAMETER: "Illegal characters found in a parameter.",
    Code.REPEATED_PARAMETER: "Duplicate values for a parameter detected.",
    Code.MISSING_PARAMETER: "A mandatory parameter was not sent, was empty/null, or malformed.",
    Code.UNREAD_PARAMETER: "Not all sent parameters were read.",
    Code.INVALID_TIME_IN_FORCE: "Invalid timeInForce.",
    Code.INVALID_TYPE: "Invalid orderType.",
    Code.INVALID_SIDE: "Invalid side.",
    Code.INVALID_INTERVAL: "Invalid interval.",
    Code.UNKNOWN_SYMBOL: "Invalid symbol.",
    Code.UNKNOWN_LISTEN_KEY: "This listenKey does not exist.",
    Code.INVALID_CANCEL_RESTRICTIONS: "Invalid cancelRestrictions",
    Code.KEY_MISSING: "API-key format invalid.",
    Code.KEY_REJECTED: "Invalid API-key, IP, or permissions for action.",
    Code.REPLACE_PARTLY_FAILED: "Order cancel-replace partially failed.",
    Code.REPLACE_FAILED: "Order cancel-replace failed.",
}


class SpotError(Exception):
    """A failed request. ``data`` has details, and ``retry_ms`` is the time to wait before the next attempt."""

    def __init__(self, code: Code, message: str, status: int = 400, *, data: Any = None, retry_ms: int = 0) -> None:
        super().__init__(message)
        self.code = code
        self.status = status
        self.data = data
        self.retry_ms = retry_ms

    def document(self) -> Document:
        message = f"{_WORDING[self.code]} ({self})" if self.code in _WORDING else str(self)
        return {"code": self.code.value, "msg": message} | ({} if self.data is None else {"data": self.data})


# Clients compare these texts to choose an exception, so they are a part of the protocol.
UNKNOWN_ORDER = "Unknown order sent."
RESTRICTED = "Order was not canceled due to cancel restrictions."
DUPLICATE_ORDER = "Duplicate order sent."
_REJECTIONS = {
    "insufficient_funds": "Account has insufficient balance for requested action.",
    "would_cross": "Order would immediately match and take.",
    "invalid_trigger": "The relationship of the prices for the orders is not correct.",  # no other cause gets there
    "would_trigger": "Order would trigger immediately.",
    "awaits_resume": "Market is closed.",
    "halted": "Market is closed.",
    "pair_halted": "Market is closed.",
    "pair_delisted": "Market is closed.",
    "trader_suspended": "This action is disabled on this account.",
}
_FILTERS = {
    "price_out_of_band": "PRICE_FILTER",
    "price_outside_collar": "PERCENT_PRICE",
    "quantity_above_limit": "LOT_SIZE",
    "quantity_below_limit": "LOT_SIZE",
    "value_above_limit": "NOTIONAL",
    "value_below_limit": "NOTIONAL",
    "invalid_display": "ICEBERG_PARTS",
    "too_many_open_orders": "EXCHANGE_MAX_NUM_ORDERS",
    "too_many_stops": "EXCHANGE_MAX_NUM_ALGO_ORDERS",
}
_NOT_NOW = {
    Outcome.DEMOTED: "demoted",
    Outcome.REVOKED: "token_revoked",  # a session that is opened later is valid
    Outcome.TOO_MANY_SESSIONS: "too_many_sessions",
    Outcome.TOO_MANY_OF_PRINCIPAL: "too_many_sessions",
}


def filter_failure(name: str, detail: str) -> SpotError:
    return SpotError(Code.FILTER_FAILURE, f"Filter failure: {name}", data={"detail": detail})


def translate(error: GroupError) -> SpotError:
    """Return the error for a client. It never contains the addresses of nodes."""
    if isinstance(error, OutcomeUnknown):
        return SpotError(Code.OUTCOME_UNKNOWN, "outcome unknown; repeat it with the same client order id", 504)
    if isinstance(error, Unavailable):
        if error.reason == "over_budget":
            return SpotError(Code.TOO_MANY_REQUESTS, "the trader's budget is used up", 429, retry_ms=RETRY_MS)
        return unavailable(error.reason)
    if isinstance(error, RequestRejected) and error.outcome in _NOT_NOW:
        return unavailable(_NOT_NOW[error.outcome])
    if isinstance(error, ApiRejected) and error.reason == "token_revoked":  # the gateway's next tokens are valid
        return unavailable(error.reason)
    if isinstance(error, ApiRejected | CommandRejected) and error.reason == "account_closed":
        return SpotError(Code.KEY_REJECTED, "the account is closed", 401)
    if isinstance(error, CommandRejected):
        return _rejection(error.reason, f"rejected: {error}")
    if isinstance(error, ApiRejected) and error.status == 422:
        return _rejection(error.reason, str(error))
    if isinstance(error, ApiRejected) and (error.status == 400 or error.code == "not_retained"):
        return SpotError(Code.INVALID_PARAMETER, str(error))
    if isinstance(error, ApiRejected) and error.code == NO_HISTORY:
        return SpotError(Code.UNSUPPORTED, "this request needs a history, and the group has none", 501)
    return SpotError(Code.INTERNAL, "the group rejected the gateway's request; the gateway's log has the reason", 502)


def unavailable(reason: str) -> SpotError:
    return SpotError(Code.UNAVAILABLE, f"not executed ({reason}); safe to retry", 503, retry_ms=RETRY_MS)


def _rejection(reason: str, message: str) -> SpotError:
    if reason in _FILTERS:
        return filter_failure(_FILTERS[reason], message)
    if reason in ("unknown_order", "not_owner"):
        return SpotError(Code.CANCEL_REJECTED, UNKNOWN_ORDER)
    if reason == "has_fills":
        return SpotError(Code.CANCEL_REJECTED, RESTRICTED)
    if reason in ("rate_limited", "too_many_client_order_ids"):
        return SpotError(Code.TOO_MANY_ORDERS, message, 429, retry_ms=RETRY_MS)
    if reason in ("pair_busy", "cancels_pending"):
        return unavailable(reason)
    detail = {"detail": message} if reason == "trader_suspended" else None  # has the administrator's reason
    return SpotError(Code.ORDER_REJECTED, _REJECTIONS.get(reason, message), data=detail)
