"""Creates the CustomResourceDefinition of ``OrderBookGroup`` from the models.

Kubernetes accepts only structural schemas: without references, titles and ``anyOf`` with null. Fields that are empty by
default have no default in the schema, so that ``kubectl get -o yaml`` shows only what the user has set.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pydantic import BaseModel
from pydantic.fields import FieldInfo
from pydantic.json_schema import GenerateJsonSchema

from orderbook_operator.api.model import VALIDATIONS, Rule
from orderbook_operator.api.names import API_GROUP, API_VERSION, KIND, PLURAL
from orderbook_operator.api.resource import LONGEST_NAME, NAME_PATTERN, OrderBookGroup
from orderbook_operator.api.scalars import quantities

_INT32 = 2**31 - 1
_ORDER = (
    "description",
    "type",
    "format",
    "enum",
    "default",
    "properties",
    "required",
    "items",
    "additionalProperties",
)
_NAME = Rule(
    f"size(self.metadata.name) <= {LONGEST_NAME} && self.metadata.name.matches('{NAME_PATTERN}')",
    f"metadata.name must be at most {LONGEST_NAME} lower-case letters, digits and '-', starting with a letter and not"
    " ending with '-'",
)
# These rules read the status, so they belong to the whole resource.
_HAS_STARTED = "(has(oldSelf.status) && has(oldSelf.status.incarnation))"
_BOOTSTRAP = (
    Rule(
        f"{_HAS_STARTED} || has(self.spec.bootstrap) || !has(oldSelf.spec.bootstrap)",
        "bootstrap cannot be removed before the restore or promotion is complete; the group would start empty",
        path=".spec.bootstrap",
    ),
    Rule(
        f"!{_HAS_STARTED} || !has(self.spec.bootstrap) || !has(self.spec.bootstrap.restore)"
        " || !has(oldSelf.spec.bootstrap) || self.spec.bootstrap == oldSelf.spec.bootstrap",
        "the restore is complete; to restore another state, create another group",
        path=".spec.bootstrap",
    ),
    Rule(
        "!has(self.spec.bootstrap) || !has(self.spec.bootstrap.standby) || self.spec.bootstrap.standby.promote"
        " || !has(oldSelf.spec.bootstrap) || !has(oldSelf.spec.bootstrap.standby)"
        " || !oldSelf.spec.bootstrap.standby.promote || (has(oldSelf.status) && has(oldSelf.status.conditions)"
        " && oldSelf.status.conditions.exists(c, c.type == 'Promoted' && c.reason == 'PromotionRefused'))",
        "a promotion cannot be undone unless the condition Promoted has the reason PromotionRefused",
        path=".spec.bootstrap.standby.promote",
    ),
)


def _keeps_its_volumes(part: str) -> Rule:
    """Return the rule that the size of ``storage`` or ``history`` is not reduced below that of its claims.

    A size that the storage class or a quota has rejected can therefore be withdrawn. The status can be a moment old.
    If a claim has grown in that moment, it stays larger than the spec, which does no harm.
    """
    new, old, claimed = f"self.spec.{part}.size", f"oldSelf.spec.{part}.size", f"oldSelf.status.{part}Size"
    return Rule(
        f"!has(self.spec.{part}) || !has(oldSelf.spec.{part}) || !has(oldSelf.status) || !has({claimed})"
        f" || !({quantities(new, old)} && isQuantity({claimed}))"
        f" || quantity(string({new})).compareTo(quantity(string({old}))) >= 0"
        f" || quantity(string({new})).compareTo(quantity({claimed})) >= 0",
        f"{part}.size cannot be reduced below status.{part}Size, because a volume cannot shrink",
        path=f".spec.{part}.size",
    )


def crd() -> dict[str, Any]:
    """Return the complete manifest."""
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{PLURAL}.{API_GROUP}"},
        "spec": {
            "group": API_GROUP,
            "scope": "Namespaced",
            "names": {
                "kind": KIND,
                "listKind": f"{KIND}List",
                "plural": PLURAL,
                "singular": KIND.lower(),
                "shortNames": ["obg"],
                "categories": ["orderbook"],
            },
            "versions": [
                {
                    "name": API_VERSION,
                    "served": True,
                    "storage": True,
                    "additionalPrinterColumns": _columns(),
                    "subresources": {
                        "status": {},
                        "scale": {
                            "specReplicasPath": ".spec.replicas",
                            "statusReplicasPath": ".status.replicas",
                            "labelSelectorPath": ".status.selector",
                        },
                    },
                    "schema": {"openAPIV3Schema": schema()},
                }
            ],
        },
    }


def schema() -> dict[str, Any]:
    """Return the schema of the resource. The API server adds the schema of the metadata."""
    document = structural(OrderBookGroup)
    document["properties"] = {
        "apiVersion": {"type": "string", "description": f"API version of the resource: {API_GROUP}/{API_VERSION}."},
        "kind": {"type": "string", "description": f"Kind of the resource: {KIND}."},
        "metadata": {"type": "object"},
        "spec": document["properties"]["spec"],
        "status": document["properties"]["status"],
    }
    document["required"] = ["spec"]
    rules = (_NAME, *_BOOTSTRAP, _keeps_its_volumes("storage"), _keeps_its_volumes("history"))
    document[VALIDATIONS] = [rule.document() for rule in rules]
    return document


def _columns() -> list[dict[str, Any]]:
    """Return the columns of ``kubectl get obg``. Those with priority 1 are shown only with ``-o wide``."""

    def column(name: str, path: str, description: str, type: str = "string", priority: int = 0) -> dict[str, Any]:
        return {"name": name, "type": type, "jsonPath": path, "description": description, "priority": priority}

    quorate = '.status.conditions[?(@.type=="Quorate")].status'
    return [
        column("Ready", ".status.ready", "Ready voters, and desired number"),
        column("Status", ".status.phase", "Summary of the conditions"),
        column("Leader", ".status.leader", "Name of the leader"),
        column("Quorate", quorate, "Whether a quorum has confirmed the leader", priority=1),
        column("Pairs", ".status.pairs", "Number of trading pairs", "integer", priority=1),
        column("Version", ".status.version", "Version of the matching rules", "integer", priority=1),
        column("Term", ".status.term", "Raft term", "integer", priority=1),
        column("Age", ".metadata.creationTimestamp", "Age of the resource", "date"),
    ]


# --- structural schemas -----------------------------------------------------------------------------------------------


def structural(model: type[BaseModel]) -> dict[str, Any]:
    """Return the structural schema of a model. Raises ValueError if a part has none."""
    document = model.model_json_schema(by_alias=True, schema_generator=_Generator)
    definitions: dict[str, Any] = document.pop("$defs", {})
    return _structural(document, definitions, model.__name__)


def to_manifest(value: Any) -> Any:
    """Convert a value to JSON as in a manifest, without empty defaults."""
    if isinstance(value, BaseModel):
        fields = type(value).model_fields
        present = {field.alias or name: (field, getattr(value, name)) for name, field in fields.items()}
        return {alias: to_manifest(item) for alias, (field, item) in present.items() if not _is_left_out(field, item)}
    if isinstance(value, tuple):
        return [to_manifest(item) for item in value]
    return str(value) if isinstance(value, str) else value


def _is_left_out(field: FieldInfo, value: Any) -> bool:
    empty = value is None or to_manifest(value) in ("", [], {})
    return empty and not field.is_required() and value == field.get_default(call_default_factory=True)


class _Generator(GenerateJsonSchema):
    def encode_default(self, dft: Any) -> Any:
        return to_manifest(dft)


def _structural(node: Mapping[str, Any], definitions: Mapping[str, Any], path: str) -> dict[str, Any]:
    node = _resolved(node, definitions)
    if "anyOf" in node and "x-kubernetes-int-or-string" not in node:
        raise ValueError(f"{path}: {node['anyOf']} has no structural form")
    schema = {key: value for key, value in node.items() if key not in ("title", "additionalProperties")}
    if schema.get("default", "") in (None, "", [], {}):
        schema.pop("default", None)
    if "description" in schema:
        schema["description"] = " ".join(schema["description"].split())
    if schema.get("type") == "integer" and "format" not in schema:
        schema["format"] = "int32" if schema.get("maximum", _INT32) <= _INT32 else "int64"
    if "properties" in node:
        schema["properties"] = {
            name: _structural(child, definitions, f"{path}.{name}") for name, child in node["properties"].items()
        }
    elif isinstance(node.get("additionalProperties"), Mapping):
        schema["additionalProperties"] = _structural(node["additionalProperties"], definitions, f"{path}.*")
    if "items" in node:
        schema["items"] = _structural(node["items"], definitions, f"{path}[]")
    return {key: schema[key] for key in (*(k for k in _ORDER if k in schema), *(k for k in schema if k not in _ORDER))}


def _resolved(node: Mapping[str, Any], definitions: Mapping[str, Any]) -> dict[str, Any]:
    """Resolve references, and reduce ``X | None`` to X. Other keys of the node take precedence."""
    beside = {key: value for key, value in node.items() if key not in ("$ref", "anyOf")}
    if "$ref" in node:
        return {**_resolved(definitions[node["$ref"].removeprefix("#/$defs/")], definitions), **beside}
    choices = [choice for choice in node.get("anyOf", ()) if choice.get("type") != "null"]
    if len(choices) == 1:
        return {**_resolved(choices[0], definitions), **beside}
    return dict(node)
