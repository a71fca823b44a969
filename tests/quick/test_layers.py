"""Imports between the packages of the program go one way."""

from __future__ import annotations

import ast
import subprocess
import sys
from graphlib import TopologicalSorter
from pathlib import Path

import orderbook
import orderbook_operator

ROOT = Path(orderbook.__file__).parent
PURE = {  # packages without I/O, and the project packages that they may import
    "book": {"packing"},
    "raft": {"packing"},
    "packing": set(),
    "roles": set(),
    "strict": set(),
    "runtime": set(),
    "backoff": set(),
    "state_machine": set(),
    "tracing": set(),
    "sessions": {"backoff", "packing", "runtime", "state_machine", "tracing"},
    "storage": {"runtime"},
    "network": {"backoff", "packing", "runtime"},
}


def imported(file: Path) -> set[str]:
    """Return the project packages that a module imports."""
    names: set[str] = set()
    for node in ast.walk(ast.parse(file.read_text())):
        if isinstance(node, ast.ImportFrom) and node.module == "orderbook":
            names |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom) and (node.module or "").startswith("orderbook."):
            names.add((node.module or "").split(".")[1])
        elif isinstance(node, ast.Import):
            names |= {alias.name.split(".")[1] for alias in node.names if alias.name.startswith("orderbook.")}
    return names


def layers() -> dict[str, set[str]]:
    found: dict[str, set[str]] = {}
    for file in ROOT.rglob("*.py"):
        package = file.relative_to(ROOT).parts[0].removesuffix(".py")
        if package not in ("__init__", "__main__"):
            found.setdefault(package, set()).update(imported(file) - {package})
    return found


def test_packages_have_no_import_cycles() -> None:
    order = list(TopologicalSorter(layers()).static_order())  # raises CycleError, which names the cycle
    assert order.index("raft") < order.index("groups") < order.index("server") < order.index("embed")


def test_a_client_imports_no_server_code() -> None:
    program = """
import sys
from importlib import import_module
from pkgutil import iter_modules
import orderbook.client
import orderbook.gateway.service
for module in iter_modules(orderbook.client.__path__):
    import_module(f"orderbook.client.{module.name}")
print(*{name.split(".")[1] for name in sys.modules if name.startswith("orderbook.")})
"""
    done = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True)
    loaded = set(done.stdout.split())
    assert "streams" in loaded
    assert loaded & {"groups", "raft", "storage", "server", "embed", "bench", "cli"} == set()


def test_one_module_creates_all_http_servers() -> None:
    """A server with aiohttp's defaults would decompress unauthenticated requests."""
    makers = ("AppRunner", "ServerRunner", "TCPSite", "run_app")
    files = [*ROOT.rglob("*.py"), *Path(orderbook_operator.__file__).parent.rglob("*.py")]
    found = [file.name for file in files if any(maker in file.read_text() for maker in makers)]
    assert found == ["http_server.py"]


def test_pure_packages_import_only_allowed_packages() -> None:
    found = layers()
    assert {package: found[package] - allowed for package, allowed in PURE.items()} == {
        package: set() for package in PURE
    }
