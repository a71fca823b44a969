"""The names of assets and pairs. The engine, the command line and the operator check them by the same rules."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Any, Final

_ASSET_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,31}")  # . and .. would vanish from a URL path


def is_asset_name(text: str) -> bool:
    return _ASSET_NAME.fullmatch(text) is not None


def is_pair_name(value: Any) -> bool:
    """Return whether a value consists of two assets and a slash, such as ``ETH/USDC``."""
    if type(value) is not str:
        return False
    base, _, quote = value.partition("/")
    return is_asset_name(base) and is_asset_name(quote)


def symbol_of(name: str) -> str:
    """Return the name of a pair or an asset in APIs that ignore case and have no slash, such as ``ETHUSDC``."""
    return name.replace("/", "").upper()


def collision(name: str, others: Iterable[str]) -> str:
    """Describe the first of the other names that has the same symbol. Return an empty text if there is none."""
    symbol = symbol_of(name)
    for other in others:
        if other != name and symbol_of(other) == symbol:
            return f"{name} and {other} would both be {symbol} to some clients"
    return ""
