"""The answers to ``queries``, as the documents of /v1/history. Each is read from one snapshot of the database."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import reduce
from operator import attrgetter
from typing import Any

from msgspec.structs import replace
from sqlalchemy import ColumnElement, Connection, Select, Table, func, select, tuple_, union_all

from orderbook.addons.history import reports, totals, views
from orderbook.addons.history.database import (
    AUDIT,
    CANDLES,
    ENTRIES,
    EXPIRED_TRADES,
    GAPS,
    ORDERS,
    POSITION,
    TRADES,
    TRANSFERS,
)
from orderbook.addons.history.records import AuditRecord, Order, Position, Trade, Transfer
from orderbook.protocol import history_queries as queries
from orderbook.protocol.candles import END_OF_TIME, INTERVALS, NO_TRADES, SECOND, Candle, cover, series

MAX_GAPS = 1000  # in an answer

Document = dict[str, Any]
Rows = Sequence[Any]
Conditions = Sequence[ColumnElement[bool]]


class Behind(Exception):
    """The history has not reached the incarnation or the index of a request, or the node is far behind it."""


class NotRetained(Exception):
    """A query begins or ends among the rows that retention deletes, or must be complete and includes a gap."""


def last_time_ms(connection: Connection, index: int = END_OF_TIME) -> int:
    """Return the time of the last stored entry through an index, or 0."""
    newest = select(ENTRIES.c.time_ms).where(ENTRIES.c.log_index <= index).order_by(ENTRIES.c.log_index.desc())
    return connection.scalar(newest.limit(1)) or 0


def position(connection: Connection) -> Position:
    return Position(*connection.execute(select(*POSITION.c[Position._fields])).one())


def answer(connection: Connection, request: queries.Request) -> Document:
    """Return the answer to a request. Raises Behind and NotRetained."""
    at = position(connection)
    if at.incarnation != request.incarnation:
        raise Behind(f"it has not reached the incarnation {request.incarnation}")
    if at.log_index < request.min_index:
        raise Behind(f"it has reached index {at.log_index}, but not yet {request.min_index}")
    if at.kept_from_ms and _reaches_before(connection, request.query, at.kept_from_ms):
        raise NotRetained(f"the history keeps fills and finished orders from {at.kept_from_ms} ms on; start there")
    node = request.node if at.log_index >= request.node.last_event_index else queries.NodePosition()
    index, now_ms = max(at.log_index, node.index), max(last_time_ms(connection), node.time_ms)
    gaps = connection.execute(GAPS.select().order_by(GAPS.c.first)).all() if at.gaps else []
    if isinstance(request.query, queries.Statement | queries.Report):
        is_current = node is request.node  # the history may be further, but the group's balances are of this index
        if is_current and totals.is_far_ahead(connection, node.index):
            raise Behind("the node is far behind it; ask another node")
        end = (node.index, node.time_ms) if is_current else (index, now_ms)
        reach = reports.Reach(at.incarnation, *end, is_current, gaps, at.kept_from_ms)
        return _of_period(connection, request.query, reach)
    if isinstance(request.query, queries.Fills | queries.Aggregates | queries.Orders):
        _reject_gaps(request.query.page, gaps, now_ms)
    known = {"index": index, "time_ms": now_ms, "gaps": at.gaps, "kept_from_ms": at.kept_from_ms}
    return known | _answer(connection, request.query, now_ms, gaps)


def _reject_gaps(page: queries.Page, gaps: Rows, now_ms: int) -> None:
    if page.is_complete and page.start_ms is not None:
        for gap in reversed(gaps):
            last_ms = min(gap.end_ms, now_ms)
            if page.start_ms <= last_ms and (page.end_ms is None or page.end_ms >= gap.start_ms):
                raise NotRetained(f"the history has a gap; start at {last_ms + 1} ms, or end before {gap.start_ms} ms")


def _reaches_before(connection: Connection, query: queries.Query, kept_from_ms: int) -> bool:
    if not isinstance(query, queries.Fills | queries.Aggregates | queries.Orders):
        return False
    if isinstance(query, queries.Orders) and query.finished is False:
        return False
    page = query.page
    if any(time_ms is not None and time_ms < kept_from_ms for time_ms in (page.start_ms, page.end_ms)):
        return True
    if page.since is not None and last_time_ms(connection, page.since[0]) < kept_from_ms:
        return True
    if page.from_id is None or isinstance(query, queries.Orders):  # the ids of orders have no order
        return False
    if isinstance(query, queries.Fills) and (query.trader is not None or query.pair is None):
        deleted = select(func.max(EXPIRED_TRADES.c.last_id)).where(*_equal(EXPIRED_TRADES, query, "trader", "pair"))
        return page.from_id <= (connection.scalar(deleted) or -1)
    last = _last_second(connection, query.pair or "", kept_from_ms)
    return last is not None and page.from_id <= last.last_id


def _answer(connection: Connection, query: queries.RowQuery, now_ms: int, gaps: Rows) -> Document:
    match query:
        case queries.Status():
            return {
                "missing": [{"first": gap.first, "last": gap.last, "reason": gap.reason} for gap in gaps[-MAX_GAPS:]]
            }
        case queries.Fills():
            return _fills(connection, query)
        case queries.Aggregates():
            first_fills = [TRADES.c.pair == query.pair, TRADES.c.aggregate_quantity > 0]
            rows, more = _page(connection, TRADES, query.page, [first_fills])
            return {"aggregates": [Trade(*row).aggregate_document() for row in rows], "more": more}
        case queries.Orders():
            wanted = _equal(ORDERS, query, "trader", "pair", "id", "client_order_id", "client_list_id", "finished")
            if query.linked or query.client_list_id:
                wanted.append(ORDERS.c.linked_order_id.is_not(None))
            rows, more = _page(connection, ORDERS, query.page, [wanted])
            return {"orders": [Order(*row).document() for row in rows], "more": more}
        case queries.Transfers():
            rows, more = _page(connection, TRANSFERS, query.page, [_equal(TRANSFERS, query, "trader", "reference")])
            return {"transfers": [Transfer(*row).document() for row in rows], "more": more}
        case queries.Audit():
            rows, more = _page(connection, AUDIT, query.page, [_equal(AUDIT, query, "principal", "event", "trader")])
            return {"records": [AuditRecord(*row).document() for row in rows], "more": more}
        case queries.Candles():
            return {"candles": _candles(connection, query, now_ms, gaps)}
        case queries.Statistics():
            start_ms = max(0, now_ms - query.window_ms) if query.start_ms is None else min(query.start_ms, now_ms)
            known_ms = (min(gaps[-1].end_ms, now_ms) // SECOND + 1) * SECOND if gaps else 0
            start_ms = max(start_ms - start_ms % SECOND, known_ms)
            pairs = traded_pairs(connection) if query.pair is None else [query.pair]
            found = (_statistics(connection, pair, start_ms, now_ms, gaps) for pair in pairs)
            return {"start_ms": start_ms, "statistics": [each for each in found if each is not None]}


def _of_period(connection: Connection, query: queries.Statement | queries.Report, reach: reports.Reach) -> Document:
    if isinstance(query, queries.Report):
        report = reports.report(connection, query, reach)
        return {"index": reach.log_index, "csv": report.csv()} if query.as_csv else report.model_dump(mode="json")
    page, trader, start_ms, end_ms = query.page, query.trader, query.period.start_ms, query.period.end_ms
    first, last = totals.index_range(connection, start_ms, end_ms)
    since, before = (first, -1), (min(last, reach.log_index) + 1, 0)
    since, before = max(since, page.since or since), min(before, page.before or before)
    page = queries.Page(page.limit + 1, since, before, None, start_ms, end_ms - 1)
    trades, _ = _page(connection, TRADES, page, [[TRADES.c.bid_trader == trader], [TRADES.c.ask_trader == trader]])
    transfers, _ = _page(connection, TRANSFERS, page, [[TRANSFERS.c.trader == trader]])
    rows: list[Trade | Transfer] = [*map(Trade._make, trades), *map(Transfer._make, transfers)]
    rows.sort(key=attrgetter("log_index", "ordinal"))
    statement = reports.statement(connection, query, reach, rows[: query.page.limit], 0 < query.page.limit < len(rows))
    if query.as_csv:
        text = statement.csv(only_lines=query.page.since is not None, before=before)
        return {"index": reach.log_index, "csv": text}
    return statement.model_dump(mode="json")


def _fills(connection: Connection, query: queries.Fills) -> Document:
    page, alternatives = query.page, [_equal(TRADES, query, "pair")]
    if query.trader is not None:
        # No index matches an expression. So the database reads the fills of the trader, and not all of the pair.
        of_pair = [] if query.pair is None else [TRADES.c.pair + "" == query.pair]
        bids, asks = [*of_pair, TRADES.c.bid_trader == query.trader], [*of_pair, TRADES.c.ask_trader == query.trader]
        if query.order_id is not None:
            bids.append(TRADES.c.bid_order_id == query.order_id)
            asks.append(TRADES.c.ask_order_id == query.order_id)
        alternatives = [bids, asks]
        if page.start_ms is not None and (page.since, page.before, page.from_id) == (None, None, None):
            end_ms = END_OF_TIME if page.end_ms is None else page.end_ms + 1
            first, last = totals.index_range(connection, page.start_ms, min(end_ms, END_OF_TIME))
            page = replace(page, since=(first, -1), before=(last + 1, 0))  # no index has both trader and time
    rows, more = _page(connection, TRADES, page, alternatives)
    return {"fills": [Trade(*row).document(query.viewer) for row in rows], "more": more}


def _equal(table: Table, query: queries.Query, *names: str) -> list[ColumnElement[bool]]:
    return [table.c[name] == getattr(query, name) for name in names if getattr(query, name) is not None]


def _page(
    connection: Connection, table: Table, page: queries.Page, alternatives: Sequence[Conditions]
) -> tuple[list[Any], bool]:
    """Return a page of the rows that meet any of the alternatives, and whether there are more.

    Each alternative is a separate statement, since the databases would sort all rows that match an OR.
    """
    order = [table.c.log_index, table.c.ordinal]
    bounds = []
    if page.since is not None:
        bounds.append(tuple_(*order) > page.since)
    if page.before is not None:
        bounds.append(tuple_(*order) < page.before)
    if page.from_id is not None:
        bounds.append(table.c.id >= page.from_id)
        order.insert(0, table.c.id)
    if page.start_ms is not None or page.end_ms is not None:
        if not bounds:
            order.insert(0, table.c.time_ms)  # lets the database use an index
        bounds.append(table.c.time_ms.between(page.start_ms or 0, END_OF_TIME if page.end_ms is None else page.end_ms))
    direction = [column.asc() if page.has_lower_bound else column.desc() for column in order]
    statement = table.select().where(*bounds).order_by(*direction).limit(page.limit + 1)
    found = {row for conditions in alternatives for row in connection.execute(statement.where(*conditions))}
    rows = sorted(found, key=attrgetter(*(column.name for column in order)))
    return rows[: page.limit] if page.has_lower_bound else rows[-page.limit :], len(rows) > page.limit


def _candles(connection: Connection, query: queries.Candles, now_ms: int, gaps: Rows) -> list[Document]:
    interval, page = INTERVALS[query.interval], query.page
    if (first_ms := _next_second(connection, query.pair, 0)) == END_OF_TIME:
        return []
    first = interval.number(first_ms)
    last = interval.number(now_ms if page.end_ms is None else min(now_ms, page.end_ms))
    if page.start_ms is None:
        numbers = range(first, last + 1)[-page.limit :]
    else:
        numbers = range(max(first, interval.number(min(page.start_ms - 1, now_ms)) + 1), last + 1)[: page.limit]
    if not numbers:
        return []
    start_ms, end_ms = interval.start(numbers.start), interval.start(numbers.stop)
    rows = connection.execute(_stored(query.pair, interval.stored_ms, start_ms, end_ms).order_by(CANDLES.c.start_ms))
    parts = [(row[0], Candle(*row[1:])) for row in rows]
    before = _last_second(connection, query.pair, start_ms)
    candles: list[Document] = [
        {"start_ms": interval.start(number), "end_ms": interval.start(number + 1) - 1, **candle.document()}
        for number, candle in series(interval, numbers, parts, Candle(*before[1:]) if before else NO_TRADES)
    ]
    for candle in candles:
        candle["complete"] = True
    for gap in gaps:
        if gap.start_ms < end_ms and gap.end_ms >= (before.start_ms if before else 0):
            after_ms = max(gap.start_ms + 1, gap.end_ms - gap.end_ms % SECOND)
            priced_ms = _next_second(connection, query.pair, after_ms)  # until then, the last price is unknown
            for candle in candles:
                last_ms = gap.end_ms if candle["trades"] else priced_ms
                candle["complete"] &= candle["end_ms"] < gap.start_ms or candle["start_ms"] > last_ms
    return candles


def traded_pairs(connection: Connection) -> Iterator[str]:
    """Yield the pairs by skipping through an index. DISTINCT would read all of it."""
    pair: str | None = ""
    while pair := connection.scalar(select(func.min(CANDLES.c.pair)).where(CANDLES.c.pair > pair)):
        yield pair


def _statistics(connection: Connection, pair: str, start_ms: int, now_ms: int, gaps: Rows) -> Document | None:
    """Return None if the last price is unknown, because the pair has not traded since the last gap.

    After log time was set back, trades can have later times than ``now_ms``. They are outside of the window.
    """
    newest, _ = _page(connection, TRADES, queries.Page(limit=1), [[TRADES.c.pair == pair]])
    last = _last_second(connection, pair, newest[0].time_ms + 1 if newest else END_OF_TIME)
    if last is None or (gaps and not (newest and newest[0].log_index > gaps[-1].last)):
        return None
    before = _last_second(connection, pair, start_ms)
    parts = cover(start_ms, (now_ms // SECOND + 1) * SECOND)
    rows = connection.execute(union_all(*(_stored(pair, *part) for part in parts)))
    total = reduce(Candle.followed_by, (Candle(*row[1:]) for row in sorted(rows)), Candle(*last[1:]).empty())
    is_known = before is not None and not (gaps and before.start_ms <= gaps[-1].end_ms)
    previous = Candle(*before[1:]) if is_known else total
    # Retention may have deleted the last trade.
    trade = Trade(*newest[0]).candle(views.steps_of(connection, [pair])) if newest else total.empty()
    total = total.comparable_to(previous).comparable_to(trade)
    return {
        "pair": pair,
        "start_ms": start_ms,
        "end_ms": now_ms,
        **total.document(),
        "previous_close": previous.comparable_to(total).close if is_known else None,
        "last_quantity": trade.comparable_to(total).quantity,
        "last_time_ms": newest[0].time_ms if newest else last.start_ms,
    }


def _stored(pair: str, length_ms: int, start_ms: int, end_ms: int) -> Select[*tuple[Any, ...]]:
    """Select the start and the fields of the candles that start from ``start_ms`` until before ``end_ms``."""
    return select(CANDLES.c.start_ms, *CANDLES.c[Candle._fields]).where(
        CANDLES.c.pair == pair, CANDLES.c.length_ms == length_ms, CANDLES.c.start_ms.between(start_ms, end_ms - 1)
    )


def _last_second(connection: Connection, pair: str, time_ms: int) -> Any:
    """Return the row of the last second with trades that starts before a time, or None."""
    return connection.execute(_stored(pair, SECOND, 0, time_ms).order_by(CANDLES.c.start_ms.desc()).limit(1)).first()


def _next_second(connection: Connection, pair: str, time_ms: int) -> int:
    """Return the start of the first second with trades from a time on, or END_OF_TIME."""
    start_ms = connection.scalar(_stored(pair, SECOND, time_ms, END_OF_TIME).order_by(CANDLES.c.start_ms).limit(1))
    return END_OF_TIME if start_ms is None else int(start_ms)
