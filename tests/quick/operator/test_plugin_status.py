"""The output of ``status``, from the resource and the nodes."""

from __future__ import annotations

from typing import Any

import pytest

from orderbook_operator.api.resource import OrderBookGroup, Status
from orderbook_operator.plugin import status
from orderbook_operator.policy.observation import ObservedPod
from support.operator.resources import group


def node(name: str, id: str, role: str = "follower", term: int = 3, **changes: Any) -> dict[str, Any]:
    """Return an answer to /v1/group."""
    document = {"name": name, "id": id, "role": role, "term": term, "applied": 9, "online": True, "phase": "member"}
    return {**document, "waits_for": "", "configuration": {"members": []}, **changes}


def leading(name: str, id: str, members: dict[str, tuple[str, str, int]], term: int = 3) -> dict[str, Any]:
    """``members``: name -> (id, role, lag)."""
    rows = [
        {"name": member, "id": of, "role": role, "lag": lag, "leader": member == name}
        for member, (of, role, lag) in members.items()
    ]
    return node(name, id, "leader", term, configuration={"members": rows})


def pod(name: str, **changes: Any) -> ObservedPod:
    values: dict[str, Any] = {"ready": True, "running": True, "node": "machine-1", "zone": "zone-1", **changes}
    return ObservedPod(name, f"uid-{name}", int(name[-1]), "", "", 0.0, **values)


def resource(*members: tuple[str, str, str], **status: Any) -> OrderBookGroup:
    rows = [
        {"name": name, "id": id, "role": role, "lag": "none", "version": "1.2", "zone": "zone-9"}
        for name, id, role in members
    ]
    return group().model_copy(update={"status": Status.model_validate({"members": rows, **status})})


def test_members_and_lags_are_read_from_the_leader() -> None:
    documents = {
        "eth-0": leading("eth-0", "1", {"eth-0": ("1", "voter", 0), "eth-1": ("2", "voter", 7)}),
        "eth-1": node("eth-1", "2", applied=2),
    }
    rows = status.member_rows(resource(("eth-0", "1", "voter")), [pod("eth-0"), pod("eth-1")], documents)
    assert [(row.name, row.role, row.lag, row.applied) for row in rows] == [
        ("eth-0", "leader", 0, 9),
        ("eth-1", "voter", 7, 2),
    ]
    assert [(row.version, row.zone) for row in rows] == [("1.2", "zone-9"), ("", "zone-1")]


def test_of_two_leaders_the_one_with_the_higher_term_is_used() -> None:
    documents = {"eth-0": leading("eth-0", "1", {}, term=4), "eth-1": leading("eth-1", "2", {}, term=5)}
    leader = status.leader_of(documents)
    assert leader is not None and leader["name"] == "eth-1"


def test_without_a_leader_the_members_of_the_status_are_shown() -> None:
    rows = status.member_rows(resource(("eth-1", "2", "voter"), ("eth-0", "1", "leader")), [], {})
    assert [(row.name, row.role, row.lag, row.phase) for row in rows] == [
        ("eth-0", "leader", None, "no pod"),
        ("eth-1", "voter", None, "no pod"),
    ]


@pytest.mark.parametrize(
    ("document", "found", "phase"),
    [
        (node("eth-0", "1"), pod("eth-0"), "online"),
        (node("eth-0", "1", online=False), pod("eth-0"), "member"),
        (node("eth-0", "1", online=False, waits_for="eth-2"), pod("eth-0"), "eth-2"),
        (node("eth-0", "5"), pod("eth-0"), "its pod has another member, 5"),
        (None, pod("eth-0", waiting="ImagePullBackOff"), "ImagePullBackOff"),
        (None, pod("eth-0", terminating=True), "terminating"),
        (None, pod("eth-0"), "no answer"),
        (None, None, "no pod"),
    ],
)
def test_the_phase_of_a_member(document: dict[str, Any] | None, found: ObservedPod | None, phase: str) -> None:
    documents = {"eth-0": document} if document else {}
    [row] = status.member_rows(resource(("eth-0", "1", "voter")), [found] if found else [], documents)
    assert row.phase == phase
    assert row.applied == (9 if document and document["id"] == "1" else None)


def test_members_are_ordered_by_ordinal() -> None:
    members = [(f"eth-{ordinal}", str(ordinal), "voter") for ordinal in (10, 2, 0)]
    assert [row.name for row in status.member_rows(resource(*members), [], {})] == ["eth-0", "eth-2", "eth-10"]


@pytest.mark.parametrize(("generation", "observed", "ready"), [(1, 1, True), (2, 1, False)])
def test_ready_applies_to_the_newest_spec(generation: int, observed: int, ready: bool) -> None:
    condition = {"type": "Ready", "status": "True", "reason": "R", "lastTransitionTime": "2026-01-01T00:00:00Z"}
    seen = resource(conditions=[condition], observedGeneration=observed)
    seen = seen.model_copy(update={"metadata": seen.metadata.model_copy(update={"generation": generation})})
    assert status.is_ready(seen) is ready


def test_a_group_without_a_status_is_explained() -> None:
    assert "not processed by an operator yet, 0/3 ready, no known leader" in status.summary_line(group(), None)


@pytest.mark.parametrize(
    ("seconds", "output"), [(0, "0s"), (119, "119s"), (120, "2m"), (7199, "119m"), (7200, "2h"), (172800, "2d")]
)
def test_ages_have_the_format_of_kubectl(seconds: int, output: str) -> None:
    assert status.age("1970-01-01T00:00:00Z", seconds) == output


def test_a_standby_shows_its_archive_and_how_far_each_node_has_followed_it() -> None:
    source = {"url": "s3://backups/eth", "secret": "store", "unverified": True}
    standby = group({"bootstrap": {"standby": source}, "archive": {"url": "s3://backups/new", "secret": "store"}})
    replay = {"index": 40, "archive_index": 47, "time_ms": 1500, "problem": None}
    documents = {
        "eth-0": node("eth-0", "1", "", bootstrap=replay),
        "eth-1": node("eth-1", "2", "", bootstrap={**replay, "archive_index": 0, "problem": {"reason": "denied"}}),
    }
    rows = status.member_rows(standby, [pod("eth-0"), pod("eth-1"), pod("eth-2")], documents)
    assert [(row.role, row.lag, row.applied, row.phase) for row in rows] == [
        ("standby", 7, 40, "at 1970-01-01T00:00:01.500Z"),
        ("standby", 0, 40, "cannot use the archive (denied)"),
        ("standby", None, None, "no answer"),
    ]
    assert status.summary_line(standby, None).endswith("0/3 ready, standby of s3://backups/eth")
