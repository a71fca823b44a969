"""Fills are traced only if there is a subscriber, and only for entries with fills."""

from __future__ import annotations

from orderbook.book import Command, DefinePair, Order, PairSpec, PlaceOrder, Side, encode_commands
from orderbook.protocol.feed_frames import FeedKind
from raftgroup.sessions.envelope import (
    EntryType,
    Proposal,
    Request,
)
from support.streams.log_node import LogNode
from support.tracing.recorded import SAMPLED, RecordingTracer


def traced(commands: list[Command]) -> Proposal:
    request = Request(EntryType.PLAIN_COMMANDS, encode_commands(commands), len(commands))
    return Proposal([request], "root", 3, 7, 1, SAMPLED)


def order(id: int, side: Side) -> PlaceOrder:
    return PlaceOrder(Order(id, "A/B", side, 10, 1, "alice"))


def test_a_fill_is_traced_until_its_frames_are_passed_to_the_subscribers() -> None:
    tracer = RecordingTracer()
    node = LogNode(tracer=tracer)
    readers = [node.listen(FeedKind.FILLS), node.listen(FeedKind.EVENTS)]
    node.log.append(traced([DefinePair(PairSpec("A/B"))]))
    node.log.append(traced([order(1, Side.ASK)]))
    node.follow()
    node.runtime.advance(0)
    assert not tracer.begun  # no fills
    node.log.append(traced([order(2, Side.BID)]))
    node.follow()
    assert tracer.begun == ["orderbook.fill"] and not tracer.finished
    node.runtime.advance(0)
    [span] = tracer.finished
    assert span.parent == SAMPLED
    assert span.attributes == {"raftgroup.index": 3, "orderbook.fills": 1, "orderbook.frames": len(readers)}


def test_fills_without_subscribers_are_not_traced() -> None:
    tracer = RecordingTracer()
    node = LogNode(tracer=tracer)
    node.log.append(traced([DefinePair(PairSpec("A/B")), order(1, Side.ASK), order(2, Side.BID)]))
    node.follow()
    node.runtime.advance(0)
    assert not tracer.begun
