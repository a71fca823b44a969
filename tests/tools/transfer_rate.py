"""Measure the engine with many transfers: ``python tests/tools/transfer_rate.py [MILLIONS]``.

The book has the memory limit of a member with 2 GiB. Half of the transfers are deposits, and the others withdrawals,
which need two commands. It prints a line for each million, and then the costs of a snapshot. Needs Linux.
"""

from __future__ import annotations

import gc
import sys
from itertools import pairwise
from pathlib import Path
from resource import getpagesize
from time import process_time

from orderbook.book import FORM, Assets, Command, Deposit, OrderBook, References, RequestWithdrawal, SettleWithdrawal
from raftgroup.groups.state.settings import Settings, shares
from support.benchmarks.engine import EntryContext, open_book

BATCH = 1000  # transfers
TRADERS = 10_000


def resident_mib() -> int:
    return int(Path("/proc/self/statm").read_text().split()[1]) * getpagesize() >> 20


def batch_of(context: EntryContext, asset: str) -> list[Command]:
    commands: list[Command] = []
    for number in range(context.index * BATCH // 2, (context.index + 1) * BATCH // 2):
        terms, out = (context.now_ms, f"trader-{number % TRADERS}", asset), f"payout-{number:032}"
        commands += (Deposit(f"payment-{number:032}", *terms, 2), RequestWithdrawal(out, *terms, 1))
        commands.append(SettleWithdrawal(out))
    return commands


def measure_snapshot(book: OrderBook) -> None:
    start = process_time()
    chunks = list(book.snapshot())
    times = [process_time()]
    times += [process_time() for _ in OrderBook().restore(chunks)]
    print(
        f"snapshot: {sum(map(len, chunks)) >> 20} MiB in {times[0] - start:.1f} s; restored in "
        f"{times[-1] - times[0]:.1f} s, longest step {1000 * max(b - a for a, b in pairwise(times)):.0f} ms"
    )


def main(millions: int) -> None:
    context = EntryContext()
    context.machine_bytes = shares(Settings(member_memory=2 << 30)).machine
    book = open_book(context, accounts=True)
    asset = book.query(Assets())[0].asset
    gc.disable()  # as in a node
    print(f"{FORM}, {resident_mib()} MiB")
    for million in range(1, millions + 1):
        times = []
        for _ in range(1_000_000 // BATCH):
            context.index += 1
            context.now_ms += 1000
            commands = batch_of(context, asset)
            body, start = book.encode(commands), process_time()
            book.apply(context, body, len(commands))
            times.append(process_time() - start)
        assert not any(book.statistics().rejected)
        print(
            f"{million} million: {1e6 / sum(times):,.0f} transfers/s, slowest batch {1000 * max(times):.0f} ms, "
            f"{book.query(References()).count:,} references, {resident_mib()} MiB"
        )
    measure_snapshot(book)


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 10)
