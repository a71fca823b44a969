"""The space of a SQLite file on its volume. No I/O.

SQLite writes each change to its write-ahead log first, also a deletion, and copies it into the file at a later
checkpoint. On a volume without a free byte, it can do neither, so retention could never free it. Therefore new rows
leave a reserve free. The first half of the reserve is for the log and for deletions. When that half is used up, the log
must be empty before each transaction, so the second half is the room for one transaction.
"""

from __future__ import annotations

from typing import NamedTuple

RESERVE_BYTES = 128 << 20


class Space(NamedTuple):
    """All fields are in bytes."""

    volume: int
    available: int  # on the volume
    file: int
    log: int
    pages: int  # the size of the file after the next checkpoint
    free_pages: int

    @property
    def reserve(self) -> int:
        return min(RESERVE_BYTES, self.volume // 4)

    @property
    def spare(self) -> int:
        """The part of the volume that is still available after the next checkpoint."""
        return self.available - max(0, self.pages - self.file)

    @property
    def free(self) -> int:
        """The room for new rows."""
        return self.free_pages + max(0, self.spare - self.reserve)

    @property
    def has_large_log(self) -> bool:
        """Whether the log takes room that new rows may need. Without a long read, it stays near 4 MiB."""
        return self.log > self.reserve // 4

    @property
    def needs_empty_log(self) -> bool:
        return self.log > 0 and self.spare < self.reserve // 2

    def largest_file(self, deletes: bool) -> int:
        """Return the size to which a transaction may grow the file. A deletion also adds a few rows."""
        return self.pages + max(0, self.spare - (self.reserve // 2 if deletes else self.reserve))
