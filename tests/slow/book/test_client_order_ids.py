"""Members with 1 GiB take 10,000 orders with client order ids a second, without an end."""

import resource

import pytest

from support.book.named_orders import ROOM_WITH_1_GIB, NamedOrders


def resident_bytes() -> int:
    with open("/proc/self/statm") as pages:
        return int(pages.read().split()[1]) * resource.getpagesize()


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_one_trader_sends_10000_a_second_for_an_hour():
    before, flow = resident_bytes(), NamedOrders(ROOM_WITH_1_GIB)
    flow.run(seconds=3600, rate=10_000)
    used, counted = resident_bytes() - before, flow.machine.statistics().size
    print(f"{counted >> 20} MiB are counted, and {used >> 20} MiB are used")
    assert used < 1.1 * counted + (16 << 20)  # the table of strings and the events of a batch are not counted
    assert flow.send("alice", 1000, flow.context.index - 1199) == 1000, "the oldest ids are still reserved"
