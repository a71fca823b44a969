"""Save the progress of a replay in a file, so that it can be resumed exactly where it was interrupted.

The file is replaced atomically and synced to disk. This happens after the events of the recorded batches were written,
and before the group is allowed to forget their answers. It is deleted when the replay is complete.
"""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from dataclasses import asdict, dataclass, field, fields
from hashlib import blake2b
from pathlib import Path
from typing import Self

from orderbook.cli.framework.output import required
from raftgroup.storage import sync_descriptor

VERSION = 2
_CHUNK_BYTES = 1 << 20


class CheckpointError(ValueError):
    """A checkpoint is invalid or belongs to another replay."""


@dataclass
class Checkpoint:
    """The progress of a replay.

    Commands up to the number ``recorded`` are done. Their events fill the first ``events_bytes`` bytes of the file
    ``events``.
    """

    source: str  # digest of the file, its format and the pairs, which determine the batches
    incarnation: str
    session: int
    timeout_ms: int  # of the session, as the group granted it
    commands: int
    slice_ms: int
    events: str | None
    events_bytes: int = 0
    recorded: int = 0
    line: int = 0
    lines: int = 0
    index: int = 0  # log index of the last recorded batch
    counts: dict[str, int] = field(default_factory=dict)

    @classmethod
    def load(cls, path: Path) -> Self | None:
        """Return the checkpoint of an interrupted replay, or None. Raises CheckpointError, OSError."""
        try:
            document = json.loads(path.read_text("utf-8"))
        except FileNotFoundError:
            return None
        except ValueError as error:
            raise CheckpointError(f"{path} is not a checkpoint: {error}") from error
        if not isinstance(document, dict) or document.pop("version", None) != VERSION:
            raise CheckpointError(f"{path} is not a checkpoint of this version")
        if document.keys() != {known.name for known in fields(cls)}:
            raise CheckpointError(f"{path} is not a checkpoint of this version")
        return cls(**document)

    def save(self, path: Path) -> None:
        """Replace the file atomically, and sync it to disk. Raises OutputError, and then leaves the file unchanged."""
        temporary = temporary_of(path)
        with required(str(path)):
            with temporary.open("w", encoding="utf-8") as file:
                json.dump({"version": VERSION, **asdict(self)}, file)
                file.flush()
                sync_descriptor(file.fileno())
            temporary.replace(path)
            directory = os.open(path.parent, os.O_RDONLY)
            try:
                sync_descriptor(directory)
            finally:
                os.close(directory)


def temporary_of(path: Path) -> Path:
    """Return the file that is written before it replaces the checkpoint."""
    return path.with_name(path.name + ".tmp")


def digest_source(file: Path, options: Mapping[str, object]) -> tuple[str, int]:
    """Return a digest of the file and of the options that determine its batches, and the number of its lines."""
    digest = blake2b(digest_size=16)
    count, last = 0, b"\n"
    with file.open("rb") as opened:
        while chunk := opened.read(_CHUNK_BYTES):
            digest.update(chunk)
            count += chunk.count(b"\n")
            last = chunk[-1:]
    digest.update(json.dumps(dict(options), sort_keys=True).encode())
    return digest.hexdigest(), count + (last != b"\n")
