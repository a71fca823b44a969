"""Load the chart's rules, and locate ``prometheus`` and ``promtool``."""

from __future__ import annotations

import shutil
from typing import Any

import pytest
import yaml

from support.paths import ROOT

RULE_FILES = sorted((ROOT / "charts/orderbook-operator/files/rules").glob("*.yaml"))

PROMTOOL = shutil.which("promtool")
PROMETHEUS = shutil.which("prometheus")
needs_promtool = pytest.mark.skipif(PROMTOOL is None, reason="promtool is not on the PATH (Debian: prometheus)")
needs_prometheus = pytest.mark.skipif(PROMETHEUS is None, reason="prometheus is not on the PATH (Debian: prometheus)")


def rules() -> list[dict[str, Any]]:
    """Return all recording rules and alerts."""
    return [
        rule for file in RULE_FILES for group in yaml.safe_load(file.read_text())["groups"] for rule in group["rules"]
    ]


def alerts() -> dict[str, list[dict[str, Any]]]:
    """Return the alert rules by name. Service level alerts have one rule per severity."""
    named: dict[str, list[dict[str, Any]]] = {}
    for rule in rules():
        if "alert" in rule:
            named.setdefault(rule["alert"], []).append(rule)
    return named
