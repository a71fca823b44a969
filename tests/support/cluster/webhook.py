"""A mutating webhook like those of policy engines, service meshes and some cloud providers."""

from __future__ import annotations

import base64
import json
import ssl
import time
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from pathlib import Path
from typing import Any

from aiohttp import web
from kubernetes.aio import client

from orderbook.server import local_tls
from support.cluster.api import SECONDS
from support.cluster.group_under_test import GroupUnderTest

PATH = "/spec/template/spec/containers/0/resources/requests/cpu"
Patch = list[dict[str, Any]]  # RFC 6902


def cpu_overridden(group: GroupUnderTest, cpu: str, directory: Path) -> AbstractAsyncContextManager[None]:
    """Override the CPU request of StatefulSets."""
    rule = {"apiGroups": ["apps"], "resources": ["statefulsets"], "operations": ["CREATE", "UPDATE"]}
    return mutated(group, rule, [{"op": "add", "path": PATH, "value": cpu}], directory)


def sidecar_injected(
    group: GroupUnderTest, container: dict[str, Any], directory: Path
) -> AbstractAsyncContextManager[None]:
    """Insert this container as the first one of every new pod."""
    rule = {"apiGroups": [""], "resources": ["pods"], "operations": ["CREATE"]}
    return mutated(group, rule, [{"op": "add", "path": "/spec/containers/0", "value": container}], directory)


@asynccontextmanager
async def mutated(
    group: GroupUnderTest, rule: dict[str, list[str]], patch: Patch, directory: Path
) -> AsyncIterator[None]:
    """Apply ``patch`` to matching objects in the group's namespace. The API server must reach this host's loopback."""

    async def mutate(request: web.Request) -> web.Response:
        answer = {
            "uid": (await request.json())["request"]["uid"],
            "allowed": True,
            "patchType": "JSONPatch",
            "patch": base64.b64encode(json.dumps(patch).encode()).decode(),
        }
        return web.json_response({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": answer})

    local_tls.write_certificates(directory, time.time())
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(directory / local_tls.CERTIFICATE_FILE, directory / local_tls.KEY_FILE)
    application = web.Application()
    application.router.add_post("/", mutate)
    runner = web.AppRunner(application)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0, ssl_context=context)
    await site.start()
    name, port = f"{group.namespace}.orderbook.test", runner.addresses[0][1]
    authority = base64.b64encode((directory / local_tls.CA_FILE).read_bytes()).decode()
    webhook = {
        "name": name,
        "clientConfig": {"url": f"https://127.0.0.1:{port}/", "caBundle": authority},
        "rules": [{"apiVersions": ["v1"], **rule}],
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": group.namespace}},
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
    }
    registration = client.AdmissionregistrationV1Api(group.api)
    body = {"metadata": {"name": name}, "webhooks": [webhook]}
    await registration.create_mutating_webhook_configuration(body, _request_timeout=SECONDS)
    try:
        yield
    finally:
        await registration.delete_mutating_webhook_configuration(name, _request_timeout=SECONDS)
        await runner.cleanup()
