"""The members of the group: adding, promoting and removing them.

All changes use the leader's answer. Each one names the index of the configuration, and Raft rejects it if another
change was made in the meantime. A change is requested only if the voters that are up are a quorum before and after it.
The group itself replaces members that lost their disk.

- **Growth**: unassigned nodes are added as learners, one at a time, while all members are up. Learners that have caught
  up become voters in one joint change, from one odd number of voters to another.
- **Shrinkage**: the leadership moves to a remaining member, and one joint change removes the others. Then their pods
  and claims follow (``size``, ``claims``).
"""

from __future__ import annotations

from collections.abc import Iterable

from orderbook_operator.api import names
from orderbook_operator.policy.actions import ChangeMembers, TransferLeadership
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import Member, Observation, ObservedGroup, ObservedMember
from orderbook_operator.policy.quorum import down, may_change_voters, up


def grow(observed: Observation) -> Plan:
    group = observed.group
    if group is None:
        return NOTHING
    promoted = _to_promote(observed, group)
    if promoted:
        return _promote(observed, group, promoted)
    count, wanted = len(group.members), observed.resource.spec.replicas
    if count >= wanted:
        lagging = [member.name for member in _learners(group)]
        return wait(Reason.SCALING_UP, f"waiting until {_all(lagging)} has caught up") if lagging else NOTHING
    lagging = [member.name for member in down(observed, group)]
    if lagging:
        message = f"the next member is added when {_all(lagging)} is ready and has caught up"
        return wait(Reason.MEMBERS_CATCH_UP, message)
    known = {member.name for member in group.members}
    for node in sorted(group.unassigned_nodes):
        if node.name not in known and _is_available(observed, node.name):
            learners = (*(member.member for member in _learners(group)), node)
            voters = tuple(member.member for member in _voters(group))
            return do(ChangeMembers(voters, learners, group.configuration_index, f"add {node} as a learner"))
    message = f"waiting for a new node to connect to the leader: {count} of {wanted} members"
    return wait(Reason.SCALING_UP, message)


def shrink(observed: Observation) -> Plan:
    group = observed.group
    if group is None:
        return NOTHING
    leaving = [member for member in group.members if not _is_wanted(observed, member.name)]
    if not leaving:
        return NOTHING
    removed = _all(member.name for member in leaving)
    voters = tuple(member.member for member in _voters(group) if member not in leaving)
    learners = tuple(member.member for member in _learners(group) if member not in leaving)
    if any(member.role == "voter" for member in leaving) and not may_change_voters(observed, voters):
        message = f"cannot remove {removed}: the remaining members that are up are not a quorum"
        return wait(Reason.QUORUM_AT_RISK, message)
    if group.leader not in voters:
        staying = [member for member in up(observed, group) if member.member in voters]
        if not staying:
            message = f"cannot remove {removed}: none of the remaining members can become the leader"
            return wait(Reason.QUORUM_AT_RISK, message)
        successor = min(staying, key=lambda member: (member.lag, member.name))
        return do(TransferLeadership(successor.name, f"{group.leader.name} will be removed"))
    reason = f"remove {removed}: the spec asks for {observed.resource.spec.replicas} members"
    return do(ChangeMembers(voters, learners, group.configuration_index, reason))


def _promote(observed: Observation, group: ObservedGroup, promoted: tuple[Member, ...]) -> Plan:
    voters = (*(member.member for member in _voters(group)), *promoted)
    learners = tuple(member.member for member in _learners(group) if member.member not in promoted)
    new = _all(member.name for member in promoted)
    if not may_change_voters(observed, voters):
        return wait(Reason.QUORUM_AT_RISK, f"cannot promote {new} to voters: no quorum would be up")
    return do(ChangeMembers(voters, learners, group.configuration_index, f"promote {new} to voters"))


def _to_promote(observed: Observation, group: ObservedGroup) -> tuple[Member, ...]:
    """Return the learners that can become voters now, such that the number of voters stays odd."""
    count = len(_voters(group))
    ready = [member for member in up(observed, group) if member.role == "learner" and _is_wanted(observed, member.name)]
    ready.sort(key=lambda member: names.ordinal(member.name, observed.name) or 0)
    target = min(count + len(ready), observed.resource.spec.replicas)
    target -= 1 - target % 2
    return tuple(member.member for member in ready[: max(0, target - count)])


def _is_wanted(observed: Observation, name: str) -> bool:
    ordinal = names.ordinal(name, observed.name)
    return ordinal is not None and ordinal < observed.resource.spec.replicas


def _is_available(observed: Observation, name: str) -> bool:
    """Return whether the unassigned node runs in a pod that the group needs."""
    pod = observed.pod(name)
    return _is_wanted(observed, name) and pod is not None and not pod.terminating


def _voters(group: ObservedGroup) -> tuple[ObservedMember, ...]:
    return tuple(member for member in group.members if member.role == "voter")


def _learners(group: ObservedGroup) -> tuple[ObservedMember, ...]:
    return tuple(member for member in group.members if member.role == "learner")


def _all(names_of: Iterable[str]) -> str:
    return ", ".join(sorted(names_of))
