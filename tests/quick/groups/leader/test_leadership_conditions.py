"""Conditions of the leader's duties, each part alone."""

from itertools import pairwise
from unittest.mock import Mock

import pytest

from raftgroup.groups.leader.commit_notifier import CommitNotifier
from raftgroup.groups.leader.member_reports import MemberReports
from raftgroup.raft import Entry, JointQuorum, Member
from raftgroup.sessions.envelope import EntryType
from raftgroup.sessions.errors import Unavailable
from support.groups.leader_scene import ENTRY, Scene
from support.groups.virtual_runtime import VirtualRuntime


@pytest.fixture
def scene():
    """A leader that accepts requests."""
    scene = Scene()
    scene.receive_report(2)
    scene.tick()
    scene.cluster.work(1)
    scene.cluster.stabilize()
    return scene


def elect_again(scene):
    for leader, successor in ((1, 2), (2, 1)):
        scene.cluster.transfer(leader, successor)
        scene.cluster.stabilize()
    assert scene.cluster[1].leads


def test_a_leader_starts_each_term_before_it_accepts_requests(scene, monkeypatch):
    elect_again(scene)
    with pytest.raises(Unavailable, match="no_leader"):
        scene.leadership.propose([ENTRY])
    assert scene.leadership.log_time_ahead_ms() is None
    with monkeypatch.context() as patch:
        patch.setattr("raftgroup.raft.RawNode.has_committed_in_term", False)
        assert not scene.leadership.committed()
    assert [scene.leadership.committed(), scene.leadership.committed()] == [True, False]
    assert isinstance(scene.leadership.propose([ENTRY]), list)


def test_a_new_term_continues_from_the_elapsed_time_in_the_state(scene):
    scene.runtime.advance(0.25)
    scene.tick()
    elect_again(scene)
    scene.state.elapsed_ms = 100
    scene.tick()
    assert scene.leadership._clocks.read(scene.runtime.now)[1] == 100


def test_versions_that_were_reported_in_an_earlier_term_do_not_count(scene):
    scene.state.settings = scene.state.settings._replace(version_soak_ms=0)
    for member in (2, 3):
        scene.receive_report(member, version=2)
    elect_again(scene)
    scene.tick()
    assert EntryType.SET_MACHINE_VERSION not in scene.proposed()


def test_housekeeping_that_a_failed_leader_transfer_blocked_is_repeated_before_requests(scene):
    elect_again(scene)
    scene.cluster.isolate(2)
    scene.cluster.transfer(1, 2)
    scene.tick()
    while scene.cluster[1].transferee:
        scene.cluster.tick(1)
        scene.cluster.stabilize()
    with pytest.raises(Unavailable, match="no_leader"):
        scene.leadership.propose([ENTRY])
    scene.tick()
    assert EntryType.TICK in scene.proposed()


@pytest.mark.parametrize(
    ("health", "reason"), [("full", "disk_full"), ("read_only", "disk_read_only"), ("stalled", "transferring")]
)
def test_the_disk_is_checked_once_a_second(scene, health, reason):
    scene.disk.health = health
    scene.leadership.tick(0.99)
    assert isinstance(scene.leadership.propose([ENTRY]), list)
    scene.leadership.tick(1.0)
    with pytest.raises(Unavailable, match=reason):
        scene.leadership.propose([ENTRY])


@pytest.mark.parametrize(("starts", "longest"), [(True, 60), (False, 1)])
def test_only_leader_transfers_that_start_lengthen_the_pause_up_to_a_minute(scene, starts, longest):
    scene.disk.health, attempts = "full", []
    scene.leadership.transfer = lambda: attempts.append(scene.runtime.now) or starts
    for _ in range(200):
        scene.runtime.advance(1)
        scene.tick()
    assert max(later - earlier for earlier, later in pairwise(attempts)) == longest


def test_a_learner_with_the_longest_log_does_not_get_the_leadership(scene):
    scene.cluster.membership(1, [1, 2], [3])
    scene.cluster.stabilize()
    scene.cluster.isolate(2)
    scene.cluster.propose(1, b"x")
    scene.cluster.stabilize()
    assert scene.leadership.transfer()
    assert scene.cluster[1].transferee == 2


@pytest.mark.parametrize(("namesake", "replaced"), [(2, False), (3, True)])
def test_a_new_node_replaces_only_a_silent_member_of_its_name(scene, namesake, replaced):
    node = scene.cluster[1]
    scene.cluster.isolate(3)
    for _ in range(10):
        scene.cluster.tick(1)
        scene.cluster.stabilize()
    node.propose_membership = Mock()
    scene.leadership.replace_lost_member(Member(node.configuration.voters[namesake - 1].name, 9))
    assert node.propose_membership.called is replaced


def test_repeated_reports_do_not_produce_a_second_result():
    reports = MemberReports(1)
    reports.checked(5)
    reports.checked(3)
    reports.add_hash(1, 5, 77)
    assert reports.check_result(JointQuorum((1,))) is None


def test_memory_that_was_reported_in_an_earlier_term_does_not_count():
    reports = MemberReports(1)
    reports.add(2, 0, 0.0, 1, 0, None, 6)
    reports.start_term()
    assert reports.least_memory([1, 2], own=8, agreed=4) == 4


@pytest.mark.parametrize(("size", "announced"), [(10_000, False), (10_001, True)])
def test_the_commit_of_more_than_ten_kilobytes_is_announced_at_once(size, announced):
    notifier = CommitNotifier(VirtualRuntime(), Mock(), 1.0, Mock())
    assert notifier.announce_large([Entry(1, 1, 0, bytes(size))]) is announced


def test_each_held_commit_is_announced_after_the_hold():
    runtime, node = VirtualRuntime(), Mock()
    notifier = CommitNotifier(runtime, node, 1.0, Mock())
    notifier.turn()
    for announced in (1, 2):
        notifier.turn()
        assert node.announce_commit.call_count == announced
        runtime.advance(1)
    assert node.announce_commit.call_count == 3
