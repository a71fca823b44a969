"""The steps of a rolling update."""

from __future__ import annotations

from dataclasses import replace

import pytest

from orderbook_operator.api import names
from orderbook_operator.policy import actions as a
from orderbook_operator.policy.decision import Reason
from support.operator.observed_groups import changed, converged, leader_is, member, observation, pod, stateful_set
from support.operator.plans import NEW_IMAGE, NOT_NOW, UPGRADE, described, planned


def test_a_timed_wait_has_a_duration():
    seen = changed(converged(), pod(0, revision="old"), leader_is(1), lambda s: pod(2, ready_changed=s.now - 3)(s))
    (wait,) = planned(seen).waits
    assert wait.message == "eth-0 is replaced next, when eth-2 has been ready for 10s without interruption"
    assert wait.seconds == 7


def test_a_pod_that_keeps_losing_its_readiness_is_reported():
    seen = changed(converged(), pod(0, revision="old"), leader_is(1))
    flapping = changed(seen, observation(now=seen.now + 1000), lambda s: pod(2, ready_changed=s.now - 3)(s))
    assert [wait.reason for wait in planned(flapping).waits] == [Reason.POD_UNSTABLE]


def test_an_outdated_pod_that_has_just_become_ready_is_replaced_first():
    seen = changed(converged(), *(pod(i, revision="old") for i in range(3)), leader_is(0))
    crashes = changed(seen, lambda s: pod(1, ready_changed=s.now - 3)(s))
    assert [described(action) for action in planned(crashes).actions] == ["EvictPod eth-1"]


def test_the_template_changes_when_the_update_starts():
    seen = changed(converged(), UPGRADE, NOT_NOW)
    edited = {**seen.objects[seen.stateful_set_key]}
    edited["spec"] = {**edited["spec"], "podManagementPolicy": "OrderedReady"}
    result = planned(replace(seen, objects={**seen.objects, seen.stateful_set_key: edited}))
    (action,) = result.actions
    assert isinstance(action, a.ApplyObject)
    assert action.manifest["spec"]["template"]["spec"]["containers"][0]["image"] == converged().default_image


def test_a_failed_template_is_rolled_back_and_recorded_in_one_change():
    seen = converged()
    assert seen.stateful_set is not None
    before = seen.stateful_set.template
    rolled = changed(seen, NEW_IMAGE)
    (applied,) = planned(rolled).actions
    assert isinstance(applied, a.ApplyObject)
    now = {"uid": seen.stateful_set.uid, "resourceVersion": "99"}
    manifest = {**applied.manifest, "metadata": {**applied.manifest["metadata"], **now}}
    rendered = manifest["spec"]["template"]["metadata"]["annotations"][names.TEMPLATE]
    rolling = changed(
        replace(rolled, objects={**rolled.objects, rolled.stateful_set_key: manifest}),
        stateful_set(template=rendered, update_revision="eth-2"),
        pod(2, template=rendered, revision="eth-2", created=rolled.now - 61, ready=False, ready_changed=0),
        pod(0, revision="eth-1", template=before),
        pod(1, revision="eth-1", template=before),
    )
    (back,) = planned(rolling).actions
    assert isinstance(back, a.ApplyObject)
    assert back.manifest["metadata"]["annotations"] == {
        names.PROVEN_TEMPLATE: before,
        names.FAILED_TEMPLATE: rendered,
        names.REQUESTED: manifest["metadata"]["annotations"][names.REQUESTED],
    }
    assert back.manifest["spec"]["template"]["metadata"]["annotations"][names.TEMPLATE] == before
    early = changed(rolling, pod(2, created=rolled.now - 59))
    assert not planned(early).actions


@pytest.mark.parametrize("condition", ["active", "caught_up"])
def test_no_pod_is_replaced_while_another_member_is_inactive_or_lags(condition):
    seen = changed(converged(), pod(0, revision="old"), leader_is(1))
    assert [described(action) for action in planned(seen).actions] == ["EvictPod eth-0"]
    assert planned(changed(seen, member(2, **{condition: False}))).actions == ()
