"""Days in time zones, and cells of CSV. ``report_contract`` tests the figures, and ``test_following`` the routes."""

import pytest

from orderbook.protocol.candles import HOUR
from orderbook.protocol.periods import QUARTER, Period
from orderbook.protocol.reports import safe_cell


@pytest.mark.parametrize(
    ("day", "zone", "hours"),
    [
        ("2026-03-29", "Europe/Berlin", 23),
        ("2026-10-25", "Europe/Berlin", 25),
        ("2026-04-05", "Australia/Lord_Howe", 24.5),
        ("2018-11-04", "America/Sao_Paulo", 23),  # it had no midnight
        ("2011-12-30", "Pacific/Apia", 0),
        ("2026-01-01", "Asia/Kathmandu", 24),
    ],
)
def test_a_day_is_as_long_as_its_zone_says(day: str, zone: str, hours: float) -> None:
    period = Period.of(day, zone=zone)
    assert (period.end_ms - period.start_ms, period.start_ms % QUARTER) == (hours * HOUR, 0)


@pytest.mark.parametrize(
    "zone", ["Europe/Berln", "Europe", "", "../etc/passwd", "a\0b", "a.b/c", "__init__/x", "zone.tab"]
)
def test_an_unknown_zone_is_rejected(zone: str) -> None:
    with pytest.raises(ValueError, match="unknown time zone"):
        Period.of("2026-01-01", zone=zone)


@pytest.mark.parametrize("days", [("2026-02-30",), ("1.1.2026",), ("9999-12-31",), ("2026-01-02", "2026-01-01")])
def test_an_invalid_day_is_rejected(days: tuple[str, ...]) -> None:
    with pytest.raises(ValueError, match=days[-1]):
        Period.of(*days)


def test_no_cell_begins_a_formula() -> None:
    cells = {"=1+1": "'=1+1", "@fees": "'@fees", " -2": "' -2", "a;+b": "a;'+b", "a\n=b": "a\n'=b", "a-b": "a-b"}
    assert {text: safe_cell(text) for text in cells} == cells
