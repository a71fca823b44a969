"""``orderbook demo``: run the tutorial on three real nodes, and then kill the leader.

The output reports what happened: orders and fills are printed when the observer's streams deliver them, and the states
of nodes are compared before they are called equal.
"""

from __future__ import annotations

import asyncio
import secrets
import tempfile
from collections.abc import Awaitable
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Annotated, Any, TypeVar

import typer

from orderbook.book import CommandResult, Fill, Order, PlaceOrder, Side
from orderbook.book.messages.events import Accepted
from orderbook.cli.framework.connection import EXIT_REJECTED
from orderbook.cli.framework.program import own_name
from orderbook.cli.run.local import note_interpreted_engine, only_group_in
from orderbook.client.async_client import AsyncClient
from orderbook.client.transport.feed import Feed
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import LoggedEvent
from orderbook.server.local_group import LocalGroup, NodeDied, NodeProcess
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.lowlevel.client import GroupError

PAIR = "ETH/USDC"
NODES = 3
WAIT_SECONDS = 60.0

T = TypeVar("T")


class DemoFailed(Exception):
    """A result differs from the expected one."""


def demo(
    directory: Annotated[
        Path | None,
        typer.Option("--dir", metavar="DIR", help="Directory for logs and data; by default a temporary one."),
    ] = None,
    auth: Annotated[
        str, typer.Option(metavar="none", help="Only none is possible: every client is an admin.")
    ] = "none",
) -> None:
    """Show three nodes that match orders and survive the loss of their leader.

    Exit codes: 0 succeeded, 1 failed.

    Example: orderbook demo --auth none
    """
    if auth != "none":
        raise typer.BadParameter("tokens are not supported here; use --auth none")
    note_interpreted_engine()
    with tempfile.TemporaryDirectory(prefix="orderbook-demo-", dir=Path.cwd()) as temporary:
        directory = directory or Path(temporary)
        try:
            with only_group_in(directory):
                asyncio.run(_run(directory))
        except (DemoFailed, GroupError, NodeDied, TimeoutError, OSError) as error:
            typer.echo(f"Error: {error or type(error).__name__}", err=True)
            raise typer.Exit(EXIT_REJECTED) from error
    typer.echo(f"next, a market with simulated traders and a web page: {own_name()} sandbox")


async def _run(directory: Path) -> None:
    runtime = AsyncioRuntime(_raise)
    group = LocalGroup(runtime, directory, NODES, ["--pair", f"{PAIR}:tick=1:lot=1"])
    async with AsyncExitStack() as stack:
        stack.push_async_callback(group.stop)
        typer.echo("waiting for matching engine group to come online...")
        await group.start({"ORDERBOOK_KEY": secrets.token_hex(16), "ORDERBOOK_LOG": "human"})
        show = Demo(group, stack)
        await show.trade()
        await show.lose_the_leader()


class Demo:
    """Has two traders and an observer, each connected to a different node."""

    def __init__(self, group: LocalGroup, stack: AsyncExitStack) -> None:
        self._group = group
        addresses = group.addresses()
        clients = [AsyncClient(addresses[n:] + addresses[:n], timeout=WAIT_SECONDS) for n in range(NODES)]
        for client in clients:
            stack.push_async_callback(client.close)
        alice, bob, self._observer = clients
        self._traders = {"alice": alice, "bob": bob}
        self._events: Feed[LoggedEvent]
        self._fills: Feed[Fill[int]]

    async def trade(self) -> None:
        """Run the tutorial."""
        leader = await self._leader()
        typer.echo(f"matching engine online, leader: {leader}")
        await self._subscribe()
        typer.echo("matcher subscribed to both trader order streams")
        typer.echo("submitting orders...")
        orders = [
            Order(1, PAIR, Side.ASK, 300_000, 10, "alice"),
            Order(2, PAIR, Side.ASK, 301_000, 5, "alice"),
            Order(3, PAIR, Side.BID, 299_000, 8, "bob"),
            Order(4, PAIR, Side.BID, 300_500, 15, "bob"),
        ]
        produced = 0
        index = 0
        for order in orders:
            outcome = await self._send(order)
            produced += len(outcome.fills)
            index = outcome.sequence[0]
        fills = [await _within(anext(self._fills), "a fill") for _ in range(produced)]
        typer.echo(f"{len(fills)} fills produced:")
        for fill in fills:
            typer.echo(f"  {fill}")
        await self._compare_a_follower(leader, index)
        typer.echo("orderbook example complete")

    async def lose_the_leader(self) -> None:
        """Kill the leader, place an order, and start the old leader again."""
        old = self._node(await self._leader())
        typer.echo(f"killing the leader {old.name} (SIGKILL)...")
        began = asyncio.get_running_loop().time()
        await self._group.kill(old)
        outcome = await self._send(Order(5, PAIR, Side.BID, 300_200, 3, "bob"))
        taken = asyncio.get_running_loop().time() - began
        leader = await self._leader()
        if leader == old.name:
            raise DemoFailed(f"{leader} was killed, but the group still reports it as its leader")
        index = outcome.sequence[0]
        typer.echo(f"order agreed on at index {index}, {taken * 1000:.0f} ms after the kill; leader: {leader}")
        typer.echo(f"restarting {old.name}...")
        await self._group.start_node(old)
        hashes = await self._agreed(index)
        typer.echo(f"{old.name} is back and caught up at index {hashes.pop('index')}")
        typer.echo(f"state hashes: {', '.join(f'{name} {value}' for name, value in hashes.items())}")
        if len(set(hashes.values())) != 1:
            raise DemoFailed("the state hashes differ")
        typer.echo("all three state hashes are equal")

    # --- steps --------------------------------------------------------------------------------------------------------

    async def _subscribe(self) -> None:
        self._events = self._observer.open_feed(FeedKind.EVENTS, PAIR)
        self._fills = self._observer.open_feed(FeedKind.FILLS, PAIR)
        await self._events.when(WAIT_SECONDS).subscribed()
        await self._fills.when(WAIT_SECONDS).subscribed()

    async def _send(self, order: Order) -> CommandResult[int]:
        """Send an order, print it when the observer has received it, and return its outcome."""
        outcome = await self._traders[order.trader].execute(PlaceOrder(order))
        if outcome.rejected is not None:
            raise DemoFailed(f"{order} was rejected: {outcome.rejected}")
        while True:
            event = (await _within(anext(self._events), f"{order} at the observer")).typed
            if isinstance(event, Accepted):
                seen = Order(event.order_id, event.pair, event.side, event.price, event.quantity, event.trader)
                typer.echo(f"received order: {seen}")
                break
        if seen != order:
            raise DemoFailed(f"the observer received {seen}, not {order}")
        return outcome

    async def _compare_a_follower(self, leader: str, index: int) -> None:
        follower = next(node for node in self._group.nodes if node.name != leader)
        own = (await self._observer.request("GET", "/v1/fills", {"pair": PAIR}))["fills"]
        query: dict[str, Any] = {"pair": PAIR, "consistency": "weak", "min_index": index}
        theirs = (await self._observer.request("GET", "/v1/fills", query, node=_clients(follower)))["fills"]
        result = "consistent" if own == theirs else "NOT consistent"
        typer.echo(f"follower {follower.name} sees {len(theirs)} fills ({result} with leader)")
        if own != theirs:
            raise DemoFailed(f"the fills of {follower.name} and {leader} differ")

    async def _agreed(self, index: int) -> dict[str, Any]:
        """Wait until all nodes have applied the same ``index`` or later. Return it, and the state hash of each node."""
        async with asyncio.timeout(WAIT_SECONDS):
            while True:
                answers = (await self._observer.statuses()).values()
                statuses = [status for status in answers if not isinstance(status, GroupError)]
                applied = {status.applied for status in statuses}
                if len(statuses) == NODES and len(applied) == 1 and min(applied) >= index:
                    hashes = {status.name: status.state_hash for status in sorted(statuses, key=lambda one: one.name)}
                    return {"index": applied.pop(), **hashes}
                await asyncio.sleep(0.05)

    async def _leader(self) -> str:
        name = None
        while name is None:  # a node can lose its leader between the strong read and its answer
            name = (await self._observer.status(consistency="strong")).leader
        return name

    def _node(self, name: str) -> NodeProcess:
        return next(node for node in self._group.nodes if node.name == name)


async def _within(awaitable: Awaitable[T], what: str) -> T:
    try:
        async with asyncio.timeout(WAIT_SECONDS):
            return await awaitable
    except TimeoutError:
        raise DemoFailed(f"timed out after {WAIT_SECONDS:g} s while waiting for {what}") from None


def _clients(node: NodeProcess) -> str | None:
    endpoints = node.endpoints()
    return None if endpoints is None else endpoints.clients


def _raise(error: BaseException) -> None:
    raise error
