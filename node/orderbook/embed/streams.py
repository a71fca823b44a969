"""``network.streams`` of a member: ``produce`` and ``consume`` by type.

==============  =========================================  ========================================================
type            ``produce``                                ``consume``
==============  =========================================  ========================================================
Order           executed once; ``send`` gives the outcome  the orders that any member sends, before their execution
Fill, LoggedEvent     not possible                               from the group's log; can be resumed
BookDelta       not possible                               snapshots and changes of the book; can be resumed
any other type  sent to the other members                  from the other members, in order, at most once
==============  =========================================  ========================================================
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any, TypeVar, overload

from orderbook.book import Fill, Order
from orderbook.client.feed import FEEDS, Feed, open_feed
from orderbook.client.order_stream import BatchAnswer
from orderbook.client.producer import SESSION_TIMEOUT_MS, OrderProducer
from orderbook.protocol.market_data import BookDelta, BookSnapshot, LoggedEvent
from orderbook.server.feeds.local import LocalFeedSource
from orderbook.server.feeds.publisher import Feeds
from raftgroup.groups.member import GroupMember
from raftgroup.groups.local import LocalTransport
from raftgroup.runtime import Runtime
from raftgroup.sessions.client import Answered, Opened, SessionClient
from raftgroup.sessions.errors import GroupError, Unavailable
from raftgroup.sessions.state import Result
from raftgroup.streams.broker import TopicBroker
from raftgroup.streams.consumer import Consumer
from raftgroup.streams.producer import Producer
from raftgroup.tracing import Context

T = TypeVar("T")


class NetworkStreams:
    def __init__(self, runtime: Runtime, members: TopicBroker, name: str) -> None:
        self._runtime = runtime
        self._members = members
        self._name = name
        self._feeds: dict[GroupMember, Feeds] = {}
        self._open: list[Feed[Any] | OrderProducer] = []

    # The last overload is for all other types. mypy can't express that, and reports an overlap.

    @overload
    def produce(  # type: ignore[overload-overlap]
        self, datum: type[Order], name: str | None = None, **options: Any
    ) -> OrderProducer: ...

    @overload
    def produce(self, datum: type[T], name: str | None = None) -> Producer[T]: ...

    def produce(self, datum: type[Any], name: str | None = None, **options: Any) -> OrderProducer | Producer[Any]:
        """Return a producer of ``datum``.

        A producer of ``Order`` has these options:

        group: the group that executes the orders. It is needed only if this member is in several.
        cancel_on_disconnect: cancel all open orders of the producer when its session ends.
        session_timeout_ms: the time after which the session ends if this member fails.

        Raises ValueError if this member is in no group with an order book.
        """
        if datum is not Order:
            return self._members.produce(datum, name)
        group = self._group(options.pop("group", None))
        watched = self._members.produce(Order)

        def announce(order: Order) -> None:
            if watched.consumers:
                with suppress(ValueError):  # an invalid order; the group rejects it with the reason
                    watched.send_now(order)

        producer = _order_producer(self._runtime, group, self._name, announce, on_close=watched.close, **options)
        self._open = [*(stream for stream in self._open if not stream.closed), producer]
        return producer

    @overload
    def consume(self, datum: type[Fill[int]], **options: Any) -> Feed[Fill[int]]: ...  # type: ignore[overload-overlap]

    @overload
    def consume(self, datum: type[LoggedEvent], **options: Any) -> Feed[LoggedEvent]: ...  # type: ignore[overload-overlap]

    @overload
    def consume(  # type: ignore[overload-overlap]
        self, datum: type[BookDelta], **options: Any
    ) -> Feed[BookSnapshot | BookDelta]: ...

    @overload
    def consume(self, datum: type[T], name: str | None = None) -> Consumer[T]: ...

    def consume(self, datum: type[Any], name: str | None = None, **options: Any) -> Feed[Any] | Consumer[Any]:
        """Return a consumer of ``datum``.

        ``Fill``, ``LoggedEvent`` and ``BookDelta`` have these options; see also ``Feed``:

        group: needed only if this member is in several groups.
        start: a ResumeToken or a sequence to resume from.
        pair: only events of this pair.
        """
        if datum not in FEEDS:
            return self._members.consume(datum, name)
        feeds = self._feeds[self._group(options.pop("group", None))]
        feed = open_feed(self._runtime, LocalFeedSource(lambda _: feeds), datum, **options)
        self._open = [*(stream for stream in self._open if not stream.closed), feed]
        return feed

    def add_group(self, group: GroupMember, feeds: Feeds) -> None:
        self._feeds[group] = feeds

    @property
    def groups(self) -> list[GroupMember]:
        return list(self._feeds)

    def feeds_of(self, group: GroupMember) -> Feeds:
        return self._feeds[group]

    async def close(self) -> None:
        for stream in self._open:
            await stream.close()
        for feeds in self._feeds.values():
            feeds.close()

    def _group(self, group: GroupMember | None) -> GroupMember:
        if group is not None:
            return group
        books = [joined for joined in self._feeds if joined.machine.signature == "orderbook"]
        if len(books) != 1:
            raise ValueError(f"this member is in {len(books)} groups with an order book; select one with group=...")
        return books[0]


class _MemberTransport:
    """A ``SessionTransport`` to this process's member. The member may restart between two calls."""

    def __init__(self, group: GroupMember, principal: str) -> None:
        self._group = group
        self._principal = principal

    def open_session(
        self, timeout_ms: int, cancel_on_close: bool, done: Callable[[Opened | None, GroupError | None], None]
    ) -> None:
        if (member := self._member(done)) is not None:
            member.open_session(timeout_ms, cancel_on_close, done)

    def send_batch(
        self,
        session: int,
        first: int,
        commands: int,
        acked: int,
        body: bytes,
        done: Answered,
        context: Context | None = None,
    ) -> None:
        if (member := self._member(done)) is not None:
            member.send_batch(session, first, commands, acked, body, done, context)

    def keep_alive(self, session: int, acked: int, done: Answered) -> None:
        if (member := self._member(done)) is not None:
            member.keep_alive(session, acked, done)

    def close_session(self, session: int, done: Answered) -> None:
        if (member := self._member(done)) is not None:
            member.close_session(session, done)

    def _member(self, done: Callable[[None, GroupError], None]) -> LocalTransport | None:
        """Return the transport to the running member. If there is none, call ``done`` with Unavailable."""
        replica = self._group.replica
        if replica is None:
            done(None, Unavailable("not_online"))
            return None
        return LocalTransport(replica, self._principal)


def _order_producer(
    runtime: Runtime,
    group: GroupMember,
    principal: str,
    announce: Callable[[Order], object],
    *,
    session_timeout_ms: int = SESSION_TIMEOUT_MS,
    cancel_on_disconnect: bool = False,
    on_close: Callable[[], object] = lambda: None,
) -> OrderProducer:
    session = SessionClient(
        runtime, _MemberTransport(group, principal), timeout_ms=session_timeout_ms, cancel_on_close=cancel_on_disconnect
    )

    def read(result: Result) -> BatchAnswer:
        events: list[list[Any] | None] = [list(event) for event in result.events[result.start :]]
        return BatchAnswer(result.log_index, result.ordinal + result.start, events)

    async def close() -> None:
        group.on_change.remove(changed)
        on_close()

    producer = OrderProducer(runtime, session, read, lambda: group.is_online, announce, close, tracer=group.tracer)
    changed = producer.conditions.check
    group.on_change.append(changed)
    return producer
