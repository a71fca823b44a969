"""Compares objects with their manifests, and removes changes of others. Pure.

The comparison has three parts and does not depend on the defaults of the API server:

1. Missing or changed values. The manifest must be contained in the object. Maps are compared by key, lists by the
   fields that identify their items in Kubernetes or else by position, and quantities by value. The rules of a
   NetworkPolicy must be equal, because ``managedFields`` does not show their parts, and each part restricts them.
2. Obsolete fields: those in the operator's entry of ``managedFields`` that the manifest no longer has.
3. Fields below ``spec`` that other managers have added. Entries of the operator from other operations, such as a POST,
   are treated in the same way.

An apply repairs 1 and 2. For 3, the entries of the other managers must first be merged into that of the operator
(``reclaimed``), because an apply removes only fields that its manager owned before.

If an admission webhook changes a value, an apply cannot repair it. Such differences are ignored while both values stay
the same.

Changes outside ``spec`` are allowed: the status, and additional labels, annotations and finalizers.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

from kubernetes.utils.quantity import parse_quantity

from orderbook_operator.api.names import FIELD_MANAGER
from orderbook_operator.api.objects import Difference, Manifest

# Fields that identify the items of lists. Other lists are compared by position.
_KEYS: Mapping[str, tuple[str, ...]] = {
    "containers": ("name",),
    "env": ("name",),
    "imagePullSecrets": ("name",),
    "ownerReferences": ("uid",),
    "ports": ("containerPort", "port", "protocol"),
    "topologySpreadConstraints": ("topologyKey", "whenUnsatisfiable"),
    "volumeMounts": ("mountPath",),
    "volumes": ("name",),
}
_ATOMIC_BELOW = ("volumeClaimTemplates",)  # lists inside these are compared by position
_POLICY_RULES = (("spec", "ingress"), ("spec", "egress"))
_QUANTITIES_BELOW = ("requests", "limits")

Path = tuple[str, ...]


class Drift(NamedTuple):
    """``fields`` are the paths that differ, such as ``spec.template.spec.containers[node].image``. The fields of
    ``foreign_managers`` must be reclaimed before an apply."""

    fields: tuple[str, ...]
    foreign_managers: tuple[str, ...]


def drift(desired: Manifest, live: Manifest, webhook_changes: frozenset[Difference] = frozenset()) -> Drift | None:
    """Return the difference between an object and its manifest, or None. ``webhook_changes`` are ignored."""
    entries = live.get("metadata", {}).get("managedFields", ())
    ours = [entry for entry in entries if _is_ours(entry)]
    others = {_manager(entry): tuple(_fields_of(entry)) for entry in entries if not _is_ours(entry)}
    left_behind = (path for entry in ours for path in _left_behind(entry.get("fieldsV1", {}), desired, ()))
    missing = (one.field for one in differences(desired, live) - webhook_changes)
    fields = {*missing, *left_behind, *(path for owned in others.values() for path in owned)}
    managers = tuple(sorted(manager for manager, owned in others.items() if owned))
    return Drift(tuple(sorted(fields)), managers) if fields else None


def differences(desired: Manifest, live: Manifest) -> frozenset[Difference]:
    """Return the missing and changed values."""
    return frozenset(_missing(desired, live, ()))


def is_foreign(entry: Mapping[str, Any]) -> bool:
    """Return whether an entry of ``managedFields`` contains fields that must be reclaimed."""
    return not _is_ours(entry) and any(True for _ in _fields_of(entry))


def _is_ours(entry: Mapping[str, Any]) -> bool:
    return (entry.get("manager"), entry.get("operation"), entry.get("subresource", "")) == (FIELD_MANAGER, "Apply", "")


def _manager(entry: Mapping[str, Any]) -> str:
    by = f"{entry.get('manager', 'unknown')} ({entry.get('operation', 'Update')})"
    return f"{by}/{entry['subresource']}" if entry.get("subresource") else by


# --- values -----------------------------------------------------------------------------------------------------------


def _missing(desired: Any, live: Any, path: Path) -> Iterator[Difference]:
    if path in _POLICY_RULES:
        if (whole := _difference(path, desired, live)).wanted != whole.found:
            yield whole
    elif isinstance(desired, Mapping) and isinstance(live, Mapping):
        for key, value in desired.items():
            if key in live:
                yield from _missing(value, live[key], (*path, key))
            else:
                yield _difference((*path, key), value, None)
    elif isinstance(desired, list | tuple) and isinstance(live, list | tuple):
        yield from _missing_items(desired, live, path)
    elif not _is_same(desired, live, path):
        yield _difference(path, desired, live)


def _missing_items(desired: Sequence[Any], live: Sequence[Any], path: Path) -> Iterator[Difference]:
    keys = _keys_of(path)
    if not keys:
        if len(desired) != len(live):
            yield _difference(path, desired, live)
            return
        for position, (wanted, found) in enumerate(zip(desired, live, strict=True)):
            yield from _missing(wanted, found, (*path, f"[{position}]"))
        return
    for wanted in desired:
        named = {key: wanted[key] for key in keys if key in wanted}
        found = next((item for item in live if named.items() <= item.items()), None)
        here = (*path, f"[{', '.join(str(value) for value in named.values())}]")
        if found is None:
            yield _difference(here, wanted, None)
        else:
            yield from _missing(wanted, found, here)


def _difference(path: Path, wanted: Any, found: Any) -> Difference:
    return Difference(_dotted(path), json.dumps(wanted, sort_keys=True), json.dumps(found, sort_keys=True))


def _keys_of(path: Path) -> tuple[str, ...]:
    if not path or any(part in _ATOMIC_BELOW for part in path):
        return ()
    return _KEYS.get(path[-1], ())


def _is_same(desired: Any, live: Any, path: Path) -> bool:
    if isinstance(desired, bool) is not isinstance(live, bool):
        return False
    if desired == live:
        return True
    if not any(part in _QUANTITIES_BELOW for part in path):
        return False
    try:
        return bool(parse_quantity(desired) == parse_quantity(live))
    except ValueError:
        return False


def _dotted(path: Path) -> str:
    return ".".join(path).replace(".[", "[")


# --- owners of fields -------------------------------------------------------------------------------------------------


def _fields_of(entry: Mapping[str, Any]) -> Iterator[str]:
    """Yield the fields below ``spec`` in an entry, except for the status."""
    if entry.get("subresource") == "status":
        return
    spec = entry.get("fieldsV1", {}).get("f:spec")
    if spec is not None:
        yield from _leaves(spec, ("spec",))


def _leaves(fields: Mapping[str, Any], path: Path) -> Iterator[str]:
    below = {key: value for key, value in fields.items() if key != "."}
    if not below:
        yield _dotted(path)
    for key, value in below.items():
        yield from _leaves(value, (*path, _readable(key)))


def _left_behind(fields: Mapping[str, Any], desired: Any, path: Path) -> Iterator[str]:
    """Yield the paths in the operator's entry that the manifest does not have."""
    for key, below in fields.items():
        if key == ".":
            continue
        found, value = _follow(key, desired)
        if found:
            yield from _left_behind(below, value, (*path, _readable(key)))
        else:
            yield _dotted((*path, _readable(key)))


def _follow(key: str, desired: Any) -> tuple[bool, Any]:
    """Follow one step of a path: ``f:<field>``, ``k:<keys>``, ``v:<value>`` or ``i:<position>``."""
    kind, _, rest = key.partition(":")
    if kind == "f" and isinstance(desired, Mapping):
        return rest in desired, desired.get(rest)
    if not isinstance(desired, list | tuple):
        return False, None
    if kind == "k":
        keys = json.loads(rest)
        items = (item for item in desired if isinstance(item, Mapping) and _has_keys(item, keys))
    elif kind == "v":
        items = (item for item in desired if item == json.loads(rest))
    else:
        items = (item for position, item in enumerate(desired) if kind == "i" and position == int(rest))
    found = next(items, None)
    return found is not None, found


def _has_keys(item: Mapping[str, Any], keys: Mapping[str, Any]) -> bool:
    """Return whether an item has these keys. A missing protocol is TCP."""
    return all(item.get(key, "TCP" if key == "protocol" else None) == value for key, value in keys.items())


def _readable(key: str) -> str:
    kind, _, rest = key.partition(":")
    if kind == "f":
        return rest
    value = json.loads(rest)
    return f"[{', '.join(str(part) for part in value.values()) if isinstance(value, dict) else value}]"


def reclaimed(entries: Iterable[Manifest], api_version: str) -> list[Manifest]:
    """Return the entries, with those of the operator and unwanted ones merged into one ``Apply`` entry."""
    merged: dict[str, Any] = {}
    kept: list[Manifest] = []
    for entry in entries:
        is_ours = entry.get("manager") == FIELD_MANAGER and not entry.get("subresource")
        if is_ours or is_foreign(entry):
            _merge(merged, entry.get("fieldsV1") or {})
        else:
            kept.append(entry)
    if not merged:
        return kept
    own = {
        "manager": FIELD_MANAGER,
        "operation": "Apply",
        "apiVersion": api_version,
        "fieldsType": "FieldsV1",
        "fieldsV1": merged,
    }
    return [own, *kept]


def _merge(into: dict[str, Any], fields: Mapping[str, Any]) -> None:
    """Merge a tree of field names into another one."""
    for name, below in fields.items():
        _merge(into.setdefault(name, {}), below)
