"""Peers that send invalid data, send too much or stop reading don't affect the connections to others."""

import asyncio
import logging
from contextlib import AsyncExitStack, suppress
from unittest.mock import AsyncMock

import pytest
from aiohttp import ClientConnectionResetError, ClientError, ClientSession
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from raftgroup.network.messages import (
    CONTROL,
    MAX_FRAME_BYTES,
    MAX_MESSAGE_BYTES,
    NEWEST_VERSION,
    ControlKind,
    Reason,
    pack_control,
    pack_header,
)
from raftgroup.network.peers import PATH
from support.network.members import GROUP, Members, until
from support.network.raw_peer import RawPeer
from support.network.relay import Relay


async def fill_queue(member, peer):
    """Send until the queue stays full. The buffers of the kernel take more for a while."""
    full = 0
    while full < 3:
        full = 0 if member.channel.send(peer, b"") else full + 1
        while member.channel.send(peer, bytes(100_000)) or member.channel.send(peer, b""):
            pass
        await asyncio.sleep(0.01)


# --- bytes ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "message",
    [
        b"",
        b"\x00",
        b"GET / HTTP/1.1\r\n\r\n",
        pack_header(5, CONTROL) + b"cut",
        pack_header(MAX_FRAME_BYTES + 1, CONTROL),
        pack_header(1, CONTROL) + b"\xc1",
        pack_header(4, 1) + b"data",
        pack_header(2, CONTROL) + pack_control(ControlKind.PING),
        pack_header(2, CONTROL) + pack_control(ControlKind.HELLO),
    ],
)
async def test_a_connection_that_begins_with_anything_but_hello_is_malformed(pair, message):
    one, _ = pair
    async with RawPeer(one.address) as stranger:
        await stranger.socket.send_bytes(message)
        assert await stranger.refusal() == "malformed"
    await until(lambda: one.ended("malformed") == 1)


async def test_a_deeply_nested_hello_is_malformed(pair):
    one, _ = pair
    async with RawPeer(one.address) as stranger:
        deep = b"\x91" * 1000 + b"\x01"
        await stranger.send((CONTROL, bytes([0x90 + 9, ControlKind.HELLO]) + deep + b"\x01" * 7))
        assert await stranger.refusal() == "malformed"
    await until(lambda: one.ended("malformed") == 1)


async def test_a_frame_before_the_proof_is_malformed(pair):
    one, _ = pair
    async with RawPeer(one.address) as stranger:
        await stranger.exchange_hello()
        await stranger.send((1, b"frame"))
        assert await stranger.refusal() == "malformed"


@pytest.mark.parametrize(
    "message",
    [
        b"",
        pack_header(9, 1) + b"cut",
        pack_header(MAX_FRAME_BYTES + 1, 1),
        pack_header(2, CONTROL) + pack_control(ControlKind.HELLO),
        pack_header(2, CONTROL) + pack_control(ControlKind.OPEN),
        pack_header(2, CONTROL) + pack_control(ControlKind.CLOSE),
        pack_header(2, CONTROL) + pack_control(ControlKind.ADDRESSES),
    ],
)
async def test_a_malformed_message_ends_a_live_connection(pair, message):
    one, _ = pair
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        await stranger.socket.send_bytes(message)
        assert await stranger.refusal() == "malformed"
    await until(lambda: one.events[-1] == ("disconnected", "stranger"))
    assert one.ended("malformed") == 1


async def test_frames_before_a_malformed_record_arrive_and_none_after_it(pair):
    one, _ = pair
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        good, bad = pack_header(4, 1) + b"good", pack_header(1, CONTROL) + b"\xc1"
        await stranger.socket.send_bytes(good + bad + good)
        assert await stranger.refusal() == "malformed"
    assert one.frames("stranger") == [b"good"]


async def test_records_after_a_refusal_in_the_same_message_are_ignored(members):
    one = await members.start("one")
    async with RawPeer(one.address) as stranger:
        await stranger.exchange_hello()
        await stranger.control(ControlKind.PROVE, b"", [])
        await stranger.receive_control(ControlKind.ACCEPT)
        await stranger.send(
            (CONTROL, pack_control(ControlKind.REFUSE, "closed", "")),
            (CONTROL, pack_control(ControlKind.OPEN, 1, GROUP, stranger.proof())),
        )
        await until(lambda: one.ended("closed") == 1)
    await until(lambda: not one.peers._links)
    assert one.events == []


async def test_a_text_message_is_malformed(pair):
    one, _ = pair
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        await stranger.socket.send_str("hello")
        assert await stranger.refusal() == "malformed"


async def test_a_message_above_the_limit_is_too_large(pair):
    one, _ = pair
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        with suppress(ConnectionError):
            await stranger.socket.send_bytes(bytes(MAX_MESSAGE_BYTES + 1))
        await until(lambda: one.ended("too_large") == 1)


async def test_invalid_websocket_frames_are_malformed(pair):
    one, _ = pair
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        stranger.socket._writer.transport.write(b"\xff" * 50)
        await until(lambda: one.ended("malformed") == 1)


async def test_a_channel_that_is_opened_twice_is_malformed(pair):
    one, _ = pair
    async with RawPeer(one.address) as stranger:
        await stranger.join(number=1)
        await stranger.control(ControlKind.OPEN, 1, b"another", b"")
        assert await stranger.refusal() == "malformed"


async def test_an_unknown_kind_from_a_peer_of_the_same_version_is_malformed(pair):
    one, _ = pair
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        await stranger.control(99, "what?")
        assert await stranger.refusal() == "malformed"


async def test_an_unknown_kind_from_a_newer_peer_is_ignored_and_counted(pair):
    one, _ = pair
    async with RawPeer(one.address, newest=NEWEST_VERSION + 1) as stranger:
        await stranger.join()
        await stranger.control(ControlKind.SETTLED)
        await stranger.control(99, "news")
        await stranger.send((1, b"frame"))
        await until(lambda: one.frames("stranger") == [b"frame"])
    assert one.peers.counts.unknown_controls == 1


async def test_a_request_without_a_websocket_is_rejected(pair):
    one, _ = pair
    async with ClientSession() as session, session.get(f"http://{one.address}/peers") as response:
        assert response.status == 400


ANYTHING = st.one_of(
    st.binary(max_size=100),
    st.builds(lambda channel, body: pack_header(len(body), channel) + body, st.integers(0, 2), st.binary(max_size=50)),
    st.builds(
        lambda kind, fields: (lambda body: pack_header(len(body), CONTROL) + body)(pack_control(kind, *fields)),
        st.integers(0, 12),
        st.lists(st.integers(0, 3) | st.binary(max_size=4) | st.just([]) | st.text(max_size=3), max_size=4),
    ),
)


@settings(max_examples=40, deadline=None, suppress_health_check=list(HealthCheck))
@given(messages=st.lists(ANYTHING, max_size=6), joined=st.booleans())
def test_no_sequence_of_messages_affects_other_connections(messages, joined):
    async def attack():
        members = Members()
        one, other = await members.start("one"), await members.start("other")
        await members.connect(one, other)
        async with RawPeer(one.address) as stranger:
            if joined:
                await stranger.join()
            try:
                for message in messages:
                    await stranger.socket.send_bytes(message)
            except ConnectionError:
                pass
        await until(lambda: len(one.peers._links) == 1, "the unproven connection is closed")
        other.channel.send("one", b"undisturbed")
        await until(lambda: one.frames("other") == [b"undisturbed"])
        await members.close()

    asyncio.run(attack())


# --- behaviour --------------------------------------------------------------------------------------------------------


async def test_a_disconnection_while_the_websocket_opens_is_counted_and_not_an_error(pair, caplog, monkeypatch):
    one, _ = pair
    leaving = ClientConnectionResetError("Cannot write to closing transport")
    monkeypatch.setattr("raftgroup.network.peers.AcceptedSocket.prepare", AsyncMock(side_effect=leaving))
    before = one.peers.counts.ended[Reason.LOST]
    async with ClientSession() as session:
        with suppress(ClientError):
            await session.ws_connect(f"http://{one.address}{PATH}")
    await until(lambda: one.peers.counts.ended[Reason.LOST] == before + 1, "counted")
    assert [record for record in caplog.records if record.levelno >= logging.ERROR] == []


async def test_a_connection_without_a_handshake_times_out(members):
    one = await members.start("one", dial_timeout=0.1)
    async with RawPeer(one.address) as stranger:
        assert await stranger.refusal() == "timeout"
    assert one.ended("timeout") == 1


async def test_a_peer_connects_even_if_unproven_connections_take_all_slots(members):
    crowded = await members.start("crowded", max_unauthenticated=4)
    async with AsyncExitStack() as stack:
        await (await stack.enter_async_context(RawPeer(crowded.address, "first"))).join()
        for _ in range(10):
            await stack.enter_async_context(RawPeer(crowded.address))
        await (await stack.enter_async_context(RawPeer(crowded.address, "last"))).join()
        await until(lambda: set(crowded.peers.connected()) == {"first", "last"})
        await until(lambda: len(crowded.peers._links) <= 4, "the oldest unproven connections are closed")


async def test_a_peer_without_a_proof_can_send_only_a_little(members):
    one = await members.start("one")
    async with RawPeer(one.address) as stranger:
        await stranger.exchange_hello()
        with suppress(ConnectionError):
            await stranger.send((CONTROL, bytes(MAX_FRAME_BYTES)))
        await until(lambda: one.ended("lost") == 1, "the connection ends mid-message")


async def test_the_queue_of_a_peer_that_never_reads_is_bounded_and_its_connection_ends(pair, members):
    one, _ = pair
    attacked = await members.start("attacked", max_queue_bytes=4 << 20, ping_every=0.05)
    await members.connect(one, attacked)
    async with RawPeer(attacked.address) as stranger:
        await stranger.join()
        await until(lambda: "stranger" in attacked.channel.peers())
        refused = 0
        while "stranger" in attacked.channel.peers():
            for _ in range(8):
                refused += not attacked.channel.send("stranger", bytes(1 << 20))
            assert attacked.peers.statistics()["stranger"].queue_bytes <= 4 << 20
            try:
                await stranger.send((1, b"still here"))
            except ConnectionError:
                break
            attacked.channel.send("one", b"meanwhile")
            await asyncio.sleep(0)
        await until(lambda: attacked.ended("not_reading") == 1)
        assert refused > 0
        assert attacked.frames("stranger")
    await until(lambda: b"meanwhile" in one.frames("attacked"))
    assert ("disconnected", "one") not in attacked.events


async def test_a_connection_ends_if_its_queue_has_no_room_for_a_control_message(members):
    one = await members.start("one", max_queue_bytes=1 << 20, ping_every=30.0)
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        await until(one.channel.peers)
        await fill_queue(one, "stranger")
        await stranger.control(ControlKind.PING)
        await until(lambda: one.ended("not_reading") == 1)


async def test_a_channel_does_not_connect_if_the_queue_has_no_room_for_its_opening(members):
    one = await members.start("one", max_queue_bytes=1 << 20, ping_every=30.0)
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        await stranger.control(ControlKind.OPEN, 2, b"late", stranger.proof(b"late", b"its key"))
        await until(one.channel.peers)
        await fill_queue(one, "stranger")
        late = one.peers.channel(b"late", b"its key")
        assert late.peers() == ()
        assert one.ended("not_reading") == 1


async def test_a_refused_peer_that_does_not_read_is_disconnected(members):
    one = await members.start("one", ping_every=30.0)
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        await until(one.channel.peers)
        while one.channel.send("stranger", bytes(1 << 20)):
            pass
        await stranger.control(99)
        await until(lambda: one.ended("malformed") == 1)
        await until(lambda: not one.peers._links)


async def test_both_sides_end_a_half_open_connection_and_reconnect(members):
    one = await members.start("one", ping_every=0.05)
    other = await members.start("other", ping_every=0.05, advertise="127.0.0.1:1")
    relay = await Relay(one.peers.port).start()
    one.peers._advertised = f":{relay.port}"
    await other.peers.discovery.sync_with(f"127.0.0.1:{relay.port}")
    await until(lambda: one.channel.peers() and other.channel.peers())
    relay.stall()
    await until(lambda: ("disconnected", "other") in one.events and ("disconnected", "one") in other.events)
    assert one.ended("silent") == other.ended("silent") == 1
    relay.flow()
    await until(lambda: one.channel.peers() and other.channel.peers(), "reconnected")
    await relay.close()


async def test_a_silent_peer_is_detected_while_others_send(members):
    one, other = await members.start("one", ping_every=0.05), await members.start("other", ping_every=0.05)
    await members.connect(one, other)
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        await until(lambda: "stranger" in one.channel.peers())
        await until(lambda: one.ended("silent") == 1)
    assert one.events[-1] == ("disconnected", "stranger")
    assert other.peers.connected() == ("one",)


async def test_a_peer_that_answers_pings_stays_connected(members):
    one = await members.start("one", ping_every=0.05)
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        for _ in range(6):
            await stranger.receive_control(ControlKind.PING)
            await stranger.control(ControlKind.PONG)
        assert one.channel.peers() == ("stranger",)


async def test_a_ping_is_answered(members):
    one = await members.start("one")
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        await stranger.control(ControlKind.PING)
        await stranger.receive_control(ControlKind.PONG)
