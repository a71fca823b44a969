"""SQLite on a volume that fills up, and its write-ahead log beside long reads."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from sqlalchemy import Connection

from orderbook.addons.history.database import Database, DatabaseError, DatabaseFull
from orderbook.addons.history.volume import Space
from support.process.small_disks import small_file_system

MIB = 1 << 20


def add_rows(connection: Connection, count: int = 100) -> None:
    connection.exec_driver_sql("CREATE TABLE IF NOT EXISTS rows (content)")
    connection.exec_driver_sql("INSERT INTO rows VALUES (randomblob(?))", [(1000,)] * count)


def delete_rows(connection: Connection) -> None:
    connection.exec_driver_sql("DELETE FROM rows WHERE rowid IN (SELECT rowid FROM rows LIMIT 300)")


async def fill(database: Database) -> None:
    while True:
        await database.write(add_rows)


@contextmanager
def long_read(file: Path) -> Iterator[None]:
    with closing(sqlite3.connect(file, isolation_level=None)) as other:
        other.execute("BEGIN")
        other.execute("SELECT count(*) FROM rows").fetchall()
        yield


@pytest.fixture
def file(tmp_path: Path) -> Iterator[Path]:
    """Return a link to a file on a volume of 16 MiB."""
    with small_file_system(tmp_path / "volume", 16):
        (tmp_path / "link").symlink_to(tmp_path / "volume" / "history.sqlite")
        yield tmp_path / "link"


def test_the_reserve_and_the_pages_in_the_log_are_not_free() -> None:
    space = Space(4096 * MIB, available=200 * MIB, file=900 * MIB, log=4 * MIB, pages=902 * MIB, free_pages=5 * MIB)
    assert (space.free, space.needs_empty_log) == (75 * MIB, False)
    assert (space.largest_file(deletes=False), space.largest_file(deletes=True)) == (972 * MIB, 1036 * MIB)
    full = space._replace(available=65 * MIB)
    assert (full.free, full.largest_file(deletes=True), full.needs_empty_log) == (5 * MIB, 902 * MIB, True)
    assert not full._replace(log=0).needs_empty_log


@pytest.mark.parametrize("restarts", [False, True])
async def test_a_full_volume_has_room_to_delete_and_then_for_new_rows(file: Path, restarts: bool) -> None:
    with closing(Database(str(file))) as database:
        with pytest.raises(DatabaseFull, match="enlarge the volume"):
            await fill(database)
        assert database.free_bytes is not None and database.free_bytes < MIB // 4
        if restarts:
            database = Database(str(file))
        with closing(database):
            for _ in range(20):
                await database.delete(delete_rows)
            await database.write(add_rows, 1000)
            assert database.free_bytes is not None and database.free_bytes > 5 * MIB


async def test_a_long_read_cannot_fill_the_volume_for_good(file: Path) -> None:
    with closing(Database(str(file))) as database:
        await database.write(add_rows)
        with long_read(file), pytest.raises(DatabaseError, match="a long read"):
            for _ in range(1000):
                await database.write(add_rows, 300)
                await database.delete(delete_rows)
        await database.write(add_rows, 1000)


async def test_the_log_of_a_long_read_gives_its_room_back_to_new_rows(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("orderbook.addons.history.database.TRUNCATE_SECONDS", 0)
    monkeypatch.setattr("orderbook.addons.history.database.TRUNCATE_PAUSE_SECONDS", 0)
    with closing(Database(str(file))) as database:
        await database.write(add_rows)
        with long_read(file), pytest.raises(DatabaseFull):
            await fill(database)
        await database.write(add_rows, 1000)


async def test_the_log_shrinks_after_a_long_read(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("orderbook.addons.history.volume.RESERVE_BYTES", 4 * MIB)
    monkeypatch.setattr("orderbook.addons.history.database.TRUNCATE_PAUSE_SECONDS", 0)
    file, log = tmp_path / "history.sqlite", tmp_path / "history.sqlite-wal"
    with closing(Database(str(file))) as database:
        await database.write(add_rows)
        with long_read(file):
            for _ in range(2):
                await database.write(add_rows, 1500)
            assert log.stat().st_size > 3 * MIB
        await database.write(lambda connection: None)  # as for an idle group
        assert log.stat().st_size == 0
