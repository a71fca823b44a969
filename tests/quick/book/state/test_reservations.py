"""Reserved client order ids are small, and a trader that uses many cannot take them from the others."""

import tracemalloc

from orderbook.book.messages import constants as c
from orderbook.book.state.orders import TraderState
from orderbook.book.state.reservations import Reservations
from orderbook.book.state.state_hash import HASH_MASK
from support.book.market import restored
from support.book.named_orders import ROOM_WITH_1_GIB, NamedOrders


def test_a_thousandth_of_the_memory_takes_a_thousandth_of_10000_orders_a_second():
    flow = NamedOrders(ROOM_WITH_1_GIB // 1000)
    flow.run(seconds=250, rate=10)
    flow.machine, last = restored(flow.machine), flow.context.index
    assert [flow.send("alice", 10, batch) for batch in range(last - 119, last + 1)] == [10] * 120
    assert flow.send("alice", 10, last - 120) == 0


def test_the_largest_users_are_rejected_first_and_a_small_one_never():
    flow = NamedOrders(1000 * c.CAPACITY_PER_RESERVED)
    assert flow.send("large", 1000) == 58
    assert (flow.send("medium", 50), flow.send("large", 1)) == (0, 1)
    assert all(flow.send(name, 100) for name in "abcd")
    assert flow.machine.statistics().reserved > 1000
    assert flow.send("small", 8) == 0


def test_a_reservation_counts_the_memory_that_it_uses():
    table, trader, count = Reservations(), TraderState("alice"), 2048
    digests = [trader.digest_of(str(number)) for number in range(count)]
    tracemalloc.start()
    for digest in digests:
        table.add(trader, digest, 1, 0)
    used, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert 0.9 < used / (count * c.RESERVED_BYTES) < 1.05


def test_ids_that_share_a_bucket_in_one_process_are_spread_in_another():
    table, trader = Reservations(), TraderState("eve")
    for number in range(128):
        table.add(trader, (number, number), 1, 0)
    digests = [trader.digest_of(str(number)) for number in range(2000)]
    crowd = [digest for digest in digests if table._bucket_of(*digest) == 0]
    table._key = hash("in another process") & HASH_MASK
    assert len({table._bucket_of(*digest) for digest in crowd}) > len(crowd) / 3


def test_the_same_digest_of_another_trader_does_not_match():
    table, alice = Reservations(), TraderState("alice")
    table.add(alice, (1, 2), 7, 0)
    assert (table.find(alice, (1, 2)), table.find(TraderState("eve"), (1, 2))) == (7, 0)
