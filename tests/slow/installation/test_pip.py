"""``pip install .`` in a copy of the sources, with the isolated build and the dependencies that a user gets."""

from __future__ import annotations

import asyncio
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from orderbook.book import FORM
from support.paths import RECORDED_FLOW, ROOT
from support.process.processes import SECONDS, local

pytestmark = [pytest.mark.skipif(FORM != "compiled", reason="needs a C compiler"), pytest.mark.timeout(900)]


@pytest.fixture
def sources(tmp_path: Path) -> Path:
    copy = tmp_path / "sources"
    for folder in ("node", "operator"):
        shutil.copytree(ROOT / folder, copy / folder, ignore=shutil.ignore_patterns("*.so", "__pycache__"))
    for file in ("pyproject.toml", "hatch_build.py", "README.md", "LICENSE"):
        shutil.copy(ROOT / file, copy)
    return copy


def call(*command: object, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, "PYTHONPATH": "", **variables}
    return subprocess.run(list(map(str, command)), env=environment, capture_output=True, text=True, check=False)


def installed_by_pip(sources: Path) -> Path:
    """Install with the locked versions of the dependencies, and return the program."""
    work = sources.parent
    if call(sys.executable, "-m", "pip", "download", "--no-deps", "--retries=1", "-d", work, "hatchling").returncode:
        pytest.skip("needs a package index")
    versions, lock = work / "versions.txt", (ROOT / "requirements/dev.lock").read_text()
    versions.write_text("\n".join(re.findall(r"^[\w.-]+==[^\\]+", lock, re.MULTILINE)))
    call(sys.executable, "-m", "venv", work / "venv").check_returncode()
    variables = {"PIP_CONSTRAINT": str(versions), "PIP_BUILD_CONSTRAINT": str(versions), "MYPYC_OPT_LEVEL": "0"}
    done = call(work / "venv/bin/pip", "install", "--no-compile", sources, **variables)
    assert done.returncode == 0, done.stderr
    shutil.rmtree(sources)
    return work / "venv/bin/orderbook"


async def test_the_installed_program_is_compiled_and_replays_the_recorded_flow(sources: Path, tmp_path: Path) -> None:
    program = await asyncio.to_thread(installed_by_pip, sources)
    assert "compiled engine" in call(program, "--version").stdout
    if not RECORDED_FLOW.exists():
        pytest.skip(f"the engine is compiled, but there is no recorded flow in {RECORDED_FLOW} (set RECORDED_FLOW)")
    flow = (RECORDED_FLOW / "coinbase.jsonl", "--instruments", RECORDED_FLOW / "coinbase.instruments.json")
    async with asyncio.timeout(SECONDS), local(tmp_path / "group", "--no-history", program=[program]) as group:
        done = await asyncio.to_thread(call, program, "replay", *flow, "--node", group.nodes, "--events", "-")
    assert done.returncode == 0, done.stderr
    fills = [event for event in map(json.loads, done.stdout.splitlines()) if event["event"] == "fill"]
    expected = json.loads((RECORDED_FLOW / "coinbase.expected.json").read_text())["fills"]
    assert [[fill["pair"], fill["price"], fill["quantity"], fill["taker_side"]] for fill in fills] == expected


@pytest.mark.parametrize(
    ("variables", "code", "message"),
    [
        ({}, 1, "can't compile the matching engine; NO_MYPYC=1 skips this step"),
        ({"NO_MYPYC": "1"}, 0, "interpreted, over 20 times slower: NO_MYPYC is set"),
        ({"CC": "missing"}, 0, "interpreted, over 20 times slower: no C compiler"),
        ({"CC": "cc -nostdinc"}, 0, "interpreted, over 20 times slower: cc can't read Python's headers"),
    ],
    ids=["with a compiler", "skipped", "without a compiler", "without headers"],
)
def test_a_failed_compilation_is_an_error_only_where_it_could_work(
    sources: Path, variables: dict[str, str], code: int, message: str
) -> None:
    (sources / "node/orderbook/book/rules/matching.py").write_text("a syntax error")
    build = f"import hatchling.build, os; os.chdir({str(sources)!r}); hatchling.build.build_wheel('dist')"
    done = call(sys.executable, "-c", build, **variables)
    assert done.returncode == code and message in done.stderr, done.stderr
    assert [wheel.name.endswith("none-any.whl") for wheel in sources.glob("dist/*")] == [True] * (code == 0)
