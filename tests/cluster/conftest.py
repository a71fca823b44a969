"""Fixtures for the Kubernetes cluster that ``--context`` names. Without this option, the tests are skipped."""

from __future__ import annotations

import asyncio
import json
import os
import secrets
import subprocess
from collections.abc import AsyncIterator, Callable, Generator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any

import pytest
import pytest_asyncio
from kubernetes.aio import client, config
from kubernetes.aio.client import ApiClient, ApiException

from orderbook_operator.api.names import API_GROUP, API_VERSION, PLURAL
from support.cluster.api import SECONDS, apply_definition
from support.cluster.evidence import evidence
from support.cluster.figures import Figures
from support.cluster.operator_release import (
    NAMESPACE_PREFIX,
    RESTRICTED,
    OperatorRelease,
    installed,
    temporary_namespace,
)

HERE = Path(__file__).parent
FIGURES = pytest.StashKey[Figures]()


def pytest_configure(config: pytest.Config) -> None:
    config.stash[FIGURES] = Figures()


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if config.getoption("--context"):
        return
    for item in items:
        if HERE in item.path.parents:
            item.add_marker(pytest.mark.skip(reason="needs a Kubernetes cluster: make test-cluster CONTEXT=name"))


@pytest.fixture(scope="session", autouse=True)
def _use_the_context(request: pytest.FixtureRequest, users_kubeconfig: str) -> Iterator[None]:
    """Let KUBECONFIG name a file with only this context. End the run if the cluster has groups of its users."""
    context = request.config.getoption("--context")
    assert context, "kubectl would use its current context"
    view = ["kubectl", "config", "view", "--raw", "--minify", "--flatten", "--context", context]
    environment = {**os.environ, "KUBECONFIG": users_kubeconfig}
    found = subprocess.run(view, env=environment, capture_output=True, text=True, check=False)
    if found.returncode:
        pytest.exit(f"can't use the context {context}: {found.stderr}", pytest.ExitCode.USAGE_ERROR)
    with NamedTemporaryFile("w") as file, pytest.MonkeyPatch.context() as patch:
        print(found.stdout, file=file, flush=True)
        patch.setenv("KUBECONFIG", file.name)
        if foreign := asyncio.run(_foreign_groups()):
            reason = f"the cluster {context} has groups that these tests did not create: {', '.join(foreign)}"
            pytest.exit(f"{reason}; use a cluster that nothing else needs", pytest.ExitCode.USAGE_ERROR)
        yield


async def _foreign_groups() -> list[str]:
    async with connected() as api:
        try:
            groups = await client.CustomObjectsApi(api).list_cluster_custom_object(
                API_GROUP, API_VERSION, PLURAL, _request_timeout=SECONDS
            )
        except ApiException as error:
            if error.status != 404:
                raise
            return []  # the CRD is not installed
    names = ["{namespace}/{name}".format_map(group["metadata"]) for group in groups["items"]]
    return [name for name in names if not name.startswith(NAMESPACE_PREFIX)]


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the state of the operator and its groups to the report of a failed test."""
    report = yield
    for operator in getattr(item, "funcargs", {}).values():
        if report.failed and isinstance(operator, OperatorRelease):
            report.sections.append((f"namespace {operator.namespace}", evidence(operator.namespace)))
    return report


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    found = config.stash[FIGURES]
    if not found.lines():
        return
    terminalreporter.section("measured on the cluster")
    terminalreporter.write_line("\n".join(found.lines()))
    if os.environ.get("FIGURES"):
        found.write(Path(os.environ["FIGURES"]))


@asynccontextmanager
async def connected() -> AsyncIterator[ApiClient]:
    """Yield an API client for the user of the context, which must be a cluster administrator."""
    configuration = client.Configuration()
    await config.load_kube_config(os.environ["KUBECONFIG"], client_configuration=configuration)
    async with ApiClient(configuration) as opened:
        yield opened


@pytest_asyncio.fixture
async def api() -> AsyncIterator[ApiClient]:
    async with connected() as opened:
        yield opened


@pytest.fixture(scope="session")
def definition() -> None:
    """Install the CRD. It is not removed afterwards, because other test runs may be using it."""

    async def apply() -> None:
        async with connected() as api:
            await apply_definition(api)

    asyncio.run(apply())


@pytest_asyncio.fixture
async def namespace(api: ApiClient) -> AsyncIterator[str]:
    """Yield a temporary namespace that enforces the ``restricted`` profile."""
    name = f"{NAMESPACE_PREFIX}{secrets.token_hex(4)}"
    core = client.CoreV1Api(api)
    body = {"metadata": {"name": name, "labels": RESTRICTED}}
    await core.create_namespace(body, _request_timeout=SECONDS)
    yield name
    try:
        await core.delete_namespace(name, _request_timeout=SECONDS)
    except ApiException as error:
        if error.status != 404:
            raise


@pytest.fixture
def kubectl(namespace: str) -> Callable[..., str]:
    """Return a function that runs ``kubectl`` in the test's namespace."""

    def run(*arguments: str, fails: bool = False, input: Any = None) -> str:
        ended = subprocess.run(
            ["kubectl", "--namespace", namespace, *arguments],
            input=None if input is None else json.dumps(input),
            capture_output=True,
            text=True,
            timeout=SECONDS,
            check=False,
        )
        assert (ended.returncode != 0) == fails, ended.stdout + ended.stderr
        return ended.stderr if fails else ended.stdout

    return run


# --- a cluster with the operator in it: for tests and fixtures that share the session's event loop --------------------


@pytest.fixture(scope="session")
def figures(request: pytest.FixtureRequest) -> Figures:
    return request.config.stash[FIGURES]


@pytest.fixture(scope="session")
def image() -> str:
    """Return the image of node and operator. The cluster nodes must have it."""
    return os.environ.get("IMAGE", "localhost/orderbook:dev")


@pytest_asyncio.fixture(scope="session", loop_scope="session")
async def session_api(definition: None) -> AsyncIterator[ApiClient]:
    async with connected() as opened:
        yield opened


@pytest_asyncio.fixture(scope="session", loop_scope="session")
async def operator(session_api: ApiClient, image: str, figures: Figures) -> AsyncIterator[OperatorRelease]:
    """Install the operator from the chart. Tests share its namespace, so their groups need distinct names."""
    async with installed(session_api, image) as release:
        figures.note("operator: installed and ready (s)", release.installed_in)
        yield release


@pytest_asyncio.fixture(scope="session", loop_scope="session")
async def privileged(session_api: ApiClient) -> AsyncIterator[str]:
    """Yield a namespace that allows privileged pods."""
    async with temporary_namespace(session_api, "privileged") as name:
        yield name
