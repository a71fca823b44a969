"""WebSocket frames, parsed according to RFC 6455."""

import asyncio
import ssl
from asyncio.sslproto import SSLProtocol

import pytest

from raftgroup.network.sockets import abort, websocket_frame, write_now


def parts(frame: bytes) -> tuple[int, bool, bytes]:
    """Return the first byte, whether the frame was masked, and the message."""
    masked, size, at = bool(frame[1] & 0x80), frame[1] & 0x7F, 2
    if size >= 126:
        length = 2 if size == 126 else 8
        size, at = int.from_bytes(frame[2 : 2 + length], "big"), 2 + length
        assert size >= (126 if length == 2 else 65_536), "browsers reject a length that has a shorter form"
    key = frame[at : at + 4] if masked else bytes(4)
    body = frame[at + 4 * masked :]
    assert len(body) == size
    return frame[0], masked, bytes(byte ^ key[place % 4] for place, byte in enumerate(body))


@pytest.mark.parametrize("masked", [False, True])
@pytest.mark.parametrize("size", [0, 1, 3, 4, 125, 126, 127, 65_535, 65_536])
def test_a_frame_contains_the_message(size: int, masked: bool) -> None:
    message = bytes(place * 7 % 256 for place in range(size))
    assert parts(websocket_frame(message, masked=masked)) == (0x82, masked, message)


async def test_a_tls_transport_that_was_closed_twice_takes_no_message_and_can_be_aborted(monkeypatch) -> None:
    loop, context = asyncio.get_running_loop(), ssl.create_default_context()
    protocol = SSLProtocol(loop, asyncio.Protocol(), context, None, server_hostname="localhost")
    transport = protocol._get_app_transport()
    monkeypatch.setattr(type(transport), "abort", lambda self: self._ssl_protocol._abort())  # as in Python 3.11.2
    transport.close()
    transport.close()
    assert not write_now(None, transport, b"late")
    abort(transport)


def test_each_frame_has_a_new_mask() -> None:
    assert len({websocket_frame(bytes(8), masked=True) for _ in range(20)}) > 1
