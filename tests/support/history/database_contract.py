"""Tests of the writer and the reader, for any database. They need the fixtures ``database_name`` and ``database``."""

from __future__ import annotations

import asyncio
import re
from contextlib import closing
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from random import Random
from typing import Any

import pytest
from sqlalchemy import Connection, text

from orderbook import book
from orderbook.addons.history import reader, records, writer
from orderbook.addons.history.database import POSITION, TABLES, Database, DatabaseError
from orderbook.addons.history.records import Batch
from orderbook.addons.population.past import simulated_day
from orderbook.book import (
    CancelOrder,
    DefinePair,
    DelistPair,
    Deposit,
    HaltPair,
    Move,
    Movement,
    Order,
    PairSpec,
    PlaceOrder,
    RequestWithdrawal,
    SettleWithdrawal,
    Side,
    VoidWithdrawal,
)
from orderbook.protocol import history_queries as queries
from orderbook.protocol.candles import DAY, INTERVALS, MINUTE
from orderbook.protocol.history_queries import Aggregates, Candles, Fills, Orders, Page, Statistics, Transfers
from orderbook.protocol.periods import Period
from support.history.logs import PAIRS, START_MS, Log, check_candles, figures, period_start, random_log
from support.paths import ROOT

PAIR = PAIRS[0]


@pytest.fixture(scope="module")
def log() -> Log:
    return random_log(250)


async def write(database: Database, *batches: Batch, incarnation: str = "one") -> None:
    await database.write(writer.prepare)
    await database.write(writer.rewind, "", incarnation, 0)
    for batch in batches:
        await database.write(writer.append, incarnation, batch)


async def ask(database: Database, query: queries.Query, now_ms: int = START_MS) -> dict[str, Any]:
    return await database.read(reader.answer, queries.Request(query, "one", queries.NodePosition(0, now_ms)))


def content(connection: Connection) -> dict[str, set[tuple[Any, ...]]]:
    return {name: set(map(tuple, connection.execute(table.select()))) for name, table in TABLES.tables.items()}


async def content_after(batch: Batch, directory: Path, incarnation: str = "one") -> dict[str, set[tuple[Any, ...]]]:
    with closing(Database(str(directory / "expected.sqlite"))) as database:
        await write(database, batch, incarnation=incarnation)
        return await database.read(content)


def relisted_log() -> Log:
    """Return trades of 4 at 30 (tick 5, lot 2) and, a second later, of 1.5 at 31.2 (tick 0.4, lot 0.5)."""
    log = Log(accounts=True)
    for revision, (tick, lot, price, quantity) in enumerate((("5", "2", 6, 2), ("0.4", "0.5", 78, 3)), 1):
        log.do(HaltPair(PAIR), DelistPair(PAIR), DefinePair(PairSpec(PAIR, tick, lot)))
        log.context.now_ms += 1000
        log.place(None, Side.ASK, price, quantity, "alice", revision=revision)
        log.place(None, Side.BID, price, quantity, "bob", revision=revision)
    return log


def in_decimals(period: dict[str, Any], *names: str) -> list[Decimal]:
    tick, lot = Decimal(period["tick"]), Decimal(period["lot"])
    return [period[name] * (lot if "quantity" in name else tick * lot if "value" in name else tick) for name in names]


async def test_each_row_keeps_the_values_of_its_revision(database: Database) -> None:
    log = relisted_log()
    await write(database, log.batch()._replace(assets=log.book.query(book.Assets())))
    for rows in (
        (await ask(database, Orders(Page(9), "bob")))["orders"],
        (await ask(database, Fills(Page(9), None)))["fills"],
    ):
        assert [(row["revision"], row["price"]) for row in rows] == [(1, 6), (2, 78)]

    async def select(statement: str) -> list[tuple[float, ...]]:
        rows = await database.read(lambda connection: connection.execute(text(statement)).all())
        return [tuple(map(float, row)) for row in rows]

    for view in "decimal_trades", "decimal_orders WHERE trader = 'bob'":
        assert await select(f"SELECT price, quantity, value FROM {view} ORDER BY log_index") == [
            (30, 4, 120),
            (31.2, 1.5, 46.8),
        ]
    days = f"SELECT open, close, quantity, value FROM decimal_candles WHERE length_ms = {DAY}"
    assert await select(days) == [(30, 31.2, 5.5, 166.8)]


async def test_candles_and_tickers_span_revisions_exactly(database: Database) -> None:
    log = relisted_log()
    await write(database, log.batch(1, len(log.entries) - 1), log.batch())
    names, now_ms = ("open", "high", "low", "close", "quantity", "value", "taker_bid_value"), START_MS + 3000
    seconds = (await ask(database, Candles(Page(9), PAIR, "1s"), now_ms))["candles"]
    assert [in_decimals(second, "close") for second in seconds] == [[30], [Decimal("31.2")], [Decimal("31.2")]]
    [hour] = (await ask(database, Candles(Page(9), PAIR, "1h")))["candles"]
    [day] = (await ask(database, Statistics(PAIR, DAY)))["statistics"]
    expected = [*map(Decimal, ("30", "31.2", "30", "31.2", "5.5", "166.8", "166.8"))]
    assert in_decimals(hour, *names) == in_decimals(day, *names) == expected
    assert in_decimals(hour, "taker_bid_quantity") == [Decimal("5.5")]
    assert in_decimals(day, "last_quantity") == [Decimal("1.5")]
    [later] = (await ask(database, Statistics(PAIR, 0, start_ms=START_MS + 2000)))["statistics"]
    assert in_decimals(later, "previous_close", "open", "last_quantity") == [30, Decimal("31.2"), Decimal("1.5")]


async def test_statements_and_reports_sum_each_revision_in_its_own_steps(database: Database) -> None:
    log = relisted_log()
    await write(database, log.batch())
    steps = {
        queries.revision_name(pair.pair, one.revision): one
        for pair in log.book.query(book.Pairs())
        for one in pair.all_steps()
    }
    balances = {one.asset: one.free for one in log.book.query(book.Balances("bob")).balances}
    common = Period.of("2024-01-23", None, "UTC"), steps, dict.fromkeys("ABQ", 8)
    node = queries.NodePosition(len(log.entries), log.context.now_ms)

    async def answer(query: queries.Query) -> dict[str, Any]:
        return await database.read(reader.answer, queries.Request(query, "one", node))

    statement = await answer(queries.Statement(*common, balances, False, "bob", Page(9)))
    lines = [(line["price"], line["amount"]) for line in statement["lines"] if line["type"] == "buy"]
    assert statement["reconciled"] and lines == [("30", "4"), ("30", "-120"), ("31.2", "1.5"), ("31.2", "-46.8")]
    [pair] = (await answer(queries.Report(*common, {}, False, {})))["pairs"]
    assert (pair["pair"], pair["trades"], pair["quantity"], pair["value"]) == (PAIR, 2, "5.5", "166.8")


async def test_an_aggregate_ends_with_its_revision(database: Database) -> None:
    def trade(revision: int) -> list[PlaceOrder]:
        return [PlaceOrder(Order(side.code, PAIR, side, 5, 1, "bob", revision=revision)) for side in Side]

    log = Log()
    log.do(*trade(0), HaltPair(PAIR), DelistPair(PAIR), DefinePair(PairSpec(PAIR, "2")), *trade(1))
    await write(database, log.batch())
    assert [row["revision"] for row in (await ask(database, Aggregates(Page(9), PAIR)))["aggregates"]] == [0, 1]


async def test_a_history_that_begins_late_learns_the_steps_of_earlier_revisions(database: Database) -> None:
    log = relisted_log()
    first = len(log.entries) - 4  # the first order
    await write(database, Batch(1, first - 1, [], "no_archive", log.book.query(book.Pairs())), log.batch(first))
    [day] = (await ask(database, Candles(Page(1), PAIR, "1d")))["candles"]
    assert in_decimals(day, "value") == [Decimal("166.8")]


async def test_a_gap_can_hide_a_listing_and_a_takeover_can_undo_one(database: Database, tmp_path: Path) -> None:
    log = relisted_log()
    last = len(log.entries)
    await write(database, log.batch())
    await database.write(writer.rewind, "one", "two", last - 3)
    assert (await database.read(content))["candles"] == (await content_after(log.batch(1, last - 3), tmp_path))[
        "candles"
    ]
    await database.write(
        writer.append, "two", Batch(last - 2, last - 2, [], "no_archive", log.book.query(book.Pairs()))
    )
    await database.write(writer.append, "two", log.batch(last - 1))
    request = queries.Request(Candles(Page(1), PAIR, "1d"), "two", queries.NodePosition(0, START_MS))
    assert in_decimals((await database.read(reader.answer, request))["candles"][0], "value") == [Decimal("166.8")]


async def test_a_simulated_past_is_marked_and_is_only_in_candles(database: Database, log: Log, tmp_path: Path) -> None:
    past = simulated_day("seed", 1000, 5, START_MS)[::20]
    await database.write(writer.store_simulated_past, [(PAIR, past[:9])])  # a start that failed
    await database.write(writer.store_simulated_past, [(PAIR, past)])
    await write(database, log.batch())
    stored = await database.read(content)
    assert stored | {"candles": set()} == await content_after(log.batch(), tmp_path) | {"candles": set()}
    fills = [fill for fill in log.fills() if fill["pair"] == PAIR]
    [total] = (await ask(database, Statistics(PAIR, 0, start_ms=0)))["statistics"]
    assert total["simulated"] and total["trades"] == len(fills) + sum(candle.trades for _, candle in past)
    [real] = (await ask(database, Statistics(PAIR, 0, start_ms=START_MS)))["statistics"]
    assert real.items() >= figures(fills).items()
    hours = (await ask(database, Candles(Page(1000, start_ms=0), PAIR, "1h")))["candles"]
    assert all(hour["simulated"] == (hour["start_ms"] < START_MS) for hour in hours)
    await database.write(writer.store_simulated_past, [(PAIRS[1], past)])
    assert await database.read(content) == stored, "a history that has followed a group takes no past"


async def test_concurrent_writers_write_each_entry_once(
    database: Database, database_name: str, log: Log, tmp_path: Path
) -> None:
    await write(database)
    with closing(Database(database_name)) as other:
        for last in range(10, 251, 10):
            await asyncio.gather(
                database.write(writer.append, "one", log.batch(last - 9, last - 4)),
                other.write(writer.append, "one", log.batch(max(1, last - 15), last)),
            )
    assert await database.read(content) == await content_after(log.batch(), tmp_path)


async def test_a_failed_transaction_changes_nothing(database: Database, log: Log) -> None:
    def fail_at_the_end(connection: Connection) -> None:
        writer.append(connection, "one", log.batch(31, 60))
        connection.exec_driver_sql("SELECT * FROM no_such_table")

    await write(database, log.batch(1, 30))
    before = await database.read(content)
    with pytest.raises(DatabaseError, match="no_such_table"):
        await database.write(fail_at_the_end)
    for incarnation, first in (("one", 32), ("two", 31)):
        with pytest.raises(DatabaseError, match="position has changed to 30"):
            await database.write(writer.append, incarnation, log.batch(first))
    assert await database.read(content) == before
    await database.write(lambda connection: connection.execute(POSITION.update().values(schema_version=99)))
    with pytest.raises(DatabaseError, match="version 99"):
        await write(database, log.batch(31))
    await database.write(lambda connection: connection.exec_driver_sql(f"ALTER TABLE {POSITION} DROP kept_from_ms"))
    with pytest.raises(DatabaseError, match="version 99"):
        await database.write(writer.prepare)


async def test_a_rewind_restores_the_earlier_content(database: Database, log: Log, tmp_path: Path) -> None:
    await write(database, log.batch())
    await database.write(writer.rewind, "one", "two", 120)
    rewound = await database.read(content)
    assert rewound | {"lost_trades": set(), "lost_audit_trail": set()} == await content_after(
        log.batch(1, 120), tmp_path, "two"
    )
    lost = {("one", *fill["sequence"]) for fill in log.fills() if fill["sequence"][0] > 120}
    assert {row[:3] for row in rewound["lost_trades"]} == lost != set()
    with pytest.raises(reader.Behind):
        await ask(database, queries.Status())


async def test_candles_and_windows_equal_those_of_the_fills(database: Database, log: Log) -> None:
    await write(database, *(log.batch(last - 24, last) for last in range(25, 251, 25)))
    fills, now_ms, random = log.fills(PAIR), log.context.now_ms, Random(3)
    assert now_ms - START_MS > 40 * DAY
    for interval in INTERVALS:
        time_ms = random.choice(fills)["time_ms"]
        start_ms = period_start(interval, time_ms)
        for page, place in ((Page(30, start_ms=start_ms - 1), 0), (Page(30, end_ms=time_ms), -1)):
            candles = (await ask(database, Candles(page, PAIR, interval), now_ms))["candles"]
            assert candles[place]["start_ms"] == start_ms
            check_candles(candles, interval, fills)
        [window] = (await ask(database, Statistics(PAIR, now_ms - time_ms), now_ms))["statistics"]
        earlier = [fill["price"] for fill in fills if fill["time_ms"] // 1000 < time_ms // 1000]
        assert window.items() >= figures(fills[len(earlier) :]).items()
        assert window["previous_close"] == (earlier[-1] if earlier else None)
    assert (await ask(database, Candles(Page(start_ms=1 << 62), PAIR, "1M"), now_ms))["candles"] == []
    days = (await ask(database, Candles(Page(), PAIR, "1d"), START_MS))["candles"]  # asked before the trades
    assert sum(day["trades"] for day in days) == len(fills)
    quiet = (await ask(database, Statistics(None, DAY), now_ms + 2 * DAY))["statistics"]
    assert [(each["trades"], each["open"]) for each in quiet] == [(0, log.fills(pair)[-1]["price"]) for pair in PAIRS]


async def test_pages_select_the_first_or_the_last_rows(database: Database, log: Log) -> None:
    await write(database, log.batch())
    for trader in (None, "bob"):
        fills = [fill for fill in log.fills(PAIR) if trader in (None, fill["bid_trader"], fill["ask_trader"])]
        sequence, time_ms = tuple(fills[20]["sequence"]), fills[20]["time_ms"]
        for page, expected in (
            (Page(1000, since=(0, 0), before=(1 << 59, 0)), fills),
            (Page(5), fills[-5:]),
            (Page(5, since=sequence), fills[21:26]),
            (Page(5, before=sequence), fills[15:20]),
            (Page(5, from_id=fills[20]["trade_id"]), fills[20:25]),
            (Page(5, start_ms=time_ms), [fill for fill in fills if fill["time_ms"] >= time_ms][:5]),
            (Page(5, end_ms=time_ms), [fill for fill in fills if fill["time_ms"] <= time_ms][-5:]),
        ):
            answer = await ask(database, Fills(page, None, PAIR, trader))
            assert [fill["sequence"] for fill in answer["fills"]] == [fill["sequence"] for fill in expected]
            assert answer["more"] == (page.limit == 5)


async def test_aggregates_and_orders_are_found(database: Database) -> None:
    log = Log()
    for id, price in ((1, 100), (2, 100), (3, 101)):
        log.place(id, Side.ASK, price, 2, "alice", client_order_id=f"ask-{id}")
    log.place(4, Side.BID, 101, 5, "bob")
    log.place(4, Side.BID, 101, 3, "bob")
    await write(database, log.batch())
    runs = (await ask(database, Aggregates(Page(), PAIR)))["aggregates"]
    assert [(run["first_id"], run["last_id"], run["quantity"]) for run in runs] == [(1, 2, 4), (3, 3, 1), (4, 4, 1)]
    of_order = (await ask(database, Fills(Page(), None, trader="alice", order_id=3)))["fills"]
    assert [fill["trade_id"] for fill in of_order] == [3, 4]
    for query, expected in (
        (Orders(Page(1), "bob", id=4), [(4, 1)]),
        (Orders(Page(), "bob", finished=True), [(4, 5)]),
        (Orders(Page(), "bob", pair=PAIRS[1]), []),
        (Orders(Page(), "alice", client_order_id="ask-2"), [(2, 2)]),
        (Orders(Page(from_id=2), "alice"), [(2, 2), (3, 2)]),
    ):
        assert [(order["id"], order["filled"]) for order in (await ask(database, query))["orders"]] == expected


async def test_each_step_of_a_transfer_is_stored_once_and_rewound(database: Database) -> None:
    log, amount, reason = Log(accounts=True), (1 << 61) + 1, "a\0%00"
    deposit = Deposit("in", START_MS - 5, "dan", "A", amount, reason)
    first = log.do(deposit, deposit).log_index
    log.do(
        RequestWithdrawal("paid", START_MS, "dan", "A", 3),
        RequestWithdrawal("dropped", START_MS, "dan", "A", 4),
        deposit,
    )
    log.do(SettleWithdrawal("paid"), SettleWithdrawal("paid"), VoidWithdrawal("dropped"), VoidWithdrawal("paid"))
    log.do(Move("fix", START_MS, [Movement("dan", "bob", "A", 1), Movement("bob", "carol", "Q", 2)], "wrong trade"))
    await write(database, log.batch(1, first + 1), log.batch())

    async def rows(query: Transfers, *fields: str) -> list[tuple[Any, ...]]:
        return [tuple(row[field] for field in fields) for row in (await ask(database, query))["transfers"]]

    stored = await rows(Transfers(Page(), reference="in"), "amount", "transfer_ms", "time_ms", "author", "reason")
    assert stored == [(str(amount), START_MS - 5, START_MS, log.context.principal, reason)]
    assert await rows(Transfers(Page(since=(first, 0)), "dan"), "reference", "type", "status", "held") == [
        ("paid", "withdrawal", "held", "3"),
        ("dropped", "withdrawal", "held", "7"),
        ("paid", "withdrawal", "settled", "4"),
        ("dropped", "withdrawal", "voided", "0"),
        ("fix", "move", "settled", "0"),
    ]
    movements = [("dan", False), ("bob", True), ("bob", False), ("carol", True)]
    assert await rows(Transfers(Page(4)), "trader", "is_credit") == movements
    assert await rows(Transfers(Page(1, start_ms=0), "bob", "fix"), "asset") == [("A",)]
    with pytest.raises(DatabaseError, match="use an empty database"):
        await database.write(writer.rewind, "one", "another group", 0)
    await database.write(writer.rewind, "one", "two", first + 2)
    rewound = await database.read(content)
    assert [(row[4], row[10]) for row in sorted(rewound["lost_transfers"])] == movements
    assert max(rewound["transfers"])[0] == first + 2


async def test_extreme_numbers_and_names_stay_exact(database: Database) -> None:
    log, price, quantity, name = Log(), (1 << 31) - 1, (1 << 31) + 1, "a\0%00'\\"
    for _ in range(9):
        log.place(None, Side.ASK, price, quantity, name)
        log.place(None, Side.BID, price, quantity, "bob")
    await write(database, log.batch(1, 13), log.batch(14))
    [candle] = (await ask(database, Candles(Page(), PAIR, "1d")))["candles"]
    assert candle["value"] == 9 * ((1 << 62) - 1)
    [order] = (await ask(database, Orders(Page(1), name)))["orders"]
    assert (order["trader"], order["value"]) == (name, str((1 << 62) - 1))


async def test_orders_that_were_open_in_a_gap_are_marked(database: Database) -> None:
    log = Log()
    log.place(1, Side.ASK, 100, 5, "alice")
    log.place(2, Side.ASK, 101, 5, "alice", client_order_id="reported")
    log.do(CancelOrder(1))  # this entry and the next are missing
    log.place(1, Side.ASK, 100, 5, "carol")
    log.place(3, Side.BID, 101, 10, "bob")
    await write(database, log.batch(1, 3), Batch(4, 5, [], "no_archive"), log.batch(6))
    orders = (await ask(database, Orders(Page(), "alice")))["orders"]
    assert [(order["filled"], order["complete"]) for order in orders] == [(0, False), (5, True)]
    missing = [{"first": 4, "last": 5, "reason": "no_archive"}]
    assert (await ask(database, queries.Status())).items() >= {"index": 6, "gaps": 1, "missing": missing}.items()


def trade_each_minute(*prices: int | None) -> Log:
    """Return a log with an entry for each minute, which has a trade if it has a price."""
    log = Log()
    for price in prices:
        log.context.now_ms += MINUTE
        sides = Side if price else [Side.BID]
        log.do(*(PlaceOrder(Order(None, PAIR, side, price or 1, 1, side.value)) for side in sides))
    return log


def trades_at(*trades: tuple[int, int]) -> Log:
    """Return a log with an entry for each (ms after the start, price)."""
    log = Log()
    for after_ms, price in trades:
        log.context.now_ms = START_MS + after_ms
        log.do(*(PlaceOrder(Order(None, PAIR, side, price, 1, side.value)) for side in Side))
    return log


async def test_adjacent_gaps_with_the_same_reason_are_one(database: Database) -> None:
    gaps = Batch(2, 3, [], "no_archive"), Batch(4, 4, [], "no_archive"), Batch(5, 6, [], "damaged")
    await write(database, trade_each_minute(30).batch(1, 1), *gaps)
    missing = [{"first": 2, "last": 4, "reason": "no_archive"}, {"first": 5, "last": 6, "reason": "damaged"}]
    assert (await ask(database, queries.Status())).items() >= {"index": 6, "gaps": 2, "missing": missing}.items()


async def test_candles_end_where_the_history_ends(database: Database) -> None:
    log = trade_each_minute(30, 28)
    await write(database, log.batch(1, 2))
    for last_event_index, index, count in (3, 2, 1), (2, 9, 11):
        node = queries.NodePosition(9, log.entries[1].time_ms + 10 * MINUTE, last_event_index)
        answer = await database.read(reader.answer, queries.Request(Candles(Page(), PAIR, "1m"), "one", node))
        assert (answer["index"], len(answer["candles"])) == (index, count)
        assert answer["candles"][-1]["start_ms"] <= answer["time_ms"] <= answer["candles"][-1]["end_ms"]


async def test_a_period_that_must_be_complete_fails_if_it_includes_a_gap(database: Database) -> None:
    log = trade_each_minute(30, 29, 28, 27, 26, 25)
    await write(database, log.batch(1, 3), Batch(4, 5, [], "no_archive"), log.batch(6))
    before_ms, after_ms = log.entries[2].time_ms, log.entries[5].time_ms
    for start_ms, end_ms in (None, None), (0, before_ms - 1), (after_ms + 1, None):
        assert (await ask(database, Orders(Page(start_ms=start_ms, end_ms=end_ms, is_complete=True), "bid")))["orders"]
    with pytest.raises(reader.NotRetained, match=f"start at {after_ms + 1} ms, or end before {before_ms} ms"):
        await ask(database, Orders(Page(start_ms=0, is_complete=True), "bid"))


@pytest.mark.parametrize("ahead_ms", [5000, 30 * DAY])
@pytest.mark.parametrize("has_gap", [False, True])
async def test_statistics_follow_log_time_when_it_is_set_back(database: Database, ahead_ms: int, has_gap: bool) -> None:
    log = trades_at((ahead_ms, 40), (ahead_ms, 30), (0, 26), (1000, 25), (2000, 20))
    await write(database, log.batch(1, 1), Batch(2, 2, [], "no_archive") if has_gap else log.batch(2, 2))
    for index in range(3, len(log.entries) + 1):
        await database.write(writer.append, "one", log.batch(index, index))
    [window] = (await ask(database, Statistics(PAIR, DAY)))["statistics"]
    assert (window["close"], window["trades"], window["last_id"]) == (20, 2 if has_gap else 3, 5)


async def test_a_gap_is_not_shown_as_a_quiet_market(database: Database) -> None:
    log = trade_each_minute(30, 29, 28, 27, None, None, 26, None)
    await write(database, log.batch(1, 3), Batch(4, 5, [], "no_archive"))
    for batch, known in (log.batch(6, 7), []), (log.batch(8), [(26, 1, None)]):
        await database.write(writer.append, "one", batch)
        answer = await ask(database, Statistics(PAIR, DAY))
        assert answer["start_ms"] == log.entries[5].time_ms + 1000
        assert [(each["close"], each["trades"], each["previous_close"]) for each in answer["statistics"]] == known
    for first in range(8):
        page = Page(start_ms=log.entries[first + 1].time_ms // MINUTE * MINUTE)
        candles = (await ask(database, Candles(page, PAIR, "1m")))["candles"]
        assert [each["close"] if each["complete"] else None for each in candles] == [30, *[None] * 5, 26, 26][first:]


async def test_rejections_take_no_space(database: Database) -> None:
    log = Log()
    order = PlaceOrder(Order(None, PAIR, Side.BID, 1, 1, "mallory", client_order_id="again"))
    log.do(*[CancelOrder(7)] * 500, order, *[order] * 499)
    log.do(CancelOrder(7), order)
    await write(database, log.batch())
    *_, (index, _, events) = sorted((await database.read(content))["entries"])
    assert index == 2 and len(events) < 500
    assert await database.write(writer.count_shared_entries, log.entries[:2]) == 2


async def expire(database: Database, days: int, wall_ms: int, log_ms: int = 0) -> int:
    steps = 0
    while await database.delete(writer.expire, days * DAY, wall_ms, log_ms):
        steps += 1
    return steps


async def test_retention_keeps_what_statements_and_charts_need(
    database: Database, log: Log, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer, "EXPIRY_BYTES", 10_000)
    await write(database, log.batch())
    before, kept_ms = await database.read(content), (log.context.now_ms // DAY - 20) * DAY
    assert await expire(database, 20, START_MS) == 0
    assert await expire(database, 20, 2 * START_MS) > 2
    after, fills = await database.read(content), log.fills()
    assert all(after[table] == before[table] for table in ("candles", "transfers", "running_totals"))
    assert min(time_ms for _, time_ms, _ in after["entries"]) >= kept_ms
    assert after["trades"] == {row for row in before["trades"] if row[4] >= kept_ms} != set()
    orders = {row: records.Order(*row) for row in before["orders"]}
    assert after["orders"] == {row for row, one in orders.items() if not one.finished or one.updated_ms >= kept_ms}

    for trader in None, "bob":
        own = [
            fill for fill in fills if fill["pair"] == PAIR and trader in (None, fill["bid_trader"], fill["ask_trader"])
        ]
        old = [fill for fill in own if fill["time_ms"] < kept_ms][-1]
        for page in Page(start_ms=kept_ms - 1), Page(end_ms=0), Page(since=(1, 0)), Page(from_id=old["trade_id"]):
            with pytest.raises(reader.NotRetained, match=str(kept_ms)):
                await ask(database, Fills(page, None, PAIR, trader))
        for page in Page(), Page(start_ms=kept_ms), Page(from_id=old["trade_id"] + 1):
            answer = await ask(database, Fills(page, None, PAIR, trader))
            assert (answer["kept_from_ms"], len(answer["fills"])) == (kept_ms, len(own) - own.index(old) - 1)


async def test_retention_follows_the_time_of_the_group_but_keeps_the_last_stored_day(database: Database) -> None:
    log = Log()
    for day in range(3):
        log.context.now_ms = START_MS + day * DAY
        log.place(None, Side.ASK, 100, 5, "alice")
    await write(database, log.batch())
    later_ms = START_MS + 100 * DAY
    assert await expire(database, 5, later_ms) == await expire(database, 5, START_MS, later_ms) == 0
    await expire(database, 5, later_ms, later_ms)
    assert [time_ms for _, time_ms, _ in (await database.read(content))["entries"]] == [START_MS + 2 * DAY]


async def test_a_rewind_says_what_retention_has_made_unknown(database: Database) -> None:
    log = Log()
    log.place(1, Side.ASK, 100, 5, "alice")
    log.context.now_ms += 3 * DAY
    log.place(2, Side.ASK, 101, 5, "alice")
    log.place(3, Side.BID, 101, 10, "bob")
    await write(database, log.batch())
    await expire(database, 1, log.context.now_ms)
    with pytest.raises(DatabaseError, match="before the rows that retention has kept"):
        await database.write(writer.rewind, "one", "two", 2)
    await database.write(writer.rewind, "one", "two", 3)
    orders = (await database.read(reader.answer, queries.Request(Orders(Page(), "alice"), "two")))["orders"]
    assert [(order["status"], order["complete"]) for order in orders] == [("open", False), ("open", True)]


async def test_an_endless_read_is_ended(database: Database, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("orderbook.addons.history.database.READ_SECONDS", 0.05)
    endless = "WITH RECURSIVE ones(one) AS (SELECT 1 UNION ALL SELECT one FROM ones) SELECT count(*) FROM ones"
    with pytest.raises(DatabaseError, match=r"interrupted|statement timeout"):
        await database.read(lambda connection: connection.exec_driver_sql(endless).all())


async def test_views_show_decimals_and_times(database: Database) -> None:
    log, pair, name = Log(accounts=True), "ETH/USDC", "100%"
    log.do(book.DefineAsset("USDC", 6), book.DefinePair(book.PairSpec(pair, "0.01", "0.001", taker_fee=1000)))
    log.do(Deposit("1", START_MS, name, "ETH", 10**18 + 1), Deposit("2", START_MS, "bob", "USDC", 5 * 10**9))
    log.context.now_ms += 7
    log.do(PlaceOrder(Order(1, pair, Side.BID, 300_507, 1100, "bob")))
    log.do(PlaceOrder(Order(2, pair, Side.ASK, 300_507, 300, name)))
    await write(database, log.batch()._replace(assets=log.book.query(book.Assets())))

    async def rows(query: str) -> list[list[str]]:
        found = await database.read(lambda connection: connection.execute(text(query)).all())
        return [[shown(value) for value in row] for row in found]

    def shown(value: Any) -> str:
        if isinstance(value, datetime):
            return f"{value.astimezone(UTC):%Y-%m-%d %H:%M:%S.%f}"[:-3]
        return f"{Decimal(str(value)).normalize():f}" if isinstance(value, float | Decimal) else str(value)

    [example] = re.findall(r"```sql\n(.*?)```", (ROOT / "docs/venue/reports.md").read_text(), re.DOTALL)
    assert [row[1:] for row in await rows(example)] == [[pair, "1", "901.521", "0.901521"]]
    trade = ["2024-01-23 08:53:20.007", "3005.07", "0.3", name, "USDC"]
    assert await rows("SELECT time, price, quantity, ask_trader, ask_fee_asset FROM decimal_trades") == [trade]
    assert await rows("SELECT quantity, open, value, fee, funds, expires FROM decimal_orders ORDER BY id") == [
        ["1.1", "0.8", "901.521", "0", "None", "None"],
        ["0.3", "0", "901.521", "0.901521", "None", "None"],
    ]
    candle = ["2024-01-23 08:53:00.000", "3005.07", "901.521"]
    assert await rows("SELECT start, close, value FROM decimal_candles WHERE length_ms = 60000") == [candle]
    is_exact = await database.read(lambda connection: connection.dialect.name != "sqlite")
    amounts = [["10000000000.00000001" if is_exact else "10000000000"], ["5000"]]
    assert await rows("SELECT amount FROM decimal_transfers WHERE asset IN ('ETH', 'USDC') ORDER BY asset") == amounts


async def test_an_order_keeps_the_steps_of_its_time(database: Database) -> None:
    """The pair is listed again within a gap. A restore undoes that, and the same revision then gets another tick."""
    prices = text("SELECT price FROM decimal_orders ORDER BY id")

    def listed_again(tick: str) -> Log:
        log = Log()
        log.place(1, Side.BID, 100, 1, "bob")
        log.do(HaltPair(PAIR, cancel=True), DelistPair(PAIR), DefinePair(PairSpec(PAIR, tick)))
        log.place(2, Side.BID, 100, 1, "bob", revision=1)
        return log

    lost, log = listed_again("0.5"), listed_again("2")
    gap = Batch(3, 3, [], "no_archive", lost.book.query(book.Pairs()))
    await write(database, lost.batch(1, 2), gap, lost.batch(4))
    assert await database.read(lambda connection: connection.scalars(prices).all()) == [100, 50]
    await database.write(writer.rewind, "one", "two", 2)
    await database.write(writer.append, "two", log.batch(3))
    assert await database.read(lambda connection: connection.scalars(prices).all()) == [100, 200]
