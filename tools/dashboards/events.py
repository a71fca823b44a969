"""Events that are marked in all panels of a dashboard. A mark is shown where its query returns a value."""

from __future__ import annotations

from grafana_foundation_sdk.models import dashboard

from tools.dashboards.panel import DATASOURCE
from tools.dashboards.queries import greatest, increase, of_group, total


class Event(dashboard.AnnotationQuery):
    """An annotation from Prometheus. Title and text are templates over the labels of the series.

    The class of the SDK has only the fields that all data sources share.
    """

    def __init__(self, name: str, expr: str, colour: str, title: str, text: str, tags: str, enable: bool) -> None:
        super().__init__(name=name, datasource=DATASOURCE, enable=enable, icon_color=colour, expr=expr)
        self._title, self._text, self._tags = title, text, tags

    def to_json(self) -> dict[str, object]:
        named = {"titleFormat": self._title, "textFormat": self._text, "tagKeys": self._tags, "step": "30s"}
        return {**super().to_json(), **named}


def leader_changes() -> Event:
    """Mark new terms. Each election starts one."""
    changes = greatest("namespace, group", f"changes({of_group('orderbook_raft_term')}[$__rate_interval])")
    text = "{{namespace}}/{{group}}: new term"
    return Event("Leader changes", f"{changes} > 0", "red", "Leader change", text, "namespace,group", True)


def restarts() -> Event:
    """Mark restarts by the age of the process. ``changes`` would miss them, because a new pod starts new series."""
    started = greatest("namespace, group, pod", of_group("process_start_time_seconds"))
    return Event(
        "Restarts",
        f"time() - {started} < 2 * $__interval_ms / 1000",
        "orange",
        "Restart",
        "{{namespace}}/{{pod}} started",
        "namespace,group,pod",
        True,
    )


def rolling_updates() -> Event:
    """Mark times at which members run different versions."""
    versions = f"count by (namespace, group, version) ({of_group('orderbook_build_info')})"
    return Event(
        "Rolling updates",
        f"count by (namespace, group) ({versions}) > 1",
        "purple",
        "Rolling update",
        "{{namespace}}/{{group}}: members run different versions",
        "namespace,group",
        True,
    )


def operator_actions(enable: bool = True) -> Event:
    """Mark the actions of all operators. Their metrics do not contain the names of groups."""
    done = total("action", increase('orderbook_operator_actions_total{outcome="done"}'))
    return Event("Operator actions", f"{done} > 0", "blue", "{{action}}", "by the operator", "action", enable)
