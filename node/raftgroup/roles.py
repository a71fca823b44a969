"""The roles of principals, which determine their permissions."""

from __future__ import annotations

from enum import IntEnum


class Role(IntEnum):
    """The numbers are stored in the log: never change or reuse one."""

    OBSERVER = 1  # may only read
    WRITER = 2  # may also send commands in its own name
    ADMIN = 3
