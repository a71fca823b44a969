"""The tables of the history are those of the recording. Most of them follow from classes, which are easy to change."""

from __future__ import annotations

import sqlite3
import tarfile
from contextlib import closing
from pathlib import Path

import pytest

from orderbook.addons.history import writer
from orderbook.addons.history.database import Database
from support.recordings.record import RECORDINGS, VERSION, is_released

Schema = dict[str, str]  # the statement that creates each table, index and view


def schema_of(file: Path) -> Schema:
    with closing(sqlite3.connect(file)) as database:
        rows = database.execute("SELECT name, sql FROM sqlite_master WHERE sql IS NOT NULL").fetchall()
        [version] = database.execute("SELECT schema_version FROM history_position").fetchone()
    return {name: " ".join(statement.split()) for name, statement in rows} | {"SCHEMA_VERSION": str(version)}


async def prepared_schema(file: Path) -> Schema:
    """Open a database as the history does at its start, and return the schema that it has afterwards."""
    with closing(Database(str(file))) as database:
        await database.write(writer.prepare)
    return schema_of(file)


def recorded_database(version: str, directory: Path) -> Path:
    with tarfile.open(RECORDINGS / version / "files.tar.xz") as files:
        for member in files:
            if member.name.startswith("history.sqlite"):
                (directory / member.name).write_bytes(files.extractfile(member).read())
    return directory / "history.sqlite"


def advice(version: str, released: bool) -> str:
    if not released:
        return f"The schema of the history has changed. {version} is not released, so run `make record`."
    return (
        f"The schema of the history differs from that of the release {version}, and later versions must read its data "
        "(docs/reference/compatibility.md). Raise SCHEMA_VERSION, and let writer.prepare migrate the old tables."
    )


async def check(recorded: Path, version: str, released: bool) -> None:
    """Require the schema of a new database. A released database may get it from a migration."""
    try:
        present = await prepared_schema(recorded.with_name("new.sqlite"))
        assert (await prepared_schema(recorded) if released else schema_of(recorded)) == present
    except Exception as error:
        error.add_note(advice(version, released))
        raise


@pytest.mark.parametrize("version", sorted(file.parent.name for file in RECORDINGS.glob("*/files.tar.xz")))
async def test_a_recorded_database_has_the_schema_of_a_new_one(version: str, tmp_path: Path) -> None:
    await check(recorded_database(version, tmp_path), version, is_released(version))


@pytest.mark.parametrize(("released", "demand"), [(False, "make record"), (True, "migrate")])
@pytest.mark.parametrize("change", ["ALTER TABLE orders ADD COLUMN other TEXT", "DROP INDEX finished_orders"])
async def test_a_difference_is_noticed(change: str, released: bool, demand: str, tmp_path: Path) -> None:
    await prepared_schema(file := tmp_path / "history.sqlite")
    with closing(sqlite3.connect(file)) as database:
        database.execute(change)
    with pytest.raises(AssertionError) as raised:
        await check(file, VERSION, released)
    assert demand in raised.value.__notes__[0]
