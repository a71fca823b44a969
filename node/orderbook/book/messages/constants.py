"""The limits and codes of the book.

Codes are stored in the log, in events and in snapshots, so they are never reused or renumbered. They are plain
constants because mypyc inlines those. ``enums`` gives them names.
"""

from __future__ import annotations

from typing import Final

VERSION: Final = 1  # of the rules
FEE_ACCOUNT: Final = "@fees"  # the trader that receives all fees

# Ranges
MAX_INTEGER: Final = 9007199254740991  # 2^53 - 1, which is exact in JSON; for ids, prices, quantities and times
MAX_EXPIRY: Final = 253402300799999  # the end of the year 9999 in ms; rejects times in microseconds
MAX_AMOUNT: Final = 4611686018427387903  # 2^62 - 1; for the value of an order, and the supply of an asset
MAX_CHOSEN_ID: Final = 4503599627370495  # 2^52 - 1
FIRST_ASSIGNED_ID: Final = 900000000000000  # 15 digits, because spreadsheets round longer numbers
LAST_ASSIGNED_ID: Final = 999999999999999
MAX_LEVEL_TOTAL: Final = 9223372036854775807  # 2^63 - 1
NEVER: Final = 4611686018427387903  # the expiry of an order that does not expire
MAX_TRADER: Final = 256  # characters of a trader's name
MAX_COMMAND_BYTES: Final = 2048  # enough for the longest names, except in a move
MAX_PAIRS: Final = 1024  # definitions, including delisted ones
MAX_REVISION: Final = 1024
MAX_FILLS_KEPT: Final = 100000
MAX_WINDOW_MS: Final = 86400000
MAX_TIMEOUT_MS: Final = 86400000
MAX_CLIENT_ORDER_ID: Final = 36  # characters
MAX_ICEBERG_PARTS: Final = 100
MAX_STOPS: Final = 125000  # in a pair
MAX_TRAILING_STOPS: Final = 500  # in a pair; each change of the price visits all of them
MAX_ASSETS: Final = 2048
MAX_DECIMALS: Final = 18
DEFAULT_DECIMALS: Final = 8
MAX_FINISHED_KEPT: Final = 10000  # orders of one trader
DEFAULT_FINISHED_KEPT: Final = 100
RESERVED_MS: Final = 120000  # for the client order id of a finished order
MAX_UNCONFIRMED_DECIMALS: Final = 9  # with more, the largest supply is below a billion
MAX_REFERENCE: Final = 128  # characters
DEPOSIT_PREFIX: Final = "bank:"  # of references that only a deposit may have
MAX_TRANSFER_REASON: Final = 200  # characters
MAX_SUSPENSION_REASON: Final = 200
MAX_REVOCATIONS: Final = 65536  # names
TOKEN_LEEWAY_SECONDS: Final = 10  # by which the clock of an issuer may be ahead
MAX_MOVEMENTS: Final = 16
MAX_WITHDRAWALS_OF_ONE: Final = 100  # open requests of one trader
DAY_MS: Final = 86400000
MAX_REFERENCE_DAYS: Final = 3650
DEFAULT_REFERENCE_DAYS: Final = 35
MAX_MAILBOXES: Final = 1024
MAILBOXES_OF_ONE: Final = 8  # of one trader
MAX_MAILBOX_NUMBER: Final = 2000000000  # some clients count in 32 bits
MAX_ITEM_TEXT: Final = 1024  # bytes
MAX_LABEL: Final = 32  # bytes
MAX_REQUEST: Final = 256  # bytes
MAX_SKIP: Final = 10000
IDS_PER_INCARNATION: Final = 100000000000  # that a takeover skips for each predecessor
BASIS_POINTS: Final = 10000  # in a whole
MILLIONTHS: Final = 1000000

# Memory
ORDER_BYTES: Final = 300  # memory that is counted for a resting order,
EXPIRY_BYTES: Final = 140  # in addition for its expiry,
LEVEL_BYTES: Final = 180  # for a price level,
TRADER_BYTES: Final = 230  # for a trader,
SUSPENSION_BYTES: Final = 400  # for its suspension,
DETAILS_BYTES: Final = 300  # for the details of an order,
RESERVED_BYTES: Final = 56  # for a reserved client order id,
ITEM_BYTES: Final = 100  # for an item of a mailbox, besides its bytes,
BALANCE_BYTES: Final = 24  # and for each asset of an account
CAPACITY_PER_FINISHED: Final = 4096  # bytes of the book's memory limit that allow one finished order,
CAPACITY_PER_RESERVED: Final = 128  # one reserved client order id,
CAPACITY_PER_REFERENCE: Final = 128  # one reference of a transfer,
CAPACITY_PER_WITHDRAWAL: Final = 8192  # and one open request for a withdrawal

# Work
EXPIRIES_PER_BATCH: Final = 1000
CANCELS_PER_BATCH: Final = 4096  # orders that mass cancels examine
MATCHES_PER_BATCH: Final = 8192  # resting orders that takers match, and stops that start
ORDERS_PER_TICK: Final = 2048  # replaces both limits in a TICK entry, because new orders wait behind it
BUSY_MATCHES_PER_SECOND: Final = 8192  # of a trader without a rate limit, in pairs that it keeps busy
SEARCH_STEPS_PER_BATCH: Final = 100000  # resting orders that fill-or-kill and post-only orders examine
SEARCH_STEPS_PER_LEVEL: Final = 16  # the cost of examining a price level, in orders
MAILBOX_TRIMS_PER_BATCH: Final = 1000
ITEMS_PER_TRIM: Final = 100

# Operations: the first field of a command
PLACE: Final = 1
CANCEL: Final = 2
AMEND: Final = 3
CANCEL_ALL: Final = 4
PLACE_OCO: Final = 5
CANCEL_ALL_AFTER: Final = 6
REPORT_ORDER: Final = 7
DEFINE_PAIR: Final = 10
CHANGE_PAIR: Final = 11
HALT_PAIR: Final = 12
RESUME_PAIR: Final = 13
CONFIGURE: Final = 14
HALT: Final = 15
RESUME: Final = 16
SUSPEND: Final = 17
REINSTATE: Final = 18
ENABLE_ACCOUNTS: Final = 19
DEFINE_ASSET: Final = 20
DEPOSIT: Final = 21
REQUEST_WITHDRAWAL: Final = 22
SETTLE_WITHDRAWAL: Final = 23
VOID_WITHDRAWAL: Final = 24
MOVE: Final = 25
RESUME_AFTER_TAKEOVER: Final = 26
DELIST_PAIR: Final = 27
REVOKE: Final = 29
SET_DISCOUNT: Final = 30
OPEN_ACCOUNT: Final = 31
CLOSE_ACCOUNT: Final = 32
ATTACH: Final = 33
DELIVER: Final = 34
APPEND: Final = 35
DROP_MAILBOX: Final = 36

# The values of raftgroup.roles.Role that may send commands
TRADER: Final = 2
ADMIN: Final = 3
WALLET: Final = 5
FRONTEND: Final = 6
GATEWAY: Final = 7

# Sides
BID: Final = 1
ASK: Final = 2

# Order types
LIMIT: Final = 1
MARKET: Final = 2

# Times in force
GTC: Final = 1
IOC: Final = 2
FOK: Final = 3
GTD: Final = 4

# Self-trade modes
ALLOW: Final = 1
CANCEL_NEWEST: Final = 2
CANCEL_OLDEST: Final = 3
CANCEL_BOTH: Final = 4
DECREMENT: Final = 5

# Statuses of an order. From STATUS_FILLED on, it is finished.
STATUS_OPEN: Final = 1
STATUS_WAITING: Final = 2
STATUS_FILLED: Final = 3
STATUS_CANCELLED: Final = 4
STATUS_EXPIRED: Final = 5

# Causes of an execution report
EXECUTION_NEW: Final = 1
EXECUTION_TRIGGERED: Final = 2
EXECUTION_TRADE: Final = 3
EXECUTION_AMENDED: Final = 4
EXECUTION_ENDED: Final = 5
EXECUTION_DUPLICATE: Final = 6
EXECUTION_WAITING: Final = 7
EXECUTION_STATUS: Final = 8

# Types of transfers
TYPE_DEPOSIT: Final = 1
TYPE_WITHDRAWAL: Final = 2
TYPE_MOVE: Final = 3

# Statuses of a transfer
HELD: Final = 1
SETTLED: Final = 2
VOIDED: Final = 3

# Event kinds
ACCEPTED: Final = 1
REJECTED: Final = 2
FILL: Final = 3
CANCELLED: Final = 4
AMENDED: Final = 5
EXPIRED: Final = 6
PAIR_DEFINED: Final = 7
PAIR_CHANGED: Final = 8
HALTED: Final = 9
RESUMED: Final = 10
KILLED: Final = 11
CONFIGURED: Final = 12
CANCELLED_ALL: Final = 13
CONTINUED: Final = 14
REPORT: Final = 15
TIMER_SET: Final = 16
SUSPENDED: Final = 17
REINSTATED: Final = 18
ACCOUNTS_ENABLED: Final = 19
ASSET_DEFINED: Final = 20
TRANSFERRED: Final = 21
TRANSFER_REPEATED: Final = 22
TAKEN_OVER: Final = 23
TAKEOVER_RESUMED: Final = 24
PAIR_DELISTED: Final = 25
TOKENS_REVOKED: Final = 27
DISCOUNT_SET: Final = 28
ACCOUNT_OPENED: Final = 29
ACCOUNT_CLOSED: Final = 30
MAILBOX_CHANGED: Final = 31
MAILBOX_DROPPED: Final = 32

# Reasons for a cancellation. From IOC_REMAINDER on, the order was not resting.
REQUESTED: Final = 1
SELF_TRADE: Final = 2
SESSION_CLOSED: Final = 3
TRADING_HALTED: Final = 4
LINKED_ORDER: Final = 5
TIMER: Final = 6
SUSPENSION: Final = 7
IOC_REMAINDER: Final = 11
MARKET_REMAINDER: Final = 12
SELF_TRADE_TAKER: Final = 13
WHILE_MATCHING: Final = 14
WHILE_WAITING: Final = 15
PRICE_LIMIT: Final = 16
OUT_OF_FUNDS: Final = 17
VALUE_LIMIT: Final = 18

# Reasons for a rejection
OK: Final = 0
MALFORMED: Final = 1
NOT_PERMITTED: Final = 2
NOT_OWNER: Final = 3
IS_HALTED: Final = 4
PAIR_IS_HALTED: Final = 5
UNKNOWN_PAIR: Final = 6
UNKNOWN_ORDER: Final = 7
DUPLICATE_ORDER_ID: Final = 8
INVALID_ID: Final = 9
INVALID_PAIR: Final = 10
INVALID_SIDE: Final = 11
INVALID_PRICE: Final = 12
INVALID_QUANTITY: Final = 13
INVALID_TRADER: Final = 14
INVALID_TYPE: Final = 15
INVALID_TIME_IN_FORCE: Final = 16
INVALID_EXPIRY: Final = 17
INVALID_POST_ONLY: Final = 18
INVALID_SELF_TRADE: Final = 19
INVALID_INCREMENT: Final = 20
INVALID_LIMIT: Final = 21
PRICE_OUT_OF_BAND: Final = 22
QUANTITY_ABOVE_LIMIT: Final = 23
QUANTITY_BELOW_FILLED: Final = 24
LEVEL_FULL: Final = 25
EXPIRY_PASSED: Final = 26
WOULD_CROSS: Final = 27
WOULD_NOT_FILL: Final = 28
TOO_MANY_OPEN_ORDERS: Final = 29
RATE_LIMITED: Final = 30
PAIR_EXISTS: Final = 31
TOO_MANY_PAIRS: Final = 32
CANCELS_PENDING: Final = 33
SEARCH_LIMIT_EXCEEDED: Final = 34
PAIR_BUSY: Final = 35
BOOK_FULL: Final = 36
SHARE_OF_BOOK_FULL: Final = 37
INVALID_CLIENT_ORDER_ID: Final = 38
DUPLICATE_CLIENT_ORDER_ID: Final = 39
TOO_MANY_CLIENT_ORDER_IDS: Final = 40
INVALID_DISPLAY: Final = 41
INVALID_FUNDS: Final = 42
INVALID_TRIGGER: Final = 43
WOULD_TRIGGER: Final = 44
TOO_MANY_STOPS: Final = 45
NOT_AMENDABLE: Final = 46
VALUE_ABOVE_LIMIT: Final = 47
PRICE_OUTSIDE_COLLAR: Final = 48
TRADER_SUSPENDED: Final = 49
INVALID_TIMEOUT: Final = 50
INSUFFICIENT_FUNDS: Final = 51
VALUE_BELOW_LIMIT: Final = 52
NO_ACCOUNTS: Final = 53
ACCOUNTS_FIXED: Final = 54
INVALID_ASSET: Final = 55
UNKNOWN_ASSET: Final = 56
ASSET_EXISTS: Final = 57
TOO_MANY_ASSETS: Final = 58
TOO_FEW_DECIMALS: Final = 59
INVALID_AMOUNT: Final = 60
SUPPLY_ABOVE_LIMIT: Final = 61
SMALL_SUPPLY_UNCONFIRMED: Final = 62
INVALID_REFERENCE: Final = 63
INVALID_TIME: Final = 64
INVALID_REASON: Final = 65
REFERENCE_CONFLICT: Final = 66
TRANSFER_TOO_OLD: Final = 67
TOO_MANY_WITHDRAWALS: Final = 68
REFERENCES_FULL: Final = 69
UNKNOWN_REFERENCE: Final = 70
DECISION_CONFLICT: Final = 71
AWAITS_RESUME: Final = 72
QUANTITY_BELOW_LIMIT: Final = 73
HAS_FILLS: Final = 74
ACCOUNT_NOT_EMPTY: Final = 75
WITHDRAWALS_FROZEN: Final = 76
ACCOUNT_IS_CLOSED: Final = 77
PAIR_IS_DELISTED: Final = 78
PAIR_IN_USE: Final = 79
WRONG_REVISION: Final = 80
NAME_COLLIDES: Final = 81
INVALID_MAILBOX: Final = 82
UNKNOWN_MAILBOX: Final = 83
TOO_MANY_MAILBOXES: Final = 84
MAILBOX_DIFFERS: Final = 85
MAILBOX_IN_USE: Final = 86
RESET_REQUIRED: Final = 87
NUMBER_TOO_LOW: Final = 88
WRONG_NUMBER: Final = 89
NOT_ATTACHED: Final = 90
LAST_REASON: Final = 90

# The first byte of a msgpack value, with the names of its specification
MAX_FIXINT: Final = 0x7F  # up to here, the byte is the integer
FIXARRAY: Final = 0x90  # plus a length below 16
FIXSTR: Final = 0xA0  # plus a length below 32
NIL: Final = 0xC0
FALSE: Final = 0xC2
TRUE: Final = 0xC3
UINT_8: Final = 0xCC
UINT_16: Final = 0xCD
UINT_32: Final = 0xCE
UINT_64: Final = 0xCF
STR_8: Final = 0xD9
STR_32: Final = 0xDB
ARRAY_16: Final = 0xDC
