"""A replicated limit order book: typed streams, groups that agree through Raft, price-time priority matching.

This module exports the public API. Each name is imported on first use.
"""

from __future__ import annotations

from importlib import import_module
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from orderbook.book import (
        AmendOrder,
        Balances,
        CancelAll,
        CancelAllAfter,
        CancelOrder,
        CommandResult,
        DefinePair,
        Deposit,
        Fill,
        Fills,
        FindOrder,
        FinishedOrders,
        Order,
        OrderBook,
        OrderCount,
        Orders,
        OrderStatus,
        OrderType,
        PairSpec,
        PlaceOco,
        PlaceOrder,
        RejectReason,
        Report,
        SelfTrade,
        Side,
        TimeInForce,
        TopOfBook,
        Withdraw,
    )
    from orderbook.client.network import ClientNetwork
    from orderbook.protocol.market_data import (
        BookDelta,
        BookSnapshot,
        Depth,
        Gap,
        LoggedEvent,
        Reset,
        ResumeToken,
        SubscriptionRejected,
    )
    from raftgroup.sessions.errors import GroupError, NotBootstrapped, OutcomeUnknown, RequestRejected, Unavailable

_MODULES = {
    "orderbook.book": (
        "AmendOrder", "Balances", "CancelAll", "CancelAllAfter", "CancelOrder", "CommandResult", "DefinePair",
        "Deposit", "Fill",
        "Fills", "FindOrder", "FinishedOrders", "Order", "OrderBook", "OrderCount", "OrderStatus",
        "OrderType", "Orders", "PairSpec", "PlaceOco", "PlaceOrder", "RejectReason", "Report", "SelfTrade", "Side",
        "TimeInForce", "TopOfBook", "Withdraw",
    ),
    "orderbook.client.network": ("ClientNetwork",),
    "raftgroup.sessions.errors": ("GroupError", "NotBootstrapped", "OutcomeUnknown", "RequestRejected", "Unavailable"),
    "orderbook.protocol.market_data": (
        "BookDelta", "BookSnapshot", "Depth", "LoggedEvent", "Gap", "Reset", "ResumeToken", "SubscriptionRejected",
    ),
}  # fmt: skip
_HOME = {name: module for module, names in _MODULES.items() for name in names}

__all__ = [
    "AmendOrder", "Balances", "BookDelta", "BookSnapshot", "CancelAll", "CancelAllAfter", "CancelOrder",
    "ClientNetwork", "DefinePair", "Deposit", "Depth", "Fill", "Fills",
    "FindOrder", "FinishedOrders", "Gap", "GroupError", "NotBootstrapped", "Order", "OrderBook",
    "OrderCount", "OrderStatus", "OrderType", "Orders", "OutcomeUnknown", "PairSpec",
    "PlaceOco", "PlaceOrder", "RejectReason", "Report", "RequestRejected", "Reset",
    "ResumeToken", "SelfTrade", "Side", "SubscriptionRejected", "TimeInForce", "TopOfBook",
    "Unavailable", "Withdraw", "CommandResult", "LoggedEvent",
]  # fmt: skip


def __getattr__(name: str) -> Any:
    if name not in _HOME:
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return getattr(import_module(_HOME[name]), name)


def __dir__() -> list[str]:
    return sorted(__all__)
