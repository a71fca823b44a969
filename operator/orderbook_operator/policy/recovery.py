"""Recovery of a group that has lost the majority of its volumes. It always needs the consent of an administrator.

The consent is the annotation ``orderbook.dev/recover: <name>/<id>@<incarnation>``. It names the surviving member and
the incarnation that ends. It applies only while the identity Secret contains this incarnation, so it cannot take effect
twice. With ``,force`` at its end, the survivor continues even if it cannot fence its archive, or lacks entries of it.

The danger is a majority that is still running but not reachable from here: after the recovery, two groups would accept
orders. Deleting the other pods does not prevent this, because the StatefulSet creates them again. Therefore each step
waits until the result of the previous one is visible:

1. The survivor's node answers with this name, id and incarnation. No other reachable member has a longer log, and the
   members that answer are not a majority. This is checked before any pod is stopped and until all are stopped. If a
   majority appears, its pods are created again.
2. The StatefulSet is reduced to the survivor's ordinal (``ordinals.start`` and ``replicas``), and an annotation on it
   stores the consent. Its controller stops the other pods and does not create them again, even if the operator is
   killed. Claims are retained.
3. All other pods are gone from the API server. A pod on a failed node stays there until the node object is deleted,
   which only an administrator can decide.
4. The survivor's node starts the new incarnation (``Recover``). It checks the request again. A repeated request results
   in the same incarnation.
5. The identity Secret stores the new incarnation, which the survivor reports. The update names the resourceVersion of
   the old value. The consent no longer applies.
6. The StatefulSet gets its full size. The other nodes start with the new incarnation, move old data aside, and are
   added as new members.

Until the survivor has entered the new incarnation, removing the annotation cancels the recovery. From then on, the
stored consent applies, and the recovery is completed: the old members must not start while it is half done.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from orderbook_operator.api import names
from orderbook_operator.policy.actions import Recover
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import Member, Observation, ObservedNode
from orderbook_operator.policy.quorum import quorum

_FORMAT = re.compile(r"(?P<name>[^/@\s]+)/(?P<id>[1-9][0-9]{0,18})@(?P<incarnation>[0-9a-f]{32})(?P<force>,force)?")


class RecoveryConsent(NamedTuple):
    """The survivor and the incarnation that ends, as confirmed by an administrator."""

    survivor: Member
    incarnation: str
    ordinal: int
    force: bool = False

    def __str__(self) -> str:
        return f"{self.survivor}@{self.incarnation}"


def consent(observed: Observation) -> RecoveryConsent | None:
    """Return the consent that applies now."""
    current = _parse(observed, observed.resource.metadata.annotations.get(names.RECOVER, ""))
    if current is not None:
        return current
    stored = _parse(observed, _stored_consent(observed))
    if stored is None:
        return None
    node = observed.nodes.get(stored.survivor.name)
    has_not_started = node is not None and node.incarnation in ("", stored.incarnation)
    return None if has_not_started else stored


def sole_survivor(observed: Observation) -> RecoveryConsent | None:
    """Return the survivor to which the StatefulSet is to be reduced, or None if no recovery is in progress."""
    given = consent(observed)
    if given is None or observed.stateful_set is None:
        return None
    if new_incarnation(observed):
        return given
    return None if _has_leader(observed, given) or _objection(observed, given) else given


def new_incarnation(observed: Observation) -> str:
    """Return the survivor's new incarnation while the identity Secret does not contain it yet, else "".

    The survivor's own answer is sufficient, because no other pod exists.
    """
    given = consent(observed)
    if (
        given is None
        or not _is_reduced(observed, given)
        or any(pod.name != given.survivor.name for pod in observed.pods)
    ):
        return ""
    node = observed.nodes.get(given.survivor.name)
    found = observed.group.incarnation if observed.group is not None else node.incarnation if node is not None else ""
    return found if found != given.incarnation else ""


def plan(observed: Observation) -> Plan:
    """Do steps 3 and 4, and report why a consent is not followed. ``size`` does step 2, ``identity`` step 5."""
    given = consent(observed)
    if given is None:
        return _invalid_annotation(observed)
    if new_incarnation(observed) or observed.stateful_set is None:
        return NOTHING
    if _has_leader(observed, given):
        return wait(Reason.RECOVERY_REFUSED, f"{names.RECOVER}: the group has a leader and needs no recovery")
    if objection := _objection(observed, given):
        return wait(Reason.RECOVERY_REFUSED, f"{names.RECOVER}: {objection}")
    return _when_stopped(observed, given)


def advice(observed: Observation) -> str:
    """Return the command for a recovery if the volumes of a majority are gone and no consent was given, else "".

    A volume is gone if its claim does not exist, if the only node that can mount it does not exist, or if a member with
    another id answers under its name. The members are those that the leader reported last.
    """
    voters = [one for one in observed.resource.status.members if one.role != "learner"]
    if (
        observed.identity is None
        or not observed.identity.incarnation
        or observed.group is not None
        or consent(observed) is not None
    ):
        return ""
    members = [Member(one.name, int(one.id)) for one in voters]
    gone = [member for member in members if _is_gone(observed, member)]
    if not members or len(members) - len(gone) >= quorum(len(members)):
        return ""
    incarnation = observed.identity.incarnation
    left = [node for node in observed.nodes.values() if node.member in members and node.incarnation == incarnation]
    survivor = max(left, key=lambda node: (_end(node), node.pod), default=None)
    member = str(survivor.member) if survivor is not None else "<name>/<id>"
    name = (
        f"{survivor.pod}, which has the longest log of the reachable members" if survivor is not None else "a survivor"
    )
    annotation = f"{names.RECOVER}={member}@{incarnation}"
    return (
        f"the volumes of {', '.join(member.name for member in gone)} are gone, out of {len(members)} voters. If they"
        f" are lost for good, continue with {name}; entries that only the others had are lost. Run"
        f" kubectl annotate obg {observed.name} -n {observed.resource.namespace} --overwrite {annotation}"
    )


def _is_gone(observed: Observation, member: Member) -> bool:
    ordinal = names.ordinal(member.name, observed.name)
    claim = observed.claim(ordinal) if ordinal is not None else None
    if claim is None or (claim.node and not claim.node_exists):
        return True
    node = observed.nodes.get(member.name)
    return node is not None and node.member != member


def _when_stopped(observed: Observation, given: RecoveryConsent) -> Plan:
    """Start the new incarnation once the other pods have stopped."""
    live, survivor = observed.stateful_set, given.survivor
    others = sorted(pod.name for pod in observed.pods if pod.name != survivor.name)
    if live is None or not (_is_reduced(observed, given) and live.current):
        return wait(Reason.RECOVERING, f"stopping all pods except {survivor.name}")
    if others:
        lost = sorted({pod.node for pod in observed.pods if pod.name in others and pod.node and not pod.node_ready})
        advice = "".join(f"; {node} is not ready: if it is lost, run kubectl delete node {node}" for node in lost)
        return wait(Reason.RECOVERING, f"waiting until {', '.join(others)} has stopped{advice}")
    node = observed.nodes.get(survivor.name)
    if node is None:
        return wait(Reason.RECOVERING, f"waiting for an answer from {survivor.name}")
    if node.member != survivor:
        return wait(Reason.RECOVERY_REFUSED, f"{names.RECOVER}: {survivor.name} is now {node.member}, not {survivor}")
    return do(Recover(survivor, given.incarnation, node.last_term, node.last_index, given.force))


def _parse(observed: Observation, text: str) -> RecoveryConsent | None:
    """Return None unless the text is valid, names a pod of this group, and has the recorded incarnation."""
    found = _FORMAT.fullmatch(text)
    if found is None or observed.identity is None or found["incarnation"] != observed.identity.incarnation:
        return None
    ordinal = names.ordinal(found["name"], observed.name)
    if ordinal is None or found["name"] != names.pod(observed.name, ordinal):
        return None
    return RecoveryConsent(Member(found["name"], int(found["id"])), found["incarnation"], ordinal, bool(found["force"]))


def _stored_consent(observed: Observation) -> str:
    live = observed.objects.get(observed.stateful_set_key, {}) if observed.stateful_set is not None else {}
    annotations = (live.get("metadata") or {}).get("annotations") or {}
    return str(annotations.get(names.RECOVERING, ""))


def _is_reduced(observed: Observation, given: RecoveryConsent) -> bool:
    live = observed.stateful_set
    return live is not None and live.is_only(given.ordinal) and _stored_consent(observed) == str(given)


def _is_in_old_incarnation(observed: Observation, given: RecoveryConsent) -> bool:
    node = observed.nodes.get(given.survivor.name)
    return node is not None and (node.member, node.incarnation) == (given.survivor, given.incarnation)


def _has_leader(observed: Observation, given: RecoveryConsent) -> bool:
    """Return whether the incarnation that would end has a leader."""
    return observed.group is not None and observed.group.incarnation == given.incarnation


def _objection(observed: Observation, given: RecoveryConsent) -> str:
    """Return why the other pods must not be stopped, or "". While they stop, the survivor need not answer."""
    node = observed.nodes.get(given.survivor.name)
    if not _is_reduced(observed, given):
        if node is None:
            return f"{given.survivor.name} does not answer"
        if not _is_in_old_incarnation(observed, given):
            return f"{given.survivor.name} is {node.member} of incarnation {node.incarnation or '(none)'}, not {given}"
    answering = [other for other in observed.nodes.values() if other.incarnation == given.incarnation]
    ahead = sorted(other.pod for other in answering if node is not None and _end(other) > _end(node))
    if ahead:
        return f"{', '.join(ahead)} has a longer log than {given.survivor.name}"
    voters = {int(member.id) for member in observed.resource.status.members if member.role != "learner"}
    alive = sorted(other.pod for other in answering if not voters or other.member.id in voters)
    total = len(voters) or sum(not claim.retired for claim in observed.claims)
    if total and len(alive) >= quorum(total):
        return f"{', '.join(alive)} answer, which is a majority of {total} voters"
    return ""


def _end(node: ObservedNode) -> tuple[int, int]:
    return (node.last_term, node.last_index)


def _invalid_annotation(observed: Observation) -> Plan:
    """Report an annotation that does not apply, while there is no leader. After a recovery it may stay in place."""
    text = observed.resource.metadata.annotations.get(names.RECOVER)
    if text is None or observed.group is not None or observed.identity is None:
        return NOTHING
    current = observed.identity.incarnation or "unknown"
    expected = f"{names.RECOVER} must be <name>/<id>@<incarnation>[,force] of a member, with the incarnation {current}"
    return wait(Reason.RECOVERY_REFUSED, f"{expected}, not {text!r}")
