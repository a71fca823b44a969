"""The build accepts the chart library of the web page only with the pinned hashes."""

from __future__ import annotations

import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from support.paths import ROOT

SCRIPT = ROOT / "hatch_build.py"


@pytest.mark.parametrize(
    ("npm", "reason"),
    [
        (None, "npm is not on the PATH"),
        ("echo no route >&2; exit 1", "npm failed:\nno route"),
        ('/bin/cp "$PATH/forged.tgz" .', "standalone.production.mjs with the SHA-256 hash"),
    ],
)
def test_a_failed_download_is_explained_and_writes_nothing(tmp_path: Path, npm: str | None, reason: str) -> None:
    page = tmp_path / "node/orderbook/server/page"
    page.mkdir(parents=True)
    with tarfile.open(tmp_path / "forged.tgz", "w:gz") as forged:
        forged.add(SCRIPT, "package/dist/lightweight-charts.standalone.production.mjs")
    if npm is not None:
        (tmp_path / "npm").write_text(f"#!/bin/sh\n{npm}\n")
        (tmp_path / "npm").chmod(0o755)
    command = [sys.executable, shutil.copy(SCRIPT, tmp_path), "--charts"]
    done = subprocess.run(command, env={"PATH": str(tmp_path)}, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and reason in done.stderr
    assert list(page.iterdir()) == []
