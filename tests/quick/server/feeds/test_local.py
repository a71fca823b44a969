"""The connection of a reader in the same process has the limits of a remote one."""

from __future__ import annotations

from raftgroup.roles import Role
from support.streams.local_feeds import LocalConnection


async def test_messages_are_received_in_order_until_the_end() -> None:
    connection = LocalConnection("alice", Role.WRITER)
    for data in (b"a", b"b"):
        assert connection.send(data)
    connection.close("going_away")
    assert not connection.send(b"c")
    assert [await connection.receive() for _ in range(4)] == [b"a", b"b", None, None]
    assert (connection.reason, connection.queued_bytes) == ("going_away", 0)


async def test_a_slow_reader_is_disconnected() -> None:
    connection = LocalConnection("alice", Role.WRITER, max_queued=5)
    assert connection.send(b"12345")
    assert await connection.receive() == b"12345"
    assert connection.send(b"123")
    assert not connection.send(b"456")
    assert await connection.receive() is None
    assert (connection.reason, connection.queued_bytes) == ("slow_consumer", 0)
