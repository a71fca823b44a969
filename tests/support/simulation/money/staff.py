"""The staff of a money world, the policy of its wallet, and the invariants of the wallet's decisions.

- The wallet records "pay" only if the policy has answered so, or if the staff has approved the request.
- It never records "pay" for a request that the staff has voided.
- During one freeze, it records "pay" for at most one request of the trader: one that it had read before the freeze.
"""

from __future__ import annotations

import asyncio
from contextlib import suppress
from decimal import Decimal
from itertools import count
from random import Random
from typing import TYPE_CHECKING, Any

from orderbook import Withdrawal, book
from support.simulation.invariants import InvariantBroken
from support.simulation.money.invariants import QUOTE, TRADERS

if TYPE_CHECKING:
    from support.simulation.money.sites import Machine
    from support.simulation.money.users import Connection
    from support.simulation.money.world import MoneyWorld


class Staff:
    """Acts at any incarnation, also at one that was replaced. ``wallet`` shares the journal of the running wallet."""

    def __init__(self, world: MoneyWorld, wallet: Any) -> None:
        self.voided: set[str] = set()
        self._world = world
        self._wallet = wallet
        self._random = Random(f"{world.seed} staff")
        self._numbers = count()
        self._answers: dict[str, str] = {}  # of the policy, by reference
        self._approved: set[str] = set()
        self._used_freezes: set[tuple[str, str, int]] = set()  # incarnation, trader and start

    async def policy(self, request: Withdrawal[Decimal], paid_today: Decimal) -> str:
        await asyncio.sleep(self._random.random() * 0.02)
        [answer] = self._random.choices(("pay", "void", "later"), (7, 1, 2))
        return self._answers.setdefault(request.reference, answer)

    async def review(self, connection: Connection) -> None:
        """Approve or void the requests that the policy holds, and void most of the frozen ones."""
        for request, _ in await self._wallet.open_requests(connection):
            reference = request.reference
            with suppress(ValueError):  # the wallet was faster
                if request.frozen or self._answers.get(reference) == "later":
                    if self._random.random() < (0.8 if request.frozen else 0.4):
                        await self._wallet.void(connection, reference)
                        self.voided.add(reference)
                        self._world.count("the staff voids a request")
                    else:
                        await self._wallet.approve(connection, reference)
                        self._approved.add(reference)
                        self._world.count("the staff approves a request")

    async def stop_a_theft(self, connection: Connection, trader: str) -> None:
        """A thief makes several requests. When the first one is paid, freeze the account or halt the venue."""
        references = [f"theft {next(self._numbers)}" for _ in range(5)]
        now_ms = self._world.runtime.wall_ms()
        await connection.execute(*(book.RequestWithdrawal(each, now_ms, trader, QUOTE, 1) for each in references))
        await self._world.until(lambda: not self._world.bank.paid_out.keys().isdisjoint(references), 1.5)
        is_freeze = self._random.random() < 0.8
        self._world.count("the staff freezes an account" if is_freeze else "the staff halts the venue")
        await connection.execute(book.Suspend(trader, freeze_withdrawals=True) if is_freeze else book.Halt())
        await asyncio.sleep(self._random.uniform(0.2, 1))
        await self.review(connection)
        await self._end_restrictions(connection)

    async def finish(self, connection: Connection) -> None:
        """Leave no request waiting for the staff."""
        await self._end_restrictions(connection)
        await self.review(connection)

    async def _end_restrictions(self, connection: Connection) -> None:
        await connection.execute(book.Resume(), *map(book.Reinstate, TRADERS))

    def check_payout(self, reference: str, trader: str, machine: Machine) -> None:
        """Check a decision "pay" at the moment of its record. The wallet is connected to ``machine``."""
        if reference in self.voided or (self._answers.get(reference) != "pay" and reference not in self._approved):
            raise InvariantBroken(f"the wallet pays {reference}, which was voided or has no approval")
        if machine.replica is None:
            return
        rows, _ = machine.replica.state.machine.query(book.Traders(trader))
        suspension = rows[0].suspension if rows else None
        if suspension is not None and suspension.freeze_withdrawals:
            freeze = (machine.incarnation, trader, suspension.since_ms)
            if freeze in self._used_freezes:
                raise InvariantBroken(f"the wallet pays {reference}, its second payout during a freeze of {trader}")
            self._used_freezes.add(freeze)
