"""A commit index waits for an append, unless another member waits for it."""

from __future__ import annotations

from typing import Any, cast

import pytest

from raftgroup.groups.leader.commit_notifier import CommitNotifier
from raftgroup.raft import RawNode
from raftgroup.runtime import Runtime
from support.groups.virtual_runtime import VirtualRuntime

OWN, OTHER = 1, 2
HOLD = 0.002


class Leader:
    """The part of ``RawNode`` that is needed here."""

    id = OWN

    def __init__(self) -> None:
        self.holds = False
        self.announced = 0

    def holds_commit(self) -> bool:
        return self.holds

    def announce_commit(self) -> None:
        self.announced += 1
        self.holds = False


class Scene:
    def __init__(self) -> None:
        self.runtime = VirtualRuntime()
        self.node = Leader()
        self.turns = 0
        self.news = CommitNotifier(cast("Runtime", self.runtime), cast("RawNode", self.node), HOLD, self._wake)

    def _wake(self) -> None:
        self.turns += 1

    def commit(self, origin: int) -> None:
        self.news.applied(origin)
        self.node.holds = True
        self.news.turn()

    def append(self) -> None:
        """An append carries the commit index."""
        self.node.holds = False
        self.news.turn()


@pytest.fixture
def scene() -> Any:
    """A leader under load, which has just announced a commit."""
    scene = Scene()
    scene.commit(OWN)
    scene.node.announced = scene.turns = 0
    return scene


def test_a_single_commit_is_announced_at_once(scene: Scene) -> None:
    scene.runtime.advance(HOLD * 1.5)
    scene.commit(OWN)
    assert (scene.node.announced, scene.turns) == (1, 1)


def test_a_commit_under_load_waits_and_is_announced_once(scene: Scene) -> None:
    scene.commit(OWN)
    scene.commit(OWN)
    assert scene.node.announced == 0
    scene.runtime.advance(HOLD)
    assert (scene.node.announced, scene.turns) == (1, 1)
    scene.runtime.advance(1.0)
    assert scene.node.announced == 1


@pytest.mark.parametrize("origin", [OTHER, 0])
def test_a_commit_that_another_member_waits_for_is_announced_at_once(scene: Scene, origin: int) -> None:
    scene.commit(origin)
    assert (scene.node.announced, scene.turns) == (1, 1)


def test_an_announcement_ends_the_waiting(scene: Scene) -> None:
    scene.commit(OWN)
    scene.commit(OTHER)
    scene.runtime.advance(1.0)
    assert scene.node.announced == 1


def test_a_commit_that_an_append_carried_does_not_affect_the_next(scene: Scene) -> None:
    scene.commit(OWN)
    scene.runtime.advance(HOLD * 0.75)
    scene.append()
    scene.commit(OWN)
    scene.runtime.advance(HOLD / 2)
    assert scene.node.announced == 0
    scene.runtime.advance(HOLD / 2)
    assert scene.node.announced == 1


def test_nothing_is_announced_after_an_append(scene: Scene) -> None:
    scene.news.applied(OTHER)
    scene.news.turn()
    assert scene.node.announced == 0


def test_a_stopped_member_announces_nothing(scene: Scene) -> None:
    scene.commit(OWN)
    scene.news.stop()
    scene.runtime.advance(1.0)
    assert scene.node.announced == 0
