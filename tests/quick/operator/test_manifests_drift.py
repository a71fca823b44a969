"""Differences between objects and their manifests."""

from __future__ import annotations

import copy
import json
from typing import Any

import pytest

from orderbook_operator import manifests
from orderbook_operator.api.objects import Difference
from orderbook_operator.manifests import Drift, differences, drift
from orderbook_operator.manifests.compare import is_foreign
from support.operator.resources import group

ENV = ("f:spec", "f:template", "f:spec", "f:containers", 'k:{"name":"node"}', "f:env")


def fields(*paths: tuple[str, ...]) -> dict[str, Any]:
    """Return fields in the format of ``managedFields``."""
    root: dict[str, Any] = {}
    for path in paths:
        at = root
        for step in path:
            at = at.setdefault(step, {})
    return root


def entry(manager: str, operation: str, owned_fields: dict[str, Any], subresource: str = "") -> dict[str, Any]:
    of = {"subresource": subresource} if subresource else {}
    return {"manager": manager, "operation": operation, "fieldsType": "FieldsV1", "fieldsV1": owned_fields, **of}


DESIRED = manifests.stateful_set(group({"resources": {"limits": {"cpu": "1500m", "memory": "1Gi"}}}), "image:1", 3)
OURS = entry("orderbook-operator", "Apply", fields(("f:spec", "f:replicas"), ("f:metadata", "f:labels")))


@pytest.fixture
def live() -> dict[str, Any]:
    """Return an object with the defaults and the formatting of the API server."""
    found = copy.deepcopy(DESIRED)
    found["metadata"] |= {"uid": "u", "resourceVersion": "9", "managedFields": [OURS]}
    found["metadata"]["annotations"] = {"somebody.example.com/note": "x"}
    found["spec"] |= {"revisionHistoryLimit": 10}
    pod = found["spec"]["template"]["spec"]
    pod |= {"dnsPolicy": "ClusterFirst", "restartPolicy": "Always"}
    (node,) = pod["containers"]
    node["resources"]["limits"] = {"cpu": "1.5", "memory": "1024Mi"}
    node["startupProbe"] |= {"successThreshold": 1}
    node["startupProbe"]["httpGet"] |= {"scheme": "HTTP"}
    node["env"].reverse()
    found["spec"]["volumeClaimTemplates"][0] |= {"kind": "PersistentVolumeClaim", "status": {"phase": "Pending"}}
    found["status"] = {"replicas": 3}
    return found


def node_of(live: dict[str, Any]) -> dict[str, Any]:
    (node,) = live["spec"]["template"]["spec"]["containers"]
    return node  # type: ignore[no-any-return]


def test_defaults_of_the_api_server_are_no_difference(live: dict[str, Any]) -> None:
    assert drift(DESIRED, live) is None


def test_a_changed_value_is_reported_with_its_path(live: dict[str, Any]) -> None:
    live["spec"]["replicas"] = 5
    node_of(live)["image"] = "image:2"
    node_of(live)["resources"]["limits"]["cpu"] = "2"
    assert drift(DESIRED, live) == Drift(
        (
            "spec.replicas",
            "spec.template.spec.containers[node].image",
            "spec.template.spec.containers[node].resources.limits.cpu",
        ),
        (),
    )


def test_removed_values_are_reported(live: dict[str, Any]) -> None:
    del live["metadata"]["labels"]["app.kubernetes.io/name"]
    node_of(live)["env"] = [row for row in node_of(live)["env"] if row["name"] != "ORDERBOOK_LOG"]
    found = drift(DESIRED, live)
    assert found is not None
    assert set(found.fields) == {
        "metadata.labels.app.kubernetes.io/name",
        "spec.template.spec.containers[node].env[ORDERBOOK_LOG]",
    }


@pytest.mark.parametrize(("wanted", "found"), [(True, 1), (1, True), (1, "1"), ("1", 1), (3, None)])
def test_values_of_different_types_differ(wanted: object, found: object) -> None:
    assert drift({"spec": {"x": wanted}}, {"spec": {"x": found}}) == Drift(("spec.x",), ())


@pytest.mark.parametrize(
    ("wanted", "found", "same"),
    [("1Gi", "1024Mi", True), ("0.5", "500m", True), (2, "2", True), ("1Gi", "1G", False), ("1Gi", "much", False)],
)
def test_quantities_are_compared_by_value(wanted: object, found: object, same: bool) -> None:
    result = drift({"requests": {"memory": wanted}}, {"requests": {"memory": found}})
    assert (result is None) == same


def test_atomic_lists_are_compared_by_position() -> None:
    assert drift({"args": ["a", "b"]}, {"args": ["b", "a"]}) == Drift(("args[0]", "args[1]"), ())
    assert drift({"args": ["a"]}, {"args": ["a", "b"]}) == Drift(("args",), ())


def test_an_empty_selector_is_not_an_absent_one() -> None:
    assert drift({"from": [{"podSelector": {}}]}, {"from": [{"namespaceSelector": {}}]}) == Drift(
        ("from[0].podSelector",), ()
    )


def test_ports_are_identified_by_number_and_protocol() -> None:
    tcp, udp = {"port": 53, "protocol": "TCP", "name": "a"}, {"port": 53, "protocol": "UDP", "name": "b"}
    assert drift({"ports": [tcp]}, {"ports": [udp, tcp]}) is None
    assert drift({"ports": [tcp]}, {"ports": [udp]}) == Drift(("ports[53, TCP]",), ())


# --- obsolete fields of the operator ----------------------------------------------------------------------------------


def test_an_obsolete_field_is_a_difference(live: dict[str, Any]) -> None:
    owned_fields = fields(
        ("f:metadata", "f:annotations", "f:gone"),
        (*ENV, 'k:{"name":"GONE"}', "f:value"),
        (*ENV, 'k:{"name":"ORDERBOOK_LOG"}', "."),
        (*ENV, 'k:{"name":"ORDERBOOK_LOG"}', "f:value"),
        (*ENV[:-1], "f:ports", 'k:{"containerPort":7400,"protocol":"TCP"}', "f:name"),
    )
    live["metadata"]["managedFields"] = [entry("orderbook-operator", "Apply", owned_fields)]
    assert drift(DESIRED, live) == Drift(("metadata.annotations", "spec.template.spec.containers[node].env[GONE]"), ())


# --- fields added by other managers -----------------------------------------------------------------------------------


def foreign(live: dict[str, Any], *entries: dict[str, Any]) -> Drift | None:
    live["metadata"]["managedFields"] = [OURS, *entries]
    return drift(DESIRED, live)


def test_an_added_variable_must_be_reclaimed(live: dict[str, Any]) -> None:
    node_of(live)["env"].append({"name": "ADDED", "value": "x"})
    added = entry("kubectl-edit", "Update", fields((*ENV, 'k:{"name":"ADDED"}', "f:value")))
    assert foreign(live, added) == Drift(
        ("spec.template.spec.containers[node].env[ADDED].value",), ("kubectl-edit (Update)",)
    )


@pytest.mark.parametrize(
    ("entry_of_manager", "named"),
    [
        (entry("kubectl", "Update", fields(("f:spec", "f:replicas")), "scale"), "kubectl (Update)/scale"),
        (entry("argocd", "Apply", fields(("f:spec", "f:paused"))), "argocd (Apply)"),
        (
            entry("orderbook-operator", "Update", fields(("f:spec", "f:serviceName"))),
            "orderbook-operator (Update)",
        ),
        (
            entry("kubectl-rollout", "Update", fields(("f:spec", "f:template", "f:metadata", "f:annotations", "f:x"))),
            "kubectl-rollout (Update)",
        ),
    ],
)
def test_managers_with_fields_in_the_spec_are_reported(
    live: dict[str, Any], entry_of_manager: dict[str, Any], named: str
) -> None:
    assert is_foreign(entry_of_manager)
    found = foreign(live, entry_of_manager)
    assert found is not None and found.foreign_managers == (named,)


@pytest.mark.parametrize(
    "harmless",
    [
        entry("kube-controller-manager", "Update", fields(("f:status", "f:replicas")), "status"),
        entry("kubectl-annotate", "Update", fields(("f:metadata", "f:annotations", "f:somebody.example.com/note"))),
        entry("cloud-controller-manager", "Update", fields(("f:metadata", "f:finalizers", 'v:"lb"'))),
        entry("openshift-controller-manager", "Update", fields(("f:secrets", 'k:{"name":"token"}', "f:name"))),
    ],
)
def test_status_and_annotations_are_no_difference(live: dict[str, Any], harmless: dict[str, Any]) -> None:
    assert not is_foreign(harmless)
    assert foreign(live, harmless) is None


def test_paths_in_managed_fields_are_parsed() -> None:
    """The keys of an item are encoded as JSON."""
    owned_fields = fields(("f:spec", "f:list", f"v:{json.dumps('a.b')}"))
    assert drift({}, {"metadata": {"managedFields": [entry("x", "Update", owned_fields)]}}) == Drift(
        ("spec.list[a.b]",), ("x (Update)",)
    )


# --- changes by webhooks ----------------------------------------------------------------------------------------------


def test_a_webhook_change_is_ignored_while_both_values_are_the_same(live: dict[str, Any]) -> None:
    node_of(live)["image"] = "mirror/image:1"
    webhook_changes = differences(DESIRED, live)
    image = "spec.template.spec.containers[node].image"
    assert webhook_changes == {Difference(image, '"image:1"', '"mirror/image:1"')}
    assert drift(DESIRED, live, webhook_changes) is None
    node_of(live)["image"] = "mirror/image:0"
    assert drift(DESIRED, live, webhook_changes) == Drift((image,), ())
    node_of(live)["image"] = "mirror/image:1"
    live["spec"]["replicas"] = 5
    assert drift(DESIRED, live, webhook_changes) == Drift(("spec.replicas",), ())
    live["spec"]["replicas"] = 3
    wanted = copy.deepcopy(DESIRED)
    node_of(wanted)["image"] = "image:2"
    assert drift(wanted, live, webhook_changes) == Drift((image,), ())


def test_a_field_that_a_webhook_removes_is_ignored(live: dict[str, Any]) -> None:
    node_of(live)["env"] = node_of(live)["env"][1:]
    assert drift(DESIRED, live, differences(DESIRED, live)) is None
