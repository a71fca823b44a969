"""Run ``kubectl port-forward`` to a Service."""

from __future__ import annotations

import asyncio
import os
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from support.cluster.api import SECONDS

FORWARDING = re.compile(r"Forwarding from 127\.0\.0\.1:([0-9]+) ->")


@asynccontextmanager
async def port_forward(namespace: str, service: str, port: int) -> AsyncIterator[int]:
    """Yield a loopback port that is forwarded to ``port`` of the Service."""
    process = await asyncio.create_subprocess_exec(
        "kubectl",
        f"--namespace={namespace}",
        "port-forward",
        f"service/{service}",
        f":{port}",
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        env=dict(os.environ),
    )
    assert process.stdout is not None
    try:
        async with asyncio.timeout(SECONDS):
            line = (await process.stdout.readline()).decode()
        found = FORWARDING.match(line)
        assert found is not None, f"unexpected output of kubectl port-forward: {line}"
        yield int(found[1])
    finally:
        if process.returncode is None:
            process.terminate()
        await process.wait()
