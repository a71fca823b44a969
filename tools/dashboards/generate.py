"""``python -m tools.dashboards.generate [ROOT]``: write the dashboards into the chart.

ROOT is the root of the repository, by default the working directory.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path

from grafana_foundation_sdk.cog.encoder import JSONEncoder
from grafana_foundation_sdk.models import dashboard

from tools.dashboards.operator import operator
from tools.dashboards.overview import overview
from tools.dashboards.replication import replication
from tools.dashboards.streams import streams
from tools.dashboards.trading import trading

FOLDER = Path("charts/orderbook-operator/files/dashboards")


def dashboards() -> list[dashboard.Dashboard]:
    return [overview(), trading(), replication(), streams(), operator()]


def documents() -> dict[Path, str]:
    """Return the text of each file by its path in the repository."""
    return {
        FOLDER / f"{shown.uid}.json": json.dumps(shown, cls=JSONEncoder, indent=1, ensure_ascii=False) + "\n"
        for shown in dashboards()
    }


def main(root: Path) -> None:
    for file, text in documents().items():
        (root / file).parent.mkdir(parents=True, exist_ok=True)
        (root / file).write_text(text)
        sys.stdout.write(f"{file}\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]) if len(sys.argv) > 1 else Path())
