"""A member of a map, a lock and a queue, with clients that use them. Arguments: its name, and the ports of all members.

It prints a line of JSON before each call, and another one after it. All processes share the monotonic clock.
"""

import asyncio
import json
import os
import random
import sys
import time
from itertools import count

from raftgroup import GroupError, Network
from raftgroup.collections import Lock, Map, Queue

LEASE = 0.5
PAUSE = 0.03
NUMBERS = count(os.getpid() * 1_000_000)


def write(*fields):
    os.write(1, json.dumps(fields).encode() + b"\n")


async def recorded(call, awaitable):
    """Return the answer. After an error of the group, the outcome stays unknown, and this returns None."""
    number = next(NUMBERS)
    write("call", number, time.monotonic(), call)
    try:
        answer = await awaitable
    except GroupError:
        return None
    write("answer", number, time.monotonic(), answer)
    return answer


async def use_map(values):
    key, value = random.choice("ab"), next(NUMBERS)
    seen = await recorded(["get", key], values.get(key))
    if random.random() < 0.7:
        await recorded(["compare_and_set", key, seen, value], values.compare_and_set(key, seen, value))
    else:
        value = random.choice([value, None])
        await recorded(["put", key, value], values.put(key, value))


async def use_lock(lock):
    held = None

    async def acquire():
        nonlocal held
        try:
            held = await lock.acquire("resource", LEASE, timeout=0)
        except TimeoutError:
            return None
        return held.token

    await recorded(["acquire", "resource"], acquire())
    if held is not None:
        await recorded(["renew", "resource", held.token], lock.renew(held, LEASE))
        await asyncio.sleep(LEASE * 1.5 if held.token // 1000 % 8 == 0 else PAUSE)
        await recorded(["release", "resource", held.token], lock.release(held))


async def use_queue(jobs):
    item = next(NUMBERS)
    await recorded(["enqueue", "jobs", item], jobs.put(item))


async def work(jobs):
    job = await jobs.take(LEASE)
    write("took", job.item, job.attempt, None)
    await recorded(["acknowledge", "jobs", job.item, job.attempt], jobs.acknowledge(job))


async def repeat(step, collection, pause=PAUSE):
    await collection.group.when().online()
    while True:
        await step(collection)
        await asyncio.sleep(pause)


async def show_leader(name, collection):
    await collection.group.when().online()
    write("leader", name, time.monotonic(), collection.group.leader)


async def main(name, *ports):
    async with Network(f"collections {ports}", name, port=int(ports[int(name)])) as network:
        for port in ports:
            network.discovery.add(f"127.0.0.1:{port}")
        values = await Map.join(network, "values", int, key="key")
        lock = await Lock.join(network, "lock", key="key")
        jobs = await Queue.join(network, "jobs", int, key="key")
        await asyncio.gather(
            repeat(use_map, values),
            repeat(use_map, values),
            repeat(use_lock, lock),
            repeat(use_queue, jobs, 5 * PAUSE),
            repeat(work, jobs, 0),
            repeat(lambda each: show_leader("get", each), values),
            repeat(lambda each: show_leader("acquire", each), lock),
        )


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
