"""Objects of the API server are converted to observations."""

from __future__ import annotations

import base64
import traceback
from typing import Any

import pytest

from orderbook_operator.api import names
from orderbook_operator.api.objects import Manifest
from orderbook_operator.policy.actions import CreateSecret, ReplaceSecret
from orderbook_operator.policy.from_manifests import (
    InvalidObject,
    creation_errors,
    epoch,
    is_owned,
    last_warning,
    parse_claims,
    parse_identity,
    parse_pods,
    parse_revisions,
    parse_secret,
    parse_stateful_set,
    volumes_on_lost_nodes,
)
from orderbook_operator.policy.observation import Identity
from support.operator.resources import ARCHIVE_KEY

KEY = b"c0ffee"
RUNNING = {"state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}}}
HOST, ZONE = "kubernetes.io/hostname", "topology.kubernetes.io/zone"


def pod(name: str = "eth-0", node: str = "node-1", **status: Any) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": name,
            "uid": f"uid-{name}",
            "resourceVersion": "7",
            "creationTimestamp": "2026-01-01T00:00:10Z",
            "labels": {"controller-revision-hash": "eth-5d4f"},
            "annotations": {names.TEMPLATE: "0123456789abcdef"},
        },
        "spec": {"nodeName": node, "containers": [{"name": "node", "image": "example/orderbook:1"}]},
        "status": status,
    }


def claim(ordinal: int = 0, selected: str = "", **labels: str) -> dict[str, Any]:
    annotations = {"volume.kubernetes.io/selected-node": selected} if selected else {}
    name = f"data-eth-{ordinal}"
    return {
        "metadata": {"name": name, "uid": name, "resourceVersion": "9", "labels": labels, "annotations": annotations},
        "spec": {"resources": {"requests": {"storage": "4Gi"}}, "volumeName": f"pv-{ordinal}"},
        "status": {"phase": "Bound", "capacity": {"storage": "4Gi"}},
    }


def node(ready: str = "True", zone: str = "zone-1") -> dict[str, Any]:
    labels = {"topology.kubernetes.io/zone": zone} if zone else {}
    return {"metadata": {"labels": labels}, "status": {"conditions": [{"type": "Ready", "status": ready}]}}


def volume(*terms: dict[str, list[str]]) -> dict[str, Any]:
    """Return a volume. Each term contains labels of nodes that can mount it."""
    wanted = [
        {"matchExpressions": [{"key": key, "operator": "In", "values": values} for key, values in term.items()]}
        for term in terms
    ]
    return {"spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": wanted}}}}


def test_a_running_pod_is_parsed() -> None:
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:20Z"}
    conditions = [ready, {"type": "PodScheduled", "status": "True"}]
    raw = pod(
        podIP="10.0.0.7", conditions=conditions, containerStatuses=[{"name": "node", "restartCount": 2, **RUNNING}]
    )
    (seen,) = parse_pods([raw], "eth", {"node-1": node()})
    assert (seen.name, seen.ordinal, seen.uid, seen.resource_version) == ("eth-0", 0, "uid-eth-0", "7")
    assert (seen.revision, seen.template, seen.image) == ("eth-5d4f", "0123456789abcdef", "example/orderbook:1")
    assert (seen.ready, seen.running, seen.terminating, seen.waiting) == (True, True, False, "")
    assert (seen.address, seen.node, seen.node_exists, seen.node_ready, seen.zone) == (
        "10.0.0.7", "node-1", True, True, "zone-1",
    )  # fmt: skip
    assert seen.created == epoch("2026-01-01T00:00:10Z") == 1767225610.0
    assert seen.ready_changed == seen.created + 10
    assert seen.restarts == 2


@pytest.mark.parametrize(
    ("status", "waiting"),
    [
        (
            {"containerStatuses": [{"name": "node", "state": {"waiting": {"reason": "ImagePullBackOff"}}}]},
            "ImagePullBackOff",
        ),
        ({"containerStatuses": [{"name": "node", "state": {"terminated": {"reason": "OOMKilled"}}}]}, "OOMKilled"),
        ({"containerStatuses": [{"name": "node", "state": {"terminated": {}}}]}, "Terminated"),
        ({"containerStatuses": [{"name": "sidecar", **RUNNING}]}, ""),
        ({"conditions": [{"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}]}, "Unschedulable"),
        ({}, ""),
    ],
)
def test_the_reason_why_a_container_is_not_running_is_parsed(status: dict[str, Any], waiting: str) -> None:
    (seen,) = parse_pods([pod(**status)], "eth", {})
    assert not seen.running
    assert seen.waiting == waiting


def test_missing_failed_and_unknown_cluster_nodes_are_different() -> None:
    known: dict[str, Manifest | None] = {"node-1": None, "node-2": node("Unknown")}
    gone, down, unknown = parse_pods(
        [pod("eth-0", "node-1"), pod("eth-1", "node-2"), pod("eth-2", "node-3")], "eth", known
    )
    assert (gone.node_exists, gone.node_ready) == (False, False)
    assert (down.node_exists, down.node_ready) == (True, False)
    assert (unknown.node_exists, unknown.node_ready, unknown.zone) == (True, True, "")


def test_pods_and_claims_of_members_are_ordered_by_ordinal() -> None:
    pods = [pod("eth-10"), pod("eth-2"), pod("eth-test"), pod("other-0")]
    assert [seen.ordinal for seen in parse_pods(pods, "eth", {})] == [2, 10]
    others = {**claim(), "metadata": {**claim()["metadata"], "name": "backup-eth-0"}}
    assert [seen.ordinal for seen in parse_claims([claim(3), others, claim(1)], "eth", {}, {})] == [1, 3]


@pytest.mark.parametrize(
    ("volumes", "pinned"),
    [
        pytest.param({"pv-0": volume({HOST: ["node-1"]})}, "node-1", id="a disk of one machine"),
        pytest.param({"pv-0": volume({HOST: ["node-1"], ZONE: ["a"]})}, "node-1", id="a disk of one machine in a zone"),
        pytest.param({"pv-0": volume({ZONE: ["a"]})}, "", id="a cloud's disk, for any machine of its zone"),
        pytest.param({"pv-0": {"spec": {}}}, "", id="a volume for any machine"),
        pytest.param(
            {"pv-0": volume({"driver.example/node": ["node-1"]})}, "node-1", id="under its driver's own label"
        ),
        pytest.param({"pv-0": volume({HOST: ["node-1", "node-2"]})}, "", id="a disk of two machines"),
        pytest.param({"pv-0": volume({HOST: ["node-1"]}, {ZONE: ["a"]})}, "", id="a disk of a machine, or of a zone"),
        pytest.param({"pv-0": volume({HOST: ["node-2"]})}, "", id="a disk of another machine than the claim notes"),
        pytest.param({"pv-0": None}, "", id="a volume that isn't there"),
        pytest.param({}, "", id="a volume that can't be read"),
    ],
)
def test_the_only_node_that_can_mount_a_volume_is_found(volumes: dict[str, Manifest | None], pinned: str) -> None:
    """The scheduler notes a node on every claim, even if others can mount the volume."""
    (seen,) = parse_claims([claim(selected="node-1")], "eth", {"node-1": None}, volumes)
    assert seen.node == pinned
    assert seen.node_exists is (pinned == "")


@pytest.mark.parametrize(
    ("nodes", "asked"),
    [
        pytest.param({"node-1": None}, {"pv-0"}, id="gone"),
        pytest.param({"node-1": node("Unknown")}, {"pv-0"}, id="down"),
        pytest.param({"node-1": node()}, set(), id="up"),
        pytest.param({}, set(), id="unknown"),
    ],
)
def test_only_volumes_on_lost_nodes_are_read(nodes: dict[str, Manifest | None], asked: set[str]) -> None:
    unbound = {**claim(1, selected="node-1"), "spec": {}}
    assert volumes_on_lost_nodes([claim(selected="node-1"), unbound, claim(2)], nodes) == asked


def test_size_and_former_member_of_a_claim_are_parsed() -> None:
    (seen,) = parse_claims([claim(**{names.RETIRED: "77"})], "eth", {}, {})
    assert (seen.requested, seen.capacity, seen.bound, seen.retired, seen.resource_version) == (
        "4Gi", "4Gi", True, "77", "9",
    )  # fmt: skip


def stateful_set(**status: Any) -> dict[str, Any]:
    template = {"metadata": {"annotations": {names.TEMPLATE: "0123456789abcdef"}}}
    spec = {"replicas": 3, "template": template, "ordinals": {"start": 2}}
    return {"metadata": {"uid": "sts", "generation": 4}, "spec": spec, "status": status}


def test_a_stateful_set_is_current_when_its_controller_has_processed_the_spec() -> None:
    seen = parse_stateful_set(stateful_set(observedGeneration=4, updateRevision="eth-2"))
    assert (seen.current, seen.update_revision, seen.replicas, seen.first) == (True, "eth-2", 3, 2)
    assert not parse_stateful_set(stateful_set(observedGeneration=3, updateRevision="eth-1")).current
    assert not parse_stateful_set(stateful_set()).current


def test_revisions_are_ordered_by_number() -> None:
    owner = [{"uid": "sts", "controller": True}]
    template = {"$patch": "replace", "spec": {"containers": []}}
    rows = [("eth-new", 2, owner), ("eth-old", 1, owner), ("other", 3, [{"uid": "another", "controller": True}])]
    raw = [
        {
            "metadata": {"name": name, "ownerReferences": by},
            "revision": number,
            "data": {"spec": {"template": template}},
        }
        for name, number, by in rows
    ]
    found = parse_revisions(raw, "sts")
    assert [(revision.name, revision.number) for revision in found] == [("eth-old", 1), ("eth-new", 2)]
    assert found[0].template == {"spec": {"containers": []}}


def test_the_owner_of_an_object_is_its_controller() -> None:
    def owned_by(**owner: Any) -> bool:
        return is_owned({"metadata": {"ownerReferences": [owner]}}, "ours")

    assert owned_by(uid="ours", controller=True)
    assert not owned_by(uid="ours")
    assert not owned_by(uid="another", controller=True)
    assert not is_owned({"metadata": {}}, "ours")


def identity(**data: bytes) -> dict[str, Any]:
    encoded = {key.replace("_", "-"): base64.b64encode(value).decode() for key, value in data.items()}
    encoded["archive.key"] = encoded.pop("archive-key", base64.b64encode(ARCHIVE_KEY).decode())
    metadata = {"name": "eth-identity", "namespace": "trading", "uid": "u", "resourceVersion": "3"}
    return {"metadata": metadata, "data": encoded}


def test_the_identity_is_parsed() -> None:
    seen = parse_identity(identity(key=b"secret", initial_size=b"3", incarnation=b"00ff\n"))
    assert seen == Identity("u", "3", b"secret", 3, "00ff", ARCHIVE_KEY)
    assert parse_identity(identity(key=b"secret", initial_size=b"3")).incarnation == ""


def test_errors_and_representations_contain_no_secrets() -> None:
    """The key and the size have been exchanged by mistake."""
    with pytest.raises(InvalidObject) as error:
        parse_identity(identity(key=b"3", initial_size=KEY))
    shown = [str(error.value), "".join(traceback.format_exception(error.value))]
    shown += [repr(parse_identity(identity(key=KEY, initial_size=b"3")))]
    shown += [repr(parse_secret(identity(key=KEY), ours=True))]
    shown += [repr(CreateSecret("eth-identity", {"key": KEY}))]
    shown += [repr(ReplaceSecret("eth-identity", {"key": KEY}, "u", "3"))]
    assert not [text for text in shown if KEY.decode() in text]


@pytest.mark.parametrize(
    ("data", "problem"),
    [
        ({"initial_size": b"3"}, "Secret trading/eth-identity has no key 'key'"),
        ({"key": b"secret"}, "Secret trading/eth-identity has no key 'initial-size'"),
        (
            {"key": b"secret", "initial_size": b"three"},
            "is invalid; it must contain key, initial-size",
        ),
        ({"key": b"secret", "initial_size": b"3", "archive_key": b"x"}, "archive.key .an Ed25519 key"),
        ({"key": b"", "initial_size": b"3"}, "an empty group key"),
        ({"key": b"secret", "initial_size": b"0"}, "an initial size below 1"),
        ({"key": b"secret", "initial_size": b"3", "incarnation": b"\xff"}, "is invalid"),
    ],
)
def test_an_invalid_identity_is_an_error_unless_it_is_being_deleted(data: dict[str, bytes], problem: str) -> None:
    with pytest.raises(InvalidObject, match=problem):
        parse_identity(identity(**data))
    assert parse_identity(identity(**data), whole=False).uid == "u"


def event(message: str, at: str, type: str = "Warning") -> Manifest:
    return {"metadata": {"name": "e"}, "message": message, "lastTimestamp": f"2026-01-01T00:00:{at}Z", "type": type}


def test_the_newest_creation_error_of_a_pod_is_used() -> None:
    quota = 'pods "eth-1" is forbidden: exceeded quota: desk'
    events = [
        event(f"create Pod eth-1 in StatefulSet eth failed error: {quota}", "30"),
        event("create Pod eth-1 in StatefulSet eth failed error: an older one", "10"),
        event("create Pod eth-2 in StatefulSet eth failed error: over by now", "10"),
        event("create Pod eth-2 in StatefulSet eth successful", "20", "Normal"),
        event("create Claim data-eth-1 Pod eth-1 in StatefulSet eth success", "40", "Normal"),
        {"metadata": {"name": "e", "creationTimestamp": "2026-01-01T00:00:50Z"}},
    ]
    assert creation_errors(events) == {"eth-1": quota}


def test_the_newest_warning_of_a_claim_is_used() -> None:
    events = [event("the second", "20"), event("the first", "10"), event("waits for a pod", "30", "Normal")]
    assert (last_warning(events), last_warning(events[2:])) == ("the second", "")


def test_the_smallest_initial_size_is_one() -> None:
    assert parse_identity(identity(key=b"k", initial_size=b"1")).initial_size == 1
    with pytest.raises(InvalidObject, match="below 1"):
        parse_identity(identity(key=b"k", initial_size=b"0"))
