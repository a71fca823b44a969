"""Observations of a group, over HTTP."""

from __future__ import annotations

import base64
import time
from collections.abc import AsyncIterator, Mapping
from contextlib import AsyncExitStack
from dataclasses import replace
from typing import Any

import pytest
import pytest_asyncio

from orderbook_operator.api import names
from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.controller.cluster import CLAIM, STATEFUL_SET, Cluster, Kind, Unreachable
from orderbook_operator.controller.nodes import open_node_clients
from orderbook_operator.controller.observe import CACHE_SECONDS, ClusterCache, Observer
from orderbook_operator.policy.from_manifests import InvalidObject
from orderbook_operator.policy.observation import Member, ObservedSecret
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.operator import api_server, node_servers, resources
from support.operator.api_server import ApiServer, Faults
from support.operator.node_servers import NodeServer, member, status
from support.waiting import until

NAMESPACE = resources.NAMESPACE
INCARNATION = "ab" * 16
OWNER = {"uid": resources.UID, "controller": True}
PLURALS = {
    "Event": "events",
    "Pod": "pods",
    "PodDisruptionBudget": "poddisruptionbudgets",
    "Service": "services",
    "Secret": "secrets",
    "Node": "nodes",
    "PersistentVolume": "persistentvolumes",
    "PersistentVolumeClaim": "persistentvolumeclaims",
    "StatefulSet": "statefulsets",
    "ControllerRevision": "controllerrevisions",
    "ServiceMonitor": "servicemonitors",
}


class World:
    """The API server and the nodes of a group."""

    def __init__(self, server: ApiServer, parts: AsyncExitStack) -> None:
        self.server = server
        self.authority, self.trusted = node_servers.issue()
        self._parts = parts

    def put(self, kind: str, name: str, api_version: str = "v1", *, owned: bool = True, **more: Any) -> dict[str, Any]:
        metadata = {
            "name": name,
            "namespace": NAMESPACE,
            "labels": names.labels("eth"),
            **({"ownerReferences": [OWNER]} if owned else {}),
            **more.pop("metadata", {}),
        }
        if kind in ("Node", "PersistentVolume"):
            del metadata["namespace"]
        return self.server.put({"apiVersion": api_version, "kind": kind, "metadata": metadata, **more}, PLURALS[kind])

    def put_secret(self, name: str, data: Mapping[str, bytes], *, owned: bool = True, **metadata: Any) -> None:
        encoded = {key: base64.b64encode(value).decode() for key, value in data.items()}
        self.put("Secret", name, data=encoded, owned=owned, metadata=metadata)

    def put_secrets(self) -> None:
        identity = {"key": b"secret", "initial-size": b"3", "incarnation": INCARNATION.encode()}
        identity["archive.key"] = resources.ARCHIVE_KEY
        self.put_secret("eth-identity", identity, owned=False)
        self.put_secret("eth-authority", self.authority.data)
        self.put_secret("eth-credentials", self.trusted.data)

    def put_claim(self, ordinal: int, label: str, value: str) -> None:
        """Add the claim of a member on node-N, with a volume for nodes with this label."""
        wanted = [{"matchExpressions": [{"key": label, "operator": "In", "values": [value]}]}]
        affinity = {"required": {"nodeSelectorTerms": wanted}}
        self.put("PersistentVolume", f"pv-{ordinal}", owned=False, spec={"nodeAffinity": affinity})
        note = {"annotations": {"volume.kubernetes.io/selected-node": f"node-{ordinal}"}}
        spec = {"volumeName": f"pv-{ordinal}"}
        self.put("PersistentVolumeClaim", f"data-eth-{ordinal}", owned=False, metadata=note, spec=spec)

    def asked_for_volumes(self) -> list[str]:
        return [path for _, path, _ in self.server.requests if "/persistentvolumes" in path]

    async def start_node(self, ordinal: int, **fields: Any) -> NodeServer:
        """Add a pod with a running node."""
        node = await self._parts.enter_async_context(node_servers.running(self.trusted))
        name = f"eth-{ordinal}"
        node.documents["/v1/group"] = status(name, 10 + ordinal, incarnation=INCARNATION, **fields)
        node.documents["/v1/pairs"] = node_servers.market()
        container = {"name": "node", "state": {"running": {}}}
        self.put(
            "Pod",
            name,
            spec={"nodeName": f"node-{ordinal}", "containers": [{"name": "node"}]},
            status={"podIP": node.address, "containerStatuses": [container]},
        )
        return node


def raw_group(**spec: Any) -> dict[str, Any]:
    metadata = {"name": "eth", "namespace": NAMESPACE, "uid": resources.UID, "resourceVersion": "5"}
    return {"apiVersion": "orderbook.dev/v1alpha1", "kind": "OrderBookGroup", "metadata": metadata, "spec": spec}


@pytest_asyncio.fixture
async def parts() -> AsyncIterator[AsyncExitStack]:
    async with AsyncExitStack() as stack:
        yield stack


@pytest_asyncio.fixture
async def world(parts: AsyncExitStack) -> World:
    return World(await parts.enter_async_context(api_server.running()), parts)


@pytest_asyncio.fixture
async def cluster(world: World, parts: AsyncExitStack) -> Cluster:
    return await parts.enter_async_context(api_server.client(world.server, "operator"))


@pytest_asyncio.fixture
async def observer(cluster: Cluster, parts: AsyncExitStack) -> Observer:
    def failed(error: BaseException) -> None:
        raise error

    nodes = await parts.enter_async_context(open_node_clients(AsyncioRuntime(failed)))
    return Observer(
        cluster, nodes, ClusterCache(cluster), default_image="example/image", operator_namespace="operators"
    )


# --- objects ----------------------------------------------------------------------------------------------------------


async def test_pods_are_listed_after_the_stateful_set_was_read(
    world: World, cluster: Cluster, observer: Observer, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A recovery depends on it: the pods must be listed after their StatefulSet was reduced."""
    answered: list[str] = []
    select = cluster.select

    async def slowly(kind: Kind, *where: Any) -> Any:
        begun, found = len(answered), await select(kind, *where)
        if kind is STATEFUL_SET:
            await until(lambda: len(world.server.requests) > 5)  # all other requests were sent
        answered.append(f"{kind.plural} after {answered[:begun]}")
        return found

    monkeypatch.setattr(cluster, "select", slowly)
    await observer.observe(raw_group())
    (pods,) = [one for one in answered if one.startswith("pods")]
    assert "statefulsets" in pods


async def test_a_new_group_has_no_objects(observer: Observer) -> None:
    observed = (await observer.observe(raw_group())).observed
    assert (observed.objects, observed.pods, observed.claims, observed.revisions, observed.stateful_set) == (
        {},
        (),
        (),
        (),
        None,
    )
    assert (observed.identity, observed.authority, observed.credentials, observed.foreign) == (None, None, None, ())
    assert (observed.group, observed.nodes) == (None, {})
    assert observed.leader_error == "the Secret eth-authority is missing or belongs to another owner"
    assert (observed.default_image, observed.operator_namespace, observed.has_service_monitors) == (
        "example/image",
        "operators",
        False,
    )
    assert time.time() - 60 < observed.now <= time.time()


async def test_objects_of_the_group_are_found(world: World, observer: Observer) -> None:
    template = {"metadata": {"annotations": {names.TEMPLATE: "t1"}}}
    made = world.put("StatefulSet", "eth", "apps/v1", spec={"replicas": 3, "template": template}, status={})
    world.put("Service", "eth-peers")
    world.put("Service", "eth-left-over")
    owner = {"ownerReferences": [{"uid": made["metadata"]["uid"], "controller": True}]}
    data = {"spec": {"template": {}}}
    world.put("ControllerRevision", "eth-1", "apps/v1", metadata=owner, data=data, revision=1)
    observed = (await observer.observe(raw_group())).observed
    assert set(observed.objects) == {
        ObjectKey("apps/v1", "StatefulSet", "eth"),
        ObjectKey("v1", "Service", "eth-peers"),
        ObjectKey("v1", "Service", "eth-left-over"),
    }
    assert observed.stateful_set is not None
    assert (observed.stateful_set.uid, observed.stateful_set.template) == (made["metadata"]["uid"], "t1")
    assert [revision.name for revision in observed.revisions] == ["eth-1"]
    assert observed.foreign == ()


async def test_an_object_of_another_owner_with_a_needed_name_is_foreign(world: World, observer: Observer) -> None:
    """With and without the group's labels, and if it belonged to an earlier resource."""
    world.put("Service", "eth-peers", metadata={"labels": {}}, owned=False)
    before = {"ownerReferences": [{"uid": "the one before", "controller": True}]}
    world.put("StatefulSet", "eth", "apps/v1", metadata=before, spec={"template": {"metadata": {}}})
    world.put_secret("eth-identity", {"key": b"theirs"}, owned=False, labels={})
    world.put_secret("eth-authority", {}, **before)
    observed = (await observer.observe(raw_group())).observed
    assert observed.foreign == (
        ObjectKey("apps/v1", "StatefulSet", "eth"),
        ObjectKey("v1", "Secret", "eth-authority"),
        ObjectKey("v1", "Secret", "eth-identity"),
        ObjectKey("v1", "Service", "eth-peers"),
    )
    assert observed.stateful_set is None
    assert observed.identity is None
    assert observed.authority is not None
    assert not observed.authority.ours
    assert ObjectKey("v1", "Service", "eth-peers") in observed.objects


async def test_a_claim_of_another_owner_is_foreign(world: World, observer: Observer) -> None:
    world.put("PersistentVolumeClaim", "data-eth-0", owned=False, spec={})
    for ordinal in (1, 3):
        world.put("PersistentVolumeClaim", f"data-eth-{ordinal}", owned=False, spec={}, metadata={"labels": {}})
    assert (await observer.observe(raw_group())).observed.foreign == (CLAIM.key("data-eth-1"),)


@pytest.mark.parametrize(
    ("history", "kinds"),
    [
        ({}, ["PersistentVolumeClaim"]),
        ({"databaseSecret": "database"}, []),
        ({"databaseSecret": "database", "replicas": 2}, ["PodDisruptionBudget"]),
    ],
)
async def test_only_names_that_an_add_on_uses_can_be_taken(
    world: World, observer: Observer, history: dict[str, Any], kinds: list[str]
) -> None:
    world.put("PersistentVolumeClaim", "eth-history", owned=False, spec={}, metadata={"labels": {}})
    world.put("PodDisruptionBudget", "eth-history", "policy/v1", owned=False, metadata={"labels": {}})
    assert [key.kind for key in (await observer.observe(raw_group(history=history))).observed.foreign] == kinds


async def test_a_claim_that_is_created_during_the_observation_is_not_foreign(
    world: World, observer: Observer, monkeypatch: pytest.MonkeyPatch
) -> None:
    select = Cluster.select

    async def select_and_create(cluster: Cluster, kind: Kind, *arguments: Any) -> list[Any]:
        found = await select(cluster, kind, *arguments)
        if kind is CLAIM:
            world.put("PersistentVolumeClaim", "data-eth-0", owned=False, spec={})
        return found

    monkeypatch.setattr(Cluster, "select", select_and_create)
    assert (await observer.observe(raw_group())).observed.foreign == ()


async def test_the_certificates_of_the_user_are_those_that_pods_mount(world: World, observer: Observer) -> None:
    """The spec may already name another one."""
    world.put_secret("old", {"tls.crt": b"old"}, labels={})
    world.put_secret("new", {"tls.crt": b"new"}, labels={})
    volumes = [{"name": "client-certificate", "secret": {"secretName": "old"}}]
    world.put("Pod", "eth-0", spec={"containers": [{"name": "node"}], "volumes": volumes})
    snapshot = await observer.observe(raw_group(tls={"secret": "new"}))
    assert (snapshot.own_certificates, snapshot.observed.may_mount_certificate) == (b"old", False)
    world.put_secret("new", {"tls.crt": b"new"}, labels={names.MOUNTABLE: "true"})
    snapshot = await observer.observe(raw_group(tls={"secret": "new"}))
    assert (snapshot.own_certificates, snapshot.observed.may_mount_certificate) == (b"old", True)
    world.put_secret("btc-authority", {}, labels={**names.labels("btc"), names.MOUNTABLE: "true"})
    assert not (await observer.observe(raw_group(tls={"secret": "btc-authority"}))).observed.may_mount_certificate


async def test_the_secrets_of_archives_must_be_labelled(world: World, observer: Observer) -> None:
    world.put_secret("writer", {}, labels={names.MOUNTABLE: "true"})
    world.put_secret("reader", {}, labels={})
    source = {"restore": {"url": "s3://old", "secret": "reader", "unverified": True}}
    snapshot = await observer.observe(raw_group(archive={"url": "s3://new", "secret": "writer"}, bootstrap=source))
    assert (snapshot.observed.mountable_secrets, snapshot.observed.missing_secrets) == ({"writer"}, set())


async def test_a_missing_secret_is_not_mountable(world: World, observer: Observer) -> None:
    observed = (await observer.observe(raw_group(fix={"keysSecret": "api-keys"}))).observed
    assert (observed.mountable_secrets, observed.missing_secrets) == (set(), {"api-keys"})


async def test_errors_of_missing_pods_and_volumes_are_read_from_events(world: World, observer: Observer) -> None:
    def add_event(name: str, uid: str, message: str) -> None:
        about = {"type": "Warning", "involvedObject": {"uid": uid}, "message": message}
        world.put("Event", name, owned=False, metadata={"labels": {}}, **about)

    add_event("a", "uid-eth", "create Pod eth-1 in StatefulSet eth failed error: exceeded quota")
    add_event("b", "uid-data-eth-0", 'storageclass.storage.k8s.io "fats" not found')
    add_event("c", "uid-data-eth-1", "of a claim that has a volume")
    world.put("StatefulSet", "eth", "apps/v1", spec={"replicas": 2, "template": {"metadata": {}}}, status={})
    world.put("Pod", "eth-0", spec={"containers": [{"name": "node"}]})
    world.put("PersistentVolumeClaim", "data-eth-0", spec={})
    world.put("PersistentVolumeClaim", "data-eth-1", spec={"volumeName": "pv-1"})
    observed = (await observer.observe(raw_group())).observed
    assert observed.errors == {"eth-1": "exceeded quota", "data-eth-0": 'storageclass.storage.k8s.io "fats" not found'}
    world.put("Pod", "eth-1", spec={"containers": [{"name": "node"}]})
    world.put("PersistentVolumeClaim", "data-eth-0", spec={"volumeName": "pv-0"})
    asked = len([path for _, path, _ in world.server.requests if path.endswith("/events")])
    assert (await observer.observe(raw_group())).observed.errors == {}
    assert len([path for _, path, _ in world.server.requests if path.endswith("/events")]) == asked


async def test_other_objects_with_the_label_are_ignored(world: World, observer: Observer) -> None:
    world.put("Service", "dashboards", owned=False)
    observed = (await observer.observe(raw_group())).observed
    assert not observed.objects


async def test_secrets_are_read_by_name(world: World, observer: Observer) -> None:
    world.put_secrets()
    await observer.observe(raw_group())
    asked = [path for _, path, _ in world.server.requests if "/secrets" in path]
    front = f"/api/v1/namespaces/{NAMESPACE}/secrets"
    assert sorted(asked) == [f"{front}/eth-{name}" for name in ("addons", "authority", "credentials", "identity")]


async def test_an_invalid_identity_is_an_error_unless_the_group_is_being_deleted(
    world: World, observer: Observer
) -> None:
    world.put_secret("eth-identity", {"key": b"secret"}, owned=False)
    with pytest.raises(InvalidObject, match="Secret trading/eth-identity has no key 'initial-size'"):
        await observer.observe(raw_group())
    going = raw_group()
    going["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    assert (await observer.observe(going)).observed.identity is not None


async def test_an_observation_fails_without_the_api_server(world: World, observer: Observer) -> None:
    world.server.fail("", Faults(refused=503))
    with pytest.raises(Unreachable):
        await observer.observe(raw_group())


# --- cluster nodes, volumes and monitors ------------------------------------------------------------------------------


async def test_cluster_nodes_are_cached(world: World, cluster: Cluster) -> None:
    now = [0.0]
    around = ClusterCache(cluster, clock=lambda: now[0])
    world.put("Node", "node-1")
    known = await around.nodes({"node-1", "node-2"})
    assert known["node-1"] is not None
    assert known["node-2"] is None
    del world.server.objects["/api/v1/nodes/node-1"]
    assert (await around.nodes({"node-1"}))["node-1"] is not None
    now[0] = CACHE_SECONDS + 1
    assert await around.nodes({"node-1"}) == {"node-1": None}


async def test_an_operator_works_without_permission_to_read_nodes(world: World, cluster: Cluster) -> None:
    world.server.fail("", Faults(refused=403, reason="Forbidden"))
    around = ClusterCache(cluster)
    assert await around.nodes({"node-1"}) == {}
    asked = len(world.server.requests)
    assert await around.nodes({"node-1", "node-2"}) == {}
    assert len(world.server.requests) == asked
    assert await ClusterCache(cluster, may_read_nodes=False).nodes({"node-1"}) == {}
    assert len(world.server.requests) == asked


async def test_a_volume_is_lost_only_if_no_other_node_can_mount_it(world: World, observer: Observer) -> None:
    world.put_claim(0, "kubernetes.io/hostname", "node-0")
    world.put_claim(1, "topology.kubernetes.io/zone", "a")
    local, movable = (await observer.observe(raw_group())).observed.claims
    assert (local.node, local.node_exists) == ("node-0", False)
    assert (movable.node, movable.node_exists) == ("", True)
    await observer.observe(raw_group())
    assert len(world.asked_for_volumes()) == 2, "volumes are cached"


async def test_volumes_are_read_only_if_their_node_is_down(world: World, observer: Observer) -> None:
    world.put("Node", "node-0", status={"conditions": [{"type": "Ready", "status": "True"}]})
    world.put_claim(0, "kubernetes.io/hostname", "node-0")
    await observer.observe(raw_group())
    assert not world.asked_for_volumes()


async def test_without_permission_to_read_volumes_none_is_lost(world: World, observer: Observer) -> None:
    world.put_claim(0, "kubernetes.io/hostname", "node-0")
    world.server.fail("", Faults(refused=403, reason="Forbidden", part="/persistentvolumes"))
    for _ in range(2):
        (claim,) = (await observer.observe(raw_group())).observed.claims
        assert (claim.node, claim.node_exists) == ("", True)
    assert len(world.asked_for_volumes()) == 1


async def test_service_monitors_are_read_if_the_cluster_has_this_kind(
    world: World, cluster: Cluster, observer: Observer
) -> None:
    resource = {"name": "servicemonitors", "kind": "ServiceMonitor"}
    world.server.objects["/apis/monitoring.coreos.com/v1"] = {"resources": [resource]}
    world.put("ServiceMonitor", "eth", "monitoring.coreos.com/v1")
    observed = (await observer.observe(raw_group())).observed
    assert observed.has_service_monitors
    assert ObjectKey("monitoring.coreos.com/v1", "ServiceMonitor", "eth") in observed.objects


# --- nodes ------------------------------------------------------------------------------------------------------------


def leading(*members: dict[str, Any], **fields: Any) -> dict[str, Any]:
    configuration = {"index": 12, "committed": True, "joint": False, "members": list(members)}
    return {"role": "leader", "configuration": configuration, **fields}


async def test_the_group_is_read_from_its_leader(world: World, observer: Observer) -> None:
    world.put_secrets()
    await world.start_node(0)
    await world.start_node(1, **leading(member("eth-0", 10), member("eth-1", 11)))
    snapshot = await observer.observe(raw_group())
    assert set(snapshot.observed.nodes) == {"eth-0", "eth-1"}
    assert snapshot.observed.group is not None
    assert snapshot.observed.group.leader == Member("eth-1", 11)
    assert snapshot.observed.leader_error == ""
    assert set(snapshot.addresses) == {"eth-0", "eth-1"}


async def test_a_node_without_an_answer_is_left_out(world: World, observer: Observer) -> None:
    world.put_secrets()
    broken = await world.start_node(0)
    broken.statuses["/v1/group"] = 500
    await world.start_node(1, **leading(member("eth-1", 11)))
    observed = (await observer.observe(raw_group())).observed
    assert set(observed.nodes) == {"eth-1"}
    assert observed.group is not None


async def test_a_leader_without_a_quorum_is_not_accepted(world: World, observer: Observer) -> None:
    """It claims to lead, but cannot confirm it."""
    world.put_secrets()
    lonely = await world.start_node(0, **leading(member("eth-0", 10)))
    lonely.documents["/v1/group"]["role"] = "leader"
    lonely.statuses["/v1/pairs"] = 503
    observed = (await observer.observe(raw_group())).observed
    assert set(observed.nodes) == {"eth-0"}
    assert observed.group is None
    assert observed.leader_error.startswith("eth-0 claims to lead but cannot confirm it")


async def test_of_two_leaders_the_one_with_the_higher_term_is_asked_first(world: World, observer: Observer) -> None:
    world.put_secrets()
    old = await world.start_node(0, **leading(member("eth-0", 10), term=3))
    new = await world.start_node(1, **leading(member("eth-1", 11), term=4))
    group = (await observer.observe(raw_group())).observed.group
    assert group is not None
    assert group.leader.name == "eth-1"
    new.statuses["/v1/pairs"] = 503
    group = (await observer.observe(raw_group())).observed.group
    assert group is not None
    assert group.leader.name == "eth-0"
    assert old.requests


async def test_errors_of_nodes_are_reported_without_a_leader(world: World, observer: Observer) -> None:
    world.put_secrets()
    await world.start_node(0)
    broken = await world.start_node(1)
    broken.statuses["/v1/group"] = 500
    observed = (await observer.observe(raw_group())).observed
    assert observed.group is None
    assert observed.leader_error == "no node is the leader; eth-1: the test says so"


async def test_pods_that_are_not_running_are_not_queried(world: World, observer: Observer) -> None:
    world.put_secrets()
    world.put("Pod", "eth-0", spec={"containers": [{"name": "node"}]}, status={"podIP": "127.0.0.1"})
    observed = (await observer.observe(raw_group())).observed
    assert observed.leader_error == "no node is running"


# --- converged groups -------------------------------------------------------------------------------------------------


async def test_a_converged_group_is_checked_with_one_strong_read(world: World, observer: Observer) -> None:
    world.put_secrets()
    leader = await world.start_node(0, **leading(member("eth-0", 10)))
    follower = await world.start_node(1)
    snapshot = await observer.observe(raw_group())
    for asked in (world.server.requests, leader.requests, follower.requests):
        asked.clear()
    leader.documents["/v1/group"]["term"] = 9
    again = await observer.refresh(snapshot)
    assert again is not None
    assert again.observed.group is not None
    assert again.observed.group.term == 9
    assert again.observed.now >= snapshot.observed.now
    assert [(path, query) for _, path, query, _ in leader.requests] == [("/v1/group", {"consistency": "strong"})]
    assert not world.server.requests
    assert not follower.requests


@pytest.mark.parametrize("code", [503, 401, 500])
async def test_a_full_observation_follows_when_the_leader_has_changed(
    world: World, observer: Observer, code: int
) -> None:
    world.put_secrets()
    leader = await world.start_node(0, **leading(member("eth-0", 10)))
    snapshot = await observer.observe(raw_group())
    leader.statuses["/v1/group"] = code
    assert await observer.refresh(snapshot) is None
    leader.statuses.clear()
    leader.documents["/v1/group"]["role"] = "follower"
    assert await observer.refresh(snapshot) is None
    assert await observer.refresh(replace(snapshot, observed=replace(snapshot.observed, group=None))) is None
    assert await observer.refresh(replace(snapshot, observed=replace(snapshot.observed, authority=None))) is None
    assert isinstance(snapshot.observed.authority, ObservedSecret)
