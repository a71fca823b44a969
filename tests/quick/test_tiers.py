"""Tests share code only through ``support``, and reach no cluster unless the command names one."""

from __future__ import annotations

import json
import os
import re
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from support.paths import ROOT

TESTS = ROOT / "tests"
TIERS = ("quick", "slow", "cluster", "clients")


def test_the_tiers_contain_only_tests_and_support_contains_none() -> None:
    for file in TESTS.glob("*/**/*.py"):
        is_test = file.name.startswith("test_") or file.name == "conftest.py"
        assert is_test == (file.relative_to(TESTS).parts[0] in TIERS), file


def test_nothing_imports_from_a_tier() -> None:
    of_a_tier = re.compile(rf"^\s*(from|import) ({'|'.join(TIERS)})\b", re.MULTILINE)
    assert [file for file in TESTS.rglob("*.py") if of_a_tier.search(file.read_text())] == []


def test_the_users_kubeconfig_is_not_enough_for_cluster_tests(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        kubeconfig = {
            "current-context": "production",
            "contexts": [{"name": "production", "context": {"cluster": "production"}}],
            "clusters": [{"name": "production", "cluster": {"server": f"http://127.0.0.1:{server.getsockname()[1]}"}}],
        }
        (tmp_path / "config").write_text(json.dumps(kubeconfig))
        environment = {**os.environ, "KUBECONFIG": str(tmp_path / "config"), "CONTEXT": "production"}
        command = [
            sys.executable,
            "-m",
            "pytest",
            "-p",
            "no:cacheprovider",
            "tests/cluster/test_resource_validation.py",
        ]
        done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=True)
        assert "make test-cluster CONTEXT=name" in done.stdout and "passed" not in done.stdout
        server.setblocking(False)
        with pytest.raises(BlockingIOError):
            server.accept()


@pytest.mark.parametrize("target", ["test-cluster", "test-long"])
@pytest.mark.parametrize("arguments", [[], ["CONTEXT="]])
def test_make_takes_the_context_only_from_its_command_line(target: str, arguments: list[str]) -> None:
    environment = {"PATH": os.environ["PATH"], "CONTEXT": "production"}
    command = ["make", "--dry-run", target, *arguments]
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode != 0 and f"make {target} CONTEXT=name" in done.stderr
