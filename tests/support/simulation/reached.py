"""Measures the line and branch coverage of many seeds with coverage.py, on all cores.

Each process runs a part of the seeds. The engine runs interpreted, because compiled modules can't be traced. The
results are combined into one table, which lists the lines and branches that no seed reached.
"""

from __future__ import annotations

import json
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

from coverage import Coverage

import orderbook

PACKAGES = (
    *(f"raftgroup/{name}" for name in ("raft", "storage", "groups", "streams")),
    *(f"orderbook/{name}" for name in ("book", "server/feeds", "server/orders")),
)
NOT_RUN = (  # the real disk, and code that only the server or the command line calls
    "raftgroup/storage/disk.py",
    "raftgroup/groups/administration.py",
    "orderbook/book/_compiled.py",
)


class Reached(NamedTuple):
    """The coverage of a file or package. ``missing`` lists lines and branches; a negative target is an exit."""

    name: str
    lines: int
    lines_reached: int
    branches: int
    branches_reached: int
    missing: list[str]


def reached(first: int, last: int, processes: int) -> tuple[list[Reached], int]:
    """Return the coverage by file, and the number of failed processes. Failing seeds count for the coverage."""
    source = Path(orderbook.__file__).parents[1]
    with tempfile.TemporaryDirectory() as directory:
        running = [
            _start(Path(directory) / f"data.{number}", source, part)
            for number, part in enumerate(_parts(first, last, processes))
        ]
        failed = sum(process.wait() != 0 for process in running)
        return _combined(Path(directory), source), failed


def _parts(first: int, last: int, processes: int) -> Iterable[str]:
    seeds = last - first + 1
    processes = min(processes, seeds)
    for number in range(processes):
        yield f"{first + number * seeds // processes}-{first + (number + 1) * seeds // processes - 1}"


def _start(data: Path, source: Path, seeds: str) -> subprocess.Popen[bytes]:
    sources = ",".join(str(source / package) for package in PACKAGES)
    run = ["-X", "orderbook_interpreted", "-m", "coverage", "run", "--branch", f"--data-file={data}"]
    simulate = ["-m", "support.simulation", "--seeds", seeds, "--processes", "1"]
    command = [sys.executable, *run, f"--source={sources}", *simulate]
    return subprocess.Popen(command)


def _combined(directory: Path, source: Path) -> list[Reached]:
    omit = [str(source / name) for name in NOT_RUN]
    coverage = Coverage(data_file=str(directory / "data"), branch=True, omit=omit)
    coverage.combine([str(directory)])
    report = directory / "report.json"
    coverage.json_report(outfile=str(report))
    files = json.loads(report.read_text())["files"]
    return [_file(str(Path(name).absolute().relative_to(source)), found) for name, found in sorted(files.items())]


def _file(name: str, found: dict[str, Any]) -> Reached:
    summary = found["summary"]
    lines = set(found["missing_lines"])
    branches = [f"{start}->{end}" for start, end in found["missing_branches"] if start not in lines]
    return Reached(
        name,
        summary["num_statements"],
        summary["covered_lines"],
        summary["num_branches"],
        summary["covered_branches"],
        [*_ranges(sorted(lines)), *branches],
    )


def _ranges(lines: list[int]) -> list[str]:
    found: list[list[int]] = []
    for line in lines:
        if found and found[-1][1] == line - 1:
            found[-1][1] = line
        else:
            found.append([line, line])
    return [str(start) if start == end else f"{start}-{end}" for start, end in found]


def table(files: list[Reached]) -> str:
    """Return a table with a row for each file, each package, and the total."""
    packages = [_sum(package, files) for package in PACKAGES if any(_is_of(file, package) for file in files)]
    rows = [f"{'file':32} {'lines':>7} {'branches':>9}  never reached"]
    rows += [_row(file) for file in [*files, *packages, _sum("", files)._replace(name="total")]]
    return "\n".join(rows)


def _is_of(file: Reached, package: str) -> bool:
    return not package or file.name.startswith(f"{package}/")


def _sum(package: str, files: list[Reached]) -> Reached:
    counts = [file[1:5] for file in files if _is_of(file, package)]
    return Reached(package, *(sum(column) for column in zip(*counts, strict=True)), missing=[])


def _row(file: Reached) -> str:
    lines, branches = _share(file.lines_reached, file.lines), _share(file.branches_reached, file.branches)
    return f"{file.name:32} {lines:>7} {branches:>9}  {' '.join(file.missing)}".rstrip()


def _share(part: int, whole: int) -> str:
    return f"{100 * part / whole:.1f} %" if whole else "-"
