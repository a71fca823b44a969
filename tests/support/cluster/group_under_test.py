"""Create, change, watch and delete an OrderBookGroup on a real cluster."""

from __future__ import annotations

import asyncio
import base64
import json
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from typing import Any

from kubernetes.aio import client
from kubernetes.aio.client import ApiClient, ApiException

from orderbook_operator.api import names
from orderbook_operator.policy.quorum import quorum
from support.cluster.api import POLL_SECONDS, SECONDS, Groups, eventually
from support.cluster.commands import run
from support.cluster.operator_release import TEST_RUN, OperatorRelease

LONG = 600.0  # timeout in seconds for steps that normally take up to a minute
PAIRS = [{"base": "ETH", "quote": "USDC", "tickSize": "0.01", "lotSize": "0.001"}]
# For tests that name the leader: with the default timeout, a short stall of the machine causes an election.
STEADY_LEADER = {"electionTimeout": "3s"}
# Puts three members on different cluster nodes, and still allows five members, or three on two nodes.
EVENLY = {
    "topologySpreadConstraints": [{"topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule"}]
}

Resource = dict[str, Any]


class GroupUnderTest:
    """A group in ``namespace``, which defaults to the namespace of the operator."""

    def __init__(self, operator: OperatorRelease, name: str, namespace: str = "") -> None:
        self.api: ApiClient = operator.api
        self.namespace = namespace or operator.namespace
        self.image = operator.image
        self.name = name
        self.groups = Groups(operator.api, self.namespace)
        self.core = client.CoreV1Api(operator.api)
        self.apps = client.AppsV1Api(operator.api)

    async def create(self, **spec: Any) -> None:
        """Create the group with the given fields of the spec.

        By default it has one pair, unused claims are deleted, the pods have the label ``TEST_RUN``, and rolling updates
        do not pause between pods.
        """
        asked: dict[str, Any] = {"pairs": PAIRS, "minReady": "0s", **spec}
        asked["storage"] = {"size": "1Gi", "retention": "Delete", **spec.get("storage", {})}
        asked["pod"] = {"labels": {TEST_RUN: self.namespace}, **spec.get("pod", {})}
        await self.groups.create(self.name, asked)

    async def change(self, **spec: Any) -> None:
        await self.groups.change(self.name, spec)

    async def scale(self, replicas: int) -> None:
        await self.groups.scale(self.name, replicas)

    async def delete(self) -> None:
        """Delete the group if it exists, and wait until it is gone."""
        custom = client.CustomObjectsApi(self.api)
        where = (names.API_GROUP, names.API_VERSION, self.namespace, names.PLURAL, self.name)
        try:
            await custom.delete_namespaced_custom_object(*where, _request_timeout=SECONDS)
        except ApiException as error:
            if error.status != 404:
                raise
        await eventually(self._is_gone, "the group is gone", LONG)

    async def get(self) -> Resource:
        return await self.groups.get(self.name)

    async def status(self) -> dict[str, Any]:
        found: dict[str, Any] = (await self.get()).get("status") or {}
        return found

    async def leader(self) -> str:
        """Wait for a leader and return the name of its pod."""
        found = await self.until("has a leader", lambda resource: "leader" in resource["status"])
        return str(found["status"]["leader"])

    async def pods(self) -> dict[str, client.V1Pod]:
        """Return the members' pods by name, including terminating ones."""
        selector = ",".join(f"{key}={value}" for key, value in names.selector(self.name).items())
        found = await self.core.list_namespaced_pod(self.namespace, label_selector=selector, _request_timeout=SECONDS)
        return {pod.metadata.name: pod for pod in found.items}

    async def uids(self) -> dict[str, str]:
        return {name: pod.metadata.uid for name, pod in (await self.pods()).items()}

    async def claims(self) -> dict[str, client.V1PersistentVolumeClaim]:
        selector = ",".join(f"{key}={value}" for key, value in names.selector(self.name).items())
        found = await self.core.list_namespaced_persistent_volume_claim(
            self.namespace, label_selector=selector, _request_timeout=SECONDS
        )
        return {claim.metadata.name: claim for claim in found.items}

    async def stateful_set(self) -> client.V1StatefulSet:
        return await self.apps.read_namespaced_stateful_set(
            names.stateful_set(self.name), self.namespace, _request_timeout=SECONDS
        )

    async def secret(self, name: str) -> dict[str, bytes]:
        found = await self.core.read_namespaced_secret(name, self.namespace, _request_timeout=SECONDS)
        return {key: base64.b64decode(value) for key, value in (found.data or {}).items()}

    async def delete_pod(self, name: str) -> None:
        await self.core.delete_namespaced_pod(name, self.namespace, _request_timeout=SECONDS)

    async def kubectl(self, *arguments: str, seconds: float = LONG) -> str:
        """Run ``kubectl`` in the group's namespace. Raises CommandFailed."""
        return await run("kubectl", f"--namespace={self.namespace}", *arguments, seconds=seconds)

    # --- waiting ------------------------------------------------------------------------------------------------------

    async def until(self, what: str, holds: Callable[[Resource], bool], seconds: float = LONG) -> Resource:
        """Wait until the status belongs to the latest generation and ``holds`` is true. Return the resource."""
        last: Resource = {}

        async def holds_now() -> bool:
            nonlocal last
            last = await self.get()
            seen = (last.get("status") or {}).get("observedGeneration")
            return seen == last["metadata"]["generation"] and holds(last)

        try:
            await eventually(holds_now, f"{self.name} {what}", seconds, POLL_SECONDS)
        except TimeoutError as error:
            raise AssertionError(f"{error}; its status: {json.dumps(last.get('status'), indent=1)}") from None
        return last

    async def ready(self, replicas: int) -> Resource:
        """Wait until ``replicas`` members are ready and no change is in progress."""

        def is_ready(resource: Resource) -> bool:
            return (
                condition(resource, "Ready") == "True"
                and condition(resource, "Progressing") == "False"
                and resource["status"]["ready"] == f"{replicas}/{replicas}"
                and len(resource["status"]["members"]) == replicas
            )

        async with asyncio.timeout(2 * LONG):
            while True:
                resource = await self.until(f"is ready with {replicas} members and has converged", is_ready)
                up = {name for name, pod in (await self.pods()).items() if is_up(pod)}
                if up >= ids(resource["status"]).keys():  # otherwise the status is older than the loss of a pod
                    return resource
                await asyncio.sleep(POLL_SECONDS)

    async def replaced(self, pod: str, uid: str) -> None:
        """Wait until a pod with this name and a different uid is ready."""

        async def is_new() -> bool:
            found = (await self.pods()).get(pod)
            return found is not None and found.metadata.uid != uid and is_up(found)

        await eventually(is_new, f"{pod} was replaced and is ready", LONG, POLL_SECONDS)

    async def restarted(self, pod: str, restarts: int) -> None:
        """Wait until the pod is ready and its restart count exceeds ``restarts``."""

        async def has_restarted() -> bool:
            found = (await self.pods())[pod]
            return found.status.container_statuses[0].restart_count > restarts and is_up(found)

        await eventually(has_restarted, f"{pod} was restarted and is ready", LONG, POLL_SECONDS)

    async def first_replaced(self, uids: dict[str, str]) -> str:
        """Wait until one of the pods in ``uids`` is terminating or gone, and return its name."""
        gone: list[str] = []

        async def one_is_gone() -> bool:
            now = {
                name: pod.metadata.uid
                for name, pod in (await self.pods()).items()
                if not pod.metadata.deletion_timestamp
            }
            gone[:] = [name for name, uid in uids.items() if now.get(name) != uid]
            return bool(gone)

        await eventually(one_is_gone, "the first pod is deleted", LONG)
        return gone[0]

    async def move_leader_off(self, node: str) -> str:
        """Replace the leader's pod until a member on another cluster node leads, and return its name."""
        while True:
            pods = await self.pods()
            leader = str((await self.ready(len(pods)))["status"]["leader"])
            if pods[leader].spec.node_name != node:
                return leader
            await self.delete_pod(leader)
            await self.replaced(leader, pods[leader].metadata.uid)

    async def led_without(self, pod: str) -> Resource:
        """Wait until another member leads, and the status reports that ``pod`` is down."""
        return await self.until(
            f"has a leader and reports the loss of {pod}",
            lambda found: found["status"].get("leader") not in (None, pod) and pod in message(found, "Degraded"),
        )

    async def until_only(self, count: int, of: Callable[[], Awaitable[dict[str, Any]]]) -> None:
        """Wait until ``of``, which is ``pods`` or ``claims``, returns ``count`` objects."""

        async def are_gone() -> bool:
            return len(await of()) == count

        await eventually(are_gone, f"{count} are left of {self.name}'s {of.__name__}", LONG, POLL_SECONDS)

    async def _is_gone(self) -> bool:
        try:
            await self.get()
        except ApiException as error:
            if error.status == 404:
                return True
            raise
        return False


def condition(resource: Resource, type: str) -> str:
    """Return the status of a condition: "True", "False", "Unknown", or "" if it is missing."""
    found = [one for one in resource["status"].get("conditions", ()) if one["type"] == type]
    return str(found[0]["status"]) if found else ""


def reason(resource: Resource, type: str) -> str:
    found = [one for one in resource["status"].get("conditions", ()) if one["type"] == type]
    return str(found[0]["reason"]) if found else ""


def message(resource: Resource, type: str) -> str:
    found = [one for one in resource["status"].get("conditions", ()) if one["type"] == type]
    return str(found[0]["message"]) if found else ""


def ids(status: dict[str, Any]) -> dict[str, str]:
    """Return the id of each member by name."""
    return {member["name"]: member["id"] for member in status["members"]}


def is_up(pod: client.V1Pod) -> bool:
    """Return whether the pod is ready and not terminating."""
    conditions = pod.status.conditions or ()
    ready = any(one.type == "Ready" and one.status == "True" for one in conditions)
    return ready and pod.metadata.deletion_timestamp is None


def one_per_node(group: str) -> dict[str, Any]:
    """Return scheduling rules that forbid two members on one cluster node.

    Tests that remove a node need them. The default is only a preference, and a spread constraint counts only the
    remaining nodes.
    """
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {names.GROUP_LABEL: group}}}
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


@asynccontextmanager
async def quorum_watched(group: GroupUnderTest) -> AsyncIterator[list[str]]:
    """Poll the group, and yield a list that records each time the ready voters are fewer than a quorum.

    The voters are taken from the status, which is read before the pods. During a scale-down the pods may therefore be
    compared with the previous, larger configuration, but never the reverse.
    """
    violations: list[str] = []
    polls = 0

    async def poll() -> None:
        nonlocal polls
        while True:
            status = await group.status()
            pods = await group.pods()
            voters = [member["name"] for member in status.get("members", ()) if member["role"] in ("leader", "voter")]
            up = [name for name in voters if name in pods and is_up(pods[name])]
            if voters and len(up) < quorum(len(voters)):
                violations.append(f"voters: {', '.join(voters)}; ready: {', '.join(up) or 'none'}")
            polls += 1
            await asyncio.sleep(POLL_SECONDS)

    watching = asyncio.create_task(poll())
    try:
        yield violations
        if watching.done():
            watching.result()
        assert polls, "the group was never polled"
    finally:
        watching.cancel()
        await asyncio.gather(watching, return_exceptions=True)
