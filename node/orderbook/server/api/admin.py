"""Handlers for administrators: pairs, limits, halts and settings. All changes go through the log."""

from __future__ import annotations

from typing import Annotated, Any, Self

from pydantic import Field, create_model, model_validator

from orderbook.book import (
    ChangePair,
    Configure,
    DefinePair,
    EventKind,
    Expiries,
    Halt,
    HaltPair,
    Limits,
    PairSpec,
    Resume,
    ResumePair,
    view,
)
from orderbook.book.constants import MAX_FILLS_KEPT
from orderbook.groups.settings import ALLOWED, encode_changes
from orderbook.server.api import fields as f
from orderbook.server.api.calls import INDEX_HEADER, Call, Response
from orderbook.server.api.errors import ApiError
from orderbook.server.api.fields import NoParameters, PairPath, Reading
from orderbook.server.api.orders import executed
from orderbook.sessions.envelope import EntryType
from orderbook.sessions.errors import RequestRejected
from orderbook.sessions.state import Outcome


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


class ConfigurationReading(Reading):
    trader: Annotated[f.Name | None, Field(description="return the limits of this trader, not the default ones")] = None


async def define_pair(call: Call[NoParameters, NoParameters, NewPair]) -> Response:
    """Define a pair. Returns 200 if it exists already with the same tick and lot, otherwise 201."""
    outcomes = await call.run_one(call.body.command())
    event = outcomes.find(EventKind.PAIR_DEFINED)
    assert event is not None  # the command was not rejected
    is_new = view(event)._asdict()["is_new"]
    return Response(executed(outcomes), 201 if is_new else 200, outcomes.headers)


async def change_pair(call: Call[PairPath, NoParameters, PairLimits]) -> Response:
    return await _run(call, call.body.command(call.path.pair))


async def halt_pair(call: Call[PairPath, NoParameters, HaltOrders]) -> Response:
    return await _run(call, HaltPair(call.path.pair, call.body.cancel))


async def resume_pair(call: Call[PairPath, NoParameters, None]) -> Response:
    return await _run(call, ResumePair(call.path.pair))


async def halt(call: Call[NoParameters, NoParameters, HaltOrders]) -> Response:
    """Halt all pairs (kill switch)."""
    return await _run(call, Halt(call.body.cancel))


async def resume(call: Call[NoParameters, NoParameters, None]) -> Response:
    return await _run(call, Resume())


async def get_configuration(call: Call[NoParameters, ConfigurationReading, None]) -> Response:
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


async def _run(call: Call[Any, Any, Any], command: Any) -> Response:
    outcomes = await call.run_one(command)
    return Response(executed(outcomes), headers=outcomes.headers)


def _configuration(call: Call[Any, Any, Any], trader: str | None, index: int) -> Response:
    """Return the configuration of this member's present state, which is at ``index`` or later."""
    state = call.group.state
    assert state is not None  # it has just answered
    limits = state.machine.query(Limits(trader or ""))._asdict()
    del limits["halted"]
    document = {"index": index, "settings": state.settings._asdict(), "trader": trader, "limits": limits}
    return Response(document, headers={INDEX_HEADER: str(index)})
