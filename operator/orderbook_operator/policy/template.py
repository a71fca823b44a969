"""The pod template of the StatefulSet, and its rollback if an update fails.

When a pod is restarted, it gets the template that the StatefulSet has at that moment. Therefore a new template is
applied only right before the first pod is replaced. If the newest pod is not ready within ``progressDeadline``, the
last working template is restored, so that a healthy pod that restarts does not get the failed one. A pod that crashes
repeatedly counts as not ready.

A template is *proven* when all members have been up with it. Annotations of the StatefulSet store the hashes of the
proven and of the failed template. The update that restores the old template also stores the failed one, so a crash of
the operator cannot separate the two. A failed template is not applied again until the spec changes.

=========================== ========================================================================================
StatefulSet                 template
=========================== ========================================================================================
does not exist              the rendered one
has the rendered one        the rendered one, or the proven one if the new pods failed
has another one             that one, as stored in its ControllerRevision, until the rendered one may be applied:

                            - With a leader, when the first pod may be replaced (``rolling_update``). If only the
                              operator changed, it updates one group at a time. Changes by a user do not wait.
                            - Without a leader, if a pod is not running or cannot be in use
                              (``rolling_update.is_dispensable``).
                            - While nodes replay an archive, when the first pod may be replaced (``bootstrap``).
=========================== ========================================================================================
"""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass

from orderbook_operator.api import names
from orderbook_operator.api.objects import Manifest
from orderbook_operator.policy import bootstrap, identity, permissions, recovery, rolling_update
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, wait
from orderbook_operator.policy.from_manifests import epoch
from orderbook_operator.policy.observation import Observation, ObservedPod, ObservedRevision
from orderbook_operator.policy.quorum import down

CRASHES = 3  # after so many restarts in short succession, the times in between do not count as ready


@dataclass(frozen=True)
class Choice:
    """The template to use (None for the rendered one), and the hashes to store; "" for none."""

    manifest: Manifest | None = None
    proven: str = ""
    failed: str = ""
    waits: Plan = NOTHING
    requested: str = ""


def choose(observed: Observation, rendered: str, requested: str) -> Choice:
    """Choose the template. ``rendered`` is the hash of the new one, ``requested`` the hash of the user's settings."""
    live = observed.stateful_set
    if live is None:
        return Choice(requested=requested)
    proven = live.template if _is_proven(observed) else last_proven(observed)
    failed = _failed(observed)
    failed = failed if failed == rendered else ""
    if live.template == rendered:
        previous = _revision(observed, proven) if proven not in ("", rendered) and has_failed(observed) else None
        if previous is None:
            return Choice(None, proven, requested=requested)
        return Choice(previous.template, proven, rendered, requested=requested)
    kept, before = _current(observed), _annotation(observed, names.REQUESTED)
    if permissions.for_pods(observed):
        return Choice(kept, proven, failed, NOTHING, before)
    if failed:
        return Choice(kept, proven, failed, wait(Reason.UPDATE_ROLLED_BACK, rolled_back(rendered)), before)
    waits = _why_not_yet(observed, is_upgrade=before in ("", requested))
    return Choice(None, proven, requested=requested) if waits is None else Choice(kept, proven, "", waits, before)


def last_proven(observed: Observation) -> str:
    return _annotation(observed, names.PROVEN_TEMPLATE)


def rolled_back(failed: str) -> str:
    return (
        f"the pods of template {failed} did not become ready in time, so the previous template was restored. Change the"
        " spec to continue"
    )


def has_failed(observed: Observation) -> bool:
    """Return whether the newest pod with the newest template is overdue.

    The pods before it were ready, or it would not have been created. The time since the pod was last ready counts, or
    its age if it crashes repeatedly. A ready pod has caught up according to its own probe, even if the leader does not
    know it yet.
    """
    live = observed.stateful_set
    if live is None or not live.current:
        return False
    deadline = observed.resource.spec.progress_deadline.seconds
    pods = [pod for pod in observed.pods if pod.revision == live.update_revision]
    newest = max((pod.created for pod in pods), default=0.0)
    return any(
        pod.created == newest
        and observed.now - _not_ready_since(observed, pod) > deadline
        and not _may_be_in_use(observed, pod)
        for pod in pods
    )


def _not_ready_since(observed: Observation, pod: ObservedPod) -> float:
    """Return since when a pod is not ready. Occasional restarts do not count as crashes."""
    deadline = observed.resource.spec.progress_deadline.seconds
    if pod.restarts >= CRASHES and observed.now - pod.created < pod.restarts * deadline:
        return pod.created
    return max(pod.created, pod.ready_changed)


def is_being_verified(observed: Observation) -> bool:
    """Return whether the template in force is not proven yet and has not failed either.

    After the last pod of an update was replaced, it still has ``progressDeadline`` to become ready.
    """
    live = observed.stateful_set
    if live is None or live.template == last_proven(observed) or _is_proven(observed):
        return False
    newest = max((pod.created for pod in observed.pods), default=_without_pods_since(observed))
    return observed.now - newest <= observed.resource.spec.progress_deadline.seconds


def _without_pods_since(observed: Observation) -> float:
    """Return since when the group has had no pods, as far as the condition Ready shows it."""
    ready = observed.resource.status.condition("Ready")
    return observed.now if ready is None or ready.status == "True" else epoch(ready.last_transition_time)


def _may_be_in_use(observed: Observation, pod: ObservedPod) -> bool:
    """Without a leader, a running pod may not be the cause of the problem, unless it is the only one."""
    return pod.ready or (observed.group is None and pod.running and len(observed.pods) > 1)


def _is_proven(observed: Observation) -> bool:
    """Return whether all members are up with the present template.

    The only member of a group, and members that crashed, must also have been ready for ``minReady``.
    """
    live, group = observed.stateful_set, observed.group
    is_done = live is not None and live.current and not rolling_update.outdated(observed)
    unsure = observed.pods if len(observed.pods) == 1 else tuple(pod for pod in observed.pods if pod.restarts)
    if not is_done or any(rolling_update.seconds_until_stable(observed, pod) > 0 for pod in unsure):
        return False
    if bootstrap.standby(observed) is not None:
        return not bootstrap.missing(observed)
    return group is not None and group.settled and not down(observed, group)


def _why_not_yet(observed: Observation, *, is_upgrade: bool) -> Plan | None:
    """Return why the rendered template has to wait, or None if it can be applied.

    An empty plan also means that it has to wait; another policy reports the reason.
    """
    if recovery.sole_survivor(observed) is not None:
        return NOTHING
    is_replaying = bootstrap.is_replaying(observed)
    if observed.group is None and not is_replaying:
        if (
            any(not pod.running or rolling_update.is_dispensable(observed, pod) for pod in observed.pods)
            or not observed.pods
        ):
            return None
        return wait(Reason.NO_LEADER, f"the update waits for a leader: {observed.leader_error or 'no answer'}")
    if not is_replaying and not identity.is_confirmed(observed):
        return NOTHING
    if is_upgrade and not observed.may_upgrade:
        return wait(Reason.UPGRADE_QUEUED, "waiting until the operator has updated another group")
    first = bootstrap.replace_pod(observed, observed.pods) if is_replaying else rolling_update.may_begin(observed)
    return None if first.actions else first


def _current(observed: Observation) -> Manifest:
    """Return the template in force as stored in its revision, since the StatefulSet may have been edited."""
    live = observed.stateful_set
    assert live is not None
    revision = _revision(observed, live.template)
    if revision is not None:
        return revision.template
    template: Manifest = observed.objects[observed.stateful_set_key]["spec"]["template"]
    return template


def _revision(observed: Observation, template: str) -> ObservedRevision | None:
    """Return a revision with this template: that of the most ready pods, then of the most pods, then the newest."""
    revisions = {revision.name: revision for revision in observed.revisions if _hash(revision.template) == template}
    ready = Counter(pod.revision for pod in observed.pods if pod.ready)
    used = Counter(pod.revision for pod in observed.pods)
    return max(revisions.values(), key=lambda one: (ready[one.name], used[one.name], one.number), default=None)


def _hash(template: Manifest) -> str:
    annotations = (template.get("metadata") or {}).get("annotations") or {}
    return str(annotations.get(names.TEMPLATE, ""))


def _failed(observed: Observation) -> str:
    return _annotation(observed, names.FAILED_TEMPLATE) or observed.resource.status.failed_template or ""


def _annotation(observed: Observation, annotation: str) -> str:
    live = observed.objects.get(observed.stateful_set_key, {})
    return str(((live.get("metadata") or {}).get("annotations") or {}).get(annotation, ""))
