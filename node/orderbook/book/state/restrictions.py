"""What administrators have taken from a name: its right to trade and to withdraw, and its tokens."""

from __future__ import annotations

from typing import Final, final

from mypy_extensions import i64

from orderbook.book.messages import constants as c
from orderbook.book.messages.queries import Suspension
from orderbook.book.state.state_hash import HASH_MASK, mix_integers, mix_text

_SUSPENSION_SEED: Final = 31
_REASON_SEED: Final = 32
_REVOCATION_SEED: Final = 33


@final
class Suspensions:
    __slots__ = ("by_trader", "checksum")

    def __init__(self) -> None:
        self.by_trader: Final[dict[str, Suspension]] = {}
        self.checksum: i64 = 0

    def is_frozen(self, trader: str) -> bool:
        suspension = self.by_trader.get(trader)
        return suspension is not None and suspension.freeze_withdrawals

    def reason_of(self, trader: str) -> str:
        suspension = self.by_trader.get(trader)
        return "" if suspension is None else suspension.reason

    def replace(self, trader: str, new: Suspension | None) -> i64:
        """Begin, change or end a suspension. Return the change of the memory that counts for the book."""
        change: i64 = 0
        old = self.by_trader.pop(trader, None)
        if old is not None:
            self.checksum = (self.checksum - _mix_suspension(trader, old)) & HASH_MASK
            change -= c.SUSPENSION_BYTES
        if new is not None:
            self.by_trader[trader] = new
            self.checksum = (self.checksum + _mix_suspension(trader, new)) & HASH_MASK
            change += c.SUSPENSION_BYTES
        return change


@final
class Revocations:
    """For each name, the first ``iat`` of a token that is valid. Times are in seconds since 1970.

    The book does not know when tokens expire, so it keeps a revocation until there are too many. The oldest one then
    applies to all names, as the ``horizon``. So a revocation never fails, and no revoked token becomes valid again.
    """

    __slots__ = ("by_name", "checksum", "horizon")

    def __init__(self) -> None:
        self.by_name: Final[dict[str, int]] = {}  # oldest first
        self.horizon: i64 = 0
        self.checksum: i64 = 0  # without the horizon

    def valid_from(self, name: str) -> i64:
        own: i64 = self.by_name.get(name, 0)
        return max(own, self.horizon)

    def add(self, name: str, valid_from: i64) -> None:
        if name in self.by_name:
            self._remove(name)
        elif len(self.by_name) >= c.MAX_REVOCATIONS:
            self.horizon = max(self.horizon, self._remove(next(iter(self.by_name))))
        self.by_name[name] = valid_from
        self.checksum = (self.checksum + _mix_revocation(name, valid_from)) & HASH_MASK

    def _remove(self, name: str) -> i64:
        valid_from: i64 = self.by_name.pop(name)
        self.checksum = (self.checksum - _mix_revocation(name, valid_from)) & HASH_MASK
        return valid_from


def _mix_suspension(trader: str, suspension: Suspension) -> i64:
    texts: list[int] = [mix_text(trader, _SUSPENSION_SEED), mix_text(suspension.reason, _REASON_SEED)]
    return mix_integers([*texts, int(suspension.freeze_withdrawals), suspension.since_ms])


def _mix_revocation(name: str, valid_from: i64) -> i64:
    return mix_integers([mix_text(name, _REVOCATION_SEED), valid_from])
