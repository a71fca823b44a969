"""The assets of a book with accounts, and the kept transfers. Balances belong to their traders."""

from __future__ import annotations

from typing import Final, NamedTuple, final

from mypy_extensions import i64

from orderbook.book.constants import TRANSFER_BYTES, TRANSFERS_KEPT
from orderbook.book.state_hash import HASH_MASK, mix_integers, mix_text

_ASSET_SEED: Final = 21
_TRANSFER_SEED: Final = 22


class Transfer(NamedTuple):
    """A deposit or withdrawal. ``free`` and ``held`` are the balance after it."""

    number: int
    asset: str
    amount: int
    is_deposit: bool
    free: int
    held: int
    time_ms: int


@final
class Asset:
    __slots__ = ("decimals", "name", "place", "supply", "text")

    def __init__(self, name: str, place: i64, decimals: i64) -> None:
        self.name = name
        self.text: i64 = mix_text(name, _ASSET_SEED)
        self.place = place  # in the order of definition, from 0
        self.decimals = decimals
        self.supply: i64 = 0  # deposits minus withdrawals


@final
class Ledger:
    __slots__ = ("_hash", "assets", "transfers")

    def __init__(self) -> None:
        self.assets: Final[dict[str, Asset]] = {}
        self.transfers: Final[dict[str, list[Transfer]]] = {}  # by trader, oldest first
        self._hash: i64 = 0

    def define(self, name: str, decimals: i64) -> Asset:
        """Return the asset with this name. If there is none, add it with ``decimals``."""
        if name not in self.assets:
            self.assets[name] = Asset(name, len(self.assets), decimals)
        return self.assets[name]

    def next_number(self, trader: str) -> int:
        kept = self.transfers.get(trader)
        return kept[-1].number + 1 if kept else 1

    def keep(self, trader: str, transfer: Transfer) -> i64:
        """Store a transfer, and return the bytes by which the memory has grown."""
        kept = self.transfers.setdefault(trader, [])
        kept.append(transfer)
        self._hash = (self._hash + _mix_transfer(trader, transfer)) & HASH_MASK
        if len(kept) <= TRANSFERS_KEPT:
            return TRANSFER_BYTES
        self._hash = (self._hash - _mix_transfer(trader, kept.pop(0))) & HASH_MASK
        return 0

    def mixed(self) -> i64:
        """Return this part of the state hash."""
        total = self._hash
        for asset in self.assets.values():
            total = (total + mix_integers([asset.text, asset.place, asset.decimals, asset.supply])) & HASH_MASK
        return total


def _mix_transfer(trader: str, transfer: Transfer) -> i64:
    number, asset, amount, is_deposit, free, held, time_ms = transfer
    names = mix_text(f"{asset} {trader}", _TRANSFER_SEED)
    return mix_integers([names, number, amount, int(is_deposit), free, held, time_ms])
