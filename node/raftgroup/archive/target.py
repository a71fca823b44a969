"""A point in the history of a group, as users write it: an index or a time."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from msgspec import Struct

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MILLISECOND = timedelta(milliseconds=1)


class Target(Struct, frozen=True):
    """An index, or the last entry with a log time up to ``time_ms``. Without both: the end of the archive."""

    index: int | None = None
    time_ms: int | None = None


END = Target()


def parse_target(text: str) -> Target:
    """Parse an index or an RFC 3339 time. An empty text means the end. Raises ValueError."""
    if not text:
        return END
    if text.isascii() and text.isdecimal():
        return Target(index=int(text))
    try:
        return Target(time_ms=(datetime.fromisoformat(text) - _EPOCH) // _MILLISECOND)
    except (ValueError, TypeError):  # TypeError: the time has no zone
        raise ValueError("expected an index, or a time with its zone such as 2026-03-17T09:30:00Z") from None


def time_text(time_ms: int) -> str:
    return (_EPOCH + time_ms * _MILLISECOND).isoformat(timespec="milliseconds").replace("+00:00", "Z")
