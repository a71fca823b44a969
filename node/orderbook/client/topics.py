"""The consumer of a topic in a client, which is not a member of the network.

The client connects to one node, which subscribes to all producers of the topic and forwards their messages. If the node
fails, the client connects to the next one. Messages that were sent in between are lost; the sequence shows it.

Only admins may do this, because members trust each other and send everything.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import Any, Generic, Self, TypeVar

from orderbook.client.feed import FeedConnection
from orderbook.client.websockets import WebSocketConnector
from orderbook.protocol.market_data import SubscriptionRejected
from raftgroup.backoff import Backoff
from raftgroup.runtime import Conditions, Runtime
from raftgroup.streams.consumer import Consumer, ConsumerStatistics, Delivery, ProducerId
from raftgroup.streams.frames import MalformedTopicFrame, MessageCodec, TopicFrameKind, unpack_topic_frame
from raftgroup.streams.when import StreamWhen

T = TypeVar("T")


class RemoteConsumer(Generic[T]):
    """Receives the messages of all producers of a topic through a node. It is used like ``Consumer``:

        async for order in network.streams.consume(Order):
            print(order)

    ``statistics`` are by node, not by member.
    """

    def __init__(
        self,
        runtime: Runtime,
        connector: WebSocketConnector,
        message_type: type[T],
        name: str,
        max_queued: int = 16 << 20,
    ) -> None:
        self.address = ""  # of the connected node
        self._runtime = runtime
        self._connector = connector
        self._consumer = Consumer(self, 0, name, MessageCodec(message_type), max_queued)
        self._rejection: SubscriptionRejected | None = None
        self._producers: dict[ProducerId, None] = {}
        self._is_reading = True  # False from a disconnection until the application continues to read
        self._conditions = Conditions()
        self._task = runtime.spawn(self._run(), f"consumer of {name}")

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        """Return the next message. Raises Disconnected, and StopAsyncIteration after ``close``."""
        return await anext(self._consumer)

    def deliveries(self) -> AsyncIterator[Delivery[T]]:
        """Iterate over the messages with their producer, their sequence, and the number of lost ones."""
        return self._consumer.deliveries()

    @property
    def closed(self) -> bool:
        return self._consumer.closed

    @property
    def producers(self) -> int:
        """The number of producers that this consumer receives messages from."""
        return self._consumer.producers

    @property
    def statistics(self) -> dict[str, ConsumerStatistics]:
        return self._consumer.statistics

    def when(self, timeout: float | None = None) -> StreamWhen:
        """Wait for producers on any member: ``await consumer.when().subscribed().minimum_of(2)``.

        Raises SubscriptionRejected if the nodes reject the client.
        """
        what = f"producers of {self._consumer.name}"
        return StreamWhen(self._consumer.conditions, lambda: self.producers, timeout, what, lambda: self._rejection)

    async def close(self) -> None:
        self._task.cancel()
        self._consumer.close()

    # --- for the consumer ---------------------------------------------------------------------------------------------

    def subscribe(self, consumer: Consumer[Any]) -> None:
        """Connect again, because the application continues to read after a disconnection."""
        self._is_reading = True
        self._conditions.check()

    def unsubscribe(self, consumer: Consumer[Any], producer: ProducerId, reason: str) -> None:
        """Disconnect from the node. Stay connected if the reason is a malformed message from one producer."""
        self._is_reading = self._is_reading and reason == "malformed"

    def remove(self, consumer: Consumer[Any]) -> None:
        self._task.cancel()

    # --- connections --------------------------------------------------------------------------------------------------

    async def _run(self) -> None:
        backoff = Backoff(self._runtime.random)
        turn = 0
        while self._rejection is None:
            await self._conditions.until(lambda: self._is_reading, None, "the application to continue")
            address = self._connector.addresses[turn % len(self._connector.addresses)]
            turn += 1
            try:
                connection = await self._connector.connect(
                    address, "/v1/streams/members", {"type": self._consumer.name}
                )
            except ConnectionError:
                await asyncio.sleep(backoff.next())
            except SubscriptionRejected as rejection:
                self._rejection = rejection
                self._consumer.close()
            else:
                backoff.reset()
                self.address = address
                await self._read(address, connection)

    async def _read(self, address: str, connection: FeedConnection) -> None:
        try:
            while self._is_reading and (data := await connection.receive()) is not None:
                frame = unpack_topic_frame(data)
                if frame is not None:
                    self._on_frame(address, *frame)
        except (ConnectionError, MalformedTopicFrame):
            pass  # connect again
        finally:
            producers, self._producers = self._producers, {}
            for producer in producers:
                self._consumer.remove_producer(producer)
            await connection.close()

    def _on_frame(self, address: str, kind: int, number: int, *fields: Any) -> None:
        producer = ProducerId(address, number)
        if kind == TopicFrameKind.SUBSCRIBED:
            self._producers[producer] = None
            self._consumer.add_producer(producer)
            self._consumer.on_subscribed(producer)
        elif kind == TopicFrameKind.WITHDRAW:
            self._producers.pop(producer, None)
            self._consumer.remove_producer(producer)
        elif kind == TopicFrameKind.MESSAGE:
            self._consumer.receive(producer, fields[1], fields[2])
