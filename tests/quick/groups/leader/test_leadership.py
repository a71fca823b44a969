"""When a leader accepts requests, and when it transfers its leadership."""

from __future__ import annotations

from itertools import pairwise

import pytest

from raftgroup.groups.options import ReplicaOptions
from raftgroup.sessions.envelope import (
    EntryType,
    decode_entry,
)
from raftgroup.sessions.errors import Unavailable
from support.groups.leader_scene import ENTRY, Scene
from support.groups.log_writer import LogWriter


@pytest.fixture
def scene() -> Scene:
    return Scene()


def test_requests_are_rejected_before_log_time_starts(scene: Scene) -> None:
    """Otherwise the next entry would advance log time from 0 to now, and let keys and sessions expire."""
    with pytest.raises(Unavailable, match="no_leader"):
        scene.leadership.propose([ENTRY])
    scene.receive_report(2)
    scene.tick()
    term, index = scene.leadership.propose([ENTRY])[0]
    entry = scene.cluster[1].ready().entries[-1]
    assert (entry.term, entry.index, decode_entry(entry.payload).stamp) == (term, index, scene.runtime.wall_ms())


def test_entries_contain_log_time_and_elapsed_time(scene: Scene) -> None:
    scene.state.elapsed_ms = 7_000  # from the log of the previous leader
    for member in (2, 3):
        scene.receive_report(member, behind_ms=60_000)
    scene.tick()
    scene.runtime.advance(0.25)
    scene.leadership.propose([ENTRY])
    envelope = decode_entry(scene.cluster[1].ready().entries[-1].payload)
    assert envelope.stamp == scene.runtime.wall_ms() - 60_000 + ReplicaOptions().clock_lead_ms
    assert envelope.elapsed == 7_250


def test_elapsed_time_excludes_suspensions(scene: Scene) -> None:
    scene.receive_report(2)
    scene.tick()
    scene.runtime.advance(3_600.0)
    scene.leadership.propose([ENTRY])
    election_timeout = ReplicaOptions().election_ticks * ReplicaOptions().tick
    assert decode_entry(scene.cluster[1].ready().entries[-1].payload).elapsed == election_timeout * 1000


def test_it_reports_how_far_log_time_is_ahead(scene: Scene) -> None:
    scene.state.now_ms = scene.runtime.wall_ms() + 60_000
    assert scene.leadership.log_time_ahead_ms() is None, "too few clocks are known"
    scene.receive_report(2)
    scene.tick()
    scene.runtime.advance(0.25)
    assert scene.leadership.log_time_ahead_ms() == 59_750
    scene.runtime.advance(60.0)
    scene.tick()
    assert scene.leadership.log_time_ahead_ms() == 0
    scene.cluster[1].step_down()
    assert scene.leadership.log_time_ahead_ms() is None


@pytest.mark.parametrize("is_new", [True, False])
def test_only_a_new_group_gets_the_newest_version_at_once(is_new: bool) -> None:
    """After a restart, the state of an old group is empty too, until its log is applied."""
    assert Scene(is_new).proposed() == ([EntryType.SET_MACHINE_VERSION] if is_new else [])


def test_a_machine_version_is_raised_when_all_have_run_it_for_long_enough(scene: Scene) -> None:
    LogWriter(scene.state).configure(version_soak_ms=1_000)
    scene.tick()
    for member in (2, 3):
        scene.receive_report(member, version=2)
    scene.runtime.advance(3_600.0)  # all members were suspended
    for seconds, raised in ((0.0, False), (0.45, False), (0.1, True)):
        scene.runtime.advance(seconds)
        scene.tick()
        assert (EntryType.SET_MACHINE_VERSION in scene.proposed()) is raised


def test_a_raise_is_announced_when_all_support_the_version_unless_it_is_held(scene: Scene) -> None:
    scene.state.now_ms = scene.runtime.wall_ms()
    scene.tick()
    scene.receive_report(2, version=2)
    assert scene.leadership.version_raise() is None
    scene.receive_report(3, version=2)
    assert scene.leadership.version_raise() == (2, 3_600_000)
    scene.runtime.advance(0.25)
    scene.tick()
    assert scene.leadership.version_raise() == (2, 3_599_750)
    LogWriter(scene.state).configure(hold_machine_version=1)
    assert scene.leadership.version_raise() is None


def test_requests_are_accepted_while_log_time_stands_still(scene: Scene) -> None:
    """The clocks of a majority are unknown, but log time has started before."""
    scene.state.now_ms = scene.runtime.wall_ms()
    assert isinstance(scene.leadership.propose([ENTRY]), list)


def test_with_a_full_disk_transfers_become_less_frequent(scene: Scene) -> None:
    """The disks of the other members may be full as well."""
    scene.disk.health, given = "full", list[float]()
    scene.leadership.transfer = lambda: given.append(scene.runtime.monotonic()) is None  # type: ignore[method-assign]
    for _ in range(70):
        scene.runtime.advance(1.0)
        scene.tick()
    waits = [round(later - earlier) for earlier, later in pairwise(given)]
    assert waits == [1, 2, 4, 8, 16, 32]
    for scene.disk.health in ("ok", "full"):  # there was space for a moment
        scene.runtime.advance(1.0)
        scene.tick()
    assert given[-1] == scene.runtime.monotonic(), "free space resets the backoff"


@pytest.mark.parametrize(("behind", "successor"), [(2, 3), (3, 2)])
def test_the_leadership_goes_to_the_longest_log(scene: Scene, behind: int, successor: int) -> None:
    scene.cluster.isolate(behind)
    scene.cluster.propose(1, b"x")
    scene.cluster.stabilize()
    assert scene.leadership.transfer()
    assert scene.cluster[1].transferee == successor


@pytest.mark.parametrize(("silent", "successor"), [(2, 3), (3, 2)])
def test_the_leadership_goes_to_a_reachable_voter(scene: Scene, silent: int, successor: int) -> None:
    scene.cluster.isolate(silent)
    for _ in range(2 * ReplicaOptions().election_ticks):
        scene.cluster.tick(1)
        scene.cluster.stabilize()
    for _ in range(8):  # the choice is random
        assert scene.leadership.transfer()
        assert scene.cluster[1].transferee == successor
        scene.cluster[1]._roles.leader.transferee = 0  # type: ignore[union-attr]
