"""Run a command in a new network namespace, where the gateways' default address is the only one that answers.

    unshare --map-root-user --net python isolated.py SOCKET COMMAND...

Connections to that address are passed to the Unix socket, at which the test listens.
"""

from __future__ import annotations

import asyncio
import fcntl
import socket
import struct
import sys
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path

ADDRESS = ("127.0.0.1", 8480)
_SET_INTERFACE_FLAGS, _UP = 0x8914, 1


async def copy(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, passes: Callable[[bytes], bool] = bool
) -> None:
    """Copy until the connection ends or a chunk does not pass, and then close the other connection."""
    with closing(writer), suppress(ConnectionError):
        while (data := await reader.read(1 << 16)) and passes(data):
            writer.write(data)
            await writer.drain()


async def run(path: str, *command: str) -> int:
    async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(asyncio.CancelledError):  # Python 3.11 would log it at the exit
            answers, requests = await asyncio.open_unix_connection(path)
            await asyncio.gather(copy(reader, requests), copy(answers, writer))

    with closing(await asyncio.start_server(relay, *ADDRESS)):
        return await (await asyncio.create_subprocess_exec(*command)).wait()


if __name__ == "__main__":
    with socket.socket() as control:
        fcntl.ioctl(control, _SET_INTERFACE_FLAGS, struct.pack("16sH22x", b"lo", _UP))
    assert Path("/proc/net/route").read_text().splitlines()[1:] == [], "the namespace has a route"
    sys.exit(asyncio.run(run(*sys.argv[1:])))
