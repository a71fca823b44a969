"""``orderbook watch``: show the price levels and trades of a pair and the state of its group, live."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import asdict
from typing import Annotated, Any

import typer
from rich.console import Console, RenderableType

from orderbook.book import Fill, Fills, Side
from orderbook.cli.framework.connection import DEFAULT_NODES, EXIT_REJECTED, Nodes, Timeout, run, used_credentials
from orderbook.cli.framework.options import PairArgument
from orderbook.cli.framework.tables import print_json, printable, time_of
from orderbook.cli.watch.group_view import GroupView
from orderbook.cli.watch.market_view import Item, MarketView, Trade
from orderbook.cli.watch.screen import MarketScreen, can_draw, keep_drawn
from orderbook.client.async_client import AsyncClient
from orderbook.client.errors import Unreachable
from orderbook.client.transport.feed import Feed
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import FeedBroken, SubscriptionRejected
from raftgroup.lowlevel.client import GroupError

EARLIER_TRADES = 100
POLL_SECONDS = 0.5  # between two requests for a node's status
ANSWER_SECONDS = 1.0


def watch(
    pair: PairArgument,
    depth: Annotated[int, typer.Option(help="Price levels per side.", min=1, max=100)] = 10,
    seconds: Annotated[float | None, typer.Option(help="Duration; by default until Ctrl-C.", min=0)] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: Annotated[
        bool, typer.Option("--json", help="Print one JSON object per fill, book change and leader change.")
    ] = False,
) -> None:
    """Show the order book, the trades and the leader, live.

    If the output is not a terminal, print one line for each trade, change of the best price and change of the leader.

    If a node fails, the command continues with another one. Without a terminal, it exits after --timeout if
    no node is available.

    Exit codes: 0 done, 1 rejected, 2 unknown pair or invalid arguments, 3 unavailable.

    Example: orderbook watch ETH/USDC --depth 8
    """

    async def job(client: AsyncClient) -> None:
        found = await client.pair(pair, consistency="weak")
        await client.status()  # finds the other nodes of a local group
        watcher = Watcher(client, MarketView(found, depth), timeout)
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await watcher.run(as_json=as_json)

    try:
        run(node, job, timeout=timeout, as_json=as_json)
    except SubscriptionRejected as error:
        typer.echo(f"Error: {error}", err=True)
        raise typer.Exit(EXIT_REJECTED) from error
    except KeyboardInterrupt:
        pass


class Watcher:
    """Follows the book and the fills of a pair, and the status of each node."""

    def __init__(self, client: AsyncClient, market: MarketView, timeout: float) -> None:
        self._client = client
        self._timeout = timeout
        self._market = market
        self._group = GroupView()
        self._screen = MarketScreen(market, self._group)
        self._changed = asyncio.Event()
        self._on_item: Callable[[Item], None] = lambda _item: None
        self._on_leader: Callable[[], None] = lambda: None
        self._on_live: Callable[[bool], None] = lambda _live: None
        self._feeds = [client.open_feed(kind, market.pair) for kind in (FeedKind.BOOK, FeedKind.FILLS)]

    async def run(self, *, as_json: bool) -> None:
        """Show all changes until this task is cancelled. Raises SubscriptionRejected, and Unavailable with lines."""
        console = Console()
        jobs: list[Coroutine[Any, Any, None]] = [self._follow(feed) for feed in self._feeds]
        jobs += [self._follow_node(address) for address in self._client.nodes]
        if as_json or not can_draw(console):
            lines = JsonLines(self._market, self._group) if as_json else PlainLines(self._market, self._group)
            self._on_item, self._on_leader, self._on_live = lines.item, lines.leader, lines.live
            jobs.append(self._follow_connections())
        else:
            jobs += [self._earlier_trades(), keep_drawn(console, self._draw, self._changed)]
        tasks = [asyncio.create_task(job) for job in jobs]
        try:
            while not (done := next((task for task in tasks if task.done() and task.exception() is not None), None)):
                running = [task for task in tasks if not task.done()]
                await asyncio.wait(running, return_when=asyncio.FIRST_COMPLETED)
            await done
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    async def _follow(self, feed: Feed[Any]) -> None:
        while True:
            try:
                item = await anext(feed)
            except FeedBroken as error:
                item = error
            await self._read_new_steps(item)
            self._market.update(item, self._now_ms())
            self._on_item(item)
            self._changed.set()

    async def _read_new_steps(self, item: Item) -> None:
        if self._market.lacks_steps(item):
            self._market.listed = await self._client.pair(self._market.pair)

    async def _follow_connections(self) -> None:
        """Report when no node serves the feeds for a second, and when one does again. Raises Unavailable."""
        now = time.monotonic
        timeout = max(self._timeout, ANSWER_SECONDS)  # leave time to connect to another node
        reported, served_at = True, now()
        while True:
            live = all(feed.live for feed in self._feeds)
            if live:
                served_at = now()
            unserved = now() - served_at
            if live != reported and (live or unserved >= ANSWER_SECONDS):
                reported = live
                self._on_live(live)
            if unserved >= timeout:
                raise Unreachable(dict.fromkeys(self._client.nodes, "no connection to its streams"), "")
            await asyncio.sleep(POLL_SECONDS)

    async def _follow_node(self, address: str) -> None:
        credentials = used_credentials()
        async with AsyncClient(address, credentials=credentials, attempt_timeout=ANSWER_SECONDS, timeout=0) as client:
            while True:
                try:
                    answer = await client.request("GET", "/v1/group")
                except GroupError:
                    answer = None
                if self._group.update(address, answer, self._now_ms()):
                    self._on_leader()
                self._changed.set()
                await asyncio.sleep(POLL_SECONDS)

    async def _earlier_trades(self) -> None:
        """Add trades from before the feed began. The read is consistent, so that none is missing in between."""
        await self._feeds[1].when().subscribed()
        try:
            fills = await self._client.query(Fills(self._market.pair))
            for fill in fills[-1:]:
                await self._read_new_steps(fill)
        except GroupError as error:
            self._market.note(f"earlier trades are not available: {printable(str(error))}", self._now_ms())
        else:
            self._market.add_earlier_trades(map(Trade.of, reversed(fills[-EARLIER_TRADES:])))
        self._changed.set()

    def _draw(self, console: Console) -> RenderableType:
        now = self._now_ms()
        self._market.set_connected(all(feed.live for feed in self._feeds), now)
        return self._screen.draw(console, self._feeds[0].address, now)

    def _now_ms(self) -> int:
        return self._client.time_ms()


class JsonLines:
    """Prints each change as a JSON object. Prices and quantities are decimals."""

    def __init__(self, market: MarketView, group: GroupView) -> None:
        self._market = market
        self._group = group

    def item(self, item: Item) -> None:
        print_json(self._document(item))

    def leader(self) -> None:
        leadership = self._group.leadership
        assert leadership is not None
        print_json({"leader": leadership._asdict()})

    def live(self, live: bool) -> None:
        print_json({"live": live})

    def _document(self, item: Item) -> dict[str, Any]:
        market = self._market
        if isinstance(item, Fill):
            names = "quantity", "bid_open", "ask_open"
            own = {name: market.quantity(getattr(item, name), item.revision) for name in names}
            own["price"] = market.price(item.price, item.revision)
            public = {name: value for name, value in asdict(item).items() if not name.endswith("_trader")}
            return {"fill": public | own}
        if isinstance(item, FeedBroken):
            return {"broken": str(item)}
        rows = {}
        for name, side in (("bids", Side.BID), ("asks", Side.ASK)):
            levels = market.levels(side, 0)
            rows[name] = [[market.price(one.price), market.quantity(one.quantity), one.orders] for one in levels]
        return {"book": {"sequence": item.sequence, **rows}}


class PlainLines:
    """Prints trades, changes of the best prices, and leader changes."""

    def __init__(self, market: MarketView, group: GroupView) -> None:
        self._market = market
        self._group = group
        self._best: str | None = None

    def item(self, item: Item) -> None:
        market = self._market
        if isinstance(item, Fill):
            action = "buys" if item.taker_side == Side.BID else "sells"
            amount = f"{market.quantity(item.quantity, item.revision)} at {market.price(item.price, item.revision)}"
            typer.echo(f"{time_of(item.time_ms)} trade: taker {action} {amount}")
        elif isinstance(item, FeedBroken):
            typer.echo(f"interrupted: {item}")
        else:
            bid, ask = ("none" if price is None else market.price(price) for price in self._market.best)
            best = f"best: bid {bid}, ask {ask}"
            if best != self._best:
                self._best = best
                typer.echo(best)

    def leader(self) -> None:
        typer.echo(printable(str(self._group.leadership)))

    def live(self, live: bool) -> None:
        typer.echo("connected" if live else "disconnected: no node is available")
