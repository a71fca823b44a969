"""The order and the times of dials, on a virtual clock and with simulated results."""

from random import Random

import pytest

from raftgroup.network.discovery import DialResult, Discovery, PeerUnreachable
from raftgroup.network.messages import Reason
from raftgroup.network.service_records import ServiceRecords
from raftgroup.network.types import NetworkOptions
from support.simulation.runtime import SimulatedRuntime
from support.simulation.scheduler import Scheduler


class World:
    """``answers`` holds the result of a dial by address. A result without a reason is a connection."""

    def __init__(self):
        self.failures = []
        self.scheduler = Scheduler()
        self.runtime = SimulatedRuntime(self.scheduler, "me", Random(1), self.failures.append, self.failures.append)
        self.answers = {}
        self.dialled = []
        self.linked = {}
        self.discovery = Discovery(self.runtime, NetworkOptions(), "me", self.dial, self.linked.__contains__)
        self.discovery.start()

    async def dial(self, address):
        self.dialled.append(address)
        answer = self.answers.get(address, DialResult(None, Reason.UNREACHABLE, "no answer"))
        if answer.reason is None:
            self.linked[answer.name] = None
        return answer

    def find(self, **named):
        """The records of the service name these addresses."""
        self.runtime.call_soon(self.discovery._found, ServiceRecords(named, []))

    def run(self, seconds):
        self.scheduler.run_until(lambda: False, until=self.scheduler.now + seconds, max_steps=100_000)

    def sync_with(self, address, timeout):
        """Return the error of ``sync_with``, None if it succeeds."""
        ended = []

        async def sync():
            try:
                ended.append(await self.discovery.sync_with(address, timeout))
            except PeerUnreachable as error:
                ended.append(error)

        self.runtime.spawn(sync(), "sync")
        self.run(timeout + 1)
        (end,) = ended
        return end


@pytest.fixture
def world():
    world = World()
    yield world
    assert world.failures == []


def test_addresses_are_tried_newest_first_and_no_more_once_connected(world):
    world.answers["x:2"] = DialResult("a")
    world.find(a=["x:1", "x:2", "x:3"])
    world.run(60)
    assert world.dialled == ["x:3", "x:2"]


def test_a_lost_peer_is_dialled_again(world):
    world.answers["x:1"] = DialResult("a")
    world.find(a=["x:1"])
    world.run(1)
    del world.linked["a"]
    world.runtime.call_soon(world.discovery.disconnected, "a")
    world.run(1)
    assert "a" in world.linked
    assert world.dialled == ["x:1", "x:1"]


def test_retry_now_ends_the_pause_of_each_missing_peer_once(world):
    world.find(a=["x:1"])
    world.runtime.call_soon(world.discovery.add, "x:2")
    world.run(30)
    world.dialled.clear()
    world.runtime.call_soon(world.discovery.retry_now)
    world.run(0.001)
    assert sorted(world.dialled) == ["x:1", "x:2"]


def test_a_name_that_was_refused_is_not_stored(world):
    world.answers["x:1"] = DialResult("a", Reason.NOT_PROVEN, "a rival")
    world.runtime.call_soon(world.discovery.add, "x:1")
    world.run(10)
    assert len(world.dialled) >= 3
    assert world.discovery.known() == {}


def test_two_addresses_that_always_refuse_are_dialled_once_in_each_pause(world):
    world.answers["x:1"] = world.answers["x:2"] = DialResult("a", Reason.DUPLICATE, "never")
    world.find(a=["x:1", "x:2"])
    world.run(60)  # until the pauses are long
    world.dialled.clear()
    world.run(60)
    assert 2 * 60 <= len(world.dialled) <= 2 * 2 * 60, "each pause takes half a second to a second"


def test_sync_with_waits_for_the_addresses_sent_on_the_live_connection(world):
    world.answers["x:1"] = DialResult("a")
    world.find(a=["x:1"])
    world.run(1)
    world.runtime.call_soon(world.discovery.received, "a", [("b", "x:9")])
    assert world.sync_with("x:1", timeout=10) is None
    del world.linked["a"]
    world.runtime.call_soon(world.discovery.disconnected, "a")
    assert isinstance(world.sync_with("x:1", timeout=10), PeerUnreachable)


def test_an_unreachable_peer_is_forgotten_after_ten_minutes_unless_it_is_configured(world):
    world.find(a=["x:1"])
    world.runtime.call_soon(world.discovery.received, "a", [("b", "x:2")])
    world.run(599)
    assert list(world.discovery.known()) == ["a", "b"]
    world.run(4)
    assert list(world.discovery.known()) == ["a"]


@pytest.mark.parametrize(("addresses", "logged_again"), [(1024, False), (1025, True)])
async def test_the_failures_of_up_to_1024_addresses_are_logged_once(world, caplog, addresses, logged_again):
    for port in range(1, addresses + 1):
        await world.discovery._attempt(f"x:{port}")
    caplog.clear()
    with caplog.at_level("INFO", "raftgroup.network"):
        await world.discovery._attempt("x:1")
    assert bool(caplog.records) is logged_again
