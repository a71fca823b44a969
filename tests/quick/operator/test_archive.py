"""Groups that write an archive or start from one: their pods, plans, conditions and Events."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

import pytest

from orderbook.protocol.tokens import read_private_key
from orderbook_operator import manifests
from orderbook_operator.api.archive_settings import Archive, Bootstrap
from orderbook_operator.api.resource import Status
from orderbook_operator.controller import status
from orderbook_operator.controller.answers import parse_archive, parse_group
from orderbook_operator.controller.plan import Plan, plan
from orderbook_operator.manifests.pod_template import pod_template
from orderbook_operator.plugin.archive import archive_document, has_problem, lines
from orderbook_operator.policy.actions import DISRUPTIVE, Promote, SetDemoted
from orderbook_operator.policy.decision import Reason
from orderbook_operator.policy.observation import Demotion, Observation, Origin, Replay
from raftgroup.archive.objects import public_key_of
from support.operator import node_servers
from support.operator.observed_groups import changed, converged, down, group, no_leader, observation, pod, spec
from support.simulation_operator.archive_scenarios import (
    OTHER,
    OWN,
    SOURCE,
    archiving_world,
    request_promotion,
    standby_world,
    starting_world,
)
from support.simulation_operator.observe import observe, resource
from support.simulation_operator.operator_model import Operator
from support.simulation_operator.scenarios import SECOND, new_world, serves
from support.simulation_operator.world import STATEFUL_SET

DENIED = {"reason": "denied", "message": "403"}
REPORTED = {
    "url": OWN["url"], "interval": 5, "index": 70, "time_ms": 1_007, "lag_entries": 3, "lag_seconds": 1.5,
    "writer": "eth-1", "overflowed": False, "gaps": 0, "last_gap": None, "problem": None, "snapshot_index": 0,
    "public_key": "cd" * 32, "moving_to": None, "holes": 0, "last_hole": None,
}  # fmt: skip


def conditions(observed: Observation) -> dict[str, str]:
    found = status.report(observed, Plan()).status["conditions"]
    return {one["type"]: f"{one['status']} {one['reason']}" for one in found}


def events(observed: Observation) -> dict[str, tuple[str, str]]:
    return {one.reason: (one.type, one.message) for one in status.report(observed, Plan()).events}


def reported(observed: Observation) -> Observation:
    """Store the status in the resource."""
    stored = Status.model_validate(status.report(observed, Plan()).status)
    return replace(observed, resource=observed.resource.model_copy(update={"status": stored}))


def archiving(**fields: Any) -> Observation:
    return changed(converged(), spec(archive=Archive(**OWN)), group(archive=parse_archive(REPORTED | fields)))


def to_promote() -> Observation:
    world = standby_world()
    request_promotion(world, sourceIndex=90)
    return observe(world)


def test_pods_mount_the_credentials_of_each_archive_but_start_without_them():
    world = new_world(3, archive=OWN, bootstrap={"restore": {**SOURCE, "secret": "reader"}})
    rendered = pod_template(resource(world), "image")["spec"]
    [container] = rendered["containers"]
    variables = {one["name"]: one.get("value") for one in container["env"]}
    volumes = {one["name"]: one["secret"] for one in rendered["volumes"]}
    mounted = {one["mountPath"]: volumes.get(one["name"]) for one in container["volumeMounts"]}
    for part, name in (("ARCHIVE", OWN["secret"]), ("BOOTSTRAP", "reader")):
        secret = mounted[variables[f"ORDERBOOK_{part}__CREDENTIALS"]]
        assert (secret["secretName"], secret["optional"]) == (name, True)
    assert not volumes["identity"]["optional"]


@pytest.mark.parametrize(
    "fields",
    [
        {"archive": {**OWN, "secret": "foreign"}},
        {"archive": OWN, "bootstrap": {"standby": {**SOURCE, "secret": "foreign"}}},
    ],
)
def test_no_pods_are_created_with_a_secret_that_is_not_mountable(fields):
    world = new_world(3, **fields)
    [waiting] = Operator(world).run(5).waits
    assert waiting.reason is Reason.NOT_ALLOWED and "kubectl label secret foreign" in waiting.message
    assert STATEFUL_SET not in world.objects


def test_other_groups_have_no_conditions_about_archives():
    assert list(conditions(converged())) == ["Ready", "Quorate", "Progressing", "Degraded", "Paused"]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, "True UpToDate"),
        ({"index": 0}, "False Starting"),
        ({"lag_seconds": 40, "problem": DENIED}, "True UpToDate"),
        ({"lag_seconds": 40.1}, "False ArchiveBehind"),
        ({"index": 0, "problem": DENIED}, "False ArchiveBehind"),
        ({"overflowed": True}, "False ArchiveBehind"),
    ],
)
def test_an_archive_that_is_behind_degrades_the_group_but_leaves_it_ready(fields, expected):
    observed = archiving(**fields)
    found, is_behind = conditions(observed), "Behind" in expected
    assert (found["Archiving"], found["Ready"]) == (expected, "True AllMembersUp")
    assert found["Degraded"] == ("True ArchiveBehind" if is_behind else "False Healthy")
    assert (events(observed).get("NotArchiving", ("",))[0] == "Warning") is is_behind


DEMOTION = {"index": 70, "state_hash": "0" * 16, "token": "70-" + "0" * 16, "fence": None, "is_archived": True}


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"safe_index": 70}, "True UpToDate"),
        ({"safe_index": 0}, "False Comparing"),
        ({"safe_index": 0, "demotion": DEMOTION}, "True UpToDate"),
    ],
)
def test_a_group_that_may_run_on_restored_volumes_is_not_archiving_until_it_has_read_its_archive(fields, expected):
    archive = parse_group(node_servers.status("eth-0", 1, archive=REPORTED | {"problem": DENIED}, **fields)).archive
    assert conditions(changed(archiving(), group(archive=archive)))["Archiving"] == expected


def test_the_progress_of_the_archive_does_not_change_the_status():
    assert status.report(archiving(), Plan()) == status.report(archiving(index=99, lag_seconds=4), Plan())


def test_a_gap_is_reported_once_and_stays_during_an_election():
    observed = archiving(gaps=1, last_gap={"first": 10, "last": 60, "time_ms": 0})
    kind, message = events(observed)["ArchiveGap"]
    assert kind == "Warning" and "entries 10 to 60" in message
    assert events(reported(observed)) == {}
    assert conditions(no_leader(reported(observed)))["ArchiveGap"] == "True EntriesMissing"


@pytest.mark.parametrize(
    ("mode", "lost", "reason", "end"),
    [
        ("restore", None, "Restored", "state hash 00ff"),
        ("standby", None, "Promoted", "(number: unknown)"),
        ("standby", 4, "Promoted", "(number: at least 4)"),
    ],
)
def test_the_start_from_an_archive_is_reported_with_index_time_and_hash(mode, lost, reason, end):
    origin = Origin(mode, "ab", 70, 1_007, "00ff", lost)
    observed = changed(converged(), spec(bootstrap=Bootstrap(**{mode: SOURCE})), group(origin=origin))
    _, message = events(observed)[reason]
    assert "index 70 of incarnation ab, log time 1970-01-01T00:00:01.007Z, state hash 00ff" in message
    assert message.endswith(end)
    assert conditions(no_leader(reported(observed)))[reason] == "True Completed"


def test_members_have_time_to_join_after_a_promotion():
    origin = group(origin=Origin("standby", "ab", 70, 0, "00ff"))
    observed = changed(converged(), spec(bootstrap=Bootstrap(standby=SOURCE)), origin, reported, down(2))
    assert conditions(replace(observed, now=observed.now + 30))["Degraded"] == "False Healthy"
    assert conditions(replace(observed, now=observed.now + 31))["Degraded"] == "True MembersDown"


def test_a_restore_onto_the_data_of_an_earlier_group_is_reported_as_ignored():
    observed = changed(converged(), spec(bootstrap=Bootstrap(restore=SOURCE)))
    for one in (observed, no_leader(observed)):
        assert conditions(one)["Restored"] == "False BootstrapIgnored"
        assert events(one)["NotRestored"][0] == "Warning"


def test_a_refused_restore_is_reported_with_the_reason_of_the_nodes():
    world = starting_world("restore", url=OTHER)
    Operator(world).run(6)
    degraded = resource(world).status.condition("Degraded")
    assert (degraded.reason, degraded.message) == ("RestoreRefused", f"cannot restore from {OTHER} (empty): no objects")


def test_a_standby_stays_ready_without_a_leader():
    world = standby_world()
    assert not Operator(world).run(20)
    found = conditions(observe(world))
    assert (world.status["phase"], world.status["ready"]) == ("Standby", "3/3")
    assert (found["Ready"], found["Quorate"], found["Promoted"]) == ("True Standby", "False Standby", "False Pending")


def test_a_promotion_changes_no_object():
    observed = to_promote()
    assert plan(observed, bytes).actions == (Promote("eth-0", 90),)
    assert manifests.requested_hash(observed.resource) == manifests.requested_hash(resource(standby_world()))
    assert conditions(observed)["Ready"] == "False Promoting"


@pytest.mark.parametrize("change", [pod(1, ready=False), pod(2, terminating=True), spec(paused=True)])
def test_a_promotion_waits_for_all_nodes_and_for_the_end_of_a_pause(change):
    assert plan(change(to_promote()), bytes).actions == ()


def test_no_pod_is_replaced_without_a_leader_if_the_group_may_have_started():
    world = starting_world("restore", ticks=20)
    Operator(world).run(5)
    world.change_spec(image=SECOND)
    Operator(world).run(1)
    observed = observe(world)
    started = {**observed.nodes, "eth-0": replace(observed.nodes["eth-0"], incarnation="ab", replay=None)}
    for nodes, replaces in ((observed.nodes, True), (started, False), ({}, False)):
        actions = plan(observation(nodes=nodes)(observed), bytes).actions
        assert any(isinstance(action, DISRUPTIVE) for action in actions) is replaces


def test_the_key_of_the_archive_is_created_once_and_shown_before_the_group_starts():
    world = starting_world("restore", ticks=4)
    Operator(world).run(3)
    shown = world.status["archivePublicKey"]
    Operator(world, seed=8).settle(serves)
    key = read_private_key(world.secrets["eth-identity"].data["archive.key"].decode())
    assert shown == world.status["archivePublicKey"] == public_key_of(key)


def test_the_status_has_the_key_of_the_place_even_if_the_secret_has_another_one():
    observed = reported(archiving(problem={"reason": "wrong_key", "message": "a new key needs a new URL"}))
    assert reported(no_leader(observed)).resource.status.archive_public_key == "cd" * 32
    assert conditions(observed)["Degraded"] == "True ArchiveMisconfigured"


def test_a_move_of_the_archive_degrades_the_group_only_if_it_fails():
    moving = spec(archive=Archive(**{**OWN, "url": OTHER}))
    found = conditions(moving(archiving()))
    assert (found["Archiving"], found["Degraded"]) == ("False Moving", "False Healthy")
    assert conditions(moving(archiving(problem=DENIED)))["Degraded"] == "True ArchiveMisconfigured"


def test_a_removed_archive_is_reported_until_it_is_abandoned():
    observed = changed(archiving(problem=DENIED), spec(archive=None))
    assert f"kubectl orderbook admin abandon-archive eth {OWN['url']} -n" in events(observed)["Degraded"][1]
    assert "Archiving" not in conditions(changed(observed, reported, group(archive=None)))


def test_each_hole_is_reported_once():
    observed = reported(archiving(holes=1, last_hole="entry 7 is missing"))
    assert events(observed) == {} and conditions(observed)["Degraded"] == "False Healthy"
    another = group(archive=archiving(holes=2, last_hole="entry 9 is missing").group.archive)
    [(kind, message)] = events(another(observed)).values()
    assert kind == "Warning" and "entry 9 is missing (runbook OrderBookArchiveHole)" in message


def test_a_standby_reports_what_it_has_skipped():
    observed = observe(standby_world())
    node = replace(observed.nodes["eth-1"], replay=Replay(SOURCE["url"], skipped=("entries 3 to 9",)))
    kind, message = events(replace(observed, nodes={**observed.nodes, "eth-1": node}))["NotPromoted"]
    assert kind == "Warning" and "entries 3 to 9" in message


def test_a_refused_promotion_is_reported_with_the_message_of_the_node_until_it_is_withdrawn():
    world = standby_world()
    world.cut_off.add("eth-0")
    request_promotion(world)
    Operator(world).run(2)
    refused = resource(world).status.condition("Promoted")
    assert refused.reason == "PromotionRefused" and "eth-0 refused the promotion: can't write" in refused.message
    request_promotion(world, promote=False)
    assert not Operator(world).run(2)
    assert (world.status["phase"], conditions(observe(world))["Promoted"]) == ("Standby", "False Pending")


def test_nodes_get_the_key_of_a_successor_before_they_supersede_it():
    world = standby_world()
    before = {pod.uid for pod in world.pods.values()}
    request_promotion(world, supersede=True, publicKeys=["ab" * 32, "cd" * 32])
    Operator(world).settle(serves)
    assert all(pod.promoted and pod.uid not in before for pod in world.pods.values())


@pytest.mark.parametrize(
    ("token", "demotion", "expected"),
    [
        ("7-aa", Demotion("7-aa"), (SetDemoted(False),)),
        ("7-aa", Demotion("7-aa", is_archived=False), (SetDemoted(False),)),
        ("7-aa", Demotion("7-aa", fence="a fence"), ()),
        ("7-aa", Demotion("9-bb"), ()),
        (None, Demotion("7-aa"), ()),
    ],
)
def test_the_operator_ends_only_its_own_demotion_and_only_without_a_fence(token, demotion, expected):
    observed = changed(observe(archiving_world()), group(demotion=demotion))
    known = observed.resource.status.model_copy(update={"demotion_token": token})
    observed = replace(observed, resource=observed.resource.model_copy(update={"status": known}))
    assert plan(observed, bytes).actions == expected


@pytest.mark.parametrize(
    ("demoted", "demotion", "expected", "degraded"),
    [
        (True, Demotion("7-aa", is_archived=False), "False Demoting", "False Healthy"),
        (True, Demotion("7-aa"), "True Requested", "False Healthy"),
        (False, Demotion("7-aa"), "True ByAdministrator", "False Healthy"),
        (True, Demotion("7-aa", fence="a fence"), "True Fenced", "False Healthy"),
        (False, Demotion("7-aa", False, "a fence"), "True Fenced", "True Fenced"),
    ],
)
def test_a_demoted_group_stays_ready_and_only_an_unexpected_fence_degrades_it(demoted, demotion, expected, degraded):
    observed = changed(
        archiving(lag_seconds=900 * bool(demotion.fence)), spec(demoted=demoted), group(demotion=demotion)
    )
    found = conditions(observed)
    assert (found["Demoted"], found["Degraded"], found["Ready"]) == (expected, degraded, "True AllMembersUp")
    assert conditions(no_leader(reported(observed)))["Demoted"] == expected


def test_a_group_that_awaits_its_resume_is_reported_and_left_alone():
    observed = changed(converged(), group(awaits_resume=True))
    kind, message = events(observed)["AwaitsResume"]
    assert kind == "Warning" and "runbook OrderBookAwaitsResume" in message
    assert not plan(observed, bytes) and reported(observed).resource.status.phase == "AwaitsResume"
    assert conditions(changed(observed, reported, group(awaits_resume=False)))["AwaitsResume"] == "False Resumed"


@pytest.mark.parametrize(
    ("change", "says"),
    [
        (group(forced="no fence"), "Forced: the old group may still run, or have paid out more: no fence"),
        (group(origin=Origin("restore", "ab", 70, 0, "00ff", url=OTHER, end_index=90)), f"{OTHER} --after 70"),
    ],
)
def test_a_takeover_that_may_have_lost_payments_is_reported(change, says):
    kind, message = events(change(converged()))["LossyTakeover"]
    assert kind == "Warning" and says in message


def test_the_plugin_shows_the_archive_as_the_leader_reports_it():
    leader = {"role": "leader", "term": 1, "applied": 73, "archive": REPORTED}
    document = archive_document({"eth-1": {**leader, "role": "follower", "archive": None}, "eth-0": leader})
    assert not has_problem(document)
    assert list(lines(document)) == [
        "archive   s3://backups/eth, written by eth-1 every 5 s",
        f"key       {'cd' * 32}",
        "archived  up to index 70 (1970-01-01T00:00:01.007Z)",
        "behind    3 entries, 1.5 s",
        "gaps      none",
    ]


def test_the_plugin_shows_why_a_node_cannot_replay():
    replay = {"mode": "standby", "url": OTHER, "index": 0, "time_ms": 0, "archive_index": 0, "problem": DENIED}
    replay |= {"promoting": False, "skipped": [], "refusal": None}
    document = archive_document({"eth-0": {"role": None, "applied": None, "bootstrap": replay}})
    assert has_problem(document) and list(lines(document))[-1] == "eth-0  problem (denied): 403"
