"""The symbols that the tests of the gateway use."""

from __future__ import annotations

from orderbook.addons.binance.symbols import Symbols
from orderbook.book.messages.queries import PairView

PAIR = PairView(
    "ETH/USDC", "0.05", "0.001", fills_kept=1000, max_quantity=10**6, min_price=2, max_price=10**6, halted=False,
    max_value=10**11, collar_bps=250, taker_fee=750, base_units=10**5, quote_units=50,
)  # fmt: skip
SYMBOLS = Symbols([PAIR], {"ETH": 8, "USDC": 6})
SYMBOL = SYMBOLS.named("ETHUSDC")
