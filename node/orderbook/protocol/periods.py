"""Whole days in a time zone, as ranges of log time."""

from __future__ import annotations

from datetime import UTC, date, datetime, time, timedelta  # noqa: TID251 - converts times, and reads no clock
from typing import NamedTuple
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

QUARTER = 900_000  # of an hour. Since 1980, each day of each zone begins at a multiple of it.
_YEARS = range(1980, 9999)


class Period(NamedTuple):
    """The days from ``day`` through ``last_day``. They begin at ``start_ms``, and end before ``end_ms``."""

    day: str
    last_day: str
    zone: str
    start_ms: int
    end_ms: int

    @classmethod
    def of(cls, day: date | str, last_day: date | str | None = None, zone: str = "UTC") -> Period:
        """Return one day, or several. A day can have 23 or 25 hours. Raises ValueError."""
        first, last = _date(day), _date(last_day or day)
        if last < first:
            raise ValueError(f"the last day, {last}, is before the first, {first}")
        start, end = (datetime.combine(each, time(), _zone(zone)) for each in (first, last + timedelta(days=1)))
        return cls(str(first), str(last), zone, int(start.timestamp()) * 1000, int(end.timestamp()) * 1000)


def local_time(time_ms: int, zone: str) -> datetime:
    """Return a time as the clocks of a zone show it. Raises ValueError for an unknown zone."""
    return (datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=time_ms)).astimezone(_zone(zone))


def _date(day: date | str) -> date:
    try:
        found = date.fromisoformat(str(day))
    except ValueError:
        found = date.min
    if found.year not in _YEARS:
        raise ValueError(f"a day is a date from {_YEARS.start} on, such as 2026-03-29, not {str(day)!r:.40}")
    return found


def _zone(name: str) -> ZoneInfo:
    try:
        return ZoneInfo(name)
    except (ZoneInfoNotFoundError, ValueError, OSError, ImportError, TypeError):  # tzdata imports a part of the name
        raise ValueError(f"unknown time zone {name!r:.70}; use an IANA name, such as Europe/Berlin or UTC") from None
