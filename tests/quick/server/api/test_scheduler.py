"""The order in which the requests of several clients get turns on the event loop."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Iterator
from typing import Any, cast

import pytest

from orderbook.server.api.http.scheduler import STEP_ROWS, RequestScheduler
from raftgroup.runtime import Runtime
from raftgroup.sessions.errors import Unavailable
from support.groups.virtual_runtime import VirtualRuntime


class World:
    """An event loop whose clock advances only by the durations of requests."""

    def __init__(self) -> None:
        self.now = 0.0
        self.timers: list[tuple[float, Callable[[], object]]] = []
        self.scheduler = RequestScheduler(cast("Runtime", self), limit=2000)
        self.order: list[str] = []
        self.tasks: list[asyncio.Task[None]] = []

    def monotonic(self) -> float:
        return self.now

    def call_soon(self, callback: Callable[..., object], *args: Any) -> None:
        asyncio.get_running_loop().call_soon(callback, *args)

    def call_later(self, delay: float, callback: Callable[[], object]) -> None:
        self.timers.append((self.now + delay, callback))

    def ask(
        self, principal: str, seconds: float, times: int = 1, *, small: bool = False, is_read: bool = False
    ) -> None:
        async def request() -> None:
            self.scheduler.enter(principal)
            try:
                if not (small and self.scheduler.start_at_once()):
                    await self.scheduler.turn(principal, is_read=is_read)
                self.order.append(principal)
                self.now += seconds
            finally:
                self.scheduler.leave(principal)

        self.tasks += [asyncio.create_task(request()) for _ in range(times)]

    async def answered(self, count: int) -> None:
        """Wait until ``count`` more requests are answered. If all of them wait for a timer, advance the clock."""
        wanted = len(self.order) + count
        while len(self.order) < wanted:
            before = len(self.order)
            for _ in range(5):
                await asyncio.sleep(0)
            if len(self.order) == before and self.timers:
                self.now, callback = self.timers.pop(0)
                callback()


@pytest.fixture
async def world() -> World:
    return World()


async def test_a_single_request_does_not_wait_for_the_queue_of_another_principal(world: World) -> None:
    world.ask("olga", 0.0005, 100)
    await world.answered(10)
    world.ask("alice", 0.0005)
    await world.answered(3)
    assert "alice" in world.order[10:]


async def test_principals_get_equal_shares_of_time(world: World) -> None:
    world.ask("olga", 0.0008, 300)
    world.ask("alice", 0.0002, 300)
    await world.answered(200)
    answers = Counter(world.order)
    assert 3 <= answers["alice"] / answers["olga"] <= 5


async def test_long_requests_use_half_of_the_time_at_most(world: World) -> None:
    world.ask("olga", 0.02, 20)
    await world.answered(20)
    assert world.now >= 0.02 * 20 + 0.02 * 18
    world.ask("olga", 0.02, 2)
    await world.answered(1)
    at = world.now
    world.ask("alice", 0.0001)
    await world.answered(1)
    assert world.order[-1] == "alice"
    assert world.now < at + 0.001, "short requests don't wait"


@pytest.mark.parametrize(("is_read", "least", "most"), [(True, 1.9, 2.0), (False, 0.99, 1.01)])
async def test_even_short_reads_use_half_of_the_time_at_most(
    world: World, is_read: bool, least: float, most: float
) -> None:
    world.ask("olga", 0.0003, 200, is_read=is_read)
    await world.answered(200)
    assert least <= world.now / (0.0003 * 200) <= most


async def test_the_requests_of_a_principal_are_limited(world: World) -> None:
    world.ask("mallory", 0.0, 751)
    world.ask("alice", 0.0)
    await world.answered(751)
    ends = Counter(type(task.exception()) for task in world.tasks if task.done())
    assert ends == {type(None): 751, Unavailable: 1}
    assert world.order.count("alice") == 1


async def test_cancelled_requests_get_no_turn(world: World) -> None:
    world.ask("mallory", 0.0, 10)
    await asyncio.sleep(0)
    for task in world.tasks:
        task.cancel()
    world.ask("alice", 0.0)
    await world.answered(1)
    assert world.order == ["alice"]


async def test_small_commands_start_at_once_for_one_slice_in_each_turn_of_the_loop(world: World) -> None:
    for _ in range(2):
        world.order.clear()
        world.ask("alice", 0.0003, 10, small=True)
        await asyncio.sleep(0)
        assert len(world.order) == 4
        await world.answered(6)


async def test_a_small_command_does_not_start_at_once_while_requests_wait(world: World) -> None:
    world.ask("alice", 0.0001)
    world.ask("mallory", 0.0001, small=True)
    await world.answered(2)
    assert world.order == ["alice", "mallory"]


async def test_a_flood_of_small_commands_does_not_delay_another_principal(world: World) -> None:
    world.ask("mallory", 0.0003, 400, small=True)
    world.ask("alice", 0.0003, small=True)
    await world.answered(401)
    assert world.order.index("alice") <= 5


async def test_another_principal_gets_turns_between_the_steps_of_long_lists(world: World) -> None:
    def rows() -> Iterator[int]:
        for number in range(1050):
            world.now += 0.00002
            world.order.append("mallory")
            yield number

    async def read() -> list[int]:
        await world.scheduler.turn("mallory")
        return await world.scheduler.collect("mallory", rows())

    lists = [asyncio.create_task(read()) for _ in range(8)]
    await world.answered(1000)
    world.order.clear()
    world.ask("alice", 0.0001)
    while not all(task.done() for task in lists):
        await asyncio.sleep(0)
        if world.timers:
            world.now, callback = world.timers.pop(0)
            callback()
    assert world.order.index("alice") <= STEP_ROWS
    assert [task.result() for task in lists] == [list(range(1050))] * 8


def test_many_principals_together_skip_a_limited_number_of_turns() -> None:
    scheduler = RequestScheduler(VirtualRuntime())
    assert sum(scheduler.skip(f"trader-{number}") for number in range(1000)) == 16


def test_each_principal_skips_one_turn_in_each_turn_of_the_loop() -> None:
    runtime = VirtualRuntime()
    scheduler = RequestScheduler(runtime)
    assert [scheduler.skip(name) for name in "aab"] == [True, False, True]
    runtime.advance(0)
    assert scheduler.skip("a")
