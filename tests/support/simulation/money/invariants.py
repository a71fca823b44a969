"""The invariants of money. They compare the groups with the bank, which no fault touches.

- Every payout has exactly one held or settled request in the incarnation that owns the money.
- After reconciling, each balance is what was paid in, minus what was paid out, plus the surviving trades and moves.
- Only one incarnation is the owner at a time: the batches that any member ever called safe form one sequence. The
  owner is the incarnation that has last added to it.
- No order id and no trade id has two meanings. Exempt are the entries that the survivor of a recovery applies before
  its takeover: if it was a deposed leader, the other members may have given the same ids to other orders.
- A promotion with a token has every batch that its predecessor has acknowledged.
- Members and standbys have the same state at the same index of an incarnation.

``staff`` checks the decisions of the wallet.

An incarnation whose volumes were copied is *forked*. It has two histories until one of them stops, so only the
invariants of money and of the owner apply to it.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import takewhile
from typing import Any, NamedTuple

import msgpack

from orderbook.book import (
    FEE_ACCOUNT,
    Accepted,
    Balances,
    Fill,
    FindTransfer,
    OrderBook,
    PairSpec,
    Report,
    Side,
    Transferred,
)
from orderbook.book.messages.raw_events import typed
from raftgroup.groups.member import GroupMember
from raftgroup.groups.state.replicated import Applied, ReplicatedState
from raftgroup.state_machine import ApplyContext, RawEvent
from support.simulation.invariants import InvariantBroken
from support.simulation.machine import RecordingMachine, Run

BASE, QUOTE = ASSETS = ("ETH", "USDC")
PAIR = f"{BASE}/{QUOTE}"
TRADERS = ("alice", "bob", "carol")


class Posting(NamedTuple):
    """The effect of a deposit, a move or a trade on one balance."""

    type: str
    reference: str
    trader: str
    asset: str
    amount: int


class HistoryBook(RecordingMachine):
    """A book whose state includes its history, so each incarnation has the part of it that has survived."""

    def __init__(self) -> None:
        book = OrderBook([PairSpec(PAIR, maker_fee=50_000, taker_fee=100_000)], True, dict.fromkeys(ASSETS, 0))
        super().__init__(book, lambda book: None)
        self.history: list[Posting] = []

    def fresh(self) -> HistoryBook:
        return HistoryBook()

    def apply(self, context: ApplyContext, body: bytes, count: int) -> list[RawEvent]:
        events = super().apply(context, body, count)
        self.history += [posting for event in events for posting in _postings(typed(event, (0, 0)))]
        return events

    def counters(self) -> tuple[int, ...]:
        return self.inner.counters()

    def taken_over(self, *arguments: Any) -> list[RawEvent]:
        return self.inner.taken_over(*arguments)

    def query(self, query: Any) -> Any:
        return self.inner.query(query)

    def snapshot(self) -> Iterator[bytes]:
        yield msgpack.packb(self.history)
        yield from super().snapshot()

    def restore(self, chunks: Iterable[bytes]) -> Iterator[None]:
        stream = iter(chunks)
        self.history = [Posting(*row) for row in msgpack.unpackb(next(stream))]
        yield from super().restore(stream)


def _postings(event: Any) -> Iterator[Posting]:
    if isinstance(event, Transferred) and event.type != "withdrawal":
        amount = event.amount if event.is_credit else -event.amount
        yield Posting(str(event.type), event.reference, event.trader, event.asset, amount)
    elif isinstance(event, Report) and event.trade_id:
        legs = [(BASE, event.last_quantity), (QUOTE, event.last_quantity * event.last_price)]
        (received, gain), (given, loss) = legs if event.side is Side.BID else reversed(legs)
        yield Posting("trade", "", event.trader, received, gain - event.last_fee)
        yield Posting("trade", "", event.trader, given, -loss)
        yield Posting("trade", "", FEE_ACCOUNT, received, event.last_fee)


class MoneyInvariants:
    """``paid_in`` and ``paid_out`` are the bank's payments by id. Incarnations are hexadecimal."""

    def __init__(self, paid_in: Mapping[str, Any], paid_out: Mapping[str, Any]) -> None:
        self.owners: list[str] = []
        self.safe: list[Run] = []
        self.acknowledged: dict[str, set[tuple[int, bytes]]] = defaultdict(set)  # index and digest, by incarnation
        self.planned: dict[str, set[tuple[int, bytes]]] = {}  # what its planned successor has started with
        self.forked: set[str] = set()
        self._paid_in = paid_in
        self._paid_out = paid_out
        self._meanings: dict[str, tuple[Any, ...]] = {}
        self._incarnations: dict[int, bytes] = {}  # by recovery number
        self._hashes: dict[tuple[str, int], int] = {}
        self._safe_indexes: dict[str, int] = defaultdict(int)

    def applied(self, group: GroupMember, applied: Applied) -> None:
        incarnation = group.identity.incarnation
        if self._incarnations.setdefault(group.state.recovery_number, incarnation) != incarnation:
            return  # the entry is older than the takeover
        if incarnation.hex() in self.forked:
            return
        for event in (typed(raw, (0, 0)) for raw in applied.events):
            if isinstance(event, Accepted):
                self._means(f"order {event.order_id}", applied, event.trader, event.side, event.price, event.quantity)
            elif isinstance(event, Fill):
                self._means(f"trade {event.trade_id}", applied, event.bid_order_id, event.ask_order_id)

    def _means(self, id: str, applied: Applied, *fields: Any) -> None:
        meaning = (applied.log_index, applied.now_ms, *fields)
        if (known := self._meanings.setdefault(id, meaning)) != meaning:
            raise InvariantBroken(f"{id} has two meanings: {known} and {meaning}")

    def check(self, name: str, group: GroupMember) -> None:
        """Check a node after one of its events."""
        if (state := group.state) is None or state.is_within_entry:
            return
        if group.replica is None:
            followed = group.source.incarnation if group.source is not None else ""
            if followed not in self.forked and (known := self._hashes.get((followed, state.index))):
                self._compare(name, state, known)
            return
        incarnation, origin = group.identity.incarnation.hex(), state.archive.origin
        if incarnation not in self.forked:
            self._compare(name, state, self._hashes.setdefault((incarnation, state.index), state.state_hash))
        if origin and origin.promotion and origin.promotion.token and origin.incarnation.hex() not in self.planned:
            self.planned[origin.incarnation.hex()] = {(run.index, run.digest) for run in state.machine.runs}
        history = name if incarnation in self.forked else incarnation
        if (safe_index := group.safe_index) > self._safe_indexes[history]:
            self._safe_indexes[history] = safe_index
            self._check_safe(name, incarnation, state.machine, safe_index)

    def _compare(self, name: str, state: ReplicatedState, known: int) -> None:
        if state.state_hash != known:
            raise InvariantBroken(
                f"{name} has the state hash {state.state_hash:x} at {state.index}; a member had {known:x}"
            )

    def _check_safe(self, name: str, incarnation: str, book: HistoryBook, safe_index: int) -> None:
        runs = list(takewhile(lambda run: run.index <= safe_index, book.runs))
        is_owner = len(runs) > len(self.safe)
        if is_owner:
            self._check_payouts(name, book)
        for own, known in zip(runs, self.safe, strict=False):
            if own != known:
                raise InvariantBroken(
                    f"two owners: {name} calls its batch {own.index} safe, another one its {known.index}"
                )
        if is_owner:
            self.safe = runs
            if self.owners[-1:] != [incarnation]:
                self.owners.append(incarnation)

    def _check_payouts(self, name: str, book: HistoryBook) -> None:
        for reference in self._paid_out:
            found = book.query(FindTransfer(reference))
            if found is None or found.status == "voided":
                raise InvariantBroken(f"{reference} was paid out, but the owner {name} has {found}")

    def check_reconciled(self, name: str, book: HistoryBook) -> None:
        """Check the last owner, when the wallet has nothing left to do."""
        self._check_payouts(name, book)
        if book.runs[: len(self.safe)] != self.safe:
            raise InvariantBroken(f"{name} lacks batches that were safe")
        for incarnation, kept in self.planned.items():
            lost = sorted(index for index, _ in self.acknowledged[incarnation] - kept)
            if lost and incarnation not in self.forked:
                raise InvariantBroken(f"the planned move from {incarnation} has lost the acknowledged entries {lost}")
        expected: Counter[tuple[str, str]] = Counter()
        for payments, sign in ((self._paid_in, 1), (self._paid_out, -1)):
            for payment in payments.values():
                expected[payment.trader, payment.asset] += sign * int(payment.amount)
        for posting in book.history:
            if posting.type != "deposit":
                expected[posting.trader, posting.asset] += posting.amount
        for trader in (*TRADERS, FEE_ACCOUNT):
            found = {each.asset: each.free + each.held for each in book.query(Balances(trader)).balances}
            for asset in ASSETS:
                if (amount := found.get(asset, 0)) != expected[trader, asset]:
                    raise InvariantBroken(f"{trader} has {amount} {asset} instead of {expected[trader, asset]}")
