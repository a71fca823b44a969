"""The tests refuse a cluster that has groups of its users."""

from __future__ import annotations

import secrets
import sys

import pytest
from kubernetes.aio.client import ApiClient

from support.cluster.api import Groups
from support.cluster.commands import attempt, run


@pytest.mark.usefixtures("definition")
async def test_no_test_runs_beside_a_group_of_a_user(api: ApiClient, request: pytest.FixtureRequest) -> None:
    namespace = f"trading-{secrets.token_hex(4)}"
    await run("kubectl", "create", "namespace", namespace)
    groups = Groups(api, namespace)
    try:
        await groups.create("eth", {"paused": True})
        options = ("-p", "no:cacheprovider", "--context", request.config.getoption("--context"))
        ended = await attempt(sys.executable, "-m", "pytest", *options, "tests/cluster/test_resource_validation.py")
    finally:
        await groups.delete_all()
        await run("kubectl", "delete", "namespace", namespace, "--wait=false")
    assert ended.code == pytest.ExitCode.USAGE_ERROR
    assert f"did not create: {namespace}/eth" in ended.out and "passed" not in ended.out
