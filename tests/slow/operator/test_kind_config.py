"""kind-config.yaml is valid, according to the types of kind. Needs Go and its module proxy."""

from __future__ import annotations

import json
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

from support.paths import ROOT

READER = ROOT / "tests" / "tools" / "kindconfig"
ZONE = "topology.kubernetes.io/zone"

pytestmark = [
    pytest.mark.skipif(shutil.which("go") is None, reason="needs go, to build kind's types"),
    pytest.mark.xdist_group("go"),
]


def read(path: Path, fails: bool = False) -> str:
    ended = subprocess.run(
        ["go", "run", ".", str(path)], cwd=READER, capture_output=True, text=True, timeout=280, check=False
    )
    assert (ended.returncode != 0) == fails, ended.stderr
    return ended.stderr if fails else ended.stdout


@pytest.fixture(scope="module")
def cluster() -> Any:
    return json.loads(read(ROOT / "kind-config.yaml"))


def test_one_control_plane_and_three_workers_in_three_zones(cluster: Any) -> None:
    roles = [node["role"] for node in cluster["nodes"]]
    assert sorted(roles) == ["control-plane", "worker", "worker", "worker"]
    zones = [node["labels"][ZONE] for node in cluster["nodes"] if node["role"] == "worker"]
    assert len(set(zones)) == 3


def test_the_forwarded_ports_are_local_and_free_beside_a_sandbox(cluster: Any) -> None:
    mappings = [mapping for node in cluster["nodes"] for mapping in node.get("extraPortMappings", ())]
    assert mappings
    for mapping in mappings:
        assert 30000 <= mapping["containerPort"] <= 32767, "only node ports reach a Service"
        assert (mapping["listenAddress"], mapping["hostPort"]) == ("127.0.0.1", mapping["containerPort"])


def test_unknown_keys_are_rejected(tmp_path: Path) -> None:
    wrong = tmp_path / "wrong.yaml"
    wrong.write_text("kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\nnods: []\n")
    assert "nods" in read(wrong, fails=True)
