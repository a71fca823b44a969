"""The writer and the reader with SQLite."""

from contextlib import closing
from pathlib import Path

import pytest
from sqlalchemy import Connection

from orderbook.addons.history import reader, totals, writer
from orderbook.addons.history.database import Database, DatabaseError
from orderbook.addons.history.records import Trade
from orderbook.book import CancelAll, Side
from orderbook.protocol.candles import DAY, MINUTE
from orderbook.protocol.history_queries import Audit, Candles, Fills, Page
from orderbook.protocol.periods import QUARTER
from support.history.database_contract import *  # noqa: F403 - its tests
from support.history.database_contract import ask, trades_at, write
from support.history.logs import PAIRS, Log
from support.history.report_contract import *  # noqa: F403


@pytest.mark.parametrize("url", ["mysql://me:secret@host/name", "postgresql://me:secret@host:port/name"])
def test_an_invalid_url_is_rejected_without_its_password(url: str) -> None:
    with pytest.raises(DatabaseError, match="must be a file or postgresql://") as raised:
        Database(url)
    assert "secret" not in str(raised.value)


async def test_the_work_for_a_total_does_not_grow_with_the_history(database: Database) -> None:
    def steps_after(connection: Connection, quarters: range) -> int:
        totals.add(connection, [Trade(n, 0, n, "A/Q", n * QUARTER, 1, 1, "bid", 1, 2, "al", "bo") for n in quarters])
        steps: list[None] = []
        connection.connection.set_progress_handler(lambda: steps.append(None), 1)
        totals.before(connection, [totals.VENUE], [QUARTER], quarters.stop)
        return len(steps)

    await database.write(writer.prepare)
    assert 2 * await database.write(steps_after, range(3)) > await database.write(steps_after, range(3, 300))


def trading(seconds: int) -> Log:
    log = Log()
    for second in range(seconds):
        log.context.now_ms += 1000
        for side, trader in (Side.ASK, "alice"), (Side.BID, "bob"):
            log.place(None, side, 100 + second % 7, 1, trader * 20)
        log.do(CancelAll("alice"))
    return log


async def test_a_limited_file_loses_its_oldest_rows_but_keeps_the_candles_of_minutes(
    database: Database, tmp_path: Path
) -> None:
    log, file, limit = trading(400), tmp_path / "limited.sqlite", 500_000
    await write(database, log.batch())
    with closing(Database(str(file), limit)) as limited:
        with pytest.raises(DatabaseError, match=r"limited to 0\.5 MB"):
            await write(limited, log.batch())
        for first in range(1, len(log.entries) + 1, 40):
            while await limited.write(writer.make_room, limit - 100_000):
                pass
            await limited.write(writer.append, "one", log.batch(first, min(first + 39, len(log.entries))))
        minutes, seconds = (Candles(Page(1000), PAIRS[0], interval) for interval in ("1m", "1s"))
        assert (await ask(limited, minutes))["candles"] == (await ask(database, minutes))["candles"]
        kept_ms = (await limited.read(reader.position)).kept_from_ms
        traded = [candle for candle in (await ask(limited, seconds))["candles"] if candle["trades"]]
        assert sum(candle["trades"] for candle in traded) == 400
        assert {candle["start_ms"] % MINUTE for candle in traded if candle["start_ms"] < kept_ms - MINUTE} == {0}
        trail = (await ask(limited, Audit(Page(1000))))["records"]
        assert {record["event"] for record in trail if record["time_ms"] < kept_ms} == {"pair_defined"}
        assert trail[-1]["event"] == "cancelled_all"
        with pytest.raises(DatabaseError, match="before the rows that retention has kept"):
            await limited.write(writer.rewind, "one", "two", len(log.entries) - 2)
    assert file.stat().st_size <= limit


def test_only_a_file_can_have_a_size_limit() -> None:
    with pytest.raises(DatabaseError, match="for PostgreSQL, use --retention-days"):
        Database("postgresql://me@host/name", 1_000_000)


async def test_making_room_passes_entries_from_before_log_time_was_set_back(database: Database) -> None:
    log = trades_at((DAY, 40), (DAY, 30), (1000, 26), (2000, 25), (3000, 20))
    await write(database, log.batch())
    while await database.write(writer.make_room, 0):
        pass
    assert [fill["price"] for fill in (await ask(database, Fills(Page(), PAIRS[0])))["fills"]] == [20]
