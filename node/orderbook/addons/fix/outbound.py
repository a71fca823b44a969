"""The outbound half of a session. No message is written before the group has committed its number.

``MailboxOutbox`` appends each message to the mailbox, and writes what it reads there. ``ReservedOutbox`` is for market
data, which is never resent: it reserves numbers in the mailbox, and assigns them itself.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import Counter, deque
from collections.abc import Callable
from typing import Protocol

from orderbook.addons.fix.codec import SOH, compose, encode, timestamp
from orderbook.addons.fix.tags import MsgType, Tag, prefixes
from orderbook.book import Append, Command, MailboxChanged, MailboxItem, MailboxPage

RESERVED_NUMBERS = 10_000
UNRECORDED_ITEMS = 500  # that a silent client may receive before the mailbox is told that they were sent
_LOGOUT = compose(MsgType.LOGOUT)
_DUPLICATE, _ORIGINAL_TIME, _RESEND = prefixes(Tag.POSS_DUP_FLAG, Tag.ORIG_SENDING_TIME, Tag.POSS_RESEND)
_POSS_RESEND = f"{_RESEND}Y{SOH}"


class Clock(Protocol):
    """The part of ``raftgroup.runtime.Runtime`` that a session uses."""

    def monotonic(self) -> float: ...

    def wall_ms(self) -> int: ...


class Mailbox(Protocol):
    """The mailbox of a session, and how its events are written."""

    @property
    def name(self) -> str: ...

    @property
    def trader(self) -> str: ...

    def render(self, item: MailboxItem) -> str:
        """Return the body for an item that has an event."""
        ...


class Writer:
    """Collects the bytes for the socket. ``active_at`` is when the last message was written or queued."""

    def __init__(self, clock: Clock, sender: str, counts: Counter[str]) -> None:
        self.target = ""
        self.active_at = 0.0
        self.has_logged_out = False
        self.counts = counts
        self.messages: list[bytes] = []
        self._clock = clock
        self._sender = sender

    def write(self, body: str, number: int, header: str = "") -> None:
        now = timestamp(self._clock.wall_ms())
        self.messages.append(encode(body, number, self._sender, self.target, now, header))
        self.has_logged_out |= body.startswith(_LOGOUT)

    def rewrite(self, body: str, number: int, original_ms: int | None = None, header: str = "") -> None:
        """Write a possible duplicate. Clients reject an OrigSendingTime after the SendingTime."""
        now = self._clock.wall_ms()
        header += f"{_DUPLICATE}Y{SOH}{_ORIGINAL_TIME}{timestamp(min(original_ms or now, now))}{SOH}"
        self.messages.append(encode(body, number, self._sender, self.target, timestamp(now), header))
        self.counts["resent"] += 1

    def fill_gap(self, first: int, end: int) -> None:
        """Skip the numbers from ``first`` to before ``end``, if there are any."""
        if first < end:
            self.rewrite(compose(MsgType.SEQUENCE_RESET, [(Tag.GAP_FILL_FLAG, "Y"), (Tag.NEW_SEQ_NO, end)]), first)

    def take(self) -> bytes:
        messages, self.messages = self.messages, []
        if messages:
            self.counts["out"] += len(messages)
            self.active_at = self._clock.monotonic()
        return b"".join(messages)


class Outbox(ABC):
    """``written`` is the last number in the writer. ``attached`` is None during an ``Attach``, and at the end."""

    def __init__(self, mailbox: Mailbox, writer: Writer, submit: Callable[[Command], None]) -> None:
        self.written = 0
        self.attached: MailboxChanged | None = None
        self._mailbox = mailbox
        self._writer = writer
        self._submit = submit

    def begin(self, attached: MailboxChanged, logon: str) -> None:
        self._writer.write(logon, attached.number)
        self.attached, self.written = attached, attached.number

    def suspend(self) -> None:
        """Write nothing more."""
        self.attached = None

    def take_sent(self) -> int:
        """Return the value of ``sent`` for a command that the caller submits."""
        return 0

    @abstractmethod
    def send(self, body: str, is_admin: bool = False) -> None:
        """Send a message after all earlier ones. An admin message is never resent."""

    @abstractmethod
    def resend(self, first: int, last: int) -> None:
        """Answer a ResendRequest for numbers that were sent."""

    def _append(self, text: str | None = None, is_admin: bool = False, skip: int = 0) -> None:
        self._submit(Append(self._mailbox.name, self.take_sent(), text, is_admin, skip, self._mailbox.trader))


class MailboxOutbox(Outbox):
    """Writes the items of a mailbox in the order of their numbers. New items wait while old ones are resent.

    The mailbox drops sent items first, and a reset does not repeat them. So an item counts as sent only when the socket
    has taken it and all earlier ones. The *backlog* are the items before the Logon that do not count as sent yet. They
    are written only if the client asks for them. It may not need to, because the last gateway may have failed after it
    wrote them.

    A client that resets its numbers each day or at each Logon cannot ask for the reports that were on their way to it.
    With ``may_reset``, reports therefore count as sent only when the client has acknowledged them.
    """

    def __init__(self, mailbox: Mailbox, writer: Writer, submit: Callable[[Command], None]) -> None:
        super().__init__(mailbox, writer, submit)
        self.may_reset = False
        self._resend = range(0)
        self._backlog = range(0)
        self._sent = self._recorded = 0
        self._last_report = 0  # the highest number written for a message that must not be lost
        self._acknowledged = 0

    @property
    def needs_acknowledgement(self) -> bool:
        return bool(self._backlog) or self._has_reports_in_flight()

    def _has_reports_in_flight(self) -> bool:
        return self.may_reset and self._last_report > self._acknowledged

    @property
    def wanted(self) -> int | None:
        if self.attached is None:
            return None
        return self._resend.start if self._resend else self.written + 1

    def begin(self, attached: MailboxChanged, logon: str) -> None:
        super().begin(attached, logon)
        self._resend, self._backlog = range(0), range(attached.sent + 1, attached.number)
        self._sent = self._recorded = self._acknowledged = self._last_report = attached.sent

    def acknowledge(self, number: int) -> None:
        """Note that the client has processed this message and all earlier ones."""
        self._acknowledged = max(self._acknowledged, min(number, self.written))
        self._shorten_backlog(number + 1)

    def acknowledge_written(self, number: int) -> None:
        """Note that the client has read what this connection has written up to a number. The backlog may be missing."""
        self._acknowledged = max(self._acknowledged, number)

    def _shorten_backlog(self, next_number: int) -> None:
        self._backlog = range(max(self._backlog.start, next_number), self._backlog.stop)

    def flushed(self) -> None:
        """Note that the socket has taken all that was written."""
        sent = self._backlog.start - 1 if self._backlog else self.written
        self._sent = max(self._sent, min(sent, self._acknowledged) if self._has_reports_in_flight() else sent)
        if self._sent - self._recorded >= UNRECORDED_ITEMS:
            self.record()

    def take_sent(self) -> int:
        self._recorded = self._sent
        return self._sent

    def record(self) -> None:
        """Tell the mailbox what was sent, if no other command has done so."""
        if self._sent > self._recorded:
            self._append()

    def forget_numbers(self) -> None:
        """Prepare for a reset, after which the same numbers belong to other items."""
        self.record()
        self._backlog = range(0)
        self.written = self._sent = self._recorded = 0

    def send(self, body: str, is_admin: bool = False) -> None:
        self._append(body, is_admin)

    def resend(self, first: int, last: int) -> None:
        if self._resend:
            first, last = min(first, self._resend[0]), max(last, self._resend[-1])
        self._resend = range(first, last + 1)
        self.acknowledge(first - 1)

    def read(self, start: int, page: MailboxPage) -> bool:
        """Write a page that was read from ``start``. Return whether unsent items were dropped."""
        if self.attached is None or start != self.wanted or page.attached_index != self.attached.sequence[0]:
            return False
        if self._resend:
            self._write_again(page, self.attached.renumbered_end)
            return False
        if page.first > start:
            self._report_loss(start, page.first, self._writer.write)
            self.written = page.first - 1
        self._write_new(page, self.attached.renumbered_end)
        return page.first > start

    def _write_new(self, page: MailboxPage, renumbered_end: int) -> None:
        writer, gap = self._writer, self.written + 1
        for item in page.items:
            is_renumbered = item.number < renumbered_end  # by a reset; the client may have it under its old number
            self.written = item.number
            if not (item.is_admin and (is_renumbered or not item.text)):  # without a text, it is an unknown event
                writer.fill_gap(gap, item.number)
                writer.write(self._body(item), item.number, _POSS_RESEND if is_renumbered else "")
                if not item.is_admin:
                    self._last_report = item.number
                gap = item.number + 1
                if writer.has_logged_out:
                    break
        writer.fill_gap(gap, self.written + 1)

    def _write_again(self, page: MailboxPage, renumbered_end: int) -> None:
        writer, start, stop = self._writer, self._resend.start, self._resend.stop
        gap = end = min(max(start, page.first), stop)
        if end > start:
            self._report_loss(start, end, writer.rewrite)
        for item in page.items[: stop - end]:
            end = item.number + 1
            if not item.is_admin:
                writer.fill_gap(gap, item.number)
                header = _POSS_RESEND if item.number < renumbered_end else ""
                writer.rewrite(self._body(item), item.number, item.time_ms, header)
                self._last_report = max(self._last_report, item.number)
                gap = end
        writer.fill_gap(gap, end)
        self._resend = range(end, stop)
        self._shorten_backlog(end)

    def _report_loss(self, first: int, end: int, write: Callable[[str, int], None]) -> None:
        """The News has the first number. The client may have queued a message with the last, and would ignore it."""
        text = f"messages {first} to {end - 1} are no longer stored; request the status of your orders"
        fields = (Tag.HEADLINE, "messages_dropped"), (Tag.NO_LINES_OF_TEXT, 1), (Tag.TEXT, text)
        write(compose(MsgType.NEWS, fields), first)
        self._writer.fill_gap(first + 1, end)
        self._last_report = max(self._last_report, first)
        self._writer.counts["dropped"] += end - first

    def _body(self, item: MailboxItem) -> str:
        return item.text if item.event is None else self._mailbox.render(item)


class ReservedOutbox(Outbox):
    """Reserves the next numbers when half of the last ones are used, so that messages rarely wait."""

    def __init__(self, mailbox: Mailbox, writer: Writer, submit: Callable[[Command], None]) -> None:
        super().__init__(mailbox, writer, submit)
        self._waiting: deque[str] = deque()
        self._end = 0  # of the reserved numbers
        self._is_reserving = False

    def begin(self, attached: MailboxChanged, logon: str) -> None:
        super().begin(attached, logon)
        self.reserved(attached)

    def reserved(self, changed: MailboxChanged) -> None:
        self._end, self._is_reserving = changed.next_out, False
        self._flush()

    def send(self, body: str, is_admin: bool = False) -> None:
        self._waiting.append(body)
        self._flush()

    def resend(self, first: int, last: int) -> None:
        """The client has queued the messages after the Logon, such as a snapshot. A gap fill must not skip them."""
        if self.attached is not None and first <= self.attached.number:
            last = min(last, self.attached.number)
        self._writer.fill_gap(first, last + 1)

    def _flush(self) -> None:
        if self.attached is None:
            return
        while self._waiting and self.written + 1 < self._end and not self._writer.has_logged_out:
            self.written += 1
            self._writer.write(self._waiting.popleft(), self.written)
        if self._end - self.written < RESERVED_NUMBERS // 2 and not self._is_reserving:
            self._is_reserving = True
            self._append(skip=RESERVED_NUMBERS)
