"""The checks of a request's API key and timestamp, with Binance's errors. This module has no I/O and no clock."""

from __future__ import annotations

from orderbook.addons.binance.errors import Code, SpotError
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.gateway.keys import ApiKey, Keys, Right

DEFAULT_WINDOW_MS = 5_000
MAX_WINDOW_MS = 60_000
MAX_AHEAD_MS = 1_000
# Hummingbot corrects its clock only after these texts.
_TOO_EARLY = "Timestamp for this request was 1000ms ahead of the server's time."
_TOO_LATE = "Timestamp for this request is outside of the recvWindow."


def named_key(keys: Keys, name: str | None) -> ApiKey:
    if not name:
        raise SpotError(Code.KEY_MISSING, "this request needs an API key", 401)
    if not isinstance(key := keys.named(name), ApiKey):
        raise SpotError(Code.KEY_REJECTED, "unknown API key", 401)
    return key


def require_right(key: ApiKey, right: Right) -> None:
    if right not in key.rights:
        raise SpotError(Code.KEY_REJECTED, f"the API key does not have the right {right!r}", 401)


def check_use(key: ApiKey, address: str, now_ms: int) -> None:
    """Raise SpotError if the key has expired, or does not allow the client's address."""
    if key.has_expired(now_ms):
        raise SpotError(Code.KEY_REJECTED, f"the API key expired at {key.expires}", 401)
    if not key.allows(address):
        raise SpotError(Code.KEY_REJECTED, f"the API key does not allow the address {address}", 401)


def check_timestamp(parameters: Parameters, now_ms: int) -> float:
    """Reject a signed request that is older than its ``recvWindow``, or comes from the future.

    Return the seconds that are left of its window.
    """
    window = parameters.decimal("recvWindow") if "recvWindow" in parameters else DEFAULT_WINDOW_MS
    if window > MAX_WINDOW_MS:
        raise SpotError(Code.INVALID_WINDOW, f"recvWindow must be at most {MAX_WINDOW_MS}")
    age = now_ms - parameters.time_ms("timestamp")
    if age <= -MAX_AHEAD_MS:
        raise SpotError(Code.INVALID_TIMESTAMP, f"{_TOO_EARLY} (it is {-age} ms ahead)")
    if age > window:
        raise SpotError(
            Code.INVALID_TIMESTAMP, f"{_TOO_LATE} (it is {age} ms old, and recvWindow is {float(window):g})"
        )
    return float(window - age) / 1000
