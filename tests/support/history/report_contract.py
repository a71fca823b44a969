"""Tests of statements and reports against the balances of a real book, for any database."""

from __future__ import annotations

from collections import Counter
from datetime import timedelta
from decimal import Decimal
from random import Random
from typing import Any

import pytest

from orderbook import book
from orderbook.addons.history import reader, totals, writer
from orderbook.addons.history.database import TRADES, Database
from orderbook.addons.history.records import Batch, Entry
from orderbook.book import FEE_ACCOUNT, Side
from orderbook.client.pairs import EXACT
from orderbook.protocol import history_queries as queries
from orderbook.protocol.candles import DAY, HOUR
from orderbook.protocol.periods import Period, local_time
from orderbook.protocol.reports import Report, Statement
from support.history.database_contract import expire, write
from support.history.logs import START_MS, TRADERS, Log

ACCOUNTS = (*TRADERS, FEE_ACCOUNT)
ZONES = ("UTC", "America/New_York", "Asia/Kathmandu", "Australia/Lord_Howe")


class Ledger(Log):
    """A log with the balances that its book had after each entry."""

    def __init__(self) -> None:
        self.balances: list[dict[str, dict[str, int]]] = [{name: {} for name in ACCOUNTS}]
        self.incarnation = "one"
        super().__init__(accounts=True)

    def do(self, *commands: book.Command) -> Entry:
        entry = super().do(*commands)
        views = [self.book.query(book.Balances(name)) for name in ACCOUNTS]
        self.balances.append({view.trader: {b.asset: b.free + b.held for b in view.balances} for view in views})
        return entry

    def grow(self, random: Random, entries: int) -> Ledger:
        for _ in range(entries):
            self.do_at_random(random)
            reference, now_ms, asset = f"r{random.randrange(12)}", self.context.now_ms, random.choice("ABQ")
            (trader, other), amount = random.sample(ACCOUNTS, 2), random.randint(1, 10 ** random.randint(1, 12))
            transfers = [
                book.Deposit(f"in {now_ms}", now_ms, trader, asset, amount),
                book.Move(f"move {now_ms}", now_ms, [book.Movement(trader, other, asset, amount)], "rebate"),
                book.RequestWithdrawal(reference, now_ms, trader, asset, amount),
                random.choice([book.SettleWithdrawal, book.VoidWithdrawal])(reference),
            ]
            self.do(random.choice(transfers))
        return self

    def period(self, index: int, days: int = 1, zone: str = "UTC") -> Period:
        day = local_time(self.entries[index - 1].time_ms, zone).date()
        return Period.of(day, day + timedelta(days - 1), zone)

    def at(self, time_ms: int) -> dict[str, dict[str, int]]:
        return self.balances[sum(entry.time_ms < time_ms for entry in self.entries)]

    def request(self, period: Period, trader: str | None, page: queries.Page, index: int = 0) -> queries.Request:
        """Return what a node at an index sends. Without a trader, it is a report."""
        index = index or len(self.entries)
        pairs = self.book.query(book.Pairs())
        steps = {one.pair: queries.Steps(one.tick, one.lot, one.base_units, one.quote_units) for one in pairs}
        fields = period, steps, dict.fromkeys("ABQ", 8), self.balances[index][trader or FEE_ACCOUNT], False
        query = (
            queries.Statement(*fields, trader, page) if trader else queries.Report(*fields, total(self.balances[index]))
        )
        node = queries.NodePosition(index, self.entries[index - 1].time_ms, index)
        return queries.Request(query, self.incarnation, node)

    async def statement(self, database: Database, period: Period, trader: str, index: int = 0) -> Statement:
        lines: list[Any] = []
        while True:
            page = queries.Page(25, tuple(lines[-1]["sequence"]) if lines else None)
            answer = await database.read(reader.answer, self.request(period, trader, page, index))
            lines += answer["lines"]
            if not answer["more"]:
                return Statement.model_validate(answer | {"lines": lines})

    async def report(self, database: Database, period: Period, index: int = 0) -> Report:
        request = self.request(period, None, queries.Page(), index)
        return Report.model_validate(await database.read(reader.answer, request))


def total(balances: dict[str, dict[str, int]]) -> dict[str, int]:
    return dict(sum(map(Counter, balances.values()), Counter[str]()))


def units(amount: Decimal) -> int:
    return int(EXACT.scaleb(amount, 8))


def column(rows: list[Any], name: str) -> dict[str, int]:
    return {row.asset: units(getattr(row, name)) for row in rows if getattr(row, name)}


def codes(document: Statement | Report) -> list[str]:
    return [note.code for note in document.notes if note.code != "open"]


async def check(database: Database, log: Ledger, period: Period, index: int = 0, has_lines: bool = True) -> None:
    opening, closing = log.at(period.start_ms), log.at(period.end_ms)
    if index and log.entries[index - 1].time_ms < period.end_ms:
        closing = log.balances[index]
    for trader in ACCOUNTS:
        found = await log.statement(database, period, trader, index)
        assert found.reconciled and log.balances[found.closing_index] == closing
        assert column(found.balances, "opening") == opening[trader]
        assert column(found.balances, "closing") == closing[trader]
        for row in found.balances:
            change = units(row.closing) - units(row.opening)
            assert sum(map(units, (row.deposits, row.withdrawals, row.moves, row.trades, row.fees))) == change
            listed = sum(units(line.amount) + units(line.fee) for line in found.lines if line.asset == row.asset)
            assert not has_lines or listed == change - (units(row.fees) if trader == FEE_ACCOUNT else 0)
    report = await log.report(database, period, index)
    assert report.reconciled and report.fee_account == found.balances
    assert (column(report.supply, "opening"), column(report.supply, "closing")) == (total(opening), total(closing))
    fills = [fill for fill in log.fills() if fill["time_ms"] >= period.start_ms]
    fills = [fill for fill in fills if fill["sequence"][0] <= report.closing_index]
    assert sum(pair.trades for pair in report.pairs) == len(fills)
    assert sum(pair.value for pair in report.pairs) == sum(fill["price"] * fill["quantity"] for fill in fills)
    assert sum(units(pair.quote_fees) for pair in report.pairs) == column(report.fee_account, "fees").get("Q", 0)


@pytest.mark.parametrize("seed", range(2))
async def test_any_period_has_the_balances_of_the_book(database: Database, seed: int) -> None:
    random = Random(seed)
    log = Ledger().grow(random, 80)
    ends = [*sorted(random.sample(range(1, len(log.entries)), 5)), len(log.entries)]
    await write(database, *(log.batch(1, last) for last in ends))
    for index, days in (1, 1), (1, 400), (len(log.entries), 1), (random.randrange(1, 160), random.randint(1, 9)):
        await check(database, log, log.period(index, days, random.choice(ZONES)))
    await check(database, log, log.period(60, 400), index=90)  # the history is ahead of the node
    for quiet in "2020-02-29", "2090-01-01":
        await check(database, log, Period.of(quiet))
    report, held = await log.report(database, log.period(1, 400)), Counter[str]()
    for request in log.book.query(book.Withdrawals()):
        held[request.asset] += request.amount
    assert column(report.supply, "withdrawing") == held != {}

    successor = Ledger().grow(Random(seed), 50)
    shared, successor.incarnation = len(successor.entries), "two"
    await database.write(writer.rewind, "one", "two", shared)
    await database.write(writer.append, "two", successor.grow(Random(seed + 100), 30).batch())
    await check(database, successor, successor.period(shared, 400))
    assert codes(await successor.report(database, successor.period(shared, 400))) == ["takeover"]

    assert await expire(database, 2, 2 * START_MS)
    await check(database, successor, successor.period(40, 5, random.choice(ZONES)), has_lines=False)
    assert "expired" in codes(await successor.statement(database, successor.period(1), "bob"))


def trade_each_day(days: int) -> Ledger:
    log = Ledger()
    for _ in range(days):
        log.context.now_ms += DAY
        log.place(None, Side.ASK, 100, 5, "alice")
        log.place(None, Side.BID, 100, 5, "bob")
    return log


async def test_a_history_that_differs_from_the_group_says_so(database: Database) -> None:
    log = trade_each_day(3)
    await write(database, log.batch(1, 9))
    behind = await log.statement(database, log.period(7), "bob")
    assert (behind.reconciled, codes(behind), behind.index) == (False, ["behind"], 9)
    assert column(behind.balances, "closing") == log.balances[7]["bob"] and behind.balances[0].difference is None
    await database.write(writer.append, "one", log.batch())
    log.balances[-1]["bbo"] = {}
    assert codes(await log.statement(database, log.period(7), "bbo")) == ["empty"]
    log.balances[-1]["bob"]["Q"] += 1
    for found in await log.statement(database, log.period(7), "bob"), await log.report(database, log.period(7)):
        assert (found.reconciled, codes(found)) == (False, ["mismatch"])
    assert column(found.supply, "difference") == {"Q": 1}


@pytest.mark.parametrize(("first", "code"), [(1, "began_late"), (8, "gap")])
async def test_the_days_after_a_gap_follow_from_the_group(database: Database, first: int, code: str) -> None:
    log = trade_each_day(5)
    before = [log.batch(1, first - 1)] if first > 1 else []
    await write(database, *before, Batch(first, 9, [], "no_archive", log.book.query(book.Pairs())), log.batch(10))
    within, after = [await log.statement(database, log.period(index), "bob") for index in (9, 13)]
    assert (within.reconciled, codes(within)) == (False, [code, "incomplete"])
    assert (after.reconciled, codes(after)) == (False, [code, "derived"])
    assert [column(after.balances, name) for name in ("opening", "closing")] == [
        log.balances[n]["bob"] for n in (11, 13)
    ]


async def test_a_day_between_two_gaps_that_cancel_out_is_not_reconciled(database: Database) -> None:
    log = trade_each_day(1)
    for day, names in enumerate([("alice", "bob"), None, None, None, ("bob", "alice"), None]):
        now_ms = log.context.now_ms = log.context.now_ms + DAY
        log.do(book.Move(str(day), now_ms, [book.Movement(*names or ("alice", FEE_ACCOUNT), "A", 1)], "loan"))
    gaps = [Batch(index, index, [], "no_archive") for index in (8, 12)]
    await write(database, log.batch(1, 7), gaps[0], log.batch(9, 11), gaps[1], log.batch(13))
    found = await log.statement(database, log.period(10), "bob")
    assert column(found.balances, "closing") != log.balances[10]["bob"] and not column(found.balances, "difference")
    assert (found.reconciled, codes(found)) == (False, ["gap", "incomplete"])


async def test_a_statement_has_the_discount_at_its_start_and_the_changes_in_its_period(database: Database) -> None:
    log, bob, ends = Ledger(), "bob 100%", []
    for changes in [], [(1, 1), (10_000, 2_550)], [(10_000, 2_550)], [(5, 0), (0, 0)], []:
        log.context.now_ms += DAY
        log.do(book.SetDiscount("alice", 7, 7), *(book.SetDiscount(bob, *change) for change in changes))
        log.balances[-1][bob] = {}
        ends.append(len(log.entries))
    await write(database, log.batch())
    statements = [await log.statement(database, log.period(index), bob) for index in ends]
    assert [[(each.maker_bps, each.taker_bps) for each in found.discounts] for found in statements] == [
        [], [(1, 1), (10_000, 2_550)], [(10_000, 2_550)], [(10_000, 2_550), (5, 0), (0, 0)], [],
    ]  # fmt: skip
    assert "from 2024-01-25T08:53:20+00:00: 100% off maker fees, 25.5% off taker fees" in statements[2].csv()
    assert not (await log.statement(database, log.period(ends[1]), bob, index=ends[0])).discounts


async def test_a_node_that_is_far_behind_gets_no_statement(database: Database, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(totals, "MAX_UNDONE", 2)
    log = trade_each_day(4)
    await write(database, log.batch())
    assert (await log.statement(database, log.period(7), "bob", index=9)).reconciled
    with pytest.raises(reader.Behind, match="the node is far behind"):
        await log.statement(database, log.period(7), "bob", index=7)


async def test_sums_stay_exact_above_64_bits_and_after_log_time_was_set_back(database: Database) -> None:
    log, amount = Ledger(), (1 << 61) + 1
    await write(database)
    for number, hours in enumerate((0, 72, 1, 25, 2, 3, 4)):
        now_ms = log.context.now_ms = START_MS + hours * HOUR
        log.do(
            book.Deposit(f"in {number}", now_ms, "bob", "A", amount + 1),
            book.RequestWithdrawal(f"out {number}", now_ms, "bob", "A", amount),
            book.SettleWithdrawal(f"out {number}"),
        )
        await database.write(writer.append, "one", log.batch())
    first, second = [await log.statement(database, log.period(index), "bob") for index in (1, 9)]
    assert first.reconciled and column(first.balances, "withdrawals") == {"A": -5 * amount}
    assert column(second.balances, "opening")["A"] == column(first.balances, "closing")["A"] == 10**17 + 5
    assert {line.reference for line in second.lines} == {"in 3", "out 3"}
    assert codes(first) == codes(second) == ["clock"], "each lacks a transfer from before its closing index"
    assert codes(await log.statement(database, Period.of("2090-01-01"), "bob")) == []


async def test_balances_and_volumes_need_no_earlier_trades(database: Database) -> None:
    log = trade_each_day(3)
    await write(database, log.batch())
    await database.write(lambda connection: connection.execute(TRADES.delete()))
    await check(database, log, log.period(9), has_lines=False)
