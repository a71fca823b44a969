"""Requests of clients and of other members on their way to the log."""

from __future__ import annotations

from typing import Any, cast

import pytest

from orderbook.groups.frames import FrameKind, Transport
from orderbook.groups.intake import Intake
from orderbook.groups.leadership import Leadership, Places
from orderbook.groups.log_queue import Pending
from orderbook.groups.options import ReplicaOptions
from orderbook.groups.state import Applied
from orderbook.roles import Role
from orderbook.runtime import Runtime
from orderbook.sessions.envelope import EntryType, Header, encode_request
from orderbook.sessions.errors import GroupError
from orderbook.sessions.state import Outcome
from unit.groups.virtual_runtime import VirtualRuntime

ME, OTHER, THIRD = 1, 2, 3
OPTIONS = ReplicaOptions(most_ahead=1e-6, max_pending_bytes=100_000)


def encoded(principal: str, sender: int, request: int, size: int = 0) -> bytes:
    return encode_request(
        EntryType.PLAIN_COMMANDS, Header(sender, request, 0, 0, 1, 0, principal, Role.TRADER), bytes(size)
    )


class Scene:
    """A member with its log and its connections."""

    def __init__(self) -> None:
        self.runtime = VirtualRuntime()
        self.log: list[bytes] = []
        self.refusal = ""
        self.sent: list[tuple[Any, ...]] = []
        self.ended: dict[int, str] = {}
        self.intake = Intake(
            cast("Runtime", self.runtime), OPTIONS, ME, cast("Leadership", self), cast("Transport", self)
        )

    def propose(self, entries: list[bytes]) -> Places | str:
        if self.refusal:
            return self.refusal
        self.log += entries
        return [(7, index + 1) for index in range(len(self.log) - len(entries), len(self.log))]

    def send(self, to: int, kind: FrameKind, *fields: Any, now: bool = False) -> bool:
        self.sent.append((to, kind, *fields))
        return True

    def accept(self, principal: str, request: int) -> None:
        def done(applied: Applied | None, error: GroupError | None) -> None:
            self.ended[request] = str(error) if error else "answered"

        self.intake.proposals.add(Pending(principal, ME, request, encoded(principal, ME, request), 0.0, 10.0, done))

    def apply(self, sender: int, request: int) -> None:
        """Apply the last entry of the log."""
        applied = Applied(len(self.log), 2, sender, request, Outcome.OK, 0, len(self.log), 0, [], [], 0)
        if sender == ME:
            self.intake.proposals.applied(applied)
        self.intake.applied(applied, 0.001)


@pytest.fixture
def scene() -> Scene:
    return Scene()


def test_a_leader_appends_requests_and_reports_their_log_positions(scene: Scene) -> None:
    scene.accept("alice", 1)
    scene.intake.forwarded(OTHER, [encoded("bob", OTHER, 1), encoded("bob", OTHER, 2)])
    for sender, request in ((ME, 1), (OTHER, 1), (OTHER, 2)):
        scene.intake.turn(ME)
        assert scene.log[-1] == encoded("alice" if sender == ME else "bob", sender, request)
        scene.apply(sender, request)
    assert scene.ended == {1: "answered"}
    assert scene.sent == [(OTHER, FrameKind.PROPOSED, [[1, 7, 2]]), (OTHER, FrameKind.PROPOSED, [[2, 7, 3]])]
    assert scene.intake.proposals.waiting_bytes == 0


def test_a_follower_forwards_only_requests_of_its_clients(scene: Scene) -> None:
    scene.accept("alice", 1)
    scene.intake.forwarded(THIRD, [encoded("bob", THIRD, 5)])
    scene.intake.turn(OTHER)
    assert scene.sent == [
        (THIRD, FrameKind.PROPOSED, [[5, "no_leader"]]),
        (OTHER, FrameKind.PROPOSE, [encoded("alice", ME, 1)]),
    ]


def test_waiting_requests_go_to_the_next_leader(scene: Scene) -> None:
    for request in (1, 2):
        scene.accept("alice", request)
    scene.intake.forwarded(THIRD, [encoded("bob", THIRD, 5)])
    scene.intake.turn(ME)
    scene.apply(ME, 1)
    scene.intake.turn(OTHER)
    assert (OTHER, FrameKind.PROPOSE, [encoded("alice", ME, 2)]) in scene.sent
    assert (THIRD, FrameKind.PROPOSED, [[5, "no_leader"]]) in scene.sent


def test_rejected_requests_get_the_reason(scene: Scene) -> None:
    scene.refusal = "transferring"
    for request in (1, 2, 3):
        scene.accept("alice", request)
    scene.intake.forwarded(OTHER, [encoded("bob", OTHER, 5)])
    scene.intake.turn(ME)
    assert scene.ended == dict.fromkeys((1, 2, 3), "transferring")
    assert scene.sent == [(OTHER, FrameKind.PROPOSED, [[5, "transferring"]])]


def test_a_principal_has_a_budget_at_the_leader_too(scene: Scene) -> None:
    scene.intake.forwarded(OTHER, [encoded("mallory", OTHER, request, 20_000) for request in (1, 2, 3)])
    assert scene.sent == [(OTHER, FrameKind.PROPOSED, [[3, "over_budget"]])]
    scene.intake.forwarded(OTHER, [encoded("alice", OTHER, 4, 20_000)])
    assert len(scene.sent) == 1


def test_a_request_is_rejected_after_half_of_its_time(scene: Scene) -> None:
    """Otherwise the client would repeat it, and the queue would grow."""
    for request in (1, 2):
        scene.accept("alice", request)
    scene.intake.turn(ME)
    scene.intake.tick(OPTIONS.proposal_timeout / 2)
    assert scene.ended == {}
    scene.intake.tick(OPTIONS.proposal_timeout / 2 + 0.1)
    assert scene.ended == {2: "overloaded"}
