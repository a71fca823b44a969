"""Clients receive the messages of members through a node."""

from __future__ import annotations

from typing import Any

import msgpack
import pytest

from raftgroup.roles import Role
from raftgroup.streams.frames import TopicFrameKind, unpack_topic_frame
from support.streams.brokers import Members, Ping
from support.streams.log_node import Reader


def frames(reader: Reader) -> list[Any]:
    return [unpack_topic_frame(data) for data in reader.data]


async def test_messages_are_forwarded_unchanged():
    members = Members("a", "b")
    client = Reader("root", Role.ADMIN, 1 << 20)
    relay = members["b"].relay("Ping", client)
    producers = [members[name].produce(Ping) for name in ("a", "b")]
    members.run()
    assert [producer.consumers for producer in producers] == [1, 1]
    await producers[0].send(Ping(5))
    producers[1].close()
    members.run()
    numbers = [producer.number for producer in producers]
    assert sorted(frames(client)[:2]) == sorted([TopicFrameKind.SUBSCRIBED, number, 0] for number in numbers)
    rest = sorted(frames(client)[2:], key=len)
    assert rest == [
        [TopicFrameKind.WITHDRAW, numbers[1]],
        [TopicFrameKind.MESSAGE, numbers[0], 0, 1, msgpack.packb([5])],
    ]
    members["b"].end_relay(relay)
    members.run()
    assert producers[0].consumers == 0


async def test_only_a_client_that_does_not_read_is_disconnected():
    members = Members("a", "b")
    slow, quick = (Reader("root", Role.ADMIN, 200) for _ in range(2))
    slow.reading = False
    for reader in (slow, quick):
        members["b"].relay("Ping", reader)
    producer = members["a"].produce(Ping)
    members.run()
    for number in range(50):
        await producer.send(Ping(number))
        members.run()
    assert slow.reason == "slow_consumer"
    assert quick.reason is None
    assert len(frames(quick)) == 51


def test_a_long_name_is_rejected():
    with pytest.raises(ValueError, match="256 bytes"):
        Members("a")["a"].relay("x" * 257, Reader("root", Role.ADMIN, 1))
