"""Filtering packed events gives the same answer as filtering their tuples, in msgpack and in JSON."""

from collections.abc import Iterator, Sequence
from random import Random

import msgpack
import msgspec

from orderbook.book import CloseAccount, DefinePair, DelistPair, EventKind, OpenAccount, PairSpec, Revoke, Role
from orderbook.book.messages.codec import pack
from orderbook.book.messages.raw_events import to_json
from orderbook.book.reads.event_json import results_json
from orderbook.book.reads.visibility import visible
from orderbook.protocol import order_frames as frames
from raftgroup.packing import PackedEvents
from raftgroup.state_machine import RawEvent
from support.book.flows import random_row
from support.book.market import PAIR, Market
from support.book.streams import Stream

LONG_NAME = "é" * 20
RENAMED = {"carol": LONG_NAME, "dave": "bobby"}
READERS = [("root", Role.ADMIN), *((name, Role.WRITER) for name in ("bob", LONG_NAME, PAIR, ""))]


def events_with_unusual_names() -> Iterator[Sequence[RawEvent]]:
    random, market = Random(1), Market(PAIR, "BTC/USDC")
    machine, context = market.machine, market.context
    machine._book.batch.matches_limit = 5
    for _ in range(300):
        context.index += 1
        context.now_ms = context.elapsed_ms = context.now_ms + 30
        rows = [(10, PAIR), *(random_row(random) for _ in range(20))]
        rows = [tuple(RENAMED.get(str(field), field) for field in row) for row in rows]
        yield machine.tick(context)
        yield machine.apply(context, pack(rows), len(rows))
    rare = [DefinePair(PairSpec("A/B", halted=True)), DelistPair("A/B"), DefinePair(PairSpec("A/B", "2"))]
    rare += [OpenAccount("erin"), CloseAccount("erin"), Revoke("erin")]
    yield Market(assets={}).machine.apply(context, machine.encode(rare), len(rare))


def test_packed_events_are_filtered_like_tuples() -> None:
    random, stream, wallet = Random(1), Stream(0, accounts=True), Stream(0, accounts=True, wallet=True)
    stream.run(400)
    wallet.run(50)
    gateways = Stream(0, gateways=True)
    gateways.run(100)
    results = stream.comparison.results + wallet.comparison.results + gateways.comparison.results
    kinds = set()
    for events in (*events_with_unusual_names(), *(events for events, _ in results)):
        if not isinstance(events, PackedEvents):  # the book returns tuples if the texts are long
            continue
        kinds |= {event[0] for event in events}
        start = random.choice([0, random.randint(0, len(events))])
        for reader in READERS:
            packed, expected = visible(events, start, *reader), visible(list(events), start, *reader)
            assert isinstance(packed, PackedEvents)
            frame = frames.pack_answer(7, 8, start, packed)
            assert msgpack.unpackb(frame, use_list=False) == (2, 7, 8, start, tuple(expected))
        answer = visible(events, start, *random.choice(READERS))
        results: dict[int, list[object]] = {}
        for ordinal, event in enumerate(answer, start):
            if event is not None and event[1] >= 0:
                results.setdefault(event[1], []).append(to_json(event, sequence=(8, ordinal)))
        by_command = [results.get(offset, []) for offset in range(max(results, default=-1) + 1)]
        assert results_json(answer, 8, start) == msgspec.json.encode(by_command)
    assert kinds == set(EventKind)
