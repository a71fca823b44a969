"""The session layer for one connection: bytes, time, answers and items in; commands and bytes out.

Each inbound message becomes a ``Deliver``, which uses up its number in the same batch as all that it causes. Each
outbound message has a number that the group has committed. So another gateway can continue at any point.

The caller reports what happens with ``received``, ``tick``, ``answered``, ``read`` and ``close``. After each call, it

1. writes ``take_bytes()`` to the socket, and calls ``flushed`` if the socket has taken all bytes so far,
2. submits each of ``take_batches()`` whole and in order, all in one session of the group,
3. reads the mailbox from ``wanted``, unless that is None or the socket's buffer is full,
4. stops reading the socket while ``is_full``,
5. closes the socket, and then the session of the group, if ``closed`` has a reason.

A refused Logon gets no Logout. That would need a number, and QuickFIX for C++ counts any Logout and then skips a
report.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import islice
from typing import NamedTuple, Protocol

from orderbook.addons.fix.codec import (
    MESSAGE_BYTES,
    VERSION,
    Decoder,
    Garbled,
    Message,
    TooLarge,
    compose,
    is_count,
    milliseconds,
)
from orderbook.addons.fix.fields import ADMIN, Problem, Reason, Table, business_reject, echoed, reject
from orderbook.addons.fix.outbound import Clock, Mailbox, MailboxOutbox, Outbox, ReservedOutbox, Writer
from orderbook.addons.fix.tags import MsgType, Tag
from orderbook.book import Append, Attach, Command, Deliver, MailboxChanged, MailboxPage, Rejected, RejectReason

LOGON_SECONDS = 10.0
ATTACH_SECONDS = 8.0  # longer than a challenge, and than the group keeps the session of a dead gateway
CHALLENGE_SECONDS = 5.0  # to answer a TestRequest while another connection waits for the session
ATTACH_PAUSE_SECONDS = 0.2
ANSWER_SECONDS = 10.0
HEARTBEAT_SECONDS = range(1, 301)
TEST_AFTER, CLOSE_AFTER = 1.2, 2.4  # heartbeat intervals without an inbound message
CLOCK_DIFFERENCE_MS = 120_000
MAX_UNANSWERED = 1_000  # commands
MAX_QUEUED = 1_000  # messages after a gap
ASK_AGAIN_SECONDS = 1.0  # after a resend that has skipped the gateway's own ResendRequest
GAP_SECONDS = 30.0  # without progress; the orders after a gap must not be executed much later
SYNC_SECONDS = 5.0  # before the first TestRequest that asks for an acknowledgement, and at most between two
BATCH_COMMANDS = 200  # a batch ends with the message that reaches this number
_UNSUPPORTED_MESSAGE_TYPE = 3
_TEST_REQ_ID_BYTES = 512
_SYNC = "SYNC-"  # begins a TestReqID that has the last number written; its echo acknowledges that number
_DAY_MS = 86_400_000
_ADMIN_TABLE = Table({}, {})
_REJECTS = (MsgType.REJECT, MsgType.BUSINESS_MESSAGE_REJECT)  # never answered, or two programs could reject forever


class Execute(NamedTuple):
    """A command for the book. The item that answers it has ``request`` as its text.

    An order that the command places or replaces gets ``label``.
    """

    command: Command
    request: str
    label: str = ""


class Application(Mailbox, Protocol):
    """What a session is used for. Without reports, its messages are never resent."""

    @property
    def with_reports(self) -> bool: ...

    @property
    def table(self) -> Table: ...

    @property
    def reset_ms(self) -> int | None:
        """The milliseconds from 00:00 UTC after which the client's numbers may begin at 1 again."""
        ...

    def receive(self, message: Message) -> Iterable[str | Execute] | None:
        """Return the bodies and commands for a valid message. With None, input waits for ``Session.resume``."""
        ...


class Session:
    """``admit`` returns the application for a valid Logon, or the reason to refuse it.

    ``counts`` receives the messages "in", "out", "resent", "garbled", "rejected" and "dropped".
    """

    _application: Application
    _outbox: Outbox

    def __init__(
        self, clock: Clock, comp_id: str, admit: Callable[[Message], Application | str], counts: Counter[str]
    ) -> None:
        self.closed: str | None = None
        self.detail = ""  # about the end, for the log
        self.is_logged_on = False
        self.unanswered = 0  # commands
        self._clock = clock
        self._comp_id = comp_id
        self._admit = admit
        self._counts = counts
        self._decoder = Decoder()
        self._writer = Writer(clock, comp_id, counts)
        self._batches: list[list[Command]] = [[]]
        self._attach: Attach | None = None  # until it has succeeded
        self._attach_again_at: float | None = None
        self._next_in = 0
        self._queue: dict[int, str] = {}  # the text of each message after a gap; empty if it was already served
        self._gap_end = 0  # the number that caused the last ResendRequest
        self._ask_again_at: float | None = None
        self._next_expected = 0  # NextExpectedMsgSeqNum of the Logon, if it has one
        self._challenged_at: float | None = None  # until a message arrives
        self._next_challenge_at = 0.0
        self._is_deferred = False
        self._further_replies: Iterator[str | Execute] | None = None  # to the last message
        self._interval = 0
        self._is_testing = False
        self._sync_at = 0.0
        self._day = 0  # of the Logon
        self._before_logout = 0  # the last number that was written when the client's Logout arrived
        self._logout: tuple[float, str] | None = None  # its time and reason
        self._heard_at = self._answered_at = self._advanced_at = clock.monotonic()

    # --- the caller's side --------------------------------------------------------------------------------------------

    @property
    def attached(self) -> MailboxChanged | None:
        """The answer of the ``Attach`` in force."""
        return self._outbox.attached if self.is_logged_on else None

    @property
    def wanted(self) -> int | None:
        """The number from which the mailbox must be read."""
        return self._stored.wanted if self._stored else None

    @property
    def _stored(self) -> MailboxOutbox | None:
        """The outbox, if the session is logged on and its messages are stored."""
        return self._outbox if self.is_logged_on and isinstance(self._outbox, MailboxOutbox) else None

    @property
    def is_full(self) -> bool:
        """Whether input waits. A little is still read, so that the caller notices the end of the connection."""
        return len(self._decoder) > MESSAGE_BYTES

    @property
    def has_results(self) -> bool:
        """Whether there are bytes or batches to take, or the session is closed."""
        return bool(self._writer.messages or self._batches[0]) or self.closed is not None

    def take_bytes(self) -> bytes:
        return self._writer.take()

    def flushed(self) -> None:
        """Note that the socket has taken all results of ``take_bytes``. Only then do their messages count as sent."""
        if self._stored and not self._writer.messages:
            if self._writer.has_logged_out:
                self._stored.acknowledge_written(self._before_logout)
            self._stored.flushed()

    def take_batches(self) -> list[list[Command]]:
        if self.closed is not None and self._stored:
            self._stored.record()
        batches, self._batches = self._batches, [[]]
        return batches if batches[-1] else batches[:-1]

    def received(self, data: bytes) -> None:
        if self.closed is None and self._logout is None:
            self._decoder.feed(data)
            self._advance()

    def answered(self, batch: Sequence[Command], results: Sequence[MailboxChanged | Rejected]) -> None:
        """Take the first event of each command of the oldest batch."""
        self.unanswered -= len(batch)
        self._answered_at = self._clock.monotonic()
        for command, result in zip(batch, results, strict=True):
            if self.closed is not None:
                return
            if isinstance(result, Rejected):
                self._rejected(result)
            elif isinstance(command, Attach):
                self._begin(command, result)
            elif isinstance(command, Append) and isinstance(self._outbox, ReservedOutbox) and command.skip:
                self._outbox.reserved(result)
        self._advance()

    def read(self, start: int, page: MailboxPage) -> None:
        """Take the page that was read from the number ``start``."""
        if isinstance(self._outbox, MailboxOutbox) and self._outbox.read(start, page) and self._queue:
            self._request_resend(max(self._queue))  # the last request may be among the dropped items
        self._advance()

    def resume(self, replies: Iterable[str | Execute]) -> None:
        """Take the replies to the message for which ``Application.receive`` returned None."""
        if self.closed is None:
            self._is_deferred = False
            self._reply(replies)
            self._advance()

    def send(self, body: str) -> None:
        """Send a message that is not a reply."""
        if self.closed is None:
            self._outbox.send(body)

    def challenge(self) -> None:
        """Test the client, because another connection wants its session. The connection ends if it stays silent."""
        now, is_active = self._clock.monotonic(), self.attached is not None and self._logout is None
        if is_active and self._challenged_at is None and now >= self._next_challenge_at:
            self._challenged_at, self._next_challenge_at = now, now + CHALLENGE_SECONDS
            self._send_admin(MsgType.TEST_REQUEST, (Tag.TEST_REQ_ID, "TEST"))

    def close(self, reason: str, detail: str = "") -> None:
        """End the session without a Logout. Only the first reason counts."""
        if self.closed is None:
            self.closed, self.detail = reason, detail or self.detail
            if self.is_logged_on:
                self._outbox.suspend()

    def tick(self) -> None:
        """Run the timers. Call this several times a second."""
        now = self._clock.monotonic()
        if self.closed is not None:
            return
        if self.unanswered and now - self._answered_at >= ANSWER_SECONDS:
            self.close("no_answer", f"the group did not answer for {ANSWER_SECONDS:g} s")
        elif self._attach is not None:
            if self._attach_again_at is not None and now >= self._attach_again_at:
                self._attach_again_at = None
                self._submit(self._attach)
        elif not self.is_logged_on:
            if now - self._heard_at >= LOGON_SECONDS:
                self.close("logon_timeout", f"no Logon arrived within {LOGON_SECONDS:g} s")
        elif self._logout is None:
            self._keep_alive(now)
        elif now - self._logout[0] >= ANSWER_SECONDS:
            self.close(self._logout[1])

    def _keep_alive(self, now: float) -> None:
        if self._is_blocked():  # the client's messages may be waiting
            self._heard_at = self._advanced_at = now
            if self._challenged_at is not None:
                self._challenged_at = now
        if self._ask_again_at is not None and now >= self._ask_again_at:
            self._ask_again_at = None
            self._send_resend_request()
        has_failed_challenge = self._challenged_at is not None and now - self._challenged_at >= CHALLENGE_SECONDS
        silence = (now - self._heard_at) / self._interval
        if self._queue and now - self._advanced_at >= GAP_SECONDS:
            self.close("gap_not_filled", f"number {self._next_in} did not arrive for {GAP_SECONDS:g} s")
        elif silence >= CLOSE_AFTER or has_failed_challenge:
            self.close("heartbeat_timeout", f"no message arrived for {now - self._heard_at:.1f} s")
        elif silence >= TEST_AFTER:
            if not self._is_testing:
                self._is_testing = True
                self._send_admin(MsgType.TEST_REQUEST, (Tag.TEST_REQ_ID, "TEST"))
        elif self._stored and self._stored.needs_acknowledgement and now >= self._sync_at:
            self._sync_at = now + min(self._interval, SYNC_SECONDS)
            self._send_admin(MsgType.TEST_REQUEST, (Tag.TEST_REQ_ID, f"{_SYNC}{self._stored.written}"))
        elif now - self._writer.active_at >= self._interval:
            self._send_admin(MsgType.HEARTBEAT)

    # --- Logon and Logout ---------------------------------------------------------------------------------------------

    def _log_on(self, logon: Message) -> None:
        if problem := self._logon_problem(logon):
            self.close("invalid_logon", problem)
            return
        if self.is_logged_on:
            self._outbox.suspend()
            if self._stored:
                self._stored.forget_numbers()
        elif isinstance(application := self._admit(logon), str):
            self.close(application)
            return
        else:
            self._application, self._writer.target = application, logon[Tag.SENDER_COMP_ID]
            outbox = MailboxOutbox if application.with_reports else ReservedOutbox
            self._outbox = outbox(application, self._writer, self._submit)
        mailbox, self._interval = self._application, int(logon[Tag.HEART_BT_INT])
        reset = logon.get(Tag.RESET_SEQ_NUM_FLAG) == "Y"
        self._next_expected = 0 if reset else int(logon.get(Tag.NEXT_EXPECTED_MSG_SEQ_NUM, "0"))
        self._day = _day_of(logon, mailbox.reset_ms)
        self._attach = Attach(mailbox.name, mailbox.with_reports, logon.number, reset, mailbox.trader, self._day)
        self._submit(self._attach)

    def _logon_problem(self, logon: Message) -> str | None:
        if logon.type != MsgType.LOGON or logon[Tag.BEGIN_STRING] != VERSION:
            return f"the first message must be a Logon of {VERSION}"
        if problem := _ADMIN_TABLE.check(logon):
            return str(problem)
        if logon[Tag.TARGET_COMP_ID] != self._comp_id:
            return f"TargetCompID must be {self._comp_id}"
        if not self._is_on_time(logon):
            return f"SendingTime must be within {CLOCK_DIFFERENCE_MS // 1000} s of the gateway's clock"
        if int(logon[Tag.HEART_BT_INT]) not in HEARTBEAT_SECONDS:
            return f"HeartBtInt must be {HEARTBEAT_SECONDS[0]} to {HEARTBEAT_SECONDS[-1]}"
        return "MsgSeqNum must be a number from 1" if logon.number < 1 else None

    def _rejected(self, rejection: Rejected) -> None:
        now = self._clock.monotonic()
        if rejection.reason is RejectReason.MAILBOX_IN_USE and now - self._heard_at < ATTACH_SECONDS:
            self._attach_again_at = now + ATTACH_PAUSE_SECONDS
        else:
            self.close(rejection.reason.value)

    def _begin(self, attach: Attach, attached: MailboxChanged) -> None:
        if self._next_expected > attached.number:
            self.close("invalid_logon", f"NextExpectedMsgSeqNum must be at most {attached.number}")
            return
        self._attach, self.is_logged_on, self._heard_at = None, True, self._clock.monotonic()
        self._next_in, self._queue, self._gap_end, self._ask_again_at = attached.next_in, {}, 0, None
        self._sync_at, self._writer.active_at = self._heard_at + SYNC_SECONDS, self._heard_at
        terms = (Tag.ENCRYPT_METHOD, 0), (Tag.HEART_BT_INT, self._interval)
        self._outbox.begin(attached, compose(MsgType.LOGON, [*terms, (Tag.RESET_SEQ_NUM_FLAG, "Y" * attach.reset)]))
        if self._stored:
            self._stored.may_reset = attach.reset or self._application.reset_ms is not None
        if 0 < self._next_expected < attached.number:  # such a client sends no ResendRequest
            self._outbox.resend(self._next_expected, attached.number)
        elif self._stored:
            self._stored.acknowledge(self._next_expected - 1)
        if attach.number < self._next_in:
            return
        if attach.with_reports:
            self._hold(attach.number, "")
        else:  # subscriptions have ended with their connection, so old requests are not needed
            self._deliver(attach.number + 1)

    def _log_out(self, reason: str, text: str = "") -> None:
        """Send a Logout after all that was committed before it. Then close, without waiting for the client's."""
        self._logout, self.detail = (self._clock.monotonic(), reason), text
        self._send_admin(MsgType.LOGOUT, (Tag.TEXT, text))

    # --- inbound messages ---------------------------------------------------------------------------------------------

    def _is_blocked(self) -> bool:
        return self._attach is not None or self._is_deferred or self.unanswered >= MAX_UNANSWERED

    def _advance(self) -> None:
        while self.closed is None and self._logout is None and not self._is_blocked():
            if len(self._batches[-1]) >= BATCH_COMMANDS:
                self._batches.append([])
            if self._further_replies is not None:
                self._submit_replies(self._further_replies, self._next_in)
            elif self._next_in in self._queue:
                if text := self._queue.pop(self._next_in):
                    self._process(Message(text))
                else:
                    self._deliver(self._next_in + 1)
            elif not self._decode():
                break
        if self._logout is not None and self._writer.has_logged_out:
            self.close(self._logout[1])

    def _decode(self) -> bool:
        """Handle the next message of the input. Return False if it is incomplete."""
        try:
            message = self._decoder.next()
        except (Garbled, TooLarge) as error:
            self._counts["garbled"] += 1
            if not self.is_logged_on:
                self.close("invalid_logon", str(error))
            elif isinstance(error, TooLarge):
                self._log_out("invalid_message", str(error))
            return True
        if message is None:
            return False
        self._counts["in"] += 1
        self._heard_at, self._is_testing, self._challenged_at = self._clock.monotonic(), False, None
        if not self.is_logged_on:
            self._log_on(message)
        elif self._has_valid_header(message):
            self._sort(message)
        return True

    def _has_valid_header(self, message: Message) -> bool:
        """Log out if a message cannot belong to this session. The table finds missing and malformed fields."""
        get, sender, target = message.get, self._writer.target, self._comp_id
        if message.values[0] != VERSION:
            self._log_out("invalid_message", f"BeginString must be {VERSION}")
        elif message.number < 0:
            self._log_out("invalid_message", "MsgSeqNum is missing or not a number")
        elif (get(Tag.SENDER_COMP_ID) or sender) != sender or (get(Tag.TARGET_COMP_ID) or target) != target:
            self._reject_and_log_out(message, Reason.COMP_ID_PROBLEM)
        elif not self._is_on_time(message):
            self._reject_and_log_out(message, Reason.SENDING_TIME_ACCURACY_PROBLEM)
        return self._logout is None

    def _is_on_time(self, message: Message) -> bool:
        """Compare SendingTime with the clock, and with OrigSendingTime."""
        sent = milliseconds(message.get(Tag.SENDING_TIME, ""))
        if sent is None:
            return True
        if message.get(Tag.POSS_DUP_FLAG) == "Y" and (milliseconds(message.get(Tag.ORIG_SENDING_TIME, "")) or 0) > sent:
            return False
        return abs(sent - self._clock.wall_ms()) <= CLOCK_DIFFERENCE_MS

    def _sort(self, message: Message) -> None:
        """Decide by its number whether a message is processed now, later or never."""
        get, number, type = message.get, message.number, message.type
        if type == MsgType.LOGON and get(Tag.RESET_SEQ_NUM_FLAG) == "Y" and get(Tag.POSS_DUP_FLAG) != "Y":
            self._log_on(message)
        elif number == self._next_in or (type == MsgType.SEQUENCE_RESET and get(Tag.GAP_FILL_FLAG) != "Y"):
            self._process(message)
        elif type == MsgType.LOGOUT and number > self._next_in:
            self._log_out("logout")
        elif type == MsgType.RESEND_REQUEST and self._application.table.check(message) is None:
            self._resend(message)  # at once, or both sides could wait for each other's resend
            if number > self._next_in:
                self._hold(number, "")
        elif number > self._next_in:
            self._hold(number, message.text)
        elif get(Tag.POSS_DUP_FLAG) != "Y":
            self._log_out("number_too_low", f"MsgSeqNum too low, expecting {self._next_in} but received {number}")
        elif problem := _without_original_time(message):
            self._reject(message, problem)

    def _hold(self, number: int, text: str) -> None:
        if len(self._queue) >= MAX_QUEUED:
            self.close("gap_not_filled", f"{MAX_QUEUED} messages arrived before number {self._next_in}")
            return
        self._queue[number] = text
        if self._next_in > self._gap_end:
            self._request_resend(number)

    def _request_resend(self, gap_end: int) -> None:
        if self.closed is None and self._logout is None:
            self._gap_end, self._advanced_at = gap_end, self._clock.monotonic()
            self._send_resend_request()

    def _send_resend_request(self) -> None:
        self._send_admin(MsgType.RESEND_REQUEST, (Tag.BEGIN_SEQ_NO, self._next_in), (Tag.END_SEQ_NO, 0))

    def _process(self, message: Message) -> None:
        table = self._application.table
        if problem := table.check(message) or _without_original_time(message):
            self._reject(message, problem)
        elif message.type == MsgType.SEQUENCE_RESET:
            self._skip(message)
        elif message.type in ADMIN or message.type in _REJECTS:
            self._deliver(self._next_in + 1)
            self._process_admin(message)
        elif message.type not in table.layouts:
            self._reply([business_reject(message, _UNSUPPORTED_MESSAGE_TYPE, "unsupported message type")])
        elif (replies := self._application.receive(message)) is None:
            self._is_deferred = True
        else:
            self._reply(replies)

    def _process_admin(self, message: Message) -> None:
        if message.type == MsgType.TEST_REQUEST:
            self._send_admin(MsgType.HEARTBEAT, (Tag.TEST_REQ_ID, echoed(message[Tag.TEST_REQ_ID], _TEST_REQ_ID_BYTES)))
        elif message.type == MsgType.HEARTBEAT and self._stored:
            id = message.get(Tag.TEST_REQ_ID, "")  # a client answers only when it has all earlier messages
            if id.startswith(_SYNC) and is_count(number := id.removeprefix(_SYNC)):
                self._stored.acknowledge(int(number))
        elif message.type == MsgType.RESEND_REQUEST:
            self._resend(message)
        elif message.type == MsgType.LOGOUT:
            # A client reads on for a short time after its Logout, except for QuickFIX at the end of its day.
            if _day_of(message, self._application.reset_ms) == self._day:
                self._before_logout = self._outbox.written
            self._log_out("logout")
        elif message.type == MsgType.LOGON:
            self._log_out("invalid_message", "a further Logon needs ResetSeqNumFlag")

    def _skip(self, reset: Message) -> None:
        """Process a SequenceReset. Only a gap fill uses up its MsgSeqNum."""
        next_in = int(reset[Tag.NEW_SEQ_NO])
        if next_in < self._next_in + (reset.get(Tag.GAP_FILL_FLAG) == "Y"):
            self._reject(reset, Problem(Reason.VALUE_OUT_OF_RANGE))
        elif next_in > self._next_in:
            self._deliver(next_in)
            self._queue = {number: text for number, text in self._queue.items() if number >= next_in}

    def _resend(self, request: Message) -> None:
        first = max(int(request[Tag.BEGIN_SEQ_NO]), 1)
        last = min(int(request[Tag.END_SEQ_NO]) or self._outbox.written, self._outbox.written)
        if first <= last:
            self._outbox.resend(first, last)
            if self._queue:  # some engines discard all messages after a gap, and so have not seen the gateway's request
                self._ask_again_at = self._clock.monotonic() + ASK_AGAIN_SECONDS

    def _reject(self, message: Message, problem: Problem) -> None:
        self._counts["rejected"] += 1
        uses_its_number = message.type != MsgType.SEQUENCE_RESET or message.get(Tag.GAP_FILL_FLAG) == "Y"
        if message.number == self._next_in and uses_its_number:
            self._deliver(self._next_in + 1)
        if message.type not in _REJECTS:
            self._outbox.send(reject(message, problem))

    def _reject_and_log_out(self, message: Message, reason: Reason) -> None:
        self._reject(message, Problem(reason))
        self._log_out("invalid_message", str(Problem(reason)))

    # --- commands -----------------------------------------------------------------------------------------------------

    def _reply(self, replies: Iterable[str | Execute]) -> None:
        """Use up the number of an application message with the first command."""
        self._submit_replies(iter(replies), self._next_in + 1)

    def _submit_replies(self, replies: Iterator[str | Execute], next_in: int) -> None:
        """Submit one part. The statuses of very many orders would otherwise delay all other sessions for seconds."""
        part = list(islice(replies, BATCH_COMMANDS))
        self._further_replies = replies if len(part) == BATCH_COMMANDS else None
        if next_in > self._next_in and (not part or isinstance(part[0], str)):
            self._deliver(next_in)
        for reply in part:
            if isinstance(reply, str):
                self._outbox.send(reply)
            else:
                self._deliver(next_in, reply.request, reply.command, reply.label)

    def _deliver(self, next_in: int, request: str = "", command: Command | None = None, label: str = "") -> None:
        mailbox, sent = self._application, self._outbox.take_sent()
        self._submit(Deliver(mailbox.name, sent, self._next_in, next_in, request, command, mailbox.trader, label))
        self._next_in, self._advanced_at, self._ask_again_at = next_in, self._heard_at, None

    def _send_admin(self, type: str, *fields: tuple[int, object]) -> None:
        self._writer.active_at = self._clock.monotonic()
        self._outbox.send(compose(type, fields), is_admin=True)

    def _submit(self, command: Command) -> None:
        if not self.unanswered:
            self._answered_at = self._clock.monotonic()
        self.unanswered += 1
        self._batches[-1].append(command)


def _day_of(message: Message, reset_ms: int | None) -> int:
    """Return when the day of a message began, or 0 without a reset time.

    The client resets its numbers by its own clock. So SendingTime decides, and the gateway's clock may differ.
    """
    if reset_ms is None:
        return 0
    sent = milliseconds(message[Tag.SENDING_TIME]) or 0
    return sent - (sent - reset_ms) % _DAY_MS


def _without_original_time(message: Message) -> Problem | None:
    if message.get(Tag.POSS_DUP_FLAG) != "Y" or message.type == MsgType.SEQUENCE_RESET:
        return None
    return None if Tag.ORIG_SENDING_TIME in message else Problem(Reason.REQUIRED_TAG_MISSING, Tag.ORIG_SENDING_TIME)
