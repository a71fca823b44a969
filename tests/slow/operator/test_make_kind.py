"""``make kind`` checks its programs first, touches only kind's cluster, and can be repeated.

The script runs with programs that only record their calls, because it needs Docker otherwise.
tests/cluster/test_samples.py gives its manifests to a real cluster.
"""

from __future__ import annotations

import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from support.guides import blocks, read
from support.observability.queries import DASHBOARDS
from support.observability.rules import RULE_FILES, needs_promtool
from support.paths import ROOT

PROGRAMS = ("docker", "kind", "kubectl", "helm")
SYSTEM_PROGRAMS = ("bash", "cat", "cksum", "cut", "dirname", "make", "sed")
RECORDER = """#!/bin/sh
call="${0##*/} $*"
echo "$call" >> "$CALLS"
case $call in
  *"$FAILING"*) exit 1 ;;
  "kind get clusters") printf '%s\\n' $CLUSTERS ;;
  "docker image inspect"*) echo "$LAYERS" ;;
  *" exec "*) echo the-secret-token ;;
  *"-f -") cat > /dev/null ;;
esac
"""

needs_kubectl = pytest.mark.skipif(shutil.which("kubectl") is None, reason="needs kubectl")


class Machine:
    """A machine that has only ``programs`` and a few tools of the system."""

    def __init__(self, directory: Path, programs: tuple[str, ...] = PROGRAMS) -> None:
        self._directory = directory
        for name in programs:
            (directory / name).write_text(RECORDER)
            (directory / name).chmod(0o755)
        for name in SYSTEM_PROGRAMS:
            (directory / name).symlink_to(shutil.which(name))

    def make_kind(self, **variables: str) -> tuple[subprocess.CompletedProcess[str], list[str]]:
        """Return the result of ``make kind`` and the calls that it made."""
        calls = self._directory / "calls"
        calls.write_text("")
        environment = {"PATH": str(self._directory), "CALLS": str(calls), "FAILING": "no command", **variables}
        command = ["make", "kind", "WORKERS=1", "ARCH=amd64"]
        done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
        return done, calls.read_text().splitlines()


def test_all_missing_programs_are_named_before_anything_starts(tmp_path: Path) -> None:
    done, calls = Machine(tmp_path, ("docker", "kubectl")).make_kind()
    assert done.returncode and calls == []
    assert re.findall(r"^  (\w+) +https", done.stderr, re.MULTILINE) == ["kind", "helm"]


def test_a_docker_that_does_not_answer_is_named(tmp_path: Path) -> None:
    done, calls = Machine(tmp_path).make_kind(FAILING="docker info")
    assert done.returncode and calls == ["docker info"] and "Docker does not answer" in done.stderr


def test_each_call_and_each_suggestion_names_the_context_of_kind(tmp_path: Path) -> None:
    done, calls = Machine(tmp_path).make_kind()
    assert done.returncode == 0, done.stderr
    suggested = re.findall(r"^  (?:leader=\$\()?(kubectl .*)", done.stdout, re.MULTILINE)
    to_the_cluster = [call for call in calls if call.startswith(("kubectl", "helm"))]
    assert suggested and to_the_cluster
    assert [call for call in to_the_cluster + suggested if "context kind-orderbook" not in call] == []
    assert "the-secret-token" not in done.stdout + done.stderr


@pytest.mark.parametrize(("clusters", "is_created"), [("", True), ("orderbook-2", True), ("a orderbook z", False)])
def test_an_existing_cluster_is_kept(tmp_path: Path, clusters: str, is_created: bool) -> None:
    done, calls = Machine(tmp_path).make_kind(CLUSTERS=clusters)
    assert done.returncode == 0 and ("kind create cluster --config kind-config.yaml" in calls) == is_created


def test_a_failed_step_ends_the_run_and_says_how_to_continue(tmp_path: Path) -> None:
    done, calls = Machine(tmp_path).make_kind(FAILING=" exec ")
    assert done.returncode and " exec " in calls[-1] and "run make kind again" in done.stderr


def test_the_image_gets_a_new_name_only_when_it_has_changed(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    first, same, changed = (
        re.search(r"image\.tag=(\S+)", machine.make_kind(LAYERS=layers)[0].stdout)[1] for layers in ("a", "a", "b")
    )
    assert first == same != changed


def test_the_guide_has_the_suggestions_of_the_script(tmp_path: Path) -> None:
    """tests/quick/test_documents.py checks the commands and options of the guide."""
    printed = Machine(tmp_path).make_kind()[0].stdout.replace(" --context kind-orderbook", "")
    guide = {command for block in blocks(read("docs/start/kubernetes.md")) for command, _ in block.commands()}
    assert set(re.findall(r"^  (kubectl orderbook .*)", printed, re.MULTILINE)) <= guide


@pytest.fixture(scope="module")
def monitoring() -> list[dict[str, Any]]:
    command = ["kubectl", "kustomize", "--load-restrictor", "LoadRestrictionsNone", ROOT / "k8s/monitoring"]
    return list(yaml.safe_load_all(subprocess.check_output(command)))


def mounted(monitoring: list[dict[str, Any]], deployment: str) -> dict[str, str]:
    """Return the text of each file that a Deployment mounts from a ConfigMap, by its path."""
    objects = {(one["kind"], one["metadata"]["name"]): one for one in monitoring}
    pod = objects["Deployment", deployment]["spec"]["template"]["spec"]
    sources = {volume["name"]: volume["configMap"]["name"] for volume in pod["volumes"] if "configMap" in volume}
    return {
        f"{mount['mountPath']}/{name}": text
        for mount in pod["containers"][0]["volumeMounts"]
        if mount["name"] in sources
        for name, text in objects["ConfigMap", sources[mount["name"]]]["data"].items()
    }


@needs_kubectl
def test_grafana_has_all_dashboards_and_the_same_files_as_in_compose(monitoring: list[dict[str, Any]]) -> None:
    files = mounted(monitoring, "grafana")
    in_compose = {}
    for volume in yaml.safe_load(read("compose.yaml"))["services"]["grafana"]["volumes"]:
        source, target, _ = volume.split(":")
        is_folder = (ROOT / source).is_dir()
        for file in (ROOT / source).iterdir() if is_folder else [ROOT / source]:
            in_compose[f"{target}/{file.name}" if is_folder else target] = file.read_text()
    assert files == in_compose
    assert len([path for path in files if path.startswith("/dashboards/")]) == len(DASHBOARDS)
    home = re.search("HOME_DASHBOARD_PATH=(.*)", read("k8s/monitoring/config/grafana.env"))[1]
    assert "overview" in home and home in files


@needs_kubectl
@needs_promtool
def test_prometheus_accepts_its_files_and_loads_all_rules(monitoring: list[dict[str, Any]], tmp_path: Path) -> None:
    for path, text in mounted(monitoring, "prometheus").items():
        (tmp_path / Path(path).name).write_text(text.replace("/rules/", f"{tmp_path}/"))
    checked = subprocess.check_output(["promtool", "check", "config", tmp_path / "prometheus.yml"], text=True)
    assert f"{len(RULE_FILES)} rule files found" in checked


@needs_kubectl
def test_each_printed_address_leads_to_a_node_port(monitoring: list[dict[str, Any]], tmp_path: Path) -> None:
    done, calls = Machine(tmp_path).make_kind()
    node_ports = {one["spec"]["ports"][0]["nodePort"] for one in monitoring if one["kind"] == "Service"}
    node_ports |= {int(port) for port in re.findall(r'"nodePort": (\d+)', "".join(calls))}
    mappings = yaml.safe_load(read("kind-config.yaml"))["nodes"][0]["extraPortMappings"]
    forwarded = {mapping["hostPort"]: mapping["containerPort"] for mapping in mappings}
    assert {forwarded[int(port)] for port in re.findall(r"127\.0\.0\.1:(\d+)", done.stdout)} == node_ports
