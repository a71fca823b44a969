"""Validation of the dashboards with Grafana's Go types. This needs Go and its module proxy.

The types belong to a newer Grafana than the dashboards, which use the oldest supported version. ``CHANGED`` lists the
differences; Grafana migrates them when it loads a dashboard.
"""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest

from support.dashboards.committed import BY_NAME, FILES
from support.paths import ROOT

READER = ROOT / "tests" / "tools" / "grafanadashboard"
CHANGED = [
    r"Dashboard: unexpected field 'style'",  # a setting of the user now
    r"VariableModel: unexpected field 'id'",
    r"HeatmapTooltip: unexpected field 'show'",  # renamed to `mode`
    r"options\.tooltip\.mode: required field is missing",
    r"options\.(wideLayout|showPercentChange|percentChangeColorMode): required field is missing",  # these have defaults
]

pytestmark = [
    pytest.mark.skipif(shutil.which("go") is None, reason="needs go, to build Grafana's types"),
    pytest.mark.xdist_group("go"),
]


@pytest.fixture(scope="module")
def reader(tmp_path_factory: pytest.TempPathFactory) -> Path:
    program = tmp_path_factory.mktemp("go") / "read"
    command = ["go", "build", "-o", str(program), "."]
    ended = subprocess.run(command, cwd=READER, capture_output=True, text=True, timeout=280, check=False)
    assert ended.returncode == 0, ended.stderr
    return program


def errors(reader: Path, *files: Path) -> list[str]:
    """Return the validation errors of these files, except those in CHANGED."""
    command = [str(reader), *map(str, files)]
    ended = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    lines = ended.stderr.splitlines()
    return [line for line in lines if not any(re.search(known, line) for known in CHANGED)]


def test_the_dashboards_match_grafanas_types(reader: Path) -> None:
    assert not errors(reader, *FILES)


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("colour", "red"),
        ("gridPos", {"x": "left"}),
        ("options", {"graphMode": "line"}),
        ("targets", [{"datasource": {"type": "prometheus"}, "refId": "A", "expr": "up", "kind": "range"}]),
    ],
)
def test_invalid_values_are_detected(reader: Path, tmp_path: Path, name: str, value: Any) -> None:
    shown = json.loads(json.dumps(BY_NAME["orderbook-overview"]))
    shown["panels"][1][name] = value
    file = tmp_path / "wrong.json"
    file.write_text(json.dumps(shown))
    assert errors(reader, file)
