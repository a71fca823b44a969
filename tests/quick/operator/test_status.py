"""The status and the Events of a group."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import pytest

from orderbook_operator.api.resource import Status
from orderbook_operator.controller import problems, status
from orderbook_operator.controller.plan import Plan, plan
from orderbook_operator.policy.actions import EvictPod
from orderbook_operator.policy.decision import Reason, Wait
from orderbook_operator.policy.from_manifests import parse_identity
from orderbook_operator.policy.observation import Member, NameConflict, Observation, ObservedNode, ProcessLocation
from raftgroup.groups.identity import group_id
from support.operator.observed_groups import (
    Change,
    changed,
    claim,
    converged,
    down,
    group,
    leader_is,
    learner,
    member,
    metadata,
    new_pod,
    no_leader,
    no_pod,
    observation,
    pod,
    spec,
    stateful_set,
)


def reported(observed: Observation, planned: Plan | None = None) -> status.Report:
    return status.report(observed, plan(observed, bytes) if planned is None else planned)


def conditions(report: status.Report) -> dict[str, tuple[str, str]]:
    return {one["type"]: (one["status"], one["reason"]) for one in report.status["conditions"]}


def with_status(observed: Observation, status: dict[str, Any]) -> Observation:
    known = Status.model_validate({name: value for name, value in status.items() if value is not None})
    return replace(observed, resource=observed.resource.model_copy(update={"status": known}))


OLD_POD = pod(1, created=0.0, ready_changed=0.0)
HEALTHY = {
    "Ready": ("True", "AllMembersUp"),
    "Quorate": ("True", "LeaderConfirmed"),
    "Progressing": ("False", "Converged"),
    "Degraded": ("False", "Healthy"),
    "Paused": ("False", "Active"),
}
ROWS: list[tuple[str, list[Change], str, dict[str, tuple[str, str]]]] = [
    ("at rest", [], "Ready", {}),
    (
        "a change of the StatefulSet that its controller has not processed",
        [stateful_set(current=False)],
        "Updating",
        {"Progressing": ("True", "ChangeInProgress")},
    ),
    (
        "a member that was just recreated",
        [down(1)],
        "Degraded",
        {
            "Ready": ("False", "MembersMissing"),
            "Progressing": ("True", "MembersCatchUp"),
            "Degraded": ("True", "MembersDown"),
        },
    ),
    (
        "a member that a rolling update replaced",
        [down(1), stateful_set(template="the new one")],
        "Updating",
        {"Ready": ("False", "MembersMissing"), "Progressing": ("True", "PodEvicted")},
    ),
    (
        "a new member that catches up",
        [spec(replicas=5), stateful_set(replicas=4), new_pod(3), learner(3, 901, caught_up=False)],
        "Updating",
        {"Ready": ("False", "MembersCatchUp"), "Progressing": ("True", "MembersCatchUp")},
    ),
    (
        "a member that is down for longer",
        [down(1), OLD_POD],
        "Degraded",
        {"Ready": ("False", "MembersMissing"), "Degraded": ("True", "MembersDown")},
    ),
    (
        "a member on a node that is down",
        [down(1), pod(1, node_ready=False)],
        "Degraded",
        {"Ready": ("False", "MembersMissing"), "Degraded": ("True", "MembersDown")},
    ),
    (
        "no leader",
        [no_leader],
        "Unavailable",
        {
            "Ready": ("False", "NoQuorum"),
            "Quorate": ("False", "NoLeader"),
            "Progressing": ("False", "NoLeader"),
            "Degraded": ("True", "NoLeader"),
        },
    ),
    (
        "an image that can't be pulled",
        [down(1), pod(1, running=False, waiting="ImagePullBackOff")],
        "Degraded",
        {
            "Ready": ("False", "MembersMissing"),
            "Progressing": ("True", "MembersCatchUp"),
            "Degraded": ("True", "PodNotStarting"),
        },
    ),
    (
        "a member with a different state",
        [down(1), observation(nodes={"eth-1": ObservedNode("eth-1", Member("eth-1", 2), "quarantined")})],
        "Degraded",
        {
            "Ready": ("False", "MembersMissing"),
            "Progressing": ("True", "MembersCatchUp"),
            "Degraded": ("True", "MemberQuarantined"),
        },
    ),
    (
        "a member with a volume restored from an old copy",
        [down(1), observation(nodes={"eth-1": ObservedNode("eth-1", Member("eth-1", 2), "outdated")})],
        "Degraded",
        {
            "Ready": ("False", "MembersMissing"),
            "Progressing": ("True", "MembersCatchUp"),
            "Degraded": ("True", "MemberOutdated"),
        },
    ),
    (
        "no majority agrees on the state",
        [no_leader, observation(nodes={"eth-1": ObservedNode("eth-1", Member("eth-1", 2), "halted")})],
        "Unavailable",
        {
            "Ready": ("False", "NoQuorum"),
            "Quorate": ("False", "NoLeader"),
            "Progressing": ("False", "NoLeader"),
            "Degraded": ("True", "GroupHalted"),
        },
    ),
    (
        "a member with a file system that can't grow",
        [observation(nodes={"eth-1": ObservedNode("eth-1", Member("eth-1", 2), "member", disk="no_inodes")})],
        "Degraded",
        {"Degraded": ("True", "DiskCannotGrow")},
    ),
    (
        "growth",
        [spec(replicas=5)],
        "Updating",
        {"Ready": ("False", "MembersMissing"), "Progressing": ("True", "Updated")},
    ),
    (
        "shrinkage",
        [spec(replicas=1)],
        "Updating",
        {"Ready": ("False", "TooManyMembers"), "Progressing": ("True", "MembersChanged")},
    ),
    (
        "paused",
        [spec(paused=True)],
        "Paused",
        {"Progressing": ("False", "SpecPaused"), "Paused": ("True", "SpecPaused")},
    ),
    (
        "deleted",
        [metadata(deletion_timestamp="2026-01-01T00:00:00Z")],
        "Deleting",
        {"Ready": ("False", "Deleting"), "Progressing": ("True", "TearingDown")},
    ),
    (
        "its identity is lost",
        [observation(identity=None)],
        "Degraded",
        {"Progressing": ("False", "IdentityLost"), "Degraded": ("True", "IdentityLost")},
    ),
]


@pytest.mark.parametrize(("changes", "phase", "expected"), [row[1:] for row in ROWS], ids=[row[0] for row in ROWS])
def test_conditions_match_the_observation(changes, phase, expected):
    report = reported(changed(converged(), *changes))
    assert conditions(report) == {**HEALTHY, **expected}
    assert report.status["phase"] == phase


@pytest.mark.parametrize(
    ("waiting", "expected"),
    [
        ("ImagePullBackOff", "eth-1 does not start: ImagePullBackOff (r/ob:1)"),
        (
            "Unschedulable",
            "eth-1 does not start: no cluster node accepts it (0/3 nodes are available: no memory)",
        ),
    ],
)
def test_the_reason_why_a_pod_does_not_start_is_reported(waiting, expected):
    message = "0/3 nodes are available: no memory" if waiting == "Unschedulable" else ""
    observed = changed(converged(), down(1), pod(1, running=False, waiting=waiting, message=message, image="r/ob:1"))
    report = reported(observed)
    [degraded] = [one for one in report.status["conditions"] if one["type"] == "Degraded"]
    assert degraded["message"] == expected


def test_a_full_disk_is_reported():
    nodes = {
        name: ObservedNode(name, Member(name, number), "member", disk=disk)
        for number, (name, disk) in enumerate([("eth-0", "stalled"), ("eth-1", "over_quota"), ("eth-2", "ok")])
    }
    [degraded] = [
        one
        for one in reported(changed(converged(), observation(nodes=nodes))).status["conditions"]
        if one["type"] == "Degraded"
    ]
    assert degraded["message"] == (
        "eth-1: the disk quota is used up, so it cannot lead the group (runbook OrderBookDiskFull)"
    )


NOT_MADE = [no_pod(1), member(1, active=False, caught_up=False)]


def another_pod_is_created(observed: Observation) -> Observation:
    return pod(2, created=observed.now + 10)(observed)


QUOTA = observation(errors={"eth-1": 'pods "eth-1" is forbidden: exceeded quota: desk'})
GROWS = [spec(replicas=5), stateful_set(replicas=4)]


@pytest.mark.parametrize(
    ("changes", "later", "phase", "reason", "expected"),
    [
        pytest.param(
            NOT_MADE,
            60,
            "Degraded",
            "MembersDown",
            "eth-1 has no pod; the StatefulSet controller will create it",
            id="not created yet",
        ),
        pytest.param(
            [*NOT_MADE, QUOTA],
            0,
            "Degraded",
            "PodNotCreated",
            'eth-1 cannot be created: pods "eth-1" is forbidden: exceeded quota: desk',
            id="a quota forbids it",
        ),
        pytest.param(
            NOT_MADE,
            61,
            "Degraded",
            "PodNotCreated",
            "eth-1 has no pod; to find the reason, run kubectl describe statefulset eth -n trading",
            id="not created for a long time, without a reason",
        ),
        pytest.param(GROWS, 60, "Updating", "Healthy", "", id="the pod of a new member isn't created yet"),
        pytest.param(
            GROWS,
            61,
            "Degraded",
            "PodNotCreated",
            "eth-3 has no pod; to find the reason, run kubectl describe statefulset eth -n trading",
            id="the pod of a new member is overdue",
        ),
        pytest.param(
            [*GROWS, another_pod_is_created], 61, "Updating", "Healthy", "", id="pods are created in sequence"
        ),
    ],
)
def test_a_missing_pod_is_reported_unless_the_operator_explains_it(
    changes: list[Change], later: float, phase: str, reason: str, expected: str
):
    """The StatefulSet controller reports in an Event that a quota or a webhook rejects the pod."""
    observed = changed(converged(), *changes)
    before = reported(observed).status
    after = reported(with_status(changed(observed, observation(now=observed.now + later)), before)).status
    [degraded] = [one for one in after["conditions"] if one["type"] == "Degraded"]
    assert (after["phase"], degraded["reason"], degraded["message"]) == (phase, reason, expected)


@pytest.mark.parametrize(
    ("class_name", "advice"),
    [
        ("fast", ". Create this StorageClass, or delete the group and create it with another one"),
        (
            "fats",
            ". The group now uses StorageClass fast: run kubectl delete pvc data-eth-1 -n trading. The claim has no"
            " data and is created again",
        ),
    ],
)
def test_a_claim_without_a_volume_is_reported_with_the_error_of_its_provisioner(class_name: str, advice: str) -> None:
    storage = converged().resource.spec.storage.model_copy(update={"storage_class": "fast"})
    error = f'storageclass.storage.k8s.io "{class_name}" not found'
    observed = changed(
        converged(),
        spec(storage=storage),
        claim(1, volume="", bound=False, class_name=class_name),
        observation(errors={"data-eth-1": error}),
    )
    [degraded] = [one for one in reported(observed).status["conditions"] if one["type"] == "Degraded"]
    assert (degraded["reason"], degraded["message"]) == ("ClaimPending", f"data-eth-1 has no volume: {error}{advice}")


def test_a_group_that_does_not_start_becomes_degraded() -> None:
    new = replace(converged().identity or pytest.fail("no identity"), incarnation="")
    observed = changed(converged(), no_leader, observation(identity=new))
    before = reported(observed).status
    after = reported(with_status(changed(observed, observation(now=observed.now + 61)), before)).status
    results = [
        next((one["status"], one["reason"]) for one in new_status["conditions"] if one["type"] == "Degraded")
        for new_status in (before, after)
    ]
    assert results == [("False", "Healthy"), ("True", "MembersDown")]


def test_members_are_read_from_the_leader():
    observed = changed(
        converged(), down(1), new_pod(3), learner(3, 901, caught_up=False), pod(0, image="r:5000/ob:1.2", zone="a")
    )
    new_status = reported(observed).status
    assert (new_status["ready"], new_status["replicas"], new_status["pairs"]) == ("2/3", 4, 1)
    assert new_status["selector"] == "app.kubernetes.io/name=orderbook,orderbook.dev/group=eth"
    members = {one["name"]: one for one in new_status["members"]}
    assert [one["role"] for one in members.values()] == ["leader", "voter", "voter", "learner"]
    assert [one["lag"] for one in members.values()] == ["none", "catching_up", "none", "catching_up"]
    assert (members["eth-0"]["version"], members["eth-0"]["zone"]) == ("1.2", "a")


def test_a_pair_that_the_spec_no_longer_has_is_named():
    observed = converged()
    [pair] = observed.group.pairs
    observed = changed(observed, group(pairs=(pair, pair._replace(quote="UDSC"))))
    [progressing] = [one for one in reported(observed).status["conditions"] if one["type"] == "Progressing"]
    assert progressing["message"].startswith("the group matches its spec, and also has ETH/UDSC; a pair stays until")


def test_a_member_that_does_not_catch_up_in_time_is_stuck():
    new_status = reported(changed(converged(), down(1), OLD_POD)).status
    assert new_status["members"][1]["lag"] == "stuck"


def test_the_member_of_an_old_pod_that_has_just_fallen_behind_is_not_stuck():
    observed = changed(converged(), down(1), OLD_POD, pod(1, ready_changed=converged().now - 5))
    assert reported(observed).status["members"][1]["lag"] == "catching_up"


def test_the_last_known_members_are_kept_without_a_leader():
    observed = converged()
    before = reported(observed).status
    after = reported(with_status(changed(observed, no_leader), before)).status
    assert (after["members"], after["pairs"], after["version"]) == (
        before["members"],
        before["pairs"],
        before["version"],
    )
    assert after["leader"] is None and after["term"] is None and after["ready"] == "0/3"


@pytest.mark.parametrize(
    ("incarnation", "step"),
    [("", "kubectl delete pod eth-2 -n trading"), ("ab" * 16, "restore the Secret from a backup")],
)
def test_a_node_with_another_group_key_is_reported(incarnation: str, step: str) -> None:
    identity = converged().identity
    assert identity is not None
    keys = {"eth-0": identity.key, "eth-1": identity.key, "eth-2": b"from before the restore"}
    nodes = {
        name: ObservedNode(name, Member(name, 1), "member", incarnation, group_id(key, "book").hex(), "book")
        for name, key in keys.items()
    }
    conditions = reported(changed(converged(), observation(nodes=nodes))).status["conditions"]
    [degraded] = [one for one in conditions if one["type"] == "Degraded"]
    assert degraded["reason"] == "GroupKeyDiffers"
    assert degraded["message"].startswith("eth-2 uses another group key") and step in degraded["message"]


def test_group_keys_are_not_compared_while_the_group_is_deleted() -> None:
    identity = converged().identity
    assert identity is not None
    node = ObservedNode("eth-0", Member("eth-0", 1), "member", "ab" * 16, group_id(identity.key, "book").hex(), "book")
    unread = parse_identity({"metadata": {"uid": identity.uid, "resourceVersion": "1"}}, whole=False)
    deleted = metadata(deletion_timestamp="2026-03-17T09:30:00Z")
    report = reported(changed(converged(), deleted, observation(nodes={"eth-0": node}, identity=unread)))
    assert conditions(report)["Degraded"] == ("False", "Healthy")


@pytest.mark.parametrize("kept_is_the_pod", [True, False])
def test_the_process_to_stop_is_named_in_a_name_conflict(kept_is_the_pod):
    """The process that does not run on the machine of the pod must be stopped."""
    here, away = ProcessLocation("10.0.0.5:7400", "machine-1"), ProcessLocation("10.0.0.9:7400", "machine-2")
    kept, refused = (here, away) if kept_is_the_pod else (away, here)
    node = ObservedNode("eth-0", Member("eth-0", 1), "member", conflicts=(NameConflict("eth-1", kept, refused),))
    observed = changed(converged(), pod(1, node="machine-1"), observation(nodes={"eth-0": node}))
    (degraded,) = (one for one in reported(observed).status["conditions"] if one["type"] == "Degraded")
    assert (degraded["status"], degraded["reason"]) == ("True", "NameConflict")
    assert "stop the one at 10.0.0.9:7400 (machine machine-2)" in degraded["message"]
    assert "keep that at 10.0.0.5:7400 (machine machine-1)" in degraded["message"]


def test_the_status_changes_only_if_something_has_changed():
    observed = converged()
    before = reported(observed).status
    working = changed(
        with_status(observed, before),
        member(1, lag=77),
        group(configuration_index=99),
        observation(now=observed.now + 60),
    )
    assert reported(working).status == before
    assert "index" not in json.dumps(before)


def test_the_transition_time_changes_only_with_the_status():
    observed = converged()
    before = reported(observed).status
    later = reported(
        changed(with_status(observed, before), down(1), OLD_POD, observation(now=observed.now + 60))
    ).status
    moved = {
        now["type"]
        for now, then in zip(later["conditions"], before["conditions"], strict=True)
        if now["lastTransitionTime"] != then["lastTransitionTime"]
    }
    assert moved == {"Ready", "Degraded"}


def test_actions_and_changed_conditions_are_events():
    observed = converged()
    observed = with_status(observed, reported(observed).status)
    done = Plan((EvictPod("eth-1", "uid", "its pod template is outdated"),))
    events = [(event.type, event.reason) for event in reported(observed, done).events]
    assert events == [("Normal", "PodEvicted"), ("Normal", "Progressing")]
    trouble = Plan(waits=(Wait(Reason.MEMBER_PINNED, "eth-1: two steps"),))
    (event, degraded) = reported(observed, trouble).events
    assert (degraded.type, degraded.reason, degraded.message) == (
        "Warning",
        "Degraded",
        "MemberPinned: eth-1: two steps",
    )
    assert reported(observed, Plan()).events == () and event.reason == "NotProgressing"


def test_a_new_group_has_no_events_for_false_conditions():
    observed = with_status(converged(), {})
    assert {event.reason for event in reported(observed, Plan()).events} == {"Ready", "Quorate"}


def test_the_failed_template_is_read_from_the_stateful_set():
    observed = converged()
    live: Any = observed.objects[observed.stateful_set_key]
    annotated = {**live, "metadata": {**live["metadata"], "annotations": {"orderbook.dev/failed-template": "abc"}}}
    stopped = replace(observed, objects={**observed.objects, observed.stateful_set_key: annotated})
    assert reported(stopped, Plan()).status["failedTemplate"] == "abc"
    assert reported(observed, Plan()).status["failedTemplate"] is None


def test_a_condition_shows_the_first_eight_different_messages():
    waits = tuple(Wait(Reason.NOT_ALLOWED, message) for message in "1123456789")
    found = reported(converged(), Plan(waits=waits)).status["conditions"]
    assert "1; 2; 3; 4; 5; 6; 7; 8" in [one["message"] for one in found]


@pytest.mark.parametrize(
    ("fields", "found"),
    [({}, True), ({"running": True}, False), ({"terminating": True}, False), ({"waiting": "ContainerCreating"}, False)],
    ids=str,
)
def test_only_a_pod_that_waits_because_of_an_error_is_reported_as_not_starting(fields, found):
    observed = changed(converged(), pod(1, running=False, waiting="ErrImagePull"), pod(1, **fields))
    assert any(wait.reason is Reason.POD_NOT_STARTING for wait in problems.of_objects(observed)) is found


@pytest.mark.parametrize("change", [observation(errors={}), claim(1, volume="pv"), claim(1, terminating=True)])
def test_an_error_of_a_claim_is_reported_only_while_it_needs_a_volume(change):
    observed = changed(converged(), claim(1, volume=""), observation(errors={"data-eth-1": "no capacity"}))
    assert [wait.reason for wait in problems.of_objects(observed)] == [Reason.CLAIM_PENDING]
    assert not problems.of_objects(change(observed))


@pytest.mark.parametrize(
    ("late", "changes", "starting", "lag"),
    [
        (0, [], True, "catching_up"),
        (0, [member(1, caught_up=True)], True, "catching_up"),
        (0, [leader_is(1)], True, "none"),
        (1, [], False, "stuck"),
        (1, [pod(1, terminating=True)], True, "stuck"),
        (1e12, [no_pod(1)], True, "stuck"),
        (0, [no_pod(1), observation(errors={"eth-1": "quota"})], False, "stuck"),
    ],
)
def test_a_member_that_is_down_has_until_the_deadline_to_start(late, changes, starting, lag):
    observed = changed(converged(), leader_is(0), down(1), pod(1, created=0, ready_changed=0), *changes)
    observed = replace(observed, now=observed.resource.spec.progress_deadline.seconds + late)
    assert problems.starting(observed) == ["eth-1"] * starting
    assert status._members(observed, observed.group)[1].lag == lag


def test_losing_the_quorum_is_a_warning_and_regaining_it_is_not():
    waits = Plan(waits=(Wait(Reason.NO_LEADER, "no leader"),))
    lost = reported(no_leader(converged()), waits)
    assert {event.reason for event in lost.events if event.type == "Warning"} == {"NotQuorate", "Degraded"}
    assert {event.type for event in reported(with_status(converged(), lost.status), Plan()).events} == {"Normal"}
