"""``kubectl orderbook api-keys`` on the Secret of the gateway."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from unittest.mock import MagicMock, Mock, patch

import pytest

from orderbook.client.credentials import ClientCredentials
from orderbook_operator.api import names
from orderbook_operator.plugin import open_account
from orderbook_operator.plugin.api_keys import KEYS_VERSION, KeySecret
from orderbook_operator.plugin.options import Location
from support.operator.api_server import Faults
from support.operator.plugin_cluster import PluginCluster, plugin_cluster
from support.operator.refusals import EXCHANGE
from support.operator.resources import NAMESPACE

OBJECTS = f"/api/v1/namespaces/{NAMESPACE}"


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[PluginCluster]:
    with plugin_cluster(tmp_path) as made:
        monkeypatch.setenv("KUBECONFIG", str(made.kubeconfig))
        made.group(spec=EXCHANGE)
        yield made


def gateway_pod(cluster: PluginCluster, secret: str, addon: str = names.GATEWAY) -> None:
    metadata = {"name": addon, "namespace": NAMESPACE, "labels": names.addon_selector("eth", addon)}
    spec = {"volumes": [{"name": "keys", "secret": {"secretName": secret}}]}
    cluster.server.put({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}, "pods")


def test_the_first_key_creates_the_secret_and_each_change_says_when_it_arrives(cluster: PluginCluster) -> None:
    gateway_pod(cluster, "api-keys")
    assert "within seconds" in cluster.run("api-keys", "add", "eth", "alice").stderr
    secret, pod = (
        cluster.server.objects[f"{OBJECTS}/{one}"]["metadata"] for one in ("secrets/api-keys", "pods/gateway")
    )
    assert (secret["labels"], pod["annotations"]) == (
        {names.MOUNTABLE: "true"},
        {KEYS_VERSION: secret["resourceVersion"]},
    )
    gateway_pod(cluster, "previous")
    assert "still mounts another Secret" in cluster.run("api-keys", "add", "eth", "bob").stderr
    cluster.server.fail("", Faults(refused=403, part="pods"))
    revoked = cluster.run("api-keys", "revoke", "eth", "--trader=alice")
    assert revoked.exit_code == 0 and "takes up to about 90 s" in revoked.stderr
    assert [row.split()[1] for row in cluster.run("api-keys", "list", "eth").stdout.splitlines()] == ["trader", "bob"]


@pytest.mark.parametrize("spec", [{}, EXCHANGE], ids=["alone", "beside the other gateway"])
def test_a_change_is_delivered_to_the_fix_gateway(cluster: PluginCluster, spec: dict[str, object]) -> None:
    cluster.group(spec={**spec, "fix": {"keysSecret": "api-keys"}})
    gateway_pod(cluster, "api-keys", names.FIX)
    assert "within seconds" in cluster.run("api-keys", "add", "eth", "alice").stderr
    assert KEYS_VERSION in cluster.server.objects[f"{OBJECTS}/pods/fix"]["metadata"]["annotations"]


def test_a_new_account_gets_the_urls_and_the_ca_of_the_group_and_a_token_only_on_request(
    cluster: PluginCluster,
) -> None:
    trust, opened = cluster.secrets().credentials.data[names.TRUST].decode().strip(), Mock()
    with patch.multiple(open_account, open_with=opened, open_endpoints=MagicMock(), use_credentials=Mock()):
        for options in ((), ("--ttl=7d", "--nodes-url=https://example.com")):
            assert cluster.run("open-account", "eth", "alice", *options).exit_code == 0
    (no_nodes, gateway), (nodes, _) = (call.args[1:3] for call in opened.call_args_list)
    assert (no_nodes, gateway.url, gateway.ca) == (
        None,
        f"https://eth-gateway.{NAMESPACE}.svc.cluster.local:8480",
        trust,
    )
    assert nodes[:3] == ("https://example.com", trust, names.service_host(names.client_service("eth"), NAMESPACE))
    assert ClientCredentials(nodes.token).subject == "alice"


def test_a_concurrent_change_is_not_overwritten(cluster: PluginCluster) -> None:
    others = [b"second\n", b"first\n"]  # one meets the creation, and one the replacement

    def change(content: bytes) -> bytes:
        if others:
            cluster.secret("api-keys", {names.API_KEYS: content + others.pop()})
        return content + b"own\n"

    keys = KeySecret(Location(), "eth")
    keys.update(change)
    assert keys.read() == b"first\nsecond\nown\n"


def test_a_secret_with_other_data_does_not_become_mountable(cluster: PluginCluster) -> None:
    cluster.secret("api-keys", {"password": b"x"})
    result = cluster.run("api-keys", "add", "eth", "alice")
    assert (result.exit_code, result.stdout, "has other data" in result.stderr) == (1, "", True)
    cluster.secret("api-keys", {"password": b"x", names.API_KEYS: b""})
    assert cluster.run("api-keys", "add", "eth", "alice").exit_code == 0
    assert names.MOUNTABLE not in cluster.server.objects[f"{OBJECTS}/secrets/api-keys"]["metadata"]["labels"]
