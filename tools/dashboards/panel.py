"""The properties that all panels share: title, description, unit, limits and queries."""

from __future__ import annotations

import string
from collections.abc import Sequence
from enum import Enum

from grafana_foundation_sdk.builders import prometheus as prometheus_builders
from grafana_foundation_sdk.models import dashboard, prometheus

from tools.dashboards.queries import Query

DATASOURCE = dashboard.DataSourceRef(type_val="prometheus", uid="${datasource}")

Limits = Sequence[tuple[float | None, str]]
"""Pairs of (lower bound, colour) in ascending order. The first bound is None."""

NO_LIMIT: Limits = ((None, "green"),)


class Mode(Enum):
    """How a query is evaluated."""

    OVER_TIME = "over time"
    NOW = "now"
    AS_TABLE = "as a table"  # now, with the labels as columns
    AS_BUCKETS = "as buckets"  # over time, for a histogram


def above(warning: float, bad: float | None = None) -> Limits:
    """Return limits: orange from ``warning`` on, red from ``bad`` on. Without ``bad``, red from ``warning`` on."""
    if bad is None:
        return ((None, "green"), (warning, "red"))
    return ((None, "green"), (warning, "orange"), (bad, "red"))


def below(warning: float, bad: float) -> Limits:
    """Return limits: orange below ``warning``, red below ``bad``."""
    return ((None, "red"), (bad, "orange"), (warning, "green"))


def thresholds(limits: Limits) -> dashboard.ThresholdsConfig:
    steps = [dashboard.Threshold(value=value, color=colour) for value, colour in limits]
    return dashboard.ThresholdsConfig(mode=dashboard.ThresholdsMode.ABSOLUTE, steps=steps)


def complete(
    panel: dashboard.Panel,
    title: str,
    unit: str,
    description: str,
    queries: Sequence[Query],
    mode: Mode,
    limits: Limits,
    size: tuple[int, int],
) -> dashboard.Panel:
    """Set the properties of a panel. ``size`` is (width, height) in cells of the grid, which has 24 columns."""
    panel.title, panel.description, panel.datasource = title, description, DATASOURCE
    panel.grid_pos = dashboard.GridPos(w=size[0], h=size[1])
    panel.targets = [_target(query, letter(place), mode) for place, query in enumerate(queries)]
    defaults = panel.field_config.defaults
    defaults.unit, defaults.thresholds = unit, thresholds(limits)
    colours = dashboard.FieldColorModeId  # numbers are coloured by threshold, lines by series
    defaults.color = dashboard.FieldColor(mode=colours.THRESHOLDS if mode is Mode.NOW else colours.PALETTE_CLASSIC)
    return panel


def letter(place: int) -> str:
    """Return the name of a query in Grafana: A, B, C, and so on."""
    return string.ascii_uppercase[place]


def _target(query: Query, name: str, mode: Mode) -> prometheus.Dataquery:
    target = prometheus_builders.Dataquery().expr(query.expr).legend_format(query.legend).ref_id(name)
    target = target.datasource(DATASOURCE).editor_mode(prometheus.QueryEditorMode.CODE)
    match mode:
        case Mode.OVER_TIME:
            return target.range().build()
        case Mode.NOW:
            return target.instant().build()
        case Mode.AS_TABLE:
            return target.instant().format(prometheus.PromQueryFormat.TABLE).build()
        case Mode.AS_BUCKETS:
            return target.range().format(prometheus.PromQueryFormat.HEATMAP).build()
