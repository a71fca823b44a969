"""Reading groups, and writing their status."""

from __future__ import annotations

from typing import Any

import pytest
import yaml

from orderbook_operator.api.resource import Condition, MemberStatus, OrderBookGroup, ResourceError, Status
from orderbook_operator.api.scalars import Duration, Quantity
from support.operator.refusals import LEGAL
from support.paths import ROOT

SAMPLES = ROOT / "k8s"


def group(spec: Any = LEGAL, status: dict[str, Any] | None = None, **metadata: Any) -> dict[str, Any]:
    return {
        "apiVersion": "orderbook.dev/v1alpha1",
        "kind": "OrderBookGroup",
        "metadata": {"name": "eth", "namespace": "trading", **metadata},
        "spec": spec,
        **({} if status is None else {"status": status}),
    }


def member(name: str, id: str) -> MemberStatus:
    return MemberStatus(name=name, id=id, role="voter", lag="none", version="0.1.0", zone="a")


FULL = Status(
    observed_generation=3,
    phase="Ready",
    conditions=(
        Condition(type="Ready", status="True", reason="Serves", last_transition_time="2026-01-01T00:00:00Z"),
        Condition(type="Paused", status="False", reason="Acts", last_transition_time="2026-01-01T00:00:00Z"),
    ),
    leader="eth-0",
    term=7,
    members=(member("eth-0", "17"), member("eth-1", "18")),
    ready="2/2",
    replicas=2,
    selector="orderbook.dev/group=eth",
    pairs=2,
    version=1,
    incarnation="0123456789abcdef" * 2,
    failed_template="8f2c",
)


def test_a_spec_that_names_only_pairs_gets_every_default() -> None:
    spec = OrderBookGroup.from_object(group({"pairs": LEGAL["pairs"]})).spec
    assert spec.replicas == 3
    assert spec.image is None
    assert [pair.name for pair in spec.pairs] == ["ETH/USDC", "BTC/USDC"]
    assert spec.storage.size == "4Gi"
    assert spec.storage.retention == "Retain"
    assert spec.auth.mode == "tokens"
    assert spec.tls.auto
    assert [spread.topology_key for spread in spec.scheduling.topology_spread_constraints] == [
        "topology.kubernetes.io/zone",
        "kubernetes.io/hostname",
    ]
    assert not spec.paused


def test_numbers_of_a_spec_are_parsed() -> None:
    changed = {**LEGAL, "raft": {"heartbeat": "1s500ms", "electionTimeout": "1m"}, "storage": {"size": "1.5Gi"}}
    spec = OrderBookGroup.from_object(group(changed)).spec
    assert spec.raft.heartbeat.seconds == 1.5
    assert spec.raft.election_timeout.milliseconds == 60_000
    assert spec.storage.size.number == 1.5 * 2**30
    assert spec.pairs[0].limits.max_price is None


@pytest.mark.parametrize(
    ("text", "milliseconds"), [("100ms", 100), ("1s", 1_000), ("1m30s", 90_000), ("2h", 7_200_000), ("1s1s", 2_000)]
)
def test_the_parts_of_a_duration_are_added(text: str, milliseconds: int) -> None:
    assert Duration.checked(text).milliseconds == milliseconds


@pytest.mark.parametrize("text", ["", "1", "ms", "1.5s", "1 s", "-1s", "1s ", "1234567s", "1s\n", "١s"])
def test_invalid_durations_are_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="duration"):
        Duration.checked(text)


@pytest.mark.parametrize(
    ("text", "number"),
    [("1Gi", 2**30), ("1G", 10**9), (5, 5), ("500m", 0.5), ("0.5", 0.5), ("1e3", 1_000), ("1E", 10**18)],
)
def test_quantities_are_parsed(text: str | int, number: float) -> None:
    assert Quantity.checked(text).number == number


@pytest.mark.parametrize("text", ["", "Gi", "1gi", "1 Gi", "NaN", "Infinity", "1e", "1_000", True, 1.5, None, "1Gi\n"])
def test_invalid_quantities_are_rejected(text: Any) -> None:
    with pytest.raises(ValueError, match="quantity"):
        Quantity.checked(text)


def test_unknown_fields_of_an_object_are_ignored() -> None:
    raw = group({**LEGAL, "shards": 4, "raft": {"leaseFactor": 2}}, {"phase": "Ready", "shards": 4}, managedFields=[{}])
    read = OrderBookGroup.from_object(raw)
    assert read.status.phase == "Ready"
    with pytest.raises(ResourceError, match=r"unknown field spec\.shards"):
        OrderBookGroup.from_object(raw, strict=True)


def test_unknown_values_in_the_status_are_ignored() -> None:
    status = {"phase": "Splendid", "term": 7, "conditions": [{"type": "Radiant"}], "members": "many", "leader": "eth-1"}
    read = OrderBookGroup.from_object(group(status=status))
    assert read.status == Status(term=7, leader="eth-1")
    assert OrderBookGroup.from_object({**group(), "status": "fine"}).status == Status()
    with pytest.raises(ResourceError, match=r"status\.phase = 'Splendid'"):
        OrderBookGroup.from_object(group(status=status), strict=True)


@pytest.mark.parametrize(
    ("spec", "retention"),
    [
        ({**LEGAL, "replicas": 4, "storage": {"retention": "Delete"}}, "Delete"),
        ({**LEGAL, "replicas": 4, "storage": {"retention": "Perhaps"}}, "Retain"),
        ({**LEGAL, "replicas": "many"}, "Retain"),
        ("three replicas", "Retain"),
        (None, "Retain"),
    ],
)
def test_a_group_with_an_invalid_spec_can_be_deleted(spec: Any, retention: str) -> None:
    raw = group(deletionTimestamp="2026-01-02T00:00:00Z")
    read = OrderBookGroup.from_object({**raw, "spec": spec})
    assert read.is_being_deleted and read.spec.storage.retention == retention


def test_metadata_is_parsed() -> None:
    read = OrderBookGroup.from_object(
        group(
            uid="5d2f",
            resourceVersion="41",
            generation=2,
            creationTimestamp="2026-01-01T00:00:00Z",
            deletionTimestamp="2026-01-02T00:00:00Z",
            annotations={"orderbook.dev/recover": "eth-0/17@00"},
            finalizers=["orderbook.dev/teardown"],
        )
    )
    assert (read.namespace, read.name, read.uid) == ("trading", "eth", "5d2f")
    assert read.metadata.generation == 2
    assert read.metadata.resource_version == "41"
    assert read.annotations == {"orderbook.dev/recover": "eth-0/17@00"}
    assert read.metadata.finalizers == ("orderbook.dev/teardown",)
    assert read.is_being_deleted
    assert not OrderBookGroup.from_object(group()).is_being_deleted


@pytest.mark.parametrize(
    ("raw", "message"),
    [
        ({}, "OrderBookGroup (no namespace)/(no name): is None None, not orderbook.dev/v1alpha1 OrderBookGroup"),
        ({**group(), "kind": "Pod"}, "trading/eth: is orderbook.dev/v1alpha1 Pod"),
        ({**group(), "spec": None}, "trading/eth: spec is missing"),
        (group("three replicas"), "trading/eth: spec = 'three replicas'"),
        (group({**LEGAL, "replicas": "3 of them"}), "trading/eth: spec.replicas = '3 of them'"),
    ],
)
def test_invalid_groups_are_rejected(raw: dict[str, Any], message: str) -> None:
    with pytest.raises(ResourceError) as refused:
        OrderBookGroup.from_object(raw)
    assert message in str(refused.value)


def test_groups_are_immutable() -> None:
    read = OrderBookGroup.from_object(group())
    with pytest.raises(ValueError, match="frozen"):
        read.spec.paused = True  # type: ignore[misc]


def test_a_status_is_unchanged_after_writing_and_reading() -> None:
    read = OrderBookGroup.from_object(group(status=FULL.to_dict()), strict=True)
    assert read.status == FULL
    ready = read.status.condition("Ready")
    assert ready is not None and ready.status == "True"
    assert read.status.condition("Degraded") is None


def test_missing_fields_of_a_status_are_null() -> None:
    document = Status(phase="Unavailable", replicas=3).to_dict()
    assert document["phase"] == "Unavailable"
    assert document["leader"] is None
    assert document["members"] == []
    assert document.keys() == FULL.to_dict().keys()


def test_a_status_is_valid_json() -> None:
    document = FULL.to_dict()
    assert document["conditions"][0] == {
        "type": "Ready",
        "status": "True",
        "reason": "Serves",
        "message": "",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }
    assert document["members"][0]["id"] == "17"
    assert document["observedGeneration"] == 3
    assert document["failedTemplate"] == "8f2c"


def test_two_members_can_have_the_same_name() -> None:
    both = Status(members=(member("eth-1", "18"), member("eth-1", "19")))
    assert [seen["id"] for seen in both.to_dict()["members"]] == ["18", "19"]
    with pytest.raises(ValueError, match="duplicate entry eth-1/18"):
        Status(members=(member("eth-1", "18"), member("eth-1", "18")))


@pytest.mark.parametrize("sample", sorted(file.name for file in SAMPLES.glob("orderbook*.yaml")))
def test_the_examples_are_valid(sample: str) -> None:
    raw = yaml.safe_load((SAMPLES / sample).read_text())
    raw["metadata"]["namespace"] = "trading"
    assert OrderBookGroup.from_object(raw, strict=True).spec.pairs
