"""The documentation shows the lines and the versions of the trading programs that the tests use."""

import re

from support.paths import ROOT

SUPPORT = ROOT / "tests/support/clients"
GUIDE = (ROOT / "docs/trading/clients.md").read_text()
RESULTS = (ROOT / "docs/design/testing.md").read_text()
LANGUAGES = {"python": "*.py", "json": "*.json", "go": "*.go", "java": "*.java"}


def test_examples_are_lines_of_the_tested_programs() -> None:
    files = [file for language in LANGUAGES.values() for file in (SUPPORT / "programs").rglob(language)]
    tested = {line.strip() for file in files for line in file.read_text().splitlines()}
    examples = re.findall(rf"```(?:{'|'.join(LANGUAGES)})\n(.*?)```", GUIDE, re.DOTALL)
    examples = [example for example in examples if "import ccxt" not in example]  # test_ccxt.py runs this one
    assert examples
    assert {line.strip() for line in "".join(examples).splitlines()} <= tested


def test_the_configuration_of_fix_engines_is_the_tested_one() -> None:
    tested = (SUPPORT / "programs/quickfix.cfg").read_text()
    assert f"```ini\n{tested}```" in (ROOT / "docs/trading/fix.md").read_text()


def test_results_name_the_pinned_versions() -> None:
    for file in (SUPPORT / "requirements").glob("*.txt"):
        versions = dict(line.split("==") for line in file.read_text().splitlines())
        assert f" {versions[file.stem]} |" in RESULTS
    for file, pattern in (
        ("programs/go_binance_bot/go.mod", r"go-binance/v2 v(\S+)"),
        ("requirements/xchange.xml", r"binance</artifactId>\s*<version>(.+)<"),
        ("programs/quickfixgo_pipe/go.mod", r"quickfixgo/quickfix v(\S+)"),
        ("requirements/quickfixj.xml", r"core</artifactId>\s*<version>(.+)<"),
    ):
        [version] = re.findall(pattern, (SUPPORT / file).read_text())
        assert f" {version} |" in RESULTS
