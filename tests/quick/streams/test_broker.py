"""Topics between members, over a double of the network and on a virtual clock."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass
from typing import Any

import msgpack
import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftgroup.streams.broker import MAX_PENDING
from raftgroup.streams.frames import TopicFrameKind, pack_topic_frame
from support.faults.network import Conditions, Evil
from support.histories import histories
from support.streams.brokers import Members, Ping, taken


@dataclass(frozen=True)
class Quote:
    symbol: str
    price: int


async def send(producer: Any, *datums: Any) -> list[int]:
    return [await producer.send(datum) for datum in datums]


async def test_a_message_reaches_all_consumers_of_its_topic():
    members = Members("a", "b", "c")
    producer = members["a"].produce(Quote)
    here, there = members["a"].consume(Quote), members["b"].consume(Quote)
    other = members["c"].consume(Ping)
    members.run()
    assert await send(producer, Quote("ETH", 3), Quote("BTC", 4)) == [2, 2]
    members.run()
    assert await taken(here) == await taken(there) == [Quote("ETH", 3), Quote("BTC", 4)]
    assert await taken(other) == []


async def test_producers_and_consumers_count_each_other():
    members = Members("a", "b", "c")
    consumer = members["c"].consume(Quote)
    producers = [members[name].produce(Quote) for name in ("a", "b")]
    members.run()
    await consumer.when(1).subscribed().minimum_of(2)
    await producers[0].when(1).subscribed()
    assert (consumer.producers, producers[0].consumers) == (2, 1)
    producers[0].close()
    members.run()
    assert consumer.producers == 1
    consumer.close()
    members.run()
    assert producers[1].consumers == 0


async def test_when_waits_for_the_requested_number_of_producers():
    members = Members("a", "b")
    consumer = members["b"].consume(Quote)
    waiting = asyncio.create_task(consumer.when(timeout=30).subscribed().minimum_of(2))
    members["a"].produce(Quote)
    await asyncio.sleep(0)
    members.run(1)
    assert consumer.producers == 1
    assert not waiting.done()
    members["b"].produce(Quote)
    await waiting


async def test_a_subscribed_consumer_receives_all_later_messages():
    members = Members("a", "b")
    producer, consumer = members["a"].produce(Ping), members["b"].consume(Ping)
    while not consumer.producers:
        assert members.runtime._heap
        members.run(0.0001)
    await send(producer, Ping(1))
    members.run()
    assert await taken(consumer) == [Ping(1)]


async def test_a_topic_can_have_another_name_than_its_type():
    members = Members("a", "b")
    consumer = members["b"].consume(Quote, name="quotes of the day")
    producer = members["a"].produce(Quote, name="quotes of the day")
    members["a"].produce(Quote)
    members.run()
    await send(producer, Quote("ETH", 1))
    members.run()
    assert await taken(consumer) == [Quote("ETH", 1)]


async def test_a_delivery_names_its_producer_and_sequence():
    members = Members("a", "b")
    producer, consumer = members["a"].produce(Ping), members["b"].consume(Ping)
    members.run()
    await send(producer, Ping(1), Ping(2))
    members.run()
    deliveries = consumer.deliveries()
    first, second = [await anext(deliveries) for _ in range(2)]
    assert (first.message, first.producer.member, first.sequence, first.lost) == (Ping(1), "a", 1, 0)
    assert (second.producer, second.sequence) == (first.producer, 2)


async def test_messages_lost_by_a_broken_connection_are_counted():
    members = Members("a", "b")
    producer, consumer = members["a"].produce(Ping), members["b"].consume(Ping)
    members.run()
    await send(producer, Ping(1))
    members.run()
    members.network.break_connection("a", "b")
    members.run(0.5)
    await send(producer, Ping(2), Ping(3))
    members.run()
    assert consumer.producers == producer.consumers == 1
    await send(producer, Ping(4))
    members.run()
    deliveries = consumer.deliveries()
    seen = [await anext(deliveries) for _ in range(len(consumer._queue))]
    assert [item.message.number for item in seen] in ([1, 4], [1, 2, 3, 4])
    assert sum(item.lost for item in seen) + len(seen) == 4
    assert consumer.statistics["a"].lost == sum(item.lost for item in seen)


async def test_messages_before_the_subscription_are_not_lost():
    members = Members("a", "b")
    producer = members["a"].produce(Ping)
    await send(producer, Ping(1), Ping(2))
    consumer = members["b"].consume(Ping)
    members.run()
    await send(producer, Ping(3))
    members.run()
    delivery = await anext(consumer.deliveries())
    assert (delivery.sequence, delivery.lost) == (3, 0)


async def test_sequences_of_former_producers_are_forgotten_first(monkeypatch):
    monkeypatch.setattr("raftgroup.streams.consumer.MAX_SEQUENCES", 2)
    members = Members("a", "b")
    kept, consumer = members["a"].produce(Ping), members["b"].consume(Ping)
    members.run()
    await send(kept, Ping(0))
    for number in range(1, 5):
        members.start("c")
        producer = members["c"].produce(Ping)
        members.run()
        await send(producer, Ping(number))
        members.run()
        members.network.detach("c")
        members.run()
    assert [datum.number for datum in await taken(consumer)] == [0, 1, 2, 3, 4]
    kept.sequence += 2
    await send(kept, Ping(9))
    members.run()
    assert consumer.statistics["a"].lost == 2
    assert len(consumer._sequences) == 2


async def test_only_the_slow_consumer_is_disconnected():
    members = Members("a", "b")
    producer = members["a"].produce(Ping)
    slow, quick = members["b"].consume(Ping, max_queued=20), members["b"].consume(Ping)
    members.run()
    for number in range(50):
        await send(producer, Ping(number))
    members.run()
    assert len(await taken(quick)) == 50
    assert producer.consumers == 1
    assert producer.statistics["b"].slow_consumers == 1
    seen = await taken(slow)
    assert seen[-1] == "slow_consumer"
    assert seen[:-1] == [Ping(number) for number in range(len(seen) - 1)]
    members.run()
    assert producer.consumers == 2, "a consumer that continues to read subscribes again"
    await send(producer, Ping(99))
    members.run()
    delivery = await anext(slow.deliveries())
    assert (delivery.message, delivery.lost) == (Ping(99), 50 - len(seen) + 1)


async def test_a_full_connection_disconnects_its_consumer_with_a_reason():
    members = Members("a", "b", "c", conditions=Conditions(queue_bytes=500))
    producer = members["a"].produce(Ping)
    behind, beside = members["b"].consume(Ping), members["c"].consume(Ping)
    members.run()
    members.network.block("a", "b")
    for number in range(100):
        await send(producer, Ping(number))
        members.run(0.005)
    members.network.unblock("a", "b")
    members.run()
    assert [item.number for item in await taken(beside)] == list(range(100))
    seen = await taken(behind)
    assert "slow_consumer" in seen
    assert seen[: seen.index("slow_consumer")] == [Ping(number) for number in range(seen.index("slow_consumer"))]
    members.run()
    assert producer.consumers == 2


async def test_a_connection_that_takes_no_control_frames_is_replaced():
    members = Members("a", "b", conditions=Conditions(queue_bytes=500))
    kept = members["a"].produce(Ping)
    consumer = members["b"].consume(Ping)
    members.run()
    members.network.slow("a", "b", 1e5)  # the connection stays full
    broken = members.network.broken
    for _ in range(MAX_PENDING):
        members["a"].produce(Quote).close()
    members.run(1.0)
    assert members.network.broken == broken + 1
    assert sum(map(len, members["a"]._pending.values())) <= MAX_PENDING
    members.network.heal()
    members.run(60)  # until both sides are connected again
    assert await send(kept, Ping(1)) == [1]
    members.run()
    assert (await taken(consumer))[-1] == Ping(1)


async def test_many_subscriptions_at_once_do_not_replace_the_connection(monkeypatch):
    monkeypatch.setattr("raftgroup.streams.broker.MAX_PENDING", 50)
    members = Members("a", "b", conditions=Conditions(queue_bytes=500))
    producers = [members["a"].produce(Ping) for _ in range(40)]
    members.run()
    for _ in range(10):
        members["b"].consume(Ping)
    assert len(members["b"]._pending["a"]) > 300
    members.run(60)
    assert [producer.consumers for producer in producers] == [10] * 40
    assert members.network.broken == 0


async def test_all_subscriptions_are_repeated_on_a_new_connection():
    members = Members("a", "b", conditions=Conditions(queue_bytes=200))
    producers = [members["a"].produce(Ping) for _ in range(20)]
    members.run()
    members.network.slow("b", "a", 1e5)
    while len(members["b"]._pending.get("a", ())) < MAX_PENDING - 5:
        members["b"].produce(Quote).close()
    broken = members.network.broken
    consumer = members["b"].consume(Ping)  # its sixth subscription exceeds the limit
    assert members.network.broken == broken + 1
    members.network.heal()
    members.run(60)
    for number, producer in enumerate(producers):
        await send(producer, Ping(number))
        members.run(1)
    assert await taken(consumer) == [Ping(number) for number in range(20)]


async def test_a_malformed_message_ends_only_the_subscription_to_its_producer():
    members = Members("a", "b")
    wrong = members["a"].produce(Ping, name="Quote")
    right = members["a"].produce(Quote)
    consumer = members["b"].consume(Quote)
    members.run()
    await send(wrong, Ping(1))
    await send(right, Quote("ETH", 1))
    members.run()
    assert await taken(consumer) == [Quote("ETH", 1)]
    assert (wrong.consumers, right.consumers) == (0, 1)
    assert consumer.statistics["a"].malformed == 1


async def test_a_restarted_member_is_subscribed_to_again():
    members = Members("a", "b")
    consumer = members["b"].consume(Ping)
    members["a"].produce(Ping)
    members.run()
    members.network.detach("a")
    members.run()
    assert consumer.producers == 0
    members.start("a")
    producer = members["a"].produce(Ping)
    members.run()
    await send(producer, Ping(1))
    members.run()
    assert await taken(consumer) == [Ping(1)]


@pytest.mark.parametrize(
    "data",
    [
        b"",
        b"\xc1",
        msgpack.packb(["x"]),
        msgpack.packb([99, 1]),
        pack_topic_frame(TopicFrameKind.OFFER, -1, "Quote"),
        pack_topic_frame(TopicFrameKind.MESSAGE, 1, 1, 1),
        pack_topic_frame(TopicFrameKind.MESSAGE, 1, 1, 1, b"for nobody"),
        pack_topic_frame(TopicFrameKind.SUBSCRIBE, 1, 1),
        pack_topic_frame(TopicFrameKind.SUBSCRIBED, 1, 1),
        pack_topic_frame(TopicFrameKind.UNSUBSCRIBE, 1, 1, "x"),
        pack_topic_frame(TopicFrameKind.END, 1, 1, "x"),
        pack_topic_frame(TopicFrameKind.WITHDRAW, 1),
    ],
)
async def test_invalid_frames_are_ignored(data):
    members = Members("a", "b")
    producer, consumer = members["a"].produce(Ping), members["b"].consume(Ping)
    members.run()
    members["b"]._channel.on_frame("a", data)
    members["a"]._channel.on_frame("b", data)
    await send(producer, Ping(1))
    members.run()
    assert await taken(consumer) == [Ping(1)]


async def test_send_raises_an_error_for_invalid_messages():
    members = Members("a")
    producer = members["a"].produce(Quote)
    with pytest.raises(TypeError, match="expected Quote, not Ping"):
        await producer.send(Ping(1))
    with pytest.raises(TypeError, match=r"Quote\.price: expected int, not str"):
        await producer.send(Quote("ETH", "1"))
    with pytest.raises(ValueError, match="1048576 bytes"):
        await producer.send(Quote("x" * (1 << 20), 1))
    with pytest.raises(TypeError, match="not supported"):
        members["a"].produce(object)
    with pytest.raises(ValueError, match="256 bytes"):
        members["a"].consume(Quote, name="x" * 257)
    producer.close()
    with pytest.raises(ConnectionError):
        await producer.send(Quote("ETH", 1))


async def test_received_messages_can_be_read_after_close():
    members = Members("a", "b")
    producer, consumer = members["a"].produce(Ping), members["b"].consume(Ping)
    members.run()
    await send(producer, Ping(1), Ping(2))
    members.run()
    members["b"].close()
    assert [item.number async for item in consumer] == [1, 2]
    members.run()
    assert producer.consumers == 0


_steps = histories(
    st.one_of(
        st.tuples(st.just("send"), st.integers(0, 2)),
        st.tuples(st.just("run"), st.sampled_from([0.001, 0.01, 1.0])),
        st.tuples(st.just("break"), st.sampled_from([("a", "b"), ("a", "c"), ("b", "c")])),
        st.tuples(st.just("evil"), st.booleans()),
    ),
    60,
)


@given(_steps, st.integers(0, 1 << 30))
async def test_messages_arrive_in_order_and_at_most_once_and_lost_ones_are_counted(steps, seed):
    members = Members("a", "b", "c", seed=seed)
    producers = [members[name].produce(Ping) for name in "abc"]
    consumers = [members[name].consume(Ping) for name in "abc"]
    members.run()
    for step, what in steps:
        if step == "send":
            await send(producers[what], Ping(producers[what].sequence + 1))
        elif step == "run":
            members.run(what)
        elif step == "break":
            members.network.break_connection(*what)
        else:
            members.network.evil = Evil(0.2, 0.3, 0.3) if what else None
            members.network.spared = lambda frame: frame[1] != TopicFrameKind.MESSAGE
    members.network.evil = None
    members.run()
    for producer in producers:
        await send(producer, Ping(producer.sequence + 1))
    members.run()
    for consumer in consumers:
        deliveries = consumer.deliveries()
        seen = [await anext(deliveries) for _ in range(len(consumer._queue))]
        for producer in producers:
            of_it = [item for item in seen if item.producer.number == producer.number]
            assert [item.sequence for item in of_it] == sorted({item.sequence for item in of_it})
            assert all(item.message.number == item.sequence for item in of_it)
            assert sum(item.lost for item in of_it[1:]) + len(of_it) == producer.sequence - of_it[0].sequence + 1
            assert of_it[-1].sequence == producer.sequence
