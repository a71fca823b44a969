"""Watch events wake the affected groups. A failed watch of one namespace doesn't affect the others."""

from __future__ import annotations

import asyncio
import json
import threading
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from random import Random
from typing import Any

import kopf
import pytest
import pytest_asyncio

from orderbook_operator.api import names
from orderbook_operator.controller import cluster as c
from orderbook_operator.controller import watches
from orderbook_operator.controller.cluster import Cluster
from orderbook_operator.controller.watches import WATCHED, Watches
from support.operator import api_server
from support.operator.api_server import ApiServer, Faults
from support.waiting import until


class Woken:
    def __init__(self) -> None:
        self.groups: list[tuple[str, str]] = []
        self.all_of: list[str] = []

    def wake(self, namespace: str, name: str) -> None:
        self.groups.append((namespace, name))

    def wake_all(self, namespace: str) -> None:
        self.all_of.append(namespace)


def serve_definitions(server: ApiServer) -> None:
    """Serve the API discovery documents, which kopf reads first."""
    of_cluster = {"v1": ["namespaces", "events"], "apiextensions.k8s.io/v1": ["customresourcedefinitions"]}
    groups = []
    for version in {*of_cluster, *(kind.api_version for kind in WATCHED)}:
        front = f"/apis/{version}" if "/" in version else f"/api/{version}"
        watched = [kind.plural for kind in WATCHED if kind.api_version == version]
        common = {"singularName": "", "namespaced": True, "verbs": ["list", "watch"]}
        plurals = [*watched, *of_cluster.get(version, ())]
        server.objects[front] = {"resources": [{"name": name, "kind": name[:-1], **common} for name in plurals]}
        for namespace in ("", "/namespaces/trading", "/namespaces/desk"):
            server.listed |= {f"{front}{namespace}/{name}" for name in watched}
        if "/" in version:
            group, _, number = version.partition("/")
            one = {"groupVersion": version, "version": number}
            groups.append({"name": group, "versions": [one], "preferredVersion": one})
    server.objects |= {"/api": {"versions": ["v1"]}, "/apis": {"groups": groups}}


@pytest_asyncio.fixture
async def server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[ApiServer]:
    async with api_server.running() as running:
        serve_definitions(running)
        access = {
            "current-context": "test",
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
            "clusters": [{"name": "test", "cluster": {"server": running.url}}],
            "users": [{"name": "test", "user": {"token": "test"}}],
        }
        (tmp_path / "kubeconfig").write_text(json.dumps(access))
        for client in ("kubernetes", "kubernetes.aio"):
            monkeypatch.setattr(
                f"{client}.config.kube_config.KUBE_CONFIG_DEFAULT_LOCATION", str(tmp_path / "kubeconfig")
            )
        yield running


@pytest_asyncio.fixture
async def cluster(server: ApiServer) -> AsyncIterator[Cluster]:
    async with api_server.client(server, "operator") as opened:
        yield opened


@pytest.fixture
def woken() -> Woken:
    return Woken()


@asynccontextmanager
async def watching(cluster: Cluster, woken: Woken, *namespaces: str) -> AsyncIterator[Watches]:
    opened = Watches(cluster, woken, namespaces, Random(1), first_delay=0.001)
    running = asyncio.create_task(opened.run())
    try:
        yield opened
    finally:
        running.cancel()
        await asyncio.wait((running,))
    assert running.cancelled(), "the watches must run until they are cancelled"


def group(name: str, namespace: str = "trading") -> dict[str, Any]:
    return {
        "apiVersion": c.GROUP.api_version,
        "kind": names.KIND,
        "metadata": {"name": name, "namespace": namespace},
        "spec": {},
    }


def service(of: str, namespace: str = "trading") -> dict[str, Any]:
    metadata = {"name": f"{of}-peers", "namespace": namespace, "labels": names.labels(of)}
    return {"apiVersion": "v1", "kind": "Service", "metadata": metadata}


async def test_existing_and_changed_objects_wake_their_group(server: ApiServer, cluster: Cluster, woken: Woken) -> None:
    server.put(group("eth"), names.PLURAL)
    async with watching(cluster, woken) as opened:
        assert opened.why_broken() == "watch of all namespaces: not open yet"
        await until(lambda: ("trading", "eth") in woken.groups, "the existing group")
        await until(lambda: not opened.why_broken(), "it is open")
        server.put(service("btc", "desk"), "services")
        await until(lambda: ("desk", "btc") in woken.groups, "a created object")
        woken.groups.clear()
        server.remove("/api/v1/namespaces/desk/services/btc-peers")
        await until(lambda: ("desk", "btc") in woken.groups, "a deleted object")


async def test_a_forbidden_namespace_does_not_affect_others_and_is_retried(
    server: ApiServer, cluster: Cluster, woken: Woken
) -> None:
    server.fail("", Faults(refused=403, part="/namespaces/desk/"))
    async with watching(cluster, woken, "desk", "trading") as opened:
        await until(lambda: opened.broken == 1, "one namespace is watched")
        await until(lambda: "the test says so" in opened.why_broken())
        assert "watch of the namespace desk: " in opened.why_broken()
        server.put(group("eth"), names.PLURAL)
        await until(lambda: ("trading", "eth") in woken.groups)
        server.put(group("btc", "desk"), names.PLURAL)
        server.fail("", Faults())
        await until(lambda: ("desk", "btc") in woken.groups, "the group wakes once access is restored")
        await until(lambda: not opened.why_broken())
        assert "desk" in woken.all_of, "deletions during the outage caused no event"


async def test_the_crd_may_be_installed_after_the_operator(server: ApiServer, cluster: Cluster, woken: Woken) -> None:
    definition = server.objects.pop(f"/apis/{c.GROUP.api_version}")
    async with watching(cluster, woken, "trading") as opened:
        await until(lambda: "is not defined" in opened.why_broken())
        server.objects[f"/apis/{c.GROUP.api_version}"] = definition
        await until(lambda: not opened.why_broken())


async def test_a_kind_missing_from_the_first_discovery_is_watched_later(
    server: ApiServer, cluster: Cluster, woken: Woken, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(watches, "START_SECONDS", 0.5)
    kinds = server.objects["/apis/apps/v1"]
    server.objects["/apis/apps/v1"] = {"resources": []}
    async with watching(cluster, woken, "trading") as opened:
        await until(lambda: "no deployments, statefulsets were asked for" in opened.why_broken())
        server.objects["/apis/apps/v1"] = kinds
        await until(lambda: not opened.why_broken())


async def test_a_restarted_watch_wakes_groups_with_objects_deleted_in_the_meantime(
    server: ApiServer, cluster: Cluster, woken: Woken
) -> None:
    async with watching(cluster, woken, "trading") as opened:
        await until(lambda: not opened.why_broken())
        woken.all_of.clear()
        server.end_watches({"type": "ERROR", "object": {"code": 410, "message": "too old resource version"}})
        await until(lambda: "trading" in woken.all_of)


async def test_a_token_that_has_expired_is_read_again(
    server: ApiServer, cluster: Cluster, woken: Woken, tmp_path: Path
) -> None:
    async with watching(cluster, woken, "trading") as opened:
        await until(lambda: not opened.why_broken())
        server.token = "renewed"
        server.end_watches()
        await until(lambda: "the token has expired" in opened.why_broken())
        access = tmp_path / "kubeconfig"
        access.write_text(access.read_text().replace('"token": "test"', '"token": "renewed"'))
        await until(lambda: not opened.why_broken())


async def test_the_watches_restart_when_kopf_fails_even_if_it_never_exits(
    server: ApiServer, cluster: Cluster, woken: Woken, monkeypatch: pytest.MonkeyPatch
) -> None:
    run_kopf, released = kopf.operator, threading.Event()

    async def run_and_hang(**options: Any) -> None:
        try:
            await run_kopf(**options)
        finally:
            released.wait(60)

    monkeypatch.setattr("orderbook_operator.controller.watches.END_SECONDS", 0.1)
    monkeypatch.setattr(kopf, "operator", run_and_hang)
    async with watching(cluster, woken, "trading") as opened:
        await until(lambda: not opened.why_broken())
        server.end_watches({"type": "ERROR", "object": {"code": 500, "message": "a fault of the test"}})
        await until(opened.why_broken)
        await until(lambda: not opened.why_broken())
    released.set()


async def test_a_missing_crd_is_reported_until_it_is_restored(
    server: ApiServer, cluster: Cluster, woken: Woken
) -> None:
    async with watching(cluster, woken, "trading") as opened:
        await until(lambda: not opened.why_broken())
        definition = server.objects.pop(f"/apis/{c.GROUP.api_version}")
        listed = {path for path in server.listed if path.endswith(names.PLURAL)}
        server.listed -= listed
        server.end_watches({"type": "ERROR", "object": {"code": 410, "message": "too old resource version"}})
        await until(lambda: "not found" in opened.why_broken())
        server.objects[f"/apis/{c.GROUP.api_version}"] = definition
        server.listed |= listed
        await until(lambda: not opened.why_broken())
