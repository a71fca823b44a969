"""Orders and commands. Each command is declared once, here::

    @command(c.HALT_PAIR, ADMINS, "POST /v1/pairs/{base}/{quote}/halt")
    class HaltPair(Command):
        pair: PairName
        cancel: bool = False

All else follows from such a declaration:

- ``Command.encoded`` returns its form in the log: the code, and then the fields in their order. So a new field must be
  the last one. ``command_fields`` has the positions at which the engine reads them.
- ``server.api.http.command_bodies`` derives its form in JSON, for HTTP and the order stream.
- ``server.api.routes.commands`` serves its route. The first line of the docstring is the summary in /openapi.json.
- ``cli.match.files`` reads it from a line of a command file.

These classes check only their enums. ``OrderBook.apply`` validates each command on every node, and rejects it with a
``RejectReason``. ``field_types`` explains the annotations.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, MISSING, dataclass, fields, is_dataclass
from functools import cache
from typing import Annotated, Any, ClassVar, Generic, NamedTuple, TypeVar, dataclass_transform

from orderbook.book.messages import command_fields as at
from orderbook.book.messages import constants as c
from orderbook.book.messages.enums import CodedEnum, OrderType, SelfTrade, Side, TimeInForce
from orderbook.book.messages.field_types import (
    OR_ZERO,
    About,
    Asset,
    AssetUnits,
    ChosenId,
    ClientOrderId,
    Collar,
    Decimals,
    DecimalText,
    FeeRate,
    Limit,
    Lots,
    MailboxName,
    MakerDiscount,
    Name,
    Number,
    OrderId,
    PairName,
    QuoteUnits,
    Reference,
    Revision,
    TakerDiscount,
    Ticks,
    Time,
    Unit,
    Window,
    fields_of,
)
from raftgroup.roles import Role

Row = tuple[Any, ...]

ADMINS = frozenset({Role.ADMIN})
TRADERS = ADMINS | {Role.WRITER}
WALLETS = ADMINS | {Role.SERVICE}
FRONTENDS = WALLETS | {Role.REQUESTER}
ONLY_WALLETS = frozenset({Role.SERVICE})  # and an admin without a token, who may send every command

_NO_TERMS, _NO_DETAILS = (None,) * 7, (None,) * 10
_ENUM_FIELDS: tuple[tuple[str, type[CodedEnum]], ...] = (
    ("side", Side), ("type", OrderType), ("time_in_force", TimeInForce), ("self_trade", SelfTrade),
)  # fmt: skip


class Declaration(NamedTuple):
    """The arguments of ``command``."""

    code: int
    roles: frozenset[Role]
    route: str
    op: str
    creates: bool
    is_transfer: bool
    archive_at_once: bool
    some_of: tuple[str, ...]
    needs_session: bool


class Command:
    """The base of all commands."""

    __slots__ = ()
    declaration: ClassVar[Declaration]

    def encoded(self) -> Row:
        """Return the positional form. Orders override this for speed, and some others for an irregular layout."""
        return _row(self.declaration.code, self)


COMMANDS: dict[int, type[Command]] = {}  # by code
C = TypeVar("C", bound=Command)


@dataclass_transform(frozen_default=True)
def command(
    code: int,
    roles: frozenset[Role],
    route: str = "",
    *,
    op: str = "",
    creates: bool = False,
    is_transfer: bool = False,
    archive_at_once: bool = False,
    some_of: tuple[str, ...] = (),
    needs_session: bool = False,
) -> Callable[[type[C]], type[C]]:
    """Declare a command, and make its class a frozen dataclass.

    code: the first field in the log.
    roles: the roles for which a node accepts it over HTTP. The engine checks the role again.
    route: the method and the path of its route. Omit it if the command has no route, or a separate handler.
    op: its name in JSON. The default for ``HaltPair`` is ``halt_pair``.
    creates: the route returns status 201, or 200 if the command repeats an earlier one.
    is_transfer: like ``creates``, and each answer names the incarnation, which a wallet needs to notice a takeover.
    archive_at_once: the node archives it without the usual delay, because a takeover loses what is not archived.
    some_of: a request in JSON must have at least one of these fields.
    needs_session: it works only in a session of the order stream, and has no form in JSON.
    """

    def declare(kind: type[C]) -> type[C]:
        name = op or re.sub("(?<=.)(?=[A-Z])", "_", kind.__name__).lower()
        kind.declaration = Declaration(
            code, roles, route, name, creates, is_transfer, archive_at_once, some_of, needs_session
        )
        COMMANDS[code] = declared = dataclass(frozen=True, slots=True)(kind)
        return declared

    return declare


# --- orders -----------------------------------------------------------------------------------------------------------

_Trader = Annotated[Name, About("by default the client itself; only admins can name another trader")]
_PresentRevision = Annotated[Revision, About("must be that of the pair, which grows when the pair is listed again")]
_AnyOrderId = Annotated[OrderId | ClientOrderId, About("id of the order, or its client order id")]
_ItsPair = Annotated[PairName, About("reject the command unless the order has this pair")]
_ItsSide = Annotated[Side | None, About("reject the command unless the order has this side")]
_ItsClientOrderId = Annotated[ClientOrderId, About("reject the command unless the order has this client order id")]


@dataclass(slots=True, kw_only=True, repr=False)
class OrderTerms(Generic[Number]):
    """The optional terms of an order, which ``Order`` and ``OrderState`` share. They are keyword arguments.

    ``display`` makes a limit order an iceberg. One of ``trigger_price``, ``trailing_ticks`` and ``trailing_bps`` makes
    an order a stop. docs/reference/matching.md has the rules.
    """

    time_in_force: TimeInForce = TimeInForce.GTC
    expires: Annotated[Time | None, About("log time at which a `gtd` order ends; only for `gtd`")] = None
    post_only: Annotated[bool, About("the order never trades on arrival")] = False
    self_trade: Annotated[SelfTrade, About("what happens if both sides have one trader")] = SelfTrade.ALLOW
    client_order_id: ClientOrderId = ""
    display: Annotated[Lots[Number] | None, About("the displayed part of an iceberg")] = None
    funds: Annotated[QuoteUnits[Number] | None, About("most that a market order trades; replaces `quantity`")] = None
    worst_price: Annotated[Ticks[Number] | None, About("a market order doesn't trade beyond this price")] = None
    trigger_price: Annotated[Ticks[Number] | None, About("bids trigger at or above it, asks at or below")] = None
    take_profit: Annotated[bool, About("reverses the direction of `trigger_price` and `activation_price`")] = False
    trailing_ticks: Annotated[
        int | None, About("distance of a trailing stop from the best trade, in ticks", range=(1, c.MAX_INTEGER))
    ] = None
    trailing_bps: Annotated[
        int | None, About("distance of a trailing stop from the best trade", Unit.BASIS_POINTS, (1, c.BASIS_POINTS - 1))
    ] = None
    activation_price: Annotated[Ticks[Number] | None, About("price at which a trailing stop begins to trail")] = None

    def __repr__(self) -> str:  # that of a dataclass would begin with the terms, and hide the id and the price
        kind: Any = type(self)
        shown = (f"{field.name}={getattr(self, field.name)!r}" for field in fields_of(kind))
        return f"{kind.__name__}({', '.join(shown)})"


@dataclass(slots=True, repr=False)
class Order(OrderTerms[int]):
    """An order for ``quantity`` lots of ``pair`` at ``price`` ticks or better.

    A market order has no price, and may name ``funds`` instead of a quantity. If ``id`` is None, the book assigns one.
    ``revision`` must be that of the pair, so that an order never counts in the ticks and lots of an earlier definition.

    In Python, the fields of ``OrderTerms`` are keyword arguments, and an order with ``funds`` has the quantity 0. An
    enum may be given as its string, such as ``"bid"``. An unknown string raises ValueError.
    """

    id: ChosenId | None
    pair: PairName
    side: Side
    price: Ticks[int] | None
    quantity: Lots[int]
    trader: _Trader = ""
    type: OrderType = OrderType.LIMIT
    _: KW_ONLY
    reuses_id_of: Annotated[OrderId | None, About("take over the `client_order_id` of this finished order")] = None
    revision: _PresentRevision = 0

    def __post_init__(self) -> None:
        for field, enum in _ENUM_FIELDS:
            if type(value := getattr(self, field)) is not enum:
                setattr(self, field, enum.parse(value, field))

    def __str__(self) -> str:
        owner = f"{self.trader} " if self.trader else ""
        price = "market" if self.price is None else self.price
        return f"{owner}{self.side.name} {self.pair}@{price} qty={self.quantity}"


@command(c.PLACE, TRADERS, op="place")
class PlaceOrder(Command):
    """Place an order."""

    order: Order

    def encoded(self) -> Row:
        return order_row(self.order)


def order_row(order: Order) -> Row:
    """Return the positional form of the command that places an order."""
    row = (c.PLACE, order.id, order.pair, order.side.code, order.price, order.quantity)
    terms = (
        order.trader or None,
        None if order.type.code == c.LIMIT else order.type.code,
        None if order.time_in_force.code == c.GTC else order.time_in_force.code,
        order.expires,
        order.post_only or None,
        None if order.self_trade.code == c.ALLOW else order.self_trade.code,
        order.client_order_id or None,
    )
    details = (
        order.display,
        order.funds and _amount(order.funds),
        order.worst_price,
        order.trigger_price,
        order.take_profit or None,
        order.trailing_ticks,
        order.trailing_bps,
        order.activation_price,
        order.reuses_id_of,
        order.revision or None,
    )
    if details != _NO_DETAILS:
        return row + _trimmed(terms + details)
    return row if terms == _NO_TERMS else row + _trimmed(terms)


@command(c.PLACE_OCO, TRADERS, op="oco")
class PlaceOco(Command):
    """Place a limit order and a stop, of which one cancels the other.

    The stop has the pair, side, quantity, trader, time in force, expiry and self-trade mode of ``order``.
    """

    order: Annotated[Order, About("the limit order")]
    trigger_price: Annotated[Ticks[int], About("bids trigger at or above it, asks at or below")]
    stop_limit_price: Annotated[Ticks[int] | None, About("without it, the stop is a market order")] = None
    stop_worst_price: Annotated[Ticks[int] | None, About("the `worst_price` of the stop")] = None
    stop_id: ChosenId | None = None
    stop_client_order_id: ClientOrderId = ""
    client_list_id: Annotated[ClientOrderId, About("a further client order id that both orders share")] = ""

    def encoded(self) -> Row:
        limit = order_row(self.order)
        padding = (None,) * (at.STOP_TRIGGER_PRICE - len(limit))
        names = (self.stop_client_order_id or None, self.client_list_id or None)
        stop = (self.stop_limit_price, self.stop_worst_price, self.stop_id, *names)
        return (c.PLACE_OCO, *limit[at.ID :], *padding, self.trigger_price, *_trimmed(stop))


@command(c.CANCEL, TRADERS, op="cancel")
class CancelOrder(Command):
    """Cancel an order, or a part of its quantity. An admin that names no trader acts for the owner."""

    id: _AnyOrderId
    quantity: Annotated[Lots[int] | None, About("the part to cancel; by default the whole order")] = None
    trader: _Trader = ""
    unless_filled: Annotated[bool, About("reject the cancel if a part of the order is filled")] = False
    revision: Annotated[Revision, About("with `quantity`, it must be that of the pair")] = 0
    pair: _ItsPair = ""
    side: _ItsSide = None
    orig_client_order_id: _ItsClientOrderId = ""

    def encoded(self) -> Row:
        terms: Row = (self.quantity, self.trader or None, self.unless_filled or None, self.revision or None)
        if self.pair or self.side is not None or self.orig_client_order_id:
            terms += (self.pair or None, _side_code(self.side), self.orig_client_order_id or None)
        return (c.CANCEL, self.id, *_trimmed(terms))


def _side_code(side: Side | None) -> int | None:
    return None if side is None else Side.parse(side, "side").code


@command(c.AMEND, TRADERS, op="amend", some_of=("price", "quantity"))
class AmendOrder(Command):
    """Change the price or the total quantity of an order. An omitted value stays as it is."""

    id: _AnyOrderId
    price: Ticks[int] | None = None
    quantity: Annotated[Lots[int] | None, About("the new total, including what is already filled")] = None
    trader: _Trader = ""
    only_reduce: Annotated[bool, About("reject the change unless it lowers the quantity and keeps the price")] = False
    client_order_id: Annotated[ClientOrderId, About("replaces that of the order, which stays reserved")] = ""
    pair: _ItsPair = ""
    revision: _PresentRevision = 0
    side: _ItsSide = None
    orig_client_order_id: _ItsClientOrderId = ""
    post_only: Annotated[bool, About("reject the command unless the order is post-only")] = False
    display: Annotated[Lots[int] | None, About("reject the command unless the order has this `display`")] = None
    expires: Annotated[
        Time | None, About("reject the command unless the order expires then; 0 means never", range=(0, c.MAX_EXPIRY))
    ] = None

    def encoded(self) -> Row:
        terms = (self.price, self.quantity, self.trader or None, self.only_reduce or None, self.client_order_id or None)
        names = (self.pair or None, self.revision or None, _side_code(self.side), self.orig_client_order_id or None)
        return (c.AMEND, self.id, *_trimmed((*terms, *names, self.post_only or None, self.display, self.expires)))


@command(c.REPORT_ORDER, TRADERS)
class ReportOrder(Command):
    """Report an open or kept order, and change nothing. Unlike a query, the report has a position among the events."""

    id: _AnyOrderId
    trader: _Trader = ""


@command(c.CANCEL_ALL, TRADERS)
class CancelAll(Command):
    """Cancel all orders of a trader, optionally only in one pair."""

    trader: _Trader = ""
    pair: Annotated[PairName | None, About("by default all pairs")] = None


@command(c.CANCEL_ALL_AFTER, TRADERS, "POST /v1/cancel_all_after")
class CancelAllAfter(Command):
    """Start, renew or stop the timer that cancels all orders of a trader."""

    timeout_ms: Annotated[
        int, About("time until the orders are cancelled; 0 stops the timer", Unit.MILLISECONDS, (0, c.MAX_TIMEOUT_MS))
    ]
    trader: _Trader = ""


# --- pairs ------------------------------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True)
class PairLimits:
    """The limits and fees of a pair, which ``PairSpec`` and ``ChangePair`` share. They are keyword arguments.

    From ``max_value`` on, 0 means none. Fees need accounts.
    """

    max_quantity: Annotated[Lots[int] | None, About("largest quantity of an order; 2^53 - 1 means no limit")] = None
    min_price: Annotated[Ticks[int] | None, About("lowest price of an order")] = None
    max_price: Annotated[Ticks[int] | None, About("highest price of an order; 2^53 - 1 means no limit")] = None
    max_value: Annotated[QuoteUnits[int] | None, About("largest value of an order; 0 means no limit")] = None
    collar_bps: Annotated[Collar | None, About("accepted distance from the last trade; 0 means no limit")] = None
    reference_price: Annotated[Ticks[int] | None, OR_ZERO, About("centre of the collar until the next trade")] = None
    maker_fee: Annotated[FeeRate | None, About("fee of the resting order, as a share of what it receives")] = None
    taker_fee: Annotated[FeeRate | None, About("fee of the incoming order, as a share of what it receives")] = None
    min_quantity: Annotated[Lots[int] | None, OR_ZERO, About("smallest quantity of an order")] = None
    min_value: Annotated[QuoteUnits[int] | None, About("smallest value of an order")] = None
    prevent_self_trade: Annotated[bool | None, About("the self-trade mode `allow` acts as `cancel_oldest`")] = None


@dataclass(frozen=True, slots=True)
class PairSpec(PairLimits):
    """The definition of a pair. A price of 1 is one ``tick``, and a quantity of 1 is one ``lot``.

    Only the limits and fees can change while the pair is listed. Automatic definitions name their ``revision``, so that
    they never undo a delisting.
    """

    pair: PairName
    tick: Annotated[DecimalText, About("price step, as a decimal of the quote asset", required=True)] = "1"
    lot: Annotated[DecimalText, About("quantity step, as a decimal of the base asset", required=True)] = "1"
    fills_kept: Annotated[int, About("number of recent fills that the group keeps", range=(0, c.MAX_FILLS_KEPT))] = 1000
    _: KW_ONLY
    halted: Annotated[bool, About("accept orders only after the pair is resumed")] = False
    revision: Annotated[Revision | None, About("must be above that of a delisted pair; by default the next one")] = None


@command(c.DEFINE_PAIR, ADMINS, "POST /v1/pairs", creates=True)
class DefinePair(Command):
    """Define a pair, or list a delisted one again. Repeating it with the same tick and lot changes nothing."""

    spec: PairSpec

    def encoded(self) -> Row:
        return _row(c.DEFINE_PAIR, self.spec)


@command(c.CHANGE_PAIR, ADMINS, "PATCH /v1/pairs/{base}/{quote}", some_of=tuple(f.name for f in fields(PairLimits)))
class ChangePair(PairLimits, Command):
    """Change the limits or fees of a pair. Omitted ones stay as they are, and open orders keep their fees."""

    pair: PairName
    _: KW_ONLY
    revision: _PresentRevision = 0


_Cancel = Annotated[bool, About("also cancel the open orders")]


@command(c.HALT_PAIR, ADMINS, "POST /v1/pairs/{base}/{quote}/halt")
class HaltPair(Command):
    """Halt a pair: reject new orders and amends until it is resumed."""

    pair: PairName
    cancel: _Cancel = False


@command(c.RESUME_PAIR, ADMINS, "POST /v1/pairs/{base}/{quote}/resume")
class ResumePair(Command):
    """Resume trading in a pair."""

    pair: PairName


@command(c.DELIST_PAIR, ADMINS, "POST /v1/pairs/{base}/{quote}/delist")
class DelistPair(Command):
    """Delist a halted pair without orders. Its past stays readable, and it can be defined again."""

    pair: PairName


# --- the venue and its traders ----------------------------------------------------------------------------------------


@command(c.CONFIGURE, ADMINS)
class Configure(Command):
    """Set the limits of one ``trader``, or the defaults for traders without limits of their own.

    Omitted limits stay as they are. If only ``trader`` is given, the defaults apply to this trader again.
    ``finished_kept`` and ``reference_days`` have only a default.
    """

    max_open_orders: Annotated[Limit | None, About("limit of a trader's open orders; 0 means no limit")] = None
    rate_commands: Annotated[
        Limit | None, About("limit of a trader's commands and fills as a taker in each window; 0 means no limit")
    ] = None
    rate_window_ms: Annotated[Window | None, About("length of the window of `rate_commands`")] = None
    trader: Name = ""
    max_stops: Annotated[Limit | None, About("limit of a trader's waiting stops; 0 means no limit")] = None
    finished_kept: Annotated[
        int | None, About("finished orders that the group keeps for each trader", range=(1, c.MAX_FINISHED_KEPT))
    ] = None
    reference_days: Annotated[
        int | None, About("days for which the group keeps the references of transfers", range=(1, c.MAX_REFERENCE_DAYS))
    ] = None

    def encoded(self) -> Row:
        limits = (self.max_open_orders, self.rate_commands, self.rate_window_ms, self.max_stops)
        return (c.CONFIGURE, self.trader or None, *_trimmed((*limits, self.finished_kept, self.reference_days)))


@command(c.HALT, ADMINS, "POST /v1/halt")
class Halt(Command):
    """Halt all pairs (kill switch). Until ``Resume``, new orders and amends are rejected, and nothing is payable."""

    cancel: _Cancel = False


@command(c.RESUME, ADMINS, "POST /v1/resume")
class Resume(Command):
    """Undo the kill switch; pairs that were halted individually stay halted."""


@command(c.RESUME_AFTER_TAKEOVER, ADMINS, "POST /v1/takeover/resume")
class ResumeAfterTakeover(Command):
    """Allow orders and payouts again after a recovery, a restore or a promotion; halts stay."""


@command(c.SUSPEND, ADMINS, "POST /v1/suspend", archive_at_once=True)
class Suspend(Command):
    """Suspend a trader: reject its new orders and amends until it is reinstated.

    Without ``cancel``, its open orders can still trade. Its tokens stay valid. If the trader is suspended already, an
    omitted ``reason`` or ``freeze_withdrawals`` stays as it is.
    """

    trader: Name
    cancel: _Cancel = False
    reason: Annotated[str, About("the trader can read it", range=(0, c.MAX_SUSPENSION_REASON))] = ""
    freeze_withdrawals: Annotated[bool | None, About("new withdrawals are rejected, and open ones not payable")] = None


@command(c.REINSTATE, ADMINS, "POST /v1/reinstate")
class Reinstate(Command):
    """End the suspension of a trader."""

    trader: Name


@command(c.REVOKE, ADMINS, "POST /v1/revoke", archive_at_once=True)
class Revoke(Command):
    """Revoke all tokens of a name that were issued until now, whatever their role.

    Tokens that are issued from ``valid_from_ms`` of the event on are valid. That is about 11 s later.
    """

    name: Annotated[Name, About("subject of the tokens")]


# --- accounts and transfers -------------------------------------------------------------------------------------------

_Reason = Annotated[str, About("the trader can read it", range=(0, c.MAX_TRANSFER_REASON))]
_PaymentTime = Annotated[Time, About("time of the payment, which is the same in every repeat")]


@command(c.ENABLE_ACCOUNTS, ADMINS)
class EnableAccounts(Command):
    """Give the book spot accounts. This is possible only before the first pair is defined, and cannot be undone."""


@command(c.OPEN_ACCOUNT, ADMINS, "POST /v1/accounts", creates=True)
class OpenAccount(Command):
    """Open an empty account. A deposit or a move to a new name opens one too."""

    trader: Name


@command(c.CLOSE_ACCOUNT, ADMINS, "POST /v1/accounts/close")
class CloseAccount(Command):
    """Close an account that has no balance and no open order. Its name can never trade or be opened again."""

    trader: Name


@command(c.SET_DISCOUNT, ADMINS, "POST /v1/discounts", some_of=("maker_bps", "taker_bps"))
class SetDiscount(Command):
    """Set the discount of a trader on the fees of all pairs.

    With 10,000 basis points, it pays no fee. An omitted discount stays as it is, and open orders keep their fees.
    """

    trader: Name
    maker_bps: MakerDiscount | None = None
    taker_bps: TakerDiscount | None = None


@command(c.DEFINE_ASSET, ADMINS, "POST /v1/assets", creates=True)
class DefineAsset(Command):
    """Define an asset. Its ``decimals`` can't change, and a new pair defines its unknown assets with the default."""

    asset: Asset
    decimals: Decimals = c.DEFAULT_DECIMALS
    small_supply: Annotated[bool, About("confirms 10 or more decimals, which limit the supply to a billion")] = False

    def encoded(self) -> Row:
        return (c.DEFINE_ASSET, self.asset, self.decimals, *_trimmed((self.small_supply or None,)))


@dataclass(frozen=True, slots=True)
class _Payment(Command):
    reference: Reference
    time_ms: _PaymentTime
    trader: Name
    asset: Asset
    amount: AssetUnits[int]
    reason: _Reason = ""

    def encoded(self) -> Row:
        identity = (self.reference, self.reason or None, self.time_ms)
        return (self.declaration.code, *identity, self.trader, self.asset, _amount(self.amount))


@command(c.DEPOSIT, WALLETS, "POST /v1/deposits", is_transfer=True)
class Deposit(_Payment):
    """Add to the balance of a trader. A repeat with the same ``reference`` and ``time_ms`` changes nothing."""


@command(c.REQUEST_WITHDRAWAL, FRONTENDS, "POST /v1/withdrawals", is_transfer=True)
class RequestWithdrawal(_Payment):
    """Request a withdrawal, which holds its amount until it is settled or voided. A repeat changes nothing."""


@command(c.SETTLE_WITHDRAWAL, ONLY_WALLETS, "POST /v1/withdrawals/settle", is_transfer=True)
class SettleWithdrawal(Command):
    """Remove the amount that a request holds, because it is paid out. A repeat changes nothing."""

    reference: Reference
    reason: _Reason = ""


@command(c.VOID_WITHDRAWAL, ONLY_WALLETS, "POST /v1/withdrawals/void", is_transfer=True)
class VoidWithdrawal(Command):
    """Free the amount that a request holds, because it will never be paid out. A repeat changes nothing."""

    reference: Reference
    reason: _Reason = ""


@dataclass(frozen=True, slots=True)
class Movement:
    """An amount that a ``Move`` takes from one account to another."""

    from_trader: Annotated[Name, About("the trader that pays")]
    to_trader: Annotated[Name, About("the trader that receives")]
    asset: Asset
    amount: AssetUnits[int]


@command(c.MOVE, WALLETS, "POST /v1/moves", is_transfer=True)
class Move(Command):
    """Move free amounts between accounts. A repeat with the same ``reference`` and ``time_ms`` changes nothing."""

    reference: Reference
    time_ms: _PaymentTime
    movements: Annotated[Sequence[Movement], About("executed in order, all or none", range=(1, c.MAX_MOVEMENTS))]
    reason: Annotated[_Reason, About(range=(1, c.MAX_TRANSFER_REASON))]

    def encoded(self) -> Row:
        rows = ((each.from_trader, each.asset, _amount(each.amount), each.to_trader) for each in self.movements)
        return (c.MOVE, self.reference, self.reason or None, self.time_ms, *(field for row in rows for field in row))


# --- mailboxes --------------------------------------------------------------------------------------------------------
# docs/reference/mailboxes.md has their rules. These commands omit no fields in the log.


_Sent = Annotated[int, About("number of the last item that the owner has passed on")]


@command(c.ATTACH, TRADERS, needs_session=True)
class Attach(Command):
    """Make the session the owner of a mailbox, and append an admin item. The first one creates the mailbox.

    ``number`` is that of the inbound message. With ``reset``, it must be 1, and the items are numbered from 1 again.
    ``day`` is the time at which the client's day began, if it has a schedule. Once in each day, a number that is too
    low resets the mailbox too. Only a gateway or an administrator may send it.
    """

    name: MailboxName
    with_reports: bool
    number: int
    reset: bool = False
    trader: _Trader = ""
    day: int = 0

    def encoded(self) -> Row:
        return (c.ATTACH, self.name, self.trader or None, self.with_reports, self.number, self.reset, self.day)


@command(c.DELIVER, TRADERS, needs_session=True)
class Deliver(Command):
    """Use the inbound numbers from ``number`` to before ``next``, and execute ``command`` as the mailbox's trader.

    The command is a ``PlaceOrder``, ``CancelOrder``, ``AmendOrder``, ``CancelAll`` or ``ReportOrder``. The item with
    its answer has ``request`` as its text, up to 256 bytes. If the command gives an order a client order id, the order
    also gets ``label``, up to 32 bytes, which its reports repeat.
    """

    name: MailboxName
    sent: _Sent
    number: int
    next: int
    request: str = ""
    command: Command | None = None
    trader: _Trader = ""
    label: str = ""

    def encoded(self) -> Row:
        row = (c.DELIVER, self.name, self.trader or None, self.sent, self.number, self.next, self.request, self.label)
        return row if self.command is None else row + self.command.encoded()


@command(c.APPEND, TRADERS, needs_session=True)
class Append(Command):
    """Append ``text``, up to 1,024 bytes, unless it is None. Then leave out ``skip`` numbers, up to 10,000."""

    name: MailboxName
    sent: _Sent
    text: str | None = None
    is_admin: bool = False
    skip: int = 0
    trader: _Trader = ""

    def encoded(self) -> Row:
        return (c.APPEND, self.name, self.trader or None, self.sent, self.text, self.is_admin, self.skip)


@command(c.DROP_MAILBOX, ADMINS, "POST /v1/mailboxes/drop")
class DropMailbox(Command):
    """Remove a mailbox that has no owner. Its numbers and items are lost."""

    name: MailboxName
    trader: Name

    def encoded(self) -> Row:
        return (c.DROP_MAILBOX, self.name, self.trader or None)


# --- encoding ---------------------------------------------------------------------------------------------------------


@cache
def record_of(kind: Any) -> Any:
    """Return the dataclass that has the keys of a command in JSON as its fields.

    That is the command itself, unless it only wraps a record. For example, ``PlaceOrder`` has the keys of ``Order``.
    """
    hints = [field.hint for field in fields_of(kind)]
    return hints[0] if len(hints) == 1 and is_dataclass(hints[0]) else kind


def _row(code: int, record: Any) -> Row:
    """Return the code and the fields of a record. A default is written as nil, and trailing defaults are omitted."""
    required, optional = [], []
    for name, _, default, about in fields_of(record.__class__):
        value = _amount(getattr(record, name)) if about.is_amount else getattr(record, name)
        if default is MISSING:
            required.append(value)
        else:
            optional.append(None if value == default else value)
    return (code, *required, *_trimmed(tuple(optional)))


def _amount(units: int | None) -> int | str | None:
    """Write an amount as digits if it exceeds the integers of a command."""
    return str(units) if isinstance(units, int) and units > c.MAX_INTEGER else units


def _trimmed(values: tuple[Any, ...]) -> tuple[Any, ...]:
    """Remove trailing None values."""
    end = len(values)
    while end and values[end - 1] is None:
        end -= 1
    return values[:end]
