"""Build the operator's observation of the simulated world."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from orderbook_operator.api import names
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.policy.credentials import read
from orderbook_operator.policy.from_manifests import is_owned, parse_stateful_set
from orderbook_operator.policy.observation import (
    ArchiveProblem,
    Identity,
    LoadedCredentials,
    Member,
    Observation,
    ObservedClaim,
    ObservedGroup,
    ObservedMember,
    ObservedNode,
    ObservedPod,
    ObservedRevision,
    ObservedSecret,
    Origin,
    Replay,
)
from support.simulation_operator.raft_model import SimulatedGroup
from support.simulation_operator.world import ARCHIVE_SECRET, NAME, NAMESPACE, STATEFUL_SET, Claim, Pod, World


def resource(world: World) -> OrderBookGroup:
    metadata: dict[str, Any] = {
        "name": NAME,
        "namespace": NAMESPACE,
        "uid": world.resource_uid,
        "resourceVersion": "1",
        "generation": world.generation,
        "finalizers": world.finalizers,
        "annotations": world.annotations,
    }
    if world.deleted:
        metadata["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    status = {name: value for name, value in world.status.items() if value is not None}
    raw = {"apiVersion": "orderbook.dev/v1alpha1", "kind": "OrderBookGroup", "metadata": metadata, "spec": world.spec}
    return OrderBookGroup.from_object({**raw, "status": status})


def observe(world: World) -> Observation:
    live = world.objects.get(STATEFUL_SET)
    stateful_set = None
    if live is not None and is_owned(live, world.resource_uid):
        status = {"updateRevision": world.seen_revision, "observedGeneration": world.seen_generation}
        stateful_set = parse_stateful_set({**live, "status": status})
    owned = world.resource_uid
    group = world.group()
    answering = group is not None and group.has_quorum(world.alive(group))
    return Observation(
        now=world.now,
        resource=resource(world),
        default_image="registry.example.com/orderbook:1",
        objects=dict(world.objects),
        stateful_set=stateful_set,
        revisions=tuple(ObservedRevision(one.name, one.template, one.number) for one in world.revisions),
        pods=tuple(_pod(world, pod) for pod in sorted(world.pods.values(), key=lambda pod: pod.ordinal)),
        claims=tuple(_claim(world, claim) for _, claim in sorted(world.claims.items())),
        identity=_identity(world),
        authority=_secret(world, names.authority_secret(NAME)),
        credentials=_secret(world, names.credentials_secret(NAME)),
        foreign=tuple(key for key, other in sorted(world.objects.items()) if not is_owned(other, owned)),
        nodes=_nodes(world),
        group=_group(world, group) if group is not None and answering else None,
        leader_error="" if answering else "no leader",
        operator_namespace="orderbook-system",
        mountable_secrets=frozenset({ARCHIVE_SECRET}),
    )


def _pod(world: World, pod: Pod) -> ObservedPod:
    is_up = world.machine_is_up(pod.node)
    return ObservedPod(
        name=pod.name,
        uid=pod.uid,
        ordinal=pod.ordinal,
        revision=pod.revision,
        template=pod.template,
        created=pod.created,
        ready=world.is_ready(pod),
        ready_changed=pod.ready_changed,
        restarts=pod.restarts,
        running=pod.running and is_up,
        terminating=pod.terminating,
        waiting="ImagePullBackOff" if pod.image in world.bad_images else "",
        image=pod.image,
        node=pod.node,
        node_exists=not pod.node or pod.node in world.machines,
        node_ready=is_up,
        zone=pod.node.replace("worker", "zone"),
        resource_version=str(pod.version),
    )


def _claim(world: World, claim: Claim) -> ObservedClaim:
    return ObservedClaim(
        name=claim.name,
        uid=claim.uid,
        ordinal=claim.ordinal,
        requested=claim.requested,
        capacity=claim.requested,
        bound=claim.disk is not None,
        volume="" if claim.disk is None else f"volume-of-{claim.uid}",
        terminating=claim.terminating,
        retired=claim.retired,
        node=claim.node,
        node_exists=not claim.node or claim.node in world.machines,
        resource_version=str(claim.version),
    )


def _identity(world: World) -> Identity | None:
    secret = world.secrets.get(names.identity_secret(NAME))
    if secret is None:
        return None
    key, size = secret.data[names.IDENTITY_KEY], int(secret.data[names.IDENTITY_INITIAL_SIZE])
    incarnation = secret.data[names.IDENTITY_INCARNATION].decode()
    return Identity(secret.uid, secret.version, key, size, incarnation, secret.data[names.IDENTITY_ARCHIVE_KEY])


def _secret(world: World, name: str) -> ObservedSecret | None:
    secret = world.secrets.get(name)
    return ObservedSecret(secret.uid, secret.version, secret.data) if secret is not None else None


def _nodes(world: World) -> dict[str, ObservedNode]:
    """Return the status of each node. New credentials are loaded immediately."""
    stored = read(_secret(world, names.credentials_secret(NAME)))
    loaded = LoadedCredentials(
        stored.digest(names.PEER_CERTIFICATE), stored.digest(names.TRUST), stored.digest(names.TOKEN_KEYS)
    )
    found = {}
    for member, disk in world.processes().items():
        term, index = disk.end
        phase = "member" if disk.incarnation else "unassigned"
        found[member.name] = ObservedNode(
            member.name, member, phase, disk.incarnation, last_term=term, last_index=index, credentials=loaded
        )
        if world.is_replaying(pod := world.pods[member.name]):
            problem = None if pod.source in world.archives else ArchiveProblem("empty", "no objects")
            replay = Replay(pod.source, problem, pod.promoted, pod.refusal)
            found[pod.name] = replace(
                found[pod.name], phase="standby" if world.is_standby(pod) else phase, replay=replay
            )
    return found


def _group(world: World, group: SimulatedGroup) -> ObservedGroup:
    assert group.leader is not None
    alive = world.alive(group)

    def member(one: Member, role: str) -> ObservedMember:
        lag = group.behind.get(one, 10)
        return ObservedMember(one.name, one.id, role, lag, one in alive, one in alive and lag == 0)

    outgoing = [one for one in group.outgoing if one not in group.voters]
    members = [
        *(member(one, "voter") for one in group.voters),
        *(member(one, "outgoing") for one in outgoing),
        *(member(one, "learner") for one in group.learners),
    ]
    return ObservedGroup(
        leader=group.leader,
        term=group.term,
        incarnation=group.incarnation,
        configuration_index=group.index,
        configuration_committed=not group.outgoing,
        joint=bool(group.outgoing),
        members=tuple(sorted(members)),
        unassigned_nodes=tuple(world.unassigned_nodes()),
        transferee=group.transferee.name if group.transferee is not None else "",
        pairs=tuple(world.pairs.values()),
        origin=Origin(world.pods[group.leader.name].mode, "ab", 70, 0, "00ff") if world.origin else None,
        demotion=world.demotion,
    )
