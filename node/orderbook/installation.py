"""Describe the installed program: its version, the form of its matching engine, and its missing extras."""

from __future__ import annotations

import shlex
import sys
from functools import cache
from importlib.metadata import PackageNotFoundError, version

INTERPRETED = (
    "the matching engine is not compiled; for faster matching, install a C compiler and Python's headers, and run "
    "`make build` or `pip install .` in the checkout"
)


@cache  # reading the metadata takes milliseconds, and leaves reference cycles
def program_version() -> str:
    """Return the version of the installed package, or 0 if the program isn't installed."""
    try:
        return version("orderbook-group")
    except PackageNotFoundError:
        return "0"


def missing_extra(feature: str, extra: str, error: ImportError) -> str:
    """Return the message for a feature whose optional packages could not be imported."""
    # The pip on the PATH can belong to another environment, and would then look for this package in an index.
    command = f"{shlex.quote(sys.executable)} -m pip install 'orderbook-group[{extra}]'"
    return f"{feature} requires the extra `{extra}` ({error}); run: {command}"
