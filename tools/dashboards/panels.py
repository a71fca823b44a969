"""The kinds of panels. Each function requires a title, a unit, a description and queries.

Units are those of Grafana, such as ``s``, ``bytes`` and ``percentunit``. ``count:orders/s`` abbreviates large numbers,
and ``suffix:ticks`` shows all digits.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from grafana_foundation_sdk.builders import common as common_builders
from grafana_foundation_sdk.builders import heatmap as heatmap_builders
from grafana_foundation_sdk.builders import stat as stat_builders
from grafana_foundation_sdk.builders import statetimeline as timeline_builders
from grafana_foundation_sdk.builders import timeseries as graph_builders
from grafana_foundation_sdk.models import common, dashboard, heatmap

from tools.dashboards.panel import NO_LIMIT, Limits, Mode, complete
from tools.dashboards.queries import Query


def graph(
    title: str,
    unit: str,
    description: str,
    *queries: Query,
    limits: Limits = NO_LIMIT,
    width: int = 8,
    stacked: bool = False,
    empty: str | None = None,
) -> dashboard.Panel:
    """Return a graph over time, with limits as dashed lines. ``empty`` is shown if the queries return nothing."""
    limit_lines = common.GraphTresholdsStyleMode.DASHED if len(limits) > 1 else common.GraphTresholdsStyleMode.OFF
    stacking = common.StackingMode.NORMAL if stacked else common.StackingMode.NONE
    builder = (
        graph_builders.Panel()
        .fill_opacity(30 if stacked else 8)
        .line_width(1)
        .show_points(common.VisibilityMode.NEVER)
        .axis_soft_min(0)
        .stacking(common_builders.StackingConfig().mode(stacking).group("A"))
        .thresholds_style(common_builders.GraphThresholdsStyleConfig().mode(limit_lines))
        .legend(
            common_builders.VizLegendOptions()
            .display_mode(common.LegendDisplayMode.TABLE)
            .placement(common.LegendPlacement.BOTTOM)
            .show_legend(True)
            .calcs(["mean", "max", "lastNotNull"])
        )
        .tooltip(
            common_builders.VizTooltipOptions().mode(common.TooltipDisplayMode.MULTI).sort(common.SortOrder.DESCENDING)
        )
    )
    panel = complete(builder.build(), title, unit, description, queries, Mode.OVER_TIME, limits, (width, 8))
    panel.field_config.defaults.no_value = empty
    return panel


def number(
    title: str,
    unit: str,
    description: str,
    query: Query,
    *,
    limits: Limits = NO_LIMIT,
    width: int = 3,
    named: bool = False,
    empty: str | None = None,
) -> dashboard.Panel:
    """Return a panel with the current value, or with the names of the series if ``named``."""
    builder = (
        stat_builders.Panel()
        .graph_mode(common.BigValueGraphMode.NONE)
        .color_mode(common.BigValueColorMode.VALUE)
        .text_mode(common.BigValueTextMode.NAME if named else common.BigValueTextMode.VALUE)
        .reduce_options(common_builders.ReduceDataOptions().calcs(["lastNotNull"]).values(False).fields(""))
    )
    panel = complete(builder.build(), title, unit, description, [query], Mode.NOW, limits, (width, 4))
    panel.field_config.defaults.no_value = empty
    return panel


def buckets(title: str, description: str, query: Query, *, width: int = 8) -> dashboard.Panel:
    """Return a heatmap of a histogram in seconds. The query must sum the buckets by ``le``."""
    builder = (
        heatmap_builders.Panel()
        .calculate(False)
        .color(
            heatmap_builders.HeatmapColorOptions()
            .mode(heatmap.HeatmapColorMode.SCHEME)
            .scheme("Oranges")
            .scale(heatmap.HeatmapColorScale.EXPONENTIAL)
            .exponent(0.5)
            .steps(64)
        )
        .cell_values(heatmap_builders.CellValues().unit("cps"))
        .y_axis(heatmap_builders.YAxisConfig().unit("s").axis_placement(common.AxisPlacement.LEFT))
        .rows_frame(heatmap_builders.RowsHeatmapOptions().layout(common.HeatmapCellLayout.AUTO))
        .show_tooltip()
        .show_legend()
    )
    return complete(builder.build(), title, "s", description, [query], Mode.AS_BUCKETS, NO_LIMIT, (width, 8))


class State(NamedTuple):
    """The text and colour of a value in a timeline."""

    value: int
    text: str
    colour: str


def timeline(
    title: str,
    description: str,
    query: Query,
    states: Sequence[State],
    *,
    width: int = 12,
    empty: str | None = None,
) -> dashboard.Panel:
    """Return a timeline with the state of each series. ``empty`` is shown if the query returns nothing."""
    builder = (
        timeline_builders.Panel()
        .merge_values(True)
        .show_value(common.VisibilityMode.AUTO)
        .row_height(0.8)
        .fill_opacity(80)
        .line_width(0)
    )
    panel = complete(builder.build(), title, "none", description, [query], Mode.OVER_TIME, NO_LIMIT, (width, 8))
    shown = {str(state.value): dashboard.ValueMappingResult(text=state.text, color=state.colour) for state in states}
    panel.field_config.defaults.mappings = [dashboard.ValueMap(options=shown)]
    panel.field_config.defaults.no_value = empty
    return panel
