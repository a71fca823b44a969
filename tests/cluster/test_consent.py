"""An account that may only create OrderBookGroups cannot gain the operator's permissions through them."""

from __future__ import annotations

import base64
import json
import time
from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio
from kubernetes.aio import client

from orderbook_operator.api import names
from raftgroup.network import certificates
from support.cluster.api import SECONDS, group
from support.cluster.commands import attempt, run
from support.cluster.group_under_test import GroupUnderTest, condition, message, reason
from support.cluster.operator_release import OperatorRelease

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]

ACCOUNT = "desk"
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
NOT_ALLOWED: dict[str, dict[str, Any]] = {
    "image": {"image": "attacker/shell:1"},
    "tls.secret": {"tls": {"secret": "passwords"}},
    "pod.env": {"pod": {"env": [{"name": "PYTHONWARNINGS", "value": "all:0:antigravity.x:0:0"}]}},
    "pod.labels": {"pod": {"labels": {"app": "payments"}}},
    "pod.annotations": {"pod": {"annotations": {"sidecar.istio.io/userVolume": "[]"}}},
    "scheduling.tolerations": {"scheduling": {"tolerations": [{"operator": "Exists"}]}},
    "scheduling.priorityClassName": {"scheduling": {"priorityClassName": "system-node-critical"}},
    "service.annotations": {"service": {"annotations": {"external-dns.alpha.kubernetes.io/hostname": "x.example"}}},
}


class Desk:
    """Creates groups as the restricted account. The fixture deletes them as an administrator."""

    def __init__(self, operator: OperatorRelease) -> None:
        self.operator = operator
        self.user = f"--as=system:serviceaccount:{operator.namespace}:{ACCOUNT}"
        self.made: list[GroupUnderTest] = []

    async def create(self, name: str, spec: dict[str, Any]) -> GroupUnderTest:
        made = GroupUnderTest(self.operator, name)
        self.made.append(made)
        manifest = group(name, {"replicas": 1, "storage": {"size": "1Gi", "retention": "Delete"}, **spec})
        await run("kubectl", "create", self.user, "-n", self.operator.namespace, "-f", "-", input=json.dumps(manifest))
        return made


@pytest_asyncio.fixture(scope="module", loop_scope="session")
async def desk(operator: OperatorRelease) -> AsyncIterator[Desk]:
    rbac, namespace = client.RbacAuthorizationV1Api(operator.api), operator.namespace
    rule = {"apiGroups": [names.API_GROUP], "resources": [names.PLURAL], "verbs": ["create"]}
    role = {"metadata": {"name": ACCOUNT}, "rules": [rule]}
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": ACCOUNT}
    subject = {"kind": "ServiceAccount", "name": ACCOUNT, "namespace": namespace}
    binding = {"metadata": {"name": ACCOUNT}, "roleRef": reference, "subjects": [subject]}
    await rbac.create_namespaced_role(namespace, role, _request_timeout=SECONDS)
    await rbac.create_namespaced_role_binding(namespace, binding, _request_timeout=SECONDS)
    made = Desk(operator)
    try:
        yield made
    finally:
        for one in made.made:
            await one.delete()


async def test_the_account_may_do_nothing_else(desk: Desk) -> None:
    for asked in ("get secrets", "create pods", "create serviceaccounts/token", f"patch {names.PLURAL}"):
        ended = await attempt("kubectl", "auth", "can-i", *asked.split(), desk.user, "-n", desk.operator.namespace)
        assert ended.out.strip() == "no", asked


async def test_disallowed_settings_are_reported_and_not_applied(desk: Desk) -> None:
    core = client.CoreV1Api(desk.operator.api)
    secret = {"metadata": {"name": "passwords"}, "stringData": {"tls.crt": "secret"}}
    await core.create_namespaced_secret(desk.operator.namespace, secret, _request_timeout=SECONDS)
    made = {
        field: await desk.create(f"asks-{number}", spec) for number, (field, spec) in enumerate(NOT_ALLOWED.items())
    }
    for field, one in made.items():
        refused = await one.until("is rejected", lambda resource: reason(resource, "Degraded") == "NotAllowed")
        assert message(refused, "Degraded").startswith(f"{field}: ")
        if field == "service.annotations":  # only the Service is withheld; the pods are created
            assert (await attempt("kubectl", "get", "service", one.name, "-n", one.namespace)).code == 1
        else:
            assert not await one.pods()
            assert (await attempt("kubectl", "get", "statefulset", one.name, "-n", one.namespace)).code == 1


async def test_no_pod_runs_as_the_account_or_with_the_data_of_another_owner(desk: Desk) -> None:
    core, namespace = client.CoreV1Api(desk.operator.api), desk.operator.namespace
    account = {"metadata": {"name": "backup"}}
    claim = {"metadata": {"name": "data-postgres-0"}, "spec": CLAIM}
    credentials = {"metadata": {"name": "db-credentials"}, "stringData": {"password": "secret"}}
    await core.create_namespaced_service_account(namespace, account, _request_timeout=SECONDS)
    await core.create_namespaced_persistent_volume_claim(namespace, claim, _request_timeout=SECONDS)
    await core.create_namespaced_secret(namespace, credentials, _request_timeout=SECONDS)
    for name, taken in (
        ("backup", "ServiceAccount backup"),
        ("postgres", "PersistentVolumeClaim data-postgres-0"),
        ("db", "Secret db-credentials"),
    ):
        one = await desk.create(name, {})
        refused = await one.until("is rejected", lambda resource: reason(resource, "Degraded") == "NameTaken")
        assert taken in message(refused, "Degraded")
        assert not await one.pods()
    await core.delete_namespaced_service_account("backup", namespace, _request_timeout=SECONDS)
    await desk.made[-3].ready(1)


@pytest.mark.long  # another object that needs consent
async def test_a_certificate_is_mounted_after_its_owner_consents_and_can_be_removed(desk: Desk) -> None:
    namespace, now = desk.operator.namespace, time.time()
    authority = certificates.new_authority("example", now, 86400)
    issued = certificates.issue_server(authority, "certified", ["certified.example.com"], now, 86400)
    data = {"tls.crt": issued.certificate, "tls.key": issued.key}
    secret = {
        "metadata": {"name": "certified-tls"},
        "type": "kubernetes.io/tls",
        "data": {key: base64.b64encode(value.encode()).decode() for key, value in data.items()},
    }
    await client.CoreV1Api(desk.operator.api).create_namespaced_secret(namespace, secret, _request_timeout=SECONDS)
    one = await desk.create("certified", {"tls": {"secret": "certified-tls"}, "minReady": "0s"})
    refused = await one.until("is rejected", lambda resource: reason(resource, "Degraded") == "NotAllowed")
    advice = message(refused, "Degraded").partition("to allow it, run ")[2]
    await run(*advice.split())
    resource = await one.ready(1)
    assert condition(resource, "Degraded") == "False"
    before = await one.uids()
    await one.change(tls={"secret": None})
    await one.replaced("certified-0", before["certified-0"])
    await one.ready(1)
