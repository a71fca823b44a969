"""The options of ``orderbook history``."""

from __future__ import annotations

from typing import Any

import pytest
import typer

from orderbook.cli.run.history import history


def test_variables_can_name_several_credentials_and_archives(monkeypatch: pytest.MonkeyPatch) -> None:
    """The operator writes them in this form."""
    monkeypatch.setenv("ORDERBOOK_ARCHIVE__CREDENTIALS", "/secrets/archive:/secrets/bootstrap")
    monkeypatch.setenv("ORDERBOOK_SKIP_ARCHIVE", "s3://a/b s3://c/d")
    monkeypatch.setenv("ORDERBOOK_RETENTION_DAYS", "30")
    application = typer.Typer()
    application.command()(history)
    options: dict[str, Any] = typer.main.get_command(application).make_context("history", []).params
    assert [*map(str, options["archive_credentials"])] == ["/secrets/archive", "/secrets/bootstrap"]
    assert [*options["skip_archive"]] == ["s3://a/b", "s3://c/d"]
    assert options["retention_days"] == 30


def test_a_size_limit_must_leave_room_for_a_batch() -> None:
    with pytest.raises(typer.BadParameter, match="0 or at least 50"):
        history(database_megabytes=49)
