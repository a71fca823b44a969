"""Rebuilds the displayed book from public events, and checks that they contain nothing private."""

from __future__ import annotations

from typing import Any

from orderbook.book import CancelReason, EventKind, OrderStatus, SelfTrade, Side, typed
from orderbook.book.messages.raw_events import public
from raftgroup.state_machine import RawEvent

OF_ORDERS = {EventKind[name] for name in ("ACCEPTED", "AMENDED", "CONTINUED", "CANCELLED")}
OF_THE_VENUE = {
    EventKind[name]
    for name in (
        "PAIR_DEFINED", "PAIR_CHANGED", "HALTED", "RESUMED", "KILLED", "CONFIGURED", "ACCOUNTS_ENABLED",
        "ASSET_DEFINED", "TAKEN_OVER", "TAKEOVER_RESUMED", "PAIR_DELISTED",
    )
}  # fmt: skip
PUBLIC_REASONS = {CancelReason[name] for name in ("REQUESTED", "TRADING_HALTED")}
QUANTITIES = ("quantity", "open", "resting", "old_quantity", "old_open")


class MarketData:
    def __init__(self) -> None:
        self.orders: dict[int, list[Any]] = {}  # by id: pair, side, price, quantity; each level is in its order
        self._reports: dict[int, Any] = {}  # the last private report of each open order

    def follow(self, events: list[RawEvent]) -> None:
        for event, following in zip(events, [*events[1:], None], strict=False):
            if event[0] == EventKind.ACCEPTED:
                self._reports.pop(event[2], None)
                if following and following[:2] == (EventKind.REPORT, event[1]):
                    self._reports[event[2]] = typed(following, (0, 0))
            elif event[0] == EventKind.REPORT and typed(event, (0, 0)).status == OrderStatus.OPEN:
                self._reports[event[2]] = typed(event, (0, 0))
            if (published := public(event)) is not None:
                self._check_privacy(typed(published, (0, 0)), typed(event, (0, 0)))
                self._apply(typed(published, (0, 0)))

    def _check_privacy(self, event: Any, original: Any) -> None:
        assert getattr(event, "revision", 0) == getattr(original, "revision", 0), event
        if event.kind in OF_THE_VENUE:
            assert not getattr(original, "trader", ""), event
        elif event.kind == EventKind.FILL:
            assert event.bid_trader == event.ask_trader == "", event
            self._check_order(event.bid_order_id, event.bid_open)
            self._check_order(event.ask_order_id, event.ask_open)
        else:
            assert event.kind in OF_ORDERS and not event.trader, event
            assert event.kind != EventKind.CANCELLED or (event.reason in PUBLIC_REASONS and event.quantity), event
            if event.kind == EventKind.ACCEPTED:
                assert (event.expires, event.post_only, event.self_trade) == (0, False, SelfTrade.ALLOW), event
            if event.kind != EventKind.CONTINUED:  # a fill-or-kill order can make the next part larger
                self._check_order(event.order_id, max(getattr(event, name, 0) for name in QUANTITIES))

    def _check_order(self, id: int, quantity: int) -> None:
        if report := self._reports.get(id):
            assert report.status != OrderStatus.WAITING, f"market data shows a waiting stop: {report}"
            assert not report.display or quantity <= report.display, f"market data shows hidden quantity: {report}"

    def _apply(self, event: Any) -> None:
        if event.kind == EventKind.FILL:
            self._reduce(event.ask_order_id if event.taker_side == Side.BID else event.bid_order_id, event.quantity)
        elif event.kind == EventKind.CANCELLED:
            self._reduce(event.order_id, event.quantity)
        elif event.kind in OF_ORDERS:
            if event.kind == EventKind.AMENDED and not event.kept_place:
                del self.orders[event.order_id]
            if event.resting:
                self.orders[event.order_id] = [event.pair, event.side, event.price, event.resting]

    def _reduce(self, id: int, quantity: int) -> None:
        self.orders[id][-1] -= quantity
        if not self.orders[id][-1]:
            del self.orders[id]
