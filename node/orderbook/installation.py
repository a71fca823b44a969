"""Describe the installed program: its version, and the form of its matching engine."""

from __future__ import annotations

from functools import cache
from importlib.metadata import PackageNotFoundError, version

INTERPRETED = (
    "the matching engine is interpreted, which is over 20 times slower; install a compiled wheel with "
    "`pip install --force-reinstall`, or run `make build` in the sources, which needs a C compiler and Python's headers"
)


@cache  # reading the metadata takes milliseconds, and leaves reference cycles
def program_version() -> str:
    """Return the version of the installed package, or 0 if the program isn't installed."""
    try:
        return version("orderbook-group")
    except PackageNotFoundError:
        return "0"
