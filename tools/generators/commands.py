"""The pages about the programs, from the texts of their ``--help``."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterator
from typing import Any

import typer

from orderbook import cli
from orderbook_operator import __main__ as operator
from orderbook_operator import plugin
from tools.generators.markdown import Row, anchor, code, page, prose, table

_OPTION = re.compile(r"(?<![\w`-])--[a-z][a-z-]*[a-z]\b(?!`)")


def orderbook() -> str:
    exit_codes = re.findall(r"^(\d+) +(.+?)(?: \(``.*)?$", cli.__doc__, re.MULTILINE)
    return page(
        "The command orderbook",
        "node/orderbook/cli",
        *_program("orderbook", cli.application()),
        "## Exit codes",
        "These apply unless a command lists its own.",
        table(("code", "meaning"), exit_codes),
    )


def kubectl() -> str:
    return page(
        "The plugin for kubectl",
        "operator/orderbook_operator/plugin",
        "The plugin is the program `kubectl-orderbook` of `orderbook-group[operator]`. It has the "
        "[exit codes](commands.md#exit-codes) of `orderbook`.",
        *_program("kubectl orderbook", plugin.application()),
    )


def orderbook_operator() -> str:
    command = typer.main.get_command(operator.application())
    return page(
        "The operator's process", "operator/orderbook_operator/__main__.py", *_body("orderbook-operator", command)
    )


def _program(name: str, application: typer.Typer) -> Iterator[str]:
    program: Any = typer.main.get_command(application)
    sections: dict[str, dict[str, Any]] = {}
    for word, command in program.commands.items():
        sections.setdefault(command.rich_help_panel, {})[f"{name} {word}"] = command
    yield f"{program.help} `{name} help COMMAND` prints the same texts, and `{name} version` the version."
    for heading, commands in sections.items():
        yield f"## {heading}"
        for path, command in commands.items():
            yield from _command(path, command)


def _command(path: str, command: Any) -> Iterator[str]:
    yield f"### {path}"
    yield from _body(path, command)
    below = {f"{path} {word}": one for word, one in getattr(command, "commands", {}).items()}
    rows = ((f"[`{name}`]({anchor(name)})", _text(one.get_short_help_str(120))) for name, one in below.items())
    yield table(("command", "purpose"), rows)
    for name, one in below.items():
        yield from _command(name, one)


def _body(path: str, command: Any) -> Iterator[str]:
    context = command.context_class(command)
    yield f"```text\n{path} {' '.join(command.collect_usage_pieces(context))}\n```"
    for paragraph in (command.help or "").split("\n\n"):
        if paragraph.startswith("\b\nExample:"):
            yield "Example:\n\n```sh\n" + textwrap.dedent(paragraph.partition(":")[2]).strip() + "\n```"
        elif paragraph.startswith("\b"):  # the mark of text that must not be wrapped
            yield f"```text{paragraph[1:]}\n```"
        else:
            yield _text(paragraph)
    yield table(
        ("argument or option", "description"), (_parameter(one, context) for one in command.params if not one.hidden)
    )


def _parameter(parameter: Any, context: Any) -> Row:
    form, text = parameter.get_help_record(context)
    notes = re.findall(
        r"[^;\s][^;]*", text.removeprefix(parameter.help or "").strip().removeprefix("[").removesuffix("]")
    )
    variable = f"Variable: {code([parameter.envvar])}." if parameter.envvar else ""
    shown = [_note(note) for note in notes if not note.startswith("env var")]
    form = re.sub(r" <[\w\[\]]+>$", "", form).replace("|", ", ")
    return f"`{form}`", " ".join(filter(None, (" ".join(_text(parameter.help).split()), *shown, variable)))


def _note(note: str) -> str:
    """Convert a note of ``--help``, such as "default: 3", "required" or a range."""
    if note == "required":
        return "**Required.**"
    return (
        f"Default: `{note.removeprefix('default: ')}`."
        if note.startswith("default: ")
        else f"Range: {note.replace('<=x<=', ' to ')}."
    )


def _text(text: str | None) -> str:
    return prose(_OPTION.sub(r"`\g<0>`", text or ""))
