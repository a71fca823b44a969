"""Requests of clients and of other members on their way to the log."""

from __future__ import annotations

from typing import Any

import pytest

from raftgroup.groups.admission.log_queue import FIRST_COST_ESTIMATE, JOINED_BYTES, JOINED_SECONDS, REQUEST_BYTES
from raftgroup.groups.frames import FrameKind
from raftgroup.roles import Role
from raftgroup.sessions.envelope import (
    COMMAND_TYPES,
    JOINED_BODY_BYTES,
    EntryType,
    MalformedEnvelope,
    Proposal,
    Request,
    encode_proposal,
)
from raftgroup.sessions.errors import OutcomeUnknown, Unavailable
from raftgroup.sessions.state import Result
from support.groups.proposing_member import ME, TERM, TIMEOUT, ProposingMember

OTHER, THIRD = 2, 3


def encoded(principal: str, sender: int, number: int, size: int = 0, type: EntryType = EntryType.COMMANDS) -> bytes:
    return encode_proposal(Proposal([Request(type, bytes(size), 1, first=number)], principal, 2, sender, number))


@pytest.fixture
def scene() -> ProposingMember:
    """A member with at most one proposal in progress."""
    return ProposingMember(most_ahead=1e-6, max_pending_bytes=120_000)


@pytest.fixture
def unlimited() -> ProposingMember:
    return ProposingMember(most_ahead=100.0)


def test_a_leader_appends_requests_and_reports_their_log_positions(scene: ProposingMember) -> None:
    scene.accept()
    scene.proposals.forwarded(OTHER, [encoded("bob", OTHER, 5), encoded("bob", OTHER, 6)])
    for request in (1, 5, 6):
        scene.turn(ME)
        assert scene.log[-1] == [[request]]
        scene.apply(request)
    assert scene.ended == {1: Result(1)}
    assert scene.sent == [(OTHER, FrameKind.PROPOSED, [[5, TERM, 2]]), (OTHER, FrameKind.PROPOSED, [[6, TERM, 3]])]
    assert scene.proposals.waiting_bytes == 0


def test_a_follower_forwards_only_requests_of_its_clients(scene: ProposingMember) -> None:
    scene.accept()
    scene.proposals.forwarded(THIRD, [encoded("bob", THIRD, 5)])
    scene.accept(leader=OTHER)
    assert scene.sent == [(THIRD, FrameKind.PROPOSED, [[5, "no_leader"]]), (OTHER, FrameKind.PROPOSE, [[1, 2]])]


def test_waiting_requests_go_to_the_next_leader(scene: ProposingMember) -> None:
    scene.accept(leader=ME)
    scene.proposals.forwarded(THIRD, [encoded("bob", THIRD, 5)])
    scene.accept(leader=ME)
    scene.apply(1)
    scene.turn(OTHER)
    assert scene.sent == [(THIRD, FrameKind.PROPOSED, [[5, "no_leader"]]), (OTHER, FrameKind.PROPOSE, [[2]])]


def test_rejected_requests_get_the_reason(scene: ProposingMember) -> None:
    scene.refusal = "transferring"
    requests = [scene.accept() for _ in range(3)]
    scene.proposals.forwarded(OTHER, [encoded("bob", OTHER, 5)])
    scene.turn(ME)
    assert [*map(scene.how, requests)] == [(Unavailable, "transferring")] * 3
    assert scene.sent == [(OTHER, FrameKind.PROPOSED, [[5, "transferring"]])]
    assert (scene.proposals.unavailable, scene.proposals.waiting_bytes) == (3, 0)


def test_a_principal_has_a_budget_at_the_leader_too(scene: ProposingMember) -> None:
    scene.proposals.forwarded(OTHER, [encoded("mallory", OTHER, request, 20_000) for request in (1, 2, 3)])
    assert scene.sent == [(OTHER, FrameKind.PROPOSED, [[3, "over_budget"]])]
    scene.proposals.forwarded(OTHER, [encoded("alice", OTHER, 4, 20_000)])
    assert len(scene.sent) == 1


def test_nothing_of_a_frame_with_a_malformed_proposal_is_queued(scene: ProposingMember) -> None:
    with pytest.raises(MalformedEnvelope):
        scene.proposals.forwarded(OTHER, [encoded("bob", OTHER, 5), b""])
    assert not scene.proposals.has_work()


def test_a_request_is_rejected_after_half_of_its_time(scene: ProposingMember) -> None:
    """Otherwise the client would repeat it, and the queue would grow."""
    appended, waiting = scene.accept(leader=ME), scene.accept(leader=ME)
    scene.proposals.tick(TIMEOUT / 2)
    assert scene.ended == {}
    scene.proposals.tick(TIMEOUT / 2 + 0.1)
    assert (scene.how(appended), scene.how(waiting)) == (None, (Unavailable, "overloaded"))


@pytest.mark.parametrize("release", ["applied", "new term"])
def test_a_proposal_that_timed_out_occupies_the_log_of_the_leader(scene: ProposingMember, release: str) -> None:
    scene.accept(leader=ME)
    scene.now = TIMEOUT
    scene.proposals.tick(scene.now)
    scene.accept(leader=ME)
    assert (scene.how(1), scene.log) == (OutcomeUnknown, [[[1]]])
    if release == "applied":
        scene.apply(1)
        scene.proposals.tick(scene.now)
    scene.proposals.turn(ME, TERM + (release == "new term"))
    assert scene.log == [[[1]], [[2]]]


def test_a_forwarded_proposal_that_timed_out_makes_room(scene: ProposingMember) -> None:
    scene.accept(leader=OTHER)
    scene.proposals.tick(TIMEOUT)
    assert scene.accept(leader=OTHER) in scene.proposal_of


def test_waiting_batches_share_a_proposal_and_each_is_answered_and_counted(scene: ProposingMember) -> None:
    requests = [scene.accept(type=type, size=JOINED_BODY_BYTES) for type in COMMAND_TYPES]
    scene.turn(ME)
    assert scene.log == [[requests]]
    scene.apply(1)
    assert scene.ended == {request: Result(request) for request in requests}
    assert scene.proposals.answered == sum(scene.proposals.request_seconds.counts) == 3


def test_principals_roles_and_members_share_an_entry_but_no_proposal(unlimited: ProposingMember) -> None:
    for principal in ("alice", "bob", "alice"):
        unlimited.accept(principal)
    unlimited.accept("alice", role=Role.ADMIN)
    unlimited.proposals.forwarded(OTHER, [encoded("bob", OTHER, 5)])
    unlimited.turn(ME)
    [entry] = unlimited.log
    assert sorted(entry) == [[1, 3], [2], [4], [5]]
    assert (unlimited.proposal_of[2].principal, unlimited.proposal_of[4].role) == ("bob", Role.ADMIN)
    assert unlimited.sent == [(OTHER, FrameKind.PROPOSED, [[5, TERM, 1]])]


@pytest.mark.parametrize(
    "alone",
    [
        {"size": JOINED_BODY_BYTES + 1},
        {"metadata": {"traceparent": "00"}},
        *({"type": type} for type in EntryType if type not in COMMAND_TYPES),
    ],
)
def test_other_requests_have_an_entry_of_their_own_and_keep_their_order(unlimited: ProposingMember, alone: Any) -> None:
    for terms in ({}, {}, alone, alone, {}, {}):
        unlimited.accept(**terms)
    unlimited.turn(ME)
    assert unlimited.log == [[[1, 2]], [[3]], [[4]], [[5, 6]]]


def test_forwarded_requests_for_sessions_do_not_share_an_entry(unlimited: ProposingMember) -> None:
    """The index of the entry is the id of the session."""
    unlimited.proposals.forwarded(OTHER, [encoded("bob", OTHER, n, type=EntryType.OPEN_SESSION) for n in (5, 6)])
    unlimited.turn(ME)
    assert unlimited.log == [[[5]], [[6]]]


@pytest.mark.parametrize(
    ("cost_estimate", "most"),
    [(FIRST_COST_ESTIMATE, JOINED_SECONDS / FIRST_COST_ESTIMATE), (0.0, JOINED_BYTES), (1e-5, REQUEST_BYTES)],
)
def test_expected_time_and_size_limit_what_is_joined(
    unlimited: ProposingMember, cost_estimate: float, most: float
) -> None:
    for _ in range(30):
        unlimited.apply(unlimited.accept(leader=ME), cost_estimate * REQUEST_BYTES)
    unlimited.log.clear()
    requests = [unlimited.accept() for _ in range(2 * JOINED_BYTES // REQUEST_BYTES)]
    unlimited.turn(ME)
    assert most - REQUEST_BYTES <= len(unlimited.log[0][0]) * REQUEST_BYTES <= most
    assert max(sum(map(len, entry)) for entry in unlimited.log) * REQUEST_BYTES <= JOINED_BYTES
    assert [request for entry in unlimited.log for proposal in entry for request in proposal] == requests
