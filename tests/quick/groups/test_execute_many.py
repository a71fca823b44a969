"""``execute_many`` divides commands into batches by their number and their size."""

import pytest

from support.groups.real_members import RealMembers
from support.streams.log_node import bid


@pytest.fixture
async def group(tmp_path):
    members = RealMembers(tmp_path)
    await members.start("a", size=1)
    await members.online()
    yield members.groups["a"]
    await members.close()


async def test_a_thousand_orders_with_the_longest_names_are_executed_in_order(group):
    ids = range(2**40, 2**40 + 1001)
    results = await group.execute_many([bid(id, 2**40, trader="\U0001f600" * 256) for id in ids])
    assert [(event.order_id, event.resting) for result in results for event in result.events] == [
        (id, 10) for id in ids
    ]


async def test_nothing_is_executed_if_one_command_is_too_large_for_an_entry(group):
    with pytest.raises(ValueError, match="at most 1048576 bytes"):
        await group.execute_many([*[bid(1, 100)] * 1000, bid(2, 100, trader="x" * 2**20)])
    (event,) = (await group.execute(bid(1, 100))).events
    assert event.resting == 10
