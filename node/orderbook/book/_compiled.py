"""Select the form of the engine: compiled by mypyc, or interpreted.

``hatch_build.py`` compiles the modules into a shared library next to their sources. The name of the library contains a
digest of the sources. If the sources have changed since, or if the library cannot be loaded, they are interpreted, and
a warning is logged. Both forms produce the same events and hashes.
``python -X orderbook_interpreted`` selects the interpreted one.

Importing this module makes the choice, and loads the library. The ``__init__`` of each folder with compiled modules
imports it, so the choice is made before any of them is loaded. A program that needs only ``messages`` never makes it.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from hashlib import sha256
from importlib import import_module
from importlib.abc import MetaPathFinder
from importlib.machinery import EXTENSION_SUFFIXES, ModuleSpec
from importlib.util import spec_from_file_location
from logging import getLogger
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from mypy_extensions import i16, i32, u8
else:  # when interpreted, the original conversions are slow Python functions
    i16 = i32 = u8 = int

__all__ = ["FORM", "i16", "i32", "u8"]

COMPILED = (
    "reads.event_json",
    "reads.visibility",
    "rules.accounts",
    "rules.administration",
    "rules.assets",
    "rules.cancels",
    "rules.deliveries",
    "rules.execution",
    "rules.finished",
    "rules.mass_cancel",
    "rules.matching",
    "rules.order_checks",
    "rules.order_reader",
    "rules.rates",
    "rules.trading",
    "rules.transfers",
    "snapshots.chunks",
    "snapshots.order_rows",
    "state.amounts",
    "state.batch",
    "state.book",
    "state.command_reader",
    "state.directory",
    "state.event_writer",
    "state.ledger",
    "state.minimum_tree",
    "state.order_index",
    "state.order_table",
    "state.orders",
    "state.pairs",
    "state.pending_cancels",
    "state.references",
    "state.reservations",
    "state.restrictions",
    "state.state_hash",
    "state.stops",
    "state.timers",
)
# Clients import these modules, so they are not compiled. But mypyc copies their constants into the library.
INLINED = ("messages.command_fields", "messages.constants")
LIBRARY = "compiled_"
OPTION = "orderbook_interpreted"

_log = getLogger("orderbook.book")


def file_of(name: str, suffix: str = ".py") -> str:
    """Return the path of a module of ``COMPILED``, relative to this folder."""
    return name.replace(".", "/") + suffix


def digest(directory: Path) -> str:
    """Return a digest of the sources of the library."""
    sources = sha256()
    for name in COMPILED + INLINED:
        sources.update((directory / file_of(name)).read_bytes())
    return sources.hexdigest()[:16]


def library_name(directory: Path) -> str:
    """Return the file name of the library for the present sources and this interpreter."""
    return f"{LIBRARY}{digest(directory)}__mypyc{EXTENSION_SUFFIXES[0]}"


def built_files(directory: Path) -> list[str]:
    """Return the paths that a build of the present sources creates: the library, and a stub for each module."""
    return [library_name(directory), *(file_of(name, EXTENSION_SUFFIXES[0]) for name in COMPILED)]


def choose(directory: Path) -> str:
    """Select the form for later imports. Return ``compiled`` or ``interpreted``."""
    built = any(directory.glob(f"{LIBRARY}*__mypyc{EXTENSION_SUFFIXES[0]}"))
    if built and OPTION not in sys._xoptions:
        library, *stubs = built_files(directory)
        if not (directory / library).exists():
            _log.warning("compiled from other sources than these, which are used now: make build")
        elif missing := [stub for stub in stubs if not (directory / stub).exists()]:
            _log.warning("the compiled engine lacks %s, so it runs many times slower; build it again", missing[0])
        elif _load():
            return "compiled"
    if built:
        sys.meta_path.insert(0, _SourceFinder(directory))
    return "interpreted"


def _load() -> bool:
    """Import all compiled modules or none. The import fails, for example, if librt has another ABI than the build."""
    try:
        for name in COMPILED:
            import_module(f"{__package__}.{name}")
    except (ImportError, ValueError) as error:
        _log.warning("cannot load the compiled engine, so it runs many times slower; build it again: %s", error)
        for name in COMPILED:
            package, _, module = f"{__package__}.{name}".rpartition(".")
            sys.modules.pop(f"{package}.{module}", None)
            vars(import_module(package)).pop(module, None)
        return False
    return True


class _SourceFinder(MetaPathFinder):
    """Finds the source of a module even if a compiled module exists."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        name = fullname.removeprefix(f"{__package__}.")
        if name == fullname or name not in COMPILED:
            return None
        return spec_from_file_location(fullname, self._directory / file_of(name))


FORM = choose(Path(__file__).parent) if __package__ else "not imported"  # the build loads this file alone
