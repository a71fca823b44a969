"""Measure the wait until a withdrawal is payable, and the pause of a planned move: python -m tools.money_times.

The groups have three nodes, TLS, tokens, the default settings, and archives in files. The exit code is 1 if a
withdrawal needs a second or more.
"""

from __future__ import annotations

import asyncio
from contextlib import closing, suppress
from itertools import count
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from time import perf_counter

from orderbook import AsyncClient, RequestRejected
from support.process.processes import until
from support.wallet.sites import PAIR, Site, sites_in
from wallet import Payment, PlayBank, Wallet, WrongGroup, open_database

WITHDRAWALS = 30
MOVES = 3
GATE_SECONDS = 1.0


async def until_payable(client: AsyncClient) -> float:
    await asyncio.sleep(0.3)  # the group is idle again
    start = perf_counter()
    request = await client.request_withdrawal("alice", 1, "USDC")
    await client.wait_until_payable(request.reference)
    return perf_counter() - start


async def place(site: Site, number: int) -> float:
    """Return the time at which an order was accepted."""
    await site.client.place("bid", PAIR, 1, 1, trader="alice", key=f"{site.url[-20:]} {number}")
    return perf_counter()


async def move(old: Site, new: Site, wallet: Wallet) -> None:
    """Do the steps of a planned move without delay, while a trader sends one order after the other."""

    async def last_accepted() -> float:
        last = await place(old, 0)
        with suppress(RequestRejected):
            for number in count(1):
                last = await place(old, number)
        return last

    async def is_reconciled() -> bool:
        with suppress(WrongGroup):
            return not (await wallet.step(new.client)).problems
        return False

    await new.start("standby", old)
    trading = asyncio.create_task(last_accepted())
    await asyncio.sleep(2)
    demotion = await old.client.demote()
    times = {"demote": perf_counter()}
    await new.client.promote(token=demotion.token)
    times["promote"] = perf_counter()
    await until(is_reconciled)
    times["reconcile"] = perf_counter()
    await new.client.resume_after_takeover()
    times["resume and first order"] = await place(new, -1)
    ends = [await trading, *times.values()]
    steps = ", ".join(f"{name} {end - start:.2f}" for name, start, end in zip(times, ends, ends[1:], strict=False))
    print(f"pause of a planned move: {ends[-1] - ends[0]:.2f} s ({steps})")
    await old.group.stop()


async def main(root: Path) -> bool:
    async with sites_in(root, (root / "store").as_uri()) as sites:
        site = sites.add("site-0", 3)
        await site.start()
        with closing(open_database(":memory:")) as database:
            wallet = Wallet(database, bank := PlayBank(database))
            bank.add(Payment("1", site.client.time_ms(), "alice", "1000000", "USDC"), "in")

            async def has_archive() -> bool:
                return (await site.client.status()).safe_index > 0

            await until(has_archive)
            await wallet.step(site.client)
            seconds = [await until_payable(site.client) for _ in range(WITHDRAWALS)]
            print(f"request until payable: median {median(seconds):.3f} s, longest {max(seconds):.3f} s")
            await wallet.step(site.client)
            for number in range(1, MOVES + 1):
                await move(site, site := sites.add(f"site-{number}", 3), wallet)
    return max(seconds) < GATE_SECONDS


if __name__ == "__main__":
    with TemporaryDirectory() as directory:
        raise SystemExit(0 if asyncio.run(main(Path(directory))) else 1)
