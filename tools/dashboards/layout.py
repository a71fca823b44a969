"""Builds a dashboard from rows of panels: positions, ids, and links to the other dashboards."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from grafana_foundation_sdk.builders import dashboard as builders
from grafana_foundation_sdk.models import dashboard

COLUMNS = 24
TAG = "orderbook"
TITLES = {
    "orderbook-overview": "Order books: overview",
    "orderbook-trading": "Order books: trading",
    "orderbook-replication": "Order books: replication",
    "orderbook-streams": "Order books: streams and clients",
    "orderbook-operator": "Order books: operator",
}
"""uid -> title, in the order of the links. Uids must not change, because links and bookmarks contain them."""


class Row(NamedTuple):
    """Panels under a heading, from left to right. If a panel does not fit, it starts a new line."""

    title: str
    panels: Sequence[dashboard.Panel]


def address(uid: str) -> str:
    """Return the path of a dashboard in Grafana."""
    assert uid in TITLES
    return f"/d/{uid}"


def build(
    uid: str,
    description: str,
    variables: Sequence[dashboard.VariableModel],
    events: Sequence[dashboard.AnnotationQuery],
    rows: Sequence[Row],
) -> dashboard.Dashboard:
    builder = (
        builders.Dashboard(TITLES[uid])
        .uid(uid)
        .description(description)
        .tags([TAG])
        .editable()
        .refresh("10s")
        .time("now-1h", "now")
        .timezone("browser")
        .tooltip(dashboard.DashboardCursorSync.CROSSHAIR)
    )
    for other in TITLES:
        if other != uid:
            builder = builder.link(_link(other))
    built = builder.build()
    built.templating = dashboard.DashboardDashboardTemplating(list_val=list(variables))
    built.annotations = dashboard.AnnotationContainer(list_val=list(events))
    built.panels = _placed(rows)
    return built


def _link(uid: str) -> builders.DashboardLink:
    """Return a link that keeps the time range and the selected values."""
    link = builders.DashboardLink(TITLES[uid].partition(": ")[2].capitalize()).type(dashboard.DashboardLinkType.LINK)
    return link.icon("dashboard").url(address(uid)).include_vars(True).keep_time(True)


def _placed(rows: Sequence[Row]) -> list[dashboard.Panel | dashboard.RowPanel]:
    placed: list[dashboard.Panel | dashboard.RowPanel] = []
    top = 0
    for row in rows:
        heading = dashboard.GridPos(x=0, y=top, w=COLUMNS, h=1)
        placed.append(dashboard.RowPanel(title=row.title, grid_pos=heading, id_val=len(placed) + 1))
        left, line, top = 0, top + 1, top + 1
        for panel in row.panels:
            at = panel.grid_pos
            assert at is not None
            if left + at.w > COLUMNS:
                left, line = 0, top
            at.x, at.y = left, line
            left, top = left + at.w, max(top, line + at.h)
            panel.id_val = len(placed) + 1
            placed.append(panel)
    return placed
