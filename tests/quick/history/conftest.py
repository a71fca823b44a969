from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from orderbook.addons.history.database import Database


@pytest.fixture
def database_name(tmp_path: Path) -> str:
    return str(tmp_path / "history.sqlite")


@pytest.fixture
def database(database_name: str) -> Iterator[Database]:
    with closing(Database(database_name)) as opened:
        yield opened
