"""The writer and the reader with SQLite."""

import pytest
from sqlalchemy import Connection

from orderbook.addons.history import totals, writer
from orderbook.addons.history.database import Database, DatabaseError
from orderbook.addons.history.records import Trade
from orderbook.protocol.periods import QUARTER
from support.history.database_contract import *  # noqa: F403 - its tests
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
