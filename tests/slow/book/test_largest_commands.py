"""The largest commands are spread over entries of bounded work. With ``-s``, the tests print the longest one."""

import gc
from time import thread_time

import pytest

from orderbook.book import (
    BrokenInvariants,
    CancelAll,
    Deposit,
    PairSpec,
    PlaceOrder,
    Side,
)
from orderbook.book.messages import constants as c
from orderbook.book.messages.codec import pack
from support.book.market import PAIR, Market, order

pytestmark = pytest.mark.long

TRADERS = 4000  # only many small traders can fill the stops of a pair


class Venue:
    """A book with accounts, and without the checks of ``Market``, which visit every order."""

    def __init__(self):
        market = Market(PairSpec(PAIR, maker_fee=1000, taker_fee=2000), assets={"ETH": 3, "USDC": 3})
        for trader in ("alice", "bob"):
            market.deposit(trader, "ETH", 10**16)
            market.deposit(trader, "USDC", 10**16)
        for asset in ("ETH", "USDC"):
            market.do(*(Deposit(f"{asset} {n}", 1, str(n), asset, 10**13) for n in range(TRADERS)))
        self.machine, self.context = market.machine, market.context
        self.longest = 0.0

    def place(self, orders):
        rows = [PlaceOrder(one).encoded() for one in orders]
        for first in range(0, len(rows), 1000):
            batch = rows[first : first + 1000]
            self._entry(self.machine.apply, pack(batch), len(batch))

    def run(self, name, command):
        self._entry(self.machine.apply, self.machine.encode([command]), 1)
        entries = 1
        while self.machine.next_deadline() is not None:
            self._entry(self.machine.tick)
            entries += 1
        print(f"\n{name}: {entries} entries; the longest, including the setup, took {self.longest * 1000:.1f} ms")
        assert not any(self.machine.statistics().rejected)
        assert self.machine.query(BrokenInvariants()) == []
        return self.machine.statistics()

    def _entry(self, call, *arguments):
        self.context.index += 1
        gc.disable()  # as in a node
        start = thread_time()
        events = call(self.context, *arguments)
        self.longest = max(self.longest, thread_time() - start)
        gc.enable()
        assert len(events) < 5 * c.MATCHES_PER_BATCH


@pytest.mark.parametrize(("name", "step"), [("each stop triggers the next", 1), ("one fill triggers all stops", -1)])
def test_a_cascade_through_100_000_stops(name, step):
    venue = Venue()
    venue.place(order(None, Side.ASK, 1, 200_000 + n, "alice") for n in range(100_001))
    venue.place(
        order(None, Side.BID, 1, 400_000, str(n % TRADERS), trigger_price=200_000 + step * n) for n in range(100_000)
    )
    after = venue.run(name, PlaceOrder(order(None, Side.BID, 1, 200_000, "bob")))
    assert (after.orders, after.pairs[0].triggered) == (0, 100_000)


def test_a_sweep_through_1000_icebergs_with_the_most_parts():
    venue = Venue()
    venue.place([order(None, Side.ASK, 100, 100, "alice", display=1)] * 1000)
    assert venue.run("icebergs", PlaceOrder(order(None, Side.BID, 100_000, 100, "bob"))).pairs[0].fills == 100_000


def test_a_sweep_that_moves_the_most_trailing_stops_with_each_fill():
    venue = Venue()
    venue.place(order(None, Side.ASK, 1, 1000 + n, "alice") for n in range(10_000))
    venue.place(order(None, Side.ASK, 1, 1, str(n % TRADERS), trailing_bps=100) for n in range(c.MAX_TRAILING_STOPS))
    assert venue.run("trailing stops", PlaceOrder(order(None, Side.BID, 10_000, 20_000, "bob"))).orders == 0


def test_a_mass_cancel_of_a_million_orders():
    venue = Venue()
    venue.place([order(None, Side.BID, 1, price, "bob") for price in range(1, 1001)] * 1000)
    assert venue.run("mass cancel", CancelAll("bob")).orders == 0
