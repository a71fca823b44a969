"""Times and limits of the operator at their exact values, on a virtual clock."""

import asyncio
from random import Random
from unittest.mock import AsyncMock, Mock

import pytest

from orderbook_operator.api import names
from orderbook_operator.controller import status
from orderbook_operator.controller.act import Actor, Outcome
from orderbook_operator.controller.cluster import Conflict
from orderbook_operator.controller.events import About, Recorder
from orderbook_operator.controller.lease import Lease, Timing
from orderbook_operator.controller.metrics import ReconcileResult
from orderbook_operator.controller.observe import ClusterCache
from orderbook_operator.controller.schedule import Schedule
from orderbook_operator.controller.watches import Watches
from orderbook_operator.manifests.pod_template import pod_template
from orderbook_operator.policy import credentials
from orderbook_operator.policy.actions import ApplyObject
from support.groups.virtual_runtime import VirtualRuntime
from support.operator.resources import group
from support.operator.secret_store import DAY, SecretStore


def candidate(holder):
    clock, leases = VirtualRuntime(), AsyncMock()
    leases.get.return_value = {"metadata": {}, "spec": {"holderIdentity": holder}}
    return Lease(leases, "system", "lease", "me", clock=clock.monotonic), clock, leases


async def test_a_lease_is_valid_for_ten_seconds_from_the_start_of_its_request():
    lease, clock, leases = candidate("")
    leases.replace.side_effect = lambda *_: clock.advance(1)
    await lease._attempt()
    assert [lease.valid() for clock.now in (9.9, 10)] == [True, False]


async def test_a_lease_is_taken_over_after_more_than_fifteen_seconds():
    lease, clock, _ = candidate("other")
    for clock.now, taken in ((0, False), (15, False), (15.1, True)):
        await lease._attempt()
        assert lease.valid() is taken


@pytest.mark.parametrize("found", [None, {"spec": {"holderIdentity": "other"}}], ids=["deleted", "taken"])
async def test_only_the_holder_releases_a_lease(found):
    lease, _, leases = candidate("")
    await lease._attempt()
    leases.get.return_value = found
    await lease._release()
    assert leases.replace.call_count == 1


@pytest.mark.parametrize("times", [(3, 2, 0), (3, 2, 2), (2, 2, 1)], ids=str)
def test_the_times_of_a_lease_must_differ(times):
    with pytest.raises(ValueError, match="a lease needs"):
        Timing(*times)


def test_a_converged_group_is_observed_in_full_every_five_minutes():
    schedule = Schedule(Random(1))
    schedule.ended(ReconcileResult.CONVERGED, None, 0, full=True)
    assert [schedule.needs_full(now, woken=False) for now in (299, 300)] == [False, True]


def test_the_end_of_a_wait_does_not_shorten_the_pause_after_a_refusal():
    schedule = Schedule(Random(1))
    schedule.ended(ReconcileResult.REFUSED, None, 0, full=True, seconds=0.1)
    assert 1 <= schedule.due(0, woken=True) <= 2


class Events:
    """An API server that has seen each Event six times."""

    reads = 0

    async def get(self, *_):
        self.reads += 1
        return {"count": 6, "firstTimestamp": "earlier"}

    async def apply(self, manifest, namespace):
        self.last = manifest


async def record(*messages):
    events = Events()
    recorder = Recorder(events, "operator")
    for message in messages:
        await recorder.record(About("trading", "eth", "uid"), "Normal", "Reason", str(message))
    return events


@pytest.mark.parametrize(("size", "end"), [(1024, "x"), (1025, "…")])
async def test_an_event_has_up_to_1024_characters_and_continues_an_earlier_count(size, end):
    event = (await record("x" * size)).last
    assert (event["message"], event["count"], event["firstTimestamp"]) == ("x" * 1023 + end, 7, "earlier")


async def test_the_counts_of_the_4096_most_recent_events_are_cached():
    assert (await record(*range(4096), 0, "new", 0, 1)).reads == 4096 + 2


async def test_facts_about_the_cluster_are_cached_for_ten_seconds_from_each_request():
    clock, cluster = VirtualRuntime(), AsyncMock()
    cache = ClusterCache(cluster, clock=clock.monotonic)
    for clock.now, requests in ((0, 1), (10, 1), (10.5, 2), (20.5, 2), (21, 3)):
        await cache.nodes({"a"})
        await cache.volumes({"a"})
        await cache.has_service_monitors()
        assert (cluster.get.call_count, cluster.serves.call_count) == (2 * requests, requests)


async def test_the_delays_of_failing_watches_double_up_to_30_seconds(monkeypatch):
    sleep = AsyncMock(side_effect=[None] * 7 + [asyncio.CancelledError])
    monkeypatch.setattr("orderbook_operator.controller.watches.asyncio", Mock(sleep=sleep))
    with pytest.raises(asyncio.CancelledError):
        await Watches(AsyncMock(**{"serves.return_value": False}), Mock(), ["a", "b"], Mock(random=lambda: 1)).run()
    assert [call.args[0] for call in sleep.call_args_list] == [0.5, 1, 2, 4, 8, 16, 30, 30]


@pytest.mark.parametrize(("version", "attempts"), [("", 3), ("7", 1)])
async def test_a_takeover_of_fields_ends_after_three_conflicts_or_one_failed_precondition(version, attempts):
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "eth", "resourceVersion": "8"}}
    cluster = AsyncMock(**{"get.return_value": service, "patch.side_effect": Conflict("patch", "changed")})
    result = await Actor(cluster, Mock()).act(ApplyObject(service, "uid", True, version), Mock())
    assert (result.outcome, cluster.patch.call_count, cluster.apply.called) == (Outcome.STALE, attempts, False)


def test_a_condition_contains_the_first_eight_different_messages():
    assert status._join(Mock(message=letter) for letter in "aabcdefghi") == "a; b; c; d; e; f; g; h"


def test_a_node_has_half_an_hour_to_start_and_half_a_minute_to_stop():
    pod = pod_template(group(), "image")["spec"]
    probe = pod["containers"][0]["startupProbe"]
    assert (probe["periodSeconds"] * probe["failureThreshold"], pod["terminationGracePeriodSeconds"]) == (1800, 30)


@pytest.fixture
def store():
    store = SecretStore()
    store.reconcile()
    store.load("eth-0")
    return store


def after(store, seconds):
    """Return the authority when all changes that are due after ``seconds`` are made."""
    store.now += seconds
    store.settle()
    return credentials.read_authority(store.authority)


def test_the_token_of_the_operator_is_valid_from_70_seconds_before_its_creation_for_five_minutes(store):
    now = store.now
    token = credentials.admin_token(store.authority, names.audience("eth", "trading"), now)
    valid = [not store.refusing(token) for store.now in (now - 71, now - 70, now + 299, now + 300)]
    assert valid == [False, True, True, False]


def test_a_token_lives_up_to_30_days(store):
    assert credentials.token(store.authority, "alice", "trader", "g", 30 * DAY, store.now)
    with pytest.raises(ValueError, match="at most 30 days"):
        credentials.token(store.authority, "alice", "trader", "g", 30 * DAY + 1, store.now)


def test_a_token_key_signs_for_a_year_and_is_trusted_for_30_more_days(store):
    assert [len(after(store, step).token_keys) for step in (365 * DAY - 1, 1, 30 * DAY - 1, 1)] == [1, 2, 2, 1]


def test_an_authority_gets_a_successor_in_its_last_year_and_is_replaced_a_week_later(store):
    assert [len(after(store, step).authorities) for step in (3285 * DAY, 1, 7 * DAY - 1, 1)] == [1, 2, 2, 1]


def test_a_rotation_beyond_eight_token_keys_waits_until_one_has_expired(store):
    for number in range(2, 10):
        store.rotate(str(number))
        authority = after(store, DAY)
    assert (len(authority.token_keys), authority.rotated) == (8, "8")
    assert after(store, 23 * DAY).rotated == "9"
