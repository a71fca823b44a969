"""Tables of current values, with a row for each set of labels that the queries share."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from grafana_foundation_sdk.builders import table as table_builders
from grafana_foundation_sdk.models import common, dashboard

from tools.dashboards.panel import NO_LIMIT, Limits, Mode, complete, letter, thresholds
from tools.dashboards.queries import Query


class Link(NamedTuple):
    """The link of a cell. ``url`` may use Grafana's variables of the row, such as ``${__value.raw}``."""

    title: str
    url: str


class Column(NamedTuple):
    """A column with the value of ``query``, or with ``label``. With both, it shows a label that only this query has."""

    title: str
    query: str = ""
    label: str = ""
    unit: str = "none"
    limits: Limits = NO_LIMIT
    link: Link | None = None


def table(title: str, description: str, columns: Sequence[Column]) -> dashboard.Panel:
    """Return a table of full width."""
    asking = [column for column in columns if column.query]
    values = {column: f"Value #{letter(place)}" for place, column in enumerate(asking)}
    fields = {column: column.label or values[column] for column in columns}
    hidden = ["Time", *(values[column] for column in asking if column.label)]
    builder = table_builders.Panel().cell_height(common.TableCellHeight.SM)
    queries = [Query(column.query, "") for column in asking]
    panel = complete(builder.build(), title, "none", description, queries, Mode.AS_TABLE, NO_LIMIT, (24, 8))
    panel.transformations = [
        dashboard.DataTransformerConfig(id_val="merge", options={}),
        dashboard.DataTransformerConfig(
            id_val="organize",
            options={
                "excludeByName": dict.fromkeys(hidden, True),
                "indexByName": {fields[column]: place for place, column in enumerate(columns)},
                "renameByName": {fields[column]: column.title for column in columns},
            },
        ),
    ]
    panel.field_config.overrides = [_override(column) for column in columns]
    return panel


def _override(column: Column) -> dashboard.DashboardFieldConfigSourceOverrides:
    properties = [dashboard.DynamicConfigValue(id_val="unit", value=column.unit)]
    if len(column.limits) > 1:
        properties.append(dashboard.DynamicConfigValue(id_val="thresholds", value=thresholds(column.limits)))
        properties.append(dashboard.DynamicConfigValue(id_val="color", value={"mode": "thresholds"}))
        properties.append(dashboard.DynamicConfigValue(id_val="custom.cellOptions", value={"type": "color-text"}))
    if column.link is not None:
        properties.append(dashboard.DynamicConfigValue(id_val="links", value=[column.link._asdict()]))
    return dashboard.DashboardFieldConfigSourceOverrides(
        matcher=dashboard.MatcherConfig(id_val="byName", options=column.title), properties=properties
    )
