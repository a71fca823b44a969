"""User data streams: execution reports and balances. All subscribers of a trader share one feed of its events."""

from __future__ import annotations

import asyncio
import logging

from orderbook.addons.binance.account import balances_of
from orderbook.addons.binance.errors import unavailable
from orderbook.addons.binance.key_checks import require_right
from orderbook.addons.binance.reports import (
    OrdersById,
    execution_report,
    forgotten_partner,
    is_open,
    list_status,
    order_of,
)
from orderbook.addons.binance.streams import Streams, Subscriber
from orderbook.addons.binance.symbols import Symbol
from orderbook.addons.binance.venue import Venue
from orderbook.addons.gateway.keys import ApiKey
from orderbook.book import (
    Balances,
    Event,
    Execution,
    FindOrder,
    Rejected,
    Report,
    Transferred,
    TransferStatus,
    TransferType,
)
from orderbook.book.messages.raw_events import traders_of
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import FeedBroken, SubscriptionRejected
from raftgroup.lowlevel.client import GroupError, Unavailable

BALANCE_SECONDS = 0.05  # between two reads of a trader's balances
_RETRY_SECONDS = 1.0
logger = logging.getLogger("orderbook.gateway")


class UserData:
    def __init__(self, venue: Venue) -> None:
        self._venue = venue
        self._streams = Streams()  # named after their traders
        self._followers: dict[str, _Follower] = {}

    async def subscribe(self, key: ApiKey, subscriber: Subscriber) -> None:
        """Return when the subscriber is certain to receive the events of all later requests. Raises SpotError."""
        require_right(key, "read")
        subscriber.socket.authenticate(key)
        if key.trader not in self._followers:
            self._followers[key.trader] = _Follower(self._venue, self._streams, key.trader)
        follower = self._followers[key.trader]
        follower.users += 1
        try:
            async with asyncio.timeout(self._venue.timeout):
                await follower.is_subscribed.wait()
        except TimeoutError as error:
            self._release(key.trader)
            raise unavailable("no node serves the trader's events") from error
        self._streams.subscribe(key.trader, subscriber)

    def unsubscribe(self, trader: str, subscriber: Subscriber) -> None:
        self._streams.unsubscribe(trader, subscriber)
        self._release(trader)

    def _release(self, trader: str) -> None:
        self._followers[trader].users -= 1
        if not self._followers[trader].users:
            self._followers.pop(trader).task.cancel()


class _Follower:
    """Publishes the events of a trader. The group has no events for balances, so they are read after each change."""

    def __init__(self, venue: Venue, streams: Streams, trader: str) -> None:
        self.users = 0
        self.is_subscribed = asyncio.Event()
        self._venue = venue
        self._streams = streams
        self._trader = trader
        self._linked: OrdersById = {}  # the last states of the orders of unfinished lists
        self._changed_assets: set[str] = set()
        self._has_changes = asyncio.Event()
        self._time_ms = 0  # log time of the last event
        self.task = venue.runtime.spawn(self._run(), "user data")

    async def _run(self) -> None:
        while True:
            try:
                async with asyncio.TaskGroup() as tasks:
                    tasks.create_task(self._follow_events())
                    tasks.create_task(self._follow_balances())
            except* (GroupError, FeedBroken, SubscriptionRejected) as errors:
                logger.warning("user data of %s was interrupted: %s", self._trader, errors.exceptions[0])
            self.is_subscribed.clear()
            self._linked.clear()
            self._streams.disconnect(self._trader, "user data was interrupted")
            await asyncio.sleep(_RETRY_SECONDS)

    async def _follow_events(self) -> None:
        async with self._venue.client(self._trader).open_feed(FeedKind.EVENTS) as feed:
            await feed.when().subscribed()
            self.is_subscribed.set()
            async for event in feed:
                if self._trader in traders_of(event.fields):  # the feed also has the public events of others
                    self._time_ms = event.time_ms or 0
                    await self._publish(event.typed)

    async def _publish(self, event: Event[int]) -> None:
        is_repeat = getattr(event, "execution", None) in (Execution.DUPLICATE, Execution.STATUS)
        if isinstance(event, Rejected) or is_repeat or not getattr(event, "is_new", True):
            return
        pair = getattr(event, "pair", None)
        if not self._venue.symbols.includes(pair, getattr(event, "revision", 0), getattr(event, "asset", None)):
            await self._venue.load_symbols()  # this feed is ahead of the market's
        symbols = self._venue.symbols
        if isinstance(event, Transferred):
            if change := _change_of_free(event):
                update = {"e": "balanceUpdate", "a": event.asset, "d": symbols.units[event.asset].text(change)}
                self._streams.publish(self._trader, update | {"E": event.time_ms, "T": event.time_ms})
            self._changed(event.asset)
        elif pair:
            if isinstance(event, Report) and pair in symbols.by_pair:
                self._streams.publish(self._trader, execution_report(symbols.by_pair[pair], event))
                if event.linked_order_id:
                    await self._publish_list(symbols.by_pair[pair], event)
            self._changed(*pair.split("/"))

    async def _publish_list(self, symbol: Symbol, report: Report[int]) -> None:
        """Publish the status of a list after the second of its orders has begun or ended."""
        order = self._linked[report.order_id] = order_of(report)
        other = self._linked.get(report.linked_order_id)
        if other is None and not is_open(order):  # the list is older than the subscription
            found = await self._venue.client(self._trader).query(FindOrder(report.linked_order_id, self._trader))
            if found is None:  # it ended so long ago that it is no longer kept
                other = forgotten_partner(order)
            elif not is_open(found) and found.updated_ms < order.updated_ms:  # otherwise its report follows
                other = found
        if other is None:
            return
        is_done = not is_open(order) and not is_open(other)
        if is_done or report.execution is Execution.NEW:
            self._streams.publish(self._trader, list_status(symbol, [order, other]))
        if is_done:
            del self._linked[order.id]
            self._linked.pop(other.id, None)

    def _changed(self, *assets: str) -> None:
        self._changed_assets.update(assets)
        self._has_changes.set()

    async def _follow_balances(self) -> None:
        while await self._has_changes.wait():
            self._has_changes.clear()
            assets, self._changed_assets = self._changed_assets, set()
            try:
                account = await self._venue.read(Balances(self._trader), self._trader)
            except Unavailable as error:
                logger.warning("no balances of %s; retrying: %s", self._trader, error)
                self._changed(*assets)
            else:
                balances = balances_of(account, self._venue.symbols.units)
                rows = [
                    {"a": asset, "f": free, "l": held} for asset, (free, held) in balances.items() if asset in assets
                ]
                now = self._time_ms
                self._streams.publish(self._trader, {"e": "outboundAccountPosition", "E": now, "u": now, "B": rows})
            await asyncio.sleep(BALANCE_SECONDS)


def _change_of_free(event: Transferred[int]) -> int:
    """As at Binance, a withdrawal leaves the free balance with its request, and returns to it if it is voided."""
    if event.type is TransferType.WITHDRAWAL and event.status is TransferStatus.SETTLED:
        return 0
    return event.amount if event.is_credit or event.status is TransferStatus.VOIDED else -event.amount
