"""The symbols that the tests of the gateway use."""

from __future__ import annotations

from orderbook.addons.binance.symbols import Symbols

PAIR = {"pair": "ETH/USDC", "tick": "0.05", "lot": "0.001", "quote_units": "50", "halted": False, "collar_bps": 250}
PAIR |= {"min_price": 2, "max_price": 10**6, "max_quantity": 10**6, "max_value": str(10**11)}
PAIR |= {"maker_fee": 0, "taker_fee": 750}
SYMBOLS = Symbols([PAIR], {"ETH": 8, "USDC": 6})
SYMBOL = SYMBOLS.named("ETHUSDC")
