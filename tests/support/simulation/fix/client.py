"""A simulated FIX client. Like a real engine, it stores its numbers and messages, and recovers gaps by resends."""

from __future__ import annotations

from typing import TYPE_CHECKING

from orderbook.addons.fix.codec import SOH, Decoder, Message, encode, timestamp
from support.fix.session_layer import GATEWAY, Orders, body_of, messages_in
from support.simulation.fix.gateway import Connection
from support.simulation.fix.invariants import EXCUSE, Received
from support.simulation.invariants import InvariantBroken

if TYPE_CHECKING:
    from support.simulation.fix.world import FixWorld

LOGON_SECONDS = 9.0
DAY_MS = 86_400_000


class FixClient:
    """``epoch`` counts its resets. ``stream`` has the reports that it has processed, and what excuses a loss.

    With ``day_seconds``, its session has a reset time. It then returns to number 1 once, without ResetSeqNumFlag.
    """

    def __init__(self, world: FixWorld, mailbox: Orders, trades: bool, day_seconds: int = 0) -> None:
        self.mailbox = mailbox
        self.runtime = world.process(mailbox.name)
        self.connection: Connection | None = None
        self.is_logged_on = False
        self.epoch = 0
        self.orders: dict[str, int] = {}  # the epoch of each client order id
        self.stream: list[Received | None] = [] if trades else [EXCUSE]  # a drop copy begins with its first Logon
        self._world = world
        self._random = self.runtime.random
        self._trades = trades
        self._resets = self._random.choice((0.0, 0.0, 0.3, 1.0))  # the chance after a broken connection
        self._interval = self._random.choice((1, 1, 3))  # of heartbeats, in seconds
        self._must_reset = False
        self._has_continued = False  # with a Logon without a reset, since the last reset that was answered
        self._has_logged_out = self._is_logging_out = False
        self._next_in = self._next_out = 1
        self._sent: dict[int, tuple[str, int]] = {}  # application messages, with their times
        self._queue: dict[int, Message] = {}
        self._connections: list[Connection] = []
        self._decoder = Decoder()
        self._heard_at = self._wrote_at = 0.0
        self.runtime.call_later(self._random.random(), self._act)
        self._day_end_ms: int | None = None  # until it has reset its numbers
        if day_seconds:
            self._day_end_ms = self.runtime.wall_ms() + 1000 * day_seconds
            mailbox.reset_ms = self._day_end_ms % DAY_MS
            self._next_out = 1000  # the first Logon of the next day must have a lower number

    def _begin_a_day(self) -> None:
        self.disconnect()
        if not self._has_a_logon_on_its_way():
            self._world.count("daily resets", self.mailbox.name)
            self._day_end_ms = None
            self._forget_numbers()

    def _has_a_logon_on_its_way(self) -> bool:
        """After a reset, such a Logon would belong to neither epoch."""
        return any(each.is_open and not each.session.is_logged_on for each in self._connections)

    def _act(self) -> None:
        random, now = self._random, self.runtime.monotonic()
        self.runtime.call_later(random.random() * 0.3, self._act)
        is_trading = self._trades and not self._world.is_healed and not self._must_reset
        for _ in range(
            random.choice((0, 1, 1, 6)) if is_trading and (self.is_logged_on or random.random() < 0.1) else 0
        ):
            self._order()
        if self._day_end_ms is not None and self.runtime.wall_ms() >= self._day_end_ms:
            self._begin_a_day()
        elif self.connection is None:
            self._connect()
        elif now - self._heard_at > (3 * self._interval if self.is_logged_on else LOGON_SECONDS):
            self.disconnect()
        elif self.is_logged_on and not self._is_logging_out:
            if not self._world.is_healed and not self._queue and random.random() < 0.02:
                self._send("5")
                self._is_logging_out = True
            elif now - self._wrote_at > self._interval:
                self._send("0")

    def _order(self) -> None:
        """Without a session, the order only gets its number. A resend delivers it."""
        id, random = f"{self.mailbox.name}-{len(self.orders)}", self._random
        self.orders[id] = self.epoch
        text = f"D|11={id}|54={random.choice((1, 2))}|38={random.randint(1, 3)}|44={random.randint(99, 101)}"
        self._sent[self._next_out] = text, self.runtime.wall_ms()
        self._send(text)

    def _send(self, text: str) -> None:
        self._next_out += 1
        if text.startswith("A") or (self.is_logged_on and not self._is_logging_out):
            self._write(text, self._next_out - 1)

    def _write(self, text: str, number: int, original_ms: int = 0) -> None:
        header = f"43=Y{SOH}122={timestamp(original_ms)}{SOH}" if original_ms else ""
        data = encode(body_of(text), number, self.mailbox.name, GATEWAY, timestamp(self.runtime.wall_ms()), header)
        is_garbled = (
            self.is_logged_on and not self._world.is_healed and not original_ms and self._random.random() < 0.005
        )
        if is_garbled and not text.startswith("2"):  # this client sends only one ResendRequest for each gap
            data = data.replace(b"56=", b"65=x")
        self.connection.to_gateway.write(data)
        self._wrote_at = self.runtime.monotonic()

    def _connect(self) -> None:
        gateway = self._random.choice(self._world.gateways)
        self._connections = [each for each in self._connections if each.is_open]
        if not gateway.runtime.alive or self._random.random() < 0.5:
            return
        chance = 0.0 if self._world.is_healed else 0.3 if self._has_logged_out else self._resets
        if self._must_reset or (self.mailbox.reset_ms is None and self._random.random() < chance):
            if self._has_a_logon_on_its_way():
                return
            self._reset()
        self.connection, self._decoder = Connection(gateway, self), Decoder()
        self._connections.append(self.connection)
        self._heard_at, self._has_logged_out = self.runtime.monotonic(), False
        self._has_continued |= not self._must_reset
        self._send(f"A|98=0|108={self._interval}" + "|141=Y" * self._must_reset)

    def _reset(self) -> None:
        """A reset must lose nothing after a Logout, or after a connection that began with a reset."""
        self._world.count("resets after a Logout" if self._has_logged_out else "resets", self.mailbox.name)
        if self._has_continued and not self._has_logged_out:
            self.stream.append(EXCUSE)
        self._must_reset = True
        self._forget_numbers()

    def _forget_numbers(self) -> None:
        self._sent = {}
        self._next_in = self._next_out = 1
        self.epoch += 1

    def disconnect(self) -> None:
        if self.connection is not None:
            self.connection.to_gateway.write(b"")
        self.connection, self._queue = None, {}
        self.is_logged_on = self._is_logging_out = False

    def receive(self, connection: Connection, data: bytes) -> None:
        if connection is not self.connection:
            return
        if not data:
            if connection.session.closed in ("reset_required", "number_too_low"):
                self._lose_numbers(connection.session.closed)
            self.disconnect()
        for message in messages_in(self._decoder, data):
            if connection is self.connection:
                self._heard_at = self.runtime.monotonic()
                self._sort(message)

    def _lose_numbers(self, why: str) -> None:
        if not self._world.invariants.recovered_at:
            raise InvariantBroken(f"{self.mailbox.name} must reset without a recovery: {why}")
        self._must_reset = True
        self.disconnect()

    def _sort(self, message: Message) -> None:
        if message.number < self._next_in:
            if message.get(43) != "Y":
                self._lose_numbers(f"it expects {self._next_in}, and receives {message.text!r}")
            return
        if message.type == "A":
            self._has_continued &= not self._must_reset
            self.is_logged_on, self._must_reset = True, False
        elif message.type == "2":
            self._resend(int(message[7]))
        if message.number > self._next_in and not self._queue:
            self._send(f"2|7={self._next_in}|16=0")
        self._queue.setdefault(message.number, message)
        while self._next_in in self._queue:
            self._process(self._queue.pop(self._next_in))

    def _process(self, message: Message) -> None:
        self._next_in += 1
        if message.type == "4":
            self._next_in = int(message[36])
            self._queue = {number: each for number, each in self._queue.items() if number >= self._next_in}
        elif message.type == "8":
            recovery, index, ordinal = map(int, message[17].split("-"))
            self.stream.append(Received(self.epoch, recovery, (index, ordinal)))
        elif message.type == "B":
            self.stream.append(EXCUSE)
        elif message.type == "1":
            self._send(f"0|112={message[112]}")
        elif message.type == "5":
            self._has_logged_out = True
            self.disconnect()
        elif message.type in ("3", "j"):
            raise InvariantBroken(f"{self.mailbox.name} receives {message.text!r}")

    def _resend(self, first: int) -> None:
        for number in [*(number for number in self._sent if number >= first), self._next_out]:
            if first < number:
                self._write(f"4|123=Y|36={number}", first, self.runtime.wall_ms())
            if number in self._sent:
                text, original_ms = self._sent[number]
                self._write(text, number, original_ms)
            first = number + 1
