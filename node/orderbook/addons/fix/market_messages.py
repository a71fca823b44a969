"""The requests and the messages of market data. This module has no I/O and no clock.

A level is identified by its pair, side and price. An incremental refresh has the trades and the net changes of one or
more whole log entries, so a client's book is never in a state that the group did not have.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Container, Iterator, Mapping
from dataclasses import dataclass, field

from orderbook.addons.fix.codec import SOH, Message, compose, timestamp
from orderbook.addons.fix.fields import BOOLEAN, CHARACTER, COUNT, INTEGER, Layout, Table
from orderbook.book import EventKind, Fill, Side
from orderbook.book.messages.levels import level_changes
from orderbook.client.pairs import Pair
from orderbook.protocol.market_data import BookDelta, Depth, LoggedEvent

TABLE = Table(
    {263: CHARACTER, 264: INTEGER, 265: COUNT, 266: BOOLEAN, 269: CHARACTER, 559: COUNT},
    {
        "x": Layout((320, 559), (55, 263)),
        "V": Layout((262, 263, 264, 267, 146), (265, 266), {267: (269,), 146: (55,)}),
    },
)
SNAPSHOT, SUBSCRIBE, UNSUBSCRIBE = "012"  # SubscriptionRequestType
HALTED, TRADING, DELISTED = 2, 3, 18  # SecurityTradingStatus
MAX_DEPTH = 100
MAX_PAIRS = 100  # of a request
MAX_SUBSCRIPTIONS = 200  # of a connection; each pair of a request counts

_ENTRY_TYPES = {Side.BID: "0", Side.ASK: "1"}
_TRADE = "2"
_FILL = EventKind.FILL  # a lookup in an enum is slow

Levels = dict[tuple[Side, int], tuple[int, int]]  # (side, price): (quantity, orders)
Entry = tuple[str, str]  # MDEntryType, and all fields


def security_list(request: Message, pairs: Mapping[str, Pair]) -> str:
    """Answer a SecurityListRequest. FIX 4.4 has no field for the tick, so it is in Text."""
    ids: list[tuple[int, object]] = [(320, request[320]), (322, request[320])]
    wanted = {4: list(pairs), 0: request.all(55)}.get(int(request[559]))
    if wanted is None or request.get(263, SNAPSHOT) != SNAPSHOT:
        return compose("y", [*ids, (560, 1)])
    found = [pairs[name] for name in wanted if name in pairs and not pairs[name].delisted]
    if not found:
        return compose("y", [*ids, (560, 2)])
    fields = [*ids, (560, 0), (393, len(found)), (893, "Y"), (146, len(found))]
    for pair in found:
        smallest = pair.min_quantity or pair.lot.size
        fields += [(55, pair.name), (561, pair.lot.text(1)), (562, f"{smallest:f}"), (58, f"tick={pair.tick.text(1)}")]
    return compose("y", fields)


def rejection(request: Message, pairs: Container[str], ids: list[str]) -> str | None:
    """Return a MarketDataRequestReject, or None for a valid request. ``ids`` has the MDReqID of each subscription."""
    kind, names = request[263], set(request.all(55))
    if kind == UNSUBSCRIBE:
        return None if request[262] in ids else compose("Y", [(262, request[262]), (58, "unknown MDReqID")])
    types = set(request.all(269))
    unknown = sorted(name for name in names if name not in pairs)
    is_new = kind == SUBSCRIBE
    for reason, applies, text in (
        (4, kind not in (SNAPSHOT, SUBSCRIBE), "SubscriptionRequestType must be 0, 1 or 2"),
        (1, request[262] in ids, "a subscription has this MDReqID"),
        (5, not 0 <= int(request[264]) <= MAX_DEPTH, f"MarketDepth must be 1 to {MAX_DEPTH}, or 0 for all levels"),
        (6, is_new and int(request.get(265, "1")) != 1, "MDUpdateType must be 1 (incremental refresh)"),
        (7, request.get(266) == "N", "AggregatedBook must be Y"),
        (8, not types or not types <= {"0", "1", _TRADE}, "MDEntryType must be 0 (bid), 1 (offer) or 2 (trade)"),
        (2, len(names) > MAX_PAIRS, f"a request may have at most {MAX_PAIRS} symbols"),
        (2, is_new and len(ids) + len(names) > MAX_SUBSCRIPTIONS, f"the limit is {MAX_SUBSCRIPTIONS} subscriptions"),
        (0, unknown or not names, f"unknown symbol: {', '.join(unknown) or 'none is given'}"),
    ):
        if applies:
            return compose("Y", [(262, request[262]), (281, reason), (58, text)])
    return None


@dataclass(slots=True)
class Subscription:
    """One pair of a request, and what the client was sent. ``shown`` is used only with a limited ``depth``."""

    id: str
    pair: str
    depth: int
    types: frozenset[str]
    shown: Levels = field(default_factory=dict)
    status: int = TRADING


class Books:
    """The levels of all pairs, and the trades and changes since the last ``clear``."""

    def __init__(self, depth: Depth, pairs: Mapping[str, Pair]) -> None:
        self.pairs = pairs
        self._depth = depth
        self._before: defaultdict[str, Levels] = defaultdict(dict)  # the levels that events have touched
        self._fills: defaultdict[str, list[LoggedEvent]] = defaultdict(list)
        self._entries: dict[tuple[str, int], tuple[list[Entry], Levels]] = {}  # by pair and depth

    @property
    def has_changes(self) -> bool:
        return bool(self._before)

    def apply(self, entry: list[LoggedEvent]) -> None:
        for event in entry:
            if changes := level_changes(event.fields):
                for pair, side, price, _, _ in changes:
                    self._before[pair].setdefault((side, price), self._depth.level(pair, side, price))
                self._depth.apply(BookDelta(event.sequence, 0, list(changes)))
                if event.fields[0] == _FILL:
                    self._fills[changes[0].pair].append(event)

    def clear(self) -> None:
        """Call this when each subscription has got its ``refresh``."""
        for each in (self._before, self._fills, self._entries):
            each.clear()

    def snapshot(self, subscription: Subscription) -> str:
        """Return a MarketDataSnapshotFullRefresh. It includes the changes that were not cleared."""
        pair, levels = self.pairs[subscription.pair], self._levels(subscription)
        subscription.shown = levels if subscription.depth else {}
        entries = [
            f"269={_ENTRY_TYPES[side]}{SOH}270={pair.tick.text(price)}{SOH}{_size(pair, *level)}"
            for (side, price), level in levels.items()
            if _ENTRY_TYPES[side] in subscription.types
        ]
        return compose("W", [(262, subscription.id), (55, pair.name), (268, len(entries))]) + "".join(entries)

    def refresh(self, subscription: Subscription) -> str | None:
        """Return a MarketDataIncrementalRefresh, or None if the changes do not concern the subscription."""
        if subscription.pair not in self._before:
            return None
        if (view := (subscription.pair, subscription.depth)) not in self._entries:
            self._entries[view] = self._changes(subscription)
        entries, subscription.shown = self._entries[view]
        wanted = [fields for type, fields in entries if type in subscription.types]
        return compose("X", [(262, subscription.id), (268, len(wanted))]) + "".join(wanted) if wanted else None

    def status(self, subscription: Subscription) -> str | None:
        """Return a SecurityStatus, or None if the client has the present one."""
        pair, known = self.pairs[subscription.pair], subscription.status
        subscription.status = status = DELISTED if pair.delisted else HALTED if pair.halted else TRADING
        return None if status == known else compose("f", [(55, pair.name), (325, "Y"), (326, status)])

    def _levels(self, subscription: Subscription) -> Levels:
        return {
            (side, price): (quantity, orders)
            for side in Side
            for price, quantity, orders in self._depth.side(subscription.pair, side, subscription.depth or None)
        }

    def _changes(self, subscription: Subscription) -> tuple[list[Entry], Levels]:
        pair = self.pairs[subscription.pair]
        trades = [_trade(pair, fill) for event in self._fills[pair.name] if isinstance(fill := event.typed, Fill)]
        if subscription.depth:
            after = self._levels(subscription)
            return [*trades, *_differences(pair, subscription.shown, after)], after
        touched = self._before[pair.name]
        before = {key: level for key, level in touched.items() if level[1]}
        after = {key: level for key in touched if (level := self._depth.level(pair.name, *key))[1]}
        return [*trades, *_differences(pair, before, after)], {}


def _differences(pair: Pair, before: Levels, after: Levels) -> Iterator[Entry]:
    """Yield deletions first, so that a client's book never crosses or exceeds its depth."""
    changes = [(2, key, "") for key in before if key not in after]
    changes += [(int(key in before), key, _size(pair, *now)) for key, now in after.items() if now != before.get(key)]
    for action, (side, price), size in changes:
        type = _ENTRY_TYPES[side]
        yield type, f"279={action}{SOH}269={type}{SOH}55={pair.name}{SOH}270={pair.tick.text(price)}{SOH}{size}"


def _size(pair: Pair, quantity: int, orders: int) -> str:
    return f"271={pair.lot.text(quantity)}{SOH}346={orders}{SOH}"


def _trade(pair: Pair, fill: Fill[int]) -> Entry:
    """FIX 4.4 has no field for the side of the taker, so it is in Text."""
    date, time = timestamp(fill.time_ms).split("-")
    return _TRADE, (
        f"279=0{SOH}269={_TRADE}{SOH}278={fill.trade_id}{SOH}55={pair.name}{SOH}270={pair.tick.text(fill.price)}{SOH}"
        f"271={pair.lot.text(fill.quantity)}{SOH}272={date}{SOH}273={time}{SOH}"
        f"58={'buy' if fill.taker_side is Side.BID else 'sell'}{SOH}"
    )
