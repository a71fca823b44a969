"""The row about the FIX gateway. Its pods are not members, so the selector of pods does not apply to them."""

from __future__ import annotations

from grafana_foundation_sdk.models import dashboard

from tools.dashboards.panel import above
from tools.dashboards.panels import graph
from tools.dashboards.queries import BY_GROUP, BY_POD, Query, greatest, increase, of_group, quantile, rate, total

_EMPTY = "no FIX gateway"


def _by(label: str, expr: str) -> Query:
    return Query(total(f"namespace, group, {label}", expr), BY_GROUP + " {{" + label + "}}")


def fix() -> list[dashboard.Panel]:
    return [
        graph(
            "FIX sessions",
            "count:sessions",
            "Clients that are logged on, by the kind of their session.",
            _by("kind", of_group("orderbook_fix_sessions")),
            empty=_EMPTY,
        ),
        graph(
            "FIX messages",
            "count:messages/s",
            "From and to clients, including heartbeats.",
            _by("direction", rate(of_group("orderbook_fix_messages_total"))),
            empty=_EMPTY,
        ),
        graph(
            "FIX commit time",
            "s",
            "From sending a client's messages to the group until it has answered, 99th percentile.",
            Query(quantile(0.99, of_group("orderbook_fix_commit_seconds_bucket"), "namespace, pod"), BY_POD),
            limits=above(0.1),
            empty=_EMPTY,
        ),
        graph(
            "FIX gateways with a leader",
            "none",
            "1 while a pod of the gateway reaches a leader.",
            Query(greatest("namespace, pod", of_group("orderbook_fix_connected")), BY_POD),
            empty=_EMPTY,
            width=6,
        ),
        graph(
            "Refused Logons",
            "count:logons",
            "By reason. The client sees only a closed connection; the log of the gateway has its address.",
            _by("reason", increase(of_group("orderbook_fix_refused_logons_total"))),
            empty=_EMPTY,
            width=6,
        ),
        graph(
            "FIX disconnects",
            "count:connections",
            "Connections that ended after a Logon, by reason. The session continues with the next Logon.",
            _by("reason", increase(of_group("orderbook_fix_disconnects_total"))),
            empty=_EMPTY,
            width=6,
        ),
        graph(
            "Missed FIX messages",
            "count:messages",
            "Messages that a client asked for after its mailbox had dropped them. The client must reconcile.",
            Query(total("namespace, group", increase(of_group("orderbook_fix_dropped_messages_total"))), BY_GROUP),
            limits=above(1),
            empty=_EMPTY,
            width=6,
        ),
    ]
