"""The generated dashboards in the chart."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any, NamedTuple

from support.paths import ROOT
from tools.dashboards.generate import FOLDER

FILES = sorted((ROOT / FOLDER).glob("*.json"))
NAMES = [file.stem for file in FILES]
BY_NAME: dict[str, dict[str, Any]] = {file.stem: json.loads(file.read_text()) for file in FILES}


class Query(NamedTuple):
    """A query and the panel or annotation that contains it."""

    location: str
    expr: str


def panels(name: str) -> list[dict[str, Any]]:
    """Return all panels except row headings."""
    return [panel for panel in BY_NAME[name]["panels"] if panel["type"] != "row"]


def queries(name: str) -> Iterator[Query]:
    """Return the queries of all panels and annotations."""
    for panel in panels(name):
        for target in panel["targets"]:
            yield Query(f"{name}, {panel['title']}, {target['refId']}", target["expr"])
    for event in BY_NAME[name]["annotations"]["list"]:
        yield Query(f"{name}, {event['name']}", event["expr"])
