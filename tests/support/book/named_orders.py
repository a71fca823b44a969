"""A steady flow of orders with client order ids, each of which finishes at once."""

from __future__ import annotations

from orderbook.book import DefinePair, OrderBook, PairSpec, PlaceOrder, Side
from orderbook.book.messages import command_fields as at
from orderbook.book.messages import constants as c
from orderbook.book.messages.codec import pack
from raftgroup.groups.state.settings import Settings, shares
from support.book.market import PAIR, Context, order

ROOM_WITH_1_GIB = shares(Settings(member_memory=1 << 30)).machine
_MARK = "########"


class NamedOrders:
    def __init__(self, room: int) -> None:
        self.machine, self.context = OrderBook(), Context()
        self.context.machine_bytes = room
        self.machine.apply(self.context, self.machine.encode([DefinePair(PairSpec(PAIR))]), 1)
        self._bodies: dict[tuple[str, int], bytes] = {}

    def send(self, trader: str, count: int, batch: int | None = None) -> int:
        """Send orders, and return how many were rejected. The ids of an earlier ``batch`` can be repeated."""
        if (trader, count) not in self._bodies:
            row = PlaceOrder(order(None, Side.BID, 1, 1, trader, tif="ioc", client_order_id=_MARK)).encoded()
            rows = [(*row[: at.PLACE_CLIENT_ORDER_ID], f"{_MARK}{number:028}") for number in range(count)]
            self._bodies[trader, count] = pack(rows)
        self.context.index += 1
        body = self._bodies[trader, count].replace(_MARK.encode(), b"%08d" % (batch or self.context.index))
        before = sum(self.machine.statistics().rejected)
        self.machine.apply(self.context, body, count)
        return sum(self.machine.statistics().rejected) - before

    def run(self, seconds: int, rate: int) -> None:
        """Let one trader send ``rate`` orders in each second. All must be accepted."""
        for second in range(seconds):
            self.context.elapsed_ms += 1000
            for sent in range(0, rate, 1000):
                assert self.send("alice", min(1000, rate - sent)) == 0, f"rejected in second {second}"
        assert self.machine.statistics().reserved == rate * c.RESERVED_MS // 1000
