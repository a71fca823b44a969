"""Faults of cluster nodes: drains, crashes and killed processes."""

from __future__ import annotations

import os
import re
import secrets
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest
from kubernetes.aio import client
from kubernetes.aio.client import ApiClient

from support.cluster.api import SECONDS, eventually, read_until
from support.cluster.commands import attempt, run
from support.cluster.group_under_test import LONG
from support.cluster.operator_release import TEST_RUN
from support.paths import ROOT

# Looks for the processes of a pod on its cluster node, and sends all of them a signal.
KILL = """
import os, signal, sys
pod, number, killed = sys.argv[1], signal.Signals[sys.argv[2]], 0
for pid in filter(str.isdigit, os.listdir("/proc")):
    try:
        group = open(f"/proc/{pid}/cgroup").read().replace("_", "-")
        command = open(f"/proc/{pid}/cmdline").read()
    except OSError:
        continue
    if f"pod{pod}" in group and "orderbook" in command:
        os.kill(int(pid), number)
        killed += 1
sys.exit(0 if killed else "no process of this pod runs here")
"""


async def zones(api: ApiClient) -> dict[str, str]:
    """Return the zone of each schedulable node."""
    found = (await client.CoreV1Api(api).list_node(_request_timeout=SECONDS)).items
    tainted = ("NoSchedule", "NoExecute")
    return {
        node.metadata.name: node.metadata.labels.get("topology.kubernetes.io/zone", "")
        for node in found
        if not any(taint.effect in tainted for taint in node.spec.taints or ())
    }


@asynccontextmanager
async def drained(node: str, namespace: str) -> AsyncIterator[None]:
    """Drain the operator and the members of this test run from a node, and uncordon it on exit."""
    options = ("--ignore-daemonsets", f"--pod-selector={TEST_RUN}={namespace}", "--timeout=300s")
    try:
        await run("kubectl", "drain", node, *options, seconds=LONG)
        yield
    finally:
        await run("kubectl", "uncordon", node)


async def kill_processes(
    api: ApiClient, namespace: str, image: str, pod: client.V1Pod, signal: str = "SIGKILL"
) -> None:
    """Send a signal to the processes of ``pod``.

    PID 1 cannot be killed or stopped from inside its container, so a pod with ``hostPID`` sends the signal.
    ``namespace`` must allow privileged pods.
    """
    core = client.CoreV1Api(api)
    name = f"kill-{secrets.token_hex(4)}"
    container = {
        "name": "kill",
        "image": image,
        "imagePullPolicy": "IfNotPresent",
        "command": ["python3", "-c", KILL, pod.metadata.uid, signal],
        "securityContext": {"privileged": True, "runAsUser": 0},
    }
    spec = {"hostPID": True, "restartPolicy": "Never", "nodeName": pod.spec.node_name, "containers": [container]}
    await core.create_namespaced_pod(namespace, {"metadata": {"name": name}, "spec": spec}, _request_timeout=SECONDS)
    phase = ""

    async def ended() -> bool:
        nonlocal phase
        found = await core.read_namespaced_pod(name, namespace, _request_timeout=SECONDS)
        phase = found.status.phase
        return phase in ("Succeeded", "Failed")

    await eventually(ended, f"the processes of {pod.metadata.name} got {signal}", LONG)
    if phase == "Failed":
        raise AssertionError(await core.read_namespaced_pod_log(name, namespace, _request_timeout=SECONDS))


class LocalCluster:
    """A cluster on this machine that can simulate the power loss of a node."""

    def __init__(self, program: str) -> None:
        self._program = program

    async def crash(self, node: str) -> None:
        """Kill the kubelet and all containers of a node at once."""
        await run(self._program, "crash", node)

    async def boot(self, node: str) -> None:
        """Start a node with its volumes, and wait until it accepts pods."""
        await run(self._program, "boot", node, seconds=LONG)
        taints = ("kubectl", "get", "node", node, "--output=jsonpath={.spec.taints}")
        await read_until(lambda: run(*taints), lambda found: not found, f"{node} has no taints")


async def local_cluster() -> LocalCluster:
    """Return the local cluster. Skip the test if the context names another one."""
    named = os.environ.get("LOCAL_CLUSTER", "")
    program = (ROOT / named).resolve() if named else Path()
    if not named or not program.is_file():
        pytest.skip("needs a cluster that can crash its nodes: LOCAL_CLUSTER is not the path of a program")
    [kubeconfig] = re.findall(r"KUBECONFIG=(\S+)", await run(str(program), "env"))
    view = ("kubectl", "config", "view", "--raw", "--minify", "--output=jsonpath={.clusters[0].cluster}")
    if (await attempt(*view, extra={"KUBECONFIG": kubeconfig})).out != await run(*view):
        pytest.skip("needs a cluster that can crash its nodes: CONTEXT names another cluster")
    return LocalCluster(str(program))
