"""Fixtures for the Kubernetes cluster in KUBECONFIG. If that variable is not set, the tests are skipped."""

from __future__ import annotations

import asyncio
import json
import os
import secrets
import subprocess
from collections.abc import AsyncIterator, Callable, Generator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, Protocol

import pytest
import pytest_asyncio
from kubernetes.aio import client, config
from kubernetes.aio.client import ApiClient, ApiException

from cluster.api import SECONDS, apply_definition
from cluster.evidence import evidence
from cluster.figures import Figures
from cluster.operator_release import RESTRICTED, OperatorRelease, installed, temporary_namespace

HERE = Path(__file__).parent
FIGURES = pytest.StashKey[Figures]()


class Kubectl(Protocol):
    def __call__(self, *arguments: str, fails: bool = False, input: Any = None) -> str:
        """Return standard output, or standard error with ``fails``. ``input`` is a manifest for standard input."""
        ...


def pytest_configure(config: pytest.Config) -> None:
    config.stash[FIGURES] = Figures()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    if os.environ.get("KUBECONFIG"):
        return
    for item in items:
        if HERE in item.path.parents:
            item.add_marker(pytest.mark.skip(reason="needs a Kubernetes cluster: KUBECONFIG is not set"))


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
    """Yield an API client for the user in KUBECONFIG, which must be a cluster administrator."""
    configuration = client.Configuration()
    await config.load_kube_config(client_configuration=configuration)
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
    name = f"orderbook-test-{secrets.token_hex(4)}"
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
