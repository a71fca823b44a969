"""The selectors at the top of a dashboard: data source, namespace, group, pod and pair."""

from __future__ import annotations

from grafana_foundation_sdk.builders import dashboard as builders
from grafana_foundation_sdk.models import dashboard

from tools.dashboards.panel import DATASOURCE
from tools.dashboards.queries import of_group


def datasource() -> dashboard.VariableModel:
    return builders.DatasourceVariable("datasource").label("Data source").type("prometheus").build()


def _choice(name: str, title: str, series: str, label: str = "") -> dashboard.VariableModel:
    """Return a selector for the values of ``label`` (by default ``name``) in ``series``.

    "All" matches any value. It is not a list of the values that were known when the page was opened, which could miss
    new values and be very long.
    """
    return (
        builders.QueryVariable(name)
        .label(title)
        .datasource(DATASOURCE)
        .query(f"label_values({series}, {label or name})")
        .refresh(dashboard.VariableRefresh.ON_TIME_RANGE_CHANGED)
        .sort(dashboard.VariableSort.ALPHABETICAL_ASC)
        .multi(True)
        .include_all(True)
        .all_value(".+")
        .current(dashboard.VariableOption(selected=True, text="All", value="$__all"))
        .build()
    )


def namespace() -> dashboard.VariableModel:
    return _choice("namespace", "Namespace", "orderbook_ready")


def group() -> dashboard.VariableModel:
    return _choice("group", "Group", 'orderbook_ready{namespace=~"$namespace"}')


def pod() -> dashboard.VariableModel:
    return _choice("pod", "Pod", of_group("orderbook_ready"))


def pair() -> dashboard.VariableModel:
    return _choice("pair", "Pair", of_group("orderbook_fills_total"))


def of_operator() -> list[dashboard.VariableModel]:
    """Return the selectors for the operator's namespace and pod.

    They have separate names, because links between dashboards would otherwise set them to a group's namespace.
    """
    leading = "orderbook_operator_leading"
    return [
        _choice("operator_namespace", "Operator namespace", leading, "namespace"),
        _choice("operator_pod", "Operator pod", f'{leading}{{namespace=~"$operator_namespace"}}', "pod"),
    ]
