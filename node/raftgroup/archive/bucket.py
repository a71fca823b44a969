"""What an archive needs from an object store, and the errors of an archive."""

from __future__ import annotations

from collections.abc import Sequence
from enum import StrEnum
from typing import Protocol


class Reason(StrEnum):
    UNAVAILABLE = "unavailable"  # a request to the store failed; a write may still have been executed
    DENIED = "denied"  # the credentials are missing, wrong or insufficient
    FOREIGN = "foreign"  # another group owns the URL
    FENCED = "fenced"  # a successor or another history has taken over, or the archive continues at another URL
    WRONG_KEY = "wrong_key"  # the archive is signed with another key
    NOT_DEMOTED = "not_demoted"  # the archive does not end with the demotion of a token
    EMPTY = "empty"
    GAP = "gap"
    DAMAGED = "damaged"
    UNKNOWN_VERSION = "unknown_version"
    OUT_OF_RANGE = "out_of_range"


class ArchiveError(Exception):
    """An archive can't be written or read as requested."""

    def __init__(self, reason: Reason, message: str) -> None:
        super().__init__(message)
        self.reason = reason


class Bucket(Protocol):
    """The objects below a URL. All methods raise ArchiveError. The store's own times are never used."""

    url: str

    def at(self, url: str) -> Bucket:
        """Return the objects below another URL, with the same credentials."""
        ...

    async def store(self) -> str:
        """Return the name of the store, or "" if the URL alone determines it.

        A replica of a bucket can have the same URL as the original, and differs from it only in this name.
        """
        ...

    async def create(self, name: str, data: bytes) -> bool:
        """Write an object atomically and durably. If the name exists, change nothing and return False."""
        ...

    async def read(self, name: str) -> bytes: ...

    async def exists(self, name: str) -> bool: ...

    async def names(self, folder: str, after: str = "") -> list[str]:
        """Return the full names in ``folder`` that sort after ``after``, in any order."""
        ...

    async def folders(self) -> list[str]:
        """Return the names of the top-level folders, in any order. A store of files also returns empty ones."""
        ...

    async def delete(self, names: Sequence[str]) -> None:
        """Delete objects, in any order."""
        ...
