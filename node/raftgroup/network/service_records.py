"""Reads the members of a headless service from DNS.

``_peers._tcp.<service>`` has one SRV record for each member. The first label of its target is the member's name (on
Kubernetes, the pod's name), and the A and AAAA records of the target are its addresses. If the service has no SRV
records, its own A and AAAA records are used, with the given port and without names.

Each lookup uses a new resolver. A resolver caches answers until their time to live ends, and would return the old
address of a pod that moved.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import aiodns
import pycares

from raftgroup.network.addresses import is_address, is_name, join_address
from raftgroup.runtime import Runtime

_logger = logging.getLogger("raftgroup.network")
_NO_RECORDS = (pycares.errno.ARES_ENOTFOUND, pycares.errno.ARES_ENODATA)


class ServiceRecords(NamedTuple):
    """Sorted addresses, ``host:port`` with numeric hosts."""

    named: dict[str, list[str]]
    unnamed: list[str]


class LookupFailed(Exception):
    """The name servers didn't answer, or have no records of the service. Addresses from earlier lookups stay valid."""


class ServiceLookup(NamedTuple):
    """A service and how to look it up. Without ``nameservers``, the system's are used."""

    service: str
    port: int = 7400
    nameservers: Sequence[str] = ()
    nameserver_port: int | None = None
    timeout: float = 1.0

    async def ask(self) -> ServiceRecords:
        """Return the records. Raises LookupFailed."""
        options: dict[str, Any] = {"timeout": self.timeout, "tries": 2}
        if self.nameserver_port is not None:
            options |= {"udp_port": self.nameserver_port, "tcp_port": self.nameserver_port}
        async with aiodns.DNSResolver(list(self.nameservers) or None, **options) as resolver:
            named = await self._named(resolver)
            if named:
                return ServiceRecords(named, [])
            hosts = await self._hosts(resolver, self.service)
        if not hosts:
            raise LookupFailed(f"{self.service} has no SRV, A or AAAA records")
        return ServiceRecords({}, [join_address(host, self.port) for host in hosts])

    async def _named(self, resolver: aiodns.DNSResolver) -> dict[str, list[str]]:
        named: dict[str, list[str]] = {}
        for record in await _query(resolver, f"_peers._tcp.{self.service}", "SRV"):
            name = record.data.target.partition(".")[0]
            for host in await self._hosts(resolver, record.data.target):
                address = join_address(host, record.data.port)
                if is_name(name) and is_address(address):
                    named.setdefault(name, []).append(address)
        return {name: sorted(named[name]) for name in sorted(named)}

    async def _hosts(self, resolver: aiodns.DNSResolver, name: str) -> list[str]:
        found = await asyncio.gather(*(_query(resolver, name, kind) for kind in ("A", "AAAA")))
        return sorted(record.data.addr for records in found for record in records)


async def _query(resolver: aiodns.DNSResolver, name: str, kind: str) -> list[Any]:
    try:
        answer = (await resolver.query_dns(name, kind)).answer
    except aiodns.error.DNSError as error:
        if error.args[0] in _NO_RECORDS:
            return []
        raise LookupFailed(f"{kind} of {name}: {error.args[1]}") from error
    wanted = aiodns.query_type_map[kind]  # the answer can also contain CNAME records
    return [record for record in answer if record.type == wanted]


async def watch(
    runtime: Runtime, lookup: ServiceLookup, every: float, found: Callable[[ServiceRecords], object]
) -> None:
    """Look the service up about every ``every`` seconds, and pass the records to ``found``, until cancelled."""
    problem = ""
    while True:
        try:
            records = await lookup.ask()
        except LookupFailed as error:
            if str(error) != problem:
                problem = str(error)
                fields = {"service": lookup.service, "detail": problem}
                _logger.warning("the DNS lookup has failed, and is retried: %s", problem, extra={"fields": fields})
        else:
            problem = ""
            found(records)
        await asyncio.sleep(every * (0.75 + 0.5 * runtime.random.random()))
