"""Topic brokers that are connected by a simulated network."""

from __future__ import annotations

from random import Random
from typing import Any, NamedTuple

from raftgroup.streams.broker import TopicBroker
from raftgroup.streams.consumer import Consumer, Disconnected
from support.faults.network import Conditions, FaultyNetwork
from support.groups.virtual_runtime import VirtualRuntime


class Ping(NamedTuple):
    number: int


class Members:
    def __init__(self, *names: str, seed: int = 1, conditions: Conditions | None = None) -> None:
        self.runtime = VirtualRuntime(seed)
        self.network = FaultyNetwork(self.runtime, Random(seed), conditions)
        self.streams: dict[str, TopicBroker] = {}
        for name in names:
            self.start(name)
        self.run()

    def start(self, name: str) -> None:
        self.streams[name] = TopicBroker(self.runtime, self.network.attach(name, self.runtime), name)

    def run(self, seconds: float = 10.0) -> None:
        self.runtime.advance(seconds)

    def __getitem__(self, name: str) -> TopicBroker:
        return self.streams[name]


async def taken(consumer: Consumer[Any]) -> list[Any]:
    """Read the received messages, and the reason of a disconnection."""
    found = []
    while consumer._queue:
        try:
            found.append(await anext(consumer))
        except Disconnected as end:
            found.append(end.reason)
    return found
