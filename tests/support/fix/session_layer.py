"""The session layer on a real book in one process, with a virtual clock and a small application."""

from __future__ import annotations

from collections import Counter, deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import count

from orderbook.addons.fix.codec import SOH, Decoder, Message, compose, encode, timestamp
from orderbook.addons.fix.fields import COUNT, Layout, Table, one_of
from orderbook.addons.fix.session import Application, Execute, Session
from orderbook.book import (
    Command,
    MailboxItem,
    MailboxItems,
    Order,
    OrderBook,
    PlaceOrder,
    Report,
    Role,
    Side,
    encode_commands,
    typed,
)
from orderbook.book.messages.raw_events import OFFSET
from raftgroup.state_machine import ApplyContext, RawEvent

PAIR = "ETH/USDC"
GATEWAY, CLIENT = "ISLD", "TW"
TICK_MS = 100
ORDERS = Table({54: one_of("1", "2"), 38: COUNT, 44: COUNT}, {"D": Layout((11, 54, 38, 44))})


@dataclass
class Orders:
    """Places limit orders. A report has only its id, the client order id and the kind of execution."""

    name: str = CLIENT
    trader: str = "alice"
    with_reports: bool = True
    table: Table = ORDERS
    reset_ms: int | None = None

    def receive(self, message: Message) -> Sequence[str | Execute] | None:
        side, price, quantity = Side.BID if message[54] == "1" else Side.ASK, int(message[44]), int(message[38])
        return [Execute(PlaceOrder(Order(None, PAIR, side, price, quantity, client_order_id=message[11][:40])), "D")]

    def render(self, item: MailboxItem) -> str:
        event = item.event
        fields = (
            [(11, event.client_order_id), (150, event.execution)] if isinstance(event, Report) else [(58, event.reason)]
        )
        return compose("8", [(17, "{}-{}-{}".format(item.recovery, *event.sequence)), *fields])


def first_events(index: int, ordinal: int, events: Sequence[RawEvent | None]) -> list:
    """Return the first event of each command of a batch."""
    firsts: list = []
    for number, raw in enumerate(events, ordinal):
        if raw is not None and raw[OFFSET] == len(firsts):
            firsts.append(typed(raw, (index, number)))
    return firsts


def messages_in(decoder: Decoder, data: bytes) -> list[Message]:
    decoder.feed(data)
    return list(iter(decoder.next, None))


def body_of(text: str) -> str:
    """Return the body for a text such as ``1|112=hello``."""
    return f"35={text}|".replace("|", SOH)


class Venue:
    """Commits each batch at once, unless ``has_leader`` is False."""

    def __init__(self, admit: Callable[[Message], Application | str] = lambda logon: Orders()) -> None:
        self.admit = admit
        self.book = OrderBook([PAIR])
        self.counts: Counter[str] = Counter()
        self.has_leader = True
        self.connections: list[Connection] = []
        self.context = ApplyContext()
        self.context.now_ms, self.context.role, self.context.machine_bytes = 1_800_000_000_000, Role.ADMIN, 1 << 30
        self._sessions = count(1)
        for body in self.book.initial_commands():
            self.book.apply(self._next_entry(0), body, 1)

    def monotonic(self) -> float:
        return self.context.elapsed_ms / 1000

    def wall_ms(self) -> int:
        return self.context.now_ms

    def _next_entry(self, session: int) -> ApplyContext:
        self.context.index += 1
        self.context.session = session
        return self.context

    def execute(self, commands: Sequence[Command], session: int = 0) -> list:
        events = self.book.apply(self._next_entry(session), encode_commands(commands), len(commands))
        return first_events(self.context.index, 0, events)

    def end_session(self, session: int) -> None:
        self.book.session_closed(self._next_entry(session), False)

    def connect(self) -> Connection:
        self.connections.append(Connection(self, next(self._sessions)))
        return self.connections[-1]

    def wait(self, seconds: float) -> None:
        for _ in range(round(seconds * 1000 / TICK_MS)):
            self.context.now_ms += TICK_MS
            self.context.elapsed_ms += TICK_MS
            for connection in list(self.connections):
                connection.session.tick()
                connection.settle()


class Connection:
    """Does for a session what a gateway does. ``inbox`` has the messages for the client."""

    def __init__(self, venue: Venue, id: int) -> None:
        self.session = Session(venue, GATEWAY, venue.admit, venue.counts)
        self.id = id
        self.inbox: deque[Message] = deque()
        self.batches: list[list[Command]] = []  # that were committed
        self.is_reading = True
        self.is_flushing = True
        self.next_number = 1
        self.clock_ahead_ms = 0  # of the client
        self._venue = venue
        self._uncommitted: deque[list[Command]] = deque()
        self._decoder = Decoder()

    def settle(self) -> None:
        session, venue = self.session, self._venue
        while self in venue.connections:
            self.inbox += messages_in(self._decoder, session.take_bytes())
            if self.is_flushing:
                session.flushed()
            self._uncommitted += session.take_batches()
            if self._uncommitted and venue.has_leader:
                self.batches.append(batch := self._uncommitted.popleft())
                session.answered(batch, venue.execute(batch, self.id))
            elif session.closed:
                venue.connections.remove(self)
                venue.end_session(self.id)
            elif not self._read():
                return

    def _read(self) -> bool:
        start, attached = self.session.wanted, self.session.attached
        if start is None or not self.is_reading:
            return False
        page = self._venue.book.query(MailboxItems(attached.trader, attached.name, start))
        self.session.read(start, page)
        return self.session.wanted != start

    def write(self, data: bytes) -> None:
        self.session.received(data)
        self.settle()

    def encoded(self, text: str, number: int | None = None) -> bytes:
        """Return a message with the next number, or with the given one. Later messages continue after it."""
        number = self.next_number if number is None else number
        self.next_number = number + 1
        now = timestamp(self._venue.wall_ms() + self.clock_ahead_ms)
        return encode(body_of(text.replace("NOW", now)), number, CLIENT, GATEWAY, now)

    def send(self, text: str, number: int | None = None) -> None:
        self.write(self.encoded(text, number))

    def close(self) -> None:
        self.session.close("disconnected")
        self.settle()

    def take(self, *tags: int) -> list[str]:
        """Empty the inbox. Return each message as its type, its number, and those of ``tags`` that it has."""
        self.settle()
        messages, self.inbox = self.inbox, deque()
        return [
            " ".join([each.type, str(each.number), *(f"{tag}={each[tag]}" for tag in tags if tag in each)])
            for each in messages
        ]
