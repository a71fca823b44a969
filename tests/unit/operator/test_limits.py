"""Times and limits of the operator at their exact values, on a virtual clock."""

from random import Random
from unittest.mock import AsyncMock

import pytest

from orderbook_operator.events import About, Recorder
from orderbook_operator.lease import Lease, Timing
from orderbook_operator.metrics import ReconcileResult
from orderbook_operator.schedule import Schedule
from unit.groups.virtual_runtime import VirtualRuntime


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
