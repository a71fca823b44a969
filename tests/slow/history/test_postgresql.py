"""The writer and the reader with PostgreSQL."""

from collections.abc import Iterator
from contextlib import closing

import pytest

from orderbook.addons.history.database import Database
from support.history.database_contract import *  # noqa: F403 - its tests
from support.history.report_contract import *  # noqa: F403
from support.process.postgresql import PostgreSql, running_postgresql


@pytest.fixture(scope="module")
def postgresql() -> Iterator[PostgreSql]:
    with running_postgresql() as server:
        yield server


@pytest.fixture
def database_name(postgresql: PostgreSql) -> str:
    return postgresql.new_database()


@pytest.fixture
def database(database_name: str) -> Iterator[Database]:
    with closing(Database(database_name)) as opened:
        yield opened
