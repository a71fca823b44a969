"""The chart provides the unchanged dashboards to Grafana's sidecar."""

from __future__ import annotations

import json
import shutil
import subprocess
from typing import Any

import pytest
import yaml

from support.dashboards.committed import BY_NAME, FILES
from support.paths import ROOT

MAX_BYTES = 1 << 20  # limit of a ConfigMap

pytestmark = pytest.mark.skipif(shutil.which("helm") is None, reason="needs helm")


def config_maps(*settings: str) -> list[dict[str, Any]]:
    chart = str(ROOT / "charts" / "orderbook-operator")
    command = ["helm", "template", "op", chart, "--namespace", "systems", "--kube-version", "1.34.0", "--no-hooks"]
    ended = subprocess.run([*command, *settings], capture_output=True, text=True, timeout=100, check=False)
    assert ended.returncode == 0, ended.stderr
    return [item for item in yaml.safe_load_all(ended.stdout) if item and item["kind"] == "ConfigMap"]


def test_dashboards_are_off_by_default() -> None:
    assert not config_maps()


def test_each_dashboard_is_included_unchanged() -> None:
    """Grafana's templates ({{pod}}, $namespace) look like those of Helm and the shell."""
    found = config_maps("--set", "dashboards.enabled=true")
    texts = {file: text for item in found for file, text in item["data"].items()}
    assert texts == {file.name: file.read_text().removesuffix("\n") for file in FILES}
    assert {file.removesuffix(".json"): json.loads(text) for file, text in texts.items()} == BY_NAME
    assert any("{{" in text and "$namespace" in text for text in texts.values())


def test_the_sidecar_finds_them() -> None:
    found = config_maps("--set", "dashboards.enabled=true")
    assert len(found) == len({item["metadata"]["name"] for item in found}) == len(FILES)
    for item in found:
        assert item["metadata"]["namespace"] == "systems"
        assert item["metadata"]["labels"]["grafana_dashboard"] == "1"
        assert item["metadata"]["annotations"] == {"grafana_folder": "Order books"}
        assert len(json.dumps(item)) < MAX_BYTES


def test_namespace_labels_and_annotations_are_configurable() -> None:
    settings = ("dashboards.namespace=monitoring", "dashboards.labels.team=desk", "dashboards.annotations.dir=/x")
    found = config_maps("--set", "dashboards.enabled=true", *(part for one in settings for part in ("--set", one)))
    for item in found:
        assert item["metadata"]["namespace"] == "monitoring"
        assert item["metadata"]["labels"]["team"] == "desk"
        assert item["metadata"]["annotations"]["dir"] == "/x"
