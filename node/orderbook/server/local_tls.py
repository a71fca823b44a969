"""Certificates for a group on this machine. The key of their CA is not stored, so it can sign no others."""

from __future__ import annotations

from pathlib import Path

from orderbook.private_file import write_private
from raftgroup.lowlevel.network import issue_peer, new_authority

CA_FILE = "ca.crt"
CERTIFICATE_FILE = "tls.crt"
KEY_FILE = "tls.key"
LIFETIME_SECONDS = 30 * 86400.0
HOSTS = ("localhost", "127.0.0.1", "::1")


def write_certificates(directory: Path, now: float) -> None:
    """Create new certificates and replace the existing files. ``now`` is in seconds since the epoch."""
    directory.mkdir(parents=True, exist_ok=True)
    authority = new_authority("a group on this machine", now, LIFETIME_SECONDS)
    issued = issue_peer(authority, "a node on this machine", HOSTS, now, LIFETIME_SECONDS)
    write_private(directory / KEY_FILE, issued.key)
    (directory / CERTIFICATE_FILE).write_text(issued.certificate)
    (directory / CA_FILE).write_text(authority.certificate)


def environment(directory: Path) -> dict[str, str]:
    """Return the variables that make a node use these files."""
    return {
        "ORDERBOOK_TLS__MODE": "mutual",
        "ORDERBOOK_TLS__CERTIFICATE": str(directory / CERTIFICATE_FILE),
        "ORDERBOOK_TLS__KEY": str(directory / KEY_FILE),
        "ORDERBOOK_TLS__CA": str(directory / CA_FILE),
    }
