"""Imports go one way, and a client loads only what it needs."""

from __future__ import annotations

import ast
import re
import subprocess
import sys
from functools import cache
from graphlib import TopologicalSorter
from pathlib import Path

import pytest

import orderbook
from support.paths import ROOT

MODULES = {
    ".".join(file.relative_to(ROOT / folder).with_suffix("").parts).removesuffix(".__init__"): file
    for folder in ("node", "operator")
    for file in (ROOT / folder).rglob("*.py")
}
BASICS = ("packing", "roles", "shares", "runtime", "backoff", "tracing", "codec", "state_machine", "asyncio_runtime")
LAYERS = (  # a package may import only those before it
    *(f"raftgroup.{name}" for name in (*BASICS, "raft", "storage", "network", "sessions", "streams", "groups")),
    *("raftgroup.archive", "raftgroup.lowlevel", "raftgroup.api", "raftgroup.collections"),
    *(
        f"orderbook.{name}"
        for name in ("book", "installation", "private_file", "held_signals", "protocol", "client", "server")
    ),
    *("orderbook.addons", "orderbook.exchange"),
    *("orderbook.bench", "orderbook.cli", "orderbook.__main__", "orderbook_operator"),
)
INTERFACE = {  # the only modules of the library that the exchange may import; see the docstring of raftgroup.lowlevel
    *(f"raftgroup.lowlevel.{name}" for name in ("client", "network", "member", "archive")),
    *(f"raftgroup.{name}" for name in BASICS if name != "codec"),
    *("raftgroup.raft", "raftgroup.storage", "raftgroup.archive.object_store"),
}
FOLDERS = {  # inside of a package, too, a part may import only those before it; all of its folders must be listed
    "raftgroup.groups": ("state", "leader", "admission", "replica", "lifecycle", "member", "administration"),
    "orderbook.book": ("messages", "state", "rules", "snapshots", "reads", "machine"),
    "orderbook.client": ("pairs", "records", "backend", "transport", "trading", "async_client", "blocking"),
    "orderbook.server": ("feeds", "orders", "api", "metrics", "node"),
    "orderbook.server.api": ("http", "routes", "streams", "openapi", "application"),
    "orderbook.cli": ("framework", "trade", "venue", "group", "match", "replay", "watch", "archive", "measure", "run"),
}
WITHOUT_IO = {  # and all that they may import
    "orderbook.book": {"packing", "roles", "state_machine"},
    "raftgroup.raft": {"packing"},
    "raftgroup.sessions": {"backoff", "packing", "runtime", "state_machine", "tracing"},
}
ENGINE = r"orderbook\.book\.(?!messages\b)"  # includes the compiled library
NOT_IN_A_CLIENT = (
    rf"{ENGINE}|orderbook\.(server|addons|cli|bench)\b|raftgroup\.(groups|raft|storage|archive|api)"
    r"|pydantic|uvloop|librt"
)


@cache
def imported(module: str) -> frozenset[str]:
    """Return the modules of the project that a module imports anywhere."""
    names: set[str] = set()
    for node in ast.walk(ast.parse(MODULES[module].read_text())):
        if isinstance(node, ast.ImportFrom):
            members = {f"{node.module}.{alias.name}" for alias in node.names}
            names |= {member if member in MODULES else node.module for member in members}
        elif isinstance(node, ast.Import):
            names |= {alias.name for alias in node.names}
    return frozenset(names & MODULES.keys())


def layer_of(module: str) -> str:
    """The two root modules export the API of a layer."""
    exported = {"raftgroup": "raftgroup.api", "orderbook": "orderbook.exchange"}.get(module, module)
    return next(layer for layer in LAYERS if f"{exported}.".startswith(f"{layer}."))


def test_no_package_imports_a_later_one() -> None:
    upwards = [
        f"{module} imports {other}"
        for module in MODULES
        for other in imported(module)
        if LAYERS.index(layer_of(other)) > LAYERS.index(layer_of(module))
    ]
    assert upwards == []


def test_the_exchange_imports_only_the_interface_of_the_library() -> None:
    exchange = [module for module in MODULES if module.startswith("orderbook")]
    used = {(module, other) for module in exchange for other in imported(module) if other.startswith("raftgroup")}
    assert [f"{module} imports {other}" for module, other in sorted(used) if other not in INTERFACE] == []


def test_the_collections_import_only_the_public_api() -> None:
    inside = {module for module in MODULES if module.startswith("raftgroup.collections")}
    assert {other for module in inside for other in imported(module)} - inside == {"raftgroup"}


def imports_between_parts(package: str) -> dict[tuple[str, str], str]:
    """Return an example for each pair of the package's files and folders of which the first imports the second."""
    inside = [module for module in MODULES if module.startswith(f"{package}.")]
    part = {module: module.removeprefix(f"{package}.").partition(".")[0] for module in inside}
    return {
        (part[module], part[other]): f"{module} imports {other}"
        for module in inside
        for other in imported(module)
        if other in part and part[other] != part[module]
    }


@pytest.mark.parametrize("package", FOLDERS)
def test_no_folder_imports_a_later_one(package: str) -> None:
    order = FOLDERS[package]
    assert {file.parent.name for file in MODULES[package].parent.glob("*/__init__.py")} <= set(order)
    assert {f"{package}.{part}" for part in order} <= MODULES.keys()
    listed = {parts: example for parts, example in imports_between_parts(package).items() if set(parts) <= set(order)}
    assert [example for (part, other), example in listed.items() if order.index(other) > order.index(part)] == []


@pytest.mark.parametrize("package", FOLDERS)
def test_folders_have_no_import_cycles(package: str) -> None:
    """This also covers the files beside the folders: a folder must not import a file that imports the folder."""
    sorter: TopologicalSorter[str] = TopologicalSorter()
    for part, other in imports_between_parts(package):
        sorter.add(part, other)
    sorter.prepare()  # CycleError names the cycle


@pytest.mark.parametrize("package", ["orderbook.protocol", "orderbook.client", "orderbook_operator"])
def test_no_module_of_a_client_imports_the_engine(package: str) -> None:
    """This includes modules that are imported on first use, and that the import of the README does not load."""
    modules = [module for module in MODULES if layer_of(module) == package]
    assert [(module, other) for module in modules for other in imported(module) if re.match(ENGINE, other)] == []


@pytest.mark.parametrize("package", WITHOUT_IO)
def test_pure_packages_import_no_io(package: str) -> None:
    used = {layer_of(other) for module in MODULES if layer_of(module) == package for other in imported(module)}
    assert used - {package} <= {f"raftgroup.{name}" for name in WITHOUT_IO[package]}


def test_the_session_layer_of_fix_imports_only_the_book() -> None:
    layer = {f"orderbook.addons.fix.{name}" for name in ("tags", "codec", "fields", "outbound", "session")}
    assert {layer_of(other) for module in layer for other in imported(module) - layer} == {"orderbook.book"}


def test_modules_have_no_import_cycles() -> None:
    graph = {module: imported(module) for module in MODULES}
    # An order and its side name each other, but only for types.
    graph["orderbook.book.state.orders"] -= {"orderbook.book.state.pairs"}
    TopologicalSorter(graph).prepare()  # CycleError names the cycle


def test_other_programs_reach_a_group_only_through_the_client() -> None:
    names = ("http", "order_stream", "websockets", "batches", "remote")
    connections = {f"orderbook.client.transport.{name}" for name in names}
    outside = [module for module in MODULES if layer_of(module) not in ("orderbook.client", "orderbook.exchange")]
    assert {module: imported(module) & connections for module in outside if imported(module) & connections} == {}


def test_the_import_of_the_readme_loads_only_a_client_and_needs_no_posix_system() -> None:
    line = re.search(r"^from orderbook import .*Client.*$", (ROOT / "README.md").read_text(), re.MULTILINE)[0]
    like_windows = """
import asyncio, os, signal, sys, aiohttp  # these have their own code for Windows
sys.modules.update(dict.fromkeys(("fcntl", "resource", "pwd", "grp", "termios")))
del os.fork, os.sched_yield, signal.SIGKILL, signal.SIGHUP
"""
    program = f"{like_windows}{line}\nprint(*sys.modules)\nfrom orderbook import *\nExchange().book('ETH/USDC')"
    loaded = subprocess.run([sys.executable, "-c", program], check=True, stdout=subprocess.PIPE, text=True).stdout
    assert [module for module in loaded.split() if re.match(NOT_IN_A_CLIENT, module)] == []


def test_exported_names_are_those_of_the_type_checker() -> None:
    for node in ast.walk(ast.parse(Path(orderbook.__file__).read_text())):
        if isinstance(node, ast.ImportFrom) and node.module.startswith("orderbook"):
            for alias in node.names:
                assert getattr(orderbook, alias.name) is getattr(sys.modules[node.module], alias.name)


def test_one_module_creates_all_http_servers() -> None:
    """A server with aiohttp's defaults would decompress unauthenticated requests."""
    makers = ("AppRunner", "ServerRunner", "TCPSite", "run_app")
    found = [module for module, file in MODULES.items() if any(maker in file.read_text() for maker in makers)]
    assert found == ["raftgroup.network.http_server"]
