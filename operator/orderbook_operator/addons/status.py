"""The conditions GatewayReady, FixReady and HistoryReady, from the status of the Deployments. Pure.

They do not affect the condition Ready, because the group accepts orders without its add-ons.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from orderbook_operator import addons
from orderbook_operator.api import names
from orderbook_operator.api.resource import Condition, ConditionType
from orderbook_operator.policy import bootstrap, objects, permissions
from orderbook_operator.policy.decision import Reason, Wait
from orderbook_operator.policy.observation import Observation

_TYPES: Mapping[str, ConditionType] = {
    names.GATEWAY: "GatewayReady",
    names.FIX: "FixReady",
    names.HISTORY: "HistoryReady",
}
_ROLLOUT_ENDED = ("NewReplicaSetAvailable", "ProgressDeadlineExceeded")  # reasons of a Deployment's Progressing


def conditions(observed: Observation) -> Iterator[Condition]:
    for addon in observed.resource.spec.addons:
        advice = _advice_without_keys(observed, addon)
        if (why := _why_not_ready(observed, addon) or _why_outdated(observed, addon)) is not None:
            message = f"{why.message}; {advice}" if advice else why.message
            yield Condition.undated(_TYPES[addon], "False", why.reason.value, message)
        else:
            yield Condition.undated(_TYPES[addon], "True", "AllPodsReady", advice)


def waits(observed: Observation) -> tuple[Wait, ...]:
    """Return what the conditions Progressing and Degraded report. A standby is complete without its add-ons."""
    if observed.resource.is_being_deleted or bootstrap.is_replaying(observed):
        return ()
    found = (_why_not_ready(observed, addon) for addon in observed.resource.spec.addons)
    return tuple(why for why in found if why is not None)


def _advice_without_keys(observed: Observation, addon: str) -> str:
    gateway = observed.resource.spec.gateways.get(addon)
    if gateway is None or gateway.keys_secret not in observed.missing_secrets:
        return ""
    session = " --fix SENDERCOMPID" if addon == names.FIX else ""
    command = f"kubectl orderbook api-keys add {observed.name} TRADER{session} -n {observed.resource.namespace}"
    return f"to create the Secret {gateway.keys_secret} with the first API key, run {command}"


def _why_not_ready(observed: Observation, addon: str) -> Wait | None:
    key, wanted = observed.deployment_key(addon), observed.resource.spec.addons[addon].replicas
    live, title = observed.objects.get(key), names.ADDON_TITLES[addon]
    if live is None and (refused := permissions.for_addon(observed, addon)):
        return refused.waits[0]
    if live is None or key in observed.foreign:
        return Wait(Reason.ADDON_STARTING, f"the {title} starts when all members are up with the present spec")
    status = live.get("status") or {}
    starting = Wait(Reason.ADDON_STARTING, f"waiting until the pods of the {title} are updated and ready")
    if status.get("observedGeneration") != live["metadata"].get("generation") or live["spec"]["replicas"] != wanted:
        return starting
    if all(status.get(count) == wanted for count in ("replicas", "updatedReplicas", "availableReplicas")):
        return None
    reported = {condition["type"]: condition for condition in status.get("conditions", ())}
    if failure := reported.get("ReplicaFailure"):
        return Wait(Reason.ADDON_DOWN, f"a pod of the {title} cannot be created: {failure.get('message', '')}")
    if reported.get("Progressing", {}).get("reason") not in _ROLLOUT_ENDED:
        return starting
    command = f"kubectl describe pod {key.name} -n {observed.resource.namespace}"
    return Wait(Reason.ADDON_DOWN, f"a pod of the {title} is not ready; if this persists, run {command}")


def _why_outdated(observed: Observation, addon: str) -> Wait | None:
    """Report a Deployment that differs from the spec. Progressing or Degraded already has the cause."""
    if not objects.apply(observed, addons.deployment(observed.resource, addon, observed.default_image)).actions:
        return None
    if refused := permissions.for_addon(observed, addon):
        return refused.waits[0]
    message = (
        f"the {names.ADDON_TITLES[addon]} still runs with its previous settings. It is updated when all members are up"
        " with the present spec; see the conditions Progressing and Degraded"
    )
    return Wait(Reason.ADDON_OUTDATED, message)
