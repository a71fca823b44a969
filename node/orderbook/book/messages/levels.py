"""Compute the price levels of a book (level 2 market data) from its events."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from orderbook.book.messages import constants as c
from orderbook.book.messages.enums import Side, by_code
from orderbook.book.messages.events import PairDefined
from orderbook.book.messages.raw_events import KIND, NOT_RESTING_REASONS, position_of
from raftgroup.state_machine import RawEvent

_SIDES = by_code(Side)
_PAIR, _IS_NEW, _REVISION = (position_of(PairDefined, name) for name in ("pair", "is_new", "revision"))


class LevelChange(NamedTuple):
    """The amounts to add to a level. A level is removed when its quantity becomes 0."""

    pair: str
    side: Side
    price: int
    quantity: int
    orders: int


def level_changes(event: RawEvent) -> tuple[LevelChange, ...]:
    """Return the changes that an event makes to the levels of its pair."""
    kind = event[KIND]
    if kind == c.ACCEPTED:
        _, _, _, pair, side, price, _, resting, *_ = event
        return (LevelChange(pair, _SIDES[side], price, resting, 1),) if resting else ()
    if kind == c.FILL:
        _, _, _, _, pair, price, quantity, taker_side, bid_open, ask_open, *_ = event
        maker_open = ask_open if taker_side == c.BID else bid_open
        maker_side = c.ASK if taker_side == c.BID else c.BID
        return (LevelChange(pair, _SIDES[maker_side], price, -quantity, 0 if maker_open else -1),)
    if kind == c.CANCELLED:
        _, _, _, pair, side, price, quantity, open, _, reason, *_ = event
        if reason in NOT_RESTING_REASONS:
            return ()
        return (LevelChange(pair, _SIDES[side], price, -quantity, 0 if open else -1),)
    if kind == c.EXPIRED:
        _, _, _, pair, side, price, quantity, *_ = event
        return (LevelChange(pair, _SIDES[side], price, -quantity, -1),)
    if kind == c.CONTINUED:
        _, _, _, pair, side, price, _, _, resting, *_ = event
        return (LevelChange(pair, _SIDES[side], price, resting, 1),) if resting else ()
    if kind == c.AMENDED:
        _, _, _, pair, side, price, _, _, resting, _, old_price, _, old_open, *_ = event
        gone = LevelChange(pair, _SIDES[side], old_price, -old_open, -1)
        return (gone, LevelChange(pair, _SIDES[side], price, resting, 1)) if resting else (gone,)
    return ()


def new_revisions(events: Iterable[RawEvent]) -> dict[str, int]:
    """Return the pairs that these events list with a revision above 0. Their later levels count in its steps."""
    definitions = (event for event in events if event[KIND] == c.PAIR_DEFINED and len(event) > _REVISION)
    return {event[_PAIR]: event[_REVISION] for event in definitions if event[_IS_NEW]}


class LevelBook:
    """The levels of any number of pairs, computed from events."""

    def __init__(self) -> None:
        self.levels: dict[tuple[str, Side, int], tuple[int, int]] = {}  # (pair, side, price) -> (quantity, orders)

    def follow(self, event: RawEvent) -> None:
        for pair, side, price, quantity, orders in level_changes(event):
            key = (pair, side, price)
            had_quantity, had_orders = self.levels.get(key, (0, 0))
            if had_orders + orders:
                self.levels[key] = (had_quantity + quantity, had_orders + orders)
            else:
                self.levels.pop(key, None)

    def side(self, pair: str, side: Side) -> list[tuple[int, int, int]]:
        """Return (price, quantity, orders) for each level, best first."""
        rows = [(price, *row) for (name, at, price), row in self.levels.items() if name == pair and at == side]
        return sorted(rows, reverse=side == Side.BID)
