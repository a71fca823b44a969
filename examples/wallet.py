"""A wallet: the service between a bank and a group. docs/venue/money.md explains it, and shows how to run it.

1. Each deposit, move and decision is written to a journal before it has any effect. A decision never changes.
2. Only payable requests get a decision, so every later incarnation has them.
3. The journal is sent in order. A repeat changes nothing, so after any failure the wallet goes back and sends again.
"""

import argparse
import asyncio
import json
import logging
import os
import sqlite3
import time
from collections.abc import Sequence
from decimal import Decimal
from typing import Any, NamedTuple, Protocol, TypeVar

from orderbook import ApiRejected, AsyncClient, CommandRejected, GroupError, Transfer, Withdrawal

SCHEMA = """
CREATE TABLE IF NOT EXISTS journal (
    number INTEGER PRIMARY KEY, reference TEXT NOT NULL UNIQUE, type TEXT, time_ms INTEGER, content TEXT, reason TEXT,
    decision TEXT, is_paid INTEGER DEFAULT 0, problem TEXT, is_dismissed INTEGER DEFAULT 0
);
CREATE INDEX IF NOT EXISTS problems ON journal (number) WHERE problem NOT NULL;
CREATE TABLE IF NOT EXISTS progress AS SELECT 0 AS safe;  -- the records up to this number survive a takeover
"""
CONFLICT = "the journal has another transfer with this reference"

Answer = TypeVar("Answer", Transfer, Withdrawal[Decimal])
logger = logging.getLogger("wallet")


class Payment(NamedTuple):
    id: str
    time_ms: int
    trader: str
    amount: str
    asset: str


class Bank(Protocol):
    """A bank or a chain. Each method may raise OSError, and is then called again."""

    async def incoming(self) -> Sequence[Payment]:
        """Return the received payments that are final and not acknowledged. No field of a payment ever changes."""

    async def acknowledge(self, id: str) -> None: ...

    async def approves(self, request: Withdrawal[Decimal]) -> bool: ...

    async def pay(self, payment: Payment) -> None:
        """Pay out, unless a payment with this id was made. If it fails later, it must return as an incoming one."""


class Report(NamedTuple):
    """``incarnation`` has the whole journal, except for the ``problems``. Their keys are references."""

    incarnation: str
    awaits_resume: bool
    problems: dict[str, str]


class WrongGroup(GroupError):
    """The wallet must not continue with the node that has answered."""


class Wallet:
    def __init__(self, database: sqlite3.Connection, bank: Bank) -> None:
        database.executescript(SCHEMA)
        database.row_factory = sqlite3.Row
        self._sql, self._bank = database.execute, bank
        self._incarnation = ""  # in memory only: a restart is treated like a takeover
        self._sent = 0  # this incarnation has the records up to this number
        self._mark = (0, 0)  # a log index, and the number that is safe when this index is

    def move(self, reference: str, time_ms: int, movements: Sequence[Sequence[str]], reason: str) -> None:
        """Record movements, each as (from, to, amount, asset). The next step sends them."""
        if not self._record(reference, "move", time_ms, movements, reason=reason):
            raise ValueError(f"{reference}: {CONFLICT}")

    def dismiss(self, reference: str) -> None:
        """Never send a rejected record again, because an administrator resolves it. No step may be running."""
        query = "UPDATE journal SET is_dismissed = 1 WHERE reference = ? AND problem NOT NULL"
        if not self._sql(query, [reference]).rowcount:
            raise ValueError(f"the journal has no rejected transfer with the reference {reference}")

    async def step(self, client: AsyncClient) -> Report:
        """Do all work that is due. After GroupError or OSError, call it again, if possible with another node."""
        status = await client.status(consistency="strong")
        if status.safe_index == 0:
            raise WrongGroup(f"{status.incarnation} is demoted, a standby or a copy, or has archived nothing yet")
        if status.incarnation != self._incarnation:
            await self._go_back(client, status.incarnation, status.awaits_resume, status.horizon_ms)
        if status.safe_index >= self._mark[0]:
            self._sql("UPDATE progress SET safe = :number WHERE safe != :number", {"number": self._mark[1]})
            self._mark = (status.applied, self._sent)
        conflicts = await self._receive()
        await self._send_journal(client)
        if not status.awaits_resume:
            conflicts |= await self._decide(client)
            await self._send_journal(client)
        rejected = self._sql("SELECT reference, problem FROM journal WHERE problem NOT NULL AND NOT is_dismissed")
        return Report(status.incarnation, status.awaits_resume, conflicts | dict(rejected.fetchall()))

    async def _go_back(self, client: AsyncClient, incarnation: str, awaits_resume: bool, horizon_ms: int) -> None:
        """Continue after the newest safe record that the group has. Only a forced or unsafe takeover lacks any."""
        (safe,) = self._sql("SELECT safe FROM progress").fetchone()
        number = safe  # stays if the group has forgotten all these records
        query = "SELECT * FROM journal WHERE number <= ? AND time_ms > ? AND NOT is_dismissed ORDER BY number DESC"
        for row in self._sql(query, [safe, horizon_ms]):
            found = await client.transfer(row["reference"])
            if found and found.incarnation == incarnation and found.time_ms == row["time_ms"] and not found.withdrawal:
                number = row["number"]
                break
            number = 0
        if safe and not number and not awaits_resume:
            raise WrongGroup(f"{incarnation} has no transfer of this wallet; check the addresses")
        logger.info("incarnation %s: repeating the journal after record %d", incarnation, number)
        self._incarnation, self._sent, self._mark = incarnation, number, (0, number)

    async def _receive(self) -> dict[str, str]:
        conflicts = {}
        for id, time_ms, *content in await self._bank.incoming():
            if self._record(f"bank:{id}", "deposit", time_ms, content):
                await self._bank.acknowledge(id)
            else:
                conflicts[f"bank:{id}"] = CONFLICT
        return conflicts

    async def _decide(self, client: AsyncClient) -> dict[str, str]:
        requests, conflicts = await client.withdrawals(), {}
        if waiting := [request for request in requests if not request.payable and not request.frozen]:
            await client.wait_until_payable(waiting[-1].reference, timeout=5)  # the group archives it early
            requests = await client.withdrawals()
        for request in requests:
            if self._checked(request).payable:
                decision = "pay" if await self._bank.approves(request) else "void"
                content = [request.trader, str(request.amount), request.asset]
                if not self._record(request.reference, "withdrawal", request.time_ms, content, decision=decision):
                    conflicts[request.reference] = CONFLICT
                elif row := self._dismissed(request.reference):
                    conflicts[request.reference] = (
                        f"open, but dismissed: {row['decision']}, paid {row['is_paid']} times"
                    )
        return conflicts

    def _dismissed(self, reference: str) -> Any:
        return self._sql("SELECT * FROM journal WHERE reference = ? AND is_dismissed", [reference]).fetchone()

    def _record(
        self, reference: str, type: str, time_ms: int, content: Any, reason: str = "", decision: str = ""
    ) -> bool:
        """Add a record unless its reference has one. Return False if that one is of another transfer."""
        transfer = [reference, type, time_ms, json.dumps(content)]
        insert = "INSERT OR IGNORE INTO journal (reference, type, time_ms, content, reason, decision)"
        self._sql(f"{insert} VALUES (?, ?, ?, ?, ?, ?)", [*transfer, reason, decision])
        query = "SELECT 1 FROM journal WHERE (reference, type, time_ms, content) = (?, ?, ?, ?)"
        return bool(self._sql(query, transfer).fetchall())

    async def _send_journal(self, client: AsyncClient) -> None:
        query = "SELECT * FROM journal WHERE number > ? AND NOT is_dismissed ORDER BY number"
        for row in self._sql(query, [self._sent]).fetchall():
            try:
                if self._checked(await self._send(client, row)).is_new:
                    logger.info("%s %s %s", row["decision"] or row["type"], row["reference"], row["content"])
                self._sql("UPDATE journal SET problem = NULL WHERE number = ? AND problem NOT NULL", [row["number"]])
            except (CommandRejected, ApiRejected, ValueError) as error:
                if isinstance(error, ApiRejected) and error.code != "invalid_request":
                    raise  # concerns the group or the token, and not this record
                # At the end it is tried again, blocks no other record, and the journal keeps the order of the log.
                update = "UPDATE journal SET number = (SELECT max(number) + 1 FROM journal), problem = ?"
                self._sql(f"{update} WHERE number = ?", [str(error), row["number"]])
            self._sent = row["number"]

    async def _send(self, client: AsyncClient, row: sqlite3.Row) -> Transfer:
        reference, time_ms, content = row["reference"], row["time_ms"], json.loads(row["content"])
        if row["type"] == "move":
            return await client.move(content, reason=row["reason"], reference=reference, time_ms=time_ms)
        if row["type"] == "deposit":
            return await client.deposit(*content, reference=reference, time_ms=time_ms)
        # A decision names only a reference. This repeat proves that it still belongs to the same trader and amount.
        request = self._checked(await client.request_withdrawal(*content, reference=reference, time_ms=time_ms))
        if row["decision"] == "void":
            return await client.void_withdrawal(reference)
        if not row["is_paid"] and request.status != "voided":
            await self._bank.pay(Payment(reference, time_ms, *content))
            self._sql("UPDATE journal SET is_paid = 1 WHERE reference = ?", [reference])
        return await client.settle_withdrawal(reference)

    def _checked(self, answer: Answer) -> Answer:
        if answer.incarnation != self._incarnation:
            raise WrongGroup(f"{answer.incarnation} has answered instead of {self._incarnation}")
        return answer


class PlayBank:
    """A bank in a table, so that the example runs. It approves amounts up to 10,000."""

    def __init__(self, database: sqlite3.Connection) -> None:
        columns = "id, time_ms, trader, amount, asset, direction, is_new DEFAULT 1, PRIMARY KEY (direction, id)"
        database.execute(f"CREATE TABLE IF NOT EXISTS payments ({columns})")
        self._sql = database.execute

    def add(self, payment: Payment, direction: str) -> None:
        self._sql("INSERT OR IGNORE INTO payments VALUES (?, ?, ?, ?, ?, ?, 1)", [*payment, direction])

    async def incoming(self) -> list[Payment]:
        rows = self._sql("SELECT * FROM payments WHERE direction = 'in' AND is_new ORDER BY rowid")
        return [Payment(*row[:5]) for row in rows]

    async def acknowledge(self, id: str) -> None:
        self._sql("UPDATE payments SET is_new = 0 WHERE direction = 'in' AND id = ?", [id])

    async def approves(self, request: Withdrawal[Decimal]) -> bool:
        return request.amount <= 10_000

    async def pay(self, payment: Payment) -> None:
        self.add(payment, "out")


def open_database(file: str) -> sqlite3.Connection:
    """Open a database in which each statement is on the disk when it returns."""
    database = sqlite3.connect(file, isolation_level=None)
    database.executescript("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA fullfsync = ON")
    return database


async def run(wallet: Wallet, nodes: list[str]) -> None:
    """Serve forever. ``nodes`` may be of several groups; after each failure, the next one is asked first."""
    names = ("token", "token_file", "ca", "server_name")
    access: dict[str, Any] = {name: os.environ.get(f"ORDERBOOK_{name.upper()}") or None for name in names}
    shown = None
    while True:
        async with AsyncClient(nodes, timeout=2, **access) as client:
            try:
                while True:
                    if (report := await wallet.step(client)) != shown:
                        show(shown := report)
                    await asyncio.sleep(0.2)
            except (GroupError, OSError) as error:
                logger.warning("trying again: %s", error)
        nodes = [*nodes[1:], nodes[0]]
        await asyncio.sleep(0.2)


def show(report: Report) -> None:
    for reference, problem in report.problems.items():
        logger.error("%s needs an administrator: %s", reference, problem)
    if not report.problems:
        advice = "; an administrator can resume it" if report.awaits_resume else ""
        logger.info("incarnation %s is reconciled%s", report.incarnation, advice)


def main() -> None:
    parser = argparse.ArgumentParser(description="A wallet and a play bank, with their files in the present directory.")
    commands = parser.add_subparsers(dest="command", required=True)
    for name, arguments, text in (
        ("run", "", "serve the nodes in ORDERBOOK_NODES"),
        ("pay-in", "id trader amount asset", "let the play bank receive a payment"),
        ("move", "reference sender receiver amount asset reason", "record a move between two accounts"),
        ("dismiss", "reference", "never send a rejected record again; stop the wallet first"),
    ):
        command = commands.add_parser(name, help=text)
        for argument in arguments.split():
            command.add_argument(argument)
    given, now_ms = parser.parse_args(), time.time_ns() // 1_000_000
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    bank = PlayBank(open_database("bank.sqlite"))
    wallet = Wallet(open_database("wallet.sqlite"), bank)
    if given.command == "run":
        asyncio.run(run(wallet, os.environ["ORDERBOOK_NODES"].split(",")))
    elif given.command == "pay-in":
        bank.add(Payment(given.id, now_ms, given.trader, given.amount, given.asset), "in")
    elif given.command == "move":
        wallet.move(given.reference, now_ms, [(given.sender, given.receiver, given.amount, given.asset)], given.reason)
    else:
        wallet.dismiss(given.reference)


if __name__ == "__main__":
    main()
