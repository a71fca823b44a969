"""Print the files of ``node`` that run on the leader from ``POST /v1/orders`` to the fill event.

    .venv/bin/python tests/tools/order_path.py [--functions]

The script starts three nodes without TLS and tokens. They record each call of a function, on all threads. A client
subscribes to the leader's fills, and posts orders that trade, one at a time on an open connection. An order lasts until
both its response and its fill have arrived. Ticks and heartbeats coincide with only a few orders, so a file counts if
it ran during at least three quarters of them.

Compiled code can't be traced, so the nodes interpret the engine. The modules that are normally compiled are marked, and
the last line has the number of files with and without them.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import random
import tempfile
from collections import Counter
from pathlib import Path
from time import monotonic

import aiohttp

import orderbook
from orderbook.bench.nodes import client_of, define_pairs, until_online
from orderbook.book._compiled import COMPILED, OPTION, file_of
from orderbook.server.local_group import LocalGroup
from raftgroup.asyncio_runtime import AsyncioRuntime

ORDERS = 40
PAUSE_SECONDS = (0.05, 0.1)  # random, so that orders are not in phase with a timer
PACKAGE = f"{Path(orderbook.__file__).parents[1]}/"

# Each node imports this as ``sitecustomize``. A coroutine that resumes is recorded as a call, too.
RECORDER = f"""
import atexit, json, os, pathlib, sys, threading, time

calls = []

def record(frame, event, argument):
    code = frame.f_code
    if code.co_filename.startswith({PACKAGE!r}):
        calls.append((time.monotonic(), code.co_filename, code.co_qualname))

sys._xoptions[{OPTION!r}] = True
sys.settrace(record)
threading.settrace(record)
atexit.register(lambda: pathlib.Path(__file__).with_name(str(os.getpid())).write_text(json.dumps(calls)))
"""

Interval = tuple[float, float]
Call = tuple[float, str, str]  # time, file, function


async def record_orders(root: Path) -> tuple[list[Call], list[Interval]]:
    """Return the calls of the leader, and the start and end of each order."""

    def failed(error: BaseException) -> None:
        raise error

    (root / "sitecustomize.py").write_text(RECORDER)
    group = LocalGroup(AsyncioRuntime(failed), root)
    try:
        await group.start({"ORDERBOOK_KEY": "order-path-key", "PYTHONPATH": str(root)})
        async with client_of(group) as client, group.http_session() as http, asyncio.timeout(120):
            await define_pairs(client)
            status = (await until_online(client, group))[0]
            leader = next(node for node in group.nodes if node.name == status.leader)
            intervals = await trade(http, group.addresses()[group.nodes.index(leader)])
            if (await until_online(client, group))[0].term != status.term:
                raise RuntimeError("the leader changed; run the script again")
    finally:
        await group.stop()
    assert leader.process is not None
    return json.loads((root / str(leader.process.pid)).read_text()), intervals


async def trade(http: aiohttp.ClientSession, address: str) -> list[Interval]:
    """Post bids that each fill one resting ask."""

    async def post(side: str) -> None:
        order = {"pair": "ETH/USD", "side": side, "price": 100, "quantity": 1, "trader": side}
        async with http.post(f"{address}/v1/orders", json=order, raise_for_status=True) as response:
            await response.read()

    intervals = []
    async with http.ws_connect(f"{address}/v1/streams/fills") as fills:
        for _ in range(ORDERS):
            await post("ask")
            await asyncio.sleep(random.uniform(*PAUSE_SECONDS))
            began = monotonic()
            await post("bid")
            while (await fills.receive_json())["type"] != "events":
                pass
            intervals.append((began, monotonic()))
    return intervals


def path_of(calls: list[Call], intervals: list[Interval]) -> dict[str, list[str]]:
    """Return the files that ran during most orders, each with the functions that did."""
    files: Counter[str] = Counter()
    functions: Counter[tuple[str, str]] = Counter()
    for began, ended in intervals:
        ran = {(file.removeprefix(PACKAGE), function) for at, file, function in calls if began <= at <= ended}
        functions.update(ran)
        files.update({file for file, _ in ran})
    needed = len(intervals) * 3 / 4
    return {
        file: sorted(function for (owner, function), count in functions.items() if owner == file and count >= needed)
        for file in sorted(files)
        if files[file] >= needed
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--functions", action="store_true", help="also print the functions of each file")
    with_functions = parser.parse_args().functions
    with tempfile.TemporaryDirectory() as root:
        path = path_of(*asyncio.run(record_orders(Path(root))))
    compiled = {f"orderbook/book/{file_of(name)}" for name in COMPILED}
    for file, functions in path.items():
        print(f"{file} (compiled)" if file in compiled else file)
        if with_functions:
            print("    " + ", ".join(functions))
    print(f"{len(path)} files, {len(path.keys() - compiled)} without the compiled modules")


if __name__ == "__main__":
    main()
