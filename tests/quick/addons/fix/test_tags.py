"""The gateway names its tags and message types. Numbers appear only in tables and in the template of a report."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator

import pytest

from orderbook.addons.fix.tags import Tag
from support.paths import ROOT

PACKAGE = ROOT / "node/orderbook/addons/fix"
TEMPLATE_OF_A_REPORT = ("_execution_report", "_terms", "_references")
CALENDAR = ("_second_text", "milliseconds", "_seconds")
TAKE_A_TYPE_FIRST = ("compose", "_send_admin", "_answer", "Request")
FIRST_TAG = Tag.AVG_PX  # smaller numbers are nearly always counts and indexes


def offenders(source: str) -> list[str]:
    """Return the bare tags in functions, and the bare message types anywhere. Tables are outside of functions."""
    tree = ast.parse(source)
    found = [each for node in ast.walk(tree) for each in _message_types(node) if _is_text(each)]
    for node in ast.walk(tree):
        if (
            isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef)
            and node.name not in TEMPLATE_OF_A_REPORT + CALENDAR
        ):
            found += [tag for statement in node.body for tag in _tags(statement)]
    return [f"line {node.lineno}: {ast.unparse(node)}" for node in found]


def _tags(parent: ast.AST) -> Iterator[ast.expr]:
    for node in ast.iter_child_nodes(parent):
        if not isinstance(node, ast.Constant):
            yield from _tags(node)
        elif isinstance(node.value, int):
            if node.value >= FIRST_TAG and not _is_amount(parent):
                yield node
        elif isinstance(node.value, str | bytes) and re.search(
            r"(^.|x01|\||%[a-z])[0-9]+=", ascii(node.value).lstrip("b")
        ):
            yield node


def _is_amount(parent: ast.AST) -> bool:
    """Return whether an expression calculates with its numbers, which it never does with a tag."""
    if isinstance(parent, ast.Call):
        return ast.unparse(parent.func) == "lru_cache"
    if isinstance(parent, ast.Compare):
        return isinstance(parent.ops[0], ast.Lt | ast.LtE | ast.Gt | ast.GtE)
    return isinstance(parent, ast.BinOp | ast.Slice)


def _message_types(node: ast.AST) -> list[ast.expr]:
    match node:
        case ast.Compare(left, _, [right]) if ast.unparse(left).endswith("type"):
            return right.elts if isinstance(right, ast.Tuple | ast.List | ast.Set) else [right]
        case ast.Match(subject, cases) if ast.unparse(subject).endswith("type"):
            return [each.value for case in cases for each in ast.walk(case.pattern) if isinstance(each, ast.MatchValue)]
        case ast.Call(function, [first, *_]) if ast.unparse(function).endswith(TAKE_A_TYPE_FIRST):
            return [first]
    return []


def _is_text(node: ast.expr) -> bool:
    return isinstance(node, ast.Constant) and isinstance(node.value, str)


def test_the_gateway_has_no_bare_tag_or_message_type() -> None:
    found = [f"{path.name}, {each}" for path in sorted(PACKAGE.rglob("*.py")) for each in offenders(path.read_text())]
    assert found == [], "use a name from tags.py; give any other number a constant"


@pytest.mark.parametrize(
    "statement",
    [
        "message.get(141)",
        "logon[49]",
        "122 not in message",
        "tag == 58",
        "_is_set(message, 99)",
        "fields += [(58, text)]",
        'header = f"43=Y{SOH}"',
        'body = f"{head}{SOH}270={price}"',
        'data.find(b"\\x0110=")',
        'message.type == "A"',
        'request.type in ("F", MsgType.LOGON)',
        'type in "34J"',
        'compose("5")',
        'self._send_admin("0")',
        'match message.type:\n  case "D": pass',
    ],
)
def test_an_offender_is_recognized(statement: str) -> None:
    assert len(offenders(f"def function():\n {statement}")) == 1
