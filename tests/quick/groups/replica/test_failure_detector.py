"""A disconnected leader is reported once, after a short time."""

from __future__ import annotations

from typing import cast

import pytest

from raftgroup.groups.replica.failure_detector import GRACE_TICKS, FailureDetector
from raftgroup.network.channel import Channel
from raftgroup.raft import RawNode


class Scene:
    """The parts of a node and a channel that the detector reads."""

    def __init__(self) -> None:
        self.id = 1
        self.leader = 2
        self.connected = ("node-2", "node-3")
        self.reports = 0
        self.names = {1: "node-1", 2: "node-2", 3: "node-3"}
        self.watch = FailureDetector(cast("RawNode", self), cast("Channel", self), self.names.get)

    def peers(self) -> tuple[str, ...]:
        return self.connected

    def report_leader_lost(self) -> None:
        self.reports += 1

    def tick(self, ticks: int) -> int:
        for _ in range(ticks):
            self.watch.tick()
        return self.reports


@pytest.fixture
def scene() -> Scene:
    return Scene()


def test_a_leader_that_is_connected_is_not_reported(scene: Scene) -> None:
    assert scene.tick(100) == 0


def test_a_disconnected_leader_is_reported_once(scene: Scene) -> None:
    scene.connected = ("node-3",)
    assert scene.tick(GRACE_TICKS - 1) == 0
    assert scene.tick(1) == 1
    assert scene.tick(100) == 1


def test_a_connection_that_is_restored_in_time_is_not_reported(scene: Scene) -> None:
    for _ in range(10):
        scene.connected = ("node-3",)
        scene.tick(GRACE_TICKS - 1)
        scene.connected = ("node-2", "node-3")
        scene.tick(1)
    assert scene.reports == 0


def test_a_new_leader_gets_the_full_time(scene: Scene) -> None:
    scene.connected = ()
    scene.tick(GRACE_TICKS - 1)
    scene.leader = 3
    assert scene.tick(GRACE_TICKS - 1) == 0
    assert scene.tick(1) == 1


@pytest.mark.parametrize("leader", [0, 1, 9], ids=["none", "this member", "one without a known name"])
def test_only_a_known_remote_leader_is_reported(scene: Scene, leader: int) -> None:
    scene.connected, scene.leader = (), leader
    assert scene.tick(100) == 0
