"""The positions of the fields of each command. ``commands`` writes them, and the engine reads them.

A command is an array that begins with its operation. Trailing defaults are omitted, and other defaults are nil.
"""

from __future__ import annotations

from typing import Final

OPERATION: Final = 0
ID: Final = 1  # of the order in PLACE, PLACE_OCO, CANCEL and AMEND; in the last two, it may be a client order id
PAIR: Final = 1  # in DEFINE_PAIR, CHANGE_PAIR, HALT_PAIR and RESUME_PAIR

# PLACE and PLACE_OCO. Only the latter continues with a stop.
PLACE_PAIR: Final = 2
PLACE_SIDE: Final = 3
PLACE_PRICE: Final = 4
PLACE_QUANTITY: Final = 5
PLACE_TRADER: Final = 6
PLACE_TYPE: Final = 7
PLACE_TIME_IN_FORCE: Final = 8
PLACE_EXPIRES: Final = 9
PLACE_POST_ONLY: Final = 10
PLACE_SELF_TRADE: Final = 11
PLACE_CLIENT_ORDER_ID: Final = 12
PLACE_DISPLAY: Final = 13
PLACE_FUNDS: Final = 14
PLACE_WORST_PRICE: Final = 15
PLACE_TRIGGER_PRICE: Final = 16
PLACE_TAKE_PROFIT: Final = 17
PLACE_TRAILING_TICKS: Final = 18
PLACE_TRAILING_BPS: Final = 19
PLACE_ACTIVATION_PRICE: Final = 20
PLACE_REUSES_ID_OF: Final = 21
STOP_TRIGGER_PRICE: Final = 22
STOP_LIMIT_PRICE: Final = 23
STOP_WORST_PRICE: Final = 24
STOP_ORDER_ID: Final = 25
STOP_CLIENT_ORDER_ID: Final = 26
CLIENT_LIST_ID: Final = 27

# CANCEL
CANCEL_QUANTITY: Final = 2
CANCEL_TRADER: Final = 3
CANCEL_UNLESS_FILLED: Final = 4

# AMEND
AMEND_PRICE: Final = 2
AMEND_QUANTITY: Final = 3
AMEND_TRADER: Final = 4
AMEND_ONLY_REDUCE: Final = 5

# CANCEL_ALL
CANCEL_ALL_TRADER: Final = 1
CANCEL_ALL_PAIR: Final = 2

# CANCEL_ALL_AFTER
TIMER_TIMEOUT: Final = 1
TIMER_TRADER: Final = 2

# DEFINE_PAIR
DEFINE_PAIR_TICK: Final = 2
DEFINE_PAIR_LOT: Final = 3
DEFINE_PAIR_FILLS_KEPT: Final = 4
DEFINE_PAIR_LIMITS: Final = 5

# CHANGE_PAIR
CHANGE_PAIR_LIMITS: Final = 2

# The limits of a pair, counted from DEFINE_PAIR_LIMITS or CHANGE_PAIR_LIMITS
LIMITS_MAX_QUANTITY: Final = 0
LIMITS_MIN_PRICE: Final = 1
LIMITS_MAX_PRICE: Final = 2
LIMITS_MAX_VALUE: Final = 3
LIMITS_COLLAR: Final = 4
LIMITS_REFERENCE_PRICE: Final = 5
LIMITS_MAKER_FEE: Final = 6
LIMITS_TAKER_FEE: Final = 7
LIMITS_MIN_QUANTITY: Final = 8
LIMITS_MIN_VALUE: Final = 9
LIMITS_PREVENT_SELF_TRADE: Final = 10

# HALT_PAIR
HALT_PAIR_CANCEL: Final = 2

# CONFIGURE
CONFIGURE_TRADER: Final = 1
CONFIGURE_MAX_OPEN_ORDERS: Final = 2
CONFIGURE_RATE_COMMANDS: Final = 3
CONFIGURE_RATE_WINDOW: Final = 4
CONFIGURE_MAX_STOPS: Final = 5
CONFIGURE_FINISHED_KEPT: Final = 6
CONFIGURE_REFERENCE_DAYS: Final = 7

# HALT
HALT_CANCEL: Final = 1

# SUSPEND, and REINSTATE without the last field
SUSPEND_TRADER: Final = 1
SUSPEND_CANCEL: Final = 2

# DEFINE_ASSET
ASSET_NAME: Final = 1
ASSET_DECIMALS: Final = 2
ASSET_SMALL_SUPPLY: Final = 3

# DEPOSIT, REQUEST_WITHDRAWAL and MOVE. SETTLE_WITHDRAWAL and VOID_WITHDRAWAL have only the first two.
TRANSFER_REFERENCE: Final = 1
TRANSFER_REASON: Final = 2
TRANSFER_TIME: Final = 3
TRANSFER_MOVEMENTS: Final = 4

# A movement, counted from TRANSFER_MOVEMENTS. Only those of MOVE have the last field, and follow one another.
MOVEMENT_TRADER: Final = 0
MOVEMENT_ASSET: Final = 1
MOVEMENT_AMOUNT: Final = 2
MOVEMENT_RECEIVER: Final = 3
MOVEMENT_FIELDS: Final = 4
