"""Three nodes with TLS, tokens and accounts, two FIX gateways, and sessions of a FIX engine of another project.

Each session is a process of one of the pipes in ``programs``. A pipe runs in a directory with ``quickfix.cfg``, and
gives each line of its input to the engine, which sets the header. It prints "in" and each message that the engine has
accepted, and "out" and each message that it sends. At the end of its input, it logs out.
"""

from __future__ import annotations

import asyncio
import json
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from decimal import Decimal
from pathlib import Path
from time import gmtime, monotonic, strftime, time

import aiohttp
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from orderbook import AsyncClient, Gap
from orderbook.bench.nodes import until_online
from orderbook.bench.venue_group import TOKEN_SECONDS, Access
from orderbook.book import Report
from orderbook.private_file import write_private
from orderbook.protocol.tokens import GATEWAY_LIMITS, KeyLimits, SigningKey, public_jwks
from orderbook.server.local_group import LocalGroup, last_lines
from orderbook.server.local_tls import CERTIFICATE_FILE, KEY_FILE
from raftgroup.asyncio_runtime import AsyncioRuntime
from support.clients.exchange import HERE, PAIR, SECONDS, command_of
from support.network.relay import Dropped, Gate, Relay
from support.process.processes import ENVIRONMENT, end_group, raise_it
from support.waiting import until

ENGINES = {  # the name of each in quickfix.cfg, and its pipe
    "quickfix-cpp": ("QuickFIX for C++", "quickfix_pipe"),
    "quickfixgo": ("quickfixgo", "quickfixgo_pipe"),
    "quickfixj": ("QuickFIX/J", "QuickFixPipe.java"),
}
KINDS = {"ORDERS": "orders", "DROPCOPY": "drop_copy", "MARKETDATA": "market_data"}
PASSWORD = "password-of-the-tests"
_TLS_HANDSHAKE = b"\x16"  # the type of a record

Message = dict[int, str]  # of a repeated tag, the last value


class Session:
    """``received`` and ``sent`` continue when the process is started again."""

    def __init__(self, command: list[str | Path], directory: Path, midnight: int) -> None:
        self.received: list[Message] = []
        self.sent: list[Message] = []
        self.on_message: Callable[[Message], None] = lambda _: None
        self._command = command
        self._directory = directory
        self._zone = f"SHIFTED+{_time_of_day(midnight)}"  # POSIX counts the offset westwards

    async def start(self) -> None:
        with (self._directory / "stderr.log").open("ab") as log:
            self._process = await asyncio.create_subprocess_exec(
                *self._command,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                cwd=self._directory,
                env={"PATH": os.environ["PATH"], "FIX_PASSWORD": PASSWORD, "TZ": self._zone},
            )
        self._reading = asyncio.create_task(self._read())

    def send(self, message_type: str, fields: str) -> None:
        """Send a message. Spaces separate its fields."""
        body = "\x01".join([f"35={message_type}", *fields.split(), ""])
        self._process.stdin.write(f"8=FIX.4.4\x019={len(body)}\x01{body}10=000\x01\n".encode())

    def find(self, fields: str, start: int = 0) -> list[Message]:
        """Return the received messages that have these fields, from a position on."""
        wanted = _parsed(fields.split()).items()
        return [message for message in self.received[start:] if wanted <= message.items()]

    async def ask(self, message_type: str, fields: str, answer: str) -> Message:
        """Send a message, and return the next one that has the fields of ``answer``."""
        start = len(self.received)
        self.send(message_type, fields)
        return await self.expect(answer, start)

    async def expect(self, fields: str, start: int = 0) -> Message:
        await until(
            lambda: self.find(fields, start), f"{fields} in {self._directory.name}", seconds=SECONDS, every=0.02
        )
        return self.find(fields, start)[0]

    async def log_out(self) -> None:
        self._process.stdin.close()
        assert await self._process.wait() == 0
        await self._reading

    async def kill(self) -> None:
        with suppress(ProcessLookupError):
            self._process.kill()
        await self._reading
        await self._process.communicate(b"")

    async def _read(self) -> None:
        async for line in self._process.stdout:
            direction, _, text = line.decode().partition(" ")
            if direction == "in":
                self.received.append(_parsed(text.split("\x01")[:-1]))
                self.on_message(self.received[-1])
            elif direction == "out":  # QuickFIX for C++ also prints the certificates that it verifies
                self.sent.append(_parsed(text.split("\x01")[:-1]))


def _time_of_day(moment: int) -> str:
    return strftime("%H:%M:%S", gmtime(moment))


def _parsed(fields: list[str]) -> Message:
    return {int(tag): value for tag, _, value in (field.partition("=") for field in fields)}


class Gateway(Relay):
    """A gateway process. Order entry reaches it through this relay, which can drop the bytes to the client.

    With ``loses_answers``, the TLS handshake and the end of a connection still pass. Without them, QuickFIX for C++
    would send no Logon, and would wait forever when it disconnects.
    """

    def __init__(self, group: LocalGroup, name: str, options: list[str]) -> None:
        self.direct_port, self._probe_port = group.reserve_port(), group.reserve_port()
        super().__init__(self.direct_port)
        self.port = group.reserve_port()
        self.answered_at = self.connected_at = 0.0
        self.loses_answers = False
        self._group, self._name = group, name
        self._arguments = ["gateway", "fix", *options, f"--port={self.direct_port}", f"--probe-port={self._probe_port}"]

    async def run(self) -> None:
        self.service = await self._group.start_service(self._name, self._arguments)

        async def is_ready() -> bool:
            assert self.service.running, last_lines(self.service.log_file)
            with suppress(aiohttp.ClientConnectorError):
                async with aiohttp.request("GET", f"http://127.0.0.1:{self._probe_port}/readyz") as response:
                    return response.ok
            return False

        await until(is_ready, seconds=SECONDS, every=0.1)
        self.loses_answers = False
        self.flow()
        await self.start()

    async def kill(self) -> None:
        await self._group.kill(self.service)
        await self.close()

    async def pause(self, seconds: float) -> None:
        self.service.process.send_signal(signal.SIGSTOP)
        try:
            await asyncio.sleep(seconds)
        finally:
            self.service.process.send_signal(signal.SIGCONT)

    def route(self, client_port: int) -> tuple[int, Gate, Gate]:
        self.connected_at = monotonic()
        is_established = has_lost = False

        async def there(data: bytes) -> None:
            nonlocal is_established
            is_established |= not data.startswith(_TLS_HANDSHAKE)

        async def back(data: bytes) -> None:
            nonlocal has_lost
            has_lost |= self.loses_answers and is_established
            if data and has_lost:
                raise Dropped
            if data:
                self.answered_at = monotonic()

        return self.direct_port, there, back


class FixVenue:
    """The sessions trade as alice."""

    def __init__(
        self, group: LocalGroup, admin: AsyncClient, gateways: list[Gateway], sessions: list[Session], midnight: int
    ) -> None:
        self.midnight = midnight  # of the engines, in seconds since 1970
        self.group = group
        self.admin = admin
        self.gateways = gateways
        self.sessions = sessions
        self.orders, self.drop_copy, self.market_data = sessions

    def gateway_of_orders(self) -> Gateway:
        return max(self.gateways, key=lambda gateway: gateway.answered_at)

    async def restart_nodes(self) -> None:
        """Kill all nodes, and start them from snapshots of their present state."""
        await until_online(self.admin, self.group)
        for address in self.group.addresses():
            await self.admin.snapshot(address)
        await asyncio.gather(*map(self.group.kill, self.group.nodes))
        for node in self.group.nodes:
            await self.group.start_node(node)


def _configure(directory: Path, engine: str, ports: list[int], ca: Path) -> None:
    """Write the files of a session. Its SenderCompID is the name of the directory."""
    directory.mkdir()
    text = (HERE / "programs/quickfix.cfg").read_text()
    text = re.sub(rf"# Only (?!{re.escape(ENGINES[engine][0])}\n).*\n(.+\n)+", "", text)
    text = text.replace("\nStartTime=", "\nUseLocalTime=Y\nStartTime=")  # the time zone shifts its midnight
    values = {"SocketConnectPort": ports[0], "SocketConnectPort1": ports[1], "SenderCompID": directory.name}
    for name, value in values.items():
        text = re.sub(rf"(?m)^{name}=.*", f"{name}={value}", text)
    (directory / "quickfix.cfg").write_text(text)
    shutil.copy(ca, directory)
    if engine == "quickfixj":
        keytool = "keytool -importcert -noprompt -file ca.crt -keystore ca.p12 -storepass public"
        subprocess.run(keytool.split(), cwd=directory, capture_output=True, check=True)
    else:
        shutil.copy(Path(sys.prefix) / "clients" / engine / "FIX44.xml", directory)


def _write_keys(root: Path, **terms: str) -> None:
    keys = [{"comp_id": name, "trader": "alice", "password": PASSWORD, "kind": kind} for name, kind in KINDS.items()]
    write_private(root / "keys.jsonl", "".join(json.dumps(key | terms) + "\n" for key in keys))


async def _set_reset_time(root: Path, gateways: list[Gateway], midnight: int) -> None:
    _write_keys(root, reset_time=_time_of_day(midnight))
    logs = [gateway.service.log_file for gateway in gateways]
    await until(lambda: all("changed a key" in log.read_text() for log in logs), seconds=SECONDS, every=0.1)


def _gateway_options(root: Path, signing_key: SigningKey, ca: Path) -> list[str]:
    _write_keys(root)
    write_private(root / "gateway.pem", signing_key.text())
    files = {"tls-certificate": ca.with_name(CERTIFICATE_FILE), "tls-key": ca.with_name(KEY_FILE)}
    files |= {"keys": root / "keys.jsonl", "signing-key": root / "gateway.pem"}
    return [f"--{option}={file}" for option, file in files.items()]


def _print_logs(root: Path) -> None:
    for log in sorted([*root.glob("*.log"), *root.glob("*/stderr.log"), *root.glob("*/log/FIX*event*")]):
        print(f"--- {log.relative_to(root)}\n{last_lines(log, 12)}")


@asynccontextmanager
async def fix_venue(root: Path, engine: str, seconds_to_midnight: int = 0) -> AsyncIterator[FixVenue]:
    """With ``seconds_to_midnight``, the sessions have a reset time. Otherwise their day does not end during a test."""
    command = command_of(engine, ENGINES[engine][1])
    key = SigningKey(Ed25519PrivateKey.generate(), KeyLimits(("admin",), TOKEN_SECONDS))
    gateway_key = SigningKey(Ed25519PrivateKey.generate(), GATEWAY_LIMITS)
    (root / "tokens.json").write_text(public_jwks([key, gateway_key]))
    pair = f"{PAIR}:tick=0.01:lot=0.001:maker_fee=0.08%:taker_fee=0.1%"
    options = ["--auth=tokens", f"--auth-keys={root / 'tokens.json'}", "--accounts=spot", f"--pair={pair}"]
    group = LocalGroup(AsyncioRuntime(raise_it), root, 3, options, tls=True)
    async with AsyncExitStack() as cleanup:
        cleanup.push_async_callback(end_group, group)
        await group.start(ENVIRONMENT)
        token = Access((), key, None).token("admin", "admin")
        admin = await cleanup.enter_async_context(AsyncClient(group.addresses(), token, ca=group.ca, timeout=SECONDS))
        options = _gateway_options(root, gateway_key, group.ca)
        gateways = [Gateway(group, f"gateway-{number}", options) for number in range(2)]
        for gateway in gateways:
            await gateway.run()
            cleanup.push_async_callback(gateway.close)
        await until(admin.pairs, every=0.1)
        for trader in ("alice", "bob"):
            await admin.deposit(trader, "10000", "ETH")
            await admin.deposit(trader, "10000000", "USDC")
        midnight = int(time()) + (seconds_to_midnight or 12 * 3600)
        if seconds_to_midnight:
            await _set_reset_time(root, gateways, midnight)
        sessions = [Session(command, root / name, midnight) for name in KINDS]
        for name, session in zip(KINDS, sessions, strict=True):
            ports = [gateway.port if name == "ORDERS" else gateway.direct_port for gateway in gateways]
            _configure(root / name, engine, ports, group.ca)
            await session.start()
            cleanup.push_async_callback(session.kill)
        try:
            yield FixVenue(group, admin, gateways, sessions, midnight)
        except BaseException:
            _print_logs(root)
            raise
    for gateway in gateways:
        assert "Traceback" not in gateway.service.log_file.read_text()


@asynccontextmanager
async def reports_of_the_feed(venue: FixVenue) -> AsyncIterator[list[Report[Decimal]]]:
    reports: list[Report[Decimal]] = []

    async def read() -> None:
        while True:
            with suppress(Gap):  # a restart drops the nodes' events; the comparison shows if reports were among them
                async for event in events:
                    if isinstance(event, Report) and event.trader == "alice":
                        reports.append(event)

    async with await venue.admin.events(trader="alice") as events, asyncio.TaskGroup() as tasks:
        reading = tasks.create_task(read())
        yield reports
        reading.cancel()
