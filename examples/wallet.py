"""A wallet: the service between a bank and a group. docs/venue/money.md explains it, and shows how to run it.

1. Each deposit, move and decision is written to a journal before it has any effect. A decision never changes.
2. The journal is sent in order, so a group that has a record also has the earlier ones. A repeat changes nothing, so
   the wallet goes back and sends again after a failure, after a takeover, and if the group has lost records.
3. "pay" is recorded for one request at a time, directly after the group has called it payable, and only while the group
   has all earlier payouts.
"""

import argparse
import asyncio
import json
import logging
import os
import sqlite3
import sys
import time
from collections.abc import Awaitable, Callable, Sequence
from decimal import Decimal
from typing import Any, Literal, NamedTuple, Protocol, TypeVar

from orderbook import ApiRejected, AsyncClient, CommandRejected, GroupError, Transfer, Withdrawal
from orderbook.book import Assets

SCHEMA = """
CREATE TABLE IF NOT EXISTS journal (
    number INTEGER PRIMARY KEY, reference TEXT NOT NULL UNIQUE, type TEXT, time_ms INTEGER, content TEXT, reason TEXT,
    decision TEXT, decided_ms INTEGER, is_paid INTEGER DEFAULT 0,  -- of a withdrawal
    rest TEXT,  -- of a deposit: the part below the smallest unit of its asset, which is not credited
    problem TEXT, was_postponed INTEGER DEFAULT 0, is_dismissed INTEGER DEFAULT 0
);
CREATE INDEX IF NOT EXISTS problems ON journal (number) WHERE problem NOT NULL;
CREATE INDEX IF NOT EXISTS payouts ON journal (json_extract(content, '$[0]'), decided_ms) WHERE decision = 'pay';
CREATE TABLE IF NOT EXISTS approvals (reference, time_ms, content, UNIQUE (reference, time_ms, content));
CREATE TABLE IF NOT EXISTS venue AS SELECT '' AS id, 0 AS safe;  -- the records up to this number survive a takeover
"""
CONFLICT = "the journal has another transfer with this reference"
DAY_MS = 86_400_000
DAILY_LIMITS = {"USDC": 10_000, "ETH": 5}  # for each trader; every withdrawal of another asset needs a review

Request = Withdrawal[Decimal]
Decision = Literal["pay", "void", "later"]
Policy = Callable[[Request, Decimal], Awaitable[Decision]]
Answer = TypeVar("Answer", Transfer, Request)
logger = logging.getLogger("wallet")


async def daily_limit(request: Request, paid_today: Decimal) -> Decision:
    """Decide on a payable request. ``paid_today`` is what its trader got of this asset in the last 24 hours.

    After "later", the request stays held, and the policy is asked again in each step.
    """
    return "pay" if paid_today + request.amount <= DAILY_LIMITS.get(request.asset, 0) else "later"


class Payment(NamedTuple):
    id: str
    time_ms: int
    trader: str
    amount: str  # such as "12.50", without an exponent
    asset: str


class Bank(Protocol):
    """A bank or a chain. Each method may raise OSError, and is then called again."""

    async def incoming(self) -> Sequence[Payment]:
        """Return the received payments that are final and not acknowledged. No field of a payment ever changes."""

    async def acknowledge(self, id: str) -> None: ...

    async def pay(self, payment: Payment) -> None:
        """Pay out, unless a payment with this id was made. If it fails later, it must return as an incoming one."""


class Report(NamedTuple):
    """``incarnation`` has the whole journal, except for the ``problems``. Their keys are references."""

    incarnation: str
    awaits_resume: bool
    problems: dict[str, str]
    lacks_payouts: bool = False  # some of the problems are payouts, so no further request is paid


class WrongGroup(GroupError):
    """The wallet must not continue with the node that has answered."""


class Wallet:
    """One process calls ``step``. Other processes may use the same journal to move, list, approve and void."""

    def __init__(self, database: sqlite3.Connection, bank: Bank, policy: Policy = daily_limit) -> None:
        database.executescript(SCHEMA)
        database.row_factory = sqlite3.Row
        self._sql, self._bank, self._policy = database.execute, bank, policy
        self._incarnation = ""  # in memory only: a restart is treated like a takeover
        self._sent = 0  # this incarnation has the records up to this number
        self._mark = (0, 0)  # a log index, and the number that is safe when this index is
        self._decimals: dict[str, int] = {}  # by asset

    # --- for the venue's staff ----------------------------------------------------------------------------------------

    def move(self, reference: str, time_ms: int, movements: Sequence[Sequence[str]], reason: str) -> None:
        """Record movements, each as (from, to, amount, asset). The next step sends them."""
        if not self._record(reference, "move", time_ms, movements, reason=reason):
            raise ValueError(f"{reference}: {CONFLICT}")

    def dismiss(self, reference: str) -> None:
        """Never send a rejected record again, because an administrator resolves it. No step may be running."""
        query = "UPDATE journal SET is_dismissed = 1 WHERE reference = ? AND problem NOT NULL"
        if not self._sql(query, [reference]).rowcount:
            raise ValueError(f"the journal has no rejected transfer with the reference {reference}")

    async def open_requests(self, client: AsyncClient) -> list[tuple[Request, str]]:
        """Return each open request with its state, such as "undecided" or "approved, frozen"."""
        await self._status(client)
        listed = []
        for request in await client.withdrawals():
            row = self._find(request.reference)
            state = (
                (row["decision"] or "conflict") if row else "approved" if self._is_approved(request) else "undecided"
            )
            listed.append((request, state + ", frozen" * request.frozen + ", halted" * request.halted))
        return listed

    async def approve(self, client: AsyncClient, reference: str) -> None:
        """Pay a request as soon as it is payable, whatever the policy says. Until then, it can still be voided."""
        request = await self._open_request(client, reference)
        if row := self._find(reference):
            raise ValueError(
                f"{reference} can't be approved: the journal has recorded {row['decision'] or row['type']}"
            )
        self._sql("INSERT OR IGNORE INTO approvals VALUES (?, ?, ?)", identity_of(request))

    async def void(self, client: AsyncClient, reference: str) -> None:
        """Record that a request is never paid, also a frozen one. The next step frees its amount."""
        if not self._record_decision(await self._open_request(client, reference), "void"):
            raise ValueError(f"{reference}: {CONFLICT}")
        if self._find(reference)["decision"] != "void":
            raise ValueError(f"{reference} can't be voided: the journal has recorded pay, so the bank may have paid it")

    async def _open_request(self, client: AsyncClient, reference: str) -> Request:
        await self._status(client)
        found = await client.transfer(reference)
        if found is None or found.withdrawal is None:
            raise ValueError(f"{reference} is {found.status if found else 'unknown'}, not an open request")
        return found.withdrawal

    # --- following the group ------------------------------------------------------------------------------------------

    async def step(self, client: AsyncClient) -> Report:
        """Do all work that is due. After GroupError or OSError, call it again, if possible with another node."""
        status = await self._status(client)
        if status.incarnation != self._incarnation:
            self._incarnation = status.incarnation
            self._go_back(self._sql("SELECT safe FROM venue").fetchone()["safe"])
        if (number := await self._last_in_group(client)) < self._sent:
            logger.warning("the group has lost records, through a restore of its volumes or a lossy takeover")
            self._go_back(number)
        if status.safe_index >= self._mark[0]:
            self._sql("UPDATE venue SET safe = :number WHERE safe < :number", {"number": self._mark[1]})
            self._mark = (status.applied, self._sent)
        conflicts = await self._receive()
        await self._send_journal(client)
        if not status.awaits_resume:
            conflicts |= await self._serve_requests(client)
        rejected = self._sql("SELECT reference, problem FROM journal WHERE problem NOT NULL AND NOT is_dismissed")
        problems = conflicts | dict(rejected.fetchall())
        return Report(status.incarnation, status.awaits_resume, problems, self._has_rejected_payouts())

    async def _status(self, client: AsyncClient) -> Any:
        """Return the status of an active group of this wallet's venue. A new journal adopts the first venue."""
        status = await client.status(consistency="strong")
        if not status.incarnation:
            raise WrongGroup("the node is a standby; check the addresses")
        if status.demotion or (status.origin and status.origin.mode == "inspect"):
            raise WrongGroup(f"{status.incarnation} is {'demoted' if status.demotion else 'a copy for inspection'}")
        self._sql("UPDATE venue SET id = ? WHERE id = ''", [status.venue_id])
        if (own := self._sql("SELECT id FROM venue").fetchone()["id"]) != status.venue_id:
            raise WrongGroup(f"the journal belongs to the venue {own}, not to {status.venue_id}; check the addresses")
        return status

    def _go_back(self, number: int) -> None:
        logger.info("incarnation %s: repeating the journal after record %d", self._incarnation, number)
        self._sql("UPDATE venue SET safe = :number WHERE safe > :number", {"number": number})
        self._sent, self._mark, self._decimals = number, (0, 0), {}

    async def _last_in_group(self, client: AsyncClient) -> int:
        """Return the number up to which the group has the records that were sent. This usually takes one lookup.

        Restored volumes lose records without a new incarnation. A postponed record proves nothing about those before
        it, because it may have been executed at its earlier position.
        """
        query = (
            "SELECT * FROM journal WHERE number < ? AND time_ms > ? AND NOT is_dismissed ORDER BY number DESC LIMIT 1"
        )
        last, before, horizon_ms = self._sent, self._sent + 1, 0
        while row := self._sql(query, [before, horizon_ms]).fetchone():
            found, before = await client.transfer(row["reference"]), row["number"]
            expected = (row["type"], row["time_ms"], "voided" if row["decision"] == "void" else "settled")
            if found is None or (self._checked(found).type, found.time_ms, found.status) != expected:
                horizon_ms = self._checked(await self._status(client)).horizon_ms  # it may be forgotten, and not lost
                last = before - 1 if row["time_ms"] > horizon_ms else last
            elif not row["was_postponed"]:
                break
        return last

    async def _require_sent_records(self, client: AsyncClient) -> None:
        if await self._last_in_group(client) < self._sent:
            raise WrongGroup(f"{self._incarnation} has lost records of the journal")

    def _checked(self, answer: Answer) -> Answer:
        if answer.incarnation != self._incarnation:
            raise WrongGroup(f"{answer.incarnation} has answered instead of {self._incarnation}")
        return answer

    # --- deciding -----------------------------------------------------------------------------------------------------

    async def _serve_requests(self, client: AsyncClient) -> dict[str, str]:
        """Decide on the open requests, and return those that need an administrator."""
        requests = await client.withdrawals()
        if waiting := [each for each in requests if not (each.payable or each.frozen or each.halted)]:
            await client.wait_until_payable(waiting[-1].reference, timeout=5)  # the group archives it early
            requests = await client.withdrawals()
        conflicts, undecided = {}, []
        for request in map(self._checked, requests):
            if (row := self._find(request.reference)) is None:
                undecided.append(request)
            elif (row["reference"], row["time_ms"], row["content"]) != identity_of(request) or not row["decision"]:
                conflicts[request.reference] = CONFLICT
            elif row["is_dismissed"]:
                conflicts[request.reference] = f"open, but dismissed: {row['decision']}, paid {row['is_paid']} times"
            elif row["number"] <= self._sent:  # the group has lost the decision, so it is sent again
                self._postpone(row, "open again after its decision")
        for request in undecided:
            if request.payable and not self._has_rejected_payouts() and await self._decide(client, request):
                await self._send_journal(client)
        return conflicts

    async def _decide(self, client: AsyncClient, request: Request) -> bool:
        """Record a decision, unless the request must wait. Return whether it has one now."""
        decision = "pay" if self._is_approved(request) else await self._policy(request, self._paid_today(request))
        if decision not in ("pay", "void"):
            return False
        await self._require_sent_records(client)  # otherwise this request may be for money that was paid out before
        found = await client.transfer(request.reference)  # the last read, so that it shows a freeze or a halt
        return found is not None and found.withdrawal == request and self._record_decision(request, decision)

    def _has_rejected_payouts(self) -> bool:
        query = "SELECT 1 FROM journal WHERE problem NOT NULL AND decision = 'pay' AND NOT is_dismissed"
        return bool(self._sql(query).fetchall())

    def _is_approved(self, request: Request) -> bool:
        query = "SELECT 1 FROM approvals WHERE (reference, time_ms, content) = (?, ?, ?)"
        return bool(self._sql(query, identity_of(request)).fetchall())

    def _paid_today(self, request: Request) -> Decimal:
        """Count by the time of the decision, because the sender of a request chooses the time of the request."""
        condition = "decision = 'pay' AND json_extract(content, '$[0]') = ? AND decided_ms > ?"
        query = f"SELECT content FROM journal WHERE {condition}"
        payouts = [json.loads(row["content"]) for row in self._sql(query, [request.trader, now_ms() - DAY_MS])]
        return sum((Decimal(amount) for _, amount, asset in payouts if asset == request.asset), Decimal(0))

    # --- the journal --------------------------------------------------------------------------------------------------

    async def _receive(self) -> dict[str, str]:
        conflicts = {}
        for id, time_ms, *content in await self._bank.incoming():
            if self._record(f"bank:{id}", "deposit", time_ms, content):
                await self._bank.acknowledge(id)
            else:
                conflicts[f"bank:{id}"] = CONFLICT
        return conflicts

    def _find(self, reference: str) -> Any:
        return self._sql("SELECT * FROM journal WHERE reference = ?", [reference]).fetchone()

    def _record_decision(self, request: Request, decision: str) -> bool:
        return self._record(request.reference, "withdrawal", request.time_ms, content_of(request), decision=decision)

    def _record(
        self, reference: str, type: str, time_ms: int, content: Any, reason: str = "", decision: str = ""
    ) -> bool:
        """Add a record unless its reference has one. Return False if that one is of another transfer."""
        transfer = [reference, type, time_ms, json.dumps(content)]
        insert = "INSERT OR IGNORE INTO journal (reference, type, time_ms, content, reason, decision, decided_ms)"
        self._sql(f"{insert} VALUES (?, ?, ?, ?, ?, ?, ?)", [*transfer, reason, decision, now_ms()])
        query = "SELECT 1 FROM journal WHERE (reference, type, time_ms, content) = (?, ?, ?, ?)"
        return bool(self._sql(query, transfer).fetchall())

    def _postpone(self, row: sqlite3.Row, problem: str) -> None:
        """Move a record to the end of the journal, where it is sent again and blocks no other record."""
        update = "UPDATE journal SET number = (SELECT max(number) + 1 FROM journal), was_postponed = 1, problem = ?"
        self._sql(f"{update} WHERE number = ?", [problem, row["number"]])

    async def _send_journal(self, client: AsyncClient) -> None:
        query = "SELECT * FROM journal WHERE number > ? AND NOT is_dismissed ORDER BY number"
        for row in self._sql(query, [self._sent]).fetchall():
            try:
                if (answer := await self._send(client, row)) and self._checked(answer).is_new:
                    logger.info("%s %s %s", row["decision"] or row["type"], row["reference"], row["content"])
                self._sql("UPDATE journal SET problem = NULL WHERE number = ? AND problem NOT NULL", [row["number"]])
            except (CommandRejected, ApiRejected, ValueError) as error:
                if isinstance(error, ApiRejected) and error.code != "invalid_request":
                    raise  # concerns the group or the token, and not this record
                self._postpone(row, str(error))
            await self._require_sent_records(client)  # otherwise this record would hide that the earlier ones are lost
            self._sent = row["number"]

    async def _send(self, client: AsyncClient, row: sqlite3.Row) -> Transfer | None:
        reference, time_ms, content = row["reference"], row["time_ms"], json.loads(row["content"])
        if row["type"] == "move":
            return await client.move(content, reason=row["reason"], reference=reference, time_ms=time_ms)
        if row["type"] == "deposit":
            return await self._deposit(client, reference, time_ms, *content)
        # A decision names only a reference. This repeat proves that it still belongs to the same trader and amount.
        request = self._checked(await client.request_withdrawal(*content, reference=reference, time_ms=time_ms))
        if row["decision"] == "void":
            return await client.void_withdrawal(reference)
        if not row["is_paid"] and request.status != "voided":
            await self._bank.pay(Payment(reference, time_ms, *content))
            self._sql("UPDATE journal SET is_paid = 1 WHERE reference = ?", [reference])
        return await client.settle_withdrawal(reference)

    async def _deposit(
        self, client: AsyncClient, reference: str, time_ms: int, trader: str, amount: str, asset: str
    ) -> Transfer | None:
        """Credit the whole units of a payment, and record the rest. Return None if it has no whole unit."""
        if asset not in self._decimals:
            self._decimals = {each.asset: each.decimals for each in await client.query(Assets()) or ()}
        amount, rest = split(amount, self._decimals[asset]) if asset in self._decimals else (amount, "")
        if rest:
            is_all = Decimal(amount) == 0
            self._sql("UPDATE journal SET rest = ?, is_dismissed = ? WHERE reference = ?", [rest, is_all, reference])
            logger.warning("%s: %s %s are below the smallest unit, and not credited", reference, rest, asset)
            if is_all:
                return None
        return await client.deposit(trader, amount, asset, reference=reference, time_ms=time_ms)


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def content_of(request: Request) -> list[str]:
    return [request.trader, f"{request.amount:f}", request.asset]


def identity_of(request: Request) -> tuple[str, int, str]:
    """Return what identifies a request. The reference is not enough: after a loss, another request can have it."""
    return request.reference, request.time_ms, json.dumps(content_of(request))


def split(amount: str, decimals: int) -> tuple[str, str]:
    """Split an amount after so many decimals: "1.239" becomes "1.23" and "0.009". Without a rest, the second is ""."""
    whole, _, fraction = amount.partition(".")
    if not whole.isdecimal() or not fraction.isdecimal() or not fraction[decimals:].strip("0"):
        return amount, ""
    return f"{whole}.{fraction[:decimals]}".rstrip("."), f"0.{'0' * decimals}{fraction[decimals:]}"


class PlayBank:
    """A bank in a table, so that the example runs."""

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

    async def pay(self, payment: Payment) -> None:
        self.add(payment, "out")


def open_database(file: str) -> sqlite3.Connection:
    """Open a database in which each statement is on the disk when it returns."""
    database = sqlite3.connect(file, isolation_level=None)
    database.executescript("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA fullfsync = ON")
    return database


def connect(nodes: list[str]) -> AsyncClient:
    names = ("token", "token_file", "ca", "server_name")
    access: dict[str, Any] = {name: os.environ.get(f"ORDERBOOK_{name.upper()}") or None for name in names}
    return AsyncClient(nodes, timeout=2, **access)


async def run(wallet: Wallet, nodes: list[str]) -> None:
    """Serve forever. ``nodes`` may be of several groups; after each failure, the next one is asked first."""
    shown = None
    while True:
        async with connect(nodes) as client:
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
    if report.lacks_payouts:
        logger.error("payouts are stopped until the group has all earlier ones, or these are dismissed")
    if not report.problems:
        advice = "; an administrator can resume it" if report.awaits_resume else ""
        logger.info("incarnation %s is reconciled%s", report.incarnation, advice)


async def review(wallet: Wallet, nodes: list[str], command: str, reference: str) -> None:
    async with connect(nodes) as client:
        if command == "approve":
            await wallet.approve(client, reference)
            print(f"{reference} is approved, and will be paid when it is payable")
        elif command == "void":
            await wallet.void(client, reference)
            print(f"{reference} will be voided, and never paid")
        else:
            for request, state in await wallet.open_requests(client):
                print(request.reference, *content_of(request), state, sep="\t")


def main() -> None:
    parser = argparse.ArgumentParser(description="A wallet and a play bank, with their files in the present directory.")
    parser.set_defaults(reference="")
    commands = parser.add_subparsers(dest="command", required=True)
    for name, arguments, text in (
        ("run", "", "serve the nodes in ORDERBOOK_NODES"),
        ("list", "", "list the open requests for withdrawals"),
        ("approve", "reference", "pay a request that the policy holds"),
        ("void", "reference", "never pay a request, and free its amount"),
        ("pay-in", "id trader amount asset", "let the play bank receive a payment"),
        ("move", "reference sender receiver amount asset reason", "record a move between two accounts"),
        ("dismiss", "reference", "never send a rejected record again; stop the wallet first"),
    ):
        command = commands.add_parser(name, help=text)
        for argument in arguments.split():
            command.add_argument(argument)
    given = parser.parse_args()
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    if given.command != "run" and not os.path.exists("wallet.sqlite"):
        sys.exit("Error: this directory has no wallet.sqlite; run the command in the directory of the wallet")
    bank = PlayBank(open_database("bank.sqlite"))
    wallet = Wallet(open_database("wallet.sqlite"), bank)
    nodes = os.environ.get("ORDERBOOK_NODES", "http://127.0.0.1:8443").split(",")
    try:
        if given.command == "run":
            asyncio.run(run(wallet, nodes))
        elif given.command == "pay-in":
            bank.add(Payment(given.id, now_ms(), given.trader, given.amount, given.asset), "in")
        elif given.command == "move":
            movement = (given.sender, given.receiver, given.amount, given.asset)
            wallet.move(given.reference, now_ms(), [movement], given.reason)
        elif given.command == "dismiss":
            wallet.dismiss(given.reference)
        else:
            asyncio.run(review(wallet, nodes, given.command, given.reference))
    except (GroupError, ValueError) as error:
        sys.exit(f"Error: {error}")


if __name__ == "__main__":
    main()
