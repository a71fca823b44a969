"""The history of trades, orders, candles and transfers: its workload, its token, and the claim for SQLite."""

from __future__ import annotations

from typing import Any

from orderbook_operator.addons.workload import SECRETS, Workload, connection, secret_volume, trust_volume
from orderbook_operator.api import names
from orderbook_operator.api.addon_settings import History
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.api.scalars import Quantity
from orderbook_operator.manifests.metadata import document
from orderbook_operator.manifests.network_policies import member_pods
from orderbook_operator.manifests.pod_template import DATA
from orderbook_operator.manifests.stateful_set import claim_spec
from orderbook_operator.policy import claims, credentials, objects
from orderbook_operator.policy.actions import ApplyObject, GrowClaim
from orderbook_operator.policy.decision import NOTHING, Plan, do
from orderbook_operator.policy.observation import Observation, ObservedSecret

SUBJECT = "@history"  # a trader with the same name would share its limits and its revocation
TOKEN_RENEWED = credentials.DAY
_TLS_FILES = names.addon_tls_files(names.HISTORY)


def workload(group: OrderBookGroup, history: History) -> Workload:
    """Describe the history. Only the members may connect to it."""
    variables, secrets = {**connection(group)}, {**trust_volume(group)}
    if group.spec.auth.mode == "tokens":
        secrets["token"] = secret_volume(names.addon_secret(group.name), names.HISTORY_TOKEN)
        variables["TOKEN_FILE"] = f"{SECRETS}/token/{names.HISTORY_TOKEN}"
    if group.spec.tls.auto:
        secrets["tls"] = secret_volume(names.addon_secret(group.name), *_TLS_FILES)
        variables["TLS__CERTIFICATE"], variables["TLS__KEY"] = (f"{SECRETS}/tls/{file}" for file in _TLS_FILES)
    archives = {"archive": group.spec.archive, "bootstrap": group.spec.bootstrap and group.spec.bootstrap.source}
    if stores := {
        name: {**secret_volume(archive.secret), "optional": True} for name, archive in archives.items() if archive
    }:
        secrets |= stores
        variables["ARCHIVE__CREDENTIALS"] = ":".join(f"{SECRETS}/{name}" for name in stores)
    if history.retention_days:
        variables["RETENTION_DAYS"] = str(history.retention_days)
    if history.skip_archives:
        variables["SKIP_ARCHIVE"] = " ".join(history.skip_archives)
    database: dict[str, Any] = {"value": f"{DATA}/history.sqlite"}
    environment: list[dict[str, Any]] = []
    if history.database_secret is not None:
        database = {"valueFrom": {"secretKeyRef": {"name": history.database_secret, "key": names.DATABASE_URL}}}
        secrets["database"] = {**secret_volume(history.database_secret, names.TRUST), "optional": True}
        environment.append({"name": "PGSSLROOTCERT", "value": f"{SECRETS}/database/{names.TRUST}"})
    return Workload(
        names.HISTORY,
        ["history"],
        variables,
        secrets,
        clients=[member_pods(group)],
        destinations=[document(peer) for peer in group.spec.network_policy.egress_to or ()],
        environment=[{"name": "ORDERBOOK_DATABASE", **database}, *environment],
        claim=names.addon(group.name, names.HISTORY) if history.database_secret is None else "",
    )


def secret_data(
    observed: Observation, authority: ObservedSecret, random_bytes: credentials.RandomBytes
) -> dict[str, bytes]:
    """Return the certificate, and a token that is the same for ``TOKEN_RENEWED``. Raises UnreadableSecret."""
    audience = names.audience(observed.name, observed.resource.namespace)
    issued_at = (observed.now - credentials.SKEW) // TOKEN_RENEWED * TOKEN_RENEWED
    token = credentials.token(authority, SUBJECT, "auditor", audience, credentials.TOKEN_LIFETIME, issued_at)
    certificate = credentials.addon_certificate(observed, authority, names.HISTORY, random_bytes)
    return {**certificate, names.HISTORY_TOKEN: token.encode()}


def plan_claim(observed: Observation, *, may_create: bool) -> Plan:
    """Create, grow or release the claim for SQLite."""
    history, claim = observed.resource.spec.history, observed.history_claim
    if history is None:
        return claims.release(observed, claim, objects.UNUSED)
    if history.database_secret is not None:
        return NOTHING  # a change to PostgreSQL can be undone
    if claim is None:
        return do(ApplyObject(_claim(observed.resource, history))) if may_create else NOTHING
    is_small = claim.bound and not claim.terminating and Quantity.checked(claim.requested).number < history.size.number
    return do(GrowClaim(claim.name, claim.uid, str(history.size))) if is_small else NOTHING


def _claim(group: OrderBookGroup, history: History) -> dict[str, Any]:
    """Return the claim for SQLite. Like those of the members it has no owner, so that it can be retained."""
    labels = {**group.spec.pod.labels, **names.labels(group.name), names.COMPONENT: names.HISTORY}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": names.addon(group.name, names.HISTORY), "namespace": group.namespace, "labels": labels},
        "spec": claim_spec(group, history.size),
    }
