"""A test driver that returns events as short strings and checks all invariants after every entry.

Example::

    market = Market()
    market.sell(1, 10, at=300, trader="alice")
    assert market.buy(2, 15, at=300, trader="bob") == ["accepted 2 rests 5", "fill 2x1 10@300"]
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from orderbook.book import (
    AmendOrder,
    Balances,
    CancelOrder,
    Command,
    DefineAsset,
    DefinePair,
    Deposit,
    EnableAccounts,
    EventKind,
    FindOrder,
    Order,
    OrderBook,
    PairSpec,
    PlaceOrder,
    Report,
    Role,
    Side,
    TopOfBook,
    typed,
)
from orderbook.book.messages.codec import pack
from raftgroup.state_machine import ApplyContext, RawEvent
from support.book.invariants import Ledger, check_structure

PAIR = "ETH/USDC"


class Context(ApplyContext):
    """The log position, time and principal of the next entry."""

    def __init__(self) -> None:
        super().__init__()
        self.principal, self.role, self.machine_bytes = "root", Role.ADMIN, 1 << 50


class Market:
    def __init__(self, *pairs: PairSpec | str, assets: dict[str, int] | None = None) -> None:
        """With ``assets``, which has their decimals, the book has accounts."""
        self.machine = OrderBook()
        self.context = Context()
        self.ledger = Ledger()
        self.raw_events: list[RawEvent] = []  # of the last entry
        self.events: list[Any] = []  # the same as typed events
        if assets is not None:
            self.do(EnableAccounts(), *(DefineAsset(*asset) for asset in assets.items()))
        for pair in pairs or (PAIR,):
            self.do(DefinePair(PairSpec(pair) if isinstance(pair, str) else pair))

    # Entries

    def entry(self, body: bytes, count: int) -> list[RawEvent]:
        self.context.index += 1
        events = self.machine.apply(self.context, body, count)
        return self._checked(events)

    def tick(self, now_ms: int) -> list[str]:
        self.context.index += 1
        self.context.now_ms = self.context.elapsed_ms = now_ms
        return described(self._checked(self.machine.tick(self.context)))

    def close_session(self, session: int, *, cancel: bool) -> list[str]:
        self.context.index += 1
        self.context.session = session
        events = self._checked(self.machine.session_closed(self.context, cancel))
        self.context.session = 0
        return described(events)

    def take_over(self, counters: Sequence[int] = (), predecessors: int = 1) -> list[str]:
        self.context.index += 1
        return described(self._checked(self.machine.taken_over(self.context, counters, predecessors)))

    def rows(self, *rows: Any) -> list[str]:
        """Apply commands in their positional form. They may be invalid."""
        return described(self.entry(pack(rows), len(rows)))

    def do(self, *commands: Command) -> list[str]:
        return described(self.entry(self.machine.encode(commands), len(commands)))

    def in_same_entry(self) -> Market:
        """Let the next batch share the entry of the last one."""
        self.context.index -= 1
        return self

    def as_trader(self, name: str) -> Market:
        """Send the following commands as a trader."""
        return self._as(name, Role.WRITER)

    def as_gateway(self, trader: str) -> Market:
        """Send the following commands as a gateway that acts for a trader."""
        return self._as(trader, Role.PROXY)

    def as_observer(self, name: str) -> Market:
        return self._as(name, Role.OBSERVER)

    def _as(self, name: str, role: Role) -> Market:
        self.context.principal = name
        self.context.role = role
        return self

    # Commands

    def buy(self, id: int | None, quantity: int, at: int | None, trader: str = "bob", **terms: Any) -> list[str]:
        return self.do(PlaceOrder(order(id, Side.BID, quantity, at, trader, **terms)))

    def sell(self, id: int | None, quantity: int, at: int | None, trader: str = "alice", **terms: Any) -> list[str]:
        return self.do(PlaceOrder(order(id, Side.ASK, quantity, at, trader, **terms)))

    def cancel(self, id: int, quantity: int | None = None, trader: str = "") -> list[str]:
        return self.do(CancelOrder(id, quantity, trader))

    def amend(self, id: int, *, price: int | None = None, quantity: int | None = None, trader: str = "") -> list[str]:
        return self.do(AmendOrder(id, price, quantity, trader))

    def trade(self, at: int) -> list[str]:
        """Trade one lot between two other traders, and return what follows the fill."""
        self.sell(998, 1, at, "maker")
        accepted, fill, *following = self.buy(999, 1, at, "taker")
        assert (accepted, fill) == ("accepted 999 rests 0", f"fill 999x998 1@{at}")
        return following

    def deposit(self, trader: str, asset: str, amount: int) -> list[str]:
        return self.do(Deposit(f"entry {self.context.index}", self.context.now_ms + 1, trader, asset, amount))

    # Queries

    @property
    def reports(self) -> list[Report]:
        return [event for event in self.events if isinstance(event, Report)]

    def find(self, id: int | str, trader: str = "") -> Any:
        return self.machine.query(FindOrder(id, trader))

    def balances(self, trader: str) -> dict[str, tuple[int, int]]:
        """Return (free, held) by asset."""
        return {row.asset: (row.free, row.held) for row in self.machine.query(Balances(trader)).balances}

    @property
    def bids(self) -> list[tuple[int, int, int]]:
        return self._levels().bids

    @property
    def asks(self) -> list[tuple[int, int, int]]:
        return self._levels().asks

    def _levels(self) -> Any:
        return self.machine.query(TopOfBook(PAIR, 1_000))

    def _checked(self, events: Sequence[RawEvent]) -> list[RawEvent]:
        events = list(events)
        self.raw_events = events
        self.events = [typed(event, (self.context.index, ordinal)) for ordinal, event in enumerate(events)]
        self.ledger.follow(events)
        check_structure(self.machine)
        self.ledger.check(self.machine)
        return events


class RestartingMarket(Market):
    """Continues from a snapshot after every entry, so a test also shows that snapshots contain all that it uses."""

    def _checked(self, events: Sequence[RawEvent]) -> list[RawEvent]:
        checked = super()._checked(events)
        old, self.machine = self.machine, restored(self.machine)
        assert self.machine.state_hash == old.state_hash
        check_structure(self.machine)
        self.machine._book.batch.matches_limit = old._book.batch.matches_limit
        self.machine._book.pending.limit = old._book.pending.limit
        return checked


def order(id: int | None, side: Side, quantity: int, price: int | None, trader: str, **terms: Any) -> Order:
    """Create an order. The terms are ``tif``, ``kind``, and other fields of ``Order``."""
    named: dict[str, Any] = {"pair": PAIR, **terms}
    if "tif" in named:
        named["time_in_force"] = named.pop("tif")
    if "kind" in named:
        named["type"] = named.pop("kind")
    return Order(id=id, side=side, price=price, quantity=quantity, trader=trader, **named)


def described(events: Sequence[RawEvent]) -> list[str]:
    """Describe all events except for execution reports."""
    return [short(event) for event in events if event[0] != EventKind.REPORT]


def short(event: RawEvent) -> str:
    """Describe an event in a few words."""
    named: Any = typed(event, (0, 0))
    kind = EventKind(event[0])
    if kind is EventKind.ACCEPTED:
        return f"accepted {named.order_id} rests {named.resting}"
    if kind is EventKind.REJECTED:
        return f"rejected {named.order_id} {named.reason}"
    if kind is EventKind.FILL:
        return f"fill {named.bid_order_id}x{named.ask_order_id} {named.quantity}@{named.price}"
    if kind is EventKind.CANCELLED:
        left = f" leaves {named.open}" if named.open else ""
        return f"cancelled {named.order_id} {named.quantity} {named.reason}{left}"
    if kind is EventKind.AMENDED:
        place = ", keeps its place" if named.kept_place else ""
        return f"amended {named.order_id} {named.quantity}@{named.price} rests {named.resting}{place}"
    if kind is EventKind.EXPIRED:
        return f"expired {named.order_id} {named.quantity}"
    if kind is EventKind.CANCELLED_ALL:
        event = (*event[:-1], "and more" if named.more else "")
    return " ".join(str(part) for part in (kind.name.lower(), *event[2:]) if part != "")


def restored(machine: OrderBook) -> OrderBook:
    """Copy a machine through a snapshot."""
    other = OrderBook()
    for _ in other.restore(list(machine.snapshot())):
        pass
    return other


def fills(reported: Sequence[str]) -> list[str]:
    return [line for line in reported if line.startswith("fill")]


def all_rows(machine: OrderBook, query: Any) -> list[Any]:
    """Return the rows of all pages of a list."""
    rows: list[Any] = []
    while query.after is not None:
        page = machine.query(query)
        rows, query = rows + page.rows, query._replace(after=page.next)
    return rows
