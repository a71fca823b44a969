"""The commands of ``kubectl orderbook`` and their errors."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
import typer

from orderbook.protocol.tokens import ROLES, TokenKeys
from orderbook_operator.api import names
from orderbook_operator.plugin import application
from support.operator.api_server import Faults
from support.operator.plugin_cluster import PluginCluster, plugin_cluster
from support.operator.resources import NAMESPACE

COMMANDS = sorted(typer.main.get_command(application()).commands)  # type: ignore[attr-defined]
ADMIN = (
    "halt",
    "resume",
    "suspend",
    "reinstate",
    "discount",
    "revoke",
    "configuration",
    "mailboxes",
    "transfer-leadership",
    "snapshot",
    "set-log-time-back",
    "undemote",
    "check-archive",
    "abandon-archive",
)
LEAVES = [*(name for name in COMMANDS if name not in ("admin", "api-keys")), *(f"admin {name}" for name in ADMIN)]
LEAVES += [f"api-keys {name}" for name in ("add", "list", "revoke", "check")]


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[PluginCluster]:
    with plugin_cluster(tmp_path) as made:
        monkeypatch.setenv("KUBECONFIG", str(made.kubeconfig))
        yield made


def test_all_commands_exist() -> None:
    assert set(COMMANDS) == {
        *("oco", "cancel-after", "balances", "deposit", "withdraw", "withdrawals", "move", "transfer", "assets"),
        *("traders", "trades", "candles"),
        *("statement", "report", "audit"),
        *("status", "top", "place", "cancel", "amend", "orders", "book", "fills", "pairs", "watch", "admin"),
        *("token", "connect", "api-keys", "open-account", "archive", "promote", "diagnose", "smoke-test"),
    }


@pytest.mark.parametrize("name", LEAVES)
def test_the_help_contains_an_example(name: str, cluster: PluginCluster) -> None:
    result = cluster.run(*name.split(), "--help")
    assert result.exit_code == 0
    text = " ".join(re.sub(r"\x1b\[[0-9;]*m", "", result.output).split())
    assert f"Example: kubectl orderbook {name}" in text
    assert "--namespace" in text and "--context" in text
    assert "--node " not in text and "--server-name" not in text


@pytest.mark.parametrize("name", LEAVES)
def test_an_unknown_option_is_invalid(name: str, cluster: PluginCluster) -> None:
    assert cluster.run(*name.split(), "--no-such-option").exit_code == 2


# --- finding a group --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "command", [("status",), ("book", "A/B"), ("pairs",), ("top",), ("diagnose",), ("token", "--subject=a")]
)
def test_the_error_for_an_unknown_group_lists_the_others(command: tuple[str, ...], cluster: PluginCluster) -> None:
    cluster.install()
    cluster.group("btc")
    cluster.group("sol")
    result = cluster.run(command[0], "eth", *command[1:])
    assert result.exit_code == 1
    assert f"OrderBookGroup {NAMESPACE}/eth does not exist; existing groups: btc, sol" in result.stderr


def test_the_error_without_an_operator_explains_it(cluster: PluginCluster) -> None:
    assert "install the operator" in cluster.run("status", "eth").stderr


def test_the_namespace_can_be_selected(cluster: PluginCluster) -> None:
    assert "OrderBookGroup elsewhere/eth" in cluster.run("status", "eth", "-n", "elsewhere").stderr


@pytest.mark.parametrize("namespace", [(), ("-n", "trading")])
def test_the_error_for_an_unknown_context_lists_the_others(cluster: PluginCluster, namespace: tuple[str, ...]) -> None:
    result = cluster.run("status", "eth", "--context", "there", *namespace)
    assert (result.exit_code, "unknown context 'there'; available: here" in result.stderr) == (2, True)


def test_the_error_without_a_cluster_names_the_kubeconfig(
    cluster: PluginCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("KUBECONFIG", str(cluster.directory / "nowhere"))
    result = cluster.run("status", "eth")
    assert (result.exit_code, "no cluster is configured" in result.stderr) == (2, True)


def test_an_invalid_kubeconfig_is_an_error(cluster: PluginCluster) -> None:
    cluster.kubeconfig.write_text("apiVersion: v1\nkind: Config\n")
    result = cluster.run("status", "eth")
    assert (result.exit_code, "the kubeconfig is invalid" in result.stderr) == (2, True)


def test_a_missing_permission_has_the_message_of_the_api_server(cluster: PluginCluster) -> None:
    cluster.server.fail("", Faults(refused=403, reason="Forbidden"))
    result = cluster.run("status", "eth")
    assert (result.exit_code, "the test says so" in result.stderr) == (1, True)


def test_a_failed_api_server_is_unavailable(cluster: PluginCluster) -> None:
    cluster.server.fail("", Faults(refused=503))
    result = cluster.run("status", "eth", "--json")
    assert result.exit_code == 3
    assert "does not answer" in json.loads(result.stdout)["error"]["message"]


# --- tokens -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("role", ["trader", "observer", "admin"])
def test_nodes_accept_the_token(role: str, cluster: PluginCluster) -> None:
    cluster.group()
    store = cluster.secrets()
    minted = cluster.run("token", "eth", "--subject", "alice", "--role", role, "--ttl", "2h").stdout.strip()
    keys = TokenKeys.parse(store.credentials.data[names.TOKEN_KEYS].decode())
    claims = keys.verify(minted, names.audience("eth", NAMESPACE), time.time())
    assert (claims.subject, claims.role) == ("alice", ROLES[role])
    assert 7100 < claims.expires - time.time() <= 7200


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (("--ttl", "1y"), "--ttl is a number followed by s, m, h or d"),
        (("--ttl", "31d"), "at most 30 days"),
        (("--ttl", "0s"), "the lifetime must be at least 1 second"),
        (("--subject", "a\nb"), "printable characters"),
    ],
)
def test_invalid_values_of_a_token_are_errors(options: tuple[str, ...], message: str, cluster: PluginCluster) -> None:
    cluster.group()
    cluster.secrets()
    result = cluster.run("token", "eth", "--subject", "alice", *options)
    assert (result.exit_code, result.stdout) == (2, "")
    assert message in result.stderr


def test_no_token_is_created_for_a_group_without_tokens(cluster: PluginCluster) -> None:
    cluster.group(spec={"auth": {"mode": "none"}})
    assert "spec.auth.mode is none" in cluster.run("token", "eth", "--subject", "alice").stderr


def test_a_missing_secret_is_unavailable(cluster: PluginCluster) -> None:
    cluster.group()
    result = cluster.run("token", "eth", "--subject", "alice")
    assert (result.exit_code, f"the Secret {NAMESPACE}/eth-authority does not exist" in result.stderr) == (3, True)


# --- reaching nodes ---------------------------------------------------------------------------------------------------


def test_a_missing_kubectl_is_an_error(cluster: PluginCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster.group()
    cluster.secrets()
    cluster.pod("eth-0")
    monkeypatch.setenv("PATH", str(cluster.directory))
    result = cluster.run("book", "eth", "A/B")
    assert (result.exit_code, "kubectl is not on the PATH" in result.stderr) == (1, True)


def test_errors_of_kubectl_are_shown(cluster: PluginCluster, monkeypatch: pytest.MonkeyPatch) -> None:
    cluster.group()
    cluster.secrets()
    cluster.pod("eth-0")
    cluster.kubectl(monkeypatch, "sys.exit('error: pods eth-0 is forbidden')\n")
    result = cluster.run("book", "eth", "A/B")
    assert (result.exit_code, "eth-0: error: pods eth-0 is forbidden" in result.stderr) == (3, True)


def test_a_group_without_a_running_pod_is_unavailable(cluster: PluginCluster) -> None:
    cluster.group()
    cluster.secrets()
    result = cluster.run("book", "eth", "A/B")
    assert (result.exit_code, "no pod of eth is running: it has no pods" in result.stderr) == (3, True)


def test_a_missing_ca_file_is_invalid(cluster: PluginCluster) -> None:
    cluster.group()
    result = cluster.run("book", "eth", "A/B", "--token", "x", "--ca", cluster.directory / "none.pem")
    assert (result.exit_code, "none.pem" in result.stderr) == (2, True)


def test_no_secret_is_read_with_a_token_and_ca_certificates(cluster: PluginCluster, tmp_path: Path) -> None:
    cluster.group()
    store = cluster.secrets()
    (tmp_path / "ca.pem").write_bytes(store.credentials.data[names.TRUST])
    cluster.run("book", "eth", "A/B", "--token", "x", "--ca", tmp_path / "ca.pem")
    assert not [path for _, path, _ in cluster.server.requests if "/secrets/" in path]


def test_status_shows_the_resource_if_no_node_answers(cluster: PluginCluster) -> None:
    member = {"name": "eth-0", "id": "7", "role": "voter", "lag": "none", "version": "1", "zone": "a"}
    condition = {
        "type": "Ready",
        "status": "False",
        "reason": "MembersMissing",
        "message": "0 of 3 members are up",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }
    status = {"phase": "Unavailable", "members": [member], "conditions": [condition], "observedGeneration": 1}
    cluster.group(status=status)
    result = cluster.run("status", "eth")
    assert result.exit_code == 1
    assert "Unavailable" in result.stdout and "MembersMissing" in result.stdout and "eth-0" in result.stdout
    assert "does not exist" in result.stderr
    document = json.loads(cluster.run("status", "eth", "--json").stdout)
    assert document["members"][0]["phase"] == "no pod" and document["ready"] is False


# --- smoke test ------------------------------------------------------------------------------------------------------


def test_a_smoke_test_does_not_delete_other_groups(cluster: PluginCluster) -> None:
    cluster.group("eth")
    result = cluster.run("smoke-test", "eth")
    assert (result.exit_code, "was not created by a smoke test" in result.stderr) == (1, True)
    assert not [path for method, path, _ in cluster.server.requests if method == "DELETE"]


def test_a_smoke_test_without_an_operator_times_out_and_deletes_its_group(cluster: PluginCluster) -> None:
    result = cluster.run("smoke-test", "try", "--timeout", "1s")
    assert (result.exit_code, "is the operator running?" in result.stderr) == (3, True)
    assert not [path for path in cluster.server.objects if path.endswith("/try")]
    assert {path for _, path, _ in cluster.server.requests if "secrets" in path or "pods" in path} == set()


def test_the_group_of_an_interrupted_smoke_test_is_deleted_first(cluster: PluginCluster) -> None:
    left = cluster.group("try")
    left["metadata"]["labels"] = {"orderbook.dev/smoke-test": "true"}
    result = cluster.run("smoke-test", "try", "--timeout", "5s")
    assert "deleting the group try of an interrupted smoke test" in result.stdout
    assert f"created the group {NAMESPACE}/try" in result.stdout
