"""The program of tutorial.py with its own small order book."""

import asyncio
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from typing import Literal

from raftgroup import ApplyContext, Consistency, StateMachine
from tutorial import NAMES, PAIR, start_members


@dataclass
class Order:
    id: int
    side: Literal["BID", "ASK"]
    price: int
    quantity: int
    trader: str

    def __str__(self) -> str:
        return f"{self.trader} {self.side} {PAIR}@{self.price} qty={self.quantity}"


@dataclass
class Cancel:
    id: int


@dataclass
class Fill:
    bid: int
    ask: int
    price: int
    quantity: int

    def __str__(self) -> str:
        return f"Fill(bid={self.bid}, ask={self.ask}, {PAIR}@{self.price}, qty={self.quantity})"


@dataclass
class Market:
    bids: list[Order] = field(default_factory=list)  # best price first, and oldest first within a price
    asks: list[Order] = field(default_factory=list)
    fills: list[Fill] = field(default_factory=list)


class Book(StateMachine):
    signature = "small order book"
    state: Market = Market()

    def apply(self, command: Order | Cancel, context: ApplyContext) -> list[Fill]:
        if isinstance(command, Order):
            return self.place(command)
        for side in (self.state.bids, self.state.asks):
            side[:] = [order for order in side if order.id != command.id]
        return []

    def place(self, taker: Order) -> list[Fill]:
        bids, asks = self.state.bids, self.state.asks
        (bids if taker.side == "BID" else asks).append(taker)
        bids.sort(key=lambda order: -order.price)
        asks.sort(key=lambda order: order.price)
        fills = []
        while bids and asks and bids[0].price >= asks[0].price:
            maker = asks[0] if taker.side == "BID" else bids[0]
            fills.append(Fill(bids[0].id, asks[0].id, maker.price, min(taker.quantity, maker.quantity)))
            for side in (bids, asks):
                side[0].quantity -= fills[-1].quantity
                if not side[0].quantity:
                    del side[0]
        self.state.fills += fills
        return fills

    def query(self, query: None) -> list[Fill]:
        return self.state.fills


ORDERS = (
    Order(1, "ASK", 300_000, 10, "alice"),
    Order(2, "ASK", 301_000, 5, "alice"),
    Order(3, "BID", 299_000, 8, "bob"),
    Order(4, "BID", 300_500, 15, "bob"),
)


async def main() -> None:
    async with AsyncExitStack() as stack:
        *matchers, alice, bob, observer = await start_members(stack)

        groups = [await matcher.join(Book(), key="secret") for matcher in matchers]
        print("waiting for matching engine group to come online...")
        for group in groups:
            await group.when().online()
        print("matching engine online, leader:", await groups[0].when().leader())

        traders = {"alice": alice.streams.produce(Order), "bob": bob.streams.produce(Order)}
        orders, fills = matchers[0].streams.consume(Order), matchers[0].streams.produce(Fill)
        observed = observer.streams.consume(Fill)
        await orders.when().subscribed().minimum_of(2)
        await observed.when().subscribed()
        print("matcher subscribed to both trader order streams")

        print("submitting orders...")
        for order in ORDERS:
            await traders[order.trader].send(order)
            received = await anext(orders)
            print("received order:", received)
            for fill in await groups[0].execute(received):
                await fills.send(fill)

        strong = await groups[0].query(None, Consistency.STRONG)
        print(len(strong.value), "fills produced:")
        for _ in strong.value:
            print(" ", await anext(observed))

        follower = next(n for n, name in enumerate(NAMES) if name != groups[0].leader)
        await groups[follower].when().committed().reaches(groups[0].committed)
        weak = await groups[follower].query(None, Consistency.WEAK)
        verdict = "consistent" if weak.value == strong.value else "NOT consistent"
        print(f"follower {NAMES[follower]} sees {len(weak.value)} fills ({verdict} with leader)")
    print("orderbook example complete")


if __name__ == "__main__":
    asyncio.run(main())
