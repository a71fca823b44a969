"""Observes a group: reads its objects from the API server, and asks its nodes.

If the API server does not answer, the observation fails with ClusterError. Nodes may be unavailable: without an answer
of the leader, ``group`` is None, and ``leader_error`` contains the reason.

Objects are listed by the label of the group. Names that the group needs and that are not in the list are then read one
by one, since they may belong to another owner. Secrets are always read by name.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace

from orderbook_operator.api import names
from orderbook_operator.api.addon_settings import Gateway, History
from orderbook_operator.api.allowed import Allowed
from orderbook_operator.api.objects import Manifest, ObjectKey
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.controller.cluster import (
    CLAIM,
    DEPLOYMENT,
    DISRUPTION_BUDGET,
    NETWORK_POLICY,
    NODE,
    POD,
    REVISION,
    SECRET,
    SERVICE,
    SERVICE_ACCOUNT,
    SERVICE_MONITOR,
    STATEFUL_SET,
    VOLUME,
    Cluster,
    Json,
    Kind,
    Refused,
)
from orderbook_operator.controller.nodes import NodeAccess, NodeAccessCache, NodeClients, NoNodeAccess
from orderbook_operator.policy.from_manifests import (
    creation_errors,
    is_ours,
    is_owned,
    last_warning,
    own_certificates_mounted,
    parse_claims,
    parse_history_claim,
    parse_identity,
    parse_pods,
    parse_revisions,
    parse_secret,
    parse_stateful_set,
    selected_node,
    uid_of,
    volumes_on_lost_nodes,
)
from orderbook_operator.policy.observation import Identity, Observation, ObservedGroup, ObservedNode, ObservedSecret
from raftgroup.lowlevel.client import GroupError

OWNED_KINDS = (STATEFUL_SET, DEPLOYMENT, SERVICE, DISRUPTION_BUDGET, NETWORK_POLICY, SERVICE_ACCOUNT)
ADDON_KINDS = (DEPLOYMENT, SERVICE, NETWORK_POLICY)
POLICIES = ("peers", "clients", "probes", "egress")
CACHE_SECONDS = 10.0
CONSEQUENCES = {NODE: "the zones of members are unknown", VOLUME: "lost volumes are not detected"}

_logger = logging.getLogger("orderbook.operator.observe")


def needed(group: str, *, monitored: bool, addons: Mapping[str, Gateway | History]) -> tuple[tuple[Kind, str], ...]:
    """Return the objects that a group may need, except its Secrets."""
    policies = [(NETWORK_POLICY, names.network_policy(group, policy)) for policy in POLICIES]
    return (
        (STATEFUL_SET, names.stateful_set(group)),
        (SERVICE, names.client_service(group)),
        (SERVICE, names.peer_service(group)),
        (DISRUPTION_BUDGET, names.disruption_budget(group)),
        (SERVICE_ACCOUNT, names.service_account(group)),
        *policies,
        *((kind, names.addon(group, addon)) for addon in addons for kind in ADDON_KINDS),
        *((DISRUPTION_BUDGET, names.addon(group, addon)) for addon in addons if addons[addon].replicas > 1),
        *(((SERVICE, names.addon(group, names.ADDONS)),) if addons else ()),
        *(((SERVICE_MONITOR, names.service_monitor(group)),) if monitored else ()),
    )


class ClusterCache:
    """Cluster nodes, volumes, and the existence of the kind ServiceMonitor, cached for ``CACHE_SECONDS`` for all
    groups.

    If the operator may not read nodes or volumes, they are unknown (see ``CONSEQUENCES``).
    """

    def __init__(
        self, cluster: Cluster, *, may_read_nodes: bool = True, clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._cluster = cluster
        self._readable = {NODE, VOLUME} if may_read_nodes else set()
        self._clock = clock
        self._known: dict[tuple[Kind, str], tuple[float, Json | None]] = {}
        self._monitors = (float("-inf"), False)

    async def nodes(self, wanted: set[str]) -> dict[str, Manifest | None]:
        """Return the nodes by name, with None for deleted ones. Unknown ones are left out."""
        return await self._all(NODE, wanted)

    async def volumes(self, wanted: set[str]) -> dict[str, Manifest | None]:
        """Return the volumes in the same way as ``nodes``."""
        return await self._all(VOLUME, wanted)

    async def has_service_monitors(self) -> bool:
        asked, answer = self._monitors
        if self._clock() - asked > CACHE_SECONDS:
            answer = await self._cluster.serves(SERVICE_MONITOR)
            self._monitors = self._clock(), answer
        return answer

    async def _all(self, kind: Kind, wanted: set[str]) -> dict[str, Manifest | None]:
        found = await asyncio.gather(*(self._one(kind, name) for name in sorted(wanted)))
        return {name: one for known in found for name, one in known.items()}

    async def _one(self, kind: Kind, name: str) -> dict[str, Json | None]:
        if kind not in self._readable:
            return {}
        asked, found = self._known.get((kind, name), (float("-inf"), None))
        if self._clock() - asked > CACHE_SECONDS:
            try:
                found = await self._cluster.get(kind, "", name)
            except Refused as error:
                self._readable.discard(kind)
                _logger.warning("cannot read %s, so %s: %s", kind.plural, CONSEQUENCES[kind], error)
                return {}
            self._known[kind, name] = self._clock(), found
        return {name: found}


@dataclass(frozen=True)
class Snapshot:
    """An observation, and what ``act`` needs in addition: the resource as it was read, and the access to the nodes.

    ``own_certificates`` are the user's certificates for clients that the pods mount.
    """

    observed: Observation
    raw: Json
    own_certificates: bytes = b""
    access: NodeAccess | None = None

    @property
    def addresses(self) -> dict[str, str]:
        """Return the IP addresses of the running pods."""
        return {pod.name: pod.address for pod in self.observed.pods if pod.address and pod.running}


@dataclass(frozen=True)
class _Secrets:
    identity: Identity | None
    authority: ObservedSecret | None
    credentials: ObservedSecret | None
    addons: ObservedSecret | None
    foreign: tuple[ObjectKey, ...]


class Observer:
    """Observes groups."""

    def __init__(
        self,
        cluster: Cluster,
        nodes: NodeClients,
        cluster_cache: ClusterCache,
        *,
        default_image: str,
        operator_namespace: str,
        allowed: Allowed | None = None,
        now: Callable[[], float] = time.time,
    ) -> None:
        self._cluster = cluster
        self._nodes = nodes
        self._cluster_cache = cluster_cache
        self._node_access = NodeAccessCache()
        self._default_image = default_image
        self._operator_namespace = operator_namespace
        self._allowed = allowed or Allowed()
        self._now = now

    async def observe(self, raw: Json) -> Snapshot:
        """Observe everything. ``raw`` is the resource as it was just read.

        Raises ClusterError, resource.ResourceError and from_manifests.InvalidObject.
        """
        resource = OrderBookGroup.from_object(raw)
        monitored = await self._cluster_cache.has_service_monitors()
        (objects, foreign), secrets = await asyncio.gather(
            self._objects(resource, monitored=monitored), self._secrets(resource)
        )
        # Read the pods after the StatefulSet. If its controller has processed the newest spec by then, no pod with an
        # earlier template can appear later.
        pods, claims, revisions = await self._parts(resource)
        machines = await self._cluster_cache.nodes(_machines(pods, claims))
        volumes = await self._cluster_cache.volumes(volumes_on_lost_nodes(claims, machines))
        stateful_set = objects.get(STATEFUL_SET.key(names.stateful_set(resource.name)))
        if stateful_set is not None and not is_ours(stateful_set, resource):
            stateful_set = None
        errors = await self._errors(resource, stateful_set, pods, claims)
        own_certificates, may_mount_certificate = await self._own_certificates(resource, pods)
        named = await self._named_secrets(resource)
        observed = Observation(
            now=self._now(),
            resource=resource,
            default_image=self._default_image,
            objects=objects,
            stateful_set=parse_stateful_set(stateful_set) if stateful_set is not None else None,
            revisions=parse_revisions(revisions, uid_of(stateful_set)) if stateful_set is not None else (),
            pods=parse_pods(pods, resource.name, machines),
            claims=parse_claims(claims, resource.name, machines, volumes),
            identity=secrets.identity,
            authority=secrets.authority,
            credentials=secrets.credentials,
            foreign=tuple(sorted((*foreign, *secrets.foreign, *await self._foreign_claims(resource, claims, secrets)))),
            has_service_monitors=monitored,
            operator_namespace=self._operator_namespace,
            errors=errors,
            allowed=self._allowed,
            may_mount_certificate=may_mount_certificate,
            mountable_secrets=frozenset(name for name, secret in named.items() if secret and _is_mountable(secret)),
            missing_secrets=frozenset(name for name, secret in named.items() if secret is None),
            addon_credentials=secrets.addons,
            history_claim=parse_history_claim(claims, resource),
        )
        return await self._with_nodes(Snapshot(observed, raw, own_certificates))

    async def refresh(self, snapshot: Snapshot) -> Snapshot | None:
        """Update only the answer of the leader. Returns None if the leader does not answer."""
        observed = snapshot.observed
        address = snapshot.addresses.get(observed.group.leader.name) if observed.group is not None else None
        if observed.group is None or address is None:
            return None
        now = self._now()
        try:
            access = self._access_to(observed, snapshot.own_certificates, now)
            fresh = await self._nodes.ask_leader(
                access, observed.group.leader.name, address, pairs=observed.group.pairs
            )
        except (NoNodeAccess, GroupError):
            return None
        fresh = replace(fresh, decimals=observed.group.decimals)
        return replace(snapshot, observed=replace(observed, now=now, group=fresh), access=access)

    def forget(self, snapshot: Snapshot) -> None:
        """Drop cached data of a deleted group."""
        resource = snapshot.observed.resource
        self._node_access.forget(resource.namespace, resource.name)

    # --- the API server -----------------------------------------------------------------------------------------------

    async def _objects(
        self, resource: OrderBookGroup, *, monitored: bool
    ) -> tuple[dict[ObjectKey, Manifest], tuple[ObjectKey, ...]]:
        """Return the objects by key, and the keys of those that belong to other owners."""
        kinds = (*OWNED_KINDS, *((SERVICE_MONITOR,) if monitored else ()))
        lists = await asyncio.gather(*(self._select(kind, resource) for kind in kinds))
        uid, wanted = resource.metadata.uid, needed(resource.name, monitored=monitored, addons=resource.spec.addons)
        by_name = {kind.key(name) for kind, name in wanted}
        found: dict[ObjectKey, Manifest] = {
            key: item
            for kind, items in zip(kinds, lists, strict=True)
            for item in items
            if (key := kind.key(item["metadata"]["name"])) in by_name or is_owned(item, uid)
        }
        missing = [(kind, name) for kind, name in wanted if kind.key(name) not in found]
        others = await asyncio.gather(*(self._cluster.get(kind, resource.namespace, name) for kind, name in missing))
        for (kind, name), other in zip(missing, others, strict=True):
            if other is not None:
                found[kind.key(name)] = other
        return found, tuple(sorted(key for key in by_name & found.keys() if not is_ours(found[key], resource)))

    async def _parts(self, resource: OrderBookGroup) -> tuple[list[Json], list[Json], list[Json]]:
        """Return pods, claims and revisions."""
        pods, claims, revisions = await asyncio.gather(
            *(self._select(kind, resource) for kind in (POD, CLAIM, REVISION))
        )
        return pods, claims, revisions

    async def _errors(
        self, resource: OrderBookGroup, stateful_set: Manifest | None, pods: list[Json], claims: list[Json]
    ) -> dict[str, str]:
        """Return the errors of controllers for missing pods and volumes, by name."""
        namespace = resource.namespace
        pending = [claim for claim in claims if not claim["spec"].get("volumeName")]
        reported = await asyncio.gather(*(self._cluster.events(namespace, uid_of(claim)) for claim in pending))
        warnings = (
            (claim["metadata"]["name"], last_warning(events)) for claim, events in zip(pending, reported, strict=True)
        )
        found = {name: warning for name, warning in warnings if warning}
        if stateful_set is not None and len(pods) < stateful_set["spec"].get("replicas", 1):
            found |= creation_errors(await self._cluster.events(namespace, uid_of(stateful_set)))
        return found

    async def _foreign_claims(
        self, resource: OrderBookGroup, claims: list[Json], secrets: _Secrets
    ) -> tuple[ObjectKey, ...]:
        """Return claims of other owners that the pods would mount."""
        initial = secrets.identity.initial_size if secrets.identity is not None else 0
        needed = (names.claim(resource.name, ordinal) for ordinal in range(max(initial, resource.spec.replicas)))
        missing = sorted(set(needed) - {claim["metadata"]["name"] for claim in claims})
        if resource.spec.has_history_claim and parse_history_claim(claims, resource) is None:
            missing.append(names.addon(resource.name, names.HISTORY))
        found = await asyncio.gather(*(self._cluster.get(CLAIM, resource.namespace, name) for name in missing))
        # A claim of the group may have been created after ``claims`` were listed.
        return tuple(CLAIM.key(one["metadata"]["name"]) for one in found if one and not is_ours(one, resource))

    async def _secrets(self, resource: OrderBookGroup) -> _Secrets:
        group, namespace = resource.name, resource.namespace
        wanted = (
            names.identity_secret(group),
            names.authority_secret(group),
            names.credentials_secret(group),
            names.addon_secret(group),
        )
        found = await asyncio.gather(*(self._cluster.get(SECRET, namespace, name) for name in wanted))
        are_ours = [secret is not None and is_ours(secret, resource) for secret in found]
        identity, authority, trusted, addons = found
        return _Secrets(
            parse_identity(identity, whole=not resource.is_being_deleted) if identity and are_ours[0] else None,
            parse_secret(authority, ours=are_ours[1]) if authority else None,
            parse_secret(trusted, ours=are_ours[2]) if trusted else None,
            parse_secret(addons, ours=are_ours[3]) if addons else None,
            tuple(
                SECRET.key(name)
                for name, secret, ours in zip(wanted, found, are_ours, strict=True)
                if secret is not None and not ours and (secret is not addons or resource.spec.addons)
            ),
        )

    async def _own_certificates(self, resource: OrderBookGroup, pods: list[Json]) -> tuple[bytes, bool]:
        """Return the user's certificates that pods mount, and whether new pods may mount the one in the spec."""
        wanted = resource.spec.tls.secret
        mounted = own_certificates_mounted(pods)
        named = sorted(mounted | ({wanted} if wanted is not None else set()))
        found = await asyncio.gather(*(self._cluster.get(SECRET, resource.namespace, name) for name in named))
        secrets = {name: secret for name, secret in zip(named, found, strict=True) if secret is not None}
        shown = (
            parse_secret(secrets[name], ours=False).data.get(names.USER_CERTIFICATE, b"")
            for name in mounted & secrets.keys()
        )
        return b"\n".join(sorted(shown)), wanted in secrets and _is_mountable(secrets[wanted])

    async def _named_secrets(self, resource: OrderBookGroup) -> dict[str, Json | None]:
        """Return the Secrets of the archives and the add-ons by name, with None for missing ones."""
        of_addons = {secret for addon in resource.spec.addons.values() for secret in addon.secrets.values()}
        named = sorted(of_addons | {archive.secret for archive in resource.spec.archives.values()})
        found = await asyncio.gather(*(self._cluster.get(SECRET, resource.namespace, name) for name in named))
        return dict(zip(named, found, strict=True))

    async def _select(self, kind: Kind, resource: OrderBookGroup) -> list[Json]:
        return await self._cluster.select(kind, resource.namespace, names.selector(resource.name))

    # --- the nodes ----------------------------------------------------------------------------------------------------

    def _access_to(self, observed: Observation, own_certificates: bytes, now: float) -> NodeAccess:
        return self._node_access.get(observed.resource, observed.authority, observed.credentials, own_certificates, now)

    async def _with_nodes(self, snapshot: Snapshot) -> Snapshot:
        observed, addresses = snapshot.observed, snapshot.addresses
        try:
            access = self._access_to(observed, snapshot.own_certificates, observed.now)
        except NoNodeAccess as error:
            return replace(snapshot, observed=replace(observed, leader_error=str(error)))
        if not addresses:
            return replace(snapshot, observed=replace(observed, leader_error="no node is running"), access=access)
        nodes, problems = await self._nodes.observe(access, addresses)
        group, leader_error = await self._leader(access, addresses, nodes, observed.identity)
        if group is None and problems:
            leader_error = "; ".join([leader_error, *(f"{pod}: {why}" for pod, why in sorted(problems.items()))])
        return replace(
            snapshot, observed=replace(observed, nodes=nodes, group=group, leader_error=leader_error), access=access
        )

    async def _leader(
        self,
        access: NodeAccess,
        addresses: Mapping[str, str],
        nodes: Mapping[str, ObservedNode],
        identity: Identity | None,
    ) -> tuple[ObservedGroup | None, str]:
        """Return the answer of the leader, or the reason why there is none. If two nodes claim to lead, only one can
        have a quorum."""
        candidates = sorted(
            (node for node in nodes.values() if node.role == "leader"),
            key=lambda node: (identity is not None and node.incarnation == identity.incarnation, node.term),
            reverse=True,
        )
        if not candidates:
            return None, "no node is the leader"
        problems = []
        for node in candidates:
            try:
                return await self._nodes.ask_leader(access, node.pod, addresses[node.pod]), ""
            except GroupError as error:
                problems.append(f"{node.pod} claims to lead but cannot confirm it: {error}")
        return None, "; ".join(problems)


def _machines(pods: list[Json], claims: list[Json]) -> set[str]:
    """Return the names of the cluster nodes on which the group has pods or volumes."""
    placed = {str(pod["spec"].get("nodeName") or "") for pod in pods}
    return (placed | {selected_node(claim) for claim in claims}) - {""}


def _is_mountable(secret: Json) -> bool:
    """Return whether pods may mount a Secret of the user. The Secrets of groups are never allowed."""
    labels = secret["metadata"].get("labels") or {}
    return labels.get(names.MOUNTABLE) == "true" and names.GROUP_LABEL not in labels
