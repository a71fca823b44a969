"""A random history in version 1 of the rules. This module also runs with a release that has no other version."""

from hashlib import sha256
from random import Random

from orderbook.book import OrderBook
from orderbook.book.codec import pack
from raftgroup.state_machine import ApplyContext

PAIRS = ("A/B", "C/D", "E/E")


def random_command(random):
    def pick(*values):
        return values[int(random.random() * len(values))]

    id, pair, trader = pick(None, 9 * 10**14, *range(1, 60)), pick(*PAIRS), pick(None, "alice", "bob")
    price, quantity = pick(2**53 - 1, *range(95, 106)), pick(1, 1, 1, 2, 3, 9, 2**40)
    place = [1, id, pair, pick(1, 2), price, quantity, trader]
    rare = pick(
        [4, trader, pick(None, pair)], [12, pair, pick(True, False)], [15, pick(True, False)], [10, pair, "1", "1", 3],
        [11, pair, pick(None, 2**50), pick(1, 97)], [14, trader, pick(None, 0, 20), pick(None, 0, 5), pick(None, 9)],
        [5, *place[1:], *[None] * 13, 90], [6, 100, trader], [pick(*range(17, 23)), "bob"], [19], [2, "name"],
        [*place, *[None] * 5, "name"], [11, pair, None, None, None, 5], [14, None, None, None, None, 5],
    )  # fmt: skip
    row = pick(
        place, place, place, [*place, 1, pick(1, 2, 3), None, pick(None, None, True), pick(1, 2, 3, 4, 5)],
        [*place, 1, 4, pick(*range(100, 900, 100))], [*place[:4], None, quantity, trader, 2, pick(1, 3)],
        [2, id, pick(None, 1)], [3, id, pick(None, price), pick(None, quantity)], rare, pick([13, pair], [16]),
    )  # fmt: skip
    if random.random() < 0.1:
        row[pick(*range(len(row)))] = pick(None, 0, -1, 7, 2**62, True, "", "x", 1.5)
    return row


def digest(seed):
    """Return a digest of all events, state hashes and snapshots of a history."""
    random, machine, context, seen = Random(seed), OrderBook(), ApplyContext(), sha256()
    context.principal, context.role, context.machine_bytes = "alice", 3, 20_000
    machine.apply(context, pack([(10, pair, "1", "1", 5) for pair in PAIRS]), len(PAIRS))
    for index in range(1, 800):
        machine._book.matches_limit = machine._book.pending.limit = 2
        context.index = context.now_ms = context.elapsed_ms = index
        context.session, context.role = index % 3, 3 if index % 5 else 2
        if index % 4 == 0:
            events = machine.tick(context)
        elif index % 97 == 0:
            events = machine.session_closed(context, True)
        else:
            events = machine.apply(context, pack([random_command(random) for _ in range(6)]), 6)
        seen.update(repr((list(events), machine.state_hash, machine.next_deadline())).encode())
        if index % 19 == 0:
            chunks = list(machine.snapshot())
            seen.update(b"".join(chunks))
            list(machine.restore(chunks))
    return seen.hexdigest()[:16]
