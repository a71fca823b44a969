"""Two real S3 servers, and a proxy in front of them that injects faults."""

from __future__ import annotations

import asyncio
import json
import re
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path

import aiohttp
import boto3
from aiohttp import web
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from yarl import URL

from raftgroup.network.addresses import join_address
from support.ports import free_ports
from support.process.processes import SECONDS

BUCKET = "backups"
KEY_ID, SECRET = "archiver", "the-secret-of-the-tests"
_BIN = Path(sys.executable).parent

Forward = Callable[[], Awaitable[web.Response]]
Fault = Callable[[web.BaseRequest, Forward], Awaitable[web.Response]]


@contextmanager
def s3_server(kind: str, directory: Path) -> Iterator[str]:
    """Run "seaweedfs" or "moto" with the bucket ``BUCKET``, and yield its address. Only the first checks signatures."""
    host, port, data = "127.0.0.1", free_ports(8), directory / kind
    data.mkdir()
    address = f"http://{join_address(host, port)}"
    moto = [str(_BIN / "moto_server"), "-H", host, "-p", str(port)]
    words = _seaweedfs(data, host, port) if kind == "seaweedfs" else moto
    with (data / "log").open("wb") as log, subprocess.Popen(words, stdout=log, stderr=log, cwd=data) as process:
        try:
            assert _until_writable(process, address), f"{kind} did not start: {(data / 'log').read_text()[-2000:]}"
            yield address
        finally:
            process.kill()


def _seaweedfs(data: Path, host: str, port: int) -> list[str]:
    identity = {"name": KEY_ID, "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin"]}
    (data / "s3.json").write_text(json.dumps({"identities": [identity]}))
    ports = [f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
    return [
        *(str(_BIN / "weed"), "server", "-s3", f"-ip={host}", f"-dir={data}", f"-s3.config={data}/s3.json"),
        *("-s3.port.iceberg=0", "-s3.port.lance=0", "-master.telemetry=false", "-master.peers=none"),
        *("-master.volumeSizeLimitMB=256", "-volume.max=64", "-volume.minFreeSpace=0"),
        *(f"-{name}={number}" for number, name in enumerate(ports, port)),
    ]


def _until_writable(process: subprocess.Popen[bytes], endpoint: str) -> bool:
    keys = {"aws_access_key_id": KEY_ID, "aws_secret_access_key": SECRET}
    config = Config(retries={"max_attempts": 0}, proxies={})
    client = boto3.client("s3", "us-east-1", endpoint_url=endpoint, config=config, **keys)
    deadline = time.monotonic() + SECONDS
    try:
        while process.poll() is None and time.monotonic() < deadline:
            try:
                if not client.list_buckets().get("Buckets"):
                    client.create_bucket(Bucket=BUCKET)
                client.put_object(Bucket=BUCKET, Key="probe", Body=bytes(4096))
            except (BotoCoreError, ClientError):
                time.sleep(0.2)
            else:
                return True
        return False
    finally:
        client.close()


def write_credentials(directory: Path, endpoint: str, secret: str = SECRET) -> Path:
    directory.mkdir(exist_ok=True)
    values = {"AWS_ENDPOINT_URL": endpoint, "AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": secret}
    for name, value in values.items():
        (directory.parent / name).write_text(value + "\n")
        (directory.parent / name).replace(directory / name)  # a node must not read half a file
    return directory


class Proxy:
    """Passes each request to ``fault``, which may forward it to the server."""

    def __init__(self, http: aiohttp.ClientSession, server: str) -> None:
        self.address = ""
        self.fault: Fault = works
        self._http = http
        self._server = server

    async def handle(self, request: web.BaseRequest) -> web.Response:
        body = await request.content.read()

        async def forward() -> web.Response:
            url = URL(self._server + request.raw_path, encoded=True)
            async with self._http.request(request.method, url, headers=request.headers, data=body or None) as answer:
                kept = {name: answer.headers[name] for name in ("ETag", "Last-Modified") if name in answer.headers}
                if request.method == "HEAD":
                    kept["Content-Length"] = answer.headers.get("Content-Length", "0")
                return web.Response(status=answer.status, body=await answer.read(), headers=kept)

        return await self.fault(request, forward)


@asynccontextmanager
async def proxy_to(server: str, host: str = "127.0.0.1") -> AsyncIterator[Proxy]:
    async with aiohttp.ClientSession(skip_auto_headers=("Content-Type", "Accept-Encoding")) as http:
        proxy = Proxy(http, server)
        runner = web.ServerRunner(web.Server(proxy.handle), shutdown_timeout=1.0)
        await runner.setup()
        await web.TCPSite(runner, host, 0).start()
        proxy.address = f"http://{join_address(host, runner.addresses[0][1])}"
        try:
            yield proxy
        finally:
            await runner.cleanup()


async def works(request: web.BaseRequest, forward: Forward) -> web.Response:
    return await forward()


async def is_away(request: web.BaseRequest, forward: Forward) -> web.Response:
    if request.transport is not None:
        request.transport.abort()
    return web.Response(status=502)


async def is_slow(request: web.BaseRequest, forward: Forward) -> web.Response:
    await asyncio.sleep(0.4)
    return await forward()


async def loses_answers(request: web.BaseRequest, forward: Forward) -> web.Response:
    """Create objects, but report a failure."""
    answer = await forward()
    return web.Response(status=500) if request.method == "PUT" and answer.status == 200 else answer


async def has_a_wrong_clock(request: web.BaseRequest, forward: Forward) -> web.Response:
    answer = await forward()
    answer.headers["Date"] = answer.headers["Last-Modified"] = "Mon, 01 Jan 2001 00:00:00 GMT"
    if "list-type" in request.query:
        answer.body = re.sub(rb"<LastModified>[0-9-]+", b"<LastModified>2001-01-01", answer.body)
    return answer


def rejects(status: int, code: str, method: str = "") -> Fault:
    """Return a fault that answers all requests, or those with ``method``, with an error of S3."""

    async def fault(request: web.BaseRequest, forward: Forward) -> web.Response:
        if method not in ("", request.method):
            return await forward()
        return web.Response(status=status, text=f"<Error><Code>{code}</Code></Error>", content_type="application/xml")

    return fault
