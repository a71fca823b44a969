"""The progress of a follower, with responses that are late, repeated and out of order."""

from __future__ import annotations

import pytest

from raftgroup.raft.progress import Inflight, Progress, ProgressState


def replicating(match: int, sent: int) -> Progress:
    """Return a follower that has ``match``, and ``sent`` unacknowledged appends with one entry of 10 bytes each."""
    progress = Progress(match + 1, Inflight(100, 1000))
    progress.accepted(match, 0)
    for _ in range(sent):
        progress.sent(1, 10)
    assert (progress.state, progress.next) == (ProgressState.REPLICATE, match + 1 + sent)
    return progress


def test_a_response_frees_all_appends_up_to_it_and_keeps_next() -> None:
    progress = replicating(5, 4)
    assert progress.accepted(7, 0)
    assert (progress.match, progress.next, len(progress.inflight), progress.inflight.bytes) == (7, 10, 2, 20)


def test_a_late_response_has_no_effect() -> None:
    progress = replicating(5, 1)
    assert not progress.accepted(4, 0)
    assert (progress.match, progress.next) == (5, 7)


def test_a_rejection_starts_a_probe_after_the_last_match() -> None:
    progress = replicating(5, 3)
    progress.rejected(8, 3)
    assert (progress.state, progress.next, len(progress.inflight)) == (ProgressState.PROBE, 6, 0)


def test_a_late_rejection_has_no_effect() -> None:
    progress = replicating(5, 3)
    progress.rejected(5, 3)
    assert (progress.state, progress.next) == (ProgressState.REPLICATE, 9)

    probing = Progress(9, Inflight(100, 1000))
    probing.sent(1, 10)
    probing.rejected(6, 4)
    assert (probing.next, probing.paused) == (9, True)


@pytest.mark.parametrize(("hint", "following"), [(4, 4), (8, 8), (20, 8)])
def test_a_rejected_probe_continues_at_the_hint_but_never_later(hint: int, following: int) -> None:
    probing = Progress(9, Inflight(100, 1000))
    probing.sent(0, 0)
    assert not probing.may_send(20, 20)
    probing.rejected(8, hint)
    assert probing.next == following
    assert probing.may_send(20, 20)


def test_a_probe_never_continues_before_the_last_match() -> None:
    progress = replicating(5, 3)
    progress.become_probe()
    progress.sent(0, 0)
    progress.rejected(5, 2)
    assert progress.next == 6


def test_a_follower_that_reaches_the_log_again_needs_no_snapshot() -> None:
    progress = Progress(9, Inflight(100, 1000))
    progress.become_snapshot()
    assert not progress.may_send(30, 30)
    progress.accepted(10, 20)
    assert (progress.state, progress.match) == (ProgressState.SNAPSHOT, 10)
    assert progress.accepted(20, 20)
    assert (progress.state, progress.next) == (ProgressState.REPLICATE, 21)


@pytest.mark.parametrize(("reached", "following"), [(20, 21), (0, 6)])
def test_after_a_snapshot_the_next_response_determines_the_progress(reached: int, following: int) -> None:
    progress = replicating(5, 0)
    progress.become_snapshot()
    progress.snapshot_done(reached)
    assert (progress.state, progress.next) == (ProgressState.PROBE, following)
    assert not progress.may_send(30, 30)


def test_a_commit_index_is_sent_once() -> None:
    progress = replicating(5, 0)
    assert progress.may_send(5, 5)
    progress.sent_commit = 5
    assert not progress.may_send(5, 5)
    assert progress.may_send(5, 6)
    assert progress.may_send(6, 5)


@pytest.mark.parametrize(("appends", "size"), [(2, 1000), (100, 20)])
def test_nothing_is_sent_while_the_limit_is_reached(appends: int, size: int) -> None:
    window = Inflight(appends, size)
    window.add(1, 10)
    assert not window.is_full()
    window.add(2, 10)
    assert window.is_full()
    window.free_to(1)
    assert not window.is_full()
    assert (len(window), window.bytes) == (1, 10)
