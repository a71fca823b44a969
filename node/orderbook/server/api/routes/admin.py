"""Handlers for administrators: pairs, limits, halts and settings. All changes go through the log."""

from __future__ import annotations

from typing import Annotated, Any, Self

from pydantic import ConfigDict, Field, create_model, model_validator

from orderbook.book import (
    ChangePair,
    Configure,
    DefinePair,
    DelistPair,
    Expiries,
    FindSuspension,
    Halt,
    HaltPair,
    Limits,
    PairSpec,
    Reinstate,
    Resume,
    ResumeAfterTakeover,
    ResumePair,
    Revoke,
    Suspend,
)
from orderbook.book.messages.constants import (
    MAX_FILLS_KEPT,
    MAX_FINISHED_KEPT,
    MAX_INTEGER,
    MAX_REFERENCE_DAYS,
    MAX_SUSPENSION_REASON,
)
from orderbook.protocol import fields as f
from orderbook.protocol.fields import NoParameters, PairPath, ReadQuery
from orderbook.server.api.http.calls import INDEX_HEADER, Call, Response, read_at
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.routes.orders import create, execute
from raftgroup.lowlevel.client import EntryType, Outcome, RequestRejected
from raftgroup.lowlevel.member import ALLOWED, encode_changes


class _PairSettings(f.Document):
    max_quantity: f.Quantity | None = None
    min_price: f.Price | None = None
    max_price: f.Price | None = None
    max_value: Annotated[f.Amount | None, Field(description="of an order, in the quote asset; 0 means none")] = None
    collar_bps: f.Collar | None = None
    reference_price: Annotated[f.PriceOrZero | None, Field(description="the collar's centre until the next trade")] = (
        None
    )
    maker_fee: f.Fee | None = None
    taker_fee: f.Fee | None = None
    min_quantity: Annotated[int, Field(ge=0, le=MAX_INTEGER, description="in lots; 0 means none")] | None = None
    min_value: Annotated[f.Amount | None, Field(description="of an order, in the quote asset; 0 means none")] = None
    prevent_self_trade: Annotated[bool | None, Field(description="the mode `allow` acts as `cancel_oldest`")] = None

    def arguments(self) -> dict[str, Any]:
        amounts = self.model_dump(include={"max_value", "min_value"}, exclude_none=True)
        return self.model_dump() | {name: int(amount) for name, amount in amounts.items()}


class NewPair(_PairSettings):
    """A new pair. A price of 1 is one `tick`, and a quantity of 1 is one `lot`. They can't be changed later."""

    pair: f.PairName
    tick: f.Decimal
    lot: f.Decimal
    fills_kept: Annotated[int, Field(ge=0, le=MAX_FILLS_KEPT)] = 1000
    halted: Annotated[bool, Field(description="accept orders only after the pair is resumed")] = False
    unless_delisted: Annotated[bool, Field(description="don't take the name of a delisted pair")] = False

    def command(self) -> DefinePair:
        return DefinePair(PairSpec(**self.arguments()))


class PairLimits(_PairSettings):
    """New limits and fees of a pair. Omitted ones stay as they are, and open orders keep their fees."""

    model_config = ConfigDict(json_schema_extra=f.some_of(*_PairSettings.model_fields))

    @model_validator(mode="after")
    def _changes(self) -> Self:
        if not self.model_dump(exclude_none=True):
            raise ValueError(f"expected at least one of {', '.join(_PairSettings.model_fields)}")
        return self

    def command(self, pair: str) -> ChangePair:
        return ChangePair(pair, **self.arguments())


class Reinstatement(f.Document):
    """The trader to reinstate."""

    trader: f.Name


class NewSuspension(f.Document):
    """With `cancel`, the trader's open orders are cancelled too. Otherwise they can still trade.

    If the trader is suspended already, an omitted `reason` or `freeze_withdrawals` stays as it is. Tokens stay valid.
    """

    trader: f.Name
    cancel: bool = False
    reason: Annotated[str, Field(max_length=MAX_SUSPENSION_REASON, description="the trader can read it")] = ""
    freeze_withdrawals: Annotated[bool | None, Field(description="reject new withdrawals, hold back open ones")] = None


class Revocation(f.Document):
    """The subject of the tokens. Those issued from `valid_from_ms` of the event on are valid: about 11 s from now."""

    name: f.Name


class HaltOrders(f.Document):
    """With `cancel`, all resting orders are cancelled too."""

    cancel: bool = False


class TraderLimits(f.Document):
    """Limits of one `trader`, or the default for traders without limits of their own.

    Omitted limits stay as they are. If only `trader` is given, the default applies to this trader again.
    """

    max_open_orders: f.Limit | None = None
    rate_commands: f.Limit | None = None
    rate_window_ms: f.Window | None = None
    max_stops: f.Limit | None = None
    finished_kept: Annotated[int, Field(ge=1, le=MAX_FINISHED_KEPT, description="not with `trader`")] | None = None
    reference_days: Annotated[int, Field(ge=1, le=MAX_REFERENCE_DAYS, description="not with `trader`")] | None = None
    trader: f.Name | None = None

    def command(self) -> Configure:
        return Configure(**self.model_dump(exclude_none=True))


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

    model_config = ConfigDict(json_schema_extra=f.one_of("settings", "limits"))

    settings: GroupSettings | None = None
    limits: TraderLimits | None = None

    @model_validator(mode="after")
    def _changes(self) -> Self:
        if (self.settings is None) == (self.limits is None):
            raise ValueError("expected either settings or limits")
        return self


class ConfigurationQuery(ReadQuery):
    trader: Annotated[f.Name | None, Field(description="return the limits of this trader, not the default ones")] = None


async def define_pair(call: Call[NoParameters, NoParameters, NewPair]) -> Response:
    """Define a pair. Returns 200 if it exists already with the same tick and lot, otherwise 201."""
    return await create(call, call.body.command())


async def change_pair(call: Call[PairPath, NoParameters, PairLimits]) -> Response:
    return await execute(call, call.body.command(call.path.pair))


async def halt_pair(call: Call[PairPath, NoParameters, HaltOrders]) -> Response:
    return await execute(call, HaltPair(call.path.pair, call.body.cancel))


async def resume_pair(call: Call[PairPath, NoParameters, None]) -> Response:
    return await execute(call, ResumePair(call.path.pair))


async def delist_pair(call: Call[PairPath, NoParameters, None]) -> Response:
    """Close a halted pair without orders. Its past stays readable. If it never traded, its name is free again."""
    return await execute(call, DelistPair(call.path.pair))


async def halt(call: Call[NoParameters, NoParameters, HaltOrders]) -> Response:
    """Halt all pairs (kill switch)."""
    return await execute(call, Halt(call.body.cancel))


async def resume(call: Call[NoParameters, NoParameters, None]) -> Response:
    return await execute(call, Resume())


async def resume_after_takeover(call: Call[NoParameters, NoParameters, None]) -> Response:
    return await execute(call, ResumeAfterTakeover())


async def suspend(call: Call[NoParameters, NoParameters, NewSuspension]) -> Response:
    return await _restrict(call, Suspend(**call.body.model_dump()))


async def reinstate(call: Call[NoParameters, NoParameters, Reinstatement]) -> Response:
    return await execute(call, Reinstate(call.body.trader))


async def revoke(call: Call[NoParameters, NoParameters, Revocation]) -> Response:
    return await _restrict(call, Revoke(call.body.name))


async def _restrict(call: Call[NoParameters, NoParameters, Any], command: Suspend | Revoke) -> Response:
    """Execute a command and archive it at once, because a takeover loses what is not archived."""
    response = await execute(call, command)
    if call.node.archiver is not None:
        call.node.archiver.hurry(response.document["index"])
    return response


async def get_configuration(call: Call[NoParameters, ConfigurationQuery, None]) -> Response:
    trader = call.query.trader
    if trader is not None:
        call.trader(trader)
    _, index = await call.ask(Limits(trader or ""), call.query)
    return _configuration(call, trader, index)


async def configure(call: Call[NoParameters, NoParameters, Configuration]) -> Response:
    """Change settings of the group or limits of traders."""
    limits = call.body.limits
    if limits is not None:
        outcomes = await call.run_one(limits.command())
        return _configuration(call, limits.trader, outcomes.index)
    settings = call.body.settings
    assert settings is not None  # the model ensures that one of the two is set
    changes = encode_changes(settings.model_dump(exclude_none=True))
    try:
        result = await call.submit(EntryType.CONFIGURE, changes, 0)
    except RequestRejected as error:
        if error.outcome is not Outcome.MALFORMED:
            raise
        message = "min_session_timeout_ms must not exceed max_session_timeout_ms"
        raise ApiError(422, "rejected", message, reason="contradicting_settings") from error
    return _configuration(call, None, result.log_index)


async def set_log_time_back(call: Call[NoParameters, NoParameters, None]) -> Response:
    """Set log time back. Orders that have expired because it was ahead stay cancelled."""
    result = await call.submit(EntryType.SET_LOG_TIME_BACK, b"", 0)
    await call.group.between_entries()
    replica = call.group.replica
    assert replica is not None  # it has just answered
    orders, first_expiry_ms = replica.state.machine.query(Expiries())
    document = {
        "index": result.log_index,
        "log_time_ms": replica.state.now_ms,
        "set_back_ms": result.detail,
        "orders_with_expiry": orders,
        "first_expiry_ms": first_expiry_ms,
    }
    return Response(document, headers={INDEX_HEADER: str(result.log_index)})


def _configuration(call: Call[Any, Any, Any], trader: str | None, index: int) -> Response:
    """Return the configuration of this member's present state, which is at ``index`` or later."""
    state = call.group.state
    assert state is not None  # it has just answered
    limits = state.machine.query(Limits(trader or ""))._asdict()
    del limits["halted"], limits["awaits_resume"]
    suspension = state.machine.query(FindSuspension(trader or ""))
    flags = {"suspension": suspension and suspension._asdict(), "has_timer": limits.pop("has_timer")}
    return read_at(index, settings=state.settings._asdict(), trader=trader, limits=limits, **flags)
