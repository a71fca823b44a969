"""Rolling updates: replace the pods with an outdated template, one at a time.

A pod is *outdated* if its revision is not the newest one of the StatefulSet. The order is:

1. Pods that are not running, at any time and also without a leader, since they serve no clients. This repairs a group
   that was created with a wrong image. The same applies to pods that run but cannot be in use (``is_dispensable``). A
   pod stays if its volume would be deleted with it and may be the only copy of the data (``quorum.holds_only_copy``).
2. Pods without a member in the configuration.
3. Learners, then followers, by eviction. Pods that are down or have just become ready go first. The conditions are:

   - All other members are up, so that the update takes at most one member away.
   - The pods replaced before have been ready for ``minReady``. A version that crashes soon after its start therefore
     affects only one pod.
   - The remaining members are a quorum.

4. The leader, after it has transferred the leadership to an updated follower.

In a group of one voter, there is no successor, and the pod is replaced at once. If the group is to grow, it grows
first.
"""

from __future__ import annotations

from collections.abc import Iterable

from orderbook_operator.policy import recovery
from orderbook_operator.policy.actions import DeletePod, EvictPod, TransferLeadership
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import Observation, ObservedGroup, ObservedMember, ObservedPod
from orderbook_operator.policy.quorum import down, holds_only_copy, is_up, may_disrupt, up

REASON = "its pod template is outdated"


def outdated(observed: Observation) -> tuple[ObservedPod, ...]:
    """Return the pods to replace, once the StatefulSet controller has processed the newest template."""
    live = observed.stateful_set
    if live is None or not live.current:
        return ()
    return tuple(
        pod
        for pod in observed.pods
        if not pod.terminating and (pod.revision != live.update_revision or pod.template != live.template)
    )


def delete_broken_pods(observed: Observation) -> Plan:
    """Delete an outdated pod that is not in use (step 1)."""
    for pod in outdated(observed):
        if (not pod.running or is_dispensable(observed, pod)) and not holds_only_copy(observed, pod.name):
            return do(DeletePod(pod.name, pod.uid, REASON, pod.resource_version))
    return NOTHING


def is_dispensable(observed: Observation, pod: ObservedPod) -> bool:
    """Return whether a running pod cannot be in use.

    This is the case if no pod of the group has been ready within ``progressDeadline``, and the group has never had a
    leader or has only this member. Without a leader, it is not known which of several members are needed.
    """
    deadline = observed.resource.spec.progress_deadline.seconds
    if observed.group is not None or observed.identity is None or recovery.sole_survivor(observed) is not None:
        return False
    if any(other.ready for other in observed.pods) or observed.now - pod.created <= deadline:
        return False
    members = [claim.ordinal for claim in observed.claims if not claim.retired]
    is_only = (
        members == [pod.ordinal] and observed.stateful_set is not None and observed.stateful_set.is_only(pod.ordinal)
    )
    return not observed.identity.incarnation or is_only


def plan(observed: Observation) -> Plan:
    """Return the next step of a rolling update."""
    return step(observed, outdated(observed))


def may_begin(observed: Observation) -> Plan:
    """Return the first step of an update of all pods. If it is an action, a new template may be applied."""
    return step(observed, tuple(pod for pod in observed.pods if not pod.terminating))


def step(observed: Observation, old: Iterable[ObservedPod]) -> Plan:
    group = observed.group
    pods = sorted(old, key=lambda pod: -pod.ordinal)
    if group is None or not pods:
        return NOTHING
    members = {member.name: member for member in group.members}
    for pod in pods:
        if pod.name not in members or not (pod.running or holds_only_copy(observed, pod.name)):
            return do(DeletePod(pod.name, pod.uid, REASON, pod.resource_version))
    first = min(pods, key=lambda pod: _turn(observed, group, members[pod.name]))
    others = [member.name for member in down(observed, group) if member.name != first.name]
    if others:
        message = f"{first.name} is replaced next, when {', '.join(others)} is ready and has caught up"
        return wait(Reason.ROLLING_UPDATE, message)
    unstable = [pod for pod in observed.pods if pod not in pods and seconds_until_stable(observed, pod) > 0]
    if unstable:
        return await_stable(observed, first, max(unstable, key=lambda pod: pod.ready_changed))
    if not may_disrupt(observed, first.name):
        message = f"cannot replace {first.name}: the other members that are up are not a quorum"
        return wait(Reason.QUORUM_AT_RISK, message)
    if first.name != group.leader.name:
        return do(EvictPod(first.name, first.uid, REASON))
    return _replace_leader(observed, group, first, {pod.name for pod in pods})


def seconds_until_stable(observed: Observation, pod: ObservedPod) -> float:
    """Return the seconds until a ready pod has been ready for ``minReady``; 0 or less if it has."""
    return pod.ready_changed + observed.resource.spec.min_ready.seconds - observed.now


def await_stable(observed: Observation, first: ObservedPod, pod: ObservedPod) -> Plan:
    """Wait for ``minReady``. If a pod keeps losing its readiness, report it as a problem."""
    spec = observed.resource.spec
    is_late = observed.now - pod.created > spec.progress_deadline.seconds + spec.min_ready.seconds
    message = f"{first.name} is replaced next, when {pod.name} has been ready for {spec.min_ready} without interruption"
    reason = Reason.POD_UNSTABLE if is_late else Reason.ROLLING_UPDATE
    return wait(reason, message, seconds_until_stable(observed, pod))


def _turn(observed: Observation, group: ObservedGroup, member: ObservedMember) -> tuple[bool, bool, bool]:
    pod = observed.pod(member.name)
    is_stable = is_up(observed, group, member) and pod is not None and seconds_until_stable(observed, pod) <= 0
    return (member.member == group.leader, is_stable, member.role != "learner")


def _replace_leader(observed: Observation, group: ObservedGroup, pod: ObservedPod, old: set[str]) -> Plan:
    if len(group.voters) == 1:
        if observed.resource.spec.replicas > 1:
            return NOTHING
        return do(EvictPod(pod.name, pod.uid, REASON))
    updated = [member for member in up(observed, group) if member.role == "voter" and member.name not in old]
    if not updated:
        return wait(Reason.ROLLING_UPDATE, f"{pod.name} is the leader, and no updated member can take over yet")
    successor = min(updated, key=lambda member: (member.lag, member.name))
    return do(TransferLeadership(successor.name, f"{pod.name} will be replaced"))
