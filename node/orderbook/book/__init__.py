"""The order book: price-time priority matching as a deterministic state machine, without I/O.

A batch enters at ``machine``, and passes through the modules of the second group from top to bottom.

============================  =================================================================
commands, codec               orders and commands as users write them, and their encoding
mailbox_commands              those for mailboxes
machine                       ``OrderBook``: apply, tick, query, snapshot, restore, state hash
events, results, enums        the events of commands, ``CommandResult``, and the enums of their fields
raw_events                    events as tuples and as JSON, and their public part
levels, visibility            the sum of events by price, and the events that a trader may see
queries, lists, order_state   queries and their results; the lists of the whole venue

command_reader                reads the bytes of a batch into integers
command_fields                the positions of the fields of each command
trading                       runs a batch, and the commands of traders in it
administration, assets        the commands of admins
transfers                     deposits, withdrawals and moves
deliveries                    the commands for mailboxes, and the events that become items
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
ledger, references            assets and open withdrawals; the digests of other transfers
mailboxes                     the numbers and items of sessions that outlive their gateway
amounts, minimum_tree         exact arithmetic; a search tree
pending_cancels, directory    the remaining work of mass cancels; the names of traders, sorted
state_hash, snapshots         the state as a number, and as bytes (with ``order_rows``)
constants, _compiled          limits and codes; the choice of the compiled or interpreted form
============================  =================================================================
"""

from __future__ import annotations

from orderbook.book._compiled import FORM  # must be first: it selects the form of the other modules
from orderbook.book.machine import OrderBook
from orderbook.book.messages.codec import encode_commands
from orderbook.book.messages.commands import (
    AmendOrder,
    CancelAll,
    CancelAllAfter,
    CancelOrder,
    ChangePair,
    CloseAccount,
    Command,
    Configure,
    DefineAsset,
    DefinePair,
    DelistPair,
    Deposit,
    EnableAccounts,
    Halt,
    HaltPair,
    Move,
    Movement,
    OpenAccount,
    Order,
    PairSpec,
    PlaceOco,
    PlaceOrder,
    Reinstate,
    ReportOrder,
    RequestWithdrawal,
    Resume,
    ResumeAfterTakeover,
    ResumePair,
    Revoke,
    SettleWithdrawal,
    Suspend,
    VoidWithdrawal,
)
from orderbook.book.messages.constants import FEE_ACCOUNT
from orderbook.book.messages.enums import (
    CancelReason,
    EventKind,
    Execution,
    OrderStatus,
    OrderType,
    RejectReason,
    SelfTrade,
    Side,
    TimeInForce,
    TransferStatus,
    TransferType,
)
from orderbook.book.messages.events import (
    Accepted,
    AccountClosed,
    AccountOpened,
    AccountsEnabled,
    Amended,
    AssetDefined,
    Cancelled,
    CancelledAll,
    Configured,
    Continued,
    Event,
    Expired,
    Fill,
    Halted,
    Killed,
    MailboxChanged,
    MailboxDropped,
    Number,
    PairChanged,
    PairDefined,
    PairDelisted,
    PairRevised,
    Reinstated,
    Rejected,
    Report,
    Resumed,
    Suspended,
    TakenOver,
    TakeoverResumed,
    TimerSet,
    TokensRevoked,
    Transferred,
    TransferRepeated,
)
from orderbook.book.messages.mailbox_commands import Append, Attach, Deliver, DropMailbox
from orderbook.book.messages.raw_events import from_json, to_json, typed
from orderbook.book.messages.results import CommandResult
from orderbook.book.reads.lists import OpenOrders, Traders
from orderbook.book.reads.order_state import OrderState
from orderbook.book.reads.queries import (
    Assets,
    Balances,
    BrokenLaws,
    Expiries,
    Fills,
    FindOrder,
    FindSuspension,
    FindTransfer,
    FinishedOrders,
    HasAccount,
    Limits,
    MemoryUsed,
    OrderCount,
    Orders,
    Pairs,
    References,
    TopOfBook,
    Withdrawals,
)
from orderbook.book.state.mailboxes import Mailboxes, MailboxItem, MailboxItems, MailboxPage, MailboxView
from orderbook.book.state.restrictions import Suspension
from raftgroup.roles import Role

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
    "DelistPair",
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
    "Revoke",
    "EnableAccounts",
    "OpenAccount",
    "CloseAccount",
    "DefineAsset",
    "Deposit",
    "RequestWithdrawal",
    "SettleWithdrawal",
    "VoidWithdrawal",
    "Move",
    "Movement",
    "ResumeAfterTakeover",
    "ReportOrder",
    "Attach",
    "Deliver",
    "Append",
    "DropMailbox",
    "Command",
    "encode_commands",
    # their fields
    "Role",
    "Side",
    "OrderType",
    "TimeInForce",
    "SelfTrade",
    # events
    "CommandResult",
    "Event",
    "Number",
    "Accepted",
    "Rejected",
    "Fill",
    "Cancelled",
    "Amended",
    "Expired",
    "PairDefined",
    "PairDelisted",
    "PairRevised",
    "PairChanged",
    "Halted",
    "Resumed",
    "Killed",
    "Configured",
    "CancelledAll",
    "Continued",
    "Report",
    "TimerSet",
    "Suspended",
    "Reinstated",
    "TokensRevoked",
    "AccountsEnabled",
    "AccountOpened",
    "AccountClosed",
    "AssetDefined",
    "Transferred",
    "TransferRepeated",
    "TakenOver",
    "TakeoverResumed",
    "MailboxChanged",
    "MailboxDropped",
    "EventKind",
    "RejectReason",
    "CancelReason",
    "OrderStatus",
    "TransferType",
    "TransferStatus",
    "Execution",
    "typed",
    "from_json",
    "to_json",
    # queries
    "TopOfBook",
    "Fills",
    "OrderCount",
    "Orders",
    "Pairs",
    "Limits",
    "Expiries",
    "MemoryUsed",
    "FindOrder",
    "OrderState",
    "FinishedOrders",
    "Assets",
    "Balances",
    "HasAccount",
    "Traders",
    "OpenOrders",
    "Withdrawals",
    "FindTransfer",
    "FindSuspension",
    "Suspension",
    "References",
    "BrokenLaws",
    "Mailboxes",
    "MailboxView",
    "MailboxItems",
    "MailboxPage",
    "MailboxItem",
]
