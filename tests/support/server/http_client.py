"""A client that checks the status, the headers and the body of every response with /openapi.json."""

from __future__ import annotations

import asyncio
import re
from typing import Any, NamedTuple

from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from orderbook.protocol.responses import ERROR_CODES
from raftgroup.network.http_server import use_direct_routes
from support.groups.members import SECONDS
from support.server.json_schema import validator_of


class Reply(NamedTuple):
    status: int
    document: Any
    headers: Any

    @property
    def error(self) -> Any:
        return self.document["error"]


class CheckedClient:
    """Create it with ``open``. ``seen`` contains (method, path template, status) of all responses."""

    def __init__(self, client: TestClient[Any, Any], described: dict[str, Any]) -> None:
        self.client = client
        self.described = described
        self.seen: set[tuple[str, str, int]] = set()
        self._validator = validator_of(described)

    @classmethod
    async def open(cls, application: web.Application) -> CheckedClient:
        client = TestClient(TestServer(application))
        await client.start_server()
        use_direct_routes(client.server.handler, application)
        answer = await client.get("/openapi.json")
        assert answer.status == 200
        return cls(client, await answer.json())

    async def close(self) -> None:
        await self.client.close()

    async def call(self, method: str, path: str, body: Any = None, expect: int = 200, **options: Any) -> Reply:
        """Send a request with ``body`` as JSON, or with ``data`` unchanged."""
        if body is not None:
            options["json"] = body
        answer = await self.client.request(method, path, **options)
        document = await answer.json()
        assert answer.status == expect, (method, path, answer.status, document)
        self.check(method, path, answer.status, answer.headers, document)
        return Reply(answer.status, document, answer.headers)

    def check(self, method: str, path: str, status: int, headers: Any, document: Any) -> None:
        template = self.template(path.split("?")[0])
        described = self.described["paths"].get(template, {}).get(method.lower())
        if described is None:
            assert status in (404, 405, 413), (method, path, status)
            self.validator({"$ref": "#/components/schemas/ErrorResponse"}).validate(document)
            return
        self.seen.add((method, template, status))
        fitting = [key for key in (str(status), f"{status // 100}XX") if key in described["responses"]]
        assert fitting, f"status {status} of {method} {template} is not documented"
        response = described["responses"][fitting[0]]
        self.validator(response["content"]["application/json"]["schema"]).validate(document)
        if status < 400 and "index" in document:
            assert int(headers["Orderbook-Index"]) == document["index"]
        if status == 503:
            assert int(headers["Retry-After"]) >= 1
        if status >= 400:
            assert document["error"]["code"] in ERROR_CODES
            assert document["error"]["message"]

    def validator(self, schema: dict[str, Any]) -> Any:
        """Return the validator of a schema in the document."""
        return self._validator.evolve(schema=schema)

    def template(self, path: str) -> str:
        fitting = [
            template
            for template in self.described["paths"]
            if re.fullmatch(re.sub(r"\{[a-z]+\}", "[^/]+", template), path)
        ]
        return fitting[0] if fitting else path


async def closed(socket) -> tuple[int | None, str]:
    """Wait until a WebSocket is closed, and return the code and the reason."""
    async with asyncio.timeout(SECONDS):
        while True:
            message = await socket.receive()
            if message.type.name in ("CLOSE", "CLOSED", "CLOSING"):
                return socket.close_code, str(message.extra or "")
