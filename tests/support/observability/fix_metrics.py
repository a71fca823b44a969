"""The metrics that the FIX gateway exports."""

from __future__ import annotations

import os
from pathlib import Path
from random import Random
from unittest.mock import Mock

from orderbook.addons.fix.service import Gateway, Settings


def fix_families() -> list[tuple[str, str]]:
    """Return the name and the type of each metric."""
    gateway = Gateway(
        Mock(monotonic=lambda: 0, random=Random(0)), Mock(), Settings(["http://127.0.0.1:1"], Path(os.devnull))
    )
    found = ((family.name, family.type) for family in gateway.registry.collect())
    return [(name, kind) for name, kind in found if name.startswith("orderbook_fix_") and not name.endswith("_created")]
