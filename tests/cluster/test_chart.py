"""The chart renders valid objects and rejects invalid values."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from support.paths import ROOT

CHART = ROOT / "charts" / "orderbook-operator"
VARIANTS = {
    "defaults": (),
    "for two namespaces": ("--set", "namespaces={default,kube-public}"),
    "without rights on nodes": ("--set", "rbac.nodes=false"),
    "two replicas": ("--set", "replicas=2"),
    "with a network policy": (
        *("--set", "networkPolicy.enabled=true"),
        *("--set", "networkPolicy.metricsFrom[0].namespaceSelector.matchLabels.monitoring=yes"),
    ),
    "with dashboards": ("--set", "dashboards.enabled=true"),
    "with everything set": (
        *("--set", "image.pullSecrets[0].name=pull", "--set", "priorityClassName=system-cluster-critical"),
        *("--set", "podLabels.team=desk", "--set", "podAnnotations.note=x", "--set", "nodeSelector.disk=fast"),
        *("--set", "tolerations[0].operator=Exists", "--set", "extraEnv[0].name=A", "--set", "extraEnv[0].value=b"),
        *("--set", "serviceAccount.annotations.role=x", "--set", "log=human"),
    ),
}

pytestmark = [
    pytest.mark.skipif(shutil.which("helm") is None, reason="needs helm"),
    pytest.mark.skipif(shutil.which("kubectl") is None, reason="needs kubectl"),
]


def helm(*arguments: str, fails: bool = False) -> str:
    ended = subprocess.run(["helm", *arguments], capture_output=True, text=True, timeout=100, check=False)
    assert (ended.returncode != 0) == fails, ended.stdout + ended.stderr
    return ended.stderr if fails else ended.stdout


def render(*settings: str, namespace: str = "orderbook-system", fails: bool = False) -> str:
    return helm(
        *("template", "orderbook-operator", str(CHART), "--namespace", namespace, "--kube-version", "1.34.0"),
        *("--no-hooks", *settings),
        fails=fails,
    )


def objects(text: str) -> list[dict[str, Any]]:
    loader = getattr(yaml, "CSafeLoader", yaml.SafeLoader)  # the one in Python takes a second for the CRD
    return [document for document in yaml.load_all(text, loader) if document]


def rules(*settings: str) -> list[dict[str, Any]]:
    found = objects(render(*settings))
    return [rule for item in found if item["kind"] in ("Role", "ClusterRole") for rule in item["rules"]]


def test_the_chart_passes_lint() -> None:
    assert "0 chart(s) failed" in helm("lint", "--strict", str(CHART))


@pytest.mark.parametrize("variant", VARIANTS)
def test_the_api_server_accepts_the_rendered_objects(variant: str, namespace: str) -> None:
    manifests = render(*VARIANTS[variant], namespace=namespace)
    command = ["kubectl", "apply", "--dry-run=server", "-f", "-"]
    ended = subprocess.run(command, input=manifests, capture_output=True, text=True, timeout=100, check=False)
    assert ended.returncode == 0, ended.stderr
    assert ended.stdout.count("(server dry run)") == len(objects(manifests))


def one(kind: str, *settings: str) -> dict[str, Any] | None:
    return next((item for item in objects(render(*settings)) if item["kind"] == kind), None)


def test_a_drain_evicts_one_operator_replica_at_a_time() -> None:
    assert one("PodDisruptionBudget") is None
    budget, deployment = (one(kind, "--set", "replicas=2") for kind in ("PodDisruptionBudget", "Deployment"))
    assert budget is not None and deployment is not None
    assert budget["spec"]["maxUnavailable"] == 1
    assert budget["spec"]["selector"] == deployment["spec"]["selector"]
    off = ("--set", "replicas=2", "--set", "podDisruptionBudget.enabled=false")
    assert one("PodDisruptionBudget", *off) is None


def test_the_network_policy_admits_only_the_listed_peers() -> None:
    assert one("NetworkPolicy") is None
    closed = one("NetworkPolicy", "--set", "networkPolicy.enabled=true")
    assert closed is not None and "ingress" not in closed["spec"]
    opened = one("NetworkPolicy", *VARIANTS["with a network policy"])
    assert opened is not None
    [rule] = opened["spec"]["ingress"]
    assert rule["from"] == [{"namespaceSelector": {"matchLabels": {"monitoring": "yes"}}}]
    assert rule["ports"] == [{"protocol": "TCP", "port": "metrics"}]


def test_all_objects_have_the_configured_labels() -> None:
    for item in objects(render("--set", "labels.team=desk", "--set", "podLabels.tier=ops")):
        assert item["metadata"]["labels"]["team"] == "desk", item["kind"]
        if item["kind"] == "Deployment":
            labels = item["spec"]["template"]["metadata"]["labels"]
            assert (labels["team"], labels["tier"]) == ("desk", "ops")
            assert "team" not in item["spec"]["selector"]["matchLabels"], "the selector is immutable"


def test_an_image_can_be_named_by_its_digest() -> None:
    digest = f"sha256:{'0' * 64}"
    deployment = one("Deployment", "--set", f"image.digest={digest}")
    assert deployment is not None
    assert deployment["spec"]["template"]["spec"]["containers"][0]["image"] == f"orderbook:dev@{digest}"


@pytest.mark.parametrize(
    ("settings", "named"),
    [
        (("--set", "replicas=0"), "/replicas"),
        (("--set", "log=loud"), "/log"),
        (("--set", "networkPolicy.metricsFrom[0].podSelectr.a=b"), "podSelectr"),
        (("--set", "image.tag=a:b"), "/image/tag"),
        (("--set", "image.repositry=x"), "repositry"),
        (("--set", "namespaces={Desk}"), "/namespaces/0"),
        (("--set", "serviceAccount.create=false"), "serviceAccount.name is required"),
    ],
)
def test_an_invalid_value_is_rejected_by_name(settings: tuple[str, ...], named: str) -> None:
    assert named in render(*settings, fails=True)


@pytest.mark.parametrize("variant", VARIANTS)
def test_no_rule_has_a_wildcard_and_secrets_are_neither_listed_nor_watched(variant: str) -> None:
    for rule in rules(*VARIANTS[variant]):
        assert "*" not in [*rule["apiGroups"], *rule["resources"], *rule["verbs"]]
        if "secrets" in rule["resources"]:
            assert not {"list", "watch", "deletecollection"} & set(rule["verbs"])


def test_a_namespaced_operator_has_only_optional_cluster_wide_access_to_nodes_and_volumes() -> None:
    def cluster_rules(*settings: str) -> list[Any]:
        found = objects(render("--set", "namespaces={desk-a,desk-b}", *settings))
        return [item["rules"] for item in found if item["kind"] == "ClusterRole"]

    assert cluster_rules() == [[{"apiGroups": [""], "resources": ["nodes", "persistentvolumes"], "verbs": ["get"]}]]
    assert cluster_rules("--set", "rbac.nodes=false") == []


def test_each_watched_namespace_has_its_role() -> None:
    found = objects(render("--set", "namespaces={desk-a,desk-b}"))
    namespaces = {item["metadata"]["namespace"] for item in found if item["kind"] == "Role"}
    assert namespaces == {"desk-a", "desk-b", "orderbook-system"}, "the Role in orderbook-system is for the Lease"


def test_write_access_to_workloads_is_not_bound_cluster_wide() -> None:
    found = objects(render())
    bound = {item["roleRef"]["name"] for item in found if item["kind"] == "ClusterRoleBinding"}
    assert bound == {"orderbook-operator", "orderbook-operator-orderbook-system-nodes"}
    [rules] = [
        item["rules"]
        for item in found
        if item["kind"] == "ClusterRole" and item["metadata"]["name"] == "orderbook-operator"
    ]
    changes = {rule["resources"][0]: rule for rule in rules if not {"get", "list", "watch"} >= set(rule["verbs"])}
    assert set(changes) == {"orderbookgroups", "orderbookgroups/status", "rolebindings", "clusterroles"}
    assert changes["rolebindings"]["resourceNames"] == ["orderbook-operator"]
    assert changes["clusterroles"]["resourceNames"] == ["orderbook-operator-namespace"]


def test_the_crd_is_kept_on_uninstall() -> None:
    [definition] = [item for item in objects(render()) if item["kind"] == "CustomResourceDefinition"]
    assert definition["metadata"]["annotations"]["helm.sh/resource-policy"] == "keep"


@pytest.fixture
def only_definition(tmp_path: Path, namespace: str, kubectl: Callable[..., str]) -> Iterator[Path]:
    """Yield a copy of the chart that has only the template of the CRD, and a CRD that no other test uses."""
    chart, group = tmp_path / "chart", f"{namespace}.example.com"
    for name in ("Chart.yaml", "values.yaml", "templates/_helpers.tpl", "templates/crd.yaml"):
        (chart / name).parent.mkdir(exist_ok=True)
        shutil.copy(CHART / name, chart / name)
    schema = {"openAPIV3Schema": {"type": "object", "description": "older"}}
    spec = {"group": group, "scope": "Namespaced", "names": {"kind": "Sample", "plural": "samples"}}
    spec["versions"] = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    kind = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
    (chart / "files").mkdir()
    (chart / "files/crd.yaml").write_text(yaml.dump({**kind, "metadata": {"name": f"samples.{group}"}, "spec": spec}))
    yield chart
    kubectl("delete", "crd", f"samples.{group}", "--ignore-not-found", "--wait=false")


def test_another_release_uses_the_same_crd_and_is_told_how_to_take_over_an_older_one(
    only_definition: Path, namespace: str, kubectl: Callable[..., str]
) -> None:
    def install(release: str, fails: bool = False) -> str:
        return helm("upgrade", "--install", release, str(only_definition), "--namespace", namespace, fails=fails)

    file = only_definition / "files/crd.yaml"
    install("first")
    install("beside")
    helm("uninstall", "first", "--namespace", namespace)
    install("second")
    file.write_text(file.read_text().replace("older", "newer"))
    advice = install("second", fails=True)
    assert "belongs to the release first" in advice and "Do NOT delete it" in advice
    for line in advice.splitlines():
        if line.startswith("  kubectl "):
            kubectl(*line.split()[1:])
    install("second")
    assert "newer" in kubectl("get", "--filename", str(file), "--output=jsonpath={.spec}")


def test_the_plain_manifests_match_the_rendered_chart() -> None:
    """k8s/operator.yaml is written by ``make generate``."""
    assert objects((ROOT / "k8s" / "operator.yaml").read_text()) == objects(render("--set", "crds.install=false"))


def test_the_kustomization_is_complete(kubectl: Callable[..., str]) -> None:
    kinds = [item["kind"] for item in objects(kubectl("kustomize", str(ROOT / "k8s")))]
    assert {"Namespace", "CustomResourceDefinition", "Deployment", "ServiceAccount", "ClusterRole", "Role"} <= set(
        kinds
    )
