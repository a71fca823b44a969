"""The objects of a group except its Secrets: create missing ones, repair changed ones, delete those no longer needed.

Objects of other owners are never changed. If an admission webhook changes a field each time the object is applied, the
operator accepts the value and reports it.

The StatefulSet does not always follow the spec: ``template`` chooses its pod template and ``size`` the number of pods,
and its claim templates are immutable. Each change names the resourceVersion, because a delayed request of an operator
that has lost the lease could otherwise stop pods.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from orderbook_operator import manifests
from orderbook_operator.api import names
from orderbook_operator.api.objects import Manifest, ObjectKey
from orderbook_operator.manifests.compare import differences, drift
from orderbook_operator.policy import permissions
from orderbook_operator.policy.actions import ApplyObject, DeleteObject
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.from_manifests import is_ours, uid_of
from orderbook_operator.policy.observation import Observation
from orderbook_operator.policy.size import Size
from orderbook_operator.policy.template import Choice

UNUSED = "the spec no longer needs it"


def names_taken(observed: Observation) -> Plan:
    """Report objects of other owners that have a name the group needs."""
    result = NOTHING
    for key in observed.foreign:
        advice = "delete it, or create the group under another name"
        if key.kind == "Secret":  # it may contain the group's key and have lost only its labels
            labels = " ".join(f"{label}={value}" for label, value in sorted(names.labels(observed.name).items()))
            command = f"kubectl label secret {key.name} -n {observed.resource.namespace} {labels}"
            advice = f"if it belongs to the group and only lost its labels, run {command}; otherwise {advice}"
        result += wait(Reason.NAME_TAKEN, f"{key.kind} {key.name} does not belong to this group: {advice}")
    return result


def plan(observed: Observation, of_addons: Iterable[Manifest], held_back: Iterable[ObjectKey]) -> Plan:
    """Return the changes to all objects except the StatefulSet and wanted Deployments. No member is affected.

    ``of_addons`` are the objects that the add-ons need. Those in ``held_back`` are neither applied nor deleted.
    """
    desired = {key_of(manifest): manifest for manifest in _wanted(observed, of_addons)}
    not_allowed = {ObjectKey("v1", "Service", name) for name in permissions.for_services(observed)}
    not_allowed.update(held_back)
    workloads = {observed.stateful_set_key, *map(observed.deployment_key, observed.resource.spec.addons)}
    result = NOTHING
    for key, manifest in desired.items():
        if key not in not_allowed:
            result += apply(observed, manifest)
    for key, live in sorted(observed.objects.items()):
        unwanted = key not in desired and key not in workloads and key not in not_allowed
        if unwanted and is_ours(live, observed.resource) and "deletionTimestamp" not in live["metadata"]:
            result += do(DeleteObject(key, uid_of(live), UNUSED))
    return result


def stateful_set(observed: Observation, size: Size, choice: Choice) -> Plan:
    """Return the change that the StatefulSet needs, if any."""
    manifest = manifests.stateful_set(observed.resource, observed.default_image, size.replicas)
    live = observed.objects.get(observed.stateful_set_key)
    if observed.stateful_set is not None and live is not None:
        manifest = manifests.with_claim_templates_of(manifest, live)
        if choice.manifest is not None:
            manifest = manifests.with_template(manifest, choice.manifest)
    annotations = {
        names.PROVEN_TEMPLATE: choice.proven,
        names.FAILED_TEMPLATE: choice.failed,
        names.REQUESTED: choice.requested,
        names.RECOVERING: size.recovering,
    }
    metadata: dict[str, Any] = dict(manifest["metadata"])
    if any(annotations.values()):  # the API server drops an empty map
        metadata["annotations"] = {key: value for key, value in annotations.items() if value}
    spec = {**manifest["spec"], "ordinals": {"start": size.first}}  # also if 0, so that a change by others is noticed
    manifest = {**manifest, "metadata": metadata, "spec": spec}
    return apply(observed, manifest, if_unchanged=True)


def key_of(manifest: Manifest) -> ObjectKey:
    return ObjectKey(manifest["apiVersion"], manifest["kind"], manifest["metadata"]["name"])


def _wanted(observed: Observation, of_addons: Iterable[Manifest]) -> Iterator[Manifest]:
    group = observed.resource
    yield manifests.service_account(group)
    yield manifests.peer_service(group)
    yield manifests.client_service(group)
    yield from manifests.network_policies(group, observed.operator_namespace)
    yield from of_addons
    budget = manifests.disruption_budget(group, _voters(observed))
    if budget is not None:
        yield budget
    if observed.has_service_monitors and group.spec.monitoring.service_monitor:
        yield manifests.service_monitor(group)


def _voters(observed: Observation) -> int:
    """Return the number of voters: from the leader, else the last known one, else the initial size."""
    if observed.group is not None:
        return sum(member.role == "voter" for member in observed.group.members)
    known = sum(member.role != "learner" for member in observed.resource.status.members)
    begin = observed.identity.initial_size if observed.identity is not None else observed.resource.spec.replicas
    return known or begin


def apply(observed: Observation, manifest: Manifest, *, if_unchanged: bool = False) -> Plan:
    """Apply the manifest if the object differs. ``if_unchanged`` makes its resourceVersion a precondition."""
    key = key_of(manifest)
    live = observed.objects.get(key)
    if key in observed.foreign or (live is not None and "deletionTimestamp" in live["metadata"]):
        return NOTHING
    if live is None:
        return do(ApplyObject(manifest))
    webhook_changes = observed.webhook_changes.get(uid_of(live), frozenset())
    found = drift(manifest, live, webhook_changes)
    if found is None:
        fields = sorted(one.field for one in differences(manifest, live)) if webhook_changes else []
        return _changed_by_webhook(key, fields) if fields else NOTHING
    version = str(live["metadata"]["resourceVersion"]) if if_unchanged else ""
    return do(ApplyObject(manifest, uid_of(live), bool(found.foreign_managers), version))


def _changed_by_webhook(key: ObjectKey, fields: list[str]) -> Plan:
    message = (
        f"{key.kind} {key.name}: an admission webhook changes {', '.join(fields)}; the operator accepts its values"
    )
    return wait(Reason.CHANGED_ON_ADMISSION, message)
