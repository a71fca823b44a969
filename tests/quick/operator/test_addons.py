"""The gateways and the history: when they are deployed, what they can reach, their keys and their status."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from orderbook.protocol import tokens
from orderbook_operator import addons, manifests
from orderbook_operator.addons import status as addon_status
from orderbook_operator.api import names
from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.controller import status
from orderbook_operator.controller.plan import plan_objects
from orderbook_operator.policy import credentials, objects, permissions, restore, teardown
from orderbook_operator.policy.actions import ApplyObject, CreateSecret, DeleteObject, GrowClaim, ReplaceSecret
from orderbook_operator.policy.certificates import read_certificate
from orderbook_operator.policy.decision import NOTHING, Plan
from orderbook_operator.policy.observation import Observation, ObservedClaim, ObservedSecret
from support.operator import resources
from support.operator.observed_groups import changed, converged, metadata, spec
from support.operator.policy_evaluator import Source, allows, allows_out
from support.operator.refusals import EXCHANGE, merged
from support.operator.resources import NAMESPACE, seeded

CLAIM = ObservedClaim("eth-history", "claim", 0, "4Gi", bound=True, volume="volume")
PUBLIC = {"service": {"type": "LoadBalancer"}, "clientsFrom": [{"ipBlock": {"cidr": "0.0.0.0/0"}}]}
NODE_PORT = {"service": {"type": "NodePort"}}
FIX = {"fix": {"keysSecret": "api-keys"}}
ONLY_FIX = {**FIX, "gateway": None, "history": None, "accounts": None, "assets": None}

of_each_gateway = pytest.mark.parametrize(("addon", "base"), [("gateway", {}), ("fix", ONLY_FIX)])


def exchange(**change: Any) -> Observation:
    """Return a group whose members are up with a spec that has both add-ons."""
    observed = changed(converged(1), spec(**dict(resources.group(merged(EXCHANGE, change)).spec)))
    live = observed.objects[observed.stateful_set_key]
    proven = {names.PROVEN_TEMPLATE: manifests.template_hash(observed.resource, observed.default_image)}
    found = {**observed.objects, observed.stateful_set_key: merged(dict(live), {"metadata": {"annotations": proven}})}
    return replace(observed, objects=found, mountable_secrets=frozenset({"api-keys", "database"}))


def deployed(observed: Observation, **reported: Any) -> Observation:
    """Create what the operator plans for the add-ons. The gateways' Deployments report ``reported``."""
    found = dict(observed.objects)
    for action in (plan_objects(observed) + addons.plan(replace(observed, history_claim=CLAIM))).actions:
        assert isinstance(action, ApplyObject)
        key, count = objects.key_of(action.manifest), action.manifest["spec"].get("replicas")
        state = {"observedGeneration": 1, "replicas": count, "updatedReplicas": count, "availableReplicas": count}
        state |= reported if key.name in ("eth-gateway", "eth-fix") else {}
        found[key] = merged(dict(action.manifest), {"metadata": {"generation": 1}, "status": state})
    [created] = addons.secret(observed, seeded()).actions
    assert isinstance(created, CreateSecret)
    return replace(
        observed, objects=found, history_claim=CLAIM, addon_credentials=ObservedSecret("s", "1", created.data)
    )


def applied(plan: Plan) -> list[str]:
    return [" ".join(objects.key_of(one.manifest)[1:]) for one in plan.actions if isinstance(one, ApplyObject)]


def deleted(plan: Plan) -> set[ObjectKey]:
    return {action.key for action in plan.actions if isinstance(action, DeleteObject)}


def test_the_add_ons_are_deployed_once_and_only_sqlite_gets_a_claim() -> None:
    both = ["Deployment eth-history", "Deployment eth-gateway"]
    assert applied(addons.plan(exchange())) == ["PersistentVolumeClaim eth-history", *both]
    assert applied(addons.plan(exchange(history={"databaseSecret": "database"}))) == both
    after = deployed(exchange())
    assert not addons.plan(after) + plan_objects(after) + addons.secret(after, seeded())


def test_the_history_gets_the_ca_of_its_database_if_the_secret_has_one() -> None:
    actions = addons.plan(exchange(history={"databaseSecret": "database"})).actions
    pod = actions[0].manifest["spec"]["template"]["spec"]
    [container] = pod["containers"]
    [volume] = (one for one in pod["volumes"] if one["secret"]["secretName"] == "database")
    [mount] = (one for one in container["volumeMounts"] if one["name"] == volume["name"])
    assert (volume["secret"]["items"], volume["secret"]["optional"]) == ([{"key": "ca.crt", "path": "ca.crt"}], True)
    assert {"name": "PGSSLROOTCERT", "value": f"{mount['mountPath']}/ca.crt"} in container["env"]


def test_an_image_reaches_the_add_ons_only_after_the_members() -> None:
    updating = replace(deployed(exchange()), default_image="registry.example.com/orderbook:2")
    assert not addons.plan(updating) + plan_objects(updating)


def test_nothing_is_deployed_for_a_standby_or_with_the_objects_of_another_owner() -> None:
    observed = exchange()
    assert observed.identity is not None
    assert not addons.plan(replace(observed, identity=replace(observed.identity, incarnation="")))
    assert not addons.plan(replace(observed, foreign=(ObjectKey("v1", "PersistentVolumeClaim", "eth-history"),)))


@pytest.mark.parametrize(
    ("addon", "field"), [("gateway", "keysSecret"), ("gateway", "tlsSecret"), ("history", "databaseSecret")]
)
def test_a_secret_needs_the_consent_of_its_owner(addon: str, field: str) -> None:
    observed = exchange(**{addon: {field: "passwords"}})
    plan = addons.plan(observed)
    assert "NotAllowed" in [one.reason for one in addon_status.conditions(observed)]
    assert f"Deployment eth-{addon}" not in applied(plan)
    assert [wait.message.partition(":")[0] for wait in plan.waits] == [f"{addon}.{field}"]


@of_each_gateway
def test_annotations_of_a_gateways_service_must_be_allowed(addon: str, base: dict[str, Any]) -> None:
    observed = exchange(**merged(base, {addon: {"service": {"annotations": {"example.com/public": "true"}}}}))
    assert list(permissions.for_services(observed)) == [f"eth-{addon}"]
    assert f"Service eth-{addon}" not in applied(plan_objects(observed))


def test_a_restore_waits_for_the_claim_of_sqlite() -> None:
    restored = replace(exchange(), stateful_set=None, pods=())
    [wait] = restore.missing(restored).waits
    assert "missing: PersistentVolumeClaim eth-history." in wait.message
    assert not restore.missing(replace(restored, history_claim=CLAIM))
    assert not restore.missing(changed(restored, metadata(annotations={})))
    assert not restore.missing(replace(exchange(history={"databaseSecret": "database"}), stateful_set=None, pods=()))


def test_a_running_group_gets_its_stateful_set_back_before_a_new_history_has_a_claim() -> None:
    assert not restore.missing(replace(exchange(), stateful_set=None))


def test_the_claim_grows_with_the_spec() -> None:
    larger = replace(deployed(exchange()), resource=exchange(history={"size": "8Gi"}).resource)
    assert addons.plan(larger).actions == (GrowClaim(CLAIM.name, CLAIM.uid, "8Gi"),)


@pytest.mark.parametrize("retention", ["Retain", "Delete"])
def test_everything_but_a_retained_claim_is_deleted_with_the_add_ons_or_the_group(retention: str) -> None:
    before = exchange(storage={"retention": retention}, **FIX)
    running, claim = deployed(before), ObjectKey("v1", "PersistentVolumeClaim", CLAIM.name)
    created = running.objects.keys() - before.objects.keys() | {ObjectKey("v1", "Secret", "eth-addons"), claim}
    expected = created - {claim} if retention == "Retain" else created
    unset = changed(running, spec(gateway=None, fix=None, history=None))
    assert deleted(addons.secret(unset, seeded()) + plan_objects(unset) + addons.plan(unset)) == expected
    left = {key: live for key, live in running.objects.items() if key != running.stateful_set_key}
    assert deleted(teardown.plan(replace(running, objects=left, pods=()))) & created == expected


def test_the_gateway_gets_its_proxies() -> None:
    group = exchange(gateway={"proxies": ["10.0.0.0/8"]}).resource
    (container,) = addons.deployment(group, "gateway", "image")["spec"]["template"]["spec"]["containers"]
    assert "--proxy=10.0.0.0/8" in container["args"]


def test_a_fix_gateway_needs_neither_accounts_nor_a_history() -> None:
    observed = exchange(**merged(ONLY_FIX, {"fix": {"compId": "VENUE"}}))
    [action] = addons.plan(observed).actions
    [container] = action.manifest["spec"]["template"]["spec"]["containers"]
    assert container["args"][:3] == ["gateway", "fix", "--comp-id=VENUE"] and "--port=9878" in container["args"]
    assert [(one.type, one.status) for one in addon_status.conditions(deployed(observed))] == [("FixReady", "True")]
    [down] = addon_status.waits(deployed(observed, **rollout("NewReplicaSetAvailable")))
    assert down.message.startswith("a pod of the FIX gateway is not ready")


@of_each_gateway
def test_a_gateway_mounts_no_key_of_the_members_or_of_another_add_on(addon: str, base: dict[str, Any]) -> None:
    observed = deployed(exchange(**base))
    volumes = addons.deployment(observed.resource, addon, "image")["spec"]["template"]["spec"]["volumes"]
    own = {"signing.key", f"{addon}.crt", f"{addon}.key"}
    assert observed.addon_credentials is not None and own <= observed.addon_credentials.data.keys()
    assert {f"{one['secret']['secretName']}/{item['key']}" for one in volumes for item in one["secret"]["items"]} == {
        "api-keys/keys.jsonl",
        "eth-credentials/ca.crt",
        *(f"eth-addons/{key}" for key in own),
    }


def test_the_history_can_read_the_archive_of_the_predecessor() -> None:
    old, new = ({"url": f"s3://{name}/eth", "secret": name} for name in ("old", "new"))
    restored = {
        "archive": new,
        "bootstrap": {"restore": {**old, "unverified": True}},
        "history": {"skipArchives": ["s3://a/b", "s3://c/d"], "retentionDays": 30},
    }
    pod = addons.deployment(resources.group(merged(EXCHANGE, restored)), "history", "image")["spec"]["template"]["spec"]
    variables = {one["name"]: one.get("value") for one in pod["containers"][0]["env"]}
    secrets = {one["name"]: one["secret"]["secretName"] for one in pod["volumes"] if "secret" in one}
    mounted = {one["mountPath"]: secrets.get(one["name"]) for one in pod["containers"][0]["volumeMounts"]}
    assert [mounted[path] for path in variables["ORDERBOOK_ARCHIVE__CREDENTIALS"].split(":")] == ["new", "old"]
    assert variables["ORDERBOOK_SKIP_ARCHIVE"] == "s3://a/b s3://c/d"
    assert variables["ORDERBOOK_RETENTION_DAYS"] == "30"


def test_the_gateway_can_act_for_traders_but_not_as_an_administrator() -> None:
    observed = deployed(exchange())
    assert observed.credentials is not None and observed.addon_credentials is not None
    trusted = tokens.TokenKeys.parse(observed.credentials.data[names.TOKEN_KEYS].decode())
    key = tokens.SigningKey.parse(observed.addon_credentials.data[names.GATEWAY_SIGNING_KEY].decode())
    assert trusted.verify(tokens.mint(key, "alice", "trader", "g", 60, 0), "g", 0).subject == "alice"
    assert trusted.limits(tokens.key_id(key.private.public_key())) == tokens.GATEWAY_LIMITS


def test_the_history_is_an_auditor_without_the_keys_of_a_member() -> None:
    observed = deployed(exchange())
    assert observed.credentials is not None and observed.addon_credentials is not None
    trusted = tokens.TokenKeys.parse(observed.credentials.data[names.TOKEN_KEYS].decode())
    token = observed.addon_credentials.data[names.HISTORY_TOKEN].decode()
    claims = trusted.verify(token, names.audience("eth", NAMESPACE), observed.now)
    assert (claims.subject, claims.role) == ("@history", tokens.ROLES["auditor"])
    volumes = addons.deployment(observed.resource, "history", "image")["spec"]["template"]["spec"]["volumes"]
    secrets = [one["secret"] for one in volumes if "secret" in one]
    assert {f"{one['secretName']}/{item['key']}" for one in secrets for item in one["items"]} == {
        "eth-credentials/ca.crt",
        *(f"eth-addons/history.{part}" for part in ("token", "crt", "key")),
    }


@pytest.mark.parametrize(
    ("days", "renewed"),
    [(1, {"history.token"}), (61, {"history.token", "history.crt", "history.key", "gateway.crt", "gateway.key"})],
)
def test_the_token_and_the_certificate_are_renewed(days: int, renewed: set[str]) -> None:
    observed = deployed(exchange())
    [action] = addons.secret(replace(observed, now=observed.now + days * credentials.DAY), seeded(2)).actions
    assert isinstance(action, ReplaceSecret) and observed.addon_credentials is not None
    assert {name for name, _ in action.data.items() - observed.addon_credentials.data.items()} == renewed


def test_the_policies_allow_exactly_the_needed_connections() -> None:
    bots, databases = ([{"podSelector": {"matchLabels": {"app": app}}}] for app in ("bot", "database"))
    closed = {"gateway": {"clientsFrom": bots}, "networkPolicy": {"clientsFrom": [], "egressTo": databases}}
    closed["fix"] = {**FIX["fix"], "clientsFrom": [{"podSelector": {"matchLabels": {"app": "desk"}}}]}
    group = resources.group(merged(EXCHANGE, closed))
    of_addons = [one for one in addons.other_objects(group) if one["kind"] == "NetworkPolicy"]
    policies = [*manifests.network_policies(group, "orderbook-system"), *of_addons]
    pods = {"node": names.owned_labels("eth"), **{app: {"app": app} for app in ("bot", "desk", "database")}}
    pods |= {addon: names.addon_selector("eth", addon) for addon in names.ADDON_PORTS}
    ports = [("node", 7400), ("node", 8443), ("database", 5432), *names.ADDON_PORTS.items()]

    def reached(source: str) -> list[int]:
        return [
            port
            for target, port in ports
            if allows(policies, Source(NAMESPACE, pods[source]), NAMESPACE, pods[target], port)
            and allows_out(policies, Source(NAMESPACE, pods[target]), NAMESPACE, pods[source], port)
        ]

    assert (reached("gateway"), reached("history")) == ([8443], [8443, 5432])
    assert (reached("node"), reached("bot")) == ([7400, 5432, 7480], [5432, 8480])
    assert (reached("fix"), reached("desk")) == ([8443], [5432, 9878])


def rollout(reason: str, *more: dict[str, str]) -> dict[str, Any]:
    return {"availableReplicas": 1, "conditions": [{"type": "Progressing", "reason": reason}, *more]}


@pytest.mark.parametrize(
    ("reported", "reason", "phase"),
    [
        ({}, "AllPodsReady", "Ready"),
        ({"observedGeneration": 0}, "AddonStarting", "Updating"),
        (rollout("ReplicaSetUpdated"), "AddonStarting", "Updating"),
        (rollout("ReplicaSetUpdated", {"type": "ReplicaFailure"}), "AddonDown", "Degraded"),
        (rollout("ProgressDeadlineExceeded"), "AddonDown", "Degraded"),
        (rollout("NewReplicaSetAvailable"), "AddonDown", "Degraded"),
    ],
)
def test_the_status_reports_an_add_on_and_the_group_stays_ready(
    reported: dict[str, Any], reason: str, phase: str
) -> None:
    found = status.report(deployed(exchange(replicas=1), **reported), NOTHING).status
    reasons = {one["type"]: one["reason"] for one in found["conditions"]}
    assert (reasons["GatewayReady"], found["phase"]) == (reason, phase)
    assert (reasons["Ready"], reasons["HistoryReady"]) == ("AllMembersUp", "AllPodsReady")


def with_spec(observed: Observation, **change: Any) -> Observation:
    return replace(observed, resource=exchange(**change).resource)


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"gateway": {"keysSecret": "database"}}, "AddonOutdated"),
        ({"gateway": {"keysSecret": "database"}, "raft": {"snapshotEvery": 10}}, "AddonOutdated"),
        ({"gateway": {"keysSecret": "passwords"}}, "NotAllowed"),
        ({"raft": {"snapshotEvery": 10}}, "AllPodsReady"),
    ],
)
def test_a_change_that_has_not_reached_an_add_on_is_reported(change: dict[str, Any], reason: str) -> None:
    observed = with_spec(deployed(exchange()), **change)
    assert [one.reason for one in addon_status.conditions(observed)] == ["AllPodsReady", reason]
    assert not addon_status.waits(observed), "Progressing and Degraded report the cause"


def access(addon: str) -> list[str]:
    return [f"NetworkPolicy eth-{addon}", f"Service eth-{addon}"]


@of_each_gateway
@pytest.mark.parametrize("field", ["keysSecret", "tlsSecret"])
@pytest.mark.parametrize("public", [PUBLIC, NODE_PORT], ids=["LoadBalancer", "NodePort"])
def test_a_gateway_is_opened_only_when_all_pods_have_its_secrets(
    public: dict[str, Any], field: str, addon: str, base: dict[str, Any]
) -> None:
    observed = with_spec(deployed(exchange(**base)), **merged(base, {addon: {**public, field: "database"}}))
    assert not plan_objects(observed)
    observed = replace(observed, addon_credentials=None)
    assert not plan_objects(deployed(observed, observedGeneration=0))
    assert not plan_objects(deployed(observed, replicas=3))
    assert applied(plan_objects(deployed(observed))) == access(addon)


def test_a_gateway_with_previous_secrets_keeps_its_policy() -> None:
    observed = with_spec(deployed(exchange()), gateway={"tlsSecret": "passwords"}, networkPolicy={"enabled": False})
    assert {key.name for key in deleted(plan_objects(observed))} & {"eth-gateway", "eth-history"} == {"eth-history"}


@pytest.mark.parametrize(("public", "clients"), [(PUBLIC, []), (NODE_PORT, [{"podSelector": {}}])])
def test_a_gateway_with_previous_secrets_can_be_closed(public: dict[str, Any], clients: list[Any]) -> None:
    closed = with_spec(deployed(exchange(gateway=public)), gateway={"tlsSecret": "passwords", "clientsFrom": clients})
    assert applied(plan_objects(closed)) == access("gateway")


@pytest.mark.parametrize(("kind", "policy"), [("LoadBalancer", "Local"), ("NodePort", None), ("ClusterIP", None)])
def test_a_load_balancer_keeps_the_addresses_of_the_gateways_clients(kind: str, policy: str | None) -> None:
    found = deployed(
        exchange(gateway=NODE_PORT if kind == "NodePort" else {**PUBLIC, "service": {"type": kind}})
    ).objects
    assert found[ObjectKey("v1", "Service", "eth-gateway")]["spec"].get("externalTrafficPolicy") == policy


@of_each_gateway
def test_the_node_port_of_a_gateway_is_open_to_all(addon: str, base: dict[str, Any]) -> None:
    group = exchange(**merged(base, {addon: NODE_PORT})).resource
    policies = [one for one in addons.other_objects(group) if one["kind"] == "NetworkPolicy"]
    outside, pod = Source("", address="203.0.113.7"), names.addon_selector("eth", addon)
    ports = (names.ADDON_PORTS[addon], names.PROBE_PORT)
    assert [allows(policies, outside, NAMESPACE, pod, port) for port in ports] == [True, False]


@of_each_gateway
def test_a_certificate_that_does_not_fit_a_port_forward_is_replaced(
    addon: str, base: dict[str, Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    observed = exchange(**base)
    with monkeypatch.context() as patch:
        patch.setattr(credentials, "_PORT_FORWARD", (), raising=False)
        observed = deployed(observed)
    [action] = addons.secret(observed, seeded(2)).actions
    assert isinstance(action, ReplaceSecret)
    certificate = read_certificate(action.data[f"{addon}.crt"].decode())
    assert certificate is not None and {"localhost", "127.0.0.1", "::1", f"eth-{addon}"} <= certificate.hosts


@of_each_gateway
def test_a_gateway_is_ready_before_its_first_api_key_and_says_how_to_add_one(addon: str, base: dict[str, Any]) -> None:
    new = replace(exchange(replicas=1, **base), mountable_secrets=frozenset(), missing_secrets=frozenset({"api-keys"}))
    running = deployed(new)
    assert status.report(running, addons.plan(running)).status["phase"] == "Ready"
    for observed, reason in ((new, "AddonStarting"), (running, "AllPodsReady")):
        *_, found = addon_status.conditions(observed)
        assert found.reason == reason and "run kubectl orderbook api-keys add eth TRADER" in found.message
    with_keys = replace(running, mountable_secrets=frozenset({"api-keys"}), missing_secrets=frozenset())
    assert not addons.plan(with_keys), "the first key restarts no pod"


def test_a_gateway_does_not_change_to_a_secret_that_is_missing() -> None:
    typo = with_spec(deployed(exchange()), gateway={"keysSecret": "api-kyes"})
    plan = addons.plan(replace(typo, missing_secrets=frozenset({"api-kyes"})))
    assert not plan.actions and "api-kyes does not exist, so the gateway keeps" in plan.waits[0].message


def test_the_status_has_the_sizes_of_the_claims_and_not_those_of_the_spec() -> None:
    def sizes(observed: Observation) -> tuple[str | None, str | None]:
        found = status.report(observed, NOTHING).status
        return found["storageSize"], found["historySize"]

    refused = with_spec(deployed(exchange()), storage={"size": "64Gi"}, history={"size": "64Gi"})
    assert sizes(refused) == ("4Gi", "4Gi")
    grown = replace(refused.claims[0], name="data-eth-1", ordinal=1, requested="16Gi")
    assert sizes(replace(refused, claims=(*refused.claims, grown))) == ("16Gi", "4Gi")
    assert sizes(replace(refused, claims=(), history_claim=None)) == ("4Gi", None), "the StatefulSet's is immutable"
