"""Print a fingerprint of long runs. It must not depend on the hash seed or on the form of the engine.

Usage: python [-X orderbook_interpreted] -m support.book.transcript FLOW...
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from hashlib import sha256
from pathlib import Path
from random import Random

from orderbook.book import FORM, DefinePair, OrderBook, PairSpec, encode_commands
from orderbook.book.messages.codec import pack
from orderbook.cli.match.files import read_json_lines
from orderbook.cli.match.matcher import Matcher
from support.book.flows import random_row
from support.book.market import PAIR, Context
from support.book.streams import MAGNITUDES, Stream


def random_run(seed: int, note: Callable[[bytes], None]) -> int:
    random = Random(seed)
    machine, context = OrderBook(), Context()
    machine.apply(
        context, encode_commands([DefinePair(PairSpec(PAIR, fills_kept=50)), DefinePair(PairSpec("BTC/USDC"))]), 2
    )
    for _ in range(400):
        context.index += 1
        context.now_ms += random.randint(0, 40)
        context.session = random.choice([0, 0, 5, 6])
        context.role = random.choice([3, 3, 3, 2])
        context.principal = random.choice(["root", "bob"])
        rows = [random_row(random) for _ in range(random.randint(1, 40))]
        body = pack(rows) if random.random() < 0.98 else pack(rows)[:-1]
        events = list(machine.apply(context, body, len(rows)))
        if random.random() < 0.02:
            events += machine.session_closed(context, True)
        if random.random() < 0.05:
            chunks = list(machine.snapshot())
            note(b"".join(chunks))
            machine = OrderBook()
            for _ in machine.restore(chunks):
                pass
        note(repr((events, machine.state_hash, machine.next_deadline())).encode())
    return machine.state_hash


def stream_run(seed: int, note: Callable[[bytes], None]) -> int:
    stream = Stream(seed, accounts=seed % 3 > 0)
    stream.run(60)
    note(repr([(list(events), state_hash) for events, state_hash in stream.comparison.results]).encode())
    note(b"".join(stream.comparison.engine.snapshot()))
    return stream.comparison.engine.state_hash


def recorded_run(path: Path, note: Callable[[bytes], None]) -> int:
    matcher = Matcher(None)
    with path.open("rb") as lines:
        for line in read_json_lines(lines):
            note(repr(matcher.execute(line)).encode())
    return matcher.book.state_hash


def main(flows: list[str]) -> None:
    fingerprint = sha256()
    hashes = [random_run(seed, fingerprint.update) for seed in range(3)]
    hashes += [stream_run(seed, fingerprint.update) for seed in range(3, len(MAGNITUDES))]
    hashes += [recorded_run(Path(flow), fingerprint.update) for flow in flows]
    print(FORM, fingerprint.hexdigest(), *hashes)


if __name__ == "__main__":
    main(sys.argv[1:])
