"""docs/clients.md shows the lines and the versions that the tests use."""

import re

from support.paths import ROOT

SUPPORT = ROOT / "tests/support/clients"
TEXT = (ROOT / "docs" / "clients.md").read_text()


def test_examples_are_lines_of_the_tested_programs() -> None:
    tested = {line for file in (SUPPORT / "programs").glob("*.*") for line in file.read_text().splitlines()}
    examples = re.findall(r"```(?:python|json)\n(.*?)```", TEXT, re.DOTALL)
    assert examples
    assert set("".join(examples).splitlines()) <= tested


def test_results_name_the_pinned_versions() -> None:
    for file in (SUPPORT / "requirements").iterdir():
        versions = dict(line.split("==") for line in file.read_text().splitlines())
        assert f" {versions[file.stem]} |" in TEXT
