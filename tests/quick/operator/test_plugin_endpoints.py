"""Connections to a group: certificates, tokens and addresses."""

from __future__ import annotations

import base64
import ssl

import pytest

from orderbook_operator.api import names
from orderbook_operator.api.resource import OrderBookGroup, Status
from orderbook_operator.plugin.endpoints import (
    GroupAccess,
    TokenCache,
    Trust,
    choose_pods,
    open_endpoints,
    read_trust,
    token_factory,
)
from orderbook_operator.plugin.kubernetes import CommandError, Kubernetes
from orderbook_operator.plugin.options import Login
from orderbook_operator.policy import credentials
from orderbook_operator.policy.observation import ObservedPod
from raftgroup.network import certificates
from support.operator import api_server
from support.operator.resources import NAMESPACE, group, seeded
from support.operator.secret_store import SecretStore

OBSERVER = Login("alice", "observer")
SERVICE = f"eth.{NAMESPACE}.svc.cluster.local"


def found(resource: OrderBookGroup, pods: tuple[ObservedPod, ...] = (), *, in_cluster: bool = False) -> GroupAccess:
    kubernetes = Kubernetes(None, None, NAMESPACE, in_cluster)  # type: ignore[arg-type]
    return GroupAccess(kubernetes, resource, pods, Trust(), None)


def pod(ordinal: int, **changes: bool) -> ObservedPod:
    return ObservedPod(f"eth-{ordinal}", "u", ordinal, "", "", 0.0, **{"running": True, "ready": True, **changes})


def led_by(leader: str | None, members: int = 0) -> OrderBookGroup:
    rows = [{"name": f"eth-{one}", "id": str(one), "role": "voter", "lag": "none"} for one in range(members)]
    return group().model_copy(update={"status": Status.model_validate({"leader": leader, "members": rows})})


# --- tokens -----------------------------------------------------------------------------------------------------------


def test_a_token_is_replaced_after_half_of_its_lifetime() -> None:
    now, made = [1000.0], []

    def make(lifetime: float, at: float) -> str:
        made.append((lifetime, at))
        return f"token-{len(made)}"

    token_cache = TokenCache(make, 600.0, lambda: now[0])
    assert [token_cache(), token_cache()] == ["token-1", "token-1"]
    now[0] += 299
    assert token_cache() == "token-1"
    now[0] += 2
    assert token_cache() == "token-2"
    assert made[0] == (660.0, 940.0), "valid since a minute ago, because clocks of nodes may be behind"


def test_a_token_is_replaced_if_the_clock_went_back() -> None:
    now = [1000.0]
    token_cache = TokenCache(lambda lifetime, at: f"{at}", 600.0, lambda: now[0])
    first = token_cache()
    now[0] = 10.0
    assert token_cache() != first


def test_an_invalid_authority_is_an_error() -> None:
    store = SecretStore()
    store.reconcile()
    broken = credentials.ObservedSecret("u", "1", {}, ours=True)
    with pytest.raises(CommandError, match=r"the authority Secret is invalid"):
        token_factory(broken, "alice", "trader", group())(60, 1.8e9)


# --- trust ------------------------------------------------------------------------------------------------------------


async def trusted(spec: dict[str, object], secrets: dict[str, dict[str, bytes]], login: Login = OBSERVER) -> Trust:
    async with api_server.running() as server, api_server.client(server, "plugin") as cluster:
        for name, data in secrets.items():
            encoded = {key: base64.b64encode(value).decode() for key, value in data.items()}
            metadata = {"name": name, "namespace": NAMESPACE}
            server.put({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": encoded}, "secrets")
        return await read_trust(Kubernetes(cluster, None, NAMESPACE, False), group(spec), login)  # type: ignore[arg-type]


async def test_nodes_are_verified_with_the_ca_certificates_and_the_name_of_the_service() -> None:
    store = SecretStore()
    store.reconcile()
    trust = await trusted({}, {names.credentials_secret("eth"): dict(store.credentials.data)})
    assert trust == Trust(store.credentials.data[names.TRUST].decode(), SERVICE)
    assert isinstance(trust.context(), ssl.SSLContext)


async def test_without_tls_there_are_no_trusted_certificates() -> None:
    trust = await trusted({"tls": {"auto": False}}, {})
    assert trust == Trust() and trust.context() is True


async def test_the_certificate_of_the_user_is_trusted_directly() -> None:
    issued = certificates.new_authority("desk", 1.8e9, 1e7, seeded())
    own = certificates.issue_server(issued, "desk", ("*.desk.example", "desk.example"), 1.8e9, 1e6, seeded(2))
    secrets = {"mine": {"tls.crt": own.certificate.encode(), "tls.key": own.key.encode()}}
    trust = await trusted({"tls": {"secret": "mine"}}, secrets)
    assert trust == Trust(own.certificate, "desk.example", own=True)
    context = trust.context()
    assert isinstance(context, ssl.SSLContext) and context.verify_flags & ssl.VERIFY_X509_PARTIAL_CHAIN
    assert context.check_hostname


async def test_a_secret_without_a_certificate_is_an_error() -> None:
    with pytest.raises(CommandError, match="eth-credentials contains no certificate"):
        await trusted({}, {"eth-credentials": {"ca.crt": b"nothing"}})


# --- choice of nodes --------------------------------------------------------------------------------------------------


def test_the_leader_is_first_and_pods_that_are_not_ready_are_used_only_if_none_is() -> None:
    pods = (pod(0), pod(1, ready=False), pod(2))
    assert choose_pods(found(led_by("eth-2"), pods), all_pods=False) == ["eth-2", "eth-0"]
    assert choose_pods(found(led_by("eth-2"), pods), all_pods=True) == ["eth-2", "eth-0", "eth-1"]
    unready = tuple(pod(one, ready=False) for one in range(2))
    assert choose_pods(found(led_by(None), unready), all_pods=False) == ["eth-0", "eth-1"]


def test_terminating_and_stopped_pods_are_not_used() -> None:
    pods = (pod(0, running=False), pod(1, terminating=True))
    with pytest.raises(CommandError, match=r"no pod of eth is running: eth-0: .*; eth-1: terminating"):
        choose_pods(found(led_by(None), pods), all_pods=True)


def test_inside_the_cluster_nodes_are_addressed_by_name() -> None:
    with open_endpoints(found(led_by("eth-1", members=2), in_cluster=True), OBSERVER) as endpoints:
        peers = f"eth-peers.{NAMESPACE}.svc.cluster.local:8443"
        assert endpoints.addresses == [f"http://{SERVICE}:8443", f"http://eth-1.{peers}", f"http://eth-0.{peers}"]
        assert list(endpoints.probes) == ["eth-1", "eth-0"]
