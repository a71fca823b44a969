"""The overview of all groups, with links to the other dashboards."""

from __future__ import annotations

from grafana_foundation_sdk.models import dashboard

from tools.dashboards import events, variables
from tools.dashboards.layout import Row, address, build
from tools.dashboards.panel import above, below
from tools.dashboards.panels import State, graph, number, timeline
from tools.dashboards.queries import BY_GROUP, Query, greatest, increase, of_group, of_leader, quantile, rate, total
from tools.dashboards.tables import Column, Link, table

GIB = 1 << 30
_BY = "namespace, group"
_ACCEPTED = of_leader(rate(of_group("orderbook_orders_total", 'outcome="accepted"')))
_FILLS = of_leader(rate(of_group("orderbook_fills_total")))
_LATENCY = of_group("orderbook_order_seconds_bucket")
_MEMBERS = " + ".join(greatest(_BY, of_leader(of_group(f"orderbook_raft_{kind}"))) for kind in ("voters", "learners"))
_READY = total(_BY, of_group("orderbook_ready"))


def overview() -> dashboard.Dashboard:
    return build(
        uid="orderbook-overview",
        description="State and load of each group, with links to the other dashboards.",
        variables=[variables.datasource(), variables.namespace(), variables.group()],
        events=[
            events.leader_changes(),
            events.restarts(),
            events.rolling_updates(),
            events.operator_actions(),
        ],
        rows=[
            Row("Summary", _summary()),
            Row("Groups", [_groups(), *_states()]),
            Row("Load", _load()),
            Row("Operator", _operator()),
        ],
    )


def _summary() -> list[dashboard.Panel]:
    has_leader = greatest(_BY, of_group("orderbook_raft_has_leader"))
    ended = "orderbook_proposals_ended_total"
    answered = total("", increase(of_group(ended, 'outcome="answered"'), "$__range"))
    wrong = total("", of_group("orderbook_phase", 'phase=~"quarantined|halted"'))
    return [
        number("Groups", "count:groups", "Number of groups with metrics in Prometheus.", Query(f"count({_READY})", "")),
        number(
            "Groups without a leader",
            "count:groups",
            "These groups accept no orders.",
            Query(total("", f"{has_leader} == bool 0"), ""),
            limits=above(1),
        ),
        number(
            "Members missing",
            "count:members",
            "Members that are down, not scraped or still catching up.",
            Query(f"clamp_min({total('', _MEMBERS)} - {total('', _READY)}, 0)", ""),
            limits=above(1, 2),
        ),
        number(
            "Quarantined or halted",
            "count:members",
            "Members that stopped because their state differs from the others. This must not happen.",
            Query(wrong, ""),
            limits=above(1),
        ),
        number(
            "Orders accepted",
            "count:orders/s",
            "Sum over all groups.",
            Query(total("", _ACCEPTED), ""),
        ),
        number("Fills", "count:fills/s", "Sum over all groups.", Query(total("", _FILLS), "")),
        number(
            "Order latency, p99",
            "s",
            "Time from accepting a batch of orders to its answer, over all members of all groups.",
            Query(quantile(0.99, _LATENCY), ""),
            limits=above(0.05, 0.25),
        ),
        number(
            "Availability",
            "percentunit",
            "Share of the requests in the selected time that were answered. The others ended as unavailable (not "
            "executed) or uncertain (outcome unknown), and clients retry them.",
            Query(f"{answered} / {total('', increase(of_group(ended), '$__range'))}", ""),
            limits=below(0.999, 0.99),
        ),
    ]


def _groups() -> dashboard.Panel:
    leader = greatest("namespace, group, pod", of_group("orderbook_raft_role", 'role="leader"') + " == 1")
    selected = "?" + "&".join(
        ("${datasource:queryparam}", "var-namespace=${__data.fields.Namespace}", "var-group=${__data.fields.Group}")
    )
    with_time = selected + "&${__url_time_range}"
    return table(
        "Groups",
        "One row per group. The name links to the dashboard Replication, the orders to Trading.",
        [
            Column("Namespace", label="namespace"),
            Column("Group", label="group", link=Link("Replication", address("orderbook-replication") + with_time)),
            Column("Leader", leader, label="pod"),
            Column("Term", greatest(_BY, of_group("orderbook_raft_term"))),
            Column("Members", _MEMBERS),
            Column("Ready", _READY, limits=below(2, 1)),
            Column(
                "Orders",
                total(_BY, _ACCEPTED),
                unit="count:orders/s",
                link=Link("Trading", address("orderbook-trading") + with_time),
            ),
            Column("Fills", total(_BY, _FILLS), unit="count:fills/s"),
            Column("Latency p99", quantile(0.99, _LATENCY, _BY), unit="s", limits=above(0.05, 0.25)),
            Column(
                "Lag", greatest(_BY, of_group("orderbook_raft_lag_entries")), unit="short", limits=above(1_000, 10_000)
            ),
            Column(
                "Consumers",
                total(_BY, of_group("orderbook_stream_consumers")),
                link=Link("Streams", address("orderbook-streams") + with_time),
            ),
            Column(
                "Free on disk",
                f"min by ({_BY}) ({of_group('orderbook_disk_free_bytes')})",
                unit="bytes",
                limits=below(GIB, 256 << 20),
            ),
        ],
    )


def _states() -> list[dashboard.Panel]:
    ours = 'alertname=~"OrderBook.+"'
    alerts = f'ALERTS{{{ours}, alertstate="pending"}} * 1 or ALERTS{{{ours}, alertstate="firing"}} * 2'
    return [
        timeline(
            "Leader",
            "Whether a member of the group has a leader.",
            Query(greatest(_BY, of_group("orderbook_raft_has_leader")), BY_GROUP),
            [State(0, "no leader", "red"), State(1, "leader", "green")],
        ),
        graph(
            "Ready members",
            "count:members",
            "A group accepts orders while a majority of its voters is ready.",
            Query(_READY, BY_GROUP),
            width=12,
        ),
        timeline(
            "Alerts",
            "Alerts from the rules of the chart, for all groups and operators. See docs/platform/runbooks.md.",
            Query(greatest("alertname, namespace, group", alerts), "{{alertname}} {{namespace}}/{{group}}"),
            [State(1, "pending", "orange"), State(2, "firing", "red")],
            width=24,
            empty="No alerts, or the rules are not loaded",
        ),
    ]


def _load() -> list[dashboard.Panel]:
    ended = rate(of_group("orderbook_proposals_ended_total", 'outcome!="answered"'))
    rejected = of_leader(rate(of_group("orderbook_rejections_total")))
    return [
        graph(
            "Orders accepted",
            "count:orders/s",
            "By group.",
            Query(total(_BY, _ACCEPTED), BY_GROUP),
        ),
        graph("Fills", "count:fills/s", "By group.", Query(total(_BY, _FILLS), BY_GROUP)),
        graph(
            "Order latency, p99",
            "s",
            "Time from accepting a batch of orders to its answer, by group.",
            Query(quantile(0.99, _LATENCY, _BY), BY_GROUP),
            limits=above(0.05, 0.25),
        ),
        graph(
            "Rejected commands",
            "count:commands/s",
            "By group. The dashboard Trading shows the reasons.",
            Query(total(_BY, rejected), BY_GROUP),
        ),
        graph(
            "Requests without an answer",
            "count:batches/s",
            "Unavailable: not executed. Otherwise the outcome is unknown.",
            Query(total(f"{_BY}, outcome", ended), BY_GROUP + " {{outcome}}"),
            limits=above(1),
        ),
        graph(
            "Members that are not scraped",
            "count:targets",
            "Prometheus cannot reach these members: they are down, or a network policy blocks the connection.",
            Query(total(_BY, f"{of_group('up')} == bool 0"), BY_GROUP),
            limits=above(1),
        ),
    ]


def _operator() -> list[dashboard.Panel]:
    return [
        graph(
            "Groups by phase",
            "count:groups",
            "Of all operators and in all namespaces.",
            Query(total("phase", "orderbook_operator_groups"), "{{phase}}"),
            stacked=True,
        ),
        graph(
            "Actions",
            "count:actions",
            "Actions of all operators, by outcome.",
            Query(total("outcome", increase("orderbook_operator_actions_total")), "{{outcome}}"),
        ),
        graph(
            "Slowest group",
            "s",
            "Longest time since a group was last reconciled successfully, and longest time for which a group is not "
            "Ready.",
            Query("max(orderbook_operator_seconds_since_success)", "since last success"),
            Query("max(orderbook_operator_seconds_not_ready)", "not Ready"),
            limits=above(600),
        ),
    ]
