"""Requests of the order stream, the entries that they become, and the replies."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace
from typing import Any, cast
from unittest.mock import Mock

import msgpack
import pytest

from orderbook.protocol.order_frames import ReplyKind, RequestKind, pack
from orderbook.server.orders.entry import GATHER_SECONDS, JOINED_REPLY_BYTES, MANY_COMMANDS, OrderEntry
from raftgroup.groups.member import GroupMember
from raftgroup.roles import Role
from raftgroup.sessions.envelope import (
    EntryType,
    Request,
)
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, Unavailable
from raftgroup.sessions.state import Outcome, Result
from support.groups.virtual_runtime import VirtualRuntime

Done = Any


class Client:
    """A client of the order stream. The test answers its requests with ``answer``."""

    def __init__(self, role: Role = Role.WRITER, issued: int = 0) -> None:
        self.principal = "alice"
        self.role = role
        self.takes = True
        self.queued_bytes = 0
        self.reason = ""
        self.replies: list[list[Any]] = []
        self.asked: list[tuple[str, Role, Request, Done, Any]] = []
        self.urgent: list[bool] = []
        self.runtime = VirtualRuntime()
        machine = SimpleNamespace(
            visible=lambda events, start, principal, role: events[start:],
            holds=lambda body, count: body != b"rubbish",
            is_urgent=lambda body, count: body == b"cancel",
        )
        replica = SimpleNamespace(submit=self.submit, spans=None, state=SimpleNamespace(machine=machine))
        replica.proposals = self.proposals = SimpleNamespace(is_behind=True)
        self.group = SimpleNamespace(replica=replica, setup=SimpleNamespace(runtime=self.runtime))
        self.readers = Mock()
        self.entry = OrderEntry(cast("GroupMember", self.group), self, self.readers, issued=issued)

    def submit(
        self, principal: str, role: Role, request: Request, done: Done, metadata: Any = None, urgent: bool = False
    ) -> None:
        self.urgent.append(urgent)
        self.asked.append((principal, role, request, done, metadata))

    def send(self, data: bytes) -> bool:
        self.replies.append(msgpack.unpackb(data))
        return self.takes

    def close(self, reason: str) -> None:
        self.reason = reason

    def ask(self, kind: RequestKind, number: int, *fields: Any) -> None:
        self.entry.on_message(pack(kind, number, *fields))

    def batch(self, number: int, body: bytes = b"") -> None:
        self.ask(RequestKind.BATCH, number, 12, 1, 1, 0, body)

    def answer(self, place: int = 0, error: GroupError | None = None, outcome: Outcome = Outcome.OK) -> None:
        _, _, request, done, _ = self.asked.pop(place)
        opened = 50 if request.type is EntryType.OPEN_SESSION else 0
        events: list[Any] = [(9,), (1, 0), (1, 1)]
        done(None if error else Result(40, 5, 1, events, outcome, 33, opened), error)
        self.runtime.advance(0)


@pytest.mark.parametrize(
    ("kind", "fields", "asked"),
    [
        (RequestKind.OPEN, (30_000, True), (EntryType.OPEN_SESSION, 0, 0, 0, 0, msgpack.packb([30_000, True]))),
        (RequestKind.BATCH, (12, 5, 3, 4, b"body"), (EntryType.COMMANDS, 12, 5, 3, 4, b"body")),
        (RequestKind.KEEP_ALIVE, (12, 4), (EntryType.KEEP_ALIVE, 12, 0, 0, 4, b"")),
        (RequestKind.CLOSE, (12,), (EntryType.CLOSE_SESSION, 12, 0, 0, 0, b"")),
    ],
)
def test_requests_become_entries_of_the_connected_principal(kind: RequestKind, fields: Any, asked: Any) -> None:
    client = Client()
    client.ask(kind, 7, *fields)
    [(principal, role, request, _, metadata)] = client.asked
    assert (request.type, request.session, request.first, request.commands, request.acked, request.body) == asked
    assert (principal, role, metadata) == ("alice", Role.WRITER, None)


@pytest.mark.parametrize(
    ("kind", "fields", "reply"),
    [
        (RequestKind.OPEN, (1, True), [ReplyKind.OPENED, 7, 50, 33]),
        (RequestKind.BATCH, (12, 1, 2, 0, b""), [ReplyKind.ANSWER, 7, 40, 6, [[1, 0], [1, 1]]]),
        (RequestKind.KEEP_ALIVE, (12, 4), [ReplyKind.DONE, 7]),
        (RequestKind.CLOSE, (12,), [ReplyKind.DONE, 7]),
    ],
)
def test_the_reply_has_the_kind_of_the_request(kind: RequestKind, fields: Any, reply: list[Any]) -> None:
    client = Client()
    client.ask(kind, 7, *fields)
    client.answer()
    assert client.replies == [reply]


def test_failed_requests_get_a_reply_with_the_reason() -> None:
    client = Client()
    for number in (1, 2, 3):
        client.batch(number)
    client.answer(error=Unavailable("no_leader"))
    client.answer(error=OutcomeUnknown("no answer in time"))
    client.answer(outcome=Outcome.SEQUENCE_GAP)
    assert client.replies == [
        [ReplyKind.UNAVAILABLE, 1, "no_leader"],
        [ReplyKind.OUTCOME_UNKNOWN, 2, "no answer in time"],
        [ReplyKind.REJECTED, 3, Outcome.SEQUENCE_GAP, 33],
    ]


def test_the_machine_decides_which_batches_are_urgent() -> None:
    client = Client()
    client.batch(1, b"place")
    client.batch(2, b"cancel")
    assert client.urgent == [False, True]


def test_a_malformed_batch_is_rejected_before_it_enters_the_log() -> None:
    client = Client()
    client.batch(1, b"rubbish")
    assert client.replies == [[ReplyKind.REJECTED, 1, Outcome.MALFORMED, 0]]
    assert client.asked == []


def test_nothing_is_sent_after_the_connection_has_closed() -> None:
    client = Client()
    client.batch(1)
    client.batch(2)
    client.takes = False
    client.answer()
    client.answer()
    assert len(client.replies) == 1


def test_requests_of_observers_and_without_a_group_do_not_reach_the_replica() -> None:
    observer, early = Client(Role.OBSERVER), Client()
    early.group.replica = None
    observer.batch(1)
    early.batch(1)
    assert observer.replies == [[ReplyKind.REJECTED, 1, Outcome.NOT_PERMITTED, 0]]
    assert early.replies == [[ReplyKind.UNAVAILABLE, 1, "not_online"]]
    assert observer.asked == early.asked == []


def test_a_malformed_message_closes_the_connection() -> None:
    client = Client()
    client.entry.on_message(b"\xc1")
    assert client.reason.startswith("malformed request: not msgpack")


def with_batches(count: int) -> tuple[Client, list[Done]]:
    client = Client()
    for number in range(count):
        client.batch(number)
    return client, [asked[3] for asked in client.asked]


def test_replies_of_one_iteration_share_a_frame_and_the_last_reply_does_not_wait() -> None:
    client, done = with_batches(3)
    done[0](Result(40), None)
    done[1](None, Unavailable("no_leader"))
    assert not client.replies
    client.runtime.advance(0)
    done[2](Result(41), None)
    assert client.replies == [
        [ReplyKind.SEVERAL, 0, [[ReplyKind.ANSWER, 0, 40, 0, []], [ReplyKind.UNAVAILABLE, 1, "no_leader"]]],
        [ReplyKind.ANSWER, 2, 41, 0, []],
    ]


def test_a_large_reply_does_not_wait() -> None:
    client, done = with_batches(2)
    done[0](Result(40, events=[(1, 0, "x" * JOINED_REPLY_BYTES)]), None)
    assert len(client.replies) == 1


def test_waiting_replies_are_sent_before_a_malformed_message_closes_the_connection() -> None:
    client, done = with_batches(2)
    done[0](Result(40), None)
    client.entry.on_message(b"")
    assert client.replies and client.reason


@pytest.mark.parametrize("role", Role)
@pytest.mark.parametrize("trader", ["alice", "bob"])
def test_only_gateways_and_admins_read_a_mailbox(role: Role, trader: str) -> None:
    client = Client(role)
    client.ask(RequestKind.READ, 7, trader, "DESK", 3, 1)
    client.entry.close()
    is_allowed = role in (Role.ADMIN, Role.PROXY)
    assert (client.readers.read.called, client.readers.leave.called) == (is_allowed, is_allowed)
    assert client.replies == ([] if is_allowed else [[ReplyKind.REJECTED, 7, Outcome.NOT_PERMITTED, 0]])


@pytest.mark.parametrize("is_behind", [False, True])
@pytest.mark.parametrize("batches", [0, 1, MANY_COMMANDS - 1, MANY_COMMANDS])
def test_messages_gather_only_behind_a_few_batches_while_the_member_is_behind(batches: int, is_behind: bool) -> None:
    client, _ = with_batches(batches)
    client.proposals.is_behind = is_behind
    client.ask(RequestKind.READ, 7, "alice", "DESK", 3, 1)  # it waits for ever, so it must not count
    assert client.entry.must_gather() == (is_behind and 0 < batches < MANY_COMMANDS)


def test_a_stream_with_a_large_batch_in_progress_does_not_gather() -> None:
    """Each large batch waits for a turn, so the stream would have only one in progress."""
    client, _ = with_batches(1)
    client.ask(RequestKind.BATCH, 2, 12, 2, 1000, 0, b"")
    assert not client.entry.must_gather()
    client.answer(place=1)
    assert client.entry.must_gather()


@pytest.mark.parametrize("end", ["answered", "unanswered", "rejected"])
async def test_gathering_ends_with_the_last_answer_or_in_time(end: str) -> None:
    client, _ = with_batches(2)
    gathering = asyncio.create_task(client.entry.gather())
    await asyncio.sleep(0)
    client.answer(error=Unavailable("overloaded") if end == "rejected" else None)
    if end != "unanswered":
        client.answer()
    await asyncio.sleep(0)
    assert gathering.done() == (end == "answered")
    client.runtime.advance(GATHER_SECONDS)
    await gathering


async def test_the_gathered_messages_pass_together() -> None:
    client, _ = with_batches(1)
    gathering = asyncio.create_task(client.entry.gather())
    await asyncio.sleep(0)
    client.answer()
    await gathering
    client.batch(2)
    assert not client.entry.must_gather()
    client.runtime.advance(0)
    assert client.entry.must_gather()


def test_a_rejection_lets_messages_gather_until_the_overload_is_over() -> None:
    client, _ = with_batches(1)
    client.answer(error=Unavailable("overloaded"))
    found = []
    for is_behind in (True, False, True):
        client.proposals.is_behind = is_behind
        found.append(client.entry.must_gather())
    assert found == [True, False, False]


def test_a_stream_with_many_rejections_does_not_gather() -> None:
    """Its messages would queue up in the socket, where the node can't reject them."""
    client, _ = with_batches(MANY_COMMANDS)
    while client.asked:
        client.answer(error=Unavailable("overloaded"))
    assert not client.entry.must_gather()


def for_trader(trader: str, number: int) -> list[Any]:
    return [RequestKind.FOR_TRADER, 0, trader, 1234, [RequestKind.BATCH, number, 12, 1, 1, 0, b""]]


def test_the_requests_of_a_gateway_count_towards_the_budget_and_the_share_of_each_trader() -> None:
    client = Client(Role.PROXY, issued=99)
    client.ask(RequestKind.SEVERAL, 0, [for_trader("bob", 1), for_trader("carol", 2)])
    asked = [(principal, role, request.issued, request.proxy) for principal, role, request, _, _ in client.asked]
    assert asked == [(name, Role.PROXY, 1234, ("alice", 99)) for name in ("bob", "carol")]
    client.answer(error=Unavailable("overloaded"))
    assert not client.entry.must_gather()  # the rejection of bob would delay carol


@pytest.mark.parametrize("role", [role for role in Role if role is not Role.PROXY])
def test_only_a_gateway_acts_for_traders(role: Role) -> None:
    client = Client(role)
    client.ask(*for_trader("bob", 7))
    client.ask(RequestKind.KEEP_ALL_ALIVE, 7, [[12, 0, 0]])
    assert (client.asked, client.replies) == ([], [[ReplyKind.REJECTED, 7, Outcome.NOT_PERMITTED, 0]] * 2)


def test_a_gateway_acts_neither_for_itself_nor_for_a_program_and_keeps_its_stream() -> None:
    client = Client(Role.PROXY)
    client.batch(7)
    for name in ("", "@history", "x" * 257):
        client.ask(*for_trader(name, 7))
    assert client.replies == [[ReplyKind.REJECTED, 7, Outcome.NOT_PERMITTED, 0]] * 4
    assert (client.asked, client.reason) == ([], "")
