"""An object store in memory. Its requests are slow, fail, or are executed without an answer."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from random import Random

from raftgroup.archive.bucket import ArchiveError, Reason


class FaultyBucket:
    """A ``Bucket``. It has no faults until its attributes are set."""

    def __init__(self, random: Random | None = None, url: str = "memory://first") -> None:
        self.url = url
        self.places = {url: self}  # all buckets of the store
        self.store_name = ""
        self.objects: dict[str, bytes] = {}
        self.failure_rate = 0.0  # of requests, and again of their answers
        self.longest_delay = 0.0  # seconds, in each direction
        self.is_full = False
        self.on_create: Callable[[str, bytes], None] = lambda name, data: None  # also if the name exists
        self._random = random or Random(0)

    def at(self, url: str) -> FaultyBucket:
        if url not in self.places:
            self.places[url] = FaultyBucket(self._random, url)
            self.places[url].places = self.places
        return self.places[url]

    async def store(self) -> str:
        return self.store_name

    async def create(self, name: str, data: bytes) -> bool:
        await self._travel()
        if self.is_full:
            raise ArchiveError(Reason.UNAVAILABLE, "the bucket is full")
        self.on_create(name, data)
        is_new = name not in self.objects
        self.objects.setdefault(name, data)
        await self._travel()
        return is_new

    async def read(self, name: str) -> bytes:
        await self._travel()
        if name not in self.objects:
            raise ArchiveError(Reason.UNAVAILABLE, f"{name} does not exist")
        return self.objects[name]

    async def exists(self, name: str) -> bool:
        found = name in self.objects
        await self._travel()
        return found

    async def names(self, folder: str, after: str = "") -> list[str]:
        found = [name for name in self.objects if name.startswith(folder + "/") and name > after]
        await self._travel()
        return self._random.sample(found, len(found))

    async def folders(self) -> list[str]:
        found = sorted({name.partition("/")[0] for name in self.objects if "/" in name})
        await self._travel()
        return self._random.sample(found, len(found))

    async def delete(self, names: Sequence[str]) -> None:
        await self._travel()
        for name in self._random.sample(names, len(names)):
            self.objects.pop(name, None)
            self._maybe_fail()

    async def _travel(self) -> None:
        await asyncio.sleep(self.longest_delay * self._random.random() ** 3)
        self._maybe_fail()

    def _maybe_fail(self) -> None:
        if self._random.random() < self.failure_rate:
            raise ArchiveError(Reason.UNAVAILABLE, "the request failed")
