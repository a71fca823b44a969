"""The order book: price-time priority matching as a deterministic state machine, without I/O.

A batch enters at ``machine``, and passes through the modules of the second group from top to bottom.

============================  =================================================================
commands, codec               orders and commands as users write them, and their encoding
machine                       ``OrderBook``: apply, tick, query, snapshot, restore, state hash
events, levels, visibility    the results of commands, their sum by price, and their filters
queries                       queries and their results

command_reader                reads the bytes of a batch into integers
trading                       runs a batch, and the commands of traders in it
administration, transfers     the commands of admins
order_reader, order_checks    validate an order: its fields, and then against the state
execution, matching           execute accepted orders and triggered stops; trade them
mass_cancel, endings          cancel and expire orders
accounts, finished            holds, settlement and fees; finished orders and their client ids
event_writer                  writes the events as bytes

state                         ``Book``: the whole state, and the operations that change it
pairs                         pairs, their levels sorted by price, and their newest fills
orders, order_index           orders, the lists that contain them, and their index by id
order_table                   finished orders in a compact form
stops, timers                 waiting stops; the deadlines of "cancel all after"
ledger, amounts               assets and kept transfers; exact arithmetic
pending_cancels               the remaining work of mass cancels
state_hash, snapshots         the state as a number, and as bytes (with ``order_rows``)
constants, _compiled          limits and codes; the choice of the compiled or interpreted form
============================  =================================================================
"""

from __future__ import annotations

from orderbook.book._compiled import FORM  # must be first: it selects the form of the other modules
from orderbook.book.codec import encode_commands
from orderbook.book.commands import (
    AmendOrder,
    CancelAll,
    CancelAllAfter,
    CancelOrder,
    ChangePair,
    Command,
    Configure,
    DefineAsset,
    DefinePair,
    Deposit,
    EnableAccounts,
    Halt,
    HaltPair,
    Order,
    OrderType,
    PairSpec,
    PlaceOco,
    PlaceOrder,
    Reinstate,
    Resume,
    ResumePair,
    Role,
    SelfTrade,
    Side,
    Suspend,
    TimeInForce,
    Withdraw,
)
from orderbook.book.constants import FEE_ACCOUNT
from orderbook.book.events import (
    CancelReason,
    Event,
    EventKind,
    Execution,
    Fill,
    OrderStatus,
    RejectReason,
    Report,
    fill_of,
    to_json,
    view,
)
from orderbook.book.machine import OrderBook
from orderbook.book.queries import (
    Assets,
    Balances,
    BrokenLaws,
    Expiries,
    Filled,
    Fills,
    FindOrder,
    FinishedOrders,
    Limits,
    OrderById,
    OrderCount,
    Orders,
    Pairs,
    TopOfBook,
    Transfers,
)

__all__ = [
    "OrderBook",
    "FORM",
    "FEE_ACCOUNT",
    # orders and commands
    "Order",
    "PlaceOrder",
    "CancelOrder",
    "AmendOrder",
    "CancelAll",
    "PairSpec",
    "DefinePair",
    "ChangePair",
    "HaltPair",
    "ResumePair",
    "Configure",
    "Halt",
    "Resume",
    "PlaceOco",
    "CancelAllAfter",
    "Suspend",
    "Reinstate",
    "EnableAccounts",
    "DefineAsset",
    "Deposit",
    "Withdraw",
    "Command",
    "encode_commands",
    # their fields
    "Role",
    "Side",
    "OrderType",
    "TimeInForce",
    "SelfTrade",
    # events
    "Event",
    "EventKind",
    "RejectReason",
    "CancelReason",
    "OrderStatus",
    "Execution",
    "Report",
    "Fill",
    "fill_of",
    "view",
    "to_json",
    # queries
    "TopOfBook",
    "Fills",
    "OrderCount",
    "Orders",
    "OrderById",
    "Pairs",
    "Limits",
    "Expiries",
    "Filled",
    "FindOrder",
    "FinishedOrders",
    "Assets",
    "Balances",
    "Transfers",
    "BrokenLaws",
]
