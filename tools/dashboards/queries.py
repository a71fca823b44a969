"""Building blocks for PromQL."""

from __future__ import annotations

from typing import NamedTuple

GROUP = 'namespace=~"$namespace", group=~"$group"'
POD = 'pod=~"$pod"'
PAIR = 'pair=~"$pair"'
BY_GROUP = "{{namespace}}/{{group}}"
BY_POD = "{{namespace}}/{{pod}}"

_LEADER = f'orderbook_raft_role{{{GROUP}, role="leader"}} == 1'


class Query(NamedTuple):
    """An expression, and a template over the labels for the names of its series."""

    expr: str
    legend: str


def of_group(metric: str, *matchers: str) -> str:
    """Select the series of all members of the selected groups."""
    return f"{metric}{{{', '.join((GROUP, *matchers))}}}"


def of_member(metric: str, *matchers: str) -> str:
    """Select the series of the selected members."""
    return of_group(metric, POD, *matchers)


def of_leader(series: str) -> str:
    """Keep only the series of leaders, which count for their group."""
    return f"{series} and on (namespace, group, pod) ({_LEADER})"


def rate(counter: str) -> str:
    """Return the increase of a counter per second."""
    return f"rate({counter}[$__rate_interval])"


def increase(counter: str, window: str = "$__rate_interval") -> str:
    """Return the increase of a counter within ``window``."""
    return f"increase({counter}[{window}])"


def slope(gauge: str) -> str:
    """Return the increase of a gauge per second, for example of a log index."""
    return f"deriv({gauge}[$__rate_interval])"


def total(labels: str, expr: str) -> str:
    """Sum by ``labels``, a comma-separated list, or to one number if it is empty."""
    return f"sum by ({labels}) ({expr})" if labels else f"sum({expr})"


def greatest(labels: str, expr: str) -> str:
    """Return the maximum by ``labels``."""
    return f"max by ({labels}) ({expr})" if labels else f"max({expr})"


def quantile(share: float, buckets: str, labels: str = "") -> str:
    """Return a quantile of a histogram, by ``labels``. ``share`` is between 0 and 1."""
    by = f"le, {labels}" if labels else "le"
    return f"histogram_quantile({share:g}, {total(by, rate(buckets))})"


def encoded(metric: str, label: str, values: tuple[str, ...], labels: str) -> str:
    """Return the position of the current one of ``values``, starting with 1. The metric is 1 for the current value."""
    numbers = " or ".join(
        of_member(metric, f'{label}="{value}"') + f" * {number}" for number, value in enumerate(values, start=1)
    )
    return total(labels, numbers)
