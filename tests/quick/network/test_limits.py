"""The last value that each limit of the network accepts, and the first one that it rejects."""

import asyncio
import errno
import resource
import socket as sockets
import ssl
from socket import IPPROTO_TCP, TCP_NODELAY
from unittest.mock import AsyncMock, Mock

import pytest
from aiohttp import WSMsgType, web
from cryptography import x509

from raftgroup.network import http_server, messages
from raftgroup.network.addresses import KnownAddresses, Source
from raftgroup.network.admission import Location, NameConflict, NameOwnership
from raftgroup.network.certificates import new_authority
from raftgroup.network.connection import Connection, Connector, DialFailed
from raftgroup.network.listener import Listener
from raftgroup.network.messages import ControlKind, Hello, MalformedMessage, Reason
from raftgroup.network.sockets import write_now
from raftgroup.network.tls import try_handshake
from raftgroup.network.types import NetworkOptions
from support.groups.virtual_runtime import ImmediateRuntime, VirtualRuntime

KIB = 1 << 10
HELLO = Hello(1, 2, "n", "a", bytes(8), bytes(32), "", 0)
LIMITS = {
    "network": (253, lambda size: messages.hello_from(HELLO._replace(network="n" * size))),
    "machine": (253, lambda size: messages.hello_from(HELLO._replace(machine="m" * size))),
    "openings": (256, lambda count: messages.openings_from([[1, b"g", b""]] * count)),
    "channel": (65_535, lambda number: messages.opening_from([number, b"g", b""])),
    "group": (64, lambda size: messages.opening_from([1, bytes(size), b""])),
    "control": (
        256 * KIB,
        lambda size: messages.unpack_control(messages.pack_control(ControlKind.PING, bytes(size - 7))),
    ),
    "frame": (16 << 20, lambda size: list(messages.records(record(size)))),
    "second frame": (16 << 20, lambda size: list(messages.records(record(0) + record(size)))),
}


def record(size):
    return messages.pack_header(size, 1) + bytes(size)


@pytest.mark.parametrize(("limit", "parse"), LIMITS.values(), ids=LIMITS)
def test_a_message_is_accepted_up_to_its_limit(limit, parse):
    assert parse(limit)
    with pytest.raises(MalformedMessage):
        parse(limit + 1)


@pytest.mark.parametrize("value", ["ab", ["a"]], ids=str)
def test_a_shared_address_must_be_a_pair(value):
    assert messages.addresses_from([[[7, "x:1"]]]) == []
    with pytest.raises(MalformedMessage, match="pair"):
        messages.addresses_from([[value]])


@pytest.mark.parametrize(
    ("old", "new", "stored"),
    [
        (Source.ANSWERED, Source.ANSWERED, True),
        (Source.STATIC, Source.ANSWERED, False),
        (Source.SHARED, Source.SHARED, False),
    ],
)
def test_a_ninth_address_replaces_one_unless_it_is_less_trusted_or_shared(old, new, stored):
    book = KnownAddresses("a")
    assert all(book.learn("b", f"x:{port}", old) for port in range(1, 9))
    assert book.learn("b", "x:9", new) is stored


def test_new_service_records_do_not_affect_configured_addresses():
    book = KnownAddresses("a")
    book.learn("static", "x:1", Source.STATIC)
    book.add_unnamed("x:2", Source.STATIC)
    book.set_service({"stays": ["x:3"], "leaves": ["x:4"]}, ["x:5", "x:6"])
    book.set_service({"stays": ["x:3"]}, ["x:5"])
    assert [name for name in book.names() if book.is_configured(name)] == ["static", "stays"]
    assert book.unnamed() == ("x:2", "x:5")


def transport(buffered=0, closing=False):
    return Mock(get_write_buffer_size=lambda: buffered, is_closing=lambda: closing, get_extra_info={}.get)


def test_only_up_to_64_kibibytes_are_written_at_once_to_an_idle_socket():
    assert write_now(None, transport(), bytes(64 * KIB))
    assert not write_now(None, transport(), bytes(64 * KIB + 1))
    assert not any(write_now(None, one, b"x") for one in (None, transport(buffered=1), transport(closing=True)))


@pytest.fixture
def socket():
    return AsyncMock(transport=transport(), abort=Mock())


@pytest.fixture
async def connection(socket):
    connection = Connection(ImmediateRuntime(), socket, NetworkOptions())
    await asyncio.sleep(0)
    yield connection
    await connection.finish()


@pytest.mark.parametrize(("extra", "count"), [(0, 1), (1, 2)])
async def test_records_share_a_message_up_to_256_kibibytes(connection, socket, extra, count):
    for size in (128 * KIB, 128 * KIB + extra):
        connection.send(1, bytes(size - messages.HEADER_BYTES))
    await asyncio.sleep(0)
    assert (socket.send_bytes.call_count, connection.queued_bytes) == (count, 0)


async def test_an_immediate_frame_does_not_overtake_one_that_is_queued_or_being_written(connection, socket):
    during = [b"d"]
    socket.send_bytes.side_effect = lambda message: during and connection.send(1, during.pop(), now=True)
    for frame, now in ((b"a", True), (b"b", False), (b"c", True)):
        connection.send(1, frame, now=now)
    await asyncio.sleep(0)
    assert (socket.transport.write.call_count, socket.send_bytes.call_count) == (1, 2)


async def test_a_ping_overtakes_queued_frames(connection, socket):
    connection.send(1, b"frame")
    connection.send_urgent(ControlKind.PING)
    await asyncio.sleep(0)
    assert [channel for channel, _ in messages.records(*socket.send_bytes.call_args.args)] == [0, 1]


async def test_a_silent_peer_is_pinged_from_the_second_tick_and_dropped_at_the_fourth(connection):
    for expected in ((False, None), (True, None), (True, None), (False, Reason.SILENT)):
        connection.tick()
        assert (connection.queued_bytes > 0, connection.reason) == expected
    assert not connection.send(1, b"x")


async def test_a_peer_that_sends_but_does_not_read_is_dropped_at_the_eleventh_tick(connection, socket):
    aborted = asyncio.Event()
    socket.send_bytes, socket.abort = lambda message: aborted.wait(), aborted.set
    socket.receive.return_value = Mock(type=WSMsgType.BINARY)
    connection.send(1, b"x")
    await asyncio.sleep(0)
    for _ in range(11):
        assert await connection.read()
        connection.tick()
    assert connection.reason is Reason.NOT_READING


@pytest.mark.parametrize(
    ("reason", "notify", "sent"),
    [
        (Reason.CLOSED, True, True),
        (Reason.CLOSED, False, False),
        (Reason.LOST, True, False),
        (Reason.SILENT, True, False),
    ],
)
async def test_the_reason_of_an_end_is_sent_only_to_a_peer_that_can_receive_it(
    connection, socket, reason, notify, sent
):
    connection.end(reason, "", notify)
    await asyncio.sleep(0)
    assert (socket.send_bytes.called, socket.abort.called) == (sent, not sent)


async def test_a_dial_without_an_answer_fails_at_its_timeout(monkeypatch):
    monkeypatch.setattr("aiohttp.ClientSession.ws_connect", lambda *_, **options: asyncio.Event().wait())
    connector = Connector(NetworkOptions(dial_timeout=0))
    connector.start()
    for message in ("no answer within 0 s", "is stopping"):
        with pytest.raises(DialFailed, match=message):
            await connector.connect("x:1")
        await connector.close()


def test_a_trial_handshake_ends_after_ten_turns():
    def context(turns):
        return Mock(**{"wrap_bio.return_value.do_handshake.side_effect": [ssl.SSLWantReadError] * (turns - 1) + [None]})

    assert try_handshake(context(10), context(1), "peer")
    with pytest.raises(ssl.SSLError, match="did not complete"):
        try_handshake(context(11), context(1), "peer")


@pytest.mark.parametrize(("soft", "hard", "room"), [(1640, 1640, 1000), (1024, 1639, 999), (100, 100, 16)])
def test_640_descriptors_are_left_for_peers_and_files(monkeypatch, soft, hard, room):
    monkeypatch.setattr(resource, "getrlimit", lambda kind: (soft, hard))
    monkeypatch.setattr(resource, "setrlimit", Mock())
    assert http_server.connection_capacity(1000) == room
    assert resource.setrlimit.called is (soft < hard)


@pytest.fixture
def loop(monkeypatch):
    """The event loop of a listener. Each host has two addresses."""
    loop = Mock(getaddrinfo=AsyncMock(return_value=[(0, 0, 0, "", (host, 1)) for host in ("0.0.0.0", "::")]))
    monkeypatch.setattr("raftgroup.network.listener.asyncio", Mock(get_running_loop=lambda: loop, gather=AsyncMock()))
    return loop


async def listen(monkeypatch, listening, host="*", second=errno.EAFNOSUPPORT):
    listening.getsockname.return_value = ("0.0.0.0", 1)
    monkeypatch.setattr(
        "raftgroup.network.listener._listening", Mock(side_effect=[listening, OSError(second, "second")])
    )
    listener = Listener(VirtualRuntime(), Mock(), None, Mock(), Mock(admit=lambda *_: None))
    await listener.start(host, 1)
    return listener


@pytest.mark.parametrize(("host", "error"), [("*", errno.EADDRINUSE), ("named", errno.EAFNOSUPPORT)])
async def test_a_listener_needs_all_its_addresses_except_unsupported_families(monkeypatch, loop, host, error):
    listening = Mock()
    with pytest.raises(OSError, match="second"):
        await listen(monkeypatch, listening, host, error)
    assert listening.close.called


@pytest.mark.parametrize("closed", [False, True])
async def test_without_descriptors_a_listener_pauses_for_half_a_second(monkeypatch, loop, closed):
    listener = await listen(monkeypatch, Mock(**{"accept.side_effect": OSError(errno.EMFILE, "too many")}))
    _, accept, listening = loop.add_reader.call_args.args
    accept(listening)
    listener.runtime.advance(0.375)
    assert loop.add_reader.call_count == loop.remove_reader.call_count == 1
    if closed:
        await listener.close()
    listener.runtime.advance(0.125)
    assert loop.add_reader.call_count == (1 if closed else 2)


async def test_32_connections_are_accepted_at_once_and_have_ten_seconds_for_their_first_byte(monkeypatch, loop):
    client = Mock()
    listener = await listen(monkeypatch, Mock(accept=lambda: (client, ("x", 1))))
    _, accept, listening = loop.add_reader.call_args.args
    accept(listening)
    client.setsockopt.assert_any_call(IPPROTO_TCP, TCP_NODELAY, 1)
    for seconds, ended in ((9.5, 0), (0.5, 32)):
        listener.runtime.advance(seconds)
        assert client.close.call_count == listener.on_failure.call_count == ended


@pytest.mark.skipif(not hasattr(sockets, "TCP_USER_TIMEOUT"), reason="only Linux has this option")
async def test_a_client_has_30_seconds_to_read(monkeypatch, loop):
    client = Mock()
    await listen(monkeypatch, Mock(accept=lambda: (client, ("x", 1))))
    _, accept, listening = loop.add_reader.call_args.args
    accept(listening)
    client.setsockopt.assert_any_call(IPPROTO_TCP, sockets.TCP_USER_TIMEOUT, 30_000)


@pytest.mark.parametrize("authenticated", [False, True])
async def test_an_unauthenticated_client_may_send_1088_kibibytes_for_each_request(monkeypatch, authenticated):
    accepted, parsed = Mock(), []
    monkeypatch.setattr(web.RequestHandler, "data_received", lambda _, data: parsed.append(len(data)))
    connection = http_server._Connection(Mock(), accepted, 30, http_server.UNAUTHENTICATED_BYTES)
    connection.data_received(bytes(1088 * KIB))
    if authenticated:
        connection.authenticate("alice")
    connection.begin_request()
    for size in (1088 * KIB, 1):
        connection.data_received(bytes(size))
    assert (sum(parsed), accepted.end.called) == (2 * 1088 * KIB + authenticated, not authenticated)


def test_a_certificate_begins_five_minutes_early_and_has_a_name_of_up_to_64_characters():
    issued = x509.load_pem_x509_certificate(new_authority("n" * 65, 1000, 50).certificate.encode())
    assert (issued.not_valid_before_utc.timestamp(), issued.not_valid_after_utc.timestamp()) == (700, 1050)
    assert issued.subject.rfc4514_string() == "CN=" + "n" * 64


def test_the_64_newest_conflicts_are_reported_for_a_minute():
    clock = VirtualRuntime()
    names = NameOwnership(clock, 1.0, Mock(), Mock())
    conflicts = tuple(NameConflict(f"{number:02}", Location("a:1", ""), Location("b:1", "")) for number in range(65))
    for conflict in conflicts:
        names.report(conflict)
    assert [names.conflicts() for clock.now in (60, 60.1)] == [conflicts[1:], ()]


@pytest.mark.parametrize(("last", "shared"), [("x:1", 512), ("x:10", 511)])
def test_addresses_are_shared_up_to_128_kibibytes(last, shared):
    book = KnownAddresses("a")
    for number, address in enumerate(["x:1"] * 511 + [last]):
        book.learn(f"{number:0245}", address, Source.STATIC)  # 256 bytes with the address and the framing
    assert len(book.entries()) == shared
