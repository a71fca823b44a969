"""A distributed order book: two traders, three matchers and an observer, with real sockets and logs.

    traders --[Order]--> matcher-0 --[Fill]--> observer
                             |
                 matcher-1, matcher-2 (replicas)

Streams only carry the messages. An order takes effect when the matcher executes it in the group.
own_book.py is the same program with its own state machine.
"""

import asyncio
from contextlib import AsyncExitStack
from tempfile import TemporaryDirectory

from orderbook.book import Fill, Fills, Order, OrderBook, PlaceOrder, Side
from raftgroup import Consistency, Network

PAIR = "ETH/USDC"
NAMES = ("matcher-0", "matcher-1", "matcher-2", "alice", "bob", "observer")
ORDERS = (  # prices are in ticks, and quantities in lots
    Order(1, PAIR, Side.ASK, 300_000, 10, "alice"),
    Order(2, PAIR, Side.ASK, 301_000, 5, "alice"),
    Order(3, PAIR, Side.BID, 299_000, 8, "bob"),
    Order(4, PAIR, Side.BID, 300_500, 15, "bob"),
)


async def start_members(stack: AsyncExitStack) -> list[Network]:
    """Start a member for each name. One address is enough for each of them to find all others."""
    data = stack.enter_context(TemporaryDirectory())
    members = [await stack.enter_async_context(Network("tutorial", f"{data}/{name}")) for name in NAMES]
    for member in members[1:]:
        await member.discovery.sync_with(members[0].local.address)
    return members


async def main() -> None:
    async with AsyncExitStack() as stack:
        *matchers, alice, bob, observer = await start_members(stack)

        groups = [await matcher.join(OrderBook([PAIR]), key="secret") for matcher in matchers]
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
            for fill in (await groups[0].execute(PlaceOrder(received))).fills:
                await fills.send(fill)

        strong = await groups[0].query(Fills(), Consistency.STRONG)
        print(len(strong.value), "fills produced:")
        for _ in strong.value:
            print(" ", await anext(observed))

        follower = next(n for n, name in enumerate(NAMES) if name != groups[0].leader)
        await groups[follower].when().committed().reaches(groups[0].committed)
        weak = await groups[follower].query(Fills(), Consistency.WEAK)
        verdict = "consistent" if weak.value == strong.value else "NOT consistent"
        print(f"follower {NAMES[follower]} sees {len(weak.value)} fills ({verdict} with leader)")
    print("orderbook example complete")


if __name__ == "__main__":
    asyncio.run(main())
