"""A namespace with typical company policies: quotas, limits, mandatory labels, a sidecar and default-deny networking.

The operator runs in the same namespace, so its chart must satisfy the policies too. This file checks only that the API
server accepts the NetworkPolicies; tests/quick/operator/test_network_policy.py checks which traffic they allow.
"""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
import pytest_asyncio
from kubernetes.aio.client import ApiClient

from orderbook_operator.api import names
from support.cluster.cluster_nodes import local_cluster
from support.cluster.commands import run
from support.cluster.group_under_test import GroupUnderTest, message, reason
from support.cluster.operator_release import TEST_RUN, OperatorRelease, installed
from support.cluster.pod_quota import restricted
from support.cluster.webhook import sidecar_injected

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1200)]

LABEL = "cost-center"
PODS = 3  # the operator and two members
LIMITS = {"requests": {"cpu": "50m", "memory": "256Mi"}, "limits": {"cpu": "1", "memory": "512Mi"}}


def policies(namespace: str) -> list[dict[str, Any]]:
    matched = {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": namespace}}}
    rules = [
        {"apiGroups": [""], "resources": ["pods", "persistentvolumeclaims"]},
        {"apiGroups": ["apps"], "resources": ["deployments", "statefulsets"]},
    ]
    return [
        {
            "apiVersion": "v1",
            "kind": "ResourceQuota",
            "metadata": {"name": "team"},
            "spec": {"hard": {"pods": str(PODS), "limits.cpu": "8", "limits.memory": "8Gi", "requests.storage": "9Gi"}},
        },
        {
            "apiVersion": "v1",
            "kind": "LimitRange",
            "metadata": {"name": "team"},
            "spec": {"limits": [{"type": "Container", "max": {"cpu": "2", "memory": "2Gi"}, "min": {"cpu": "10m"}}]},
        },
        {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "NetworkPolicy",
            "metadata": {"name": "deny-all"},
            "spec": {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]},
        },
        {
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingAdmissionPolicy",
            "metadata": {"name": f"{namespace}-labels"},
            "spec": {
                "matchConstraints": {
                    "resourceRules": [
                        {"apiVersions": ["v1"], "operations": ["CREATE", "UPDATE"], **rule} for rule in rules
                    ]
                },
                "validations": [
                    {
                        "expression": f"has(object.metadata.labels) && '{LABEL}' in object.metadata.labels",
                        "message": f"the label {LABEL} is missing",
                    }
                ],
            },
        },
        {
            "apiVersion": "admissionregistration.k8s.io/v1",
            "kind": "ValidatingAdmissionPolicyBinding",
            "metadata": {"name": f"{namespace}-labels"},
            "spec": {
                "policyName": f"{namespace}-labels",
                "validationActions": ["Deny"],
                "matchResources": matched,
            },
        },
    ]


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def strict(session_api: ApiClient, image: str) -> AsyncIterator[OperatorRelease]:
    """Install an operator, add the policies, and upgrade the release to satisfy them."""
    async with installed(session_api, image) as operator:
        wanted = {"apiVersion": "v1", "kind": "List", "items": policies(operator.namespace)}
        command = ("kubectl", "--namespace", operator.namespace, "--filename", "-")
        try:
            await run(*command, "apply", input=json.dumps(wanted))
            await operator.configure(
                f"labels.{LABEL}=books",
                "resources.limits.cpu=1",
                "networkPolicy.enabled=true",
                f"allow.podLabels[1]={LABEL}",
            )
            yield operator
        finally:
            await operator.remove_groups()
            await run(*command, "delete", "--ignore-not-found", input=json.dumps(wanted))


@pytest.mark.long  # combines variants of test_conditions.py and test_rolling_update.py
async def test_a_group_works_under_the_policies_of_a_company(strict: OperatorRelease, tmp_path: Path) -> None:
    await local_cluster()  # the API server must reach the webhook in this process
    group = GroupUnderTest(strict, "strict")
    script = "trap exit TERM; while :; do sleep 1 & wait; done"
    container = {"name": "proxy", "image": strict.image, "command": ["sh", "-c", script], "resources": LIMITS}
    [sidecar] = restricted(container)["containers"]
    async with sidecar_injected(group, sidecar, tmp_path):
        labels = {TEST_RUN: strict.namespace, LABEL: "books"}
        await group.create(
            replicas=1, resources=LIMITS, networkPolicy={"egressTo": []}, pod={"labels": {TEST_RUN: strict.namespace}}
        )
        await group.until("names the label", lambda found: f"the label {LABEL} is missing" in str(found["status"]))
        await group.change(pod={"labels": labels}, replicas=3)
        await group.until(
            "names the quota and accepts orders",
            lambda found: (
                "exceeded quota: team" in message(found, "Degraded") and reason(found, "Quorate") == "LeaderConfirmed"
            ),
        )
        more = {"spec": {"hard": {"pods": "5"}}}
        await group.kubectl("patch", "resourcequota", "team", "--type=merge", "--patch", json.dumps(more))
        await group.ready(3)
        before = await group.uids()
        changed = {**LIMITS, "requests": {"cpu": "60m", "memory": "256Mi"}}
        await group.change(resources=changed)
        for name, uid in before.items():
            await group.replaced(name, uid)
        await group.ready(3)
        pods = (await group.pods()).values()
        assert {tuple(one.name for one in pod.spec.containers) for pod in pods} == {("proxy", names.CONTAINER)}
