"""The assets of a book with accounts, its open withdrawals, and its references. Balances belong to their traders."""

from __future__ import annotations

from typing import Any, Final, NamedTuple, final
from zlib import crc32

from mypy_extensions import i64
from sortedcontainers import SortedList

from orderbook.book.messages.constants import DEFAULT_REFERENCE_DAYS
from orderbook.book.state.references import ReferenceTable
from orderbook.book.state.state_hash import HASH_MASK, mix_integers, mix_text

_ASSET_SEED: Final = 21
_WITHDRAWAL_SEED: Final = 22


class Withdrawal(NamedTuple):
    """A withdrawal that is neither settled nor voided. ``log_index`` and ``ordinal`` are the sequence of its event."""

    reference: str
    trader: str
    asset: str
    amount: int
    log_index: int
    ordinal: int
    opened_ms: int  # log time; the time in ``record`` is chosen by the sender
    record: bytes  # see ``references``


@final
class Asset:
    __slots__ = ("decimals", "index", "name", "supply", "text")

    def __init__(self, name: str, index: i64, decimals: i64) -> None:
        self.name = name
        self.text: i64 = mix_text(name, _ASSET_SEED)
        self.index = index  # in the order of definition, from 0
        self.decimals = decimals
        self.supply: i64 = 0  # deposits minus settled withdrawals


@final
class Ledger:
    __slots__ = ("_hash", "assets", "reference_days", "references", "sequences", "withdrawals", "withdrawals_of")

    def __init__(self) -> None:
        self.assets: Final[dict[str, Asset]] = {}
        self.withdrawals: Final[dict[str, Withdrawal]] = {}  # by reference, oldest first
        self.withdrawals_of: Final[dict[str, list[Withdrawal]]] = {}  # by trader
        self.sequences: Final[Any] = SortedList()  # (log index, ordinal, reference) of each withdrawal
        self.references: Final = ReferenceTable()  # of all other transfers
        self.reference_days: i64 = DEFAULT_REFERENCE_DAYS
        self._hash: i64 = 0  # of the withdrawals

    def define(self, name: str, decimals: i64) -> Asset:
        """Return the asset with this name. If there is none, add it with ``decimals``."""
        if name not in self.assets:
            self.assets[name] = Asset(name, len(self.assets), decimals)
        return self.assets[name]

    def find(self, reference: str) -> bytes | None:
        """Return the record of a known reference."""
        withdrawal = self.withdrawals.get(reference)
        return self.references.find(reference) if withdrawal is None else withdrawal.record

    def count_references(self) -> i64:
        return self.references.count + len(self.withdrawals)

    def open(self, withdrawal: Withdrawal) -> None:
        self.withdrawals[withdrawal.reference] = withdrawal
        self.withdrawals_of.setdefault(withdrawal.trader, []).append(withdrawal)
        self.sequences.add((withdrawal.log_index, withdrawal.ordinal, withdrawal.reference))
        self._hash = (self._hash + _mix_withdrawal(withdrawal)) & HASH_MASK

    def close(self, withdrawal: Withdrawal) -> None:
        del self.withdrawals[withdrawal.reference]
        self.sequences.remove((withdrawal.log_index, withdrawal.ordinal, withdrawal.reference))
        self.withdrawals_of[withdrawal.trader].remove(withdrawal)
        if not self.withdrawals_of[withdrawal.trader]:
            del self.withdrawals_of[withdrawal.trader]
        self._hash = (self._hash - _mix_withdrawal(withdrawal)) & HASH_MASK

    def state_hash(self) -> i64:
        """Return this part of the state hash."""
        references = self.references
        total = mix_integers([self._hash, references.checksum, references.horizon, self.reference_days])
        for asset in self.assets.values():
            total = (total + mix_integers([asset.text, asset.index, asset.decimals, asset.supply])) & HASH_MASK
        return total


def _mix_withdrawal(withdrawal: Withdrawal) -> i64:
    names = mix_text(f"{withdrawal.asset} {withdrawal.trader}", _WITHDRAWAL_SEED)
    opened = [withdrawal.log_index, withdrawal.ordinal, withdrawal.opened_ms]
    return mix_integers([names, withdrawal.amount, *opened, crc32(withdrawal.record)])
