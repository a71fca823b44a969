"""The routes of /v1/history. The node decides what a client may see, and the history process computes the answer."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from msgspec.structs import replace
from pydantic import BeforeValidator, Field

from orderbook.book import OrderCount
from orderbook.protocol import fields as f
from orderbook.protocol import history_queries as queries
from orderbook.protocol import responses
from orderbook.protocol.candles import DAY, INTERVALS
from orderbook.protocol.fields import NoParameters
from orderbook.protocol.strict import whole_number
from orderbook.server.api.http.calls import INDEX_HEADER, Call, Response, route
from orderbook.server.api.http.errors import ApiError, invalid
from orderbook.server.api.http.history_link import HistoryLink
from orderbook.server.api.http.permissions import ACCOUNT_READERS, AUDITORS, MARKET_READERS, require
from orderbook.server.feeds.audit import EVENTS
from raftgroup.lowlevel.client import Unavailable
from raftgroup.roles import Role

Milliseconds = Annotated[int, Field(ge=0, le=f.MAX_MEMBER_ID), BeforeValidator(whole_number)]
RowLimit = Annotated[int, Field(ge=1, le=1000, description="maximum number of rows"), BeforeValidator(whole_number)]
Flag = Literal["true", "false"]
_BOUNDED_COLUMNS = {"since": "sequence", "before": "sequence", "from_id": "id", "start_ms": "time", "end_ms": "time"}


class StatusQuery(f.ReadQuery):
    consistency: f.QueryConsistency = "weak"


class TimeRange(f.ReadQuery):
    start_ms: Annotated[Milliseconds | None, Field(description="return the first rows from this time on")] = None
    end_ms: Annotated[Milliseconds | None, Field(description="return rows up to this time")] = None
    limit: RowLimit = 500


class SequencePaging(TimeRange):
    since: f.QuerySequence | None = None
    before: Annotated[f.QuerySequence | None, Field(description="end before this sequence, index,ordinal")] = None

    def page(self) -> queries.Page:
        return queries.Page(
            self.limit, parse_sequence(self.since), parse_sequence(self.before), None, self.start_ms, self.end_ms
        )


class Paging(SequencePaging):
    from_id: Annotated[f.QueryIndex | None, Field(description="return the first rows from this id on")] = None
    complete: Annotated[Flag, Field(description="fail if the time from `start_ms` to `end_ms` has a gap")] = "false"

    def page(self) -> queries.Page:
        return replace(super().page(), from_id=self.from_id, is_complete=self.complete == "true")


class PastFillsQuery(Paging):
    pair: f.QueryPair | None = None
    own: Annotated[Flag, Field(description="only the fills of one trader; implied by `trader` and `order_id`")] = (
        "false"
    )
    trader: f.QueryTrader | None = None
    order_id: f.PathId | None = None


class AggregatesQuery(Paging):
    pair: f.PairName


class CandlesQuery(TimeRange):
    pair: f.PairName
    interval: Literal[tuple(INTERVALS)]  # type: ignore[valid-type]  # mypy doesn't accept a constant here


class StatisticsQuery(f.ReadQuery):
    pair: f.QueryPair | None = None
    window_ms: Annotated[Milliseconds, Field(description="length of the window, which ends now")] = DAY
    start_ms: Annotated[Milliseconds | None, Field(description="start of the window, instead of its length")] = None


class PastOrdersQuery(Paging):
    trader: f.QueryTrader | None = None
    pair: f.QueryPair | None = None
    id: f.PathId | None = None
    client_order_id: f.ClientOrderId | None = None
    finished: Flag | None = None
    client_list_id: f.ClientOrderId | None = None
    linked: Annotated[Flag, Field(description="only orders of which one cancels the other")] = "false"


class PastTransfersQuery(SequencePaging):
    trader: Annotated[f.QueryTrader | None, Field(description="for admins and auditors; by default all")] = None
    reference: f.Reference | None = None


class AuditQuery(SequencePaging):
    principal: Annotated[f.QueryTrader | None, Field(description="only what this name in a token did")] = None
    event: Annotated[Literal[EVENTS] | None, Field(description="only this kind")] = None  # type: ignore[valid-type]
    trader: Annotated[f.QueryTrader | None, Field(description="only what concerns this trader")] = None


# --- responses --------------------------------------------------------------------------------------------------------


class FromHistory(f.Document):
    index: Annotated[f.Index, Field(description="the answer includes all events through this log index")]
    time_ms: Annotated[int, Field(description="log time at that index; the answer includes all earlier events")]
    kept_from_ms: Annotated[int, Field(description="retention deletes the fills and finished orders before this time")]
    gaps: Annotated[int, Field(description="number of missing ranges of entries; /v1/history lists them")]


class MissingEntries(f.Document):
    """A range of log entries that the history lacks."""

    first: f.Index
    last: f.Index
    reason: Literal["no_archive", "not_archived", "damaged", "skipped"]


class HistoryResponse(FromHistory):
    """The position of the history, and the entries that it lacks."""

    missing: list[MissingEntries]


class _Traded(f.Document):
    sequence: f.Sequence
    time_ms: int
    price: f.Price
    quantity: int
    taker_side: f.SideName
    revision: f.Revision


class PastFill(_Traded):
    """A fill. The name of another trader is empty, and its fee is null."""

    trade_id: int
    pair: f.PairName
    bid_order_id: int
    ask_order_id: int
    bid_trader: str
    ask_trader: str
    bid_fee: f.Amount | None
    ask_fee: f.Amount | None
    bid_list_id: Annotated[int, Field(description="if an own order is linked: the id of the limit order")] = 0
    ask_list_id: int = 0


class PastFillsResponse(FromHistory):
    """The fills, oldest first."""

    fills: list[PastFill]
    more: bool


class Aggregate(_Traded):
    """Consecutive fills of one taker at one price in one log entry."""

    first_id: int
    last_id: int


class AggregatesResponse(FromHistory):
    """The aggregates, oldest first."""

    aggregates: list[Aggregate]
    more: bool


class Period(f.Document):
    """The trades of a period. Values are sums of ticks times lots. Without trades, all prices are the last one."""

    start_ms: int
    end_ms: int
    open: f.Price
    high: f.Price
    low: f.Price
    close: f.Price
    quantity: int
    value: int
    taker_bid_quantity: int
    taker_bid_value: int
    trades: int
    first_id: int
    last_id: int
    tick: Annotated[str, Field(description="of its prices; across revisions of the pair, a divisor of their ticks")]
    lot: Annotated[str, Field(description="of its quantities; across revisions, a divisor of their lots")]
    simulated: Annotated[bool, Field(description="true if it includes the simulated past of `orderbook sandbox`")]


class PastCandle(Period):
    """The trades of an interval. Values are sums of ticks times lots. Without trades, all prices are the last one."""

    complete: Annotated[bool, Field(description="false if its trades or its price may be in missing entries")]


class CandlesResponse(FromHistory):
    """The candles, oldest first. A candle is final if it ends before `time_ms`."""

    candles: list[PastCandle]


class Window(Period):
    """The trades of a pair in a window of time. Values are sums of ticks times lots."""

    pair: f.PairName
    previous_close: f.Price | None
    last_quantity: int
    last_time_ms: int


class StatisticsResponse(FromHistory):
    """The window of each pair that has traded. If the history has gaps, it covers only the time after the last one."""

    start_ms: int
    statistics: list[Window]


class PastOrder(responses.OrderFields):  # type: ignore[misc]
    """An order in the history, in the last state that the history has."""

    sequence: f.Sequence
    complete: Annotated[bool, Field(description="false if the order may have changed in missing entries")]


class PastOrdersResponse(FromHistory):
    """The orders, oldest first."""

    orders: list[PastOrder]
    more: bool


class PastTransfer(f.Document):
    """A deposit, a step of a withdrawal, or one side of a movement. `free` and `held` are the balance after it."""

    sequence: f.Sequence
    time_ms: int
    trader: str
    reference: f.Reference
    type: Literal["deposit", "withdrawal", "move"]
    status: Literal["held", "settled", "voided"]
    asset: str
    amount: f.Amount
    is_credit: Annotated[bool, Field(description="true for a deposit, and for the receiver of a movement")]
    free: f.Amount
    held: f.Amount
    transfer_ms: Annotated[int, Field(description="the time of the payment, as its author gave it")]
    author: str
    reason: str


class PastTransfersResponse(FromHistory):
    """The transfers, oldest first."""

    transfers: list[PastTransfer]
    more: bool


class AuditRecord(f.Document):
    """A change by an administrator or by the group itself."""

    sequence: f.Sequence
    time_ms: int
    principal: Annotated[str, Field(description="the name in the token; empty for the group itself")]
    event: str
    detail: Annotated[dict[str, Any], Field(description="for an event of the book, its fields as in the feed")]


class AuditResponse(FromHistory):
    """What administrators and the group itself have changed, oldest first."""

    records: list[AuditRecord]
    more: bool


# --- handlers ---------------------------------------------------------------------------------------------------------

_NO_ROWS = "The node has no history, the pair is not defined, or the requested rows are deleted or in a gap."


@route("GET /v1/history", MARKET_READERS, HistoryResponse, missing=_NO_ROWS)
async def get_history(call: Call[NoParameters, StatusQuery, None]) -> Response:
    """Get the position and the gaps of the history."""
    return await _ask(call, queries.Status())


@route("GET /v1/history/fills", MARKET_READERS, PastFillsResponse, missing=_NO_ROWS)
async def list_past_fills(call: Call[NoParameters, PastFillsQuery, None]) -> Response:
    """List fills of any time."""
    query, role, trader = call.query, call.principal.role, None
    if query.own == "true" or query.trader is not None or query.order_id is not None:
        require(ACCOUNT_READERS, role, call.node.access)
        trader = call.trader(query.trader)
    else:
        _require_index(call)
    viewer = None if role.reads_everything else call.principal.name if role is Role.WRITER else ""
    return await _ask(call, queries.Fills(query.page(), viewer, query.pair, trader, query.order_id), query.pair)


@route("GET /v1/history/aggregates", MARKET_READERS, AggregatesResponse, missing=_NO_ROWS)
async def list_aggregates(call: Call[NoParameters, AggregatesQuery, None]) -> Response:
    """List fills by taker and price."""
    _require_index(call)
    return await _ask(call, queries.Aggregates(call.query.page(), call.query.pair), call.query.pair)


@route("GET /v1/history/candles", MARKET_READERS, CandlesResponse, missing=_NO_ROWS)
async def list_candles(call: Call[NoParameters, CandlesQuery, None]) -> Response:
    """List the candles of a pair."""
    query = call.query
    page = queries.Page(query.limit, start_ms=query.start_ms, end_ms=query.end_ms)
    return await _ask(call, queries.Candles(page, query.pair, query.interval), query.pair)


@route("GET /v1/history/statistics", MARKET_READERS, StatisticsResponse, missing=_NO_ROWS)
async def get_statistics(call: Call[NoParameters, StatisticsQuery, None]) -> Response:
    """Get the figures of the last 24 hours."""
    query = call.query
    return await _ask(call, queries.Statistics(query.pair, query.window_ms, query.start_ms), query.pair)


@route("GET /v1/history/orders", ACCOUNT_READERS, PastOrdersResponse, missing=_NO_ROWS)
async def list_past_orders(call: Call[NoParameters, PastOrdersQuery, None]) -> Response:
    """List all orders of a trader."""
    query, trader = call.query, call.trader(call.query.trader)
    finished = None if query.finished is None else query.finished == "true"
    of_lists = query.client_list_id, query.linked == "true"
    wanted = queries.Orders(query.page(), trader, query.pair, query.id, query.client_order_id, finished, *of_lists)
    return await _ask(call, wanted, query.pair)


@route("GET /v1/history/transfers", ACCOUNT_READERS, PastTransfersResponse, missing=_NO_ROWS)
async def list_past_transfers(call: Call[NoParameters, PastTransfersQuery, None]) -> Response:
    """List transfers."""
    query = call.query
    trader = query.trader if call.principal.role.reads_everything else call.trader(query.trader)
    return await _ask(call, queries.Transfers(query.page(), trader, query.reference))


@route("GET /v1/history/audit", AUDITORS, AuditResponse, missing=_NO_ROWS)
async def list_audit_records(call: Call[NoParameters, AuditQuery, None]) -> Response:
    """List the audit trail."""
    query = call.query
    return await _ask(call, queries.Audit(query.page(), query.principal, query.event, query.trader))


async def _ask(call: Call[NoParameters, Any, None], query: queries.Query, pair: str | None = None) -> Response:
    """Read the node's state with the requested consistency, and then the history with the same."""
    parameters: f.ReadQuery = call.query
    history = history_of(call)
    if parameters.consistency == "strong" and isinstance(query, queries.Candles | queries.Statistics):
        await history.clock.advance(call.group)
    _, index = await call.ask(OrderCount(), parameters)
    call.check_pair(pair, index)
    return await ask_history(call, query, index)


def history_of(call: Call[NoParameters, Any, None]) -> HistoryLink:
    if call.node.history is None or call.group.standby_state is not None:
        advice = "to keep one, set history.url, or on Kubernetes spec.history (a standby has none)"
        raise ApiError(404, "no_history", f"this group has no history; {advice}")
    return call.node.history


async def ask_history(call: Call[NoParameters, Any, None], query: queries.Query, index: int) -> Response:
    """Ask the history. The node must have just read its own state, at ``index``."""
    parameters: f.ReadQuery = call.query
    history, state, is_strong = history_of(call), call.group.state, parameters.consistency == "strong"
    assert state is not None
    needed = state.last_change_index if isinstance(query, queries.Audit) else state.last_event_index
    node = queries.NodePosition(index, state.now_ms, needed)
    min_index = min(index if is_strong else parameters.min_index or 0, node.last_event_index)
    client = f"{call.principal.name} {getattr(query, 'trader', None) or ''}"  # without tokens, all have one principal
    client = client if call.principal.role.reads_everything else call.principal.name
    document = await history.ask(queries.Request(query, call.group.identity.incarnation.hex(), node, min_index, client))
    answered_at = bytes(document["index"]).decode()
    if call.principal.token and not call.group.is_online and int(answered_at) > index:
        raise Unavailable("not_online")  # the entries that this node lacks may revoke the token
    return Response(document, headers={INDEX_HEADER: answered_at})


def _require_index(call: Call[NoParameters, Any, None]) -> None:
    """Reject bounds that no index serves, except for admins and auditors. A few full scans block the history."""
    if call.principal.role.reads_everything:
        return
    given = [name for name in _BOUNDED_COLUMNS if getattr(call.query, name) is not None]
    columns = {_BOUNDED_COLUMNS[name] for name in given}
    if len(columns) > 1:
        raise invalid([(given[-1], f"can't be combined with {given[0]}; select either by sequence, by id or by time")])
    if call.query.pair is None and columns - {"sequence"}:
        raise invalid([(given[0], "requires pair or own=true")])


def parse_sequence(text: str | None) -> tuple[int, int] | None:
    if text is None:
        return None
    index, ordinal = text.split(",")
    return int(index), int(ordinal)
