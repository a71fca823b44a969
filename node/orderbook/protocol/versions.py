"""How a client reports that it can't work with a node of another version.

A node sends its version in a header of each response, also when it opens a WebSocket. Different versions alone are no
error, because a client skips what a later version adds (docs/reference/compatibility.md). The client names both
versions if it can't read an answer, or if the node doesn't understand a request.
"""

from __future__ import annotations

from orderbook.installation import program_version

VERSION_HEADER = "Orderbook-Version"
INCOMPATIBLE = "incompatible_version"  # an error code of the client; nodes don't send it


def version_note(node_version: str) -> str:
    """Return the end of an error message that names both versions. It is empty unless they are known to differ."""
    if node_version in ("", program_version()):
        return ""
    versions = f"this client has version {program_version()}, and the node has version {node_version:.40}"
    return f"; {versions}; use a client of the node's version"


def unreadable(error: Exception, node_version: str) -> str:
    """Return the message for an error that occurred while the client read an answer."""
    return f"can't read the answer of the node ({type(error).__name__}: {error!s:.200}){version_note(node_version)}"
