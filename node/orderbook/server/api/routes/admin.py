"""Handlers for the settings of the group, the limits of traders, and log time. All changes go through the log."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta, defstruct, structs
from pydantic import Field

from orderbook.book import (
    Configure,
    Expiries,
    FindSuspension,
    Limits,
)
from orderbook.protocol import fields as f
from orderbook.protocol import responses
from orderbook.protocol.fields import NoParameters, ReadQuery
from orderbook.server.api.http.calls import INDEX_HEADER, Call, Response, read_at, route
from orderbook.server.api.http.command_bodies import body_of
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.json_input import Input
from orderbook.server.api.http.permissions import ACCOUNT_READERS, ADMINS
from raftgroup.lowlevel.client import EntryType, Outcome, RequestRejected
from raftgroup.lowlevel.member import ALLOWED, encode_changes

GroupSettings: Any = defstruct(
    "GroupSettings",
    [(name, Annotated[int, Meta(ge=low, le=high)] | None, None) for name, (low, high) in ALLOWED.items()],
    bases=(Input,),
    namespace={"__doc__": "Limits and lifetimes of the group's replicated state. Omitted settings stay as they are."},
)
_Limits: Any = body_of(Configure)


class Configuration(Input):
    """Changes of either `settings` or `limits`."""

    rules = f.one_of("settings", "limits")

    settings: GroupSettings | None = None
    limits: _Limits | None = None

    def __post_init__(self) -> None:
        if (self.settings is None) == (self.limits is None):
            raise ValueError("expected either settings or limits")


class ConfigurationQuery(ReadQuery):
    trader: Annotated[f.Name | None, Field(description="return the limits of this trader, not the default ones")] = None


@route("GET /v1/configuration", ACCOUNT_READERS, responses.ConfigurationResponse)
async def get_configuration(call: Call[NoParameters, ConfigurationQuery, None]) -> Response:
    """Get the settings of the group and the limits of traders."""
    trader = call.query.trader
    if trader is not None:
        call.trader(trader)
    _, index = await call.ask(Limits(trader or ""), call.query)
    return _configuration(call, trader, index)


@route("PUT /v1/configuration", ADMINS, responses.ConfigurationResponse, executes=True)
async def configure(call: Call[NoParameters, NoParameters, Configuration]) -> Response:
    """Change settings of the group or limits of traders."""
    limits = call.body.limits
    if limits is not None:
        outcomes = await call.run_one(limits.command())
        return _configuration(call, limits.trader, outcomes.index)
    settings = call.body.settings
    assert settings is not None  # the model ensures that one of the two is set
    changes = encode_changes({name: value for name, value in structs.asdict(settings).items() if value is not None})
    try:
        result = await call.submit(EntryType.CONFIGURE, changes, 0)
    except RequestRejected as error:
        if error.outcome is not Outcome.MALFORMED:
            raise
        message = "min_session_timeout_ms must not exceed max_session_timeout_ms"
        raise ApiError(422, "rejected", message, reason="contradicting_settings") from error
    return _configuration(call, None, result.log_index)


@route("POST /v1/log_time", ADMINS, responses.LogTimeResponse, executes=True)
async def set_log_time_back(call: Call[NoParameters, NoParameters, None]) -> Response:
    """Set log time back to the voters' clocks after they were ahead.

    Orders that have expired because it was ahead stay cancelled.
    """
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
