"""A real member ends gathering without ticks. ``quick/groups/admission/test_log_queue.py`` tests the rules."""

import pytest

from orderbook.book import Order, PlaceOrder, Side, encode_commands
from raftgroup.groups.admission.group_commit import BUSY, MANY
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType, Request
from support.groups.members import PAIR
from support.groups.real_members import until

ORDER = Request(EntryType.PLAIN_COMMANDS, encode_commands([PlaceOrder(Order(None, PAIR, Side.BID, 9, 1, "bob"))]), 1)


@pytest.mark.parametrize("burst", [BUSY, MANY])
async def test_a_single_request_after_a_burst_is_answered(alone, burst):
    replica, errors = alone.groups["a"].replica, []
    replica._ticker.stop()

    def done(result, error):
        errors.append(error)
        if len(errors) == burst:
            replica.submit("bob", Role.WRITER, ORDER, done)

    for _ in range(burst):
        replica.submit("bob", Role.WRITER, ORDER, done)
    await until(lambda: len(errors) > burst, "the last request is answered")
    assert not any(errors)
