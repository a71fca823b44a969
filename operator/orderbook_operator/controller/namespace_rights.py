"""The permissions of an operator that manages all namespaces.

Its ClusterRole allows it to watch groups everywhere and to update their status, but not to read Secrets or to change
workloads. A second ClusterRole has these permissions. Before the operator works on a group, it binds this role to
itself in the namespace of the group. It deletes the RoleBinding after the last group of the namespace is gone.

RBAC restricts the name and the role of these RoleBindings. The name can only be checked for a server-side apply and not
for a POST, so the RoleBinding is always applied.

All installations use the same name. The RoleBinding therefore also shows which operator manages the groups of a
namespace. An operator ignores the groups of another one, unless the ServiceAccount of that operator no longer exists.
"""

from __future__ import annotations

import logging
from enum import Enum

from orderbook_operator.api import names
from orderbook_operator.controller.cluster import GROUP, ROLE_BINDING, SERVICE_ACCOUNT, Cluster, Json
from orderbook_operator.policy.from_manifests import uid_of

RBAC = "rbac.authorization.k8s.io"

_logger = logging.getLogger("orderbook.operator.access")


class Rights(Enum):
    """Whether the operator may work on the groups of a namespace."""

    HELD = "held"
    NEW = "new"  # not effective yet
    OTHER_OPERATOR = "other operator"


class NamespaceRights:
    """``account`` is the ServiceAccount of the operator, or "" if its permissions are managed by others."""

    def __init__(self, cluster: Cluster, namespace: str, account: str) -> None:
        self._cluster = cluster
        self._account = {"kind": "ServiceAccount", "name": account, "namespace": namespace} if account else None
        self._of_others: dict[str, str] = {}  # namespace -> ServiceAccount of its operator

    async def acquire(self, namespace: str) -> Rights:
        """Create the RoleBinding if necessary.

        Raises ClusterError, and NamespaceTerminating if the namespace is being deleted.
        """
        if self._account is None:
            return Rights.HELD
        live = await self._cluster.get(ROLE_BINDING, namespace, names.ROLE_BINDING)
        if live is not None and self._is_ours(live):
            return Rights.HELD
        if live is not None and (other := await self._other_operator(live)):
            if self._of_others.get(namespace) != other:
                self._of_others[namespace] = other
                _logger.info("another operator manages the groups in namespace %s: %s", namespace, other)
            return Rights.OTHER_OPERATOR
        await self._cluster.apply(self._role_binding(namespace), namespace)
        _logger.info("created RoleBinding %s in namespace %s", names.ROLE_BINDING, namespace)
        return Rights.NEW

    async def release(self, namespace: str) -> None:
        """Delete the RoleBinding if the namespace has no more groups. Raises ClusterError.

        If the operator is killed before, the RoleBinding stays until the next group of this namespace is deleted.
        """
        if self._account is None or await self._cluster.select(GROUP, namespace, {}):
            return
        live = await self._cluster.get(ROLE_BINDING, namespace, names.ROLE_BINDING)
        if live is not None and self._is_ours(live):
            await self._cluster.delete(ROLE_BINDING.key(names.ROLE_BINDING), namespace, uid_of(live))

    def _is_ours(self, live: Json) -> bool:
        return live.get("subjects") == [self._account] and live["roleRef"]["name"] == names.NAMESPACE_ROLE

    async def _other_operator(self, live: Json) -> str:
        """Return the existing ServiceAccounts of other operators in the RoleBinding, or ""."""
        found = []
        for subject in live.get("subjects") or ():
            account_namespace, name = subject.get("namespace", ""), subject["name"]
            if (
                subject != self._account
                and await self._cluster.get(SERVICE_ACCOUNT, account_namespace, name) is not None
            ):
                found.append(f"{account_namespace}/{name}")
        return ", ".join(found)

    def _role_binding(self, namespace: str) -> Json:
        return {
            "apiVersion": ROLE_BINDING.api_version,
            "kind": ROLE_BINDING.kind,
            "metadata": {
                "name": names.ROLE_BINDING,
                "namespace": namespace,
                "labels": {"app.kubernetes.io/managed-by": names.FIELD_MANAGER},
            },
            "roleRef": {"apiGroup": RBAC, "kind": "ClusterRole", "name": names.NAMESPACE_ROLE},
            "subjects": [self._account],
        }
