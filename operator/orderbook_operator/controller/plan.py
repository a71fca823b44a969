"""The decisions of the operator: from an observation of a group to the next actions. Pure.

``plan`` is called after every change and every few seconds. It keeps no state, so the operator can be stopped between
any two actions and continues from what it finds. Each action carries the observed state as a precondition, such as a
uid, a resourceVersion or the index of a configuration. If that state has changed, the action is rejected.

Invariants, tested with random observations and in a simulation that kills the operator after every action:

1. The operator never takes away the quorum. It disrupts a pod or changes the members only if the voters that stay up
   are a quorum (``policy.quorum``).
2. A plan contains at most one disruptive action, as its last one. Then the group is observed again.
3. Members, leadership and running pods are changed only with an answer of the leader that a quorum confirmed, and while
   no other change is in progress. Nodes that still replay an archive have no quorum (``policy.bootstrap``).
4. No second group can form: the identity is created once, and never where a claim exists.
5. Data is deleted only with consent: ``retention: Delete``, or the annotations ``replace-member`` and ``recover``.
6. If the group matches its spec, the plan is empty.

The steps, in order of precedence:

    teardown            if the group is being deleted, and nothing else
    finalizer           before anything is created
    names taken         report objects of other owners
    restore             wait until a backup has restored all objects
    credentials         also while the group is paused
    paused              nothing below this line
    identity            create it, or record the incarnation
    objects             Services, policies, disruption budget, ServiceAccount, ServiceMonitor
    permissions         without them no StatefulSet is created, and an existing one keeps its pod template
    assets and pairs    with an answer of the leader
    add-ons             gateways and history, after the members have been up with the present spec
    claims              mark retired ones, resize others
    StatefulSet         size and template; if it changes, nothing disruptive follows
    broken pods         delete an outdated pod that is not in use; if there is one, nothing follows
    recovery            with consent
    bootstrap           while nodes replay an archive: replace outdated pods, promote a standby

    With an answer of the leader and no change in progress, the first of these that has an action:

    pinned              with consent, replace a member on a lost node
    grow                add or promote members. This comes before updates: a new pod is not ready before it is a member,
                        and the disruption budget would block evictions
    rolling update      replace outdated pods
    shrink              remove members
    retired claims      delete them with ``retention: Delete``

    Without a disruptive action:

    demotion            begin or end it. This needs the object store, so a failure must not block an update
"""

from __future__ import annotations

from collections.abc import Callable

from orderbook_operator import addons, manifests
from orderbook_operator.addons import gateway
from orderbook_operator.api import names
from orderbook_operator.policy import (
    bootstrap,
    claims,
    credentials,
    demotion,
    identity,
    membership,
    objects,
    pairs,
    permissions,
    pinned,
    recovery,
    restore,
    rolling_update,
    size,
    teardown,
    template,
)
from orderbook_operator.policy.actions import DISRUPTIVE, SetFinalizer
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import Observation

__all__ = ["Plan", "plan", "plan_objects"]


def plan(observed: Observation, random_bytes: Callable[[int], bytes]) -> Plan:
    """Return the next actions, and the reasons why something has to wait.

    ``random_bytes(n)`` returns n random bytes. All keys are made from them.
    """
    metadata = observed.resource.metadata
    if observed.resource.is_being_deleted:
        return teardown.plan(observed)
    if names.FINALIZER not in metadata.finalizers:
        return do(SetFinalizer(True, metadata.resource_version))
    result = objects.names_taken(observed) + restore.missing(observed)
    if any(wait.reason is Reason.RESTORE_INCOMPLETE for wait in result.waits):
        return result
    result += _secrets(observed, random_bytes)
    if observed.resource.spec.paused:
        return result
    result += identity.plan(observed, random_bytes)
    result += plan_objects(observed)
    result += pinned.conditions(observed)
    result += permissions.for_pods(observed)
    for refused in permissions.for_services(observed).values():
        result += refused
    if observed.identity is None or (observed.stateful_set is None and not permissions.may_create_pods(observed)):
        return result
    if identity.is_confirmed(observed):
        result += pairs.plan(observed) + restore.record(observed)
    result += addons.plan(observed) + _pods_and_members(observed)
    return result if any(isinstance(one, DISRUPTIVE) for one in result.actions) else result + demotion.plan(observed)


def plan_objects(observed: Observation) -> Plan:
    """Return the changes to the objects of the members and the add-ons, except their workloads and Secrets."""
    return objects.plan(observed, addons.other_objects(observed.resource), gateway.held_back(observed))


def _secrets(observed: Observation, random_bytes: Callable[[int], bytes]) -> Plan:
    """Rotate certificates and token keys. If a Secret is invalid, the nodes keep the files they have loaded."""
    loaded = credentials.loaded_by(observed)
    secrets = observed.authority, observed.credentials
    try:
        result = do(*credentials.plan_secrets(observed.resource, *secrets, loaded, observed.now, random_bytes))
        result += addons.secret(observed, random_bytes)
        outdated = credentials.awaited(observed.resource, *secrets, loaded)
    except credentials.UnreadableSecret as error:
        return wait(Reason.SECRET_UNREADABLE, str(error))
    if outdated:
        message = f"the rotation of the credentials waits until {', '.join(outdated)} has loaded the current files"
        result += wait(Reason.ROTATING_CREDENTIALS, message)
    return result


def _pods_and_members(observed: Observation) -> Plan:
    target = size.wanted(observed)
    choice = template.choose(
        observed,
        manifests.template_hash(observed.resource, observed.default_image),
        manifests.requested_hash(observed.resource),
    )
    result = choice.waits + claims.plan(observed, target)
    stateful_set = objects.stateful_set(observed, target, choice)
    if stateful_set.actions:
        return result + stateful_set
    return result + _disruptive_step(observed, target) + stateful_set


def _disruptive_step(observed: Observation, target: size.Size) -> Plan:
    """Delete a broken pod. Only if there is none, go on to a recovery and the changes of running members."""
    broken = rolling_update.delete_broken_pods(observed)
    if broken.actions:
        return broken
    return recovery.plan(observed) + _with_leader(observed, target)


def _with_leader(observed: Observation, target: size.Size) -> Plan:
    group = observed.group
    if group is None:
        return _without_leader(observed)
    if not identity.is_confirmed(observed):
        return NOTHING
    if not group.settled:
        transfer = f"transferring the leadership to {group.transferee}"
        return wait(Reason.CHANGE_IN_PROGRESS, transfer if group.transferee else "a membership change is in progress")
    result = NOTHING
    for step in (pinned.replace, membership.grow, rolling_update.plan, membership.shrink):
        result += step(observed)
        if result.actions:
            return result
    return result + claims.delete(observed, target)


def _without_leader(observed: Observation) -> Plan:
    if bootstrap.is_replaying(observed):
        return bootstrap.plan(observed)
    why = observed.leader_error or "no node answers"
    if observed.identity is not None and not observed.identity.incarnation:
        waiting = sorted(f"{pod}: {node.waits_for}" for pod, node in observed.nodes.items() if node.waits_for)
        return wait(Reason.BOOTSTRAPPING, "; ".join(waiting) or why)
    advice = recovery.advice(observed)
    return wait(Reason.NO_LEADER, f"{why}; {advice}" if advice else why)
