"""Bodies and parameters of requests to /v1. Their docstrings and descriptions appear in /openapi.json.

These models reject invalid requests with status 400: missing fields, unknown keys, and values out of range. Rules that
depend on the state of the book, or on several fields, are checked when the log entry is applied (status 422).
"""

from __future__ import annotations

from typing import Annotated, Any, Self

from pydantic import Field, create_model, model_validator

from orderbook.book import AmendOrder, ChangePair, Configure, DefinePair, Order, OrderType, PairSpec, PlaceOrder, Side
from orderbook.book.commands import SelfTrade, TimeInForce
from orderbook.book.constants import MAX_FILLS_KEPT
from orderbook.groups.settings import ALLOWED
from orderbook.server.api import fields as f

MAX_ORDERS = 4096
_SIDES = {side.name.lower(): side for side in Side}
_TYPES = {type.name.lower(): type for type in OrderType}
_TIMES_IN_FORCE = {time.name.lower(): time for time in TimeInForce}
_SELF_TRADES = {mode.name.lower(): mode for mode in SelfTrade}


class NewOrder(f.Document):
    """An order to place. A market order has no `price`. Only admins can place orders for another `trader`."""

    id: f.ClientOrderId | None = None
    pair: f.PairName
    side: f.SideName
    price: f.Price | None = None
    quantity: f.Quantity
    trader: f.Name | None = None
    type: f.TypeName = "limit"
    time_in_force: f.TimeInForceName = "gtc"
    expires: Annotated[f.Time | None, Field(description="required with `gtd`, not allowed otherwise")] = None
    post_only: bool = False
    self_trade: f.SelfTradeName = "allow"

    def command(self) -> PlaceOrder:
        return PlaceOrder(
            Order(
                self.id,
                self.pair,
                _SIDES[self.side],
                self.price,
                self.quantity,
                self.trader or "",
                _TYPES[self.type],
                _TIMES_IN_FORCE[self.time_in_force],
                self.expires,
                self.post_only,
                _SELF_TRADES[self.self_trade],
            )
        )


NewOrders = Annotated[list[NewOrder], Field(min_length=1, max_length=MAX_ORDERS, fail_fast=True)]


class Amendment(f.Document):
    """A change of an order. `quantity` is the new total, including what is already filled."""

    model_config = f.some_of("price", "quantity")

    price: f.Price | None = None
    quantity: f.Quantity | None = None
    trader: f.Name | None = None

    @model_validator(mode="after")
    def _changes(self) -> Self:
        if self.price is None and self.quantity is None:
            raise ValueError("expected price, quantity or both")
        return self

    def command(self, id: int) -> AmendOrder:
        return AmendOrder(id, self.price, self.quantity, self.trader or "")


class NewPair(f.Document):
    """A new pair. A price of 1 is one `tick`, and a quantity of 1 is one `lot`. They can't be changed later."""

    pair: f.PairName
    tick: f.Decimal = "1"
    lot: f.Decimal = "1"
    fills_kept: Annotated[int, Field(ge=0, le=MAX_FILLS_KEPT)] = 1000
    max_quantity: f.Quantity | None = None
    min_price: f.Price | None = None
    max_price: f.Price | None = None

    def command(self) -> DefinePair:
        return DefinePair(PairSpec(**self.model_dump()))


class PairLimits(f.Document):
    """New limits of a pair. Omitted limits stay as they are."""

    model_config = f.some_of("max_quantity", "min_price", "max_price")

    max_quantity: f.Quantity | None = None
    min_price: f.Price | None = None
    max_price: f.Price | None = None

    @model_validator(mode="after")
    def _changes(self) -> Self:
        if self.max_quantity is None and self.min_price is None and self.max_price is None:
            raise ValueError("expected at least one of max_quantity, min_price and max_price")
        return self

    def command(self, pair: str) -> ChangePair:
        return ChangePair(pair, **self.model_dump())


class HaltOrders(f.Document):
    """With `cancel`, all resting orders are cancelled too."""

    cancel: bool = False


class LeadershipTransfer(f.Document):
    to: Annotated[f.MemberName, Field(description="name of a voter")]


class MemberIdentity(f.Document):
    name: f.MemberName
    id: f.MemberId


class Membership(f.Document):
    """The new voters and learners. `expected_configuration_index` is `configuration.index` from /v1/group."""

    voters: Annotated[list[MemberIdentity], Field(min_length=1, max_length=99)]
    learners: Annotated[list[MemberIdentity], Field(max_length=99, default_factory=list)]
    expected_configuration_index: f.Index


class Recovery(f.Document):
    """The surviving member and the end of its log, as returned by /v1/group."""

    name: f.MemberName
    id: f.MemberId
    last_term: Annotated[int, Field(ge=0)]
    last_index: f.Index


class TraderLimits(f.Document):
    """Limits of one `trader`, or the default for traders without limits of their own.

    Omitted limits stay as they are. If only `trader` is given, the default applies to this trader again.
    """

    max_open_orders: f.Limit | None = None
    rate_commands: f.Limit | None = None
    rate_window_ms: f.Window | None = None
    trader: f.Name | None = None

    def command(self) -> Configure:
        return Configure(self.max_open_orders, self.rate_commands, self.rate_window_ms, self.trader or "")


def _setting(low: int, high: int) -> Any:
    return (Annotated[int, Field(ge=low, le=high)] | None, None)


GroupSettings: Any = create_model(
    "GroupSettings",
    __base__=f.Document,
    __doc__="Limits and lifetimes of the group's replicated state. Omitted settings stay as they are.",
    **{name: _setting(low, high) for name, (low, high) in ALLOWED.items()},
)


class Configuration(f.Document):
    """Changes of either `settings` or `limits`."""

    model_config = f.one_of("settings", "limits")

    settings: GroupSettings | None = None
    limits: TraderLimits | None = None

    @model_validator(mode="after")
    def _changes(self) -> Self:
        if (self.settings is None) == (self.limits is None):
            raise ValueError("expected either settings or limits")
        return self


class OrderPath(f.Parameters):
    id: f.PathId


class PairPath(f.Parameters):
    base: Annotated[f.Asset, Field(description="base asset of the pair")]
    quote: Annotated[f.Asset, Field(description="quote asset of the pair")]

    @model_validator(mode="before")
    @classmethod
    def _parts(cls, values: dict[str, str]) -> dict[str, str]:
        """Accept the quoted name ETH%2FUSDC, which is a single part of the path."""
        base, slash, quote = values.get("pair", "").partition("/")
        return {"base": base, "quote": quote} if slash else values

    @property
    def pair(self) -> str:
        return f"{self.base}/{self.quote}"


_CONSISTENCY = "`strong` is linearizable on every node; `weak` returns this node's present state, which may be outdated"


class Reading(f.Parameters):
    """The consistency of a read."""

    consistency: Annotated[f.ConsistencyName, Field(description=_CONSISTENCY)] = "strong"
    min_index: Annotated[
        f.QueryIndex | None, Field(description="with `weak`: wait until this node has applied this log index")
    ] = None

    @model_validator(mode="after")
    def _min_index_is_for_weak(self) -> Self:
        if self.min_index is not None and self.consistency != "weak":
            raise ValueError("min_index requires consistency=weak")
        return self


class BookReading(Reading):
    depth: f.QueryDepth = 10


class FillsReading(Reading):
    pair: f.QueryPair | None = None
    since: f.QuerySequence | None = None
    limit: f.QueryLimit = 1000


class OrdersReading(Reading):
    trader: f.QueryTrader | None = None
    pair: f.QueryPair | None = None
    limit: f.QueryLimit = 1000
    after: f.QueryCursor | None = None


class ConfigurationReading(Reading):
    trader: Annotated[f.Name | None, Field(description="return the limits of this trader, not the default ones")] = None


class GroupReading(Reading):
    consistency: Annotated[f.ConsistencyName, Field(description=_CONSISTENCY)] = "weak"


class CancelAllOf(f.Parameters):
    trader: f.QueryTrader | None = None
    pair: f.QueryPair | None = None


class CancelOf(f.Parameters):
    quantity: Annotated[f.QueryQuantity | None, Field(description="lots to cancel; by default the whole order")] = None
    trader: f.QueryTrader | None = None
