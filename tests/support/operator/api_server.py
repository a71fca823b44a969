"""A small Kubernetes API server over HTTP for tests. It stores objects and can simulate failures."""

from __future__ import annotations

import asyncio
import itertools
import json
import re
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any

from aiohttp import web
from kubernetes.aio.client import ApiClient, Configuration

from orderbook_operator.controller.cluster import Cluster

Json = dict[str, Any]


@dataclass
class Faults:
    """Failures for the requests of one client.

    ``stalled`` delays all answers. ``late`` executes a request but sends no answer in time. ``refused`` is a status to
    answer with. They apply to paths that contain ``part`` and to ``method``, if given. ``cause`` is the field named in
    the answer.
    """

    refused: int = 0
    part: str = ""
    method: str = ""
    reason: str = ""
    cause: str = ""
    stalled: asyncio.Event = field(default_factory=asyncio.Event)
    is_stalled: bool = False
    is_late: bool = False


class ApiServer:
    """The server. ``objects`` are stored by path, and ``requests`` are (method, path, body)."""

    def __init__(self) -> None:
        self.objects: dict[str, Json] = {}
        self.requests: list[tuple[str, str, Any]] = []
        self.faults: dict[str, Faults] = {}
        self.url = ""
        self.token = ""  # the only accepted token; "" accepts all
        self.listed: set[str] = set()  # collections that may be listed without a selector
        self._versions = itertools.count(100)
        self._late: set[asyncio.Task[Any]] = set()
        self._watches: list[tuple[str, asyncio.Queue[Json | None]]] = []

    def put(self, manifest: Json, plural: str) -> Json:
        """Store an object with a uid and a resourceVersion."""
        version = manifest["apiVersion"]
        front = f"/apis/{version}" if "/" in version else f"/api/{version}"
        namespace = manifest["metadata"].get("namespace")
        path = f"{front}/namespaces/{namespace}/{plural}" if namespace else f"{front}/{plural}"
        stored = deepcopy(manifest)
        stored["metadata"].setdefault("uid", f"uid-{manifest['metadata']['name']}")
        self._store(f"{path}/{manifest['metadata']['name']}", stored)
        return stored

    def fail(self, client: str, faults: Faults) -> None:
        self.faults[client] = faults

    async def handle(self, request: web.Request) -> web.StreamResponse:
        client = request.headers.get("User-Agent", "")
        body = await request.json() if request.can_read_body else None
        self.requests.append((request.method, request.path, body))
        if self.token and request.headers.get("Authorization") not in (None, f"Bearer {self.token}"):
            return _status(401, "Unauthorized", "the token has expired")
        faults = self.faults.get(client, self.faults.get("", Faults()))
        if faults.refused and faults.part in request.path and faults.method in ("", request.method):
            return _status(faults.refused, faults.reason or "Refused", "the test says so", faults.cause)
        if faults.is_late:
            task = asyncio.create_task(self._later(faults, request, body))
            self._late.add(task)
            return await asyncio.shield(task)
        if faults.is_stalled:
            await faults.stalled.wait()
        if "watch" in request.query:
            return await self._watch(request)
        return self._answer(request, body)

    def end_watches(self, last: Json | None = None) -> None:
        """Close all watches after this event."""
        for _, events in self._watches:
            for event in (last, None) if last else (None,):
                events.put_nowait(event)

    async def close(self) -> None:
        self.end_watches()
        for task in self._late:
            task.cancel()
        await asyncio.gather(*self._late, return_exceptions=True)

    async def _later(self, faults: Faults, request: web.Request, body: Any) -> web.Response:
        await faults.stalled.wait()
        return self._answer(request, body)

    def _answer(self, request: web.Request, body: Any) -> web.Response:
        answer: Callable[[web.Request, Any], web.Response] = getattr(self, f"_{request.method.lower()}")
        return answer(request, body)

    async def _watch(self, request: web.Request) -> web.StreamResponse:
        """Stream the events of a watch. Without a resourceVersion it starts with all objects."""
        events: asyncio.Queue[Json | None] = asyncio.Queue()
        if "resourceVersion" not in request.query:
            for path, item in self.objects.items():
                if _collections_of(path) & {request.path}:
                    events.put_nowait({"type": "ADDED", "object": item})
        watch = request.path, events
        self._watches.append(watch)
        stream = web.StreamResponse()
        try:
            await stream.prepare(request)
            while event := await events.get():
                await stream.write(json.dumps(event).encode() + b"\n")
        finally:
            self._watches.remove(watch)
        return stream

    def _tell(self, type: str, path: str, manifest: Json) -> None:
        for collection, events in self._watches:
            if collection in _collections_of(path):
                events.put_nowait({"type": type, "object": manifest})

    # --- verbs --------------------------------------------------------------------------------------------------------

    def _get(self, request: web.Request, _body: Any) -> web.Response:
        found = self.objects.get(request.path)
        if found is not None:
            return web.json_response(found)
        items = [item for path, item in self.objects.items() if request.path in _collections_of(path)]
        selectors = {"labelSelector", "fieldSelector"} & request.query.keys()
        if not request.path.endswith("s") or not (selectors or request.path in self.listed):
            return _status(404, "NotFound", f"{request.path} not found")
        uid = request.query.get("fieldSelector", "").removeprefix("involvedObject.uid=")
        items = [item for item in items if not uid or item["involvedObject"]["uid"] == uid]
        wanted = [part.partition("=") for part in request.query.get("labelSelector", "").split(",") if part]
        labelled = [(item, item["metadata"].get("labels") or {}) for item in items]
        chosen = [
            item
            for item, labels in labelled
            if all(key in labels and value in ("", labels[key]) for key, _, value in wanted)
        ]
        plain = [{key: value for key, value in item.items() if key not in ("apiVersion", "kind")} for item in chosen]
        first = int(request.query.get("continue") or 0)
        last = first + int(request.query.get("limit") or len(plain) or 1)
        metadata = {"resourceVersion": "1", **({"continue": str(last)} if last < len(plain) else {})}
        return web.json_response({"kind": "List", "metadata": metadata, "items": plain[first:last]})

    def _post(self, request: web.Request, body: Json) -> web.Response:
        if request.path.endswith("/eviction"):
            return self._evict(request.path.removesuffix("/eviction"), body)
        path = f"{request.path}/{body['metadata']['name']}"
        if path in self.objects:
            return _status(409, "AlreadyExists", f"{path} already exists")
        manager = request.query.get("fieldManager", "unknown")
        fields = {f"f:{key}": {} for key in body if key not in ("apiVersion", "kind", "metadata")}
        entry = {"manager": manager, "operation": "Update", "fieldsV1": fields}
        stored = {
            **body,
            "metadata": {**body["metadata"], "uid": f"uid-{next(self._versions)}", "managedFields": [entry]},
        }
        return web.json_response(self._store(path, stored), status=201)

    def _put(self, request: web.Request, body: Json) -> web.Response:
        return self._change(request.path, body["metadata"], lambda live: body)

    def _patch(self, request: web.Request, body: Json) -> web.Response:
        path = request.path.removesuffix("/status")
        if path not in self.objects and "apply-patch" in request.headers["Content-Type"]:
            if body["metadata"].get("uid"):
                return _status(409, "Conflict", "uid mismatch")
            stored = {**body, "metadata": {**body["metadata"], "uid": f"uid-{next(self._versions)}"}}
            return web.json_response(self._store(path, stored), status=201)
        return self._change(path, body.get("metadata", {}), lambda live: _merged(live, body))

    def _delete(self, request: web.Request, body: Json) -> web.Response:
        live = self.objects.get(request.path)
        if live is None:
            return _status(404, "NotFound", f"{request.path} not found")
        for name, value in (body.get("preconditions") or {}).items():
            if live["metadata"][name] != value:
                return _status(409, "Conflict", f"the {name} in the precondition does not match")
        self.remove(request.path)
        return web.json_response({"kind": "Status", "status": "Success"})

    def remove(self, path: str) -> None:
        gone = self.objects.pop(path)
        gone["metadata"]["resourceVersion"] = str(next(self._versions))
        self._tell("DELETED", path, gone)

    def _evict(self, path: str, body: Json) -> web.Response:
        live = self.objects.get(path)
        if live is None:
            return _status(404, "NotFound", f"{path} not found")
        if live["metadata"]["uid"] != body["deleteOptions"]["preconditions"]["uid"]:
            return _status(409, "Conflict", "the UID in the precondition does not match")
        if live["metadata"].get("annotations", {}).get("test/budget") == "used up":
            return _status(429, "TooManyRequests", "Cannot evict pod as it would violate the pod's disruption budget.")
        self.remove(path)
        return web.json_response({"kind": "Status", "status": "Success"}, status=201)

    def _change(self, path: str, expected: Json, change: Callable[[Json], Json]) -> web.Response:
        live = self.objects.get(path)
        if live is None:
            return _status(404, "NotFound", f"{path} not found")
        if expected.get("uid", live["metadata"]["uid"]) != live["metadata"]["uid"]:
            return _status(422, "Invalid", "metadata.uid: field is immutable", field="metadata.uid")
        version = live["metadata"]["resourceVersion"]
        if expected.get("resourceVersion", version) != version:
            return _status(409, "Conflict", "the object has been modified")
        wanted = change(live)
        kept = {"uid": live["metadata"]["uid"]}
        return web.json_response(self._store(path, {**wanted, "metadata": {**wanted["metadata"], **kept}}))

    def _store(self, path: str, manifest: Json) -> Json:
        manifest["metadata"]["resourceVersion"] = str(next(self._versions))
        self._tell("MODIFIED" if path in self.objects else "ADDED", path, manifest)
        self.objects[path] = manifest
        return manifest


@asynccontextmanager
async def running() -> AsyncIterator[ApiServer]:
    server = ApiServer()
    application = web.Application()
    application.router.add_route("*", "/{path:.*}", server.handle)
    runner = web.AppRunner(application, shutdown_timeout=0.1)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0)
    await site.start()
    server.url = f"http://127.0.0.1:{runner.addresses[0][1]}"
    try:
        yield server
    finally:
        await server.close()
        await runner.cleanup()


@asynccontextmanager
async def client(server: ApiServer, name: str, **options: Any) -> AsyncIterator[Cluster]:
    """Open a client with a name, so that failures can be set for it."""
    async with ApiClient(Configuration(host=server.url)) as api:
        api.user_agent = name
        yield Cluster(api, **options)


def _collections_of(path: str) -> set[str]:
    """Return the paths of the collections that contain an object."""
    collection = path.rpartition("/")[0]
    return {collection, re.sub("/namespaces/[^/]+", "", collection)}


def _merged(live: Any, patch: Any) -> Any:
    """Apply a JSON merge patch (RFC 7386)."""
    if not isinstance(patch, dict):
        return patch
    result = dict(live) if isinstance(live, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        else:
            result[key] = _merged(result.get(key), value)
    return result


def _status(code: int, reason: str, message: str, field: str = "") -> web.Response:
    details = {"causes": [{"field": field}]} if field else {}
    document = {"kind": "Status", "status": "Failure", "reason": reason, "message": message, "code": code}
    return web.json_response({**document, "details": details}, status=code)
