"""Topics between the members of a network: messages of any type, from all producers to all consumers.

The name of a topic is the qualified name of its type, unless the application chooses another one. A consumer is
subscribed to all producers of its topic, on its own member and on all connected ones, including producers that start
later.

Delivery:

1. The messages of one producer arrive in order and at most once. Each has a sequence, so that a consumer detects lost
   ones.
2. Messages are not stored. A consumer gets those that are sent while it is subscribed.
3. A slow consumer is disconnected, and the others are not affected. It is slow when more than ``max_queued`` bytes wait
   to be read, or when the connection to its member is full. If it continues to read, it subscribes again.
4. A consumer that can't decode a message unsubscribes from the producer with the reason ``malformed``, and
   logs a warning.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from hashlib import blake2b
from typing import Any, TypeVar

from raftgroup.network.channel import Channel
from raftgroup.runtime import Runtime, Timer
from raftgroup.streams.consumer import Consumer, ProducerId
from raftgroup.streams.frames import (
    MAX_NAME_BYTES,
    MalformedTopicFrame,
    MessageCodec,
    TopicFrameKind,
    pack_topic_frame,
    unpack_topic_frame,
)
from raftgroup.streams.producer import ConsumerId, Producer

T = TypeVar("T")
MAX_QUEUED_BYTES = 16 << 20
RETRY_SECONDS = 0.05
MAX_PENDING = 10_000  # waiting control frames at which a congested connection may be replaced


class TopicBroker:
    """The producers and consumers of one member, connected to those of the others by a channel."""

    def __init__(self, runtime: Runtime, channel: Channel, name: str) -> None:
        self.frames_refused = 0  # statistics
        self._runtime = runtime
        self._channel = channel
        self._name = name
        self._last_number = runtime.random.getrandbits(40) << 20  # random, so that a restart reuses no number
        self._producers: dict[int, Producer[Any]] = {}
        self._consumers: dict[int, Consumer[Any]] = {}
        self._offers: dict[ProducerId, str] = {}  # all known producers, also those of this member, and their topics
        self._pending: dict[str, deque[bytes]] = {}  # by member: control frames that its full connection didn't take
        self._retry: Timer | None = None
        channel.on_frame = self._on_frame
        channel.on_connected = self._on_connected
        channel.on_disconnected = self._on_disconnected
        for member in channel.peers():
            self._on_connected(member)

    # --- for applications ---------------------------------------------------------------------------------------------

    def produce(self, message_type: type[T], name: str | None = None) -> Producer[T]:
        """Raises TypeError if the type can't be encoded, and ValueError for a long name."""
        codec = MessageCodec(message_type)
        producer = Producer(self, self._next_number(), _checked_name(name or codec.name), codec)
        self._producers[producer.number] = producer
        for member in self._channel.peers():
            self._control(member, TopicFrameKind.OFFER, producer.number, producer.name)
        self._on_offer(self._name, producer.number, producer.name)
        return producer

    def consume(
        self, message_type: type[T], name: str | None = None, max_queued: int = MAX_QUEUED_BYTES
    ) -> Consumer[T]:
        """Raises the same errors as ``produce``."""
        codec = MessageCodec(message_type)
        name = _checked_name(name or codec.name)
        consumer = Consumer(self, self._next_number(), name, codec, max_queued)
        self._consumers[consumer.number] = consumer
        self.subscribe(consumer)
        return consumer

    def fail(self, error: BaseException) -> None:
        """Close all producers and consumers, because their member has stopped. They raise MemberStopped."""
        for producer in list(self._producers.values()):
            producer.fail(error)
        for consumer in list(self._consumers.values()):
            consumer.fail(error)

    def close(self) -> None:
        for producer in list(self._producers.values()):
            producer.close()
        for consumer in list(self._consumers.values()):
            consumer.close()
        if self._retry is not None:
            self._retry.cancel()
        self._channel.close()

    # --- for producers and consumers ----------------------------------------------------------------------------------

    def deliver(self, consumer: ConsumerId, producer: int, sequence: int, data: bytes) -> bool:
        """Send a message to one consumer. Return False if the connection to its member is full or closed."""
        if consumer.member == self._name:
            found = self._consumers.get(consumer.number)
            if found is not None:
                found.receive(ProducerId(self._name, producer), sequence, data)
            return found is not None
        frame = pack_topic_frame(TopicFrameKind.MESSAGE, producer, consumer.number, sequence, data)
        return self._channel.send(consumer.member, frame)

    def end(self, consumer: ConsumerId, producer: int, reason: str) -> None:
        """Tell a consumer that a producer has ended its subscription."""
        if consumer.member == self._name:
            self._on_end(self._name, producer, consumer.number, reason)
        else:
            self._control(consumer.member, TopicFrameKind.END, producer, consumer.number, reason)

    def withdraw(self, producer: Producer[Any]) -> None:
        if self._producers.pop(producer.number, None) is not None:
            for member in self._channel.peers():
                self._control(member, TopicFrameKind.WITHDRAW, producer.number)
            self._on_withdraw(self._name, producer.number)

    def subscribe(self, consumer: Consumer[Any]) -> None:
        """Subscribe to all producers of the topic that the consumer doesn't have yet."""
        for producer, name in list(self._offers.items()):
            if name == consumer.name:
                self._subscribe(consumer, producer)

    def unsubscribe(self, consumer: Consumer[Any], producer: ProducerId, reason: str) -> None:
        if producer.member == self._name:
            self._on_unsubscribe(self._name, producer.number, consumer.number, reason)
        else:
            self._control(producer.member, TopicFrameKind.UNSUBSCRIBE, producer.number, consumer.number, reason)

    def remove(self, consumer: Consumer[Any]) -> None:
        self._consumers.pop(consumer.number, None)

    def _next_number(self) -> int:
        self._last_number += 1
        return self._last_number

    def _subscribe(self, consumer: Consumer[Any], producer: ProducerId) -> None:
        # An earlier subscription of the same loop may have disconnected the member and removed its offers.
        if producer not in self._offers or not consumer.add_producer(producer):
            return
        if producer.member == self._name:
            self._on_subscribe(self._name, producer.number, consumer.number)
        else:
            self._control(producer.member, TopicFrameKind.SUBSCRIBE, producer.number, consumer.number)

    # --- frames -------------------------------------------------------------------------------------------------------

    def _on_connected(self, member: str) -> None:
        for producer in list(self._producers.values()):
            self._control(member, TopicFrameKind.OFFER, producer.number, producer.name)

    def _on_disconnected(self, member: str) -> None:
        self._pending.pop(member, None)
        for offer in [offer for offer in self._offers if offer.member == member]:
            del self._offers[offer]
            for consumer in list(self._consumers.values()):
                consumer.remove_producer(offer)
        for producer in list(self._producers.values()):
            producer.remove_member(member)

    def _on_frame(self, member: str, data: bytes) -> None:
        try:
            frame = unpack_topic_frame(data)
        except MalformedTopicFrame:
            self.frames_refused += 1
            return
        if frame is not None:
            _ON_FRAME[frame[0]](self, member, *frame[1:])

    def _on_offer(self, member: str, number: int, name: str) -> None:
        producer = ProducerId(member, number)
        self._offers[producer] = name
        for consumer in list(self._consumers.values()):
            if consumer.name == name:
                self._subscribe(consumer, producer)

    def _on_withdraw(self, member: str, number: int) -> None:
        producer = ProducerId(member, number)
        self._offers.pop(producer, None)
        for consumer in list(self._consumers.values()):
            consumer.on_withdrawn(producer)

    def _on_subscribe(self, member: str, producer: int, consumer: int) -> None:
        found = self._producers.get(producer)
        if found is None:
            return
        found.add_consumer(ConsumerId(member, consumer))
        if member == self._name:
            self._on_subscribed(member, producer, consumer)
        else:
            self._control(member, TopicFrameKind.SUBSCRIBED, producer, consumer)

    def _on_subscribed(self, member: str, producer: int, consumer: int) -> None:
        found = self._consumers.get(consumer)
        if found is not None:
            found.on_subscribed(ProducerId(member, producer))

    def _on_unsubscribe(self, member: str, producer: int, consumer: int, reason: str) -> None:
        found = self._producers.get(producer)
        if found is not None:
            found.remove_consumer(ConsumerId(member, consumer), reason)

    def _on_message(self, member: str, producer: int, consumer: int, sequence: int, data: bytes) -> None:
        found = self._consumers.get(consumer)
        if found is not None:
            found.receive(ProducerId(member, producer), sequence, data)

    def _on_end(self, member: str, producer: int, consumer: int, reason: str) -> None:
        found = self._consumers.get(consumer)
        if found is not None:
            found.on_ended(ProducerId(member, producer), reason)

    # --- control frames -----------------------------------------------------------------------------------------------

    def _control(self, member: str, kind: TopicFrameKind, *fields: Any) -> None:
        """Send a frame that must not be lost. If the connection is full, it is sent later, in order.

        If too many frames wait, the connection is replaced. The new one starts with all offers and subscriptions, and
        needs fewer frames.
        """
        frame = pack_topic_frame(kind, *fields)
        pending = self._pending.get(member)
        if pending is not None:
            pending.append(frame)
            if len(pending) % MAX_PENDING == 0 and len(pending) > 2 * self._frames_of_new_connection(member):
                self._channel.disconnect(member, f"its connection has been full for {len(pending)} control frames")
        elif not self._channel.send(member, frame) and member in self._channel.peers():
            self._pending[member] = deque([frame])
            if self._retry is None:
                self._retry = self._runtime.call_later(RETRY_SECONDS, self._send_pending)

    def _frames_of_new_connection(self, member: str) -> int:
        """Return the maximum number of offers and subscriptions for a new connection."""
        offers = sum(producer.member == member for producer in self._offers)
        return len(self._producers) + len(self._consumers) * offers

    def _send_pending(self) -> None:
        self._retry = None
        for member, pending in list(self._pending.items()):
            while pending and self._channel.send(member, pending[0]):
                pending.popleft()
            if not pending:
                del self._pending[member]
        if self._pending:
            self._retry = self._runtime.call_later(RETRY_SECONDS, self._send_pending)


def stream_channel_id(network: str) -> bytes:
    """Return the id of the channel that connects the topics of a network."""
    return blake2b(network.encode(), digest_size=16, person=b"streams").digest()


def _checked_name(name: str) -> str:
    if not 1 <= len(name.encode()) <= MAX_NAME_BYTES:
        raise ValueError(f"the name of a topic must have 1 to {MAX_NAME_BYTES} bytes, not {len(name.encode())}")
    return name


_ON_FRAME: dict[int, Callable[..., None]] = {
    TopicFrameKind.OFFER: TopicBroker._on_offer,
    TopicFrameKind.WITHDRAW: TopicBroker._on_withdraw,
    TopicFrameKind.SUBSCRIBE: TopicBroker._on_subscribe,
    TopicFrameKind.UNSUBSCRIBE: TopicBroker._on_unsubscribe,
    TopicFrameKind.MESSAGE: TopicBroker._on_message,
    TopicFrameKind.END: TopicBroker._on_end,
    TopicFrameKind.SUBSCRIBED: TopicBroker._on_subscribed,
}
