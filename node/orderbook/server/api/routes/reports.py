"""The routes for statements and reports. The node adds the group's balances, and the history computes the answer."""

from __future__ import annotations

from typing import Annotated, Any, Literal

import msgspec
from pydantic import BeforeValidator, Field, StringConstraints

from orderbook.book import FEE_ACCOUNT, Assets, Balances, Pairs
from orderbook.protocol import fields as f
from orderbook.protocol import history_queries as queries
from orderbook.protocol.fields import NoParameters
from orderbook.protocol.periods import Period, local_time
from orderbook.protocol.reports import Report, Statement
from orderbook.protocol.strict import whole_number
from orderbook.server.api.http.calls import Call, Response, route
from orderbook.server.api.http.errors import ApiError, invalid
from orderbook.server.api.http.permissions import ACCOUNT_READERS, AUDITORS
from orderbook.server.api.routes.history import ask_history, history_of, parse_sequence

_Day = Annotated[str, StringConstraints(max_length=10)]


class PeriodQuery(f.ReadQuery):
    day: Annotated[_Day | None, Field(description="the first day, such as 2026-03-29; by default today")] = None
    last_day: Annotated[_Day | None, Field(description="by default the first one")] = None
    zone: Annotated[str, Field(max_length=64, description="IANA time zone, such as Europe/Berlin")] = "UTC"
    format: Literal["json", "csv"] = "json"


class StatementQuery(PeriodQuery):
    trader: f.QueryTrader | None = None
    limit: Annotated[
        int,
        Field(ge=0, le=1000, description="maximum number of trades and transfers; 0 returns only the balances"),
        BeforeValidator(whole_number),
    ] = 1000
    since: f.QuerySequence | None = None
    before: Annotated[f.QuerySequence | None, Field(description="for later pages: `closing_index` + 1,0")] = None


@route(
    "GET /v1/history/statement",
    ACCOUNT_READERS,
    Statement,
    missing="The node has no history, or the group has no accounts.",
)
async def get_statement(call: Call[NoParameters, StatementQuery, None]) -> Response:
    """Get the balances of a trader in a period, and their changes."""
    query, trader = call.query, call.trader(call.query.trader)
    fields, index = await _read_group(call, trader)
    if call.group.machine.query(Assets()) is None:
        raise ApiError(404, "no_accounts", "this group was created with accounts = none")
    page = queries.Page(query.limit, parse_sequence(query.since), parse_sequence(query.before))
    return await _answer(call, queries.Statement(**fields, trader=trader, page=page), index)


@route("GET /v1/history/report", AUDITORS, Report, missing="The node has no history.")
async def get_report(call: Call[NoParameters, PeriodQuery, None]) -> Response:
    """Get the volume, the fees and the supply of a period."""
    fields, index = await _read_group(call, FEE_ACCOUNT)
    supply = {asset.asset: asset.supply for asset in call.group.machine.query(Assets()) or ()}
    return await _answer(call, queries.Report(**fields, supply=supply), index)


async def _read_group(call: Call[NoParameters, Any, None], trader: str) -> tuple[dict[str, Any], int]:
    """Return the fields of ``queries.OfPeriod``, and their index. It stays the present one until the next await."""
    history, query = history_of(call), call.query
    state, wall_ms = call.group.state, call.group.setup.runtime.wall_ms()
    try:
        period = Period.of(query.day or local_time(wall_ms, query.zone).date(), query.last_day, query.zone)
    except ValueError as error:
        raise invalid([("query", str(error))]) from error
    if query.consistency == "strong" and state is not None and state.now_ms < period.end_ms <= wall_ms:
        await history.clock.advance(call.group)  # in an idle group, yesterday has not ended yet
    account, index = await call.ask(Balances(trader), query)
    machine = call.group.machine  # a snapshot may have replaced it during the read
    pairs = machine.query(Pairs())
    return {
        "period": period,
        "pairs": {queries.revision_name(one.pair, steps.revision): steps for one in pairs for steps in one.all_steps()},
        "decimals": {asset.asset: asset.decimals for asset in machine.query(Assets()) or ()},
        "balances": {one.asset: one.free + one.held for one in account.balances} if account else {},
        "as_csv": query.format == "csv",
    }, index


async def _answer(call: Call[NoParameters, Any, None], query: queries.Statement | queries.Report, at: int) -> Response:
    response = await ask_history(call, query, at)
    if not query.as_csv:
        return response
    return Response({}, headers=response.headers, csv=msgspec.json.decode(response.document["csv"], type=str))
