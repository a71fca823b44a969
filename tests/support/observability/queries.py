"""Extract the PromQL queries of dashboard panels, annotations, alerts and recording rules."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from typing import Any, NamedTuple

from support.observability.rules import rules
from support.paths import ROOT

DASHBOARDS = sorted((ROOT / "charts/orderbook-operator/files/dashboards").glob("*.json"))
# Rates cover the whole scenario, so that its first events still count on a slow machine.
MACROS = {"__rate_interval": "5m", "__interval": "1s", "__interval_ms": "1000", "__range": "5m"}
_VARIABLE = re.compile(r"\$\{?(\w+)\}?")
_SELECTOR = re.compile(r"\b([a-z_][a-z0-9_:]*)\{([^}]*)\}")
_MATCHER = re.compile(r'(\w+)\s*(=~|!=|!~|=)\s*"([^"]*)"')
_METRIC = re.compile(r"(?<![:\w])orderbook_[a-z_]+(?![:\w])")
_COMPARISON = re.compile(r"(?<![=!<>])([<>]=?|==)\s+(?=[\d.(a-z])")


class Query(NamedTuple):
    """A query. ``where`` names its dashboard and panel, or its rule."""

    where: str
    expr: str


class Variable(NamedTuple):
    """A dashboard variable that gets its values from Prometheus."""

    where: str
    label: str
    series: str


def dashboards() -> Iterator[tuple[str, dict[str, Any]]]:
    for file in DASHBOARDS:
        yield file.stem, json.loads(file.read_text())


def of_panels() -> Iterator[Query]:
    """Yield the panel queries, with every variable set to "All"."""
    for name, document in dashboards():
        for panel in _panels(document):
            for target in panel.get("targets", []):
                yield Query(f"{name}: {panel['title']}: {target['refId']}", substituted(target["expr"]))


def of_annotations() -> Iterator[Query]:
    """Yield the annotation queries, changed to return data even if the event did not occur."""
    for name, document in dashboards():
        for annotation in document["annotations"]["list"]:
            if "expr" in annotation:
                yield Query(f"{name}: {annotation['name']}", with_bool(substituted(annotation["expr"])))


def of_alerts() -> Iterator[Query]:
    """Yield the alert queries, changed to return data even if the alert does not fire."""
    for rule in rules():
        if "alert" in rule:
            condition, *exception = rule["expr"].partition("unless on ")
            yield Query(f"{rule['alert']} ({rule['labels']['severity']})", with_bool(condition) + "".join(exception))


def of_records() -> Iterator[Query]:
    for rule in rules():
        if "record" in rule:
            yield Query(rule["record"], rule["expr"])


def of_variables() -> Iterator[Variable]:
    for name, document in dashboards():
        for variable in document["templating"]["list"]:
            if variable["type"] == "query":
                asked = re.fullmatch(r"label_values\((.+), *(\w+)\)", variable["query"])
                assert asked is not None, variable["query"]
                yield Variable(f"{name}: ${variable['name']}", asked[2], substituted(asked[1]))


def substituted(expr: str) -> str:
    """Expand macros and variables as Grafana does when every variable is set to "All"."""
    return _VARIABLE.sub(lambda found: MACROS.get(found[1], ".+"), expr)


def with_bool(expr: str) -> str:
    """Add ``bool`` to comparisons, so that they return 0 or 1 instead of filtering."""
    return _COMPARISON.sub(r"\1 bool ", expr)


def named_values(query: Query) -> Iterator[tuple[str, str, str]]:
    """Yield (metric, label, value) for each literal label value that the query selects."""
    for metric, matchers in _SELECTOR.findall(query.expr):
        for label, operator, values in _MATCHER.findall(matchers):
            if operator in ("=", "=~") and re.fullmatch(r"[\w.|]+", values) and values != ".+":
                yield from ((metric, label, value) for value in values.split("|"))


def metrics(query: Query) -> set[str]:
    return set(_METRIC.findall(re.sub(r'"[^"]*"', "", query.expr)))


def _panels(document: dict[str, Any]) -> Iterator[dict[str, Any]]:
    for panel in document["panels"]:
        yield panel
        yield from panel.get("panels", [])
