"""Settings that need the permission of an administrator."""

from __future__ import annotations

import random
from dataclasses import replace
from typing import Any

import pytest

from orderbook_operator.api.allowed import Allowed, repository
from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.controller.cluster import CLAIM, SECRET, SERVICE, SERVICE_ACCOUNT, SERVICE_MONITOR, STATEFUL_SET
from orderbook_operator.controller.plan import Plan, plan
from orderbook_operator.policy.actions import ApplyObject
from orderbook_operator.policy.decision import Reason
from orderbook_operator.policy.observation import Observation
from support.operator.observed_groups import changed, converged, observation, spec

OWN = "registry.example.com/orderbook:1"

ASKED: list[tuple[dict[str, Any], str, dict[str, list[str]]]] = [
    ({"image": "attacker/shell:1"}, "image", {"images": ["attacker/shell"]}),
    ({"image": "registry.example.com/orderbook-x:1"}, "image", {"images": ["registry.example.com/*"]}),
    ({"pod": {"env": [{"name": "LD_PRELOAD"}]}}, "pod.env", {"env": ["LD_PRELOAD"]}),
    ({"pod": {"labels": {"app": "payments"}}}, "pod.labels", {"podLabels": ["app"]}),
    (
        {"pod": {"annotations": {"sidecar.istio.io/userVolume": "[]"}}},
        "pod.annotations",
        {"podAnnotations": ["sidecar.istio.io/*"]},
    ),
    ({"scheduling": {"tolerations": [{"operator": "Exists"}]}}, "scheduling.tolerations", {"tolerations": ["*"]}),
    (
        {"scheduling": {"priorityClassName": "system-node-critical"}},
        "scheduling.priorityClassName",
        {"priorityClasses": ["system-*"]},
    ),
]
ASKED_OF_THE_SERVICE = {"service": {"annotations": {"external-dns.alpha.kubernetes.io/hostname": "bank.example.com"}}}


def asked(observed: Observation, wanted: dict[str, Any]) -> Observation:
    """Return the group with this spec."""
    metadata = observed.resource.metadata.model_dump(by_alias=True)
    raw = {"apiVersion": "orderbook.dev/v1alpha1", "kind": "OrderBookGroup", "metadata": metadata, "spec": wanted}
    return replace(observed, resource=OrderBookGroup.from_object(raw, strict=True))


def new(observed: Observation) -> Observation:
    """Return the group before its StatefulSet was created."""
    objects = {key: live for key, live in observed.objects.items() if key != observed.stateful_set_key}
    metadata = observed.resource.metadata.model_copy(update={"annotations": {}})  # no members were recorded
    resource = observed.resource.model_copy(update={"metadata": metadata})
    parts: dict[str, Any] = {"stateful_set": None, "pods": (), "claims": (), "group": None, "nodes": {}}
    return replace(observed, resource=resource, objects=objects, default_image=OWN, **parts)


def planned(observed: Observation) -> Plan:
    return plan(observed, random.Random(1).randbytes)


def applied(result: Plan, kind: str) -> list[str]:
    manifests = [action.manifest for action in result.actions if isinstance(action, ApplyObject)]
    return [manifest["metadata"]["name"] for manifest in manifests if manifest["kind"] == kind]


def refusals(result: Plan) -> list[str]:
    return [wait.message for wait in result.waits if wait.reason is Reason.NOT_ALLOWED]


@pytest.mark.parametrize(("wanted", "field", "lists"), ASKED)
def test_settings_that_are_not_allowed_create_no_pods(
    wanted: dict[str, Any], field: str, lists: dict[str, list[str]]
) -> None:
    observed = asked(new(converged()), wanted)
    refused = planned(observed)
    assert not applied(refused, "StatefulSet")
    [message] = refusals(refused)
    assert message.startswith(f"{field}: ") and f"allow.{next(iter(lists))}" in message
    allowed = planned(replace(observed, allowed=Allowed.model_validate(lists)))
    assert (applied(allowed, "StatefulSet"), refusals(allowed)) == (["eth"], [])


def test_the_repository_of_the_operator_is_allowed_with_any_tag() -> None:
    for image in ("registry.example.com/orderbook:2", f"registry.example.com/orderbook@sha256:{'0' * 64}"):
        assert applied(planned(asked(new(converged()), {"image": image})), "StatefulSet") == ["eth"]


@pytest.mark.parametrize(
    ("image", "expected"),
    [
        ("orderbook", "orderbook"),
        ("orderbook:dev", "orderbook"),
        ("localhost:5000/a/orderbook", "localhost:5000/a/orderbook"),
        ("localhost:5000/a/orderbook:dev@sha256:00", "localhost:5000/a/orderbook"),
    ],
)
def test_a_repository_is_a_reference_without_tag_and_digest(image: str, expected: str) -> None:
    assert repository(image) == expected


def test_a_running_group_keeps_its_template_until_the_new_one_is_allowed() -> None:
    observed = changed(converged(), spec(image="attacker/shell:1"))
    result = planned(observed)
    assert result.actions == ()
    assert len(refusals(result)) == 1
    allowed = planned(changed(observed, observation(allowed=Allowed(images=("attacker/*",)))))
    assert applied(allowed, "StatefulSet") == ["eth"]


def test_a_secret_is_mounted_only_if_its_owner_allows_it() -> None:
    observed = asked(new(converged()), {"tls": {"secret": "eth-authority"}})
    refused = planned(observed)
    assert not applied(refused, "StatefulSet")
    assert "kubectl label secret eth-authority -n trading orderbook.dev/mountable=true" in refusals(refused)[0]
    assert applied(planned(replace(observed, may_mount_certificate=True)), "StatefulSet") == ["eth"]


@pytest.mark.parametrize(
    ("key", "made"),
    [
        (SERVICE_ACCOUNT.key("eth"), []),
        (SECRET.key("eth-credentials"), []),
        (SERVICE.key("eth-peers"), []),
        (CLAIM.key("data-eth-0"), []),
        (STATEFUL_SET.key("eth"), []),
        (SERVICE_MONITOR.key("eth"), ["eth"]),
    ],
)
def test_no_pods_are_created_while_another_owner_has_a_needed_name(key: ObjectKey, made: list[str]) -> None:
    result = planned(replace(new(converged()), foreign=(key,)))
    assert applied(result, "StatefulSet") == made
    assert Reason.NAME_TAKEN in [wait.reason for wait in result.waits]


def test_a_group_does_not_grow_onto_a_claim_of_another_owner() -> None:
    observed = changed(converged(), spec(replicas=5))
    assert applied(planned(observed), "StatefulSet") == ["eth"]
    assert planned(replace(observed, foreign=(CLAIM.key("data-eth-3"),))).actions == ()


def test_the_service_is_not_applied_with_annotations_that_are_not_allowed() -> None:
    observed = asked(converged(), ASKED_OF_THE_SERVICE)
    refused = planned(observed)
    assert (refused.actions, len(refusals(refused))) == ((), 1)
    allowed = planned(replace(observed, allowed=Allowed(service_annotations=("external-dns.*",))))
    assert applied(allowed, "Service") == ["eth"]
    absent = {key: live for key, live in observed.objects.items() if key != SERVICE.key("eth")}
    assert not applied(planned(replace(observed, objects=absent)), "Service")


@pytest.mark.parametrize(
    ("text", "named"),
    [('{"image": []}', "image"), ('{"images": "a"}', "images"), ("no json", "JSON"), ("[]", "value: ")],
)
def test_the_error_names_the_invalid_list(text: str, named: str) -> None:
    with pytest.raises(ValueError, match=named):
        Allowed.from_json(text)
