"""The outputs of a command never overwrite its inputs or each other."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from support.cli.run import run
from support.paths import needs_dev_full

ORDER = '{"op":"place","id":1,"pair":"A/B","side":"ask","price":3,"quantity":1,"trader":"a"}\n'
INSTRUMENTS = '{"A/B":{"tick":"1","lot":"1"}}'


def same(file: Path) -> Path:
    return file


def by_another_path(file: Path) -> Path:
    return file.parent / "." / "below" / ".." / file.name


def symbolic_link(file: Path) -> Path:
    link = file.with_name("symbolic")
    link.symlink_to(file.name)
    return link


def hard_link(file: Path) -> Path:
    link = file.with_name("hard")
    link.hardlink_to(file)
    return link


@pytest.fixture
def files(tmp_path: Path) -> dict[str, Path]:
    (tmp_path / "below").mkdir()
    (tmp_path / "orders").write_text(ORDER)
    (tmp_path / "instruments").write_text(INSTRUMENTS)
    return {"FILE": tmp_path / "orders", "--instruments": tmp_path / "instruments"}


@pytest.mark.parametrize("spelled", [same, by_another_path, symbolic_link, hard_link])
@pytest.mark.parametrize("read", ["FILE", "--instruments"])
@pytest.mark.parametrize(
    ("command", "written"),
    [("match", "--events"), ("match", "--book"), ("replay", "--events"), ("replay", "--book"), ("replay", "--state")],
)
def test_an_output_does_not_overwrite_an_input(
    files: dict[str, Path], spelled: Callable[[Path], Path], read: str, command: str, written: str
) -> None:
    before = {name: path.read_text() for name, path in files.items()}
    options = ("--instruments", files["--instruments"], written, spelled(files[read]))
    result = run(command, files["FILE"], *options)
    assert result.exit_code == 2
    assert f"is the same file as {read}" in result.output
    assert {name: path.read_text() for name, path in files.items()} == before


@pytest.mark.parametrize("exists", [True, False])
def test_an_output_does_not_overwrite_another_one(files: dict[str, Path], exists: bool) -> None:
    output = files["FILE"].with_name("output")
    if exists:
        output.write_text("kept")
    result = run("match", files["FILE"], "--events", output, "--book", by_another_path(output))
    assert (result.exit_code, "is the same file as --events" in result.output) == (2, True)
    assert output.exists() == exists and (not exists or output.read_text() == "kept")


def test_the_temporary_file_of_the_checkpoint_overwrites_nothing(files: dict[str, Path], tmp_path: Path) -> None:
    files["FILE"].rename(tmp_path / "state.tmp")
    result = run("replay", tmp_path / "state.tmp", "--state", tmp_path / "state")
    assert (result.exit_code, "is the same file as FILE" in result.output) == (2, True)


@pytest.mark.parametrize(("path", "problem"), [("below", "it is a directory"), ("no/such", "no doesn't exist")])
@pytest.mark.parametrize("command", ["match", "replay"])
def test_an_output_that_can_not_be_written_is_reported_before_anything_runs(
    files: dict[str, Path], tmp_path: Path, command: str, path: str, problem: str
) -> None:
    result = run(command, files["FILE"], "--events", tmp_path / "events", "--book", tmp_path / path)
    assert (result.exit_code, problem in result.output) == (2, True)
    assert not (tmp_path / "events").exists()


def test_redirected_standard_streams_are_checked_too(files: dict[str, Path]) -> None:
    program = [sys.executable, "-m", "orderbook", "match"]
    with files["FILE"].open("rb") as reading:
        result = subprocess.run([*program, "-", "--events", files["FILE"]], stdin=reading, check=False)
    assert result.returncode == 2
    with files["FILE"].open("ab") as appending:
        result = subprocess.run([*program, files["FILE"]], stdout=appending, check=False)
    assert result.returncode == 2
    assert files["FILE"].read_text() == ORDER


def test_devices_and_standard_output_may_be_named_twice(files: dict[str, Path]) -> None:
    assert run("match", files["FILE"], "--events", os.devnull, "--book", os.devnull).exit_code == 0
    assert run("match", files["FILE"], "--events", "-", "--book", "-").exit_code == 0


@needs_dev_full
def test_an_unwritable_file_has_a_separate_exit_code(files: dict[str, Path]) -> None:
    program = [sys.executable, "-m", "orderbook", "match", files["FILE"], "--events", "/dev/full"]
    result = subprocess.run(program, capture_output=True, text=True, check=False)
    assert (result.returncode, result.stderr.splitlines()[-1:]) == (
        5,
        ["Error: /dev/full can't be written: No space left on device"],
    )
