"""The status of a group, and the Events that report changes. Pure.

=============  =======================================================================================================
Ready          all members are running and have caught up with the leader
Quorate        a quorum has confirmed the leader, so the group accepts orders
Progressing    the operator changes something, or waits for the result of a change
Degraded       something needs attention; the message explains what is wrong and what to do
Paused         ``spec.paused`` is set: the operator does not change pods, members and pairs
=============  =======================================================================================================

A standby is Ready if all its nodes follow the archive, and it is not Quorate. ``archive_status``,
``takeover_status`` and ``addons.status`` have more conditions. VersionRaisePending exists from the first update to
newer matching rules on.

The status contains no values that change all the time, such as log indexes. Without a leader, members, pairs and
version keep their last known values.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import UTC, datetime
from typing import Any, NamedTuple

from orderbook_operator.addons import status as addon_status
from orderbook_operator.api import names
from orderbook_operator.api.objects import Manifest
from orderbook_operator.api.resource import (
    Condition,
    Lag,
    MemberStatus,
    Phase,
    Role,
    Status,
)
from orderbook_operator.controller import archive_status, problems, takeover_status
from orderbook_operator.controller.event_messages import EventMessage, event_of_action
from orderbook_operator.policy import bootstrap, claims, demotion
from orderbook_operator.policy.actions import ApplyObject
from orderbook_operator.policy.decision import Plan, Reason, Wait
from orderbook_operator.policy.observation import Observation, ObservedGroup, ObservedMember
from orderbook_operator.policy.quorum import up

PROBLEM_REASONS = (
    Reason.NAME_TAKEN,
    Reason.RESTORE_INCOMPLETE,
    Reason.IDENTITY_LOST,
    Reason.INCARNATION_DIFFERS,
    Reason.SECRET_UNREADABLE,
    Reason.NOT_ALLOWED,
    Reason.PAIR_DIFFERS,
    Reason.PAIR_REFUSED,
    Reason.ACCOUNTS_DIFFER,
    Reason.ADDON_DOWN,
    Reason.CHANGED_ON_ADMISSION,
    Reason.UPDATE_ROLLED_BACK,
    Reason.POD_UNSTABLE,
    Reason.POD_NOT_STARTING,
    Reason.VOLUME_AT_RISK,
    Reason.MEMBER_PINNED,
    Reason.REPLACEMENT_REFUSED,
    Reason.RECOVERY_REFUSED,
    Reason.RESTORE_REFUSED,
    Reason.PROMOTION_REFUSED,
    Reason.PROMOTION_INCOMPLETE,
    Reason.ARCHIVE_UNREADABLE,
    Reason.NO_LEADER,
    Reason.QUORUM_AT_RISK,
    Reason.ACTION_REFUSED,
)
_WARN_IF_TRUE = ("Degraded", "ArchiveGap", "VersionRaisePending", "AwaitsResume", "LossyTakeover")
_WARNINGS = (("Quorate", "False"), *((type, "True") for type in _WARN_IF_TRUE))
_WARNING_REASONS = tuple(
    reason.value
    for reason in (
        Reason.ARCHIVE_BEHIND,
        Reason.ARCHIVE_MISCONFIGURED,
        Reason.HOLE_FOUND,
        Reason.OBJECTS_SKIPPED,
        Reason.PROMOTION_REFUSED,
        Reason.PROMOTION_INCOMPLETE,
        Reason.FENCED,
        Reason.BOOTSTRAP_IGNORED,
        Reason.ADDON_DOWN,
    )
)
MAX_MESSAGES = 8  # in the message of a condition

_condition = Condition.undated


class Report(NamedTuple):
    """The new status as JSON, with null for absent fields, and the Events to record."""

    status: dict[str, Any]
    events: tuple[EventMessage, ...]


def report(observed: Observation, plan: Plan) -> Report:
    """Return the status, and an Event for each action in ``plan`` and for each changed condition.

    ``plan`` contains only the actions that were carried out.
    """
    before = observed.resource.status
    conditions = tuple(_dated(observed, before, found) for found in _conditions(observed, plan))
    group = observed.group
    status = Status(
        observed_generation=observed.resource.metadata.generation or before.observed_generation,
        phase=_phase(observed, conditions),
        conditions=conditions,
        leader=group.leader.name if group is not None else None,
        term=group.term if group is not None else None,
        members=_members(observed, group) if group is not None else before.members,
        ready=f"{_ready(observed)}/{observed.resource.spec.replicas}",
        replicas=len(observed.pods),
        selector=",".join(f"{key}={value}" for key, value in sorted(names.selector(observed.name).items())),
        pairs=sum(not pair.delisted for pair in group.pairs) if group is not None else before.pairs,
        storage_size=claims.largest_size(observed),
        history_size=observed.history_claim.requested if observed.history_claim is not None else None,
        version=group.version if group is not None else before.version,
        incarnation=(observed.identity.incarnation or None) if observed.identity is not None else None,
        archive_public_key=archive_status.public_key(observed),
        demotion_token=demotion.token(observed),
        failed_template=_failed_template(observed, plan) or None,
    )
    changed = (_event(now, before.condition(now.type)) for now in conditions)
    events = (*(event_of_action(action) for action in plan.actions), *(event for event in changed if event is not None))
    return Report(status.to_dict(), events)


# --- conditions -------------------------------------------------------------------------------------------------------


def _conditions(observed: Observation, plan: Plan) -> tuple[Condition, ...]:
    with_addons = plan + Plan(waits=addon_status.waits(observed))
    return (
        _is_ready(observed, plan),
        _quorate(observed),
        _progressing(observed, with_addons),
        _degraded(observed, with_addons),
        _paused(observed),
        *archive_status.conditions(observed),
        *takeover_status.conditions(observed),
        *addon_status.conditions(observed),
        *_version_raise(observed),
    )


def _is_ready(observed: Observation, plan: Plan) -> Condition:
    wanted, count = observed.resource.spec.replicas, _ready(observed)
    if observed.resource.is_being_deleted:
        return _condition("Ready", "False", "Deleting", "the group is being deleted")
    if (standby := bootstrap.standby(observed)) is not None:
        missing = bootstrap.missing(observed)
        message = f"{count} of {count + len(missing)} nodes follow the archive"
        if standby.promote or missing:
            return _condition("Ready", "False", "Promoting" if standby.promote else "MembersMissing", message)
        return _condition("Ready", "True", "Standby", message)
    group = observed.group
    voters = sum(member.role == "voter" for member in group.members) if group is not None else 0
    if count == voters == wanted:
        return _condition("Ready", "True", "AllMembersUp", f"{count} of {wanted} members are up")
    if count > wanted:
        return _condition("Ready", "False", "TooManyMembers", f"{count} members are up, the spec asks for {wanted}")
    why = plan.waits[0] if plan.waits else None
    reason = "NoQuorum" if group is None else why.reason.value if why is not None else "MembersMissing"
    return _condition("Ready", "False", reason, f"{count} of {wanted} members are up")


def _quorate(observed: Observation) -> Condition:
    if observed.group is not None:
        return _condition("Quorate", "True", "LeaderConfirmed", "a quorum confirmed the leader")
    if bootstrap.standby(observed) is not None:
        return _condition("Quorate", "False", "Standby", "a standby accepts no orders until it is promoted")
    reason = "Bootstrapping" if _is_bootstrapping(observed) else "NoLeader"
    return _condition("Quorate", "False", reason, observed.leader_error or "no node answers")


def _progressing(observed: Observation, plan: Plan) -> Condition:
    if observed.resource.is_being_deleted:
        message = _join(plan.waits) or "deleting the objects of the group"
        return _condition("Progressing", "True", Reason.TEARING_DOWN.value, message)
    own = [wait for wait in plan.waits if wait.reason not in PROBLEM_REASONS]
    if plan.actions:
        event = event_of_action(plan.actions[-1])
        return _condition("Progressing", "True", event.reason, event.message)
    if own:
        return _condition("Progressing", "True", own[0].reason.value, _join(own))
    if starting := problems.starting(observed):
        message = f"waiting until {', '.join(starting)} is ready and has caught up"
        return _condition("Progressing", "True", Reason.MEMBERS_CATCH_UP.value, message)
    if observed.stateful_set is not None and not observed.stateful_set.current:
        message = "waiting until Kubernetes has processed the change of the StatefulSet"
        return _condition("Progressing", "True", Reason.CHANGE_IN_PROGRESS.value, message)
    if plan.waits:
        return _condition("Progressing", "False", plan.waits[0].reason.value, "blocked; see the condition Degraded")
    if observed.resource.spec.paused:
        return _condition("Progressing", "False", "SpecPaused", "the spec is applied when paused is false")
    return _condition("Progressing", "False", "Converged", f"the group matches its spec{_further_pairs(observed)}")


def _further_pairs(observed: Observation) -> str:
    """Name the pairs that trade outside of the spec. That can be intended, or the result of a corrected typo."""
    listed = (
        {f"{pair.base}/{pair.quote}" for pair in observed.group.pairs if not pair.delisted} if observed.group else ()
    )
    further = sorted({*listed} - {pair.name for pair in observed.resource.spec.pairs})
    names = ", ".join(further[:3]) + (", ..." if further[3:] else "")
    return f", and also has {names}; a pair stays until `kubectl orderbook pairs --delist`" if further else ""


def _degraded(observed: Observation, plan: Plan) -> Condition:
    found = [
        *takeover_status.problems(observed),
        *problems.of_nodes(observed),
        *(wait for wait in plan.waits if wait.reason in PROBLEM_REASONS),
        *problems.of_objects(observed),
        *archive_status.problems(observed),
    ]
    if found:
        return _condition("Degraded", "True", found[0].reason.value, _join(found))
    return _condition("Degraded", "False", "Healthy", "")


def _paused(observed: Observation) -> Condition:
    if observed.resource.spec.paused:
        return _condition("Paused", "True", "SpecPaused", "the operator does not change pods, members and pairs")
    return _condition("Paused", "False", "Active", "")


def _version_raise(observed: Observation) -> Iterator[Condition]:
    """Warn from the first updated node on, because older images cannot run the group after the raise."""
    group, before = observed.group, observed.resource.status.condition("VersionRaisePending")
    supported = [node.version_supported for node in observed.nodes.values()]
    if group is not None and (newest := max(supported, default=0)) > group.version:
        command = f"kubectl orderbook admin configuration {observed.name} -n {observed.resource.namespace}"
        message = (
            f"the matching rules change from version {group.version} to {newest} when all members have supported it for"
            " version_soak_ms (by default an hour), unless the version is held. Older images cannot run the group"
            f" afterwards. To hold it, run {command} hold_machine_version=1"
        )
        yield _condition("VersionRaisePending", "True", "NewerRulesSupported", message)
    elif before is not None and group is not None and len(supported) >= len(group.members):
        message = f"version {group.version} of the matching rules is in force"
        yield _condition("VersionRaisePending", "False", "UpToDate", message)
    elif before is not None:
        yield before


def _is_bootstrapping(observed: Observation) -> bool:
    return observed.identity is None or not observed.identity.incarnation


def _join(waits: Iterable[Wait]) -> str:
    return "; ".join(list(dict.fromkeys(wait.message for wait in waits))[:MAX_MESSAGES])


def _dated(observed: Observation, before: Status, found: Condition) -> Condition:
    known = before.condition(found.type)
    at = datetime.fromtimestamp(observed.now, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    if known is not None and known.status == found.status:
        at = known.last_transition_time
    generation = observed.resource.metadata.generation or None
    return found.model_copy(update={"last_transition_time": at, "observed_generation": generation})


def _event(now: Condition, before: Condition | None) -> EventMessage | None:
    is_new_damage = now.type == "ArchiveGap" and before is not None and before.message != now.message
    if before is not None and (before.status, before.reason) == (now.status, now.reason) and not is_new_damage:
        return None
    if now.type == "Quorate" and before is not None and {before.reason, now.reason} == {"Bootstrapping", "Standby"}:
        return None
    if before is None and now.status == "False" and now.reason not in _WARNING_REASONS:
        return None  # a new group is expected not to be ready
    bad = (now.type, now.status) in _WARNINGS or now.reason in _WARNING_REASONS
    negation = {"True": "", "False": "Not", "Unknown": "Unknown"}[now.status]
    message = f"{now.reason}: {now.message}" if now.message else now.reason
    return EventMessage("Warning" if bad else "Normal", f"{negation}{now.type}", message)


# --- other fields -----------------------------------------------------------------------------------------------------


def _phase(observed: Observation, conditions: tuple[Condition, ...]) -> Phase:
    holds = {condition.type for condition in conditions if condition.status == "True"}
    if observed.resource.is_being_deleted:
        return "Deleting"
    if observed.resource.spec.paused:
        return "Paused"
    if bootstrap.is_replaying(observed):
        return "Degraded" if "Degraded" in holds else "Standby" if "Ready" in holds else "Restoring"
    if "Quorate" not in holds:
        return "Bootstrapping" if _is_bootstrapping(observed) else "Unavailable"
    if "Degraded" in holds:
        return "Degraded"
    if "Progressing" in holds or "Ready" not in holds:
        return "Updating"
    return "Demoted" if "Demoted" in holds else "AwaitsResume" if "AwaitsResume" in holds else "Ready"


def _ready(observed: Observation) -> int:
    if observed.group is None:
        return len(bootstrap.following(observed))
    return sum(member.role == "voter" for member in up(observed, observed.group))


def _members(observed: Observation, group: ObservedGroup) -> tuple[MemberStatus, ...]:
    return tuple(_member(observed, group, member) for member in sorted(group.members))


def _member(observed: Observation, group: ObservedGroup, member: ObservedMember) -> MemberStatus:
    pod = observed.pod(member.name)
    role: Role = "leader" if member.member == group.leader else "voter"
    if member.role in ("learner", "outgoing"):
        role = "learner" if member.role == "learner" else "outgoing"
    return MemberStatus(
        name=member.name,
        id=str(member.id),
        role=role,
        lag=_lag(observed, group, member),
        version=image_tag(pod.image) if pod is not None else "",
        zone=pod.zone if pod is not None else "",
    )


def _lag(observed: Observation, group: ObservedGroup, member: ObservedMember) -> Lag:
    """Return how far the member is behind. It is stuck if its pod has not been ready for ``progressDeadline``."""
    if member.member == group.leader or (member.active and member.caught_up):
        return "none"
    pod = observed.pod(member.name)
    if pod is None:
        return "stuck"
    not_ready_seconds = 0.0 if pod.ready else observed.now - max(pod.created, pod.ready_changed)
    return "stuck" if not_ready_seconds > observed.resource.spec.progress_deadline.seconds else "catching_up"


def image_tag(image: str) -> str:
    """Return the tag of an image, or the start of its digest."""
    plain, _, digest = image.partition("@")
    _, colon, tag = plain.rpartition("/")[2].partition(":")
    return (tag if colon else digest[:19])[:64]


def _failed_template(observed: Observation, plan: Plan) -> str:
    """Return the failed template that the StatefulSet names, or will name after this plan."""
    live: Manifest = observed.objects.get(observed.stateful_set_key, {}) if observed.stateful_set is not None else {}
    for action in plan.actions:
        if isinstance(action, ApplyObject) and action.manifest["kind"] == "StatefulSet":
            live = action.manifest
    annotations = (live.get("metadata") or {}).get("annotations") or {}
    return str(annotations.get(names.FAILED_TEMPLATE, ""))
