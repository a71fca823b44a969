"""The exit code of a program that can't write its output."""

from __future__ import annotations

import subprocess
import sys
from typing import Any

import pytest

from support.paths import needs_dev_full

CHANGES = "make_output_optional(); print('done'); sys.exit(0)"
READS = "print('answer'); sys.exit(0)"
REJECTED = "make_output_optional(); print('rejected'); sys.exit(1)"
STREAMS = "[print(number, flush=True) for number in range(1_000_000)]"


def outcome(program: str, shell: str, **options: Any) -> subprocess.CompletedProcess[str]:
    """Run ``program`` through ``run_program``; ``shell`` redirects its output."""
    code = f"import sys\nfrom orderbook.cli.framework.output import *\ndef program(): {program}\nrun_program(program)"
    command = ["bash", "-c", f'"$0" -c "$1" {shell}', sys.executable, code]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False, **options)


@needs_dev_full
@pytest.mark.parametrize("shell", ["> /dev/full", ">&-", "| true; exit ${PIPESTATUS[0]}", "&> /dev/full", ">&- 2>&-"])
@pytest.mark.parametrize(("program", "code"), [(CHANGES, 0), (REJECTED, 1), (READS, 5), (STREAMS, 5)])
def test_only_a_command_without_changes_fails(program: str, code: int, shell: str) -> None:
    assert outcome(program, shell).returncode == code


@needs_dev_full
def test_the_reason_is_printed_once_and_not_for_a_closed_pipe() -> None:
    reason = "Error: standard output can't be written: No space left on device\n"
    assert outcome("make_output_optional(); [print('x' * 9999) for _ in range(9)]", "> /dev/full").stderr == reason
    assert outcome(READS, "> /dev/full").stderr == reason
    assert outcome(STREAMS, "| head -1").stderr == ""


def test_characters_that_the_terminal_can_not_encode_are_escaped() -> None:
    result = outcome("print('Zo\u00eb \u682a')", "", env={"PYTHONIOENCODING": "ascii"})
    assert (result.returncode, result.stdout) == (0, "Zo\\xeb \\u682a\n")


def test_a_crash_after_a_change_means_outcome_unknown() -> None:
    assert outcome("print(1 / 0)", "").returncode == 1
    result = outcome("make_output_optional(); print(1 / 0)", "")
    assert (result.returncode, "ZeroDivisionError" in result.stderr) == (4, True)


def test_the_number_of_a_closed_stream_is_not_reused() -> None:
    opened = "import os; made = os.open('/', 0); make_output_optional(); sys.exit(made)"
    assert outcome(opened, "<&- >&- 2>&-").returncode == 3
