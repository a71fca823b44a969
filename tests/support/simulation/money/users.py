"""The users of a money world: a bank, the wallet of examples/wallet.py, and traders who try to spend money twice."""

from __future__ import annotations

import asyncio
import runpy
import sqlite3
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from decimal import Decimal
from itertools import count
from random import Random
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from orderbook import ApiRejected, CommandRejected, Transfer, Withdrawal, book
from orderbook.book.messages.constants import DAY_MS
from orderbook.protocol.payable import is_payable
from raftgroup.groups.member import GroupMember, by_command
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType, Request
from raftgroup.sessions.errors import GroupError, RequestRejected, Unavailable
from raftgroup.sessions.state import Outcome, digest_of
from support.paths import ROOT
from support.simulation.money.invariants import ASSETS, PAIR, TRADERS, HistoryBook
from support.simulation.money.staff import Staff

if TYPE_CHECKING:
    from support.simulation.money.sites import Machine
    from support.simulation.money.world import MoneyWorld

EXAMPLE = SimpleNamespace(**runpy.run_path(str(ROOT / "examples" / "wallet.py")))
_REPORT_PAYOUTS = """
CREATE TRIGGER report_payouts AFTER INSERT ON journal WHEN new.decision = 'pay'
BEGIN SELECT decided(new.reference, json_extract(new.content, '$[0]')); END
"""


class Connection:
    """The methods of ``AsyncClient`` that the wallet uses, for one machine and without HTTP."""

    def __init__(self, machine: Machine, role: Role = Role.ADMIN) -> None:
        self.machine = machine
        self._role = role
        self._invariants = machine.site.world.invariants

    async def execute(self, *commands: Any) -> tuple[list[book.CommandResult[int]], str]:
        """Return the results of a batch, and the incarnation that has executed it."""

        async def submit(group: GroupMember) -> Any:
            if (replica := group.replica) is None:
                raise group.why_no_member()
            body, incarnation = group.machine.encode(commands), group.identity.incarnation.hex()
            answer = asyncio.get_running_loop().create_future()
            request = Request(EntryType.PLAIN_COMMANDS, body, len(commands))
            replica.submit("admin", self._role, request, lambda *both: answer.set_result(both))
            result, error = await answer
            if error is not None or result.outcome is not Outcome.OK:
                raise error or RequestRejected(result.outcome, result.detail)
            self._invariants.acknowledged[incarnation].add((result.log_index, digest_of(body)))
            return [group.machine.inner.result(events) for events in by_command(result, len(commands))], incarnation

        return await self.machine.call(submit)

    async def ask(self, query: Any, convert: Callable[[GroupMember, Any], Any] = lambda group, value: value) -> Any:
        async def read(group: GroupMember) -> Any:
            return convert(group, (await group.query(query, timeout=2)).value)

        return await self.machine.call(read)

    async def status(self, consistency: str) -> SimpleNamespace:
        return await self.ask(book.Limits(), _status)

    async def transfer(self, reference: str) -> Transfer | None:
        return await self.ask(book.FindTransfer(reference), _transfer)

    async def query(self, query: Any) -> Any:
        return await self.ask(query)

    async def withdrawals(self) -> list[Withdrawal[Decimal]]:
        return await self.ask(book.Withdrawals(), lambda group, found: [_withdrawal(group, each) for each in found])

    async def wait_until_payable(self, reference: str, timeout: float) -> None:
        async def wait(group: GroupMember) -> None:
            found = group.machine.query(book.FindTransfer(reference))
            if found is None or found.withdrawal is None:
                raise ApiRejected(404, {"code": "not_held"})
            try:
                await group.until_safe(found.withdrawal.sequence[0], timeout)
            except TimeoutError as error:
                raise Unavailable("deadline") from error

        await self.machine.call(wait)

    def deposit(self, trader: str, amount: str, asset: str, *, reference: str, time_ms: int) -> Awaitable[Transfer]:
        return self._send(book.Deposit(reference, time_ms, trader, asset, int(amount)))

    def request_withdrawal(
        self, trader: str, amount: str, asset: str, *, reference: str, time_ms: int
    ) -> Awaitable[Transfer]:
        return self._send(book.RequestWithdrawal(reference, time_ms, trader, asset, int(amount)))

    def settle_withdrawal(self, reference: str) -> Awaitable[Transfer]:
        return self._send(book.SettleWithdrawal(reference))

    def void_withdrawal(self, reference: str) -> Awaitable[Transfer]:
        return self._send(book.VoidWithdrawal(reference))

    def move(self, movements: Sequence[Any], *, reason: str, reference: str, time_ms: int) -> Awaitable[Transfer]:
        rows = [book.Movement(sender, receiver, asset, int(amount)) for sender, receiver, amount, asset in movements]
        return self._send(book.Move(reference, time_ms, rows, reason))

    async def _send(self, command: Any) -> Transfer:
        (result,), incarnation = await self.execute(command)
        if result.rejected:
            raise CommandRejected(result)
        event = result.events[0]
        is_new = isinstance(event, book.Transferred)
        return Transfer(event.reference, event.type, event.status, event.transfer_ms, incarnation, is_new)


def _status(group: GroupMember, limits: Any) -> SimpleNamespace:
    indexes = {"safe_index": group.safe_index, "applied": group.applied_index}
    state = {"awaits_resume": limits.awaits_resume, "horizon_ms": group.machine.query(book.References()).horizon_ms}
    names = {"incarnation": group.identity.incarnation.hex(), "venue_id": str(group.state.lineage)}
    archive = group.state.archive
    origin = SimpleNamespace(mode="inspect") if archive.is_copy else None
    return SimpleNamespace(demotion=archive.demotion, origin=origin, **names, **state, **indexes)


def _transfer(group: GroupMember, found: Any) -> Transfer | None:
    if found is None:
        return None
    withdrawal = found.withdrawal and _withdrawal(group, found.withdrawal)
    return Transfer(*found[:4], group.identity.incarnation.hex(), withdrawal=withdrawal)


def _withdrawal(group: GroupMember, found: Any) -> Withdrawal[Decimal]:
    state = (is_payable(found, group.safe_index), group.identity.incarnation.hex(), found.frozen, found.halted)
    return Withdrawal(*found[:3], Decimal(found.amount), found.time_ms, *state)


class Bank:
    """The outside ledger. Its methods take time, so that the wallet can crash before and after their effects."""

    def __init__(self, random: Random) -> None:
        self.paid_in: dict[str, Any] = {}
        self.paid_out: dict[str, Any] = {}
        self.unacknowledged: dict[str, Any] = {}
        self._random = random
        self._numbers = count()

    def receive(self, time_ms: int, trader: str, amount: str, asset: str) -> None:
        payment = EXAMPLE.Payment(str(next(self._numbers)), time_ms, trader, amount, asset)
        self.paid_in[payment.id] = self.unacknowledged[payment.id] = payment

    async def incoming(self) -> list[Any]:
        return list(self.unacknowledged.values())

    async def acknowledge(self, id: str) -> None:
        await self._pause()
        del self.unacknowledged[id]

    async def pay(self, payment: Any) -> None:
        await self._pause()
        self.paid_out.setdefault(payment.id, payment)
        await self._pause()

    async def _pause(self) -> None:
        await asyncio.sleep(self._random.random() * 0.02)


class Users:
    """Runs the wallet, and a trader at each incarnation. ``report`` is that of the wallet's last complete step."""

    def __init__(self, world: MoneyWorld, bank: Bank) -> None:
        self.report: Any = None
        self.is_trading = True
        self._world = world
        self._bank = bank
        self._random = Random(f"{world.seed} users")
        self._numbers = count()
        self._database = sqlite3.connect(":memory:", isolation_level=None)
        self._connection: Connection | None = None  # of the wallet
        self.staff = Staff(world, EXAMPLE.Wallet(self._database, bank))
        self._database.create_function("decided", 2, self._decided)
        self._database.execute(_REPORT_PAYOUTS)
        self._start_wallet()
        world.runtime.spawn(self._pay_in(), "pay in")

    def close(self) -> None:
        self._database.close()

    def _decided(self, reference: str, trader: str) -> None:
        try:
            self.staff.check_payout(reference, trader, self._connection.machine)
        except Exception as error:  # noqa: BLE001 - SQLite would hide its message
            self._world.failed("wallet", error)

    def crash_the_wallet(self) -> None:
        self._process.end()
        self._start_wallet()

    def _start_wallet(self) -> None:
        self._process = self._world.process("wallet")
        self._wallet = EXAMPLE.Wallet(self._database, self._bank, self.staff.policy)
        self._process.spawn(self._run_wallet(), "run the wallet")

    async def _run_wallet(self) -> None:
        """Stay with a node of any group until a request fails, as the example does."""
        while True:
            await asyncio.sleep(0.1)
            if members := self._world.members():
                connection = self._connection = Connection(self._random.choice(members), Role.SERVICE)
                with suppress(GroupError):
                    while True:
                        self.report = await self._wallet.step(connection)
                        await asyncio.sleep(0.1)

    async def _pay_in(self) -> None:
        """Some payments are nearly a day old, so that the book forgets their references within seconds."""
        random = self._random
        while self.is_trading:
            now_ms, asset = self._world.runtime.wall_ms(), random.choice(ASSETS)
            age_ms = random.choice((0, DAY_MS - 1_000))
            self._bank.receive(now_ms - age_ms, random.choice(TRADERS), str(random.randrange(50, 500)), asset)
            if random.random() < 0.2:
                movement = (*random.sample(TRADERS, 2), "3", asset)
                self._wallet.move(f"move {next(self._numbers)}", now_ms, [movement], "a correction")
            await asyncio.sleep(random.random() * 1.5)

    async def trade_at(self, incarnation: str) -> None:
        """Trade and withdraw wherever that is possible. Resume the book without waiting for the wallet."""
        random = self._random
        while self.is_trading:
            await asyncio.sleep(random.random() * 0.6)
            if members := self._world.members(incarnation):
                connection, trader = Connection(random.choice(members)), random.choice(TRADERS)
                order = book.Order(None, PAIR, random.choice(("bid", "ask")), random.randint(2, 3), 15, trader)
                commands = [book.Configure(reference_days=1), book.ResumeAfterTakeover(), book.PlaceOrder(order)]
                with suppress(GroupError):
                    await connection.execute(*commands)
                    if random.random() < 0.6:
                        await self.withdraw(connection, trader)
                    if random.random() < 0.3:
                        await self.staff.review(connection)
                    if random.random() < 0.1:
                        await self.staff.stop_a_theft(connection, trader)

    async def withdraw(self, connection: Connection, trader: str) -> None:
        """Request most of a free balance."""
        account = await connection.ask(book.Balances(trader))
        if balances := [each for each in account.balances if each.free]:
            asset, _, free, _ = self._random.choice(balances)
            identity = (f"request {next(self._numbers)}", self._world.runtime.wall_ms())
            await connection.execute(book.RequestWithdrawal(*identity, trader, asset, free - free // 3))

    def resolve_problems(self, owner: HistoryBook) -> bool:
        """Act as the person who looks up a deposit that is too old in the history, and repeats it if it is missing.

        Dismiss the void of a request that a takeover has lost, if the request can't be made again. Return whether the
        wallet had no problems, except for moves without funds.
        """
        known = {posting.reference for posting in owner.history}
        problems = {reference: text for reference, text in self.report.problems.items() if "move" not in reference}
        for reference, problem in problems.items():
            if problem.startswith("transfer too old"):
                self._wallet.dismiss(reference)
                if reference.startswith("bank:") and reference not in known:
                    _, _, *content = self._bank.paid_in.pop(reference.removeprefix("bank:"))
                    self._bank.receive(self._world.runtime.wall_ms(), *content)
            elif reference in self.staff.voided and owner.query(book.FindTransfer(reference)) is None:
                self._wallet.dismiss(reference)
        return not problems
