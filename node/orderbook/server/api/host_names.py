"""The host names under which a node accepts requests without a token.

This prevents DNS rebinding. A browser separates the pages of different sites by their names. An attacker can let the
name of a malicious page point to the address of a node; then the page can read the node's responses. The ``Host``
header still contains the name of the page, which the node doesn't know.

IP addresses are always accepted, because a page with the node's address comes from the node. Requests without ``Host``
are accepted too, because browsers always send it.
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache
from ipaddress import ip_address
from urllib.parse import urlsplit

LOCAL_NAME = "localhost"


class HostNames:
    """``names``: host names without a port, in any case."""

    def __init__(self, names: Iterable[str] = ()) -> None:
        self._names = frozenset(_plain(name) for name in (LOCAL_NAME, *names))

    def problem(self, host: str | None) -> str:
        """Return why a request without a token must be rejected because of its ``Host``, or "" to accept it."""
        if not host or _is_address(name := host_of(host)) or _plain(name) in self._names:
            return ""
        return (
            f"unknown host {host[:253]!a}: without a token, this node accepts requests only under its IP address and "
            "its configured names; add the name to host_names"
        )


@lru_cache(maxsize=64)
def host_of(authority: str) -> str:
    """Return the host of ``host:port``, or "" if it is invalid."""
    try:
        return urlsplit(f"//{authority}").hostname or ""
    except ValueError:
        return ""


def _plain(name: str) -> str:
    return name.lower().removesuffix(".")


@lru_cache(maxsize=64)
def _is_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True
