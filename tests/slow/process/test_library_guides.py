"""The programs of the guides about operating a group of ``raftgroup`` print the documented output."""

import subprocess
import sys

import pytest

from support.guides import blocks, read
from support.paths import ROOT


def programs(*pages):
    """Return the Python blocks by the file name in their first comment."""
    return {
        block.code.split()[1]: block for page in pages for block in blocks(read(page)) if block.language == "python"
    }


PROGRAMS = programs("docs/library/operating.md", "docs/library/recovery.md")


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_program_prints_its_output(tmp_path, name):
    (tmp_path / "store.py").write_text(programs("docs/start/library.md")["store.py"].code)
    (tmp_path / name).write_text(PROGRAMS[name].code)
    done = subprocess.run(
        [sys.executable, name],
        cwd=tmp_path,
        env={"PYTHONPATH": str(ROOT / "node")},
        capture_output=True,
        text=True,
        timeout=100,
        check=False,
    )
    assert (done.stdout, done.returncode) == (PROGRAMS[name].output, 0) and "Traceback" not in done.stderr, done.stderr
