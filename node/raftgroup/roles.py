"""The roles of principals, which determine their permissions."""

from __future__ import annotations

from enum import IntEnum


class Role(IntEnum):
    """The numbers are stored in the log: never change or reuse one."""

    OBSERVER = 1
    TRADER = 2
    ADMIN = 3
