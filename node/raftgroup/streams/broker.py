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
4. A consumer that can't decode a message unsubscribes from the producer with the reason ``malformed``.

Clients are not members. A ``ClientRelay`` subscribes on behalf of a client and forwards the messages to it.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from hashlib import blake2b
from typing import Any, Protocol, TypeVar

from orderbook.server.connection import ClientConnection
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
RETRY_SECONDS = 0.05
MAX_PENDING = 10_000  # waiting control frames at which a congested connection may be replaced
_RELAYED = 0  # the number of the consumer in frames to a client


class Subscriber(Protocol):
    """A ``Consumer`` or a ``ClientRelay``, as the broker uses them. See ``Consumer`` for the methods."""

    number: int
    name: str

    def add_producer(self, producer: ProducerId) -> bool: ...

    def on_subscribed(self, producer: ProducerId) -> None: ...

    def remove_producer(self, producer: ProducerId) -> None: ...

    def on_withdrawn(self, producer: ProducerId) -> None: ...

    def on_ended(self, producer: ProducerId, reason: str) -> None: ...

    def receive(self, producer: ProducerId, sequence: int, data: bytes) -> None: ...

    def close(self) -> None: ...


class TopicBroker:
    """The producers and consumers of one member, connected to those of the others by a channel."""

    def __init__(self, runtime: Runtime, channel: Channel, name: str) -> None:
        self.frames_refused = 0  # statistics
        self._runtime = runtime
        self._channel = channel
        self._name = name
        self._last_number = runtime.random.getrandbits(40) << 20  # random, so that a restart reuses no number
        self._producers: dict[int, Producer[Any]] = {}
        self._subscribers: dict[int, Subscriber] = {}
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
        """Raises TypeError if the type is neither a dataclass nor a NamedTuple, and ValueError for a long name."""
        codec = MessageCodec(message_type)
        producer = Producer(self, self._next_number(), _checked_name(name or message_type.__qualname__), codec)
        self._producers[producer.number] = producer
        for member in self._channel.peers():
            self._control(member, TopicFrameKind.OFFER, producer.number, producer.name)
        self._on_offer(self._name, producer.number, producer.name)
        return producer

    def consume(self, message_type: type[T], name: str | None = None, max_queued: int = 16 << 20) -> Consumer[T]:
        """Raises the same errors as ``produce``."""
        codec = MessageCodec(message_type)
        name = _checked_name(name or message_type.__qualname__)
        consumer = Consumer(self, self._next_number(), name, codec, max_queued)
        self._subscribers[consumer.number] = consumer
        self.subscribe(consumer)
        return consumer

    def relay(self, name: str, connection: ClientConnection) -> ClientRelay:
        """Forward the messages of a topic to a client. Raises ValueError for a long name."""
        relay = ClientRelay(self._next_number(), _checked_name(name), connection)
        self._subscribers[relay.number] = relay
        self.subscribe(relay)
        return relay

    def end_relay(self, relay: ClientRelay) -> None:
        """Unsubscribe after the client has disconnected."""
        self.remove(relay)
        for producer in relay.producers():
            self.unsubscribe(relay, producer, "closed")

    def close(self) -> None:
        for producer in list(self._producers.values()):
            producer.close()
        for subscriber in list(self._subscribers.values()):
            subscriber.close()
        if self._retry is not None:
            self._retry.cancel()
        self._channel.close()

    # --- for producers and consumers ----------------------------------------------------------------------------------

    def deliver(self, consumer: ConsumerId, producer: int, sequence: int, data: bytes) -> bool:
        """Send a message to one consumer. Return False if the connection to its member is full or closed."""
        if consumer.member == self._name:
            subscriber = self._subscribers.get(consumer.number)
            if subscriber is not None:
                subscriber.receive(ProducerId(self._name, producer), sequence, data)
            return subscriber is not None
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

    def subscribe(self, subscriber: Subscriber) -> None:
        """Subscribe to all producers of the topic that the subscriber doesn't have yet."""
        for producer, name in list(self._offers.items()):
            if name == subscriber.name:
                self._subscribe(subscriber, producer)

    def unsubscribe(self, subscriber: Subscriber, producer: ProducerId, reason: str) -> None:
        if producer.member == self._name:
            self._on_unsubscribe(self._name, producer.number, subscriber.number, reason)
        else:
            self._control(producer.member, TopicFrameKind.UNSUBSCRIBE, producer.number, subscriber.number, reason)

    def remove(self, subscriber: Subscriber) -> None:
        self._subscribers.pop(subscriber.number, None)

    def _next_number(self) -> int:
        self._last_number += 1
        return self._last_number

    def _subscribe(self, subscriber: Subscriber, producer: ProducerId) -> None:
        # An earlier subscription of the same loop may have disconnected the member and removed its offers.
        if producer not in self._offers or not subscriber.add_producer(producer):
            return
        if producer.member == self._name:
            self._on_subscribe(self._name, producer.number, subscriber.number)
        else:
            self._control(producer.member, TopicFrameKind.SUBSCRIBE, producer.number, subscriber.number)

    # --- frames -------------------------------------------------------------------------------------------------------

    def _on_connected(self, member: str) -> None:
        for producer in list(self._producers.values()):
            self._control(member, TopicFrameKind.OFFER, producer.number, producer.name)

    def _on_disconnected(self, member: str) -> None:
        self._pending.pop(member, None)
        for offer in [offer for offer in self._offers if offer.member == member]:
            del self._offers[offer]
            for subscriber in list(self._subscribers.values()):
                subscriber.remove_producer(offer)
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
        for subscriber in list(self._subscribers.values()):
            if subscriber.name == name:
                self._subscribe(subscriber, producer)

    def _on_withdraw(self, member: str, number: int) -> None:
        producer = ProducerId(member, number)
        self._offers.pop(producer, None)
        for subscriber in list(self._subscribers.values()):
            subscriber.on_withdrawn(producer)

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
        found = self._subscribers.get(consumer)
        if found is not None:
            found.on_subscribed(ProducerId(member, producer))

    def _on_unsubscribe(self, member: str, producer: int, consumer: int, reason: str) -> None:
        found = self._producers.get(producer)
        if found is not None:
            found.remove_consumer(ConsumerId(member, consumer), reason)

    def _on_message(self, member: str, producer: int, consumer: int, sequence: int, data: bytes) -> None:
        found = self._subscribers.get(consumer)
        if found is not None:
            found.receive(ProducerId(member, producer), sequence, data)

    def _on_end(self, member: str, producer: int, consumer: int, reason: str) -> None:
        found = self._subscribers.get(consumer)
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
        return len(self._producers) + len(self._subscribers) * offers

    def _send_pending(self) -> None:
        self._retry = None
        for member, pending in list(self._pending.items()):
            while pending and self._channel.send(member, pending[0]):
                pending.popleft()
            if not pending:
                del self._pending[member]
        if self._pending:
            self._retry = self._runtime.call_later(RETRY_SECONDS, self._send_pending)


class ClientRelay:
    """Forwards the messages of a topic to a client, without decoding them.

    The client gets the frames SUBSCRIBED and WITHDRAW for each producer, and MESSAGE. A client that reads too slowly is
    disconnected with the reason ``slow_consumer``.
    """

    def __init__(self, number: int, name: str, connection: ClientConnection) -> None:
        self.number = number
        self.name = name
        self._connection = connection
        self._producers: dict[ProducerId, None] = {}

    def add_producer(self, producer: ProducerId) -> bool:
        if producer in self._producers:
            return False
        self._producers[producer] = None
        return True

    def on_subscribed(self, producer: ProducerId) -> None:
        self._send(TopicFrameKind.SUBSCRIBED, producer.number, _RELAYED)

    def remove_producer(self, producer: ProducerId) -> None:
        if producer in self._producers:
            del self._producers[producer]
            self._send(TopicFrameKind.WITHDRAW, producer.number)

    def on_withdrawn(self, producer: ProducerId) -> None:
        self.remove_producer(producer)

    def on_ended(self, producer: ProducerId, reason: str) -> None:
        """Disconnect the client. It connects again, to this node or another one."""
        self._connection.close(reason)

    def receive(self, producer: ProducerId, sequence: int, data: bytes) -> None:
        self._send(TopicFrameKind.MESSAGE, producer.number, _RELAYED, sequence, data)

    def producers(self) -> list[ProducerId]:
        return list(self._producers)

    def close(self) -> None:
        self._connection.close("going_away")

    def _send(self, kind: TopicFrameKind, *fields: Any) -> None:
        self._connection.send(pack_topic_frame(kind, *fields))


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
