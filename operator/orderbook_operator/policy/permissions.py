"""What a group may use only with the permission of a Secret's owner, or of the operator's administrator.

Users with permission only to create an ``OrderBookGroup`` have fewer rights than the operator. The operator prevents
privilege escalation in three ways:

- It mounts a Secret of the spec only if this has the label ``names.MOUNTABLE``. A gateway also starts before the
  Secret with its API keys exists; it mounts only the entry ``names.API_KEYS``.
- It compares fields that could give a pod or a Service more rights with the lists in ``allowed``.
- It does not create a StatefulSet while another owner's object has a name that the group needs, since the pods would
  otherwise use that ServiceAccount, Secret or claim.

A running group keeps its present pod template and Service when a change is not allowed.
"""

from __future__ import annotations

from orderbook_operator.api import names
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, wait
from orderbook_operator.policy.observation import Observation

_NOT_USED_BY_PODS = ("ServiceMonitor",)


def for_pods(observed: Observation) -> Plan:
    """Report why the pod template of the spec may not be applied."""
    result = NOTHING
    secret = observed.resource.spec.tls.secret
    if secret is not None and not observed.may_mount_certificate:
        result += _not_mountable(observed, "tls.secret", secret)
    for field, archive in observed.resource.spec.archives.items():
        if archive.secret not in observed.mountable_secrets:
            result += _not_mountable(observed, field, archive.secret)
    for one in observed.allowed.refused_for_pods(observed.resource.spec, observed.default_image):
        result += _refused(one.field, one.value, one.list_name)
    return result


def for_addon(observed: Observation, addon: str) -> Plan:
    """Report the Secrets that an add-on may not use. ``for_pods`` also applies to it."""
    result = NOTHING
    for field, secret in observed.resource.spec.addons[addon].secrets.items():
        if field == "keysSecret" and secret in observed.missing_secrets:
            result += _without_keys(observed, addon, secret)
        elif secret not in observed.mountable_secrets:
            result += _not_mountable(observed, f"{addon}.{field}", secret)
    return result


def for_services(observed: Observation) -> dict[str, Plan]:
    """Return the Services of the spec that may not be applied, by name, each with its reasons."""
    spec, refused_for = observed.resource.spec, observed.allowed.refused_for_service
    found = {names.client_service(observed.name): refused_for("service", spec.service)}
    for addon, gateway in spec.gateways.items():
        found[names.addon(observed.name, addon)] = refused_for(f"{addon}.service", gateway.service)
    return {name: sum((_refused(*one) for one in values), NOTHING) for name, values in found.items() if values}


def may_create_pods(observed: Observation) -> bool:
    """Return whether a StatefulSet or a Deployment may be created now."""
    is_taken = any(key.kind not in _NOT_USED_BY_PODS for key in observed.foreign)
    return not is_taken and not for_pods(observed)


def _without_keys(observed: Observation, addon: str, secret: str) -> Plan:
    """Keep a gateway from changing to a Secret that does not exist, because a typo would disable all its API keys."""
    live = observed.objects.get(observed.deployment_key(addon))
    volumes = live["spec"]["template"]["spec"].get("volumes", ()) if live is not None else ()
    if live is None or any(volume.get("secret", {}).get("secretName") == secret for volume in volumes):
        return NOTHING
    message = f"{addon}.keysSecret: the Secret {secret} does not exist, so the gateway keeps its present API keys"
    return wait(Reason.NOT_ALLOWED, message)


def _not_mountable(observed: Observation, field: str, secret: str) -> Plan:
    command = f"kubectl label secret {secret} -n {observed.resource.namespace} {names.MOUNTABLE}=true"
    message = f"{field}: the Secret {secret} is missing or has no label for groups; when it exists, run {command}"
    return wait(Reason.NOT_ALLOWED, message)


def _refused(field: str, value: str, list_name: str) -> Plan:
    message = (
        f'{field}: "{value}" is not allowed: remove it, or add it to allow.{list_name} in the chart of the operator'
    )
    return wait(Reason.NOT_ALLOWED, message)
