"""Observe a rolling update: the order in which pods are replaced, and how many are down at once."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field

from support.cluster.api import POLL_SECONDS
from support.cluster.group_under_test import GroupUnderTest, is_up


@dataclass
class PodsWatched:
    """The observations of ``pods_watched``.

    ``replaced`` lists pod names in the order of replacement. ``most_down`` is the largest set of the initial pod names
    that were not ready in a single poll.
    """

    replaced: list[str] = field(default_factory=list)
    most_down: tuple[str, ...] = ()
    polls: int = 0


@asynccontextmanager
async def pods_watched(group: GroupUnderTest) -> AsyncIterator[PodsWatched]:
    """Poll the group's pods during the block."""
    watched = PodsWatched()
    known = await group.uids()

    async def poll() -> None:
        while True:
            pods = await group.pods()
            down = tuple(sorted(name for name in known if name not in pods or not is_up(pods[name])))
            watched.most_down = max(watched.most_down, down, key=len)
            for name, pod in pods.items():
                if known.get(name) not in (None, pod.metadata.uid):
                    watched.replaced.append(name)
                    known[name] = pod.metadata.uid
            watched.polls += 1
            await asyncio.sleep(POLL_SECONDS)

    watching = asyncio.create_task(poll())
    try:
        yield watched
        if watching.done():
            watching.result()
        assert watched.polls, "the pods were never polled"
    finally:
        watching.cancel()
        await asyncio.gather(watching, return_exceptions=True)
