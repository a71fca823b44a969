"""The table of ``admission``, row by row, and the list of name conflicts."""

import itertools

from raftgroup.network.admission import Claim, Location, NameConflict, NameOwnership, own_dial_wins, why_refused
from raftgroup.network.messages import Reason
from support.groups.virtual_runtime import VirtualRuntime

PROCESS, RESTARTED = b"process", b"restarted"
LIVE_BY_PEER = Claim(b"live", PROCESS, dialled=False, dial=5, proven=())
LIVE_BY_US = LIVE_BY_PEER._replace(dialled=True)
NEW = Claim(b"new", PROCESS, dialled=False, dial=6, proven=(), last=b"")


def reason(new, live):
    problem = why_refused(new, live)
    return problem and problem[0]


def test_a_connection_that_lacks_a_proven_key_is_refused():
    live = LIVE_BY_PEER._replace(proven=(b"g", b"h"))
    assert reason(NEW._replace(proven=(b"g",)), live) is Reason.NOT_PROVEN
    assert reason(NEW._replace(proven=(b"g",), process=RESTARTED), live) is Reason.NOT_PROVEN
    assert reason(NEW._replace(proven=(b"h", b"g", b"i")), live) is None


def test_a_restarted_process_replaces_one_that_is_silent():
    assert reason(NEW._replace(process=RESTARTED, dial=1), LIVE_BY_PEER._replace(answers=False)) is None
    assert reason(NEW._replace(process=RESTARTED, dialled=True), LIVE_BY_US._replace(answers=False)) is None


def test_another_process_does_not_replace_one_that_answers():
    assert reason(NEW._replace(process=RESTARTED, dial=1), LIVE_BY_PEER) is Reason.NAME_TAKEN
    assert reason(NEW._replace(process=RESTARTED, dialled=True), LIVE_BY_US) is Reason.NAME_TAKEN


def test_only_a_later_dial_of_the_peer_replaces_its_earlier_one():
    assert reason(NEW, LIVE_BY_PEER) is None
    assert reason(NEW._replace(dial=4), LIVE_BY_PEER) is Reason.DUPLICATE


def test_a_peer_that_lost_the_live_connection_may_replace_it():
    assert reason(NEW._replace(last=b"live"), LIVE_BY_US) is None


def test_a_dial_from_before_the_live_connection_is_refused():
    assert reason(NEW, LIVE_BY_US) is Reason.DUPLICATE
    assert reason(NEW._replace(last=b"an older one"), LIVE_BY_US) is Reason.DUPLICATE


def test_a_second_dial_to_the_same_process_is_refused():
    assert reason(NEW._replace(dialled=True), LIVE_BY_PEER) is Reason.DUPLICATE
    assert reason(NEW._replace(dialled=True), LIVE_BY_US) is Reason.DUPLICATE


def test_both_peers_keep_the_same_one_of_two_simultaneous_dials():
    for one, other in itertools.permutations(["a", "b", "node-10", "node-2"], 2):
        assert own_dial_wins(one, other) != own_dial_wins(other, one)


def test_too_many_conflicts_displace_the_one_reported_least_recently(monkeypatch):
    monkeypatch.setattr("raftgroup.network.admission._MAX_CONFLICTS", 2)
    names = NameOwnership(VirtualRuntime(), 1.0, lambda why: None, lambda: None)
    for name in ("a", "b", "a", "c"):
        names.report(NameConflict(name, Location("first:1", ""), Location("second:1", "")))
    assert [conflict.name for conflict in names.conflicts()] == ["a", "c"]
