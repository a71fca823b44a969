"""Imports within the operator go in one direction."""

from __future__ import annotations

import ast
import re
from graphlib import TopologicalSorter
from pathlib import Path

import orderbook_operator

PACKAGE = Path(orderbook_operator.__file__).parent
LAYERS = [*re.findall(r"^ +([a-z]+)  ", orderbook_operator.__doc__, re.MULTILINE), "__main__"]
FILES = {
    ".".join(file.relative_to(PACKAGE.parent).with_suffix("").parts).removesuffix(".__init__"): file
    for file in PACKAGE.rglob("*.py")
    if file != PACKAGE / "__init__.py"
}


def imported_by(module: str) -> set[str]:
    """Return the modules of the operator that a module imports, also within functions."""
    found = set()
    for node in ast.walk(ast.parse(FILES[module].read_text())):
        if isinstance(node, ast.Import):
            found |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            names = (f"{node.module}.{alias.name}" for alias in node.names)
            found |= {name if name in FILES else node.module for name in names}
    return found & FILES.keys()


def layer(module: str) -> int:
    return LAYERS.index(module.split(".")[1])


def test_packages_import_in_the_order_that_the_docstring_lists() -> None:
    assert [(one, other) for one in FILES for other in imported_by(one) if layer(other) > layer(one)] == []


def test_no_modules_import_each_other_in_a_cycle() -> None:
    TopologicalSorter({module: imported_by(module) for module in FILES}).prepare()  # raises CycleError
