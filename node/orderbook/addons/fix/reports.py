"""The messages for the items of a mailbox, and the gateway's own rejections. This module has no I/O and no clock.

A message depends only on its item and its pair, so every gateway resends the same one. It has only fields that FIX 4.4
defines for its type. ``_execution_report``, ``_terms`` and ``_references`` are the template of a report, in which the
tags are numbers.
"""

from __future__ import annotations

from copy import copy
from decimal import ROUND_HALF_EVEN, Decimal
from functools import lru_cache
from typing import NamedTuple

from orderbook.addons.fix.codec import SOH, compose, timestamp
from orderbook.addons.fix.tags import MsgType, OrdType, Tag
from orderbook.book import (
    CancelledAll,
    Execution,
    MailboxItem,
    OrderStatus,
    Rejected,
    Report,
    Side,
    TimeInForce,
)
from orderbook.client.pairs import EXACT, Listing, PairSteps, Step, plain

SIDES = {Side.BID: "1", Side.ASK: "2"}
TIMES_IN_FORCE = {TimeInForce.GTC: "1", TimeInForce.IOC: "3", TimeInForce.FOK: "4", TimeInForce.GTD: "6"}
NO_ORDER = "NONE"  # OrderID, and ClOrdID
NO_SYMBOL = "[N/A]"
UNNAMED = "#"  # with the OrderID, it is the ClOrdID of an order that has none; no client order id can contain it
TEXT_CHARACTERS = 400
_AVERAGE_PLACES = 8  # more than the tick has
_ENDED = {OrderStatus.FILLED: "2", OrderStatus.CANCELLED: "4", OrderStatus.EXPIRED: "C"}  # OrdStatus
_REJECTED = "8"  # OrdStatus and ExecType
_UNDISCLOSED = "7"  # Side
_OTHER = 99  # OrdRejReason and CxlRejReason
_RESTATED = "D\x01378=99"  # FIX 4.4 has no ExecType for a trigger
_EXEC_TYPES = {Execution.NEW: "0", Execution.TRADE: "F", Execution.STATUS: "I", Execution.AMENDED: "D\x01378=5"}
_ENDINGS = {OrderStatus.CANCELLED: "4", OrderStatus.EXPIRED: "C"}  # ExecType


def _codes(reasons: dict[int, str]) -> dict[str, int]:
    return {reason: code for code, names in reasons.items() for reason in names.split()}


# The reasons are those of the book, and the gateway's own: stale_order and unsupported.
ORDER_REJECTIONS = _codes(  # OrdRejReason
    {
        1: "unknown_pair invalid_pair pair_delisted",
        2: "halted pair_halted awaits_resume",
        3: "insufficient_funds quantity_above_limit value_above_limit too_many_open_orders too_many_stops rate_limited "
        "share_of_book_full",
        4: "expiry_passed",
        5: "unknown_order invalid_id not_owner",
        6: "duplicate_client_order_id",
        8: "stale_order",
        11: "unsupported invalid_time_in_force invalid_post_only",
        13: "invalid_quantity quantity_below_limit invalid_display invalid_funds",
    }
)
CANCEL_REJECTIONS = _codes({1: "unknown_order invalid_id not_owner", 6: "duplicate_client_order_id"})  # CxlRejReason
STATUS_REJECTIONS = _codes({1: "unknown_order invalid_id not_owner"})  # BusinessRejectReason
# The MassCancelRejectReason 99 is never sent, because common dictionaries declare the field as one character.
MASS_CANCEL_REJECTIONS = _codes({0: "unsupported", 1: "unknown_pair invalid_pair"})


class Request(NamedTuple):
    """What an answer repeats of the client's message. The mailbox keeps it with the answer."""

    type: str = ""  # MsgType
    client_id: str = ""  # ClOrdID
    symbol: str = ""
    side: str = ""
    quantity: str = ""  # OrderQty
    original_id: str = ""  # OrigClOrdID
    account: str = ""
    reference: str = ""  # MassCancelRequestType, MassStatusReqID or OrdStatusReqID
    total: str = ""  # TotNumReports
    is_last: str = ""  # LastRptRequested
    problem: str = ""  # why the gateway rejects a cancel or a replacement

    def packed(self) -> str:
        return SOH.join(self).rstrip(SOH)


def render(item: MailboxItem, listing: Listing) -> str:
    """Return the body for an item that has an event. ``listing`` must have the steps of a report."""
    event, request = item.event, Request(*item.text.split(SOH, len(Request._fields) - 1))
    assert isinstance(event, (Report, Rejected, CancelledAll))
    id = f"{item.recovery}-{event.sequence[0]}-{event.sequence[1]}"
    if isinstance(event, CancelledAll):
        fields = [
            (Tag.CL_ORD_ID, request.client_id),
            (Tag.ORDER_ID, id),
            (Tag.MASS_CANCEL_REQUEST_TYPE, request.reference),
            (Tag.MASS_CANCEL_RESPONSE, request.reference),
            (Tag.TOTAL_AFFECTED_ORDERS, None if event.more else event.orders),
            (Tag.SYMBOL, event.pair),
            (Tag.TRANSACT_TIME, timestamp(item.time_ms)),
        ]
        return compose(MsgType.ORDER_MASS_CANCEL_REPORT, fields)
    if isinstance(event, Rejected):
        status = _status(item.order_status, item.order_filled) if item.order_status else _REJECTED
        text = request.problem or _explanation(event, listing)
        return rejection(request, text, id, item.time_ms, item.order_id, status)
    if request.problem:
        return rejection(
            request, request.problem, id, item.time_ms, event.order_id, _status(event.status, event.filled)
        )
    if request.type == MsgType.ORDER_STATUS_REQUEST and not _describes(request, event):
        return rejection(request, "unknown_order: it has another Symbol, Side or ClOrdID", id, item.time_ms)
    return _execution_report(event, listing.pairs[event.pair].at(event.revision), request, id)


def _describes(request: Request, report: Report[int]) -> bool:
    ids = (report.client_order_id, report.client_list_id, f"{UNNAMED}{report.order_id}", NO_ORDER)
    return (
        request.client_id in ids and request.symbol in (report.pair, NO_SYMBOL) and request.side == SIDES[report.side]
    )


def rejection(request: Request, text: str, id: str, time_ms: int, order_id: int = 0, status: str = _REJECTED) -> str:
    """Return the answer to a rejected request. ``text`` begins with the reason, and a colon if more follows."""
    reason, is_mass_cancel = text.partition(":")[0], request.type == MsgType.ORDER_MASS_CANCEL_REQUEST
    fields: list[tuple[int, object]] = [(Tag.CL_ORD_ID, request.client_id or NO_ORDER), (Tag.ACCOUNT, request.account)]
    fields += [(Tag.ORDER_ID, id if is_mass_cancel else order_id or NO_ORDER)]
    end = [(Tag.TRANSACT_TIME, timestamp(time_ms)), (Tag.TEXT, printable(text))]
    if is_mass_cancel:
        fields += [(Tag.MASS_CANCEL_REQUEST_TYPE, request.reference), (Tag.MASS_CANCEL_RESPONSE, 0)]
        fields += [(Tag.MASS_CANCEL_REJECT_REASON, MASS_CANCEL_REJECTIONS.get(reason)), (Tag.SYMBOL, request.symbol)]
        return compose(MsgType.ORDER_MASS_CANCEL_REPORT, [*fields, *end])
    if request.type in (MsgType.ORDER_CANCEL_REQUEST, MsgType.ORDER_CANCEL_REPLACE_REQUEST):
        code = CANCEL_REJECTIONS.get(reason, _OTHER)
        is_too_late = code == 1 and status in _ENDED.values()
        fields += [(Tag.ORIG_CL_ORD_ID, request.original_id), (Tag.ORD_STATUS, status)]
        fields += [(Tag.CXL_REJ_RESPONSE_TO, 1 if request.type == MsgType.ORDER_CANCEL_REQUEST else 2)]
        return compose(MsgType.ORDER_CANCEL_REJECT, [*fields, (Tag.CXL_REJ_REASON, 0 if is_too_late else code), *end])
    if request.type == MsgType.ORDER_STATUS_REQUEST:  # a report needs an OrdStatus, and "rejected" may be false
        fields = [(Tag.REF_MSG_TYPE, request.type), (Tag.BUSINESS_REJECT_REF_ID, request.client_id)]
        fields += [(Tag.BUSINESS_REJECT_REASON, STATUS_REJECTIONS.get(reason, 0)), (Tag.TEXT, printable(text))]
        return compose(MsgType.BUSINESS_MESSAGE_REJECT, fields)
    exec_type = _REJECTED if request.type == MsgType.NEW_ORDER_SINGLE else _EXEC_TYPES[Execution.STATUS]
    fields += [(Tag.EXEC_ID, id), (Tag.EXEC_TYPE, exec_type), (Tag.ORD_STATUS, _REJECTED)]
    fields += [(Tag.ORD_REJ_REASON, ORDER_REJECTIONS.get(reason, _OTHER)), (Tag.SYMBOL, request.symbol or NO_SYMBOL)]
    fields += [(Tag.SIDE, request.side or _UNDISCLOSED), (Tag.ORDER_QTY, request.quantity)]
    fields += [(Tag.LEAVES_QTY, 0), (Tag.CUM_QTY, 0), (Tag.AVG_PX, 0)]
    return compose(MsgType.EXECUTION_REPORT, [*fields, *end]) + _references(request)


def printable(text: str) -> str:
    """Return a text for the field Text. It may come from a client or an administrator."""
    return "".join(character if " " <= character <= "~" else "?" for character in text[:TEXT_CHARACTERS])


def _explanation(event: Rejected, listing: Listing) -> str:
    event = copy(event)
    listing.convert(event)
    return event.reason + event.explanation[len(event.reason) :]


def _status(status: OrderStatus, filled: int) -> str:
    return _ENDED.get(status) or ("1" if filled else "0")


def _references(request: Request) -> str:
    """Return the fields that connect a status to its request."""
    if request.type == MsgType.ORDER_MASS_STATUS_REQUEST:
        counts = f"911={request.total}\x01912={request.is_last}\x01" if request.total else ""
        return f"584={request.reference}\x01{counts}"
    is_status = request.type == MsgType.ORDER_STATUS_REQUEST
    return f"790={request.reference}\x01" if is_status and request.reference else ""


@lru_cache(1 << 14)
def _text(step: Step, steps: int) -> str:
    return step.text(steps)


def _execution_report(report: Report[int], pair: PairSteps, request: Request, id: str) -> str:
    """This runs for each report, and so does not use ``compose``."""
    execution, lot = report.execution, pair.lot
    if execution is Execution.ENDED:
        exec_type = _ENDINGS.get(report.status, _RESTATED)
    else:
        is_replacement = request.type == MsgType.ORDER_CANCEL_REPLACE_REQUEST
        exec_type = "5" if is_replacement else _EXEC_TYPES.get(execution, _RESTATED)
    status = _ENDED.get(report.status)
    body = (
        f"35=8\x0137={report.order_id}\x0117={id}\x01150={exec_type}\x0139={status or int(report.filled > 0)}\x01"
        f"55={pair.name}\x0154={SIDES[report.side]}\x01{_terms(report, pair)}"
        f"151={_text(lot, 0 if status else report.open)}\x0114={_text(lot, report.filled)}\x01"
        f"6={_average_price(report, pair) if report.filled else 0}\x0160={timestamp(report.time_ms)}\x01"
        f"11={request.client_id or report.client_order_id or UNNAMED + str(report.order_id)}\x01"
    )
    if report.label:
        body += f"1={printable(report.label)}\x01"
    if request.original_id:
        body += f"41={request.original_id}\x01"
    if execution is Execution.TRADE:
        unit, asset = (pair.base_unit, pair.base) if report.side is Side.BID else (pair.quote_unit, pair.quote)
        body += (
            f"31={_text(pair.tick, report.last_price)}\x0132={_text(lot, report.last_quantity)}\x01"
            f"851={1 if report.is_maker else 2}\x01527={report.trade_id}\x01"
            f"12={plain(unit.times(report.last_fee))}\x0113=3\x01479={asset}\x01"
        )
    if report.reason is not None:
        body += f"58={report.reason}\x01"
    return body + _references(request) if execution is Execution.STATUS else body


def _terms(report: Report[int], pair: PairSteps) -> str:
    is_stop = report.trigger_price or report.trailing_ticks or report.trailing_bps
    type = OrdType.MARKET_IF_TOUCHED if report.take_profit else (2 if report.price else 1) + (2 if is_stop else 0)
    size = f"152={pair.quote_unit.text(report.funds)}" if report.funds else f"38={_text(pair.lot, report.quantity)}"
    terms = f"{size}\x0140={type}\x01"
    if time_in_force := TIMES_IN_FORCE.get(report.time_in_force):  # a later version may have further ones
        terms += f"59={time_in_force}\x01"
    if price := report.price or report.worst_price:
        terms += f"44={_text(pair.tick, price)}\x01"
    if report.expires:
        terms += f"126={timestamp(report.expires)}\x01"
    if report.trigger_price:
        terms += f"99={_text(pair.tick, report.trigger_price)}\x01"
    if report.display:
        terms += f"111={_text(pair.lot, report.display)}\x01"
    return terms + "18=6\x01" if report.post_only else terms


def _average_price(report: Report[int], pair: PairSteps) -> str:
    average = EXACT.divide(pair.quote_unit.times(report.value), pair.lot.times(report.filled))
    places = max(-int(pair.tick.size.as_tuple().exponent), 0) + _AVERAGE_PLACES
    return plain(average.quantize(Decimal(f"1E-{places}"), ROUND_HALF_EVEN, EXACT))
