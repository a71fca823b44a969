"""The pages about what an administrator sets and observes: configuration, custom resource, chart, metrics, alerts."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator
from functools import cache
from typing import Any

import yaml

from orderbook.server.api import meanings
from orderbook.server.configuration import ENVIRONMENT_PREFIX, NodeConfiguration
from orderbook.server.metrics.exposition import FAMILIES
from orderbook_operator.api.crd import crd
from orderbook_operator.controller.metrics import Metrics
from raftgroup.groups.state.settings import ALLOWED, Settings
from tools.generators import ROOT
from tools.generators.markdown import FIELDS, Row, Schema, code, field, nested_fields, page, prose, sentence, table

CHART = ROOT / "charts" / "orderbook-operator"
_UNITS = {  # of metrics, by the end of the name
    "timestamp_seconds": "seconds since 1970",
    "seconds": "seconds",
    "bytes|bytes_in|bytes_out": "bytes",
    "quantity": "lots",
    "price": "ticks",
    "index": "log index",
    "entries": "entries",
    "ready|full|stalled|role|phase|leader|active|leading|pending|standby|demoted|fenced|forced": "0 or 1",
    "ratio": "0 to 1",
    "info": "1",
}


def configuration() -> str:
    schema = NodeConfiguration.model_json_schema()
    blocks = ["## General", table(FIELDS, _keys(schema, ""))]
    for name, child in schema["properties"].items():
        if "$ref" in child:
            section = schema["$defs"][child["$ref"].rpartition("/")[2]]
            blocks += [f"## {name}", prose(section.get("description")), table(FIELDS, _keys(section, name + "."))]
    return page(
        "Configuration",
        "node/orderbook/server/configuration.py",
        "[`orderbook node`](commands.md#orderbook-node) takes each key from its option, else from its environment "
        "variable, else from the TOML file of `--config`. In a variable, commas separate the items of a list. An "
        "unknown key is an error. Sizes are in bytes.",
        *blocks,
        "## Settings of the group",
        "These settings are part of the replicated state, so they are not keys of a node. Change them with "
        "[`orderbook admin configuration`](commands.md#orderbook-admin-configuration).",
        table(FIELDS, map(_setting, Settings._fields)),
    )


def _keys(section: Schema, prefix: str) -> Iterator[Row]:
    for name, key in section["properties"].items():
        if "$ref" not in key:
            schema = key | key.get("anyOf", [{}])[0]  # TOML has no null
            shown, *rest = field(prefix + name, schema, required=name in section.get("required", ()))
            yield f"{shown}<br>`{ENVIRONMENT_PREFIX}{(prefix + name).upper().replace('.', '__')}`", *rest


def _setting(name: str) -> Row:
    low, high = ALLOWED[name]
    schema = {"type": "integer", "minimum": low, "maximum": high, "default": getattr(Settings(), name)}
    return field(name, schema | {"description": meanings.description("GroupSettings", name, {})}, required=False)


@cache
def definition() -> str:
    """Return the manifest of the CRD."""
    separate = json.loads(json.dumps(crd()))  # without shared objects, which YAML would write as aliases
    body: str = yaml.safe_dump(separate, sort_keys=False, width=120, allow_unicode=True)
    return (
        "# Generated from operator/orderbook_operator by `make generate`. Edit the models there, not this file.\n"
        + body
    )


def resource() -> str:
    spec = crd()["spec"]
    [version] = spec["versions"]
    schema = version["schema"]["openAPIV3Schema"]
    blocks = []
    for part in "spec", "status":
        whole = schema["properties"][part]
        large = {name: one for name, one in whole["properties"].items() if "properties" in one.get("items", one)}
        small = {name: one for name, one in whole["properties"].items() if name not in large}
        blocks += [f"## {part}", prose(whole.get("description"))]
        blocks.append(table(FIELDS, nested_fields(whole | {"properties": small})))
        for name, child in large.items():
            blocks += [f"### {part}.{name}", prose(child.get("description"))]
            blocks.append("Each item of the list has these fields:" if "items" in child else "")
            blocks.append(table(FIELDS, nested_fields(child.get("items", child))))
    return page(
        "Custom resource",
        "operator/orderbook_operator/api",
        f"`apiVersion: {spec['group']}/{version['name']}`, `kind: {spec['names']['kind']}`, short name "
        f"{code(spec['names']['shortNames'])}. `kubectl explain` shows the same descriptions. "
        "[k8s/orderbook-full.yaml](../../k8s/orderbook-full.yaml) is a large example.",
        prose(schema["description"]),
        *blocks,
    )


def chart() -> str:
    schema = json.loads((CHART / "values.schema.json").read_text())

    def with_defaults(node: Schema, value: Any) -> Schema:
        node = schema["definitions"][node["$ref"].rpartition("/")[2]] | node if "$ref" in node else node
        result = {key: part for key, part in node.items() if key != "$ref"} | {"default": value}
        if "properties" in node:
            children = node["properties"].items()
            result["properties"] = {name: with_defaults(child, value.get(name)) for name, child in children}
        return result

    values = with_defaults(schema, yaml.safe_load((CHART / "values.yaml").read_text()))
    return page(
        "Chart values",
        "charts/orderbook-operator/values.schema.json and values.yaml",
        "The values of the Helm chart `orderbook-operator`. Helm rejects unknown ones. The chart installs the "
        "operator; the settings of a group are in its [custom resource](resource.md).",
        table(FIELDS, nested_fields(values)),
    )


def metrics() -> str:
    of_operator = [
        _metric(one.name, one.type, {key: None for row in one.samples for key in row.labels}, one.documentation)
        for one in Metrics().registry.collect()
        if one.name.startswith("orderbook_")
    ]
    return page(
        "Metrics",
        "node/orderbook/server/metrics and operator/orderbook_operator/controller/metrics.py",
        "Nodes and the operator serve `/metrics` on their ports for probes. A histogram has the series `_bucket` "
        "(with the label `le`), `_sum` and `_count`. The standard metrics `process_*` and `python_*` are also there.",
        "## Node",
        table(("metric", "description"), sorted(_metric(one.name, one.kind, one.labels, one.text) for one in FAMILIES)),
        "## Operator",
        table(("metric", "description"), sorted(of_operator)),
    )


def _metric(name: str, kind: str, labels: Iterable[str], text: str) -> Row:
    unit = next((unit for ending, unit in _UNITS.items() if re.search(f"_({ending})$", name)), "count")
    shown = code(label for label in labels if label != "le")
    description = f"{sentence(text)}<br>{kind.capitalize()}; {unit}." + (f" Labels: {shown}." if shown else "")
    return f"`{name}{'_total' if kind == 'counter' else ''}`", description


def alerts() -> str:
    files = sorted((CHART / "files" / "rules").glob("*.yaml"))
    rules = [rule for file in files for group in yaml.safe_load(file.read_text())["groups"] for rule in group["rules"]]
    return page(
        "Alerts",
        "charts/orderbook-operator/files/rules",
        "Each name leads to its runbook. The expressions are in "
        + " and ".join(f"[{file.name}](../../{file.relative_to(ROOT).as_posix()})" for file in files)
        + ".",
        table(("alert", "severity", "fires while"), (_alert(rule) for rule in rules if "alert" in rule)),
    )


def _alert(rule: Schema) -> Row:
    notes = rule["annotations"]
    summary = re.sub(r"\{\{ \$(?:labels\.)?(\w+)[^}]*\}\}", r"*\1*", notes["summary"])
    delay = f", after {rule['for']}" if "for" in rule else ""
    return (
        f"[{rule['alert']}](../{notes['runbook_url'].removeprefix('docs/')})",
        rule["labels"]["severity"] + delay,
        summary,
    )
