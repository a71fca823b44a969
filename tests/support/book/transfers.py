"""Random transfers for the streams. Most of them refer to an earlier one, or are exactly at a limit."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from random import Random
from typing import Any

from orderbook import book
from orderbook.book import Command, Movement
from support.book.comparison import Comparison
from support.book.model.state import DAY_MS, FEES, MAX_AMOUNT, State

GUESTS = {"eve": "BTC", "frank": "ETH"}  # they don't trade and mostly have one asset, so they often have nothing


class Transfers:
    def __init__(self, random: Random, comparison: Comparison, traders: tuple[str, ...], assets: tuple[str, ...]):
        self._random, self._comparison = random, comparison
        self._traders, self._assets = (*traders, FEES, *GUESTS, *GUESTS), (*assets * 9, "SOL")
        self._sent: list[Any] = []  # includes those that were rejected, forgotten, or lost in a takeover

    @property
    def _state(self) -> State:
        return self._comparison.model.state

    def command(self) -> Command:
        if self._random.random() < 0.06:
            return self._pick(book.OpenAccount, book.CloseAccount, book.CloseAccount)(self._pick(*self._traders, ""))
        if self._sent and self._random.random() < 0.45:
            return self._pick(self._repeat, self._decision)()
        deposits = [self._deposit] * (6 if self._state.is_share_full() else 1)  # they fail least often
        self._sent.append(self._pick(*deposits, self._request, self._move)())
        return self._sent[-1]

    def _pick(self, *values: Any) -> Any:
        return self._random.choice(values)

    def _identity(self) -> tuple[str, int]:
        """Return a new reference and its time."""
        state, now = self._state, self._comparison.context.now_ms
        limits = (now, now + DAY_MS, now - 3650 * DAY_MS, now - state.reference_days * DAY_MS, state.horizon)
        known = [each.time_ms for each in state.references.values()] or [now]
        lasting = (now, now + 20, now + 500) * (4 if state.is_share_full() else 1)  # these can't be forgotten yet
        times = (now - 1, *lasting, self._pick(*known), self._pick(*limits) + self._pick(-1, 0, 1))
        prefix = "bank:" if len(self._sent) % 23 == 22 else "pay "
        return f"{prefix}{len(self._sent)}".ljust(self._pick(*[0] * 30, 128, 129), "~"), self._pick(*times)

    def _reason(self) -> str:
        return self._pick(*["", "wrong trade", "fees", "é" * 200] * 8, "x" * 201)

    def _account(self, *, funded: bool = False) -> tuple[str, str]:
        if funded and self._state.owned and self._random.random() < 0.9:
            return self._pick(*(each for each in self._state.owned for _ in range(5 if each[0] in GUESTS else 1)))
        trader, asset = self._pick(*self._traders), self._pick(*self._assets)
        return trader, GUESTS.get(trader, asset) if self._random.random() < 0.9 else asset

    def _part_of(self, most: int, trader: str) -> int:
        most = max(most, -1)  # without accounts, the model computes holds that nothing covers
        return self._pick(*[most if trader in GUESTS else most // 8] * 6, 1, most, most + 1)

    def _deposit(self) -> Command:
        trader, asset = self._account()
        supply = self._state.supply(asset)
        amount = self._pick(*[1 + supply // 16] * 10, MAX_AMOUNT - supply, MAX_AMOUNT - supply + 1)
        return book.Deposit(*self._identity(), trader, asset, amount, self._reason())

    def _request(self) -> Command:
        trader, asset = self._account(funded=True)
        amount = self._part_of(self._state.free(trader, asset), trader)
        return book.RequestWithdrawal(*self._identity(), trader, asset, amount, self._reason())

    def _move(self) -> Command:
        """Movements often pass on what an earlier one has credited. Only the last one may take a unit too much."""
        changes: Counter[tuple[str, str]] = Counter()
        movements = []
        sender, asset = self._account(funded=True)
        for left in reversed(range(self._pick(*[1, 1, 2, 3] * 5, 0, 16, 16, 17))):
            free = max(-1, self._state.free(sender, asset) + changes[sender, asset])
            amount = min(self._part_of(free, sender), free) if left else self._pick(free // 8 + 1, free, free + 1)
            receiver = self._pick(*(each for each in self._traders if each != sender or self._random.random() < 0.05))
            movements.append(Movement(sender, receiver, asset, min(amount or 1, 2**62)))
            changes.update({(sender, asset): -amount, (receiver, asset): amount})
            sender, asset = (receiver, asset) if self._random.random() < 0.7 else self._account(funded=True)
        return book.Move(*self._identity(), tuple(movements), self._reason() or self._reason())

    def _earlier(self) -> Any:
        return self._pick(*self._sent[-self._pick(3, 15, 100) :])

    def _repeat(self) -> Command:
        """Send an earlier transfer again, either with equal content or with one difference."""
        sent = self._earlier()
        if self._random.random() < 0.6:
            return replace(sent, reason=self._pick(sent.reason, "again"))
        if isinstance(sent, book.Move):
            others = (sent.movements[::-1], sent.movements[:-1], tuple(map(_reversed, sent.movements)))
            variants = [replace(sent, movements=movements) for movements in others]
        else:
            kind = book.RequestWithdrawal if isinstance(sent, book.Deposit) else book.Deposit
            variants = [
                kind(sent.reference, sent.time_ms, sent.trader, sent.asset, sent.amount),
                replace(sent, trader=self._pick(*self._traders)),
                replace(sent, asset=self._pick(*self._assets)),
                replace(sent, amount=sent.amount + 1),
            ]
        return self._pick(*variants, replace(sent, time_ms=sent.time_ms + 1))

    def _decision(self) -> Command:
        """The first open request is seldom decided, so that the horizon passes it."""
        state = self._state
        withdrawals = [each for each in state.references.values() if each.type == "withdrawal"]
        candidates = self._pick(*[list(state.requests)[1:]] * 2, withdrawals, []) or [self._earlier()]
        kind = self._pick(book.SettleWithdrawal, book.VoidWithdrawal)
        return kind(self._pick(*candidates).reference, self._reason())


def _reversed(movement: Movement) -> Movement:
    return Movement(movement.to_trader, movement.from_trader, movement.asset, movement.amount)
