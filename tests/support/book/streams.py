"""Random streams of all commands. Each seed has its own bounds, magnitudes and proportions (swarm testing).

The generator reads the model's state, so that commands name open orders, and amounts are often exactly at a limit.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, fields, replace
from random import Random
from typing import Any

from orderbook import book
from orderbook.book import (
    Command,
    Order,
    OrderType,
    PairSpec,
    Role,
    SelfTrade,
    Side,
    TimeInForce,
)
from support.book.comparison import Comparison
from support.book.gateways import Gateways
from support.book.model.state import ASSIGNED_IDS, DAY_MS, FEES, MAX_AMOUNT, MAX_INTEGER, State
from support.book.transfers import GUESTS, Transfers

TRADERS = ("alice", "bob", "carol", "dave")
_ROLE_WEIGHTS = {
    Role.OBSERVER: 0.3, Role.AUDITOR: 0.2, Role.REQUESTER: 0.5, Role.WRITER: 5, Role.PROXY: 4, Role.SERVICE: 1,
    Role.ADMIN: 89,
}  # fmt: skip
PAIRS = ("ETH/USDC", "BTC/ETH")  # one asset is both a base and a quote
ASSETS = ("ETH", "USDC", "BTC")
MAGNITUDES = (  # the usual price and the largest quantity
    *[(100, 12)] * 4, (100, 300), (4, 12), (10**6, 10**8), (2**31, 2**27), (2**31, 2**31),
    (MAX_INTEGER - 4, 12), (MAX_INTEGER - 4, 600), (20, MAX_INTEGER),
)  # fmt: skip
EDGES = (-1, 0, 1, 7, 9_999, 10_000, 10_001, 10**6 + 1, ASSIGNED_IDS[1], 2**52, MAX_INTEGER, 2**53, MAX_AMOUNT, 2**62)
TEXTS = ("a b", "é", "x" * 36, "x" * 37, "x" * 257, "NO/PAIR", FEES)
FEE_RATES = (0, 1, 2_500, 333_333, 999_999, 1_000_000)
FEATURES = ("market", "stop", "trailing", "iceberg", "funds", "client id", "self trade", "post only")


@dataclass
class UnknownCommand:
    def encoded(self) -> tuple[int]:
        return (99,)


class UnknownCode(int):
    code = property(int)


class UncheckedOrder(Order):
    """An order whose enums may be an ``UnknownCode``, as another client could send it."""

    def __post_init__(self) -> None:
        pass


class Stream:
    """With ``wallet``, most commands are transfers, few references fit, and days pass.

    With ``cascades``, many orders are stops, the collar is narrow, and a batch has few matches.

    With ``gateways``, about half of the commands are for mailboxes, and sessions end more often.
    Odd seeds then have accounts.
    """

    def __init__(
        self, seed: int, *, accounts: bool = False, wallet: bool = False, cascades: bool = False, gateways: bool = False
    ) -> None:
        random = self._random = Random(f"{seed} {accounts} {wallet}")
        matches = random.choice((1, 1, 2) if cascades else (1, 2, 3, 8, 8192, 8192))
        self.comparison = Comparison(matches, random.choice((1, 3, 4096)))
        self._context = self.comparison.context
        self._context.now_ms = 100 * DAY_MS
        self._accounts, self._wallet = accounts or (gateways and seed % 2 == 1), wallet
        self._transfers = Transfers(random, self.comparison, TRADERS, ASSETS)
        self._skips = 0  # of ids, since the saved state
        self._centre, self._most = MAGNITUDES[seed % len(MAGNITUDES)]
        self._chances = {feature: random.choice((0.03, 0.2, 0.45)) for feature in FEATURES}
        self._weights = {kind: weight * random.choice((0.2, 1, 2)) for kind, weight in KINDS.items()}
        self._weights[Stream._place] = KINDS[Stream._place]
        self._rooms = random.choice(((2**40,), (2**40,), (2**40, 150_000, 60_000, 30_000, 15_000, 9_000)))
        self._busiest = random.choice(((), (), ("bob",) * 12))  # one trader can then reach its share of the book
        if wallet:
            self._weights[Stream._transfer] = 300
            self._weights[Stream._configure_stops_and_history] = 8
            self._rooms = ((2**40, 20_000), (2**40, 2_000), (30_000, 9_000, 100), (400,))[seed % 4]
        self._collars = (1,) if cascades else (0, 0, 0, 1, 250, 500, 10_000)
        if cascades:
            self._chances = dict.fromkeys(FEATURES, 0.05) | {"market": 0.5, "stop": 0.5, "trailing": 0.5, "funds": 0.2}
            self._weights = KINDS | {Stream._place: 100, Stream._change_controls: 8, Stream._change_band: 12}
        self._gateways = Gateways(random, self.comparison, TRADERS, self._delivered) if gateways else None
        if gateways:
            self._weights |= {Stream._use_mailbox: 120, Stream._report: 3}
            self._chances["client id"] = 0.6
        self._open_the_venue()
        self.comparison.save()

    @property
    def _state(self) -> State:
        return self.comparison.model.state

    def _open_the_venue(self) -> None:
        decimals = self._pick(0, 1, 3) if self._centre * self._most < 2**50 else 0
        if self._accounts:
            self.comparison.batch([book.EnableAccounts(), *(book.DefineAsset(asset, decimals) for asset in ASSETS)])
        tick = "0.5" if decimals else "1"
        self.comparison.batch([book.DefinePair(PairSpec(pair, tick, "1", self._pick(0, 5))) for pair in PAIRS])
        if self._accounts:
            amount = min(self._centre * self._most * 10**decimals * self._pick(3, 30), MAX_AMOUNT // len(TRADERS))
            for asset in ASSETS:
                now = self._context.now_ms
                self.comparison.batch([book.Deposit(f"{each} {asset}", now, each, asset, amount) for each in TRADERS])
            self.comparison.batch([self._change_fees(), self._change_fees()])

    def run(self, entries: int) -> None:
        for number in range(1, entries + 1):
            self._entry()
            self.comparison.seen.update(name for name, holds in HARD_STATES.items() if holds(self._state))
            if self._chance(0.05) or number == entries // 3:
                self.comparison.restore()
            if self._chance(0.02) or number == entries:
                self.comparison.compare_queries(
                    (*TRADERS, *GUESTS), [self._any_id(), self._client_id(), self._client_id()]
                )

    def _entry(self) -> None:
        context = self._context
        context.now_ms += DAY_MS if self._wallet and self._chance(0.03) else self._pick(0, 1, 10)
        context.elapsed_ms += self._pick(60_000, 119_990) if self._chance(0.02) else self._pick(0, 10)
        context.session = self._pick(0, 0, 1 + context.index // 40, 2 + context.index // 40)
        if self._gateways and self._chance(0.9):
            context.session = self._pick(1, 1, 1, 2)
        if self._chance(0.15 if self._wallet else 0.05):
            context.machine_bytes = self._pick(*self._rooms)
        if self._chance(0.08 if self._state.busy else 0.03 if self._wallet or self._gateways else 0.003):
            self._take_over()
        elif self._chance(0.5 if self.comparison.model.next_deadline() == self._state.now else 0.03):
            self.comparison.tick()
        elif context.session and self._chance(0.06 if self._gateways else 0.02):
            self.comparison.close_session()
        else:
            for batch in range(self._pick(1, 1, 1, 2)):
                context.role = self._random.choices(list(_ROLE_WEIGHTS), list(_ROLE_WEIGHTS.values()))[0]
                context.principal = "root" if context.role is Role.ADMIN else self._pick(*TRADERS)
                context.issued = int(context.index % 10 == 0)  # with a token, an admin may not settle or void
                self.comparison.batch([self.command() for _ in range(self._pick(1, 2, 4, 8))], joined=batch > 0)

    def _take_over(self) -> None:
        """Half of the takeovers lose entries. The counters of the lost state are known only to some of these."""
        comparison, predecessors = self.comparison, self._pick(1, 1, 3)
        counters = self._pick((), comparison.engine.counters())
        if loses := self._chance(0.5):
            comparison.go_back()
            predecessors = predecessors if counters else self._skips + 1
        saves = not loses and self._chance(0.7)
        if saves:
            comparison.save()
        self._skips = predecessors + self._skips * (not saves)
        comparison.take_over(counters, predecessors)

    def command(self) -> Command:
        if self._chance(0.15) and (restrictions := self._restrictions()):
            return self._pick(*restrictions)
        kinds = list(self._weights)
        command = self._random.choices(kinds, [self._weights[kind] for kind in kinds])[0](self)
        while self._chance(0.08):
            command = self._disturbed(command)
        return command

    def _restrictions(self) -> list[Command]:
        """Return the commands that end the present halts and suspensions."""
        state = self._state
        commands: list[Command] = [book.Reinstate(trader) for trader in sorted(state.suspended)]
        commands += [book.ResumePair(pair.name) for pair in state.pairs.values() if pair.halted and pair.name in PAIRS]
        return commands + [book.Resume()] * state.halted + [book.ResumeAfterTakeover()] * state.awaits_resume

    def _disturbed(self, command: Any) -> Any:
        """Give one field an unusual value of its type."""
        if hasattr(command, "order") and (isinstance(command, book.PlaceOrder) or self._chance(0.5)):
            return replace(command, order=self._disturbed(command.order))
        names = [field.name for field in fields(command) if field.name not in ("order", "spec", "movements", "command")]
        if isinstance(command, book.AmendOrder | book.CancelOrder):
            names.remove("side")  # ``_identity`` gives it all its values
            plain = ("id", "price", "quantity", "trader", "only_reduce", "unless_filled")
            plain += ("revision",) * isinstance(command, book.CancelOrder)
            names = [name for name in names if self._gateways or name in plain]
        if not names:
            return command
        name = self._pick(*names)
        old = getattr(command, name)
        if name in ("side", "type", "time_in_force", "self_trade"):
            terms = {field.name: getattr(command, field.name) for field in fields(command)}
            return UncheckedOrder(**terms | {name: UnknownCode(self._pick(0, 6))})
        is_flag = isinstance(old, bool) or name in ("prevent_self_trade", "freeze_withdrawals")
        values = (not old,) if is_flag else TEXTS if isinstance(old, str) or name == "pair" else EDGES
        return replace(command, **{name: self._pick(*values)})

    # --- values -------------------------------------------------------------------------------------------------------

    def _pick(self, *values: Any) -> Any:
        return self._random.choice(values)

    def _chance(self, chance: float) -> bool:
        return self._random.random() < chance

    def _uses(self, feature: str) -> bool:
        return self._chance(self._chances[feature])

    def _pair(self) -> str:
        return PAIRS[self._chance(0.25)]

    def _trader(self) -> str:
        return self._pick(*TRADERS, *self._busiest) if self._context.role == Role.ADMIN or self._chance(0.1) else ""

    def _price(self, shift: int = 0) -> int:
        return max(1, min(self._centre + shift + self._random.randint(-4, 4), MAX_INTEGER))

    def _quantity(self) -> int:
        return self._random.randint(1, self._pick(self._most, self._most // 4))

    def _any_id(self) -> int:
        return self._random.randint(1, 300)

    def _client_id(self) -> str:
        return f"c.{self._any_id()}"

    def _trigger(self, pair: str, rises: bool) -> int:
        distance = self._random.randint(0, 4)
        return (self._state.pairs[pair].last_price or self._centre) + (distance if rises else -distance)

    def _target(self) -> tuple[int | str, str]:
        """Return the id and the trader for a cancel or an amend. Orders in the middle of their work are preferred."""
        state = self._state
        busy = [each for each in state.orders if each.phase == "unfinished" or {each, each.linked} & {*state.triggered}]
        if not state.orders or self._chance(0.05):
            return self._client_id() if self._chance(0.5) else self._any_id(), self._trader()
        order = self._pick(*(busy if busy and self._chance(0.4) else state.orders))
        return self._pick(order.id, self._pick(*order.names or [order.id])), self._pick(order.trader, order.trader, "")

    def _order(self, *, linked: bool = False) -> Order:
        side, is_market = self._pick(*Side), not linked and self._uses("market")
        in_force = self._random.choices(list(TimeInForce), (30, 1, 1, 8) if linked else (10, 1, 2, 2))[0]
        spread = -2 if in_force in (TimeInForce.IOC, TimeInForce.FOK) else 1
        return Order(
            self._pick(None, self._any_id()),
            self._pair(),
            side,
            None if is_market else self._price(-spread if side is Side.BID else spread),
            self._quantity(),
            self._trader(),
            OrderType.MARKET if is_market else OrderType.LIMIT,
            time_in_force=in_force,
            expires=self._context.now_ms + self._pick(0, 1, 10, 50, 300, 300) if in_force is TimeInForce.GTD else None,
            post_only=self._uses("post only") and self._chance(0.3),
            self_trade=self._pick(*SelfTrade) if self._uses("self trade") else SelfTrade.ALLOW,
        )

    def _with_details(self, order: Order) -> Order:
        if self._uses("client id"):
            name = self._client_id()
            first = self._state.named(order.trader, name) if self._chance(0.4) else None
            order = replace(order, client_order_id=name, reuses_id_of=first and first.id)
        if order.price and order.time_in_force in (TimeInForce.GTC, TimeInForce.GTD) and self._uses("iceberg"):
            return replace(
                order, display=max(1, order.quantity // self._pick(2, 2, 3, 3, 5, 100) + self._pick(0, 0, 1))
            )
        if not order.price and self._chance(0.6):
            order = replace(order, worst_price=self._price(2 if order.side is Side.BID else -2))
        if not order.price and (self._uses("funds") or self._chance(0.2)):
            value = order.quantity * self._price() * self._state.pairs[order.pair].quote_units
            order = replace(order, quantity=0, funds=min(value, 2**62) + self._pick(-1, 0, 1))
        return order

    # --- kinds of commands --------------------------------------------------------------------------------------------

    def _place(self) -> Command:
        order = self._with_details(self._order())
        if order.post_only or order.time_in_force is TimeInForce.FOK:
            return book.PlaceOrder(order)
        if self._uses("stop"):
            take_profit = self._chance(0.3)
            trigger = self._trigger(order.pair, (order.side is Side.BID) != take_profit)
            order = replace(order, trigger_price=trigger, take_profit=take_profit)
        elif self._uses("trailing") and self._chance(0.4):
            distances = {"trailing_ticks": self._pick(1, 2, 5)}, {"trailing_bps": self._pick(1, 100, 250, 9_999)}
            take_profit = self._chance(0.3)
            activation = self._pick(None, self._trigger(order.pair, (order.side is Side.BID) != take_profit))
            order = replace(order, take_profit=take_profit, activation_price=activation, **self._pick(*distances))
        return book.PlaceOrder(order)

    def _place_oco(self) -> Command:
        order = self._with_details(self._order(linked=True))
        prices = self._pick((self._price(), None), (None, self._price()), (None, None))
        ids = (self._pick(None, self._any_id()), self._pick("", self._client_id()))
        list_id = self._pick("", self._client_id())
        if self._chance(0.04):
            ids = (order.id, order.client_order_id)
        trigger = self._trigger(order.pair, order.side is Side.BID)
        if order.price and self._chance(0.9):
            trigger = max(trigger, order.price + 1) if order.side is Side.BID else min(trigger, order.price - 1)
        return book.PlaceOco(order, trigger, *prices, *ids, list_id)

    def _cancel(self) -> Command:
        id, trader = self._target()
        return book.CancelOrder(
            id, self._pick(None, 1, self._quantity()), trader, self._chance(0.2), **self._identity(id)
        )

    def _identity(self, id: int | str) -> dict[str, Any]:
        """Return what a gateway says about the order of a cancel or an amend. Most of it is true or omitted."""
        if not self._gateways:
            return {}
        own = next((order.client_order_id for order in self._state.orders if order.id == id), "")
        return {
            "pair": self._pick("", "", self._pair()),
            "side": self._pick(None, None, None, *book.Side),
            "orig_client_order_id": self._pick("", "", own, own, own, self._client_id()),
        }

    def _amend(self) -> Command:
        id, trader = self._target()
        price, quantity = self._pick(None, self._price()), self._pick(None, self._quantity())
        terms = self._identity(id)
        if self._gateways:
            terms["client_order_id"] = self._pick("", self._client_id())
            if self._state.orders and self._chance(0.3):
                order = next((each for each in self._state.orders if each.id == id), self._state.orders[0])
                own = {"post_only": order.post_only, "display": order.display, "expires": order.expires or 0}
                terms |= own | self._pick({}, {}, {"post_only": True}, {"display": 1}, {"expires": 0}, {"expires": 1})
        return book.AmendOrder(id, price, quantity, trader, self._pick(False, False, False, True), **terms)

    def _report(self) -> Command:
        kept = [order for orders in self._state.kept.values() for order in orders]
        if kept and self._chance(0.4):
            order = self._pick(*kept)
            return book.ReportOrder(self._pick(order.id, *order.names), order.trader)
        return book.ReportOrder(*self._target())

    def _use_mailbox(self) -> Command:
        assert self._gateways
        return self._gateways.command()

    def _delivered(self) -> Command:
        kinds = (self._place, self._amend, self._cancel, self._report, self._cancel_all, self._place_oco)
        command: Any = self._random.choices(kinds, (50, 20, 15, 8, 2, 1))[0]()
        if self._chance(0.05):
            return self._disturbed(command)
        if hasattr(command, "order"):
            return replace(command, order=replace(command.order, trader=""))
        return replace(command, trader="")

    def _cancel_all(self) -> Command:
        return book.CancelAll(self._trader(), self._pick(None, self._pair()))

    def _set_timer(self) -> Command:
        return book.CancelAllAfter(self._pick(0, 0, 10, 100, 86_400_000, 86_400_001), self._trader())

    def _halt(self) -> Command:
        return self._pick(book.HaltPair(self._pair(), self._chance(0.4)), book.Halt(self._chance(0.2)))

    def _resume(self) -> Command:
        return self._pick(book.Resume(), book.ResumeAfterTakeover())

    def _suspend(self) -> Command:
        if self._chance(0.1):
            return book.Revoke(self._pick("root", *TRADERS))
        reason, freezes = self._pick("", "", "why", "why not", "x" * 201), self._pick(None, False, True, True)
        return book.Suspend(self._pick(*TRADERS), self._chance(0.5), reason, freezes)

    def _change_band(self) -> Command:
        width = self._pick(1, 5)
        narrow = (self._most // 2, self._price(-width), self._price(width))
        pair = self._pair()
        most, lowest, highest = narrow if self._chance(0.15) else (MAX_INTEGER, 1, MAX_INTEGER)
        return book.ChangePair(pair, max_quantity=most, min_price=lowest, max_price=highest)

    def _change_controls(self) -> Command:
        pair = self._pair()
        value = min(self._centre * self._most // 2 * self._state.pairs[pair].quote_units, MAX_AMOUNT)
        collar, reference = self._pick(*self._collars), self._pick(0, self._price())
        largest = self._pick(0, 0, 0, 0, value // 3)
        return book.ChangePair(pair, max_value=largest, collar_bps=collar, reference_price=reference)

    def _change_least(self) -> Command:
        pair, lots = self._pair(), self._most // 6
        value = min(self._centre * lots * self._state.pairs[pair].quote_units, MAX_AMOUNT)
        least = {"min_quantity": self._pick(0, 0, 0, lots), "min_value": self._pick(0, 0, 0, value)}
        return book.ChangePair(pair, **least, prevent_self_trade=self._chance(0.3))

    def _change_fees(self) -> Command:
        return book.ChangePair(self._pair(), maker_fee=self._pick(*FEE_RATES), taker_fee=self._pick(*FEE_RATES))

    def _set_discount(self) -> Command:
        points = (self._pick(None, 0, 0, 0, 1, 3_333, 9_999, 10_000, 10_001) for _ in range(2))
        return book.SetDiscount(self._pick(*TRADERS, "nobody", ""), *points)

    def _configure(self) -> Command:
        limits = self._pick((), *[(0, 0)] * 5, (6,), (None, 4, 30))
        return book.Configure(*limits, trader=self._pick("", "bob"))

    def _configure_stops_and_history(self) -> Command:
        stops = book.Configure(trader=self._pick("", "bob"), max_stops=self._pick(0, 0, 2))
        days = book.Configure(reference_days=self._pick(1, 1, 2, 3_650, 3_651))
        return self._pick(stops, days, book.Configure(finished_kept=self._pick(1, 3, 20)))

    def _define_pair(self) -> Command:
        name = self._pick(*PAIRS, "SOL/USDC", "SOL/DOT", "DOT/ADA", "SOL/SOL", "SOL", "sol/usdc", "SO/LDOT")
        tick, lot = (self._pick("1", "0.5", "0.00001", "0", "1000000000000") for _ in range(2))
        spec = PairSpec(name, tick, lot, halted=self._chance(0.7), revision=0 if self._chance(0.2) else None)
        delist = book.DelistPair(self._pick("SOL", *(known for known in self._state.pairs if known not in PAIRS)))
        return self._pick(*[book.DefinePair(spec)] * 4, delist, delist, UnknownCommand())

    def _define_asset(self) -> Command:
        asset = book.DefineAsset(self._pick("SOL", "DOT", "ETH"), self._pick(0, 9, 10, 18, 19), self._chance(0.3))
        return self._pick(asset, asset, book.EnableAccounts())

    def _transfer(self) -> Command:
        return self._transfers.command()


KINDS = {
    Stream._place: 60,
    Stream._cancel: 6,
    Stream._amend: 10,
    Stream._cancel_all: 1,
    Stream._halt: 0.4,
    Stream._resume: 0.4,
    Stream._change_band: 1,
    Stream._configure: 1,
    Stream._define_pair: 0.7,
    Stream._place_oco: 8,
    Stream._set_timer: 1,
    Stream._suspend: 0.4,
    Stream._change_controls: 1,
    Stream._change_least: 0.7,
    Stream._change_fees: 0.7,
    Stream._set_discount: 1,
    Stream._configure_stops_and_history: 1,
    Stream._define_asset: 0.4,
    Stream._transfer: 3,
}

HARD_STATES: dict[str, Callable[[State], object]] = {  # counted after each entry, beside the events
    "request behind the horizon": lambda state: any(each.time_ms <= state.horizon for each in state.requests),
    "reference at the horizon": lambda state: any(each.time_ms == state.horizon for each in state.references.values()),
    "share exceeded": lambda state: len(state.references) > state.room // 128,
    "busy pair after a takeover": lambda state: state.awaits_resume and any(map(state.is_busy, state.busy)),
    "busy pair with an exhausted side": lambda state: any(pair.exhausted for pair in filter(state.is_busy, state.busy)),
    "triggered stop after a takeover": lambda state: state.awaits_resume and state.triggered,
}
VENUES = (
    {"accounts": False},
    {"accounts": True},
    *({"accounts": True, kind: True} for kind in ("wallet", "cascades")),
    {"gateways": True},
)


def run_streams(seeds: range, entries: int) -> Counter[str]:
    seen: Counter[str] = Counter()
    for seed in seeds:
        for venue in VENUES:
            stream = Stream(seed, **venue)
            length = entries if [*venue] == ["accounts"] else entries // 4
            try:
                stream.run(length)
            except Exception as error:
                error.add_note(f"at index {stream.comparison.context.index} of Stream({seed}, **{venue}).run({length})")
                raise
            seen += stream.comparison.seen
    return seen
