"""`helm test` creates a group with a valid name for every release name."""

from __future__ import annotations

import shutil
import subprocess

import pytest
import yaml

from orderbook_operator.controller.observe import needed
from support.operator import resources
from support.paths import ROOT

CHART = ROOT / "charts" / "orderbook-operator"

pytestmark = pytest.mark.skipif(shutil.which("helm") is None, reason="needs helm")


@pytest.mark.parametrize(
    ("release", "expected"),
    [
        ("orderbook-operator", "orderbook-operator-smoke-test"),
        ("the-desk-for-spot-markets", "the-desk-for-spot-markets-ord-smoke-test"),
        ("desk-of-the-new-spot-markets-in-it", "desk-of-the-new-spot-markets-smoke-test"),
        ("desk-of-the-new-spot-markets-here", "desk-of-the-new-spot-markets-smoke-test"),
    ],
)
def test_the_smoke_test_has_a_valid_name(release: str, expected: str) -> None:
    command = ["helm", "template", release, str(CHART), "--kube-version", "1.34.0"]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)
    assert ended.returncode == 0, ended.stderr
    items = [item for item in yaml.safe_load_all(ended.stdout) if item]
    (pod,) = (item for item in items if item["kind"] == "Pod")
    (container,) = pod["spec"]["containers"]
    name = container["command"][2]
    assert name == expected
    assert resources.group(name=name).name == name
    taken = {(item["kind"], item["metadata"]["name"]) for item in items}
    assert not {(kind.kind, needed_name) for kind, needed_name in needed(name, monitored=True, addons={})} & taken
    hooks = [item for item in items if "helm.sh/hook" in item["metadata"].get("annotations", {})]
    assert {item["metadata"]["name"] for item in hooks} == {pod["metadata"]["name"]}, "helm reads pod logs by hook name"
    (role,) = (item for item in hooks if item["kind"] == "Role")
    assert [name] in [rule.get("resourceNames") for rule in role["rules"]]
