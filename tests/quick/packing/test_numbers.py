"""Numbers in logs, snapshots and frames. Other releases rely on them: add new ones, never change or reuse one."""

from __future__ import annotations

from enum import Enum

import pytest

from orderbook.book import CancelReason, EventKind, OrderType, RejectReason, SelfTrade, Side, TimeInForce
from orderbook.protocol.feed_frames import FeedFrameKind
from orderbook.protocol.order_frames import ReplyKind, RequestKind
from raftgroup.groups.frames import FrameKind
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType
from raftgroup.sessions.state import Outcome
from raftgroup.streams.frames import TopicFrameKind

FROM_ONE: dict[type[Enum], str] = {
    EntryType: "COMMANDS PLAIN_COMMANDS KEYED_COMMANDS OPEN_SESSION CLOSE_SESSION KEEP_ALIVE TICK CONSISTENCY_CHECK"
    " CHECK_RESULT CONFIGURE SET_MACHINE_VERSION RECOVERY SET_LOG_TIME_BACK MARK ARCHIVE_CUT ARCHIVED RESTORED"
    " ARCHIVE_CHANGED DEMOTE UNDEMOTE",
    FrameKind: "ANNOUNCE RAFT PROPOSE PROPOSED SNAPSHOT_CHUNK SNAPSHOT_PROGRESS LOG_END_WANTED LOG_END",
    FeedFrameKind: "SUBSCRIBED EVENTS BOOK LEVELS MARK GAP RESET",
    TopicFrameKind: "OFFER WITHDRAW SUBSCRIBE UNSUBSCRIBE MESSAGE END SUBSCRIBED",
    RequestKind: "OPEN BATCH KEEP_ALIVE CLOSE",
    ReplyKind: "OPENED ANSWER DONE REJECTED UNAVAILABLE OUTCOME_UNKNOWN SEVERAL",
    Role: "OBSERVER WRITER ADMIN AUDITOR SERVICE REQUESTER",
    Side: "BID ASK",
    OrderType: "LIMIT MARKET",
    TimeInForce: "GTC IOC FOK GTD",
    SelfTrade: "ALLOW CANCEL_NEWEST CANCEL_OLDEST CANCEL_BOTH",
    Outcome: "SEQUENCE_GAP REPEAT_DIFFERS RESULT_DROPPED SESSION_UNKNOWN NOT_OWNER TOO_MANY_SESSIONS KEY_REUSED"
    " MALFORMED NOT_PERMITTED TOO_MANY_OF_PRINCIPAL",
    EventKind: "ACCEPTED REJECTED FILL CANCELLED AMENDED EXPIRED PAIR_DEFINED PAIR_CHANGED HALTED RESUMED KILLED"
    " CONFIGURED CANCELLED_ALL CONTINUED",
    CancelReason: "REQUESTED SELF_TRADE SESSION_CLOSED TRADING_HALTED",
    RejectReason: "MALFORMED NOT_PERMITTED NOT_OWNER HALTED PAIR_HALTED UNKNOWN_PAIR UNKNOWN_ORDER DUPLICATE_ORDER_ID"
    " INVALID_ID INVALID_PAIR INVALID_SIDE INVALID_PRICE INVALID_QUANTITY INVALID_TRADER INVALID_TYPE"
    " INVALID_TIME_IN_FORCE INVALID_EXPIRY INVALID_POST_ONLY INVALID_SELF_TRADE INVALID_INCREMENT INVALID_LIMIT"
    " PRICE_OUT_OF_BAND QUANTITY_ABOVE_LIMIT QUANTITY_BELOW_FILLED LEVEL_FULL EXPIRY_PASSED WOULD_CROSS WOULD_NOT_FILL"
    " TOO_MANY_OPEN_ORDERS RATE_LIMITED PAIR_EXISTS TOO_MANY_PAIRS"
    " CANCELS_PENDING SEARCH_LIMIT_EXCEEDED PAIR_BUSY BOOK_FULL SHARE_OF_BOOK_FULL",
}


@pytest.mark.parametrize("kind", FROM_ONE, ids=lambda kind: kind.__name__)
def test_numbers_keep_their_meaning(kind: type[Enum]) -> None:
    names = FROM_ONE[kind].split()
    member = getattr(kind, "of", kind)
    assert [member(number).name for number in range(1, len(names) + 1)] == names


def test_cancel_reasons_for_a_taker_remainder_start_at_eleven() -> None:
    names = ["IOC_REMAINDER", "MARKET_REMAINDER", "SELF_TRADE_TAKER", "WHILE_MATCHING"]
    assert [CancelReason.of(number).name for number in (11, 12, 13, 14)] == names
    assert Outcome.OK == 0
