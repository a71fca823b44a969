"""Calls that are cancelled or late, with a real session on a virtual clock."""

import asyncio
from functools import partial

import msgpack
import pytest

from orderbook.book import CancelOrder
from orderbook.client.transport.batches import BATCH_COMMANDS, Batches
from raftgroup.sessions.client import SessionClient
from raftgroup.sessions.errors import OutcomeUnknown, Unavailable
from support.groups.virtual_runtime import VirtualRuntime
from support.sessions.scene import ScriptedTransport, grant

TIMEOUT = 4.0


class Stream(ScriptedTransport):
    is_connected, refusal, address, reason = True, None, "http://a", ""
    addresses = (address,)

    def __init__(self):
        super().__init__()
        self.problems = {}


class Scene:
    """The session 100 is open, and its first command is answered."""

    def __init__(self):
        self.runtime, self.stream = VirtualRuntime(), Stream()
        session = partial(SessionClient, self.runtime, self.stream, timeout_ms=3_600_000)
        self.batches = Batches(self.runtime, self.stream, session, TIMEOUT, None, lambda _, count: ["done"] * count)
        self.submit(0)
        grant(self.stream.only("open"), 100)
        self.stream.only("batch").done(None, None)

    def submit(self, *ids, waited=0.0):
        """Make a call for each id, all in one batch."""
        calls = [self.batches.submit([CancelOrder(id)], self.runtime.now + TIMEOUT - waited) for id in ids]
        self.runtime.advance(0)
        return calls

    def connect(self):
        self.stream.is_connected = True
        self.batches.on_connection()

    def sent(self):
        """Return the new batches, and the first number and the ids of each."""
        calls = [call for call in self.stream.take() if call.kind == "batch"]
        return calls, [(call.fields[1], [row[1] for row in msgpack.unpackb(call.fields[4])]) for call in calls]

    async def read(self):
        reading = asyncio.ensure_future(self.batches.wait_for_abandoned(60))
        await is_done(reading)
        return reading


async def is_done(task):
    for _ in range(3):
        await asyncio.sleep(0)
    return task.done()


async def test_unsent_commands_of_cancelled_calls_leave_no_gap_in_the_numbers():
    scene = Scene()
    scene.stream.is_connected = False
    calls = [*scene.submit(1), *scene.submit(2, 3, 4), *scene.submit(5)]
    calls[0].cancel()
    calls[2].cancel()
    assert (await scene.read()).done()
    scene.connect()
    batches, contents = scene.sent()
    assert contents == [(2, [2, 4]), (4, [5])]
    for batch in batches:
        batch.done(None, None)
    assert [calls[index].result() for index in (1, 3, 4)] == [["done"]] * 3


async def test_a_sent_batch_is_repeated_unchanged_and_a_read_waits_for_it():
    scene = Scene()
    first, _ = scene.submit(1, 2)
    assert (await scene.read()).done(), "the caller still waits for this command itself"
    first.cancel()
    reading = await scene.read()
    scene.stream.only("batch").done(None, OutcomeUnknown("the connection broke"))
    scene.connect()
    [batch], contents = scene.sent()
    assert (contents, await is_done(reading)) == ([(2, [1, 2])], False)
    batch.done(None, None)
    await reading


async def test_a_retry_omits_late_commands_that_were_certainly_not_executed():
    scene = Scene()
    late = scene.batches.submit([CancelOrder(1)], send_by=scene.runtime.now)
    scene.submit(2)
    scene.submit(3)
    for _retry in range(2):
        for batch in scene.sent()[0]:
            batch.done(None, Unavailable("no_leader"))
        scene.runtime.advance(0.1)
    assert (scene.sent()[1], late.exception().reason) == ([(2, [2]), (3, [3])], "deadline")


async def test_a_late_command_keeps_its_number_if_a_later_one_may_have_reached_the_log():
    scene = Scene()
    scene.batches.submit([CancelOrder(1)], send_by=scene.runtime.now)
    scene.runtime.advance(0)
    scene.submit(2)
    first, second = scene.sent()[0]
    first.done(None, Unavailable("no_leader"))
    second.done(None, OutcomeUnknown("the connection broke"))
    scene.runtime.advance(0.1)
    assert scene.sent()[1] == [(2, [1]), (3, [2])]


async def test_nothing_new_is_sent_while_the_group_has_no_leader():
    scene = Scene()
    scene.submit(1)
    scene.stream.only("batch").done(None, Unavailable("no_leader"))
    [later] = scene.submit(2)
    scene.runtime.advance(1)
    later.cancel()
    scene.stream.only("batch").done(None, None)
    assert scene.stream.take() == []


async def test_a_call_has_its_own_deadline_and_leaves_a_working_session_open():
    scene = Scene()
    [sent] = scene.submit(1, waited=TIMEOUT - 0.5)
    batch = scene.stream.only("batch")
    [late] = scene.submit(2, waited=TIMEOUT)
    scene.runtime.advance(0.6)
    assert isinstance(sent.exception(), OutcomeUnknown)
    assert isinstance(late.exception(), Unavailable)
    reading = await scene.read()
    assert (scene.stream.take(), reading.done()) == ([], False)
    batch.done(None, None)
    await reading


async def test_reads_and_commands_wait_until_the_group_has_closed_a_session_that_was_given_up():
    scene = Scene()
    [lost] = scene.submit(1)
    scene.stream.only("batch")
    scene.stream.is_connected = False
    scene.runtime.advance(TIMEOUT - 1)
    [waiting] = scene.submit(2)
    scene.runtime.advance(1)
    assert isinstance(lost.exception(), OutcomeUnknown)
    closing, opening = scene.stream.take()
    closing.done(None, Unavailable("not_online"))
    scene.connect()
    grant(opening, 200)
    reading, closing = await scene.read(), scene.stream.only("close")
    assert (closing.fields, reading.done(), waiting.done()) == ((100,), False, False)
    closing.done(None, None)
    await reading
    assert scene.sent()[1] == [(1, [2])]


async def test_a_call_without_a_deadline_ends_with_its_session():
    scene = Scene()
    scene.stream.is_connected = False
    call = scene.batches.submit([CancelOrder(1)] * (BATCH_COMMANDS + 1))
    scene.runtime.advance(TIMEOUT)
    with pytest.raises(Unavailable):
        call.result()
    await scene.batches.settle(0)
