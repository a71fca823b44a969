"""``tests/tools/benchmarks.py engine``: measure the matching engine alone.

``OrderBook.apply`` processes encoded batches. The time includes reading and validating the commands, the state hash,
and writing the events as bytes. As on a follower without subscribers, the events are not decoded.
"""

from __future__ import annotations

import gc
from dataclasses import replace
from time import perf_counter, process_time
from typing import Any

from orderbook.bench.order_flow import MIX, PAIRS, TRADERS, OrderFlow
from orderbook.book import FORM, Assets, Deposit, OrderBook, Role
from orderbook.book.messages.codec import encode_commands, pack
from raftgroup.state_machine import ApplyContext

__all__ = ["MIX", "measure"]


class EntryContext(ApplyContext):
    """The log position, time and user of the entries that a benchmark applies."""

    def __init__(self) -> None:
        super().__init__()
        self.principal, self.role = "bench", int(Role.ADMIN)
        self.machine_version, self.machine_bytes = OrderBook.version, 1 << 50


def measure(commands: int, batch: int, accounts: bool = False) -> dict[str, Any]:
    """Apply about ``commands`` commands in entries of ``batch``, without garbage collection, as in a node."""
    context = EntryContext()
    bodies = _bodies(context, commands // batch or 1, batch)
    book = open_book(context, accounts)
    gc.collect()
    gc.disable()
    start, start_cpu = perf_counter(), process_time()
    for body in bodies:
        context.index += 1
        context.now_ms += 1
        book.apply(context, body, batch)
    spent, spent_cpu = perf_counter() - start, process_time() - start_cpu
    gc.enable()
    counts = book.statistics()
    done = len(bodies) * batch
    return {
        "commands_per_second": int(done / spent),
        "cpu_ns_per_command": int(1e9 * spent_cpu / done),
        "commands": done,
        "batch": batch,
        "accounts": accounts,
        "form": FORM,
        "fills": sum(pair.fills for pair in counts.pairs),
        "rejected": sum(counts.rejected),
        "resting": counts.orders,
        "mix": MIX,
        "state_hash": f"{book.state_hash:016x}",
    }


def open_book(context: EntryContext, accounts: bool = False) -> OrderBook:
    """Return an empty book with the pairs of ``order_flow``. With accounts, it has fees and funded traders."""
    pairs = [replace(pair, maker_fee=500, taker_fee=1000) for pair in PAIRS] if accounts else PAIRS
    book = OrderBook(pairs, accounts)
    for body in book.initial_commands():
        book.apply(context, body, 1)
    for asset, _, _ in book.query(Assets()) or ():
        deposits = [Deposit(f"{asset} for {trader}", 1, trader, asset, 10**16) for trader in TRADERS]
        book.apply(context, encode_commands(deposits), len(deposits))
    return book


def _bodies(context: EntryContext, batches: int, batch: int) -> list[bytes]:
    """Return the encoded entries. They are applied to a scratch book, so that few cancels target filled orders."""
    flow = OrderFlow(seed=1)
    book = open_book(context)
    bodies = []
    for _ in range(batches):
        body = pack(flow.batch(batch))
        flow.follow(book.apply(context, body, batch))
        bodies.append(body)
    return bodies
