"""The add-ons of a group, which run in Deployments beside the nodes. Pure.

``gateway`` and ``history`` describe the add-ons, ``workload`` builds objects from such a description, and this
module decides when they are applied. The fields of the spec are in ``api.addon_settings``.

A Deployment is created or changed only after all members have been up with the pod template of the spec. A bad image
therefore stops at the first member and never reaches an add-on, and an add-on is never newer than its nodes.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from orderbook_operator import manifests
from orderbook_operator.addons import gateway, history, workload
from orderbook_operator.api import names
from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.policy import credentials, objects, permissions, template
from orderbook_operator.policy.actions import DeleteObject
from orderbook_operator.policy.decision import NOTHING, Plan, do
from orderbook_operator.policy.observation import Observation


def plan(observed: Observation) -> Plan:
    """Return the changes to the claim of the history and to the Deployments that the spec needs."""
    may_deploy = _may_deploy(observed)
    result = history.plan_claim(observed, may_create=may_deploy)
    for addon in observed.resource.spec.addons:
        if refused := permissions.for_addon(observed, addon):
            result += refused
        elif may_deploy:
            result += objects.apply(observed, deployment(observed.resource, addon, observed.default_image))
    return result


def secret(observed: Observation, random_bytes: credentials.RandomBytes) -> Plan:
    """Write, renew or delete the Secret of the add-ons. Raises ``credentials.UnreadableSecret``."""
    name, found, authority = names.addon_secret(observed.name), observed.addon_credentials, observed.authority
    if authority is None or not authority.ours or (found is not None and not found.ours):
        return NOTHING
    if not observed.resource.spec.addons:
        if found is None or observed.resource.spec.paused:  # a pause keeps the Deployments
            return NOTHING
        return do(DeleteObject(ObjectKey("v1", "Secret", name), found.uid, objects.UNUSED))
    data = history.secret_data(observed, authority, random_bytes)
    for addon in observed.resource.spec.gateways:
        data |= gateway.secret_data(observed, addon, authority, random_bytes)
    action = credentials.write_secret(name, found, data)
    return NOTHING if action is None else do(action)


def deployment(group: OrderBookGroup, addon: str, image: str) -> dict[str, Any]:
    """Return the Deployment of one of ``Spec.addons``. ``image`` is used if the spec has none."""
    return workload.deployment(group, _workloads(group)[addon], image)


def other_objects(group: OrderBookGroup) -> Iterator[dict[str, Any]]:
    """Yield the NetworkPolicies, and then the Services and disruption budgets."""
    workloads = _workloads(group).values()
    for one in workloads:
        if (policy := workload.network_policy(group, one)) is not None:
            yield policy
    for one in workloads:
        yield from workload.service_and_budget(group, one)
    if workloads:
        yield workload.metrics_service(group)


def _workloads(group: OrderBookGroup) -> dict[str, workload.Workload]:
    found = {}
    if group.spec.history is not None:
        found[names.HISTORY] = history.workload(group, group.spec.history)
    return found | {addon: gateway.workload(group, addon) for addon in group.spec.gateways}


def _may_deploy(observed: Observation) -> bool:
    has_started = observed.identity is not None and bool(observed.identity.incarnation)
    rendered = manifests.template_hash(observed.resource, observed.default_image)
    return has_started and template.last_proven(observed) == rendered and permissions.may_create_pods(observed)
