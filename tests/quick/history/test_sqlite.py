"""The writer and the reader with SQLite."""

import pytest

from orderbook.addons.history.database import Database, DatabaseError
from support.history.database_contract import *  # noqa: F403 - its tests
from support.history.report_contract import *  # noqa: F403


@pytest.mark.parametrize("url", ["mysql://me:secret@host/name", "postgresql://me:secret@host:port/name"])
def test_an_invalid_url_is_rejected_without_its_password(url: str) -> None:
    with pytest.raises(DatabaseError, match="must be a file or postgresql://") as raised:
        Database(url)
    assert "secret" not in str(raised.value)
