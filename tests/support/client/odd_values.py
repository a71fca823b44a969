"""Calls of a client in which one argument is an odd value, for comparing ``Client`` with ``Exchange``."""

from __future__ import annotations

import inspect
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from fractions import Fraction
from typing import Any
from uuid import UUID

import numpy
import pandas

from orderbook import CommandRejected, RequestRejected, Stream, Trading

PAIR, ASSET, TRADER = "ODD/VALUES", "VALUES", "odd"
ODD_VALUES = (
    *(None, True, numpy.True_, b"1", [1], (1, 0), object(), UUID(int=7)),
    *(0, 1, -1, 2**53, 2**63, 2**70, numpy.int64(1), numpy.uint8(2), numpy.int64(-1)),
    *(1.0, 0.001, float("nan"), float("inf"), numpy.float64(1), numpy.float32(0.001), Decimal(1), Fraction(1, 1000)),
    *("", " ", "1", "a b", "..", "é", "\0", "\ud800", "%2F&?#", "x" * 300),
    *map(numpy.str_, (PAIR, ASSET, TRADER, "1", "bid", "gtc", "1m", "weak")),
    *(
        datetime(2100, 1, 1, tzinfo=UTC),
        pandas.Timestamp("2100-01-01"),
        datetime(1900, 1, 1, tzinfo=UTC),
        date(2100, 1, 1),
    ),
    *(pandas.Timestamp("2100-01-01", tz="Asia/Tokyo"), pandas.NaT, pandas.NA, numpy.datetime64("2100-01-01", "ns")),
    *(timedelta(seconds=1), numpy.timedelta64(1, "ns")),
)
_ORDER = {"side": "bid", "pair": PAIR, "quantity": 1, "price": 1}
_TRANSFER = {"trader": TRADER, "amount": 1, "asset": ASSET}
_CALLS: dict[str, dict[str, Any]] = {
    "place": _ORDER,
    "place_oco": _ORDER | {"trigger_price": 2},
    "amend": {"id": "unknown", "price": 2, "pair": PAIR},
    "cancel_all_after": {"seconds": 0},
    "deposit": _TRANSFER,
    "request_withdrawal": _TRANSFER,
    "pair": {"name": PAIR},
    "has_account": {"trader": TRADER},
    **{name: {"id": "unknown"} for name in ("cancel", "order")},
    **{name: {"reference": "unknown"} for name in ("transfer", "wait_until_payable")},
    **{name: {"pair": PAIR} for name in ("book", "live_book", "fills", "events", "recent_fills", "cancel_all")},
    **{name: {"pair": PAIR} for name in ("orders", "finished_orders", "open_orders")},
    **{name: {"pair": PAIR} for name in ("trades", "past_orders", "profit_and_loss")},
    "candles": {"pair": PAIR, "limit": 1},
    **{
        name: {} for name in ("balances", "discount", "suspension", "withdrawals", "past_transfers", "pairs", "traders")
    },
}
_STATEFUL = ("key", "start")  # their meaning depends on the earlier calls and on the log of a venue
ARGUMENTS = [
    (method, name)
    for method in _CALLS
    for name in inspect.signature(getattr(Trading, method)).parameters
    if name not in ("self", *_STATEFUL)
]


def prepare(venue: Trading) -> None:
    venue.define_pair(PAIR, "0.01", "0.001")
    venue.deposit(TRADER, 1_000_000, ASSET)


def outcome(venue: Trading, method: str, name: str, value: Any) -> str:
    """Call a method with one odd argument, and return "accepted", the reason of a rejection, or the error."""
    arguments = _CALLS[method] | ({"trader": TRADER} if (method, "trader") in ARGUMENTS else {}) | {name: value}
    try:
        if isinstance(result := getattr(venue, method)(**arguments), Stream):
            result.close()
    except CommandRejected as error:
        is_repeat = error.reason == "duplicate_client_order_id"  # for how long depends on the clock
        return "accepted" if is_repeat else error.reason
    except (TypeError, ValueError, OverflowError, RequestRejected) as error:
        return type(error).__name__
    finally:
        venue.cancel_all(PAIR, trader=TRADER)
    return "accepted"
