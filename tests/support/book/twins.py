"""Two nodes whose books differ only in the hidden state of one trader, the victim. A spy sends any commands to both.

All that the spy and an observer get must be equal, until hidden quantity trades or a fill triggers a hidden stop.
docs/design/isolation.md lists the exceptions: this module makes the assigned numbers equal, stays below the shared
limits, and ignores the positions of fills and of the spy's events within an entry.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from itertools import takewhile
from random import Random
from typing import Any, cast

from orderbook import book
from orderbook.book import Command, EventKind, Order, OrderStatus, PlaceOrder, Role, Side, TimeInForce, typed
from orderbook.book.messages.constants import FIRST_ASSIGNED_ID
from orderbook.protocol.feed_frames import FeedFrameKind, FeedKind
from support.book.streams import PAIRS, Stream
from support.streams.log_node import LogNode

SPY, VICTIM, PAIR = "spy", "victim", PAIRS[0]
NO_CHANGE = book.CancelAllAfter(0)
SPY_QUERIES = (
    book.TopOfBook(PAIR, 100), book.Pairs(), book.OrderCount(),
    book.Orders(SPY), book.FinishedOrders(SPY), book.Balances(SPY), book.Limits(SPY),
)  # fmt: skip


class Commands(Stream):
    """The commands of the model's streams, so that the property covers each new feature. Ids often collide."""

    def __init__(self, seed: int) -> None:
        super().__init__(seed)
        self._centre, self._most, self._context.now_ms = 100, 12, 1_000_000

    def _any_id(self) -> int:
        return self._random.randint(1, 25)

    def _pair(self) -> str:
        return PAIR

    def _trader(self) -> str:
        return VICTIM if self._chance(0.03) else ""

    def of_spy(self) -> Command:
        return self._pick(self.command, self.command, self._cancel, self._amend)()

    def stop(self) -> Command:
        while True:
            order = cast(PlaceOrder, self._place()).order
            if order.trigger_price or order.trailing_ticks or order.trailing_bps:
                return PlaceOrder(replace(order, id=order.id if self._chance(0.3) else None))


class World:
    """A node with the feeds of the spy and of an observer. ``random`` decides the victim's secrets."""

    def __init__(self, seed: int, accounts: bool, collar_bps: int) -> None:
        self.random, self.commands, self.node = Random(seed), Commands(seed), LogNode()
        self.machine = self.node.group.machine
        if accounts:
            self.node.do(book.EnableAccounts(), *(book.DefineAsset(asset, 0) for asset in PAIR.split("/")))
        self.node.do(book.DefinePair(book.PairSpec(PAIR, "1", "1", collar_bps=collar_bps)))
        for asset in PAIR.split("/") if accounts else ():
            amounts = {SPY: 5_000, VICTIM: self.random.randint(10**7, 10**8)}
            self.node.do(*(book.Deposit(name + asset, 1, name, asset, units) for name, units in amounts.items()))
        self._feeds = {
            (kind, role): self.node.listen(kind, principal=SPY, role=role)
            for kind in FeedKind
            for role in (Role.OBSERVER, Role.WRITER)
        }

    def orders(self, status: OrderStatus = OrderStatus.OPEN) -> dict[int, Any]:
        """Return the victim's displayed orders, or its stops, by id."""
        return {order.id: order for order in self.machine.query(book.Orders(VICTIM)) if order.status is status}

    def place(self, order: Order, may_link: bool) -> Command:
        """Give an order secrets that do not change what it displays."""
        random = self.random
        if random.random() < 0.3:
            order = replace(order, client_order_id=f"secret-{self.node.index}-{order.id}")
        if random.random() < 0.4:
            order = replace(order, display=order.quantity, quantity=order.quantity + random.randint(0, 9))
        if not may_link or random.random() < 0.5:
            return PlaceOrder(order)
        prices = (order.price, self.machine.query(book.Pairs())[0].last_price or order.price)
        trigger = max(prices) + random.randint(1, 3) if order.side is Side.BID else min(prices) - random.randint(1, 3)
        return book.PlaceOco(order, trigger, stop_limit_price=trigger, client_list_id=f"list-{self.node.index}")

    def change(self, id: int, price: int | None, displayed: int) -> Command:
        """Move an order to a new price, or else reduce it to less than it displays."""
        order = self.orders()[id]
        hidden = self.random.randint(0, 9) if price and (order.display or 0) == displayed else 0
        return book.AmendOrder(id, price, order.filled + displayed + hidden)

    def secret(self) -> Command:
        """Return a command of the victim that changes nothing displayed."""
        choices = [self.commands.stop(), self.commands.stop(), book.CancelAllAfter(self.random.choice((0, 10**7)))]
        for order in self.machine.query(book.Orders(VICTIM)):
            if order.status is OrderStatus.WAITING and not order.linked_order_id:
                choices.append(book.CancelOrder(order.id))
            elif order.display and order.status is OrderStatus.OPEN:
                hidden = order.open - self.displayed(order.id)
                choices.append(book.AmendOrder(order.id, None, order.quantity + self.random.randint(-hidden, 5)))
                choices += [book.CancelOrder(order.id, 1)] * (hidden > 0)
        return self.random.choice(choices)

    def displayed(self, id: int) -> int:
        return self.machine._book.orders.get(id).open

    def run(self, commands: list[Command], principal: str) -> dict[Any, Any]:
        """Apply an entry, and return all that the spy and the observer get."""
        self.node.do(*commands, principal=principal, role=Role.ADMIN if principal == "root" else Role.WRITER)
        seen: dict[Any, Any] = {}
        for (kind, role), reader in self._feeds.items():
            if kind is FeedKind.BOOK:
                seen[kind, role] = reader.frames(FeedFrameKind.BOOK, FeedFrameKind.LEVELS)
            else:
                is_public = (kind, role) == (FeedKind.EVENTS, Role.OBSERVER)
                seen[kind, role] = [(*row, *at) if is_public else (row[0], *row[2:]) for at, row in reader.rows()]
            reader.data.clear()
        if principal == SPY:
            requested = [event for event in self.events if event[1] >= 0]
            answer = self.machine.visible(requested, 0, SPY, Role.WRITER)
            seen["answer"] = [event for event in answer if event or not self.has(EventKind.FILL)]
        seen["found"] = [id for id in self.orders(OrderStatus.WAITING) if self.machine.query(book.FindOrder(id, SPY))]
        return seen | {repr(query): self.machine.query(query) for query in SPY_QUERIES}

    @property
    def events(self) -> list[Any]:
        return list(self.node.history[-1][1])

    def has(self, kind: EventKind) -> bool:
        return any(event[0] == kind for event in self.events)

    def has_traded_secrets(self) -> bool:
        """Return whether the last entry had a fill, and showed the next part of an iceberg or started a stop."""
        events: list[Any] = [typed(event, (0, 0)) for event in self.events]
        own = [event for event in events if getattr(event, "trader", "") == VICTIM]
        return self.has(EventKind.FILL) and any(
            event.kind is EventKind.CONTINUED or getattr(event, "execution", "") == "triggered" for event in own
        )


class Twins:
    def __init__(self, seed: int) -> None:
        self._random, self._spy = Random(seed), Commands(seed)
        self._worlds = [World(3 * seed + number, seed % 2 == 1, collar_bps=400 * (seed % 3 == 0)) for number in (1, 2)]
        self._amendable: set[int] = set()
        self.seen: Counter[str] = Counter()

    def run(self, entries: int) -> None:
        for _ in range(entries):
            actions = (self._spy_acts, self._victim_places, self._victim_changes, self._suspend)
            if not self._random.choices(actions, (10, 5, 5, 1))[0]():
                return

    def _spy_acts(self) -> bool:
        command = self._spy.of_spy()
        top = self._worlds[0].machine.query(book.TopOfBook(PAIR, 2))
        side, levels = self._random.choice(((Side.BID, top.asks), (Side.ASK, top.bids)))
        if levels and self._random.random() < 0.3:
            quantity = sum(level[1] for level in levels) + self._random.choice((0, 1, 1, 1, 3))
            command = PlaceOrder(Order(None, PAIR, side, levels[-1][0], quantity, time_in_force=TimeInForce.FOK))
        elif levels and self._random.random() < 0.1:
            command = PlaceOrder(Order(None, PAIR, side, levels[0][0], 1, post_only=True))
        stops = [id for world in self._worlds for id in world.orders(OrderStatus.WAITING)]
        if stops and self._random.random() < 0.2:
            id = self._random.choice(stops)
            command = self._random.choice((book.CancelOrder(id), book.AmendOrder(id, quantity=1)))
        return self._entry(lambda world: [command], SPY)

    def _suspend(self) -> bool:
        suspend = [book.Suspend(VICTIM, False, "why", True), book.Configure(max_stops=1000, trader=VICTIM)]
        suspend.append(book.Revoke(VICTIM))
        self._entry(lambda world: [world.random.choice(suspend)], "root")
        return self._spy_acts() and self._entry(lambda world: [book.Reinstate(VICTIM)], "root")

    def _victim_places(self) -> bool:
        random, side, id = self._random, self._random.choice(list(Side)), self._random.randint(1, 25)
        price = 100 + random.randint(-2, 4) * (-1 if side is Side.BID else 1)
        order = Order(id, PAIR, side, price, random.randint(2, 6), post_only=True)
        if random.random() < 0.3:
            expires = 1_000_000 + self._worlds[0].node.index + random.randint(1, 9)
            order = replace(order, time_in_force=TimeInForce.GTD, expires=expires)
        may_link = random.random() < 0.5
        if id not in self._worlds[0].orders():
            (self._amendable.discard if may_link else self._amendable.add)(id)
            return self._victim(lambda world: world.place(order, may_link))
        return self._victim(lambda world: book.CancelOrder(id))

    def _victim_changes(self) -> bool:
        random, world = self._random, self._worlds[0]
        if not (ids := sorted(self._amendable & set(world.orders()))):
            return self._victim(lambda world: NO_CHANGE)
        id = random.choice(ids)
        shown, price = world.displayed(id), world.orders()[id].price + random.choice((-1, 1))
        terms = (price, shown) if shown == 1 or random.random() < 0.5 else (None, shown - 1)
        return self._victim(lambda world: world.change(id, *terms))

    def _victim(self, displayed: Callable[[World], Command]) -> bool:
        """Send a command with the same displayed effect in both worlds, in some after a secret one."""

        def commands(world: World) -> list[Command]:
            return [*(world.secret() for _ in range(world.random.randint(0, 1))), displayed(world)]

        return self._entry(commands, VICTIM)

    def _entry(self, commands: Callable[[World], list[Command]], principal: str) -> bool:
        """Compare what an entry shows in both worlds. Return whether the run can continue."""
        for world in self._worlds:
            world.machine._book.next_id = FIRST_ASSIGNED_ID + 100 * world.node.index
            world.machine._book.arrivals = 1000 * world.node.index
        sent = [commands(world) for world in self._worlds]
        one, other = (world.run(batch, principal) for world, batch in zip(self._worlds, sent, strict=True))
        self.seen.update(event[3] if event[0] == EventKind.REJECTED else "" for event in one.get("answer", ()) if event)
        self.seen["fills"] += self._worlds[0].has(EventKind.FILL)
        if any(world.has_traded_secrets() for world in self._worlds):
            self.seen["traded secrets"] += 1
            one, other = _until_first_fill(one), _until_first_fill(other)
        different = {name: (one[name], other[name]) for name in one if one[name] != other[name]}
        assert not different, f"after {sent}: {different}"
        return "first fill" not in one


def _until_first_fill(seen: dict[Any, Any]) -> dict[Any, Any]:
    """Leave out the event of the taker, which says what rests after its fills, and the ordinals that depend on it."""
    before = takewhile(lambda event: event[0] != EventKind.FILL, seen[FeedKind.EVENTS, Role.OBSERVER])
    return {
        "before": [event[:-1] for event in before if event[0] not in (EventKind.ACCEPTED, EventKind.AMENDED)],
        "first fill": seen[FeedKind.FILLS, Role.OBSERVER][:1],
    }


def run_twins(seeds: range, entries: int) -> Counter[Any]:
    seen: Counter[Any] = Counter()
    for seed in seeds:
        twins = Twins(seed)
        try:
            twins.run(entries)
        except Exception as error:
            error.add_note(f"in Twins({seed}).run({entries})")
            raise
        seen += twins.seen
    return seen
