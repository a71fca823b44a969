"""A group that starts from an archive (``spec.bootstrap``): a restore, or a standby and its promotion.

Until such a group has an incarnation, each node replays the archive by itself. There is no leader and no quorum to
protect, and the number of pods is the initial size. Afterwards it is a group like any other.

An outdated pod that is not ready is replaced at once, so that a corrected spec takes effect. The ready pods of a
standby answer reads and are replaced one at a time. A requested promotion goes first: a new pod must read the archive
again, which may have been lost together with the other group. Only pods with other archives or public keys than the
spec are replaced before it.

Each node fences and reads by itself, and passes a successful promotion on to the others. A refused one is repeated with
the present spec, on a node that has refused it.
"""

from __future__ import annotations

from collections.abc import Iterable

from orderbook_operator.api import names
from orderbook_operator.api.archive_settings import Standby
from orderbook_operator.manifests.pod_template import takes_over_as_specified
from orderbook_operator.policy import rolling_update
from orderbook_operator.policy.actions import DeletePod, EvictPod, Promote
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, Wait, do, wait
from orderbook_operator.policy.observation import Observation, ObservedPod, Replay

_STORE_FAILURES = ("unavailable", "denied")  # all other problems concern the content of the archive


def is_replaying(observed: Observation) -> bool:
    """Return whether nodes replay an archive, and there is no sign that the group has started."""
    if observed.resource.spec.bootstrap is None or observed.identity is None:
        return False
    nodes = observed.nodes.values()
    has_started = observed.group is not None or observed.identity.incarnation or any(node.incarnation for node in nodes)
    return not has_started and any(node.replay is not None for node in nodes)


def standby(observed: Observation) -> Standby | None:
    """Return the settings of the standby, as long as the group is one."""
    settings = observed.resource.spec.bootstrap
    return settings.standby if settings is not None and is_replaying(observed) else None


def following(observed: Observation) -> list[str]:
    """Return the pods of a standby that have caught up with the archive and answer reads."""
    caught_up = {name for name, node in observed.nodes.items() if node.phase == "standby"}
    return [pod.name for pod in observed.pods if pod.name in caught_up and pod.ready and not pod.terminating]


def missing(observed: Observation) -> list[str]:
    """Return the pods that a standby needs and that are not ``following``."""
    assert observed.identity is not None
    needed = (names.pod(observed.name, ordinal) for ordinal in range(observed.identity.initial_size))
    return [name for name in needed if name not in following(observed)]


def replays(observed: Observation) -> dict[str, Replay]:
    return {name: node.replay for name, node in sorted(observed.nodes.items()) if node.replay is not None}


def refusal(observed: Observation) -> Wait | None:
    """Return why nodes have refused the promotion that the spec asks for."""
    settings, found = standby(observed), replays(observed)
    refused = [f"{name} refused the promotion: {one.refusal}" for name, one in found.items() if one.refusal]
    if settings is None or not settings.promote or not refused:
        return None
    if begun := [name for name, one in found.items() if one.promoting]:
        advice = f"{', '.join(begun)} has begun to take over, so correct the cause or set standby.force"
        return Wait(Reason.PROMOTION_INCOMPLETE, f"{refused[0]}; {advice}")
    return Wait(Reason.PROMOTION_REFUSED, f"{refused[0]}; correct bootstrap.standby, or set promote to false")


def plan(observed: Observation) -> Plan:
    """Return the next step while ``is_replaying``."""
    update = replace_pod(observed, rolling_update.outdated(observed))
    result = _problems(observed) + update
    if update.actions:
        return result
    return result + _progress(observed)


def replace_pod(observed: Observation, old: Iterable[ObservedPod]) -> Plan:
    """Replace one of these pods, if that is possible now."""
    pods = sorted(
        (pod for pod in old if not pod.terminating and not _awaits_promotion(observed, pod.name)),
        key=lambda pod: (pod.ready, -pod.ordinal),
    )
    if not pods:
        return NOTHING
    first = pods[0]
    if not first.ready:
        return do(DeletePod(first.name, first.uid, rolling_update.REASON, first.resource_version))
    if others := [name for name in missing(observed) if name != first.name]:
        message = f"{first.name} is replaced next, when {', '.join(others)} follows the archive"
        return wait(Reason.ROLLING_UPDATE, message)
    for pod in observed.pods:
        if pod not in pods and rolling_update.seconds_until_stable(observed, pod) > 0:
            return rolling_update.await_stable(observed, first, pod)
    return do(EvictPod(first.name, first.uid, rolling_update.REASON))


def _awaits_promotion(observed: Observation, pod: str) -> bool:
    """Return whether a promotion is requested, and this node has the state of the archive that the spec names."""
    settings, node, found = standby(observed), observed.nodes.get(pod), observed.pod(pod)
    if settings is None or not settings.promote or node is None or node.phase != "standby" or found is None:
        return False
    templates = (one.template for one in observed.revisions if one.name == found.revision)
    return any(takes_over_as_specified(observed.resource, template) for template in templates)


def _progress(observed: Observation) -> Plan:
    settings = standby(observed)
    if settings is None:
        return wait(Reason.RESTORING, f"the nodes replay the archive; see kubectl orderbook archive {observed.name}")
    if absent := ", ".join(missing(observed)):
        if settings.promote:
            return wait(Reason.PROMOTING, f"the promotion needs all nodes, and waits for {absent}")
        return wait(Reason.MEMBERS_CATCH_UP, f"waiting until {absent} follows the archive")
    pods = following(observed)
    if all(_awaits_promotion(observed, pod) for pod in pods):
        refused = [name for name, one in replays(observed).items() if one.refusal]
        target = (refused or pods)[0]
        return do(Promote(target, settings.source_index, settings.token, settings.force, settings.supersede))
    return NOTHING


def _problems(observed: Observation) -> Plan:
    """Report why nodes cannot continue to replay. They retry by themselves."""
    if (refused := refusal(observed)) is not None:
        return Plan(waits=(refused,))
    result = NOTHING
    for replay in replays(observed).values():
        if (problem := replay.problem) is None:
            continue
        if problem.reason in _STORE_FAILURES:
            result += wait(Reason.ARCHIVE_UNREADABLE, f"cannot read the archive {problem}")
        else:
            result += wait(Reason.RESTORE_REFUSED, f"cannot restore from {replay.url} {problem}")
    return result
