"""The pages about the Python API: the names in ``__all__``, with their declarations and docstrings.

The blocking methods of the client are made at run time, so tools that only read the source don't find them. The
declarations are copied from the source, which is the same for each version of Python and for the compiled engine.
"""

from __future__ import annotations

import ast
import inspect
import re
import textwrap
from collections.abc import Iterator
from dataclasses import fields, is_dataclass
from functools import cache
from importlib import import_module
from typing import Any

from orderbook.book.messages.field_types import choices, fields_of
from tools.generators import ROOT
from tools.generators.markdown import anchor, page, prose

_PACKAGES = ("orderbook", "raftgroup")
# Members that other modules of the packages use. They are not public.
_INTERNAL = re.compile(
    r"\w+\.(of|encoded)|(Async)?Stream\.__init__|(Group|Streams|When|Committed|Producer|Consumer)\.__init__"
    r"|(Producer|Consumer)\.(fail|receive|(add|remove|on)_\w+)|Discovery\.(?!add$|sync_with$)\w+|Role\.reads_everything"
    r"|ClientCredentials\.(?!__init__)\w+|OrderBook\.(?!__init__|query)\w+|(Map|Queue|Lock)\.__init__"
)
_ORDER_STATE = "orderbook.book.messages.order_state"  # a client converts its numbers, so their units don't apply
_COMMENT_WIDTH = 112
_Function = ast.FunctionDef | ast.AsyncFunctionDef


def reference(title: str, module_name: str, introduction: str, further: tuple[type, ...] = ()) -> str:
    """Return the page of a module. ``further`` are classes that its methods return, but that users don't import."""
    module = import_module(module_name)
    shown: dict[ast.AST, str] = {}  # the heading under which a method is described
    blocks: list[str] = []
    for name, value in [
        *((name, getattr(module, name)) for name in module.__all__),
        *((c.__name__, c) for c in further),
    ]:
        blocks.append(f"## {name}")
        if inspect.isclass(value):
            blocks += _class(value, shown)
        elif inspect.isroutine(value):
            blocks += _function(value.__module__, _find(value.__module__, name))
        else:
            blocks += _constant(module_name, name)
    return page(title, f"the docstrings of {module_name}", introduction, *blocks)


@cache
def _source(module: str) -> tuple[list[str], ast.Module]:
    path = ROOT / "node" / module.replace(".", "/")
    text = (path / "__init__.py" if path.is_dir() else path.with_suffix(".py")).read_text()
    return text.splitlines(), ast.parse(text)


def _find(module: str, qualified_name: str) -> Any:
    node: Any = _source(module)[1]
    for name in qualified_name.split("."):
        node = [child for child in node.body if _name(child) == name][-1]
    return node


def _name(node: Any) -> str:
    target = node.targets[0] if isinstance(node, ast.Assign) else getattr(node, "target", node)
    return str(getattr(target, "name", None) or getattr(target, "id", "_"))


def _lines(module: str, first: int, last: int | None) -> str:
    text = textwrap.dedent("\n".join(_source(module)[0][first - 1 : last]))
    return re.sub(r" +# (type: ignore|noqa|fmt:).*", "", text)


def aliases(module: str, *names: str) -> str:
    """Return the declarations of type aliases as one block of code."""
    return "".join(block for name in names for block in _constant(module, name)).replace("``````python\n", "")


def _constant(module: str, name: str) -> Iterator[str]:
    for node in _source(module)[1].body:
        if isinstance(node, ast.ImportFrom) and name in (alias.name for alias in node.names):
            yield from _constant(str(node.module), name)
        elif _name(node) == name:
            text = _lines(module, node.lineno, node.end_lineno)
            yield '`"compiled"` or `"interpreted"`.' if name == "FORM" else f"```python\n{text}\n```"


def _members(value: type) -> dict[str, tuple[str, Any, bool]]:
    """Return the module and the declaration of each public member, and whether a blocking method wraps it."""
    members: dict[str, tuple[str, Any, bool]] = {}
    for base in reversed(value.__mro__):
        if base.__module__.startswith(_PACKAGES):
            for node in _find(base.__module__, base.__name__).body:
                name = _name(node)
                wrapped = getattr(vars(base).get(name), "__wrapped__", None)
                if wrapped is not None and wrapped.__qualname__ != f"{base.__name__}.{name}":
                    members[name] = wrapped.__module__, _find(wrapped.__module__, wrapped.__qualname__), True
                elif not name.startswith("_") or name == "__init__":
                    is_bare = isinstance(node, _Function) and name != "__init__" and not ast.get_docstring(node)
                    members[name] = members[name] if is_bare and name in members else (base.__module__, node, False)
    return {name: one for name, one in members.items() if not _INTERNAL.fullmatch(f"{value.__name__}.{name}")}


def _class(value: type, shown: dict[ast.AST, str]) -> Iterator[str]:
    own = _find(value.__module__, value.__name__)
    members = _members(value)
    declarations = [
        _signature(module, node) if name == "__init__" else _lines(module, node.lineno, node.end_lineno)
        for name, (module, node, _) in members.items()
        if name == "__init__" or not isinstance(node, _Function)
    ]
    if is_dataclass(value) and value.__module__.startswith(("orderbook.book.messages.commands", _ORDER_STATE)):
        declarations = list(_declared_fields(value, members))
    if value.__name__ == "ApplyContext":  # its constructor only declares the attributes
        body = members["__init__"][1].body
        declarations = [_lines(value.__module__, body[0].lineno, body[-1].end_lineno).replace("self.", "")]
    header = _lines(value.__module__, own.lineno, own.lineno)
    yield "```python\n" + "\n".join((header, *(textwrap.indent(one, "    ") for one in declarations))) + "\n```"
    yield from _docstring(own)
    if "__init__" in members and ast.get_docstring(members["__init__"][1]):
        yield from _docstring(members["__init__"][1])
    methods = {name: one for name, one in members.items() if isinstance(one[1], _Function) and name != "__init__"}
    if links := [f"[`{name}`]({anchor(shown[node])})" for name, (_, node, _) in methods.items() if node in shown]:
        yield f"Described above: {', '.join(links)}."
    for name, (module, node, is_blocking) in methods.items():
        if node not in shown:
            shown[node] = f"{value.__name__}.{name}"
            yield f"### {shown[node]}"
            yield from _function(module, node, is_blocking=is_blocking)


def _declared_fields(value: Any, members: dict[str, tuple[str, Any, bool]]) -> Iterator[str]:
    """Yield the fields in the order of the constructor. The description in a field's type becomes its comment."""
    by_keyword = [field.name for field in fields(value) if field.kw_only]
    for field in fields_of(value):
        if field.name in by_keyword[:1]:
            yield "_: KW_ONLY"
        node = members[field.name][1]
        default = f" = {ast.unparse(node.value)}" if node.value else ""
        kinds = (kind for kind, _ in choices(field.hint))
        hint = " | ".join(re.sub(r"(\w+\.)+", "", inspect.formatannotation(kind)) for kind in kinds)
        hint = hint.replace("NoneType", "None")
        if "Number" in ast.unparse(node.annotation) and value.__module__ == _ORDER_STATE:
            hint = hint.replace("int", "Number")
        comment = field.about.description if value.__module__ == _ORDER_STATE else field.about.text
        declaration = f"{field.name}: {hint}{default}".replace("'", '"')
        if len(declaration + comment) <= _COMMENT_WIDTH:
            yield declaration + (f"  # {comment}" if comment else "")
        else:  # ruff formats the blocks of a page, and would break the declaration to make room for its comment
            yield from (*(f"# {line}" for line in textwrap.wrap(comment, _COMMENT_WIDTH)), declaration)


def _signature(module: str, node: _Function) -> str:
    text = _lines(module, node.lineno, max(node.lineno, node.body[0].lineno - 1))
    text = re.sub(r"(?s):( \.\.\.)?(\s*#[^\n]*)*\s*$", "", text)
    return re.sub(r"\((\s*)(self|cls)\b(, /)?(,\s*)?", r"(\1", text, count=1)


def _function(module: str, node: _Function, *, is_blocking: bool = False) -> Iterator[str]:
    text = _signature(module, node)
    if is_blocking:
        text = text.removeprefix("async ").replace("AsyncStream", "Stream")
    marks = [f"@{mark}\n" for mark in map(ast.unparse, node.decorator_list) if re.search("property|method", mark)]
    yield f"```python\n{''.join(marks)}{text}\n```"
    yield from _docstring(node)


def _docstring(node: Any) -> Iterator[str]:
    """Convert indented paragraphs into code, and lines such as "name: meaning" into a list."""
    for paragraph in re.split(r"\n\n(?! )|(?<=[.:])\n\n", ast.get_docstring(node) or ""):
        if paragraph.startswith("    "):
            yield f"```python\n{textwrap.dedent(paragraph)}\n```"
            continue
        text = re.sub(r"\bdocs/([\w/-]+\.md)", r"[\1](../\1)", prose(re.sub("::$", ":", paragraph)))
        if re.match(r"\w+:\n    ", text):
            heading, _, items = text.partition("\n")
            yield heading.replace("Args", "Arguments")
            text = textwrap.dedent(items)
        elif not re.match(r"[a-z]\w*(, \w+)*: ", text):
            yield text
            continue
        yield re.sub(r"^(\w+(?:, \w+)*): ", r"- `\1`: ", text, flags=re.MULTILINE)
