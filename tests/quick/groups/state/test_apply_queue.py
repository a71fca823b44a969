"""Committed entries wait for a write, but not for long."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator

import pytest

from raftgroup.groups.state.apply_queue import ApplyQueue
from raftgroup.raft import Entry, EntryKind
from support.groups.virtual_runtime import VirtualRuntime

SLICE = 0.01


class Scene(VirtualRuntime):
    def __init__(self) -> None:
        super().__init__()
        self.each = 0.001  # seconds to apply an entry
        self.pauses = 0  # within an entry
        self.applied: list[int] = []
        self.queue = ApplyQueue(self, SLICE, self.apply)

    def apply(self, entry: Entry) -> Iterator[None]:
        for _ in range(self.pauses):
            self.now = self.queue.until
            yield
        self.applied.append(entry.index)
        self.now += self.each

    def commit(self, *indexes: int) -> None:
        self.queue.add([Entry(index, 1, EntryKind.NORMAL, b"x") for index in indexes])


@pytest.fixture
def scene() -> Scene:
    return Scene()


def test_entries_are_applied_at_once_without_a_write(scene: Scene) -> None:
    scene.commit(1, 2)
    assert scene.queue.turn(awaited=False)
    assert scene.applied == [1, 2]
    assert not scene.queue.turn(awaited=False)


@pytest.mark.parametrize("release", [ApplyQueue.write_ended, ApplyQueue.tick])
def test_entries_wait_for_one_write_or_one_tick(scene: Scene, release: object) -> None:
    scene.queue.write_began()
    scene.queue.write_began()
    scene.commit(1)
    assert not scene.queue.turn(awaited=False)
    assert callable(release)
    release(scene.queue)
    assert scene.queue.turn(awaited=False)
    scene.commit(2)
    assert not scene.queue.turn(awaited=False)
    assert scene.applied == [1]


def test_entries_that_a_client_waits_for_are_applied_at_once(scene: Scene) -> None:
    scene.queue.write_began()
    scene.commit(1)
    assert scene.queue.turn(awaited=True)
    assert scene.applied == [1]


def test_a_turn_has_a_time_limit(scene: Scene) -> None:
    scene.each = SLICE * 0.4
    scene.commit(*range(1, 10))
    assert scene.queue.turn(awaited=False)
    assert scene.applied == [1, 2, 3]
    assert len(scene.queue) == 6


def test_the_rest_of_a_turn_does_not_wait_again(scene: Scene) -> None:
    scene.each = SLICE * 2
    scene.queue.write_began()
    scene.commit(1, 2, 3)
    scene.queue.tick()
    assert [scene.queue.turn(awaited=False) for _ in range(4)] == [True, True, True, False]
    assert scene.applied == [1, 2, 3]


def test_each_turn_applies_at_least_one_entry(scene: Scene) -> None:
    scene.queue = ApplyQueue(scene, -1.0, scene.apply)
    scene.commit(1, 2)
    assert scene.queue.turn(awaited=False)
    assert scene.applied == [1]


def test_cleared_entries_are_not_applied(scene: Scene) -> None:
    scene.commit(1)
    scene.queue.clear()
    assert not scene.queue.turn(awaited=True)


async def reader_within_an_entry(scene: Scene) -> asyncio.Task[None]:
    scene.pauses = 1
    scene.commit(1, 2)
    scene.queue.turn(awaited=True)
    scene.pauses = 0
    reader = asyncio.create_task(scene.queue.entry_ended())
    await asyncio.sleep(0)
    assert (reader.done(), scene.applied, len(scene.queue)) == (False, [], 2)
    return reader


async def test_a_reader_waits_for_the_entry_and_the_next_entry_for_the_reader(scene: Scene) -> None:
    reader = await reader_within_an_entry(scene)
    for _ in range(2):
        assert scene.queue.turn(awaited=True)
    await reader
    assert scene.applied == [1]
    scene.queue.turn(awaited=True)
    assert scene.applied == [1, 2]


async def test_a_cancelled_reader_holds_up_no_entry(scene: Scene) -> None:
    reader = await reader_within_an_entry(scene)
    reader.cancel()
    await asyncio.wait([reader])
    scene.queue.turn(awaited=True)
    assert scene.applied == [1, 2]


async def test_clearing_abandons_the_entry_and_wakes_its_readers(scene: Scene) -> None:
    reader = await reader_within_an_entry(scene)
    scene.queue.clear()
    await reader
    assert (scene.queue.turn(awaited=True), scene.applied) == (False, [])
