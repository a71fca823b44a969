"""Follow the variables HTTPS_PROXY and NO_PROXY.

aiohttp's ``trust_env`` would also send requests for this machine to the proxy, and add a password from ``.netrc``.
"""

from __future__ import annotations

import urllib.request
from collections.abc import Mapping
from ipaddress import ip_address, ip_network
from typing import Any

import aiohttp
from yarl import URL

_LOOPBACK = "localhost,127.0.0.0/8,::1"


def proxy_for(node: URL, variables: Mapping[str, str]) -> URL | None:
    """Return the proxy for a node, or None. ``variables`` is a result of ``getproxies_environment``.

    Raises ValueError if the node needs a proxy of a kind that is not supported.
    """
    text, exceptions = variables.get("https"), variables.get("no", "")
    if node.scheme != "https" or not text or exceptions == "*" or _is_listed(node, f"{_LOOPBACK},{exceptions}"):
        return None
    proxy = URL(text if "://" in text else f"http://{text}")
    if proxy.scheme not in ("http", "https") or not proxy.host:
        raise ValueError(
            f"HTTPS_PROXY must be http://host:port or https://host:port, or NO_PROXY must list {node.host}"
        )
    return proxy


def request_class(variables: Mapping[str, str]) -> type[aiohttp.ClientRequest]:
    """Return the ``request_class`` for a ``ClientSession`` that follows these variables."""

    class ProxiedRequest(aiohttp.ClientRequest):
        def __init__(self, method: str, url: URL, **options: Any) -> None:
            super().__init__(method, url, **options | {"proxy": proxy_for(url, variables)})

    return ProxiedRequest if "https" in variables else aiohttp.ClientRequest


def _is_listed(node: URL, hosts: str) -> bool:
    """Whether a list of domains, addresses and networks contains a node."""
    if urllib.request.proxy_bypass_environment(f"{node.host}:{node.port}", {"no": hosts}):  # type: ignore[attr-defined]
        return True
    return any(_is_in_network(node.host or "", entry.strip()) for entry in hosts.split(","))


def _is_in_network(host: str, network: str) -> bool:
    try:
        return ip_address(host) in ip_network(network, strict=False)
    except ValueError:  # one of them is a name
        return False
