"""The leader proposes entries that complete a mass cancel."""

import pytest

from orderbook.book import CancelAll, EventKind, Order, OrderCount, PlaceOrder, Side
from orderbook.book.messages.constants import CANCELS_PER_BATCH
from raftgroup.groups.member import Consistency
from raftgroup.sessions.envelope import EntryType
from support.groups.real_members import OPTIONS, RealMembers, until


@pytest.fixture
async def members(tmp_path):
    members = RealMembers(tmp_path, options=OPTIONS._replace(mark_every=3600.0))
    yield members
    await members.close()


async def test_the_leader_continues_until_all_orders_are_cancelled(members):
    await members.start("a", "b", "c")
    await members.online()
    parts, cancelled = [], []
    leader, follower = members.the_leader(), members.a_follower()
    await until(lambda: len(leader.replica.state.marks) == 3, "no more marks, which would also continue the cancel")

    def look(applied) -> None:
        gone = [event[2] for event in applied.events if event[0] == EventKind.CANCELLED]
        parts.extend([applied.type] if gone else [])
        cancelled.extend(gone)

    follower.on_applied.append(look)
    count = 3 * CANCELS_PER_BATCH
    await leader.execute_many(
        [PlaceOrder(Order(id, "ETH/USDC", Side.BID, 100, 1, "alice")) for id in range(1, count + 1)]
    )
    done = (await leader.execute(CancelAll("alice"))).events[-1]
    assert (done.trader, done.pair, done.orders, done.more) == ("alice", "", CANCELS_PER_BATCH, True)
    await until(lambda: count in cancelled, "the last order is cancelled")
    assert follower.machine.query(OrderCount()) == 0
    assert cancelled == list(range(1, count + 1))
    assert len(parts) >= 3 and EntryType.TICK in parts
    assert (await leader.query(OrderCount(), Consistency.STRONG)).value == 0
    await members.equal()
