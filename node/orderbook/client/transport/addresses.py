"""Parse the addresses of nodes."""

from __future__ import annotations

import re
from collections.abc import Sequence
from urllib.parse import SplitResult, urlsplit

from orderbook.client.credentials import ClientCredentials

LOCAL_NODES = "127.0.0.1:8443,127.0.0.1:8444,127.0.0.1:8445"  # the first three of ``orderbook local``


def node_urls(addresses: str | Sequence[str], credentials: ClientCredentials) -> list[str]:
    """Return the URLs of nodes, given as a list or separated by commas.

    ``host:port`` without a scheme means https if the credentials name the authorities to trust, otherwise http. Raises
    ValueError.
    """
    scheme = "http" if credentials.tls is True else "https"
    texts = [text.strip() for text in (addresses.split(",") if isinstance(addresses, str) else addresses)]
    urls = []
    for text in filter(None, texts):
        parts = urlsplit(text if "://" in text else f"{scheme}://{text}")
        if not _is_node(parts, needs_port="://" not in text):
            raise ValueError(f"the address of a node must be http://host:port or https://host:port, not {text!r}")
        urls.append(f"{parts.scheme}://{parts.netloc}")
    if not urls:
        raise ValueError("the address of at least one node is needed")
    return urls


def _is_node(parts: SplitResult, *, needs_port: bool) -> bool:
    """Whether a URL has only a scheme, a host and a port."""
    try:
        port = parts.port
    except ValueError:
        return False
    has_more = parts.path.strip("/") or parts.query or parts.fragment or parts.username is not None
    is_complete = bool(parts.hostname) and port != 0 and (port is not None or not needs_port)
    return parts.scheme in ("http", "https") and is_complete and not has_more and not re.search(r"\s", parts.netloc)
