"""Problems of a group that no policy reports: nodes, disks, claims and pods. Pure.

Each message names the object and the next step. A member that is down is reported at once, unless a rolling update or
the start or growth of the group explains it. Then it has ``progressDeadline`` to become ready.
"""

from __future__ import annotations

from collections.abc import Iterator

from orderbook_operator.api import names
from orderbook_operator.policy import bootstrap, rolling_update, template
from orderbook_operator.policy.decision import Reason, Wait
from orderbook_operator.policy.from_manifests import epoch
from orderbook_operator.policy.observation import Observation, ObservedClaim, ObservedPod
from orderbook_operator.policy.quorum import down
from raftgroup.lowlevel.member import group_id
from raftgroup.storage import OBSTACLES

_STARTING = ("", "ContainerCreating", "PodInitializing", "Pending")
JOINING_SECONDS = 30.0  # after a restore or promotion; the age of the pods says nothing then


def of_nodes(observed: Observation) -> list[Wait]:
    """Return problems that the nodes report, the worst first: stopped members, name conflicts, wrong group keys."""
    return [*_stopped_members(observed), *_name_conflicts(observed), *_wrong_group_keys(observed)]


def of_objects(observed: Observation) -> list[Wait]:
    """Return problems of disks, claims and pods."""
    found = [*_full_disks(observed), *_pending_claims(observed)]
    explained = {name for name in starting(observed) if _is_replaced_or_new(observed, name)}
    unexplained = set() if _has_just_left_archive(observed) else _down(observed) - explained
    for name in _expected(observed):
        pod = observed.pod(name)
        if pod is None:
            found += _without_pod(observed, name, is_explained=name in explained)
        elif not pod.running and not pod.terminating and pod.waiting not in _STARTING:
            found.append(Wait(Reason.POD_NOT_STARTING, _why_not_starting(pod)))
        elif name in unexplained:
            found.append(Wait(Reason.MEMBERS_DOWN, _why_down(observed, pod)))
    if _is_starting(observed) and not bootstrap.is_replaying(observed) and _is_overdue(observed):
        found.append(
            Wait(Reason.MEMBERS_DOWN, f"the group has not started: {observed.leader_error or 'no node answers'}")
        )
    return found


def starting(observed: Observation) -> list[str]:
    """Return the members that are not up but may still become ready by themselves."""
    deadline, down = observed.resource.spec.progress_deadline.seconds, _down(observed)

    def is_starting(name: str) -> bool:
        pod = observed.pod(name)
        if pod is None:
            return name not in observed.errors and not _is_overdue(observed)
        return name in down and pod.node_ready and (pod.terminating or observed.now - pod.created <= deadline)

    return [name for name in _expected(observed) if is_starting(name)]


def _is_replaced_or_new(observed: Observation, name: str) -> bool:
    """Return whether a rolling update, or the start or growth of the group, explains that the member is not up."""
    members = observed.group.members if observed.group is not None else observed.resource.status.members
    is_new = all(member.name != name or member.role == "learner" for member in members)
    return is_new or bool(rolling_update.outdated(observed)) or template.is_being_verified(observed)


def _has_just_left_archive(observed: Observation) -> bool:
    """Return whether the nodes of a restore or a promotion may still be joining their first leader."""
    status = observed.resource.status
    done = status.condition("Restored") or status.condition("Promoted")
    if done is None or observed.group is None or observed.group.origin is None:
        return False
    return done.status != "True" or observed.now - epoch(done.last_transition_time) <= JOINING_SECONDS


def _is_starting(observed: Observation) -> bool:
    return observed.group is None and (observed.identity is None or not observed.identity.incarnation)


def _expected(observed: Observation) -> list[str]:
    """Return the names of all members, and of the pods that the StatefulSet should have."""
    found = {member.name for member in observed.group.members} if observed.group is not None else set()
    if (live := observed.stateful_set) is not None:
        found |= {names.pod(observed.name, ordinal) for ordinal in range(live.first, live.first + live.replicas)}
    return sorted(found)


def _down(observed: Observation) -> set[str]:
    """Return the members that are down. Without the leader's answer this is not known.

    While nodes replay an archive, which may take any time, only those that do not answer are down.
    """
    if bootstrap.is_replaying(observed):
        return {pod.name for pod in observed.pods if pod.name not in observed.nodes and not pod.ready}
    return {member.name for member in down(observed, observed.group)} if observed.group is not None else set()


# --- pods and claims --------------------------------------------------------------------------------------------------


def _without_pod(observed: Observation, name: str, *, is_explained: bool) -> Iterator[Wait]:
    error = observed.errors.get(name)
    if error is not None:
        yield Wait(Reason.POD_NOT_CREATED, f"{name} cannot be created: {error}")
    elif _is_overdue(observed):
        command = f"kubectl describe statefulset {names.stateful_set(observed.name)} -n {observed.resource.namespace}"
        yield Wait(Reason.POD_NOT_CREATED, f"{name} has no pod; to find the reason, run {command}")
    elif not is_explained:
        yield Wait(Reason.MEMBERS_DOWN, f"{name} has no pod; the StatefulSet controller will create it")


def _is_overdue(observed: Observation) -> bool:
    """Return whether the StatefulSet controller should have created all pods by now.

    Kubernetes does not record how long a pod has been missing. The operator uses the time since the group was last
    ready, or since another pod was created.
    """
    ready = observed.resource.status.condition("Ready")
    if ready is None or ready.status == "True":
        return False
    since = max(epoch(ready.last_transition_time), *(pod.created for pod in observed.pods), 0.0)
    return observed.now - since > observed.resource.spec.progress_deadline.seconds


def _why_not_starting(pod: ObservedPod) -> str:
    if pod.waiting == "Unschedulable":
        return f"{pod.name} does not start: no cluster node accepts it ({pod.message or 'see kubectl describe pod'})"
    return f"{pod.name} does not start: {pod.waiting}" + (f" ({pod.image})" if pod.image else "")


def _why_down(observed: Observation, pod: ObservedPod) -> str:
    if not pod.node_ready:
        return f"{pod.name} is on {pod.node}, which is not ready: repair this node, or replace the member"
    if pod.terminating:
        return f"{pod.name} is terminating and will be created again"
    if not pod.ready:
        return (
            f"{pod.name} is not ready; if this persists, run kubectl logs {pod.name} -n {observed.resource.namespace}"
        )
    return f"{pod.name} lags behind the leader; if this persists, run kubectl orderbook status {observed.name}"


def _pending_claims(observed: Observation) -> Iterator[Wait]:
    """Yield claims without a volume for which the provisioner reported an error."""
    for claim in observed.claims:
        error = observed.errors.get(claim.name)
        if error is not None and not claim.volume and not claim.terminating:
            yield Wait(Reason.CLAIM_PENDING, f"{claim.name} has no volume: {error}{_advice(observed, claim)}")


def _advice(observed: Observation, claim: ObservedClaim) -> str:
    wanted = observed.resource.spec.storage.storage_class
    if wanted is None:
        return ""
    if wanted == claim.class_name:
        return ". Create this StorageClass, or delete the group and create it with another one"
    command = f"kubectl delete pvc {claim.name} -n {observed.resource.namespace}"
    return f". The group now uses StorageClass {wanted}: run {command}. The claim has no data and is created again"


# --- reports of the nodes ---------------------------------------------------------------------------------------------


def _stopped_members(observed: Observation) -> list[Wait]:
    """Return members that stopped because they cannot rely on their state. They do not recover by themselves."""
    found = []
    for name, node in sorted(observed.nodes.items()):
        if node.phase == "quarantined":
            message = (
                f"{name} is quarantined: its state differs from that of the majority. Save its volume for analysis,"
                " then delete its claim and pod to replace the member"
            )
            found.append(Wait(Reason.MEMBER_QUARANTINED, message))
        elif node.phase == "outdated":
            found.append(Wait(Reason.MEMBER_OUTDATED, f"{name} does not participate: {node.waits_for}"))
        elif node.phase == "halted":
            found.append(
                Wait(Reason.GROUP_HALTED, f"{name} has halted: no majority of the members agrees on the state")
            )
    return found


def _name_conflicts(observed: Observation) -> list[Wait]:
    """Report member names that two processes use. The process outside the pod's machine must be stopped."""
    found = []
    for conflict in sorted({conflict for node in observed.nodes.values() for conflict in node.conflicts}):
        pod = observed.pod(conflict.name)
        stray, other = conflict.refused, conflict.kept
        if pod is not None and pod.node and pod.node != other.machine:
            stray, other = other, stray
        message = (
            f"two processes use the name {conflict.name}: stop the one at {stray.address} (machine"
            f" {stray.machine or 'unknown'}), and keep that at {other.address} (machine {other.machine or 'unknown'})"
        )
        found.append(Wait(Reason.NAME_CONFLICT, message))
    return found


def _wrong_group_keys(observed: Observation) -> Iterator[Wait]:
    """Yield nodes that started with another group key, before the identity Secret was restored from a backup."""
    identity, secret = observed.identity, names.identity_secret(observed.name)
    if identity is None or observed.resource.is_being_deleted:  # a deletion does not read the key
        return
    for name, node in sorted(observed.nodes.items()):
        if not node.group_id:
            continue
        if node.group_id == group_id(identity.key.strip(), node.machine).hex():
            continue
        message = f"{name} uses another group key than the Secret {secret}, so the other members reject it. "
        if node.incarnation:
            message += "Its data belongs to that key: restore the Secret from a backup before a pod restarts"
        else:
            message += f"Run kubectl delete pod {name} -n {observed.resource.namespace}"
        yield Wait(Reason.GROUP_KEY_DIFFERS, message)


def _full_disks(observed: Observation) -> list[Wait]:
    """Return nodes that cannot write new files, with the reason."""
    found = [(name, OBSTACLES.get(node.disk)) for name, node in sorted(observed.nodes.items())]
    return [
        Wait(Reason.DISK_CANNOT_GROW, f"{name}: {why}, so it cannot lead the group (runbook OrderBookDiskFull)")
        for name, why in found
        if why is not None
    ]
