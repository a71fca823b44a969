"""The key that signs an archive, as the commands create and explain it."""

from __future__ import annotations

from pathlib import Path

import typer

from orderbook.cli.framework.output import required
from orderbook.private_file import write_private
from orderbook.protocol.tokens import new_private_key, read_private_key
from raftgroup.lowlevel.archive import public_key_of

KEY_SOURCES = "archive.public_key in the status of the archived group, or what orderbook archive keygen FILE prints"


def ensure_signing_key(file: Path) -> str:
    """Create a private key unless the file exists, and return its public key. Raises typer.BadParameter."""
    if not file.exists():
        with required(str(file)):
            write_private(file, new_private_key())
    try:
        return public_key_of(read_private_key(file.read_text(errors="replace")))
    except (OSError, ValueError) as error:
        raise typer.BadParameter(f"{file}: {error.strerror if isinstance(error, OSError) else error}") from error
