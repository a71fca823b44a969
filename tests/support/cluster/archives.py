"""An S3 server on this machine that the pods can reach, and what a group has archived in it."""

from __future__ import annotations

import asyncio
import json
import socket
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from orderbook_operator.plugin.options import SUBJECT, Location, Login
from orderbook_operator.plugin.status import read_group
from support.cluster.api import eventually
from support.cluster.commands import run
from support.cluster.group_under_test import LONG, GroupUnderTest
from support.cluster.operator_release import OperatorRelease
from support.process.object_stores import BUCKET, KEY_ID, SECRET, Proxy, proxy_to, s3_server, write_credentials

SECRET_NAME = "object-store"


@dataclass(frozen=True)
class Store:
    """Pods reach the store through ``proxy``. With the directory ``credentials``, the test reaches it directly."""

    operator: OperatorRelease
    proxy: Proxy
    credentials: Path

    async def write_secret(self, key: str = SECRET) -> None:
        variables = {"AWS_ENDPOINT_URL": self.proxy.address, "AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": key}
        await self.operator.apply_secret(SECRET_NAME, variables)

    async def read(self, command: str, source: dict[str, Any], *options: str) -> list[dict[str, Any]]:
        """Run ``orderbook archive COMMAND`` for the result of ``source_of``, and return its lines of JSON."""
        where = (source["url"], f"--credentials={self.credentials}", f"--public-key={source['publicKeys'][0]}")
        printed = await run(sys.executable, "-m", "orderbook", "archive", command, *where, *options)
        return [json.loads(line) for line in printed.splitlines()]


@asynccontextmanager
async def object_store(kind: str, operator: OperatorRelease, directory: Path) -> AsyncIterator[Store]:
    """Run "moto" or "seaweedfs", and write the Secret that ``archive_of`` names."""
    host = await own_address(operator)
    with s3_server(kind, directory) as endpoint:
        async with proxy_to(endpoint, host) as proxy:
            store = Store(operator, proxy, write_credentials(directory / "credentials", endpoint))
            await store.write_secret()
            yield store


def archive_of(group: str) -> dict[str, str]:
    return {"url": f"s3://{BUCKET}/{group}", "secret": SECRET_NAME}


async def source_of(group: GroupUnderTest) -> dict[str, Any]:
    """Return the archive of a group with its public key, as a restore or a standby names it."""
    found = await group.until("shows its public key", lambda resource: "archivePublicKey" in resource["status"])
    return {**archive_of(group.name), "publicKeys": [found["status"]["archivePublicKey"]]}


async def newest_node(group: GroupUnderTest) -> dict[str, Any]:
    """Return the answer to /v1/group of the node that has applied most."""
    found: list[dict[str, Any]] = []

    async def one_answers() -> bool:
        view = await asyncio.to_thread(read_group, Location(group.namespace), group.name, Login(SUBJECT, "admin"))
        found[:] = (one for one in view.documents.values() if int(one["state_hash"], 16))  # 0 inside an entry
        return bool(found)

    await eventually(one_answers, f"a node of {group.name} answers", LONG, 1.0)
    return max(found, key=lambda document: document["applied"] or 0)


async def until_archived(group: GroupUnderTest) -> int:
    """Wait until the archive has every change of a group without load. Return its last index."""
    archive: dict[str, Any] = {}

    async def is_archived() -> bool:
        archive.update((await newest_node(group))["archive"])
        return archive["index"] > 0 and archive["lag_seconds"] == 0

    await eventually(is_archived, f"everything of {group.name} is archived", LONG, 1.0)
    return int(archive["index"])


async def own_address(operator: OperatorRelease) -> str:
    """Return the address under which a cluster node reaches this machine."""
    towards = (await operator.pods())[0].status.host_ip
    with socket.socket(socket.AF_INET6 if ":" in towards else socket.AF_INET, socket.SOCK_DGRAM) as probe:
        probe.connect((towards, 9))
        return str(probe.getsockname()[0])
