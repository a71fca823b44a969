"""Select the form of the engine: compiled by mypyc, or interpreted.

``hatch_build.py`` compiles the modules into a shared library next to their sources. The name of the library contains a
digest of the sources. If the sources have changed since, or if the library cannot be loaded, they are interpreted, and
a warning is logged. Both forms produce the same events and hashes.
``python -X orderbook_interpreted`` selects the interpreted one.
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

__all__ = ["COMPILED", "FORM", "OPTION", "digest", "i16", "i32", "library_name", "u8"]

COMPILED = (
    "accounts",
    "administration",
    "amounts",
    "assets",
    "command_fields",
    "command_reader",
    "constants",
    "deliveries",
    "directory",
    "endings",
    "event_json",
    "event_writer",
    "execution",
    "finished",
    "ledger",
    "mass_cancel",
    "matching",
    "minimum_tree",
    "order_checks",
    "order_index",
    "order_reader",
    "order_rows",
    "order_table",
    "orders",
    "pairs",
    "pending_cancels",
    "references",
    "reservations",
    "restrictions",
    "snapshots",
    "state",
    "state_hash",
    "stops",
    "timers",
    "trading",
    "transfers",
    "visibility",
)
LIBRARY = "compiled_"
OPTION = "orderbook_interpreted"

_log = getLogger("orderbook.book")


def digest(directory: Path) -> str:
    """Return a digest of the sources of the compiled modules."""
    sources = sha256()
    for name in COMPILED:
        sources.update((directory / f"{name}.py").read_bytes())
    return sources.hexdigest()[:16]


def library_name(directory: Path) -> str:
    """Return the file name of the library for the present sources and this interpreter."""
    return f"{LIBRARY}{digest(directory)}__mypyc{EXTENSION_SUFFIXES[0]}"


def choose(directory: Path) -> str:
    """Select the form for later imports. Return ``compiled`` or ``interpreted``."""
    built = any(directory.glob(f"{LIBRARY}*__mypyc{EXTENSION_SUFFIXES[0]}"))
    if built and OPTION not in sys._xoptions:
        if not (directory / library_name(directory)).exists():
            _log.warning("compiled from other sources than these, which are used now: make build")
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
            sys.modules.pop(f"{__package__}.{name}", None)
            vars(sys.modules[__package__]).pop(name, None)
        return False
    return True


class _SourceFinder(MetaPathFinder):
    """Finds the source of a module even if a compiled module exists."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def find_spec(
        self, fullname: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        package, _, name = fullname.rpartition(".")
        if package != __package__ or name not in COMPILED:
            return None
        return spec_from_file_location(fullname, self._directory / f"{name}.py")


FORM = choose(Path(__file__).parent) if __package__ else "not imported"  # the build loads this file alone
