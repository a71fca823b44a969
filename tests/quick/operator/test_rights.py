"""The operator has exactly the permissions that it uses."""

from __future__ import annotations

from collections import defaultdict

import yaml

from orderbook_operator.api import names
from orderbook_operator.controller import cluster as c
from orderbook_operator.controller.observe import OWNED_KINDS
from orderbook_operator.controller.watches import WATCHED
from support.paths import ROOT

OPERATOR = ROOT / "k8s" / "operator.yaml"  # generated from the chart
WATCHES = {kind.plural: {"list", "watch"} for kind in WATCHED}

READ_AS_OURS = {"list", "get"}  # by label, and by name to detect objects of other owners
MADE_AND_REMOVED = {"create", "patch", "delete"}  # an apply is a patch
USED: dict[str, set[str]] = {
    **{kind.plural: READ_AS_OURS | MADE_AND_REMOVED for kind in (*OWNED_KINDS, c.SERVICE_MONITOR)},
    c.GROUP.plural: {"get", "list", "patch"},  # the finalizer
    f"{c.GROUP.plural}/status": {"patch"},
    f"{c.GROUP.plural}/finalizers": {"update"},  # required for owner references with blockOwnerDeletion
    c.POD.plural: {"list", "delete"},
    f"{c.POD.plural}/eviction": {"create"},
    c.CLAIM.plural: {"get", "list", "create", "patch", "delete"},  # it creates that of the history
    c.REVISION.plural: {"list"},
    c.SECRET.plural: {"get", "create", "update", "delete"},
    c.EVENT.plural: {"get", "list", "create", "patch"},
}


def granted(role: str) -> dict[str, set[str]]:
    found: dict[str, set[str]] = defaultdict(set)
    for item in yaml.safe_load_all(OPERATOR.read_text()):
        if item and item["kind"] in ("Role", "ClusterRole") and item["metadata"]["name"] == role:
            for rule in item["rules"]:
                for resource in rule["resources"]:
                    found[resource] |= set(rule["verbs"])
    return dict(found)


def test_permissions_in_a_namespace_with_groups() -> None:
    assert granted(names.NAMESPACE_ROLE) == {
        plural: USED.get(plural, set()) | WATCHES.get(plural, set()) for plural in USED.keys() | WATCHES.keys()
    }


def test_permissions_in_all_namespaces() -> None:
    assert granted(names.ROLE_BINDING) == WATCHES | {
        c.GROUP.plural: {"watch", "list", "get", "patch"},  # the finalizer, also in a terminating namespace
        f"{c.GROUP.plural}/status": {"patch"},
        c.SERVICE_ACCOUNT.plural: {"watch", "list", "get"},  # to find out whether another operator exists
        c.ROLE_BINDING.plural: {"get", "create", "patch", "delete"},
        "clusterroles": {"bind"},
    }


def test_permissions_for_the_lease_nodes_and_volumes() -> None:
    assert granted("orderbook-operator-lease") == {c.LEASE.plural: {"get", "create", "update"}}
    assert granted("orderbook-operator-orderbook-system-nodes") == {
        c.NODE.plural: {"get"},
        c.VOLUME.plural: {"get"},
    }
