"""The writer and the reader with PostgreSQL: behind a pooler, with TLS, and with a role that has only a schema."""

import asyncio
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import psycopg
import pytest

from orderbook.addons.history import reader, writer
from orderbook.addons.history.database import Database, DatabaseError
from raftgroup.network.certificates import new_authority
from support.history.database_contract import *  # noqa: F403 - its tests
from support.history.database_contract import write
from support.history.logs import Log
from support.history.report_contract import *  # noqa: F403
from support.process.postgresql import OWN_SCHEMA, PostgreSql, running_postgresql


@pytest.fixture(scope="module")
def postgresql() -> Iterator[PostgreSql]:
    with running_postgresql() as server:
        server.start_pooler()
        yield server


@pytest.fixture
def database_name(postgresql: PostgreSql) -> str:
    return postgresql.empty_database()


@pytest.fixture
def database(database_name: str) -> Iterator[Database]:
    with closing(Database(database_name)) as opened:
        yield opened


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("SELECT", "permission denied for schema public; .* give the role a schema"),
        ("REVOKE ALL ON SCHEMA public FROM PUBLIC", "no schema has been selected .* give the role a schema"),
        (f"{OWN_SCHEMA} CREATE TABLE orders (id int)", '"orders" already exists; give the role a schema'),
        (
            f"{OWN_SCHEMA} ; CREATE TABLE history.history_position (schema_version int)",
            "permission denied for table history_position; the role must own",
        ),
    ],
)
async def test_missing_rights_are_explained(postgresql: PostgreSql, statement: str, message: str) -> None:
    with (
        closing(Database(postgresql.empty_database(statement))) as database,
        pytest.raises(DatabaseError, match=message),
    ):
        await database.write(writer.prepare)


async def test_other_programs_keep_their_tables_and_their_sessions(postgresql: PostgreSql) -> None:
    theirs = "CREATE TABLE orders (id int)", "CREATE TABLE history_position (id int)"
    url = postgresql.empty_database(OWN_SCHEMA, *theirs)
    settings = "SELECT name FROM pg_settings WHERE source = 'session' AND name ~ 'timeout|search_path'"
    with closing(Database(url)) as database:
        await write(database, Log().batch())
        assert (await database.read(reader.position)).log_index == 1
    with psycopg.connect(url, autocommit=True) as connection:
        assert [connection.execute(settings).fetchall() for _ in range(2)] == [[], []]


async def test_a_server_of_another_authority_is_rejected(database_name: str, tmp_path: Path) -> None:
    (tmp_path / "ca.crt").write_text(new_authority("other", time.time(), 1000).certificate)
    url = f"{database_name.partition('&')[0]}&sslrootcert={tmp_path}/ca.crt"
    with closing(Database(url)) as database, pytest.raises(DatabaseError, match="certificate verify failed"):
        await database.write(writer.prepare)


async def test_no_query_fails_after_a_restart_of_the_pooler(postgresql: PostgreSql, database: Database) -> None:
    await write(database, Log().batch())
    postgresql.kill_pooler()
    await asyncio.to_thread(postgresql.start_pooler)
    assert (await database.read(reader.position)).log_index == 1
