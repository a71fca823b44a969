"""The links of the documentation lead somewhere, and its examples fit the programs. tests/slow runs the guides."""

from __future__ import annotations

import ast
import json
import re
import shlex
import tomllib
from pathlib import Path
from typing import Any

import pytest
import typer
import yaml

from orderbook import cli
from orderbook.server.configuration import NodeConfiguration
from orderbook_operator import plugin
from orderbook_operator.api.spec import Spec
from support.guides import PAGES, blocks
from support.paths import ROOT

MODULES = [
    "/" + file.relative_to(ROOT).as_posix()
    for folder in ("node", "operator", "tools", "examples", "tests")
    for file in (ROOT / folder).rglob("*.py")
]
CALL = re.compile(r"(?:^|[ (/])((?:kubectl )?orderbook) (?![a-z]*/)(?=[a-z])((?:(?! -- )[^|&>)#;])*)")

of_each_document = pytest.mark.parametrize("document", PAGES, ids=lambda document: str(document.relative_to(ROOT)))


@of_each_document
def test_links_lead_to_files_and_headings(document: Path) -> None:
    for target, anchor in re.findall(r"\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)", document.read_text()):
        file = document.parent / target if target else document
        assert file.exists(), f"{target} does not exist"
        assert not anchor or anchor in anchors(file), f"{target} has no heading #{anchor}"


@of_each_document
def test_modules_that_are_named_exist(document: Path) -> None:
    for name in re.findall(r"`([\w/-]+\.py)`", document.read_text()):
        assert any(module.endswith("/" + name) for module in MODULES), f"{name} does not exist"


@of_each_document
def test_commands_and_their_options_exist(document: Path, programs: dict[str, Any]) -> None:
    text = document.read_text()
    examples = [command for block in blocks(text) for command, _ in block.commands()]
    mentions = re.findall(r"`((?:kubectl )?orderbook [^`]+)`", text)
    for line in examples + mentions:
        for program, rest in CALL.findall(line):
            parse(programs[program], shlex.split(rest), line, is_complete=line in examples)


@of_each_document
def test_code_and_settings_are_valid(document: Path) -> None:
    text = document.read_text()
    for block in blocks(text):
        if block.language == "python" and "<!-- Generated" not in text:  # the references show signatures
            ast.parse(block.code)
        elif block.language == "json":
            json.loads(block.code)
        elif block.language == "toml":
            required = {"name": "node-1", "data": "data", "key": "the key of the group", "auth": {"mode": "none"}}
            NodeConfiguration.model_validate(required | tomllib.loads(block.code))
        elif block.language == "yaml":
            content = yaml.safe_load(block.code)
            fields = content.get("spec", content)
            if fields.keys() & {field.alias for field in Spec.model_fields.values()}:
                Spec.model_validate({"accounts": "spot", **fields})


@pytest.fixture(scope="module")
def programs() -> dict[str, Any]:
    applications = {"orderbook": cli.application(), "kubectl orderbook": plugin.application()}
    return {name: typer.main.get_group(application) for name, application in applications.items()}


def parse(command: Any, words: list[str], line: str, *, is_complete: bool) -> None:
    """Parse the arguments without reading their values, which name files and placeholders."""
    context = command.context_class(command, **command.context_settings)
    if subcommands := getattr(command, "commands", None):
        if words in (["help", "COMMAND"], ["version"]):  # the program answers these before it looks for a command
            return
        if words and words[0] in subcommands:
            parse(subcommands[words[0]], words[1:], line, is_complete=is_complete)
        elif words:
            assert not command.no_args_is_help, f"unknown command in {line}"
            parse(next(iter(subcommands.values())), words, line, is_complete=is_complete)
    elif "--help" not in words:
        values, rest, _ = command.make_parser(context).parse_args(words if is_complete else [*words, "VALUE"])
        missing = [one.name for one in command.params if one.required and not (one.envvar or values.get(one.name))]
        assert not (is_complete and (rest or missing)), f"{line}: unexpected {rest}, missing {missing}"


def anchors(file: Path) -> set[str]:
    """Return the anchors of a document's headings, as GitHub forms them."""
    headings = re.findall(r"^#+ (.+)$", file.read_text(), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}
