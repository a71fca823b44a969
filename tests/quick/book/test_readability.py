"""The engine names the fields that it reads, and has one version of its rules."""

import ast
import re

import pytest

from support.paths import ROOT

SOURCES = sorted((ROOT / "node/orderbook/book").rglob("*.py"))
BARE_NUMBER = re.compile(
    r"command\.(field|field_or|amount_or|name|text|ends_at|ends_between)\((\w+ \+ )?\d"
    r"|command\.length [<>=!]+ \d|\d <=? command\.length"
    r"|\b(event|raw|row|rows|fields|fill|entry|details|after|since)\[:?-?\d"
    r"|\[-?\d+\]\[-?\d"
)


@pytest.mark.parametrize("line", ["command.field(24)", "2 <= command.length", "event[11]", "row[:5]", "heap[0][1]"])
def test_a_bare_number_is_recognized(line):
    assert BARE_NUMBER.search(line)


def test_no_field_is_read_by_a_bare_number():
    lines = [(path.name, line) for path in SOURCES for line in path.read_text().splitlines()]
    assert len(SOURCES) > 30
    assert [(name, line) for name, line in lines if BARE_NUMBER.search(line)] == []


def test_no_rule_depends_on_a_version():
    nodes = [node for path in SOURCES for node in ast.walk(ast.parse(path.read_text()))]
    comparisons = [ast.unparse(node) for node in nodes if isinstance(node, ast.Compare)]
    assert [text for text in comparisons if "version" in text.lower()] == []
