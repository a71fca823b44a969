"""Whether a disruption or a membership change leaves a quorum.

A member is *up* if the leader counts it as active and caught up, and its pod is ready and not terminating. Both
conditions are needed: a ready pod may lag, and a member that has caught up may be terminating.

A pod may be disrupted only if the other voters that are up are a quorum. During a joint configuration two quorums are
needed, and the leader's answer does not separate them, so nothing may be disrupted. A group of one voter is exempt,
since it could never be updated otherwise. The exemption does not apply while its claim is being deleted, because
stopping the pod would destroy the only copy of the data.
"""

from __future__ import annotations

from orderbook_operator.api import names
from orderbook_operator.policy.observation import Member, Observation, ObservedGroup, ObservedMember


def quorum(voters: int) -> int:
    """Return the size of a majority of the voters."""
    return voters // 2 + 1


def is_up(observed: Observation, group: ObservedGroup, member: ObservedMember) -> bool:
    pod = observed.pod(member.name)
    keeps_up = member.member == group.leader or (member.active and member.caught_up)
    return keeps_up and pod is not None and pod.ready and not pod.terminating


def up(observed: Observation, group: ObservedGroup) -> tuple[ObservedMember, ...]:
    """Return the members that are up, including learners."""
    return tuple(member for member in group.members if is_up(observed, group, member))


def down(observed: Observation, group: ObservedGroup) -> tuple[ObservedMember, ...]:
    return tuple(member for member in group.members if not is_up(observed, group, member))


def may_disrupt(observed: Observation, name: str) -> bool:
    """Return whether the group keeps a quorum without the pod ``name``. False if no leader answered."""
    group = observed.group
    if group is None or not group.settled:
        return False
    voters = [voter.name for voter in group.voters]
    if name not in voters:
        return True
    if voters == [name]:
        return not _loses_volume(observed, name)
    left = [member for member in up(observed, group) if member.role == "voter" and member.name != name]
    return len(left) >= quorum(len(voters))


def holds_only_copy(observed: Observation, name: str) -> bool:
    """Return whether the volume of the pod would be deleted with it, and the other members may lack its data."""
    return _loses_volume(observed, name) and not may_disrupt(observed, name)


def may_change_voters(observed: Observation, voters: tuple[Member, ...]) -> bool:
    """Return whether a quorum of the present voters and one of ``voters`` are up, so that the change can commit."""
    group = observed.group
    if group is None or not group.settled:
        return False
    alive = {member.member for member in up(observed, group)}
    configurations = (tuple(voter.member for voter in group.voters), voters)
    return all(sum(member in alive for member in one) >= quorum(len(one)) for one in configurations)


def _loses_volume(observed: Observation, name: str) -> bool:
    ordinal = names.ordinal(name, observed.name)
    claim = observed.claim(ordinal) if ordinal is not None else None
    return claim is not None and claim.terminating
