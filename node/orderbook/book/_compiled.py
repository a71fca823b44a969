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

__all__ = ["COMPILED", "FORM", "OPTION", "digest", "file_of", "i16", "i32", "library_name", "u8"]

COMPILED = (
    "messages.command_fields",
    "messages.constants",
    "order_rows",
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
    "rules.trading",
    "rules.transfers",
    "snapshots",
    "state.amounts",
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
LIBRARY = "compiled_"
OPTION = "orderbook_interpreted"

_log = getLogger("orderbook.book")


def file_of(name: str, suffix: str = ".py") -> str:
    """Return the path of a module of ``COMPILED``, relative to this folder."""
    return name.replace(".", "/") + suffix


def digest(directory: Path) -> str:
    """Return a digest of the sources of the compiled modules."""
    sources = sha256()
    for name in COMPILED:
        sources.update((directory / file_of(name)).read_bytes())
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
