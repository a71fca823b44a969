"""The work of the operator: reconciliations, actions and requests to the API server."""

from __future__ import annotations

from grafana_foundation_sdk.models import dashboard

from tools.dashboards import events, variables
from tools.dashboards.layout import Row, build
from tools.dashboards.panel import above
from tools.dashboards.panels import State, buckets, graph, number, timeline
from tools.dashboards.queries import BY_POD, Query, greatest, increase, rate, total

_OPERATOR = 'namespace=~"$operator_namespace", pod=~"$operator_pod"'
_DISRUPTIVE = "EvictPod|DeletePod|DeleteClaim|ChangeMembers|TransferLeadership|Recover"


def operator() -> dashboard.Dashboard:
    return build(
        uid="orderbook-operator",
        description="Reconciliations, actions and requests of the operator. The metrics do not name single groups.",
        variables=[
            variables.datasource(),
            *variables.of_operator(),
        ],
        events=[events.operator_actions()],
        rows=[
            Row("Summary", _summary()),
            Row("Groups and reconciliations", _reconciliations()),
            Row("Actions", _actions()),
            Row("API server and process", _requests()),
        ],
    )


def of_operator(metric: str, *matchers: str) -> str:
    return f"{metric}{{{', '.join((_OPERATOR, *matchers))}}}"


def _summary() -> list[dashboard.Panel]:
    failing = total("", increase(of_operator("orderbook_operator_reconcile_seconds_count", 'result=~"failed|refused"')))
    refused = total("", increase(of_operator("orderbook_operator_actions_total", 'outcome=~"failed|refused"')))
    return [
        number(
            "Active operators",
            "count:operators",
            "Should be 1. Without an active operator, groups continue to trade but are not repaired.",
            Query(total("", of_operator("orderbook_operator_leading")), ""),
            limits=((None, "red"), (1, "green"), (2, "red")),
            width=3,
        ),
        number(
            "Groups",
            "count:groups",
            "Groups that the operator manages.",
            Query(total("", of_operator("orderbook_operator_groups")), ""),
            width=3,
        ),
        number(
            "Longest time not Ready",
            "s",
            "Of all groups that are not paused or being deleted.",
            Query(greatest("", of_operator("orderbook_operator_seconds_not_ready")), ""),
            limits=above(300, 900),
            width=4,
        ),
        number(
            "Last success",
            "s",
            "Longest time since a group was last reconciled successfully.",
            Query(greatest("", of_operator("orderbook_operator_seconds_since_success")), ""),
            limits=above(300, 600),
            width=4,
        ),
        number(
            "Failed reconciliations",
            "count:reconciliations",
            "The reason is in the operator's log, and in the condition Degraded of the group.",
            Query(failing, ""),
            limits=((None, "green"), (0.5, "orange"), (5, "red")),
            width=4,
        ),
        number(
            "Broken watches",
            "count:watches",
            "Parts of the cluster from which the operator gets no events. Its /readyz names them.",
            Query(greatest("", of_operator("orderbook_operator_broken_watches")), ""),
            limits=((None, "green"), (1, "red")),
            width=3,
        ),
        number(
            "Failed actions",
            "count:actions",
            "The Events of the group show the reason.",
            Query(refused, ""),
            limits=((None, "green"), (0.5, "orange"), (5, "red")),
            width=3,
        ),
    ]


def _reconciliations() -> list[dashboard.Panel]:
    seconds = rate(of_operator("orderbook_operator_reconcile_seconds_bucket"))
    by_bucket = total("le", seconds)
    quantiles = [
        Query(f"histogram_quantile({share:g}, {by_bucket})", f"p{share * 100:g}") for share in (0.5, 0.9, 0.99)
    ]
    return [
        graph(
            "Groups by phase",
            "count:groups",
            "Unavailable: the group has no leader. Degraded: something needs attention.",
            Query(total("phase", of_operator("orderbook_operator_groups")), "{{phase}}"),
            stacked=True,
        ),
        graph(
            "Reconciliations by result",
            "count:reconciliations/s",
            "Stale is not an error: an object changed in the meantime, and the operator looked at it again.",
            Query(total("result", rate(of_operator("orderbook_operator_reconcile_seconds_count"))), "{{result}}"),
        ),
        timeline(
            "Active operator",
            "Which operator holds the Lease.",
            Query(greatest("namespace, pod", of_operator("orderbook_operator_leading")), BY_POD),
            [State(0, "standby", "blue"), State(1, "active", "green")],
            width=8,
        ),
        buckets("Duration of reconciliations", "Of all results.", Query(by_bucket, "{{le}}"), width=12),
        graph(
            "Duration of reconciliations, quantiles",
            "s",
            "The operator reads from the API server and the leader of the group. Several seconds mean a slow API "
            "server.",
            *quantiles,
            limits=above(2.5, 10),
            width=12,
        ),
    ]


def _actions() -> list[dashboard.Panel]:
    actions = "orderbook_operator_actions_total"

    def counted(labels: str, *matchers: str) -> str:
        return total(labels, increase(of_operator(actions, *matchers)))

    return [
        graph(
            "Successful actions",
            "count:actions",
            "By kind. A group that matches its spec needs none.",
            Query(counted("action", 'outcome="done"') + " > 0", "{{action}}"),
            stacked=True,
            empty="none",
        ),
        graph(
            "Disruptive actions",
            "count:actions",
            "Actions that stop a member for a while or change the voters. In a group they happen one at a time.",
            Query(counted("action, outcome", f'action=~"{_DISRUPTIVE}"') + " > 0", "{{action}} {{outcome}}"),
            empty="none",
        ),
        graph(
            "Actions by outcome",
            "count:actions",
            "Blocked: not possible now, for example because of a disruption budget. Stale: the object had changed. "
            "Outcome unknown: a node did not answer. Failed and refused need attention.",
            Query(counted("outcome"), "{{outcome}}"),
        ),
    ]


def _requests() -> list[dashboard.Panel]:
    requests = rate(of_operator("orderbook_operator_api_requests_total"))
    process = 'job="orderbook-operator"'
    return [
        graph(
            "Requests by verb",
            "reqps",
            "An idle operator sends about one request per second, for the Lease.",
            Query(total("verb", requests), "{{verb}}"),
        ),
        graph(
            "Requests by result",
            "reqps",
            "Conflicts are not errors. Check the API server, the permissions or the network if others fail.",
            Query(total("result", requests), "{{result}}"),
        ),
        graph(
            "Slowest group",
            "s",
            "Longest time since a group was last reconciled successfully, and longest time for which a group is not "
            "Ready.",
            Query(greatest("", of_operator("orderbook_operator_seconds_since_success")), "since last success"),
            Query(greatest("", of_operator("orderbook_operator_seconds_not_ready")), "not Ready"),
            limits=above(600),
        ),
        graph(
            "CPU",
            "count:cores",
            "Of the operator process.",
            Query(total("namespace, pod", rate(of_operator("process_cpu_seconds_total", process))), BY_POD),
            limits=above(0.5, 0.9),
        ),
        graph(
            "Memory",
            "bytes",
            "Resident memory of the operator process. The default limit of the chart is 384 MiB.",
            Query(greatest("namespace, pod", of_operator("process_resident_memory_bytes", process)), BY_POD),
            limits=above(256 << 20, 350 << 20),
        ),
        graph(
            "Versions",
            "count:operators",
            "Number of operators by version.",
            Query(total("version", of_operator("orderbook_operator_build_info")), "{{version}}"),
            stacked=True,
        ),
    ]
