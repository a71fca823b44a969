"""A FIX client that trades through the Service of a group's gateway, and recovers as FIX engines do.

It runs in the test process, so this machine must be able to reach the addresses of Services. It numbers and stores
orders even while it is not connected, so each reconnection leaves a gap that the gateway must ask for.
"""

from __future__ import annotations

import asyncio
import ssl
import time
from collections import defaultdict
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress

from orderbook.addons.fix.codec import SOH, Decoder, Message, encode, timestamp
from orderbook_operator.api import names
from support.cluster.api import SECONDS, eventually
from support.cluster.figures import Figures
from support.cluster.group_under_test import GroupUnderTest, condition
from support.cluster.plugin_commands import answer
from support.fix.client import body_of

TRADER, COMP_ID, VENUE = "desk", "DESK1", "VENUE"
ORDER_SECONDS = 0.05
STEP_ORDERS = 20
CONNECT_SECONDS, RETRY_SECONDS = 2.0, 0.1


class FixDesk:
    """Sends bids and asks in turn, which fill each other. It never resets its numbers."""

    def __init__(self, address: str, host: str, tls: ssl.SSLContext, password: str) -> None:
        self.orders: dict[int, str] = {}  # by their numbers
        self.executions: dict[int, list[str]] = defaultdict(list)  # ExecTypes by ClOrdID
        self.logons = 0
        self.longest_pause = 0.0  # between two reports, in seconds
        self._address, self._host, self._tls, self._password = address, host, tls, password
        self._next_in = self._next_out = 1
        self._reported_at = time.monotonic()
        self._writer: asyncio.StreamWriter | None = None  # after the answer to the Logon

    async def trade(self) -> None:
        while True:
            for side in (1, 2):
                order = f"11={len(self.orders)}|55=ETH/USDC|54={side}|40=2|59=1|38=1|44=3000|60={_now()}"
                self.orders[self._next_out] = order
                self._send(self._writer, f"D|{order}")
            await asyncio.sleep(2 * ORDER_SECONDS)

    async def stay_connected(self) -> None:
        port = names.ADDON_PORTS[names.FIX]
        while True:
            with suppress(OSError):
                connecting = asyncio.open_connection(self._address, port, ssl=self._tls, server_hostname=self._host)
                reader, writer = await asyncio.wait_for(connecting, CONNECT_SECONDS)
                try:
                    await self._converse(reader, writer)
                finally:
                    self._writer = None
                    writer.transport.abort()
            await asyncio.sleep(RETRY_SECONDS)

    async def until_filled(self, more: int = STEP_ORDERS) -> None:
        """Wait for the fills of the orders so far, and of ``more`` further ones."""
        count = len(self.orders) + more

        async def are_filled() -> bool:
            return all("F" in self.executions.get(id, ()) for id in range(count))

        await eventually(are_filled, f"{count} FIX orders are filled")

    async def _converse(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._send(writer, f"A|98=0|108=300|554={self._password}")
        decoder = Decoder()
        while data := await reader.read(1 << 16):
            decoder.feed(data)
            while (message := decoder.next()) is not None:
                self._receive(writer, message)

    def _receive(self, writer: asyncio.StreamWriter, message: Message) -> None:
        text = message.text.replace(SOH, "|")
        assert message.type in ("A", "0", "2", "4", "8") and message.get(141) != "Y", text
        assert message.number >= self._next_in, f"expected the number {self._next_in}: {text}"
        if message.type == "A":
            self._writer, self.logons = writer, self.logons + 1
            if message.number > self._next_in:
                self._send(writer, f"2|7={self._next_in}|16=0")
        elif message.type == "2":
            self._resend(writer, int(message[7]))
        if message.number > self._next_in:
            return  # the answer to the ResendRequest includes it
        self._next_in = int(message[36]) if message.type == "4" else message.number + 1
        if message.type == "8":
            self.executions[int(message[11])].append(message[150])
            now = time.monotonic()
            self.longest_pause, self._reported_at = max(self.longest_pause, now - self._reported_at), now

    def _resend(self, writer: asyncio.StreamWriter, first: int) -> None:
        for number in range(first, self._next_out):
            kind, fields = ("D", self.orders[number]) if number in self.orders else ("4", f"123=Y|36={number + 1}")
            writer.write(_encoded(f"{kind}|43=Y|122={_now()}|{fields}", number))

    def _send(self, writer: asyncio.StreamWriter | None, fields: str) -> None:
        if writer is not None:
            writer.write(_encoded(fields, self._next_out))
        self._next_out += 1


def _now() -> str:
    return timestamp(time.time_ns() // 1_000_000)


def _encoded(fields: str, number: int) -> bytes:
    return encode(body_of(fields), number, COMP_ID, VENUE, _now())


@asynccontextmanager
async def pause_noted(desk: FixDesk, figures: Figures, what: str) -> AsyncIterator[None]:
    """Wait after the block until the desk trades again, and record its longest time without a report."""
    desk.longest_pause = 0.0
    yield
    await desk.until_filled()
    figures.note(f"FIX, {what}: longest time without a report (s)", desk.longest_pause)


@asynccontextmanager
async def trading_by_fix(group: GroupUnderTest) -> AsyncIterator[FixDesk]:
    """Add a gateway and trade during the block. Then assert that each order was executed and reported once."""
    await group.change(fix={"keysSecret": "fix-keys", "compId": VENUE})
    try:
        desk = await _new_desk(group)
        async with asyncio.TaskGroup() as tasks:
            connection, trading = tasks.create_task(desk.stay_connected()), tasks.create_task(desk.trade())
            await desk.until_filled()
            yield desk
            trading.cancel()
            await desk.until_filled(more=0)
            connection.cancel()
        assert desk.executions == {id: ["0", "F"] for id in range(len(desk.orders))}
        assert (await answer(group, "orders", "--trader", TRADER))["orders"] == []
    finally:
        await group.change(fix=None)
        await group.kubectl("delete", "secret", "fix-keys", "--ignore-not-found")


async def _new_desk(group: GroupUnderTest) -> FixDesk:
    password = (await answer(group, "api-keys add", TRADER, "--fix", COMP_ID))["password"]
    await group.until("has a FIX gateway", lambda found: condition(found, "FixReady") == "True")
    name = names.addon(group.name, names.FIX)
    service = await group.core.read_namespaced_service(name, group.namespace, _request_timeout=SECONDS)
    trust = (await group.secret(names.credentials_secret(group.name)))[names.TRUST]
    tls = ssl.create_default_context(cadata=trust.decode())
    return FixDesk(service.spec.cluster_ip, names.service_host(name, group.namespace), tls, password)


async def replace_gateways(group: GroupUnderTest) -> None:
    """Delete the pods of the gateway in turn, and wait for their replacements."""
    selector = ",".join(f"{key}={value}" for key, value in names.addon_selector(group.name, names.FIX).items())
    deployment = f"deployment/{names.addon(group.name, names.FIX)}"
    for pod in (await group.kubectl("get", "pods", f"--selector={selector}", "--output=name")).split():
        await group.kubectl("delete", pod)
        await group.kubectl("rollout", "status", deployment)
