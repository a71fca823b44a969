"""Query the API server's authorizer for the permissions of an operator."""

from __future__ import annotations

from typing import NamedTuple

from kubernetes.aio import client

from support.cluster.api import SECONDS
from support.cluster.operator_release import RELEASE, OperatorRelease


class Permission(NamedTuple):
    verb: str
    resource: str  # with its group and subresource: "statefulsets.apps", "pods/eviction"
    name: str = ""


async def may(operator: OperatorRelease, permission: Permission, namespace: str) -> bool:
    """Return whether the operator's ServiceAccount has this permission in ``namespace``."""
    whole, _, subresource = permission.resource.partition("/")
    resource, _, api_group = whole.partition(".")
    attributes = {"verb": permission.verb, "group": api_group, "resource": resource, "namespace": namespace}
    attributes |= {"subresource": subresource, "name": permission.name}
    user = f"system:serviceaccount:{operator.namespace}:{RELEASE}"
    groups = ["system:serviceaccounts", f"system:serviceaccounts:{operator.namespace}", "system:authenticated"]
    review = await client.AuthorizationV1Api(operator.api).create_subject_access_review(
        {"spec": {"user": user, "groups": groups, "resourceAttributes": attributes}}, _request_timeout=SECONDS
    )
    return bool(review.status.allowed)
