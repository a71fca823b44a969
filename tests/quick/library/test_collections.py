"""The map, the queue and the lock. The rules of leases are tested on the machines, with a given time."""

import asyncio
from contextlib import AsyncExitStack
from dataclasses import dataclass
from types import SimpleNamespace

import pytest

from raftgroup import ApplyContext, Network, ReplicaOptions, Unavailable
from raftgroup.collections import Job, Lease, LeaseLost, Lock, Map, Queue, lock, queue
from raftgroup.collections.leases import Busy
from support.network.members import NETWORK

SECONDS = 30.0
LONG = 3600.0
QUICK = ReplicaOptions(tick=0.01, announce_every=0.02, check_every=4)


@dataclass
class Mail:
    to: list[str]


@pytest.fixture
async def join(tmp_path):
    """Join a collection with one member."""

    async def join(kind, *arguments):
        joined = await kind.join(network, "test", *arguments, key="key", initial_size=1, options=QUICK)
        await joined.group.when(SECONDS).online()
        return joined

    async with AsyncExitStack() as stack:
        network = await stack.enter_async_context(Network(NETWORK, tmp_path / "ada"))
        yield join
    assert network.failure is None


async def waiting(collection, call):
    """Start a call, and return its task when the call's first command has been answered."""
    before, task = collection.group.committed, asyncio.ensure_future(call)
    await collection.group.when(SECONDS).committed().reaches(before + 1)
    await collection.group._member.catch_up(SECONDS)
    assert not task.done()
    return asyncio.wait_for(task, SECONDS)


async def restart(collection):
    await collection.group._member.replica.snapshots.take()
    await collection.group.close()


def at(machine, elapsed_ms, command):
    context = ApplyContext()
    context.elapsed_ms = elapsed_ms
    return machine.apply(command, context)


async def test_a_map_compares_values_and_keeps_them_after_a_restart(join):
    mails, one, two = await join(Map, Mail), Mail(["a"]), Mail(["b"])
    assert [await mails.put("x/2", one), await mails.put("x/2", two), await mails.delete("y")] == [None, one, None]
    assert [await mails.compare_and_set("x/1", None, each) for each in (one, two)] == [True, False]
    await mails.put("y", one)
    assert [await mails.compare_and_set("y", each, None) for each in (two, one)] == [False, True]
    await mails.put("z", one)
    with pytest.raises(TypeError, match="expected Mail or None, not int"):
        await mails.put("z", 5)
    await restart(mails)
    mails = await join(Map, Mail)
    assert list((await mails.items("x/")).items()) == [("x/1", one), ("x/2", two)]
    assert [await mails.get("y"), await mails.get("z", "weak")] == [None, one]


async def test_a_watch_yields_the_latest_value_of_its_key_after_each_write(join):
    numbers = await join(Map, int)
    changes = numbers.watch("a")
    assert await anext(changes) is None
    change = asyncio.ensure_future(anext(changes))
    await numbers.put("b", 1)
    await numbers.put("a", 0)
    assert await change == 0
    await numbers.put("a", 1)
    await numbers.put("a", 0)
    assert await anext(changes) == 0
    await numbers.delete("a")
    assert await anext(changes) is None


def test_a_job_returns_to_its_position_when_its_lease_ends():
    jobs = queue.queue_machine("test", str)
    for item, priority in [("low", -1), ("first", 0), ("second", 0), ("urgent", 5)]:
        at(jobs, 0, queue.Enqueue(item, priority))
    assert [at(jobs, 0, queue.Take(lease)).item for lease in (500, 100)] == ["urgent", "first"]
    assert at(jobs, 99, queue.Renew(2, 1, 101))
    assert not at(jobs, 200, queue.Acknowledge(2, 1))
    assert at(jobs, 200, queue.Take(1000)) == Job(2, "first", 2)
    assert not at(jobs, 200, queue.Renew(2, 1, 0)), "the lease belongs to the second attempt"
    assert [at(jobs, 200, queue.Acknowledge(2, 2)) for _ in range(2)] == [True, False]
    assert [at(jobs, 200, queue.Take(1000)).item for _ in range(2)] == ["second", "low"]
    assert at(jobs, 499, queue.Take(1)) == Busy(499, 500)


async def test_a_waiting_worker_gets_a_job_that_is_added_released_or_abandoned(join):
    mails = await join(Queue, Mail)
    with pytest.raises(TimeoutError, match=r"waited 0\.01 s for a job"):
        await mails.take(timeout=0.01)
    worker = await waiting(mails, mails.take(LONG))
    id = await mails.put(Mail(["a"]))
    job = await worker
    worker = await waiting(mails, mails.take(LONG))
    assert await mails.release(job)
    job = await worker
    worker = await waiting(mails, mails.take(LONG))
    assert await mails.renew(job, 0.05)
    job = await worker
    await mails.put(Mail([]))
    await restart(mails)
    mails = await join(Queue, Mail)
    assert (job, await mails.size(), await mails.acknowledge(job)) == (Job(id, Mail(["a"]), 3), (1, 1), True)


@pytest.mark.parametrize("lease", [0, -1, float("nan"), float("inf")])
async def test_an_invalid_lease_is_rejected(lease):
    with pytest.raises(ValueError, match="a lease must be more than 0"):
        await Lock(None).acquire("a", lease)


def test_a_resource_has_one_holder_until_its_lease_ends():
    locks = lock.LockMachine("test")
    assert [at(locks, 0, lock.Acquire(name, 100)) for name in "aba"] == [Lease("a", 1), Lease("b", 2), Busy(0, 100)]
    assert [at(locks, 99, lock.Renew("a", token, 101)) for token in (2, 1)] == [False, True]
    assert [at(locks, now, lock.Acquire("a", 100)) for now in (199, 200)] == [Busy(199, 200), Lease("a", 3)]
    assert [at(locks, 200, lock.Renew("a", token, 0)) for token in (1, 3, 3, 0)] == [False, True, False, False]
    assert locks.state == lock.Holders(last_token=3)


async def test_a_lease_and_its_token_survive_a_restart(join):
    locks = await join(Lock)
    held = await locks.acquire("a", LONG)
    await restart(locks)
    locks = await join(Lock)
    other = await waiting(locks, locks.acquire("a", 0.05))
    assert await locks.release(held)
    assert held.token < (await other).token < (await locks.acquire("a", timeout=SECONDS)).token


@pytest.mark.parametrize("kind", [Lock, Queue])
async def test_tokens_and_ids_of_lost_commands_are_not_assigned_again(tmp_path, kind):
    async def next_number(name, **options):
        async with Network(NETWORK, tmp_path / name) as network:
            types = [str] if kind is Queue else []
            collection = await kind.join(network, "test", *types, key="key", initial_size=1, **options)
            await collection.group.when(SECONDS).online()
            await collection.group.backup(tmp_path / f"{name}.backup")
            return await collection.put("job") if kind is Queue else (await collection.acquire("a")).token

    assert await next_number("old") < await next_number("new", restore=tmp_path / "old.backup")


async def test_hold_releases_after_an_error_and_does_not_mistake_a_timeout_of_the_block(join):
    locks = await join(Lock)
    with pytest.raises(TimeoutError, match="of the block"):
        async with locks.hold("a", LONG):
            raise TimeoutError("of the block")
    assert (await locks.acquire("a", timeout=0)).resource == "a"


class Answers:
    """A group that grants a lease at once. Its renewals end with ``renewed``."""

    def __init__(self):
        self.renewed = True

    async def execute(self, command, timeout=None):
        if isinstance(command, lock.Acquire):
            return Lease(command.resource, 1)
        if self.renewed is None:
            await asyncio.Event().wait()
        if isinstance(self.renewed, Exception):
            raise self.renewed
        return self.renewed


@pytest.fixture
async def skipped(monkeypatch):
    """The clock of the event loop is ahead by ``skipped.seconds``."""
    loop, skipped = asyncio.get_running_loop(), SimpleNamespace(seconds=0)
    real_time = loop.time
    with monkeypatch.context() as patch:
        patch.setattr(loop, "time", lambda: real_time() + skipped.seconds)
        yield skipped


@pytest.mark.parametrize("renewed", [False, None, Unavailable("no_leader")], ids=["rejected", "no answer", "error"])
async def test_hold_outlasts_its_lease_and_cancels_the_block_when_renewals_fail(renewed, skipped):
    group = Answers()
    with pytest.raises(LeaseLost, match="'a' was not renewed"):
        async with Lock(group).hold("a", 300):
            while skipped.seconds < 2000:
                group.renewed = True if skipped.seconds < 1000 else renewed
                skipped.seconds += 10
                await asyncio.sleep(0.0001)
    assert 1000 <= skipped.seconds <= (1150 if renewed is False else 1310)


async def test_hold_reports_a_lease_that_ended_while_the_block_kept_the_event_loop(skipped):
    with pytest.raises(LeaseLost):
        async with Lock(Answers()).hold("a", LONG):
            skipped.seconds = LONG
