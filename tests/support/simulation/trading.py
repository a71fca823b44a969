"""Generates all kinds of commands for the order book. Each client uses different proportions.

Each batch places an order with a new id, so its bytes identify the batch. Prices are close together, so that orders
trade. Halts are rare and short.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from dataclasses import replace
from random import Random
from typing import Any, NamedTuple

from orderbook.book import (
    FEE_ACCOUNT,
    AmendOrder,
    CancelAll,
    CancelAllAfter,
    CancelOrder,
    ChangePair,
    CloseAccount,
    Command,
    Configure,
    DefineAsset,
    DefinePair,
    DelistPair,
    Deposit,
    EnableAccounts,
    Halt,
    HaltPair,
    Move,
    Movement,
    OpenAccount,
    Order,
    OrderBook,
    OrderType,
    PairSpec,
    PlaceOco,
    PlaceOrder,
    Reinstate,
    RequestWithdrawal,
    Resume,
    ResumeAfterTakeover,
    ResumePair,
    Revoke,
    SelfTrade,
    SetDiscount,
    SettleWithdrawal,
    Side,
    Suspend,
    TimeInForce,
    VoidWithdrawal,
)
from raftgroup.roles import Role
from support.simulation.runtime import EPOCH_MS

PAIR = "ETH/USDC"
PAIRS = (PAIR, "BTC/USDC")
OTHERS_PAIR = "SOL/USDC"  # defined and delisted by clients, if at all
TRADERS = ("trader0", "trader1", "trader2")
PRICES = (95, 106)
ASSETS = {"ETH": 1, "BTC": 1, "USDC": 1}  # with their decimals
FUNDS = {"ETH": 3_000, "BTC": 1_000, "USDC": 400_000}  # of each trader at the start
OWNERS = (*TRADERS, *(f"t{number}" for number in range(1, 7)))  # includes the clients that are traders
PAYMENTS = 12  # references that all clients share
LONG_AGO_MS = EPOCH_MS - 40 * 86_400_000  # beyond the retention of references
ORDER_FIELDS = 20  # in its positional form
TERMS = ("trailing_ticks", "trailing_bps", "take_profit", "trigger_price", "funds", "worst_price", "display")
STEP = 2  # orders that a mass cancel examines, or a taker matches, in one entry


class SteppingBook(OrderBook):
    """An order book that spreads even small mass cancels and orders over several entries."""

    def __init__(self, accounts: bool) -> None:
        super().__init__(PAIRS, accounts=accounts, assets=ASSETS if accounts else {})
        self._has_accounts = accounts
        self._limit_steps()

    def fresh(self) -> SteppingBook:
        return SteppingBook(self._has_accounts)

    def restore(self, chunks: Iterable[bytes]) -> Iterator[None]:
        yield from super().restore(chunks)
        self._limit_steps()

    def _limit_steps(self) -> None:
        self._book.pending.limit = self._book.batch.matches_limit = STEP


class MalformedCommand(NamedTuple):
    """A command with a wrong structure or an invalid value."""

    row: tuple[Any, ...]

    def encoded(self) -> tuple[Any, ...]:
        return self.row


class Trading:
    """Generates the batches of a client. ``plain`` limits them to commands that the model of the book supports."""

    def __init__(self, random: Random, client: int, role: Role, *, plain: bool = False, accounts: bool = False) -> None:
        self._random = random
        self._client = client
        self._is_trader = role is Role.WRITER
        self._plain = plain
        self._funds_traders = accounts and role is Role.ADMIN
        kinds = PLAIN_KINDS if plain else (KINDS | ACCOUNT_KINDS) if accounts else KINDS
        self._kinds = list(kinds)
        self._weights = [weight * random.choice((0.2, 1.0, 3.0)) for weight in kinds.values()]

    def __call__(self, number: int) -> list[Command]:
        first = self._id(number)
        random = self._random
        commands: list[Command] = [PlaceOrder(self._order(first + place)) for place in range(random.randrange(1, 4))]
        for _ in range(random.randrange(3)):
            kind = random.choices(self._kinds, self._weights)[0]
            commands.append(kind(self, self._earlier(number)))
            if isinstance(commands[-1], HaltPair) and random.random() < 0.5:
                commands.append(ResumePair(commands[-1].pair))  # too early, if many orders are still to be cancelled
            elif isinstance(commands[-1], Suspend) and commands[-1].freeze_withdrawals:  # a thief hurries to withdraw
                commands.append(RequestWithdrawal(f"theft {first}", EPOCH_MS, commands[-1].trader, "USDC", 1))
        random.shuffle(commands)
        if any(isinstance(command, DefinePair) and command.spec.pair == OTHERS_PAIR for command in commands):
            commands += self._list_again(number)
        return [*self._first_deposits(), *commands] if self._funds_traders and number == 0 else commands

    def _list_again(self, number: int) -> list[Command]:
        """Trade in the pair of the clients, delist it, list it with another tick, and trade in it again.

        The delisting fails while orders are left to cancel, and the definition if a later revision exists.
        """
        revision, pair = 1 + number % 9, OTHERS_PAIR

        def trade(revision: int) -> list[Command]:
            return [PlaceOrder(Order(None, pair, side, 100, 2 + side.code, revision=revision)) for side in Side]

        delist = [DelistPair(pair), HaltPair(pair, cancel=True), DelistPair(pair)]
        define = DefinePair(PairSpec(pair, ("1", "0.5", "2")[number % 3], fills_kept=2, revision=revision))
        return [*trade(0), *delist, ResumePair(pair), define, *trade(revision)]

    def _first_deposits(self) -> list[Command]:
        """Every administrator sends the same deposits, and only the first of them may have an effect."""
        return [
            Deposit(f"{owner} {asset}", EPOCH_MS, owner, asset, FUNDS[asset]) for owner in OWNERS for asset in FUNDS
        ]

    def _id(self, number: int) -> int:
        return self._client * 1_000_000 + number * 10

    def _earlier(self, number: int) -> int:
        """Return an id that this client used before, or uses in this batch."""
        random = self._random
        return self._id(random.randrange(max(0, number - 6), number + 1)) + random.randrange(2)

    def _price(self) -> int:
        return self._random.randrange(*PRICES)

    def _trader(self) -> str:
        """Return the trader of a command. Traders sometimes name another one, which the book must reject."""
        if self._is_trader and self._random.random() < 0.9:
            return ""
        return self._random.choice(TRADERS)

    def _pair(self) -> str:
        if self._plain:
            return PAIR
        return self._random.choices((*PAIRS, OTHERS_PAIR), (10, 3, 0.5))[0]

    def _reference(self, earlier: int) -> int | str:
        return earlier if self._plain or self._random.random() < 0.8 else f"c{earlier}"

    def _trigger(self, rises: bool) -> int:
        return self._random.randrange(100, 104) if rises else self._random.randrange(97, 101)

    def _order(self, id: int | None) -> Order:
        random, order = self._random, self._plain_order(id)
        if self._plain or random.random() < 0.6:
            return order
        order = replace(order, client_order_id=f"c{id}", self_trade=random.choice(list(SelfTrade)))
        if order.price is not None:
            return replace(order, display=random.choice((None, None, 1 + order.quantity // 3)))
        if random.random() < 0.5:
            return replace(order, quantity=0, funds=random.randrange(50, 5_000))
        return replace(order, worst_price=self._price())

    def _plain_order(self, id: int | None) -> Order:
        random = self._random
        market = random.random() < 0.08
        in_force = random.choices(list(TimeInForce), (6, 2, 1, 0 if self._plain or market else 2))[0]
        may_rest = not market and in_force in (TimeInForce.GTC, TimeInForce.GTD)
        return Order(
            id,
            self._pair(),
            random.choice((Side.BID, Side.ASK)),
            None if market else self._price(),
            random.randrange(1, 20),
            trader=self._trader(),
            type=OrderType.MARKET if market else OrderType.LIMIT,
            time_in_force=in_force,
            expires=EPOCH_MS + random.randrange(1_000, 25_000) if in_force is TimeInForce.GTD else None,
            post_only=may_rest and random.random() < 0.15,
            self_trade=random.choice([mode for mode in SelfTrade if mode is not SelfTrade.DECREMENT]),
        )

    # --- kinds of commands --------------------------------------------------------------------------------------------

    def _place_without_an_id(self, earlier: int) -> Command:
        return PlaceOrder(self._order(None))

    def _place_again(self, earlier: int) -> Command:
        return PlaceOrder(self._order(earlier))

    def _place_a_stop(self, earlier: int) -> Command:
        random, order = self._random, self._order(None if self._is_trader else earlier + 3)
        if random.random() < 0.4:
            worst = random.choice((None, self._price()))
            order = replace(order, type=OrderType.MARKET, price=None, display=None, worst_price=worst)
        terms: tuple[dict[str, Any], ...] = (
            {"trigger_price": self._trigger(order.side is Side.BID)},
            {"trigger_price": self._trigger(order.side is Side.ASK), "take_profit": True},
            {"trailing_ticks": random.randrange(1, 6)},
            {"trailing_bps": random.randrange(1, 600)},
            {"trailing_ticks": 2, "activation_price": self._trigger(order.side is Side.BID)},
        )
        return PlaceOrder(replace(order, **random.choice(terms)))

    def _place_linked_orders(self, earlier: int) -> Command:
        order = self._order(earlier)
        prices = self._random.choice(((self._price(), None), (None, self._price())))
        trigger = self._trigger(order.side is Side.BID) + (2 if order.side is Side.BID else -2)  # rarely inverted
        return PlaceOco(order, trigger, *prices)

    def _set_a_timer(self, earlier: int) -> Command:
        return CancelAllAfter(self._random.choice((-1, 0, 300, 1_000, 4_000)), self._trader())

    def _suspend(self, earlier: int) -> Command:
        return Suspend(TRADERS[-1], self._random.random() < 0.5, "a review", self._random.choice((None, False, True)))

    def _reinstate(self, earlier: int) -> Command:
        return Reinstate(TRADERS[-1])

    def _revoke(self, earlier: int) -> Command:
        return Revoke(f"{self._random.choice('ct')}{self._random.randrange(1, 7)}")  # the name of a client

    def _change_controls(self, earlier: int) -> Command:
        value, collar = self._random.choice((0, 0, 1_500, 15_000)), self._random.choice((0, 300, 800))
        lots, least, prevents = self._random.choice(((0, 0, False), (0, 0, False), (2, 300, True)))
        return ChangePair(
            self._pair(), max_value=value, collar_bps=collar, reference_price=100,
            min_quantity=lots, min_value=least, prevent_self_trade=prevents,
        )  # fmt: skip

    def _change_fees(self, earlier: int) -> Command:
        maker, taker = self._random.randrange(50_000), self._random.randrange(90_000)
        if maker % 3 == 0:
            return SetDiscount(TRADERS[taker % len(TRADERS)], maker // 5, min(taker // 5, 10_000))
        return ChangePair(PAIR, maker_fee=maker, taker_fee=taker)

    def _define_an_asset(self, earlier: int) -> Command:
        accounts = (OpenAccount("guest"), CloseAccount("guest"))
        return self._random.choice((EnableAccounts(), DefineAsset("ETH", 1), DefineAsset("SOL", 0), *accounts))

    def _transfer(self, earlier: int) -> Command:
        """The number of a payment gives all of its content but the amount. So it is new, a repeat or a conflict."""
        random = self._random
        number, amount = random.randrange(PAYMENTS), random.choice((900, 900, 900, 5_000))
        identity = f"pay {number}", EPOCH_MS if number % 5 else LONG_AGO_MS
        trader, asset = TRADERS[number % len(TRADERS)], list(FUNDS)[number // 4]
        if number % 4 == 3:
            movements = Movement(trader, OWNERS[-1], asset, 900), Movement(OWNERS[-1], FEE_ACCOUNT, asset, amount)
            return Move(*identity, movements, "correction")
        return (RequestWithdrawal if number % 4 else Deposit)(*identity, trader, asset, amount)

    def _decide(self, earlier: int) -> Command:
        return self._random.choice((SettleWithdrawal, VoidWithdrawal))(f"pay {self._random.randrange(PAYMENTS)}")

    def _cancel(self, earlier: int) -> Command:
        return CancelOrder(self._reference(earlier), self._random.choice((None, 1, 30)))

    def _amend(self, earlier: int) -> Command:
        random = self._random
        price = self._price() if random.random() < 0.7 else None
        quantity = random.randrange(1, 25) if price is None or random.random() < 0.4 else None
        only_reduce = not self._plain and earlier % 70 == 0
        return AmendOrder(self._reference(earlier), price, quantity, only_reduce=only_reduce)

    def _cancel_all(self, earlier: int) -> Command:
        pair = None if self._random.random() < 0.5 else self._pair()
        return CancelAll(self._random.choice(TRADERS) if self._plain else self._trader(), pair)

    def _define_pair(self, earlier: int) -> Command:
        pair = self._random.choice((*PAIRS, OTHERS_PAIR, OTHERS_PAIR))
        return DefinePair(PairSpec(pair, tick=self._random.choice(("1", "1", "1", "0.5")), fills_kept=20))

    def _change_pair(self, earlier: int) -> Command:
        least = self._random.choice((None, 1, 97))
        pair, most = self._pair(), self._random.choice((None, 15, 1000))
        return ChangePair(pair, max_quantity=most, min_price=least, max_price=self._random.choice((103, 1000)))

    def _halt_pair(self, earlier: int) -> Command:
        return HaltPair(self._pair(), self._random.random() < 0.7)

    def _resume_pair(self, earlier: int) -> Command:
        return ResumePair(self._pair())

    def _configure(self, earlier: int) -> Command:
        random = self._random
        trader = random.choice(("", *TRADERS))
        return random.choice(
            (
                Configure(random.choice((0, 0, 3, 12)), trader=trader),
                Configure(None, random.choice((0, 0, 5)), random.choice((100, 2000)), trader=trader),
                Configure(trader=trader),
                Configure(max_stops=random.choice((0, 1)), finished_kept=random.choice((2, 100))),
            )
        )

    def _halt(self, earlier: int) -> Command:
        return Halt(self._random.random() < 0.5)

    def _resume(self, earlier: int) -> Command:
        return Resume()

    def _resume_after_a_takeover(self, earlier: int) -> Command:
        return ResumeAfterTakeover()

    def _malformed(self, earlier: int) -> Command:
        """Return an order with one corrupted field, or a row that isn't a command."""
        random = self._random
        if random.random() < 0.2:
            return MalformedCommand(random.choice(((99, earlier), (2,))))
        row = PlaceOrder(self._order(earlier)).encoded()
        row += (None,) * (ORDER_FIELDS - len(row))
        place = random.randrange(1, ORDER_FIELDS)
        return MalformedCommand(
            (*row[:place], random.choice((True, 0, -1, "", "odd", 2**53, [], 1.5)), *row[place + 1 :])
        )


Make = Callable[[Trading, int], Command]

KINDS: dict[Make, float] = {
    Trading._place_without_an_id: 2.0,
    Trading._place_again: 0.5,
    Trading._cancel: 4.0,
    Trading._amend: 4.0,
    Trading._cancel_all: 1.0,
    Trading._define_pair: 0.3,
    Trading._change_pair: 0.2,
    Trading._halt_pair: 0.1,
    Trading._resume_pair: 1.5,
    Trading._configure: 0.5,
    Trading._halt: 0.05,
    Trading._resume: 1.5,
    Trading._malformed: 1.0,
    Trading._place_a_stop: 5.0,
    Trading._place_linked_orders: 3.0,
    Trading._set_a_timer: 0.7,
    Trading._suspend: 0.2,
    Trading._reinstate: 0.7,
    Trading._revoke: 0.2,
    Trading._change_controls: 0.4,
    Trading._define_an_asset: 0.3,
}
ACCOUNT_KINDS: dict[Make, float] = {
    Trading._transfer: 4.0,
    Trading._decide: 3.0,
    Trading._change_fees: 2.0,
    Trading._resume_after_a_takeover: 1.5,
}
PLAIN_KINDS: dict[Make, float] = {
    Trading._place_again: 0.5,
    Trading._cancel: 3.0,
    Trading._amend: 3.0,
    Trading._cancel_all: 0.5,
}


def name_of(command: Command) -> str:
    """Return the name of a command in the statistics."""
    if isinstance(command, PlaceOrder):
        order = command.order
        for term in TERMS:
            if getattr(order, term):
                return f"place with {term}"
        return f"place {order.type.name.lower()} {order.time_in_force.name.lower()}"
    return type(command).__name__
