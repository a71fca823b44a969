"""TCP ports that no parallel test takes.

When a server on port 0 stops, the system can give its port to a server of another test at once. So a test takes its
port from ``free_ports`` if it starts a server again at the same address, or expects that connections are refused there.
"""

import atexit
import socket
from collections.abc import Iterator
from contextlib import suppress
from functools import cache
from itertools import cycle, islice

PORTS = range(20_000, 32_000)  # below the ephemeral ports
PORTS_PER_PROCESS = 200


def free_ports(count: int) -> int:
    """Return the first of ``count`` consecutive free ports, which no parallel test will take."""
    while True:
        ports = list(islice(_own_ports(), count))
        if ports == sorted(ports) and all(map(is_free, ports)):
            return ports[0]


@cache
def _own_ports() -> Iterator[int]:
    """Claim a range of TCP ports for this process, and cycle through it. Its first UDP port serves as the lock."""
    lock = socket.socket(type=socket.SOCK_DGRAM)
    atexit.register(lock.close)
    for first in PORTS[::PORTS_PER_PROCESS]:
        with suppress(OSError):
            lock.bind(("127.0.0.1", first))
            return cycle(range(first, first + PORTS_PER_PROCESS))
    raise AssertionError(f"other test processes have claimed all ports in {PORTS}")


def is_free(port: int) -> bool:
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True
