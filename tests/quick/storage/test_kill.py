"""A real process on a real disk keeps everything it acknowledged when it is killed or the power fails."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from random import Random

from raftgroup.storage import Disk
from support.faults.mounts import cut_power, ext4_image, mounted
from support.paths import ROOT
from support.storage.member import Member, payload_of
from support.storage.writer import OPTIONS

ROUNDS = 8


def acknowledged_before_it_died(directory: str, lines: int, before: Callable[[], None] = lambda: None) -> int:
    """Kill the writer after this number of acknowledged writes. Return the last acknowledged index.

    ``before`` is called while it is still writing.
    """
    path = os.pathsep.join([str(ROOT / "node"), str(ROOT / "tests")])
    process = subprocess.Popen(
        [sys.executable, "-m", "support.storage.writer", directory],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": path},
    )
    assert process.stdout is not None
    assert process.stderr is not None
    for _ in range(lines):
        if not process.stdout.readline():
            break
    before()
    process.send_signal(signal.SIGKILL)
    rest, problems = process.stdout.read(), process.stderr.read()
    process.stdout.close()
    process.stderr.close()
    assert process.wait() == -signal.SIGKILL or b"the log failed" in problems, problems.decode()
    whole = rest[: rest.rfind(b"\n") + 1].split()
    return int(whole[-1]) if whole else 0


def found_after(directory: str, last: int) -> int:
    """Open the writer's log, check that it contains everything up to ``last``, and return its last index."""
    member = Member(Disk(), OPTIONS, directory=directory)
    recovered = member.recovered
    assert recovered.entries
    assert recovered.entries[-1][0] >= last
    assert recovered.hard_state[0] >= last
    for place, (index, term, _, payload) in enumerate(recovered.entries):
        assert index == recovered.base[0] + 1 + place
        assert payload == payload_of(index, term, len(payload))
    member.close()
    return recovered.entries[-1][0]


def test_a_killed_process_loses_nothing_that_it_acknowledged(tmp_path: Path) -> None:
    directory = str(tmp_path / "data")
    random = Random(20)
    last = 0
    for _ in range(ROUNDS):
        last = found_after(directory, max(last, acknowledged_before_it_died(directory, random.randrange(1, 700))))
    assert "0000000000000001.segment" not in os.listdir(directory), "the log was never compacted"


def test_a_power_failure_loses_nothing_acknowledged(tmp_path: Path) -> None:
    image, directory = ext4_image(tmp_path / "image", 64), tmp_path / "mounted"
    data = str(directory / "data")
    random = Random(20)
    last = 0
    for number in range(ROUNDS):
        with mounted("ext4", str(image), directory, "loop"):
            if last:
                last = found_after(data, last)
            last = max(last, acknowledged_before_it_died(data, random.randrange(1, 700), lambda: cut_power(directory)))
        # Another mount namespace may still hold the stopped file system. Mounting the same file would reuse it.
        stopped, image = image, shutil.copyfile(image, tmp_path / f"image-{number}")
        stopped.unlink()
    with mounted("ext4", str(image), directory, "loop"):
        found_after(data, last)
