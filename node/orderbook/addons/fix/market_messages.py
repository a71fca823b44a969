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
from orderbook.addons.fix.tags import MsgType, Tag, prefixes
from orderbook.book import EventKind, Fill, Side
from orderbook.book.messages.levels import level_changes
from orderbook.client.pairs import Pair
from orderbook.protocol.market_data import BookDelta, Depth, LoggedEvent

TABLE = Table(
    {263: CHARACTER, 264: INTEGER, 265: COUNT, 266: BOOLEAN, 269: CHARACTER, 559: COUNT},
    {
        MsgType.SECURITY_LIST_REQUEST: Layout((320, 559), (55, 263)),
        MsgType.MARKET_DATA_REQUEST: Layout((262, 263, 264, 267, 146), (265, 266), {267: (269,), 146: (55,)}),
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
_ACTION, _TYPE, _ID, _SYMBOL = prefixes(Tag.MD_UPDATE_ACTION, Tag.MD_ENTRY_TYPE, Tag.MD_ENTRY_ID, Tag.SYMBOL)
_PRICE, _SIZE, _ORDERS = prefixes(Tag.MD_ENTRY_PX, Tag.MD_ENTRY_SIZE, Tag.NUMBER_OF_ORDERS)
_DATE, _TIME, _TEXT = prefixes(Tag.MD_ENTRY_DATE, Tag.MD_ENTRY_TIME, Tag.TEXT)

Levels = dict[tuple[Side, int], tuple[int, int]]  # (side, price): (quantity, orders)
Entry = tuple[str, str]  # MDEntryType, and all fields


def security_list(request: Message, pairs: Mapping[str, Pair]) -> str:
    """Answer a SecurityListRequest. FIX 4.4 has no field for the tick, so it is in Text."""
    id = request[Tag.SECURITY_REQ_ID]
    ids: list[tuple[int, object]] = [(Tag.SECURITY_REQ_ID, id), (Tag.SECURITY_RESPONSE_ID, id)]
    wanted = {4: list(pairs), 0: request.all(Tag.SYMBOL)}.get(int(request[Tag.SECURITY_LIST_REQUEST_TYPE]))
    if wanted is None or request.get(Tag.SUBSCRIPTION_REQUEST_TYPE, SNAPSHOT) != SNAPSHOT:
        return compose(MsgType.SECURITY_LIST, [*ids, (Tag.SECURITY_REQUEST_RESULT, 1)])
    found = [pairs[name] for name in wanted if name in pairs and not pairs[name].delisted]
    if not found:
        return compose(MsgType.SECURITY_LIST, [*ids, (Tag.SECURITY_REQUEST_RESULT, 2)])
    fields = [*ids, (Tag.SECURITY_REQUEST_RESULT, 0), (Tag.TOT_NO_RELATED_SYM, len(found))]
    fields += [(Tag.LAST_FRAGMENT, "Y"), (Tag.NO_RELATED_SYM, len(found))]
    for pair in found:
        smallest = pair.min_quantity or pair.lot.size
        fields += [(Tag.SYMBOL, pair.name), (Tag.ROUND_LOT, pair.lot.text(1)), (Tag.MIN_TRADE_VOL, f"{smallest:f}")]
        fields += [(Tag.TEXT, f"tick={pair.tick.text(1)}")]
    return compose(MsgType.SECURITY_LIST, fields)


def rejection(request: Message, pairs: Container[str], ids: list[str]) -> str | None:
    """Return a MarketDataRequestReject, or None for a valid request. ``ids`` has the MDReqID of each subscription."""
    id, kind, names = request[Tag.MD_REQ_ID], request[Tag.SUBSCRIPTION_REQUEST_TYPE], set(request.all(Tag.SYMBOL))
    if kind == UNSUBSCRIBE:
        return None if id in ids else _request_reject(id, None, "unknown MDReqID")
    types, depth = set(request.all(Tag.MD_ENTRY_TYPE)), int(request[Tag.MARKET_DEPTH])
    unknown = sorted(name for name in names if name not in pairs)
    is_new, is_incremental = kind == SUBSCRIBE, int(request.get(Tag.MD_UPDATE_TYPE, "1")) == 1
    for reason, applies, text in (
        ("4", kind not in (SNAPSHOT, SUBSCRIBE), "SubscriptionRequestType must be 0, 1 or 2"),
        ("1", id in ids, "a subscription has this MDReqID"),
        ("5", not 0 <= depth <= MAX_DEPTH, f"MarketDepth must be 1 to {MAX_DEPTH}, or 0 for all levels"),
        ("6", is_new and not is_incremental, "MDUpdateType must be 1 (incremental refresh)"),
        ("7", request.get(Tag.AGGREGATED_BOOK) == "N", "AggregatedBook must be Y"),
        ("8", not types or not types <= {"0", "1", _TRADE}, "MDEntryType must be 0 (bid), 1 (offer) or 2 (trade)"),
        ("2", len(names) > MAX_PAIRS, f"a request may have at most {MAX_PAIRS} symbols"),
        ("2", is_new and len(ids) + len(names) > MAX_SUBSCRIPTIONS, f"the limit is {MAX_SUBSCRIPTIONS} subscriptions"),
        ("0", unknown or not names, f"unknown symbol: {', '.join(unknown) or 'none is given'}"),
    ):
        if applies:
            return _request_reject(id, reason, text)
    return None


def _request_reject(id: str, reason: str | None, text: str) -> str:
    fields = (Tag.MD_REQ_ID, id), (Tag.MD_REQ_REJ_REASON, reason), (Tag.TEXT, text)
    return compose(MsgType.MARKET_DATA_REQUEST_REJECT, fields)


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
            f"{_TYPE}{_ENTRY_TYPES[side]}{SOH}{_PRICE}{pair.tick.text(price)}{SOH}{_size(pair, *level)}"
            for (side, price), level in levels.items()
            if _ENTRY_TYPES[side] in subscription.types
        ]
        head = (Tag.MD_REQ_ID, subscription.id), (Tag.SYMBOL, pair.name), (Tag.NO_MD_ENTRIES, len(entries))
        return compose(MsgType.MARKET_DATA_SNAPSHOT_FULL_REFRESH, head) + "".join(entries)

    def refresh(self, subscription: Subscription) -> str | None:
        """Return a MarketDataIncrementalRefresh, or None if the changes do not concern the subscription."""
        if subscription.pair not in self._before:
            return None
        if (view := (subscription.pair, subscription.depth)) not in self._entries:
            self._entries[view] = self._changes(subscription)
        entries, subscription.shown = self._entries[view]
        wanted = [fields for type, fields in entries if type in subscription.types]
        head = (Tag.MD_REQ_ID, subscription.id), (Tag.NO_MD_ENTRIES, len(wanted))
        return compose(MsgType.MARKET_DATA_INCREMENTAL_REFRESH, head) + "".join(wanted) if wanted else None

    def status(self, subscription: Subscription) -> str | None:
        """Return a SecurityStatus, or None if the client has the present one."""
        pair, known = self.pairs[subscription.pair], subscription.status
        subscription.status = status = DELISTED if pair.delisted else HALTED if pair.halted else TRADING
        fields = (Tag.SYMBOL, pair.name), (Tag.UNSOLICITED_INDICATOR, "Y"), (Tag.SECURITY_TRADING_STATUS, status)
        return None if status == known else compose(MsgType.SECURITY_STATUS, fields)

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
        type, text = _ENTRY_TYPES[side], pair.tick.text(price)
        yield type, f"{_ACTION}{action}{SOH}{_TYPE}{type}{SOH}{_SYMBOL}{pair.name}{SOH}{_PRICE}{text}{SOH}{size}"


def _size(pair: Pair, quantity: int, orders: int) -> str:
    return f"{_SIZE}{pair.lot.text(quantity)}{SOH}{_ORDERS}{orders}{SOH}"


def _trade(pair: Pair, fill: Fill[int]) -> Entry:
    """FIX 4.4 has no field for the side of the taker, so it is in Text."""
    date, time = timestamp(fill.time_ms).split("-")
    return _TRADE, (
        f"{_ACTION}0{SOH}{_TYPE}{_TRADE}{SOH}{_ID}{fill.trade_id}{SOH}{_SYMBOL}{pair.name}{SOH}"
        f"{_PRICE}{pair.tick.text(fill.price)}{SOH}{_SIZE}{pair.lot.text(fill.quantity)}{SOH}"
        f"{_DATE}{date}{SOH}{_TIME}{time}{SOH}{_TEXT}{'buy' if fill.taker_side is Side.BID else 'sell'}{SOH}"
    )
