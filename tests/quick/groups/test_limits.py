"""The last value that each limit of a group accepts, and the first one that it rejects."""

from unittest.mock import Mock

import pytest

from raftgroup.groups.frames import FrameKind, MalformedFrame, pack_frame, unpack_frame
from raftgroup.groups.lifecycle.bootstrap import view_from_wire
from raftgroup.groups.lifecycle.recovery import longer_logs, recovered_entries
from raftgroup.groups.replica.reads import Reads
from raftgroup.groups.state import settings
from raftgroup.raft import HardState, encode_configuration
from raftgroup.storage import Identity, SnapshotInfo
from support.raft.cluster import configuration

MIB = 1 << 20


@pytest.mark.parametrize(
    ("position", "valid", "invalid"),
    [(0, 1, 0), (1, bytes(16), bytes(15)), (2, 0, -1), (2, 2**63 - 1, 2**63), (3, 0, -1), (3, 2**63 - 1, 2**63)],
)
def test_each_field_at_the_front_of_a_frame_has_a_range(position, valid, invalid):
    fields = [FrameKind.ANNOUNCE, b"", 1, 1, []]
    fields[position] = valid
    assert unpack_frame(pack_frame(*fields))
    fields[position] = invalid
    with pytest.raises(MalformedFrame, match=("Invalid value 0", "incarnation", "sender", "receiver")[position]):
        unpack_frame(pack_frame(*fields))


def test_a_field_of_the_wrong_type_is_named():
    with pytest.raises(MalformedFrame, match=r"LogEnd\.index: Expected `int`"):
        unpack_frame(pack_frame(FrameKind.LOG_END, b"", 1, 2, 3, True))


@pytest.mark.parametrize("check", [[1, 2, 3], ["1", 2], [1, "2"]], ids=str)
def test_a_consistency_check_is_two_integers(check):
    with pytest.raises(ValueError, match=r"RaftFrame\.check"):
        unpack_frame(pack_frame(FrameKind.RAFT, b"", 1, 2, 0, 1, check, [], 0, 0))


@pytest.mark.parametrize(
    ("position", "valid", "invalid"),
    [
        (1, 2**63 - 1, 2**63),
        (2, 99, 100),
        (4, [["a", 1]] * 99, [["a", 1]] * 100),
        (5, [], [7]),
        (6, [0, 0, 0], bytes(3)),
    ],
)
def test_each_field_of_a_view_has_a_range(position, valid, invalid):
    fields = ["a", 1, 3, b"", [], [], None, [], None]
    fields[position] = valid
    assert view_from_wire(fields)
    fields[position] = invalid
    with pytest.raises(ValueError, match="must be"):
        view_from_wire(fields)


def test_ten_thousand_reads_can_wait():
    reads, ended = Reads(Mock()), []
    for _ in range(10_001):
        reads.add(1.0, ended.append)
    assert [error.reason for error in ended] == ["overloaded"]


@pytest.mark.parametrize(("memory", "shares"), [(1024, (168, 56, 28)), (128, (6, 2, 1))])
def test_the_state_gets_shares_of_the_memory_that_the_program_leaves(memory, shares):
    assert settings.shares(settings.Settings(member_memory=memory * MIB)) == tuple(share * MIB for share in shares)


@pytest.mark.parametrize(("shortest", "accepted"), [(5_000, True), (5_001, False)])
def test_the_shortest_session_timeout_may_equal_the_longest(shortest, accepted):
    change = settings.encode_changes({"min_session_timeout_ms": shortest, "max_session_timeout_ms": 5_000})
    assert (settings.changed(settings.Settings(), change) is not None) is accepted


def test_only_a_later_log_end_prevents_a_recovery():
    assert longer_logs({"equal": (2, 5), "index": (2, 6), "term": (3, 1), "stale": (1, 9)}, (2, 5)) == ["index", "term"]


@pytest.mark.parametrize(("voters", "missing"), [([9], []), ([1, 2, 3], [(51, 4), (52, 4)])])
def test_a_recovery_is_completed_unless_the_snapshot_contains_it(voters, missing):
    identity = Identity("a", 9, bytes(16), encode_configuration(configuration([9])))
    snapshot = SnapshotInfo(50, 3, encode_configuration(configuration(voters)), 40, 100)
    assert [entry[:2] for entry in recovered_entries(b"group", identity, HardState(4), [], snapshot)] == missing


@pytest.mark.parametrize(
    ("name", "low", "high"),
    [
        ("max_sessions", 1, 10**6),
        ("max_sessions_of_one", 1, 10**6),
        ("max_kept_results", 1, 2**16),
        ("max_kept_bytes", 2**16, 2**33),
        ("max_kept_bytes_of_all", 0, 2**36),
        ("min_session_timeout_ms", 100, 3_600_000),
        ("max_session_timeout_ms", 1000, 86_400_000),
        ("max_keys", 1, 10**7),
        ("max_key_bytes", 0, 2**36),
        ("key_lifetime_ms", 1000, 30 * 86_400_000),
        ("version_soak_ms", 0, 30 * 86_400_000),
        ("hold_machine_version", 0, 1),
        ("max_machine_bytes", 0, 2**40),
        ("member_memory", 2**26, 2**50),
    ],
)
def test_each_setting_has_the_same_range_in_every_version(name, low, high):
    for valid, invalid in ((low, low - 1), (high, high + 1)):
        assert settings.encode_changes({name: valid})
        with pytest.raises(ValueError, match=name):
            settings.encode_changes({name: invalid})


def test_a_read_ends_once_and_exactly_at_its_deadline():
    reads, ended = Reads(Mock()), []
    reads.add(1.0, ended.append)
    for now, count in ((0.99, 0), (1.0, 1), (2.0, 1)):
        reads.tick(now)
        assert (len(ended), len(reads)) == (count, 1 - count)
