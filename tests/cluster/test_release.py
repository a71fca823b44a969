"""The chart and the manifest of ``make release`` install into an empty cluster, and their groups trade.

The chart comes from a registry on loopback. So does the image, unless LOAD_IMAGE is a command that loads an image
archive into the cluster's nodes. kind needs that, because its nodes have a loopback interface of their own.
"""

from __future__ import annotations

import asyncio
import os
import re
import shlex
import subprocess
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import pytest_asyncio
import yaml

from support.cluster.commands import run
from support.ports import free_ports, is_free
from support.process.processes import until
from support.release import VERSION, artifact, install

pytestmark = [pytest.mark.release, pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]

CRD = "crd/orderbookgroups.orderbook.dev"
NAMESPACE = "--namespace=orderbook-system"


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def registry(tmp_path_factory: pytest.TempPathFactory) -> AsyncIterator[str]:
    directory, port = tmp_path_factory.mktemp("registry"), free_ports(1)
    settings = {"storage": {"filesystem": {"rootdirectory": str(directory)}}, "http": {"addr": f"127.0.0.1:{port}"}}
    (directory / "config.yaml").write_text(yaml.dump({"version": 0.1, **settings}))
    process = await asyncio.create_subprocess_exec("docker-registry", "serve", directory / "config.yaml")
    try:
        await until(lambda: not is_free(port), "the registry listens")
        yield f"127.0.0.1:{port}"
    finally:
        process.terminate()
        await process.wait()


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def repository(registry: str) -> str:
    """Make the image available to the cluster. Return its repository, or "" if it has kept its name."""
    archive = artifact("*-image-*.tar")
    if load := os.environ.get("LOAD_IMAGE"):
        await run(*shlex.split(load), str(archive))
        return ""
    target = f"docker://{registry}/orderbook:{VERSION}"
    await run("skopeo", "copy", "--dest-tls-verify=false", f"docker-archive:{archive}", target)
    return f"{registry}/orderbook"


@pytest_asyncio.fixture(autouse=True, loop_scope="session")
async def _empty_cluster() -> AsyncIterator[None]:
    await run("kubectl", "delete", CRD, "--ignore-not-found")
    await run("kubectl", "delete", "namespace", "orderbook-system", "--ignore-not-found")
    yield
    await run("kubectl", "delete", CRD, "--ignore-not-found")


def chart_without_a_field(directory: Path) -> str:
    """Return a chart like that of an earlier version: its CRD has no ``spec.paused``."""
    subprocess.run(["tar", "-xzf", artifact("orderbook-operator-*.tgz"), "-C", directory], check=True)
    file = directory / "orderbook-operator/files/crd.yaml"
    definition = yaml.safe_load(file.read_text())
    del definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]["paused"]
    file.write_text(yaml.dump(definition))
    return str(file.parents[1])


async def test_the_chart_upgrades_the_crd_and_trades(registry: str, repository: str, tmp_path: Path) -> None:
    await run("helm", "push", "--plain-http", str(artifact("orderbook-operator-*.tgz")), f"oci://{registry}/charts")
    published = (f"oci://{registry}/charts/orderbook-operator", "--plain-http", f"--version={VERSION}")
    options = (NAMESPACE, "--wait", *([f"--set=image.repository={repository}"] if repository else []))
    field = "--output=jsonpath={.spec.versions[0].schema.openAPIV3Schema.properties.spec.properties.paused.type}"
    try:
        await run(
            "helm", "install", "orderbook-operator", chart_without_a_field(tmp_path), "--create-namespace", *options
        )
        assert await run("kubectl", "get", CRD, field) == ""
        await run("helm", "upgrade", "orderbook-operator", *published, *options)
        assert await run("kubectl", "get", CRD, field) == "boolean"
        assert "the orders matched" in await run("helm", "test", "orderbook-operator", NAMESPACE, "--logs")
    finally:
        await run("helm", "uninstall", "orderbook-operator", NAMESPACE, "--ignore-not-found", "--wait")
    assert await run("kubectl", "get", CRD, field) == "boolean", "the CRD is kept"


async def test_the_manifest_trades_with_the_plugin_of_the_wheel(repository: str, tmp_path: Path) -> None:
    programs = await asyncio.to_thread(install, artifact("*-none-any.whl"), tmp_path / "venv", "[operator]")
    manifest = artifact("orderbook-operator-*.yaml").read_text()
    if repository:
        manifest = re.sub(rf'"\S+/orderbook:{VERSION}"', f'"{repository}:{VERSION}"', manifest)
    try:
        await run("kubectl", "apply", "--filename=-", input=manifest)
        await run("kubectl", "rollout", "status", "deployment/orderbook-operator", NAMESPACE)
        plugin = (str(programs / "kubectl-orderbook"), "smoke-test", NAMESPACE)
        assert "the orders matched" in await run(*plugin, extra={"PYTHONPATH": ""})
    finally:
        await run("kubectl", "delete", "--filename=-", "--ignore-not-found", input=manifest)
