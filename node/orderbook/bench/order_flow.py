"""Generate orders with the proportions of a busy market. The same seed gives the same orders.

55 % of the commands are new orders that rest a few ticks from the best price, 35 % cancel a resting order, and 10 % are
immediate-or-cancel orders that trade with 1.5 resting orders on average. Pairs and traders are uniformly distributed.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from random import Random

from orderbook.book.messages import constants as c
from orderbook.book.messages.commands import PairSpec, Row
from orderbook.book.messages.events import Fill
from orderbook.book.messages.raw_events import KIND, position_of
from raftgroup.state_machine import RawEvent

MIX = "55 % new, 35 % cancel, 10 % crossing; 10 pairs, 200 traders"
PAIRS = tuple(PairSpec(f"{base}/USD", tick="0.01", lot="0.001") for base in (
    "BTC", "ETH", "SOL", "ADA", "XRP", "DOT", "LTC", "LINK", "UNI", "AVAX"
))  # fmt: skip
TRADERS = tuple(f"trader-{number:03}" for number in range(200))
_MIDDLE = 100_000
_MEAN_DISTANCE = 12
_REACH = 25
_BID_ORDER_ID, _BID_OPEN = position_of(Fill, "bid_order_id"), position_of(Fill, "bid_open")
_ASK_ORDER_ID, _ASK_OPEN = position_of(Fill, "ask_order_id"), position_of(Fill, "ask_open")


class OrderFlow:
    """Generates commands in their positional form. Pass their events to ``follow``, so that it knows which orders rest.

    Order ids are ``first_id``, ``first_id + step`` and so on, so that several flows can trade in one group.
    """

    def __init__(
        self, seed: int, first_id: int = 1, step: int = 1, pairs: Sequence[str] = (), traders: Sequence[str] = ()
    ) -> None:
        """``pairs`` and ``traders`` are names, by default those of ``PAIRS`` and ``TRADERS``."""
        self._random = Random(seed)
        self._next_id = first_id
        self._step = step
        self._names = list(pairs) or [pair.pair for pair in PAIRS]
        self._traders = traders or TRADERS
        self._resting: list[tuple[int, str]] = []  # (id, trader) of resting orders, unordered
        self._places: dict[int, int] = {}

    def batch(self, size: int) -> list[Row]:
        return [self._command() for _ in range(size)]

    def follow(self, events: Iterable[RawEvent]) -> None:
        """Remove filled orders."""
        for event in events:
            if event[KIND] == c.FILL:
                if event[_BID_OPEN] == 0:
                    self._forget(event[_BID_ORDER_ID])
                if event[_ASK_OPEN] == 0:
                    self._forget(event[_ASK_ORDER_ID])

    def _command(self) -> Row:
        draw = self._random.random()
        if draw < 0.55 or (draw < 0.90 and not self._resting):
            return self._new()
        return self._cancel() if draw < 0.90 else self._crossing()

    @property
    def resting(self) -> int:
        """The number of resting orders, according to the events passed to ``follow`` so far."""
        return len(self._resting)

    def _order(self, side: int, price: int, quantity: int) -> Row:
        number = self._next_id
        self._next_id += self._step
        pair = self._names[int(self._random.random() * len(self._names))]
        trader = self._traders[int(self._random.random() * len(self._traders))]
        return (c.PLACE, number, pair, side, price, quantity, trader)

    def _new(self) -> Row:
        distance = 1 + int(self._random.expovariate(1 / _MEAN_DISTANCE))
        side = c.BID if self._random.random() < 0.5 else c.ASK
        price = _MIDDLE - distance if side == c.BID else _MIDDLE + distance
        row = self._order(side, price, 1 + int(self._random.random() * 100))
        _, number, _, _, _, _, trader = row
        self._places[number] = len(self._resting)
        self._resting.append((number, trader))
        return row

    def _crossing(self) -> Row:
        side = c.BID if self._random.random() < 0.5 else c.ASK
        price = _MIDDLE + _REACH if side == c.BID else _MIDDLE - _REACH
        return (*self._order(side, price, 1 + int(self._random.random() * 100)), None, c.IOC)

    def _cancel(self) -> Row:
        number, trader = self._resting[int(self._random.random() * len(self._resting))]
        self._forget(number)
        return (c.CANCEL, number, None, trader)

    def _forget(self, number: int) -> None:
        place = self._places.pop(number, None)
        if place is None:
            return
        last = self._resting.pop()
        if last[0] != number:
            self._resting[place] = last
            self._places[last[0]] = place
