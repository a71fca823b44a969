"""Orders and fills, their latency, the order books, and rejections."""

from __future__ import annotations

from grafana_foundation_sdk.models import dashboard

from tools.dashboards import events, variables
from tools.dashboards.layout import Row, build
from tools.dashboards.panel import above
from tools.dashboards.panels import buckets, graph
from tools.dashboards.queries import (
    BY_GROUP,
    PAIR,
    Query,
    greatest,
    of_group,
    of_leader,
    of_member,
    quantile,
    rate,
    total,
)

_FROM_LEADER = "From the leader, since all members count the same commands."
_BY_PAIR = BY_GROUP + " {{pair}}"
_BY_SIDE = _BY_PAIR + " {{side}}"
_ORDER_BUCKETS = of_member("orderbook_order_seconds_bucket")
_APPLY_BUCKETS = of_leader(rate(of_group("orderbook_apply_seconds_bucket")))
_SHARES = (0.5, 0.9, 0.99, 0.999)


def trading() -> dashboard.Dashboard:
    return build(
        uid="orderbook-trading",
        description="Orders, fills, latency, order books and rejections of the selected groups and pairs.",
        variables=[variables.datasource(), variables.namespace(), variables.group(), variables.pod(), variables.pair()],
        events=[
            events.leader_changes(),
            events.restarts(),
            events.rolling_updates(),
            events.operator_actions(enable=False),
        ],
        rows=[
            Row("Orders and fills", _orders()),
            Row("Latency", _latency()),
            Row("Order books", _books()),
            Row("Stops and finished orders", _stops()),
            Row("Mailboxes of FIX sessions", _mailboxes()),
            Row("Transfers", _transfers()),
            Row("Rejections and requests", [*_rejections(), *_requests()]),
        ],
    )


def _orders() -> list[dashboard.Panel]:
    def orders(*matchers: str) -> str:
        return of_leader(rate(of_group("orderbook_orders_total", PAIR, *matchers)))

    fills = of_leader(rate(of_group("orderbook_fills_total", PAIR)))
    traded = of_leader(rate(of_group("orderbook_traded_quantity_total", PAIR)))
    return [
        graph(
            "Accepted orders by pair",
            "count:orders/s",
            f"Includes orders that were filled at once. {_FROM_LEADER}",
            Query(total("namespace, group, pair", orders('outcome="accepted"')), _BY_PAIR),
        ),
        graph(
            "Orders by outcome",
            "count:orders/s",
            f"An order can count twice, for example as accepted and later as cancelled. {_FROM_LEADER}",
            Query(total("namespace, group, outcome", orders()), BY_GROUP + " {{outcome}}"),
        ),
        graph(
            "Orders by side",
            "count:orders/s",
            f"Accepted bids and asks. If one side is missing, that side of the book becomes empty. {_FROM_LEADER}",
            Query(total("namespace, group, side", orders('outcome="accepted"')), BY_GROUP + " {{side}}"),
        ),
        graph(
            "Fills by pair",
            "count:fills/s",
            f"An order that trades with three others counts as three fills. {_FROM_LEADER}",
            Query(total("namespace, group, pair", fills), _BY_PAIR),
            width=12,
        ),
        graph(
            "Traded quantity by pair",
            "count:lots/s",
            f"In lots. Their size differs between pairs, so the quantities cannot be compared. {_FROM_LEADER}",
            Query(total("namespace, group, pair", traded), _BY_PAIR),
            width=12,
        ),
    ]


def _latency() -> list[dashboard.Panel]:
    order_quantiles = [Query(quantile(share, _ORDER_BUCKETS), f"p{share * 100:g}") for share in _SHARES]
    matching = total("namespace, group, le", _APPLY_BUCKETS)
    match_quantiles = [
        Query(f"histogram_quantile({share:g}, {matching})", f"{BY_GROUP} p{share * 100:g}") for share in (0.5, 0.99)
    ]
    return [
        buckets(
            "Order latency",
            "Time from accepting a batch of orders to its answer, including replication and matching. Counts the "
            "answered batches of the selected pods.",
            Query(total("le", rate(_ORDER_BUCKETS)), "{{le}}"),
            width=12,
        ),
        graph(
            "Order latency, quantiles",
            "s",
            "Over all selected pods, estimated from the histogram.",
            *order_quantiles,
            limits=above(0.05, 0.25),
            width=12,
        ),
        buckets(
            "Matching time",
            "Time that the leader takes to apply one log entry, which contains a whole batch of orders.",
            Query(total("le", _APPLY_BUCKETS), "{{le}}"),
            width=12,
        ),
        graph(
            "Matching time, quantiles",
            "s",
            "Per log entry, on the leader. Larger batches take longer, and other orders wait for them.",
            *match_quantiles,
            limits=above(0.01, 0.1),
            width=12,
        ),
    ]


def _books() -> list[dashboard.Panel]:
    def best(side: str) -> str:
        prices = of_leader(of_group("orderbook_best_price", PAIR, f'side="{side}"'))
        return greatest("namespace, group, pair", prices)

    def resting(metric: str) -> Query:
        return Query(greatest("namespace, group, pair, side", of_leader(of_group(metric, PAIR))), _BY_SIDE)

    return [
        graph(
            "Spread",
            "suffix:ticks",
            "Difference between the best ask and the best bid. Empty if one side of the book is empty.",
            Query(f"{best('ask')} - {best('bid')}", _BY_PAIR),
        ),
        graph(
            "Best prices",
            "suffix:ticks",
            "Best bid and ask in ticks. Select one pair to read this graph.",
            Query(best("bid"), _BY_PAIR + " bid"),
            Query(best("ask"), _BY_PAIR + " ask"),
        ),
        graph(
            "Depth",
            "count:lots",
            "Quantity of all resting orders, by side.",
            resting("orderbook_resting_quantity"),
        ),
        graph(
            "Resting orders",
            "count:orders",
            "Number of orders in the book. They need memory on every member, and make snapshots larger.",
            resting("orderbook_resting_orders"),
        ),
        graph(
            "Price levels",
            "count:levels",
            "Number of different prices with resting orders.",
            resting("orderbook_price_levels"),
        ),
        graph(
            "Traders",
            "count:traders",
            "Traders with orders, limits or balances. Metrics do not name single traders.",
            Query(greatest("namespace, group", of_leader(of_group("orderbook_traders"))), BY_GROUP),
        ),
    ]


def _stops() -> list[dashboard.Panel]:
    def kept(metric: str, name: str) -> Query:
        return Query(greatest("namespace, group", of_leader(of_group(metric))), f"{BY_GROUP} {name}")

    waiting = of_leader(of_group("orderbook_waiting_stops", PAIR))
    triggered = of_leader(rate(of_group("orderbook_triggered_stops_total", PAIR)))
    return [
        graph(
            "Waiting stops",
            "count:orders",
            "Stop, take-profit and trailing orders. They are not in the market data, but they need memory.",
            Query(greatest("namespace, group, pair", waiting), _BY_PAIR),
        ),
        graph(
            "Triggered stops",
            "count:orders/s",
            f"During a long cascade, the pair rejects new orders as pair_busy. {_FROM_LEADER}",
            Query(total("namespace, group, pair", triggered), _BY_PAIR),
        ),
        graph(
            "Finished orders",
            "count:kept",
            "Orders that can still be queried, and client order ids that stay reserved for two minutes.",
            kept("orderbook_finished_orders", "orders"),
            kept("orderbook_reserved_client_order_ids", "client order ids"),
        ),
    ]


def _mailboxes() -> list[dashboard.Panel]:
    def of_book(expression: str) -> Query:
        return Query(greatest("namespace, group", of_leader(expression)), BY_GROUP)

    return [
        graph(
            "Mailboxes",
            "count:mailboxes",
            "Each FIX session has one, also while it is logged out. A group can have 1,024.",
            of_book(of_group("orderbook_mailboxes")),
        ),
        graph(
            "Memory of mailboxes",
            "bytes",
            "Messages that can be sent again. It is normal that they fill a quarter of the book's limit.",
            of_book(of_group("orderbook_mailbox_bytes")),
        ),
        graph(
            "Messages dropped before they were sent",
            "count:messages/s",
            "A client is logged out or reads too slowly, and its mailbox is the largest. The client gets a notice.",
            of_book(rate(of_group("orderbook_mailbox_unsent_items_dropped_total"))),
        ),
    ]


def _rejections() -> list[dashboard.Panel]:
    def share(outcome: str) -> str:
        counted = of_leader(rate(of_group("orderbook_orders_total", PAIR, f'outcome=~"{outcome}"')))
        return total("namespace, group, pair", counted)

    rejections = of_leader(rate(of_group("orderbook_rejections_total")))
    return [
        graph(
            "Rejected commands by reason",
            "count:commands/s",
            f"Orders, cancellations, amendments and administrative commands of all pairs. {_FROM_LEADER}",
            Query(f"{total('namespace, group, reason', rejections)} > 0", BY_GROUP + " {{reason}}"),
            stacked=True,
            empty="none",
            width=12,
        ),
        graph(
            "Rejected share of orders",
            "percentunit",
            "By pair. The usual cause of a jump is a single client with wrong prices or without permission.",
            Query(f"{share('rejected')} / {share('accepted|rejected')}", _BY_PAIR),
            limits=above(0.05, 0.25),
            width=12,
        ),
    ]


def _transfers() -> list[dashboard.Panel]:
    def at_leader(metric: str) -> str:
        return greatest("namespace, group", of_leader(of_group(metric)))

    horizon = at_leader("orderbook_transfer_horizon_timestamp_seconds")
    return [
        graph(
            "Open withdrawals",
            "count:requests",
            "Requests that the wallet has neither settled nor voided. They grow while the archive is behind.",
            Query(at_leader("orderbook_open_withdrawals"), BY_GROUP),
        ),
        graph(
            "Memory for references",
            "percentunit",
            "At 100 % the group forgets the references of transfers before the end of reference_days.",
            Query(_part("orderbook_transfer_references", "orderbook_max_transfer_references", ""), BY_GROUP),
        ),
        graph(
            "Age of the horizon",
            "s",
            "A transfer with an older payment is rejected as transfer_too_old. 0 until a reference is forgotten.",
            Query(f"(time() - {horizon}) * sgn({horizon})", BY_GROUP),
        ),
    ]


def _part(size: str, most: str, labels: str) -> str:
    by = f"namespace, group{labels}"
    return f"{greatest(by, of_leader(of_group(size)))} / {greatest(by, of_leader(of_group(most)))}"


def _requests() -> list[dashboard.Panel]:
    return [
        graph(
            "Requests by outcome",
            "count:batches/s",
            "At the selected pods. Unavailable: not executed, clients retry. Outcome unknown: possibly executed.",
            Query(total("outcome", rate(of_member("orderbook_proposals_ended_total"))), "{{outcome}}"),
        ),
        graph(
            "Requests",
            "count:requests/s",
            "Batches of commands, and strong reads, at the selected pods.",
            Query(total("", rate(of_member("orderbook_proposals_total"))), "commands"),
            Query(total("", rate(of_member("orderbook_strong_reads_total"))), "strong reads"),
        ),
        graph(
            "Waiting requests",
            "bytes",
            "Size of the requests without an answer. It grows without a quorum, or if the group is overloaded.",
            Query(greatest("namespace, pod", of_member("orderbook_proposals_waiting_bytes")), "{{namespace}}/{{pod}}"),
            limits=above(16 << 20, 48 << 20),
        ),
        graph(
            "Sessions and idempotency keys",
            "count:kept",
            "Replicated state that prevents double execution when clients repeat requests.",
            Query(greatest("namespace, group", of_leader(of_group("orderbook_sessions"))), BY_GROUP + " sessions"),
            Query(greatest("namespace, group", of_leader(of_group("orderbook_idempotency_keys"))), BY_GROUP + " keys"),
            width=12,
        ),
        graph(
            "Memory for orders and stored results",
            "percentunit",
            "Used share of the limit. Towards 75 %, new orders of the largest traders are rejected. When stored "
            "results reach their limit, the oldest are deleted.",
            Query(_part("orderbook_book_bytes", "orderbook_book_max_bytes", ""), BY_GROUP + " open orders"),
            Query(
                _part("orderbook_stored_results_bytes", "orderbook_stored_results_max_bytes", ", kind"),
                BY_GROUP + " {{kind}}",
            ),
            limits=above(0.8, 0.95),
            width=12,
        ),
    ]
