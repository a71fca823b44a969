"""The verification of a new pod template after a rolling update."""

from __future__ import annotations

from dataclasses import replace

import pytest

from orderbook_operator.api import names
from orderbook_operator.api.resource import Condition
from orderbook_operator.policy import template
from orderbook_operator.policy.observation import Observation
from support.operator.observed_groups import (
    Change,
    changed,
    converged,
    down,
    member,
    no_leader,
    no_pod,
    observation,
    pod,
)

TIMEOUT = converged().resource.spec.progress_deadline.seconds


def proven(hash: str) -> Change:
    def change(observed: Observation) -> Observation:
        live = observed.objects[observed.stateful_set_key]
        metadata = {**live["metadata"], "annotations": {names.PROVEN_TEMPLATE: hash}}
        return replace(
            observed, objects={**observed.objects, observed.stateful_set_key: {**live, "metadata": metadata}}
        )

    return change


def rolled(*changes: Change) -> Observation:
    """Return a group with new pods, the newest ten seconds old."""
    newest = max(found.created for found in converged().pods)
    return changed(converged(), proven("the one before"), observation(now=newest + 10), *changes)


def test_a_template_is_proven_when_all_members_are_up() -> None:
    assert not template.is_being_verified(rolled())
    assert template.is_being_verified(rolled(pod(0, ready=False)))
    assert template.is_being_verified(rolled(member(2, caught_up=False)))


def test_a_pod_that_has_just_crashed_delays_the_proof() -> None:
    observed = rolled()
    settles = observed.resource.spec.min_ready.seconds
    assert template.is_being_verified(changed(observed, pod(0, restarts=1, ready_changed=observed.now - settles + 1)))
    assert not template.is_being_verified(changed(observed, pod(0, restarts=1, ready_changed=observed.now - settles)))
    assert not template.is_being_verified(changed(observed, pod(0, ready_changed=observed.now - 1)))


def test_a_missing_pod_delays_the_proof() -> None:
    assert template.is_being_verified(rolled(no_pod(0)))


def test_a_template_is_not_proven_without_a_leader() -> None:
    assert template.is_being_verified(rolled(observation(group=None)))


def test_a_proven_template_is_not_verified_again() -> None:
    live = converged().stateful_set
    assert live is not None
    assert not template.is_being_verified(rolled(pod(0, ready=False), proven(live.template)))


def test_the_verification_ends_at_the_deadline() -> None:
    newest = max(found.created for found in converged().pods)
    at_the_end = rolled(pod(0, ready=False), observation(now=newest + TIMEOUT))
    assert template.is_being_verified(at_the_end)
    assert not template.is_being_verified(changed(at_the_end, observation(now=newest + TIMEOUT + 1)))


def test_the_only_pod_may_be_missing_until_the_deadline() -> None:
    gone = rolled(observation(pods=(), group=None))
    assert template.is_being_verified(gone)
    ready = Condition(
        type="Ready", status="False", reason="NoLeader", message="", last_transition_time="1970-01-12T13:46:40Z"
    )
    status = gone.resource.status.model_copy(update={"conditions": (ready,)})
    noted = replace(gone, resource=gone.resource.model_copy(update={"status": status}))
    assert template.is_being_verified(replace(noted, now=1_000_000 + TIMEOUT))
    assert not template.is_being_verified(replace(noted, now=1_000_001 + TIMEOUT))


def test_a_group_without_a_stateful_set_is_not_verified() -> None:
    assert not template.is_being_verified(rolled(observation(stateful_set=None)))


def test_the_only_member_must_stay_ready_before_its_template_is_proven() -> None:
    observed = changed(converged(1), proven("the one before"))
    assert template.is_being_verified(changed(observed, lambda s: pod(0, ready_changed=s.now - 9)(s)))
    assert not template.is_being_verified(changed(observed, lambda s: pod(0, ready_changed=s.now - 10)(s)))


# --- failed -----------------------------------------------------------------------------------------------------------

NOW = converged().now + 1_000_000


@pytest.mark.parametrize(
    ("is_late", "changes"),
    [
        pytest.param(False, [], id="all are up"),
        pytest.param(True, [pod(2, created=NOW - TIMEOUT - 1, ready=False)], id="it never got ready"),
        pytest.param(False, [pod(2, created=NOW - TIMEOUT + 1, ready=False)], id="it has time left"),
        pytest.param(
            False,
            [pod(2, created=NOW - TIMEOUT - 1, ready=False, ready_changed=NOW - 2)],
            id="it was ready until a moment ago",
        ),
        pytest.param(
            True,
            [pod(2, created=NOW - 3 * TIMEOUT, ready=False, ready_changed=NOW - TIMEOUT - 1)],
            id="it was ready once, long ago",
        ),
        pytest.param(
            False,
            [pod(2, created=NOW - TIMEOUT - 1), member(2, caught_up=False)],
            id="it is ready, and a new leader doesn't know yet that it has caught up",
        ),
        pytest.param(
            True,
            [pod(2, created=NOW - TIMEOUT - 1, ready=False, ready_changed=NOW - 2, restarts=template.CRASHES)],
            id="it gets ready and crashes, again and again",
        ),
        pytest.param(
            False,
            [pod(2, created=NOW - 9 * TIMEOUT, ready=False, ready_changed=NOW - 2, restarts=template.CRASHES)],
            id="its machine restarted occasionally",
        ),
        pytest.param(False, [pod(2, created=NOW - 10), down(1)], id="an earlier pod is down now"),
        pytest.param(
            False, [no_leader, pod(2, created=NOW - TIMEOUT - 1, ready=False)], id="running, without a leader"
        ),
        pytest.param(
            True,
            [no_leader, pod(2, created=NOW - TIMEOUT - 1, ready=False, running=False)],
            id="not running, without a leader",
        ),
    ],
)
def test_a_template_has_failed_if_its_newest_pod_is_overdue(is_late: bool, changes: list[Change]) -> None:
    assert template.has_failed(changed(converged(), observation(now=NOW), *changes)) is is_late
