"""The chart renders the rule files unchanged into one PrometheusRule."""

from __future__ import annotations

import shutil
import subprocess
from typing import Any

import pytest
import yaml

from support.observability.rules import rules
from support.paths import ROOT

pytestmark = pytest.mark.skipif(shutil.which("helm") is None, reason="needs helm")


def rendered(*settings: str) -> list[dict[str, Any]]:
    """Return the PrometheusRules of a release with these settings."""
    command = ["helm", "template", "books", str(ROOT / "charts/orderbook-operator"), "--kube-version", "1.34.0"]
    for setting in settings:
        command += ["--set", setting]
    done = subprocess.run(command, capture_output=True, text=True, timeout=100, check=True)
    return [made for made in yaml.safe_load_all(done.stdout) if made and made["kind"] == "PrometheusRule"]


def test_alerts_are_disabled_by_default() -> None:
    assert rendered() == []


def test_the_rendered_rules_match_the_files() -> None:
    (made,) = rendered("alerts.enabled=true", "alerts.labels.release=prometheus")
    assert made["metadata"]["labels"]["release"] == "prometheus"
    assert [rule for group in made["spec"]["groups"] for rule in group["rules"]] == rules()


def test_runbook_links_use_the_configured_url() -> None:
    (made,) = rendered("alerts.enabled=true", "alerts.runbooks=https://wiki.example/books")
    urls = [
        rule["annotations"]["runbook_url"]
        for group in made["spec"]["groups"]
        for rule in group["rules"]
        if "alert" in rule
    ]
    assert urls and all(url.startswith("https://wiki.example/books#orderbook") for url in urls)
