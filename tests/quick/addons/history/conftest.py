from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from orderbook.addons.history.database import Database
from support.groups.members import SECONDS


@pytest.fixture
def database_name(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    # The threads of the database can stall.
    for timeout in ("protocol.history_queries.ANSWER_SECONDS", "addons.history.database.READ_SECONDS"):
        monkeypatch.setattr(f"orderbook.{timeout}", SECONDS)
    return str(tmp_path / "history.sqlite")


@pytest.fixture
def database(database_name: str) -> Iterator[Database]:
    with closing(Database(database_name)) as opened:
        yield opened
