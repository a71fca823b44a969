"""The environment variables of nodes that write an archive, or start from one. All tests use the same key."""

from __future__ import annotations

from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from orderbook.protocol.tokens import private_pem
from raftgroup.archive.objects import public_key_of

SIGNING_KEY = Ed25519PrivateKey.from_private_bytes(bytes(range(32)))
PUBLIC_KEY = public_key_of(SIGNING_KEY)


def archiving_to(url: str, directory: Path) -> dict[str, str]:
    """Return the variables for an archive at ``url``. The key is written to ``directory``."""
    file = directory / "archive.pem"
    if not file.exists():
        directory.mkdir(parents=True, exist_ok=True)
        file.write_text(private_pem(SIGNING_KEY))
    return {"ORDERBOOK_ARCHIVE__URL": url, "ORDERBOOK_ARCHIVE__SIGNING_KEY": str(file)}


def starting_from(url: str, mode: str) -> dict[str, str]:
    """Return the variables for a start from an archive. "restore" and "standby" also need ``archiving_to``."""
    values = {"MODE": mode, "URL": url, "PUBLIC_KEYS": PUBLIC_KEY}
    return {f"ORDERBOOK_BOOTSTRAP__{name}": value for name, value in values.items()}
