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
_REQUEST_SEED: Final = 22


class Request(NamedTuple):
    """An open request for a withdrawal. ``log_index`` and ``ordinal`` are the sequence of its event."""

    reference: str
    trader: str
    asset: str
    amount: int
    log_index: int
    ordinal: int
    record: bytes  # see ``references``


@final
class Asset:
    __slots__ = ("decimals", "name", "place", "supply", "text")

    def __init__(self, name: str, place: i64, decimals: i64) -> None:
        self.name = name
        self.text: i64 = mix_text(name, _ASSET_SEED)
        self.place = place  # in the order of definition, from 0
        self.decimals = decimals
        self.supply: i64 = 0  # deposits minus settled withdrawals


@final
class Ledger:
    __slots__ = ("_hash", "assets", "reference_days", "references", "requests", "requests_of", "sequences")

    def __init__(self) -> None:
        self.assets: Final[dict[str, Asset]] = {}
        self.requests: Final[dict[str, Request]] = {}  # by reference, oldest first
        self.requests_of: Final[dict[str, list[Request]]] = {}  # by trader
        self.sequences: Final[Any] = SortedList()  # (log index, ordinal, reference) of each request
        self.references: Final = ReferenceTable()  # of all other transfers
        self.reference_days: i64 = DEFAULT_REFERENCE_DAYS
        self._hash: i64 = 0  # of the requests

    def define(self, name: str, decimals: i64) -> Asset:
        """Return the asset with this name. If there is none, add it with ``decimals``."""
        if name not in self.assets:
            self.assets[name] = Asset(name, len(self.assets), decimals)
        return self.assets[name]

    def find(self, reference: str) -> bytes | None:
        """Return the record of a known reference."""
        request = self.requests.get(reference)
        return self.references.find(reference) if request is None else request.record

    def count_references(self) -> i64:
        return self.references.count + len(self.requests)

    def open(self, request: Request) -> None:
        self.requests[request.reference] = request
        self.requests_of.setdefault(request.trader, []).append(request)
        self.sequences.add((request.log_index, request.ordinal, request.reference))
        self._hash = (self._hash + _mix_request(request)) & HASH_MASK

    def close(self, request: Request) -> None:
        del self.requests[request.reference]
        self.sequences.remove((request.log_index, request.ordinal, request.reference))
        self.requests_of[request.trader].remove(request)
        if not self.requests_of[request.trader]:
            del self.requests_of[request.trader]
        self._hash = (self._hash - _mix_request(request)) & HASH_MASK

    def mixed(self) -> i64:
        """Return this part of the state hash."""
        references = self.references
        total = mix_integers([self._hash, references.checksum, references.horizon, self.reference_days])
        for asset in self.assets.values():
            total = (total + mix_integers([asset.text, asset.place, asset.decimals, asset.supply])) & HASH_MASK
        return total


def _mix_request(request: Request) -> i64:
    names = mix_text(f"{request.asset} {request.trader}", _REQUEST_SEED)
    return mix_integers([names, request.amount, request.log_index, request.ordinal, crc32(request.record)])
