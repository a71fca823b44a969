"""Groups of node processes with accounts, TLS and tokens, which archive to one store and take over from each other."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

from orderbook import AsyncClient
from orderbook.server import local_tls
from orderbook.server.local_group import LocalGroup, last_lines
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.ports import free_ports
from support.process.archive_variables import archiving_to, starting_from
from support.process.processes import ENVIRONMENT, SECONDS, end_group, raise_it
from support.server.tokens import AUDIENCE, Minter

PAIR = "ETH/USDC"


class Site:
    """A group whose addresses are known before its start. ``url`` is that of its archive."""

    def __init__(self, sites: Sites, name: str, size: int) -> None:
        port, keys = free_ports(size), str(sites.root / "tokens.json")
        options = ["--pair", f"{PAIR}:tick=1:lot=1", "--auth", "tokens", "--auth-keys", keys]
        self.group = LocalGroup(AsyncioRuntime(raise_it), sites.root / name, size, options, port)
        self.addresses = [f"https://127.0.0.1:{port + number}" for number in range(size)]
        self.url = f"{sites.store}/{name}"
        self.client = AsyncClient(self.addresses, sites.token, ca=sites.ca, timeout=SECONDS)
        self._variables = sites.variables | archiving_to(self.url, sites.root)

    async def start(self, mode: str = "", source: Site | None = None, **variables: str) -> None:
        """Start an empty group, or one with the ``bootstrap.mode`` that reads the archive of ``source``."""
        await self.group.start(self._variables | (starting_from(source.url, mode) if source else {}) | variables)
        await self.client.status(consistency="strong")


class Sites:
    """All nodes have the same certificate, and accept ``token`` as that of an admin."""

    def __init__(self, root: Path, store: str, variables: Mapping[str, str]) -> None:
        minter = Minter()
        (root / "tokens.json").write_text(minter.jwks)
        local_tls.write_certificates(root, time.time())
        self.root, self.store, self.ca = root, store, root / local_tls.CA_FILE
        self.token, self.wallet_token = minter.token("admin", "root"), minter.token("wallet", "wallet")
        own = {"ORDERBOOK_ACCOUNTS": "spot", "ORDERBOOK_AUTH__AUDIENCE": AUDIENCE}
        self.variables = {**ENVIRONMENT, **local_tls.environment(root), **own, **variables}
        self.added: list[Site] = []

    def add(self, name: str, size: int) -> Site:
        self.added.append(Site(self, name, size))
        return self.added[-1]


@asynccontextmanager
async def sites_in(root: Path, store: str, **variables: str) -> AsyncIterator[Sites]:
    sites = Sites(root, store, variables)
    async with AsyncExitStack() as stack:
        try:
            yield sites
        except BaseException:
            for node in (node for site in sites.added for node in site.group.nodes):
                print(f"--- {node.directory}: {last_lines(node.log_file, 20)}")
            raise
        finally:
            for site in sites.added:
                stack.push_async_callback(end_group, site.group)
                stack.push_async_callback(site.client.close)
