"""A replicated limit order book. This module exports its client, which docs/trading/python.md describes::

    from orderbook import Client

    with Client("http://127.0.0.1:8443") as client:
        print(client.place("ask", "ETH/USDC", quantity="2", price="3005.00"))

``orderbook.book`` has the matching engine with its commands and events, and ``raftgroup`` the library that replicates
it. The names here are imported on first use, so that the other packages of ``orderbook`` start without them.
"""

from importlib import import_module
from typing import TYPE_CHECKING

__all__ = [
    "Client", "AsyncClient", "Exchange", "Trading", "Stream", "AsyncStream", "ResumeToken", "ClientCredentials",
    "Balance", "Book", "Candle", "CommandResult", "Fill", "Level", "OrderState", "Pair", "Trade", "Transfer",
    "Withdrawal", "Page", "PairSteps", "Trader", "ProfitAndLoss", "AuditRecord",
    "GroupError", "RequestRejected", "CommandRejected", "ApiRejected", "NotAuthorized", "Unavailable", "OutcomeUnknown",
    "Unreachable", "Gap", "Reset", "SubscriptionRejected",
]  # fmt: skip

if TYPE_CHECKING:
    from orderbook.book import CommandResult, Fill, OrderState
    from orderbook.client.async_client import AsyncClient
    from orderbook.client.blocking import Client, Stream, Trading
    from orderbook.client.credentials import ClientCredentials
    from orderbook.client.errors import (
        ApiRejected,
        CommandRejected,
        GroupError,
        NotAuthorized,
        OutcomeUnknown,
        RequestRejected,
        Unavailable,
        Unreachable,
    )
    from orderbook.client.pairs import Pair, PairSteps
    from orderbook.client.profit import ProfitAndLoss
    from orderbook.client.records import (
        AuditRecord,
        Balance,
        Book,
        Candle,
        Level,
        Page,
        Trade,
        Trader,
        Transfer,
        Withdrawal,
    )
    from orderbook.client.streams import AsyncStream
    from orderbook.exchange import Exchange
    from orderbook.protocol.market_data import Gap, Reset, ResumeToken, SubscriptionRejected
else:
    _MODULES = (
        "client.errors", "client.records", "client.pairs", "client.streams", "protocol.market_data", "book",
        "client.profit", "client.async_client", "client.blocking", "exchange",
    )  # fmt: skip

    def __getattr__(name: str) -> object:
        if name not in __all__:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        modules = (import_module(f"orderbook.{module}") for module in _MODULES)
        return next(getattr(module, name) for module in modules if hasattr(module, name))

    def __dir__() -> list[str]:
        return sorted(__all__)
