"""The client for the Kubernetes API server.

The paths of all used kinds are listed here. The operator therefore does not use API discovery, needs no permission for
it, and starts while an aggregated API is unavailable. Every request has a timeout.

==================== ===============================================================================================
NotFound             the object, its namespace or its kind does not exist
AlreadyExists        an object of this name already exists
Conflict             a precondition failed: another resourceVersion, uid or field manager
Throttled            try again later; for an eviction: the disruption budget does not allow it now
Refused              rejected as invalid, forbidden, or by an admission webhook; repeating it is useless
NamespaceTerminating rejected because the namespace is being deleted
Unreachable          no valid answer; a change may have been made
==================== ===============================================================================================
"""

from __future__ import annotations

import json
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from typing import Any, NamedTuple

import aiohttp
from kubernetes.aio import config
from kubernetes.aio.client import ApiClient, Configuration
from kubernetes.aio.client.exceptions import ApiException
from kubernetes.aio.dynamic import DynamicClient

from orderbook_operator.api import names
from orderbook_operator.api.objects import Manifest, ObjectKey

Json = dict[str, Any]
OnRequest = Callable[[str, str], None]

REQUEST_SECONDS = 10.0
PAGE = 500
APPLY = "application/apply-patch+yaml"
MERGE = "application/merge-patch+json"
MONITORING = "monitoring.coreos.com/v1"

RESULTS = ("ok", "not_found", "conflict", "throttled", "refused", "unreachable")
VERBS = ("get", "list", "create", "update", "patch", "apply", "delete", "evict")


class Kind(NamedTuple):
    """A kind and the path of its objects."""

    api_version: str
    kind: str
    plural: str
    namespaced: bool = True

    def key(self, name: str) -> ObjectKey:
        return ObjectKey(self.api_version, self.kind, name)


GROUP = Kind(f"{names.API_GROUP}/{names.API_VERSION}", names.KIND, names.PLURAL)
POD = Kind("v1", "Pod", "pods")
SERVICE = Kind("v1", "Service", "services")
SECRET = Kind("v1", "Secret", "secrets")
SERVICE_ACCOUNT = Kind("v1", "ServiceAccount", "serviceaccounts")
VOLUME = Kind("v1", "PersistentVolume", "persistentvolumes", namespaced=False)
CLAIM = Kind("v1", "PersistentVolumeClaim", "persistentvolumeclaims")
EVENT = Kind("v1", "Event", "events")
NODE = Kind("v1", "Node", "nodes", namespaced=False)
STATEFUL_SET = Kind("apps/v1", "StatefulSet", "statefulsets")
DEPLOYMENT = Kind("apps/v1", "Deployment", "deployments")
REVISION = Kind("apps/v1", "ControllerRevision", "controllerrevisions")
DISRUPTION_BUDGET = Kind("policy/v1", "PodDisruptionBudget", "poddisruptionbudgets")
NETWORK_POLICY = Kind("networking.k8s.io/v1", "NetworkPolicy", "networkpolicies")
SERVICE_MONITOR = Kind(MONITORING, "ServiceMonitor", "servicemonitors")
LEASE = Kind("coordination.k8s.io/v1", "Lease", "leases")
ROLE_BINDING = Kind("rbac.authorization.k8s.io/v1", "RoleBinding", "rolebindings")

KINDS: Mapping[tuple[str, str], Kind] = {
    (kind.api_version, kind.kind): kind
    for kind in (
        GROUP, POD, SERVICE, SECRET, SERVICE_ACCOUNT, VOLUME, CLAIM, EVENT, NODE, STATEFUL_SET, REVISION,
        DEPLOYMENT, DISRUPTION_BUDGET, NETWORK_POLICY, SERVICE_MONITOR, LEASE, ROLE_BINDING,
    )
}  # fmt: skip


def kind_of(key: ObjectKey) -> Kind:
    """Return the kind. Raises ValueError if the operator does not use it."""
    kind = KINDS.get((key.api_version, key.kind))
    if kind is None:
        known = ", ".join(sorted(kind for _, kind in KINDS))
        raise ValueError(f"{key.api_version} {key.kind} is not used by the operator; known kinds: {known}")
    return kind


class ClusterError(Exception):
    """The base class of all errors in the table above. ``status`` is the HTTP status, or 0 without an answer."""

    result = "unreachable"

    def __init__(self, what: str, message: str, status: int = 0) -> None:
        super().__init__(f"{what}: {message}")
        self.message = message
        self.status = status


class NotFound(ClusterError):
    result = "not_found"


class Conflict(ClusterError):
    result = "conflict"


class AlreadyExists(Conflict):
    pass


class Throttled(ClusterError):
    result = "throttled"


class Refused(ClusterError):
    result = "refused"


class NamespaceTerminating(Refused):
    pass


class Unreachable(ClusterError):
    pass


class Cluster:
    """A client for the API server. ``on_request(verb, result)`` is called after each request; see VERBS and RESULTS."""

    def __init__(self, api: ApiClient, on_request: OnRequest = lambda verb, result: None) -> None:
        self._dynamic: Any = DynamicClient(api)  # not awaited, because that would start the discovery
        self._on_request = on_request

    # --- reading ------------------------------------------------------------------------------------------------------

    async def get(self, kind: Kind, namespace: str, name: str) -> Json | None:
        """Return an object, or None if it does not exist."""
        try:
            return await self._request("get", "get", _path(kind, namespace, name))
        except NotFound:
            return None

    async def select(self, kind: Kind, namespace: str, selector: Mapping[str, str]) -> list[Json]:
        """Return all objects of a kind in a namespace with these labels."""
        found: list[Json] = []
        query = {"label_selector": ",".join(f"{key}={value}" for key, value in sorted(selector.items())), "limit": PAGE}
        while True:
            answer = await self._request("list", "get", _path(kind, namespace), **query)
            found += [{"apiVersion": kind.api_version, "kind": kind.kind, **item} for item in answer["items"]]
            query["_continue"] = answer["metadata"].get("continue") or ""
            if not query["_continue"]:
                return found

    async def events(self, namespace: str, uid: str) -> list[Json]:
        """Return the Events of the object with this uid."""
        path = _path(EVENT, namespace)
        answer = await self._request("list", "get", path, field_selector=f"involvedObject.uid={uid}", limit=PAGE)
        items: list[Json] = answer["items"]
        return items

    async def serves(self, kind: Kind) -> bool:
        """Return whether the API server has this kind now. CustomResourceDefinitions can be added and deleted."""
        group, _, version = kind.api_version.rpartition("/")
        try:
            answer = await self._request("get", "get", f"/apis/{group}/{version}" if group else f"/api/{version}")
        except NotFound:
            return False
        return any(resource["name"] == kind.plural for resource in answer["resources"])

    # --- changing -----------------------------------------------------------------------------------------------------

    async def apply(self, manifest: Manifest, namespace: str) -> Json:
        """Apply a manifest with server-side apply, and take over fields of other managers.

        If the manifest has ``metadata.uid``, an object with another uid, or a missing one, is a Conflict.
        """
        metadata = manifest["metadata"]
        kind = kind_of(ObjectKey(manifest["apiVersion"], manifest["kind"], metadata["name"]))
        return await self._request(
            "apply",
            "patch",
            _path(kind, namespace, metadata["name"]),
            body=dict(manifest),
            content_type=APPLY,
            field_manager=names.FIELD_MANAGER,
            force_conflicts=True,
        )

    async def create(self, manifest: Manifest, namespace: str) -> Json:
        """Create an object. Raises AlreadyExists."""
        kind = kind_of(ObjectKey(manifest["apiVersion"], manifest["kind"], ""))
        path = _path(kind, namespace)
        return await self._request("create", "post", path, body=dict(manifest), field_manager=names.FIELD_MANAGER)

    async def replace(self, manifest: Manifest, namespace: str) -> Json:
        """Replace an object. Another resourceVersion or uid is a Conflict."""
        kind = kind_of(ObjectKey(manifest["apiVersion"], manifest["kind"], ""))
        path = _path(kind, namespace, manifest["metadata"]["name"])
        return await self._request("update", "put", path, body=dict(manifest), field_manager=names.FIELD_MANAGER)

    async def patch(self, kind: Kind, namespace: str, name: str, patch: Json, subresource: str = "") -> Json:
        """Apply a JSON merge patch. None removes a key, and a list replaces the whole list."""
        path = _path(kind, namespace, name, subresource)
        return await self._request(
            "patch", "patch", path, body=patch, content_type=MERGE, field_manager=names.FIELD_MANAGER
        )

    async def delete(self, key: ObjectKey, namespace: str, uid: str, resource_version: str = "") -> None:
        """Delete an object and its dependents. Another uid or resourceVersion is a Conflict, a missing object is not an
        error."""
        preconditions = {"uid": uid, **({"resourceVersion": resource_version} if resource_version else {})}
        body = {"preconditions": preconditions, "propagationPolicy": "Background"}
        try:
            await self._request("delete", "delete", _path(kind_of(key), namespace, key.name), body=body)
        except NotFound:
            return

    async def evict(self, namespace: str, pod: str, uid: str) -> None:
        """Evict a pod. Raises Throttled if the disruption budget does not allow it. A missing pod is not an error."""
        body = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": pod, "namespace": namespace},
            "deleteOptions": {"preconditions": {"uid": uid}},
        }
        try:
            await self._request("evict", "post", _path(POD, namespace, pod, "eviction"), body=body)
        except NotFound:
            return

    # --- one request --------------------------------------------------------------------------------------------------

    async def _request(self, verb: str, method: str, path: str, **parameters: Any) -> Json:
        what = f"{verb} {path}"
        try:
            answer: Json = await self._dynamic.request(
                method, path, serializer=_unchanged, _request_timeout=REQUEST_SECONDS, **parameters
            )
        except ApiException as error:
            failure = _error_of(what, error)
        except TimeoutError:
            failure = Unreachable(what, f"no answer within {REQUEST_SECONDS:g} s")
        except (aiohttp.ClientError, OSError) as error:
            failure = Unreachable(what, str(error) or type(error).__name__)
        else:
            self._on_request(verb, "ok")
            return answer
        self._on_request(verb, failure.result)
        raise failure


@asynccontextmanager
async def connect(on_request: OnRequest = lambda verb, result: None) -> AsyncIterator[Cluster]:
    """Connect with the service account of the pod, or outside a cluster with KUBECONFIG."""
    configuration = Configuration()
    try:
        config.load_incluster_config(configuration)
    except config.ConfigException:
        await config.load_kube_config(client_configuration=configuration)
    async with ApiClient(configuration) as api:
        yield Cluster(api, on_request)


def _unchanged(_client: Any, document: Json) -> Json:
    return document


def _path(kind: Kind, namespace: str, name: str = "", subresource: str = "") -> str:
    front = f"/apis/{kind.api_version}" if "/" in kind.api_version else f"/api/{kind.api_version}"
    scope = f"/namespaces/{namespace}" if kind.namespaced else ""
    return f"{front}{scope}/{kind.plural}" + (f"/{name}" if name else "") + (f"/{subresource}" if subresource else "")


def _error_of(what: str, error: ApiException) -> ClusterError:
    status = int(error.status or 0)
    reason, message, causes = _status_of(error)
    if status == 404:
        return NotFound(what, message, status)
    if status == 409:
        return (AlreadyExists if reason == "AlreadyExists" else Conflict)(what, message, status)
    if status == 422 and "metadata.uid" in causes:
        return Conflict(what, message, status)  # a failed precondition on the uid of a patch
    if status == 429:
        return Throttled(what, message, status)
    if status == 403 and "metadata.namespace" in causes:
        return NamespaceTerminating(what, message, status)
    if 400 <= status < 500:
        return Refused(what, message, status)
    return Unreachable(what, message, status)


def _status_of(error: ApiException) -> tuple[str, str, list[str]]:
    """Return the reason, the message and the fields of the error. Proxies may answer in another format."""
    try:
        status = json.loads(error.body or "")
        causes = (status.get("details") or {}).get("causes") or []
        return str(status.get("reason", "")), str(status["message"]), [cause.get("field", "") for cause in causes]
    except (ValueError, TypeError, KeyError, AttributeError):
        return "", str(error.reason or f"status {error.status}"), []
